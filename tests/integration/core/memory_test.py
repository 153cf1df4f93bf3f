"""Clients that stall or flood take a bounded amount of a node's memory, and JetStream waits for slow readers."""

import contextlib
import json
import os
import resource
import socket
from pathlib import Path

import pytest

import backups
import fronts
import leaves
import natsraw
from js_helpers import SECOND, consumer, info, make, sequences
from servers import eventually, free_port

MIB = 2**20
BUDGET = 16 * MIB  # Twice the larger of memory_budget and max_pending is for connections.
CONFIG = backups.ACCOUNTS + 'max_pending: 16MB\nwrite_deadline: "120s"\njetstream { memory_budget: 16MB }'
COUNT, SIZE = 300, 100_000  # About twice max_pending.
FAR = "2200-01-01T00:00:00Z"


@pytest.fixture(autouse=True)
def gannet(env):
    env.only_gannet()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


def start(env, size=1, config=CONFIG):
    args = ("-c", env.file("memory.conf", config))
    nodes = [env.server(*args, start=False)] if size == 1 else env.cluster(size, *args, start=False)
    for node in nodes:
        node.monitored().start(wait=False)
    return [node.wait_ready() for node in nodes]


def stalled(node):
    """Returns a client whose kernel buffers little."""
    client = node.login("a", "a")
    client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
    return client


def pending(node):
    return [one["pending_bytes"] for one in node.json("/connz?limit=2000")["connections"]]


def filled(node, **config):
    client = backups.login(node)
    make(client, allow_direct=True, **config)
    return client


def pull(client, name, **ask):
    sub = client.sub(client.new_inbox())
    client.pub(f"$JS.API.CONSUMER.MSG.NEXT.S.{name}", json.dumps({"batch": COUNT, **ask}), sub.subject)
    return sub


def push(client, **config):
    sub = client.sub(client.new_inbox(), config.get("deliver_group"))
    config = {"deliver_subject": sub.subject, **config}
    client.pub("$JS.API.CONSUMER.CREATE.S", json.dumps({"stream_name": "S", "config": config}), "unheard")
    return sub


def direct(client):
    sub = client.sub(client.new_inbox())
    client.pub("$JS.API.DIRECT.GET.S", json.dumps({"seq": 1, "batch": COUNT, "max_bytes": 2**30}), sub.subject)
    return sub


READERS = {
    "pull": lambda client: pull(client, "acked"),
    "pull without acks": lambda client: pull(client, "unacked"),
    "pull that does not wait": lambda client: pull(client, "acked", no_wait=True),
    "local pull": lambda client: pull(client, "local"),
    "push": lambda client: push(client, ack_policy="explicit", ack_wait=backups.HOUR_NS),
    "push to a group": lambda client: push(client, ack_policy="none", deliver_group="g"),
    "local push": lambda client: push(client, ack_policy="none", mem_storage=True, num_replicas=1),
    "direct get": direct,
}


@pytest.mark.parametrize("size", [1, 3])
def test_jetstream_waits_for_a_stalled_reader_and_keeps_the_order(env, size):
    nodes = start(env, size)
    admin = filled(nodes[0])
    backups.fill(admin, "s.a", COUNT, SIZE)
    node = nodes[0] if size == 1 else next(node for node in nodes if node.meta()["leader"] != node.name)
    for kind, read in READERS.items():
        client = stalled(node)
        consumer(client, "S", "acked", ack_wait=backups.HOUR_NS)
        consumer(client, "S", "unacked", ack_policy="none")
        local = {"name": "local", "ack_policy": "none", "mem_storage": True, "num_replicas": 1}
        local["inactive_threshold"] = 60 * SECOND
        client.api("CONSUMER.CREATE.S.local", {"stream_name": "S", "config": local})
        sub = read(client)
        eventually(lambda: max(pending(node)) > MIB, 30, f"output for the {kind}")
        admin.js_pub("s.a")  # A round through the log, in which the node could have sent more.
        assert max(pending(node)) < 3 * MIB, kind
        got = sub.take(COUNT, 60)
        order = [int(m.header("Nats-Sequence")) for m in got] if kind == "direct get" else sequences(got)
        assert order == list(range(1, COUNT + 1)), kind
        for name in ("acked", "unacked", "local"):
            client.api(f"CONSUMER.DELETE.S.{name}", timeout=30)
        client.close()
    assert node.json("/varz")["slow_consumers"] == 0


