"""The workflows, and the release that they build: both architectures, the .rpm, the SBOM, the image, the chart."""

import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import tarfile

import pytest
import yaml

import natsraw
import roots
import servers
from containers import stores_and_delivers
from shell import ROOT, attempt, run, tool

pytestmark = pytest.mark.time_limit(3600)

WORKFLOWS = sorted((ROOT / ".github/workflows").glob("*.yml"))
VERSION = re.search(r'VERSION_GANNET "(.*)"', (ROOT / "cmd/common/version.h").read_text())[1]
CPUS = {"amd64": "x86_64", "arm64": "aarch64"}
BCRYPT = r"print crypt(q(secret), q($2b$05$) . q(.) x 22)"
GIT = ["git", "-c", "user.name=test", "-c", "user.email=test@invalid", "-c", "commit.gpgsign=false"]


def test_actionlint_accepts_the_workflows():
    assert [path.name for path in WORKFLOWS] == ["ci.yml", "nightly.yml", "release.yml"]
    run(tool("actionlint"), *WORKFLOWS, cwd=ROOT)


def test_the_workflows_run_only_scripts_of_the_project():
    jobs = [job for path in WORKFLOWS for job in yaml.safe_load(path.read_text())["jobs"].values()]
    commands = [step["run"] for job in jobs for step in job.get("steps", []) if "run" in step]
    assert not [command for command in commands if re.search(r"[\n;|&]|\$\{\{", command)]
    scripts = {shlex.split(command)[0] for command in commands if not command.startswith("git config ")}
    assert scripts == {".ci/run", "tests/run", "deploy/release", "deploy/publish"}
    assert all(os.access(ROOT / script, os.X_OK) for script in scripts)


@pytest.fixture
def tagged(tmp_path):
    """A repository with the release's scripts and the right tag. Its deploy/pack only writes a file."""
    scripts = [f"deploy/{name}" for name in ("release", "publish", "packages", "cross")]
    run("cp", "--parents", *scripts, "cmd/common/version.h", "deploy/helm/gannet/Chart.yaml", tmp_path, cwd=ROOT)
    (tmp_path / "deploy/pack").write_text('#!/bin/sh\nmkdir -p build/dist && echo >"build/dist/gannet-$GANNET_ARCH"\n')
    (tmp_path / "deploy/pack").chmod(0o755)
    for words in (["init"], ["add", "."], ["commit", "-m", "first"], ["tag", "-m", "release", f"v{VERSION}"]):
        run(*GIT, *words, cwd=tmp_path)
    return tmp_path


def test_the_right_tag_is_built_but_not_published_without_its_image(tagged):
    run(tagged / "deploy/release", "--tag", f"v{VERSION}", "amd64", "arm64")
    assert run("sha256sum", "-c", "SHA256SUMS", cwd=tagged / "build/dist") == "gannet-amd64: OK\ngannet-arm64: OK\n"
    done = attempt(tagged / "deploy/publish", f"v{VERSION}")
    assert (done.returncode, "no complete release" in done.stderr) == (1, True)


@pytest.mark.parametrize(
    ("change", "arguments", "reason"),
    [
        ("git tag v9.9.9", ["--tag", "v9.9.9"], f"cmd/common/version.h has {VERSION}"),
        ("sed -i 's/^appVersion.*/appVersion: 1/' deploy/helm/gannet/Chart.yaml", [], "Chart.yaml must be"),
        (f"{shlex.join(GIT)} commit --allow-empty -m second", [], "does not name the commit"),
        ("touch cmd/new.c", [], "has changes or new files"),
        ("true", ["--image", "localhost/gannet:1"], "without a tag"),
    ],
    ids=["version", "chart", "commit", "changes", "image"],
)
def test_a_wrong_release_fails_before_it_builds(tagged, change, arguments, reason):
    run("sh", "-c", change, cwd=tagged)
    done = attempt(tagged / "deploy/release", "--tag", f"v{VERSION}", *arguments)
    assert done.returncode == 1
    assert reason in done.stderr
    assert not (tagged / "build").exists()


@pytest.fixture(scope="module")
def repository():
    return f"127.0.0.1:{servers.free_port()}/owner/gannet"


@pytest.fixture(scope="module")
def dist(repository):
    run(ROOT / "deploy/release", "--image", repository.replace("owner", "Owner"), *CPUS)
    return ROOT / "build/dist"


