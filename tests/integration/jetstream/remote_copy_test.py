"""Mirrors and sources across domains: Gannet on either side of a leaf link, with Gannet or nats-server on the other."""
import json
import socket
import time

import pytest

import backups
import domains
import js_helpers as js
from domains import fill, origin, read
from servers import Cluster, eventually, free_port

PAIRS = pytest.mark.parametrize("kinds", ["gannet-gannet", "nats-gannet", "gannet-nats"])


@pytest.fixture
def sites(env):
    """Starts a hub, which has the origins, and a spoke. Returns both, and the wires between them."""
    env.only_gannet()
    wires = []

    def start(kinds="gannet-gannet", sizes=(1, 1)):
        binaries = [env.nats_server() if kind == "nats" else env.binary for kind in kinds.split("-")]
        hub, spoke = (Cluster(env.server(name=f"{name}{i}", start=False, binary=binary) for i in range(size))
                      for name, size, binary in zip("hs", sizes, binaries))
        wires.extend(domains.link(hub, spoke))
        Cluster([*hub, *spoke]).start().wait_jetstream()
        eventually(lambda: answers(spoke[0], "$JS.hub.API.INFO"), 30, "the link")
        return hub, spoke, wires
    yield start
    for wire in wires:
        wire.close()


def answers(node, subject):
    with node.client() as client:
        return client.request(subject, timeout=1).data


def create(node, name, **config):
    return eventually(lambda: node.api(f"STREAM.CREATE.{name}", {"name": name, **config}), 30, f"the stream {name}")


def holds(node, **counts):
    def found():
        return {name: node.api(f"STREAM.INFO.{name}")["state"]["messages"] for name in counts}
    try:
        eventually(lambda: found() == counts, 40, f"{counts} on {node.name}", every=0.05)
    except AssertionError as error:
        raise AssertionError(found()) from error


def numbers(node, stream):
    return [message[3] for message in read(node, stream)]


def consumers(node, stream):
    return node.api(f"STREAM.INFO.{stream}")["state"]["consumer_count"]


@PAIRS
def test_copies_of_every_retention_survive_a_broken_link(sites, kinds):
    (hub,), (spoke,), wires = sites(kinds)
    create(hub, "LOG", subjects=["log.*"])
    create(hub, "JOBS", subjects=["jobs"], retention="workqueue", max_consumers=1)
    create(hub, "NEWS", subjects=["news"], retention="interest")
    fill(hub, "log.a", range(3000))
    for seq in 1, 700:
        hub.api("STREAM.MSG.DELETE.LOG", {"seq": seq})
    create(spoke, "LOG", mirror=origin("LOG", "hub"))
    create(spoke, "TAKEN", sources=[origin("JOBS", "hub")])
    create(spoke, "HEARD", mirror=origin("NEWS", "hub"))
    eventually(lambda: consumers(hub, "NEWS"), 30, "the mirror's consumer")
    for subject in "jobs", "news":
        fill(hub, subject, range(3000))
    wires[0].cut()
    for subject in "log.b", "jobs", "news":
        fill(hub, subject, range(3000, 4000))
    wires[0].whole = True
    holds(spoke, LOG=3998, TAKEN=4000, HEARD=4000)
    holds(hub, JOBS=0, NEWS=0)
    assert read(spoke, "LOG") == read(hub, "LOG")
    assert numbers(spoke, "TAKEN") == numbers(spoke, "HEARD") == list(range(4000))

    spoke.api("STREAM.DELETE.HEARD")
    eventually(lambda: consumers(hub, "NEWS") == 0, 20, "the end of the mirror's consumer")


@pytest.mark.parametrize("kinds", ["gannet-gannet", "nats-gannet"])
def test_full_copy_leaves_the_jobs_in_their_queue(sites, kinds):
    (hub,), (spoke,), _ = sites(kinds)
    create(hub, "JOBS", subjects=["jobs"], retention="workqueue")
    fill(hub, "jobs", range(2500))
    config = {"name": "TAKEN", "sources": [origin("JOBS", "hub")], "discard": "new"}
    create(spoke, **config, max_msgs=10)
    holds(spoke, TAKEN=10)
    assert hub.messages(stream="JOBS") >= 2490
    eventually(lambda: spoke.api("STREAM.INFO.TAKEN")["sources"][0]["lag"] == 2490, 20, "the lag")
    spoke.kill()
    spoke.start().wait_jetstream().api("STREAM.UPDATE.TAKEN", config)
    holds(spoke, TAKEN=2500)
    holds(hub, JOBS=0)
    assert numbers(spoke, "TAKEN") == list(range(2500))


