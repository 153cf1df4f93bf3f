"""Policies take effect when a majority of the voters has them, whichever node leads."""

import pytest

import servers
from js_helpers import make, messages, publish
from servers import eventually

TIGHT = "policies: [{ stream: S, set { max_msgs: 5 } }]"
LOOSE = "policies: [{ stream: S, set { max_msgs: 50 } }]"


def config(nodes, node, policies):
    routes = ", ".join(f'"{each.route}"' for each in nodes)
    cluster = f"cluster {{ name: c, listen: 127.0.0.1:{node.route_port}, routes: [{routes}] }}"
    return f"jetstream {{ store_dir: STORE }}\n{cluster}\n{policies}"


def start(env, policies, binary=None):
    env.only_gannet()
    nodes = servers.Cluster(env.server(name=f"n{i}", start=False, binary=binary) for i in (1, 2, 3))
    for node in nodes:
        node.configure(config(nodes, node, policies))
    make(nodes.start().wait_jetstream()[0].client(), num_replicas=3)
    return nodes


def wait_limit(node, limit, differing=()):
    def settled():
        answer = node.json("/policyz")
        limits = [asset["policy"]["max_msgs"]["value"] for asset in answer["assets"]]
        return limits == ([limit] if limit else []) and answer["policies"]["differing_nodes"] == list(differing)

    eventually(settled, 30, f"the limit {limit} on {node.name}")


def make_leader(nodes, node):
    def leads():
        if nodes.leader() is not node:
            node.api("STREAM.LEADER.STEPDOWN.S", {"placement": {"preferred": node.name}})
        return nodes.leader() is node

    eventually(leads, 60, f"{node.name} as the leader", every=0.2)


def test_a_leader_with_an_old_config_deletes_nothing(env):
    nodes = start(env, TIGHT)
    old = nodes[2]
    wait_limit(old, 5)
    nodes[0].reload(config(nodes, nodes[0], LOOSE))
    wait_limit(old, 5, ["n1"])
    nodes[1].reload(config(nodes, nodes[1], LOOSE))
    wait_limit(old, 50, ["n3"])
    publish(old.client(), "s.a", 30)
    old.wait_for(lambda found: "policies_differ" in found, "the condition")
    old.stop()
    old.wipe()
    old.start().wait_jetstream()
    make_leader(nodes, old)
    old.reload()
    publish(old.client(), "s.a", 30)
    assert [messages(node.client()) for node in nodes] == [50] * 3
    nodes[1].reload(config(nodes, nodes[1], TIGHT))
    for node in nodes:
        wait_limit(node, 5, ["n1"])
        eventually(lambda node=node: messages(node.client()) == 5, what="the removals")


@pytest.mark.releases_below(6)
def test_policies_wait_until_all_nodes_are_upgraded(env, release):
    nodes = start(env, "", release.binary)
    publish(nodes[0].client(), "s.a", 20)
    for node in nodes:
        assert nodes[0].messages() == 20
        node.stop()
        node.binary = env.binary
        node.configure(config(nodes, node, TIGHT)).start().wait_jetstream()
    for node in nodes:
        wait_limit(node, 5)
        eventually(lambda node=node: node.messages() == 5, what="the removals")


def test_the_policies_of_added_voters_count(env):
    env.only_gannet()
    nodes = servers.Cluster(env.server(name=f"n{i}", start=False) for i in (1, 2, 3))
    first = nodes[0]
    first.configure("jetstream { store_dir: STORE }").start().wait_jetstream()
    make(first.client())
    publish(first.client(), "s.a", 20)
    first.stop()
    for node in nodes:
        node.configure(config(nodes, node, "" if node is first else TIGHT))
    nodes.start().wait_jetstream()
    wait_limit(first, 5, ["n1"])
    eventually(lambda: first.messages() == 5, what="the removals")
