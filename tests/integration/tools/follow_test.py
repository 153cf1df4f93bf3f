"""`gannet backup --follow`, and `gannet restore --until`."""

import contextlib
import errno
import os
import random
import re
import shutil
import struct
import time
from pathlib import Path

import pytest

import backups
import damage
import injection
import natsraw
import planted
from backups import login, picture, tool, url
from following import Follower
from servers import eventually

SECRET = "a body that no file of the backup folder may show"


@pytest.fixture
def follower(env):
    env.only_gannet()
    with Follower(env) as running:
        yield running


def state(client, name):
    return client.api(f"STREAM.INFO.{name}")["state"]


def test_each_instant_comes_back_across_a_lost_node_and_a_restart(env, follower):
    nodes = backups.start(env, "old", 3)
    client = login(nodes[2])
    follower.start(nodes)
    follower.moment()
    backups.add_orders(client)
    instants = [(follower.moment(), picture(client))]
    nodes[0].kill()
    client = login(nodes[2])
    eventually(lambda: client.api("STREAM.PURGE.ORDERS", {"filter": "orders.1"}), 30)
    instants.append((follower.moment(), picture(client)))
    follower.process.kill()
    follower.process.wait()
    client.api("STREAM.CREATE.LARGE", {"name": "LARGE"})
    backups.fill(client, "LARGE", 12, 900_000)
    client.api("STREAM.DELETE.ORDERS")
    follower.start(nodes)
    instants.append((follower.moment(), picture(client)))
    listing = follower.listing()
    assert listing.count("Any time") == 1 and "purge   stream ORDERS of account A, subject orders.1" in listing
    assert "delete  stream ORDERS of account A" in listing
    for i, (moment, expected) in enumerate(instants):
        [new] = backups.start(env, f"new{i}")
        follower.restore(new, "--until", moment)
        assert picture(login(new)) == expected
        new.stop()


def test_the_tool_leaves_a_node_that_has_no_leader_or_cannot_continue_the_archive(env, follower):
    lonely, *lost = backups.start(env, "lonely", 3)
    [other], [node] = backups.start(env, "other"), backups.start(env, "old")
    client = login(node)
    login(other)
    login(lonely)
    for each in lost:
        each.kill()
    follower.start([lonely, node])
    follower.moment()
    follower.stop()
    client.api("STREAM.CREATE.S", {"name": "S"})
    client.js_pub("S", b"kept")
    follower.start([lonely, other, node])
    follower.restore(node, "--until", follower.moment(), "--stream", "S", "--as", "OLD")
    assert state(client, "OLD")["messages"] == 1 and follower.listing().count("Any time") == 1


@pytest.mark.parametrize(("minutes", "spans"), [(55, 1), (61, 2)])
def test_a_node_keeps_its_log_for_an_absent_tool_for_an_hour(env, follower, minutes, spans):
    # Only a node with a cluster port shows its log in /raftz.
    node = env.server("-c", env.file("old.conf", backups.ACCOUNTS), start=False).monitored().join([])
    injection.SkippedTime(node)
    client = login(node.start())
    client.api("STREAM.CREATE.S", {"name": "S"})

    def log():
        return node.json("/raftz")["SYS"]["_meta_"]["wal"]

    follower.start([node])
    follower.moment()
    follower.stop()
    eventually(lambda: node.json("/varz")["connections"] == 1, 30, "the end of the tool's last request")
    first, archived = log()["first_seq"], log()["last_seq"]
    node.faults.skip(minutes * 60)
    for _ in range(600):  # A shorter log is not trimmed.
        client.js_pub("S", b"while the tool is absent")
    node.faults.skip(10, steps=10)  # The routine flush allows the trimming.
    # The backup's own flush already allows trimming up to the tool's position.
    trimmed = first if spans == 1 else archived + 1
    eventually(lambda: log()["first_seq"] > trimmed, 30, "the trimming of the log")
    client.api("STREAM.PURGE.S")
    follower.start([node])
    eventually(lambda: "purge " in follower.listing() or follower.listing().count("Any time") > 1, 60, every=0.2)
    assert follower.listing().count("Any time") == spans


