"""A restore refuses consumer JSON that would take much memory to parse, and accepts dense real state."""

import json

import pytest

import backups
from archive_test import END, entry, frame, restore, start, varint


@pytest.fixture
def client(env):
    env.only_gannet()
    return backups.login(env.server())


def archive_with(consumer):
    plain = start(1) + entry("consumers/c", consumer) + END
    return b"".join(frame(plain[at : at + 60000]) for at in range(0, len(plain), 60000))


@pytest.mark.parametrize("value, count", [(b"{},", 10000), (b"1,", 100000)])
def test_json_with_too_many_values_is_refused(client, value, count):
    answer = restore(client, archive_with(b'["\\"",' + value * count + b"1]"), 100000)
    assert "more values" in answer["error"]["description"]


def test_an_entry_over_the_limit_is_refused_by_its_announced_size(client):
    answer = restore(client, frame(start(1) + b"\x0b\x02\x00\x00" + varint(16 * 2**20 + 1)))
    assert "over 16 MiB" in answer["error"]["description"]


def test_many_pending_messages_and_braces_in_text_are_accepted(client):
    seqs = range(1, 6001)
    state = {
        "delivered": {"consumer_seq": len(seqs), "stream_seq": len(seqs)},
        "pending": {seq: {"Sequence": seq, "Timestamp": 17 * 10**17} for seq in seqs},
        "redelivered": dict.fromkeys(seqs, 1),
    }
    config = {"durable_name": "c", "ack_policy": "explicit", "metadata": {"text": "{" * 20000}}
    consumer = json.dumps({"config": config, "state": state}, separators=(",", ":")).encode()
    answer = restore(client, archive_with(consumer), 100000)
    assert "error" not in answer
    assert client.api("CONSUMER.INFO.S.c")["delivered"]["consumer_seq"] == len(seqs)
