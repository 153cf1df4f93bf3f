"""counter_test - streams whose subjects count."""
import servers
from js_helpers import fails, get, make, started


def add(client, subject, increment, **headers):
    return client.js_pub(subject, headers={"Nats-Incr": increment, **headers})


def total(client, subject, name="S"):
    return get(client, name=name, last_by_subj=subject)[1]


def test_increments_add_up(env):
    node, c = started(env)
    make(c, allow_msg_counter=True, allow_atomic=True)
    assert add(c, "s.1", "1") == {"stream": "S", "seq": 1, "val": "1"}
    assert add(c, "s.1", "+41")["val"] == "42"
    assert add(c, "s.2", "-3")["val"] == "-3"
    assert add(c, "s.1", "99999999999999999999")["val"] == "100000000000000000041"
    node.kill()
    c = node.start().client()
    node.wait_jetstream()
    assert total(c, "s.1") == b'{"val":"100000000000000000041"}' and total(c, "s.2") == b'{"val":"-3"}'
    batch = {"Nats-Batch-Id": "b", "Nats-Batch-Sequence": "1"}
    c.request("s.2", headers={"Nats-Incr": "1", **batch})
    batch.update({"Nats-Batch-Sequence": "2", "Nats-Batch-Commit": "1"})
    assert add(c, "s.2", "1", **batch)["count"] == 2
    assert total(c, "s.2") == b'{"val":"-1"}'


def test_what_does_not_count_is_refused(path):
    c = path.client()
    make(c, allow_msg_counter=True)
    make(c, "N", ["n"])
    fails(10168, add, c, "n", "1")
    fails(10169, c.js_pub, "s.1", "x")
    fails(10170, c.js_pub, "s.1", "x", headers={"Nats-Incr": "1"})
    fails(10171, add, c, "s.1", "one")
    fails(10171, add, c, "s.1", "1", **{"Nats-Expected-Last-Sequence": "0"})
    fails(10052, make, c, "D", ["d"], allow_msg_counter=True, discard="new")
    fails(10173, c.api, "STREAM.CREATE.M", {"name": "M", "mirror": {"name": "S"}, "allow_msg_counter": True})
    config = c.api("STREAM.INFO.S")["config"]
    fails(10052, c.api, "STREAM.UPDATE.S", {**config, "allow_msg_counter": False})


def test_a_sum_of_sources_counts_each_once(path):
    c = path.client()
    make(c, "A", ["a.*"], allow_msg_counter=True)
    make(c, "B", ["b.*"], allow_msg_counter=True)
    sources = [{"name": n, "subject_transforms": [{"src": f"{n.lower()}.*", "dest": "s.{{wildcard(1)}}"}]} for n in "AB"]
    make(c, "S", ["s.*"], allow_msg_counter=True, sources=sources)
    for i in range(1, 11):
        add(c, "a.x", "1")
        add(c, "b.x", "10")
    add(c, "s.x", "1000")
    servers.eventually(lambda: total(c, "s.x") == b'{"val":"1110"}', what="the sum")
