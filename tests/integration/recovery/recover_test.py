"""recover_test - most nodes of a cluster are lost for good: one that is left goes on alone, by command."""
import os
import shutil

import servers
from damage import replaced
from replicated import ACCOUNTS, Publisher, alone, check_kept, contents, joining, leader_of, make, three, voters
from servers import eventually


def go_on_alone(node):
    out = node.salvage("--yes-i-lost-a-majority")
    assert out.returncode == 0 and "only member of its cluster now" in out.stdout, out
    node.start().wait_jetstream()


def publish(nodes, count):
    publisher = Publisher(nodes).start()
    eventually(lambda: len(publisher.acked) > count, 30, "progress")
    return publisher.finish()


def test_one_of_three_is_left_and_the_others_join_it_empty(env):
    env.only_gannet()
    nodes = three(env, ACCOUNTS)
    acked = publish(nodes, 300)
    check_kept(acked, nodes)
    for node in nodes:
        node.kill()
    for node in nodes[1:]:
        node.wipe()
    go_on_alone(nodes[0])
    check_kept(acked, nodes[:1])
    for node in nodes[1:]:
        node.start()
    for node in nodes:
        node.wait_jetstream()
        voters(node, 3)
    nodes[0].kill()
    c = eventually(lambda: nodes[1].client(), 10, "a client")
    assert eventually(lambda: c.js_pub("s.1", "more", timeout=3), 30, "an acknowledgement without the first")
    nodes[0].start().wait_jetstream()
    for node in nodes:
        assert len(eventually(lambda n=node: contents(n), 30, "the messages")) >= len(acked) + 1


def test_a_member_whose_config_names_no_cluster_says_so_and_serves_core_clients(env):
    env.only_gannet()
    nodes = three(env, ACCOUNTS)
    acked = publish(nodes, 10)
    for node in nodes:
        node.kill()
    one = nodes[0]
    words, one.args = one.args, []
    one.start()
    assert "its config names no cluster" in one.log(), one.log()[-2000:]
    client = one.client()
    heard = client.sub("core")
    client.pub("core", "x")
    assert heard.next(5).data == b"x"
    one.kill()
    one.args = words
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_jetstream()
    check_kept(acked, nodes)


def health(node, asked=None):
    with (asked or node).login("sys", "sys") as c:
        body = b'{"server_name":"%s","exact_match":true}' % node.name.encode()
        return c.request("$SYS.REQ.SERVER.PING.HEALTHZ", body, 3.0).json()["data"].get("error", "")


def test_two_of_three_came_back_empty_and_the_third_says_what_to_do(env):
    """What only the two had may be lost, or on disks that turn up again: no node decides that."""
    env.only_gannet()
    nodes = three(env, ACCOUNTS)
    acked = publish(nodes, 100)
    check_kept(acked, nodes)
    for node in nodes[:2]:
        node.kill()
    for node in nodes[:2]:
        node.wipe()
        node.start()
    # It lets no client in: for a minute it takes the others for a majority that it can't reach.
    eventually(lambda: "2 of 3 voters came back without their data" in health(nodes[2], nodes[0]), 30, "its health")
    nodes[2].wait_log("gannet salvage --store", 30)
    for node in nodes[:2]:
        eventually(lambda n=node: "see the log of n3" in health(n), 30, f"the health of {node.name}")
    nodes[2].stop()
    eventually(lambda: "n3, which had data, isn't here" in health(nodes[0]), 30, "whom they wait for")
    go_on_alone(nodes[2])
    for node in nodes:
        voters(node, 3)
    check_kept(acked, nodes)


def test_a_node_without_a_vote_has_all_that_is_left(env):
    """A second node stays without one. The last leader's name is all that it knows of: that is none."""
    env.only_gannet()
    conf = env.file("accounts.conf", ACCOUNTS)
    first = alone(env, "n1", "-c", conf)
    first.wait_jetstream()
    make(first, num_replicas=1)
    second = joining(env, "n2", [first], "-c", conf)
    acked = publish([first], 100)
    check_kept(acked, [first, second])
    first.kill()
    first.wipe()
    first.args += ["--routes", second.route]
    first.start()
    second.wait_log("1 of 1 voters came back without their data", 30)
    second.stop()
    go_on_alone(second)
    check_kept(acked, [second])
    eventually(lambda: "n1 " in second.log() and "receives the log" in second.log(), 30, "that the first joins")


