"""Consumers with `gannet.dead_letter`, and `gannet redrive`."""

import base64
import concurrent.futures
import contextlib

import pytest

import archives
import backups
import fronts
import monitoring
import natsraw
from js_helpers import SECOND, consumer, fails, info, messages, started, stream
from servers import eventually

DEAD = {"gannet.dead_letter": "DEAD.letters"}
INVALID = 10094


def stored(client, name):
    """Returns the subject, the header lines and the body of each message."""
    return [
        (m["subject"], base64.b64decode(m.get("hdrs", "")).decode().split("\r\n")[1:-2], base64.b64decode(m["data"]))
        for m in backups.messages(client, name)
    ]


def answer(client, what, count=1, name="S"):
    got = client.fetch(name, "w", count, 10)
    assert len(got) == count
    for message in got:
        client.request(message.reply, what)


def terminate_all(client, subjects, name="S"):
    for subject in subjects:
        client.js_pub(subject, subject)
    answer(client, b"+TERM", len(subjects), name)


@pytest.mark.parametrize(("retention", "left"), [("limits", 2), ("interest", 0), ("workqueue", 0)])
def test_a_letter_keeps_the_message_and_names_its_origin(env, retention, left):
    _, c = started(env)
    stream(c, "DEAD", allow_rollup_hdrs=True)
    stream(c, "S", retention=retention)
    consumer(c, "S", "w", max_deliver=2, metadata=DEAD)
    c.js_pub("S.a", b"first", headers={"Nats-Msg-Id": "1", "Gannet-Dead-Reason": "forged"})
    answer(c, b"-NAK")
    answer(c, b"+TERM")
    c.js_pub("S.b", b"second")
    answer(c, b"-NAK")
    answer(c, b"-NAK")
    eventually(lambda: messages(c, "DEAD") == 2)

    def origin(reason, seq, subject):
        names = ("Reason", "Stream", "Sequence", "Subject", "Consumer", "Deliveries")
        values = (reason, "S", seq, subject, "w", 2)
        return [f"Gannet-Dead-{name}: {value}" for name, value in zip(names, values, strict=True)]

    assert stored(c, "DEAD") == [
        ("DEAD.letters", ["Nats-Msg-Id: 1", *origin("terminated", 1, "S.a")], b"first"),
        ("DEAD.letters", origin("max_deliver", 2, "S.b"), b"second"),
    ]
    assert (messages(c), info(c, "S", "w")["ack_floor"]["stream_seq"]) == (left, 2)


def test_a_termination_with_ack_policy_all_acks_every_earlier_message(env):
    _, c = started(env)
    stream(c, "DEAD")
    stream(c, "S", retention="interest")
    consumer(c, "S", "w", ack_policy="all", max_ack_pending=-1, metadata=DEAD)
    backups.fill(c, "S.a", 6000, 1)  # More than one command may remove.
    c.request(c.fetch("S", "w", 6000, 60)[-1].reply, b"+TERM", timeout=60)
    assert (messages(c), messages(c, "DEAD")) == (0, 1)


def test_an_unterminated_header_does_not_swallow_the_reason(env):
    _, c = started(env)
    stream(c, "DEAD")
    stream(c, "S")
    consumer(c, "S", "w", metadata=DEAD)
    c.send(b"HPUB S.a 14 15\r\nNATS/1.0\r\nA: bx\r\n")
    answer(c, b"+TERM")
    assert stored(c, "DEAD")[0][1][:2] == ["A: b", "Gannet-Dead-Reason: terminated"]


def test_two_consumers_and_a_repeated_termination(env):
    _, c = started(env)
    stream(c, "DEAD")
    stream(c, "S", retention="interest")
    consumer(c, "S", "w", metadata=DEAD)
    consumer(c, "S", "all", ack_policy="all", metadata=DEAD)
    for i in range(2):
        c.js_pub("S.a", b"x", headers={"Nats-Msg-Id": str(i)})
    for name in ("w", "all"):
        last = c.fetch("S", name, 2, 10)[1]
        for _ in range(2):
            c.request(last.reply, b"+TERM")
    assert messages(c, "DEAD") == 2
    assert (messages(c), info(c, "S", "all")["num_ack_pending"]) == (1, 0)


