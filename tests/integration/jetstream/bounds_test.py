"""Extreme sequences, durations and subjects are refused, or work like any others."""

import itertools
import json
from pathlib import Path

import pytest

import archives
import backups
import fronts
import leaves
import natsraw
from js_helpers import SECOND, consumer, fails, get, info, make, messages, sequences, started, state
from servers import eventually, free_port

LAST_SEQUENCE = 2**63 - 1
STORE_FAILED = 10077
ORDERED = {"gannet.max_ack_pending_per_subject": "1"}
LONG_LINES = backups.ACCOUNTS + "max_control_line: 65536"


@pytest.fixture(autouse=True)
def gannet(env):
    env.only_gannet()


def restored(client, stored):
    """Restores the stream S on `s.>` with these subjects by sequence."""
    entries = b"".join(archives.entry(subject, b"x", seq) for seq, subject in stored.items())
    assert "error" not in archives.restore(client, archives.frame(archives.start() + entries + archives.END))
    client.api("STREAM.UPDATE.S", {"name": "S", "subjects": ["s.>"], "allow_direct": True, "allow_rollup_hdrs": True})


def restarted(node):
    node.stop()
    return node.start()


def survives_a_backup(env, node):
    folder = str(Path(env.folder) / "backup")
    [new] = backups.start(env, "new")
    backups.tool(env, "backup", "--server", backups.url(node), "--dir", folder)
    backups.tool(env, "restore", "--server", backups.url(new), "--dir", folder)
    assert backups.picture(backups.login(new)) == backups.picture(backups.login(node))


@pytest.mark.parametrize("first", [2**32 - 2, 2**48 - 2, LAST_SEQUENCE - 4])
def test_high_sequences_are_delivered_copied_and_restored(env, first):
    [node] = backups.start(env, "old")
    client = backups.login(node)
    restored(client, {first: "s.0"})
    wanted = [first] + [client.js_pub(f"s.{i}", b"x")["seq"] for i in range(1, 4)]
    assert wanted == list(range(first, first + 4))
    for name, config, expected in [
        ("plain", {}, wanted),
        ("ordered", {"metadata": ORDERED}, wanted),
        ("filtered", {"filter_subjects": ["s.1", "s.3"]}, wanted[1::2]),
        ("latest", {"deliver_policy": "last_per_subject", "filter_subject": "s.*"}, wanted),
        ("later", {"deliver_policy": "by_start_sequence", "opt_start_seq": wanted[3]}, wanted[3:]),
    ]:
        consumer(client, "S", name, ack_wait=backups.HOUR_NS, **config)
        got = client.fetch("S", name, len(expected), timeout=20)
        assert sequences(got) == expected, name
        client.double_ack(got[0])
    assert client.api("CONSUMER.RESET.S.plain", {"seq": wanted[3]})["reset_seq"] == wanted[3]
    make(client, "MIRROR", [], mirror={"name": "S"})
    make(client, "SOURCED", [], sources=[{"name": "S", "opt_start_seq": wanted[2]}])
    eventually(lambda: (messages(client, "MIRROR"), messages(client, "SOURCED")) == (4, 2))
    survives_a_backup(env, node)


def test_a_stream_at_the_last_sequence_refuses_messages(env):
    _, client = started(env)
    make(client, first_seq=LAST_SEQUENCE)
    assert client.js_pub("s.a", b"last")["seq"] == LAST_SEQUENCE
    assert "no sequences left" in str(fails(STORE_FAILED, client.js_pub, "s.a"))
    assert get(client, LAST_SEQUENCE)[1] == b"last"


def test_a_stream_that_passed_the_last_sequence_in_a_release_is_delivered_and_copied(env):
    node = env.server(binary=env.released("0.3.0"), start=False).monitored().start().wait_jetstream()
    client = node.client()
    make(client, first_seq=LAST_SEQUENCE - 1)
    stored = [client.js_pub(f"s.{i}")["seq"] for i in range(4)]
    consumer(client, "S", "C", metadata=ORDERED)
    client = node.restart(env.binary).client()
    eventually(lambda: node.metric("nats_gannet_feature_level") == env.level(), 30)
    assert sequences(client.fetch("S", "C", 4, timeout=20)) == stored
    make(client, "MIRROR", [], mirror={"name": "S"})
    eventually(lambda: messages(client, "MIRROR") == 4)


