"""Fresh Debian roots, and a way to boot one."""

import contextlib
import os
import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import network
import runner
import servers
from shell import attempt, run

CACHE = Path("/var/cache/gannet")
VARIABLES = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin", "DEBIAN_FRONTEND": "noninteractive", "HOME": "/root"}


def pristine(suite: str) -> Path:
    """Returns a minimal root that debootstrap made. Callers must not change it."""
    if os.geteuid() != 0:
        raise runner.Missing("debootstrap needs root")
    root, partial = CACHE / f"test-{suite}", CACHE / f"test-{suite}.partial"
    if not root.exists():
        shutil.rmtree(partial, ignore_errors=True)
        partial.mkdir(parents=True)
        run("unshare", "--mount", "debootstrap", "--variant=minbase", suite, partial)
        partial.rename(root)
    return root


def fresh(suite: str, root: Path, *packages: str) -> Path:
    """Makes a root with more packages. No service starts during their installation."""
    run("cp", "-a", pristine(suite), root)
    policy = root / "usr/sbin/policy-rc.d"
    policy.write_text("#!/bin/sh\nexit 101\n")
    policy.chmod(0o755)
    run(*inside(root), "apt-get", "update", env=VARIABLES)
    run(*inside(root), "apt-get", "install", "-y", "--no-install-recommends", *packages, env=VARIABLES)
    policy.unlink()
    return root


def inside(root: Path) -> list[str]:
    """Returns the words that run a command in the root, with /proc mounted for that command only."""
    script = 'mount --bind "$0" "$0" && mount -t proc proc "$0/proc" && exec /usr/sbin/chroot "$0" "$@"'
    return ["unshare", "--mount", "sh", "-c", script, str(root)]


@contextlib.contextmanager
def booted(root: Path) -> Iterator[Callable[[str], str]]:
    """Boots the root's systemd, and yields a function that runs a shell script there.

    The calling thread and the machine share a new network namespace, so the machine's ports are on 127.0.0.1.
    """
    nspawn = ["systemd-nspawn", "--boot", "--register=no", "--keep-unit", "--console=pipe", "--directory", root]
    with network.private_namespace(), root.with_suffix(".log").open("w") as log:
        machine = subprocess.Popen(nspawn, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        try:
            find_init = ["pgrep", "--parent", machine.pid, "--exact", "systemd"]
            init = servers.eventually(lambda: attempt(*find_init).stdout.strip(), 60, "systemd", every=0.2)
            shell = ["nsenter", "--all", "--target", init, "sh", "-ec"]
            state = [*shell, "systemctl is-system-running --wait"]
            up = ("running\n", "degraded\n")
            servers.eventually(lambda: attempt(*state, env=VARIABLES).stdout in up, 120, "the boot", every=0.5)
            yield lambda script: run(*shell, script, env=VARIABLES)
        finally:
            machine.send_signal(signal.SIGTERM)
            machine.wait(120)
