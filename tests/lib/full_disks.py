"""A cluster on disks that a test can fill or freeze (disks.py), and clients of its stream S."""

import functools
import os
from collections.abc import Callable

import runner
from natsraw import ApiError, Client
from servers import Cluster, Node, eventually


def on_disks(env: runner.Env, kind: type, test: Callable[[Cluster, list], None], *args: str) -> None:
    """Calls `test` with three nodes and their disks, which are of this kind."""
    nodes = env.cluster(3, *args, start=False)
    own = [kind(node.monitored().store) for node in nodes]
    try:
        if not all(disk.mounted for disk in own):
            raise runner.Skip("only root can mount a disk")
        test(nodes.start().wait_jetstream(), own)
    finally:
        for node, disk in zip(nodes, own):
            disk.thaw()
            node.kill()
            disk.unmount()


def refused(client: Client, subject: str = "s.p") -> bool:
    """Returns whether a publish is refused for lack of space."""
    try:
        client.js_pub(subject, "x" * 100, 2.0)
    except ApiError as e:
        assert (e.code, e.err_code) == (503, 10077), e
        return True
    return False


def publish(node: Node, acked: dict[int, int], count: int) -> None:
    """Publishes numbers with message ids, retrying when the leader changes. Notes each under its sequence."""

    def once(number: int, body: str) -> int:
        with node.client(timeout=3) as client:
            return client.js_pub("s.p", body, 5.0, {"Nats-Msg-Id": str(number)})["seq"]

    for number in range(len(acked), len(acked) + count):
        acked[eventually(functools.partial(once, number, f"{number} {os.urandom(10000).hex()}"), 30, "an ack")] = number


def holds_all(node: Node, acked: dict[int, int]) -> None:
    with node.client() as client:
        for seq, number in acked.items():
            body = client.request("$JS.API.DIRECT.GET.S", b'{"seq": %d}' % seq, 5.0).data.decode()
            assert body.startswith(f"{number} "), (seq, number, body[:20])


def change_a_consumer(client: Client, times: int) -> None:
    """Uses up the Raft log with a request that a full disk does not refuse."""
    for number in range(times):
        config = {"durable_name": "D", "ack_policy": "explicit", "description": str(number)}
        client.api("CONSUMER.DURABLE.CREATE.S.D", {"stream_name": "S", "config": config}, timeout=4)
