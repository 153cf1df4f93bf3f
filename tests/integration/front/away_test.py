"""A front that is away for less than its session keeps its clients' ephemeral consumers."""

import signal

import pytest

import fronts
import injection
import natsraw
from servers import WAIT_S, eventually

SECOND = 10**9
KINDS = {
    "push": {"deliver_subject": "to.push"},
    "group": {"deliver_subject": "to.group", "deliver_group": "g"},
    "unacked": {"deliver_subject": "to.unacked", "ack_policy": "none", "mem_storage": True, "num_replicas": 1},
    "durable": {"deliver_subject": "to.durable", "durable_name": "durable"},
    "pull": {},
}


def create(client, name, **config):
    config = {"name": name, "ack_policy": "explicit", "inactive_threshold": SECOND} | config
    client.api(f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": config}, WAIT_S)


def listen(client, name):
    config = KINDS[name]
    if config:
        return client.sub(config["deliver_subject"], config.get("deliver_group"))
    sub = client.sub(client.new_inbox())
    client.pub(f"$JS.API.CONSUMER.MSG.NEXT.S.{name}", b"1", sub.subject)
    return sub


def use_all(client):
    subs = {}
    for name, config in KINDS.items():
        create(client, name, **config | {"inactive_threshold": 2 * SECOND})
        subs[name] = listen(client, name)
    client.api("INFO")
    return subs


def names(node):
    return set(node.api("CONSUMER.NAMES.S")["consumers"])


def outlast_the_threshold(node):
    """Waits until a consumer that nobody uses has expired. Its threshold is longer than that of the others."""
    with node.client() as client:
        create(client, "canary", inactive_threshold=3 * SECOND)
    eventually(lambda: "canary" not in names(node), 2 * WAIT_S, "the end of the unused consumer")


def go_away(hub, front):
    front.send_signal(signal.SIGSTOP)
    for cable in hub.cables.values():
        cable.cut()


def served(front):
    fronts.wait_served(front)
    return front


@pytest.mark.parametrize("meanwhile", ["nothing", "election", "restart"])
def test_the_consumers_of_an_absent_front_stay(make_hub, meanwhile):
    hub = make_hub(3)
    front = served(hub.front())
    client = front.client()
    subs = use_all(client)
    go_away(hub, front)
    if meanwhile == "election":
        leader = hub.nodes.leader()
        leader.kill()
        leader.start()
    elif meanwhile == "restart":
        hub.nodes.kill()
        hub.nodes.start()
    node = hub.nodes.wait_jetstream()[0]
    outlast_the_threshold(node)
    assert names(node) == set(KINDS)
    front.send_signal(signal.SIGCONT)
    client.js_pub("s.a", b"event", timeout=2 * WAIT_S)
    assert {name: sub.next(WAIT_S).data for name, sub in subs.items()} == dict.fromkeys(KINDS, b"event")


def test_a_consumer_that_was_created_elsewhere_stays_too(make_hub):
    hub = make_hub()
    node, front = hub.nodes[0], served(hub.front())
    client = front.client()
    subs = [listen(client, "push")]
    client.api("INFO")
    with node.client() as creator:
        create(creator, "push", **KINDS["push"])
        create(creator, "pull")
    subs.append(listen(client, "pull"))
    client.js_pub("s.a")
    for sub in subs:
        client.double_ack(sub.next(WAIT_S))
    go_away(hub, front)
    outlast_the_threshold(node)
    assert names(node) == {"push", "pull"}


def test_a_watcher_of_an_absent_front_is_told_to_start_again(make_hub):
    hub = make_hub()
    front = served(hub.front())
    client = front.client()
    watch = client.sub("_INBOX.watch")
    ordered = {"ack_policy": "none", "max_deliver": 1, "flow_control": True, "idle_heartbeat": 3600 * SECOND}
    create(client, "watch", deliver_subject=watch.subject, **ordered)
    go_away(hub, front)
    eventually(lambda: not names(hub.nodes[0]), WAIT_S)
    front.send_signal(signal.SIGCONT)
    assert natsraw.ack_info(watch.next(WAIT_S))["consumer_seq"] == 0


@pytest.mark.parametrize("how", ["client closes", "client closes while away", "front stops", "front stays idle"])
def test_consumers_without_a_client_expire(make_hub, how):
    hub = make_hub()
    node, front = hub.nodes[0], served(hub.front())
    onlooker, client = front.client(), front.client()
    onlooker.sub("to.>")
    if how == "front stays idle":
        for name, config in KINDS.items():
            create(client, name, **config)
    else:
        use_all(client)
    if how == "front stops":
        front.stop()
    elif how == "client closes while away":
        go_away(hub, front)
        client.close()
        front.send_signal(signal.SIGCONT)
    elif how == "client closes":
        client.close()
    eventually(lambda: not names(node), WAIT_S, "the end of the consumers")


def test_consumers_expire_with_the_session_of_a_killed_front(make_hub):
    hub = make_hub(prepare=injection.SkippedTime)
    node, front = hub.nodes[0], served(hub.front())
    client = front.client()
    use_all(client)
    front.kill()
    node.faults.skip(240, 60)
    assert names(node) == set(KINDS)

    def expired():
        node.faults.skip(4)
        return not names(node)

    eventually(expired, WAIT_S, "the end of the consumers")


@pytest.mark.parametrize("version", ["0.3.0", "0.4.0"])
def test_a_consumer_from_before_the_upgrade_stays(make_hub, env, version):
    hub = make_hub(prepare=lambda node: setattr(node, "binary", env.released(version)))
    node, front = hub.nodes[0], served(hub.front())
    client = front.client()
    jobs = listen(client, "push")
    create(client, "push", **KINDS["push"], inactive_threshold=2 * SECOND)
    node.restart(env.binary)
    client.js_pub("s.a", timeout=2 * WAIT_S)
    jobs.next(WAIT_S)
    outlast_the_threshold(node)
    go_away(hub, front)
    outlast_the_threshold(node)
    assert names(node) == {"push"}