@pytest.mark.parametrize("size", [1, 3])
def test_a_pull_without_acks_from_an_interest_stream_waits_for_its_reader(env, size):
    nodes = start(env, size)
    admin = filled(nodes[0], retention="interest")
    consumer(admin, "S", "C", ack_policy="none")
    backups.fill(admin, "s.a", COUNT, SIZE)
    node = nodes[0] if size == 1 else next(node for node in nodes if node.meta()["leader"] != node.name)
    if size > 1:  # The reader's node tells the leader to pause, so the leader must not commit without that node.
        next(other for other in nodes if other.name not in (node.name, node.meta()["leader"])).kill()
    admin = backups.login(node)
    assert info(admin, "S", "C")["num_pending"] == COUNT
    sub = pull(stalled(node), "C")
    eventually(lambda: max(pending(node)) > MIB, 30)
    for _ in range(30):  # Rounds through the log, in which the node could have sent more.
        admin.js_pub("s.a")
    assert info(admin, "S", "C")["num_pending"] > COUNT // 2
    assert sequences(sub.take(COUNT, 60)) == list(range(1, COUNT + 1))


def test_a_stalled_worker_does_not_hold_up_the_others(env):
    [node] = start(env)
    admin = filled(node)
    backups.fill(admin, "s.a", COUNT, SIZE)
    consumer(admin, "S", "C", ack_wait=backups.HOUR_NS)
    slow = stalled(node)
    sub = pull(slow, "C")
    eventually(lambda: max(pending(node)) > MIB, 30)
    left = info(admin, "S", "C")["num_pending"]
    assert left > COUNT // 2
    others = sequences(admin.fetch("S", "C", COUNT // 2, timeout=60))
    assert sorted(others + sequences(sub.take(COUNT // 2, 60))) == list(range(1, COUNT + 1))


def test_a_delivery_that_waits_for_room_does_not_time_out(env):
    [node] = start(env)
    admin = filled(node)
    backups.fill(admin, "s.a", COUNT, SIZE)
    consumer(admin, "S", "C", ack_wait=2 * SECOND, max_deliver=1)
    given_up = admin.sub("$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.>")
    admin.flush()
    sub = pull(stalled(node), "C")
    given_up.next(30)  # The messages that were sent do time out.
    consumer(admin, "S", "later", ack_wait=2 * SECOND, headers_only=True, max_ack_pending=1)
    assert len(admin.fetch("S", "later", 2, timeout=30)) == 2
    assert sequences(sub.take(COUNT, 60)) == list(range(1, COUNT + 1))


def stall_pulling(admin, clients):
    backups.fill(admin, "s.a", 100, SIZE)
    for number, client in enumerate(clients):
        consumer(admin, "S", f"c{number}")
        pull(client, f"c{number}")


def stall_subscribing(admin, clients):
    for client in clients:
        client.sub("news")
        client.flush()
    for _ in range(2000):
        admin.pub("news", bytes(4000))
    admin.flush(120)


def send_unblocked(clients, data):
    for client in clients:
        client.sock.setblocking(False)
        with contextlib.suppress(OSError):
            client.sock.send(data)


def stall_sending(_, clients):
    send_unblocked(clients, b"PUB s.a 1000000\r\n" + os.urandom(900_000))


def flood(_, clients):
    send_unblocked(clients, b"PUB s.a unread 1000\r\n%s\r\n" % os.urandom(1000) * 900)


@pytest.mark.parametrize("misbehave", [stall_pulling, stall_subscribing, stall_sending, flood])
def test_many_clients_of_one_account_stay_within_its_share(env, misbehave):
    [node] = start(env)
    admin, other = filled(node, max_bytes=32 * MIB), backups.login(node, "b")
    make(other)
    consumer(other, "S", "C")
    clients = [stalled(node) for _ in range(200)]
    misbehave(admin, clients)
    used = eventually(lambda: (bytes_ := node.metric("nats_gannet_connection_memory_bytes")) > MIB and bytes_, 30)
    for _ in range(10):
        other.js_pub("s.a", bytes(500_000), timeout=30)
        assert len(other.fetch("S", "C", 1, timeout=30)) == 1
        used = max(used, node.metric("nats_gannet_connection_memory_bytes"))
    assert used < 2 * BUDGET
    assert (node.json("/varz")["slow_consumers"] != 0) == (misbehave is stall_subscribing)


@pytest.mark.time_limit(300)
@pytest.mark.parametrize("misbehave", [stall_pulling, stall_subscribing, stall_sending, flood])
def test_a_thousand_clients_fit_into_a_container_of_512_mib(env, misbehave):
    [node] = start(env, config=backups.ACCOUNTS + "jetstream { memory_budget: 64MB }")
    if "libasan" in Path(f"/proc/{node.process.pid}/maps").read_text():
        pytest.skip("a sanitizer takes memory of its own")
    admin, other = filled(node, max_bytes=32 * MIB), backups.login(node, "b")
    make(other)
    clients = [stalled(node) for _ in range(1000)]
    misbehave(admin, clients)
    for _ in range(100):
        other.js_pub("s.a", bytes(100_000), timeout=30)
    assert node.figure("status", "VmHWM") * 1024 < 400 * MIB


@pytest.mark.parametrize(
    "line",
    ["SUB {0}" + ".a" * 1000 + " x{0}", "SUB a {0}" + "q" * 4000 + " x{0}", "SUB a {0}" + "x" * 4000],
    ids=["deep subjects", "long groups", "long ids"],
)
def test_subscriptions_are_refused_before_they_take_too_much_memory(env, line):
    [node] = start(env)
    client, other = node.login("a", "a"), backups.login(node, "b")
    count = 300 if ".a" in line else 10000
    client.send("".join(line.format(number) + "\r\n" for number in range(count)).encode())
    client.flush(60)
    assert "maximum subscriptions exceeded" in client.errors[0].lower()
    assert count // 4 < count - len(client.errors) < count
    make(other)
    client.close()
    eventually(lambda: node.json("/varz")["subscriptions"] < 100, 30)
    make(backups.login(node))


def test_waiting_pulls_are_refused_before_they_take_too_much_memory(env):
    [node] = start(env)
    client, other = filled(node), backups.login(node, "b")
    make(other)
    for one in client, other:
        consumer(one, "S", "C", max_waiting=10**9)
    inbox, count = client.sub("inbox.*"), 10000
    for number in range(count):
        client.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", "1", f"inbox.{number}" + "x" * 3900)
    assert inbox.next(60).status == 409
    assert count // 2 < info(client, "S", "C")["num_waiting"] < count
    other.js_pub("s.a")
    assert len(other.fetch("S", "C", 1, timeout=30)) == 1
    second = backups.login(node)  # The deletion answers all pulls, which is more than `client` may have pending.
    second.api("CONSUMER.DELETE.S.C", timeout=30)
    consumer(second, "S", "C")
    second.js_pub("s.a")
    assert len(second.fetch("S", "C", 1, timeout=30)) == 1


def test_a_payload_that_many_subscribers_share_counts_once(env):
    [node] = start(env)
    clients = [stalled(node) for _ in range(20)]
    subs = [client.sub("news") for client in clients]
    for client in clients:
        client.flush()
    publisher = backups.login(node)
    for _ in range(10):
        publisher.pub("news", bytes(1_000_000))
    publisher.flush(60)
    assert sum(pending(node)) > 2 * BUDGET
    assert [len(sub.take(10, 60)) for sub in subs] == [10] * len(subs)


def test_stalled_senders_make_way_for_a_large_message(env):
    [node] = start(env, config=CONFIG.replace("120s", "1s"))
    admin = filled(node)
    clients = [stalled(node) for _ in range(12)]
    stall_sending(admin, clients)
    eventually(lambda: node.metric("nats_gannet_connection_memory_bytes") > 7 * MIB, 30)
    assert admin.js_pub("s.a", bytes(1_000_000), timeout=60)["seq"] == 1
    with pytest.raises(natsraw.Closed):
        for client in clients:
            client.wait(lambda: False, 30, "end")


def test_a_link_that_announces_too_much_is_closed(env):
    port = free_port()
    [node] = start(env, config=CONFIG + "\n" + leaves.listens(port))
    other = leaves.RawLeaf(port, user="b", **{"pass": "b"})
    for _ in range(2):  # The memory of a closed link is free again.
        link, count = leaves.RawLeaf(port, user="a", **{"pass": "a"}), 0
        while link.flush():
            assert count < 300
            link.send("".join(f"LS+ {count + i}{'.a' * 1000}\r\n" for i in range(10)))
            count += 10
        assert count > 50
        link.close()
        eventually(lambda: len(leaves.links(node)) == 1, 30)
    node.wait_log("closed: maximum subscriptions exceeded")
    other.send("LS+ news\r\n")
    assert other.flush()
    other.close()
    make(backups.login(node))


def test_a_front_whose_clients_subscribe_too_much_is_closed(env):
    port = free_port()
    [node] = start(env, config=CONFIG + "\n" + leaves.listens(port))
    config = fronts.front_config([f"a:a@127.0.0.1:{port}"], "jetstream { enabled: false, memory_budget: 64MB }")
    front = env.server(name="front", start=False).configure(config).start()
    fronts.wait_served(front)
    client = front.client()
    client.send("".join(f"SUB a {number}{'x' * 4000}\r\n" for number in range(10000)).encode())
    node.wait_log("closed: maximum subscriptions exceeded", 60)
    client.close()
    eventually(lambda: make(front.client()), 60)


def test_stalled_clients_of_a_node_without_jetstream_leave_its_route_up(env):
    config = env.file("memory.conf", CONFIG.replace("jetstream { ", "jetstream { enabled: false, "))
    node = env.server("-c", env.file("engine.conf", CONFIG), start=False).monitored().join([])
    plain = env.server("-c", config, name="plain", jetstream=False, start=False).monitored().join([node])
    admin = filled(node.start())
    other = backups.login(plain.start(), "b")
    make(other)
    backups.fill(admin, "s.a", COUNT, SIZE)
    clients = [stalled(plain) for _ in range(20)]
    for number, client in enumerate(clients):
        client.sub(f"to.{number}")
        client.api("INFO", timeout=30)
    for number in range(len(clients)):
        consumer(admin, "S", f"c{number}", deliver_subject=f"to.{number}", ack_wait=backups.HOUR_NS, pause_until=FAR)
    for number in range(len(clients)):
        admin.pub(f"$JS.API.CONSUMER.PAUSE.S.c{number}", "{}", "unheard")
    queued = [0]

    def many_closed():
        other.js_pub("s.a", timeout=30)
        queued.extend(route["pending_size"] for route in node.json("/routez")["routes"])
        return plain.json("/varz")["slow_consumers"] >= len(clients) // 2

    eventually(many_closed, 60)
    assert max(queued) < 3 * MIB and "PEER-LOST" not in node.log()
    assert info(admin, "S", "c0")["ack_floor"]["stream_seq"] == 0
