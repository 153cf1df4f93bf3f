"""What the server accepted comes back, and a restore in steps means what it would in one."""

import json
from pathlib import Path

import pytest

import archives
import backups
import natsraw
from archives import END, entry, frame
from backups import add_consumer, login, picture, tool, url
from servers import eventually


@pytest.fixture
def folder(env):
    env.only_gannet()
    return Path(env.folder) / "backup"


def back_up(env, node, folder):
    tool(env, "backup", "--server", url(node), "--dir", str(folder))
    tool(env, "backup", "verify", "--dir", str(folder))


def restore(env, node, folder, *words, status=0):
    return tool(env, "restore", "--server", url(node), "--dir", str(folder), *words, status=status)


def create(client, name, **config):
    return client.api(f"STREAM.CREATE.{name}", {"name": name, **config})["config"]


def update(client, config, **changes):
    client.api(f"STREAM.UPDATE.{config['name']}", {**config, **changes})


def count(client, name):
    return client.api(f"STREAM.INFO.{name}")["state"]["messages"]


@pytest.mark.parametrize(
    ("part", "copied"), [({}, [b"first", b"second"]), ({"opt_start_seq": 2}, [b"second"])], ids=["all", "part"]
)
def test_a_stream_restored_beside_gives_its_messages_back_as_a_source(env, folder, part, copied):
    """Follows "Get messages back after --as" in backup.md."""
    [node] = backups.start(env, "old")
    client = login(node)
    create(client, "S", subjects=["s.*"], duplicate_window=backups.HOUR_NS)
    add_consumer(client, "S", "worker")
    client.js_pub("s.first", "first")
    client.js_pub("s.second", "second")
    client.js_pub("s.third", "a duplicate", headers={"Nats-Msg-Id": "3"})
    back_up(env, node, folder)
    client.api("STREAM.PURGE.S")
    client.js_pub("s.later", "later")
    restore(env, node, folder, "--stream", "S", "--as", "OLD")
    assert (count(client, "OLD"), count(client, "S")) == (3, 1)

    def has_no_lag():
        [source] = client.api("STREAM.INFO.S")["sources"]
        return source["lag"] == 0

    live = client.api("STREAM.INFO.S")["config"]
    update(client, live, sources=[{"name": "OLD", **part}])
    eventually(has_no_lag, 30, "the end of the source's lag")
    update(client, live)
    client.api("STREAM.DELETE.OLD")
    assert client.api("STREAM.INFO.S")["config"] == live
    bodies = [b"later", *copied]
    assert count(client, "S") == len(bodies)
    got = client.fetch("S", "worker", len(bodies), 10)
    assert [(natsraw.ack_info(m)["stream_seq"], m.subject, m.data) for m in got] == [
        (seq, f"s.{body.decode()}", body) for seq, body in enumerate(bodies, start=4)
    ]


@pytest.mark.parametrize("size", [1, 3])
def test_streams_that_no_create_request_would_be_granted_come_back(env, folder, size):
    [old], new = backups.start(env, "old"), backups.start(env, "new", size)
    client = login(old)
    origin = create(client, "ORIGIN", subjects=["o.*"], max_msg_size=10)
    create(client, "MIRROR", mirror={"name": "ORIGIN"}, max_msg_size=10)
    for subject in ("o.a", "o.form\ffeed", "o.carriage\rreturn"):
        client.js_pub(subject, "body")
    for name in "xyz":
        add_consumer(client, "ORIGIN", name)
    eventually(lambda: count(client, "MIRROR") == 3, what="the mirror")
    update(client, origin, max_msg_size=20, max_consumers=1, first_seq=100)
    counter = create(client, "COUNTER", allow_msg_counter=True)
    client.js_pub("COUNTER", headers={"Nats-Incr": "+2"})
    update(client, counter, sealed=True)
    update(client, create(client, "TIMER", allow_msg_schedules=True), sealed=True)
    create(client, "HIGH", first_seq=2**63 - 1)
    client.js_pub("HIGH", "x")
    back_up(env, old, folder)
    restore(env, new[0], folder)
    assert picture(login(new[-1])) == picture(client)
    for name in ("ORIGIN", "MIRROR", "COUNTER", "TIMER"):
        before = picture(client)[name]
        answer, chunks = backups.snapshot(client, name)
        client.api(f"STREAM.DELETE.{name}")
        subject = client.api(f"STREAM.RESTORE.{name}", {"config": answer["config"]})["deliver_subject"]
        assert "error" not in [client.request(subject, chunk) for chunk in [*chunks, b""]][-1].json()
        assert {**picture(client)[name], "created": 0} == {**before, "created": 0}


