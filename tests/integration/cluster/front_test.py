"""Clients of a front while the hub node that serves it is lost. Scenario `front` of the simulator has the races."""

import contextlib
import json
import signal
import socket

import pytest

import fronts
import natsraw
from servers import WAIT_S, eventually

HOUR = 3600 * 10**9
STREAM = {"name": "S", "subjects": ["s.>"], "allow_atomic": True, "allow_batched": True, "allow_direct": True}


@pytest.fixture
def make_hub(env):
    env.only_gannet()
    with contextlib.ExitStack() as stack:
        yield lambda *args, **options: stack.enter_context(contextlib.closing(fronts.Hub(env, *args, **options)))


@pytest.fixture
def hub(make_hub):
    made = make_hub()
    made.nodes.start().wait_jetstream()
    made.nodes[0].api("STREAM.CREATE.S", STREAM)
    return made


@contextlib.contextmanager
def answers_lost(hub, front):
    """The front's node gets what the block sends, but the front hears nothing of that node any more."""
    name = fronts.wait_served(front)
    hub.cables[name].to_front.clear()
    yield hub.nodes.named(name)
    eventually(lambda: fronts.wait_served(front) != name, WAIT_S, "the switch")
    hub.cables[name].mend()


def send(client, subject, data=b"", headers=None):
    """Sends a request, and returns the subscription for its answers."""
    answers = client.sub(client.new_inbox())
    client.pub(subject, data, answers.subject, headers)
    return answers


def only_answer(client, answers):
    answer = answers.next(WAIT_S)
    client.api("INFO", timeout=WAIT_S)
    assert not answers.msgs
    return answer


