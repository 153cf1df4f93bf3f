"""Policies set the limits of streams and consumers, and clients read back their own configs."""

import pytest

import backups
import configured
from js_helpers import SECOND, consumer, fails, get, info, make, messages, publish, sequences, state
from servers import eventually

DELETE = {"KV-Operation": "DEL"}


def config(rules, more=""):
    return f"jetstream {{ store_dir: STORE }}\npolicies: [\n{rules}\n]\n{more}"


def start(env, rules, more=""):
    env.only_gannet()
    node = configured.start(env, config(rules, more))
    if rules:
        node.wait_log("Policies in effect")
    return node


def change(node, rules):
    done = node.log().count("Policies in effect")
    node.reload(config(rules))
    eventually(lambda: node.log().count("Policies in effect") > done, what="the new policies")


def update(client, name="S", **settings):
    return client.api(f"STREAM.UPDATE.{name}", {"name": name, "subjects": ["s.>"], **settings})["config"]


def test_a_limit_outlives_updates_and_restarts(env):
    node = start(env, "{ stream: S*, set { max_msgs: 10 } }")
    client = node.client()
    created = make(client, max_msgs=20)["config"]
    make(client, "other", ["o"])
    assert created["max_msgs"] == 20 and make(client, max_msgs=20)["config"] == created
    fails(10058, make, client, max_msgs=10)
    assert update(client)["max_msgs"] == -1
    for end in node.stop, node.kill:
        publish(client, "s.a", 30)
        publish(client, "o", 30)
        assert messages(client) == 10 and messages(client, "other") >= 30
        end()
        client = node.start().wait_jetstream().client()
        assert client.api("STREAM.INFO.S")["config"]["max_msgs"] == -1


@pytest.mark.parametrize(
    ("setting", "kept"),
    [("max_msgs: 4", 4), ("max_msgs_per_subject: 3", 6), ("max_age: 100ms", 0), ('max_bytes: "1K"', 7)],
)
def test_a_reload_trims_a_stream_and_gives_the_clients_limit_back(env, setting, kept):
    node = start(env, "")
    client = node.client()
    make(client, max_msgs=25)
    for i in range(20):
        client.js_pub(f"s.{i % 2}", b"x" * 100)
    change(node, f"{{ stream: S, set {{ {setting} }} }}")
    eventually(lambda: messages(client) == kept, what="the removals")
    change(node, "")
    publish(client, "s.0", 40)
    assert messages(client) == 25


def test_a_large_stream_is_trimmed_in_pieces(env):
    node = start(env, "")
    client = node.client()
    make(client)
    for i in range(30000):
        client.pub(f"s.{i % 3}", b"x")
    eventually(lambda: messages(client) == 30000, 60, "the messages")
    change(node, "{ stream: S, set { max_msgs_per_subject: 1 } }")
    eventually(lambda: messages(client) == 3, 60, "the removals")


def test_the_later_rule_wins_and_accounts_are_apart(env):
    accounts = "accounts { shop-1 { jetstream: on, users: [{user: a, password: p}] }\n"
    accounts += "lab { jetstream: on, users: [{user: b, password: p}] } }"
    rules = '{ stream: "*", set { max_msgs: 2, max_msg_size: 5 } }\n{ account: "s*p-*", set { max_msgs: 4 } }'
    node = start(env, rules, accounts)
    for user, kept in ("a", 4), ("b", 2):
        client = node.login(user)
        make(client)
        publish(client, "s.a", 6)
        assert messages(client) == kept
        fails(10054, client.js_pub, "s.a", b"too long")


def test_a_sealed_stream_keeps_its_messages(env):
    node = start(env, "")
    client = node.client()
    make(client)
    publish(client, "s.a", 5)
    update(client, sealed=True)
    change(node, "{ stream: S, set { max_msgs: 1, max_age: 100ms } }")
    assert node.json("/policyz")["assets"] == [] and messages(client) == 5


@pytest.mark.parametrize("retention", ["limits", "interest"])
def test_sealing_and_a_restore_keep_what_a_policy_has_kept(env, retention):
    node = start(env, "{ stream: S, set { max_msgs_per_subject: 5 } }", backups.ACCOUNTS)
    client = backups.login(node)
    make(client, max_msgs_per_subject=1, retention=retention)
    consumer(client, "S", "c")
    publish(client, "s.a", 10)
    update(client, max_msgs_per_subject=1, retention=retention, sealed=True)
    assert messages(client) == 5
    words = "--dir", str(env.folder) + "/backup", "--server"
    backups.tool(env, "backup", *words, backups.url(node))
    (target,) = backups.start(env, "target")
    restored = backups.login(target)
    backups.tool(env, "restore", *words, backups.url(target))
    assert messages(restored) == 5


