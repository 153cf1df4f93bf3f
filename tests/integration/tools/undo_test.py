"""`gannet restore --undo`."""

import base64
import json
import os
import random
import subprocess

import pytest

import backups
import natsraw
from backups import add_consumer, login, picture, tool, url
from following import Follower
from servers import eventually


@pytest.fixture
def follower(env):
    env.only_gannet()
    with Follower(env) as running:
        yield running


def followed(env, follower, size=1):
    nodes = backups.start(env, "old", size)
    client = login(nodes[-1])
    follower.start(nodes)
    follower.ready()
    return nodes[0], client


def state(client, name):
    return client.api(f"STREAM.INFO.{name}")["state"]


def contents(client, name):
    return [(m["subject"], base64.b64decode(m.get("data", ""))) for m in backups.messages(client, name)]


def bodies(client, name):
    return [body for _, body in contents(client, name)]


def drain(client, stream, consumer):
    got = []
    while client.api(f"CONSUMER.INFO.{stream}.{consumer}")["num_pending"]:
        for message in client.fetch(stream, consumer, 500, 0.2):
            got.append(message.data)
            client.ack(message)
    return got


CONFIGS = {
    "S": {"subjects": ["s.*"]},
    "KV_B": {"subjects": ["$KV.B.>"], "max_msgs_per_subject": 3, "discard": "new", "allow_rollup_hdrs": True},
    "OBJ_O": {"subjects": ["$O.O.C.>", "$O.O.M.>"], "discard": "new", "allow_rollup_hdrs": True},
}


def create(client, name, **more):
    client.api(f"STREAM.CREATE.{name}", {"name": name, **CONFIGS[name], **more})


def description(client, name):
    try:
        found = client.api("STREAM.MSG.GET.OBJ_O", {"last_by_subj": f"$O.O.M.{name}"})
    except natsraw.ApiError:
        return None
    return json.loads(base64.b64decode(found["message"]["data"]))


def store_object(client, name, chunks):
    """Stores an object as the client libraries do, or deletes it if there are no chunks."""
    old = description(client, name)
    new = {"name": name, "nuid": os.urandom(8).hex(), "chunks": len(chunks)} if chunks else {**old, "deleted": True}
    for chunk in chunks:
        client.js_pub(f"$O.O.C.{new['nuid']}", chunk)
    client.js_pub(f"$O.O.M.{name}", json.dumps(new), headers={"Nats-Rollup": "sub"})
    if old and not old.get("deleted"):
        client.api("STREAM.PURGE.OBJ_O", {"filter": f"$O.O.C.{old['nuid']}"})


def objects(client):
    """Returns the chunks of each object, or None for a delete marker."""
    stored = contents(client, "OBJ_O")
    described = [json.loads(body) for subject, body in stored if ".M." in subject]
    return {
        one["name"]: None if one.get("deleted") else [body for subject, body in stored if subject.endswith(one["nuid"])]
        for one in described
    }


def keys(client):
    found = {}
    for subject, body in contents(client, "KV_B"):
        found.setdefault(subject, []).append(body)
    return found


