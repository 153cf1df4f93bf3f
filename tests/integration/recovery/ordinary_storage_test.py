"""The store on a NAS or a desktop: FUSE pools, other programs' files, and slow syncs."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

import injection
import replicated
import runner
from servers import eventually

LITTER = (".DS_Store", "._000007.sst", "Thumbs.db", "desktop.ini", ".fuse_hidden0001", "@eaDir/meta/SYNOINDEX")


@pytest.fixture(autouse=True)
def only_gannet(env):
    env.only_gannet()


def with_faults(env):
    node = env.server(start=False).monitored()
    injection.DiskFaults(node)
    replicated.make(node.start(), num_replicas=1)
    return node


def doctor(node):
    return " ".join(node.run("doctor", f"http://127.0.0.1:{node.http_port}").stdout.split())


def litter(*folders):
    for path in (Path(folder, name) for folder in folders for name in LITTER):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("litter")


def test_the_store_works_on_a_fuse_pool(env):
    if os.geteuid() != 0 or not shutil.which("mergerfs") or not os.path.exists("/dev/fuse"):
        raise runner.Skip("needs root, FUSE and mergerfs")
    node = env.server(start=False)
    disk = Path(node.folder, "disk")
    disk.mkdir(parents=True)
    os.makedirs(node.store, exist_ok=True)
    subprocess.run(["mergerfs", "-o", "minfreespace=1M", disk, node.store], check=True)
    try:
        replicated.make(node.start(), subjects=["s"], num_replicas=1)
        node.publish(20)
        node.restart().publish(20)
        node.kill()
        assert node.start().messages() == 40
    finally:
        node.kill()
        subprocess.run(["umount", "--lazy", node.store], check=False)


def test_files_of_a_desktop_or_a_nas_are_ignored(env):
    node = env.server(start=False)
    root = Path(node.store, "jetstream")
    litter(root, root / "data", root / "log")
    replicated.make(node.start(), subjects=["s"], num_replicas=1)
    node.publish(3)
    assert node.restart().messages() == 3
    assert all((root / name).exists() for name in LITTER)


def test_one_long_sync_is_logged_and_reported(env):
    node = with_faults(env)
    client = node.client()
    for _ in range(20):
        client.js_pub("s.p")
    node.faults.slow_syncs(4500)
    client.js_pub("s.p", timeout=60)
    node.faults.slow_syncs(0)
    node.wait_log("One sync of the Raft log")
    eventually(lambda: client.js_pub("s.p") and "A recent sync took over" in doctor(node), 30, "the finding")


def test_doctor_says_what_a_sync_time_means_for_ocis(env):
    node = with_faults(env)
    node.faults.slow_syncs(20)
    client = node.client()
    eventually(lambda: client.js_pub("s.p") and "renaming a folder" in doctor(node), 30, "the advice", every=0.3)
    assert f"store of {node.name} to an SSD" in " ".join(doctor(node).split())
    assert "jetstream.deferred_sync" in doctor(node)


def test_a_read_waits_for_its_own_clients_sync_and_no_other(env):
    node = with_faults(env)
    writer, reader = node.client(), node.client()
    reader.api("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C"}})
    node.faults.slow_syncs(200)
    writer.pub("s.p")
    assert writer.api("STREAM.INFO.S", timeout=30)["state"]["messages"] == 1
    node.faults.slow_syncs(600_000)
    writer.pub("s.p")
    writer.pub("$JS.API.STREAM.INFO.S", reply=writer.new_inbox())
    writer.flush()
    assert reader.api("STREAM.INFO.S", timeout=30)["state"]["messages"] == 1
    assert reader.api("CONSUMER.INFO.S.C", timeout=30)["num_pending"] == 1
    assert len(replicated.contents(node)) == 1
    node.kill()
