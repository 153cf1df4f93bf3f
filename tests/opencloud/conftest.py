"""The fixture `cloud`: a running OpenCloud with its front and three nodes."""

import os

import pytest

import network
from deployment import Deployment

TIME_LIMIT_SECONDS = 900


def pytest_itemcollected(item):
    item.add_marker(pytest.mark.time_limit(TIME_LIMIT_SECONDS))


@pytest.fixture
def deployment(env):
    """Nodes, a front and OpenCloud, none of them started yet."""
    machine = os.readlink("/proc/thread-self/ns/net")
    with network.private_namespace():
        if os.readlink("/proc/thread-self/ns/net") == machine:
            pytest.fail("OpenCloud's services use fixed ports, so the test needs a network namespace. Run it as root.")
        with Deployment(env) as made:
            yield made


@pytest.fixture
def cloud(deployment):
    return deployment.start()
