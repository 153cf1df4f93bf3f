"""pods - a StatefulSet of the official NATS chart as processes, with faults that can be injected into their disks.

All pods read one config file, which is what the chart renders for a number of replicas, with loopback addresses in
place of DNS names. `scale` does what Kubernetes and the chart's reloader do when that number changes.
"""

import contextlib
import glob
import json
import mmap
import os
import signal
import struct
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Iterable

import natsraw
import servers
from servers import eventually

INJECT_SOURCE = os.path.join(os.path.dirname(__file__), "..", "chaos", "inject.c")
CALLS = ("open", "read", "write", "sync", "rename", "lock", "list", "readdir")
ALWAYS = 1 << 30
CONTROL = struct.Struct("<6i")

CONFIG = """{
  "server_name": $SERVER_NAME,
  "lame_duck_grace_period": "1s",
  "lame_duck_duration": "30s",
  "host": "127.0.0.1",
  "port": $CLIENT_PORT,
  "http_port": $HTTP_PORT,
  "accounts": {"SYS": {"users": [{"user": "sys", "password": "sys"}]},
               "A": {"users": [{"user": "a", "password": "a"}], "jetstream": "enabled"}},
  "system_account": "SYS",
  "no_auth_user": "a",
  %(cluster)s
  "jetstream": {"store_dir": $STORE_DIR, "max_memory_store": 0, "max_file_store": 10Gi, %(jetstream)s}
}
"""
CLUSTER = """"cluster": {"name": "nats", "host": "127.0.0.1", "port": $ROUTE_PORT, "no_advertise": true,
              "authorization": {"user": "route", "password": "secret"}, "routes": %s},"""


class Pod(servers.Server):
    def __init__(self, binary: str, folder: str, name: str, config: str) -> None:
        super().__init__(binary, folder, name)
        self.config = config
        self.http_port, self.route_port = servers.free_port(), servers.free_port()
        self.dialled_port = self.route_port  # A proxy may stand in front of the route port.
        self.preload: str | None = None
        self.control_path = os.path.join(folder, "faults")
        with open(self.control_path, "w+b") as f:
            f.truncate(CONTROL.size)
            self.control = mmap.mmap(f.fileno(), CONTROL.size)

    def command(self) -> list[str]:
        variables = {
            "SERVER_NAME": f'"{self.name}"',
            "CLIENT_PORT": self.port,
            "HTTP_PORT": self.http_port,
            "ROUTE_PORT": self.route_port,
            "STORE_DIR": f'"{self.store}"',
        }
        if self.preload:
            sanitizer = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
            variables |= {"FAULT_CONTROL": self.control_path, "FAULT_STORE": self.store}
            variables |= {"LD_PRELOAD": self.preload, "ASAN_OPTIONS": sanitizer}
        return ["env", *(f"{name}={value}" for name, value in variables.items()), self.binary, "--config", self.config]

    def slow_syncs(self, milliseconds: int) -> None:
        self.control[:4] = struct.pack("<i", milliseconds)

    def fail(self, call: str, number: int, count: int = ALWAYS, skip: int = 0) -> None:
        """Lets `skip` calls of a kind pass, then fails `count` of them with the errno `number`."""
        self.heal()
        self.control[8:] = struct.pack("<4i", number, skip, count, 0)
        self.control[4:8] = struct.pack("<i", CALLS.index(call) + 1)

    def heal(self) -> None:
        self.control[4:8] = bytes(4)

    def failed_calls(self) -> int:
        return CONTROL.unpack(self.control)[-1]

    def get(self, path: str) -> tuple[int, dict]:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(f"http://127.0.0.1:{self.http_port}{path}", timeout=5) as answer:
                return answer.status, json.load(answer)
        except urllib.error.HTTPError as e:
            return e.code, json.load(e)

    def healthy(self) -> bool:
        return self.get("/healthz")[0] == 200

    def quarantined(self) -> list[str]:
        """Returns the quarantine folders and the marks that lead to one."""
        names = ("damaged*", "emptied")
        return [path for name in names for path in glob.glob(os.path.join(self.store, "jetstream", name))]

    def api(self, subject: str, body: dict | None = None, user: str = "a") -> dict:
        with contextlib.closing(self.client(**{"user": user, "pass": user})) as client:
            return client.api(subject, body, timeout=8)

    def publish(self, count: int = 1, timeout: float = 60.0) -> int:
        """Publishes to the stream S, retrying until each message is acknowledged. Returns the last sequence."""

        def once(message_id: str) -> dict:
            with contextlib.closing(self.client()) as client:
                return client.js_pub("s", b"event", headers={"Nats-Msg-Id": message_id})

        acks = [eventually(lambda i=os.urandom(8).hex(): once(i), timeout, "an ack") for _ in range(count)]  # noqa: B008
        return acks[-1]["seq"]

    def messages(self, timeout: float = 60.0) -> int:
        info = eventually(lambda: self.api("STREAM.INFO.S"), timeout, f"stream info of {self.name}")
        return info["state"]["messages"]

    def meta(self) -> dict:
        return self.get("/jsz")[1].get("meta_cluster", {})

    def members(self) -> set[str]:
        meta = self.meta()
        return {meta.get("leader"), *(replica["name"] for replica in meta.get("replicas") or ())}