def consumer(node, name, **config):
    config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": HOUR, **config}
    node.api(f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": config})


def test_each_kind_of_write_is_applied_and_answered_once(hub):
    front, direct = hub.front(), hub.nodes[0]
    for name in ("OLD", "FULL"):
        direct.api(f"STREAM.CREATE.{name}", {"name": name})
    direct.publish(5, subject="FULL")
    client, listener = front.client(), direct.client()
    heard = listener.sub("s.plain")
    listener.flush()
    with answers_lost(hub, front):
        client.pub("s.silent", b"x")
        plain = send(client, "s.plain", b"x")
        swap = send(client, "s.key", b"x", {"Nats-Expected-Last-Subject-Sequence": "0"})
        first = send(client, "s.atomic", b"x", {"Nats-Batch-Id": "a", "Nats-Batch-Sequence": "1"})
        commit = {"Nats-Batch-Id": "a", "Nats-Batch-Sequence": "2", "Nats-Batch-Commit": "1"}
        atomic = send(client, "s.atomic", b"x", commit)
        read = send(client, "$JS.API.DIRECT.GET.S.s.key")
        orphan = send(client, "OLD", b"x")
        create = send(client, "$JS.API.STREAM.CREATE.NEW", json.dumps({"name": "NEW"}))
        purge = send(client, "$JS.API.STREAM.PURGE.FULL")
        delete = send(client, "$JS.API.STREAM.DELETE.OLD")
    assert only_answer(client, plain).json() == {"stream": "S", "seq": 2}
    assert only_answer(client, swap).json() == {"stream": "S", "seq": 3}
    assert only_answer(client, first).data == b""
    assert only_answer(client, atomic).json() == {"stream": "S", "seq": 5, "batch": "a", "count": 2}
    assert only_answer(client, read).header("Nats-Sequence") == "3"
    assert only_answer(client, orphan).json() == {"stream": "OLD", "seq": 1}
    assert only_answer(client, create).json()["did_create"]
    assert only_answer(client, purge).json()["purged"] == 5
    assert only_answer(client, delete).json()["success"]
    assert direct.messages() == 5
    listener.flush()
    assert len(heard.msgs) <= 1


def test_a_stream_that_captures_api_requests_does_not_answer_for_them(hub):
    direct = hub.nodes[0]
    direct.api("STREAM.CREATE.AUDIT", {"name": "AUDIT", "subjects": ["$JS.API.STREAM.*.S"], "no_ack": True})
    direct.publish(3, subject="s.a")
    front = hub.front()
    client = front.client()
    with answers_lost(hub, front):
        info = send(client, "$JS.API.STREAM.INFO.S")
        purge = send(client, "$JS.API.STREAM.PURGE.S")
    assert only_answer(client, info).json()["config"]["name"] == "S"
    assert only_answer(client, purge).json()["purged"] == 3
    assert direct.api("STREAM.INFO.AUDIT")["state"]["messages"] == 2


def test_batches_continue_on_the_next_node(hub):
    front = hub.front()
    client = front.client()
    fast = client.sub("_INBOX.f.>")
    assert client.request("s.a", b"1", WAIT_S, {"Nats-Batch-Id": "a", "Nats-Batch-Sequence": "1"}).data == b""
    client.pub("s.f", b"1", "_INBOX.f.b.2.fail.1.0.$FI")
    client.pub("s.f", b"2", "_INBOX.f.b.2.fail.2.1.$FI")
    assert [m.json()["seq"] for m in fast.take(2, WAIT_S)] == [0, 2]
    with answers_lost(hub, front):
        client.pub("s.f", b"3", "_INBOX.f.b.2.fail.3.1.$FI")
    client.pub("s.f", b"", "_INBOX.f.b.2.fail.4.3.$FI")
    assert fast.next(WAIT_S).json() == {"stream": "S", "seq": 3, "batch": "b", "count": 3}
    commit = {"Nats-Batch-Id": "a", "Nats-Batch-Sequence": "2", "Nats-Batch-Commit": "1"}
    assert client.js_pub("s.a", b"2", WAIT_S, commit) == {"stream": "S", "seq": 5, "batch": "a", "count": 2}


def test_what_a_frozen_node_proposes_after_waking_is_void(hub):
    front = hub.front()
    client = front.client()
    frozen = hub.nodes.named(fronts.wait_served(front))
    frozen.send_signal(signal.SIGSTOP)
    assert client.js_pub("s.key", b"old", 3 * WAIT_S)["seq"] == 1
    assert client.js_pub("s.key", b"new", WAIT_S)["seq"] == 2
    frozen.send_signal(signal.SIGCONT)
    eventually(lambda: "front_sessions" not in frozen.json("/leafz"), WAIT_S, "the end of the old link")
    assert frozen.publish(subject="s.last") == 3


def test_lost_deliveries_come_again_long_before_ack_wait(hub):
    front, direct = hub.front(), hub.nodes[0]
    consumer(direct, "push", deliver_subject="out", deliver_group="g")
    consumer(direct, "pull")
    client = front.client()
    pushed = client.sub("out", "g")
    pulled = send(client, "$JS.API.CONSUMER.MSG.NEXT.S.pull", json.dumps({"batch": 3, "expires": HOUR}))
    direct.publish(subject="s.a")
    for each in (pushed, pulled):
        client.double_ack(each.next(WAIT_S), WAIT_S)
    with answers_lost(hub, front):
        direct.publish(subject="s.b")
    for each in (pushed, pulled):
        assert each.next(WAIT_S).subject == "s.b"
    direct.publish(2, subject="s.c")
    assert pulled.next(WAIT_S).subject == "s.c"
    info = client.api("CONSUMER.INFO.S.pull", timeout=WAIT_S)
    assert (info["num_pending"], info["num_waiting"], len(pulled.msgs)) == (1, 0, 0)


def test_a_nak_is_applied_once(hub):
    front, direct = hub.front(), hub.nodes[0]
    consumer(direct, "pull")
    direct.publish(subject="s.a")
    client, other = front.client(), direct.client()
    first = other.fetch("S", "pull", 1, WAIT_S)[0]
    waiting = send(other, "$JS.API.CONSUMER.MSG.NEXT.S.pull", json.dumps({"batch": 2, "expires": HOUR}))
    with answers_lost(hub, front):
        nak = send(client, first.reply, b"-NAK")
    assert only_answer(client, nak).data == b""
    assert natsraw.ack_info(waiting.next(WAIT_S))["delivered"] == 2
    direct.publish(subject="s.b")
    assert waiting.next(WAIT_S).subject == "s.b"


@pytest.mark.parametrize("subscribes_first", [True, False])
def test_a_watcher_gets_a_gap_and_its_consumer_ends(hub, subscribes_first):
    front = hub.front()
    client = front.client()
    inbox = client.new_inbox()
    updates = client.sub(inbox) if subscribes_first else None
    config = {"deliver_subject": inbox, "ack_policy": "none", "max_deliver": 1, "flow_control": True}
    config |= {"idle_heartbeat": HOUR, "inactive_threshold": HOUR, "mem_storage": True}
    client.api("CONSUMER.CREATE.S", {"stream_name": "S", "config": config}, WAIT_S)
    if not subscribes_first:
        updates = client.sub(inbox)
        client.flush()
    with answers_lost(hub, front) as left:
        pass
    assert natsraw.ack_info(updates.next(WAIT_S))["consumer_seq"] == 0
    eventually(lambda: not left.api("CONSUMER.NAMES.S")["consumers"], WAIT_S, "the end of the consumer")


def test_clients_outlast_a_restart_of_the_whole_hub(make_hub):
    hub = make_hub()
    front = hub.front()
    client = front.client()
    created = send(client, "$JS.API.STREAM.CREATE.S", json.dumps(STREAM))
    hub.nodes.start()
    assert created.next(3 * WAIT_S).json()["did_create"]
    own = client.sub("s.*")
    hub.cables[fronts.wait_served(front)].to_front.clear()
    before = send(client, "s.before", b"x")
    eventually(lambda: hub.nodes[0].messages() == 1, WAIT_S, "the first message")
    for node in hub.nodes:
        node.stop()
    for cable in hub.cables.values():
        cable.mend()
    eventually(lambda: not fronts.session_of(front)["links"], WAIT_S, "the loss of all links")
    during = send(client, "s.during", b"x")
    assert [m.subject for m in own.take(2, WAIT_S)] == ["s.before", "s.during"]
    assert front.metric("nats_gannet_front_unserved") == 1
    hub.nodes.start()
    assert [only_answer(client, each).json()["seq"] for each in (before, during)] == [1, 2]
    with pytest.raises(natsraw.NoResponders):
        client.request("nobody", timeout=WAIT_S)


def test_without_a_hub_the_front_stops_reading_instead_of_growing(make_hub):
    hub = make_hub(1)
    node = hub.nodes.start().wait_jetstream()[0]
    node.api("STREAM.CREATE.S", STREAM)
    front = hub.front()
    fronts.wait_served(front)
    node.stop()
    eventually(lambda: not fronts.session_of(front)["links"], WAIT_S, "the loss of the link")
    flood, count = front.client(), 120
    rest = memoryview((b"PUB s.big 500000\r\n" + bytes(500_000) + b"\r\n") * count)
    flood.sock.settimeout(0.5)
    while front.metric("nats_gannet_front_waiting_bytes") < 32 << 20:
        with contextlib.suppress(TimeoutError):
            while rest:
                rest = rest[flood.sock.send(rest) :]
    assert front.metric("nats_gannet_front_waiting_bytes") < 34 << 20
    local = front.client()
    echo = local.sub("local")
    for _ in range(40):
        local.pub("local", bytes(10_000))
    assert len(echo.take(40, WAIT_S)) == 40
    node.start()
    flood.send(rest)
    assert flood.js_pub("s.last", timeout=3 * WAIT_S)["seq"] == count + 1


def test_an_answer_that_takes_seconds_on_a_slow_link_arrives(hub):
    hub.nodes[0].client().js_pub("s.big", bytes(1_000_000))
    client = hub.front().client()
    for cable in hub.cables.values():
        cable.pause = 0.03
    assert len(client.request("$JS.API.DIRECT.GET.S.s.big", timeout=3 * WAIT_S).data) == 1_000_000


def test_an_ack_that_asks_for_the_next_message_gets_it(hub):
    front, direct = hub.front(), hub.nodes[0]
    consumer(direct, "pull")
    direct.publish(2, subject="s.a")
    client = front.client()
    first = client.fetch("S", "pull", 1, WAIT_S)[0]
    with answers_lost(hub, front):
        following = send(client, first.reply, b"+NXT")
    assert natsraw.ack_info(following.next(WAIT_S))["stream_seq"] == 2
    assert client.api("CONSUMER.INFO.S.pull", timeout=WAIT_S)["ack_floor"]["stream_seq"] == 1


def test_a_forgotten_session_repeats_nothing(make_hub):
    hub = make_hub(1)
    node = hub.nodes.start().wait_jetstream()[0]
    node.api("STREAM.CREATE.S", STREAM)
    front = hub.front()
    client = front.client()
    hub.cables[fronts.wait_served(front)].to_front.clear()
    client.pub("s.unknown", b"x")
    eventually(lambda: node.messages() == 1, WAIT_S, "the message")
    node.kill()
    node.wipe()
    node.start().wait_jetstream().api("STREAM.CREATE.S", STREAM)
    front.reload(fronts.front_config([f"127.0.0.1:{hub.cables['n1'].target}"]))  # Past the silent cable.
    front.wait_log("FRONT-EXPIRED")
    assert client.js_pub("s.next", timeout=WAIT_S)["seq"] == 1
    front.reload("")
    assert "front" not in front.json("/leafz")
    with pytest.raises(natsraw.NoResponders):
        client.request("s.a", timeout=WAIT_S)


def test_a_request_that_waited_reaches_a_queue_group_of_the_hub(make_hub):
    hub = make_hub(1)
    hub.cables["n1"].to_front.clear()
    service = hub.nodes.start()[0].client()
    work = service.sub("work", "g")
    service.flush()
    client = hub.front().client()
    answers = send(client, "work", b"x")
    client.flush()
    hub.cables["n1"].mend()
    service.pub(work.next(WAIT_S).reply, b"done")
    assert answers.next(WAIT_S).data == b"done"


def test_a_front_answers_inboxes_without_hearing_of_them(make_hub):
    hub = make_hub(1)
    hub.nodes.start().wait_jetstream()
    near, far = hub.front("near"), hub.front("far")
    asker, service = far.client(), near.client()
    for front in (near, far):
        fronts.wait_served(front)
    inboxes = [asker.sub(asker.new_inbox()) for _ in range(50)]
    asker.sub("last")

    def heard():
        return near.json("/leafz?subs=1")["leafs"][0]["subscriptions_list"]

    eventually(lambda: "last" in heard(), WAIT_S, "the other front's subscription")
    assert not [subject for subject in heard() if subject.startswith("_INBOX.")]
    observer = service.sub("_INBOX.>")
    service.pub(inboxes[0].subject, b"answer")
    assert [each.next(WAIT_S).data for each in (inboxes[0], observer)] == [b"answer"] * 2
    near.send_signal(signal.SIGUSR2)
    eventually(lambda: inboxes[-1].subject in heard(), WAIT_S, "the inboxes in lame duck mode")


def test_a_front_that_links_its_system_account_answers_the_hubs_admin(env, make_hub):
    system = "accounts { $SYS { users: [{user: admin, password: p}] } }\n"
    hub = make_hub(1, system)
    hub.nodes.start()
    remote = f'{{ url: "nats://admin:p@127.0.0.1:{hub.cables["n1"].port}", account: "$SYS" }}'
    front = env.server(name="f", start=False).configure(f"{system}leafnodes {{ remotes: [{remote}] }}").start()
    subject = f"$SYS.REQ.SERVER.{front.json('/varz')['server_id']}.VARZ"
    eventually(lambda: front.json("/leafz")["leafs"], WAIT_S, "the link")
    with hub.nodes[0].login("admin") as admin:
        assert eventually(lambda: admin.request(subject, timeout=1).json(), WAIT_S)["server"]["name"] == "f"


def test_a_front_has_only_the_rights_of_its_login(make_hub):
    user = '{user: f, password: p, permissions: {publish: {deny: ["$JS.API.STREAM.DELETE.>", "s.secret"]}}}'
    hub = make_hub(1, f"accounts {{ A {{ jetstream: enabled, users: [{user}] }} }}")
    hub.nodes.start()
    client = hub.front(login="f:p@").client()
    client.api("STREAM.CREATE.S", STREAM, WAIT_S)
    client.pub("s.secret", b"x")
    client.pub("$JS.API.STREAM.DELETE.S")
    assert client.js_pub("s.open", timeout=WAIT_S)["seq"] == 1
    assert client.api("STREAM.INFO.S", timeout=WAIT_S)["state"]["messages"] == 1


def test_a_session_is_shown_on_both_sides(hub):
    front = hub.front()
    with answers_lost(hub, front):
        pass
    eventually(lambda: len(fronts.session_of(front)["links"]) == 3, WAIT_S, "a link to each node")
    assert front.metric("nats_gannet_front_switches_total") >= 1
    rows = eventually(lambda: hub.nodes.named(fronts.wait_served(front)).json("/leafz").get("front_sessions"))
    assert [(row["name"], row["account"]) for row in rows] == [("f1", "$G")]
    assert rows[0]["epoch"] >= 2
    front.kill()
    eventually(lambda: all(n.metric("nats_gannet_hub_fronts") == 0 for n in hub.nodes), WAIT_S, "the front's end")
    eventually(lambda: all(n.metric("nats_gannet_hub_sessions") == 1 for n in hub.nodes), WAIT_S, "the session")


@pytest.mark.releases_below(5)
def test_a_front_waits_until_the_hub_is_upgraded(make_hub, env, release):
    hub = make_hub()
    old = hub.nodes[2]
    old.binary = release.binary
    hub.configure(old, leaf_port=False)
    hub.nodes.start().wait_jetstream()
    hub.nodes[0].api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
    front = hub.front()
    client = front.client()
    ack = send(client, "s.a", b"x")
    eventually(lambda: "upgrade" in fronts.session_of(front).get("reason", ""), WAIT_S, "the reason for the wait")
    assert old.messages() == 0
    old.restart(env.binary)
    assert ack.next(3 * WAIT_S).json()["seq"] == 1


def test_a_hub_without_sessions_gets_a_plain_link(env):
    env.only_gannet()
    port = fronts.free_port()
    hubs = [env.server(name="hub", start=False, binary=binary) for binary in (env.binary, env.nats_server())]
    for hub in hubs:
        hub.configure(f"leafnodes {{ listen: 127.0.0.1:{port} }}").start()
        front = env.server(name="f1", start=False).configure(fronts.front_config([f"127.0.0.1:{port}"])).start()
        eventually(lambda f=front: fronts.session_of(f)["state"] == "plain", WAIT_S, "a plain link")
        with pytest.raises(natsraw.NoResponders):
            front.client().request("nobody", timeout=WAIT_S)
        front.kill()
        hub.kill()


def extension(word, *numbers):
    payload = b""
    for number in numbers:
        groups = [number >> shift & 127 for shift in range(0, max(number.bit_length(), 1), 7)]
        payload += bytes([group | 128 for group in groups[:-1]] + groups[-1:])
    return b"EXT %s %d\r\n%s\r\n" % (word, len(payload), payload)


def read_until(sock, wanted):
    seen = b""
    while wanted not in seen:
        data = sock.recv(1 << 16)
        assert data, seen
        seen += data


def test_a_front_that_breaks_the_rules_or_hangs_loses_only_its_link(make_hub):
    hub = make_hub(1)
    node = hub.nodes.start().wait_jetstream()[0]
    node.api("STREAM.CREATE.S", STREAM)
    hello = {"name": "bad", "cluster": "bad", "gannet": {"standby": True, "passes_js": True, "sessions": 1}}
    message = b"LMSG s.a 0\r\n\r\n"
    cases = [
        (extension(b"NEXT", 10**6, 0, 0, 0, 0) + message, b"outside its window"),
        (extension(b"NEXT", 0, 0, 0, 0, 0), b"is invalid"),
        (extension(b"NEXT", 1), b"is invalid"),
        (extension(b"FLOOR", 2**64 - 1), b"is invalid"),
        (extension(b"OPEN", 1, 9, 0, 0, 0), b"is invalid"),
        (extension(b"NO_INBOXES"), b"is invalid"),
        (extension(b"WHAT"), b"is invalid"),
        (b"", b"fallen silent"),
    ]
    for session, (sent, error) in enumerate(cases, start=1):
        with socket.create_connection(("127.0.0.1", hub.cables["n1"].target), WAIT_S) as sock:
            sock.sendall(b"CONNECT %s\r\n" % json.dumps(hello).encode())
            read_until(sock, b"connect_info")
            sock.sendall(extension(b"ACTIVATE") + extension(b"OPEN", session, 1, 0, 0, 0))
            read_until(sock, b"OPENED")
            sock.sendall(sent)
            read_until(sock, error)
    assert node.publish(subject="s.a") == 1


def test_a_front_gains_nothing_by_resending_another_request(make_hub):
    hub = make_hub(1)
    node = hub.nodes.start().wait_jetstream()[0]
    node.api("STREAM.CREATE.S", STREAM)
    node.api("STREAM.CREATE.OLD", {"name": "OLD"})
    consumer(node, "c")
    hello = {"name": "bad", "cluster": "bad", "gannet": {"standby": True, "passes_js": True, "sessions": 1}}
    for epoch, request in enumerate([b"STREAM.DELETE.OLD", b"CONSUMER.PAUSE.S.c", b"STREAM.PURGE.S"], start=1):
        with socket.create_connection(("127.0.0.1", hub.cables["n1"].target), WAIT_S) as sock:
            sock.sendall(b"CONNECT %s\r\n" % json.dumps(hello).encode())
            read_until(sock, b"connect_info")
            sock.sendall(extension(b"ACTIVATE") + b"LS+ r\r\n" + extension(b"OPEN", 1, epoch, 0, 0, 0))
            read_until(sock, b"OPENED")
            sock.sendall(extension(b"NEXT", 1, 1, 0, 0, 0) + b"LMSG $JS.API.%s r 0\r\n\r\n" % request)
            read_until(sock, b'"success":true')
    assert node.publish(subject="s.a") == 1