class Model:
    """Does random operations on the server, and keeps what each stream must then hold."""

    def __init__(self, client, seed):
        self.client, self.draw = client, random.Random(seed)
        self.stream, self.keys, self.objects = [], {}, {}
        for name in CONFIGS:
            create(client, name)

    def write(self):
        draw, client = self.draw, self.client
        body, name = draw.randbytes(12), str(draw.randrange(6))
        match draw.randrange(3):
            case 0:
                client.js_pub(f"s.{name}", body)
                self.stream.append((f"s.{name}", body))
            case 1:
                key, deletes = f"$KV.B.{name}", draw.random() < 0.2
                client.js_pub(key, b"" if deletes else body, headers={"KV-Operation": "DEL"} if deletes else None)
                self.keys[key] = [*self.keys.get(key, []), b"" if deletes else body][-3:]
            case 2:
                self.objects[name] = [draw.randbytes(12) for _ in range(draw.randint(1, 3))]
                store_object(client, name, self.objects[name])

    def remove(self, name, request):
        if request is None:
            self.client.api(f"STREAM.DELETE.{name}")
            create(self.client, name)
        else:
            self.client.api(f"STREAM.PURGE.{name}", request)

    def lose_messages(self):
        request = self.draw.choice([None, {}, {"filter": "s.1"}, {"keep": 2}, {"filter": "s.2", "keep": 1}])
        lost = [m for m in self.stream if (request or {}).get("filter") in (None, m[0])]
        lost = lost[: max(0, len(lost) - (request or {}).get("keep", 0))]
        self.stream = [m for m in self.stream if m not in lost]
        self.remove("S", request)
        return lambda: self.stream.extend(lost)

    def lose_keys(self):
        request = self.draw.choice([None, {}, {"filter": "$KV.B.1"}])
        lost = {key: self.keys.pop(key) for key in list(self.keys) if (request or {}).get("filter") in (None, key)}
        self.remove("KV_B", request)
        return lambda: self.keys.update({**lost, **self.keys})

    def lose_objects(self):
        lost = {name: chunks for name, chunks in self.objects.items() if chunks}
        if lost and self.draw.random() < 0.5:
            name = self.draw.choice(sorted(lost))
            lost, self.objects[name] = {name: lost[name]}, None
            store_object(self.client, name, [])
        else:
            self.objects = {}
            self.remove("OBJ_O", self.draw.choice([None, {}]))
        return lambda: self.objects.update({name: self.objects.get(name) or chunks for name, chunks in lost.items()})

    def check(self):
        client = self.client
        assert (contents(client, "S"), keys(client), objects(client)) == (self.stream, self.keys, self.objects)


@pytest.mark.parametrize("seed", range(int(os.environ.get("UNDO_SEEDS", "1"))))
def test_an_undo_agrees_with_a_model_also_when_it_is_killed_and_repeated(env, follower, seed):
    node, client = followed(env, follower)
    model = Model(client, seed)
    for lose in (model.lose_messages, model.lose_keys, model.lose_objects) * 2:
        for _ in range(model.draw.randint(10, 30)):
            model.write()
        undo = lose()
        number = follower.last()
        for _ in range(model.draw.randint(0, 12)):
            model.write()
        words = [env.binary, "restore", "--dir", follower.folder, "--server", url(node), "--undo", number]
        with subprocess.Popen(words, stdout=subprocess.PIPE) as killed:
            killed.stdout.readline()
            killed.kill()
        follower.restore(node, "--undo", number)
        undo()
        model.check()
        before = picture(client, with_messages=False)
        follower.restore(node, "--undo", number)
        assert picture(client, with_messages=False) == before


def test_a_long_undo_that_is_killed_half_way_adds_each_message_once(env, follower):
    node, client = followed(env, follower)
    create(client, "S")
    count = 600
    for i in range(count):
        client.js_pub("s.1", b"%d " % i + bytes(50_000))
    client.api("STREAM.PURGE.S")
    words = [env.binary, "restore", "--dir", follower.folder, "--server", url(node), "--undo", follower.last()]
    with subprocess.Popen(words, stdout=subprocess.DEVNULL) as killed:
        eventually(lambda: state(client, "S")["messages"], 60, "the first message", every=0)
        killed.kill()
    client = backups.restart(node)
    tool(env, *map(str, words[1:]))
    assert [int(body.split()[0]) for body in bodies(client, "S")] == list(range(count))


