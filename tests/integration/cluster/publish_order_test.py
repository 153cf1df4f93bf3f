"""A connection's first publishes to a stream that another node has just created are stored in order."""

import contextlib
import select
import signal

import pytest

import archives
import monitoring
import paths
from backups import snapshot
from js_helpers import get, make, messages
from servers import WAIT_S, eventually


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


def test_a_node_that_missed_the_new_subjects_keeps_publishes_without_a_reply_behind_a_request(env):
    leader, _, slow = monitoring.start(monitoring.cluster(env))
    creator, client = leader.client(), slow.client()
    slow.send_signal(signal.SIGSTOP)
    client.pub("wake")  # So the node reads this connection first when it continues.
    make(creator)
    client.pub("s.a", reply=client.new_inbox())
    for _ in range(8):
        client.pub("s.a")
    slow.send_signal(signal.SIGCONT)
    assert client.js_pub("s.a", timeout=WAIT_S)["seq"] == 10


@contextlib.contextmanager
def lagging(node, creator):
    """Makes a follower apply late. The account must have the stream LOAD."""
    node.faults.set("sync_ms", 150)
    creator.js_pub("load", timeout=WAIT_S)
    yield
    node.faults.set("sync_ms", 0)


def assert_all_are_stored(client, creator, name, subject):
    """Publishes without a reply subject, and then once with one."""
    client.flush()  # A server at the edge has then read what its hub has sent before.
    for number in range(1, 6):
        client.pub(subject, str(number))
    assert client.js_pub(subject, timeout=WAIT_S)["seq"] == 6
    assert [get(creator, seq, name)[1] for seq in range(1, 6)] == [b"1", b"2", b"3", b"4", b"5"]


@pytest.mark.parametrize("kind", [kind for kind in paths.ALL if kind != paths.DIRECT])
def test_the_first_publishes_reach_a_new_stream_whichever_node_lags(env, kind):
    env.only_gannet()
    path = paths.Path(paths.Servers(env, kind, faults=True))
    client, hub = path.client(), path.servers.hub
    make(path.owner(), "LOAD", ["load"])
    first_leader = hub.leader()
    for slow in (*hub.others(first_leader), first_leader):
        if hub.leader() is slow:
            path.owner().api("STREAM.LEADER.STEPDOWN.LOAD", timeout=WAIT_S)
        leader = eventually(lambda slow=slow: (node := hub.leader()) is not slow and node, WAIT_S, "another leader")
        with leader.login(f"{path.account}-owner") as creator, lagging(slow, creator):
            make(creator, slow.name, [f"s.{slow.name}"])
            assert_all_are_stored(client, creator, slow.name, f"s.{slow.name}")


@pytest.mark.parametrize("change", ["subscriber", "update", "replace", "restore", "wildcard"])
def test_the_first_publishes_reach_a_stream_that_has_just_got_their_subject(env, change):
    leader, _, slow = monitoring.start(monitoring.cluster(env))
    creator, client = leader.client(), slow.client()
    make(client, "S", ["old" if change == "update" else "s"])
    archive = b"".join(snapshot(creator, "S")[1])
    if change not in ("update", "replace"):
        client.api("STREAM.DELETE.S")
    make(client, "LOAD", ["load"])
    listener = client.sub("s") if change == "subscriber" else None
    with lagging(slow, creator):
        if change == "update":
            creator.api("STREAM.UPDATE.S", {"name": "S", "subjects": ["old", "s"]})
        elif change == "restore":
            assert "error" not in archives.restore(creator, archive)
        else:
            if change == "wildcard":  # The node hears of two streams with the subject, and applies neither yet.
                creator.api("STREAM.DELETE.LOAD")
                make(creator, "S", ["*"], no_ack=True)
            if change in ("replace", "wildcard"):
                creator.api("STREAM.DELETE.S")
            make(creator, "S", ["s"])
        assert_all_are_stored(client, creator, "S", "s")
    assert messages(creator) == 6
    assert listener is None or len(listener.msgs) == 6
