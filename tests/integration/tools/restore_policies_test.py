"""A restore does not lose messages to limits without saying so."""

import pytest

import backups
from backups import login, tool, url
from servers import eventually


def start(env, name, rules):
    env.only_gannet()
    [node] = backups.start(env, name, config=backups.ACCOUNTS + f"policies: [{rules}]")
    if rules:
        node.wait_log("Policies in effect")
    return node, login(node)


def run(env, node, *words, status=0):
    return tool(env, *words, "--dir", f"{env.folder}/backup", "--server", url(node), status=status)


def count(client, name):
    return client.api(f"STREAM.INFO.{name}")["state"]["messages"]


def fill_above(env, key, limit):
    """Backs up a stream that has five messages only because a policy lifts the client's limit."""
    rule = f'{{ stream: "S", set {{ {key}: 0 }} }}'
    node, client = start(env, "old", rule)
    client.api("STREAM.CREATE.S", {"name": "S", "retention": "interest", key: limit})
    backups.add_consumer(client, "S", "c")
    backups.fill(client, "S", 5, 100)
    run(env, node, "backup")
    return rule


@pytest.mark.parametrize(("key", "limit"), [("max_msgs", 2), ("max_msgs_per_subject", 2), ("max_bytes", 300)])
def test_a_target_without_the_policy_is_refused(env, key, limit):
    rule = fill_above(env, key, limit)
    bare, client = start(env, "bare", "")
    said = run(env, bare, "restore", status=1)
    assert f"stream S of account A has {key} {limit} in the target, and no limit in the backup" in said
    assert not client.api("STREAM.NAMES")["streams"]
    run(env, bare, "restore", "--stream", "S", "--as", "OLD")
    run(env, bare, "restore", "--stream", "S", "--trim")
    eventually(lambda: count(client, "S") == 2, 10, "the client's limit")
    assert count(client, "OLD") == 5
    same, client = start(env, "same", rule)
    run(env, same, "restore")
    assert count(client, "S") == 5


def test_a_rule_for_all_streams_spares_the_stream_beside_also_in_a_later_restore(env):
    old, client = start(env, "old", "")
    client.api("STREAM.CREATE.S", {"name": "S", "subjects": ["S", "OLD"]})
    backups.fill(client, "S", 5, 10)
    run(env, old, "backup")
    rule = '{ stream: "*", set { max_msgs: 2 } }'
    strict, client = start(env, "strict", rule)
    client.api("STREAM.CREATE.S", {"name": "S", "subjects": ["S", "OLD"]})
    assert "max_msgs 2 in the target" in run(env, strict, "restore", "--replace", status=1)
    run(env, strict, "restore", "--stream", "S", "--as", "OLD")
    strict.stop()
    assert count(login(strict.start()), "OLD") == 5
    run(env, strict, "backup")
    new, client = start(env, "new", rule)
    run(env, new, "restore")
    config = client.api("STREAM.INFO.OLD")["config"]
    assert count(client, "OLD") == 5 and not config.get("subjects")
    client.api("STREAM.UPDATE.OLD", {**config, "subjects": ["again"]})
    eventually(lambda: count(client, "OLD") == 2, 10, "the policy")


def test_a_restore_names_expired_messages_and_consumers_with_lower_limits(env):
    rule = '{ stream: "S", set { max_age: 0 } }, { consumer: "c", set { inactive_threshold: 0 } }'
    old, client = start(env, "old", rule)
    client.api("STREAM.CREATE.S", {"name": "S", "max_age": 10**8})
    backups.add_consumer(client, "S", "c", inactive_threshold=backups.HOUR_NS)
    client.api("STREAM.CREATE.BRIEF", {"name": "BRIEF", "max_age": 3 * 10**9})
    client.js_pub("S", b"kept")
    client.api("STREAM.CREATE.YOUNG", {"name": "YOUNG", "max_age": backups.HOUR_NS})
    client.js_pub("YOUNG", b"young")

    def back_up_a_message():
        client.js_pub("BRIEF", b"brief")
        run(env, old, "backup")
        return count(client, "BRIEF") != 0

    eventually(back_up_a_message, 60)
    bare, _ = start(env, "bare", "")
    eventually(lambda: count(client, "BRIEF") == 0, 30, "the expiry")
    said = run(env, bare, "restore", status=1)
    assert "stream S of account A has max_age 0.1s in the target" in said
    assert "consumer c of stream S of account A has inactive_threshold 3600s in the target" in said
    assert "stream BRIEF of account A has messages past its max_age" in said
    assert "YOUNG" not in said
