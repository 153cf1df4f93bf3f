"""The backups and archives that the releases have made still restore."""

import pytest

import backups
from backups import login, picture, tool, url
from following import Follower


def released(env, version):
    env.only_gannet()
    node = env.server("-c", env.file("old.conf", backups.ACCOUNTS), name="old", binary=env.released(version))
    return node, login(node)


def contents(client):
    orders = picture(client)["ORDERS"]
    positions = {name: (c["delivered"]["stream_seq"], c["num_ack_pending"]) for name, c in orders["consumers"].items()}
    return orders["messages"], positions


@pytest.mark.parametrize("version", ["0.2.0", "0.3.0", "0.4.0"])
def test_a_backup_of_a_release_restores(env, version):
    old, client = released(env, version)
    backups.add_orders(client)
    where = ("--dir", f"{env.folder}/backup")
    assert old.run("backup", *where, "--server", url(old)).returncode == 0
    [new] = backups.start(env, "new")
    tool(env, "backup", "verify", *where)
    for words in ((), ("--until", "latest", "--replace")):
        tool(env, "restore", *where, "--server", url(new), *words)
        assert contents(login(new)) == contents(client)


def test_an_archive_of_version_0_4_is_replayed_continued_and_undone(env):
    node, client = released(env, "0.4.0")
    with Follower(env) as follower:
        follower.start([node], binary=node.binary)
        follower.moment()
        backups.add_orders(client)
        before = contents(client)
        client.api("STREAM.PURGE.ORDERS")
        number = follower.last()
        follower.restore(node, "--until", number, "--replace")  # The old node replaces without staging.
        assert contents(client) == before
        client.api("STREAM.PURGE.ORDERS")
        client = backups.restart(node, env.binary)
        number = follower.last()  # The old tool follows the new node.
        follower.stop()
        follower.start([node])
        node.wait_log(f"Feature level {env.level()}")
        follower.restore(node, "--undo", number)
        assert [m["data"] for m in contents(client)[0]] == [m["data"] for m in before[0]]
        follower.moment()
        assert follower.listing().count("Any time") == 1
        tool(env, "backup", "verify", "--dir", str(follower.folder))
