"""faults_test - slow disks, passing errors, restored volumes and stalls cost a cluster neither data nor service."""

import errno
import os
import signal
import time

import pytest

import damage
import pods
import servers
from servers import eventually


def terms(stateful_set):
    return sum(pod.log().count("is the Raft leader in term") for pod in stateful_set.pods)


def test_slow_disks_elect_a_leader_and_keep_it(stateful_set):
    stateful_set.allow_faults().with_stream()
    leader = stateful_set.leader()
    survivor = stateful_set.followers()[0]
    for pod in stateful_set.pods:
        pod.faults.slow_syncs(400)
    leader.kill()
    assert survivor.publish(timeout=30) == 1
    before = terms(stateful_set)
    assert survivor.publish(3) == 4
    assert terms(stateful_set) == before


def test_passing_errors_at_the_start_quarantine_nothing(stateful_set):
    stateful_set.allow_faults().with_stream().pods[0].publish(5)
    for pod in stateful_set.pods:
        pod.stop()  # Flushes the state, so that RocksDB has tables to lose.
    pod = stateful_set.pods[0]
    faults = [("open", errno.ENOENT), ("open", errno.EACCES), ("list", errno.ENOMEM), ("read", errno.EIO)]
    for call, number in [*faults, ("lock", errno.ENOLCK), ("rename", errno.ESTALE)]:
        for skip in (0, 3, 6, 9, 13) if call in ("open", "list") else (0,):
            pod.faults.fail(call, number, skip=skip)
            pod.start(wait=False)
            eventually(lambda: not pod.running() or "Server is ready" in pod.log()[-2000:], 30, "the end of the start")
            assert pod.running() or pod.process.wait() > 0
            pod.kill()
            assert not pod.quarantined(), (call, number, skip)
            with open(pod.log_path, "a") as log:
                log.write("-" * 2000)
    assert "No locks available" in pod.log() and "CORRUPT" not in pod.log()
    pod.faults.heal()
    stateful_set.pods.start(wait=False)
    assert pod.messages() == 5
    assert "fetching a checkpoint" not in pod.log()


def test_stores_that_an_earlier_version_quarantined_are_put_back(stateful_set):
    stateful_set.with_stream().pods[0].publish(5)
    stateful_set.pods.kill()
    for pod in stateful_set.pods:
        folder = os.path.join(pod.store, "jetstream")
        entries = os.listdir(folder)
        os.mkdir(aside := os.path.join(folder, "damaged-20260101T000000a"))
        for name in entries:
            os.rename(os.path.join(folder, name), os.path.join(aside, name))
        with open(os.path.join(folder, "emptied"), "w") as mark:
            mark.write("see quarantine.h\n")
    stateful_set.pods.start(wait=False)
    assert [pod.messages() for pod in stateful_set.pods] == [5, 5, 5]
    eventually(lambda: not any(pod.quarantined() for pod in stateful_set.pods), 10, "the end of the quarantine")


def test_a_corrupt_log_stays_in_place_while_no_peer_has_data(stateful_set):
    stateful_set.with_stream().pods[0].publish(5)
    for pod in stateful_set.pods:
        pod.stop()
    for pod in stateful_set.pods:
        damage.flip(os.path.join(pod.store, "jetstream", "log", "00000001.log"), 100)
    stateful_set.pods.start(wait=False)
    for pod in stateful_set.pods:
        eventually(lambda p=pod: "gannet salvage" in p.get("/healthz").json()["error"], 30, "the advice")
    assert not any(pod.quarantined() for pod in stateful_set.pods)
    best = stateful_set.pods[0]
    best.stop()
    assert best.salvage("--yes-i-lost-a-majority").returncode == 0
    best.start()
    assert [pod.messages() for pod in stateful_set.pods] == [5, 5, 5]


