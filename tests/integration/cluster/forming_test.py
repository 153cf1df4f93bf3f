"""How nodes without data come to be one cluster, also when their routes do not list each of them."""

import itertools
import json
import pathlib
import select
import socket
import subprocess
import threading
import time

import pytest

import servers
from servers import eventually

MOUNT_HOSTS = ["unshare", "-rm", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"']


class Balancer:
    """Forwards each connection to the route port of the next node in turn."""

    def __init__(self, nodes):
        self.listener = socket.create_server(("127.0.0.1", servers.free_port()))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, args=(nodes,), daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self, nodes):
        for node in itertools.cycle(nodes):
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            threading.Thread(target=self.forward, args=(client, node), daemon=True).start()

    @staticmethod
    def forward(client, node):
        try:
            with client, socket.create_connection((node.host, node.route_port)) as server:
                while True:
                    source = select.select([client, server], [], [])[0][0]
                    data = source.recv(65536)
                    if not data:
                        return
                    (server if source is client else client).sendall(data)
        except OSError:
            return


def new_nodes(env, count):
    env.only_gannet()
    return servers.Cluster(env.server(name=f"n{i + 1}", start=False) for i in range(count))


def configure(node, routes, more=""):
    block = f'name: c, listen: "{node.host}:{node.route_port}", routes: {json.dumps(routes)}\n{more}'
    node.configure(f"jetstream {{ store_dir: STORE }}\ncluster {{ {block} }}")


def listing_all(env, count, more=""):
    nodes = new_nodes(env, count)
    for node in nodes:
        configure(node, [other.route for other in nodes], more)
    return nodes


def behind_one_name(env, count, more=""):
    """Returns nodes whose one route is a name. Each has its own address and its own /etc/hosts."""
    if subprocess.run([*MOUNT_HOSTS, "/dev/null", "true"], check=False).returncode != 0:
        pytest.skip("needs user namespaces")
    nodes, port = new_nodes(env, count), servers.free_port()
    for i, node in enumerate(nodes):
        node.host, node.route_port = f"127.0.0.{21 + i}", port
        node.wrapper = [*MOUNT_HOSTS, f"{node.folder}/hosts"]
        configure(node, [f"nats://nodes.test:{port}"], more)
    return nodes


def resolve(node, answer):
    pathlib.Path(node.folder, "hosts").write_text("".join(f"{other.host} nodes.test\n" for other in answer))


def says(node, text):
    eventually(lambda: text in node.get("/healthz").text, 30, f"{text!r} from {node.name}")


def keeps_waiting(node):
    """The log reports the wait after ten seconds, long after the node could have founded a cluster."""
    node.wait_log("cluster.expected_nodes", 40)
    assert "Cluster formed" not in node.log()


def publish(node):
    with node.client() as client:
        client.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]}, timeout=3)
        return client.js_pub("s", b"x", headers={"Nats-Msg-Id": node.name})["seq"]


def assert_one_cluster(nodes):
    sequences = [eventually(lambda node=node: publish(node), 60, f"a publish through {node.name}") for node in nodes]
    assert sequences == list(range(1, len(nodes) + 1))


# ---- routes that do not list each node ----


def test_a_name_of_all_nodes_needs_their_number(env):
    nodes = behind_one_name(env, 3)
    for node in nodes:
        resolve(node, [node, *nodes.others(node)])
    for node in nodes.start():
        says(node, "leads to several nodes")
        keeps_waiting(node)
    for node in nodes:
        node.reload(node.config_text.replace("name: c,", "name: c, expected_nodes: 3,"))
    assert_one_cluster(nodes)


def test_halves_that_dns_keeps_apart_wait_until_the_name_has_all_addresses(env):
    nodes = behind_one_name(env, 4, "expected_nodes: 4")
    for i, node in enumerate(nodes):
        resolve(node, [node, nodes[i ^ 1]])
    for node in nodes.start():
        says(node, "2 of 4 expected nodes")
    resolve(nodes[0], nodes)  # Its first address is still its own.
    assert_one_cluster(nodes)


def test_pairs_that_see_one_address_each_do_not_found_two_clusters(env):
    nodes = behind_one_name(env, 4)
    for i, node in enumerate(nodes):
        resolve(node, [nodes[i ^ 1]])
    for node in nodes.start():
        keeps_waiting(node)


@pytest.mark.parametrize("count", [3, 5])
def test_nodes_behind_a_load_balancer_found_one_cluster(env, count):
    nodes = new_nodes(env, count)
    with Balancer(nodes) as balancer:
        for node in nodes:  # No node learns another address than the balancer's.
            configure(node, [f"nats://{balancer.address}"], f'expected_nodes: {count}, advertise: "{balancer.address}"')
        assert_one_cluster(nodes.start())


def test_nodes_behind_a_load_balancer_ask_for_their_number(env):
    nodes = new_nodes(env, 3)
    with Balancer(nodes) as balancer:
        for node in nodes:
            configure(node, [f"nats://{balancer.address}"])
        for node in nodes.start():
            keeps_waiting(node)


def test_probes_for_a_missing_node_break_no_link(env):
    a, b, c = nodes = new_nodes(env, 3)
    for node in nodes:
        configure(node, [a.route], "expected_nodes: 3")
    says(nodes.others(c).start()[1], "2 of 3 expected nodes")
    keeps_waiting(b)
    assert "is down" not in a.log() + b.log()


