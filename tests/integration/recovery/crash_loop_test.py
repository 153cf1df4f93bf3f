"""Work that crashes a node again and again is suspended, and safe mode leaves all such work out.

`gannet_crashing` crashes in one kind of work on the stream BAD (planted_crash.c)."""

import contextlib
import os
import re
import threading

import pytest

import backups
import natsraw
from js_helpers import SECOND, consumer, get, info, make, messages, started
from servers import eventually

SCHEDULE = {"Nats-Schedule": "@every 1s", "Nats-Schedule-Target": "bad.fired"}
PHRASES = {
    "picking": "the deliveries of consumer C of stream BAD (account A)",
    "sending": "the deliveries of consumer C of stream BAD (account A)",
    "copying": "the copying into the mirror or sources of stream BAD (account A)",
    "scheduling": "the schedules of stream BAD (account A)",
}


@pytest.fixture(autouse=True)
def gannet(env):
    env.only_gannet()


def crashing(env, monkeypatch, kind, size=1):
    monkeypatch.setenv("GANNET_CRASH_IN", kind)
    binary = os.path.join(os.path.dirname(os.path.realpath(env.binary)), "tests", "gannet_crashing")
    args = ("-c", env.file("accounts.conf", backups.ACCOUNTS))
    if size == 1:
        return [env.server(*args, binary=binary, start=False).monitored().start()]
    nodes = env.cluster(size, *args, binary=binary, start=False)
    for node in nodes:
        node.monitored()
    return nodes.start()


@contextlib.contextmanager
def supervised(nodes):
    """Starts a node again whenever it has exited. Yields the list of the nodes that did."""
    exits, done = [], threading.Event()

    def supervise():
        while not done.wait(0.05):
            for node in nodes:
                if not node.running():
                    exits.append(node.name)
                    node.process.caused_statuses.add(node.process.returncode)
                    node.start(wait=False)

    thread = threading.Thread(target=supervise)
    thread.start()
    try:
        yield exits
    finally:
        done.set()
        thread.join()


def begin_work(client, kind):
    """Starts work on BAD that needs no client, and returns the stream that it fills."""
    if kind == "copying":
        make(client, "ORIGIN", ["origin"])
        client.js_pub("origin", b"x")
        client.pub("$JS.API.STREAM.CREATE.BAD", '{"name": "BAD", "mirror": {"name": "ORIGIN"}}', "nobody")
        return "BAD", 1
    make(client, "BAD", ["bad.*"], allow_msg_schedules=True)
    if kind == "scheduling":
        client.pub("bad.schedule", b"x", headers=SCHEDULE)
        return "BAD", 2
    make(client, "SINK", ["sink"])
    consumer(client, "BAD", "C", deliver_subject="sink", ack_wait=SECOND)
    client.pub("bad.job", b"x")
    return "SINK", 1


def suspended(node):
    found = [one for one in node.json("/statusz")["findings"] if one["condition"] == "work_suspended"]
    return [detail for one in found for detail in one["details"]]


@pytest.mark.parametrize(("kind", "size"), [*((kind, 1) for kind in PHRASES), ("picking", 3), ("scheduling", 3)])
def test_work_that_crashes_twice_is_suspended_until_it_is_resumed(env, monkeypatch, kind, size):
    nodes = crashing(env, monkeypatch, kind, size)
    other = backups.login(nodes[0], "b")
    make(other)
    other.js_pub("s.kept", b"kept")
    with supervised(nodes) as exits:
        filled, count = begin_work(backups.login(nodes[0]), kind)
        for node in nodes:
            eventually(lambda node=node: suspended(node) == [f"The cluster has suspended {PHRASES[kind]}."], 30)
    assert 2 <= len(exits) <= 2 * size
    assert get(backups.login(nodes[-1], "b"), 1)[1] == b"kept"
    assert any("WORK-SUSPENDED" in node.log() for node in nodes)
    report = backups.tool(env, "doctor", "--server", backups.url(nodes[0]), status=2)
    assert PHRASES[kind] in " ".join(report.split())

    for node in nodes:  # The suspension is in the state, and outlives the notes of the crashes.
        node.stop()
        with contextlib.suppress(FileNotFoundError):
            os.remove(f"{node.store}/jetstream/log/crashes")
    for node in nodes:
        node.binary = env.binary
        node.start(wait=False)
    client = eventually(lambda: backups.login(nodes[-1]), 30)
    assert suspended(nodes[-1]) and messages(client, filled) < count
    resume = ("resume", "--stream", "BAD", "--account", "A", "--server")
    assert "must leave it out" in backups.tool(env, *resume, backups.url(nodes[-1], "b"), status=1)
    backups.tool(env, *resume, backups.url(nodes[-1]))
    eventually(lambda: messages(client, filled) >= count, 30)
    assert not suspended(nodes[-1])
    assert "no suspended work" in backups.tool(env, *resume, backups.url(nodes[-1]), status=1)


