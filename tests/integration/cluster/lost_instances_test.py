"""Owned keys and redelivery on loss: what follows when a client, a front or a machine is gone, and what must not."""

import base64
import contextlib
import json
import signal
import socket
import time
from pathlib import Path

import pytest

import disks
import fronts
import natsraw
import runner
from servers import WAIT_S, eventually, free_port

SECOND = 10**9
BUCKET = "KV_service-registry"
PREFIX = "$KV.service-registry."
ON_LOSS = {"gannet.redeliver_on_loss": "true"}


@pytest.fixture
def make_hub(env):
    env.only_gannet()
    with contextlib.ExitStack() as stack:

        def make(size=1, owned=True, more="", small_disk=False, **bucket):
            hub = stack.enter_context(contextlib.closing(fronts.Hub(env, size, more)))
            if small_disk:
                disk = disks.SmallDisk(hub.nodes[0].store)
                if not disk.mounted:
                    raise runner.Skip("only root can mount a disk")
                stack.callback(disk.unmount)
                stack.callback(hub.nodes.kill)
            hub.nodes.start().wait_jetstream()
            config = {"name": BUCKET, "subjects": [PREFIX + ">"], "max_msgs_per_subject": 1, "deny_delete": True}
            config["metadata"] = {"gannet.owned_keys": "true"} if owned else {}
            hub.nodes[0].api(f"STREAM.CREATE.{BUCKET}", config | bucket)
            hub.nodes[0].api("STREAM.CREATE.events", {"name": "events"})
            return hub

        yield make


def wait_linked(hub, front):
    """Waits for the front's links to all nodes. A node whose only front falls silent draws no conclusion from that."""
    fronts.wait_served(front)
    eventually(lambda: len(fronts.session_of(front)["links"]) == len(hub.nodes), WAIT_S, "a link to each node")


def served(hub, *names):
    made = [hub.front(name) for name in names]
    for front in made:
        wait_linked(hub, front)
    return made


def front_with_leaf_port(hub, port):
    config = fronts.front_config(f"127.0.0.1:{cable.port}" for cable in hub.cables.values())
    front = hub.env.server(name="f1", start=False)
    fronts.wait_served(front.configure(config.replace("remotes:", f"listen: 127.0.0.1:{port}, remotes:")).start())
    return front


def register(server, key, value=b"address", **options):
    client = server.client(**options)
    client.js_pub(PREFIX + key, value)
    return client


def look_up(node, key):
    """Returns the value, the reason of a withdrawal, or None."""
    try:
        message = node.api(f"STREAM.MSG.GET.{BUCKET}", {"last_by_subj": PREFIX + key})["message"]
    except natsraw.ApiError:
        return None
    header = base64.b64decode(message.get("hdrs", "")).decode()
    if "KV-Operation: DEL" not in header:
        return base64.b64decode(message["data"])
    assert not message.get("data") or len(message["data"]) > 47 << 10
    return header.split("Gannet-Withdrawn: ")[1].split()[0]


def wait_key(node, key, expected):
    eventually(lambda: look_up(node, key) == expected, WAIT_S, f"{key} to be {expected}")


def settle(server, node):
    """Waits until a client that leaves now is withdrawn. All earlier departures have been handled by then."""
    register(server, "probe").close()
    wait_key(node, "probe", "closed")


def consumer(node, push=True, **config):
    config = {"durable_name": "g", "ack_policy": "explicit", "ack_wait": 3600 * SECOND, "metadata": ON_LOSS} | config
    if push:
        config |= {"deliver_subject": "to.g", "deliver_group": "g"}
    node.api("CONSUMER.CREATE.events.g", {"stream_name": "events", "config": config})


def join(server, push=True):
    client = server.client()
    sub = client.sub("to.g", "g") if push else client.sub(client.new_inbox())
    if not push:
        client.pub("$JS.API.CONSUMER.MSG.NEXT.events.g", b'{"batch": 100}', sub.subject)
    client.api("INFO")
    return client, sub


def publish(node, *bodies):
    with node.client() as client:
        for body in bodies:
            client.js_pub("events", body)


def deliveries(message):
    return int(message.reply.split(".")[-5])


