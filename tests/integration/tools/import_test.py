"""import_test - `gannet import` from servers that change or fail meanwhile."""
import signal
import subprocess
import time

import servers
from fake_source import source_of


def begin(env, source, target, *words):
    env.only_gannet("it is Gannet that imports")
    return subprocess.Popen([env.binary, "import", "--from", f"nats://127.0.0.1:{source}", "--to",
                             f"nats://127.0.0.1:{target.port}", *words],
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def test_messages_that_expire_before_it_is_their_turn_are_not_waited_for(env):
    old, new = env.server(name="old"), env.server(name="new")
    client = old.client()
    for config in ({"name": "A"}, {"name": "B", "max_age": 2 * 10**9}):
        servers.eventually(lambda c=config: client.api(f"STREAM.CREATE.{c['name']}", c), 10, "the stream")
        client.js_pub(config["name"], "x")
    new.send_signal(signal.SIGSTOP)
    copy = begin(env, old.port, new)
    servers.eventually(lambda: client.api("STREAM.INFO.B")["state"]["messages"] == 0, 10, "the end of B's message")
    new.send_signal(signal.SIGCONT)
    told, _ = copy.communicate(timeout=30)
    assert copy.returncode == 0 and "2 streams, 1 messages" in told, told


def test_a_token_is_not_shown_as_a_users_name(env):
    old = env.server("--auth", "hush", name="old", start=False).monitored().start()
    subprocess.run([env.binary, "import", "--from", f"nats://hush@127.0.0.1:{old.port}", "--dry-run"], check=True)
    shown = old.text("/connz?state=any&auth=1")
    assert "gannet import" in shown and "hush" not in shown, shown


def test_a_queue_that_can_not_be_read_is_not_taken_for_its_end(env):
    new = env.server(name="new").wait_jetstream()
    error = {"error": {"code": 503, "err_code": 10008, "description": "JetStream system temporarily unavailable"}}
    source = source_of({"name": "Q", "retention": "workqueue"}, {"messages": 5, "first_seq": 1, "last_seq": 5}, GET=error)
    copy = begin(env, source, new, "--wait", "1")
    told, _ = copy.communicate(timeout=30)
    assert copy.returncode == 1 and "Q: behind 0: JetStream system temporarily unavailable" in told, told
    servers.eventually(lambda: new.client().api("STREAM.NAMES")["total"] == 0, 15, "the end of what was restored")


def test_a_source_that_is_slow_is_waited_for(env):
    """Its messages made no whole chunk within 5 s, and the restore was given up."""
    new = env.server(name="new").wait_jetstream()

    def get(request):
        time.sleep(0.8)
        return {"message": {"seq": request["seq"], "subject": "z", "data": "eA==", "time": "2026-01-02T03:04:05Z"}}
    source = source_of({"name": "Q", "retention": "workqueue"}, {"messages": 8, "first_seq": 1, "last_seq": 8}, GET=get)
    copy = begin(env, source, new)
    told, _ = copy.communicate(timeout=60)
    assert copy.returncode == 0 and "1 streams, 8 messages" in told, told


def test_a_copy_that_lacks_messages_is_not_finished(env):
    new = env.server(name="new").wait_jetstream()

    def get(request):
        return {"message": {"seq": 1 if request["seq"] == 1 else 5, "subject": "z", "time": "2026-01-02T03:04:05Z"}}
    source = source_of({"name": "Q", "retention": "workqueue"}, {"messages": 5, "first_seq": 1, "last_seq": 5}, GET=get)
    copy = begin(env, source, new)
    told, _ = copy.communicate(timeout=30)
    assert copy.returncode == 1 and "the copy has 2 messages up to 5, but the source reports 5" in told, told


def test_the_state_of_a_replica_without_a_leader_is_not_believed(env):
    new = env.server(name="new").wait_jetstream()
    stale = {"config": {"name": "S"}, "state": {}, "cluster": {"name": "c", "replicas": [{"name": "other"}]}}
    copy = begin(env, source_of({"name": "S"}, INFO=stale), new, "--wait", "1")
    told, _ = copy.communicate(timeout=30)
    assert copy.returncode == 1 and "S: no leader reports the stream's state" in told, told
    assert new.client().api("STREAM.NAMES")["total"] == 0


def test_limits_for_consumers_do_not_keep_a_stream_from_coming(env):
    old, new = env.server(name="old"), env.server(name="new")
    client = old.client()
    old.wait_jetstream()
    client.api("STREAM.CREATE.L", {"name": "L", "max_consumers": 1})
    client.api("CONSUMER.DURABLE.CREATE.L.d", {"stream_name": "L", "config": {"durable_name": "d", "ack_policy": "explicit"}})
    client.js_pub("L", "x")
    copy = begin(env, old.port, new)
    told, _ = copy.communicate(timeout=30)
    assert copy.returncode == 0 and "1 streams, 1 messages, 1 consumers" in told, told


def test_resume_notices_one_other_body_among_equal_numbers(env):
    old, new = env.server(name="old").wait_jetstream(), env.server(name="new").wait_jetstream()
    for node in old, new:
        client = node.client()
        client.api("STREAM.CREATE.S", {"name": "S"})
        for seq in range(1, 10):
            client.js_pub("S", node.name if seq == 7 else "same")
    told, _ = (copy := begin(env, old.port, new, "--resume")).communicate(timeout=60)
    assert copy.returncode == 1 and "message 7, and they differ" in told, told


def test_a_stream_keeps_its_identity_and_an_emptied_copy_its_position(env):
    old, new = env.server(name="old", binary=env.nats_server()).wait_jetstream(), env.server(name="new")
    client = old.client()
    created = client.api("STREAM.CREATE.LOG", {"name": "LOG"})["created"]
    client.api("STREAM.CREATE.ALL", {"name": "ALL", "sources": [{"name": "LOG"}]})
    for _ in range(5):
        client.js_pub("LOG", "x")
    servers.eventually(lambda: client.api("STREAM.INFO.ALL")["state"]["messages"] == 5, 20, "the copies")
    client.api("STREAM.PURGE.ALL")
    told, _ = (copy := begin(env, old.port, new)).communicate(timeout=60)
    assert copy.returncode == 0, told
    client = new.client()
    client.js_pub("LOG", "later")
    servers.eventually(lambda: client.api("STREAM.INFO.ALL")["state"]["messages"], 20, "the next copy")
    assert client.api("STREAM.INFO.ALL")["state"]["last_seq"] == 6
    assert client.api("STREAM.INFO.LOG")["created"] == created


def test_a_schedule_that_the_source_has_cancelled_does_not_fire(env):
    """The message that cancelled it is deleted, so only the time tells."""
    old, new = env.server(name="old", binary=env.nats_server()).wait_jetstream(), env.server(name="new")
    client, due = old.client(), int(time.time()) + 4

    def schedule(subject, at):
        pattern = time.strftime("@at %Y-%m-%dT%H:%M:%SZ", time.gmtime(at))
        client.js_pub(subject, "x", headers={"Nats-Schedule": pattern, "Nats-Schedule-Target": subject + "-fired"})

    def subjects():
        return set(client.api("STREAM.INFO.S", {"subjects_filter": ">"})["state"]["subjects"])

    client.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.*"], "allow_msg_schedules": True})
    schedule("s.cancelled", due)
    client.api("STREAM.MSG.DELETE.S", {"seq": client.js_pub("s.cancelled", "x")["seq"]})
    schedule("s.clock", due + 2)
    servers.eventually(lambda: "s.clock-fired" in subjects(), 30, "the later schedule")
    before = subjects()
    told, _ = (copy := begin(env, old.port, new)).communicate(timeout=60)
    assert copy.returncode == 0, told
    client = new.client()
    schedule("s.last", due)
    servers.eventually(lambda: "s.last-fired" in subjects(), 30, "a schedule at the target")
    assert subjects() == {*before, "s.last-fired"}
