"""What operators see of leaf links: traces, /connz, /accstatz and /varz."""

import pytest

import leaves
import servers
from leaves import PAIRS, WAIT_S, RawLeaf, dials, listens, reach, start, wait_links

CLIENT, NODE, LINK = 0, 1, 4


def follow(client, subject, reports, only=False):
    """Returns the events of each server's report, by the hop under which it got the message."""
    told = client.sub(client.new_inbox())
    client.pub(subject, b"x", headers={"Nats-Trace-Dest": told.subject, "Nats-Trace-Only": str(only)})
    return {
        report["request"]["header"].get("Nats-Trace-Hop", [""])[0]: [
            (event["type"], event.get("kind"), event.get("hop", event.get("error"))) for event in report["events"]
        ]
        for report in (msg.json() for msg in told.take(reports, WAIT_S))
    }


@pytest.mark.parametrize("programs", PAIRS)
def test_a_trace_crosses_a_link_both_ways(env, programs):
    hub, edge = leaves.pair(env, programs)
    for sender, receiver in ((hub.client(), edge.client()), (edge.client(), hub.client())):
        sub = receiver.sub(receiver.new_inbox())
        reach(sender, receiver)
        for only in (True, False):
            assert follow(sender, sub.subject, 2, only) == {
                "": [("in", CLIENT, None), ("eg", LINK, "1")],
                "1": [("in", LINK, None), ("eg", CLIENT, None)],
            }
        reach(sender, receiver)
        assert len(sub.msgs) == 1


def test_a_trace_numbers_the_hops_through_a_cluster_between_two_links(env):
    ports = servers.free_port(), servers.free_port()
    leaves.cluster(env, "hub", [listens(port, "no_advertise: true") for port in ports])
    sender, receiver = (start(env, f"edge{port}", dials(port)).client() for port in ports)
    sub = receiver.sub("news")
    reach(sender, receiver)
    assert follow(sender, "news", 4, only=True) == {
        "": [("in", CLIENT, None), ("eg", LINK, "1")],
        "1": [("in", LINK, None), ("eg", NODE, "1.1")],
        "1.1": [("in", NODE, None), ("eg", LINK, "1.1.1")],
        "1.1.1": [("in", LINK, None), ("eg", CLIENT, None)],
    }
    reach(sender, receiver)
    assert not sub.msgs


def test_a_server_that_cannot_trace_gets_no_message_that_is_only_traced(env):
    port = servers.free_port()
    client, old = start(env, "hub", listens(port)).client(), RawLeaf(port)
    old.send("LS+ news\r\n")
    assert old.flush()
    error = "Not delivered because remote does not support message tracing"
    assert follow(client, "news", 1, only=True) == {"": [("in", CLIENT, None), ("eg", LINK, error)]}
    assert old.flush() and not [line for line in old.lines if line.startswith("HMSG")]


@pytest.mark.parametrize("program", ["gannet", "nats"])
def test_an_importer_cannot_have_a_trace_published_in_the_exporting_account(env, program):
    port = servers.free_port()
    accounts = """accounts {
      OWNER { users: [{user: owner, password: p}], exports: [{service: ask}] }
      GUEST { users: [{user: guest, password: p}], imports: [{service: {account: OWNER, subject: ask}}] } }"""
    hub = start(env, "hub", listens(port) + accounts)
    service = start(env, "edge", dials(port, login="owner:p"), program).client()
    asked, private = service.sub("ask"), service.sub("private")
    reach(hub.login("owner"), service)
    hub.login("guest").pub("ask", headers={"Nats-Trace-Dest": "private", "Nats-Trace-Hop": "1"})
    asked.next(WAIT_S)
    reach(hub.login("owner"), service)
    assert not private.msgs


def test_a_link_cannot_name_a_trace_subject_that_it_may_not_carry(env):
    port = servers.free_port()
    client, link = start(env, "hub", listens(port)).client(), RawLeaf(port)
    sub = client.sub("$KV.>")
    client.flush()
    header = "NATS/1.0\r\nNats-Trace-Dest: $KV.B.key\r\nNats-Trace-Hop: 1\r\n\r\n"
    link.send(f"HMSG news {len(header)} {len(header)}\r\n{header}\r\n")
    assert link.flush()
    client.flush()
    assert not sub.msgs


@pytest.mark.parametrize("program", ["gannet", "nats"])
def test_connz_accstatz_and_varz_show_a_link(env, program):
    port = servers.free_port()
    hub = start(env, "hub", listens(port) + "accounts { SHOP { users: [{user: shop, password: p}] } }", program)
    link = RawLeaf(port, **{"user": "shop", "pass": "p"})
    assert link.flush()  # A nats-server counts for no account what it reads together with CONNECT.
    link.send("LS+ news\r\nLMSG order 3\r\nabc\r\n")
    assert link.flush() and link.flush()  # A nats-server counts its input after it has answered the first PING.
    (row,) = hub.json("/connz?auth=1&subs=1&acc=SHOP&filter_subject=news")["connections"]
    shown = [row.get(key) for key in ("kind", "type", "name", "account", "in_msgs", "subscriptions_list")]
    assert shown == ["Leafnode", None, "raw", "SHOP", 1, ["news"]]
    assert program == "nats" or hub.json("/connz?acc=SHOP&filter_subject=other")["num_connections"] == 0

    def shop():
        return next(account for account in hub.json("/accstatz")["account_statz"] if account["acc"] == "SHOP")

    assert (shop()["conns"], shop()["leafnodes"], shop()["received"]["leafs"]) == (0, 1, {"msgs": 1, "bytes": 3})
    client = hub.login("shop")
    client.pub("news", b"12345")
    client.flush()
    client.flush()
    assert shop()["sent"]["leafs"] == {"msgs": 1, "bytes": 5}
    varz = hub.json("/varz")
    assert (varz["connections"], varz["leafnodes"], varz["leaf"]["port"]) == (1, 1, port)
    assert (varz["in_client_msgs"], varz["in_client_bytes"], varz["out_client_msgs"]) == (1, 5, 0)


@pytest.mark.parametrize("program", ["gannet", "nats"])
def test_varz_lists_the_remotes_without_their_logins(env, program):
    port = servers.free_port()
    start(env, "hub", listens(port, "authorization { user: edge, password: secret }"))
    edge = start(env, "edge", dials(port, 'deny_exports: ["private.>"]', "edge:secret"), program)
    wait_links(edge)
    (remote,) = edge.json("/varz")["leaf"]["remotes"]
    shown = [remote[key] for key in ("local_account", "urls", "deny")]
    assert shown == ["$G", [f"127.0.0.1:{port}"], {"exports": ["private.>"]}]
    assert [row["kind"] for row in edge.json("/connz")["connections"]] == ["Leafnode"]
