"""The image, the Compose file, and the manual's config for three machines."""

import json
import os
import re
import shutil
import signal
from pathlib import Path

import pytest
import yaml

import natsraw
import roots
import servers
from containers import Spec, stores_and_delivers
from kubelet import OPENER
from shell import ROOT, attempt, manual_block, run


def volume(folder):
    folder.mkdir(parents=True)
    os.chown(folder, 1000, 1000)
    return folder


def interpolated(text):
    """Does what Compose does with a .env that holds only the passwords."""
    text = re.sub(r"\$\{(GANNET_\w+_PASSWORD)[^}]*\}", lambda match: match[1].lower(), text)
    return yaml.safe_load(re.sub(r"\$\{\w+:-\}", '""', text))


def healthy(container, check):
    return attempt(*container.enter(), "/bin/sh", "-c", check, env=container.variables).returncode == 0


def test_the_compose_file_serves_ocis_with_a_node_down(engine, rootfs):
    services = interpolated((ROOT / "deploy/image/compose.yaml").read_text())["services"]
    ocis = interpolated(manual_block("containers.md", "depends_on"))["services"]["ocis"]["environment"]
    check = re.search(r"^HEALTHCHECK .* CMD (.*)", (ROOT / "deploy/Dockerfile").read_text(), re.MULTILINE)[1]
    nodes = {}
    for name, service in services.items():
        spec = Spec(rootfs, ["nats-server", *service["command"]], variables=service["environment"])
        for source, target in (pair.split(":") for pair in service.get("volumes", ())):
            spec.mounts[target] = volume(engine.folder / "volumes" / source)
        nodes[name] = engine.start(name, spec)
    engine.set_names([(node.address, name) for name, node in nodes.items()])
    for node in nodes.values():
        servers.eventually(lambda n=node: healthy(n, check), 60, "the health check", every=0.2)
    login = {"user": "ocis", "pass": "gannet_ocis_password"}
    with pytest.raises(natsraw.NatsError):
        natsraw.Client(9233, nodes["gannet-1"].address)
    nodes["gannet-1"].send_signal(signal.SIGTERM)
    assert nodes["gannet-1"].process.wait(60) == 0
    with engine.load(rootfs, ocis["OCIS_EVENTS_ENDPOINT"]):
        stores_and_delivers(lambda: natsraw.Client(9233, nodes["gannet-2"].address, **login))
    with OPENER.open(f"http://{nodes['gannet-2'].address}:9234/statusz") as page:
        assert json.load(page)["totals"]["streams"] > 0
    variables = services["gannet-1"]["environment"] | {"TMPDIR": "/backups"}
    mounts = {"/backups": volume(engine.folder / "backups")}
    command = ["gannet", "backup", "--dir", "/backups"]
    backup = engine.start("backup", Spec(rootfs, command, variables=variables, mounts=mounts))
    assert backup.process.wait(120) == 0, backup.log()


def test_the_manual_makes_each_password_of_the_compose_file(tmp_path):
    run("sh", "-ec", manual_block("containers.md", ">>.env"), cwd=tmp_path)
    made = dict(line.split("=") for line in (tmp_path / ".env").read_text().split())
    assert set(made) == set(re.findall(r"\$\{(\w+_PASSWORD)", (ROOT / "deploy/image/compose.yaml").read_text()))
    assert len(set(made.values())) == len(made)


def test_the_manuals_three_machines_do_nothing_without_passwords():
    pasted = 'sudo() { echo "ran $*"; }\n' + manual_block("install.md", "ROUTE_PASSWORD") + "echo the shell lives\n"
    done = attempt("bash", "--norc", "-i", input=pasted, start_new_session=True)
    assert done.stdout == "the shell lives\n"
    assert "ROUTE_PASSWORD: parameter null" in done.stderr


def test_the_manuals_three_machines_form_a_cluster(engine, rootfs):
    commands = manual_block("install.md", "ROUTE_PASSWORD").replace("PASSWORD=", "PASSWORD=1234")
    stubs = 'sudo() { [ "$1" != tee ] || cat >gannet.conf; }; hostname() { echo "$0"; }\n'
    nodes = {}
    for name in "abc":
        folder = volume(engine.folder / "volumes" / name)
        run("sh", "-ec", stubs + commands, name, cwd=folder)
        spec = Spec(rootfs, ["gannet", "--config", "/var/lib/gannet/gannet.conf"], mounts={"/var/lib/gannet": folder})
        nodes[name] = engine.start(name, spec)
    engine.set_names([(node.address, f"{name}.example") for name, node in nodes.items()])
    stores_and_delivers(lambda: natsraw.Client(4222, nodes["a"].address, **{"user": "app", "pass": "1234"}))
    admin = servers.eventually(lambda: natsraw.Client(4222, nodes["c"].address, **{"user": "admin", "pass": "1234"}))
    assert admin.request("$SYS.REQ.SERVER.PING.JSZ").json()["data"]["meta_cluster"]["cluster_size"] == 3


@pytest.fixture
def image(tmp_path):
    """Builds the image on a debootstrap base. Yields its config and the folder with its files."""
    buildah = ["buildah", "--storage-driver", "vfs", "--root", tmp_path / "root", "--runroot", tmp_path / "run"]
    base = run(*buildah, "from", "scratch").strip()
    run(*buildah, "add", base, roots.pristine("bookworm"), "/")
    run(*buildah, "commit", "--rm", base, "localhost/base")
    options = ["--isolation", "chroot", "--format", "docker", "--pull-never", "--tag", "gannet"]
    arguments = ["--build-arg", "BASE=localhost/base", "--build-arg", "GANNET_COMMIT=test"]
    run(*buildah, "build", *options, *arguments, "--file", "deploy/Dockerfile", ".", cwd=ROOT)
    container = run(*buildah, "from", "--pull-never", "gannet").strip()
    assert "commit: test\n" in run(*buildah, "run", "--isolation", "chroot", container, "--", "gannet", "version")
    config = json.loads(run(*buildah, "inspect", "--type", "image", "gannet"))["Docker"]["config"]
    yield config, Path(run(*buildah, "mount", container).strip())
    shutil.rmtree(tmp_path)


@pytest.mark.time_limit(3600)
def test_full_the_image_is_small_and_runs_read_only_without_root(image, engine):
    config, files = image
    megabytes = int(run("du", "--summarize", "--apparent-size", "--block-size=1M", files).split()[0])
    print(f"the image has {megabytes} MiB")
    assert megabytes < 40
    assert config["User"] == "1000:1000"
    assert {"4222/tcp", "6222/tcp", "8222/tcp"} <= set(config["ExposedPorts"])
    run("cp", "-a", files, engine.folder / "image")
    run("cp", "-a", files / "data", engine.folder / "volume")  # A new volume gets the folder's owner.
    spec = Spec(engine.folder / "image", config["Entrypoint"] + config["Cmd"], config["User"])
    spec.mounts["/data"] = engine.folder / "volume"
    node = engine.start("node", spec)
    stores_and_delivers(lambda: natsraw.Client(4222, node.address))
    assert healthy(node, config["Healthcheck"]["Test"][1])
    node.send_signal(signal.SIGTERM)
    assert node.process.wait(60) == 0
    unmonitored = engine.start("unmonitored", Spec(engine.folder / "image", config["Entrypoint"]))
    servers.eventually(lambda: natsraw.Client(4222, unmonitored.address), 60)
    assert not healthy(unmonitored, config["Healthcheck"]["Test"][1])
