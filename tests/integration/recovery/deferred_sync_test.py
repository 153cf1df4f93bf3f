"""With jetstream.deferred_sync a single node acknowledges a write when the kernel has it."""

import os
import time
from pathlib import Path

import pytest

import backups
import injection
import replicated
from servers import eventually

PAGE = 4096
SYNCS = "nats_gannet_sync_seconds_count"


@pytest.fixture(autouse=True)
def only_gannet(env):
    env.only_gannet()


def start(env, delay="1h"):
    node = env.server("-c", env.file("a.conf", f'jetstream {{ deferred_sync: "{delay}" }}'), start=False).monitored()
    injection.DiskFaults(node)
    replicated.make(node.start(), num_replicas=1)
    return node


def publish(node, count, first=0):
    """Gives each message a page of the log."""
    with node.client() as client:
        for number in range(first, first + count):
            client.js_pub("s.p", f"<value {number}>", 20)


def values(node):
    return list(replicated.contents(node).values())


def lose_page(node, number):
    """Zeroes the page of this message, as if the disk had written only the later ones."""
    for path in Path(node.store).glob("jetstream/log/*.log"):
        if (at := path.read_bytes().find(b"<value %d>" % number)) >= 0:
            with path.open("r+b") as file:
                os.pwrite(file.fileno(), bytes(PAGE), at - at % PAGE)
            return
    pytest.fail("the log does not have the message")


def test_deferred_sync_acknowledges_while_a_sync_hangs(env):
    node = start(env, "10ms")
    node.faults.slow_syncs(600_000)
    publish(node, 200)
    node.wait_log("a power cut would lose that much more", 30)
    node.kill()
    node.faults.slow_syncs(0)
    assert values(node.start()) == [f"<value {number}>" for number in range(200)]


def test_a_kill_loses_nothing_across_segments_and_flushes(env):
    node = start(env)
    with node.client() as client:
        for _ in range(60):
            client.js_pub("s.p", os.urandom(250_000).hex(), 30)
    node.kill()
    assert node.start().messages() == 60


@pytest.mark.parametrize("still_deferred", [True, False])
def test_the_log_ends_before_the_first_write_that_a_power_cut_took(env, still_deferred):
    node = start(env)
    publish(node, 20)
    node.kill()
    lose_page(node, 10)
    if not still_deferred:
        env.file("a.conf", "")
    assert values(node.start()) == [f"<value {number}>" for number in range(10)]
    publish(node, 3, first=50)
    node.kill()
    assert values(node.start())[9:] == [f"<value {number}>" for number in (9, 50, 51, 52)]


def test_a_stopped_store_is_backed_up_as_far_as_a_power_cut_has_left_it(env):
    node = start(env)
    publish(node, 20)
    node.kill()
    lose_page(node, 10)
    backups.tool(env, "backup", "--store", node.store, "--dir", f"{env.folder}/backup")
    system = "accounts { SYS { users: [{user: sys, password: sys}] } }\nsystem_account: SYS"
    (target,) = backups.start(env, "target", config=system)
    backups.tool(env, "restore", "--dir", f"{env.folder}/backup", "--server", backups.url(target.wait_jetstream()))
    assert values(target) == [f"<value {number}>" for number in range(10)]


def test_damage_to_a_synced_write_is_still_corruption(env):
    node = start(env, "50ms")
    publish(node, 20)
    syncs = node.metric(SYNCS)
    eventually(lambda: publish(node, 1, first=20) or node.metric(SYNCS) >= syncs + 2, 30, "two syncs", every=0.1)
    node.kill()
    lose_page(node, 10)
    backups.tool(env, "backup", "--store", node.store, "--dir", f"{env.folder}/backup", status=75)
    assert node.start(wait=False).process.wait(60) != 0
    assert "is corrupt" in node.log()


def test_a_stop_leaves_a_synced_log_that_a_release_opens(env, release):
    node = env.server(binary=release.binary).wait_jetstream()
    replicated.make(node, num_replicas=1)
    node.stop()
    plain = node.args
    config = f'max_feature_level: {release.level}, jetstream {{ deferred_sync: "1h" }}'
    node.args = [*plain, "-c", env.file("a.conf", config)]
    node.binary = env.binary
    publish(node.start(), 5)
    node.stop()
    assert not Path(node.store, "jetstream/log/synced").exists()
    node.args, node.binary = plain, release.binary
    assert node.start().messages() == 5


def test_the_routine_flush_comes_every_ten_periods(env):
    node = env.server("-c", env.file("a.conf", 'jetstream { deferred_sync: "1h" }'), start=False).monitored()
    injection.SkippedTime(node)
    replicated.make(node.start(), num_replicas=1)
    node.faults.skip(10, steps=10)  # The node considers a flush at every tenth expiry of a timer.

    def tables():
        return set(Path(node.store).rglob("*.sst"))

    for number in range(2):
        before = tables()
        publish(node, 1, first=number)
        node.faults.skip(9 * 3600 + 1800, steps=10)
        time.sleep(0.5)  # An early flush would happen in this time.
        assert tables() == before
        node.faults.skip(1800, steps=10)
        node.faults.skip(10, steps=10)
        eventually(lambda before=before: tables() - before, 30, "a flush")


def test_a_cluster_refuses_deferred_sync(env):
    config = 'server_name: a, jetstream { deferred_sync: "1s" }, cluster { name: c, listen: "127.0.0.1:-1" }'
    done = env.server(start=False).run("-t", "-c", env.file("a.conf", config))
    assert done.returncode != 0
    assert "deferred_sync is for a single node" in done.stdout + done.stderr


def test_status_and_doctor_show_deferred_sync(env):
    node = start(env, "2s")
    eventually(lambda: node.json("/statusz")["nodes"][0]["deferred_sync_ns"] == 2 * 10**9, 20, "the setting")
    said = " ".join(node.run("doctor", f"http://127.0.0.1:{node.http_port}").stdout.split())
    assert "A power cut loses the writes of the last 2 s" in said
