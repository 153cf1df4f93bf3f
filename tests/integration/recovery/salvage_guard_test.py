"""`gannet salvage` changes nothing in a store that is in use, or that it cannot read for the moment."""

import errno
import fcntl
import os
import shutil
from pathlib import Path

import pytest

import damage
import injection
from servers import eventually


@pytest.fixture
def node(env):
    """A stopped node with five messages in its state, and five more only in its log."""
    env.only_gannet()
    node = env.server()
    node.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
    node.publish(5)
    node.stop()
    node.start().publish(5)
    node.kill()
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


def salvages_with_a_fault(node, call, number, count=1):
    """Runs salvage on the same store again and again. Each time the fault begins one call later."""
    faults, copy = injection.DiskFaults(node), f"{node.folder}/copy"
    shutil.copytree(node.store, copy)
    for skip in range(70):  # The later reads are those of the empty rest of the log's file.
        shutil.rmtree(node.store)
        shutil.copytree(copy, node.store)
        faults.fail(call, number, count=count, skip=skip)
        done = node.salvage()
        faults.heal()
        if faults.failed_calls() == 0:
            return
        yield done


def spoil_log(node):
    Path(damage.store_dir(node), "log", "meta").write_bytes(b"U" * 8192)


@pytest.mark.parametrize(("call", "number"), [("open", errno.EMFILE), ("read", errno.EIO)])
def test_a_call_that_fails_once_is_not_taken_for_damage(node, call, number):
    statuses = set()
    for done in salvages_with_a_fault(node, call, number):
        assert not node.quarantined(), done.stdout
        statuses.add(done.returncode)
    assert 74 in statuses
    assert node.start().messages() == 10


def test_a_salvage_that_cannot_write_can_be_repeated(node):
    spoil_log(node)
    reports = set()
    for done in salvages_with_a_fault(node, "write", errno.EIO, count=injection.ALWAYS):
        assert done.returncode != 0
        reports.add(node.salvage().stdout)
    assert len(reports) == 1 and "the log was damaged" in reports.pop()
    assert node.start().messages() == 10


def test_a_salvage_that_ends_at_any_rename_can_be_repeated(node):
    spoil_log(node)
    without_log = 0
    for done in salvages_with_a_fault(node, "rename", errno.EIO, count=injection.ALWAYS):
        without_log += not Path(damage.store_dir(node), "log").exists()
        again = node.salvage()
        assert again.returncode == 0, again.stdout
        assert "it ends with entry" in done.stdout + again.stdout, "neither run said what is kept"
        assert node.start().messages() == 10
        node.kill()
    assert without_log == 1


def test_a_start_completes_a_salvage_that_has_moved_the_old_log(node):
    spoil_log(node)
    faulty = salvages_with_a_fault(node, "rename", errno.EIO, count=injection.ALWAYS)
    assert any(not Path(damage.store_dir(node), "log").exists() for _ in faulty)
    assert node.start().messages() == 10


def test_a_run_that_cannot_complete_an_earlier_one_says_so(node):
    spoil_log(node)
    faulty = salvages_with_a_fault(node, "rename", errno.EIO, count=injection.ALWAYS)
    assert any(not Path(damage.store_dir(node), "log").exists() for _ in faulty)
    injection.DiskFaults(node).fail("rename", errno.EIO, count=injection.ALWAYS)
    again = node.salvage()
    assert again.returncode == 74 and "an unfinished salvage" in again.stdout


def test_a_failed_read_does_not_hide_that_other_nodes_have_copies(env):
    env.only_gannet()
    nodes = env.cluster(3).wait_jetstream()
    node = nodes[0]
    eventually(lambda: Path(damage.store_dir(node), "boots").read_bytes()[4] == 3, 60, "three holders")
    nodes.kill()
    spoil_log(node)
    said = [done.stdout for done in salvages_with_a_fault(node, "read", errno.EIO)]
    assert said and not [text for text in said if "set aside" in text]
