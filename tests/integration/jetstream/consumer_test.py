"""consumer_test - deliveries on each path: pull and push, acks, redelivery, limits."""
import json
import signal
import threading

import pytest

import natsraw
import servers
from js_helpers import consumer_body, fails, make, started, state


def filled(place, count=10):
    """Returns a client of a path or a node, which has the stream S with so many messages."""
    c = place.client()
    make(c)
    for i in range(1, count + 1):
        c.js_pub(f"s.{i % 2}", f"m{i}")
    return c


def create(c, name, **config):
    return c.api(f"CONSUMER.DURABLE.CREATE.S.{name}", consumer_body(name, **config))


def info(c, name):
    return c.api(f"CONSUMER.INFO.S.{name}")


def test_a_pull_consumer_hands_out_each_message_once(path):
    c = filled(path)
    made = create(c, "d")
    assert made["type"] == "io.nats.jetstream.api.v1.consumer_create_response"
    assert made["num_pending"] == 10 and made["config"]["ack_wait"] == 30000000000
    assert made["config"]["max_ack_pending"] == 1000 and made["config"]["deliver_policy"] == "all"
    first = c.fetch("S", "d", 4)
    assert [m.data for m in first] == [b"m1", b"m2", b"m3", b"m4"]
    assert first[2].subject == "s.1"
    reply = natsraw.ack_info(first[2])
    assert (reply["stream"], reply["consumer"], reply["stream_seq"], reply["consumer_seq"], reply["delivered"],
            reply["pending"]) == ("S", "d", 3, 3, 1, 7), reply
    assert [m.data for m in c.fetch("S", "d", 20, 0.3)] == [b"m%d" % i for i in range(5, 11)]
    after = info(c, "d")
    assert after["num_ack_pending"] == 10 and after["num_pending"] == 0, after
    for msg in first:
        c.ack(msg)
    servers.eventually(lambda: info(c, "d")["ack_floor"]["stream_seq"] == 4, 5, "the ack floor")


def test_an_empty_pull_is_answered(path):
    c = filled(path, 1)
    create(c, "d")
    c.fetch("S", "d", 1)
    inbox = c.new_inbox()
    sub = c.sub(inbox)
    for body, status, text in (({"batch": 1, "no_wait": True}, 404, "No Messages"),
                               ({"batch": 1, "expires": 200000000}, 408, "Request Timeout")):
        c.pub("$JS.API.CONSUMER.MSG.NEXT.S.d", json.dumps(body), inbox)
        msg = sub.next(3)
        assert msg.status == status and text in msg.description, msg


def test_members_of_later_versions_spoil_no_request_for_messages(path):
    c = filled(path, 2)
    create(c, "d")
    msg = c.fetch("S", "d", 1, later="x")[0]
    c.ack(msg, b'-NAK {"delay": 3600000000000, "later": 1}')
    assert [m.data for m in c.fetch("S", "d", 2, 0.3)] == [b"m2"]
    c.api("STREAM.UPDATE.S", {**c.api("STREAM.INFO.S")["config"], "allow_direct": True})
    assert c.request("$JS.API.DIRECT.GET.S", json.dumps({"seq": 1, "later": "x"})).data == b"m1"


def test_a_waiting_pull_gets_what_is_published(path):
    c = filled(path, 0)
    create(c, "d")
    inbox = c.new_inbox()
    sub = c.sub(inbox)
    c.pub("$JS.API.CONSUMER.MSG.NEXT.S.d", json.dumps({"batch": 2, "expires": 10000000000}), inbox)
    c.flush()
    c.js_pub("s.1", "a")
    assert sub.next().data == b"a"
    c.js_pub("s.1", "b")
    assert sub.next().data == b"b"