def test_readers_get_only_what_they_had_not_got(env, follower):
    node, client = followed(env, follower, 3)
    create(client, "S")
    client.api("STREAM.CREATE.ALL", {"name": "ALL", "sources": [{"name": "S"}]})
    client.api("STREAM.CREATE.MIRROR", {"name": "MIRROR", "mirror": {"name": "S"}})
    configs = {"done": {}, "behind": {}, "gaps": {}, "all": {"ack_policy": "all"}, "odd": {"filter_subject": "s.1"}}
    for name, config in configs.items():
        add_consumer(client, "S", name, **config)
    old, new = [b"old %d" % i for i in range(10)], [b"new %d" % i for i in range(4)]
    for i, body in enumerate(old):
        client.js_pub(f"s.{i % 2}", body)
    assert drain(client, "S", "done") == drain(client, "S", "behind") == old
    for message in client.fetch("S", "gaps", 6)[::2]:
        client.double_ack(message)
    client.double_ack(client.fetch("S", "all", 7)[-1])
    client.double_ack(client.fetch("S", "odd", 1)[0])
    eventually(lambda: bodies(client, "ALL") == bodies(client, "MIRROR") == old, 10, "the copies")
    client.api("STREAM.PURGE.S")
    add_consumer(client, "S", "later")
    add_consumer(client, "S", "from_now", deliver_policy="new")
    for i, body in enumerate(new):
        client.js_pub(f"s.{i % 2}", body)
    assert drain(client, "S", "done") == new
    number = follower.last()
    said = follower.restore(node, "--undo", f"#{number}", "--dry-run")
    assert "Consumer gaps gets 7 messages, and not the 3" in said and "Consumer later is new" in said
    assert bodies(client, "S") == new
    follower.restore(node, "--undo", number)
    client.js_pub("s.1", b"last")
    eventually(lambda: bodies(client, "ALL") == bodies(client, "MIRROR") == [*old, *new, b"last"], 10, "the copies")

    # The consumers' new positions are in a backup, and so is the fact that the undo is done.
    [other] = backups.start(env, "new")
    follower.restore(other, "--until", follower.moment())
    assert "already undone" in follower.restore(other, "--undo", number)
    expected = {
        "done": [],
        "behind": new,
        "gaps": new + old[1:6:2] + old[6:],
        "all": new + old[7:],
        "odd": new[1::2] + old[3::2],
        "later": new + old,
        "from_now": new,
    }
    for reader in (client, backups.restart(other)):
        assert {name: drain(reader, "S", name) for name in expected} == {k: [*v, b"last"] for k, v in expected.items()}
    assert all(client.api(f"CONSUMER.INFO.S.{name}")["num_ack_pending"] == 0 for name in expected)


@pytest.mark.parametrize("policy", ["explicit", "all"])
def test_a_busy_push_group_gets_each_message_once_during_an_undo(env, follower, policy):
    node, client = followed(env, follower, 3)
    create(client, "S")
    add_consumer(client, "S", "c", deliver_subject="push", deliver_group="g", ack_policy=policy, max_ack_pending=20)
    pushed, got, sent = client.sub("push", "g"), [], 0

    def publish(count):
        nonlocal sent
        for sent in range(sent + 1, sent + count + 1):  # noqa: B020
            client.js_pub("s.1", b"%d " % sent + bytes(4000))

    def work(count):
        for _ in range(count):
            message = pushed.next(20)
            got.append(int(message.data.split()[0]))
            client.ack(message)

    publish(300)
    work(300)
    eventually(lambda: client.api("CONSUMER.INFO.S.c")["num_ack_pending"] == 0, 10, "the acks")
    client.api("STREAM.PURGE.S")
    publish(100)
    words = [env.binary, "restore", "--dir", follower.folder, "--server", url(node), "--undo", follower.last()]
    with subprocess.Popen(words, stdout=subprocess.DEVNULL) as undo:
        while undo.poll() is None:
            publish(2)
            work(2)
    publish(1)
    work(sent - len(got))
    assert (undo.returncode, got, state(client, "S")["messages"]) == (0, list(range(1, sent + 1)), sent)
    eventually(lambda: client.api("CONSUMER.INFO.S.c")["ack_floor"]["stream_seq"] == state(client, "S")["last_seq"], 10)


def test_an_encrypted_archive_is_undone_by_a_restricted_user(env, follower):
    key = env.file("key", "a key that is long enough for a store")
    config = backups.ACCOUNTS + f'backup_users: [sys]\njetstream {{ key_file: "{key}" }}'
    [node] = backups.start(env, "old", config=config)
    client, follower.key = login(node), ("--key-file", key)
    follower.start([node])
    follower.ready()
    create(client, "S")
    largest = os.urandom(client.info["max_payload"])
    client.js_pub("s.1", largest)
    client.api("STREAM.PURGE.S")
    follower.restore(node, "--undo", follower.last())
    assert bodies(client, "S") == [largest]


