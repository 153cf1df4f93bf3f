"""disk_test - full disks: publishes are refused in the protocol's words, all else goes on, and it ends by itself."""
import glob
import os
import time

import disks
from damage import CLASSES, change
from full_disks import change_a_consumer, holds_all, on_disks, publish, refused
from natsraw import ApiError, Closed, Timeout
from replicated import follower_of, left_behind, make
from runner import Skip
from servers import eventually


def test_publishes_are_refused_below_the_reserve_and_all_else_goes_on(env):
    node = env.server("-c", env.file("reserve.conf", "jetstream { disk_reserve: 1000TB }\n")).wait_jetstream()
    c = node.client()
    node.wait_log("Publishes are refused")
    make(node, allow_direct=True, num_replicas=1)
    assert refused(c)
    assert c.api("STREAM.INFO.S")["state"]["messages"] == 0
    c.api("CONSUMER.DURABLE.CREATE.S.D", {"stream_name": "S", "config": {
        "durable_name": "D", "ack_policy": "explicit"}})
    c.api("STREAM.DELETE.S")
    assert "DISK-FULL" in node.log()


def full_and_free(node, folder):
    """Until publishes are refused; then nothing acknowledged is lost, reads and deletes go on; then room again."""
    c = node.client()
    acked, number = {}, 0
    body = os.urandom(10000).hex()  # packing makes little of it
    end = time.monotonic() + 60
    while time.monotonic() < end:
        try:
            acked[c.js_pub("s.p", f"{number} {body}", 5.0)["seq"]] = number
            number += 1
        except ApiError as e:
            assert (e.code, e.err_code) == (503, 10077), e
            break
    else:
        raise AssertionError("never full")
    assert node.running()
    seq = max(acked)
    m = c.request("$JS.API.DIRECT.GET.S", b'{"seq": %d}' % seq, 5.0)
    assert m.data.decode() == f"{acked[seq]} {body}"
    time.sleep(2.5)  # what is acknowledged goes to its tables
    disks.fill(folder, 1 << 20)
    time.sleep(1.5)
    for _ in range(50):
        assert refused(c)
    c.api("STREAM.MSG.DELETE.S", {"seq": seq}, timeout=5)
    assert c.request("$JS.API.DIRECT.GET.S", b'{"seq": %d}' % seq, 5.0).status == 404
    assert node.running()
    disks.free(folder)
    c.api("STREAM.PURGE.S", {"keep": 10}, timeout=10)
    start = time.monotonic()
    eventually(lambda: not refused(c), 30, "room again")
    took = time.monotonic() - start
    left = c.api("STREAM.INFO.S")["state"]["messages"]
    assert 11 <= left <= 13, left
    return took


def test_a_full_disk_of_one_node(env):
    node = env.server(start=False)
    disk = disks.SmallDisk(node.store)
    try:
        if not disk.mounted:
            raise Skip("only root can mount a small disk")
        node.start().wait_jetstream()
        make(node, allow_direct=True, num_replicas=1)
        for _ in range(2):
            full_and_free(node, disk.folder)
        node.stop()
        for reserve in glob.glob(f"{node.store}/jetstream/log/reserve*"):  # With them, the node would start.
            os.unlink(reserve)
        disks.fill(disk.folder)
        before = node.log().count("the store's writes wait")
        node.start(wait=False)
        eventually(lambda: node.log().count("the store's writes wait") > before, 20, "why it doesn't start")
        disks.free(disk.folder)
        node.wait_jetstream()
        assert not refused(node.client())
        node.stop()
    finally:
        node.kill()
        disk.unmount()


def all_current(nodes):
    for node in nodes:
        with node.client(timeout=3) as client:
            replicas = client.api("STREAM.INFO.S", timeout=3)["cluster"]["replicas"]
        if sum(1 for r in replicas if r["current"] and not r.get("offline")) != len(list(nodes)) - 1:
            return False
    return True