def test_what_is_not_acknowledged_comes_again(path):
    c = filled(path, 2)
    create(c, "d", ack_wait=int(0.5e9))
    first = c.fetch("S", "d", 2)
    c.double_ack(first[0])
    again = c.fetch("S", "d", 1, 5)
    assert again[0].data == b"m2" and natsraw.ack_info(again[0])["delivered"] == 2
    c.double_ack(again[0])
    assert c.fetch("S", "d", 1, 1.0) == []
    assert info(c, "d")["num_redelivered"] == 0


def test_answers_other_than_ack(path):
    c = filled(path, 3)
    create(c, "d", ack_wait=int(20e9))
    one, two, three = c.fetch("S", "d", 3)
    c.ack(one, b"-NAK")
    again = c.fetch("S", "d", 1, 3)
    assert again[0].data == b"m1" and natsraw.ack_info(again[0])["delivered"] == 2
    c.ack(two, b"+TERM")
    c.ack(three, b"+WPI")
    c.ack(again[0], b'-NAK {"delay": 300000000}')
    later = c.fetch("S", "d", 1, 3)
    assert later[0].data == b"m1" and natsraw.ack_info(later[0])["delivered"] == 3
    c.double_ack(later[0])
    c.double_ack(three)
    after = info(c, "d")
    assert after["num_ack_pending"] == 0 and after["ack_floor"]["stream_seq"] == 3, after


def test_a_pull_behind_a_nak_gets_the_message_again(path):
    path.env.only_gannet("a nats-server does not guarantee this")
    c = filled(path)
    create(c, "d")
    for seq in range(1, 6):
        first = c.fetch("S", "d", 1)[0]
        c.ack(first, b"-NAK")
        again = c.fetch("S", "d", 1)[0]
        assert [natsraw.ack_info(m)["stream_seq"] for m in (first, again)] == [seq, seq]
        c.ack(again)


def test_the_subject_names_a_consumer_and_a_durable_name_wins(path):
    c = filled(path)
    for subject, names, made in [("CREATE.S.d", {"durable_name": "d", "name": "x"}, "d"),
                                 ("DURABLE.CREATE.S.e", {"durable_name": "e", "name": "x"}, "e"),
                                 ("CREATE.S.f", {"name": "x"}, "f")]:
        body = {"stream_name": "S", "config": {"ack_policy": "explicit", **names}}
        assert c.api(f"CONSUMER.{subject}", body)["name"] == made


def test_a_server_that_stands_alone_has_no_replicas(env):
    _, c = started(env)
    make(c)
    fails(10074, c.api, "STREAM.CREATE.T", {"name": "T", "num_replicas": 3})
    fails(10074, c.api, "CONSUMER.DURABLE.CREATE.S.d", consumer_body("d", num_replicas=3))


def test_max_deliver_and_max_ack_pending_hold(path):
    c = filled(path, 5)
    create(c, "d", ack_wait=int(0.3e9), max_deliver=2)
    assert len(c.fetch("S", "d", 5)) == 5
    again = c.fetch("S", "d", 5, 3)
    assert sorted(natsraw.ack_info(m)["delivered"] for m in again) == [2] * 5
    assert c.fetch("S", "d", 1, 1.0) == []
    create(c, "p", max_ack_pending=2)
    got = c.fetch("S", "p", 5, 0.5)
    assert [m.data for m in got] == [b"m1", b"m2"]
    c.double_ack(got[0])
    assert [m.data for m in c.fetch("S", "p", 5, 0.5)] == [b"m3"]


def test_start_policies_and_filters(path):
    c = filled(path, 10)
    rows = [("all", {}, b"m1"), ("last", {"deliver_policy": "last"}, b"m10"),
            ("seq", {"deliver_policy": "by_start_sequence", "opt_start_seq": 4}, b"m4"),
            ("lps", {"deliver_policy": "last_per_subject", "filter_subject": "s.*"}, b"m9"),
            ("f", {"filter_subject": "s.0"}, b"m2"),
            ("fs", {"filter_subjects": ["s.0", "s.zzz"]}, b"m2")]
    for name, config, first in rows:
        create(c, name, **config)
        assert c.fetch("S", name, 1)[0].data == first, name
    create(c, "new", deliver_policy="new")
    c.js_pub("s.1", "fresh")
    assert c.fetch("S", "new", 1)[0].data == b"fresh"


