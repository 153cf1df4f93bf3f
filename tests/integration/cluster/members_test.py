"""members_test - nodes join by their config, leaders step down when asked, members go by command."""
import re
import shutil
import signal
import time

import pytest

import injection
import servers
from js_helpers import fails
from natsraw import ApiError, Closed
from replicated import ACCOUNTS, Publisher, alone, check_kept, joining, leader_of, make, members, three, voters
from servers import eventually


def test_one_grows_to_three_by_config(env):
    env.only_gannet()
    conf = env.file("accounts.conf", ACCOUNTS)
    first = alone(env, "n1", "-c", conf)
    first.wait_jetstream()
    make(first, num_replicas=1)
    publisher = Publisher([first]).start()
    eventually(lambda: len(publisher.acked) > 100, 30, "progress")
    second = joining(env, "n2", [first], "-c", conf)
    third = joining(env, "n3", [first], "-c", conf)
    publisher.nodes.extend([second, third])
    for node in (first, second, third):
        voters(node, 3)
    assert members(first) == {"n1", "n2", "n3"}
    publisher.wait_acks(100, 30, "progress with three")
    first.kill()
    publisher.wait_acks(100, 30, "progress without the first")
    first.start().wait_jetstream()
    acked = publisher.finish()
    check_kept(acked, [first, second, third])
    # It knows no routes: the others must call it before it takes itself for a new cluster.
    first.kill()
    first.wipe()
    first.start()
    voters(second, 3)
    check_kept(acked, [first, second, third])


def test_three_become_five_by_config_and_three_by_command(env):
    env.only_gannet()
    conf = env.file("accounts.conf", ACCOUNTS)
    nodes = list(env.cluster(3, "-c", conf).wait_jetstream())
    make(nodes[0])
    publisher = Publisher(nodes).start()
    for name in ("n4", "n5"):
        nodes.append(joining(env, name, nodes[:3], "-c", conf))
    for node in nodes:
        voters(node, 5)
    before = len(publisher.acked)
    for node in nodes[:2]:
        node.kill()
    eventually(lambda: len(publisher.acked) > before + 100, 30, "progress with three of five")
    for node in nodes[:2]:
        node.start().wait_jetstream()
    voters(nodes[2], 5)
    for node in nodes[3:]:
        def removed(name=node.name):
            admin = nodes[2].login("sys", "sys")
            try:
                return admin.api("SERVER.REMOVE", {"peer": name}, timeout=8)["success"]
            except ApiError as e:
                return e.err_code == 10044  # an earlier try did it
            finally:
                admin.close()
        eventually(removed, 30, f"the removal of {node.name}")
    for node in nodes[:3]:
        voters(node, 3)
    nodes[0].kill()
    publisher.wait_acks(100, 30, "progress with two of three")
    nodes[0].start().wait_jetstream()
    check_kept(publisher.finish(), nodes[:3])


def test_leaders_step_down_and_prefer(env):
    env.only_gannet()
    nodes = three(env, ACCOUNTS)
    c = nodes[0].client()
    admin = nodes[0].login("sys", "sys")
    c.api("CONSUMER.DURABLE.CREATE.S.d", {"stream_name": "S", "config": {
        "durable_name": "d", "ack_policy": "explicit", "num_replicas": 3}})

    def error_code(client, subject, body=None):
        try:
            client.api(subject, body, timeout=8)
        except ApiError as e:
            return e.err_code
        return None

    before = eventually(lambda: leader_of(nodes[0]), 10, "a leader")
    assert error_code(c, "META.LEADER.STEPDOWN") is not None
    assert c.api("STREAM.LEADER.STEPDOWN.S", timeout=8)["success"]
    second = leader_of(nodes[0])
    assert second != before
    for node in nodes:  # An ordinary user moves the leader once a minute at most, through whichever node.
        for subject in ("STREAM.LEADER.STEPDOWN.S", "CONSUMER.LEADER.STEPDOWN.S.d"):
            assert error_code(node.client(), subject) == 10005
    assert leader_of(nodes[0]) == second
    assert admin.api("META.LEADER.STEPDOWN", {"placement": {"preferred": before}}, timeout=8)["success"]
    assert leader_of(nodes[0]) == before
    for body, code in (({"placement": {"preferred": "n9"}}, 10005), ({"placement": {"tags": ["x"]}}, 10011),
                       ({"placement": {"cluster": "other"}}, 10005)):
        assert error_code(admin, "META.LEADER.STEPDOWN", body) == code, body
    for word, peer, code in [(w, *row) for w in ("REMOVE", "EVACUATE") for row in (("n9", 10040), (nodes[1].name, 10075))]:
        fails(code, c.api, f"STREAM.PEER.{word}.S", {"peer": peer}, timeout=8)


