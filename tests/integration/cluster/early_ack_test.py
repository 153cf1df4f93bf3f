"""An ack counts even if it reaches a node before that node has applied its consumer's creation."""

import time

import pytest

import monitoring
from js_helpers import SECOND, consumer, info, make, publish
from servers import eventually


@pytest.mark.parametrize("onlooker", [False, True], ids=["alone", "onlooker"])
def test_a_lagging_follower_keeps_the_acks_of_a_new_consumer(env, onlooker):
    leader, _, slow = monitoring.start(monitoring.cluster(env))
    creator, worker = leader.client(), slow.client()
    make(creator)
    if onlooker:
        worker.sub("$JS.ACK.>")
    for name in "ABC":
        publish(worker, "s.job", 2)
        slow.faults.set("sync_ms", 300)
        publish(creator, "s.load")
        consumer(creator, "S", name, ack_wait=600 * SECOND)
        first, second = creator.fetch("S", name, 2)
        worker.ack(first)
        worker.ack(second, b"+TERM")
        worker.flush()
        slow.faults.set("sync_ms", 0)
        eventually(lambda name=name: info(creator, "S", name)["num_ack_pending"] == 0, what="the acks")


def test_a_late_ack_does_not_count_for_the_next_consumer_of_that_name(env):
    leader, _, slow = monitoring.start(monitoring.cluster(env))
    creator, worker = leader.client(), slow.client()
    make(creator)
    publish(worker, "s.job")
    consumer(creator, "S", "C")
    (job,) = creator.fetch("S", "C", 1)
    worker.api("CONSUMER.DELETE.S.C")
    slow.faults.set("sync_ms", 1000)
    for _ in range(2):  # The follower's second sync then also covers the new consumer.
        publish(creator, "s.load")
        time.sleep(0.1)
    reads = slow.metric("nats_gannet_raft_reads_confirmed_total")
    worker.ack(job)
    eventually(lambda: slow.metric("nats_gannet_raft_reads_confirmed_total") > reads)
    consumer(creator, "S", "C", ack_wait=600 * SECOND)
    assert creator.fetch("S", "C", 1)
    slow.faults.set("sync_ms", 0)
    for _ in range(2):  # The second one follows the ack in the log, if the ack was proposed.
        publish(worker, "s.load")
    assert info(creator, "S", "C")["num_ack_pending"] == 1