def test_a_push_consumer_delivers_to_its_subject(path):
    c = filled(path, 5)
    inbox = c.new_inbox()
    sub = c.sub(inbox)
    c.flush()
    create(c, "push", deliver_subject=inbox)
    got = sub.take(5)
    assert [m.data for m in got] == [b"m%d" % i for i in range(1, 6)]
    c.js_pub("s.1", "m6")
    assert sub.next().data == b"m6"
    for m in got:
        c.ack(m)
    servers.eventually(lambda: info(c, "push")["ack_floor"]["stream_seq"] == 5, 5, "the ack floor")
    assert info(c, "push")["push_bound"] is True
    other = path.client()
    c.unsub(sub)
    servers.eventually(lambda: not info(other, "push").get("push_bound"), 5, "the end of the interest")


def test_a_push_group_shares_messages(path):
    c = filled(path, 0)
    members = [path.client() for _ in range(3)]
    subs = [m.sub("deliver.here", queue="g") for m in members]
    for m in members:
        m.flush()
    create(c, "pg", deliver_subject="deliver.here", deliver_group="g")
    for i in range(60):
        c.js_pub("s.1", str(i))
    got = []

    def all_there():
        for m, s in zip(members, subs):
            m.flush()
            while s.msgs:
                msg = s.msgs.popleft()
                got.append(int(msg.data))
                m.ack(msg)
        return len(got) == 60
    servers.eventually(all_there, 10, "sixty messages")
    assert sorted(got) == list(range(60))


def test_an_idle_push_consumer_sends_heartbeats(path):
    c = filled(path, 1)
    inbox = c.new_inbox()
    sub = c.sub(inbox)
    create(c, "hb", deliver_subject=inbox, idle_heartbeat=int(0.3e9), ack_policy="none")
    assert sub.next().data == b"m1"
    beat = sub.next(3)
    assert beat.status == 100 and beat.description == "Idle Heartbeat", beat
    assert beat.header("Nats-Last-Consumer") == "1" and beat.header("Nats-Last-Stream") == "1", beat


def test_consumers_are_listed_changed_paused_and_deleted(path):
    c = filled(path, 1)
    for name in ("a", "b"):
        create(c, name)
    assert sorted(c.api("CONSUMER.NAMES.S")["consumers"]) == ["a", "b"]
    assert c.api("CONSUMER.LIST.S")["total"] == 2
    fails(10014, info, c, "none")
    create(c, "a", description="changed", max_ack_pending=7)
    assert info(c, "a")["config"]["max_ack_pending"] == 7
    fails(10148, c.api, "CONSUMER.CREATE.S.a",
          {"stream_name": "S", "action": "create", "config": {"name": "a", "ack_policy": "none"}})
    create(c, "a", pause_until="0001-01-01T00:00:00Z")  # as a Go program writes no time
    assert info(c, "a")["config"]["metadata"]["_nats.req.level"] == "0"
    paused = c.api("CONSUMER.PAUSE.S.a", {"pause_until": "2100-01-01T00:00:00Z"})
    assert paused["paused"] and paused["pause_remaining"] > 0, paused
    assert info(c, "a")["paused"] and info(c, "a")["config"]["metadata"]["_nats.req.level"] == "1"
    assert not c.api("CONSUMER.PAUSE.S.a", {}).get("paused")
    assert c.api("CONSUMER.DELETE.S.a")["success"]
    assert c.api("CONSUMER.NAMES.S")["consumers"] == ["b"]
    fails(10014, c.api, "CONSUMER.DELETE.S.a")