@pytest.mark.parametrize("copy", [{"mirror": {"name": "S"}}, {"sources": [{"name": "S"}]}])
def test_a_size_limit_makes_no_copy_skip_messages(env, copy):
    client = start(env, "{ stream: M, set { max_msg_size: 100 } }").client()
    make(client)
    client.api("STREAM.CREATE.M", {"name": "M", **copy})
    for size in 1, 500, 1:
        client.js_pub("s.a", b"x" * size)
    eventually(lambda: messages(client, "M") == 3, what="the copies")


def test_a_policy_makes_no_request_fail(env):
    rules = '{ stream: "*", set { max_bytes: 1GB, max_age: 1s, max_msg_size: 4096 } }\n'
    rules += '{ consumer: "*", set { max_ack_pending: 50, max_deliver: 1, ack_wait: 1h, inactive_threshold: 1h } }'
    env.only_gannet()
    node = configured.start(env, f"jetstream {{ store_dir: STORE, max_file_store: 1MB }}\npolicies: [{rules}]")
    node.wait_log("Policies in effect")
    client = node.client()
    limits = {"max_ack_pending": 5, "inactive_threshold": 600 * SECOND}
    make(client, consumer_limits=limits, duplicate_window=60 * SECOND)
    make(client, "T", ["t"], max_bytes=1000)
    client.api("STREAM.CREATE.M", {"name": "M", "mirror": {"name": "S"}, "max_msg_size": 100})
    own = consumer(client, "S", "c", backoff=[SECOND, 2 * SECOND], max_deliver=5)["config"]
    assert (own["max_ack_pending"], own["ack_wait"], own["backoff"]) == (5, SECOND, [SECOND, 2 * SECOND])
    body = {"stream_name": "S", "config": own, "action": "create"}
    assert client.api("CONSUMER.CREATE.S.c", body)["config"] == own
    update(client, consumer_limits=limits)
    consumer(client, "S", "none", ack_policy="none")
    assert client.api("INFO")["reserved_storage"] == 1000


def test_consumers_obey_their_rules(env):
    rules = "{ consumer: w*, set { ack_wait: 100ms, max_deliver: 2, gannet.dead_letter: dead } }"
    node = start(env, rules)
    client = node.client()
    make(client)
    make(client, "DEAD", ["dead"])
    consumer(client, "DEAD", "watcher")  # With the rule, its dead letters would go round in a loop.
    own = consumer(client, "S", "worker", backoff=[3600 * SECOND])["config"]
    assert consumer(client, "S", "worker", backoff=[3600 * SECOND])["config"] == own
    publish(client, "s.a")
    assert sequences(client.fetch("S", "worker", 2, 10)) == [1, 1]
    eventually(lambda: messages(client, "DEAD") == 1, what="the dead letter")
    assert info(client, "S", "worker")["config"] == own and "gannet.dead_letter" not in own["metadata"]


def test_a_reload_makes_a_repeating_message_a_dead_letter_that_can_be_redriven(env):
    """Follows "Messages are not processed" in emergencies.md."""
    node = start(env, "")
    client = node.client()
    make(client, "main-queue")
    for name in ("failing", "working"):
        consumer(client, "main-queue", name)
    client.js_pub("s.a", b"event")
    client.double_ack(*client.fetch("main-queue", "working", 1, 10))
    for _ in range(10):
        [message] = client.fetch("main-queue", "failing", 1, 10)
        client.request(message.reply, b"-NAK")

    make(client, "DEAD", ["dead.>"])
    assert messages(client, "DEAD") == 0
    change(node, '{ stream: "main-queue", consumer: "*", set { max_deliver: 5, gannet.dead_letter: "dead.main" } }')
    assert client.fetch("main-queue", "failing", 1, 0.2) == []
    eventually(lambda: messages(client, "DEAD") == 1, what="the dead letter")
    assert get(client, 1, "DEAD") == (1, b"event", "dead.main")

    backups.tool(env, "redrive", "DEAD", "--all", "--server", f"nats://127.0.0.1:{node.port}")
    assert messages(client, "DEAD") == 0
    for name in ("failing", "working"):
        got = client.fetch("main-queue", name, 1, 10)
        assert (sequences(got), got[0].subject, got[0].data) == ([2], "s.a", b"event")


