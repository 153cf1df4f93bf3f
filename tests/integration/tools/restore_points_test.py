"""Restore points, what `backup list` and `verify` say of them, --replace, and the tools' scratch space."""

import datetime
import os
import re
import signal
import subprocess
import zoneinfo
from pathlib import Path

import pytest

import backups
import damage
import injection
from backups import add_consumer, login, picture, tool, url
from following import Follower
from servers import eventually


@pytest.fixture
def follower(env):
    env.only_gannet()
    with Follower(env) as running:
        yield running


def count(client, name="S"):
    return client.api(f"STREAM.INFO.{name}")["state"]["messages"]


def followed(env, follower, node=None):
    node = node or backups.start(env, "old")[0]
    client = login(node)
    client.api("STREAM.CREATE.S", {"name": "S"})
    follower.start([node])
    follower.ready()
    return node, client


def test_the_end_of_a_span_has_everything_and_a_plain_restore_names_what_it_leaves_out(env, follower):
    node, client = followed(env, follower)
    backups.fill(client, "S", 10, 10)
    follower.moment()
    follower.stop()
    follower.restore(node, "--until", re.search(r" to (\S+)", follower.listing())[1], "--stream", "S", "--as", "END")
    assert count(client, "END") == 10
    [new] = backups.start(env, "new")
    advice = re.search(r"To include them: gannet (.*)", follower.restore(new))[1]
    assert count(login(new)) == 0
    tool(env, *advice.split(), "--server", url(new))
    assert count(login(new)) == 10


def test_the_latest_state_is_not_that_of_a_cluster_whose_streams_never_had_a_message(env, follower):
    def add_cluster(name, stream, messages):
        [node] = backups.start(env, name)
        client = login(node)
        if stream:
            client.api(f"STREAM.CREATE.{stream}", {"name": stream})
        for _ in range(messages):
            client.js_pub(stream, b"x")
        tool(env, "backup", "--dir", str(follower.folder), "--server", url(node))
        return node, client

    add_cluster("unused", None, 0)
    add_cluster("idle", "IDLE", 0)
    node, client = add_cluster("target", None, 0)
    follower.restore(node, "--until", "latest")
    assert client.api("STREAM.NAMES")["streams"] == ["IDLE"]
    client.api("STREAM.DELETE.IDLE")
    add_cluster("lost", "S", 5)
    add_cluster("formed_again", "S", 0)
    follower.restore(node, "--until", "latest")
    assert count(client) == 5


def test_a_time_is_read_in_the_zone_that_it_names(env, follower):
    node, client = followed(env, follower)
    client.js_pub("S", b"x")
    moment = datetime.datetime.fromisoformat(follower.moment())
    client.js_pub("S", b"later")
    follower.moment()
    typed = moment.astimezone(zoneinfo.ZoneInfo("Asia/Kolkata")).strftime("%F %T.%f Asia/Kolkata")
    said = follower.restore(node, "--until", typed, "--stream", "S", "--as", "OLD")
    assert f"just before {moment:%FT%T}" in said and count(client, "OLD") == 1
    assert "has no zone" in follower.restore(node, "--until", f"{moment:%F %T}", status=1)


def test_a_listed_purge_is_found_after_the_clock_was_ahead(env, follower):
    node = env.server("-c", env.file("old.conf", backups.ACCOUNTS), start=False)
    faults = injection.MachineFaults(node)
    node, client = followed(env, follower, node.start())
    faults.set("clock_s", 7200)
    client.js_pub("S", b"while the clock is ahead")
    faults.set("clock_s", 0)
    assert backups.messages(client, "S")[0]["time"] > datetime.datetime.now(datetime.UTC).isoformat()

    def clock_is_back():
        seq = client.js_pub("S", b"x")["seq"]
        stamp = datetime.datetime.fromisoformat(client.api("STREAM.MSG.GET.S", {"seq": seq})["message"]["time"])
        return stamp < datetime.datetime.now(datetime.UTC) + datetime.timedelta(minutes=1)

    eventually(clock_is_back, 30, "the right time", every=0.2)
    before, moment = count(client), datetime.datetime.now(datetime.UTC).isoformat()
    client.api("STREAM.PURGE.S")
    line = eventually(lambda: re.search(r"(\S+) +purge .*#(\d+)", follower.listing()), 30, every=0.2)
    for i, until in enumerate((line[1], line[2], moment)):
        follower.restore(node, "--until", until, "--stream", "S", "--as", f"OLD{i}")
        assert count(client, f"OLD{i}") == before


