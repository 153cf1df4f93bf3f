"""A second machine runs a front and some of OpenCloud's services, and is lost."""

import signal

import pytest

import cloud_user
import fronts
import opencloud_process
from checked_load import DROPPED_WORK, Load
from servers import Cluster, eventually

# The gateway and the users service answer requests. The event history takes its share of the events.
SERVICES = ("gateway", "users", "eventhistory")
REGISTRY = "service-registry"


def withdrawn_keys(cloud):
    samples = (sample for node in cloud.nodes for sample in node.samples("nats_gannet_keys_withdrawn_total"))
    return sum(value for _, value in samples)


@pytest.mark.parametrize("silent", [False, True], ids=["killed", "silent"])
def test_requests_avoid_a_lost_instance(cloud, silent):
    keys_before = cloud.keys(REGISTRY)
    front = cloud.new_front("second-front").start()
    fronts.wait_served(front)
    services = Cluster(opencloud_process.one_service(cloud.env, front, name) for name in SERVICES).start(wait=False)
    eventually(lambda: len(cloud.keys(REGISTRY) - keys_before) >= len(SERVICES), 120, "the registrations", every=0.5)
    with Load(cloud) as load:
        with load.outage():
            if silent:
                Cluster([front, *services]).send_signal(signal.SIGSTOP)
            else:
                services.kill()
            eventually(lambda: withdrawn_keys(cloud) >= len(SERVICES), 20, "the withdrawals", every=0.2)
        for _ in range(10):  # OpenCloud picks an instance at random.
            cloud_user.listing(load.workers[0].folder)
        with load.outage():
            # Calls that were on their way to a silent instance hang until its connections end.
            Cluster([front, *services]).kill()
        load.advance()
    # The lost instance's unacknowledged events must come again, and the calls to it fail.
    load.check("repeated deliveries", *DROPPED_WORK)
