"""A replicated stream S, a publisher that notes its acks, and checks that the nodes keep them; members of a cluster."""

from __future__ import annotations

import contextlib
import json
import threading
import time
from collections.abc import Iterable, Iterator
from typing import Any

import natsraw
import runner
from natsraw import ApiError, NatsError
from servers import Cluster, Node, eventually

ACCOUNTS = """
accounts {
  SYS { users [ {user: sys, password: sys} ] }
  A { users [ {user: a, password: a} ], jetstream: enabled }
}
system_account: SYS
no_auth_user: a
"""


def make(node: Node, name: str = "S", subjects: Iterable[str] = ("s.>",), **config: Any) -> dict[str, Any]:
    """Creates a stream. Retries, because a cluster that has just started may still be electing its leaders."""
    body = {"name": name, "subjects": list(subjects), "storage": "file", "num_replicas": 3, **config}
    return eventually(lambda: node.api(f"STREAM.CREATE.{name}", body, timeout=5), 30, "the stream")


def three(env: runner.Env, config: str = "", **stream: Any) -> Cluster:
    """Starts three nodes with this config file, and creates the stream S."""
    nodes = env.cluster(3, *(("-c", env.file("cluster.conf", config)) if config else ())).wait_jetstream()
    make(nodes[0], **stream)
    return nodes


def stream_state(node: Node, name: str = "S") -> dict[str, Any]:
    return node.api(f"STREAM.INFO.{name}", timeout=3)["state"]


def leader_of(node: Node, stream: str = "S") -> str | None:
    """Returns the name of the stream's leader, as this node sees it."""
    return node.api(f"STREAM.INFO.{stream}", timeout=3)["cluster"].get("leader")


def follower_of(nodes: Iterable[Node]) -> tuple[Node, Cluster]:
    """Returns a node that does not lead, and the other nodes."""
    nodes = Cluster(nodes)
    follower = nodes.others(nodes.leader("S"))[0]
    return follower, nodes.others(follower)


@contextlib.contextmanager
def left_behind(away: Node, others: Iterable[Node]) -> Iterator[None]:
    """Stops a node for the block, and then waits until the others have trimmed their logs past its last entry.

    They trim only what their stores have flushed. They need a monitoring port.
    """

    def logs() -> list[dict[str, int]]:
        return [group["wal"] for node in others for groups in node.json("/raftz").values() for group in groups.values()]

    away.stop()
    last = max(log["last_seq"] for log in logs())
    yield
    eventually(lambda: min(log["first_seq"] for log in logs()) > last + 2, 60, "the trimming of the logs")


def all_current(node: Node, name: str = "S") -> bool:
    """Returns whether the stream has a leader and two replicas that do not lag."""
    cluster = node.api(f"STREAM.INFO.{name}", timeout=3).get("cluster", {})
    replicas = cluster.get("replicas") or []
    good = [r for r in replicas if r.get("current") and not r.get("offline") and not r.get("lag")]
    return bool(cluster.get("leader")) and len(replicas) == len(good) == 2


def contents(node: Node, name: str = "S", timeout: float = 30) -> dict[int, str]:
    """Reads all messages of a stream through this node. Returns them by sequence."""
    with node.client() as client:
        count = client.api(f"STREAM.INFO.{name}")["state"]["messages"]
        sub = client.sub(client.new_inbox())
        config = {"deliver_subject": sub.subject, "deliver_policy": "all", "ack_policy": "none"}
        config |= {"num_replicas": 1, "mem_storage": True}
        client.api(f"CONSUMER.CREATE.{name}", {"stream_name": name, "config": config})
        return {natsraw.ack_info(m)["stream_seq"]: m.data.decode() for m in sub.take(count, timeout)}


class Publisher(threading.Thread):
    """Publishes numbers through any node that answers, each until it is acknowledged. `acked` has their sequences."""

    def __init__(self, nodes: Iterable[Node], subject: str = "s.p") -> None:
        super().__init__(daemon=True)
        self.nodes, self.subject = list(nodes), subject
        self.acked, self.ended, self.error = {}, threading.Event(), None
        self.longest_gap = 0.0
        self.client, self.at = None, 0

    def start(self) -> Publisher:
        super().start()
        return self

    def run(self) -> None:
        try:
            number, last = 0, time.monotonic()
            while not self.ended.is_set():
                self.one(number)
                now = time.monotonic()
                self.longest_gap = max(self.longest_gap, now - last)
                number, last = number + 1, now
        except Exception as error:  # `finish` raises it in the test's thread.
            self.error = error

    def one(self, number: int) -> None:
        """Stays with a node while it answers, for at most 50 messages."""
        if number % 50 == 49:
            self.leave()
        headers = {"Nats-Msg-Id": f"{self.subject}.{number}"}
        while not self.ended.is_set():
            try:
                if self.client is None:
                    self.client = self.nodes[self.at % len(self.nodes)].client(timeout=2)
                self.acked[number] = self.client.js_pub(self.subject, str(number), 2.0, headers)["seq"]
                return
            except ApiError:
                time.sleep(0.05)
            except (NatsError, OSError):
                self.leave()
                time.sleep(0.02)

    def leave(self) -> None:
        if self.client is not None:
            self.client.close()
        self.client = None
        self.at += 1

    def wait_acks(self, count: int, timeout: float = 30, what: str = "progress") -> None:
        """Waits for more than so many further acks."""
        before = len(self.acked)
        eventually(lambda: len(self.acked) > before + count, timeout, what)

    def finish(self) -> dict[int, int]:
        self.ended.set()
        self.join(30)
        if self.error:
            raise self.error
        return self.acked


def check_kept(acked: dict[int, int], nodes: Iterable[Node]) -> None:
    """Checks that each node has every acknowledged number once, in order, at the sequence of its ack."""
    assert acked
    for node in nodes:
        got = eventually(lambda n=node: contents(n), 30, f"the messages through {node.name}")
        for number, seq in acked.items():
            assert got.get(seq) == str(number), (node.name, number, seq, got.get(seq))
        values = [int(v) for _, v in sorted(got.items())]
        assert len(values) == len(set(values)), "a message is stored twice"
        assert values == sorted(values), "messages are out of order"


def joining(env: runner.Env, name: str, seeds: list[Node], *args: str) -> Node:
    """Starts a node with routes to the seeds."""
    return env.server(*args, name=name, start=False).join(seeds).start()


def alone(env: runner.Env, name: str = "n1", *args: str) -> Node:
    """Starts a cluster of one, which other nodes may join."""
    return joining(env, name, [], *args)


def meta(node: Node) -> dict[str, Any]:
    """Returns the node's view of the members, through the system account of ACCOUNTS."""
    with node.login("sys", "sys") as client:
        body = json.dumps({"exact_match": True, "server_name": node.name})
        return client.request("$SYS.REQ.SERVER.PING.JSZ", body, 3.0).json()["data"]["meta_cluster"]


def members(node: Node) -> set[str]:
    view = meta(node)
    return {view.get("leader")} | {r["name"] for r in view["replicas"]}


def voters(node: Node, count: int) -> None:
    """Waits until the leader and the current replicas are so many."""

    def there() -> bool:
        view = meta(node)
        return bool(view.get("leader")) and sum(r["current"] for r in view["replicas"]) + 1 == count

    eventually(there, 60, f"{count} voters")
