"""Permissions, mappings, imports and limits have the same effect on each path to JetStream."""

import json

import pytest

import natsraw
from js_helpers import consumer, consumer_body, fails, make, messages
from servers import eventually

PREFIXES = ["$JS.API.", "$JS.hub.API."]


def send(client, subject, body=None, headers=None):
    """Sends a request that may get no answer, and returns when the hub has handled all that the client has sent."""
    client.pub(subject, json.dumps(body) if body else "", client.new_inbox(), headers)
    client.js_pub("t")


def prepared(path, **settings):
    """Returns a client on the path and the owner's. The account has the stream S, and T, which `send` needs."""
    owner = path.configure(**settings).owner()
    make(owner, subjects=["s.>", "$KV.b.>"], allow_msg_schedules=True)
    make(owner, "T", ["t"])
    client = path.client()
    eventually(lambda: client.js_pub("t"), what="an ack on the path")
    return client, owner


def test_a_denied_publish_is_not_stored(path):
    client, owner = prepared(path, permissions='publish { deny: "s.secret" }')
    send(client, "s.secret")
    assert client.js_pub("s.open")["seq"] == 1 and messages(owner) == 1
    assert bool(client.errors) != path.differs("silent-refusal"), client.errors


def test_an_allow_list_admits_only_its_subjects(path):
    client, owner = prepared(path, permissions='publish: ["t", "s.open"]')
    for subject in "s.secret", "$JS.API.STREAM.DELETE.S", "$JS.hub.API.STREAM.DELETE.S", "$KV.b.key":
        send(client, subject)
    assert client.js_pub("s.open")["seq"] == 1 and messages(owner) == 1


@pytest.mark.parametrize("prefix", PREFIXES, ids=["plain", "domain"])
def test_a_denied_request_is_not_carried_out(path, prefix):
    client, owner = prepared(path, permissions='publish { deny: "$JS.API.STREAM.DELETE.*" }')
    send(client, prefix + "STREAM.DELETE.S")
    assert messages(owner) == 0
    assert client.request(prefix + "STREAM.INFO.S").json()["config"]["name"] == "S"


@pytest.mark.parametrize("prefix", ["", "$JS.hub.API."], ids=["plain", "domain"])
def test_a_denied_key_is_not_written(path, prefix):
    client, owner = prepared(path, permissions='publish { deny: "$KV.b.secret" }')
    send(client, prefix + "$KV.b.secret")
    if path.differs("unknown-rights"):
        prefix = ""  # An import of the API gives no right to write keys.
    assert client.js_pub(prefix + "$KV.b.open")["seq"] == 1 and messages(owner) == 1


@pytest.mark.parametrize("prefix", PREFIXES, ids=["plain", "domain"])
def test_a_deny_that_names_the_domain_covers_the_request_without_it(path, prefix):
    path.env.only_gannet()
    client, owner = prepared(path, permissions='publish { deny: "$JS.hub.API.STREAM.DELETE.*" }')
    send(client, prefix + "STREAM.DELETE.S")
    assert messages(owner) == 0


def test_a_mapping_is_no_way_around_a_deny(path):
    path.env.only_gannet()
    client, owner = prepared(path, permissions='publish { deny: "s.secret" }', more='mappings { "s.a": "s.secret" }')
    send(client, "s.a")
    assert messages(owner) == path.differs("unknown-rights")


def test_a_stream_republishes_only_where_its_creator_is_not_denied(path):
    path.env.only_gannet()
    client, owner = prepared(path, permissions='publish { deny: "$KV.b.secret" }')

    def put(verb, dest):
        config = {"name": "R", "subjects": ["r.*"], "republish": {"src": "r.*", "dest": dest}}
        return client.api(f"STREAM.{verb}.R", config)

    for dest in "$KV.b.$1", "$JS.hub.API.$KV.b.$1":
        fails(10052, put, "CREATE", dest)
    assert put("CREATE", "out.$1")
    fails(10052, put, "UPDATE", "$KV.b.$1")
    config = owner.api("STREAM.INFO.R")["config"] | {"republish": {"src": "r.*", "dest": "$KV.b.$1"}}
    owner.api("STREAM.UPDATE.R", config)
    assert client.api("STREAM.UPDATE.R", config | {"max_msgs": 5})["config"]["max_msgs"] == 5
    owner.api("STREAM.DELETE.R")
    fails(10052, client.api, "STREAM.RESTORE.R", {"config": config, "state": {}})