def unpack_image(source, architecture, folder):
    """Returns the config and the files of one architecture of an image. `source` is skopeo's last arguments."""
    run("skopeo", "--override-arch", architecture, "copy", *source, f"dir:{folder}")
    manifest = json.loads((folder / "manifest.json").read_text())
    (folder / "files").mkdir()
    for layer in manifest["layers"]:
        run("tar", "-C", folder / "files", "-xf", folder / layer["digest"].removeprefix("sha256:"))
    return json.loads((folder / manifest["config"]["digest"].removeprefix("sha256:")).read_text()), folder / "files"


def test_full_the_release_has_all_files_with_checksums(dist, repository):
    expected = {f"gannet-{VERSION}.tgz"}
    for architecture, cpu in CPUS.items():
        expected |= {f"gannet_{VERSION}_{architecture}.deb", f"gannet-{VERSION}-1.{cpu}.rpm"}
        expected |= {f"gannet-{VERSION}-linux-{architecture}.{suffix}" for suffix in ("tar.gz", "cdx.json")}
    assert set(re.findall(r"(.*): OK", run("sha256sum", "--check", "SHA256SUMS", cwd=dist))) == expected
    assert {path.name for path in dist.iterdir()} == expected | {"SHA256SUMS"}
    chart = run("helm", "template", dist / f"gannet-{VERSION}.tgz", "--set", "auth.existingSecret=accounts")
    assert f"{repository}:{VERSION}" in chart


@pytest.mark.parametrize("architecture", CPUS)
def test_full_the_sbom_names_each_static_library(dist, architecture):
    name = f"gannet-{VERSION}-linux-{architecture}"
    sbom = json.loads((dist / f"{name}.cdx.json").read_text())
    with tarfile.open(dist / f"{name}.tar.gz") as archive:
        binary = archive.extractfile(f"{name}/bin/gannet").read()
        versions = archive.extractfile(f"{name}/share/doc/gannet/third-party/VERSIONS").read().decode().splitlines()
    assert sbom["metadata"]["component"]["hashes"][0]["content"] == hashlib.sha256(binary).hexdigest()
    assert sorted(f"{each['name']} (= {each['version']})" for each in sbom["components"]) == sorted(versions)
    assert {"rocksdb", "raft", "gcc-12"} <= {each["name"] for each in sbom["components"]}


@pytest.mark.parametrize("architecture", CPUS)
def test_full_the_packages_ask_for_glibc_2_34(dist, architecture):
    assert "libc6 (>= 2.34)" in run("dpkg-deb", "--field", dist / f"gannet_{VERSION}_{architecture}.deb", "Depends")
    requires = run("rpm", "--query", "--requires", dist / f"gannet-{VERSION}-1.{CPUS[architecture]}.rpm")
    assert max(map(int, re.findall(r"GLIBC_2\.(\d+)", requires))) == 34


@pytest.mark.parametrize("page_bytes", [4096, 16384])
def test_full_the_arm64_package_stores_and_delivers_under_qemu(env, dist, tmp_path, page_bytes):
    # The image has the shared libraries.
    _, libraries = unpack_image([f"dir:{ROOT}/build/image/tags/{VERSION}"], "arm64", tmp_path / "image")
    run("dpkg-deb", "--extract", dist / f"gannet_{VERSION}_arm64.deb", tmp_path / "package")
    binary = tmp_path / "package/usr/bin/gannet"
    assert binary.read_bytes() == (libraries / "usr/bin/gannet").read_bytes()
    qemu = ["qemu-aarch64", "-p", str(page_bytes), "-L", str(libraries)]
    assert run(*qemu, libraries / "usr/bin/sh", "-c", "echo shell") == "shell\n"
    # jemalloc refuses a kernel whose pages are larger than its own. qemu cannot load this program with 64 KiB pages.
    statistics = attempt(*qemu, binary, "-v", env={**os.environ, "MALLOC_CONF": "stats_print:true"})
    assert "Page size: 65536" in statistics.stderr

    node = env.server(start=False)
    node.binary, node.wrapper = str(binary), qemu
    node.start()
    stores_and_delivers(node.client)
    node.kill()
    # The other architecture reads what this one stored.
    node.wrapper = []
    node.restart(env.binary)
    assert node.messages(stream="CHECK") == 1