def test_a_consumer_with_a_long_backlog_keeps_it_and_passes_the_lost_message(env, follower):
    node, client = followed(env, follower)
    create(client, "S")
    add_consumer(client, "S", "c", filter_subject="s.1")
    client.js_pub("s.1", b"old")
    assert drain(client, "S", "c") == [b"old"]
    client.api("STREAM.PURGE.S")
    backups.fill(client, "s.1", 20_000, 4)  # One command holds 16,384 of them.
    follower.restore(node, "--undo", follower.last())
    assert (state(client, "S")["messages"], client.api("CONSUMER.INFO.S.c")["num_pending"]) == (20_001, 20_000)


def test_a_deleted_work_queue_returns_with_its_consumers_only_once(env, follower):
    node, client = followed(env, follower)
    create(client, "S", retention="workqueue")
    add_consumer(client, "S", "c")
    client.js_pub("s.1", b"done")
    assert drain(client, "S", "c") == [b"done"]
    client.pub("s.1", b"job")
    client.send(b"PUB s.1 4\r\nlast\r\nPUB $JS.API.STREAM.DELETE.S deleted 0\r\n\r\n")
    eventually(lambda: not client.api("STREAM.NAMES")["streams"], 10, "the deletion")
    number = follower.last()
    follower.restore(node, "--undo", number)
    assert drain(client, "S", "c") == [b"job", b"last"]
    assert "already undone" in follower.restore(node, "--undo", number)
    assert state(client, "S")["messages"] == 0


def test_the_deletion_of_an_object_is_one_line_and_a_rename_is_no_loss(env, follower):
    node, client = followed(env, follower)
    create(client, "OBJ_O")
    store_object(client, "report", [b"a", b"b"])
    store_object(client, "report", [])
    [(number, line)] = follower.operations()
    assert "deleted object report" in line
    follower.restore(node, "--until", line.split()[0], "--stream", "OBJ_O", "--as", "OLD")
    assert state(client, "OLD")["messages"] == 3
    follower.restore(node, "--undo", number)
    assert objects(client) == {"report": [b"a", b"b"]}
    store_object(client, "report", [b"c"])
    assert "removed no current objects" in follower.restore(node, "--undo", follower.last())
    assert objects(client) == {"report": [b"c"]}
    renamed = json.dumps({**description(client, "report"), "name": "renamed"})
    client.js_pub("$O.O.M.renamed", renamed, headers={"Nats-Rollup": "sub"})
    client.api("STREAM.PURGE.OBJ_O", {"filter": "$O.O.M.report"})
    follower.restore(node, "--undo", follower.last())
    assert objects(client) == {"renamed": [b"c"]}  # Two objects must not share their chunks.


def test_an_undo_stops_at_a_limit_and_leaves_out_what_has_expired_or_is_back(env, follower):
    node, client = followed(env, follower)
    create(client, "S", max_msgs=3, allow_msg_ttl=True)
    client.js_pub("s.1", b"brief", headers={"Nats-TTL": "1s"})
    for body in (b"1", b"2"):
        client.js_pub("s.1", body)
    client.api("STREAM.PURGE.S")
    client.js_pub("s.1", b"as brief", headers={"Nats-TTL": "1s"})
    eventually(lambda: bodies(client, "S") == [], 10, "the expiry")
    for body in (b"3", b"4"):
        client.js_pub("s.1", body)
    number = follower.last()
    assert "raise its max_msgs" in follower.restore(node, "--undo", number, status=1)
    assert bodies(client, "S") == [b"3", b"4", b"1"]
    client.api("STREAM.UPDATE.S", {"name": "S", **CONFIGS["S"], "allow_msg_ttl": True})
    follower.restore(node, "--undo", number)
    assert bodies(client, "S") == [b"3", b"4", b"1", b"2"]

    client.api("STREAM.PURGE.S")
    number = follower.last()
    follower.restore(node, "--until", number, "--stream", "S", "--replace")
    follower.restore(node, "--undo", number)
    assert bodies(client, "S") == [b"3", b"4", b"1", b"2"]
    assert "is not in the archive" in follower.restore(node, "--undo", str(int(number) - 1), status=1)