def test_different_corrupt_blocks_on_all_nodes_are_repaired(stateful_set):
    stateful_set.jetstream = '"scrub_rate": 0'
    stateful_set.with_stream()
    damage.fill(stateful_set.pods[0], subject="s")
    stateful_set.pods[0].api("STREAM.UPDATE.S", {"name": "S", "subjects": ["s", "t"], "num_replicas": 3})
    stateful_set.pods[0].client().js_pub("t", b"kept")
    for pod in stateful_set.pods:
        assert pod.messages() == damage.MESSAGES + 1
    for pod in stateful_set.pods:
        pod.stop()
    for pod, number in zip(stateful_set.pods, (300, 900, 1500), strict=True):
        damage.damage_block(pod, number)
    stateful_set.pods.start(wait=False)
    stateful_set.wait_healthy()
    client = stateful_set.pods[0].client()
    client.pub("$JS.API.STREAM.PURGE.S", b'{"filter": "s"}', reply="unheard")  # Each node must read every block.
    client.flush()
    for pod in stateful_set.pods:
        eventually(lambda p=pod: p.messages() == 1, 90, "the purge")
    assert any("repaired: sequences" in pod.log() for pod in stateful_set.pods)


@pytest.mark.parametrize("restarted", [False, True])
def test_a_restored_node_heals_beside_its_peers(stateful_set, restarted):
    stateful_set.with_stream()
    pod = stateful_set.followers()[0]
    pod.publish(3)
    pods.snapshot(pod)
    if restarted:  # The restored node then reuses a start count.
        pod.kill()
        pod.start()
    pod.publish(4)
    pod.kill()
    pods.restore(pod)
    pod.start()
    assert pod.publish() == 8
    assert [each.messages() for each in stateful_set.pods] == [8, 8, 8]
    assert "(STORE-ROLLED-BACK)" in pod.log()
    assert not pod.quarantined()


def lose_the_only_complete_node(stateful_set):
    """Stops all nodes. One is stale, one is restored, and the last has all 7 messages."""
    stale, restored, complete = stateful_set.with_stream().pods
    complete.publish(3)
    assert stale.messages() == restored.messages() == 3
    pods.snapshot(restored)
    stale.kill()
    complete.publish(4)
    servers.Cluster([restored, complete]).kill()
    pods.restore(restored)
    servers.Cluster([stale, restored]).start(wait=False)
    return stale, complete


def test_after_an_outage_the_nodes_wait_for_the_missing_voter(stateful_set):
    stateful_set.jetstream = '"voter_wait": "2m"'
    stale, complete = lose_the_only_complete_node(stateful_set)
    stale.wait_log(f"voter {complete.name} is not back", 30)
    assert not stale.healthy()
    complete.start()
    assert [pod.messages() for pod in stateful_set.pods] == [7, 7, 7]


def test_the_wait_for_a_missing_voter_ends(stateful_set):
    stateful_set.jetstream = '"voter_wait": "1s"'
    stale, complete = lose_the_only_complete_node(stateful_set)
    assert stale.messages() == 3
    assert any(f"Voter {complete.name} did not return" in pod.log() for pod in stateful_set.pods)


def test_a_stalled_node_blames_only_itself(stateful_set):
    stateful_set.allow_faults().with_stream()
    pod = stateful_set.leader()
    other = stateful_set.followers()[0]
    before = len(pod.log())
    pod.faults.slow_syncs(300)
    client = pod.client()
    client.pub("s", b"in flight during the stall")
    client.flush()
    pod.send_signal(signal.SIGSTOP)
    pod.faults.slow_syncs(0)
    time.sleep(6)
    pod.send_signal(signal.SIGCONT)
    last = other.publish()
    assert pod.messages() >= last
    time.sleep(1.5)  # Two checks of the clock.
    written = pod.log()[before:]
    assert "(LOOP-STALL)" in written
    assert not [code for code in ("DISK-FAILED", "(CLOCK)", "PEER-LOST", "PEER-REFUSED") if code in written], written
    assert "(PEER-LOST)" in other.log()


def test_either_version_leads_a_mixed_cluster(stateful_set, release):
    old = stateful_set.all[2]
    old.binary = release.binary
    stateful_set.with_stream()
    admin = next(pod for pod in stateful_set.pods if pod is not old)
    for count, pod in enumerate((old, admin), start=1):
        body = {"placement": {"preferred": pod.name}}
        assert admin.login("sys", "sys").api("META.LEADER.STEPDOWN", body, 8)["success"]
        assert old.publish() == count
    admin.stop()
    admin.binary = old.binary  # The older version starts on a store with the new files.
    admin.start()
    assert admin.publish() == 3
    assert not any("PEER-REFUSED" in pod.log() for pod in stateful_set.pods)
