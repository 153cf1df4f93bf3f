"""Each client of a front has its own credit, limits and deliveries, and outlasts the replacement of its front."""

import contextlib
import itertools
import json
import shutil
import signal
import socket
import threading

import pytest

import fronts
import natsraw
from servers import WAIT_S, eventually

HOUR = 3600 * 10**9
WATCHER = {"ack_policy": "none", "max_deliver": 1, "flow_control": True, "mem_storage": True}
WATCHER |= {"idle_heartbeat": HOUR, "inactive_threshold": HOUR}


@pytest.fixture
def make_hub(env):
    env.only_gannet()

    def make(size=1, more="", binary=None, login=None):
        hub = stack.enter_context(contextlib.closing(fronts.Hub(env, size, more)))
        for node in hub.nodes:
            node.binary = binary or node.binary
        hub.nodes.start()
        client = hub.nodes[0].login(login) if login else hub.nodes.wait_jetstream()[0]
        client.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>", "$KV.S.>"], "allow_direct": True}, WAIT_S)
        return hub

    with contextlib.ExitStack() as stack:
        yield make


def served(front):
    fronts.wait_served(front)
    return front


def send(client, subject, data=b""):
    answers = client.sub(client.new_inbox())
    client.pub(subject, data, answers.subject)
    return answers


