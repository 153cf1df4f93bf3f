"""fast_test - batches that are stored as they come; all they say stands in the reply subjects."""
import servers
from js_helpers import get, make, state


class Fast:
    def __init__(self, client, name="b", flow=10, gap="fail"):
        self.client, self.inbox = client, client.new_inbox()
        self.sub = client.sub(self.inbox + ".>")
        self.prefix = f"{self.inbox}.{name}.{flow}.{gap}"

    def put(self, seq, step=None, data="x", **headers):
        step = (0 if seq == 1 else 1) if step is None else step
        self.client.pub("s.1", data, f"{self.prefix}.{seq}.{step}.$FI", headers or None)

    def answer(self, timeout=5.0):
        return {key: value for key, value in self.sub.next(timeout).json().items() if key != "domain"}


def test_a_fast_batch_is_acknowledged_now_and_then(path):
    c = path.client()
    make(c, allow_batched=True)
    batch = Fast(c)
    batch.put(1)
    assert batch.answer() == {"type": "ack", "seq": 0, "msgs": 10}
    for i in range(2, 25):
        batch.put(i)
    servers.eventually(lambda: batch.answer() == {"type": "ack", "seq": 20, "msgs": 10}, what="an acknowledgement")
    batch.put(25, 3)  # only the end
    assert batch.answer() == {"stream": "S", "seq": 24, "batch": "b", "count": 24}
    assert state(c)["messages"] == 24


def test_a_gap_ends_a_batch_or_not(path):
    c = path.client()
    make(c, allow_batched=True)
    for gap, count in (("fail", 2), ("ok", 5)):
        batch = Fast(c, gap, 100, gap)
        batch.put(1)
        batch.put(2)
        batch.put(4)
        batch.put(5, 2)
        assert batch.answer()["type"] == "ack"
        assert batch.answer() == {"type": "gap", "last_seq": 3, "seq": 4}
        assert batch.answer()["count"] == count
    assert state(c)["messages"] == 2 + 4
    batch = Fast(c, "end", 100, "ok")
    batch.put(1)
    batch.put(3, 3)  # only the end, which tells of one more
    assert [batch.answer()["type"] for _ in range(2)] == ["ack", "gap"]
    assert batch.answer()["count"] == 2


def test_nothing_behind_a_refused_message_is_stored(path):
    c = path.client()
    make(c, allow_batched=True)
    batch = Fast(c)
    for i in range(1, 9):
        batch.put(i, None, str(i), **({"Nats-Expected-Last-Sequence": "99"} if i == 5 else {}))
    answers = [batch.answer() for _ in range(3)]
    assert answers[1]["type"] == "err" and answers[1]["seq"] == 5, answers
    assert answers[1]["error"]["err_code"] == 10071 and answers[2]["count"] == 4, answers
    assert state(c)["messages"] == 4 and get(c, 4)[1] == b"4"


def test_a_batch_goes_on_under_a_new_leader(env):
    env.only_gannet("a nats-server loses messages on their way to a leader")
    cluster = env.cluster(3).wait_jetstream()
    make(cluster[0].client(), allow_batched=True, num_replicas=3)
    name = cluster[0].client().api("STREAM.INFO.S")["cluster"]["leader"]
    leader = next(n for n in cluster if n.name == name)
    c = next(n for n in cluster if n is not leader).client()
    state(c)
    batch = Fast(c, flow=500)
    for i in range(1, 2001):
        batch.put(i, None, str(i))
        if i == 1000:
            leader.kill()
    batch.put(2001, 3)
    servers.eventually(lambda: batch.answer(20).get("count") == 2000, 30, "the end")
    assert state(c)["messages"] == 2000 and get(c, 2000)[1] == b"2000" and get(c, 1001)[1] == b"1001"


def test_a_batch_through_an_import_gets_every_answer(env):
    env.only_gannet()
    config = """accounts {
      A { jetstream: enabled, users: [{user: a, password: p}], exports: [{service: "s.*"}] }
      B { users: [{user: b, password: p}], imports: [{service: {account: A, subject: "s.*"}}] }
    }"""
    server = env.server("-c", env.file("import.conf", config))
    make(server.login("a", "p"), allow_batched=True)
    importer = server.login("b", "p")
    batch = Fast(importer, gap="ok")
    batch.put(1)
    batch.put(3, 2)
    assert [batch.answer()["type"] for _ in range(2)] == ["ack", "gap"]
    assert batch.answer() == {"stream": "S", "seq": 2, "batch": "b", "count": 3}
    unknown = Fast(importer, "unknown")
    unknown.put(2)
    assert "error" in unknown.answer()


def test_a_batch_that_goes_back_is_told_and_ends(path):
    c = path.client()
    make(c, allow_batched=True)
    batch = Fast(c, gap="ok")
    for seq in (1, 2, 3, 2):
        batch.put(seq)
    assert batch.answer()["type"] == "ack"
    assert batch.answer() == {"type": "gap", "last_seq": 4, "seq": 2}
    assert batch.answer()["count"] == 3


def test_the_answer_to_a_batch_with_duplicates_names_the_last_new_message(path):
    c = path.client()
    make(c, allow_batched=True)
    repeated = {"Nats-Msg-Id": "one"}
    c.js_pub("s.1", headers=repeated)
    batch = Fast(c)
    batch.put(1)
    batch.put(2, **repeated)
    batch.put(3, 2, **repeated)
    assert batch.answer()["type"] == "ack"
    assert batch.answer() == {"stream": "S", "seq": 2, "batch": "b", "count": 3}
    alone = Fast(c, "alone")
    alone.put(1, 2, **repeated)
    assert alone.answer() == {"stream": "S", "seq": 1, "duplicate": True, "batch": "alone", "count": 1}
