"""A message that streams republish into each other stops after six hops, and a chain of streams is not cut."""

import itertools

import pytest

import leaves
from js_helpers import make, messages, started
from servers import WAIT_S, eventually

HOPS = 6


def assert_loop_ends(node, client, name, copies=1 + HOPS // 2):
    node.wait_log(f"stream {name} of account")
    assert "(REPUBLISH-LOOP)" in node.log()
    assert messages(client, name) == copies


@pytest.mark.parametrize("headers_only", [False, True])
def test_two_streams_that_republish_into_each_other(env, headers_only):
    env.only_gannet()
    node, c = started(env)
    for name, source, to in ("Aab", "Bba"):
        make(c, name, [source], republish={"src": source, "dest": to, "headers_only": headers_only})
    c.js_pub("a", "x")
    assert_loop_ends(node, c, "A")
    assert messages(c, "B") == HOPS // 2


@pytest.mark.parametrize("copy", [{"mirror": {"name": "A"}}, {"sources": [{"name": "A"}]}], ids=["mirror", "source"])
def test_a_copy_that_republishes_into_its_origin(env, copy):
    env.only_gannet()
    node, c = started(env)
    make(c, "A", ["a"])
    make(c, "B", [], republish={"src": "a", "dest": "a"}, **copy)
    c.js_pub("a")
    assert_loop_ends(node, c, "B", 1 + HOPS)


def test_a_loop_with_two_ways_back(env):
    env.only_gannet()
    node, c = started(env)
    make(c, "A", ["a"])
    for name in "BC":
        make(c, name, [], mirror={"name": "A"}, republish={"src": "a", "dest": "a"})
    c.js_pub("a")
    # Each hop doubles the message. Two of the last ones have passed only one mirror, so the other takes them on.
    copies = 2 ** (HOPS + 1) - 1 + 2
    eventually(lambda: messages(c, "B") == messages(c, "C") == copies, WAIT_S, "all copies")
    node.wait_log("(REPUBLISH-LOOP)")
    assert messages(c, "A") == copies


def test_a_loop_across_a_leaf_link(env):
    stores = (f"jetstream {{ store_dir: STORE, domain: {domain} }}" for domain in ("hub", "edge"))
    hub, edge = leaves.pair(env, "gannet-gannet", *stores)
    above, below = hub.client(), edge.client()
    make(above, "A", ["a"], republish={"src": "a", "dest": "b"})
    make(below, "B", ["b"], republish={"src": "b", "dest": "a"})
    leaves.reach(above, below)
    leaves.reach(below, above)
    above.js_pub("a")
    assert_loop_ends(hub, above, "A")


def test_a_loop_through_imports(env):
    accounts = "".join(
        f"""{own} {{ jetstream: enabled, users: [{{user: {own}, password: p}}], exports: [{{stream: out}}]
                    imports: [{{stream: {{account: {other}, subject: out}}, to: in}}] }}\n"""
        for own, other in ("AB", "BA")
    )
    node = leaves.start(env, "n1", f"jetstream {{ store_dir: STORE }}\naccounts {{ {accounts} }}")
    clients = {name: node.login(name) for name in "AB"}
    for name, client in clients.items():
        make(client, name, ["in"], republish={"src": "in", "dest": "out"})
    clients["A"].js_pub("in")
    assert_loop_ends(node, clients["A"], "A")


def test_a_long_chain_carries_a_message_to_its_end(env):
    _, c = started(env)
    names = [f"S{i}" for i in range(20)]
    for name, following in itertools.pairwise(names):
        make(c, name, [name], republish={"src": name, "dest": following})
    make(c, names[-1], names[-1:])
    c.js_pub(names[0])
    eventually(lambda: messages(c, names[-1]) == 1, WAIT_S, "the message in the last stream")
