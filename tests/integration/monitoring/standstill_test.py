"""Doctor and the probes name work that stands still, repeats or is given up."""

import json
import pathlib
import signal

import pytest

import leaves
import monitoring
from monitoring import doctor, new_node
from ocis_service import ocis_node
from servers import Cluster, eventually, free_port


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
    assert "messages wait" in found["FULL"] and "messages wait" not in found["LATE"]
    monitoring.stream(client, "MISSING")
    client.api("STREAM.DELETE.FAR")
    client.api("STREAM.UPDATE.FULL", {"name": "FULL", "sources": [{"name": "ORDERS"}]})
    eventually(lambda: not stalled(nodes[0]), 20, every=0.2)


def test_copies_that_skip_large_messages_are_named_for_a_while(env):
    node = new_node(env).start()
    client = node.client()
    monitoring.stream(client, "ORDERS")
    for name, config in (
        ("HEALTHY", {"mirror": {"name": "ORDERS"}}),
        ("SIZE", {"mirror": {"name": "ORDERS"}, "max_msg_size": 500}),
        ("BYTES", {"sources": [{"name": "ORDERS"}], "max_bytes": 500, "discard": "new"}),
    ):
        assert "error" not in client.api(f"STREAM.CREATE.{name}", {"name": name, **config})
    for size in (1000, 1000, 1):
        client.js_pub("ORDERS", b"x" * size)
    text = "{} (account APP) skipped 2 messages of ORDERS, the last at sequence 2."
    eventually(lambda: set(details(env, node, "copy_skipped")) == set(map(text.format, ("SIZE", "BYTES"))), 20)
    node.faults.set("clock_s", 16 * 60)
    eventually(lambda: not details(env, node, "copy_skipped"), 20, every=0.2)


def test_settings_that_hold_messages_back_neither_hide_a_standstill_nor_feign_one(env):
    nodes = monitoring.start(monitoring.cluster(env))
    client = nodes[0].client()
    monitoring.stream(client, "events")
    monitoring.request_all(client, [("events", b"x" * 100_000)] * 100)
    client.sub("to.*")
    monitoring.consumer(client, "events", "spare", priority_policy="overflow", priority_groups=["g"])
    pull = {"batch": 1, "group": "g", "min_pending": 1000}
    client.pub("$JS.API.CONSUMER.MSG.NEXT.events.spare", json.dumps(pull).encode(), reply="to.spare")
    monitoring.consumer(client, "events", "replay", replay_policy="original")
    push = {"ack_policy": "none", "idle_heartbeat": 60 * 10**9, "flow_control": True}
    for name, bits in (("slow", 100), ("deaf", 10**9)):
        client.sub(f"push.{name}")
        monitoring.consumer(client, "events", name, deliver_subject=f"push.{name}", rate_limit_bps=bits, **push)

    for node in nodes:
        node.wait_for(lambda found: {"consumer_stalled", "consumer_unattended"} <= found, "both conditions")
        found = details(env, node, "consumer_stalled") + details(env, node, "consumer_unattended")
        assert [detail.split()[0] for detail in found] == ["deaf", "replay"]


def test_consumers_that_stand_still_below_their_limit_are_named(env):
    node = new_node(env).start()
    client = node.client()
    monitoring.stream(client, "events")
    monitoring.request_all(client, [("events", b"x" * 100_000)] * 100)
    client.sub("to.deaf")
    client.sub("to.healthy")
    push = {"ack_policy": "none", "idle_heartbeat": 60 * 10**9}
    monitoring.consumer(client, "events", "deaf", deliver_subject="to.deaf", flow_control=True, **push)
    monitoring.consumer(client, "events", "healthy", deliver_subject="to.healthy", headers_only=True, **push)
    for name, ack_wait_s in (("abandoned", 1), ("working", 3600)):
        monitoring.consumer(client, "events", name, deliver_policy="last", ack_wait=ack_wait_s * 10**9)
        assert len(client.fetch("events", name, 1)) == 1

    node.wait_for(lambda found: {"consumer_stalled", "consumer_unattended"} <= found, "both conditions")
    [stalled], [unattended] = details(env, node, "consumer_stalled"), details(env, node, "consumer_unattended")
    assert stalled.startswith("deaf of stream events") and "No progress for" in stalled
    assert unattended.startswith("abandoned of stream events") and "1 unacknowledged, 0 waiting" in unattended
    client.api("CONSUMER.DELETE.events.deaf")
    client.request(client.fetch("events", "abandoned", 1)[0].reply, b"+ACK")
    assert not {"consumer_stalled", "consumer_unattended"} & node.conditions()