def test_damage_before_the_newest_backup_is_not_offered_and_fails_the_verification(env, follower):
    node, client = followed(env, follower)
    client.js_pub("S", b"yesterday")
    client.api("STREAM.PURGE.S")
    assert len(follower.operations()) == 1
    follower.stop()
    [first] = follower.folder.glob("log/*.entries")
    follower.start([node])
    follower.moment()
    tool(env, "backup", "--dir", str(follower.folder), "--server", url(node))
    tool(env, "backup", "verify", "--dir", str(follower.folder))
    damage.flip(str(first), first.read_bytes().index(b"yesterday"))
    assert first.name in tool(env, "backup", "verify", "--dir", str(follower.folder), status=75)
    assert follower.operations() == []
    follower.restore(node, "--until", "latest", "--stream", "S", "--as", "OLD")


def test_a_backup_from_before_a_replacement_keeps_only_its_own_part_of_the_log(env, follower):
    node, client = followed(env, follower)
    client.js_pub("S", b"replaced")
    follower.restore(node, "--stream", "S", "--replace")
    number = follower.last()
    for _ in range(4):  # Each start of the tool begins a file.
        tool(env, "backup", "--dir", str(follower.folder), "--server", url(node), "--keep", "1")
        follower.stop()
        follower.start([node])
        client.js_pub("S", b"x")
        follower.moment()
    assert (len(list(follower.folder.glob("*.backup"))), len(list(follower.folder.glob("log/*.entries")))) == (2, 3)
    assert follower.listing().count("Any time") == 2
    tool(env, "backup", "verify", "--dir", str(follower.folder))
    follower.restore(node, "--undo", number)
    assert count(client) == 5


def test_a_new_key_alone_restores_the_latest_state(env, follower, monkeypatch):
    config = backups.ACCOUNTS + "jetstream { key: old }"
    monkeypatch.setenv("GANNET_STORE_KEY", "old")
    node, client = followed(env, follower, backups.start(env, "old", config=config)[0])
    follower.stop()
    node.stop()
    env.file("old.conf", config.replace("key: old", "key: new, prev_key: old"))
    monkeypatch.setenv("GANNET_STORE_KEY", "new")
    monkeypatch.setenv("GANNET_STORE_PREV_KEY", "old")
    client = login(node.start())
    client.js_pub("S", b"x")
    follower.start([node])
    eventually(lambda: follower.log.read_text().count("is complete") == 2, 60, "a backup with the new key")
    monkeypatch.delenv("GANNET_STORE_PREV_KEY")
    follower.restore(node, "--until", "latest", "--stream", "S", "--as", "OLD")
    assert count(client, "OLD") == 1
    assert "needs another key" in tool(env, "backup", "list", "--dir", str(follower.folder))


def test_a_dead_follower_and_a_late_backup_are_reported_after_a_restart(env, follower):
    node = env.server("-c", env.file("old.conf", backups.ACCOUNTS), start=False).monitored()
    injection.SkippedTime(node)
    node, _ = followed(env, follower, node.start())
    follower.moment()
    follower.stop()
    node.faults.skip(2 * 3600)
    tool(env, "backup", "--dir", str(follower.folder), "--server", url(node))
    backups.restart(node)
    eventually(lambda: "backup_lags" in node.conditions(), 20)
    node.faults.skip(2 * 3600)
    assert "no_recent_backup" not in node.conditions()
    node.faults.skip(3700)
    eventually(lambda: "no_recent_backup" in node.conditions(), 20)


