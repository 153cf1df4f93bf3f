"""Messages and interest over leaf links, between Gannets and with a nats-server in either role."""

import collections
import os

import pytest

import leaves
import natsraw
import servers
from leaves import PAIRS, WAIT_S, RawLeaf, crossing, dials, listens, reach, start, wait_links


@pytest.mark.parametrize("programs", PAIRS)
def test_messages_requests_and_interest_cross_both_ways(env, programs):
    nodes = leaves.pair(env, programs)
    for near, far in (nodes, nodes[::-1]):
        sender, receiver = near.client(), far.client()
        sub = receiver.sub("from." + near.name)
        reach(sender, receiver)
        bodies = [b"", os.urandom(600_000), *(b"%d" % i for i in range(100))]
        for body in bodies:
            sender.pub(sub.subject, body, "answer.here", {"Key": "value"})
        got = sub.take(len(bodies), WAIT_S)
        assert [(m.data, m.reply, m.header("Key")) for m in got] == [(b, "answer.here", "value") for b in bodies]
        assert sub.subject in leaves.links(near)[0]["subscriptions_list"]
        receiver.unsub(sub)
        reach(sender, receiver)
        with pytest.raises(natsraw.NoResponders):
            sender.request(sub.subject, timeout=WAIT_S)


def test_leafz_varz_and_metrics_show_the_link_on_both_sides(env):
    hub, edge = leaves.pair(env, "gannet-gannet")
    up, down = hub.client(), edge.client()
    sub = down.sub("news")
    reach(up, down)
    before = leaves.links(hub)[0]["out_bytes"]
    up.pub("news", b"12345")
    sub.next(WAIT_S)
    (above,), (below,) = leaves.links(hub), leaves.links(edge)
    assert (above["name"], above["is_spoke"], above["account"]) == ("edge", False, "$G")
    assert (below["name"], below["is_spoke"], below["gannet"]["dialled"]) == ("hub", True, True)
    assert above["out_bytes"] - before == below["in_bytes"] == 5
    assert hub.metric("nats_gannet_leaf_sent_bytes_total") == edge.metric("nats_gannet_leaf_received_bytes_total") == 5
    assert hub.json("/leafz?acc=$SYS")["leafnodes"] == 0
    assert hub.json("/varz")["leafnodes"] == 1
    assert [c["name"] for c in hub.json("/connz")["connections"]] == ["edge", "test"]
    assert edge.metric("nats_gannet_leaf_remotes_down") == 0
    assert hub.stop() == 0
    wait_links(edge, 0)
    assert edge.metric("nats_gannet_leaf_remotes_down") == 1 and "(LEAF-LINK)" in edge.log()
    hub.start()
    assert crossing(hub.client(), sub, "news") == ["news"]
    assert edge.stop() == 0


