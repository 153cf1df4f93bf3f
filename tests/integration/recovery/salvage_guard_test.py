"""`gannet salvage` changes nothing in a store that is in use, or that it cannot read for the moment."""

import errno
import fcntl
import os
from pathlib import Path

import pytest

import injection


@pytest.fixture
def node(env):
    """A stopped node with five messages."""
    env.only_gannet()
    node = env.server()
    node.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
    node.publish(5)
    node.stop()
    return node


def files(node):
    return {path: path.read_bytes() for path in Path(node.store).rglob("*") if path.is_file() and path.name != "LOCK"}


@pytest.mark.parametrize("holder", ["a starting node", "a node of 0.2.0"])
def test_a_store_in_use_is_not_touched(node, holder):
    before = files(node)
    if holder == "a starting node":
        lock = os.open(f"{node.store}/jetstream", os.O_RDONLY)
        fcntl.flock(lock, fcntl.LOCK_EX)
    else:
        lock = os.open(f"{node.store}/jetstream/data/LOCK", os.O_WRONLY)
        fcntl.lockf(lock, fcntl.LOCK_EX)
    done = node.salvage()
    os.close(lock)
    assert (done.returncode, "is in use" in done.stdout) == (75, True)
    assert files(node) == before


@pytest.mark.parametrize(("call", "number"), [("open", errno.EMFILE), ("read", errno.EIO)])
def test_a_call_that_fails_once_is_not_taken_for_damage(node, call, number):
    faults = injection.DiskFaults(node)
    statuses = set()
    for skip in range(100):
        faults.fail(call, number, count=1, skip=skip)
        done = node.salvage()
        assert not node.quarantined(), done.stdout
        statuses.add(done.returncode)
        if faults.failed_calls() == 0:
            break
    assert {0, 74} <= statuses
    faults.heal()
    assert node.start().messages() == 5