def one_full_then_all(nodes, folders):
    make(nodes[0], allow_direct=True)
    client, acked = nodes[0].client(), {}
    leader = client.api("STREAM.INFO.S")["cluster"]["leader"]
    client.close()
    full = next(i for i, n in enumerate(nodes) if n.name == leader)
    other = nodes[(full + 1) % 3]
    disks.fill(folders[full])
    publish(other, acked, 200)  # more than goes into one flush
    nodes[full].wait_log("so that they reconnect to another node")
    assert nodes[full].stop() == 0, "its store waits for room"
    nodes[full].start(wait=False)
    publish(other, acked, 10)
    disks.free(folders[full])
    eventually(lambda: all_current(nodes), 60, "that the node is back")
    for folder in folders:
        disks.fill(folder)
    client = other.client()
    eventually(lambda: refused(client), 10, "a refusal")
    for folder in folders:
        disks.free(folder)
    publish(other, acked, 10)
    eventually(lambda: all_current(nodes), 60, "that all are well")
    for node in nodes:
        assert node.running()
        holds_all(node, acked)


def test_full_disks_in_a_cluster(env):
    on_disks(env, disks.SmallDisk, lambda nodes, own: one_full_then_all(nodes, [d.folder for d in own]))


def fill_until_the_log_pauses(nodes, own):
    make(nodes[0], allow_direct=True)
    client, acked = nodes[0].client(), {}
    publish(nodes[0], acked, 5)
    try:
        for _ in range(10000):
            for disk in own:
                disks.fill(disk.folder)
            change_a_consumer(client, 10)
    except Timeout:
        pass
    assert "no disk space is left for the Raft log" in nodes[0].log()
    return acked


def restarts_with_a_waiting_write(nodes, own):
    acked = fill_until_the_log_pauses(nodes, own)
    follower, _ = follower_of(nodes)
    client = follower.restart().client()
    replies = client.sub("reply")
    client.pub("$JS.API.STREAM.PURGE.S", b'{"seq": 1}', "reply")
    client.flush()
    holds_all(follower, acked)
    assert replies.none(), "the write must still wait"
    holds_all(follower.restart(), acked)
    for disk in own:
        disks.free(disk.folder)
    publish(follower, acked, 5)
    holds_all(follower, acked)


def test_a_node_reads_after_a_restart_while_its_first_write_waits_for_disk_space(env):
    on_disks(env, disks.SmallDisk, restarts_with_a_waiting_write)


def no_byte_left(nodes, own):
    acked = fill_until_the_log_pauses(nodes, own)
    name = nodes[1].client().api("STREAM.INFO.S")["cluster"]["leader"]
    leader = next(n for n in nodes if n.name == name)
    leader.kill()
    others = [n for n in nodes if n is not leader]
    for node in others:
        holds_all(node, acked)
        assert node.client().api("STREAM.INFO.S")["cluster"]["leader"] != name
    for disk in own:
        disks.free(disk.folder)
    publish(others[0], acked, 5)


def test_reads_and_elections_go_on_when_no_disk_has_a_byte_left(env):
    on_disks(env, disks.SmallDisk, no_byte_left)


def a_long_log_on_full_disks(nodes, own):
    make(nodes[0], max_msgs=1)
    away, others = follower_of(nodes)
    away.stop()
    client = others[0].client()
    for _ in range(400):
        client.js_pub("s.p", os.urandom(1 << 18), 20)
    for disk in own:
        disks.fill(disk.folder)
    change_a_consumer(client, 8500)  # a page each: more than two segments


def test_the_log_for_who_is_away_gives_way_when_no_byte_is_left(env):
    on_disks(env, lambda store: disks.SmallDisk(store, "800m"), a_long_log_on_full_disks)


