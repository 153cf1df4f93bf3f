"""leases_test - read leases: reads without a round trip that still see every acknowledged write."""

import pathlib
import signal

import pytest

import natsraw
import runner
from js_helpers import stream
from servers import Cluster, Node, eventually

LEASED, CONFIRMED = "nats_gannet_raft_reads_leased_total", "nats_gannet_raft_reads_confirmed_total"
SETTING = "jetstream { read_leases: true }"
GETS = 20


def start(env: runner.Env, config: str, binary: str | None = None) -> Cluster:
    env.only_gannet()
    nodes = env.cluster(3, "-c", env.file("leases.conf", config), start=False, binary=binary)
    for node in nodes:
        node.monitored()
    with nodes.start().wait_jetstream()[0].client() as client:
        stream(client, "S", allow_direct=True, num_replicas=3)
        client.js_pub("S.key", "0", timeout=30)
    return nodes


def get(client: natsraw.Client) -> bytes:
    return client.request("$JS.API.DIRECT.GET.S.S.key", timeout=30).data


def count_gets(node: Node) -> tuple[float, float]:
    """Gets a key GETS times. Returns how many reads used a lease, and how many a round trip."""
    with node.client() as client:
        leased, confirmed = node.metric(LEASED), node.metric(CONFIRMED)
        for _ in range(GETS):
            get(client)
        return node.metric(LEASED) - leased, node.metric(CONFIRMED) - confirmed


def wait_for_leases(nodes: Cluster) -> None:
    def without_round_trips(node: Node) -> bool:
        leased, confirmed = count_gets(node)
        return leased >= GETS and confirmed == 0

    for node in nodes:
        eventually(lambda n=node: without_round_trips(n), 60, f"gets without round trips on {node.name}")


def assert_no_leases(nodes: Cluster) -> None:
    for node in nodes:
        assert count_gets(node)[1] >= GETS
        assert node.metric(LEASED) == 0
        assert not pathlib.Path(node.store, "jetstream/log/leases").exists()


def test_read_leases_save_the_round_trip_on_every_node(env):
    nodes = start(env, SETTING)
    wait_for_leases(nodes)
    clients = [node.client() for node in nodes]
    for value in range(60):
        clients[value % 3].js_pub("S.key", str(value), timeout=30)
        assert [get(client) for client in clients] == [b"%d" % value] * 3


def test_a_voter_without_the_setting_is_a_condition(env):
    nodes = start(env, SETTING)
    config = nodes[2].args.index("-c") + 1
    with_leases, nodes[2].args[config] = nodes[2].args[config], env.file("without.conf", "")
    nodes[2].restart()
    nodes[0].wait_for(lambda found: "mixed_leases" in found, "the missing setting")
    details = {finding["condition"]: finding["details"] for finding in nodes[0].json("/statusz")["findings"]}
    assert details["mixed_leases"] == [f"{nodes[2].name} lacks read_leases."]
    nodes[2].args[config] = with_leases
    nodes[2].restart()
    wait_for_leases(nodes)
    nodes[0].wait_for(lambda found: "mixed_leases" not in found, "the same setting everywhere")


def test_by_default_every_read_makes_a_round_trip(env):
    assert_no_leases(start(env, ""))


def test_a_frozen_lease_holder_neither_stops_writes_nor_returns_an_old_value(env):
    nodes = start(env, SETTING)
    wait_for_leases(nodes)
    frozen = nodes.others(nodes.leader())[0]
    reader = frozen.client()
    inbox = reader.sub(reader.new_inbox())
    reader.flush()
    frozen.send_signal(signal.SIGSTOP)
    eventually(lambda: nodes.others(frozen)[0].client().js_pub("S.key", "new"), 60, "a write without the holder")
    reader.pub("$JS.API.DIRECT.GET.S.S.key", reply=inbox.subject)  # The node finds it when it wakes up.
    frozen.send_signal(signal.SIGCONT)
    try:
        value = inbox.next(30).data
    except natsraw.Closed:  # A node that finds itself cut off disconnects its clients.
        value = eventually(lambda: get(frozen.client()), 60)
    assert value == b"new"


@pytest.mark.releases_below(5)
def test_leases_begin_when_an_upgrade_has_raised_the_level(env, release):
    nodes = start(env, "", release.binary)
    with_leases = env.file("upgraded.conf", SETTING)
    for node in nodes:
        if node is nodes[2]:
            assert_no_leases(nodes[:2])
        node.args[node.args.index("-c") + 1] = with_leases
        node.restart(env.binary)
    wait_for_leases(nodes)
