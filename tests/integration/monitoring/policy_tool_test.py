"""`gannet policy`, /jsz and doctor show what policies set, and what a change would delete."""

import json
import re

import configured
import monitoring
from js_helpers import consumer, make, messages, publish
from ocis_service import ocis_node
from servers import eventually

RULES = "policies: [{ name: retention, stream: main-*, set { max_msgs: 100 } }]"


def start(env, text):
    env.only_gannet()
    node = configured.start(env, f"jetstream {{ store_dir: STORE }}\n{monitoring.ACCOUNTS}\n{text}").wait_jetstream()
    client = node.client()
    make(client, "main-queue", ["main-queue"], max_msgs=500)
    consumer(client, "main-queue", "sse-1")
    publish(client, "main-queue", 30)
    return node, client


def test_values_are_shown_with_their_origin(env):
    node, _ = start(env, "profile: ocis\n" + RULES)
    stream = node.json("/jsz?consumers=true")["account_details"][0]["stream_detail"][0]
    assert stream["policy"] == {"max_msgs": {"value": 100, "text": "100", "origin": "retention", "client": 500}}
    assert stream["consumer_detail"][0]["policy"]["inactive_threshold"]["origin"] == "profile ocis"
    assert node.json("/statusz")["streams"][0]["policy"] == stream["policy"]
    for url in node.url, monitoring.system_url(node):
        shown = node.run("policy", url).stdout
        assert "stream main-queue (account APP)\n  max_msgs: 100 (retention; the client's: 500)" in shown
        assert "  inactive_threshold: 1h (profile ocis; the client's: none)" in shown
    assert len(json.loads(node.run("policy", node.url, "--json").stdout)["assets"]) == 2


def test_a_trial_says_what_would_be_deleted_and_deletes_nothing(env):
    node, client = start(env, RULES)

    def trial(text, url=node.url):
        done = node.run("policy", url, "--try", env.file("next.conf", text))
        return done.stdout + done.stderr

    assert trial(RULES) == "No stream or consumer would change.\n"
    assert "max_msgs: 100 -> 500 (the client's)\n\nThe change would delete nothing now." in trial("")
    assert "would delete 20 of 30 messages" in trial(RULES.replace("100", "10"), monitoring.system_url(node))
    assert "would delete 29 of 30" in trial("policies: [{ stream: main-queue, set { max_msgs_per_subject: 1 } }]")
    assert "would delete nothing" in trial("policies: [{ stream: main-queue, set { max_age: 1h } }]")
    aged = "policies: [{ stream: main-queue, set { max_age: 100ms } }]"
    eventually(lambda: "would delete 30 of 30 messages" in trial(aged), what="old messages")
    assert "would delete the consumer after that time" in trial("profile: ocis")
    assert "next.conf:1:" in trial("policies: [{ stream: S, set { max_age: soon } }]")
    assert messages(client, "main-queue") == 30


def test_a_trial_announces_no_deletion_in_a_stream_that_discards_new_messages(env):
    node, client = start(env, "")
    make(client, "full", ["full"], discard="new")
    client.api("STREAM.CREATE.copy", {"name": "copy", "mirror": {"name": "full"}})
    publish(client, "full", 10)
    for limit in "max_msgs: 2", "max_bytes: 100":
        rules = f"policies: [{{ stream: full, set {{ {limit} }} }}, {{ stream: copy, set {{ max_msg_size: 5 }} }}]"
        shown = node.run("policy", node.url, "--try", env.file("next.conf", rules)).stdout
        assert "would keep its messages and refuse new ones" in shown and "would delete nothing now" in shown
        assert "max_msg_size" not in shown


def test_a_trial_names_the_rules_that_match_nothing(env):
    node, _ = start(env, "")
    rules = """profile: ocis, policies: [
        { stream: main-queue, set { max_age: 0 } }
        { stream: main-queu, set { max_age: 1h } }
        { consumer: "sse-*", set { max_deliver: 3 } }
        { name: typo, consumer: "see-*", set { max_deliver: 3 } }
        { stream: "main-*", set { max_age: 2h } }
    ]"""
    shown = node.run("policy", node.url, "--try", env.file("next.conf", rules)).stdout
    assert re.findall(r".* matches .*", shown) == ["rule 2 matches no stream now.", "typo matches no consumer now."]


def test_a_node_without_jetstream_says_whom_to_ask(env):
    env.only_gannet()
    node = configured.start(env, "")
    done = node.run("policy", node.url)
    assert done.returncode != 0 and "this node has no JetStream; ask a member of the hub" in done.stderr


def test_the_printed_profile_is_a_config_with_the_same_rules(env):
    node, _ = start(env, "profile: ocis")
    printed = node.run("policy", "--profile", "ocis").stdout
    assert "would change" in node.run("policy", node.url, "--try", env.file("own.conf", printed)).stdout


def test_doctor_suggests_the_profile_and_a_retention(env):
    node = ocis_node(env).start().wait_jetstream()
    make(node.client(), "main-queue", ["main-queue"])
    done = monitoring.doctor(env.binary, node.url)
    assert done.returncode == 0 and "GANNET_PROFILE=ocis" in done.stdout
    assert "only grows" in re.sub(r"\s+", " ", done.stdout)
    node.variables["GANNET_PROFILE"] = "ocis"
    node.variables["GANNET_POLICIES"] = "{ stream: main-queue, set { max_age: 720h } } # a month"
    node.kill()
    node.start()
    eventually(lambda: "Hint:" not in monitoring.doctor(env.binary, node.url).stdout, what="the policies")
    assert "max_age: 720h (rule 1" in node.run("policy").stdout
