"""Two histories meet: after a salvage, from an old copy, or from a clone. No node gives up what only it has."""

import contextlib
import json
import shutil
import signal
import socket
import time
from pathlib import Path

import pytest

import damage
import fronts
from damage import replaced
from replicated import joining, make, three
from servers import Cluster, eventually


def cluster(env, binary=None):
    env.only_gannet()
    nodes = Cluster(env.server(name=f"n{i}", start=False, binary=binary).monitored() for i in (1, 2, 3)).join()
    make(nodes.start().wait_jetstream()[0], subjects=["s"])
    nodes[0].publish(3)
    assert [node.messages() for node in nodes] == [3, 3, 3]
    return nodes


def details(node, condition):
    findings = node.json("/statusz")["findings"]
    return " ".join(json.dumps(each) for each in findings if each["condition"] == condition)


def reports(node, text, condition="split_cluster"):
    eventually(lambda: text in details(node, condition), 30, f"{text!r} on {node.name}", every=0.1)


def salvage(node):
    done = node.salvage("--yes-i-lost-a-majority")
    assert done.returncode == 0, done


def without_routes(node):
    """The others dial this node, so it does not wait for them at its start."""
    node.args = []
    return node.monitored().join([])


def skip_voter_wait(env, *nodes):
    for node in nodes:
        node.args += ["-c", env.file("no_wait.conf", "jetstream { voter_wait: 0 }")]


def move_aside(node):
    node.kill()
    Path(node.store, "jetstream").rename(Path(node.store, "jetstream.old"))
    node.start(wait=False)


def admits_clients(node):
    with contextlib.suppress(ConnectionRefusedError), socket.create_connection((node.host, node.port)):
        return True
    return False


def witnessed(node):
    return int.from_bytes(Path(node.store, "jetstream/log/applied").read_bytes()[:8], "little")


def whole(nodes, messages):
    for node in nodes:
        eventually(lambda n=node: n.healthy() and n.messages() == messages, 60, f"{messages} messages on {node.name}")
        node.wait_for(lambda found: "split_cluster" not in found, "the end of the conflict")


def test_a_refused_salvage_stays_refused_and_serves_nobody(env):
    nodes = a, b, c = cluster(env)
    c.stop()
    salvage(c)
    c.start(wait=False)
    reports(a, "while this cluster works, and is refused")
    reports(c, "has refused the salvage")
    nodes.kill()  # All logs still end at the fork, so only the stored refusal decides.
    reports(c.start(wait=False), "has refused the salvage")
    new = env.server(name="n4", start=False).join([c]).start(wait=False)
    new.wait_log("recovered without the other")
    new.kill()
    skip_voter_wait(env, a, b)
    Cluster([a, b]).start(wait=False)
    assert a.publish(2) == 5
    assert not c.healthy() and not admits_clients(c) and not replaced(a) and not replaced(b)
    move_aside(c)
    whole(nodes, 5)


def test_a_salvage_that_is_refused_late_closes_its_port_until_the_operator_chooses_it(env):
    nodes = a, b, c = cluster(env)
    c.stop()
    assert a.publish() == 4
    salvage(c)
    Cluster([a, b]).send_signal(signal.SIGSTOP)
    assert c.start().messages() == 3
    Cluster([a, b]).send_signal(signal.SIGCONT)
    eventually(lambda: not admits_clients(c), 30, "the closed port", every=0.1)
    reports(c, "has refused the salvage")
    Cluster([a, b]).kill()
    for node in a, b:
        move_aside(node)
    whole(nodes, 3)


def test_a_front_follows_the_cluster_that_has_refused_a_salvage(env):
    env.only_gannet()
    with contextlib.closing(fronts.Hub(env)) as hub:
        a, _, c = hub.nodes.start().wait_jetstream()
        make(a, subjects=["s"])
        c.stop()
        a.publish()
        salvage(c)
        Cluster(hub.nodes[:2]).send_signal(signal.SIGSTOP)
        make(c.start(), "ONLY_HERE", ["here"], num_replicas=1)
        front = hub.front()
        assert fronts.wait_served(front) == "n3"
        Cluster(hub.nodes[:2]).send_signal(signal.SIGCONT)
        reports(c, "has refused the salvage")
        c.kill()
        assert front.publish() == 2
        assert fronts.session_of(front)["generation"] == 3


@pytest.mark.parametrize("keep", ["old", "salvaged"])
def test_old_nodes_with_later_entries_wait_for_the_operator(env, keep):
    nodes = a, b, c = cluster(env)
    c.kill()
    a.publish(4)
    Cluster([a, b]).kill()
    salvage(c)
    assert without_routes(c).start().publish() == 4
    for node in a, b:
        reports(node.start(wait=False), "keeps its store and serves nobody")
    reports(c, "has another history")
    assert not a.healthy() and not replaced(a) and not replaced(b)
    for node in [c] if keep == "old" else [a, b]:
        move_aside(node)
    whole(nodes, 7 if keep == "old" else 4)


def test_a_replaced_store_is_reported_and_read_by_the_tools(env):
    nodes = a, b, c = cluster(env)
    with c.client() as client:
        for text in "readable", "unreadable", "behind the damage":
            client.js_pub("s", text)
    assert a.messages() == b.messages() == 6
    nodes.kill()
    log = damage.data_file(c, "log/*.log", b"unreadable")
    damage.flip(log, Path(log).read_bytes().find(b"unreadable"))
    salvage(c)
    nodes.start(wait=False)
    whole(nodes, 4)
    reports(c, "n1 keeps 1 replaced store. The cluster lacks up to", "replaced_data")
    (folder,) = replaced(a)
    assert not damage.quarantined(a)
    assert "The cluster lacks up to" in a.run("doctor", "--store", folder).stdout
    done = a.run("backup", "--store", folder, "--dir", f"{env.folder}/saved")
    assert done.returncode == 0, done
    assert a.salvage("--yes-i-lost-a-majority", store=folder).returncode == 0
    reader = env.server(name="reader", start=False).configure(f'jetstream {{ store_dir: "{folder}" }}')
    assert reader.start().messages() == 6


