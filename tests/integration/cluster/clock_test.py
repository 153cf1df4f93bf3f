"""clock_test - clocks that jump, and deadlines across restarts."""
import datetime
import pathlib
import time

import pytest

import archives
import backups
import injection
from js_helpers import SECOND, consumer, messages, publish, sequences, state, stream
from servers import eventually

TEN_YEARS_S = 10 * 365 * 24 * 3600


def last_year(client):
    return int(client.api("STREAM.INFO.S")["state"]["last_ts"][:4])


def test_a_leader_with_a_wrong_clock_gives_messages_the_time_of_the_others(env):
    env.only_gannet()
    nodes = env.cluster(3, start=False)
    for node in nodes:
        injection.MachineFaults(node)
    nodes.start().wait_jetstream()
    client = nodes[0].client()
    client.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"], "num_replicas": 3})
    client.js_pub("s", b"before")
    leader = nodes.leader("S")
    leader.faults.set("clock_s", TEN_YEARS_S)
    eventually(lambda: client.js_pub("s", b"while it is wrong") and "clock is" in leader.log(), 20, "a line in its log")
    assert last_year(client) <= time.gmtime().tm_year + 1
    next(n for n in nodes if n is not leader and n is not nodes[0]).stop()
    eventually(lambda: client.js_pub("s", b"with one that knows better"), 20, "an acknowledgement")
    time.sleep(4)  # its clock is forgotten
    client.js_pub("s", b"later")
    assert last_year(client) <= time.gmtime().tm_year + 1


def stamp(client, name):
    return datetime.datetime.fromisoformat(state(client, name)["last_ts"][:19] + "+00:00").timestamp()


def faulty_node(env, *args):
    env.only_gannet()
    node = env.server(*args, start=False)
    injection.MachineFaults(node)
    return node.start().wait_jetstream()


def test_a_clock_that_was_ahead_does_not_stay_in_force(env):
    node = faulty_node(env)
    c = node.client()
    stream(c, "KEPT")
    stream(c, "AGED", max_age=2 * SECOND)
    stream(c, "IDS", duplicate_window=2 * SECOND)
    consumer(c, "KEPT", "worker", ack_wait=2 * SECOND)
    publish(c, "KEPT.a")
    node.faults.set("clock_s", 7200)
    publish(c, "KEPT.a")
    publish(c, "AGED.a")
    c.js_pub("IDS.a", headers={"Nats-Msg-Id": "one"})
    assert sequences(c.fetch("KEPT", "worker", 2)) == [1, 2]
    assert stamp(c, "KEPT") > time.time() + 7000
    node.faults.set("clock_s", 0)
    eventually(lambda: stamp(c, "KEPT") < time.time() + 60, what="the log's time without a write")
    since = datetime.datetime.now(datetime.UTC).isoformat()
    publish(c, "KEPT.a")
    c = node.restart().wait_jetstream().client()
    eventually(lambda: messages(c, "AGED") == 0, 20)
    eventually(lambda: not c.js_pub("IDS.a", headers={"Nats-Msg-Id": "one"}).get("duplicate"), 20)
    again = set()
    eventually(lambda: again.update(sequences(c.fetch("KEPT", "worker", 3))) or again == {1, 2, 3}, 20)
    consumer(c, "KEPT", "since", deliver_policy="by_start_time", opt_start_time=since)
    assert sequences(c.fetch("KEPT", "since", 1)) == [3]


def test_a_clock_that_is_behind_at_the_start_does_not_set_the_time_back(env):
    node = faulty_node(env)
    stream(node.client(), "S")
    publish(node.client(), "S.a")
    before = stamp(node.client(), "S")
    node.stop()
    node.faults.set("clock_s", -7200)
    c = node.start().wait_jetstream().client()
    publish(c, "S.a")
    assert stamp(c, "S") >= before


