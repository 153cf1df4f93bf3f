"""gannet.extend_ack_wait: a message that is queued at a working member is not delivered again.

The workers here pause to be slow. A pause is a small part of the ack wait, and no test asserts a duration."""

import json
import signal
import time

import pytest

import paths
from js_helpers import SECOND, consumer, make, publish, sequences
from natsraw import ack_info
from servers import eventually

EXTEND = {"gannet.extend_ack_wait": "true"}
WAIT = 2 * SECOND


def group(owner, **more):
    make(owner)
    consumer(owner, "S", "g", ack_wait=WAIT, metadata=EXTEND, **more)


def member(client):
    sub = client.sub("deliver.g", "g")
    client.flush()
    return sub


def work(client, queue, pause=0.015, skip=()):
    for message in queue:
        time.sleep(pause)
        if ack_info(message)["stream_seq"] not in skip:
            client.ack(message)


@pytest.mark.parametrize("kind", ["push", "pull"])
def test_a_slow_worker_gets_each_event_once(path, kind):
    owner, client = path.owner(), path.client()
    group(owner, **({"deliver_subject": "deliver.g", "deliver_group": "g"} if kind == "push" else {}))
    publish(owner, "s.a", 300)
    if kind == "push":
        sub = member(client)
    else:
        sub = client.sub(client.new_inbox())
        client.pub("$JS.API.CONSUMER.MSG.NEXT.S.g", json.dumps({"batch": 3000}), sub.subject)
    queue = sub.take(300, 20)
    work(client, queue[:-1])
    client.double_ack(queue[-1])
    state = owner.api("CONSUMER.INFO.S.g")
    assert (state["delivered"]["consumer_seq"], state["num_ack_pending"]) == (300, 0)


def test_a_skipped_message_comes_again_while_its_member_works(env):
    env.only_gannet()
    client = env.server().wait_jetstream().client()
    group(client, deliver_subject="deliver.g", deliver_group="g")
    publish(client, "s.a", 300)
    sub = member(client)
    queue = sub.take(300, 20)
    client.ack(queue[2])
    for message in queue[3:]:  # The first message is in progress all the time, and the second is skipped.
        client.ack(queue[0], b"+WPI")
        work(client, [message], 0.05)
        if not sub.none(0.001):
            break
    assert sequences(list(sub.msgs)) == [2] and message is not queue[-1]


@pytest.mark.parametrize("kind", [paths.DIRECT, paths.FRONT])
def test_the_messages_of_a_stopped_member_go_to_the_one_that_works(env, kind):
    env.only_gannet()
    node = paths.Path(paths.Servers(env, kind))
    worker, stopped = node.client(), node.client()
    make(worker)
    publish(worker, "s.a", 400)  # Before there is a consumer, since this may take longer than the ack wait.
    working, waiting = member(worker), member(stopped)
    group(worker, deliver_subject="deliver.g", deliver_group="g")

    def all_arrived():
        worker.flush()
        stopped.flush()
        return len(working.msgs) + len(waiting.msgs) >= 400

    eventually(all_arrived, 20)
    queue, lost = list(working.msgs), set(sequences(list(waiting.msgs)))
    working.msgs.clear()
    waiting.msgs.clear()
    assert len(queue) + len(lost) == 400
    again = set()
    for message in queue[:70]:  # The worker does not get far enough to pass the other's messages.
        work(worker, [message], 0.1)
        worker.flush()
        stopped.flush()
        again = set(sequences([*working.msgs, *waiting.msgs]))
        if again >= lost:
            break
    assert again == lost


def test_a_worker_that_stalled_once_causes_no_storm_afterwards(env):
    env.only_gannet()
    client = env.server().wait_jetstream().client()
    group(client, deliver_subject="deliver.g", deliver_group="g")
    publish(client, "s.a", 200)
    sub = member(client)
    first, second = sub.take(200, 20), []
    while len(set(sequences(second))) < 200:  # The oldest message may come twice before the rest.
        second.append(sub.next(20))
    work(client, first, 0)
    publish(client, "s.a", 10)
    work(client, second + sub.take(10))  # The new events wait behind duplicates, which are settled already.
    client.flush()
    assert client.api("CONSUMER.INFO.S.g")["delivered"]["consumer_seq"] == 200 + len(second) + 10


def test_a_worker_that_moves_to_another_node_keeps_its_queue(env):
    env.only_gannet()
    nodes = env.cluster(3).wait_jetstream()
    first = nodes[0].client()
    make(first)
    left, joined = nodes.others(nodes.leader("S"))
    first = left.client()
    consumer(first, "S", "g", ack_wait=WAIT, metadata=EXTEND, deliver_subject="deliver.g", deliver_group="g")
    publish(first, "s.a", 300)
    second = joined.client()
    queue = member(first).take(300, 20)
    work(first, queue[:20])
    first.flush()
    first.close()
    member(second)
    work(second, queue[20:-1])
    second.double_ack(queue[-1])
    assert second.api("CONSUMER.INFO.S.g")["delivered"]["consumer_seq"] == 300


def test_a_worker_keeps_its_old_and_its_new_queue_when_its_front_restarts(env):
    env.only_gannet()
    path = paths.Path(paths.Servers(env, paths.FRONT))
    owner, first = path.owner(), path.client()
    group(owner, deliver_subject="deliver.g", deliver_group="g")
    sub = member(first)
    publish(owner, "s.a", 100)
    queue = sub.take(100, 20)
    path.entry.kill()
    path.entry.start()
    second = path.client()
    second.ack(queue[0])
    sub = member(second)
    publish(owner, "s.a", 5)
    work(second, queue[1:], 0.05)  # This takes more than two ack waits.
    for message in sub.take(5, 20):
        second.double_ack(message)
    assert owner.api("CONSUMER.INFO.S.g")["delivered"]["consumer_seq"] == 105


def test_acks_that_waited_in_a_paused_front_come_before_a_redelivery(env):
    env.only_gannet()
    path = paths.Path(paths.Servers(env, paths.FRONT))
    owner, worker = path.owner(), path.client()
    make(owner)
    consumer(owner, "S", "g", ack_wait=7 * SECOND, metadata=EXTEND, deliver_subject="deliver.g", deliver_group="g")
    sub = member(worker)
    publish(owner, "s.a", 3)
    queue = sub.take(3, 20)
    path.entry.send_signal(signal.SIGSTOP)
    work(worker, queue, 0)
    time.sleep(8.5)  # The hub closes the link after five seconds, and the first message is overdue after eight.
    path.entry.send_signal(signal.SIGCONT)
    eventually(lambda: owner.api("CONSUMER.INFO.S.g")["num_ack_pending"] == 0, 20)
    assert owner.api("CONSUMER.INFO.S.g")["delivered"]["consumer_seq"] == 3
