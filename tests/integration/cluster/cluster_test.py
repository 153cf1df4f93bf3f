"""cluster_test - three nodes as processes: what goes across them, what a crash of each leaves."""
import base64
import signal
import threading
import time

import natsraw
import servers
from js_helpers import consumer_body
from natsraw import NatsError
from replicated import Publisher, all_current, check_kept, contents, make, stream_state, three
from servers import eventually

# ---- core ----

def test_messages_go_across_nodes(env):
    nodes = env.cluster(3)
    clients = [n.client() for n in nodes]
    subs = [c.sub("x.>") for c in clients]
    for c in clients:
        c.flush()

    def across():
        for i, c in enumerate(clients):
            c.pub(f"x.probe{i}", "p")
        for c in clients:
            c.flush()
        return all(len({m.subject for m in s.msgs}) == 3 for s in subs)
    eventually(across, 10, "interest everywhere")
    time.sleep(0.2)
    for c, s in zip(clients, subs):
        c.flush()
        s.msgs.clear()
    for i, c in enumerate(clients):
        for k in range(100):
            c.pub(f"x.{i}", str(k), headers={"N": str(k)})
    for s in subs:
        got = s.take(300, 10)
        for i in range(3):
            assert [int(m.data) for m in got if m.subject == f"x.{i}"] == list(range(100))
        assert all(m.header("N") == m.data.decode() for m in got)


