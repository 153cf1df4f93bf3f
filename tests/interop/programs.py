"""programs - builds the client programs once a run, in build/interop; what can't be built here is skipped."""
import functools
import os
import shutil
import subprocess

import runner

HERE = os.path.dirname(os.path.abspath(__file__))
# Each pytest worker has its own folder, so that none replaces a program that another one runs.
OUT = os.path.join(runner.ROOT, "build", "interop", os.environ.get("PYTEST_XDIST_WORKER", ""))


def call(command, timeout=100, **kw):
    """Output of a command; AssertionError with it when the command fails."""
    p = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL, text=True,
                       timeout=timeout, check=False, **kw)
    assert p.returncode == 0, f"{' '.join(command)} ended with {p.returncode}:\n{p.stdout[-4000:]}"
    return p.stdout


def build(tool, command, **kw):
    if shutil.which(tool) is None:
        raise runner.Missing(f"{tool} isn't installed")
    os.makedirs(OUT, exist_ok=True)
    call(command, timeout=600, **kw)


@functools.cache
def libnats():
    if not os.path.exists("/usr/include/nats/nats.h"):
        raise runner.Missing("libnats-dev isn't installed")
    program = os.path.join(OUT, "libnats")
    build("gcc", ["gcc", "-O1", "-g", "-Wall", "-Wextra", "-std=gnu17", os.path.join(HERE, "libnats", "main.c"),
                  "-lnats", "-o", program])
    return [program]


@functools.cache
def natsgo():
    program = os.path.join(OUT, "natsgo")
    build("go", ["go", "build", "-o", program, "."], cwd=os.path.join(HERE, "natsgo"))
    return [program]


@functools.cache
def ocisload():
    program = os.path.join(OUT, "ocisload")
    build("go", ["go", "build", "-o", program, "."], cwd=os.path.join(HERE, "ocisload"))
    return [program]


@functools.cache
def natsauth():
    program = os.path.join(OUT, "natsauth")
    build("go", ["go", "build", "-o", program, "."], cwd=os.path.join(HERE, "natsauth"))
    return [program]


@functools.cache
def natsjs():
    folder = os.path.join(OUT, "natsjs")
    if shutil.which("node") is None:
        raise runner.Missing("node isn't installed")
    shutil.copytree(os.path.join(HERE, "natsjs"), folder, dirs_exist_ok=True)
    build("npm", ["npm", "install", "--no-audit", "--no-fund", "--silent"], cwd=folder)
    return ["node", "--experimental-websocket", os.path.join(folder, "main.mjs")]


def nats_cli():
    """The command line tool: $NATS_CLI."""
    return runner.program_from("NATS_CLI")


def nats_server():
    """A nats-server to compare with or to import from: $NATS_SERVER."""
    return runner.program_from("NATS_SERVER")


def bcrypt(password):
    """Its hash, by perl's crypt(3): python's own is going."""
    out = call(["perl", "-e", 'print crypt($ARGV[0], q($2b$08$) . join("", map { (q(.), q(/), 0..9, "A".."Z", "a".."z")'
                '[rand 64] } 1..21) . "u")', password])
    return out.strip()