def test_an_ephemeral_consumer_ends_when_nobody_asks(path):
    c = filled(path, 1)
    made = c.api("CONSUMER.CREATE.S", {"stream_name": "S", "config": {
        "ack_policy": "explicit", "inactive_threshold": int(0.5e9)}})
    assert made["name"]
    servers.eventually(lambda: c.api("CONSUMER.NAMES.S")["total"] == 0, 10, "the end of the consumer")


def test_what_only_a_deleted_consumer_wanted_goes_by_itself(env):
    _, c = started(env)
    make(c, retention="interest")
    for name in "ab":
        create(c, name, filter_subject=f"s.{name}")
    for i in range(20000):
        c.pub("s.a" if i % 2 else "s.b", "x")
    servers.eventually(lambda: c.api("STREAM.INFO.S")["state"]["messages"] == 20000, 20, "all messages")
    c.api("CONSUMER.DELETE.S.a")
    servers.eventually(lambda: c.api("STREAM.INFO.S")["state"]["messages"] == 10000, 20, "half of them")


def test_a_deleted_consumer_ends_waiting_pulls(path):
    c = filled(path, 0)
    create(c, "d")
    inbox = c.new_inbox()
    sub = c.sub(inbox)
    c.pub("$JS.API.CONSUMER.MSG.NEXT.S.d", json.dumps({"batch": 1, "expires": 20000000000}), inbox)
    c.flush()
    c.api("CONSUMER.DELETE.S.d")
    msg = sub.next(3)
    assert msg.status == 409 and msg.description == "Consumer Deleted", msg


def test_a_server_that_stops_ends_waiting_pulls(env):
    node = env.server().wait_jetstream()
    c = filled(node, 0)
    create(c, "d")
    c.api("CONSUMER.CREATE.S.e", {"stream_name": "S", "config": {"name": "e", "ack_policy": "none"}})
    waiting = [c.sub("in.d"), c.sub("in.e")]
    for name in "de":
        c.pub(f"$JS.API.CONSUMER.MSG.NEXT.S.{name}", '{"batch":3,"expires":30000000000}', reply=f"in.{name}")
    c.flush()
    node.send_signal(signal.SIGTERM)
    for sub in waiting:
        m = sub.next(5)
        assert (m.status, m.description, m.header("Nats-Pending-Messages")) == (409, "Server Shutdown", "3"), m


def test_a_pull_that_does_not_wait_ends_with_its_first_heartbeat(path):
    c = filled(path, 9)
    create(c, "d", max_ack_pending=5)
    sub = c.sub("in")
    c.pub("$JS.API.CONSUMER.MSG.NEXT.S.d", '{"batch":9,"no_wait":true,"expires":5000000000,"idle_heartbeat":200000000}', reply="in")
    assert all(m.data for m in sub.take(5))
    assert sub.next(2).status == 404


def test_a_pull_too_many_hears_nothing(path):
    client = path.client()
    client.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
    client.api("CONSUMER.DURABLE.CREATE.S.C", {"stream_name": "S", "config": {
        "durable_name": "C", "ack_policy": "explicit", "max_waiting": 1}})
    first, second = client.sub("first"), client.sub("second")
    client.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", json.dumps({"batch": 1, "expires": 20 * 10**9}), "first")
    client.flush()
    # With heartbeats it isn't told: their absence is what its client goes by.
    body = {"batch": 1, "expires": 2 * 10**9, "idle_heartbeat": 2 * 10**8}
    client.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", json.dumps(body), "second")
    assert second.none(1.0), second.msgs
    client.js_pub("s", "x")
    assert first.next().data == b"x" and second.none(0.3)


