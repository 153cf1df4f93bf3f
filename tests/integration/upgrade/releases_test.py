"""Stores, backups and running clusters of each release come over to this version with all their data."""

import pytest

import backups
import js_helpers as js
import releases
from replicated import ACCOUNTS, Publisher, check_kept, make, voters
from servers import eventually

WITH_BACKUP_TOOL = [release for release in releases.ALL if release.version != "0.1.0"]


def orders(client):
    """Returns the stream of `add_orders`, without its configs, to which a later version may add members."""
    stream = backups.picture(client)["ORDERS"]
    counts = ("num_ack_pending", "num_redelivered", "num_pending")
    consumers = {
        name: ([info[at]["stream_seq"] for at in ("delivered", "ack_floor")], [info[count] for count in counts])
        for name, info in stream["consumers"].items()
    }
    state = [stream["state"][key] for key in ("messages", "first_seq", "last_seq")]
    assert len(stream["messages"]) == 17 and len(consumers) == 2
    return state, stream["config"]["subjects"], stream["messages"], consumers


def check_orders(client, before):
    assert orders(client) == before
    assert client.js_pub("orders.1", "again", headers={"Nats-Msg-Id": "id-5"}).get("duplicate")
    assert client.js_pub("orders.1", "next")["seq"] == 21


def with_orders(env, release):
    """Returns a node of the release, and what `orders` says there."""
    node = env.server("-c", env.file("old.conf", backups.ACCOUNTS), name="old", binary=release.binary)
    client = backups.login(node)
    backups.add_orders(client)
    return node, orders(client)


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_a_store_opens_whole(env, release, end):
    node, before = with_orders(env, release)
    getattr(node, end)()
    node.binary = env.binary
    assert orders(backups.login(node.start())) == before
    node.kill()  # The next start reads what this version has written.
    check_orders(backups.login(node.start()), before)


def test_a_snapshot_of_a_stream_is_restored(env, release):
    old, before = with_orders(env, release)
    answer, chunks = backups.snapshot(backups.login(old), "ORDERS")
    client = backups.login(backups.start(env, "new")[0])
    subject = client.api("STREAM.RESTORE.ORDERS", {key: answer[key] for key in ("config", "state")})["deliver_subject"]
    for chunk in chunks:
        assert client.request(subject, chunk).data == b""
    assert "error" not in client.request(subject).json()
    assert orders(client) == before


@pytest.mark.parametrize("release", WITH_BACKUP_TOOL, indirect=True, ids=lambda release: release.version)
@pytest.mark.parametrize("tool_is_old", [True, False], ids=["old_tool", "new_tool"])
def test_a_backup_is_restored(env, release, tool_is_old):
    old, before = with_orders(env, release)
    [new] = backups.start(env, "new")
    folder = f"{env.folder}/backup"
    done = (old if tool_is_old else new).run("backup", "--server", backups.url(old), "--dir", folder)
    assert done.returncode == 0, done
    backups.tool(env, "backup", "verify", "--dir", folder)
    backups.tool(env, "restore", "--server", backups.url(new), "--dir", folder)
    check_orders(backups.login(new), before)


def test_a_running_cluster_is_upgraded_node_by_node_and_can_go_back_until_the_last(env, release):
    nodes = env.cluster(3, "-c", env.file("accounts.conf", ACCOUNTS), binary=release.binary).wait_jetstream()
    first, second, last = nodes
    make(first)
    backups.add_orders(first.client())
    before = backups.messages(first.client(), "ORDERS")
    publisher = Publisher(nodes).start()

    def replace(node, binary):
        node.stop()
        publisher.wait_acks(20, what=f"progress without {node.name}")
        node.binary = binary
        voters(node.start().wait_jetstream(), 3)

    replace(first, env.binary)
    replace(second, env.binary)
    step_down = {"placement": {"preferred": first.name}}  # The older node must follow a newer leader.
    if nodes.leader("S") is not first:
        assert first.login("sys", "sys").api("META.LEADER.STEPDOWN", step_down, 8)["success"]
    publisher.wait_acks(20)
    replace(first, release.binary)
    replace(first, env.binary)
    replace(last, env.binary)
    for node in nodes:
        node.wait_log(f"Feature level {env.level()}")
    publisher.wait_acks(20)
    check_kept(publisher.finish(), nodes)
    for node in nodes:
        assert backups.messages(node.client(), "ORDERS") == before
        assert "STATE-DIFFERS" not in node.log()


def test_a_release_refuses_a_store_of_a_later_level_and_leaves_it_whole(env, release):
    if release.level == env.level():
        pytest.skip("the release has this version's feature level")
    node, before = with_orders(env, release)
    node.stop()
    node.binary = env.binary
    node.start().wait_log(f"Feature level {env.level()}")
    node.stop()
    node.binary = release.binary
    assert node.start(wait=False).process.wait(20) == 1
    assert f"is of feature level {env.level()}, this version speaks {release.level}" in node.log()
    node.binary = env.binary
    check_orders(backups.login(node.start()), before)


@pytest.mark.releases_below(5)
def test_outcomes_that_a_later_level_changes_stay_the_same_beside_a_release(env, release):
    nodes = env.cluster(3, binary=release.binary).wait_jetstream()
    client = nodes[0].client()
    js.stream(client, "S", num_replicas=3, allow_msg_ttl=True)
    mirror = js.stream(client, "M", subjects=[], mirror={"name": "S"})
    js.stream(client, "I", retention="interest")
    nodes[1].stop()
    nodes[1].binary = env.binary
    new, old = nodes[1].start().wait_jetstream().client(), nodes[0].wait_jetstream().client()
    new.js_pub("S.a", headers={"Nats-TTL": "1s"})
    js.publish(new, "S.b")
    js.consumer(new, "S", "c", filter_subject="S.b", deliver_policy="last_per_subject")
    js.publish(new, "S.b")
    js.publish(new, "I.a")
    new.api("CONSUMER.RESET.S.c")
    eventually(lambda: js.state(new, "M")["last_seq"] == 3)
    new.api("STREAM.UPDATE.M", {**mirror, "allow_msg_ttl": True})
    eventually(lambda: js.messages(new) == 2)
    for client in (new, old):
        assert js.info(client, "S", "c")["num_pending"] == 2
        assert js.state(client, "I")["last_ts"].startswith("0001")
    assert js.messages(new, "M") == js.messages(old, "M")
    assert "republish" not in js.stream(new, "R", republish={})
