"""The streams and consumers of an account stay within its share of a node's memory."""

import json
from pathlib import Path

import pytest

import archives
import backups
from js_helpers import consumer, consumer_body, fails, info, make
from servers import eventually

NO_MEMORY = 10028
CONFIG = backups.ACCOUNTS + "jetstream { memory_budget: 64MB }"  # One account's share is 96 MiB.
LOCAL = {"ack_policy": "none", "mem_storage": True, "num_replicas": 1, "inactive_threshold": backups.HOUR_NS}


@pytest.fixture(autouse=True)
def gannet(env):
    env.only_gannet()


def deep(name, megabytes):
    """Returns the config of a stream whose subjects take about so much memory."""
    return {"name": name, "subjects": [f"{name}.{i}" + ".a" * 1630 for i in range(2 * megabytes)]}


def nearly_full(env, size=1):
    """Returns nodes, and a client whose account has the stream S and about 3 MB of its share left."""
    nodes = backups.start(env, "n", size, CONFIG)
    client = backups.login(nodes[0])
    make(client)
    client.api("STREAM.CREATE.BIG", deep("BIG", 98), timeout=60)
    return nodes, client


def refusals(client, requests):
    """Sends all requests before it reads an answer. Returns the error codes."""
    answers = client.sub(client.new_inbox())
    for subject, body in requests:
        client.pub(f"$JS.API.{subject}", json.dumps(body), answers.subject)
    errors = [answer.json().get("error") for answer in answers.take(len(requests), 60)]
    return [error["err_code"] for error in errors if error]


@pytest.mark.parametrize("size", [1, 3])
@pytest.mark.parametrize("config", [LOCAL, {"inactive_threshold": backups.HOUR_NS}], ids=["local", "replicated"])
def test_consumers_are_refused_at_the_share(env, config, size):
    nodes, client = nearly_full(env, size)
    consumer(client, "S", "old")
    bodies = [{"stream_name": "S", "config": {"name": f"c{i}", **config}} for i in range(1500)]
    errors = refusals(client, [(f"CONSUMER.CREATE.S.c{i}", body) for i, body in enumerate(bodies)])
    assert set(errors) == {NO_MEMORY} and 100 < len(errors) < 1400
    nodes[0].wait_log("ASSET-MEMORY")

    consumer(client, "S", "old")
    larger = consumer_body("old", metadata={"key": "x" * 50000})
    fails(NO_MEMORY, client.api, "CONSUMER.CREATE.S.old", larger)
    client.js_pub("s.a")
    assert len(client.fetch("S", "old", 1, timeout=30)) == 1
    other = backups.login(nodes[0], "b")
    make(other)
    consumer(other, "S", "C")

    client.api("STREAM.DELETE.S", timeout=60)
    make(client)
    client.api("CONSUMER.CREATE.S.old", larger)


def test_streams_that_are_not_applied_yet_count(env):
    [node] = backups.start(env, "n", config=CONFIG)
    client = backups.login(node)
    assert refusals(client, [(f"STREAM.CREATE.S{i}", deep(f"S{i}", 8)) for i in range(20)]) == [NO_MEMORY] * 8
    fails(NO_MEMORY, client.api, "STREAM.UPDATE.S0", deep("S0", 20))
    client.api("STREAM.UPDATE.S1", {"name": "S1"})
    client.api("STREAM.UPDATE.S0", deep("S0", 16))


def test_a_store_above_the_share_opens_and_serves(env):
    node = env.server(start=False).configure("jetstream { store_dir: STORE, memory_budget: 128MB }").start()
    client = node.wait_jetstream().client()
    make(client)
    consumer(client, "S", "C")
    client.api("STREAM.CREATE.BIG", deep("BIG", 110), timeout=60)
    client = node.configure("jetstream { store_dir: STORE, memory_budget: 64MB }").restart().wait_jetstream().client()
    make(client)
    consumer(client, "S", "C")
    client.js_pub("s.a")
    assert len(client.fetch("S", "C", 1, timeout=30)) == 1
    fails(NO_MEMORY, consumer, client, "S", "D")
    client.api("STREAM.DELETE.BIG", timeout=60)
    consumer(client, "S", "D")


def test_a_restore_is_no_way_around_the_share(env):
    _, client = nearly_full(env)
    client.api("STREAM.DELETE.S")
    fails(NO_MEMORY, client.api, "STREAM.RESTORE.T", {"config": deep("T", 8)})

    def restored(count):
        configs = [{"durable_name": f"c{i}", "ack_policy": "explicit", "description": "x" * 4000} for i in range(count)]
        entries = [archives.entry(f"consumers/{one['durable_name']}", {"config": one, "state": {}}) for one in configs]
        return archives.restore(client, archives.frame(archives.start(count) + b"".join(entries) + archives.END), 10**6)

    assert "memory_budget" in restored(300)["error"]["description"]
    assert restored(100)["state"]["consumer_count"] == 100


def test_the_windows_of_very_many_consumers_are_narrowed(env):
    [node] = backups.start(env, "n", config=CONFIG + '\nwrite_deadline: "120s"')
    client, other, stalled = backups.login(node), backups.login(node, "b"), backups.login(node)
    for one, name in (client, "S"), (client, "T"), (other, "T"):
        make(one, name, [name])
        backups.fill(one, name, 250, 0)
    stalled.sub("stalled")
    stalled.flush()
    config = {"deliver_subject": "stalled", "ack_wait": backups.HOUR_NS}
    assert not refusals(client, [(f"CONSUMER.CREATE.S.c{i}", consumer_body(f"c{i}", **config)) for i in range(2500)])

    def pending():
        pages = [client.api("CONSUMER.LIST.S", {"offset": at}, 60)["consumers"] for at in range(0, 2500, 256)]
        counts = [one["num_ack_pending"] for page in pages for one in page]
        return counts if min(counts) else None

    counts = eventually(pending, 60)
    assert min(counts) == 8 and max(counts) == 250
    subs = [one.sub("worker") for one in (client, other)]
    for one in client, other:
        consumer(one, "T", "C", deliver_subject="worker", ack_wait=backups.HOUR_NS)
    subs[1].take(250, 30)
    for message in subs[0].take(8, 30):
        client.ack(message)
    subs[0].take(8, 30)
    assert info(client, "T", "C")["num_ack_pending"] == 8
    client.api("STREAM.DELETE.S", timeout=60)
    subs[0].take(250 - 16, 30)


def test_many_consumers_do_not_each_keep_a_block_in_memory(env):
    [node] = backups.start(env, "n", config=CONFIG.replace("64MB", "16MB"))
    if "libasan" in Path(f"/proc/{node.process.pid}/maps").read_text():
        pytest.skip("a sanitizer takes memory of its own")
    client, count = backups.login(node), 2000
    make(client)
    backups.fill(client, "s.a", count, 60_000)
    before, sub = node.figure("status", "VmHWM"), client.sub("worker")
    config = {"deliver_subject": "worker", "headers_only": True, "max_ack_pending": 1, "ack_wait": backups.HOUR_NS}
    config["deliver_policy"] = "by_start_sequence"
    bodies = [consumer_body(f"c{i}", opt_start_seq=i + 1, **config) for i in range(count)]
    assert not refusals(client, [(f"CONSUMER.CREATE.S.c{i}", body) for i, body in enumerate(bodies)])
    sub.take(count, 60)
    assert node.figure("status", "VmHWM") - before < 60_000