@pytest.mark.parametrize("through", ["front", "direct"])
def test_only_the_keys_that_a_closed_client_wrote_last_are_withdrawn(make_hub, through):
    hub = make_hub(3, max_msgs_per_subject=5)
    node = hub.nodes[0]
    server = served(hub, "f1")[0] if through == "front" else hub.nodes[1]
    watcher = node.client()
    advisories = watcher.sub(f"$JS.EVENT.ADVISORY.KEY.WITHDRAWN.{BUCKET}")
    watcher.api("INFO")
    dying = register(server, "taken")
    living = register(server, "taken", b"new")
    forged = {"Gannet-Owner": "1.1 elsewhere"}
    dying.js_pub(PREFIX + "own", b"x", headers=forged)
    dying.pub(PREFIX + "unanswered", b"x")
    dying.close()
    wait_key(node, "own", "closed")
    wait_key(node, "unanswered", "closed")
    assert look_up(node, "taken") == b"new"
    event = advisories.next(WAIT_S).json()
    assert (event["subject"], event["machine"], event["reason"]) == (PREFIX + "own", server.name, "closed")
    assert sum(each.metric("nats_gannet_keys_withdrawn_total") for each in hub.nodes) == 2
    living.close()


def test_a_stream_that_is_deleted_meanwhile_interrupts_no_withdrawal(make_hub):
    node, keys = make_hub().nodes[0], 10000
    node.api("STREAM.CREATE.A", {"name": "A"})  # It comes before the bucket in name order.
    owner, admin = node.client(), node.client()
    for key in range(keys - 1):
        owner.pub(f"{PREFIX}{key}", b"address")
    owner.js_pub(PREFIX + "last", b"address", timeout=WAIT_S)
    withdrawals = admin.sub(f"$JS.EVENT.ADVISORY.KEY.WITHDRAWN.{BUCKET}")
    admin.unsub(withdrawals, 1)
    admin.flush()
    owner.close()
    withdrawals.next(WAIT_S)
    admin.api("STREAM.DELETE.A")
    eventually(lambda: node.api(f"STREAM.INFO.{BUCKET}")["state"]["last_seq"] == 2 * keys, 30, "a marker for each key")


def test_a_sidecar_that_closes_a_connection_withdraws_nothing(make_hub):
    node = make_hub().nodes[0]
    with socket.create_connection(("127.0.0.1", node.port), WAIT_S, ("127.0.0.6", 0)) as sidecar:
        sidecar.sendall(b'CONNECT {"verbose":false}\r\nPUB %skey 7\r\naddress\r\n' % PREFIX.encode())
        wait_key(node, "key", b"address")
    eventually(lambda: node.json("/varz")["connections"] == 0)
    settle(node, node)
    assert look_up(node, "key") == b"address"


def test_a_bucket_without_the_metadata_stores_and_keeps_what_it_gets(make_hub):
    hub = make_hub(owned=False)
    node = hub.nodes[0]
    register(node, "key").close()
    eventually(lambda: node.json("/varz")["connections"] == 0)
    assert "hdrs" not in node.api(f"STREAM.MSG.GET.{BUCKET}", {"last_by_subj": PREFIX + "key"})["message"]


def test_the_owners_header_makes_no_put_fail(make_hub):
    node = make_hub(max_msg_size=200).nodes[0]
    with register(node, "large", b"x" * 200):
        assert look_up(node, "large") == b"x" * 200


def test_a_silent_machine_is_withdrawn_and_returns_with_its_age(make_hub):
    hub = make_hub(3, max_age=12 * SECOND)
    node = hub.nodes[0]
    here, there = served(hub, "here", "there")
    clients = [register(there, key) for key in ("returns", "leaves", "overwritten")]
    there.send_signal(signal.SIGSTOP)
    wait_key(node, "returns", "silent")
    wait_key(node, "overwritten", "silent")
    clients[1].close()
    clients.append(register(here, "overwritten", b"new"))
    there.send_signal(signal.SIGCONT)
    wait_key(node, "returns", b"address")
    assert look_up(node, "overwritten") == b"new"
    wait_key(node, "returns", "expired")
    assert look_up(node, "leaves") in ("closed", None)


