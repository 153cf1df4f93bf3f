"""A silent node or front delays a consumer's deliveries, but never makes the watchdog report the consumer as stuck."""

import contextlib
import signal
import time

import pytest

import fronts
import js_helpers
from servers import WAIT_S, eventually

GROUPS = pytest.mark.parametrize("group", ["g", None], ids=["group", "plain"])


@pytest.fixture
def hub(env):
    env.only_gannet()
    with contextlib.closing(fronts.Hub(env)) as made:
        made.nodes.start().wait_jetstream()
        made.nodes[0].api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
        yield made


def linked_front(hub, name):
    front = hub.front(name)
    fronts.wait_served(front)
    eventually(lambda: len(fronts.session_of(front)["links"]) == len(hub.nodes), WAIT_S, "a link to each node")
    return front


def worker_on(server, group):
    """Returns the subscription of a push consumer's only worker, which has acknowledged one message."""
    client = server.client()
    config = {"deliver_subject": "to", "deliver_group": group or "", "metadata": {"gannet.redeliver_on_loss": "true"}}
    js_helpers.consumer(client, "S", "c", **config)
    worker = client.sub("to", group)
    client.js_pub("s", b"first")
    client.double_ack(worker.next(WAIT_S))
    return worker


def times_stuck(hub):
    return sum(node.metric("nats_gannet_consumers_stuck") for node in hub.nodes)


@GROUPS
def test_deliveries_resume_when_a_silent_node_is_heard_again(hub, group):
    linked_front(hub, "f1")  # Only a cluster with fronts avoids silent nodes.
    leader = hub.nodes.leader()
    follower = hub.nodes.others(leader)[0]
    worker = worker_on(follower, group)
    follower.send_signal(signal.SIGSTOP)
    time.sleep(0.5)  # The leader avoids the node by then, but keeps its links.
    leader.publish()
    follower.send_signal(signal.SIGCONT)
    assert worker.next(WAIT_S).data == b"event"
    assert times_stuck(hub) == 0


@GROUPS
def test_a_consumer_whose_workers_are_behind_a_silent_front_is_not_stuck(hub, group):
    linked_front(hub, "heard")
    front = linked_front(hub, "silent")
    worker = worker_on(front, group)
    hub.nodes[0].publish()
    worker.next(WAIT_S)
    front.send_signal(signal.SIGSTOP)
    eventually(lambda: not hub.nodes[0].api("CONSUMER.INFO.S.c").get("push_bound"), 60, "the end of its links", 0.2)
    assert times_stuck(hub) == 0
