"""The release binary, and what `cmake --install` puts beside it."""

import json
import os
import re
from pathlib import Path

import pytest

import servers
from containers import stores_and_delivers
from kubelet import OPENER
from shell import ROOT, attempt, run, tool


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    folder = tmp_path_factory.mktemp("prefix")
    run("cmake", "--install", ROOT / "build", "--prefix", folder)
    return folder


def test_it_needs_only_glibc_libcrypt_and_openssl(env):
    needed = set(re.findall(r"NEEDED.*\[(lib\w+)", run("readelf", "--dynamic", env.binary)))
    assert needed == {"libc", "libm", "libcrypt", "libssl", "libcrypto"}
    versions = re.findall(r"GLIBC_2\.(\d+)", run("readelf", "--version-info", env.binary))
    assert max(map(int, versions)) <= 34


@pytest.fixture
def old_glibc():
    """The words that run a program on glibc 2.34."""
    if os.uname().machine != "x86_64":
        pytest.skip("tests/lib/tool has this glibc for amd64 only")
    loader = tool("glibc")
    return [str(loader), "--library-path", f"{loader.parent}:/usr/lib/x86_64-linux-gnu"]


def test_it_stores_and_delivers_on_glibc_2_34(env, old_glibc):
    node = env.server(start=False)
    node.wrapper = old_glibc
    node.start()
    stores_and_delivers(node.client)
    loaded = set(re.findall(r"/\S*/libc\.so\.6", Path(f"/proc/{node.process.pid}/maps").read_text()))
    assert loaded == {os.path.realpath(Path(old_glibc[0]).with_name("libc.so.6"))}


def test_exceptions_and_backtraces_work_on_glibc_2_34(old_glibc, tmp_path):
    link = run("ninja", "-C", ROOT / "build", "-t", "commands", "-s", "gannet").split()
    options = [word for word in link if word.startswith(("-Wl,", "-static-", "-pie"))]
    sources = [ROOT / "tests/ship/unwind.cc", ROOT / "build/libroom_cmd.a", "-l:libstdc++.a"]
    run("gcc", "-fPIE", *options, *sources, "-o", tmp_path / "unwind")
    assert run(*old_glibc, tmp_path / "unwind").split() == ["2.34", "caught", "caught", "random", "backtrace"]


def test_it_is_hardened(env):
    elf = run("readelf", "--wide", "--dynamic", "--program-headers", env.binary)
    assert re.search(r"FLAGS_1.*NOW PIE", elf)
    assert "GNU_RELRO" in elf
    assert re.search(r"GNU_STACK.* RW ", elf)
    # Debian's libraries bring these symbols too, so look at Gannet's own code.
    # nm would list the objects' link-time code, which has neither symbol yet.
    own = run("readelf", "--wide", "--symbols", ROOT / "build/libroom_cmd.a")
    assert "__stack_chk_fail" in own
    assert "__snprintf_chk" in own


def test_it_allocates_with_jemalloc_and_its_own_settings(env):
    statistics = attempt(env.binary, "-v", env={**os.environ, "MALLOC_CONF": "stats_print:true"}).stderr
    assert "opt.narenas: 2\n" in statistics


def test_the_command_the_log_and_varz_name_the_commit(env):
    commit = run("git", "-C", ROOT, "rev-parse", "--short=7", "HEAD").strip()
    short, long = run(env.binary, "-v"), run(env.binary, "version")
    version = re.fullmatch(r"gannet: v(\S+), as nats-server v\S+\n", short)[1]
    assert long.startswith(f"{short}version: {version}\ncommit: {commit}")
    port = servers.free_port()
    assert f"[gannet {version} {commit}" in env.server("-m", str(port)).log()
    with OPENER.open(f"http://127.0.0.1:{port}/varz") as response:
        varz = json.load(response)
    assert (varz["gannet_version"], varz["git_commit"].removesuffix("-dirty")) == (version, commit)


def test_another_libraft_is_refused_in_one_sentence(tmp_path):
    (tmp_path / "raft.pc").write_text("Name: raft\nDescription: raft\nVersion: 0.22.1\n")
    done = attempt("cmake", "-S", ROOT, "-B", tmp_path / "build", env={**os.environ, "PKG_CONFIG_PATH": str(tmp_path)})
    assert done.returncode != 0
    assert done.stderr.count("CMake Error") == 1
    assert re.search(r"Gannet needs libraft 0\.15 .* found 0\.22\.1, so run deploy/build.*\.\n", done.stderr)


def test_each_static_library_has_its_notice(prefix):
    link = run("ninja", "-C", ROOT / "build", "-t", "commands", "-s", "gannet")
    names = set(re.findall(r"(?:-l:|/usr/lib/\S*/)(lib[\w+]+\.a)", link))
    assert "libraft.a" in names
    archives = [os.path.realpath(run("gcc", f"-print-file-name={name}").strip()) for name in names]
    for line in run("dpkg-query", "--search", *archives).splitlines():
        package = line.split(":")[0].removesuffix("-dev")
        assert (prefix / f"share/doc/gannet/third-party/{package}.txt").stat().st_size > 0


def test_the_man_page_has_every_option_and_command(env, prefix):
    pages = [prefix / "share/man/man1/gannet.1", prefix / "share/man/man5/gannet.conf.5"]
    done = attempt("groff", "-man", "-ww", "-Tascii", "-rLL=200n", "-P-cbou", *pages)
    assert (done.returncode, done.stderr) == (0, "")
    entries = re.findall(r"^    (\S+)", run(env.binary, "--help"), re.MULTILINE)
    assert "--client_advertise" in entries
    assert "--forgo-damaged-messages" in done.stdout
    assert set(entries) <= set(re.findall(r"^ +(\S+)", done.stdout, re.MULTILINE))


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("--store_d", "--store_dir"),
        ("salv", "salvage"),
        ("salvage --st", "--store"),
        ("--signal rel", "reload"),
        ("backup v", "verify"),
        ("doctor --cont", "--context"),
    ],
)
def test_bash_completes(prefix, line, expected):
    script = '. "$0"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _gannet "$1"; printf "%s\\n" "${COMPREPLY[@]}"'
    completion = prefix / "share/bash-completion/completions/gannet"
    assert set(run("bash", "-c", script, completion, prefix / "bin/gannet", *line.split()).split()) == {expected}


def test_the_installed_manual_links_only_to_installed_files(prefix):
    folder = prefix / "share/doc/gannet"
    links = {link for page in folder.glob("*.md") for link in re.findall(r"\]\(([^):#]+)[)#]", page.read_text())}
    assert {"alerts.yml", "dashboard.json", "compose.yaml"} <= links
    assert [link for link in links if not (folder / link).exists()] == []


def test_the_example_config_is_valid_and_local(env, prefix):
    example = prefix / "share/gannet/gannet.conf"
    done = attempt(env.binary, "-t", "-c", example)
    assert (done.returncode, done.stderr) == (0, "")
    assert re.findall(r"^\w+: (\S+):\d+$", example.read_text(), re.MULTILINE) == ["127.0.0.1"] * 2


def test_systemd_rates_the_unit_as_confined(prefix):
    unit = prefix / "lib/systemd/system/gannet.service"
    unit.write_text(unit.read_text().replace("=gannet ", f"={prefix}/bin/gannet "))
    assert " OK " in run("systemd-analyze", "security", "--offline=true", "--threshold=20", unit)