def test_a_key_that_comes_back_keeps_its_ttl(make_hub):
    hub = make_hub(allow_msg_ttl=True)
    node = hub.nodes[0]
    _, there = served(hub, "here", "there")
    with there.client() as client:
        client.js_pub(PREFIX + "key", b"address", headers={"Nats-TTL": "8s"})
        there.send_signal(signal.SIGSTOP)
        wait_key(node, "key", "silent")
        there.send_signal(signal.SIGCONT)
        wait_key(node, "key", b"address")
        wait_key(node, "key", None)


@pytest.mark.parametrize("size", [7, 200_000])
def test_a_key_comes_back_whole(make_hub, size):
    hub = make_hub(max_msg_size=size + 200)
    node = hub.nodes[0]
    _, there = served(hub, "here", "there")
    with there.client() as client:
        client.js_pub(PREFIX + "key", b"v" * size, headers={"Zone": "a: b", "Nats-Msg-Id": "1"})
        there.send_signal(signal.SIGSTOP)
        wait_key(node, "key", "silent")
        there.send_signal(signal.SIGCONT)
        wait_key(node, "key", b"v" * size)
        message = node.api(f"STREAM.MSG.GET.{BUCKET}", {"last_by_subj": PREFIX + "key"})["message"]
        header = base64.b64decode(message["hdrs"])
        assert b"\r\nZone: a: b\r\n" in header and b"Nats-Msg-Id" not in header


@pytest.mark.parametrize("limit", ["max_bytes", "max_msgs", "discard_new_per_subject"])
def test_a_full_bucket_withdraws_and_puts_back(make_hub, limit):
    history = 5 if limit == "max_msgs" else 1
    hub = make_hub(max_msgs_per_subject=history, discard="new")
    node = hub.nodes[0]
    here, there = served(hub, "here", "there")
    living, dying, silent = register(here, "living"), register(here, "dying"), register(there, "silent")
    info = node.api(f"STREAM.INFO.{BUCKET}")
    full = {"max_bytes": info["state"]["bytes"], "max_msgs": 3, "discard_new_per_subject": True}
    node.api(f"STREAM.UPDATE.{BUCKET}", info["config"] | {limit: full[limit]})
    dying.close()
    wait_key(node, "dying", "closed")
    there.send_signal(signal.SIGSTOP)
    wait_key(node, "silent", "silent")
    there.send_signal(signal.SIGCONT)
    wait_key(node, "silent", b"address")
    if limit == "max_bytes":
        living.js_pub(PREFIX + "living", b"renewed")
    with pytest.raises(natsraw.ApiError):
        living.js_pub(PREFIX + "living", b"a longer address")
    silent.close()


def test_a_client_without_keys_starts_no_pass_over_the_bucket(make_hub):
    hub = make_hub()
    node = hub.nodes[0]
    (front,) = served(hub, "f1")
    writer = node.client()
    writer.send(b"".join(b"PUB %s%d 1\r\nx\r\n" % (PREFIX.encode(), key) for key in range(100_000)))
    writer.js_pub(PREFIX + "last", timeout=WAIT_S)

    def work_of(visits, subject):
        """Returns the CPU time of the node's event loop for clients that publish and leave."""
        stat = Path(f"/proc/{node.process.pid}/schedstat")
        before = int(stat.read_text().split()[0])
        for _ in range(visits):
            with front.client() as visitor:
                visitor.js_pub(subject)
            eventually(lambda: fronts.session_of(front)["clients"] == 0, WAIT_S, every=0.01)
        return int(stat.read_text().split()[0]) - before

    assert work_of(20, "events") < work_of(5, PREFIX + "key")


def test_a_key_that_was_written_before_a_switch_is_withdrawn(make_hub):
    hub = make_hub()
    (front,) = served(hub, "f1")
    client = register(front, "key")
    hub.nodes[0].restart()
    client.api("INFO", timeout=WAIT_S)
    client.close()
    wait_key(hub.nodes[0], "key", "closed")