def more_than_half_full(nodes, _):
    def publish_megabytes(through, count):
        client = through.client()
        for _ in range(count * 4):
            client.js_pub("s.p", os.urandom(1 << 18), 20)

    def heals(times):
        eventually(lambda: node.log().count("needs the space") >= times, 60, "that it makes room")
        eventually(lambda: all_current(nodes), 60, "that all are well")
        holds_all(node, acked)

    make(nodes[0], allow_direct=True)
    (node, others), acked = follower_of(nodes), {}
    publish(node, acked, 5)
    publish_megabytes(node, 170)
    with left_behind(node, others):
        publish_megabytes(others[0], 40)
    follower, (leader,) = follower_of(others)
    follower.stop()
    node.start(wait=False)
    eventually(lambda: node.log().count("no room for the checkpoint") >= 2, 60, "two offers of the leader's checkpoint")
    assert "needs the space" not in node.log(), "it deleted its state while only one other node had it"
    follower.start()
    eventually(lambda: "a checkpoint at" in follower.log(), 90, "the follower's checkpoint")
    assert "deleting this node's checkpoint" not in leader.log(), "the leader waited until its own had expired"
    heals(1)  # its state is too old
    node.stop()
    change(CLASSES["meta"][0](node), "delete", None, None)
    node.start(wait=False)
    heals(2)  # all is set aside


def test_a_node_whose_data_takes_most_of_its_disk_makes_room_for_a_copy(env):
    on_disks(env, lambda store: disks.SmallDisk(store, "400m"), more_than_half_full,
             "-c", env.file("small.conf", "jetstream { raft_log_max: 1MB }\n"))


def one_hangs_then_all(nodes, own):
    make(nodes[0])
    client = nodes[0].client()
    leader = client.api("STREAM.INFO.S")["cluster"]["leader"]
    client.close()
    for node, disk in sorted(zip(nodes, own), key=lambda pair: pair[0].name != leader)[:2]:
        client, other = node.client(), next(n for n in nodes if n is not node)
        disk.freeze()
        start = time.monotonic()
        publish(other, {}, 1)  # something to write
        try:
            client.wait(lambda: False, 20, "")
        except Closed:
            pass
        assert client.closed and time.monotonic() - start < 15, "its clients stay with a node whose disk hangs"
        disk.thaw()
        eventually(lambda n=node: not refused(n.client()), 20, "that it serves again")
    eventually(lambda: all_current(nodes), 60, "that all are well")
    clients = [n.client() for n in nodes]
    for disk in own:
        disk.freeze()
    clients[0].pub("s.p", "x")
    time.sleep(7)
    for disk in own:
        disk.thaw()
    for client in clients:
        client.js_pub("s.p", "x", 20)  # nobody was sent away: there was nowhere to go


def test_clients_leave_a_node_whose_disk_hangs_while_others_go_on(env):
    on_disks(env, disks.HangingDisk, one_hangs_then_all)


def the_leaders_store_hangs(nodes, own):
    make(nodes[0], max_msgs=10)
    name = nodes[0].client().api("STREAM.INFO.S")["cluster"]["leader"]
    leader, disk = next(pair for pair in zip(nodes, own) if pair[0].name == name)
    (healthy, _), (_, second_disk) = (pair for pair in zip(nodes, own) if pair[0] is not leader)
    client, body = healthy.client(), "x" * 1000000
    disk.freeze()
    second_disk.freeze()  # One working store is enough, since all logs are written.
    for _ in range(500):  # more than it keeps in memory, and appends without applying it
        eventually(lambda: client.js_pub("s.p", body, 30), 25, "an ack")  # what waited for long is refused
    assert client.api("STREAM.INFO.S")["cluster"]["leader"] == healthy.name
    disk.thaw()
    second_disk.thaw()
    eventually(lambda: leader.client().api("STREAM.INFO.S")["state"]["last_seq"] == 500, 60, "that it has all")


def test_a_leader_whose_store_hangs_hands_over_though_its_log_is_written(env):
    on_disks(env, lambda store: disks.HangingDisk(os.path.join(store, "jetstream", "data"), image=store + ".img"),
             the_leaders_store_hangs)