def test_the_link_rewrite_and_backup_of_one_node_are_named_on_the_others(env):
    """One test has all three, because the last two take 20 s to count as a standstill."""
    port = free_port()
    hub = leaves.start(env, "hub", leaves.listens(port))
    remote = f'leafnodes {{ ping_interval: 1s, ping_max: 1000, remotes: [{{url: "nats://127.0.0.1:{port}"}}] }}\n'
    configs = {"n1": "", "n2": remote, "n3": ""}
    nodes = Cluster(new_node(env, name, config) for name, config in configs.items()).join("ocis", "127.0.0.1")
    backed_up, linked, rekeyed = nodes.start().wait_jetstream()
    monitoring.stream(backed_up.client(), "S")
    rekeyed.stop()
    quarantined = pathlib.Path(rekeyed.store, "jetstream", "damaged-1")
    quarantined.mkdir()
    env.file("n3.conf", monitoring.ACCOUNTS + f'jetstream {{ key: "{"k" * 32}" }}')
    rekeyed.start().wait_jetstream()
    tool = monitoring.admin(backed_up)
    assert tool.request("$SYS.REQ.BACKUP.OPEN", b"", timeout=30).data.startswith(b"+")
    leaves.wait_links(linked)
    hub.send_signal(signal.SIGSTOP)

    def named(node, condition, *words):
        return any(all(word in detail for word in words) for detail in details(env, node, condition))

    try:
        eventually(lambda: named(backed_up, "leaf_down", "n2 receives nothing", 'Link to "hub"'), 60, every=1)
    finally:
        hub.send_signal(signal.SIGCONT)
    eventually(lambda: named(linked, "backup_stalled", "n1 ", "the tool asks for nothing"), 60, every=1)
    eventually(lambda: named(linked, "rewrite_stalled", "n3 ", "damaged-* directory"), 60, every=1)
    tool.close()
    quarantined.rmdir()
    linked.wait_for(lambda found: not {"leaf_down", "backup_stalled", "rewrite_stalled"} & found, "the progress")


def test_a_remote_and_a_front_report_their_last_error(env):
    port = free_port()
    remote = f'leafnodes {{ remotes: [{{url: "nats://app:wrong-password@127.0.0.1:{port}"}}] }}\n'
    nodes = {
        "leaf_down": new_node(env, "leaf", remote).start(),
        "front_waits": leaves.start(env, "front", remote),
    }

    def all_report(error):
        found = [detail for condition, node in nodes.items() for detail in details(env, node, condition)]
        assert not any("wrong-password" in detail for detail in found)
        return sum(f"Last error: 127.0.0.1:{port}: " in detail and error in detail for detail in found) == 2

    eventually(lambda: all_report("connection refused"), 20, every=0.2)
    leaves.start(env, "hub", leaves.listens(port, "authorization { user: app, password: right }"))
    eventually(lambda: all_report("Authorization Violation"), 20, every=0.2)
    assert ["This is a front" in doctor(env.binary, node.url).stdout for node in nodes.values()] == [False, True]


@pytest.mark.parametrize("older", [1, 100])
def test_a_message_that_comes_again_and_again_names_its_consumer(env, older):
    env.only_gannet()
    node = new_node(env).start()
    client = node.client()
    monitoring.stream(client, "events")
    monitoring.consumer(client, "events", "indexer")
    monitoring.request_all(client, [("events", b"slow")] * older + [("events", b"poison")])
    assert len(client.fetch("events", "indexer", older)) == older
    for _ in range(10):
        assert not details(env, node, "consumer_repeats")
        client.request(client.fetch("events", "indexer", 1)[0].reply, b"-NAK")
    [detail] = details(env, node, "consumer_repeats")
    assert "indexer of stream events" in detail and f"message {older + 1} was delivered 10 times" in detail
    client.request(client.fetch("events", "indexer", 1)[0].reply, b"+ACK")
    assert not details(env, node, "consumer_repeats")


@pytest.mark.parametrize("removal", ["PURGE", "MSG.DELETE"])
def test_given_up_messages_are_reported_for_a_while(env, removal):
    env.only_gannet()
    node = new_node(env).start()
    client = node.client()
    monitoring.stream(client, "events")
    monitoring.consumer(client, "events", "indexer", max_deliver=1, ack_wait=10**8)
    client.js_pub("events", b"poison")
    assert len(client.fetch("events", "indexer", 1)) == 1
    [detail] = eventually(lambda: details(env, node, "consumer_gave_up"), 20, every=0.2)
    assert "indexer of stream events" in detail and "from sequence 1 on" in detail
    client.api(f"STREAM.{removal}.events", {} if removal == "PURGE" else {"seq": 1, "no_erase": True})
    assert "no longer has those messages" in details(env, node, "consumer_gave_up")[0]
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


def test_the_probes_of_the_debug_port_obey_their_parameters(env):
    env.only_gannet()
    node = ocis_node(env).start().wait_jetstream()
    monitoring.stream(node.client(), "S")
    queries = ("account=$G&stream=S", "account=$G&stream=T", "account=$G&stream=S&consumer=C", "stream=S")
    for path in ("/healthz", "/readyz"):
        eventually(lambda path=path: node.get(path).status == 200)
        assert [node.get(f"{path}?{query}").status for query in queries] == [200, 500, 500, 500]
    front = ocis_node(env, "front", GANNET_HUB=f"127.0.0.1:{free_port()}").start()
    values = ("false", "true", "maybe")
    assert [front.get(f"/healthz?leaf-remotes-connected={value}").status for value in values] == [200, 500, 400]


def test_a_front_refuses_a_probe_for_a_stream(env):
    env.only_gannet()
    front = leaves.start(env, "front", leaves.dials(free_port()))
    answer = front.get("/healthz?account=$G&stream=S")
    assert answer.status == 400 and "ask a node of its hub" in answer.json()["error"]
    assert front.get("/healthz?account=$G").status == 200


def test_only_the_leader_lists_streams_for_stream_leader_only(env):
    env.only_gannet()
    nodes = monitoring.start(monitoring.cluster(env))
    monitoring.stream(nodes[0].client(), "S")

    def listed(node):
        accounts = node.json("/jsz?streams=true&stream-leader-only=true")["account_details"]
        return sum(len(account.get("stream_detail") or ()) for account in accounts)

    eventually(lambda: sorted(map(listed, nodes)) == [0, 0, 1])
