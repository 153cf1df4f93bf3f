"""Runs containers without an engine: namespaces, a read-only root, and a bridge that leads nowhere else."""

import contextlib
import itertools
import json
import os
import signal
import subprocess
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import natsraw
import network
import runner
import servers
from shell import ROOT, TOOLS, run

SUBNET = "10.77.0"
HOSTS_BYTES = 4096

# Runs as process 1 of the new namespaces. Arguments: root, address, user, pairs of source and target, --, command.
START = """
root=$1 address=$2 user=$3
shift 3
echo created && read -r _
ip link set lo up && ip link set eth0 up && ip address add "$address/24" dev eth0
mount --bind "$root" "$root" && mount -o remount,bind,ro "$root"
mount -t proc proc "$root/proc"
mount --bind /dev/null "$root/dev/null"
while [ "$1" != -- ]; do mount --bind "$1" "$root$2" && shift 2; done
shift
exec setpriv --no-new-privs /usr/sbin/chroot --userspec="$user" --groups= "$root" "$@"
"""


@dataclass
class Spec:
    rootfs: Path
    command: list[str]
    user: str = "1000:1000"
    variables: dict[str, str] = field(default_factory=dict)
    mounts: dict[str, Path] = field(default_factory=dict)


class Container:
    def __init__(self, folder: Path, spec: Spec, number: int) -> None:
        self.spec, self.address = spec, f"{SUBNET}.{number}"
        self.root, self.log_path = folder / f"root-{number}", folder / "log"
        folder.mkdir(parents=True, exist_ok=True)
        run("cp", "-al", spec.rootfs, self.root)
        for name in ("proc", "dev"):
            (self.root / name).mkdir(exist_ok=True)
        (self.root / "dev/null").touch()
        mounts = []
        for target, source in spec.mounts.items():
            point = Path(f"{self.root}{target}")
            point.mkdir(parents=True, exist_ok=True) if source.is_dir() else point.touch()
            mounts += [str(source), target]
        self.variables = {**spec.variables, "PATH": "/usr/bin:/usr/sbin"}
        unshare = ["unshare", "--net", "--mount", "--pid", "--fork"]
        start = ["sh", "-ec", START, "sh", str(self.root), self.address, spec.user, *mounts, "--", *spec.command]
        with self.log_path.open("a") as log:
            streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log}
            self.process = subprocess.Popen(unshare + start, env=self.variables, text=True, **streams)
        assert self.process.stdout.readline() == "created\n", self.log()
        self.pid = int(run("pgrep", "--parent", self.process.pid))
        run("ip", "link", "add", f"veth{number}", "type", "veth", "peer", "name", "eth0", "netns", self.pid)
        run("ip", "link", "set", f"veth{number}", "master", "bridge0", "up")
        print(file=self.process.stdin, flush=True)

    def enter(self) -> list[str]:
        """Returns the words that run a command inside the container, as its user."""
        uid, gid = self.spec.user.split(":")
        return ["nsenter", "-t", str(self.pid), "--mount", "--net", "--pid", "--root", "--wd", "-S", uid, "-G", gid]

    def send_signal(self, number: int) -> None:
        if self.process.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)
        self.process.wait()

    def log(self) -> str:
        return self.log_path.read_text(errors="replace")


class Engine:
    """Starts containers on one bridge. Each start gets a new address, and names resolve through one hosts file."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.containers, self.numbers = folder, [], itertools.count(2)
        self.hosts = folder / "hosts"
        self.hosts.touch(0o644)
        self.set_names([])

    def set_names(self, names: list[tuple[str, str]]) -> None:
        """Replaces all pairs of address and name. The file is overwritten in place, because it is mounted."""
        lines = [f"{address} {name}\n" for address, name in [("127.0.0.1", "localhost"), *names]]
        with self.hosts.open("r+") as file:
            file.write("".join(lines).ljust(HOSTS_BYTES))

    def start(self, name: str, spec: Spec) -> Container:
        spec.mounts["/etc/hosts"] = self.hosts
        self.containers.append(Container(self.folder / name, spec, next(self.numbers)))
        return self.containers[-1]

    @contextlib.contextmanager
    def load(self, rootfs: Path, url: str, authority: str | None = None) -> Iterator[dict]:
        """Sends requests during the block. None may fail. The yielded report is filled in when the block ends."""
        if not (TOOLS / "load").exists():
            raise runner.Missing("the load program is not built; tests/ship/run builds it with go")
        spec = Spec(rootfs, ["/load", "-url", url], mounts={"/load": TOOLS / "load"})
        if authority:
            spec.command += ["-ca", "/ca.pem"]
            spec.mounts["/ca.pem"] = Path(authority)
        client = self.start("load", spec)
        assert client.process.stdout.readline() == "running\n", client.log()
        report: dict = {}
        yield report
        output, _ = client.process.communicate(timeout=60)
        assert client.process.returncode == 0, client.log()
        report.update(json.loads(output))
        print(report)
        assert not report["Failures"]
        assert report["Stored"] == report["Published"] > 0

    def close(self) -> None:
        for container in self.containers:
            container.kill()


@contextlib.contextmanager
def private_bridge() -> Iterator[None]:
    """Moves the calling thread into a new network namespace that has only loopback and the containers' bridge."""
    before = os.readlink("/proc/thread-self/ns/net")
    with network.private_namespace():
        if os.readlink("/proc/thread-self/ns/net") == before:
            raise runner.Missing("containers need root")
        run("ip", "link", "add", "bridge0", "address", "02:00:00:00:00:01", "type", "bridge")
        run("ip", "address", "add", f"{SUBNET}.1/24", "dev", "bridge0")
        run("ip", "link", "set", "bridge0", "up")
        yield


def make_rootfs(folder: Path) -> Path:
    """Assembles the image's files from build/, with the script that the Dockerfile runs."""
    run(ROOT / "deploy/image/rootfs", ROOT / "build", folder)
    return folder


def stores_and_delivers(connect: Callable[[], natsraw.Client]) -> None:
    """Checks that the broker behind `connect`, a function that returns a client, stores and delivers a message."""
    client = servers.eventually(connect, 60, "a connection")
    servers.eventually(lambda: client.api("STREAM.CREATE.CHECK", {"name": "CHECK"}), 60, "JetStream")
    client.api("CONSUMER.CREATE.CHECK.reader", {"stream_name": "CHECK", "config": {"durable_name": "reader"}})
    client.js_pub("CHECK", "hello")
    assert [message.data for message in client.fetch("CHECK", "reader", 1, timeout=10)] == [b"hello"]
    client.close()
