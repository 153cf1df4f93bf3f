"""OpenCloud does not notice the loss of a node."""

import signal

import pytest

import fronts
from checked_load import Load


def test_without_a_fault_each_group_gets_each_event_once(cloud):
    with Load(cloud) as load:
        load.advance(10)
    load.check()


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "silent"])
def test_each_node_is_lost_in_turn(cloud, fault):
    with Load(cloud) as load:
        spared = cloud.nodes
        while spared:
            # The loss of the front's node or of the leader disturbs most.
            preferred = (cloud.nodes.named(fronts.wait_served(cloud.front)), cloud.nodes.leader(), *spared)
            node = next(each for each in preferred if each in spared)
            spared = spared.others(node)
            node.send_signal(fault)
            load.advance()
            node.kill()
            node.start().wait_jetstream(120)
            load.advance()
    load.check()
