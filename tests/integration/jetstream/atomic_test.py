"""atomic_test - messages that are stored together or not at all, on one node and on three."""
import servers
from js_helpers import fails, get, make, started, state


def member(batch, seq, commit=None, **more):
    headers = {"Nats-Batch-Id": batch, "Nats-Batch-Sequence": str(seq), **more}
    if commit:
        headers["Nats-Batch-Commit"] = commit
    return headers


def put(client, subject, *place, data="x", **more):
    """A member that isn't the last: answered with an empty message."""
    assert client.request(subject, data, headers=member(*place, **more)).data == b""


def test_a_batch_is_seen_whole(path):
    c = path.client()
    make(c, allow_atomic=True)
    put(c, "s.1", "b1", 1)
    put(c, "s.2", "b1", 2)
    assert state(c)["messages"] == 0
    assert c.js_pub("s.1", "x", headers=member("b1", 3, "1")) == {"stream": "S", "seq": 3, "batch": "b1", "count": 3}
    put(c, "s.1", "b2", 1)
    assert c.js_pub("s.1", "", headers=member("b2", 2, "eob")) == {"stream": "S", "seq": 4, "batch": "b2", "count": 1}
    assert c.api("STREAM.MSG.GET.S", {"seq": 4})["message"]["subject"] == "s.1"
    assert state(c)["messages"] == 4


def test_a_batch_is_refused_whole(path):
    c = path.client()
    make(c, allow_atomic=True)
    make(c, "N", ["n"])
    events = c.sub("$JS.EVENT.ADVISORY.STREAM.BATCH_ABANDONED.S")
    fails(10174, c.js_pub, "n", headers=member("b", 1))
    fails(10175, c.js_pub, "s.1", headers={"Nats-Batch-Id": "b"})
    fails(10176, c.js_pub, "s.1", headers=member("b", 2, "1"))
    fails(10179, c.js_pub, "s.1", headers=member("b" * 65, 1))
    fails(10200, c.js_pub, "s.1", headers=member("b", 1, "yes"))
    fails(10199, c.js_pub, "s.1", headers=member("b", 1001))
    put(c, "s.1", "gap", 1)
    fails(10176, c.js_pub, "s.1", headers=member("gap", 3))
    event = events.next().json()
    assert (event["batch"], event["reason"]) == ("gap", "incomplete"), event
    for code, header, value in [(10177, "Nats-Expected-Last-Msg-Id", "x"), (10071, "Nats-Expected-Last-Sequence", "5"),
                                (10060, "Nats-Expected-Stream", "N"), (10166, "Nats-TTL", "1s")]:
        put(c, "s.1", "bad", 1, **{header: value})
        fails(code, c.js_pub, "s.1", headers=member("bad", 2, "1"))
    put(c, "s.1", "twice", 1, **{"Nats-Msg-Id": "1"})
    fails(10201, c.js_pub, "s.1", headers=member("twice", 2, "1", **{"Nats-Msg-Id": "1"}))
    for i in range(50):
        put(c, "s.1", f"open{i}", 1)
    fails(10210, c.js_pub, "s.1", headers=member("one more", 1))
    assert state(c)["messages"] == 0


def test_a_batch_without_its_end_is_forgotten(env):
    _, c = started(env)
    make(c, allow_atomic=True)
    events = c.sub("$JS.EVENT.ADVISORY.STREAM.BATCH_ABANDONED.S")
    put(c, "s.1", "b", 1)
    event = events.next(15).json()
    assert (event["batch"], event["reason"]) == ("b", "timeout"), event
    fails(10176, c.js_pub, "s.1", headers=member("b", 2, "1"))


def test_who_begins_many_batches_leaves_room_for_other_accounts(env):
    config = env.file("accounts.conf", """accounts {
        A: { jetstream: enabled, users: [{user: a, password: x}] }
        B: { jetstream: enabled, users: [{user: b, password: x}] } }""")
    node = env.server("-c", config)
    a, b = (node.login(name, "x") for name in "ab")
    servers.eventually(lambda: a.api("INFO"), 10, "JetStream")
    for i in range(21):
        make(a, f"S{i}", [f"s{i}"], allow_atomic=True)
    for i in range(21):
        for k in range(50):
            a.pub(f"s{i}", "x", headers=member(f"b{k}", 1))
    fails(10210, a.js_pub, "s20", headers=member("one more", 1))
    make(b, allow_atomic=True)
    put(b, "s.1", "b", 1)
    assert b.js_pub("s.1", "x", headers=member("b", 2, "1"))["count"] == 2


def test_a_copy_knows_nothing_of_the_batch(path):
    c = path.client()
    make(c, allow_atomic=True)
    c.js_pub("s.1", "x", headers=member("b", 1, "1", **{"Nats-Expected-Last-Sequence": "0", "Own": "y"}))
    c.api("STREAM.CREATE.M", {"name": "M", "mirror": {"name": "S"}, "allow_direct": True})
    servers.eventually(lambda: state(c, "M")["messages"] == 1, what="the copy")
    headers = c.request("$JS.API.DIRECT.GET.M", '{"seq":1}').headers
    assert headers["Own"] == ["y"] and not [h for h in headers if h.startswith(("Nats-Batch-", "Nats-Expected-"))], headers


def test_batches_survive_leaders_whole(env):
    """Each is there on all nodes with sequences in a row, though leaders are killed between its messages."""
    env.only_gannet("a nats-server loses a batch with its leader")
    cluster = env.cluster(3).wait_jetstream()
    make(cluster[0].client(), allow_atomic=True, num_replicas=3)
    acked = {}
    for turn in range(3):
        leader = cluster.leader("S")
        client = next(n for n in cluster if n is not leader).client()
        state(client)  # its node knows the stream
        for batch in (f"{turn}.{i}" for i in range(20)):
            for i in range(1, 10):
                client.pub("s.1", batch, headers=member(batch, i))
                if batch.endswith(".10") and i == 5:
                    leader.kill()
            acked[batch] = client.js_pub("s.1", batch, timeout=20, headers=member(batch, 10, "1"))
        leader.start()
    for client in [node.client() for node in cluster]:
        servers.eventually(lambda client=client: state(client)["messages"] == 600, 30, "all messages")
        for batch, ack in acked.items():
            assert ack["count"] == 10, ack
            assert get(client, ack["seq"] - 9)[1] == get(client, ack["seq"])[1] == batch.encode()
