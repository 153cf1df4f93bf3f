"""A remote node: it follows without a vote or clients, takes over on command, fences the old site and steps back."""
import os
import signal
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import backups
import certs
import damage
import js_helpers as js
from ocis_service import ocis_node
from servers import Cluster, eventually, free_port


def sites(env, size=3, binary=None, names_far=False):
    """Returns the nodes of the main site and the remote node, none of them started.

    A single main node without a route to the remote one waits three seconds at its first start.
    """
    env.only_gannet()
    authority = certs.Authority(f"{env.folder}/ca")
    cert, key = authority.make("node")
    main = Cluster(env.server(name=f"n{i + 1}", start=False, binary=binary) for i in range(size))
    far = env.server(name="far", start=False)
    routes = ", ".join(f'"{node.route}"' for node in [far] * names_far + main)
    for node in (*main, far):
        own = "remote: true" * (node is far) + f"\nroutes: [{routes}]" * (node is far or size > 1 or names_far)
        node.configure(f'jetstream {{ store_dir: STORE }}\ncluster {{ name: c1, listen: "127.0.0.1:{node.route_port}"\n'
                       f'{own}\ntls {{ cert_file: "{cert}", key_file: "{key}", ca_file: "{authority.ca}" }} }}')
    return main, far


def roles(node):
    return {each["name"]: each["role"] for each in node.json("/statusz")["nodes"]}


def voters(node):
    return {name for name, role in roles(node).items() if role in ("leader", "follower")}


def follow(main, far):
    far.start(wait=False)
    main.start().wait_jetstream()
    eventually(lambda: all(roles(node).get("far") == "remote" for node in main), 40, "the remote node's role")
    eventually(far.healthy, 40, "the remote node")


def catch_up(main, far):
    def applied(node):
        return node.metric("nats_gannet_raft_applied")
    goal = max(applied(node) for node in main.running())
    eventually(lambda: applied(far) >= goal, 30, "the remote node's catching up")


def failover(far, *words):
    return far.run("failover", "--store", far.store, *words, timeout=150)


def log_bytes(node):
    return max(group["wal"]["bytes"] for account in node.json("/raftz").values() for group in account.values())


def takes_clients(node):
    with socket.socket() as probe:
        return probe.connect_ex((node.host, node.port)) == 0


def test_remote_node_takes_over_fences_the_old_site_and_steps_back(env):
    main, far = sites(env)
    follow(main, far)
    with main[0].client() as client:
        js.make(client)
        js.consumer(client, "S", "C", ack_policy="explicit", ack_wait=3600 * 10**9)
        for i in range(10):
            client.js_pub("s.a", b"%d" % i, headers={"Nats-Msg-Id": f"id{i}"})
        client.api("STREAM.MSG.DELETE.S", {"seq": 10})
        fetched = client.fetch("S", "C", 5)
        for message in fetched[0], fetched[3]:
            client.double_ack(message)
        assert not any(url.endswith(f":{far.port}") for url in client.info["connect_urls"])
    assert not takes_clients(far) and far.get("/readyz").status == 503
    catch_up(main, far)

    far.send_signal(signal.SIGSTOP)
    with ThreadPoolExecutor() as pool:
        command = pool.submit(failover, far)
        time.sleep(1.6)  # After a stall of this length, every voter looks silent at first.
        far.send_signal(signal.SIGCONT)
    refused = command.result()
    assert refused.returncode != 0 and "majority of the main site" in refused.stderr
    main.kill()
    done = failover(far)
    assert done.returncode == 0 and "It has every change up to 20" in done.stdout, done.stderr
    with far.client() as client:
        assert js.messages(client) == 9
        consumer = js.info(client, "S", "C")
        assert (consumer["ack_floor"]["stream_seq"], consumer["num_ack_pending"]) == (1, 3)
        assert client.js_pub("s.a", headers={"Nats-Msg-Id": "id2"})["duplicate"]
        assert client.js_pub("s.a")["seq"] == 11
    assert "no node of the main site" in failover(far, "--back").stderr

    Cluster(main[:2]).start(wait=False)
    eventually(lambda: voters(far) == {"far", "n1", "n2"}, 90, "the old site's votes")
    main.kill()
    assert failover(far).returncode == 0 and voters(far) == {"far"}, "the main site was lost on the way back"

    main.start(wait=False)
    for node in main:
        node.wait_log("sets its store aside", 40)
    eventually(lambda: all(node.get("/readyz").status == 200 for node in main), 90, "the old site's return")
    far.restart()
    assert "n1" in roles(far), "a restart must not repeat the failover"
    assert failover(far, "--back").returncode == 0
    eventually(lambda: voters(main[0]) == {"n1", "n2", "n3"} and roles(main[0])["far"] == "remote", 40, "the old roles")
    assert [node.messages() for node in main] == [10] * 3
    assert not takes_clients(far)