def test_backup_and_verify_fail_for_a_stream_that_a_restore_would_refuse(env, folder):
    [new] = backups.start(env, "new")
    old = env.server("-c", env.file("old.conf", backups.ACCOUNTS), name="old", binary=env.released("0.3.0"))
    client = login(old)
    create(client, "GOOD")
    back_up(env, old, folder)
    highest = (2**64 - 1) // 4 * 3 - 1
    archives.restore(client, frame(archives.start() + entry("s", b"x", highest) + END))
    client.js_pub("s", "one too many")
    refusal = "stream S of account A would not be restored"
    assert refusal in tool(env, "backup", "--server", url(old), "--dir", str(folder), "--keep", "1", status=1)
    assert refusal in tool(env, "backup", "verify", "--dir", str(folder), status=1)
    assert len(list(folder.glob("*.backup"))) == 2
    restore(env, new, folder, status=1)
    assert login(new).api("STREAM.NAMES")["streams"] == ["GOOD"]


def test_an_account_over_its_lowered_limits_comes_back_under_the_same_limits(env, folder):
    lowered = backups.ACCOUNTS.replace("A { jetstream: enabled", "A { jetstream { max_streams: 1, max_file: 1000 }")
    [old], [new] = backups.start(env, "old"), backups.start(env, "new", config=lowered)
    client = login(old)
    backups.add_orders(client)
    create(client, "SECOND")
    env.file("old.conf", lowered)
    old.stop()
    client = login(old.start())
    eventually(lambda: client.api("INFO")["limits"]["max_streams"] == 1, what="the limits")
    back_up(env, old, folder)
    restore(env, new, folder)
    assert picture(login(new)) == picture(client)


def test_a_stream_that_fails_does_not_stop_the_others(env, folder):
    small = backups.ACCOUNTS.replace("A { jetstream: enabled", "A { jetstream { max_file: 1MB }")
    [old], [new] = backups.start(env, "old"), backups.start(env, "new", config=small)
    client = login(old)
    for name, messages in (("BEFORE", 1), ("LARGE", 100), ("AFTER", 1)):
        create(client, name)
        backups.fill(client, name, messages, 50_000)
    back_up(env, old, folder)
    told = restore(env, new, folder, status=1)
    assert "stream LARGE of account A was not restored" in told
    assert "1 of 3 streams were not restored" in told
    assert login(new).api("STREAM.NAMES")["streams"] == ["AFTER", "BEFORE"]
    env.file("new.conf", backups.ACCOUNTS)
    new.stop()
    login(new.start())
    assert "1 streams sent, 2 already there" in restore(env, new, folder, "--resume")
    assert picture(login(new)) == picture(client)


def test_all_readers_of_an_interest_stream_are_restored_before_it(env, folder):
    """If SLOW came after HUB, FAST would have made HUB drop the messages by then."""
    [old], [new] = backups.start(env, "old"), backups.start(env, "new")
    client = login(old)
    full = {"sources": [{"name": "HUB"}], "max_msgs": 1, "discard": "new"}
    slow = create(client, "SLOW", **full)
    for i in range(3):
        create(client, f"BETWEEN{i}", sources=[{"name": "NONE"}])
    create(client, "HUB", subjects=["hub"], sources=[{"name": "NONE"}], retention="interest")
    create(client, "FAST", sources=[{"name": "HUB"}])
    for _ in range(10):
        client.js_pub("hub", "x")
    eventually(lambda: count(client, "HUB") == 9, what="the first copies")
    back_up(env, old, folder)
    target = login(new)
    created = target.sub("$JS.EVENT.ADVISORY.STREAM.CREATED.*")
    target.flush()
    restore(env, new, folder)
    order = [message.json()["stream"] for message in created.take(6)]
    assert order.index("HUB") > max(order.index("SLOW"), order.index("FAST"))
    update(target, slow, max_msgs=-1)
    eventually(lambda: (count(target, "SLOW"), count(target, "HUB")) == (10, 0), what="the rest")


@pytest.mark.parametrize(
    "config",
    [
        {"sample_freq": "150%"},
        {"metadata": {f"k{i}": "" for i in range(20000)}},
        {"filter_subjects": ["s", *(f"f.{i}" for i in range(6000))]},
        {"filter_subjects": ["s", "*.a", *(f"{i}.*" for i in range(300))]},
        {"deliver_subject": "to", "rate_limit_bps": 2**64 - 1},
    ],
    ids=["sampling", "metadata", "filters", "overlap", "rate"],
)
def test_a_consumer_that_only_nats_server_would_create_is_restored(env, folder, config):
    client = login(env.server())
    consumer = {"config": {"durable_name": "c", "ack_policy": "explicit", **config}, "state": {}}
    plain = archives.start(1) + entry("consumers/c", json.dumps(consumer, separators=(",", ":")).encode())
    assert "error" not in archives.restore(client, frame(plain + entry("s", b"x", 1) + END), 100_000)
    info = client.api("CONSUMER.INFO.S.c")
    assert info["num_pending"] == 1
    assert info["config"].get("filter_subjects") == config.get("filter_subjects")