def test_resumed_work_that_still_crashes_is_suspended_again(env, monkeypatch):
    [node] = crashing(env, monkeypatch, "picking")
    with supervised([node]) as exits:
        begin_work(backups.login(node), "picking")
        eventually(lambda: suspended(node), 60)
        backups.tool(env, "resume", "--stream", "BAD", "--server", backups.url(node, "a"))
        eventually(lambda: len(exits) == 4 and suspended(node), 60)
    client = backups.login(node)
    assert info(client, "BAD", "C")["name"] == "C"
    client.api("CONSUMER.DELETE.BAD.C")
    assert not suspended(node)


def test_a_kill_suspends_nothing(env):
    node, client = started(env)
    begin_work(client, "picking")
    eventually(lambda: messages(client, "SINK"), 30)  # The publish had no ack, so an earlier kill could lose it.
    for _ in range(3):
        node.kill()
        client = node.start().wait_jetstream().client()
        before = messages(client, "SINK")
        eventually(lambda client=client, before=before: messages(client, "SINK") > before, 30)
    assert not os.path.exists(f"{node.store}/jetstream/log/crashes")


def test_safe_mode_starts_without_deliveries_copies_schedules_and_expiry(env):
    node, client = started(env)
    node.stop()
    node.monitored().args.append("--safe")
    client = node.start().wait_jetstream().client()
    begin_work(client, "scheduling")
    make(client, "SINK", ["sink"])
    make(client, max_age=SECOND // 10)
    make(client, "MIRROR", [], mirror={"name": "BAD"})
    consumer(client, "BAD", "C", deliver_subject="sink")
    client.js_pub("bad.job", b"x")
    client.js_pub("s.old", b"old")
    watcher = client.sub("watcher")
    local = {"deliver_subject": "watcher", "ack_policy": "none", "mem_storage": True, "idle_heartbeat": 2 * SECOND}
    client.api("CONSUMER.CREATE.S", {"stream_name": "S", "config": local})
    assert watcher.next(10).data == b"old"
    assert watcher.next(10).status == 100  # By now all the other work would have been due.
    counts = {"BAD": 2, "SINK": 0, "S": 1, "MIRROR": 0}
    assert {name: messages(client, name) for name in counts} == counts
    assert "safe_mode" in node.conditions() and "SAFE-MODE" in node.log()
    assert backups.snapshot(client, "S")[1]
    make(client, "GONE", ["gone"])
    client.api("STREAM.DELETE.GONE")

    node.args.remove("--safe")
    client = node.restart().client()
    for name, count in counts.items():
        eventually(lambda name=name, count=count: messages(client, name) != count, 15, name)
    with pytest.raises(natsraw.ApiError):
        messages(client, "GONE")


def test_the_manual_recovers_all_before_an_entry_that_crashes_apply(env, monkeypatch):
    [node] = crashing(env, monkeypatch, "applying")
    client = backups.login(node)
    backups.add_orders(client)
    node.stop()  # A part is in the flushed state, and the rest only in the log.
    client = backups.login(node.start())
    make(client)
    client.js_pub("s.kept", b"kept")
    before = backups.picture(client)
    client.pub("s.last", b"fatal")
    assert node.process.wait(30) == 70
    assert node.start(wait=False).process.wait(30) == 70
    [index] = set(re.findall(r"crashed while applying log entry (\d+)", node.log()))
    assert f"entry {index}" in " ".join(backups.tool(env, "doctor", "--store", node.store, status=2).split())

    folder = os.path.join(env.folder, "backups")
    assert f"log index {int(index) - 1}," in backups.tool(
        env, "backup", "--store", node.store, "--before", index, "--dir", folder
    )
    [target] = backups.start(env, "target")
    backups.login(target)
    backups.tool(env, "restore", "--dir", folder, "--server", backups.url(target))
    assert backups.picture(backups.login(target)) == before
