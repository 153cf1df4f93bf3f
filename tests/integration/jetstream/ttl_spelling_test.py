"""A TTL means the same to each stream that gets the message, however the publisher spells it."""

import js_helpers as js
from servers import eventually

SPELLINGS = ["2", "2s", "+2s", ".04m", "2000000µs", "2000000μs"]


def test_a_ttl_expires_in_a_mirror_a_source_and_a_scheduled_message(env):
    client = env.server().wait_jetstream().client()
    js.stream(client, "S", allow_msg_ttl=True)
    js.stream(client, "M", subjects=[], mirror={"name": "S"}, allow_msg_ttl=True)
    js.stream(client, "C", sources=[{"name": "S"}], allow_msg_ttl=True)
    js.stream(client, "T", allow_msg_ttl=True, allow_msg_schedules=True)
    for i, ttl in enumerate(SPELLINGS):
        client.js_pub("S.a", headers={"Nats-TTL": ttl})
        due = {"Nats-Schedule": "@at 2020-01-01T00:00:00Z", "Nats-Schedule-Target": "T.out", "Nats-Schedule-TTL": ttl}
        client.js_pub(f"T.plan.{i}", headers=due)
    for name, stored in {"S": 1, "M": 1, "C": 1, "T": 2}.items():
        eventually(lambda name=name, stored=stored: js.state(client, name)["last_seq"] == stored * len(SPELLINGS))
        eventually(lambda name=name: js.messages(client, name) == 0, 30, f"the expiry in {name}")


def test_a_mirror_reads_a_ttl_like_a_release_in_the_same_cluster(env, release):
    nodes = env.cluster(3, binary=release.binary).wait_jetstream()
    js.stream(nodes[0].client(), "S", num_replicas=3, allow_msg_ttl=True)
    js.stream(nodes[0].client(), "M", subjects=[], mirror={"name": "S"}, allow_msg_ttl=True)
    nodes[1].stop()
    nodes[1].binary = env.binary
    new, old = nodes[1].start().wait_jetstream().client(), nodes[0].wait_jetstream().client()
    for ttl in ("+2s", "3s"):
        new.js_pub("S.a", headers={"Nats-TTL": ttl})
    left, first = (1, 1) if release.level < 6 else (0, 3)  # Below level 6, a mirror ignores a TTL with a sign.
    eventually(lambda: js.state(new, "M")["last_seq"] == 2 and js.messages(old, "M") == left, 30, "the expiry")
    assert js.state(new, "M")["first_seq"] == js.state(old, "M")["first_seq"] == first