def test_remote_node_fences_a_main_site_that_went_on_working(env):
    main, far = sites(env, size=1)
    follow(main, far)
    with main[0].client() as client:
        js.make(client, subjects=["s"])
    main[0].publish(2)
    catch_up(main, far)
    far.kill()
    main[0].publish(3)
    main.send_signal(signal.SIGSTOP)
    far.start(wait=False)
    eventually(lambda: roles(far).get("far") == "remote", 20, "the remote node's start")
    done = failover(far)
    assert done.returncode == 0 and "has not heard the main site" in done.stdout, done.stderr
    main.send_signal(signal.SIGCONT)
    main[0].wait_log("The remote node has taken over the cluster", 40)
    eventually(lambda: roles(far).get("n1") == "standby" and main[0].messages() == 2, 60, "the old node as a standby")
    assert failover(far, "--back").returncode == 0
    assert voters(far) == {"n1"}


def test_repeated_failover_fences_a_main_site_that_went_on_working(env):
    main, far = sites(env)
    follow(main, far)
    catch_up(main, far)
    main.kill()
    assert failover(far).returncode == 0
    returned = Cluster(main[:2])
    returned.start(wait=False)
    eventually(lambda: voters(far) == {"far", "n1", "n2"}, 90, "the old site's votes")
    with far.client() as client:
        js.make(client, subjects=["s"])
    far.publish(2)
    assert failover(far).returncode == 0 and voters(far) == {"far", "n1", "n2"}, "a majority runs"
    returned.send_signal(signal.SIGSTOP)
    assert failover(far).returncode == 0 and voters(far) == {"far"}, "the voters were heard a moment ago"
    far.stop()
    returned.send_signal(signal.SIGCONT)
    returned.wait_jetstream()
    returned[0].publish(3)
    far.start(wait=False)
    eventually(lambda: voters(far) == {"far", "n1", "n2"}, 60, "the fenced site's votes")
    assert [node.messages() for node in returned] == [2, 2]


def working_sites(env):
    main, far = sites(env)
    follow(main, far)
    with main.wait_jetstream()[0].client() as client:
        js.make(client, subjects=["s"])
    catch_up(main, far)
    return main, far


@pytest.mark.parametrize("which", ["remote", "voter"])
def test_both_sites_refuse_a_node_that_was_salvaged_while_they_work(env, which):
    main, far = working_sites(env)
    salvaged = far if which == "remote" else main.others(main.leader())[0]
    rest = [node for node in (*main, far) if node is not salvaged]
    salvaged.stop()
    salvaged.salvage("--yes-i-lost-a-majority")
    rest[0].publish(3)
    eventually(lambda: all(node.healthy() for node in rest), 30, "a leader on all other nodes")
    salvaged.start(wait=False)
    for node in rest:
        node.wait_log("while this cluster works, and is refused", 30)
    assert not any(damage.replaced(node) for node in rest) and rest[0].messages() == 3


def test_remote_node_follows_a_main_site_that_was_salvaged(env):
    main, far = working_sites(env)
    survivor = main.others(main.leader())[0]
    main.send_signal(signal.SIGSTOP)  # The remote node sees no end of its leader's connection.
    survivor.kill()
    survivor.salvage("--yes-i-lost-a-majority")
    survivor.start(wait=False)
    eventually(lambda: roles(survivor).get("far") == "remote" and far.healthy(), 60, "the remote node's return")


def test_failover_first_fetches_what_a_surviving_voter_has(env):
    main, far = sites(env)
    follow(main, far)
    with main[0].client() as client:
        js.make(client)
        catch_up(main, far)
        far.kill()
        backups.fill(client, "s.a", 600, 20_000)
        assert js.messages(client) == 600
    for node in main[1:]:
        node.kill()
    far.start(wait=False)
    eventually(lambda: "link to n1" in far.log().rsplit("remote node: it has no vote")[-1], 30, "the survivor")
    done = failover(far)
    assert done.returncode == 0, done
    with far.client() as client:
        assert js.messages(client) == 600