@pytest.mark.parametrize("restarts", [False, True])
def test_a_node_keeps_the_entries_that_a_killed_tool_would_lose(env, restarts):
    env.only_gannet()
    node = env.server("-c", env.file("old.conf", backups.ACCOUNTS), start=False).monitored().join([])
    injection.SkippedTime(node)
    client, system = login(node.start()), node.login("sys", "sys")
    client.api("STREAM.CREATE.S", {"name": "S"})

    def ask(cluster=0, index=0, term=0, durable=0):
        request = struct.pack("<6QIQ", cluster, index, term, 0, time.time_ns(), 0, 0, durable)
        return struct.unpack_from("<3Q", system.request("$SYS.REQ.BACKUP.LOG", request).data, 3)

    def first():
        return node.json("/raftz")["SYS"]["_meta_"]["wal"]["first_seq"]

    durable, before = ask()[1], first()
    for _ in range(600):  # A shorter log is not trimmed.
        client.js_pub("S", b"fetched, but not written")
    ask(*ask(), durable)
    if restarts:
        client.js_pub("S", b"after the note of that position")
        backups.restart(node).js_pub("S", b"for the next flush")
    node.faults.skip(20, steps=20)  # The routine flush allows the trimming.
    eventually(lambda: first() > before, 30, "the trimming of the log")
    assert first() <= durable + 1


def test_a_purge_is_undone_beside_the_stream_or_in_its_place(env, follower):
    [node] = backups.start(env, "old")
    client = login(node)
    follower.start([node])
    follower.moment()
    backups.add_orders(client)
    before = backups.messages(client, "ORDERS")
    client.api("STREAM.PURGE.ORDERS")
    client.js_pub("orders.1", b"later")
    follower.moment()
    words = ("--until", re.search(r"(\S+Z) +purge", follower.listing())[1], "--stream", "ORDERS")
    assert "--replace" in follower.restore(node, *words, status=1)
    follower.restore(node, *words, "--as", "OLD")
    assert backups.messages(client, "OLD") == before and state(client, "ORDERS")["messages"] == 1
    assert not client.api("STREAM.INFO.OLD")["config"].get("subjects")
    assert "loses its 1 later messages" in follower.restore(node, *words, "--replace")
    assert backups.messages(client, "ORDERS") == before and state(client, "ORDERS")["consumer_count"] == 2
    assert client.js_pub("orders.1", b"next")["seq"] == 22
    for wrong in ("2001-01-01T00:00:00Z", "2099-01-01T00:00:00Z", "yesterday", "2027-01-02T03:04:05"):
        assert "Any time from" in follower.restore(node, "--until", wrong, "--stream", "ORDERS", "--as", "X", status=1)


def test_a_policy_applies_to_a_replacement_and_not_to_the_stream_beside(env, follower):
    config = backups.ACCOUNTS + 'policies: [{ stream: "S", set { max_age: "1h", max_msgs: 2 } }]'
    [node] = backups.start(env, "old", config=config)
    client = login(node)
    client.api("STREAM.CREATE.S", {"name": "S", "max_age": 2 * backups.HOUR_NS})
    backups.fill(client, "S", 5, 10)
    eventually(lambda: state(client, "S")["messages"] == 2, 10, "the policy")
    tool(env, "backup", "--dir", str(follower.folder), "--server", url(node))
    follower.restore(node, "--stream", "S", "--as", "OLD")
    assert client.api("STREAM.INFO.OLD")["config"]["max_age"] == 0
    follower.restore(node, "--stream", "S", "--replace")
    backups.fill(client, "S", 5, 10)
    assert state(client, "S")["messages"] == 2


def test_a_replacement_that_fails_leaves_the_stream_as_it_was(env, follower):
    [node] = backups.start(env, "old", config=backups.ACCOUNTS + "jetstream { max_file_store: 3MB }")
    client = login(node)
    client.api("STREAM.CREATE.S", {"name": "S"})
    backups.add_consumer(client, "S", "c")
    backups.fill(client, "S", 20, 100_000)
    tool(env, "backup", "--dir", str(follower.folder), "--server", url(node))
    client.js_pub("S", b"later")
    before = picture(client)
    assert "lacks the space for both" in follower.restore(node, "--replace", status=1)
    eventually(lambda: picture(client) == before, 10, "the deletion of the unfinished stream")