class StatefulSet:
    def __init__(self, binary: str, folder: str, jetstream: str = "") -> None:
        self.folder, self.jetstream = os.path.abspath(folder), jetstream
        self.config = os.path.join(self.folder, "nats.conf")
        self.all = [Pod(binary, os.path.join(self.folder, f"nats-{i}"), f"nats-{i}", self.config) for i in range(5)]
        self.pods: list[Pod] = []

    def __enter__(self) -> "StatefulSet":
        return self

    def __exit__(self, *_: object) -> None:
        for pod in self.all:
            if pod.process is not None:
                pod.kill()

    def allow_faults(self) -> "StatefulSet":
        library = os.path.join(self.folder, "inject.so")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, INJECT_SOURCE], check=True)
        for pod in self.all:
            pod.preload = library
        return self

    def render(self, named: Iterable[Pod]) -> None:
        """Writes the config with routes to these pods; without any it has no cluster block."""
        routes = [f"nats://route:secret@127.0.0.1:{pod.dialled_port}" for pod in named]
        with open(self.config + ".new", "w") as f:
            f.write(CONFIG % {"cluster": CLUSTER % json.dumps(routes) if routes else "", "jetstream": self.jetstream})
        os.replace(self.config + ".new", self.config)

    def scale(self, replicas: int) -> "StatefulSet":
        """Stops and starts pods, and then reloads the others: a changed ConfigMap reaches a pod late."""
        before, self.pods = self.pods, self.all[:replicas]
        for pod in before[replicas:]:
            pod.send_signal(signal.SIGUSR2)  # The chart's preStop hook.
        for pod in before[replicas:]:
            pod.stop(signal.SIGTERM, timeout=60)
        self.render(self.pods if replicas > 1 else ())
        start(self.pods[len(before) :])
        for pod in before[:replicas]:
            pod.send_signal(signal.SIGHUP)
        return self

    def wait_healthy(self, timeout: float = 60.0) -> "StatefulSet":
        for pod in self.pods:
            eventually(pod.healthy, timeout, f"the health of {pod.name}", every=0.1)
        return self

    def wait_members(self, timeout: float = 60.0) -> None:
        """Waits until the members are exactly the pods, and all are healthy."""
        names = {pod.name for pod in self.pods}
        eventually(lambda: self.leader().members() == names, timeout, f"the members {sorted(names)}", every=0.1)
        self.wait_healthy(timeout)

    def with_stream(self, replicas: int = 3) -> "StatefulSet":
        """Starts the pods, unless they run, and creates the stream S with the subject s."""
        if not self.pods:
            self.scale(replicas)
        self.wait_healthy()
        config = {"name": "S", "subjects": ["s"], "num_replicas": min(replicas, 3)}
        eventually(lambda: self.pods[0].api("STREAM.CREATE.S", config), 30, "the stream")
        return self

    def leader(self) -> Pod:
        def find() -> Pod | None:
            running = (pod for pod in self.pods if pod.running())
            return next((pod for pod in running if pod.meta().get("leader") == pod.name), None)

        return eventually(find, 60, "a leader", every=0.05)

    def followers(self) -> list[Pod]:
        leader = self.leader()
        return [pod for pod in self.pods if pod is not leader]

    def supervise(self, seconds: float) -> None:
        """Restarts pods that have exited, for so long. It backs off as the kubelet does, but from 0.5 to 30 s."""
        end, pause = time.monotonic() + seconds, 0.5
        while True:
            start(pod for pod in self.pods if not pod.running())
            if time.monotonic() >= end:
                return
            time.sleep(min(pause, max(0.0, end - time.monotonic())))
            pause = min(30.0, pause * 1.2)


def start(pods: Iterable[Pod]) -> None:
    for pod in pods:
        pod.start(wait=False)


def kill(pods: Iterable[Pod]) -> None:
    pods = list(pods)
    for pod in pods:
        pod.send_signal(signal.SIGSTOP)  # No pod may outlive another by an election.
    for pod in pods:
        pod.kill()


def stored_sequences(pod: Pod) -> dict[int, bytes]:
    """Reads the whole stream S through one pod."""
    with contextlib.closing(pod.client()) as client:
        state = client.api("STREAM.INFO.S")["state"]
        inbox = client.new_inbox()
        sub = client.sub(inbox)
        config = {"deliver_subject": inbox, "ack_policy": "none"}
        client.api("CONSUMER.CREATE.S", {"stream_name": "S", "config": config})
        found: list[natsraw.Msg] = sub.take(state["messages"], 120)
        return {int(m.reply.split(".")[5]): m.data for m in found}