def test_the_server_s_answers_write_no_denied_key(path):
    path.env.only_gannet()
    client, owner = prepared(path, permissions='publish { deny: ["$KV.b.secret", "deliver.>"] }')
    client.pub("$JS.API.STREAM.INFO.T", reply="$KV.b.secret")
    assert consumer(client, "T", "plain", deliver_subject="deliver.a")
    fails(10112, consumer, client, "T", "c", deliver_subject="$KV.b.secret")
    fails(10015, client.api, "STREAM.SNAPSHOT.T", {"deliver_subject": "$KV.b.secret"})
    assert messages(owner) == 0


def test_a_link_is_allowed_a_subject_before_its_mapping(path):
    path.env.only_gannet()
    client, owner = prepared(path, permissions='publish: ["t", "s.a"]', more='mappings { "s.a": "s.b" }')
    send(client, "s.a")
    assert messages(owner) == (path.differs("silent-refusal") or path.differs("unknown-rights"))


def test_a_reload_takes_a_right_away(path):
    client, owner = prepared(path)
    assert client.js_pub("s.secret")["seq"] == 1
    path.configure(permissions='publish { deny: "s.secret" }')
    eventually(lambda: client.js_pub("t", timeout=1), what="an ack after the reload")
    send(client, "s.secret")
    assert messages(owner) == 1


def test_a_denied_subscription_gets_no_delivery(path):
    client, owner = prepared(path, permissions='subscribe { deny: "deliver.secret" }')
    secret, allowed = client.sub("deliver.secret"), client.sub("deliver.open")
    client.js_pub("s.a", "stored")
    for name in "secret", "open":
        consumer(owner, "S", name, deliver_subject=f"deliver.{name}")
    assert allowed.next(10).data == b"stored"
    client.js_pub("t")
    assert not secret.msgs


def test_a_schedule_publishes_only_where_its_sender_may(path):
    client, _ = prepared(path, permissions='publish { deny: "s.secret" }')

    def plan(target):
        return client.js_pub("s.plan", headers={"Nats-Schedule": "@every 1h", "Nats-Schedule-Target": target})

    fails(10190, plan, "s.secret")
    if path.differs("unknown-rights"):
        fails(10190, plan, "s.open")
    else:
        assert plan("s.open")["seq"] == 1


def test_dead_letters_go_only_where_the_consumer_s_creator_may_publish(path):
    path.env.only_gannet()
    client, owner = prepared(path, permissions='publish { deny: "n" }')
    make(owner, "N", ["n"])
    with pytest.raises(natsraw.ApiError):
        client.api("CONSUMER.CREATE.S.c", consumer_body("c", metadata={"gannet.dead_letter": "n"}))
    assert owner.api("CONSUMER.NAMES.S")["total"] == 0
    if not path.differs("unknown-rights"):
        assert client.api("CONSUMER.CREATE.S.c", consumer_body("c", metadata={"gannet.dead_letter": "t"}))


def test_a_mapping_applies_once(path):
    client, owner = prepared(path, more='mappings { "s.a": "s.b", "s.b": "s.c" }')
    client.js_pub("s.a")
    assert owner.api("STREAM.MSG.GET.S", {"seq": 1})["message"]["subject"] == "s.b"


def test_a_service_of_the_account_answers_once(path):
    client, owner = prepared(path)
    requests, answers = owner.sub("n"), client.sub(client.new_inbox())

    def asked():
        client.pub("n", "?", answers.subject)
        client.js_pub("t")
        return requests.next(0.5)

    owner.pub(eventually(asked, what="the request").reply, "!")
    eventually(lambda: answers.next().data == b"!", what="the answer")
    client.js_pub("t")
    assert not [message for message in answers.msgs if message.data]


def test_a_connection_s_publishes_keep_their_order(path):
    client, _ = prepared(path)
    acks = client.sub(client.new_inbox() + ".*")
    for number in range(1, 301):
        client.pub(f"s.{number % 7}", "x" * (number % 5 * 500), acks.subject[:-1] + str(number))
    assert all(ack.subject.endswith(f".{ack.json()['seq']}") for ack in acks.take(300, 30))


def test_the_limit_of_subscriptions_counts_for_each_connection(path):
    client, _ = prepared(path, more="limits { max_subscriptions: 40 }")
    for number in range(3):
        other = path.client()
        for each in range(20):
            other.sub(f"deliver.{number}.{each}")
        other.flush()
    if path.differs("one-connection"):
        path.servers.hub[0].wait_log("aximum")
    else:
        assert client.js_pub("s.a", timeout=3)["seq"] == 1