def test_a_replacement_serves_on_all_nodes_and_can_be_undone(env, follower):
    nodes = backups.start(env, "old", 3)
    client = login(nodes[1])
    backups.add_orders(client)
    client.api("STREAM.CREATE.MIRROR", {"name": "MIRROR", "mirror": {"name": "ORDERS"}})
    client.api("STREAM.CREATE.ALL", {"name": "ALL", "sources": [{"name": "ORDERS"}]})
    eventually(lambda: state(client, "ALL")["messages"] == state(client, "MIRROR")["messages"] == 17, 30)
    follower.start(nodes)
    moment, before = follower.moment(), backups.messages(client, "ORDERS")
    client.api("STREAM.PURGE.ORDERS")
    client.js_pub("orders.1", b"later")
    eventually(lambda: state(client, "ALL")["messages"] == state(client, "MIRROR")["messages"] == 18, 30)
    follower.restore(nodes[0], "--until", moment, "--stream", "ORDERS", "--replace")
    assert sorted(client.api("STREAM.NAMES")["streams"]) == ["ALL", "MIRROR", "ORDERS"]
    assert backups.messages(client, "ORDERS") == before
    for node in nodes:
        reader = login(node)
        assert reader.js_pub("orders.1", b"next")["stream"] == "ORDERS"
        [message] = reader.fetch("ORDERS", "idle", 1)
        assert message.reply.split(".")[2:4] == ["ORDERS", "idle"]
        reader.double_ack(message)
    eventually(lambda: state(client, "ALL")["messages"] == state(client, "MIRROR")["messages"] == 21, 30)
    client.api("STREAM.PURGE.ORDERS", {"filter": "orders.2"})
    follower.moment()
    assert "purge   stream ORDERS of account A, subject orders.2" in follower.listing()
    replaced = re.search(r"(\S+Z) +replace stream ORDERS of", follower.listing())[1]
    follower.restore(nodes[0], "--until", replaced, "--stream", "ORDERS", "--as", "LOST")
    assert state(client, "LOST")["messages"] == 1
    expected = picture(client)["ORDERS"]
    nodes[1].stop()
    assert picture(login(nodes[1].start()))["ORDERS"] == expected


def test_replaced_copies_catch_up_with_their_origin(env, follower):
    [node] = backups.start(env, "old")
    client = login(node)
    client.api("STREAM.CREATE.S", {"name": "S"})
    client.api("STREAM.CREATE.MIRROR", {"name": "MIRROR", "mirror": {"name": "S"}})
    client.api("STREAM.CREATE.ALL", {"name": "ALL", "sources": [{"name": "S"}]})

    def publish(total):
        backups.fill(client, "S", 5, 10)
        eventually(lambda: state(client, "MIRROR")["messages"] == state(client, "ALL")["messages"] == total, 10)

    publish(5)
    tool(env, "backup", "--dir", str(follower.folder), "--server", url(node))
    publish(10)
    follower.restore(node, "--stream", "MIRROR", "--stream", "ALL", "--replace")
    publish(15)


@pytest.mark.parametrize("recreated", [0, 2, 9])
def test_copies_get_each_message_once_when_their_deleted_origin_returns_to_an_earlier_time(env, follower, recreated):
    [node] = backups.start(env, "old")
    client = login(node)
    client.api("STREAM.CREATE.S", {"name": "S"})
    client.api("STREAM.CREATE.MIRROR", {"name": "MIRROR", "mirror": {"name": "S"}})
    client.api("STREAM.CREATE.ALL", {"name": "ALL", "sources": [{"name": "S"}]})

    def bodies(name):
        return [message["data"] for message in backups.messages(client, name)]

    def publish(count):
        backups.fill(client, "S", count, 10)
        eventually(lambda: bodies("S")[-count:] == bodies("ALL")[-count:], 10, "the source")

    publish(3)
    tool(env, "backup", "--dir", str(follower.folder), "--server", url(node))
    publish(3)
    eventually(lambda: bodies("MIRROR") == bodies("S"), 10, "the mirror")
    client.api("STREAM.DELETE.S")
    if recreated:
        client.api("STREAM.CREATE.S", {"name": "S"})
        publish(recreated)
        node.stop()
        client = login(node.start())
    follower.restore(node, "--stream", "S", "--replace")
    publish(4)
    assert len(bodies("ALL")) == 10 + recreated and state(client, "S")["last_seq"] == max(6, recreated) + 4
    eventually(lambda: bodies("MIRROR")[-4:] == bodies("S")[-4:], 10, "the mirror")


def test_an_entry_that_commits_slowly_is_restored_by_its_own_time(env, follower):
    node = env.server("-c", env.file("old.conf", backups.ACCOUNTS), start=False)
    faults = injection.DiskFaults(node)
    client = login(node.start())
    client.api("STREAM.CREATE.S", {"name": "S"})
    follower.start([node])
    follower.moment()
    faults.slow_syncs(3000)
    client.pub("S", b"before the purge")
    time.sleep(0.3)  # The purge is to have an entry of its own.
    client.api("STREAM.PURGE.S", timeout=30)
    faults.slow_syncs(0)
    follower.moment()
    purged = re.search(r"(\S+Z) +purge", follower.listing())[1]
    follower.restore(node, "--until", purged, "--stream", "S", "--as", "OLD")
    assert state(client, "OLD")["messages"] == 1