def test_copies_survive_a_new_leader_on_either_side(sites):
    hub, spoke, _ = sites(sizes=(3, 3))
    create(hub[0], "LOG", subjects=["log"], num_replicas=3)
    create(hub[0], "JOBS", subjects=["jobs"], retention="workqueue", num_replicas=3)
    create(spoke[0], "LOG", mirror=origin("LOG", "hub"), num_replicas=3)
    create(spoke[0], "TAKEN", sources=[origin("JOBS", "hub")], num_replicas=3)
    for step, side in enumerate((hub, spoke, None)):
        for subject in "log", "jobs":
            part = range(step * 3000, (step + 1) * 3000)
            eventually(lambda subject=subject, part=part: not fill(hub.running()[0], subject, part), 30, "publishes")
        if side is not None:
            eventually(lambda step=step: spoke[0].messages(stream="TAKEN") > step * 3000, 60, "some copies")
            side.leader().kill()
    near, far = spoke.running().others(spoke.leader())[0], hub.running()[0]
    holds(near, LOG=9000, TAKEN=9000)
    holds(far, JOBS=0)
    assert read(near, "LOG") == read(far, "LOG")
    assert numbers(near, "TAKEN") == list(range(9000))

    def follower_knows():
        mirror = near.api("STREAM.INFO.LOG")["mirror"]
        return mirror["lag"] == 0 and mirror["active"] > 0 and "error" not in mirror
    eventually(follower_knows, 20, "the mirror's state on a follower")


@pytest.mark.parametrize("kinds", ["gannet-gannet", "nats-gannet"])
def test_filters_starts_and_a_consumer_of_ones_own(sites, kinds):
    (hub,), (spoke,), _ = sites(kinds)
    create(hub, "LOG", subjects=["log.*"], max_consumers=1)
    for at, subject in enumerate(("log.a", "log.b", "log.c")):
        fill(hub, subject, range(at * 10, at * 10 + 10))
    with hub.client() as client:
        js.consumer(client, "LOG", "OWN", ack_policy="flow_control", deliver_subject="own", filter_subject="log.c")
        later = client.api("STREAM.MSG.GET.LOG", {"seq": 21})["message"]["time"]
    transforms = [{"src": "log.a", "dest": "x"}, {"src": "log.c", "dest": "y"}]
    create(spoke, "ONE", mirror=origin("LOG", "hub", filter_subject="log.b", opt_start_seq=15))
    create(spoke, "TWO", sources=[origin("LOG", "hub", subject_transforms=transforms)])
    create(spoke, "LATE", sources=[origin("LOG", "hub", opt_start_time=later)])
    create(spoke, "NAMED", sources=[origin("LOG", "hub", consumer={"name": "OWN", "deliver_subject": "own"})])
    create(spoke, "NONE", mirror=origin("MISSING", "hub"))
    holds(spoke, ONE=6, TWO=20, LATE=10, NAMED=10)
    assert [message[0] for message in read(spoke, "ONE")] == list(range(15, 21))
    assert [message[2] for message in read(spoke, "TWO")] == ["x"] * 10 + ["y"] * 10
    eventually(lambda: hub.api("CONSUMER.INFO.LOG.OWN")["ack_floor"]["stream_seq"] == 30, 20, "the acks")
    eventually(lambda: "stream not found" in str(spoke.api("STREAM.INFO.NONE")), 20, "the error")


def test_work_queue_keeps_a_job_for_its_worker_and_for_the_copy(sites):
    (hub,), (spoke,), wires = sites()
    create(hub, "JOBS", subjects=["jobs"], retention="workqueue", max_consumers=1)
    create(spoke, "COPY", mirror=origin("JOBS", "hub"))
    eventually(lambda: consumers(hub, "JOBS"), 20, "the mirror's consumer")
    with hub.client() as client:
        (feeder,) = client.api("CONSUMER.NAMES.JOBS")["consumers"]
        js.consumer(client, "JOBS", "W", ack_policy="explicit")
        fill(hub, "jobs", range(4))
        eventually(lambda: js.info(client, "JOBS", feeder)["ack_floor"]["stream_seq"] == 4, 20, "the copy's acks")
        assert js.messages(client, "JOBS") == 4
        wires[0].cut()
        fill(hub, "jobs", range(4, 8))
        for job in client.fetch("JOBS", "W", 6):
            client.double_ack(job)
        assert js.messages(client, "JOBS") == 4
        client.api(f"CONSUMER.DELETE.JOBS.{feeder}")
    holds(hub, JOBS=2)