def test_full_the_rpm_installs_upgrades_and_keeps_the_data(dist, tmp_path):
    """Debian's rpm runs the package's scripts. It knows no installed packages, so it cannot check dependencies."""
    root = roots.fresh("bookworm", tmp_path / "root", "systemd-sysv", "rpm", "libssl3")
    shutil.copy(dist / f"gannet-{VERSION}-1.{os.uname().machine}.rpm", root / "srv/gannet.rpm")
    install = "rpm --upgrade --replacepkgs --nodeps /srv/gannet.rpm 2>&1"
    with roots.booted(root) as shell:
        assert "systemctl enable --now gannet" in shell(install)
        shell("if systemctl is-active gannet; then exit 1; fi; systemctl enable --now gannet")
        stores_and_delivers(lambda: natsraw.Client(4222))
        assert shell("stat -c '%U:%G %a' /etc/gannet /var/lib/gannet") == "root:gannet 750\ngannet:gannet 750\n"

        pid = shell("systemctl show --property MainPID gannet")
        refusal = shell(f"echo 'wrong: 1' >/etc/gannet/gannet.conf; {install} || true")
        assert re.search(r"wrong.*old one keeps running", refusal, re.DOTALL)
        assert shell("systemctl show --property MainPID gannet") == pid
        shell(f"cp /usr/share/gannet/gannet.conf /etc/gannet/; {install}")
        assert shell("systemctl show --property MainPID gannet") != pid
        info = servers.eventually(lambda: natsraw.Client(4222).api("STREAM.INFO.CHECK"), 60)
        assert info["state"]["messages"] == 1

        shell("rpm --erase gannet; ! systemctl is-active gannet")
        assert not (root / "usr/bin/gannet").exists()
        assert any((root / "var/lib/gannet").iterdir())
    shutil.rmtree(root)


@pytest.fixture
def registry(repository, tmp_path):
    """Runs a registry with the login test:secret on the repository's address. Yields the variables that reach it."""
    address = repository.split("/")[0]
    (tmp_path / "htpasswd").write_text(f"test:{run('perl', '-e', BCRYPT)}\n")
    config = {
        "version": "0.1",
        "http": {"addr": address},
        "storage": {"filesystem": {"rootdirectory": str(tmp_path / "registry")}},
        "auth": {"htpasswd": {"realm": "test", "path": str(tmp_path / "htpasswd")}},
    }
    (tmp_path / "registry.yml").write_text(yaml.safe_dump(config))
    settings = tmp_path / ".config/containers/registries.conf"
    settings.parent.mkdir(parents=True)
    settings.write_text(f'[[registry]]\nlocation = "{address}"\ninsecure = true\n')
    log = tmp_path / "registry.log"
    with log.open("w") as file:
        process = subprocess.Popen(["docker-registry", "serve", tmp_path / "registry.yml"], stdout=file, stderr=file)
    try:
        servers.eventually(lambda: "listening on" in log.read_text(), 60, "the registry")
        yield {**os.environ, "HOME": str(tmp_path), "REGISTRY_USER": "test", "REGISTRY_PASSWORD": "secret"}
    finally:
        process.kill()
        process.wait()


def test_full_publish_pushes_the_images_and_then_hands_the_files_to_gh(dist, repository, registry, tmp_path):
    (tmp_path / "gh").write_text('#!/bin/sh\nprintf "%s\\n" "$@" >"$0.arguments"\n')
    (tmp_path / "gh").chmod(0o755)
    registry["PATH"] = f"{tmp_path}:{registry['PATH']}"
    publish = [ROOT / "deploy/publish", f"v{VERSION}"]
    assert attempt(*publish, env={**registry, "REGISTRY_PASSWORD": "wrong"}).returncode != 0
    assert not (tmp_path / "gh.arguments").exists()

    outputs = dict(line.split("=") for line in run(*publish, env=registry).splitlines())
    assert outputs["image"] == repository
    arguments = (tmp_path / "gh.arguments").read_text().splitlines()
    assert arguments[:3] == ["release", "create", f"v{VERSION}"]
    assert {str(path.relative_to(ROOT)) for path in dist.iterdir()} <= set(arguments)
    for architecture, machine in {"amd64": "X86-64", "arm64": "AArch64"}.items():
        for output, user in {"digest": "1000:1000", "root_digest": ""}.items():
            source = ["--src-tls-verify=false", "--src-creds=test:secret", f"docker://{repository}@{outputs[output]}"]
            image, files = unpack_image(source, architecture, tmp_path / f"{architecture}-{output}")
            assert (image["architecture"], image["config"].get("User", "")) == (architecture, user)
            assert "gannet health" in image["config"]["Healthcheck"]["Test"][1]
            assert machine in run("readelf", "--file-header", files / "usr/bin/gannet")
            assert ((files / "data").stat().st_uid, (files / "etc/passwd").stat().st_uid) == (1000, 0)