@pytest.mark.parametrize("cut", [False, True])
def test_a_damaged_archive_is_named_and_restores_up_to_the_damage(env, follower, cut):
    [node] = backups.start(env, "old")
    client = login(node)
    client.api("STREAM.CREATE.S", {"name": "S"})
    follower.start([node])
    follower.moment()
    bodies = [os.urandom(50) for _ in range(10)]
    for body in bodies:
        client.js_pub("S", body)
    end = follower.moment()
    follower.stop()
    [path] = follower.folder.glob("log/*.entries")
    (os.truncate if cut else damage.flip)(str(path), path.read_bytes().index(bodies[6]))
    words = ("--stream", "S", "--as", "OLD")
    assert path.name in follower.restore(node, "--until", end, *words, status=1 if cut else 75)
    assert path.name in follower.restore(node, "--until", "latest", *words, status=0 if cut else 75)
    assert state(client, "OLD")["messages"] == 6
    assert path.name in tool(env, "backup", "verify", "--dir", str(follower.folder), status=0 if cut else 75)
    path.unlink()
    assert f"{path.name} is missing" in tool(env, "backup", "verify", "--dir", str(follower.folder), status=75)
    assert f"{path.name} is missing" in follower.restore(node, "--until", end, *words, status=1)


def test_a_file_that_cannot_be_opened_is_not_taken_for_empty_or_damaged(env, follower):
    [node] = backups.start(env, "old")
    client = login(node)
    client.api("STREAM.CREATE.S", {"name": "S"})
    for _ in range(2):
        follower.start([node])
        follower.moment()
        client.js_pub("S", b"x")
        follower.moment()
        follower.stop()
    newest = max(follower.folder.glob("log/*.entries"))
    before = newest.read_bytes()
    faulty = env.server(name="tool", start=False)
    faults = injection.DiskFaults(faulty)
    faulty.variables["FAULT_STORE"] = newest
    where = ("--dir", str(follower.folder), "--server", url(node))
    restore = ("restore", "--until", "latest", "--stream", "S", "--as", "OLD")
    for words, count in ((("backup", "--follow"), 1), (restore, injection.ALWAYS)):
        faults.fail("open", errno.EIO, count=count)
        done = faulty.run(*words, *where)
        assert (done.returncode, f"cannot read {newest}" in done.stderr) == (1, True), done.stderr
    assert newest.read_bytes() == before
    assert client.api("STREAM.NAMES")["streams"] == ["S"]


def test_the_archive_is_encrypted_and_pruned_and_begins_anew_for_a_new_cluster(env, follower):
    key = env.file("key", "a key that is long enough for a store")
    config = backups.ACCOUNTS + f'jetstream {{ key_file: "{key}" }}'
    [node] = backups.start(env, "old", config=config)
    client = login(node)
    follower.start([node])
    assert follower.process.wait(30) == 78
    follower.key = ("--key-file", key)
    follower.start([node])
    follower.moment()
    client.api("STREAM.CREATE.HIDDEN", {"name": "HIDDEN"})
    client.js_pub("HIDDEN", SECRET)
    client.api("STREAM.PURGE.HIDDEN", {"filter": "other"})
    follower.moment()
    follower.stop()
    assert "purge   stream HIDDEN of account A" in follower.listing()
    follower.restore(node, "--until", "latest", "--stream", "HIDDEN", "--as", "REPLAYED")
    assert state(client, "REPLAYED")["messages"] == 1
    [first] = follower.folder.glob("log/*.entries")
    assert planted.found(str(follower.folder), [SECRET]) == set()
    follower.start([node], "--keep", "1", "--every", "1s")
    eventually(lambda: not first.exists(), 60, "the pruning")
    follower.moment()
    follower.stop()
    follower.restore(node, "--until", "latest", "--stream", "HIDDEN", "--as", "OLD")
    assert state(client, "OLD")["messages"] == 1
    follower.start([node])
    node.kill()
    node.wipe()
    login(node.start())
    eventually(lambda: follower.listing().count("Any time") == 2, 60, "a second span", every=0.2)
    assert "does not continue the archive" in follower.log.read_text()