def test_who_publishes_more_than_a_link_carries_waits(env):
    """Else the link is given up, with all that waits for it, and Raft's goes down, too."""
    nodes = env.cluster(3, "-c", env.file("pending.conf", "max_pending: 512MB"))
    here, there = nodes[0].client(), nodes[1].client()
    sub = there.sub("bulk")
    there.flush()
    eventually(lambda: here.pub("bulk", "") or not sub.none(0.1), 10, "interest")
    here.flush()
    while not sub.none():
        sub.msgs.clear()
    body, left = bytes(1 << 20), 180 << 20
    block = b"PUB bulk %d\r\n%s\r\n" % (len(body), body)
    nodes[1].send_signal(signal.SIGSTOP)
    publisher = threading.Thread(target=lambda: [here.send(block) for _ in range(left // len(body))])
    publisher.start()
    publisher.join(1.5)  # shorter than what makes a node one that is gone
    nodes[1].send_signal(signal.SIGCONT)
    there.sock.settimeout(20)
    while left > 0:
        left -= len(there.sock.recv(1 << 20))
    publisher.join()
    assert not any("is down" in n.log() for n in nodes)


def test_a_queue_group_over_nodes_gets_each_once_and_locals_first(env):
    nodes = env.cluster(3)
    clients = [n.client() for n in nodes]
    subs = [c.sub("q", queue="g") for c in clients[:2]]

    def across():
        clients[2].pub("q", "probe")
        for c in clients:
            c.flush()
        return any(s.msgs for s in subs)
    eventually(across, 10, "interest")
    time.sleep(0.3)
    for c, s in zip(clients, subs):
        c.flush()
        s.msgs.clear()
    for i in range(100):
        clients[2].pub("q", str(i))
    got = []

    def all_there():
        for c, s in zip(clients, subs):
            c.flush()
            got.extend(int(m.data) for m in s.msgs)
            s.msgs.clear()
        return len(got) >= 100
    eventually(all_there, 5, "a hundred messages")
    assert sorted(got) == list(range(100))


def test_a_request_is_answered_from_another_node(env):
    nodes = env.cluster(3)
    server, client = nodes[0].client(), nodes[2].client()
    sub = server.sub("service")
    server.flush()
    inbox = client.new_inbox()
    answers = client.sub(inbox)

    def answered():
        client.pub("service", "?", reply=inbox)
        client.flush()
        server.flush()
        time.sleep(0.05)
        server.flush()
        while sub.msgs:
            server.pub(sub.msgs.popleft().reply, "!")
        server.flush()
        time.sleep(0.05)
        client.flush()
        return [m for m in answers.msgs if m.data == b"!"]
    eventually(answered, 10, "the answer")


def test_clients_are_told_of_all_nodes(env):
    nodes = env.cluster(3)
    want = {f"127.0.0.1:{n.port}" for n in nodes}

    def told():
        c = nodes[1].client()
        urls = set(c.info.get("connect_urls", []))
        c.close()
        return urls >= want
    eventually(told, 10, "connect_urls")


# ---- JetStream ----

def test_each_node_serves_the_same_stream(env):
    nodes = three(env)
    seqs = []
    for i in range(60):
        c = nodes[i % 3].client()
        seqs.append(c.js_pub(f"s.{i}", str(i))["seq"])
        assert c.api("STREAM.MSG.GET.S", {"seq": seqs[-1]})["message"]["subject"] == f"s.{i}"
        c.close()
    assert seqs == list(range(1, 61))
    for node in nodes:
        st = eventually(lambda n=node: (lambda s: s["messages"] == 60 and s)(stream_state(n)), 10, "sixty messages")
        assert st["last_seq"] == 60


def test_a_consumer_is_shared_over_nodes(env):
    nodes = three(env)
    c = nodes[0].client()
    c.api("CONSUMER.DURABLE.CREATE.S.d", consumer_body("d", num_replicas=3))
    for i in range(90):
        c.js_pub("s.1", str(i))
    got = []
    for k in range(9):
        worker = nodes[k % 3].client()
        for msg in worker.fetch("S", "d", 10, 3):
            got.append(int(msg.data))
            worker.double_ack(msg)
        worker.close()
    assert sorted(got) == list(range(90)), len(got)
    eventually(lambda: c.api("CONSUMER.INFO.S.d")["ack_floor"]["stream_seq"] == 90, 10, "the ack floor")
    # One in memory, without acks, lives on the node where it was made.
    c.api("CONSUMER.CREATE.S.e", {"stream_name": "S", "config": {
        "name": "e", "ack_policy": "none", "mem_storage": True, "num_replicas": 1}})
    assert [nodes[k].client().fetch("S", "e", 1, 3)[0].data for k in (1, 2, 0)] == [b"0", b"1", b"2"]


def test_members_of_a_group_get_equal_shares_wherever_they_are(env):
    nodes = three(env)
    members = [nodes[i].client() for i in (0, 0, 0, 1)]
    subs = [m.sub("d.g", "g") for m in members]
    for m in members:
        m.flush()
    c = nodes[2].client()
    c.api("CONSUMER.DURABLE.CREATE.S.g", consumer_body("g", num_replicas=3, deliver_subject="d.g", deliver_group="g"))
    for i in range(200):
        c.js_pub("s.1", str(i))

    def all_there():
        for m in members:
            m.flush()
        return sum(len(s.msgs) for s in subs) == 200
    eventually(all_there, 10, "all messages")
    shares = [len(s.msgs) for s in subs]
    assert min(shares) > 20 and max(shares) < 80, shares


def test_nothing_acknowledged_is_lost_when_each_node_is_killed_in_turn(env):
    nodes = three(env)
    publisher = Publisher(nodes).start()
    for node in nodes:
        publisher.wait_acks(50, 30, "progress before a kill")
        node.kill()
        publisher.wait_acks(100, 30, f"progress without {node.name}")
        node.start().wait_jetstream()
    acked = publisher.finish()
    print(f"  {len(acked)} acknowledged, longest gap {publisher.longest_gap:.2f} s")
    check_kept(acked, nodes)


def test_a_kill_of_all_nodes_at_once_loses_nothing(env):
    nodes = three(env)
    publisher = Publisher(nodes).start()
    eventually(lambda: len(publisher.acked) > 200, 30, "progress")
    nodes.kill()
    publisher.ended.set()
    nodes.start().wait_jetstream()
    check_kept(publisher.finish(), nodes)


def test_a_rolling_restart_loses_nothing(env):
    nodes = three(env)
    publisher = Publisher(nodes).start()
    for node in nodes:
        publisher.wait_acks(50, 30, "progress")
        node.restart()
    acked = publisher.finish()
    print(f"  {len(acked)} acknowledged, longest gap {publisher.longest_gap:.2f} s")
    check_kept(acked, nodes)


def test_a_stop_may_follow_a_lame_duck_that_finds_no_successor(env):
    nodes = three(env)
    leader = nodes.leader("S")
    others = nodes.others(leader)
    others.send_signal(signal.SIGSTOP)
    leader.send_signal(signal.SIGUSR2)
    leader.wait_log("ame duck")
    leader.send_signal(signal.SIGINT)
    time.sleep(0.5)
    others.send_signal(signal.SIGCONT)
    assert leader.process.wait(20) == 0, leader.log()[-2000:]


def test_a_lame_duck_that_was_not_ready_lets_nobody_in(env):
    """Alone it waits for a leader, a second long."""
    nodes = three(env, "lame_duck_grace_period: '2s'")
    nodes.kill()
    last = nodes[0]
    before = len(last.log())
    last.start(wait=False)
    eventually(lambda: "Error trying to connect" in last.log()[before:], 20, "its first turns")
    last.send_signal(signal.SIGUSR2)
    assert last.process.wait(20) == 0
    assert "Listening for client connections" not in last.log()[before:], last.log()[before:]


def test_a_node_that_comes_back_keeps_a_publishers_order(env):
    """It has a stream to learn of, and much before it, when its first client publishes there."""
    nodes = three(env)
    away = nodes[2]
    away.kill()
    make(nodes[0], "T", ["t.>"])
    c = nodes[0].client()
    for i in range(40000):
        c.pub("s.1", b"x" * 100, reply="nobody")
    c.flush(30)
    away.start()
    w = away.client(timeout=30)
    inbox = w.new_inbox()
    acks = w.sub(inbox)
    for i in range(3000):
        w.pub("t.1", str(i), reply=inbox)
        if i % 100 == 0:
            w.flush(30)
    assert len(acks.take(3000, 30)) == 3000
    got = nodes[0].client()
    for i in (*range(300), 2999):
        assert base64.b64decode(got.api("STREAM.MSG.GET.T", {"seq": i + 1})["message"]["data"]) == str(i).encode(), i


def test_a_paused_node_holds_nobody_up_and_catches_up(env):
    nodes = three(env)
    publisher = Publisher(nodes).start()
    for node in nodes:
        publisher.wait_acks(30, 30, "progress")
        node.send_signal(signal.SIGSTOP)
        publisher.wait_acks(100, 40, f"progress while {node.name} is paused")
        node.send_signal(signal.SIGCONT)
        node.wait_jetstream()
    check_kept(publisher.finish(), nodes)


def test_a_node_that_stood_still_gives_out_nothing_that_others_acked_meanwhile(env):
    nodes = three(env)
    members = [n.client() for n in nodes]
    subs = [m.sub("d.g", "g") for m in members]
    for m in members:
        m.flush()
    c = nodes[0].client()
    c.api("CONSUMER.DURABLE.CREATE.S.g", consumer_body("g", num_replicas=3, deliver_subject="d.g", deliver_group="g",
                                                  ack_wait=1_000_000_000))
    for paused in (1, 2, 0):
        others = [i for i in range(3) if i != paused]
        acked = set()

        def all_acked(acked=acked, others=others):
            for i in others:
                members[i].flush()
                while subs[i].msgs:
                    m = subs[i].next()
                    members[i].request(m.reply, b"+ACK")
                    acked.add(m.data)
            return len(acked) == 20
        nodes[paused].send_signal(signal.SIGSTOP)
        for i in range(20):
            members[others[0]].js_pub("s.1", f"{paused}.{i}")
        eventually(all_acked, 20, "all messages at the others")
        for i in others:  # A redelivery that crossed its ack does not belong to the next round.
            members[i].request("$JS.API.STREAM.INFO.S", timeout=20)
            assert {m.data for m in subs[i].msgs} <= acked
            subs[i].msgs.clear()
        nodes[paused].send_signal(signal.SIGCONT)
        members[paused].request("$JS.API.STREAM.INFO.S", timeout=20)  # it has caught up
        assert not subs[paused].msgs, (nodes[paused].name, subs[paused].msgs)


def test_an_ack_wait_shorter_than_a_round_trip_starves_nobody(env):
    nodes = three(env)
    clients = [n.client() for n in nodes]
    clients[0].api("CONSUMER.DURABLE.CREATE.S.d", consumer_body("d", num_replicas=3, ack_wait=20_000))
    for i, c in enumerate(clients):
        c.js_pub("s.1", str(i))
        got = c.fetch("S", "d", 1, 5)
        assert [m.data for m in got] == [str(i).encode()], (i, got)
        c.request(got[0].reply, b"+TERM")


def test_without_a_majority_nothing_is_acknowledged(env):
    nodes = three(env)
    c = nodes[2].client()
    c.js_pub("s.1", "0")
    nodes[0].kill()
    nodes[1].kill()
    try:
        answer = c.js_pub("s.1", "1", timeout=3, headers={"Nats-Msg-Id": "one"})
        raise AssertionError(f"acknowledged by one of three: {answer}")
    except NatsError:
        pass
    nodes[:2].start()
    nodes.wait_jetstream()

    def published():
        with nodes[2].client() as d:
            return d.js_pub("s.1", "1", timeout=3, headers={"Nats-Msg-Id": "one"})
    eventually(published, 30, "an acknowledgement")
    got = contents(nodes[1])
    assert sorted(got.values()) == ["0", "1"], got


def test_a_consumer_goes_on_when_its_leader_is_killed(env):
    nodes = three(env)
    c = nodes[0].client()
    c.api("CONSUMER.DURABLE.CREATE.S.d", consumer_body("d", ack_wait=int(5e9), num_replicas=3))
    for i in range(200):
        c.js_pub("s.1", str(i))
    leader = c.api("CONSUMER.INFO.S.d")["cluster"]["leader"]
    c.close()
    victim = next(n for n in nodes if n.name == leader)
    others = [n for n in nodes if n is not victim]
    done = set()

    def work(node, batch=20):
        with node.client() as w:
            for msg in w.fetch("S", "d", batch, 2):
                w.double_ack(msg)
                assert int(msg.data) not in done, f"{msg.data} was delivered again after its double ack"
                done.add(int(msg.data))
    work(others[0], 60)
    victim.kill()

    def drained():
        try:
            work(others[len(done) % 2])
        except (NatsError, OSError):
            pass
        return len(done) == 200
    eventually(drained, 60, "all messages")


def test_a_watcher_hears_at_once_that_its_node_is_gone(env):
    """Its client listens to the same inbox elsewhere, and answers a gap by asking for another consumer."""
    env.only_gannet()
    nodes = three(env)
    client = nodes[0].client()
    sub = client.sub("watch")
    client.api("CONSUMER.CREATE.S", {"stream_name": "S", "config": {
        "deliver_subject": "watch", "ack_policy": "none", "max_deliver": 1, "flow_control": True,
        "idle_heartbeat": int(2e9)}})
    assert sub.next(5).status == 100  # by now the others have heard of it
    nodes[0].kill()
    got = nodes[1].client().sub("watch").next(10)
    assert natsraw.ack_info(got)["consumer_seq"] == 0, got


def test_a_consumer_begins_in_a_long_stream_while_others_publish(env):
    """Large messages stand for many: what waits for it isn't counted in one turn of the loop."""
    nodes = three(env)
    c = nodes[0].client()
    for i in range(160):
        c.js_pub("s.a" if i % 4 == 0 else "s.b", bytes(1 << 18))
    publisher = Publisher(nodes, "s.b").start()
    for node, start in zip(nodes, (61, 81, 101)):
        w = node.client()
        made = w.api(f"CONSUMER.DURABLE.CREATE.S.d{start}", consumer_body(
            f"d{start}", filter_subject="s.a", deliver_policy="by_start_sequence", opt_start_seq=start, num_replicas=3))
        want = list(range(start, 161, 4))
        assert made["num_pending"] == len(want), made
        got = [natsraw.ack_info(m) for m in w.fetch("S", f"d{start}", len(want), 10)]
        assert [(g["stream_seq"], g["pending"]) for g in got] == list(zip(want, range(len(want) - 1, -1, -1))), got
        inbox = w.new_inbox()
        sub = w.sub(inbox)
        w.api("CONSUMER.CREATE.S", {"stream_name": "S", "config": {
            "deliver_subject": inbox, "filter_subject": "s.a", "ack_policy": "none", "num_replicas": 1,
            "mem_storage": True, "deliver_policy": "by_start_sequence", "opt_start_seq": start}})
        assert [natsraw.ack_info(m)["stream_seq"] for m in sub.take(len(want), 10)] == want
        w.close()
    assert publisher.finish()
    assert all("STATE-DIFFERS" not in n.log() for n in nodes)


def test_an_emptied_node_comes_back_by_itself(env):
    nodes = three(env)
    c = nodes[0].client()
    for i in range(100):
        c.js_pub("s.1", str(i))
    victim = nodes[2]
    victim.kill()
    victim.wipe()
    for i in range(100, 150):
        eventually(lambda k=i: c.js_pub("s.1", str(k), headers={"Nats-Msg-Id": str(k)}), 20, "an acknowledgement")
    victim.start().wait_jetstream()
    d = victim.client()
    msg = eventually(lambda: d.api("STREAM.MSG.GET.S", {"seq": 120}, timeout=3), 60, "a message through it")
    assert base64.b64decode(msg["message"]["data"]) == b"119"
    eventually(lambda: all_current(nodes[0]) and all_current(victim), 60, "three current replicas")
    nodes[1].kill()  # it must be a voter again

    def published():
        with victim.client() as e:
            return e.js_pub("s.1", "150", timeout=3, headers={"Nats-Msg-Id": "last"})
    assert eventually(published, 60, "an acknowledgement with the emptied node")["seq"] == 151


def test_an_emptied_node_keeps_its_first_clients_waiting(env):
    """It knows of no stream yet, and of no other node that could: that isn't 'no responders'."""
    nodes = three(env)
    for victim in nodes[1:]:
        victim.kill()
        victim.wipe()
        victim.start()
        victim.client().js_pub("s.1", victim.name, timeout=30)
        eventually(lambda: all_current(nodes[0]), 60, "three current replicas")
    assert stream_state(nodes[0])["messages"] == 2


def test_a_node_that_names_one_seed_is_linked_with_all(env):
    nodes = []
    for name in ("n1", "n2", "n3"):
        nodes.append(env.server(name=name, jetstream=False, start=False).join(nodes[:1]).start())
    servers.eventually(lambda: len(nodes[2].client().info.get("connect_urls", [])) == 3, 10, "connect_urls")
    a, b = nodes[1].client(), nodes[2].client()
    sub = a.sub("news")
    a.flush()
    servers.eventually(lambda: (b.pub("news", "hello"), b.flush(), a.flush(), sub.msgs)[-1], 10, "a message")
    nodes[0].kill()
    b.pub("news", "without the seed")
    b.flush()
    servers.eventually(lambda: (a.flush(), any(m.data == b"without the seed" for m in sub.msgs))[-1], 5, "the other")


def test_who_was_not_heard_since_the_start_was_not_seen(env):
    cluster = env.cluster(3).wait_jetstream()
    cluster[0].client().api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"], "num_replicas": 3})
    for node in cluster:
        node.stop()
    cluster[:2].start(wait=False)
    for node in cluster[:2]:
        node.wait_jetstream()
        replicas = node.client().api("STREAM.INFO.S")["cluster"]["replicas"]
        assert next(r for r in replicas if r["name"] == cluster[2].name)["active"] == 0, replicas


def test_a_reply_from_another_node_is_never_lost(env):
    cluster = env.cluster(3)
    responder, asker = cluster[1].client(), cluster[0].client()
    asked = responder.sub("ask")
    responder.flush()
    eventually(lambda: (asker.pub("ask", reply="warm"), asker.flush(), responder.flush(), asked.msgs)[-1], 10, "interest")
    asker.flush()
    responder.flush()
    asked.msgs.clear()
    for i in range(300):
        # Inbox and request in one write: both come in one turn of the node's loop.
        inbox = asker.sub(f"_INBOX.one.{i}")
        asker.pub("ask", str(i), reply=inbox.subject)
        request = asked.next(timeout=5)
        responder.pub(request.reply, request.data)
        assert inbox.next(timeout=5).data == str(i).encode()
        asker.unsub(inbox)


def test_a_stream_made_anew_is_there_for_all(env):
    """A node that lags still has the one before, and forwards what is published to that."""
    nodes = env.cluster(3).wait_jetstream()
    clients = [n.client() for n in nodes]
    make(nodes[0])
    for i in range(400):
        clients[i % 3].api("STREAM.DELETE.S")
        clients[i % 3].api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
        for c in clients:
            assert c.js_pub("s.a", "x")["stream"] == "S"
