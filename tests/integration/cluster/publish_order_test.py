"""A connection's first publishes to a stream that another node has just created are stored in order."""

import select

import pytest

import monitoring
from js_helpers import make, messages


def publish_until_answered(client, subject):
    """Sends numbered publishes until some answers have come, and returns the sequences of all in the order sent."""
    acks, sent, after_first = client.sub(client.new_inbox() + ".*"), 0, 0
    while after_first < 20:
        sent += 1
        client.pub(subject, reply=acks.subject[:-1] + str(sent))
        if select.select([client.sock], [], [], 0.002)[0]:
            after_first += 1
    answers = sorted(acks.take(sent, 60), key=lambda ack: int(ack.subject.rsplit(".", 1)[1]))
    return [ack.status or ack.json()["seq"] for ack in answers]


@pytest.mark.parametrize("replaces", [False, True], ids=["new", "replaced"])
def test_a_lagging_follower_keeps_the_order_of_the_first_publishes(env, replaces):
    leader, _, slow = monitoring.start(monitoring.cluster(env))
    creator, client = leader.client(), slow.client(no_responders=replaces)
    make(creator, "LOAD", ["load"])
    for name in "ABC":
        if replaces:
            make(client, name, [name])
        slow.faults.set("sync_ms", 150)
        creator.js_pub("load")
        if replaces:
            creator.api(f"STREAM.DELETE.{name}")
        make(creator, name, [name])
        sequences = publish_until_answered(client, name)
        assert sequences == list(range(1, len(sequences) + 1))
        assert messages(creator, name) == len(sequences)
        slow.faults.set("sync_ms", 0)


def test_a_lagging_follower_keeps_the_publishes_without_a_reply_behind_the_first(env):
    leader, _, slow = monitoring.start(monitoring.cluster(env))
    creator, client = leader.client(), slow.client()
    make(creator, "LOAD", ["load"])
    for name in "ABC":
        slow.faults.set("sync_ms", 150)
        creator.js_pub("load")
        make(creator, name, [name])
        client.pub(name, reply=client.new_inbox())
        for _ in range(8):
            client.pub(name)
        assert client.js_pub(name)["seq"] == 10
        slow.faults.set("sync_ms", 0)
