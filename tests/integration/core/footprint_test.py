"""footprint_test - bulk publishing neither grows a node nor makes other clients queue behind all of it."""

import glob
import os
import threading

from servers import eventually

MIB = 1 << 20


def alone(stateful_set):
    return stateful_set.with_stream(1).pods[0]


def disk_bytes(pod, pattern):
    total = 0
    for path in glob.glob(f"{pod.store}/jetstream/{pattern}"):
        try:
            total += os.stat(path).st_blocks * 512
        except FileNotFoundError:
            continue
    return total


def publish_noise(client, mebibytes):
    body = os.urandom(MIB // 8)
    for _ in range(mebibytes * 8):
        client.pub("s", body)


def test_a_request_passes_the_backlog_of_a_bulk_publisher(stateful_set):
    pod = alone(stateful_set.allow_faults())
    pod.faults.slow_syncs(100)
    bulk, other = pod.client(), pod.client()
    sender = threading.Thread(target=publish_noise, args=(bulk, 30))
    sender.start()
    sequences = [0]
    while sequences[-1] - (len(sequences) - 1) < 30 * 8:
        sequences.append(other.js_pub("s", "x", 60)["seq"])
    sender.join()
    # Without the limit, the second or third request waits behind nearly all 240 messages.
    assert max(b - a for a, b in zip(sequences, sequences[1:], strict=False)) <= 120


def test_memory_and_disk_follow_the_data_that_is_kept(stateful_set):
    pod = alone(stateful_set)
    client = pod.client()
    publish_noise(client, 160)
    last = client.js_pub("s", "x", 120)["seq"]
    config = {"durable_name": "D", "ack_policy": "none"}
    client.api("CONSUMER.DURABLE.CREATE.S.D", {"stream_name": "S", "config": config})
    read = 0
    while read < last:
        read += len(client.fetch("S", "D", min(16, last - read), 30))
    assert pod.figure("status", "VmHWM") * 1024 < 140 * MIB
    client.api("STREAM.PURGE.S")
    files = ("log/*.log", "data/*")
    eventually(lambda: sum(disk_bytes(pod, pattern) for pattern in files) < 24 * MIB, 90, "free space", 0.5)


def test_single_publishes_reuse_a_short_log(stateful_set):
    pod = alone(stateful_set)
    client = pod.client()
    for _ in range(9000):  # They fill 35 MiB of log pages.
        client.js_pub("s", "x", 30)
    assert disk_bytes(pod, "log/*.log") <= 28 * MIB
