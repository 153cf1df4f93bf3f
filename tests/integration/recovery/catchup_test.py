"""catchup_test - a node that was away for longer than the log reaches comes back by checkpoint."""
import base64
import os
import time

import replicated
from replicated import Publisher, follower_of, left_behind, stream_state
from servers import eventually

LOG_MAX = 1 << 20
CONF = f"jetstream {{ raft_log_max: {LOG_MAX} }}\n"
FETCHING, HERE = "Catch-up: this node cannot catch up from the log", "Starting again"


def three(env):
    env.only_gannet("how much log is kept is Gannet's own key")
    nodes = env.cluster(3, "-c", env.file("cluster.conf", CONF), start=False)
    for node in nodes:
        node.monitored()
    replicated.make(nodes.start().wait_jetstream()[0])
    return nodes


def fill(node, count, bytes_each=16 << 10, subject="s.bulk"):
    """Many messages, a window of them under way; returns when all are acknowledged."""
    with node.client(timeout=20) as c:
        inbox = c.new_inbox()
        answers = c.sub(inbox + ".*")
        body = b"x" * bytes_each
        for start in range(0, count, 200):
            batch = min(200, count - start)
            for i in range(batch):
                c.pub(subject, body, reply=f"{inbox}.{start + i}")
            got = answers.take(batch, 20)
            assert all(b'"seq"' in m.data for m in got), got[0].data


def caught_up(node, leader):
    want = stream_state(leader)
    got = stream_state(node)
    return got["messages"] == want["messages"] and got["last_seq"] == want["last_seq"]


def reads_all(node, count, subject="s.bulk"):
    with node.client(timeout=20) as c:
        state = c.api("STREAM.INFO.S", {"subjects_filter": subject}, timeout=5)["state"]
        return state.get("subjects", {}).get(subject) == count


def test_a_node_that_was_away_for_longer_than_the_log_catches_up(env):
    nodes = three(env)
    away, others = follower_of(nodes)
    with left_behind(away, others):
        fill(others[0], 1500)
    publisher = Publisher(others).start()
    away.start()
    away.wait_log(HERE, 60)
    pid = away.process.pid
    assert "a checkpoint at" in follower_of(others)[0].log() or sum(n.log().count("leader in term") for n in nodes) > 1
    away.wait_ready()
    eventually(lambda: caught_up(away, others[0]) or reads_all(away, 1500), 30, "the node that was away")
    time.sleep(1)
    acked = publisher.finish()
    assert len(acked) > 50 and publisher.longest_gap < 5, (len(acked), publisher.longest_gap)
    assert away.running() and away.process.pid == pid
    eventually(lambda: reads_all(away, 1500), 30, "all messages through the node that was away")
    check_bulk_and_numbers(acked, nodes, 1500)
    # It is a full member again: with it and one other the cluster goes on.
    others[0].kill()
    fill(away, 20, 100, "s.more")
    others[0].start()
    check_bulk_and_numbers(acked, nodes, 1500)


def check_bulk_and_numbers(acked, nodes, count):
    for node in nodes:
        eventually(lambda n=node: reads_all(n, count), 30, f"the messages through {node.name}")
        with node.client(timeout=10) as c:
            for number in list(acked)[:: max(1, len(acked) // 20)]:
                m = c.api("STREAM.MSG.GET.S", {"seq": acked[number]}, timeout=5)["message"]
                assert base64.b64decode(m["data"]) == str(number).encode(), (node.name, number)


def test_a_fetch_that_is_killed_goes_on(env):
    nodes = three(env)
    away, others = follower_of(nodes)
    with left_behind(away, others):
        fill(others[0], 3000)
    for wait in (0.0, 0.05, 0.2):
        seen = away.log().count(FETCHING)
        if HERE in away.log():
            break
        away.start(wait=False)
        eventually(lambda: away.log().count(FETCHING) > seen or HERE in away.log(), 60, "a fetch")
        time.sleep(wait)
        away.kill()
    away.start()
    fill(others[1], 100)
    away.wait_log(HERE, 60)
    away.wait_ready()
    check_bulk_and_numbers({}, nodes, 3100)


def test_a_source_that_is_killed_is_replaced(env):
    nodes = three(env)
    away, others = follower_of(nodes)
    with left_behind(away, others):
        fill(others[0], 3000)
    away.start(wait=False)
    away.wait_log(FETCHING, 60)
    source = next(n for n in others if "checkpoint at" in n.log())
    source.kill()
    unfinished = os.path.join(source.store, "jetstream", "checkpoint.tmp")  # what a kill in its making leaves
    os.makedirs(unfinished, exist_ok=True)
    open(os.path.join(unfinished, "000007.sst"), "w").close()
    time.sleep(1)
    source.start()
    eventually(lambda: not os.path.exists(unfinished), 20, "the end of what was left")
    away.wait_log(HERE, 90)
    away.wait_ready()
    check_bulk_and_numbers({}, nodes, 3000)


def test_who_connects_to_an_emptied_node_may_stay(env):
    """It adopts a checkpoint, and for that starts again. It also knows no stream at first: what is published one after
    the other would overtake itself."""
    nodes = three(env)
    away, others = follower_of(nodes)
    with left_behind(away, others):
        fill(others[0], 3000)
    away.wipe()
    away.start(wait=False)
    away.wait_ready(80)
    c = away.client()
    for i in range(50):
        c.pub("s.order", str(i), reply="nobody.hears")
    last = eventually(lambda: c.js_pub("s.order", "50"), 20, "an acknowledgement")["seq"]
    assert HERE in away.log()
    for i in range(51):
        m = c.api("STREAM.MSG.GET.S", {"seq": last - 50 + i})["message"]
        assert base64.b64decode(m["data"]) == str(i).encode(), (i, m)
    c.close()


def test_a_lost_disk_is_not_ready_until_it_is_filled(env):
    """Who goes from machine to machine as /readyz allows never takes the second copy away."""
    nodes = three(env)
    away, others = follower_of(nodes)
    with left_behind(away, others):
        fill(others[0], 3000)
    away.wipe()
    away.start(wait=False)
    probes = ("/healthz?js-server-only=true", "/readyz")
    eventually(lambda: all(away.get(path).status == 200 for path in probes), 60, "readiness")
    c = others[0].client()
    replicas = c.api("STREAM.INFO.S", timeout=5)["cluster"]["replicas"]
    c.close()
    assert [r["current"] for r in replicas if r["name"] == away.name] == [True], replicas
    others[0].kill()
    assert reads_all(away, 3000)