@pytest.mark.parametrize("through", ["front", "direct"])
def test_a_key_that_was_written_through_an_import_is_withdrawn(make_hub, through):
    accounts = f"""no_auth_user: a
    accounts {{
      A {{ jetstream: enabled, users: [{{ user: a, password: p }}], exports: [{{ service: "{PREFIX}>" }}] }}
      B {{ users: [{{ user: b, password: p }}], imports: [{{ service: {{ account: A, subject: "{PREFIX}>" }} }}] }}
    }}"""
    hub = make_hub(more=accounts)
    node = hub.nodes[0]
    if through == "direct":
        client = node.login("b")
    else:
        here, there = (hub.front(name, "b:p@") for name in ("here", "there"))
        for front in (here, there):
            wait_linked(hub, front)
        client = there.client()
    client.js_pub(PREFIX + "key", b"address")
    if through == "front":
        there.send_signal(signal.SIGSTOP)
        wait_key(node, "key", "silent")
        there.send_signal(signal.SIGCONT)
        wait_key(node, "key", b"address")
    client.close()
    wait_key(node, "key", "closed")


def test_a_client_that_left_a_silent_front_is_withdrawn_for_good(make_hub):
    hub = make_hub()
    node = hub.nodes[0]
    _, there = served(hub, "here", "there")
    client = register(there, "key")
    there.send_signal(signal.SIGSTOP)
    wait_key(node, "key", "silent")
    client.close()
    there.send_signal(signal.SIGCONT)
    wait_key(node, "key", "closed")


def test_the_end_of_a_leaf_link_to_a_front_withdraws_nothing(make_hub, env):
    hub = make_hub()
    node, port = hub.nodes[0], free_port()
    front = front_with_leaf_port(hub, port)
    spoke = env.server(name="spoke", start=False).configure(fronts.front_config([f"127.0.0.1:{port}"])).start()
    client = spoke.client()
    eventually(lambda: client.pub(PREFIX + "behind", b"address") or look_up(node, "behind"), WAIT_S)
    spoke.kill()
    eventually(lambda: front.json("/leafz")["leafnodes"] == 1, WAIT_S, "the end of the link")
    settle(front, node)
    assert look_up(node, "behind") == b"address"


def test_a_restarted_front_does_not_take_its_new_clients_for_the_earlier_ones(make_hub):
    hub = make_hub()
    node = hub.nodes[0]
    front = front_with_leaf_port(hub, free_port())
    clients = [register(front, f"living{n}") for n in range(10)]
    front.kill()
    fronts.wait_served(front.start())
    for n in range(10):
        register(front, f"leaving{n}").close()
    settle(front, node)
    assert [look_up(node, f"living{n}") for n in range(10)] == [b"address"] * 10 and clients


def test_a_mirror_and_a_republish_follow_a_withdrawal_and_a_return(make_hub):
    hub = make_hub(republish={"src": PREFIX + ">", "dest": "seen.>"})
    node = hub.nodes[0]
    node.api("STREAM.CREATE.copy", {"name": "copy", "mirror": {"name": BUCKET}})
    node.api("STREAM.CREATE.seen", {"name": "seen", "subjects": ["seen.>"]})
    _, there = served(hub, "here", "there")

    def wait_copies(count):
        for name in ("copy", "seen"):
            eventually(lambda name=name: node.messages(stream=name) == count, WAIT_S, f"{count} messages in {name}")

    client = register(there, "key")
    wait_copies(1)
    there.send_signal(signal.SIGSTOP)
    wait_copies(2)
    there.send_signal(signal.SIGCONT)
    wait_copies(3)
    client.close()
    wait_copies(4)
    assert look_up(node, "key") == "closed"


def test_cut_links_and_reloads_take_nothing_from_a_living_client(make_hub):
    hub = make_hub()
    node = hub.nodes[0]
    front, canary = served(hub, "front", "canary")
    consumer(node)
    living, sub = join(front)
    living.js_pub(PREFIX + "key", b"address")
    publish(node, b"held")
    assert sub.next(WAIT_S).data == b"held"
    for each in (node, front):
        each.reload()
    hub.cables["n1"].cut()
    for each in (front, canary):
        settle(each, node)
    client = register(canary, "canary")
    canary.send_signal(signal.SIGSTOP)  # Its withdrawal shows that a verdict on the other has had its time.
    wait_key(node, "canary", "silent")
    publish(node, b"end")
    assert (sub.next(WAIT_S).data, look_up(node, "key")) == (b"end", b"address") and client


