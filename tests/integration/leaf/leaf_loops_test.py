"""Links that must not exist: loops, and two servers with one name. The links that worked stay."""

import pytest

import leaves
import servers
from leaves import PAIRS, WAIT_S, RawLeaf, crossing, dials, listens, reach, start, wait_links


def remotes(*ports, more=""):
    return "remotes: [" + ", ".join(f'{{ url: "nats://127.0.0.1:{port}"\n {more} }}' for port in ports) + "]"


def wait_for_loop(nodes):
    servers.eventually(lambda: any("Loop detected" in node.log() for node in nodes), WAIT_S, "the loop")


@pytest.mark.parametrize(("programs", "more"), [(PAIRS[0], ""), (PAIRS[0], "hub: true"), (PAIRS[1], "")])
def test_servers_that_dial_each_other_keep_one_link(env, programs, more):
    ports, kinds = (servers.free_port(), servers.free_port()), programs.split("-")
    east = start(env, "east", listens(ports[0], remotes(ports[1], more=more)), kinds[0])
    west = start(env, "west", listens(ports[1], remotes(ports[0])), kinds[1])
    wait_for_loop([east, west])
    for sender, receiver in ((east, west), (west, east)):
        wait_links(sender)
        assert crossing(sender.client(), receiver.client().sub("order"), "order") == ["order"]


def test_clusters_that_dial_each_other_deliver_one_copy(env):
    ports = [[servers.free_port() for _ in range(2)] for _ in range(2)]
    east, west = (
        leaves.cluster(env, name, [listens(port, remotes(others[1 - i])) for i, port in enumerate(own)])
        for name, own, others in (("east", *ports), ("west", *reversed(ports)))
    )
    wait_for_loop([*east, *west])

    def one_way():
        dialled = [link["gannet"]["dialled"] for node in east for link in leaves.links(node)]
        return dialled in ([True, True], [False, False])

    servers.eventually(one_way, WAIT_S, "links in one direction")
    for node in west:
        assert crossing(east[0].client(), node.client().sub("order"), "order") == ["order"]


@pytest.mark.parametrize("third", ["gannet", "nats"])
@pytest.mark.parametrize("programs", PAIRS)
def test_a_third_server_that_closes_a_loop_does_not_cut_the_old_link(env, programs, third):
    ports, (above, below) = (servers.free_port(), servers.free_port()), programs.split("-")
    hub = start(env, "hub", listens(ports[0]), above)
    edge = start(env, "edge", listens(ports[1], remotes(ports[0])), below)
    reach(hub.client(), edge.client())
    reach(edge.client(), hub.client())
    (healthy,) = leaves.links(hub)
    wrong = start(env, "wrong", f"leafnodes {{ {remotes(*ports)} }}", third)
    wait_for_loop([hub, edge, wrong])
    assert crossing(hub.client(), edge.client().sub("order"), "order") == ["order"]
    assert healthy["port"] in [link["port"] for link in leaves.links(hub)]


@pytest.mark.parametrize("store", ["", "jetstream { store_dir: STORE }"], ids=["front", "leaf"])
@pytest.mark.parametrize("program", ["gannet", "nats"])
def test_two_remotes_for_the_nodes_of_one_hub_deliver_one_copy(env, program, store):
    ports = servers.free_port(), servers.free_port()
    hubs = leaves.cluster(env, "hub", [listens(port, "no_advertise: true") for port in ports], program)
    reach(hubs[0].client(), hubs[1].client())
    edge = start(env, "edge", f"leafnodes {{ {remotes(*ports)} }}\n{store}")
    wait_for_loop([edge])
    for hub in hubs:
        assert crossing(hub.client(), edge.client().sub("order"), "order") == ["order"]


def test_an_old_link_ends_if_no_other_server_opens_the_loop(env):
    port = servers.free_port()
    start(env, "hub", listens(port))
    old = RawLeaf(port, name="old")
    assert old.flush()
    new = RawLeaf(port, name="new")
    assert new.flush()
    own = next(line for line in new.lines if line.startswith("LS+ $LDS."))
    old.send(own + "\r\n")
    assert old.flush()
    servers.eventually(lambda: not old.flush(), WAIT_S, "the end of the link")
    assert "Loop detected" in old.errors() and new.flush()


def test_a_second_server_with_the_same_name_does_not_cut_the_link_of_the_first(env):
    port = servers.free_port()
    hub, first = start(env, "hub", listens(port)), start(env, "edge", dials(port) + "jetstream { store_dir: STORE }")
    reach(hub.client(), first.client())
    (healthy,) = leaves.links(hub)
    for _ in range(3):
        second = RawLeaf(port, name="edge", server_id="ANOTHER", remote_account="$G")
        assert not second.flush() and "give each server its own server_name" in second.errors()
    assert [link["id"] for link in leaves.links(hub)] == [healthy["id"]]


def test_a_restarted_server_replaces_its_link_that_does_not_answer(env):
    port = servers.free_port()
    start(env, "hub", listens(port))
    silent = RawLeaf(port, server_id="BEFORE")
    assert silent.flush()
    servers.eventually(lambda: RawLeaf(port, server_id="AFTER").flush(), WAIT_S, "the new link")
    assert not silent.flush() and "Duplicate Remote LeafNode Connection" in silent.errors()