def test_a_huge_gap_costs_no_work(env):
    _, client = started(env)
    far = 2**50
    restored(client, {1: "s.a.x", 2: "s.b.x", far: "s.a.x", far + 1: "s.b.x", far + 2: "s.a.y"})
    start = {"deliver_policy": "by_start_sequence", "opt_start_seq": far // 2}
    consumer(client, "S", "C", filter_subject="s.a.*", **start)
    assert sequences(client.fetch("S", "C", 2, timeout=20)) == [far, far + 2]

    watcher = client.sub("watcher")
    local = {"deliver_subject": "watcher", "ack_policy": "none", "mem_storage": True, "filter_subject": "s.a.*"}
    client.api("CONSUMER.CREATE.S", {"stream_name": "S", "config": {**local, **start}})
    assert sequences(watcher.take(2, 20)) == [far, far + 2]

    batch = client.sub("batch")
    client.pub("$JS.API.DIRECT.GET.S", json.dumps({"seq": far // 2, "next_by_subj": "s.a.*", "batch": 1}), "batch")
    assert batch.next(20).header("Nats-Num-Pending") == "1"

    client.js_pub("s.*.x", headers={"Nats-Rollup": "sub"}, timeout=20)
    assert messages(client) == 2


@pytest.mark.parametrize("length", [4097, 65400])
def test_long_subjects_are_delivered_copied_and_restored(env, length):
    [node] = backups.start(env, "old", config=LONG_LINES)
    client = backups.login(node)
    make(client, max_msgs_per_subject=1)
    make(client, "MIRROR", [], mirror={"name": "S"})
    make(client, "SOURCED", [], sources=[{"name": "S"}])
    subject = "s.".ljust(length, "x")
    client.js_pub(subject, b"first")
    client = backups.login(restarted(node))
    client.js_pub(subject, b"second")
    consumer(client, "S", "C", metadata=ORDERED, ack_wait=backups.HOUR_NS)
    assert [(m.subject, m.data) for m in client.fetch("S", "C", 1, timeout=20)] == [(subject, b"second")]
    eventually(lambda: state(client, "MIRROR")["last_seq"] == state(client, "SOURCED")["last_seq"] == 2)
    survives_a_backup(env, node)


def test_the_longest_durations_mean_never(env):
    node, client = started(env)
    longest = 2**63 - 1
    spans = {"max_age": longest, "duplicate_window": longest, "subject_delete_marker_ttl": longest}
    make(client, allow_msg_schedules=True, **spans)
    client.js_pub("s.a", headers={"Nats-Msg-Id": "a", "Nats-TTL": f"{longest}ns"})
    client.js_pub("s.later", headers={"Nats-Schedule": "@every 2000000h", "Nats-Schedule-Target": "s.fired"})
    configs = {
        "waits": {"ack_wait": longest, "inactive_threshold": longest},
        "backs": {"backoff": [longest], "max_deliver": longest, "max_ack_pending": longest},
        "naks": {"max_expires": longest, "max_batch": longest, "max_bytes": longest, "max_waiting": longest},
        "pins": {"priority_policy": "pinned_client", "priority_groups": ["g"], "priority_timeout": longest},
    }
    inbox = client.sub("inbox")
    for name, config in configs.items():
        consumer(client, "S", name, filter_subject="s.a", **config)
        ask = {"batch": longest, "expires": longest, "idle_heartbeat": longest // 2, "max_bytes": longest}
        client.pub(f"$JS.API.CONSUMER.MSG.NEXT.S.{name}", json.dumps({**ask, "group": "g"}), "inbox")
        delivery = inbox.next(20)
        assert natsraw.ack_info(delivery)["consumer"] == name
        if name == "naks":
            client.request(delivery.reply, f'-NAK {{"delay": {longest}}}')
    consumer(client, "S", "pushes", deliver_subject="unheard", idle_heartbeat=longest, rate_limit_bps=longest)
    # A short wait that begins after all the others shows that their timers have had their chance.
    consumer(client, "S", "short", filter_subject="s.a", ack_wait=SECOND // 10)
    assert len(client.fetch("S", "short", 3, timeout=20)) == 3
    assert not inbox.msgs
    client = node.restart().client()
    assert messages(client) == 2 and client.js_pub("s.a", headers={"Nats-Msg-Id": "a"})["duplicate"]
    assert [info(client, "S", name)["num_redelivered"] for name in configs] == [0] * len(configs)


NUMBERS = [-(2**63), -1, 2**31, 2**32, 2**63 - 1]
TIMES = ["0001-01-01T00:00:01Z", "1677-09-22T00:00:00Z", "1969-12-31T23:59:59Z", "9999-12-31T23:59:59Z"]
TEXTS = ["x" * 70000, "a." * 30000 + "a", "\0", "a\r\nb", "\ud800"]
STREAM_MEMBERS = """max_consumers max_msgs max_bytes max_age max_msgs_per_subject max_msg_size num_replicas first_seq
    duplicate_window subject_delete_marker_ttl description"""
CONSUMER_MEMBERS = """ack_wait max_deliver rate_limit_bps max_waiting max_ack_pending max_batch max_expires max_bytes
    idle_heartbeat inactive_threshold num_replicas sample_freq deliver_subject deliver_group filter_subject
    pause_until"""
REQUESTS = {
    "STREAM.INFO.S": "offset subjects_filter",
    "STREAM.LIST": "offset subject",
    "CONSUMER.LIST.S": "offset",
    "STREAM.MSG.GET.S": "seq last_by_subj next_by_subj start_time",
    "DIRECT.GET.S": "seq batch max_bytes up_to_seq last_by_subj next_by_subj start_time up_to_time",
    "CONSUMER.MSG.NEXT.S.C": "batch max_bytes expires idle_heartbeat min_pending priority id group",
    "CONSUMER.RESET.S.C": "seq",
    "CONSUMER.PAUSE.S.C": "pause_until",
    "STREAM.MSG.DELETE.S": "seq",
    "STREAM.MSG.REDRIVE.S": "seq subject",
    "STREAM.PURGE.S": "keep filter seq",
}


def extreme_requests():
    """Yields requests that each have one extreme member."""
    numbered = itertools.count()
    for value in NUMBERS + TIMES + TEXTS:
        for member in STREAM_MEMBERS.split():
            name = f"X{next(numbered)}"
            yield f"$JS.API.STREAM.CREATE.{name}", {"name": name, member: value}
            yield name, "message"
        for member in ("opt_start_seq", "opt_start_time", "filter_subject", "name"):
            for kind, wrap in (("mirror", dict), ("sources", lambda one: [one])):
                name = f"X{next(numbered)}"
                yield f"$JS.API.STREAM.CREATE.{name}", {"name": name, kind: wrap({"name": "S", member: value})}
        configs = [{member: value} for member in CONSUMER_MEMBERS.split()] + [
            {"backoff": [value]},
            {"metadata": {"key": value}},
            {"deliver_policy": "by_start_sequence", "opt_start_seq": value, "filter_subject": "s.*"},
            {"deliver_policy": "by_start_time", "opt_start_time": value, "filter_subject": "s.*"},
        ]
        for config, push in itertools.product(configs, ({}, {"deliver_subject": "sink"})):
            name = f"X{next(numbered)}"
            config = {"durable_name": name, "ack_policy": "explicit", **push, **config}
            yield f"$JS.API.CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": config}
            yield f"$JS.API.CONSUMER.MSG.NEXT.S.{name}", {"batch": 2}
        for endpoint, members in REQUESTS.items():
            for member in members.split():
                yield "s.a", "message"
                yield f"$JS.API.{endpoint}", {member: value}
                yield f"$JS.API.{endpoint}", {"seq": 1, "batch": 2, member: value}


@pytest.mark.parametrize("size", [1, 3])
def test_no_extreme_value_stops_a_node(env, size):
    nodes = backups.start(env, "n", size)
    client = backups.login(nodes[-1])
    make(client, allow_direct=True)
    consumer(client, "S", "C")
    client.sub("sink")
    for number, (subject, body) in enumerate(extreme_requests()):
        client.pub(subject, json.dumps(body), "sink")
        if number % 10 == 0:
            client.api("INFO", timeout=60)
    for node in nodes:
        other = backups.login(restarted(node), "b")
        eventually(lambda other=other: make(other) and other.js_pub("s.a"), 30)


def test_a_delivery_with_the_longest_subject_leaves_a_link_up(env):
    port = free_port()
    [hub] = backups.start(env, "hub", config=backups.ACCOUNTS + leaves.listens(port))
    client = backups.login(hub)
    restored(client, {1: "s.".ljust(65535, "x"), 2: "s.short"})
    front = leaves.start(env, "front", fronts.front_config([f"a:a@127.0.0.1:{port}"]))
    fronts.wait_served(front)
    worker = front.client()
    sub = worker.sub("worker")
    leaves.reach(client, worker)
    consumer(client, "S", "C", deliver_subject="worker", max_deliver=2, ack_wait=SECOND)
    assert sequences(sub.take(1, 30)) == [2]
    assert "LEAF-DROPPED" in hub.log() and "LEAF-LINK" not in hub.log()


@pytest.mark.parametrize("line", ["SUB a q\0q 1", "SUB " + "x" * 5000 + " 1"], ids=["zero byte", "long subject"])
def test_a_subscription_that_no_route_carries_hides_no_others(env, line):
    nodes = backups.start(env, "n", 2, LONG_LINES)
    client = nodes[0].login("a", "a")
    publisher = nodes[1].login("a", "a")
    leaves.reach(publisher, client)
    news = client.subs["raw"] = natsraw.Sub(client, "raw", "news")
    client.send(f"{line}x\r\nSUB news raw\r\n".encode())  # One write, so that both rows share a frame.
    assert leaves.crossing(publisher, news, "news") == ["news"]