def test_a_replacement_is_one_step_and_its_workers_go_on(env, follower):
    nodes = backups.start(env, "old", 3)
    client = login(nodes[0])
    copies = {"MIRROR": {"mirror": {"name": "S"}}, "ALL": {"sources": [{"name": "S"}]}}
    for name, config in {"S": {}, "T": {"subjects": ["t", "moved"]}, **copies}.items():
        client.api(f"STREAM.CREATE.{name}", {"name": name, **config})
    add_consumer(client, "S", "push", deliver_subject="pushed", deliver_policy="new")
    backups.fill(client, "S", 3, 10)
    add_consumer(client, "S", "pull", deliver_policy="new")
    eventually(lambda: count(client, "ALL") == count(client, "MIRROR") == 3, 10)
    tool(env, "backup", "--dir", str(follower.folder), "--server", url(nodes[0]))
    client.api("STREAM.UPDATE.T", {"name": "T", "subjects": ["t"]})
    client.api("STREAM.UPDATE.S", {"name": "S", "subjects": ["S", "moved"]})
    client.js_pub("S", b"bad")
    client.double_ack(client.fetch("S", "pull", 1)[0])
    eventually(lambda: count(client, "ALL") == count(client, "MIRROR") == 4, 10)
    pushed = client.sub("pushed")
    pushed.take(4)
    pulls = [login(node).sub(f"worker.{i}") for i, node in enumerate(nodes)]
    for pull in pulls:
        pull.client.pub("$JS.API.CONSUMER.MSG.NEXT.S.pull", b'{"batch":1}', reply=pull.subject)
    eventually(lambda: all(pull.client.api("CONSUMER.INFO.S.pull")["num_waiting"] for pull in pulls), 10)
    assert "Its copy ALL is not replaced" in follower.restore(nodes[1], "--stream", "S", "--replace", "--dry-run")
    follower.restore(nodes[1], "--replace")
    backups.fill(client, "S", 3, 10)
    assert [pull.next(10).status for pull in pulls] == [None] * 3 and len(pushed.take(6, 10)) == 6
    eventually(lambda: count(client) == count(client, "ALL") == count(client, "MIRROR") == 6, 10)
    assert client.js_pub("moved", b"x")["stream"] == "T"


def test_if_one_replacement_fails_no_stream_is_replaced(env, follower):
    node = env.server("-c", env.file("old.conf", backups.ACCOUNTS + "jetstream { max_file_store: 3MB }"), start=False)
    injection.SkippedTime(node.monitored())
    client = login(node.start())
    for name in ("LARGE", "SMALL"):
        client.api(f"STREAM.CREATE.{name}", {"name": name})
    backups.fill(client, "LARGE", 20, 100_000)
    tool(env, "backup", "--dir", str(follower.folder), "--server", url(node))
    client.js_pub("SMALL", b"later")
    before = picture(client, with_messages=False)
    assert "2 of 2 streams were not restored" in follower.restore(node, "--replace", status=1)
    node.faults.skip(10)
    eventually(lambda: picture(client, with_messages=False) == before, 30, "the deletion of the replacements")


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_scratch_space_is_deleted_after_a_signal_or_by_the_next_command(env, follower, monkeypatch, number):
    [node] = backups.start(env, "old")
    login(node).api("STREAM.CREATE.S", {"name": "S"})
    scratch = Path(env.folder, "scratch")
    scratch.mkdir()
    monkeypatch.setenv("TMPDIR", str(scratch))
    tool(env, "backup", "--dir", str(follower.folder), "--server", url(node))
    follower.restore(node, status=1)
    assert not any(scratch.iterdir())
    terminal, typed = os.openpty()
    words = [env.binary, "restore", "--dir", follower.folder, "--server", url(node), "--replace"]

    def interruptible():
        signal.signal(signal.SIGINT, signal.SIG_DFL)

    with subprocess.Popen(words, stdin=typed, stdout=subprocess.PIPE, preexec_fn=interruptible) as asking:  # noqa: PLW1509
        asking.stdout.readline()
        tool(env, "backup", "verify", "--dir", str(follower.folder))
        assert any(scratch.iterdir())
        asking.send_signal(number)
        assert asking.wait(30) == -number
    os.close(terminal)
    os.close(typed)
    if number == signal.SIGKILL:
        tool(env, "backup", "verify", "--dir", str(follower.folder))
    assert not any(scratch.iterdir())


def test_a_lack_of_scratch_space_is_named_before_the_work(env, follower):
    node, client = followed(env, follower)
    machine = env.server(name="tool", start=False)
    injection.MachineFaults(machine).set("free_percent", 1)  # That is 102 MiB.
    backups.fill(client, "S", 120, 1_000_000)
    follower.moment()
    words = ("restore", "--dir", str(follower.folder), "--server", url(node), "--until", "latest", "--replace")
    tool(env, "backup", *words[1:5])
    done = machine.run(*words)
    assert (done.returncode, "102 MiB free" in done.stderr, "TMPDIR" in done.stderr) == (1, True, True), done.stderr
