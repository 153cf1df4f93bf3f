"""An ack counts even if it reaches a node before that node has applied its consumer's creation."""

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