@pytest.mark.parametrize(
    "obstacle", [None, {"max_bytes": 10}, {"retention": "interest"}], ids=["missing", "full", "unread"]
)
def test_letters_wait_until_a_stream_takes_them(env, obstacle):
    node = env.server(start=False).monitored().start().wait_jetstream()
    c = node.client()
    if obstacle:
        stream(c, "DEAD", **obstacle)
    stream(c, "S", retention="workqueue")
    consumer(c, "S", "w", metadata=DEAD)
    terminate_all(c, ["S.a"] * 100)
    c = node.restart().wait_jetstream().client()
    consumer(c, "S", "w", max_deliver=5, metadata=DEAD)  # This revives only what reached max_deliver.
    eventually(lambda: "dead_letters_waiting" in node.conditions())
    assert "DEAD.letters" in monitoring.doctor(env.binary, node.url).stdout
    assert (messages(c), c.fetch("S", "w", 1, 0.1)) == (100, [])
    if obstacle:
        c.api("STREAM.DELETE.DEAD")
    stream(c, "DEAD")
    eventually(lambda: messages(c) == 0)
    assert [lines[0] for _, lines, _ in stored(c, "DEAD")] == ["Gannet-Dead-Reason: terminated"] * 100
    assert "dead_letters_waiting" not in node.conditions()
    assert node.metric("nats_gannet_consumer_dead_letters") == 100
    assert node.json("/statusz")["consumers"][0]["dead_letter"] == "DEAD.letters"


def test_bad_keys_are_refused_by_name(env):
    _, c = started(env)
    stream(c, "S")
    limit = "gannet.max_ack_pending_per_subject"
    cases = [("gannet.dead_leter", "x", "explicit"), ("gannet.dead_letter", "x", "none"), (limit, "1", "all")]
    cases += [("gannet.dead_letter", value, "explicit") for value in ("", "a.*", "a b", "a..b", "a\r\nb")]
    cases += [("Gannet.dead_letter", "x", "explicit"), (limit.upper(), "1", "explicit")]
    cases += [(limit, value, "explicit") for value in ("", "0", "-1", "1.5", "2147483648")]
    for key, value, policy in cases:
        assert key in str(fails(INVALID, consumer, c, "S", "w", ack_policy=policy, metadata={key: value}))
    consumer(c, "S", "w", metadata={"mine.gannet.x": "gannet.y"})


def test_loops_are_refused(env):
    node = env.server(start=False).monitored().start().wait_jetstream()
    c = node.client()
    for name in ("S", "T", "U"):
        stream(c, name)
    stream(c, "R", republish={"src": "R.>", "dest": "S.>"})
    c.api("STREAM.UPDATE.S", {"name": "S", "subjects": ["S.>"], "sources": [{"name": "U"}]})
    consumer(c, "T", "w", metadata={"gannet.dead_letter": "S.back"})
    for subject in ("S.dead", "T.dead", "U.dead", "R.dead"):
        assert "loop" in str(fails(INVALID, consumer, c, "S", "w", metadata={"gannet.dead_letter": subject}))
    consumer(c, "S", "own", filter_subject="S.jobs", metadata={"gannet.dead_letter": "S.dead"})
    consumer(c, "S", "w", metadata={"gannet.dead_letter": "later"})
    c.api("STREAM.UPDATE.S", {"name": "S", "subjects": ["S.>", "later"]})
    terminate_all(c, ["S.a"])
    assert messages(c) == 1
    assert "dead_letters_waiting" in node.conditions()


RIGHTS = """jetstream { store_dir: STORE }
authorization { users: [ {user: all, password: p},
  {user: some, password: p, permissions: {publish: {deny: "secret.>"}}} ] }
"""


def test_the_subject_needs_the_right_to_publish(env):
    node = env.server(start=False).configure(RIGHTS).start()
    c, some = node.login("all"), node.login("some")
    eventually(lambda: c.api("INFO"))
    secret = {"gannet.dead_letter": "secret.x"}
    config = {"durable_name": "w", "ack_policy": "explicit", "metadata": secret}
    entry = archives.entry("consumers/w", {"config": config, "state": {}})
    backup = archives.frame(archives.start(1) + entry + archives.END)
    assert "may not publish" in archives.restore(some, backup)["error"]["description"]
    assert "error" not in archives.restore(c, backup)

    stream(c, "DEAD")
    stream(c, "secret")
    assert "permission" in str(fails(INVALID, consumer, some, "DEAD", "w", metadata=secret))
    consumer(some, "secret", "w", metadata=DEAD)
    terminate_all(c, ["secret.x"], "secret")
    for subject in ("secret.x", "other"):
        with pytest.raises(natsraw.ApiError):
            some.api("STREAM.MSG.REDRIVE.DEAD", {"seq": 1, "subject": subject})
    assert (messages(c, "DEAD"), messages(c, "secret")) == (1, 1)