def test_restored_copies_continue_and_notice_a_recreated_origin(env, sites):
    (hub,), (spoke,), _ = sites()
    for name, retention in ("LOG", "limits"), ("JOBS", "workqueue"):
        create(hub, name, subjects=[name], retention=retention)
        fill(hub, name, range(20))
    create(spoke, "LOG", mirror=origin("LOG", "hub"))
    create(spoke, "ALL", sources=[origin("LOG", "hub")])
    create(spoke, "TAKEN", sources=[origin("JOBS", "hub")])
    holds(spoke, LOG=20, ALL=20, TAKEN=20)
    spoke.api("STREAM.PURGE.ALL")
    url, folder = f"nats://sys:sys@127.0.0.1:{spoke.port}", f"{env.folder}/backup"
    saved = spoke.run("backup", "--server", url, "--dir", folder)
    assert saved.returncode == 0, saved.stderr
    spoke.kill()
    spoke.wipe()
    fill(hub, "LOG", range(20, 30))
    hub.api("STREAM.DELETE.JOBS")
    create(hub, "JOBS", subjects=["JOBS"], retention="workqueue")
    fill(hub, "JOBS", range(20, 50))
    restored = spoke.start().wait_jetstream().run("restore", "--server", url, "--dir", folder)
    assert restored.returncode == 0, restored.stderr
    holds(spoke, LOG=30, ALL=10, TAKEN=50)
    assert numbers(spoke, "TAKEN") == list(range(50)) and numbers(spoke, "ALL") == list(range(20, 30))

    hub.api("STREAM.DELETE.LOG")
    create(hub, "LOG", subjects=["LOG"])
    fill(hub, "LOG", range(100, 103))
    holds(spoke, LOG=30, ALL=13)
    eventually(lambda: "recreated" in str(spoke.api("STREAM.INFO.LOG")["mirror"]), 20, "the mirror's error")


@pytest.mark.parametrize("kinds", ["gannet-gannet", "gannet-nats"])
def test_copies_from_a_streams_archive_continue(env, sites, kinds):
    """A local stream has the same name as the remote one, so only the header's hash tells their positions apart."""
    (hub,), (spoke,), _ = sites(kinds)
    for node, part in (hub, range(20)), (spoke, range(100, 105)):
        create(node, "LOG", subjects=[node.name])
        fill(node, node.name, part)
    create(spoke, "COPY", mirror=origin("LOG", "hub"))
    create(spoke, "BOTH", sources=[origin("LOG", "hub"), {"name": "LOG"}])
    holds(spoke, COPY=20, BOTH=25)
    with spoke.client() as client:
        saved = [backups.snapshot(client, name) for name in ("COPY", "BOTH")]
    spoke.kill()
    spoke.wipe()
    spoke.binary = env.binary
    fill(hub, hub.name, range(20, 30))
    with spoke.start().wait_jetstream().client() as client:
        for answer, chunks in saved:
            request = {"config": answer["config"], "state": answer["state"]}
            subject = client.api(f"STREAM.RESTORE.{answer['config']['name']}", request)["deliver_subject"]
            for chunk in chunks:
                client.request(subject, chunk)
            assert "error" not in client.request(subject).json()
    holds(spoke, COPY=30, BOTH=35)
    assert sorted(numbers(spoke, "BOTH")) == [*range(30), *range(100, 105)]