def test_the_undo_of_a_replacement_returns_the_later_values(env, follower):
    node, client = followed(env, follower)
    create(client, "KV_B", max_msgs_per_subject=1)
    for key in "abc":
        client.js_pub(f"$KV.B.{key}", b"first")
    moment = follower.moment()
    for key in "bcd":
        client.js_pub(f"$KV.B.{key}", b"second")
    follower.restore(node, "--until", moment, "--replace")
    client.js_pub("$KV.B.c", b"third")
    follower.restore(node, "--undo", follower.last())
    assert sorted(bodies(client, "KV_B")) == [b"first", b"second", b"second", b"third"]


def test_sequences_that_an_older_backup_has_used_again_are_not_taken_for_the_lost_ones(env, follower):
    [node] = backups.start(env, "old")
    client = login(node)
    for name, subject in (("S", "s.1"), ("KV_B", "$KV.B.a")):
        create(client, name)
        client.js_pub(subject, b"first")
    follower.start([node])
    follower.ready()
    for subject in ("s.1", "$KV.B.b", "$KV.B.a"):
        client.js_pub(subject, b"lost")
    for name in ("S", "KV_B"):
        client.api(f"STREAM.DELETE.{name}")
    follower.restore(node)
    for subject in ("s.1", "$KV.B.a"):
        client.js_pub(subject, b"new")
    for number, _ in follower.operations():
        follower.restore(node, "--undo", number)
    assert bodies(client, "S") == [b"first", b"new", b"lost"]
    assert keys(client) == {"$KV.B.a": [b"first", b"new"], "$KV.B.b": [b"lost"]}


def test_two_mistakes_in_one_bucket_may_be_undone_oldest_first(env, follower):
    node, client = followed(env, follower)
    for name in ("KV_B", "OBJ_O"):
        create(client, name)
    for value, names in ((b"old", "abc"), (b"new", "a")):
        for name in names:
            client.js_pub(f"$KV.B.{name}", value)
            store_object(client, name, [value])
        client.api("STREAM.PURGE.KV_B")
        client.api("STREAM.PURGE.OBJ_O")
    client.js_pub("$KV.B.c", b"", headers={"KV-Operation": "DEL"})
    client.api("STREAM.PURGE.KV_B", {"filter": "$KV.B.c"})  # As a compaction does.
    *mistakes, _ = follower.operations()
    assert "2 were written again" in [follower.restore(node, "--undo", number) for number, _ in mistakes][0]
    assert keys(client) == {"$KV.B.a": [b"new"], "$KV.B.b": [b"old"]}
    assert objects(client) == {"a": [b"new"], "b": [b"old"], "c": [b"old"]}


def test_a_bucket_that_was_deleted_twice_returns_with_its_newer_values(env, follower):
    node, client = followed(env, follower)
    for value, names in ((b"old", "ab"), (b"new", "a")):
        create(client, "KV_B")
        for name in names:
            client.js_pub(f"$KV.B.{name}", value)
        client.api("STREAM.DELETE.KV_B")
    (older, _), (newer, _) = follower.operations()
    assert f"Undo #{newer} first" in follower.restore(node, "--undo", older, status=1)
    for number in (newer, older):
        follower.restore(node, "--undo", number)
    assert keys(client) == {"$KV.B.a": [b"new"], "$KV.B.b": [b"old"]}


def test_a_missing_stream_and_a_cluster_of_an_older_level_are_named(env, follower):
    node, client = followed(env, follower)
    create(client, "S")
    client.js_pub("s.1", b"x")
    client.api("STREAM.PURGE.S")
    [held] = backups.start(env, "held", config=backups.ACCOUNTS + "max_feature_level: 6")
    login(held)
    assert "needs feature level 7" in follower.restore(held, "--undo", follower.last(), status=1)
    client.api("STREAM.DELETE.S")
    assert "Undo its deletion first" in follower.restore(node, "--undo", follower.operations()[0][0], status=1)