def test_who_was_alone_is_known_by_its_new_name(env):
    """A single node needs no name; a cluster asks for one, and takes its place when it comes back empty."""
    env.only_gannet()
    first = env.server(name="alone")
    make(first, num_replicas=1)
    first.client().js_pub("s.1", "kept")
    first.stop()
    first.name = "n1"
    second, third = (env.server(name=name, start=False) for name in ("n2", "n3"))
    servers.Cluster([first, second, third]).join()
    first.start(wait=False)
    second.start()
    third.start()

    def replicas():
        cluster = second.client().api("STREAM.INFO.S", timeout=3)["cluster"]
        return cluster.get("leader"), {r["name"]: r["current"] for r in cluster["replicas"]}

    def complete():
        leader, others = replicas()
        return {leader, *others} == {"n1", "n2", "n3"} and all(others.values())
    eventually(complete, 60, "three members by their names")
    first.kill()
    first.wipe()
    before = len(second.log())
    first.start()
    eventually(lambda: re.search(r"n1 .* is a voter", second.log()[before:]), 60, "the emptied one in its place")
    eventually(complete, 20, "three members again")
    assert third.client().api("STREAM.INFO.S")["state"]["messages"] == 1


def ran_alone(env, count):
    """Stopped nodes that each have data of their own, and from their next start on routes to each other."""
    nodes = [env.server(name=f"n{i + 1}") for i in range(count)]
    for node in nodes:
        node.wait_jetstream()
        name = node.name.replace("n", "OWN")
        node.client().api(f"STREAM.CREATE.{name}", {"name": name})
        node.stop()
    return servers.Cluster(nodes).join()


def test_two_that_ran_alone_are_no_cluster_and_say_so(env):
    env.only_gannet()
    nodes = ran_alone(env, 2)
    for node in nodes:
        node.monitored().start(wait=False)
    for node, other in zip(nodes, ("n2", "n1")):
        eventually(lambda n=node, o=other: f"{o} is connected, but no member here" in n.log(), 40, "what is wrong")
    for node, other in zip(nodes, ("n2", "n1")):
        status, text, _ = node.wait_ready().get("/readyz")
        assert status == 503 and f"this server and {other} are no cluster" in text, (status, text)
    # The remedy that the line names.
    nodes[1].stop()
    nodes[1].wipe()
    nodes[1].start()
    eventually(lambda: "n2 " in nodes[0].log() and "receives the log" in nodes[0].log(), 30, "that it joins")
    for i in range(2):
        eventually(lambda i=i: nodes[i].get("/readyz").status == 200, 30, "readiness")


def test_an_emptied_node_joins_one_of_two_that_ran_alone(env):
    env.only_gannet()
    nodes = ran_alone(env, 3)
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        eventually(lambda n=node: n.log().count("no member here") == 2, 40, "what is wrong")
    nodes[2].stop()
    nodes[2].wipe()
    nodes[2].start()

    def takers():
        return [n for n in nodes[:2] if "n3 " in n.log() and "receives the log" in n.log()]
    eventually(takers, 30, "that it joins")

    def made(i):  # a node that fetched the others' state starts again: by a new connection each time
        client = nodes[i].client()
        client.api(f"STREAM.CREATE.S{i + 1}", {"name": f"S{i + 1}", "subjects": [f"s{i + 1}"]})
        return client.js_pub(f"s{i + 1}", b"x")
    for i in range(3):
        eventually(lambda i=i: made(i), 20, "a stream")
    home, = takers()
    names = [{s for s in n.client().api("STREAM.NAMES")["streams"] if s.startswith("S")} for n in nodes]
    other = nodes[1 - nodes.index(home)]
    assert names[nodes.index(home)] == names[2] == {"S3", f"S{nodes.index(home) + 1}"}, names
    assert names[nodes.index(other)] == {f"S{nodes.index(other) + 1}"}, names
    # The other one follows.
    other.stop()
    other.wipe()
    other.start()
    eventually(lambda: len(home.client().api("STREAM.INFO.S3")["cluster"]["replicas"]) == 2, 40, "three members")