def test_origin_that_is_old_loses_a_message_or_talks_nonsense(env):
    """A client answers the requests, and a bare leaf link sends the messages."""
    env.only_gannet()
    port = free_port()
    node = env.server(start=False)
    domains.configure(Cluster([node]), "near", [f'listen: "127.0.0.1:{port}"'])
    client = node.start().wait_jetstream().client()
    link = socket.create_connection(("127.0.0.1", port))
    link.sendall(b'CONNECT {"name": "far", "headers": true}\r\n')
    requests = client.sub("$JS.far.API.>")
    create(node, "M", mirror=origin("S", "far"))

    def asked(answer):
        request = requests.next(10)
        client.pub(request.reply, answer if isinstance(answer, bytes) else json.dumps(answer).encode())
        client.flush()
        return request.json()["config"]

    def deliver(config, seq, count, time_ns):
        reply = f"$JS.ACK.S.C.1.{seq}.{count}.{time_ns}.0@s"
        link.sendall(f"LMSG {config['deliver_subject']} {reply} 1\r\n{count}\r\n".encode())

    def error():
        return client.api("STREAM.INFO.M")["mirror"].get("error", {}).get("description", "")

    asked(b"[1,")
    assert "malformed" in error()
    assert asked({"error": {"err_code": 10185}})["sourcing"]
    config = asked({"name": "C"})
    assert "sourcing" not in config
    answers_to_flow = client.sub("$JS.FC.>")
    client.flush()
    for stalled in "$JS.FC.a 1 forged", "$JS.FC.*", "$JS.FC.S.C.1":
        header = f"NATS/1.0 100 Idle Heartbeat\r\nNats-Consumer-Stalled: {stalled}\r\n\r\n"
        link.sendall(f"HMSG {config['deliver_subject']} {len(header)} {len(header)}\r\n{header}\r\n".encode())
    assert answers_to_flow.next(10).subject == "$JS.FC.S.C.1"
    deliver(config, 1, 1, 10**18)
    deliver(config, 3, 3, 10**18)
    config = asked({"name": "C", "delivered": {"stream_seq": 1}})
    assert config["opt_start_seq"] == 2
    deliver(config, 5, 1, 4 * 10**18)
    deliver(config, 1 << 63, 2, 10**18)
    eventually(lambda: "invalid" in error(), 10, "the error")
    link.close()
    holds(node, M=2)
    client.api("STREAM.UPDATE.M", {"name": "M", "subjects": ["m"]})
    assert client.js_pub("m", b"6")["seq"] == 6
    stored = read(node.restart(), "M")
    assert [message[0] for message in stored] == [1, 5, 6] and stored[1][1] < time.time_ns() + 60 * 10**9


@pytest.mark.releases_below(5)
def test_sourcing_consumer_waits_for_the_upgrade_of_all_nodes(env, release):
    if release.level >= 5:
        pytest.skip("that version has such consumers")
    env.only_gannet()
    nodes = env.cluster(binary=release.binary).wait_jetstream()
    create(nodes[0], "JOBS", subjects=["jobs"], retention="workqueue")
    create(nodes[0], "M", mirror=origin("S", "far"))
    config = {"name": "JS_SRC_1", "deliver_subject": "d", "direct": True, "sourcing": True}

    def ask():
        return nodes[0].api("CONSUMER.CREATE.JOBS", {"stream_name": "JOBS", "config": config})
    nodes[0].restart(env.binary)
    with pytest.raises(js.natsraw.ApiError, match="level|version|upgrade"):
        ask()
    for node in nodes[1:]:
        node.restart(env.binary)
    assert eventually(ask, 30, "the consumer")["config"]["ack_policy"] == "flow_control"
    with nodes[0].client() as client:
        assert client.sub("$JS.far.API.>").next(20).subject == "$JS.far.API.CONSUMER.CREATE.S"


def restore_archive(node, saved):
    answer, chunks = saved
    name = answer["config"]["name"]
    with node.client() as client:
        client.api(f"STREAM.DELETE.{name}")
        subject = client.api(f"STREAM.RESTORE.{name}", {"config": answer["config"]})["deliver_subject"]
        for chunk in [*chunks, b""]:
            client.request(subject, chunk)


@pytest.mark.parametrize("retention", ["limits", "workqueue"])
@pytest.mark.parametrize("remote", [False, True])
def test_restored_origin_is_copied_once_although_it_reuses_sequences(sites, retention, remote):
    (hub,), (spoke,), _ = sites()
    site = spoke if remote else hub
    create(hub, "LOG", retention=retention)
    fill(hub, "LOG", range(10))
    with hub.client() as client:
        saved = backups.snapshot(client, "LOG")
    fill(hub, "LOG", range(10, 20))
    create(site, "ALL", sources=[origin("LOG", "hub") if remote else {"name": "LOG"}])
    holds(site, ALL=20)
    site.restart().wait_jetstream()
    restore_archive(hub, saved)
    fill(hub, "LOG", range(20, 35))
    holds(site, ALL=35)
    assert numbers(site, "ALL") == list(range(35))
    if not remote:
        holds(hub, LOG=25 if retention == "limits" else 0)


