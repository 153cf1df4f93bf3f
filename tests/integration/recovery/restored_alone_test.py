"""restored_alone_test - a volume from before the cluster grew never leads beside the real leader."""

import signal

import pytest

import damage
import pods
from servers import eventually


@pytest.mark.parametrize("refused", [False, True])
def test_a_volume_from_before_the_growth_joins_as_a_new_member(stateful_set, refused):
    first = stateful_set.with_stream(1).pods[0]
    first.publish(5)
    pods.snapshot(first)
    stateful_set.scale(3).wait_members()
    if refused:  # The peers then know of a later start, and refuse the restored node's greeting.
        first.kill()
        first.start()
        stateful_set.wait_members()
    first.kill()
    others = stateful_set.pods[1:]
    assert others[0].publish(2) == 7
    pods.restore(first)
    for pod in others:
        pod.send_signal(signal.SIGSTOP)
    leads = first.log().count("new metadata leader")
    first.start(wait=False)
    eventually(lambda: first.log().count("new metadata leader") > leads, 30, "the restored node's own election")
    for pod in others:
        pod.send_signal(signal.SIGCONT)
    assert first.publish() == 8
    stateful_set.wait_members()
    assert [pod.messages() for pod in stateful_set.pods] == [8, 8, 8]
    assert "(STORE-ROLLED-BACK)" in first.log()
    assert damage.replaced(first)


def test_a_sole_voter_serves_although_its_routes_never_answer(stateful_set):
    first = stateful_set.with_stream(1).pods[0]
    first.publish(2)
    first.stop()
    stateful_set.render(stateful_set.all[:3])
    first.start()
    assert first.publish() == 3
    assert not damage.replaced(first)