def test_who_was_given_up_and_comes_back_joins_as_somebody_new(env):
    """Together they would be a majority of what was: they must not go on as that."""
    env.only_gannet()
    nodes = three(env, ACCOUNTS)
    acked = publish(nodes, 100)
    check_kept(acked, nodes)
    nodes.kill()
    go_on_alone(nodes[0])
    assert nodes[0].client().js_pub("s.new", "new", timeout=5)["seq"] == len(acked) + 1
    for node in nodes[1:]:
        node.start(wait=False)
    for node in nodes:
        eventually(lambda n=node: "new" in contents(n).values(), 60, f"what is true now, through {node.name}")
        voters(node, 3)
    for node in nodes[1:]:
        assert "the cluster was recovered without this node" in node.log()
        assert len(replaced(node)) == 1
    assert not replaced(nodes[0]) and leader_of(nodes[1])


def test_a_cluster_at_work_gives_way_to_nobody(env):
    """Somebody took a stopped node for all that was left."""
    env.only_gannet()
    nodes = three(env, ACCOUNTS)
    acked = publish(nodes, 100)
    nodes[0].stop()
    assert nodes[0].salvage("--yes-i-lost-a-majority").returncode == 0
    nodes[0].start(wait=False)
    eventually(lambda: any("made a cluster of its own" in n.log() for n in nodes[1:]), 20, "the refusal")
    check_kept(acked, nodes[1:])
    assert not replaced(nodes[1]) and not replaced(nodes[2])
    nodes[0].stop()
    nodes[0].wipe()
    nodes[0].start().wait_jetstream()
    check_kept(acked, nodes)


def test_who_waited_for_the_others_state_goes_on_with_its_own(env):
    env.only_gannet()
    nodes = three(env, ACCOUNTS)
    acked = publish(nodes, 100)
    check_kept(acked, nodes)
    for node in nodes:
        node.kill()
    with open(os.path.join(nodes[0].store, "jetstream", "damaged"), "w") as mark:
        mark.write("a stored message can't be read\n")  # as a process that ends for it does
    go_on_alone(nodes[0])
    check_kept(acked, nodes[:1])


def test_only_a_member_can_go_on_alone(env):
    env.only_gannet()
    node = env.server("--cluster_name", "c1", "--cluster", f"nats://127.0.0.1:{servers.free_port()}", "--routes",
                      f"nats://127.0.0.1:{servers.free_port()}")
    node.stop()
    out = node.salvage("--yes-i-lost-a-majority")
    assert out.returncode != 0 and "was no member" in out.stdout, out


def put_back_older_copy(old, other):
    """Its node has forgotten what it promised since, and the others know of a later start of that disk."""
    old.stop()
    shutil.copytree(old.store, old.folder + "/copy")
    for _ in range(2):
        old.start().wait_jetstream()
        acked = other.client().js_pub("s.1", "later", timeout=20)["seq"]
        old.kill()
    old.wipe()
    shutil.copytree(old.folder + "/copy", old.store)
    old.start(wait=False)
    eventually(lambda: len(contents(old)) == acked, 60, "what it had before, and what it had not")
    voters(other, 3)
    assert "put back from an older copy" in old.log() and len(replaced(old)) == 1


def test_a_store_put_back_from_an_older_copy_is_filled_anew(env):
    env.only_gannet()
    nodes = three(env, ACCOUNTS)
    put_back_older_copy(nodes[2], nodes[0])


def test_a_seeds_store_put_back_from_an_older_copy_is_filled_anew(env):
    """It calls nobody: the others tell it."""
    env.only_gannet()
    conf = env.file("accounts.conf", ACCOUNTS)
    seed = alone(env, "n1", "-c", conf)
    seed.wait_jetstream()
    make(seed, num_replicas=1)
    others = [joining(env, name, [seed], "-c", conf) for name in ("n2", "n3")]
    voters(others[1], 3)
    put_back_older_copy(seed, others[1])