def test_a_removed_server_is_told_and_joins_again_when_emptied(env):
    env.only_gannet()
    nodes = three(env, ACCOUNTS)
    c = nodes[0].client()
    for i in range(50):
        c.js_pub("s.1", str(i))
    with pytest.raises(ApiError):
        c.api("SERVER.REMOVE", {"peer": "n3"}, timeout=8)
    admin = nodes[0].login("sys", "sys")
    fails(10044, admin.api, "SERVER.REMOVE", {"peer": "n9"}, timeout=8)
    victim = nodes.leader("S")  # it hands over first
    others = [n for n in nodes if n is not victim]
    admin = others[0].login("sys", "sys")

    def removed():
        try:
            return admin.api("SERVER.REMOVE", {"peer": victim.name}, timeout=8)["success"]
        except ApiError as e:
            return e.err_code == 10044  # an earlier try did it
    eventually(removed, 30, "the removal")
    victim.wait_log("This node was removed from the cluster")
    assert victim.name not in members(others[0])
    d = others[0].client()
    assert d.js_pub("s.1", "50", timeout=5)["seq"] == 51
    for _ in range(2):  # its own clients use the others' JetStream, also after another start
        eventually(lambda: victim.client().api("STREAM.INFO.S", timeout=3)["state"]["last_seq"] == 51, 30, "its clients")
        victim.stop()
        victim.start()
    victim.stop()
    victim.wipe()
    victim.start()
    voters(others[0], 3)
    others[0].kill()

    def published():
        with victim.client() as e:
            return e.js_pub("s.1", "51", timeout=3, headers={"Nats-Msg-Id": "last"})
    assert eventually(published, 30, "an acknowledgement with the one that joined again")["seq"] == 52


def test_each_node_in_turn_loses_its_disk_under_load(env):
    """Once all have been started again a log alone doesn't do: who comes back starts from a checkpoint."""
    env.only_gannet()
    nodes = three(env, ACCOUNTS)
    publisher = Publisher(nodes).start()
    eventually(lambda: len(publisher.acked) > 200, 30, "progress")
    for node in nodes:
        node.restart()
    for node in nodes:
        other = next(n for n in nodes if n is not node)
        node.kill()
        node.wipe()
        publisher.wait_acks(100, 30, f"progress without {node.name}")
        node.start()
        voters(other, 3)
        node.wait_jetstream()
    acked = publisher.finish()
    print(f"  {len(acked)} acknowledged, longest gap {publisher.longest_gap:.2f} s")
    check_kept(acked, nodes)


def test_who_is_sent_away_knows_where_to_go(env):
    """Libraries forget nodes that INFO doesn't name any more, and the others may well serve."""
    env.only_gannet("it keeps its clients")
    nodes = env.cluster(3).wait_jetstream()
    want = {f"127.0.0.1:{n.port}" for n in nodes}
    client = nodes[0].client()
    eventually(lambda: set(nodes[0].client().info["connect_urls"]) >= want, 10, "connect_urls")
    for node in nodes[1:]:
        node.send_signal(signal.SIGSTOP)
    try:
        client.wait(lambda: False, 15, "end of the connection")
    except Closed:
        assert set(client.info["connect_urls"]) >= want, client.info
    finally:
        for node in nodes[1:]:
            node.send_signal(signal.SIGCONT)


def test_a_member_does_not_give_way_to_an_empty_namesake(env):
    nodes = three(env)
    nodes[1].stop()
    env.server(name=nodes[2].name, start=False).join(nodes).start(wait=False)
    nodes[2].wait_log("duplicate server name")
    eventually(lambda: nodes[2].client().js_pub("s.p", "x"), 20, "an ack")


