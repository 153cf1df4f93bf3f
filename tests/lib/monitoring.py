"""Nodes with a monitoring port, faults of their machine, and clients of what monitoring tells."""

import json
import os
import re
import shutil
import subprocess
import urllib.request
from collections.abc import Callable
from typing import Any

import natsraw
import runner
import servers

ACCOUNTS = """
accounts { $SYS { users: [{user: admin, password: secret}] }, APP { jetstream: enabled, users: [{user: app}] } }
no_auth_user: app
"""
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))
SAMPLE = re.compile(r"(\w+)\{(.*)\} (\S+)")
LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')


def program(name: str) -> str:
    path = shutil.which(name)
    if path is None:
        raise runner.Missing(f"{name} is not installed")
    return path


def fault_library(folder: str) -> str:
    library = os.path.join(folder, "machine_faults.so")
    if not os.path.exists(library):
        source = os.path.join(runner.LIB, "machine_faults.c.in")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, "-x", "c", source], check=True)
    return library


class Node(servers.Server):
    """A server with a monitoring port, a system account, and a machine that a test can make faulty."""

    def __init__(self, env: runner.Env, name: str = "n1", args: tuple[str, ...] = (), config: str = "") -> None:
        env.only_gannet()
        self.http_port = servers.free_port()
        self.url = f"http://127.0.0.1:{self.http_port}"
        self.library = fault_library(env.folder)
        words = ["-m", str(self.http_port), "-c", env.file(f"{name}.conf", ACCOUNTS + config), *args]
        super().__init__(env.binary, os.path.join(env.folder, name), name, words)
        self.system_url = f"nats://admin:secret@127.0.0.1:{self.port}"
        env.started.append(self)

    def command(self) -> list[str]:
        sanitizer = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        variables = [f"LD_PRELOAD={self.library}", f"MACHINE_FAULTS={self.folder}", f"ASAN_OPTIONS={sanitizer}"]
        return ["env", *variables, *super().command()]

    def fault(self, name: str, value: int) -> None:
        """Sets a fault of machine_faults.c.in; 0 ends it."""
        path = os.path.join(self.folder, name)
        with open(path + ".new", "w") as f:
            f.write(str(value))
        os.replace(path + ".new", path)

    def admin(self) -> natsraw.Client:
        return self.client(user="admin", **{"pass": "secret"})

    def get(self, path: str) -> bytes:
        with DIRECT.open(self.url + path, timeout=30) as answer:
            return answer.read()

    def json(self, path: str) -> dict[str, Any]:
        return json.loads(self.get(path))

    def samples(self, name: str) -> list[tuple[dict[str, str], float]]:
        """Returns the labels and the value of each sample of a metric."""
        found = (SAMPLE.fullmatch(line) for line in self.get("/metrics").decode().split("\n"))
        return [(dict(LABEL.findall(m[2])), float(m[3])) for m in found if m and m[1] == name]

    def metric(self, name: str, **wanted: str) -> float | None:
        """Returns the value of the one sample with these labels, or None."""
        values = [value for labels, value in self.samples(name) if wanted.items() <= labels.items()]
        assert len(values) <= 1, (name, values)
        return values[0] if values else None

    def conditions(self) -> set[str]:
        return {finding["condition"] for finding in self.json("/statusz")["findings"]}

    def wait_for(self, check: Callable[[set[str]], bool], what: str) -> None:
        servers.eventually(lambda: check(self.conditions()), 40, f"{what} on {self.name}", every=0.1)


def cluster(env: runner.Env, size: int = 3, host: str = "127.0.0.1") -> list[Node]:
    """Returns nodes that are not started yet."""
    ports = [servers.free_port() for _ in range(size)]
    routes = ",".join(f"nats://127.0.0.1:{port}" for port in ports)
    return [
        Node(env, f"n{i + 1}", ("--cluster_name", "ocis", "--cluster", f"nats://{host}:{port}", "--routes", routes))
        for i, port in enumerate(ports)
    ]


def start(nodes: list[Node]) -> list[Node]:
    """Starts the nodes and returns them with the leader first."""
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_ready()
        servers.wait_jetstream(node)
    leader = servers.eventually(lambda: nodes[0].json("/jsz")["meta_cluster"].get("leader"), 30, "a leader")
    return sorted(nodes, key=lambda node: node.name != leader)


def doctor(binary: str, *words: str, **variables: str) -> subprocess.CompletedProcess[str]:
    environment = {k: v for k, v in os.environ.items() if not k.startswith("NATS_DEBUG_")} | variables
    command = [binary, "doctor", *words]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False, env=environment)


def stream(client: natsraw.Client, name: str, **config: object) -> None:
    client.api(f"STREAM.CREATE.{name}", {"name": name, **config})


def consumer_request(stream_name: str, name: str, **config: object) -> tuple[str, bytes]:
    body = {"stream_name": stream_name, "config": {"durable_name": name, "ack_policy": "explicit", **config}}
    return f"$JS.API.CONSUMER.CREATE.{stream_name}.{name}", json.dumps(body).encode()


def consumer(client: natsraw.Client, stream_name: str, name: str, **config: object) -> None:
    request_all(client, [consumer_request(stream_name, name, **config)])


def request_all(client: natsraw.Client, requests: list[tuple[str, bytes]]) -> None:
    """Sends the requests without waiting between them, and checks that each succeeds."""
    inbox = client.new_inbox()
    answers = client.sub(inbox)
    for at in range(0, len(requests), 500):
        batch = requests[at : at + 500]
        for subject, body in batch:
            client.pub(subject, body, inbox)
        for answer in answers.take(len(batch), 60):
            assert "error" not in answer.json(), answer.data
    client.unsub(answers)