def test_a_lost_cluster_comes_back_after_the_tool_has_followed_its_empty_successor(env, follower):
    [node] = backups.start(env, "old")
    client = login(node)
    follower.start([node], "--keep", "1")
    follower.moment()
    backups.add_orders(client)
    follower.moment()
    before = picture(client)
    node.kill()
    node.wipe()
    client = login(node.start())
    eventually(lambda: "is kept because it is of another cluster" in follower.log.read_text(), 60)
    assert "the one before it is restored" in follower.restore(node, "--until", "latest")
    assert picture(client) == before
    follower.moment()  # The latest state is now the target's own, as after an interrupted restore.
    said = follower.restore(node, "--until", "latest", "--resume", status=1)
    follower.restore(node, "--until", "latest", "--resume", "--name", re.search(r"add --name (\S+)", said)[1])


def test_writes_that_the_cluster_has_lost_outlive_its_next_backup(env, follower):
    [node] = backups.start(env, "old")
    login(node).api("STREAM.CREATE.S", {"name": "S"})
    login(node).js_pub("S", b"kept")
    node.stop()
    shutil.copytree(node.store, f"{env.folder}/volume")
    client = login(node.start())
    follower.start([node])
    follower.moment()
    client.js_pub("S", b"lost")
    moment = follower.moment()
    follower.stop()
    node.stop()
    shutil.rmtree(node.store)
    shutil.move(f"{env.folder}/volume", node.store)
    client = login(node.start())
    for _ in range(20):
        client.js_pub("S", b"other")
    follower.start([node], "--keep", "1")
    children = Path(f"/proc/{follower.process.pid}/task/{follower.process.pid}/children")
    eventually(lambda: follower.log.read_text().count("is complete") == 2 and not children.read_text(), 60)
    follower.restore(node, "--until", moment, "--stream", "S", "--as", "OLD")
    assert state(client, "OLD")["messages"] == 2
    tool(env, "backup", "--dir", str(follower.folder), "--server", url(node), "--keep", "1")
    assert len(list(follower.folder.glob("*.backup"))) == 1


def test_the_log_is_replayed_from_an_older_backup_if_the_newest_is_damaged(env, follower):
    [node] = backups.start(env, "old")
    client = login(node)
    follower.start([node])
    follower.moment()
    [first], files = follower.folder.glob("*.backup"), set(follower.folder.glob("files/*"))
    backups.add_orders(client)
    eventually(lambda: node.run("backup", "--dir", str(follower.folder), "--server", url(node)).returncode == 0, 60)
    client.js_pub("orders.1", b"later")
    words = ("--until", follower.moment(), "--stream", "ORDERS", "--as", "OLD")
    (set(follower.folder.glob("files/*")) - files).pop().unlink()
    assert f"trying the older backup {first.stem}" in follower.restore(node, *words)
    assert backups.messages(client, "OLD") == backups.messages(client, "ORDERS")


def test_random_instants_come_back_across_a_change_of_the_feature_level(env, follower):
    [node] = backups.start(env, "old", config=backups.ACCOUNTS + "max_feature_level: 5")
    client, draw, instants = login(node), random.Random(1), []
    follower.start([node])
    follower.moment()
    for name, config in (("KEYS", {"max_msgs_per_subject": 2}), ("JOBS", {"retention": "workqueue"})):
        client.api(f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.*"], **config})
        backups.add_consumer(client, name, "c")
    actions = (
        *[lambda name, key: client.js_pub(key, draw.randbytes(20))] * 6,
        lambda name, key: client.api(f"STREAM.PURGE.{name}", {"filter": key}),
        lambda name, key: client.api(f"STREAM.MSG.DELETE.{name}", {"seq": draw.randint(1, 30)}),
        lambda name, key: [client.double_ack(m) for m in client.fetch(name, "c", 2, 0.1)[:1]],
    )
    for part in range(4):
        if part == 2:
            tool(env, "raise-level", "--server", url(node))
        for name in draw.choices(("KEYS", "JOBS"), k=draw.randint(10, 30)):
            with contextlib.suppress(natsraw.ApiError):
                draw.choice(actions)(name, f"{name}.{draw.randrange(4)}")
        instants.append((follower.moment(), picture(client)))
    node.wait_log(f"Feature level {env.level()}")
    [new] = backups.start(env, "new")
    target = login(new)
    for moment, expected in instants:
        follower.restore(new, "--until", moment)
        assert picture(target) == expected
        for name in expected:
            target.api(f"STREAM.DELETE.{name}")
