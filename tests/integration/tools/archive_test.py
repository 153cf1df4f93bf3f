"""Restores of hand-made archives in nats-server's format, and the advisories of stream backups."""

from pathlib import Path

import pytest

import backups
import injection
from archives import END, entry, frame, restore, start, varint


def with_consumer(state, **config):
    pairs = {"delivered": {"consumer_seq": 2, "stream_seq": 2}, "ack_floor": {"consumer_seq": 0, "stream_seq": 0}}
    consumer = {"config": {"durable_name": "c", "ack_policy": "explicit", **config}, "state": {**pairs, **state}}
    return frame(start(1) + entry("consumers/c", consumer) + entry("s", b"1", 1, 50) + entry("s", b"2", 2, 40) + END)


BAD = [
    (frame(b"meta.inf" + bytes(100)), "gannet import"),
    (frame(b"NATSARC1" + entry("s", b"x", 1) + END), "state.json"),
    (frame(start() + entry("s", b"x", 1)), "isn't complete"),
    (frame(start() + END + b"x"), "follows the end"),
    (frame(start(1) + END), "fewer consumers"),
    (frame(start() + entry("s", b"x", 2) + entry("s", b"x", 1) + END), "message 1 is malformed"),
    (frame(start() + entry("s s", b"x", 1) + END), "message 1 is malformed"),
    (frame(start() + b"\x01\x02\x01\x00" + varint(2**63)), "too large"),
    (frame(start() + b"\xff" * 60), "malformed"),
    (frame(start()) + frame(END)[:-1] + b"\x01", "gannet import"),
    (frame(b"abcd", b"\x04\x01\x01"), "gannet import"),  # A copy before any output.
    (frame(b"abcd", b"\x02\x0cabcd"), "gannet import"),  # A literal beyond the block's size.
    (frame(b"abcd", varint(2**31) + b"\x0cabcd"), "gannet import"),
    (with_consumer({}, ack_policy="sometimes"), "consumer c: "),
    (with_consumer({"pending": {"01": {}}}), "consumer c: its state"),
    (with_consumer({"pending": {"1": {"Sequence": -1}}}), "consumer c: its state"),
    (with_consumer({"ack_floor": {"consumer_seq": 7, "stream_seq": 7}}), "consumer is malformed"),
]


@pytest.fixture
def client(env):
    env.only_gannet()
    return backups.login(env.server())


def test_a_malformed_archive_is_refused_and_leaves_nothing(client):
    for data, reason in BAD:
        assert reason in restore(client, data)["error"]["description"], data
        assert client.api("STREAM.NAMES")["total"] == 0


def test_a_refused_archive_is_gone_for_the_next_request_on_a_slow_disk(env):
    env.only_gannet()
    node = env.server(start=False)
    faults = injection.DiskFaults(node)
    client = backups.login(node.start().wait_jetstream())
    faults.slow_syncs(100)
    for data, reason in (BAD[0], BAD[2], BAD[-1]):  # Refused at a chunk, at the end, and when it is applied.
        assert reason in restore(client, data)["error"]["description"], data
        assert client.api("STREAM.NAMES")["total"] == 0


def test_an_archive_cut_at_every_byte_keeps_pending_and_given_up_messages(client):
    state = {"pending": {"2": {"Sequence": 2, "Timestamp": 5}}, "redelivered": {"1": 3, "2": 1}}
    answer = restore(client, with_consumer(state, max_deliver=3), chunk_bytes=1)
    assert (answer["state"]["messages"], answer["state"]["last_seq"]) == (2, 9)
    [again] = client.fetch("S", "c", 1, timeout=8)
    assert (again.data, again.reply.split(".")[-5]) == (b"2", "3")
    client.double_ack(again)
    assert client.api("CONSUMER.INFO.S.c")["ack_floor"]["stream_seq"] == 0


def test_a_large_consumer_is_parsed_off_the_loop(env):
    env.only_gannet()
    server, count = env.server(), 12_000
    client = backups.login(server)
    pending = {str(seq): {"Sequence": seq, "Timestamp": 5} for seq in range(1, count + 1)}
    state = {"delivered": {"consumer_seq": count, "stream_seq": count}, "pending": pending}
    config = {"durable_name": "c", "ack_policy": "explicit", "max_ack_pending": -1}
    messages = b"".join(entry("s", b"", seq) for seq in range(1, count + 1))
    plain = start(1) + entry("consumers/c", {"config": config, "state": state}) + messages + END
    data = b"".join(frame(plain[at : at + 60_000]) for at in range(0, len(plain), 60_000))
    assert restore(client, data, chunk_bytes=60_000)["state"]["messages"] == count
    assert client.api("CONSUMER.INFO.S.c")["num_ack_pending"] == count
    assert "archive\n" in [name.read_text() for name in Path(f"/proc/{server.process.pid}/task").glob("*/comm")]


def test_snapshots_and_restores_send_advisories(client):
    advisories = client.sub("$JS.EVENT.ADVISORY.STREAM.*.S")
    data = with_consumer({})
    restore(client, data)
    chunks = client.sub("chunks")
    client.api("STREAM.SNAPSHOT.S", {"deliver_subject": "chunks"})
    assert b"NATSARC1" in chunks.next().data
    client.wait(lambda: any("SNAPSHOT_COMPLETE" in m.subject for m in advisories.msgs), 10, "the last advisory")
    by_event = {m.subject.split(".")[-2]: m.json() for m in advisories.msgs}
    assert by_event["RESTORE_CREATE"]["stream"] == "S"
    assert by_event["RESTORE_COMPLETE"]["bytes"] == len(data)
    assert by_event["SNAPSHOT_CREATE"]["state"]["messages"] == 2
    assert "error" not in by_event["SNAPSHOT_COMPLETE"]