@pytest.mark.parametrize("kinds", ["gannet-gannet", "nats-gannet", "local"])
def test_edited_filter_keeps_the_backlog_of_an_interest_origin(sites, kinds):
    (hub,), (spoke,), _ = sites(kinds.replace("local", "gannet-gannet"))
    site = hub if kinds == "local" else spoke

    def config(subject, most):
        source = {**(origin("LOG", "hub") if site is spoke else {"name": "LOG"}), "filter_subject": subject}
        return {"sources": [source], "max_msgs": most, "discard": "new"}

    create(hub, "LOG", subjects=["log.*"], retention="interest")
    create(site, "ALL", **config("log.a", 5))
    eventually(lambda: site is hub or consumers(hub, "LOG") == 1, 20, "the consumer")
    fill(hub, "log.a", range(20))
    holds(site, ALL=5)
    site.api("STREAM.UPDATE.ALL", {"name": "ALL", **config("log.*", -1)})
    holds(site, ALL=20)
    fill(hub, "log.b", range(20, 21))
    holds(site, ALL=21)
    holds(hub, LOG=0)
    assert numbers(site, "ALL") == list(range(21))
    eventually(lambda: consumers(hub, "LOG") == (site is spoke), 20, "the old consumer's end")


@pytest.mark.parametrize("restored", [False, True])
def test_second_site_with_the_same_domain_takes_nothing_from_a_mirror(env, sites, restored):
    (hub,), (spoke,), wires = sites()
    twin = env.server(name="twin", start=False)
    domains.configure(Cluster([twin]), "spoke", [f'remotes: [{{ url: "nats-leaf://127.0.0.1:{wires[0].port}" }}]'])
    create(hub, "LOG", retention="interest")
    create(spoke, "COPY", mirror=origin("LOG", "hub"))
    eventually(lambda: consumers(hub, "LOG") == 1, 20, "the consumer")
    twin.start().wait_jetstream()
    if restored:
        for node, verb in (spoke, "backup"), (twin, "restore"):
            backups.tool(env, verb, "--server", backups.url(node), "--dir", f"{env.folder}/backup")
        eventually(lambda: "another site" in str(twin.api("STREAM.INFO.COPY")["mirror"]), 20, "the refusal")
    else:
        create(twin, "COPY", mirror=origin("LOG", "hub"))
        eventually(lambda: consumers(hub, "LOG") == 2, 20, "the second consumer")
    fill(hub, "LOG", range(50))
    holds(spoke, COPY=50)
    holds(twin, COPY=0 if restored else 50)


def test_slow_message_and_odd_subject_do_not_stall_a_mirror(sites):
    (hub,), (spoke,), wires = sites()
    create(hub, "LOG", subjects=["log.>"])
    fill(hub, "log.a", range(1), size=900_000)
    fill(hub, "log.>.b", range(1, 2))
    wires[0].bytes_per_second = 200_000
    create(spoke, "COPY", mirror=origin("LOG", "hub"))
    holds(spoke, COPY=2)


def test_upgraded_copy_replaces_its_consumer_and_keeps_the_backlog(env, sites, release):
    if release.level < 5:
        pytest.skip("that version has no copies across domains")
    (hub,), (spoke,), _ = sites()
    spoke.kill()
    spoke.wipe()
    spoke.binary = release.binary
    create(hub, "LOG", retention="interest")
    create(spoke.start().wait_jetstream(), "ALL", sources=[origin("LOG", "hub")])
    [old] = eventually(lambda: hub.api("CONSUMER.NAMES.LOG")["consumers"], 30, "the consumer")
    fill(hub, "LOG", range(10))
    holds(spoke, ALL=10)
    spoke.stop()
    fill(hub, "LOG", range(10, 20))
    spoke.binary = env.binary
    holds(spoke.start().wait_jetstream(), ALL=20)
    holds(hub, LOG=0)
    stays = release.level >= 6  # From that level on, a copy's consumer already has today's name.
    eventually(lambda: (old in hub.api("CONSUMER.NAMES.LOG")["consumers"]) == stays, 30, "the old consumer's end")
    assert numbers(spoke, "ALL") == list(range(20)) and consumers(hub, "LOG") == 1