def test_an_unfinished_stream_cannot_be_read_or_changed_and_its_consumers_do_not_expire(env, folder):
    client = login(env.server())
    consumer = {"config": {"ack_policy": "explicit", "inactive_threshold": 10**8}, "state": {}}
    config = {"name": "S", "allow_direct": True}
    subject = client.api("STREAM.RESTORE.S", {"config": config})["deliver_subject"]
    client.request(subject, frame(archives.start(1) + entry("consumers/c", consumer) + entry("S", b"x", 1) + END))
    for endpoint, body in (
        ("STREAM.PURGE.S", None),
        ("STREAM.MSG.GET.S", {"seq": 1}),
        ("STREAM.MSG.DELETE.S", {"seq": 1}),
        ("STREAM.SNAPSHOT.S", {"deliver_subject": "to"}),
        ("CONSUMER.CREATE.S.d", {"stream_name": "S", "config": {}}),
        ("CONSUMER.DELETE.S.c", None),
    ):
        with pytest.raises(natsraw.ApiError, match="being restored"):
            client.api(endpoint, body)
    with pytest.raises(natsraw.NoResponders):
        client.request("$JS.API.DIRECT.GET.S", b'{"seq": 1}')
    create(client, "CLOCK")
    add_consumer(client, "CLOCK", "later", inactive_threshold=5 * 10**8)
    eventually(lambda: client.api("CONSUMER.NAMES.CLOCK")["total"] == 0, what="a later expiry")
    state = client.request(subject).json()["state"]
    assert (state["messages"], state["consumer_count"]) == (1, 1)


def snapshot_while(client, change):
    """Calls `change` after the first chunk. Returns the config, the chunks and the final status."""
    sub = client.sub(client.new_inbox())
    request = {"deliver_subject": sub.subject, "chunk_size": 65536, "window_size": 1}
    config = client.api("STREAM.SNAPSHOT.S", request)["config"]
    chunks = []
    while (message := sub.next(10)).status is None:
        if not chunks:
            change()
        chunks.append(message.data)
        client.pub(message.reply, b"")
    return config, chunks, message.status


def write_keys(client, keys, value):
    for key in range(keys):
        client.pub(f"s.{key}", value)
    client.js_pub("s.last", value, timeout=30)


@pytest.mark.parametrize("history", [1, 2])
def test_a_bucket_that_is_rewritten_during_its_snapshot_keeps_every_key(env, folder, history):
    client = login(env.server())
    create(client, "S", subjects=["s.*"], max_msgs_per_subject=history)
    write_keys(client, 500, b"old" * 300)
    config, chunks, status = snapshot_while(client, lambda: [write_keys(client, 500, b"new") for _ in range(2)])
    assert status == 204
    client.api("STREAM.DELETE.S")
    subject = client.api("STREAM.RESTORE.S", {"config": config})["deliver_subject"]
    state = [client.request(subject, chunk) for chunk in [*chunks, b""]][-1].json()["state"]
    assert (state["num_subjects"], state["last_seq"]) == (501, 501)


def test_a_snapshot_fails_if_the_replaced_values_exceed_the_budget(env, folder):
    client = login(env.server("-c", env.file("small.conf", "jetstream { memory_budget: 16MB }")))
    create(client, "S", subjects=["s.*"], max_msgs_per_subject=1)
    write_keys(client, 80, bytes(100_000))
    assert snapshot_while(client, lambda: write_keys(client, 80, b"new"))[2] == 500


@pytest.mark.parametrize(
    ("mistake", "body"),
    [("STREAM.PURGE.ORDERS", None), ("STREAM.MSG.DELETE.ORDERS", {"seq": 7}), ("CONSUMER.DELETE.ORDERS.idle", None)],
)
def test_resume_does_not_take_a_stream_that_lost_something_for_restored(env, folder, mistake, body):
    [node] = backups.start(env, "old")
    client = login(node)
    backups.add_orders(client)
    create(client, "BRIEF", max_age=3 * 10**9)
    client.js_pub("BRIEF", b"expires")
    back_up(env, node, folder)
    client.js_pub("orders.1", b"later")
    add_consumer(client, "ORDERS", "later")
    eventually(lambda: count(client, "BRIEF") == 0, 30)
    assert "2 already there" in restore(env, node, folder, "--resume")
    client.api(mistake, body)
    assert "stream ORDERS of account A was not restored" in restore(env, node, folder, "--resume", status=1)
    client.api("STREAM.DELETE.ORDERS")
    restore(env, node, folder, "--resume")
    assert count(client, "ORDERS") == 17


def test_a_cancelled_schedule_stays_cancelled(env, folder):
    [old], [new] = backups.start(env, "old"), backups.start(env, "new")
    client = login(old)
    create(client, "S", subjects=["s.*"], allow_msg_schedules=True)

    def schedule(subject, when, target):
        client.js_pub(subject, b"x", headers={"Nats-Schedule": when, "Nats-Schedule-Target": target})

    def fired():
        return client.api("STREAM.INFO.S", {"subjects_filter": "s.*"})["state"]["subjects"]

    schedule("s.a", "@every 2s", "s.never")
    client.js_pub("s.a", b"cancels")
    schedule("s.b", "@at 2020-01-01T00:00:00Z", "s.a")
    eventually(lambda: fired()["s.a"] == 3, 30)
    before = fired().get("s.never")
    back_up(env, old, folder)
    restore(env, new, folder)
    client = login(new)
    schedule("s.c", "@every 2s", "s.clock")
    eventually(lambda: fired().get("s.clock", 0) >= 2, 30)
    assert fired().get("s.never") == before