def test_what_a_client_that_left_did_not_get_is_not_used_up(path):
    path.env.only_gannet("a nats-server does not guarantee this")
    c = filled(path, 0)
    create(c, "d", max_deliver=1)
    subs = []
    for i in range(100):
        c.js_pub("s.1", b"%d" % i)
        subs.append(c.sub(f"in.{i}"))
        c.pub("$JS.API.CONSUMER.MSG.NEXT.S.d", '{"batch":1,"expires":5000000000}', f"in.{i}")
        c.flush()
        c.send(f"UNSUB {subs[-1].sid}\r\n".encode())  # while the message is on its way, or just before or after
        c.flush()
    got = [int(m.data) for s in subs for m in s.msgs]
    if path.differs("delivery-in-transit"):
        got += [int(m.data) for m in c.fetch("S", "d", 100, 0.5)]
        assert got and len(set(got)) == len(got), got
        return
    while len(got) < 100:
        more = c.fetch("S", "d", 100 - len(got), 2)
        assert more, sorted(set(range(100)) - set(got))
        got += [int(m.data) for m in more]
    assert sorted(got) == list(range(100))


def test_a_full_stream_starves_no_consumer(env):
    node, c = started(env)
    make(c, max_msgs=20)
    create(c, "d")
    over = threading.Event()

    def flood():
        publisher = node.client()
        while not over.is_set():
            publisher.send((b"PUB s.1 1000\r\n" + b"x" * 1000 + b"\r\n") * 500)
    thread = threading.Thread(target=flood)
    thread.start()
    try:
        servers.eventually(lambda: state(c)["first_seq"] > 1000, 20, "messages that go")
        for limit in ({}, {"max_bytes": 2000}) * 2:  # each is gone a moment after it was the consumer's next
            assert len(c.fetch("S", "d", 1, 10, **limit)) == 1, limit
    finally:
        over.set()
        thread.join()


def test_nobody_takes_acks_that_are_not_asked_for(path):
    client = path.client()
    client.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
    client.js_pub("s", "x")
    client.api("CONSUMER.DURABLE.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C", "ack_policy": "none"}})
    msg = client.fetch("S", "C", 1)[0]
    with pytest.raises(natsraw.NoResponders):
        client.double_ack(msg)


def test_a_consumer_is_reset(path):
    c = path.client()
    make(c)
    for i in range(1, 6):
        c.js_pub(f"s.{i}", str(i))
    create(c, "d")
    first = c.fetch("S", "d", 3)
    c.double_ack(first[0])
    answer = c.api("CONSUMER.RESET.S.d")
    assert answer["type"] == "io.nats.jetstream.api.v1.consumer_reset_response"
    assert (answer["reset_seq"], answer["num_pending"], answer["num_ack_pending"]) == (2, 4, 0), answer
    again = [natsraw.ack_info(m) for m in c.fetch("S", "d", 4)]
    assert [(i["stream_seq"], i["consumer_seq"], i["delivered"]) for i in again] == [(n + 1, n, 1) for n in range(1, 5)]
    assert c.api("CONSUMER.RESET.S.d", {"seq": 5})["num_pending"] == 1
    assert [m.data for m in c.fetch("S", "d", 5, timeout=0.5)] == [b"5"]
    create(c, "late", deliver_policy="by_start_sequence", opt_start_seq=3)
    fails(10204, c.api, "CONSUMER.RESET.S.late", {"seq": 2})
    create(c, "new", deliver_policy="new")
    fails(10204, c.api, "CONSUMER.RESET.S.new", {"seq": 1})
    fails(10025, c.api, "CONSUMER.RESET.S.new", {"seq": "x"})


def test_an_ephemeral_consumer_is_created_once(path):
    c = filled(path, 0)

    def create(**config):
        name = config["name"]
        return c.request(f"$JS.API.CONSUMER.CREATE.S.{name}",
                         json.dumps({"stream_name": "S", "action": "create", "config": config})).json().get("error", {}).get("err_code")
    assert [create(name="e"), create(name="e")] == [None, None if path.differs("clustered") else 10148]
    assert [create(name="t", inactive_threshold=10**10) for _ in "ab"] == [None, None]
    assert [create(name="d", durable_name="d") for _ in "ab"] == [None, None]


