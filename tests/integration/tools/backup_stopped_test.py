"""`gannet backup --store` backs up a stopped node."""

import os
import re
from pathlib import Path

import pytest

import backups


def contents(folder):
    return {path: path.read_bytes() for path in Path(folder).rglob("*") if path.is_file()}


@pytest.mark.parametrize(("size", "encrypted"), [(1, False), (1, True), (3, False)])
def test_a_killed_node_is_backed_up_with_its_log_and_stays_unchanged(env, size, encrypted):
    env.only_gannet()
    config = backups.ACCOUNTS + ("jetstream { key: 'a key that only this test knows' }" if encrypted else "")
    key = ("--key-file", env.file("key", "a key that only this test knows"))
    nodes = backups.start(env, "origin", size, config)
    node, client = nodes[0], backups.login(nodes[0])
    backups.add_orders(client)
    before = backups.picture(client)
    folder = os.path.join(env.folder, "backups")
    back_up = ("backup", "--store", node.store, "--dir", folder)
    right, wrong = (key, ()) if encrypted else ((), key)
    assert "running node" in backups.tool(env, *back_up, *right, status=1)
    for one in nodes:
        one.kill()
    files = contents(node.store)

    backups.tool(env, *back_up, *wrong, status=78)
    total, fetched = re.search(r"(\d+) bytes, (\d+) fetched", backups.tool(env, *back_up, *right)).groups()
    assert int(fetched) > int(total) // 2 > 0
    assert contents(node.store) == files
    backups.tool(env, "backup", "verify", "--dir", folder, *right)
    [target] = backups.start(env, "target")
    backups.login(target)
    backups.tool(env, "restore", "--dir", folder, "--server", backups.url(target), *right)
    assert backups.picture(backups.login(target)) == before


def test_no_backup_ends_before_what_the_state_holds(env):
    env.only_gannet()
    [node] = backups.start(env, "origin")
    backups.add_orders(backups.login(node))
    node.stop()
    back_up = ("backup", "--dir", os.path.join(env.folder, "backups"))
    assert "must be above" in backups.tool(env, *back_up, "--store", node.store, "--before", "2", status=1)
    assert "cannot read" in backups.tool(env, *back_up, "--store", env.folder, status=1)
    inner = os.path.join(node.store, "jetstream")
    assert "give the folder that holds `jetstream`" in backups.tool(env, *back_up, "--store", inner, status=1)
    assert "--store" in backups.tool(env, *back_up, "--before", "2", "--server", backups.url(node), status=1)


def test_a_log_file_that_cannot_be_read_fails_the_backup(env):
    env.only_gannet()
    [node] = backups.start(env, "origin")
    backups.add_orders(backups.login(node))
    node.stop()
    backups.login(node.start()).js_pub("orders.1", b"only in the log")
    node.kill()
    for path in Path(node.store, "jetstream/log").glob("*.log"):
        path.unlink()
        path.symlink_to("missing")
    back_up = ("backup", "--dir", os.path.join(env.folder, "backups"), "--store", node.store)
    before = re.search(r"give --before (\d+)", backups.tool(env, *back_up, status=75))[1]
    backups.tool(env, *back_up, "--before", before)
