"""An ack counts even if it reaches a node before that node has applied its consumer's creation."""

import signal
import time

import pytest

import monitoring
from js_helpers import SECOND, consumer, info, make, publish
from servers import WAIT_S, eventually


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


def lag(slow, client):
    slow.faults.set("sync_ms", 500)
    publish(client, "s.load")


@pytest.mark.parametrize("before", ["unused", "acked", "pending"])
def test_a_follower_that_lags_behind_a_delete_and_a_create_keeps_the_acks(env, before):
    leader, _, slow = monitoring.start(monitoring.cluster(env))
    creator, worker = leader.client(), slow.client()
    make(creator)
    publish(worker, "s.job", 2)
    consumer(worker, "S", "C", ack_wait=600 * SECOND)
    for job in worker.fetch("S", "C", 2) if before != "unused" else ():
        if before == "acked":
            worker.double_ack(job)
    lag(slow, creator)
    creator.api("CONSUMER.DELETE.S.C")
    consumer(creator, "S", "C", ack_wait=600 * SECOND)
    first, second = creator.fetch("S", "C", 2)
    confirmation = worker.sub(worker.new_inbox())
    worker.ack(first)
    worker.pub(second.reply, b"", confirmation.subject)
    worker.flush()
    slow.faults.set("sync_ms", 0)
    assert confirmation.next(WAIT_S).status is None
    eventually(lambda: info(creator, "S", "C")["num_ack_pending"] == 0, what="the acks")


def test_no_ack_overtakes_one_that_a_lagging_follower_keeps(env):
    leader, _, slow = monitoring.start(monitoring.cluster(env))
    creator, worker = leader.client(), slow.client()
    make(creator)
    publish(worker, "s.job")
    ends = worker.sub("$JS.EVENT.ADVISORY.CONSUMER.MSG_TERMINATED.>")
    lag(slow, creator)
    consumer(creator, "S", "C", ack_wait=600 * SECOND)
    (job,) = creator.fetch("S", "C", 1)
    time.sleep(0.6)  # The follower's second sync has begun. It covers the consumer, but not the next entry.
    publish(creator, "s.load")
    worker.ack(job, b"+TERM first")
    while not ends.msgs:
        worker.ack(job, b"+TERM later")
        worker.flush()
        time.sleep(0.02)
    assert ends.next().json()["reason"] == "first"


def test_many_acks_for_a_deleted_consumer_do_not_pause_their_connection(env):
    leader, other, follower = monitoring.start(monitoring.cluster(env))
    worker = follower.client()
    make(worker)
    for node in (leader, other):  # No read completes from now on.
        node.send_signal(signal.SIGSTOP)
    news = worker.sub("news")
    worker.send(b"".join(b"PUB $JS.ACK.S.gone.1.%d.%d.1.0 0\r\n\r\n" % (n, n) for n in range(1, 8000)))
    worker.pub("news", b"read")
    assert news.next(WAIT_S).data == b"read"