def test_any_member_of_the_new_cluster_fences_old_nodes(env):
    main, far = sites(env)
    follow(main, far)
    catch_up(main, far)
    for node in main:
        node.kill()
    Path(main[1].store, "jetstream/log/peers").unlink(missing_ok=True)  # It forgets which member is remote.
    assert failover(far).returncode == 0
    main[0].start(wait=False)
    eventually(lambda: damage.replaced(main[0]) and main[0].healthy(), 40, "the first node's return")
    far.kill()
    for node in main[1:]:
        node.start(wait=False)
    for node in main[1:]:
        node.wait_log("The remote node has taken over the cluster", 30)


def test_remote_node_gets_no_vote_and_its_lag_is_reported(env):
    main, far = sites(env, names_far=True)
    follow(main, far)
    leader = main.leader()
    with leader.client() as client:
        js.make(client, subjects=["s"])
    for node in main:  # An ordinary member that the routes drop is removed when it is down.
        peers = Path(node.store, "jetstream/log/peers")
        eventually(lambda peers=peers: b"far" in peers.read_bytes(), 20, "the record of the route")
        node.reload(node.config_text.replace(f'"{far.route}", ', ""))
    main.others(leader)[0].kill()  # An ordinary standby would get this node's vote.
    far.send_signal(signal.SIGSTOP)
    leader.publish(5)
    far.kill()
    leader.wait_for(lambda found: "remote_lags" in found, "the alert")
    eventually(lambda: leader.metric("nats_gannet_remote_lag_seconds", follower="far") > 5, 20, "a growing lag")
    far.start(wait=False)
    eventually(lambda: leader.metric("nats_gannet_remote_lag_seconds", follower="far") < 2, 30, "a small lag")
    leader.wait_for(lambda found: "remote_lags" not in found, "the end of the alert")
    assert voters(leader) == {"n1", "n2", "n3"} and "giving a vote" not in leader.log()
    assert "removing node" not in leader.log()

    far.kill()
    leader.stop()
    leader.start(wait=False)
    eventually(lambda: roles(leader).get("far") == "remote", 20, "the role of a remote node that is down")


def test_busy_main_site_keeps_no_log_for_an_absent_remote_node(env):
    main, far = sites(env, size=1, names_far=True)
    follow(main, far)
    far.kill()
    with main[0].client() as client:
        js.make(client, max_msgs=5)
        body = os.urandom(1_000_000)
        for _ in range(200):
            client.js_pub("s.a", body)
        eventually(lambda: log_bytes(main[0]) < 40_000_000, 90, "a trimmed log")  # Without another write.
        last = client.js_pub("s.a")["seq"]
    far.start(wait=False)
    catch_up(main, far)
    main.kill()
    assert failover(far).returncode == 0
    assert far.api("STREAM.INFO.S")["state"]["last_seq"] == last


@pytest.mark.releases_below(5)
def test_remote_node_does_not_join_an_older_release(env, release):
    main, far = sites(env, size=1, binary=release.binary)
    main.start().wait_jetstream()
    with main[0].client() as client:
        js.make(client, subjects=["s"])
    far.start(wait=False)
    far.wait_log("upgrade it")
    assert "no complete copy" in failover(far).stderr
    main[0].restart(env.binary)
    eventually(lambda: roles(main[0]).get("far") == "remote" and far.healthy(), 40, "the remote node")


def test_gannet_server_can_be_a_live_remote_node(env):
    env.only_gannet()
    authority = certs.Authority(f"{env.folder}/ca")
    cert, key = authority.make("node")
    node = ocis_node(env, GANNET_SERVER_NAME="far", GANNET_CLUSTER_REMOTE="true",
                     GANNET_CLUSTER_LISTEN=f"127.0.0.1:{free_port()}",
                     GANNET_CLUSTER_ROUTES=f"nats://127.0.0.1:{free_port()}", GANNET_CLUSTER_TLS_CERT=cert,
                     GANNET_CLUSTER_TLS_KEY=key, GANNET_CLUSTER_TLS_CA=authority.ca).start(wait=False)
    eventually(node.healthy, 20, "the liveness probe")
    assert "remote node" in node.get("/readyz").text and not takes_clients(node)


def test_remote_needs_tls_routes_and_jetstream(env):
    env.only_gannet()
    node = env.server(start=False).configure("cluster { name: c1, port: 6222, remote: true }")
    checked = node.run("-t", "-c", str(node.config))
    assert checked.returncode != 0
    for need in "JetStream", "routes", "cluster.tls":
        assert f"cluster.remote needs {need}" in checked.stderr


@pytest.mark.parametrize("words", [(), ("--store",), ("--store", "/nonexistent"), ("--store", ".", "--what")])
def test_failover_refuses_bad_arguments(env, words):
    env.only_gannet()
    assert env.server(start=False).run("failover", *words).returncode != 0
