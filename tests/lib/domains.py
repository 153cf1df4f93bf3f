"""domains - two JetStream domains that a leaf link joins, for tests of mirrors and sources between them."""

import contextlib
import socket
import threading
import time
from collections.abc import Iterable
from typing import Any

import natsraw
from servers import Cluster, Node, eventually, free_port

WINDOW = 500
SYSTEM = 'accounts { "$SYS" { users: [{ user: sys, password: sys }] } }\n'


class Wire:
    """Passes connections on to a port of this machine, until it is cut."""

    def __init__(self, target: int) -> None:
        self.target, self.port, self.whole = target, free_port(), True
        self.bytes_per_second = float("inf")
        self.sockets: list[socket.socket] = []
        self.listener = socket.create_server(("127.0.0.1", self.port))
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                near = self.listener.accept()[0]
                far = socket.socket()
                self.sockets += [near, far]
                if not self.whole or far.connect_ex(("127.0.0.1", self.target)) != 0:
                    near.close()
                    continue
                for pair in (near, far), (far, near):
                    threading.Thread(target=self._pass, args=pair, daemon=True).start()

    def _pass(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                time.sleep(len(data) / self.bytes_per_second)
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def cut(self) -> None:
        self.whole = False
        while self.sockets:
            with self.sockets.pop() as each, contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.cut()
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


def configure(nodes: Cluster, domain: str, leafnodes: Iterable[str]) -> None:
    """Makes the nodes one domain. Each gets the next of `leafnodes` as the content of that block."""
    routes = ", ".join(f'"{node.route}"' for node in nodes)
    for node, block in zip(nodes, leafnodes):
        cluster = f'cluster {{ name: {domain}, listen: "127.0.0.1:{node.route_port}", routes: [{routes}] }}'
        node.configure(f"jetstream {{ store_dir: STORE, domain: {domain} }}\nleafnodes {{ {block} }}\n"
                       + SYSTEM + cluster * (len(nodes) > 1))


def link(hub: Cluster, spoke: Cluster) -> list[Wire]:
    """Configures the domains "hub" and "spoke", and returns the wires that the spoke dials through."""
    wires = [Wire(free_port()) for _ in hub]
    configure(hub, "hub", (f'listen: "127.0.0.1:{w.target}", advertise: "127.0.0.1:{w.port}"' for w in wires))
    urls = ", ".join(f'"nats-leaf://127.0.0.1:{wire.port}"' for wire in wires)
    configure(spoke, "spoke", [f"remotes: [{{ urls: [{urls}] }}]"] * len(spoke))
    return wires


def origin(name: str, domain: str, **more: Any) -> dict[str, Any]:
    """Returns the config of a mirror or source."""
    return {"name": name, "external": {"api": f"$JS.{domain}.API"}, **more}


def fill(node: Node, subject: str, numbers: range, size: int = 100) -> None:
    """Stores a message for each number, which is its body and its id."""
    with node.client() as client:
        inbox = client.sub(client.new_inbox())
        for at in range(0, len(numbers), WINDOW):
            part = numbers[at:at + WINDOW]
            for number in part:
                client.pub(subject, b"%-*d" % (size, number), inbox.subject, {"Nats-Msg-Id": f"{subject}{number}"})
            for ack in inbox.take(len(part), 10):
                if not ack.data or "error" in ack.json():
                    raise natsraw.NatsError(f"the publish was refused: {ack}")


def read(node: Node, stream: str) -> list[tuple[int, int, str, int]]:
    """Returns the sequence, time, subject and number of each message."""
    with node.client() as client:
        config = {"ack_policy": "none", "inactive_threshold": 30 * 10**9}
        made = client.api(f"CONSUMER.CREATE.{stream}", {"stream_name": stream, "config": config})
        got: list[natsraw.Msg] = []
        while len(got) < made["num_pending"]:
            batch = min(WINDOW, made["num_pending"] - len(got))
            got += eventually(lambda batch=batch: client.fetch(stream, made["name"], batch, 5), 20, "messages")
        return [(int(m.reply.split(".")[-4]), int(m.reply.split(".")[-2]), m.subject, int(m.data)) for m in got]