def test_an_empty_node_is_refused_until_the_member_of_its_name_is_down(env):
    env.only_gannet()
    *others, member = nodes = three(env)
    member.publish(subject="s.p")
    empty = env.server(name=member.name, start=False).monitored().join(others).start(wait=False)
    empty.wait_log("duplicate server name")
    assert not empty.healthy()
    assert member.publish(subject="s.p") == 2
    member.kill()
    eventually(empty.healthy, 60, "the health of the successor")
    nodes[0].kill()
    assert empty.publish(subject="s.p") == 3


def test_the_older_of_two_nodes_with_data_and_one_name_exits(env):
    env.only_gannet()
    *others, older = three(env)
    older.publish(subject="s.p")
    older.stop()
    newer = joining(env, older.name, others).wait_jetstream()
    assert newer.messages() == 1
    newer.stop()
    older.join([newer]).start(wait=False).wait_log("a newer process of this name has taken its place")
    assert older.running() and "NAME-IN-USE" not in older.log()
    newer.start(wait=False)
    assert older.process.wait(30) == 77
    assert "NAME-IN-USE" in older.log()
    assert newer.publish(subject="s.p") == 2
    assert "NAME-IN-USE" not in newer.log()


def test_the_only_member_that_the_routes_never_named_is_removed_after_ten_minutes(env):
    env.only_gannet()
    named = env.cluster(2, start=False)
    for node in named:
        injection.SkippedTime(node.monitored())
    named.start().wait_jetstream()
    unnamed = joining(env, "n3", named).wait_jetstream()
    eventually(lambda: named.leader().members() == {"n1", "n2", "n3"}, 30, "three members")
    make(unnamed)
    unnamed.kill()
    for node in named:
        node.wait_peers(1)
        node.faults.skip(8 * 60)
    named[0].publish(subject="s.p")
    time.sleep(2)  # An early removal would happen in this time.
    assert named.leader().members() == {"n1", "n2", "n3"}
    for node in named:
        node.faults.skip(2 * 60)
    eventually(lambda: named.leader().members() == {"n1", "n2"}, 30, "the removal")


def test_who_has_what_the_leader_lost_to_an_old_copy_of_a_store_says_so(env):
    a, b, c = env.cluster(3, "-c", env.file("no_wait.conf", "jetstream { voter_wait: 0s }")).wait_jetstream()
    make(a)
    for node in (b, c):
        leader_of(node)  # it has the stream
    b.stop()
    c.stop()
    shutil.copytree(c.store, c.store + ".old")
    c.start()
    for _ in range(100):
        eventually(lambda: a.client().js_pub("s.p", "only on a and c"), 20, "an ack")
    a.stop()
    c.kill()
    c.wipe()
    shutil.move(c.store + ".old", c.store)
    for _ in range(5):  # their term gets ahead of a's
        for node in (b, c):
            node.kill()
        for node in (b, c):
            node.start(wait=False)
        eventually(lambda: b.client().js_pub("s.p", "another"), 20, "an ack")
    a.start(wait=False)
    a.wait_log("has committed other entries than this node", 20)
    assert a.running() and not a.quarantined()


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGUSR2], ids=["stop", "lame-duck"])
def test_two_of_five_that_stop_on_purpose_lose_their_votes(env, number):
    env.only_gannet()
    nodes = list(env.cluster(5, "-c", env.file("accounts.conf", ACCOUNTS)).wait_jetstream())

    def has_become(node, role):
        return re.findall(rf"Node {node.name} \S+ is a (\w+)", nodes[0].log())[-1:] == [role]

    make(nodes[0])
    voters(nodes[0], 5)
    for node in nodes[3:]:
        node.stop(number)
    eventually(lambda: all(has_become(node, "standby") for node in nodes[3:]), 30, "three voters")
    nodes[2].kill()
    publisher = Publisher(nodes[:2]).start()
    publisher.wait_acks(20, 30, "progress with two of the three that stay")
    for node in nodes[2:]:
        node.start()
    eventually(lambda: all(has_become(node, "voter") for node in nodes[3:]), 30, "five voters")
    check_kept(publisher.finish(), nodes)
