"""A hub with leaf ports, fronts for it, and connections between them that a test can silence."""

import contextlib
import itertools
import socket
import threading
import time
from collections.abc import Iterable, Iterator
from typing import Any

import runner
from servers import WAIT_S, Cluster, Node, eventually, free_port


class Cable:
    """Passes TCP connections on to a port. While a direction is silent, its bytes wait.

    With `targets` it is a load balancer: each connection goes to the next of those ports."""

    def __init__(self, target: int, targets: Iterator[int] | None = None) -> None:
        self.targets = targets or itertools.repeat(target)
        self.sockets: set[socket.socket] = set()
        self.target, self.port = target, free_port()
        self.to_hub, self.to_front = threading.Event(), threading.Event()
        self.pause = 0.0  # After each 16 KiB, in seconds.
        self.last_to_front = b""  # The last bytes that went that way.
        self.mend()
        self.listener = socket.create_server(("127.0.0.1", self.port))
        threading.Thread(target=self.accept, daemon=True).start()

    def mend(self) -> None:
        self.to_hub.set()
        self.to_front.set()

    def cut(self) -> None:
        """Ends the open connections, and loses the bytes that wait."""
        for each in list(self.sockets):
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
        self.mend()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                near = self.listener.accept()[0]
                threading.Thread(target=self.serve, args=(near,), daemon=True).start()

    def serve(self, near: socket.socket) -> None:
        with contextlib.suppress(OSError), near, socket.create_connection(("127.0.0.1", next(self.targets))) as far:
            self.sockets |= {near, far}
            back = threading.Thread(target=self.copy, args=(far, near, self.to_front), daemon=True)
            back.start()
            self.copy(near, far, self.to_hub)
            back.join()
            self.sockets -= {near, far}

    def copy(self, source: socket.socket, sink: socket.socket, passes: threading.Event) -> None:
        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 14):
                passes.wait()
                sink.sendall(data)
                if passes is self.to_front:
                    self.last_to_front = data
                time.sleep(self.pause * len(data) / (1 << 14))
        passes.wait()
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.mend()
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


def front_config(addresses: Iterable[str], more: str = "") -> str:
    urls = ", ".join(f'"nats://{address}"' for address in addresses)
    return f"leafnodes {{ remotes: [{{ urls: [{urls}] }}] }}\n{more}"


def session_of(front: Node) -> dict[str, Any]:
    return front.json("/leafz")["front"][0]


def wait_served(front: Node) -> str:
    """Returns the name of the hub node that serves the front."""

    def serving() -> str | None:
        session = session_of(front)
        return session["hub_node"] if session["state"] == "served" else None

    return eventually(serving, 3 * WAIT_S, f"a hub node for {front.name}")


class Hub:
    """Nodes with JetStream, not yet started, which fronts reach through one cable each."""

    def __init__(self, env: runner.Env, size: int = 3, more: str = "") -> None:
        self.env = env
        self.nodes = Cluster(env.server(name=f"n{i + 1}", start=False) for i in range(size))
        self.cables = {node.name: Cable(free_port()) for node in self.nodes}
        self.more = more
        for node in self.nodes:
            self.configure(node)

    def configure(self, node: Node, leaf_port: bool = True) -> None:
        routes = ", ".join(f'"{each.route}"' for each in self.nodes)
        lines = ["jetstream { store_dir: STORE }", self.more]
        if leaf_port:
            lines += [f"leafnodes {{ listen: 127.0.0.1:{self.cables[node.name].target}, no_advertise: true }}"]
        if len(self.nodes) > 1:
            lines += [f"cluster {{ name: hub, listen: 127.0.0.1:{node.route_port}, routes: [{routes}] }}"]
        node.configure("\n".join(lines))

    def front(self, name: str = "f1", login: str = "", more: str = "") -> Node:
        addresses = (f"{login}127.0.0.1:{cable.port}" for cable in self.cables.values())
        return self.env.server(name=name, start=False).configure(front_config(addresses, more)).start()

    def close(self) -> None:
        for cable in self.cables.values():
            cable.close()