def test_a_reload_changes_consumers(env):
    node = start(env, "{ consumer: c, set { max_deliver: 1, ack_wait: 100ms } }")
    client = node.client()
    make(client)
    consumer(client, "S", "c")
    consumer(client, "S", "sse-1")
    publish(client, "s.a", 2)
    assert sequences(client.fetch("S", "c", 1)) == [1]
    eventually(lambda: info(client, "S", "c")["num_ack_pending"] == 0, what="the end of max_deliver")
    rules = "{ consumer: c, set { metadata { gannet.max_ack_pending_per_subject: 1 } } }\n"
    change(node, rules + "{ consumer: sse-*, durable: true, set { inactive_threshold: 100ms } }")
    assert sequences(client.fetch("S", "c", 2, 1)) == [1]
    eventually(lambda: client.api("CONSUMER.NAMES.S")["consumers"] == ["c"], what="the removal of the orphan")


def test_old_delete_markers_are_removed_and_no_value_comes_back(env):
    node = start(env, "")
    client = node.client()
    make(client, "KV_b", ["$KV.b.>"], max_msgs_per_subject=5, allow_rollup_hdrs=True, deny_delete=True)
    for key in "live", "gone", "gone", "back", "purged":
        client.js_pub(f"$KV.b.{key}", key)
    client.js_pub("$KV.b.gone", headers=DELETE)
    client.js_pub("$KV.b.back", headers=DELETE)
    client.js_pub("$KV.b.back", "again")
    client.js_pub("$KV.b.purged", headers={"KV-Operation": "PURGE", "Nats-Rollup": "sub"})
    change(node, "{ stream: KV_*, set { gannet.delete_marker_age: 1h } }")
    assert messages(client, "KV_b") == 8
    change(node, "{ stream: KV_*, set { gannet.delete_marker_age: 200ms } }")
    eventually(lambda: messages(client, "KV_b") == 4, what="the removal of the markers")
    client = node.restart().client()
    assert get(client, name="KV_b", last_by_subj="$KV.b.back")[1] == b"again"
    client.js_pub("$KV.b.back", headers=DELETE)
    eventually(lambda: messages(client, "KV_b") == 1, what="the removal of a later marker")
    assert get(client, name="KV_b", last_by_subj="$KV.b.live")[1] == b"live"


def test_a_client_can_ask_for_the_removal_of_many_markers(env):
    client = start(env, "").client()
    error = fails(10052, make, client, metadata={"gannet.delete_marker_age": "soon"})
    assert "gannet.delete_marker_age must be a duration" in str(error)
    make(client, max_msgs_per_subject=1, metadata={"gannet.delete_marker_age": "500ms"})
    for i in range(20000):
        client.pub(f"s.{i}", b"" if i % 100 else b"value", headers=DELETE if i % 100 else None)
    eventually(lambda: (s := state(client))["last_seq"] == 20000 and s["messages"] == 200, 60, "the removals")


def test_a_backup_has_the_clients_config_and_a_restore_obeys_the_policies(env):
    env.only_gannet()
    rules = "policies: [{{ stream: S, set {{ max_msgs: {0} }} }}, {{ consumer: c, set {{ max_ack_pending: {0} }} }}]"
    old = backups.start(env, "old", config=backups.ACCOUNTS + rules.format(5))[0]
    old.wait_log("Policies in effect")
    client = backups.login(old)
    make(client)
    consumer(client, "S", "c")
    publish(client, "s.a", 9)
    backups.tool(env, "backup", "--server", backups.url(old), "--dir", f"{env.folder}/backup")
    new = backups.start(env, "new", config=backups.ACCOUNTS + rules.format(7))[0]
    client = backups.login(new)
    backups.tool(env, "restore", "--server", backups.url(new), "--dir", f"{env.folder}/backup")
    assert messages(client) == 5 and client.api("STREAM.INFO.S")["config"]["max_msgs"] == -1
    assert info(client, "S", "c")["config"]["max_ack_pending"] == 1000
    publish(client, "s.a", 9)
    assert messages(client) == 7 and len(client.fetch("S", "c", 7)) == 7
    assets = new.login("sys", "sys").request("$SYS.REQ.SERVER.PING.POLICYZ").json()["data"]["assets"]
    assert assets[1]["policy"]["max_ack_pending"]["value"] == 7


