"""The commands of deploy/docs/first-cluster.md run in a shell, with a folder and loopback ports for each machine."""

import re
import shutil
import subprocess
from pathlib import Path

import servers
from ocis_service import ocis_node
from reference_docs import DOCS

# Each machine's package is installed already, and the test starts the services itself.
SUDO = 'sudo() { case $1 in apt-get | systemctl) ;; *) "$@" ;; esac; }'


def blocks():
    return re.findall(r"^```sh\n(.*?)^```", (DOCS / "first-cluster.md").read_text(), re.S | re.M)


def paste(node, commands, addresses):
    """Runs the commands as on that node's machine."""
    for written, own in {"/etc/gannet": node.folder, "/var/lib/gannet": node.store, **addresses}.items():
        commands = commands.replace(written, own)
    script = f"{SUDO}\nhostname() {{ echo {node.name}; }}\n{commands}"
    subprocess.run(["sh", "-ec", script], cwd=node.folder, check=True, timeout=10)


def variables(node, name):
    return dict(line.split("=", 1) for line in Path(node.folder, name).read_text().splitlines())


def start_machines(nodes, front):
    passwords, start_node, start_front = blocks()[:3]
    paste(front, re.sub(r"\b[abc]\.example", "127.0.0.1", passwords), {})
    leaf_ports = [servers.free_port() for _ in nodes]
    others = {}
    for node, leaf_port in zip(nodes, leaf_ports, strict=True):
        name = f"${node.name.upper()}"
        others |= {f"{name}:6222": f"{name}:{node.route_port}", f"{name}:7422": f"{name}:{leaf_port}"}
    for node, leaf_port in zip(nodes, leaf_ports, strict=True):
        shutil.copy(Path(front.folder, "cluster.env"), node.folder)
        ports = {"0.0.0.0:4222": node.port, "0.0.0.0:6222": node.route_port, "0.0.0.0:7422": leaf_port}
        ports["127.0.0.1:8222"] = node.http_port
        paste(node, start_node, others | {written: f"127.0.0.1:{port}" for written, port in ports.items()})
        node.without_flags("--config", f"{node.folder}/gannet.conf").start(wait=False)
    paste(front, start_front, others)
    front.variables |= variables(front, "gannet.env")
    front.start()
    for node in (*nodes, front):
        node.wait_ready()
        servers.eventually(lambda node=node: node.get("/readyz").status == 200, 30, f"{node.name} to be ready")


def doctor(node):
    """Runs the page's last command. The node's port is not the default, so the test names it."""
    program, *words = blocks()[4].split()
    assert program == "gannet"
    return node.run(*words, node.url)


def test_three_nodes_and_a_front_serve_ocis_and_outlive_a_node(env):
    front = ocis_node(env, "front")
    nodes = servers.Cluster(env.server(name=name, start=False) for name in "abc")
    start_machines(nodes, front)

    ocis = front.client()
    ocis.api("STREAM.CREATE.main-queue", {"name": "main-queue"})
    assert ocis.js_pub("main-queue", "first")["seq"] == 1
    servers.eventually(lambda: "max_age" in nodes[0].run("policy", nodes[0].url).stdout, 10, "the policies")
    assert "gannet.extend_ack_wait" in nodes[0].run("policy", nodes[0].url).stdout

    paste(nodes[0], blocks()[3], {"127.0.0.1:4222": f"127.0.0.1:{nodes[0].port}"})
    nodes[0].variables |= variables(nodes[0], "backup.env")
    backup = nodes[0].run("backup", "--dir", f"{nodes[0].folder}/backup")
    assert backup.returncode == 0, backup
    for node in (nodes[0], front):
        servers.eventually(lambda node=node: "All is well" in doctor(node).stdout, 20, f"doctor on {node.name}")

    lost = nodes.named(nodes[0].meta()["leader"])
    lost.kill()
    assert ocis.js_pub("main-queue", "second", timeout=20)["seq"] == 2
    survivor = nodes.others(lost)[0]
    servers.eventually(lambda: "node_down" in doctor(survivor).stdout, 20, "doctor's finding")