def test_a_stall_of_the_hub_withdraws_nothing(make_hub):
    hub = make_hub()
    node = hub.nodes[0]
    first, second, canary = served(hub, "first", "second", "canary")
    clients = [register(front, front.name) for front in (first, second, canary)]
    node.send_signal(signal.SIGSTOP)
    first.wait_log("FRONT-WAITS")
    node.send_signal(signal.SIGCONT)
    settle(canary, node)
    canary.send_signal(signal.SIGSTOP)
    wait_key(node, "canary", "silent")
    assert node.metric("nats_gannet_keys_withdrawn_total") == 2 and clients


def test_the_profile_for_ocis_switches_both_on(make_hub):
    hub = make_hub(owned=False, more="profile: ocis")
    node = hub.nodes[0]
    node.api("STREAM.CREATE.main-queue", {"name": "main-queue"})
    config = {"durable_name": "g", "ack_policy": "explicit", "ack_wait": 3600 * SECOND}
    node.api("CONSUMER.CREATE.main-queue.g", {"stream_name": "main-queue", "config": config})
    eventually(lambda: register(node, "key").close() or look_up(node, "key") == "closed", WAIT_S, every=0.2)
    node.client().js_pub("main-queue", b"event")
    for attempt in (1, 2):
        with node.client() as worker:
            assert deliveries(eventually(lambda: worker.fetch("main-queue", "g", 1))[0]) == attempt


def test_front_silence_sets_when_a_machine_counts_as_lost(make_hub):
    hub = make_hub()
    node = hub.nodes[0]
    node.stop()
    node.configure(node.config_text.replace("store_dir: STORE", 'store_dir: STORE, front_silence: "1h"')).start()
    here, there = served(hub, "here", "there")
    client = register(there, "b")
    there.send_signal(signal.SIGSTOP)
    eventually(lambda: len(node.json("/leafz")["front_sessions"]) == 1, WAIT_S, "the end of the silent link")
    settle(here, node)
    assert look_up(node, "b") == b"address" and client


def test_a_machine_is_withdrawn_also_if_it_carried_the_leader(make_hub):
    hub = make_hub(3)
    here, there = served(hub, "here", "there")
    clients = [register(here, "a"), register(there, "b")]
    leader = hub.nodes.leader()
    for each in (leader, there):
        each.send_signal(signal.SIGSTOP)
    node = hub.nodes.others(leader)[0]
    wait_key(node, "b", "silent")
    assert look_up(node, "a") == b"address" and clients


def test_a_living_service_is_never_withdrawn(make_hub):
    hub = make_hub(3)
    first, second, killed, stopped, canary = served(hub, "first", "second", "killed", "stopped", "canary")
    clients = [register(front, front.name) for front in (first, second, killed, stopped, canary)]
    killed.kill()
    stopped.stop(signal.SIGTERM)
    leader = hub.nodes.leader()
    leader.kill()
    leader.start().wait_jetstream()
    hub.nodes.kill()
    hub.nodes.start().wait_jetstream()
    for front in (first, second, canary):
        settle(front, hub.nodes[0])
        wait_linked(hub, front)
    deaf = hub.nodes.leader()
    hub.cables[deaf.name].to_hub.clear()  # Only the leader hears no front.
    canary.send_signal(signal.SIGSTOP)  # Its withdrawal shows that the others have had their time.
    wait_key(deaf, "canary", "silent")
    assert [look_up(deaf, name) for name in ("first", "second", "killed", "stopped")] == [b"address"] * 4
    assert sum(node.metric("nats_gannet_keys_withdrawn_total") for node in hub.nodes) == 4 and clients


def test_nothing_is_withdrawn_while_the_hub_hears_no_front(make_hub):
    hub = make_hub()
    node = hub.nodes[0]
    both = served(hub, "first", "second")
    clients = [register(front, front.name) for front in both]
    for front in both:
        front.send_signal(signal.SIGSTOP)
    eventually(lambda: "front_sessions" not in node.json("/leafz"), WAIT_S, "the end of both links")
    both[0].send_signal(signal.SIGCONT)
    settle(both[0], node)
    assert [look_up(node, front.name) for front in both] == [b"address"] * 2 and clients


