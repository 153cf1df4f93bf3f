"""A new cluster serves its first request at the feature level of its founders."""

import json

import backups
import servers


def waiting_founders(env, binaries):
    """Returns two running nodes, which wait for the third, and the third."""
    env.only_gannet()
    nodes = env.cluster(3, "-c", env.file("accounts.conf", backups.ACCOUNTS), start=False)
    for node, binary in zip(nodes, binaries, strict=True):
        node.binary = binary
    return nodes[:2].start(), nodes[2]


def ask_level(node):
    """Sends the request of `gannet restore` that reports the level. Returns the subscription for the answer."""
    client = node.login("sys", "sys")
    answers = client.sub(f"level.{node.name}")
    body = json.dumps({"account": "A", "stream": "S"})
    client.pub("$JS.API.ACCOUNT.RESTORABLE", body, reply=f"level.{node.name}")
    client.flush()
    return answers


def test_requests_that_waited_for_the_founding_see_the_founders_level(env):
    running, last = waiting_founders(env, [env.binary] * 3)
    asked = [ask_level(node) for node in running]
    last.start(wait=False)
    assert [answers.next(60).json()["level"] for answers in asked] == [env.level()] * 2


def test_a_founder_that_dies_before_the_election_does_not_hold_the_level_back(env):
    running, last = waiting_founders(env, [env.binary] * 3)
    last.start(wait=False)
    servers.eventually(lambda: "Cluster formed" in last.log(), 30, "the founding", every=0.001)
    last.kill()
    assert [ask_level(node).next(60).json()["level"] for node in running] == [env.level()] * 2


def test_a_released_founder_sets_the_level_and_applies_it(env, release):
    running, last = waiting_founders(env, [env.binary, env.binary, release.binary])
    asked = [ask_level(node) for node in running]
    last.start(wait=False)
    assert [answers.next(60).json()["level"] for answers in asked] == [release.level] * 2
    last.wait_log(f"Feature level {release.level}")


def test_a_released_cluster_that_never_left_level_1_serves_without_a_founder(env, release):
    running, last = waiting_founders(env, [release.binary] * 3)
    last.start(wait=False)
    servers.eventually(lambda: "Cluster formed" in last.log(), 30, "the founding", every=0.001)
    last.kill()
    for node in running:
        servers.eventually(lambda node=node: "Cluster formed" in node.log(), 30, "the founding", every=0.001)
        node.login("sys", "sys").close()  # The node logs the founding before it stores it, and answers only after.
    running.kill()
    for node in running:
        node.binary = env.binary
    running.start()
    assert all(ask_level(node).next(30).json()["level"] >= 3 for node in running)