@pytest.mark.parametrize("programs", PAIRS)
def test_clusters_on_both_sides_deliver_one_copy(env, programs):
    above, below = programs.split("-")
    ports = [servers.free_port() for _ in range(3)]

    def store(name, program):
        return f"jetstream {{ store_dir: STORE, domain: {name} }}" if program == "gannet" else ""

    hubs = leaves.cluster(env, "hub", [listens(p, "no_advertise: true") + store("hub", above) for p in ports], above)
    # Two leaves share a node of the hub, and one node of the hub has none.
    edges = leaves.cluster(env, "edge", [dials(ports[i // 2]) + store("edge", below) for i in range(3)], below)
    keepers = [nodes for nodes, program in ((hubs, above), (edges, below)) if program == "gannet"]
    for nodes in keepers:
        nodes.wait_jetstream()
        nodes[0].api("STREAM.CREATE.S", {"name": "S", "subjects": ["news"]})
        nodes.wait_jetstream()
    clients = [node.client() for node in (*hubs, *edges)]
    plain = [c.sub("news") for c in clients]
    everywhere = [c.sub("jobs", "all") for c in clients]
    single = [clients[2].sub("jobs", "hub"), clients[5].sub("jobs", "edge")]
    for sender in clients:
        for receiver in clients:
            reach(sender, receiver)
    sent = []
    for i, sender in enumerate(clients):
        for n in range(10):
            sent.append(b"%d-%d" % (i, n))
            sender.pub("news", sent[-1])
            sender.pub("jobs", sent[-1])
    for sender in clients:
        for receiver in clients:
            reach(sender, receiver)
    for subs in (*([sub] for sub in plain + single), everywhere):
        assert collections.Counter(m.data for sub in subs for m in sub.msgs) == collections.Counter(sent)
    for nodes in keepers:
        servers.eventually(lambda nodes=nodes: nodes[0].messages() >= len(sent), WAIT_S, "the stream")
        assert {node.messages() for node in nodes} == {len(sent)}


def test_a_node_without_a_link_sends_through_that_of_a_peer(env):
    port = servers.free_port()
    hub = start(env, "hub", listens(port))
    edges = leaves.cluster(env, "edge", [dials(port), dials(port), ""])
    wait_links(hub, 2)
    sub = hub.client().sub("up")
    assert crossing(edges[2].client(), sub, "up") == ["up"]
    edges[0].kill()
    assert crossing(edges[2].client(), sub, "up") == ["up"]


def test_queue_groups_are_announced_with_their_size_and_drawn_by_it(env):
    port = servers.free_port()
    hub = start(env, "hub", listens(port))
    small, large = RawLeaf(port, name="small"), RawLeaf(port, name="large")
    small.send("LS+ jobs workers 1\r\n")
    large.send("LS+ jobs workers 9\r\n")
    assert small.flush() and large.flush() and small.flush()
    assert "LS+ jobs workers 9" in small.lines
    client = hub.client()
    for _ in range(1000):
        client.pub("jobs")
    client.flush()
    assert small.flush() and large.flush()
    counts = [leaf.lines.count("LMSG jobs | workers 0") for leaf in (small, large)]
    assert sum(counts) == 1000 and 30 < counts[0] < 250, counts
    members = [client.sub("jobs", "workers") for _ in range(2)]
    client.pub("jobs")
    client.flush()
    assert sum(len(sub.msgs) for sub in members) == 1, "the hub's own members come first"
    large.close()
    servers.eventually(lambda: small.flush() and small.lines[-1] == "LS+ jobs workers 2", WAIT_S, "the new count")


@pytest.mark.parametrize("middle", ["gannet", "nats"])
def test_a_chain_passes_messages_and_a_loop_is_refused(env, middle):
    a, b, c = (servers.free_port() for _ in range(3))

    def both(own, other):
        return listens(own, f'remotes: [{{ url: "nats://127.0.0.1:{other}" }}]')

    first, second, third = start(env, "a", listens(a)), start(env, "b", both(b, a), middle), start(env, "c", both(c, b))
    assert crossing(third.client(), first.client().sub("up", "group"), "up") == ["up"]
    assert crossing(first.client(), third.client().sub("down"), "down") == ["down"]
    first.reload(both(a, c))
    servers.eventually(lambda: "Loop detected" in first.log() + second.log() + third.log(), WAIT_S, "the loop")


def test_hub_swaps_the_roles(env):
    """A spoke passes nothing from one hub to another, so only the swapped roles join the two listeners."""
    ports = [servers.free_port() for _ in range(2)]
    ends = [
        start(env, f"end{i}", listens(port), program)
        for i, (port, program) in enumerate(zip(ports, ("gannet", "nats"), strict=True))
    ]
    remotes = ",".join(f'{{ url: "nats://127.0.0.1:{port}", hub: true }}' for port in ports)
    centre = start(env, "centre", f"leafnodes {{ remotes: [{remotes}] }}")
    assert crossing(ends[0].client(), ends[1].client().sub("far"), "far") == ["far"]
    assert leaves.links(ends[0])[0]["is_spoke"] and not any(link["is_spoke"] for link in leaves.links(centre))


@pytest.mark.parametrize(("at_hub", "at_leaf"), [("isolate: true", ""), ("", "request_isolation: true")])
def test_isolate_and_request_isolation_hide_other_links(env, at_hub, at_leaf):
    port = servers.free_port()
    hub = start(env, "hub", listens(port, at_hub))
    one, two = start(env, "one", dials(port, at_leaf)), start(env, "two", dials(port))
    other, centre = two.client(), hub.client()
    other.sub("of.leaf")
    reach(centre, other)
    centre.sub("of.hub")
    reach(one.client(), centre)
    heard = leaves.links(one)[0]["subscriptions_list"]
    assert "of.hub" in heard and "of.leaf" not in heard


def test_isolate_on_a_remote_hides_the_spokes_below(env):
    top, own = servers.free_port(), servers.free_port()
    hub = start(env, "hub", listens(top))
    middle = start(env, "middle", listens(own, f'remotes: [{{ url: "nats://127.0.0.1:{top}", isolate: true }}]'))
    below, between = start(env, "edge", dials(own)).client(), middle.client()
    below.sub("of.leaf")
    reach(between, below)
    reach(hub.client(), between)
    assert "of.leaf" not in leaves.links(hub)[0]["subscriptions_list"]


def test_imports_and_mappings_are_announced_and_run_once(env):
    port = servers.free_port()
    hub = start(env, "hub", listens(port), "nats")
    accounts = """accounts {
      A { users: [{user: a, password: p}], imports: [{service: {account: B, subject: ask}}], mappings { old: new } }
      B { users: [{user: b, password: p}], exports: [{service: ask}] } }"""
    edges = leaves.cluster(env, "edge", [dials(port, "account: A") + accounts] * 2)
    wait_links(hub, 2)
    up, service = hub.client(), edges[0].login("b")
    inside = [edge.login("a") for edge in edges]
    asked, renamed, answers = service.sub("ask"), inside[1].sub("new"), up.sub("answer")
    reach(edges[1].login("b"), service)
    for client in inside:
        reach(up, client)
        reach(client, up)
    reach(*inside)
    for _ in range(20):
        up.pub("ask", b"", "answer")
        up.pub("old")
    for request in asked.take(20, WAIT_S):
        service.pub(request.reply)
    answers.take(20, WAIT_S)
    renamed.take(20, WAIT_S)
    reach(up, inside[1])
    service.flush()
    assert not asked.msgs and not renamed.msgs


def test_a_new_link_gets_much_interest_whole(env):
    port = servers.free_port()
    client = start(env, "hub", listens(port)).client()
    client.send(b"".join(b"SUB many.%d %d\r\n" % (i, 1000 + i) for i in range(50_000)))
    client.flush(WAIT_S)
    leaf, announced = RawLeaf(port), set()
    client.send(b"".join(b"UNSUB %d\r\n" % (1000 + i) for i in range(0, 50_000, 2)))
    client.flush(WAIT_S)

    def settled():
        assert leaf.flush()
        for verb, subject in (line.split()[:2] for line in leaf.lines if line[4:].startswith("many.")):
            (announced.add if verb == "LS+" else announced.discard)(subject)
        leaf.lines.clear()
        return announced == {f"many.{i}" for i in range(1, 50_000, 2)}

    servers.eventually(settled, WAIT_S, "the interest")


def test_a_second_link_of_the_same_server_replaces_the_first(env):
    port = servers.free_port()
    hub = start(env, "hub", listens(port))
    first = RawLeaf(port, remote_account="A")
    assert first.flush()
    assert RawLeaf(port, remote_account="A").flush()
    assert not first.flush() and "Duplicate Remote LeafNode Connection" in first.errors()
    assert hub.stop() == 0


@pytest.mark.parametrize(
    ("sent", "error"),
    [
        ("PUB a 0\r\n\r\n", "Unknown Protocol Operation"),
        ("LMSG a 1\r\nabc\r\n", "Unknown Protocol Operation"),
        ("LMSG a b c 0\r\n\r\n", "invalid arguments"),
        ("HMSG a 5 4\r\n", "invalid arguments"),
        ("LS+ a b\r\n", "invalid arguments"),
        ("LS+ a..b\r\n", "Invalid Subscription"),
        ("LMSG a 999999999\r\n", "Maximum Payload Violation"),
        ("EXT word 0\r\n\r\n", "not expected"),
        ("CONNECT {}\r\n", "not expected"),
    ],
)
def test_bad_input_ends_only_that_link(env, sent, error):
    port = servers.free_port()
    start(env, "hub", listens(port))
    good, bad = RawLeaf(port, name="good"), RawLeaf(port)
    bad.send(sent)
    assert not bad.flush() and error in bad.errors()
    assert good.flush()


def test_wrong_ports_and_equal_cluster_names_are_refused(env):
    port = servers.free_port()
    (hub,) = leaves.cluster(env, "same", [listens(port)])
    for connect, error in (
        ({"lang": "go"}, "leaf node port"),
        ({"cluster": "same"}, "same cluster name"),
        ({"name": 1}, "malformed"),
    ):
        leaf = RawLeaf(port, **connect)
        assert not leaf.flush() and error in leaf.errors()
    start(env, "edge", dials(hub.port)).wait_log("this is not a port for leaf nodes")


@pytest.mark.parametrize("programs", PAIRS)
def test_a_message_above_the_other_max_payload_is_dropped_and_the_link_stays(env, programs):
    hub, edge = leaves.pair(env, programs, hub="max_payload: 1000")
    counter = hub if programs == "gannet-nats" else edge
    sender, sub = edge.client(), hub.client().sub("sized")
    reach(sender, sub.client)
    link = leaves.links(counter)[0]["id"]
    sender.pub("sized", bytes(1001))
    sender.pub("sized", bytes(1000))
    assert len(sub.next(WAIT_S).data) == 1000
    assert counter.metric("nats_gannet_leaf_dropped_messages_total") == 1 and "(LEAF-DROPPED)" in counter.log()
    assert leaves.links(counter)[0]["id"] == link


@pytest.mark.parametrize("reply", ["reply", ""])
def test_a_link_cannot_name_another_account_in_the_request_info(env, reply):
    port = servers.free_port()
    sub = start(env, "hub", listens(port)).client().sub("ask")
    sub.client.flush()
    header = 'NATS/1.0\r\nKey: v\r\nNats-Request-Info: {"acc":"OTHER"}\r\n\r\n'
    leaf = RawLeaf(port)
    leaf.send(f"HMSG ask {reply} {len(header)} {len(header) + 2}\r\n{header}hi\r\n")
    got = sub.next(WAIT_S)
    assert (got.header("Nats-Request-Info"), got.header("Key"), got.data) == ('{"acc":"$G"}', "v", b"hi")


def test_a_node_of_an_earlier_release_stays_in_a_cluster_with_links(env, release):
    port = servers.free_port()
    hubs = leaves.cluster(env, "hub", [listens(port), ""])
    hubs[1].stop()
    hubs[1].binary = release.binary
    old = hubs[1].start().client()
    sub = old.sub("up")
    edge = start(env, "edge", dials(port)).client()
    edge.sub("down")
    assert crossing(edge, sub, "up") == ["up"]
    reach(old, hubs[0].client())


def test_a_hub_cluster_whose_nodes_all_dial_one_server_sends_one_copy(env):
    port = servers.free_port()
    end = start(env, "end", listens(port))
    hubs = leaves.cluster(env, "hub", [dials(port, "hub: true")] * 2)
    wait_links(end, 2)
    sub, clients = end.client().sub("news"), [node.client() for node in hubs]
    for client in clients:
        reach(client, sub.client)
    reach(*clients)
    reach(*clients[::-1])
    for client in clients:
        client.pub("news")
    reach(*clients)
    reach(*clients[::-1])
    for client in clients:
        reach(client, sub.client)
    assert len(sub.msgs) == 2