def test_a_seed_waits_for_two_more_nodes(env):
    seed, _, last = nodes = new_nodes(env, 3)
    for node in nodes:
        configure(node, [seed.route])
    nodes.others(last).start()
    says(seed, "it sees 2, and 3 are enough")
    keeps_waiting(seed)
    last.start()
    assert_one_cluster(nodes)


@pytest.mark.parametrize("old", [0, 2], ids=["old_seed", "new_seed"])
def test_a_released_node_forms_a_cluster_with_new_ones_by_a_seed(env, release, old):
    nodes = new_nodes(env, 3)
    for node in nodes:
        configure(node, [nodes[0].route])
    nodes[old].binary = release.binary
    assert_one_cluster(nodes.start())


def test_two_nodes_that_route_to_each_other_found_a_cluster(env):
    a, b = nodes = new_nodes(env, 2)
    configure(a, [b.route])
    configure(b, [a.route])
    assert_one_cluster(nodes.start())


def test_a_node_that_lists_only_itself_starts_if_it_expects_no_other(env):
    assert_one_cluster(listing_all(env, 1, "expected_nodes: 1").start())


@pytest.mark.releases_below(5)
def test_a_released_node_that_lists_only_itself_keeps_its_data(env, release):
    (node,) = listing_all(env, 1)
    node.binary = release.binary
    assert_one_cluster([node.start()])
    assert node.restart(env.binary).publish() == 2


def test_seven_nodes_found_one_cluster(env):
    nodes = listing_all(env, 7)
    nodes[::-1].start()
    assert_one_cluster(nodes)
    assert ["Cluster formed with 5 nodes" in node.log() for node in nodes] == [True] * 5 + [False] * 2


# ---- nodes that ran alone ----


def run_alone(node, stream=False):
    """Runs the node without its cluster block. It is killed, so that a stream is only in its Raft log."""
    clustered = node.config_text
    node.configure("jetstream { store_dir: STORE }").start().wait_jetstream()
    if stream:
        publish(node)
    node.kill()
    node.configure(clustered)


def test_nodes_that_ran_alone_without_streams_found_a_cluster(env):
    nodes = listing_all(env, 3)
    for node in nodes:
        run_alone(node)
    says(nodes[0].start(wait=False), "the first start needs all nodes")
    nodes[1:].start(wait=False)
    assert_one_cluster(nodes)
    for node in nodes:
        assert "DATA-LOST" not in node.log()
        assert not node.quarantined()


def test_the_one_node_with_a_stream_keeps_it_and_the_others_join(env):
    idle, new, used = listing_all(env, 3)
    run_alone(idle)
    run_alone(used, stream=True)
    new.start(wait=False)
    says(idle.start(wait=False), "the first start needs all nodes")
    assert used.start().messages() == 1
    assert_one_cluster([used, idle, new])


def test_a_node_without_routes_or_streams_gives_way_to_a_cluster_that_dials_it(env):
    idle, used = new_nodes(env, 2)
    configure(idle, [])
    configure(used, [idle.route])
    run_alone(used, stream=True)
    idle.start().wait_jetstream()
    used.start()
    idle.wait_log("waiting to be added")
    assert_one_cluster([used, idle])


def test_a_node_without_streams_that_lists_only_itself_keeps_serving(env):
    (node,) = listing_all(env, 1)
    run_alone(node)
    assert_one_cluster([node.start()])


def test_a_node_without_streams_keeps_its_store_while_its_own_name_leads_nowhere(env):
    """The name of a restarted pod has its former address for a while."""
    (node,) = behind_one_name(env, 1)
    configure(node, [f"nats://{node.name}.nodes.test:{node.route_port}"])
    pathlib.Path(node.folder, "hosts").write_text(f"127.0.0.20 {node.name}.nodes.test\n")
    run_alone(node)
    node.start().wait_log("(attempt 1)")
    time.sleep(5)  # A node whose routes do not answer decides after three seconds.
    assert_one_cluster([node])


def test_linked_nodes_of_two_clusters_are_critical_until_one_is_emptied(env):
    a, b = nodes = listing_all(env, 2)
    for node in nodes:
        run_alone(node, stream=True)
    nodes.start()
    for node, other in (a, b), (b, a):
        node.wait_for(lambda found: "split_cluster" in found, "the split")
        assert node.metric("nats_gannet_condition", condition="split_cluster") == 1
        done = node.run("doctor", node.url)
        said = " ".join(done.stdout.split())
        assert done.returncode == 2
        assert f"{other.name} belongs to another cluster than {node.name}" in said
        assert "empty their store directories" in said
    b.stop()
    b.wipe()
    b.start()
    assert_one_cluster(nodes)
    assert "split_cluster" not in a.conditions()


def test_a_lone_node_reports_that_it_is_split_from_a_cluster_of_six(env):
    nodes = listing_all(env, 6).start()
    assert_one_cluster(nodes)
    lone = env.server(name="lone", start=False)
    configure(lone, [nodes[0].route])
    run_alone(lone, stream=True)
    for node in lone.start(), nodes[0]:
        node.wait_for(lambda found: "split_cluster" in found, "the split")


def test_two_clusters_of_six_report_their_split(env):
    nodes = new_nodes(env, 12)
    halves = nodes[:6], nodes[6:]
    for half in halves:
        for node in half:
            configure(node, [other.route for other in half])
        assert_one_cluster(half.start())
    nodes[0].reload(nodes[0].config_text.replace("routes: [", f'routes: ["{nodes[6].route}", '))
    for node in nodes[0], nodes[6]:
        node.wait_for(lambda found: "split_cluster" in found, "the split")