def test_a_clock_that_is_behind_at_the_start_counts_as_set_back_after_five_minutes(env):
    env.only_gannet()
    node = env.server(start=False).monitored()
    injection.SkippedTime(node)
    c = node.start().wait_jetstream().client()
    stream(c, "S")
    publish(c, "S.a")
    before = stamp(c, "S")
    node.stop()
    node.faults.set("clock_s", -7200)
    c = node.start().wait_jetstream().client()
    publish(c, "S.a")
    node.faults.skip(240)
    publish(c, "S.a")
    assert before + 120 <= stamp(c, "S") < before + 240  # The timestamps advance at half speed.
    node.faults.skip(60)
    publish(c, "S.a")
    assert stamp(c, "S") <= time.time() + 300 - 7200


@pytest.mark.parametrize(("day", "followed"), [("2024-12-31", False), ("2025-01-01", True)])
def test_a_clock_that_is_set_back_is_followed_only_from_2025_on(env, day, followed):
    node = faulty_node(env)
    c = node.client()
    stream(c, "S")
    publish(c, "S.a")
    before = stamp(c, "S")
    node.faults.set("clock_s", int(datetime.datetime.fromisoformat(f"{day}T12:00:00+00:00").timestamp() - time.time()))
    publish(c, "S.a")
    assert state(c, "S")["last_ts"].startswith(day) if followed else stamp(c, "S") >= before


def outage_of_two_hours(env, *args):
    """Returns a client of a node that was down for longer than the `max_age` of its only message."""
    node = faulty_node(env, *args)
    stream(node.client(), "S", max_age=3600 * SECOND)
    publish(node.client(), "S.a")
    node.stop()
    node.faults.set("clock_s", 7200)
    return node.start().wait_jetstream().client()


def test_count_outages_lets_a_key_expire_while_the_node_is_down(env):
    c = outage_of_two_hours(env, "-c", env.file("outages.conf", "jetstream { count_outages: true }"))
    eventually(lambda: messages(c) == 0)


def test_an_outage_does_not_count_by_default(env):
    c = outage_of_two_hours(env)
    stream(c, "LATER", max_age=SECOND // 10)
    publish(c, "LATER.a")
    eventually(lambda: messages(c, "LATER") == 0)
    assert messages(c) == 1


def test_idle_time_before_a_crash_counts_after_an_upgrade(env, release):
    node = env.server(binary=release.binary).wait_jetstream()
    config = stream(node.client(), "S")
    publish(node.client(), "S.a")
    node.stop()
    node.binary = env.binary
    node.start().wait_log(f"Feature level {env.level()}")
    note = pathlib.Path(node.store, "jetstream/log/uptime")
    eventually(lambda: note.exists() and int.from_bytes(note.read_bytes()[8:16], "little") > 2 * SECOND, 30)
    node.kill()
    c = node.start().wait_jetstream().client()
    # A message that is stored later and lives for 1 s is the stopwatch.
    stream(c, "LATER", max_age=SECOND)
    c.api("STREAM.UPDATE.S", {**config, "max_age": 2 * SECOND, "duplicate_window": SECOND})
    publish(c, "LATER.a")
    eventually(lambda: messages(c, "LATER") == 0)
    assert messages(c) == 0


def test_a_restored_message_does_not_age_by_the_error_of_a_corrected_clock(env):
    origin = env.server().wait_jetstream().client()
    config = stream(origin, "S")
    publish(origin, "S.a")
    _, chunks = backups.snapshot(origin, "S")
    env.only_gannet()
    node = env.server(start=False)
    injection.MachineFaults(node).set("clock_s", 7200)
    c = node.start().wait_jetstream().client()
    stream(c, "LATER", max_age=SECOND // 10)
    publish(c, "LATER.a")
    node.faults.set("clock_s", 0)
    eventually(lambda: stamp(c, "LATER") < time.time() + 60)
    archives.restore(c, b"".join(chunks))
    c.api("STREAM.UPDATE.S", {**config, "max_age": 3600 * SECOND})
    publish(c, "LATER.a")
    eventually(lambda: messages(c, "LATER") == 0)
    assert messages(c) == 1
