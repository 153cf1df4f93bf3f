"""Rewrites never take the last space, a purge always frees some, and an idle node trims its log."""

import contextlib
import os
import shutil
from pathlib import Path

import pytest

import disks
import replicated
import runner
from servers import eventually

MIB = 1 << 20


@pytest.fixture(autouse=True)
def only_gannet(env):
    env.only_gannet()


@pytest.fixture
def node(env):
    """A node on a volume of 256 MiB. Publishes are refused below 32 MiB."""
    node = env.server(start=False)
    disk = disks.SmallDisk(node.store, "256m")
    if not disk.mounted:
        raise runner.Skip("only root can mount a disk")
    yield node.start()
    node.kill()
    disk.unmount()


def fill(node, subjects, mebibytes):
    """Publishes to the subjects in turn, so that their streams share the store's files."""
    with node.client() as client:
        for number in range(mebibytes * 16):
            client.js_pub(subjects[number % len(subjects)], os.urandom(MIB // 16), 30)


def files(node, pattern):
    sizes = {}
    for path in Path(node.store, "jetstream").glob(pattern):
        with contextlib.suppress(FileNotFoundError):
            sizes[path.name] = path.stat().st_size
    return sizes


def large_tables(node):
    return {name for name, size in files(node, "data/*.sst").items() if size > MIB}


def free(node):
    return shutil.disk_usage(node.store).free


def test_erases_in_every_file_leave_space_on_a_tight_volume(node):
    replicated.make(node, num_replicas=1)
    fill(node, ["s.p"], 48)
    old = large_tables(node.restart())
    eventually(lambda: files(node, "log/reserve-store").get("reserve-store"), 30, "the reserve")
    disks.fill(node.store, 34 * MIB)
    with node.client() as client:
        for seq in range(1, 48 * 16, 16):
            client.api("STREAM.MSG.DELETE.S", {"seq": seq})
    seen = []
    eventually(lambda: seen.append(free(node)) or not old & large_tables(node), 120, "the rewrite")
    assert min(seen) > 12 * MIB


@pytest.mark.parametrize("request_", ["STREAM.PURGE.A", "STREAM.DELETE.A"])
def test_removing_a_third_of_each_file_frees_space_on_a_full_disk(node, request_):
    replicated.make(node, "A", ["a"], num_replicas=1)
    replicated.make(node, "B", ["b"], num_replicas=1)
    fill(node, ["a", "b", "b"], 36)
    eventually(lambda: files(node, "log/reserve-store").get("reserve-store", 0) > 12 * MIB, 30, "the reserve")
    disks.fill(node.store)
    assert node.api(request_, timeout=30)["success"]
    eventually(lambda: sum(files(node, "data/*.sst").values()) < 27 * MIB and free(node) > 8 * MIB, 120, "free space")
    assert node.messages(stream="B") == 36 * 16 // 3 * 2


def test_erases_that_follow_each_other_share_a_rewrite(env):
    node = env.server()
    replicated.make(node, num_replicas=1)
    fill(node, ["s.p"], 4)
    seen = large_tables(node.restart())
    with node.client() as client:

        def erase_one(seq):
            client.api("STREAM.MSG.DELETE.S", {"seq": seq})
            seen.update(large_tables(node))

        sequences = iter(range(1, 41))
        eventually(lambda: erase_one(seq := next(sequences)) or seq == 40, 120, "40 erases", every=0.2)
    assert len(seen) <= 3  # The original, and one copy for each 15 s. Without gathering there are six.


def test_an_idle_cluster_trims_its_log_after_a_member_has_returned(env):
    nodes = replicated.three(env, max_msgs=5)
    follower, others = replicated.follower_of(nodes)
    follower.kill()
    fill(others.wait_jetstream()[0], ["s.p"], 48)
    follower.start()
    for node in nodes:
        eventually(lambda n=node: sum(files(n, "log/*.log").values()) <= 20 * MIB, 120, "a trimmed log", every=0.3)