def group(node, name="g"):
    config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": HOUR}
    config |= {"deliver_subject": f"out.{name}", "deliver_group": name}
    node.api(f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": config})


def member(front, name="g"):
    client = front.client()
    jobs = client.sub(f"out.{name}", name)
    client.api("INFO", timeout=WAIT_S)
    return client, jobs


def sequences(messages):
    return [natsraw.ack_info(m)["stream_seq"] for m in messages]


def session_at(hub):
    return hub.nodes[0].json("/leafz")["front_sessions"][0]


def cut_off(hub, front):
    """Makes the front notice that its only hub node is silent."""
    hub.cables["n1"].to_front.clear()
    eventually(lambda: fronts.session_of(front)["state"] == "waiting", WAIT_S, "the silence")


def fill(node, count, size):
    client = node.client()
    for _ in range(count - 1):
        client.pub("s.big", bytes(size))
    client.js_pub("s.big", bytes(size), WAIT_S)


# ---- credit and limits ----


def test_a_client_that_does_not_read_pauses_only_its_own_deliveries(make_hub):
    hub = make_hub()
    node, front = hub.nodes[0], served(hub.front())
    fill(node, 400, 100_000)
    group(node)
    stalled, neighbour = front.client(), front.client()
    jobs = stalled.sub("out.g", "g")
    eventually(
        lambda: max(c["pending_bytes"] for c in front.json("/connz")["connections"]) > 1 << 20, WAIT_S, "a queue"
    )
    batch = send(neighbour, "$JS.API.DIRECT.GET.S", json.dumps({"seq": 1, "batch": 400}))
    assert len(batch.take(401, 3 * WAIT_S)) == 401
    assert max(c["pending_bytes"] for c in front.json("/connz")["connections"]) < 12 << 20
    assert sequences(jobs.take(400, 3 * WAIT_S)) == list(range(1, 401))
    assert fronts.session_of(front)["epoch"] == 1


def test_a_request_passes_the_deliveries_that_fill_a_slow_link(make_hub):
    hub = make_hub(more="max_pending: 4MB")
    node, front = hub.nodes[0], served(hub.front())
    fill(node, 200, 16_000)
    hub.cables["n1"].pause = 0.002
    reader, neighbour = front.client(), front.client()
    batches = [send(reader, "$JS.API.DIRECT.GET.S", json.dumps({"seq": 1, "batch": 200})) for _ in range(4)]
    reader.wait(lambda: any(batch.msgs for batch in batches), WAIT_S, "the first message")
    neighbour.js_pub("s.small", timeout=WAIT_S)
    assert sum(c["out_bytes"] for c in front.json("/connz")["connections"]) < 8_000_000
    assert [len(batch.take(201, 3 * WAIT_S)) for batch in batches] == [201] * 4
    assert fronts.session_of(front)["epoch"] == 1


def test_a_group_on_two_nodes_waits_for_the_slow_link_of_one_member(make_hub, env):
    hub = make_hub(3, "max_pending: 3MB")
    fill(hub.nodes[0], 600, 30_000)
    slow, fast = (
        env.server(name=name, start=False).configure(fronts.front_config([f"127.0.0.1:{port}"])).start()
        for name, port in [("slow", hub.cables["n1"].port), ("fast", hub.cables["n2"].target)]
    )
    members = [member(front) for front in (slow, fast)]
    hub.cables["n1"].pause = 0.003
    group(hub.nodes[0])

    def all_came():
        for client, _ in members:
            client.flush(WAIT_S)
        return sum(len(jobs.msgs) for _, jobs in members) >= 600

    eventually(all_came, 3 * WAIT_S, "all jobs")
    assert sorted(sequences(m for _, jobs in members for m in jobs.msgs)) == list(range(1, 601))
    assert "Slow Consumer" not in hub.nodes[0].log()


def test_a_request_passes_a_neighbours_bulk_on_a_slow_link(make_hub):
    hub = make_hub()
    front = served(hub.front())
    hub.cables["n1"].pause = 0.004
    bulk, neighbour = front.client(), front.client()
    flood = threading.Thread(target=bulk.send, args=[(b"PUB s.big 16000\r\n" + bytes(16_000) + b"\r\n") * 400])
    flood.start()
    eventually(lambda: fronts.session_of(front)["waiting_bytes"] > 500_000, WAIT_S, "the bulk")
    assert neighbour.js_pub("s.small", timeout=WAIT_S)["seq"] < 300
    flood.join()
    assert bulk.js_pub("s.last", timeout=3 * WAIT_S)["seq"] == 402


def test_a_client_over_the_rate_limit_waits_at_the_hub_and_loses_nothing(make_hub):
    account = "{ jetstream: enabled, limits { max_msgs_per_second: 400 }, users: [{user: a, password: p}] }"
    hub = make_hub(more=f"accounts {{ A {account} }}", login="a")
    front = served(hub.front(login="a:p@"))
    bulk, neighbour = front.client(), front.client()
    bulk.send(b"PUB s.a 0\r\n\r\n" * 1200)
    bulk.flush()
    assert neighbour.js_pub("s.b", timeout=WAIT_S)["seq"] < 1000
    assert bulk.js_pub("s.a", timeout=3 * WAIT_S)["seq"] == 1202


def test_a_flood_of_core_messages_closes_only_the_client_that_wants_it(make_hub):
    hub = make_hub(more="max_pending: 2MB")
    node, front = hub.nodes[0], served(hub.front())
    victim, neighbour, source = front.client(), front.client(), node.client()
    flood, news = victim.sub("flood"), neighbour.sub("news")
    victim.api("INFO", timeout=WAIT_S)
    neighbour.api("INFO", timeout=WAIT_S)
    hub.cables["n1"].pause = 0.02
    for n in range(20):
        source.send((b"PUB flood 50000\r\n" + bytes(50_000) + b"\r\n") * 10)
        source.pub("news", b"%d" % n)
    assert [int(m.data) for m in news.take(20, WAIT_S)] == list(range(20))
    with pytest.raises(natsraw.Closed):
        flood.take(200, WAIT_S)
    assert neighbour.js_pub("s.a", timeout=WAIT_S)["seq"] == 1
    assert fronts.session_of(front)["epoch"] == 1


def test_the_hubs_limits_hit_only_the_client_that_exceeds_them(make_hub):
    account = (
        "{ jetstream: enabled, limits { max_subscriptions: 5, max_payload: 1000 }, users: [{user: a, password: p}] }"
    )
    hub = make_hub(more=f"accounts {{ A {account} }}", login="a")
    front = served(hub.front(login="a:p@"))
    greedy, large, *others = (front.client() for _ in range(5))
    for client, n in itertools.product(others, range(4)):
        client.sub(f"{client.new_inbox()}.{n}")
    for n in range(6):
        greedy.sub(f"greedy.{n}")
    greedy.wait(lambda: any("maximum subscriptions" in str(e).lower() for e in greedy.errors), WAIT_S, "the error")
    with pytest.raises(natsraw.Closed):
        large.js_pub("s.a", bytes(2000), WAIT_S)
    assert [client.js_pub("s.a", timeout=WAIT_S)["seq"] for client in others] == [1, 2, 3]
    assert fronts.session_of(front)["epoch"] == 1


def test_connz_shows_the_clients_of_fronts_on_request(make_hub):
    hub = make_hub()
    node, front = hub.nodes[0], served(hub.front())
    client = front.client(name="search")
    client.sub("news")
    client.js_pub("s.a", timeout=WAIT_S)

    def shown(query):
        return [row for row in node.json(f"/connz?{query}")["connections"] if row.get("name") == "search"]

    (row,) = shown("fronts=1&subs=1")
    assert (row["port"], row["in_msgs"], row["out_msgs"]) == (client.sock.getsockname()[1], 1, 1)
    assert "news" in row["subscriptions_list"]
    assert row["front_cid"] == session_at(hub)["id"]
    assert not shown("subs=1")
    client.close()
    eventually(lambda: not shown("fronts=1") and session_at(hub)["clients"] == 0, WAIT_S, "the end of the channel")


def word(name, *parts):
    """Returns an operation of front_wire.h. Each part is a number below 128, or a text."""
    payload = b"".join(bytes([p]) if isinstance(p, int) else len(p).to_bytes(2, "little") + p for p in parts)
    return b"EXT %s %d\r\n%s\r\n" % (name, len(payload), payload)


def test_a_front_that_misuses_channels_loses_only_its_link(make_hub):
    hub = make_hub()
    hello = {"name": "bad", "cluster": "bad", "gannet": {"standby": True, "passes_js": True, "sessions": 2}}
    client = word(b"CLIENT", 7, b"", b"", b"", b"")
    cases = [
        client + client,
        word(b"CLIENT", 0, b"", b"", b"", b""),
        word(b"CLIENT", 7, b"", b"x" * 300, b"", b""),
        word(b"SUB", 7, b"1", b"a", b""),
        client + word(b"SUB", 7, b"1", b"a..b", b""),
        word(b"FROM", 7),
        word(b"CLOSE", 1),
        client + word(b"FROM", 7) + word(b"CLOSE", 1, 5),
        client + word(b"FROM", 7) + word(b"CLOSE", 1) + word(b"FROM", 7),
        word(b"GOT", 9),
        word(b"MARKS", 1, 1),
    ]
    for session, sent in enumerate(cases, start=1):
        with socket.create_connection(("127.0.0.1", hub.cables["n1"].target), WAIT_S) as sock:
            replies = sock.makefile("rb")
            for request, answer in [
                (b"CONNECT %s\r\n" % json.dumps(hello).encode(), b"connect_info"),
                (word(b"OPEN", session, 1, 0, 0, 0) + word(b"ACTIVATE"), b"OPENED"),
                (sent, b"is invalid"),
            ]:
                sock.sendall(request)
                assert any(answer in line for line in replies), sent
    assert hub.nodes[0].publish(subject="s.a") == 1


# ---- recall ----


@pytest.mark.parametrize("restarts", [False, True])
def test_a_front_gets_back_exactly_the_deliveries_that_it_lost(make_hub, env, restarts):
    hub = make_hub()
    node = hub.nodes[0]
    group(node)
    losing = hub.front("losing")
    other = env.server(name="other", start=False)
    other.configure(fronts.front_config([f"127.0.0.1:{hub.cables['n1'].target}"])).start()
    (first, its), (second, theirs) = member(losing), member(other)
    for _ in range(10):
        node.publish(subject="s.a")
    got = sequences(its.take(5, WAIT_S))
    hub.cables["n1"].to_front.clear()
    for _ in range(10):
        node.publish(subject="s.a")
    got += sequences(theirs.take(10, WAIT_S))
    losing.send_signal(signal.SIGSTOP)
    hub.cables["n1"].cut()
    if restarts:
        node.restart()
    losing.send_signal(signal.SIGCONT)

    def again():
        first.flush()
        second.flush()
        return len(its.msgs) + len(theirs.msgs) >= 5

    eventually(again, 3 * WAIT_S, "the lost deliveries")
    for client in (first, second):
        client.api("CONSUMER.INFO.S.g", timeout=WAIT_S)
    assert sorted(got + sequences([*its.msgs, *theirs.msgs])) == list(range(1, 21))
    assert node.api("CONSUMER.INFO.S.g")["num_redelivered"] == 0


# ---- stale requests ----


def test_unsent_puts_and_api_requests_end_with_their_client(make_hub):
    hub = make_hub()
    node, front = hub.nodes[0], served(hub.front())
    cut_off(hub, front)
    leaving, staying = front.client(), front.client()
    for subject, body in [("$KV.S.key", b"old"), ("$JS.API.STREAM.CREATE.LATE", b'{"name":"LATE"}'), ("s.event", b"")]:
        send(leaving, subject, body)
    kept = send(staying, "$KV.S.other", b"x")
    leaving.flush()
    leaving.close()
    eventually(lambda: fronts.session_of(front)["stale"] == 2, WAIT_S, "the dropped requests")
    hub.cables["n1"].mend()
    assert "error" not in kept.next(WAIT_S).json()
    eventually(lambda: fronts.session_of(front)["waiting"] == 0, WAIT_S, "the event")
    assert sorted(node.api("STREAM.INFO.S", {"subjects_filter": ">"})["state"]["subjects"]) == [
        "$KV.S.other",
        "s.event",
    ]
    assert node.api("STREAM.NAMES")["streams"] == ["S"]


def test_a_put_that_waits_for_half_a_minute_fails(env):
    env.only_gannet()
    front = (
        env.server(name="f", start=False).configure(fronts.front_config([f"127.0.0.1:{fronts.free_port()}"])).start()
    )
    client = front.client()
    subjects = ["s.event", "$JS.API.CONSUMER.MSG.NEXT.S.c", "$KV.S.key", "$JS.API.DIRECT.GET.S.key"]
    event, pull, put, get = (send(client, subject) for subject in subjects)
    assert put.next(30 + WAIT_S).json()["error"]["err_code"] == 10008
    assert get.next(WAIT_S).status == 408
    assert (fronts.session_of(front)["waiting"], len(event.msgs), len(pull.msgs)) == (2, 0, 0)


# ---- addresses and identities ----


def test_a_front_links_to_all_nodes_through_one_address(make_hub, env):
    hub = make_hub(3)
    ports = [cable.target for cable in hub.cables.values()]
    with contextlib.closing(fronts.Cable(ports[0], itertools.cycle(ports[:1] * 2 + ports))) as balancer:
        front = env.server(name="f", start=False).configure(fronts.front_config([f"127.0.0.1:{balancer.port}"])).start()

        def linked():
            return sorted(link["name"] for link in fronts.session_of(front)["links"]) == ["n1", "n2", "n3"]

        eventually(linked, WAIT_S, "a link to each node")
        hub.nodes[1].restart()
        eventually(linked, WAIT_S, "a link to the restarted node")


def test_a_front_behind_one_address_leaves_a_released_node_in_lame_duck_mode(make_hub, env):
    hub = make_hub(3, more="lame_duck_grace_period: 100s\nlame_duck_duration: 120s", binary=env.released("0.3.0"))
    ports = [cable.target for cable in hub.cables.values()]
    with contextlib.closing(fronts.Cable(ports[0], itertools.cycle(ports))) as balancer:
        front = env.server(name="f", start=False).configure(fronts.front_config([f"127.0.0.1:{balancer.port}"])).start()
        first = hub.nodes.named(fronts.wait_served(front))
        first.send_signal(signal.SIGUSR2)
        eventually(lambda: fronts.wait_served(front) != first.name, WAIT_S, "another node")
        assert f'Hub node "{first.name}" is stopping; switching' in front.log()


def test_a_planned_stop_of_a_hub_node_or_a_front_logs_no_warning(make_hub):
    hub = make_hub(3, more="lame_duck_grace_period: 1s\nlame_duck_duration: 30s")
    front = hub.front(more="lame_duck_grace_period: 1s\nlame_duck_duration: 30s")
    eventually(lambda: len(fronts.session_of(front)["links"]) == 3, WAIT_S, "a link to each node")
    first = hub.nodes.named(fronts.wait_served(front))
    first.stop(signal.SIGUSR2)
    front.wait_log(f'connection to "{first.name}" closed')
    client = front.client()
    front.send_signal(signal.SIGUSR2)
    client.close()
    for node in hub.nodes.others(first):
        node.wait_log('connection to "f1" closed')
    lines = [line for node in (front, *hub.nodes) for line in node.log().splitlines()]
    assert [line for line in lines if "[ERR]" in line or ("[WRN]" in line and f'"{first.name}" closed' in line)] == []
    assert [line for line in lines if "[WRN]" in line and '"f1" closed' in line] == []


def test_an_ordinary_leaf_leaves_a_silent_node_through_one_address(make_hub, env):
    hub = make_hub(3)
    ports = [cable.port for cable in hub.cables.values()]
    with contextlib.closing(fronts.Cable(ports[0], itertools.cycle(ports))) as balancer:
        own = "jetstream { store_dir: STORE, domain: edge }"
        leaf = env.server(name="leaf", start=False)
        leaf.configure(fronts.front_config([f"127.0.0.1:{balancer.port}"], own)).start()

        def linked():
            return [link["name"] for link in leaf.json("/leafz")["leafs"]]

        eventually(lambda: linked() == ["n1"], WAIT_S, "the link")
        eventually(lambda: b"EXT PULSE" in hub.cables["n1"].last_to_front, WAIT_S, "a pulse")
        hub.cables["n1"].to_front.clear()
        eventually(lambda: linked() in (["n2"], ["n3"]), WAIT_S, "the link to another node")


def test_a_batch_read_continues_after_a_switch(make_hub):
    hub = make_hub(3)
    front = hub.front()
    cable = hub.cables[fronts.wait_served(front)]
    fill(hub.nodes[0], 200, 16_000)
    cable.pause = 0.005
    batch = send(front.client(), "$JS.API.DIRECT.GET.S", json.dumps({"seq": 1, "batch": 200}))
    got = [batch.next(WAIT_S)]
    cable.to_front.clear()
    got += batch.take(200, WAIT_S)
    assert [m.header("Nats-Sequence") for m in got[:-1]] == [str(n) for n in range(1, 201)]
    assert got[-1].status == 204


def test_a_node_in_lame_duck_mode_serves_a_front_that_has_no_other(make_hub, env):
    hub = make_hub(3, "lame_duck_grace_period: 60s\nlame_duck_duration: 120s")
    for name in ("n2", "n3"):
        hub.cables[name].to_front.clear()
    front = served(hub.front())
    client = front.client()
    hub.nodes[0].send_signal(signal.SIGUSR2)
    hub.nodes[0].wait_log("lame duck")
    cut = threading.Event()
    threading.Timer(1.5, cut.set).start()
    while not cut.is_set():
        assert "error" not in client.js_pub("$KV.S.key", timeout=5)
    hub.cables["n2"].mend()
    eventually(lambda: fronts.wait_served(front) == "n2", WAIT_S, "the switch")


def test_two_fronts_with_one_name_both_serve(make_hub, env):
    hub = make_hub()
    config = fronts.front_config([f"127.0.0.1:{hub.cables['n1'].port}"], "server_name: twin")
    pair = [served(env.server(name=name, start=False).configure(config).start()) for name in ("a", "b")]
    listener, talker = (front.client() for front in pair)
    heard = listener.sub("_INBOX.news")
    listener.api("INFO", timeout=WAIT_S)
    talker.pub("_INBOX.news", b"x")
    assert heard.next(WAIT_S).data == b"x"
    assert [row["name"] for row in hub.nodes[0].json("/leafz")["front_sessions"]] == ["twin"] * 2
    assert [fronts.session_of(front)["epoch"] for front in pair] == [1, 1]


def test_a_front_refuses_an_earlier_generation_but_takes_a_new_cluster(make_hub, env):
    hub = make_hub()
    node = hub.nodes[0]
    node.stop()
    before = shutil.copytree(node.store, f"{node.store}.before")
    node.salvage("--yes-i-lost-a-majority")
    node.start().wait_jetstream()
    front = served(hub.front())
    assert fronts.session_of(front)["generation"] == 2
    node.stop()
    node.wipe()
    shutil.copytree(before, node.store, dirs_exist_ok=True)
    node.start().wait_jetstream()
    eventually(lambda: "failover" in fronts.session_of(front).get("reason", ""), WAIT_S, "the refusal")
    assert fronts.session_of(front)["state"] == "waiting"
    node.kill()
    node.wipe()
    node.start()
    assert fronts.session_of(served(front))["generation"] == 1


# ---- replacing a front ----


def test_a_restart_keeps_the_answers_and_restarts_the_watchers(make_hub):
    hub = make_hub()
    node, front = hub.nodes[0], served(hub.front())
    client = front.client()
    client.sub("_INBOX.watch")
    client.sub("_INBOX.answer")
    client.api("CONSUMER.CREATE.S", {"stream_name": "S", "config": {"deliver_subject": "_INBOX.watch", **WATCHER}})
    hub.cables["n1"].to_front.clear()
    client.pub("s.a", b"x", "_INBOX.answer")
    client.flush()
    front.send_signal(signal.SIGTERM)

    def refuses():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", front.port)) != 0

    eventually(refuses, WAIT_S, "the stop")
    hub.cables["n1"].mend()
    front.stop()
    client = front.start().client()
    watch, answer = client.sub("_INBOX.watch"), client.sub("_INBOX.answer")
    assert answer.next(WAIT_S).json() == {"stream": "S", "seq": 1}
    assert natsraw.ack_info(watch.next(WAIT_S))["consumer_seq"] == 0
    assert node.messages() == 1


def test_a_watcher_that_has_moved_gets_a_gap_when_its_old_front_ends(make_hub):
    hub = make_hub()
    old, new = served(hub.front("old")), served(hub.front("new"))
    with old.client() as client:
        client.sub("_INBOX.watch")
        client.api("CONSUMER.CREATE.S", {"stream_name": "S", "config": {"deliver_subject": "_INBOX.watch", **WATCHER}})
    client = new.client()
    watch = client.sub("_INBOX.watch")
    client.api("INFO", timeout=WAIT_S)
    old.kill()
    assert natsraw.ack_info(watch.next(WAIT_S))["consumer_seq"] == 0


def missing(*nodes):
    return sorted(front["name"] for node in nodes for front in node.json("/leafz").get("missing_fronts", []))


def test_a_restarted_hub_misses_a_killed_front_but_no_stopped_or_replaced_one(make_hub):
    hub = make_hub()
    node = hub.nodes[0]
    served(hub.front("stopped")).stop()
    for old, new in (("host-a", "host-b"), ("a@machine", "b@machine")):
        served(hub.front(old)).kill()
        served(hub.front(new))
    killed = served(hub.front("killed"))
    node.stop()
    killed.kill()
    node.start()
    node.wait_log("FRONT-MISSING", 10 + WAIT_S)
    node.wait_for(lambda found: "front_missing" in found, "the missing front")
    assert missing(node) == ["killed"]
    assert 'Front "killed" at 127.0.0.1. No progress' in str([f["details"] for f in node.json("/statusz")["findings"]])
    killed.start()
    node.wait_for(lambda found: "front_missing" not in found, "the front's return")


def test_the_leader_misses_a_front_that_is_lost_together_with_its_hub_node(make_hub):
    hub = make_hub(3)
    served(hub.front("living"))
    lost = hub.front("lost")
    hub_node = hub.nodes.named(fronts.wait_served(lost))
    lost.send_signal(signal.SIGSTOP)
    hub_node.kill()
    lost.kill()
    others = hub.nodes.others(hub_node)
    assert eventually(lambda: missing(*others), 10 + 2 * WAIT_S, "the missing front", every=0.2) == ["lost"]
    lost.start()
    eventually(lambda: missing(*others) == [], WAIT_S, "the front's return")


# ---- releases ----


def test_deliveries_come_again_while_the_hub_is_half_upgraded(make_hub, env):
    hub = make_hub(3, binary=env.released("0.3.0"))
    group(hub.nodes[0])
    for node in hub.nodes[1:]:
        node.restart(env.binary)
        node.wait_jetstream()
    front = hub.front()
    client, jobs = member(front)
    for seq in (1, 2, 3):
        eventually(lambda: len(fronts.session_of(front)["links"]) == 3, WAIT_S, "all links")
        cable = hub.cables[fronts.wait_served(front)]
        cable.to_front.clear()
        assert client.js_pub("s.a", timeout=WAIT_S)["seq"] == seq
        job = jobs.next(WAIT_S)
        assert sequences([job]) == [seq]
        client.double_ack(job, WAIT_S)
        cable.mend()


@pytest.mark.parametrize("old", ["front", "hub"])
def test_a_released_front_or_hub_works_with_a_new_one(make_hub, env, old):
    released = env.released("0.3.0")
    hub = make_hub(3, binary=released if old == "hub" else None)
    group(hub.nodes[0])
    front = env.server(name="f", start=False, binary=released if old == "front" else env.binary)
    front.configure(fronts.front_config(f"127.0.0.1:{cable.port}" for cable in hub.cables.values())).start()
    client, jobs = member(front)
    front.client().js_pub("s.a", timeout=WAIT_S)
    client.double_ack(jobs.next(WAIT_S), WAIT_S)
    hub.cables[fronts.wait_served(front)].to_front.clear()
    assert client.js_pub("$KV.S.key", timeout=WAIT_S)["seq"] == 2
    assert sequences([jobs.next(WAIT_S)]) == [2]
    assert hub.nodes[0].messages() == 2