def test_redrive_sends_the_chosen_letters_back_once(env):
    node, c = started(env)
    stream(c, "DEAD")
    stream(c, "S", retention="workqueue")
    consumer(c, "S", "w", metadata=DEAD)
    c.js_pub("S.id", b"id", headers={"Nats-Msg-Id": "1", "Nats-Expected-Last-Sequence": "0"})
    answer(c, b"+TERM")
    terminate_all(c, ["S.a", "S.b.1", "S.b.2"] + ["S.c"] * 40)
    c.js_pub("DEAD.note", b"no letter")

    def redrive(*words, status=0):
        return backups.tool(env, "redrive", "DEAD", "--server", f"nats://127.0.0.1:{node.port}", *words, status=status)

    for wrong in ([], ["--seq", "5-2"], ["--reason", "bored"], ["--subject", "a..b"], ["--all", "--what"]):
        redrive(*wrong, status=1)
    assert redrive("--subject", "S.b.*", "--dry-run").startswith("3 S.b.1\n4 S.b.2\n2 dead")
    for other in (["--origin", "T"], ["--consumer", "v"], ["--reason", "max_deliver"]):
        said = redrive(*other)
        assert said.startswith("0 dead") and "no letter in DEAD fits" in said
    assert "S holds no dead letters" in backups.tool(env, "redrive", "S", "--all", "--server", f"nats://127.0.0.1:{node.port}")
    assert redrive("--seq", "1-2").startswith("2 dead")
    headers = ["Nats-Msg-Id: 1", "Nats-Expected-Last-Sequence: 0"]
    assert stored(c, "S") == [("S.id", headers, b"id"), ("S.a", [], b"S.a")]

    config = {"name": "S", "subjects": ["S.>"], "retention": "workqueue"}
    c.api("STREAM.UPDATE.S", {**config, "max_msgs": 2, "discard": "new"})
    assert "maximum messages" in redrive("--seq", "3", status=1)
    c.api("STREAM.UPDATE.S", config)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        assert sum(int(said.split()[0]) for said in pool.map(redrive, ["--all"] * 3)) == 42
    assert (messages(c), messages(c, "DEAD")) == (44, 1)


@pytest.mark.parametrize("end", ["stop", "kill"])
@pytest.mark.releases_below(5)
def test_a_release_s_consumers_with_such_keys_still_open(env, release, end):
    node = env.server(binary=release.binary).wait_jetstream()
    c = node.client()
    stream(c, "DEAD")
    stream(c, "S")
    odd = {"gannet.colour": "blue", "gannet.dead_letter": "a.*", "gannet.max_ack_pending_per_subject": "many"}
    consumer(c, "S", "odd", metadata=odd)
    consumer(c, "S", "loop", metadata={"gannet.dead_letter": "S.again"})
    consumer(c, "S", "w", ack_wait=600 * SECOND, metadata={**DEAD, "gannet.max_ack_pending_per_subject": "1"})
    terminate_all(c, ["S.a"] * 2)  # The release ignores both keys, and so must a replay of its log.
    getattr(node, end)()
    node.binary = env.binary
    node.start().wait_log(f"Feature level {env.level()}")
    c = node.client()
    assert (messages(c, "DEAD"), info(c, "S", "w")["ack_floor"]["stream_seq"]) == (0, 2)
    consumer(c, "S", "odd", metadata=odd)
    assert len(c.fetch("S", "odd", 2, 10)) == 2
    terminate_all(c, ["S.a"])
    assert messages(c, "DEAD") == 1


def redrive_one(client, seq, subject):
    return client.api("STREAM.MSG.REDRIVE.DEAD", {"seq": seq, "subject": subject})


def test_redrive_refuses_a_letter_whose_stream_gave_up_its_subject(env):
    _, c = started(env)
    for name in ("DEAD", "S"):
        stream(c, name)
    consumer(c, "S", "w", metadata=DEAD)
    terminate_all(c, ["S.a"])
    c.api("STREAM.UPDATE.S", {"name": "S", "subjects": ["other"]})
    with pytest.raises(natsraw.ApiError, match="does not take"):
        redrive_one(c, 1, "S.a")
    assert (messages(c, "DEAD"), messages(c)) == (1, 1)