@pytest.mark.parametrize("push", [True, False], ids=["push", "pull"])
@pytest.mark.parametrize("loss", ["direct", "client", "machine"])
def test_what_a_lost_member_held_goes_to_the_others(make_hub, loss, push):
    hub = make_hub(3)
    node = hub.nodes[0]
    here, there = (hub.nodes[1], hub.nodes[2]) if loss == "direct" else served(hub, "here", "there")
    consumer(node, push)
    lost, held = join(there, push)
    publish(node, b"acked", b"delayed", b"held")
    acked, delayed, _ = (held.next(WAIT_S) for _ in range(3))
    neighbour, kept = join(there if loss in ("direct", "client") else here, push)
    lost.pub(delayed.reply, b'-NAK {"delay": %d}' % (3600 * SECOND))
    if loss in ("direct", "client"):
        lost.pub(acked.reply)
        lost.close()
    else:
        lost.request(acked.reply)
        there.send_signal(signal.SIGSTOP)
    again = kept.next(WAIT_S)
    assert (again.data, deliveries(again)) == (b"held", 2)
    publish(node, *[b"new"] * 6)
    later = [kept.next(WAIT_S) for _ in range(6)]
    assert [(message.data, deliveries(message)) for message in later] == [(b"new", 1)] * 6 and neighbour


@pytest.mark.parametrize("push", [True, False], ids=["push", "pull"])
def test_a_message_on_its_way_to_a_lost_member_goes_to_the_others(make_hub, push):
    hub = make_hub()
    node, cable = hub.nodes[0], hub.cables["n1"]
    (front,) = served(hub, "f1")
    consumer(node, push, max_deliver=1)
    lost, _ = join(front, push)
    cable.to_front.clear()
    publish(node, b"on its way")
    eventually(lambda: node.api("CONSUMER.INFO.events.g")["num_ack_pending"] == 1)
    lost.close()
    eventually(lambda: front.json("/varz")["connections"] == 0)
    cable.mend()
    living, sub = join(node, push)
    again = sub.next(WAIT_S)
    assert (again.data, deliveries(again)) == (b"on its way", 1) and living


@pytest.mark.parametrize("loss", ["client", "machine"])
def test_without_the_setting_a_lost_members_message_waits(make_hub, loss):
    hub = make_hub()
    node = hub.nodes[0]
    here, there = served(hub, "here", "there")
    consumer(node, push=False, metadata={})
    lost, held = join(there, push=False)
    lost.js_pub(PREFIX + "key", b"address")
    publish(node, b"held")
    assert held.next(WAIT_S).data == b"held"
    lost.close() if loss == "client" else there.send_signal(signal.SIGSTOP)
    wait_key(node, "key", "closed" if loss == "client" else "silent")
    with here.client() as other:
        assert other.fetch("events", "g", 1, timeout=0.3) == []


def test_nothing_is_taken_from_a_living_member(make_hub):
    hub = make_hub()
    node = hub.nodes[0]
    (front,) = served(hub, "f1")
    consumer(node)
    (lost, first), (living, second) = join(front), join(front)
    publish(node, *[b"%d" % n for n in range(40)])
    eventually(lambda: node.api("CONSUMER.INFO.events.g")["num_ack_pending"] == 40)
    lost.close()
    got = [second.next(WAIT_S).data for _ in range(40)]
    assert len(set(got)) == 40 and first
    publish(node, b"end")
    assert second.next(WAIT_S).data == b"end" and living


@pytest.mark.parametrize("push", [True, False], ids=["push", "pull"])
def test_a_listener_that_leaves_takes_nothing_from_a_member(make_hub, push):
    hub = make_hub()
    node = hub.nodes[0]
    (front,) = served(hub, "f1")
    consumer(node, push)
    member, sub = join(front, push)
    with front.client() as listener:
        copies = listener.sub(sub.subject)
        listener.api("INFO")
        publish(node, b"held")
        assert sub.next(WAIT_S).data == copies.next(WAIT_S).data == b"held"
    settle(front, node)
    publish(node, b"end")
    assert sub.next(WAIT_S).data == b"end" and member


