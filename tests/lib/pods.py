"""pods - a StatefulSet of the official NATS chart as processes.

All pods read one config file, which is what the chart renders for a number of replicas, with loopback addresses in
place of DNS names. `scale` does what Kubernetes and the chart's reloader do when that number changes.
"""

import json
import os
import shutil
import signal
import time
from collections.abc import Iterable

import injection
from servers import Cluster, Node, eventually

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
              "authorization": {"user": "route", "password": "secret"}, "routes": %s%s},"""


class StatefulSet:
    """Does to nodes what Kubernetes does to pods. `all` has the five nodes, and `pods` those that should run."""

    def __init__(self, binary: str, folder: str, jetstream: str = "") -> None:
        self.folder, self.jetstream = os.path.abspath(folder), jetstream
        self.config = os.path.join(self.folder, "nats.conf")
        self.all = Cluster(Node(binary, os.path.join(self.folder, f"nats-{i}"), f"nats-{i}") for i in range(5))
        self.pods = Cluster()
        self.proxy_ports: dict[Node, int] = {}  # The other pods dial a pod's proxy, if it has one.
        for pod in self.all:
            pod.without_flags("--config", self.config)
            pod.variables = {"SERVER_NAME": f'"{pod.name}"', "STORE_DIR": f'"{pod.store}"'}
            pod.variables |= {"CLIENT_PORT": pod.port, "HTTP_PORT": pod.http_port, "ROUTE_PORT": pod.route_port}

    def __enter__(self) -> "StatefulSet":
        return self

    def __exit__(self, *_: object) -> None:
        self.all.kill()

    def allow_faults(self) -> "StatefulSet":
        for pod in self.all:
            injection.DiskFaults(pod)
        return self

    def render(self, named: Iterable[Node], expected_nodes: int = 0) -> None:
        """Writes the config with routes to these pods; without any it has no cluster block."""
        routes = [f"nats://route:secret@127.0.0.1:{self.proxy_ports.get(pod, pod.route_port)}" for pod in named]
        cluster = CLUSTER % (json.dumps(routes), f', "expected_nodes": {expected_nodes}' if expected_nodes else "")
        with open(self.config + ".new", "w") as f:
            f.write(CONFIG % {"cluster": cluster if routes else "", "jetstream": self.jetstream})
        os.replace(self.config + ".new", self.config)

    def scale(self, replicas: int) -> "StatefulSet":
        """Stops and starts pods, and then reloads the others: a changed ConfigMap reaches a pod late."""
        before, self.pods = self.pods, self.all[:replicas]
        before[replicas:].send_signal(signal.SIGUSR2)  # The chart's preStop hook.
        for pod in before[replicas:]:
            pod.stop(signal.SIGTERM, timeout=60)
        self.render(self.pods if replicas > 1 else ())
        self.pods[len(before) :].start(wait=False)
        before[:replicas].send_signal(signal.SIGHUP)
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

    def leader(self) -> Node:
        return self.pods.leader()

    def followers(self) -> Cluster:
        return self.pods.others(self.leader())

    def supervise(self, seconds: float) -> None:
        """Restarts pods that have exited, for so long. It backs off as the kubelet does, but from 0.5 to 30 s."""
        end, pause = time.monotonic() + seconds, 0.5
        while True:
            for pod in self.pods.others(*self.pods.running()):
                if pod.process is not None:
                    pod.process.wait()
                pod.start(wait=False)
            if time.monotonic() >= end:
                return
            time.sleep(min(pause, max(0.0, end - time.monotonic())))
            pause = min(30.0, pause * 1.2)


def snapshot(pod: Node) -> None:
    """Copies the volume of a running pod."""
    pod.send_signal(signal.SIGSTOP)
    time.sleep(0.1)  # A write in flight completes.
    shutil.copytree(pod.store, pod.store + ".snapshot", ignore=shutil.ignore_patterns("reserve"))
    pod.send_signal(signal.SIGCONT)


def restore(pod: Node) -> None:
    pod.wipe()
    shutil.move(pod.store + ".snapshot", pod.store)