@pytest.mark.parametrize(
    ("rule", "said"),
    [
        ("{ stream: S, set { max_mgs: 1 } }", "max_mgs is unknown; the keys are max_age"),
        ("{ stream: S, set { storage: memory } }", "storage is unknown"),
        ("{ stream: S, set { max_age: 1y } }", "is no duration"),
        ("{ stream: S, set { max_age: 1.000d } }", "may be a decimal point or separate thousands"),
        ("{ stream: S, set { max_bytes: 1.500GB } }", "may be a decimal point or separate thousands"),
        ("{ stream: S, set { max_age: 720 } }", "max_age must be a duration with a unit"),
        ('{ stream: S, set { max_age: "720" } }', "with a unit"),
        ("{ stream: S, set { max_age: 1k } }", "with a unit"),
        ("{ consumer: c, set { ack_wait: 1.5 } }", "ack_wait must be a duration with a unit"),
        ("{ stream: S, set { max_age: -1h } }", "max_age must be a duration"),
        ("{ stream: S, set { max_msgs: -5 } }", "max_msgs must be a whole number"),
        ("{ stream: S, set { max_msgs: [1] } }", "max_msgs"),
        ("{ stream: S, set { ack_wait: 1s } }", "ack_wait is a setting of consumers"),
        ("{ consumer: c, set { max_age: 1s } }", "max_age is a setting of streams"),
        ('{ consumer: c, set { gannet.dead_letter: "a.*" } }', "without wildcards"),
        ("{ consumer: c, set { gannet.turbo: true } }", "gannet.turbo is unknown"),
        ("{ consumer: c, set { metadata { owner: me } } }", "only the `gannet.` keys"),
        ("{ steam: S, set { max_msgs: 1 } }", 'unknown field "steam"'),
        ('{ stream: "a.>", set { max_msgs: 1 } }', "the only wildcard"),
        ('{ stream: "", set { max_msgs: 1 } }', "stream needs 1 to"),
        ("{ set { max_msgs: 1 } }", "needs an account, a stream or a consumer"),
        ("{ stream: S }", "needs a block `set`"),
        ("7", "a map"),
    ],
)
def test_a_bad_rule_is_refused_with_its_line(env, rule, said):
    env.only_gannet()
    status, output = configured.check(env, f"policies: [\n{{ stream: T, set {{ max_msgs: 1 }} }}\n{rule}\n]")
    assert status != 0 and "check.conf:3:" in output and said in output, output


@pytest.mark.parametrize(
    ("setting", "said"),
    [
        ("max_msgs: 100.000", "is read as a decimal point"),
        ('max_msgs_per_subject: "1.000"', "is read as a decimal point"),
        ("max_age: 1.000h", "is read as a decimal point"),
        ('max_age: "1M"', "is read as 1000000 seconds"),
        ("max_bytes: 10", "is only 10 bytes"),
        ("max_msg_size: 8", "is only 8 bytes"),
        ("max_msgs: 1.000e+06, max_bytes: 1KB, max_msg_size: 512, max_age: 0, duplicate_window: 1.5m", None),
    ],
)
def test_a_limit_that_may_be_misread_gets_a_warning(env, setting, said):
    env.only_gannet()
    status, output = configured.check(env, f"jetstream {{}}\npolicies: [{{ stream: S, set {{ {setting} }} }}]")
    assert status == 0, output
    assert said in output if said else "warning:" not in output, output


def test_days_weeks_and_fractions_of_a_size(env):
    env.only_gannet()
    limits = 'max_age: 2w, duplicate_window: "1d12h", max_bytes: 1.5GB, max_msg_size: "0.5M", max_msgs: 2.5k'
    node = env.server(start=False)
    node.configure(f"jetstream {{ store_dir: STORE }}\npolicies: [{{ stream: S, set {{ {limits} }} }}]").start()
    node.wait_log("Policies in effect")
    make(node.client())
    shown = {key: each["value"] for key, each in node.json("/policyz")["assets"][0]["policy"].items()}
    hour = 3600 * 10**9
    assert shown == {
        "max_age": 336 * hour,
        "duplicate_window": 36 * hour,
        "max_bytes": 3 << 29,
        "max_msg_size": 1 << 19,
        "max_msgs": 2500,
    }


def test_too_many_rules_and_an_unknown_profile_are_refused(env):
    env.only_gannet()
    assert "more than 256 rules" in configured.check(env, config("{ stream: T, set { max_msgs: 1 } }\n" * 257))[1]
    assert 'the only profile is "ocis"' in configured.check(env, "profile: nextcloud")[1]