def test_a_listener_does_not_hide_the_loss_of_a_group_member(make_hub):
    hub = make_hub()
    node = hub.nodes[0]
    (front,) = served(hub, "f1")
    consumer(node)
    lost, held = join(front)
    listener = front.client()
    copies = listener.sub("to.*")
    listener.api("INFO")
    publish(node, b"held")
    assert held.next(WAIT_S).data == copies.next(WAIT_S).data == b"held"
    living, sub = join(front)
    lost.close()
    assert deliveries(sub.next(WAIT_S)) == 2 and living


@pytest.mark.parametrize("through", ["front", "direct"])
def test_a_message_that_crashes_each_worker_reaches_max_deliver(make_hub, through):
    hub = make_hub()
    node = hub.nodes[0]
    server = served(hub, "f1")[0] if through == "front" else node
    consumer(node, max_deliver=3)
    watcher = node.client()
    given_up = watcher.sub("$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.events.g")
    publish(node, b"poison")
    for attempt in (1, 2, 3):
        worker, sub = join(server)
        assert deliveries(sub.next(WAIT_S)) == attempt
        worker.close()
    assert given_up.next(WAIT_S).json()["stream_seq"] == 1


def test_the_page_and_doctor_name_a_service_without_instances(make_hub):
    hub = make_hub(3)
    (front,) = served(hub, "machine-a")

    def instance(process):
        service = json.dumps({"name": "com.owncloud.graph", "nodes": [{"address": f"{process}:9120"}]})
        key = base64.b32encode(f"service-registry_com.owncloud.graph@{process}@1".encode()).decode()
        return register(front, key, json.dumps({"data": base64.b64encode(service.encode()).decode()}).encode())

    def registry(node):
        return node.json("/statusz")["registries"][0]

    first, second = instance("one"), instance("two")
    eventually(lambda: [each["machine"] for each in registry(hub.nodes[0])["services"]] == ["machine-a"] * 2, WAIT_S)
    first.close()
    for node in hub.nodes:
        (gone,) = eventually(lambda node=node: registry(node)["withdrawals"], WAIT_S)
        assert (gone["name"], gone["machine"], gone["reason"]) == ("com.owncloud.graph", "machine-a", "closed")
        assert "service_lost" not in node.conditions()
    second.close()
    for node in hub.nodes:
        node.wait_for(lambda conditions: "service_lost" in conditions, "service_lost")
    assert "com.owncloud.graph" in hub.nodes[0].run("doctor", hub.nodes[0].url).stdout
    with instance("three"):
        hub.nodes[0].wait_for(lambda conditions: "service_lost" not in conditions, "the end of service_lost")


@pytest.mark.releases_below(6)
def test_the_settings_wait_for_the_upgrade_of_all_nodes(env, release):
    nodes = env.cluster(3, binary=release.binary).wait_jetstream()
    config = {"name": BUCKET, "subjects": [PREFIX + ">"], "metadata": {"gannet.owned_keys": "true"}}
    nodes[0].api(f"STREAM.CREATE.{BUCKET}", config)
    new = nodes[0].restart(env.binary)
    register(new, "early").close()
    for node in nodes[1:]:
        node.restart(env.binary)
    eventually(lambda: register(new, "late").close() or look_up(new, "late") == "closed", WAIT_S, every=0.2)
    assert look_up(new, "early") == b"address"


def test_full_disks_take_some_withdrawals_and_returns_and_the_rest_waits(make_hub):
    hub = make_hub(small_disk=True)
    node = hub.nodes[0]
    here, there = served(hub, "here", "there")
    with register(there, "large", bytes(270_000)) as returning:
        returning.js_pub(PREFIX + "returns", b"address")
        early, leaving = register(here, "early"), register(here, "leaves")
        there.send_signal(signal.SIGSTOP)
        wait_key(node, "returns", "silent")
        disks.fill(node.store, 3 << 20)
        node.wait_log("Publishes are refused")
        early.close()
        wait_key(node, "early", "closed")
        there.send_signal(signal.SIGCONT)
        wait_key(node, "large", bytes(270_000))
        leaving.close()
        time.sleep(4)  # For three seconds after a front's return, the node looks at its keys anyway.
        assert (look_up(here, "leaves"), look_up(here, "returns")) == (b"address", "silent")
        disks.free(node.store)
        wait_key(node, "leaves", "closed")
        wait_key(node, "returns", b"address")