def test_a_durable_consumer_that_is_updated_by_name_stays(path):
    """It isn't one of those that go when nobody uses them for five seconds."""
    c = filled(path, 1)
    create(c, "d")
    config = {"name": "d", "ack_policy": "explicit", "max_deliver": 5}
    got = c.api("CONSUMER.CREATE.S.d", {"stream_name": "S", "config": config})["config"]
    assert got["max_deliver"] == 5 and "inactive_threshold" not in got, got
    got = c.api("CONSUMER.CREATE.S", {"stream_name": "S", "config": config})["config"]
    assert "inactive_threshold" not in got, got


def test_events_of_a_consumer(path):
    c = filled(path, 1)
    events = c.sub("$JS.EVENT.ADVISORY.CONSUMER.>")
    group = {"priority_groups": ["A"], "priority_policy": "pinned_client"}
    for name, config in (("plain", {"name": "plain"}), ("d", {"durable_name": "d", "ack_policy": "explicit", **group})):
        for _ in range(2):  # the second changes nothing
            c.api(f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": config})
        c.api(f"CONSUMER.PAUSE.S.{name}", {"pause_until": "2100-01-01T00:00:00Z"})
        c.api(f"CONSUMER.PAUSE.S.{name}")
    c.fetch("S", "d", 1, group="A")
    got = events.take(7)
    assert [m.subject.split(".")[4] for m in got] == ["CREATED", "PAUSE", "PAUSE"] * 2 + ["PINNED"], got
    assert got[-1].json()["account"] == path.account


def test_an_ephemeral_consumer_without_acks_is_updated(path):
    c = filled(path, 6)

    def update(**config):
        answer = c.request("$JS.API.CONSUMER.CREATE.S.e", json.dumps({"stream_name": "S", "config": {"name": "e", **config}})).json()
        return answer.get("error", {}).get("err_code") or (answer["config"].get("max_deliver"), answer["num_pending"])
    assert update(max_deliver=10) == (10, 6)
    assert update(max_deliver=20) == (20, 6)
    assert len(c.fetch("S", "e", 2)) == 2
    assert update(filter_subject="s.1") == (-1, 2)
    assert [update(deliver_policy="new"), update(ack_policy="explicit")] == [10012, 10012]
    assert [m.subject for m in c.fetch("S", "e", 5, 0.3)] == ["s.1", "s.1"]
    assert len(c.api("CONSUMER.NAMES.S")["consumers"]) == 1


def test_info_tells_of_what_its_client_sent_before(path):
    path.env.only_gannet("a nats-server does not guarantee this")
    c = filled(path, 0)
    c.api("CONSUMER.CREATE.S.c", {"stream_name": "S", "config": {"name": "c", "durable_name": "c", "ack_policy": "explicit"}})
    for i in range(1, 21):
        c.pub("s.x", "nobody waits for its ack")
        assert c.api("STREAM.INFO.S")["state"]["messages"] == i
        c.pub(c.fetch("S", "c", 1)[0].reply, "")
        assert c.api("CONSUMER.INFO.S.c")["num_ack_pending"] == 0


def test_answers_to_flow_control_are_acks(path):
    c = filled(path, 5)
    fails(10218, create, c, "pull", ack_policy="flow_control")
    fails(10221, create, c, "wait", ack_policy="flow_control", deliver_subject="d", ack_wait=1000000000)
    sub = c.sub("deliver.f")
    made = create(c, "f", ack_policy="flow_control", deliver_subject="deliver.f")["config"]
    assert made["flow_control"] and made["idle_heartbeat"] == 1000000000 and "ack_wait" not in made, made
    got, asked = [], None
    while len(got) < 5 or not asked:
        msg = sub.next(5)
        if msg.status is None:
            got.append(msg.data)
        else:
            asked = msg.reply or msg.header("Nats-Consumer-Stalled") or asked
    assert info(c, "f")["num_ack_pending"] == 5
    c.pub(asked, b"", headers={"Nats-Last-Consumer": "4", "Nats-Last-Stream": "4"})
    servers.eventually(lambda: info(c, "f")["num_ack_pending"] == 1, what="the ack")
