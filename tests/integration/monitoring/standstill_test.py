"""Doctor and the probes name work that stands still, repeats or is given up."""

import json

import leaves
import monitoring
from monitoring import doctor, new_node
from servers import eventually, free_port


def details(env, node, condition):
    findings = json.loads(doctor(env.binary, "--json", node.url).stdout)["findings"]
    return [detail for finding in findings if finding["condition"] == condition for detail in finding["details"]]


def test_copies_that_stand_still_are_named_on_every_node(env):
    env.only_gannet()
    nodes = monitoring.start(monitoring.cluster(env))
    client = nodes[0].client()
    monitoring.stream(client, "ORDERS")
    for name, config in (
        ("HEALTHY", {"mirror": {"name": "ORDERS"}}),
        ("FAR", {"mirror": {"name": "ORDERS", "external": {"api": "$JS.misspelt.API"}}}),
        ("LATE", {"sources": [{"name": "ORDERS"}, {"name": "MISSING"}]}),
        ("FULL", {"sources": [{"name": "ORDERS"}], "max_msgs": 1, "discard": "new"}),
    ):
        assert "error" not in client.api(f"STREAM.CREATE.{name}", {"name": name, **config})

    def stalled(node):
        client.js_pub("ORDERS", b"a busy origin hides no standstill")
        return {detail.split()[0]: detail for detail in details(env, node, "copy_stalled")}

    for node in nodes:
        eventually(lambda node=node: len(stalled(node)) == 3, 40, every=0.5)
    found = stalled(nodes[0])
    assert set(found) == {"FAR", "LATE", "FULL"}
    assert "of MISSING" in found["LATE"] and "stream not found" in found["LATE"]
    assert "no leaf link leads to it" in found["FAR"]
    monitoring.stream(client, "MISSING")
    client.api("STREAM.DELETE.FAR")
    client.api("STREAM.UPDATE.FULL", {"name": "FULL", "sources": [{"name": "ORDERS"}]})
    eventually(lambda: not stalled(nodes[0]), 20, every=0.2)


def test_a_message_that_comes_again_and_again_names_its_consumer(env):
    env.only_gannet()
    node = new_node(env).start()
    client = node.client()
    monitoring.stream(client, "events")
    monitoring.consumer(client, "events", "indexer")
    monitoring.request_all(client, [("events", b"slow"), ("events", b"poison")])
    assert len(client.fetch("events", "indexer", 1)) == 1
    for _ in range(10):
        assert not details(env, node, "consumer_repeats")
        client.request(client.fetch("events", "indexer", 1)[0].reply, b"-NAK")
    [detail] = details(env, node, "consumer_repeats")
    assert "indexer of stream events" in detail and "message 2 was delivered 10 times" in detail
    client.request(client.fetch("events", "indexer", 1)[0].reply, b"+ACK")
    assert not details(env, node, "consumer_repeats")


def test_given_up_messages_are_reported_for_a_while(env):
    env.only_gannet()
    node = new_node(env).start()
    client = node.client()
    monitoring.stream(client, "events")
    monitoring.consumer(client, "events", "indexer", max_deliver=1, ack_wait=10**8)
    client.js_pub("events", b"poison")
    assert len(client.fetch("events", "indexer", 1)) == 1
    [detail] = eventually(lambda: details(env, node, "consumer_gave_up"), 20, every=0.2)
    assert "indexer of stream events" in detail and "from sequence 1 on" in detail
    node.faults.set("clock_s", 16 * 60)
    eventually(lambda: not details(env, node, "consumer_gave_up"), 20, every=0.2)


def test_a_probe_can_ask_for_the_leaf_remotes(env):
    port = free_port()
    leaf = leaves.start(env, "leaf", leaves.dials(port))
    probes = [f"/healthz?leaf-remotes-connected=true{more}" for more in ("", "&js-enabled-only=true")]
    assert [leaf.get(probe).status for probe in ["/healthz", *probes]] == [200, 503, 503]
    assert leaf.get("/healthz?leaf-remotes-connected=maybe").status == 400
    leaves.start(env, "hub", leaves.listens(port))
    eventually(lambda: [leaf.get(probe).status for probe in probes] == [200, 200], 20)


def test_only_the_leader_lists_streams_for_stream_leader_only(env):
    env.only_gannet()
    nodes = monitoring.start(monitoring.cluster(env))
    monitoring.stream(nodes[0].client(), "S")

    def listed(node):
        accounts = node.json("/jsz?streams=true&stream-leader-only=true")["account_details"]
        return sum(len(account.get("stream_detail") or ()) for account in accounts)

    eventually(lambda: sorted(map(listed, nodes)) == [0, 0, 1])