def test_redrive_trusts_no_letter_that_a_client_published(env):
    node, c = started(env)
    for name in ("DEAD", "S"):
        stream(c, name)
    values = {"Reason": "terminated", "Stream": "S", "Sequence": "1", "Subject": "S.a", "Consumer": "w"}
    for omitted in ("", "Reason"):
        c.js_pub("DEAD.x", b"x", headers={f"Gannet-Dead-{k}": v for k, v in values.items() if k != omitted})
    for seq in (1, 2):
        with pytest.raises(natsraw.ApiError, match="a client published it"):
            redrive_one(c, seq, "S.a")
    said = backups.tool(env, "redrive", "DEAD", "--all", "--server", f"nats://127.0.0.1:{node.port}")
    assert "message 1 stays: a client published it" in said
    assert (messages(c, "DEAD"), messages(c)) == (2, 0)


@pytest.mark.parametrize(
    ("name", "config", "headers", "refused"),
    [
        ("KV_b", {"max_msgs_per_subject": 5}, None, True),
        ("S", {"max_msgs_per_subject": 1}, None, True),
        ("S", {"allow_rollup_hdrs": True}, {"Nats-Rollup": "sub"}, True),
        ("S", {"max_msgs_per_subject": 5}, None, False),
    ],
)
def test_redrive_overwrites_no_newer_value(env, name, config, headers, refused):
    _, c = started(env)
    stream(c, "DEAD")
    stream(c, name, **config)
    consumer(c, name, "w", metadata=DEAD)
    changed, same, purged = (f"{name}.{key}" for key in ("changed", "same", "purged"))
    terminate_all(c, [changed, same, purged], name)
    c.js_pub(changed, b"new", headers=headers)
    c.api(f"STREAM.PURGE.{name}", {"filter": purged})
    for seq, subject, stays in ((1, changed, refused), (2, same, False), (3, purged, name == "KV_b")):
        with pytest.raises(natsraw.ApiError, match="newer value") if stays else contextlib.nullcontext():
            redrive_one(c, seq, subject)
    last = c.api(f"STREAM.MSG.GET.{name}", {"last_by_subj": changed})["message"]
    assert base64.b64decode(last["data"]) == (b"new" if refused else changed.encode())


def test_a_redriven_message_has_its_ttl_again(env):
    _, c = started(env)
    stream(c, "DEAD")
    stream(c, "S", allow_msg_ttl=True, retention="workqueue")
    consumer(c, "S", "w", metadata=DEAD)
    c.js_pub("S.a", b"x", headers={"Nats-TTL": "4"})
    answer(c, b"+TERM")
    redrive_one(c, 1, "S.a")
    eventually(lambda: messages(c) == 0, 30)


def test_a_redriven_message_does_not_set_its_source_back_in_a_backup(env):
    _, c = started(env)
    for name in ("DEAD", "O"):
        stream(c, name)
    stream(c, "S", sources=[{"name": "O"}])
    consumer(c, "S", "w", metadata=DEAD)
    terminate_all(c, ["O.a"])
    assert stored(c, "DEAD")[0][1][0].startswith("Nats-Stream-Source: O 1")
    c.api("STREAM.MSG.REDRIVE.DEAD", {"seq": 1, "subject": "O.a"})
    assert stored(c, "S")[1] == ("O.a", [], b"O.a")


@pytest.mark.parametrize("redriven", [False, True])
def test_a_dead_schedule_stays_dead_after_a_restore(env, redriven):
    def schedule(subject):
        return c.js_pub(subject, b"x", headers={"Nats-Schedule": "@every 1s", "Nats-Schedule-Target": "S.fired"})

    def schedulers():
        lines = [line for _, header, _ in stored(c, "S") for line in header]
        return [line.split()[1] for line in lines if line.startswith("Nats-Scheduler:")]

    _, c = started(env)
    stream(c, "S", allow_msg_schedules=True)
    consumer(c, "S", "w", filter_subject="S.job", metadata={"gannet.dead_letter": "S.dead"})
    schedule("S.job")
    answer(c, b"+TERM")
    c.api("STREAM.MSG.DELETE.S", {"seq": 1})
    c.api("STREAM.PURGE.S", {"filter": "S.fired"})
    letter = c.api("STREAM.MSG.GET.S", {"last_by_subj": "S.dead"})["message"]
    assert b"Nats-Schedule: @every 1s" in base64.b64decode(letter["hdrs"])
    if redriven:
        c.api("STREAM.MSG.REDRIVE.S", {"seq": letter["seq"], "subject": "S.job"})
    described, chunks = backups.snapshot(c, "S")
    c.api("STREAM.DELETE.S")
    subject = c.api("STREAM.RESTORE.S", {"config": described["config"], "state": described["state"]})["deliver_subject"]
    for chunk in [*chunks, b""]:
        c.request(subject, chunk)
    schedule("S.later")
    eventually(lambda: schedulers().count("S.later") >= 2, 30)
    assert set(schedulers()) == {"S.later"}