def test_of_two_salvages_the_unused_one_is_refused(env):
    nodes = a, b, c = cluster(env)
    nodes.kill()
    salvage(a)
    salvage(b)
    assert without_routes(a).start().publish() == 4
    reports(b.start(wait=False), "has refused the salvage")
    reports(a, "is refused")
    c.start(wait=False)
    move_aside(b)
    whole(nodes, 4)


@pytest.mark.parametrize("new_term", [False, True])
def test_a_newer_volume_beside_a_cluster_of_old_copies_keeps_its_messages(env, new_term):
    nodes = a, b, c = cluster(env)
    if new_term:
        nodes.kill()
    for node in a, b:
        shutil.copytree(node.store, f"{node.folder}/copy")
    if new_term:
        nodes.start().wait_jetstream()
    c.publish()  # Without a new term, the next leader's first entry takes the place of this one.
    eventually(lambda: witnessed(c) == c.metric("nats_gannet_raft_applied"), 10, "the witness")
    nodes.kill()
    for node in a, b:
        node.wipe()
        shutil.copytree(f"{node.folder}/copy", node.store, dirs_exist_ok=True)
    skip_voter_wait(env, a, b)
    Cluster([a, b]).start(wait=False)
    assert a.publish(5) == 8
    c.start(wait=False)
    for node in a, c:
        reports(node, "has committed other entries")
    c.stop()
    salvage(c)
    c.args = []
    assert c.start().messages() == 4


@pytest.mark.parametrize("routes", [3, 2], ids=["routes to all", "routes to the others"])
def test_a_copy_displaces_no_member_not_even_during_its_restart(env, routes):
    nodes = a, _, c = cluster(env)
    c.stop()
    copy = env.server(name="copy", start=False).monitored()
    copy.name = c.name
    shutil.copytree(c.store, copy.store, dirs_exist_ok=True)
    copy.join(nodes[:routes])
    c.start().wait_jetstream()
    for _ in range(2):  # The copy's start count passes the original's.
        copy.kill()
        reports(copy.start(wait=False), "another running node has the same")
    reports(a, "n3 is refused")
    if routes == len(nodes):
        reports(c, "n3 is refused")
    c.kill()
    a.wait_for(lambda found: "node_down" in found, "the absence")
    time.sleep(2)  # The copy dials every second.
    assert c.start().publish() == 4
    assert not copy.healthy() and not any(replaced(node) or node.quarantined() for node in nodes)


def test_doctor_names_the_node_to_salvage(env):
    env.only_gannet()
    nodes = Cluster(env.server(name=f"n{i}", start=False).monitored() for i in range(1, 6)).join()
    make(nodes.start().wait_jetstream()[0], subjects=["s"])
    nodes[0].kill()
    nodes[3].publish(2)
    for node in nodes[1], nodes[2], nodes[4]:
        node.kill()
    nodes[0].start(wait=False)
    for node in nodes[0], nodes[3]:
        reports(node, "n4 has the latest log", "no_quorum")


def test_a_node_that_differs_repairs_itself_on_a_quiet_cluster(env):
    env.only_gannet()
    nodes = three(env)
    damage.fill(nodes[0])
    odd = nodes[2]
    damage.check_contents(odd)
    damage.settle(odd)
    sound = shutil.copytree(odd.store, f"{odd.folder}/sound")
    damage.damage_block(odd)
    assert "given up" in odd.salvage("--yes-i-lost-a-majority", "--forgo-damaged-messages").stdout
    shutil.rmtree(f"{sound}/jetstream/data")
    shutil.move(f"{odd.store}/jetstream/data", f"{sound}/jetstream/data")
    odd.wipe()
    shutil.copytree(sound, odd.store, dirs_exist_ok=True)
    assert odd.start().messages() < damage.MESSAGES
    nodes[0].api("STREAM.MSG.DELETE.S", {"seq": 700, "no_erase": True})
    odd.wait_log("(STATE-DIFFERS)", 30)
    eventually(lambda: odd.messages() == damage.MESSAGES - 1, 60, "the repair")
    assert [Path(folder, "salvaged").exists() for folder in damage.quarantined(odd)] == [True]


def test_a_cluster_of_a_release_is_upgraded_and_then_salvaged(env, release):
    nodes = _, _, c = cluster(env, release.binary)
    for count, node in enumerate(nodes, 4):
        assert node.restart(env.binary).publish() == count
    whole(nodes, 6)
    eventually(lambda: len({node.metric("nats_gannet_raft_applied") for node in nodes}) == 1, 10, "equal logs")
    nodes.kill()
    salvage(c)
    assert without_routes(c).start().publish() == 7
    nodes[:2].start(wait=False)
    whole(nodes, 7)


def test_a_store_that_a_release_salvaged_grows_again_after_the_upgrade(env, release):
    nodes = _, _, c = cluster(env, release.binary)
    nodes.kill()
    salvage(c)
    without_routes(c).start().restart(env.binary)
    others = [joining(env, name, [c]).wait_jetstream() for name in ("n4", "n5")]
    assert others[0].publish() == 4
