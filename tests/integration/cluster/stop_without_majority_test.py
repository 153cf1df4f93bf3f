"""A node stops while its commands wait for a majority. With sanitizers, a command that is never freed fails a test."""

import contextlib
import json
import signal

import pytest

import fronts
import natsraw
from servers import WAIT_S, eventually

STREAM = {"name": "S", "subjects": ["s.>"], "allow_atomic": True, "allow_batched": True, "allow_rollup_hdrs": True}
ATOMIC = {"Nats-Batch-Id": "a", "Nats-Batch-Sequence": "1", "Nats-Batch-Commit": "1"}


@pytest.fixture
def hub(env):
    env.only_gannet()
    with contextlib.closing(fronts.Hub(env)) as made:
        made.nodes.start().wait_jetstream()
        made.nodes[0].api("STREAM.CREATE.S", STREAM)
        config = {"durable_name": "C", "ack_policy": "explicit"}
        made.nodes[0].api("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": config})
        made.nodes[0].publish(3, subject="s.kept")
        yield made


def write_without_majority(client, others):
    """Freezes the other nodes, sends each kind of write, and returns the subscription for the answers."""
    deliveries, answers = client.sub("jobs"), client.sub("answers.>")
    client.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", b"2", "jobs")
    jobs = deliveries.take(2, WAIT_S)
    others.send_signal(signal.SIGSTOP)
    for node in others:
        eventually(lambda node=node: is_frozen(node), WAIT_S, f"the pause of {node.name}")
    client.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", b"1", "jobs")
    client.pub(jobs[0].reply, b"+ACK", "answers.ack")
    client.pub(jobs[1].reply, b"-NAK", "answers.nak")
    client.pub("s.plain", b"x", "answers.plain")
    client.pub("s.traced", b"x", "answers.traced", {"Nats-Trace-Dest": "traces"})
    client.pub("s.rollup", b"x", "answers.rollup", {"Nats-Rollup": "sub"})
    client.pub("s.atomic", b"x", "answers.atomic", ATOMIC)
    client.pub("s.fast", b"x", "answers.f.10.fail.1.2.$FI")
    client.pub("$JS.API.STREAM.CREATE.NEW", json.dumps({"name": "NEW"}), "answers.create")
    client.pub("nobody", b"x", "unheard")  # A follower holds it until it knows that no new stream has the subject.
    client.flush()
    return answers


def is_frozen(node):
    with open(f"/proc/{node.process.pid}/stat") as stat:
        return stat.read().rpartition(") ")[2].startswith("T")


@pytest.mark.parametrize("leads", [True, False])
def test_the_writes_of_a_client_get_no_answer(hub, leads):
    leader = hub.nodes.leader()
    node = leader if leads else hub.nodes.others(leader)[0]
    answers = write_without_majority(node.client(), hub.nodes.others(node))
    assert node.stop() == 0
    with pytest.raises(natsraw.Closed):
        pytest.fail(f"an answer without a majority: {answers.next(WAIT_S)}")


def test_the_writes_of_a_front_are_completed_by_the_other_nodes(hub):
    front = hub.front()
    node = hub.nodes.named(fronts.wait_served(front))
    others = hub.nodes.others(node)
    answers = write_without_majority(front.client(), others)
    assert node.stop() == 0
    others.send_signal(signal.SIGCONT)
    got = answers.take(8, 3 * WAIT_S)
    assert len({each.subject for each in got}) == 8
    assert not [each.data for each in got if b"error" in each.data]
    assert others[0].messages() == 8