def test_a_copy_keeps_letters_with_a_rollup_or_the_same_id(env):
    _, c = started(env)
    stream(c, "DEAD")
    stream(c, "S", allow_rollup_hdrs=True)
    stream(c, "ALL", sources=[{"name": "DEAD"}], allow_rollup_hdrs=True, duplicate_window=60 * SECOND)
    for name in "vw":
        consumer(c, "S", name, metadata=DEAD)
    c.js_pub("S.a", b"x", headers={"Nats-Rollup": "sub", "Nats-Msg-Id": "1"})
    for name in "vw":
        c.request(c.fetch("S", name, 1, 10)[0].reply, b"+TERM")
    eventually(lambda: messages(c, "ALL") == 2)


def test_a_published_message_with_a_letter_s_headers_keeps_its_id_and_rollup(env):
    def publish(msg_id):
        return c.js_pub("S.a", msg_id, headers={"Gannet-Dead-Reason": "x", "Nats-Rollup": "sub", "Nats-Msg-Id": msg_id})

    _, c = started(env)
    stream(c, "S", allow_rollup_hdrs=True, duplicate_window=3600 * SECOND)
    stream(c, "ALL", sources=[{"name": "S"}], allow_rollup_hdrs=True)
    for msg_id in "12":
        publish(msg_id)
        eventually(lambda n=int(msg_id): c.api("STREAM.INFO.ALL")["state"]["last_seq"] == n)
    assert messages(c, "ALL") == 1
    assert stored(c, "S")[0][1][:2] == ["Gannet-Dead-Published: true", "Gannet-Dead-Reason: x"]
    described, chunks = backups.snapshot(c, "S")
    c.api("STREAM.DELETE.S")
    subject = c.api("STREAM.RESTORE.S", {"config": described["config"], "state": described["state"]})["deliver_subject"]
    for chunk in [*chunks, b""]:
        c.request(subject, chunk)
    assert publish("2").get("duplicate")


def test_a_schedule_that_samples_a_letter_makes_no_letter(env):
    _, c = started(env)
    stream(c, "S", allow_msg_schedules=True)
    consumer(c, "S", "w", filter_subject="S.job", metadata={"gannet.dead_letter": "S.dead"})
    terminate_all(c, ["S.job"])
    headers = {"Nats-Schedule": "@every 1s", "Nats-Schedule-Source": "S.dead", "Nats-Schedule-Target": "S.fired"}
    c.js_pub("S.sample", b"x", headers=headers)
    eventually(lambda: messages(c) > 3, 30)
    subject, header, body = stored(c, "S")[3]
    assert (subject, body) == ("S.fired", b"S.job")
    assert [line for line in header if line.startswith("Gannet-Dead-")] == []


@pytest.mark.parametrize("size", [1, 3])
def test_through_a_front_the_link_s_rights_count(env, size):
    env.only_gannet()
    with contextlib.closing(fronts.Hub(env, size, RIGHTS.partition("\n")[2])) as hub:
        hub.nodes.start()
        front = hub.front(login="some:p@")
        fronts.wait_served(front)
        c = front.client()
        stream(c, "DEAD")
        stream(c, "S", retention="workqueue")
        consumer(c, "S", "w")
        assert "permission" in str(fails(INVALID, consumer, c, "S", "w", metadata={"gannet.dead_letter": "secret.x"}))
        consumer(c, "S", "w", metadata=DEAD)
        terminate_all(c, ["S.a"] * 3)
        if size > 1:  # The front repeats a redrive on another node, which must not carry it out again.
            hub.cables[fronts.wait_served(front)].to_front.clear()
        assert c.api("STREAM.MSG.REDRIVE.DEAD", {"seq": 1, "subject": "S.a"}, timeout=30)["success"]
        said = backups.tool(env, "redrive", "DEAD", "--all", "--server", f"nats://127.0.0.1:{front.port}")
        assert (said.split()[0], messages(c), messages(c, "DEAD")) == ("2", 3, 0)
