"""`gannet import` from real nats-servers, 2.10 and the current one, with faults in the source."""

import fcntl
import os
import re
import signal
import socket
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from subprocess import PIPE, STDOUT
from typing import Any

import pytest

import backups
import natsraw
import runner
import servers
from backups import add_consumer, messages, tool

SECOND_NS = 10**9


@pytest.fixture(params=["NATS_SERVER_210", "NATS_SERVER"])
def program(request: pytest.FixtureRequest) -> str:
    return runner.program_from(request.param)


def start_source(env: runner.Env, program: str, size: int) -> list[servers.Node]:
    env.only_gannet()
    if size == 1:
        return [env.server(name="old", binary=program)]
    nodes = env.cluster(size, name="old", start=False, binary=program)
    for node in nodes:
        node.args += ["-c", env.file(f"{node.name}.conf", f"server_tags: [{node.name}]")]
    for _ in range(5):
        if forms(nodes.start()):
            return nodes
        nodes.kill()  # Version 2.10 sometimes leaves a node out of a new cluster for good.
        for node in nodes:
            node.wipe()
    raise AssertionError("the source's cluster does not form")


def forms(nodes: servers.Cluster) -> bool:
    client = nodes[0].client()
    try:
        servers.eventually(lambda: client.api("STREAM.CREATE.P", {"name": "P", "num_replicas": 3}, timeout=1), 6)
    except AssertionError:
        return False
    servers.eventually(lambda: client.api("STREAM.DELETE.P"))
    return True


def start_target(env: runner.Env) -> tuple[servers.Node, natsraw.Client]:
    node = env.server(name="new")
    return node, backups.login(node)


def ask(client: natsraw.Client, subject: str, body: Any = None) -> dict[str, Any]:
    """Repeats a request until the source's cluster has the leader that answers it."""
    return servers.eventually(lambda: client.api(subject, body, timeout=0.5), 60, subject)


def add_stream(client: natsraw.Client, name: str, replicas: int, count: int, **config: Any) -> None:
    ask(client, f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.*"], "num_replicas": replicas, **config})
    wait_for_stream(client, name)
    publish(client, name, count)


def wait_for_stream(client: natsraw.Client, name: str) -> None:
    servers.eventually(lambda: leader(client, f"STREAM.INFO.{name}"), 30, "the stream's leader")
    # A nats-server may not have heard of the new leader's subscription yet. The stream refuses this message.
    servers.eventually(lambda: client.request(f"{name}.odd", b"", 2, {"Nats-Expected-Stream": "another"}), 30)


def publish(client: natsraw.Client, stream: str, count: int) -> None:
    """Alternates between the subjects `odd` and `even`."""
    for i in range(1, count + 1):
        subject = f"{stream}.{'odd' if i % 2 else 'even'}"
        if i % 500 == 0 or i == count:
            client.js_pub(subject, f"message {i}", timeout=30)
        else:
            client.pub(subject, f"message {i}")


def leader(client: natsraw.Client, info: str) -> str | None:
    return ask(client, info).get("cluster", {"leader": "old"}).get("leader")


def ends(old: servers.Node, new: servers.Node) -> tuple[str, ...]:
    return "import", "--from", f"127.0.0.1:{old.port}", "--to", f"127.0.0.1:{new.port}"


def state(client: natsraw.Client, stream: str) -> tuple[int, ...]:
    found = ask(client, f"STREAM.INFO.{stream}")["state"]
    return found["messages"], found["first_seq"], found["last_seq"]


@pytest.fixture
def background(env: runner.Env) -> Iterator[Any]:
    started = []

    def start(*words: str, stdout: int = PIPE) -> subprocess.Popen[str]:
        started.append(subprocess.Popen([env.binary, *words], stdout=stdout, stderr=STDOUT, text=True))
        return started[-1]

    yield start
    for process in started:
        process.kill()
        process.communicate()


@pytest.mark.parametrize("size", [1, 3])
def test_consumers_continue_where_they_were(env: runner.Env, program: str, size: int) -> None:
    old = start_source(env, program, size)[0]
    client = old.client()
    add_stream(client, "S", size, 80)
    time.sleep(0.01)
    publish(client, "S", 20)
    middle = client.api("STREAM.MSG.GET.S", {"seq": 81})["message"]["time"]
    time.sleep(1.1)  # The tool allows for a second of clock skew in a cluster.
    starts = {  # The config, and the first three messages of such a consumer.
        "all": ({"deliver_policy": "all"}, [1, 2, 3]),
        "new": ({"deliver_policy": "new"}, [101, 102, 103]),
        "last": ({"deliver_policy": "last"}, [100, 101, 102]),
        "seq": ({"deliver_policy": "by_start_sequence", "opt_start_seq": 50}, [50, 51, 52]),
        "time": ({"deliver_policy": "by_start_time", "opt_start_time": middle}, [81, 82, 83]),
        "odd": ({"deliver_policy": "new", "filter_subject": "S.odd"}, [101, 103, 105]),
        "lastodd": ({"deliver_policy": "last", "filter_subjects": ["S.odd", "S.none"]}, [99, 101, 103]),
    }
    uses = ["idle", "redelivered"]
    if size == 1:  # In a cluster, each consumer costs an election.
        uses += ["unacked", "second-acked", "first-acked"]
    for start, (config, _) in starts.items():
        for use in uses:
            add_consumer(client, "S", f"{start}-{use}", **config)
    publish(client, "S", 10)
    expected = {}
    for start, (_, first) in starts.items():
        for use in uses:
            name = f"{start}-{use}"
            got = [] if use == "idle" else client.fetch("S", name, 3, timeout=10)
            if use == "redelivered":
                client.request(got[0].reply, b"-NAK")
                assert client.fetch("S", name, 1, timeout=10)
            if use.endswith("-acked"):
                client.double_ack(got[use == "second-acked"])
            expected[name] = first[use == "first-acked"]

    new, target = start_target(env)
    assert f"1 streams, 110 messages, {len(expected)} consumers; 0 streams failed" in tool(env, *ends(old, new))
    assert {name: natsraw.ack_info(target.fetch("S", name, 1)[0])["stream_seq"] for name in expected} == expected


def test_mirrors_sources_and_other_retentions_are_copied(env: runner.Env, program: str) -> None:
    old = start_source(env, program, 1)[0]
    client = old.client()
    add_stream(client, "LOG", 1, 50)
    client.api("STREAM.CREATE.A_MIRROR", {"name": "A_MIRROR", "mirror": {"name": "LOG"}})
    client.api("STREAM.CREATE.SOURCED", {"name": "SOURCED", "sources": [{"name": "LOG"}]})
    add_stream(client, "KEYS", 1, 50, max_msgs_per_subject=3)
    add_stream(client, "EVENTS", 1, 0, retention="interest")
    add_consumer(client, "EVENTS", "reader")
    publish(client, "EVENTS", 20)
    for message in client.fetch("EVENTS", "reader", 6)[::2]:
        client.double_ack(message)
    servers.eventually(lambda: state(client, "A_MIRROR") == state(client, "SOURCED") == (50, 1, 50), 30)
    new, target = start_target(env)
    add_stream(client, "EXPIRING", 1, 0, max_age=SECOND_NS, duplicate_window=SECOND_NS)
    for _ in range(100):
        publish(client, "EXPIRING", 20)
        time.sleep(0.01)

    assert "6 streams" in tool(env, *ends(old, new))
    for name in ("LOG", "A_MIRROR", "SOURCED", "KEYS", "EVENTS"):
        assert messages(target, name) == messages(client, name)


def test_a_replica_that_lags_is_not_read(env: runner.Env, program: str) -> None:
    nodes = start_source(env, program, 3)
    client = nodes[0].client()
    names = [f"S{i}" for i in range(4)]  # The server chooses each reader's replica at random.
    for name in names:
        add_stream(client, name, 3, 100)
    new, target = start_target(env)
    nodes[2].stop()
    for name in names:
        wait_for_stream(client, name)
        publish(client, name, 10_000)
        client.api(f"STREAM.MSG.DELETE.{name}", {"seq": 50})
    nodes[2].start()
    assert "4 streams, 40396 messages" in tool(env, *ends(nodes[0], new))
    assert {state(target, name) for name in names} == {(10_099, 1, 10_100)}


def test_what_a_node_that_is_down_holds_is_named_and_imported_later(env: runner.Env, program: str) -> None:
    nodes = start_source(env, program, 3)
    client = nodes[0].client()
    add_stream(client, "SHARED", 3, 10)
    add_consumer(client, "SHARED", "single", num_replicas=1)
    down = next(node for node in nodes if node.name == leader(client, "CONSUMER.INFO.SHARED.single"))
    up = next(node for node in nodes if node is not down)
    client = up.client()
    add_stream(client, "AWAY", 1, 10, placement={"tags": [down.name]})
    add_stream(client, "HERE", 1, 10, placement={"tags": [up.name]})
    new, target = start_target(env)
    down.stop()
    ask(client, "STREAM.NAMES")
    ask(client, "STREAM.INFO.SHARED")

    told = tool(env, *ends(up, new), "--wait", "1", status=1)
    assert "SHARED: no leader answers for consumer single" in told
    assert "AWAY: " in told
    assert "1 streams, 10 messages, 0 consumers; 2 streams failed" in told
    assert target.api("STREAM.NAMES")["streams"] == ["HERE"]
    assert "AWAY: no leader answers" in tool(env, *ends(up, new), "--dry-run", status=1)

    down.start()
    assert "3 streams, 30 messages, 1 consumers" in tool(env, *ends(up, new), "--resume")


def test_the_copy_survives_the_death_of_the_leader(env: runner.Env, program: str, background: Any) -> None:
    nodes = start_source(env, program, 3)
    client = nodes[0].client()
    add_stream(client, "S", 3, 1000)
    add_consumer(client, "S", "worker")
    first = next(node for node in nodes if node.name == leader(client, "STREAM.INFO.S"))
    other = next(node for node in nodes if node is not first)
    client = other.client()
    add_stream(client, "SINGLE", 1, 10, placement={"tags": [first.name]})
    new, target = start_target(env)
    running = background(*ends(other, new), "--follow")
    assert "Following the source" in running.stdout.readline()
    first.kill()
    assert any(line.startswith("SINGLE: no leader answers") for line in running.stdout)
    assert (state(target, "S"), state(target, "SINGLE")) == ((1000, 1, 1000), (10, 1, 10))
    first.start()
    servers.eventually(lambda: leader(client, "STREAM.INFO.S"), 30, "the stream's leader")
    publish(client, "S", 10)
    running.send_signal(signal.SIGUSR1)
    told = running.stdout.read()
    assert running.wait() == 0, told
    assert re.search(r"resumed after 10[01]\d", told), told
    assert "SINGLE: 10 messages up to 10, 0 consumers, resumed after 10 with 0 new" in told
    assert "2 streams, 1020 messages, 1 consumers" in told


def test_elections_do_not_interrupt_a_copy(env: runner.Env, background: Any) -> None:
    old = start_source(env, env.nats_server(), 3)[0]
    client = old.client()
    add_stream(client, "JOBS", 3, 3000, retention="workqueue")
    new, target = start_target(env)
    running = background(*ends(old, new))
    servers.eventually(lambda: state(target, "JOBS")[0] >= 0, 30, "the start of the copy")
    running.send_signal(signal.SIGSTOP)
    ask(client, "STREAM.LEADER.STEPDOWN.JOBS")
    running.send_signal(signal.SIGCONT)
    ask(client, "STREAM.LEADER.STEPDOWN.JOBS")
    told = running.stdout.read()
    assert running.wait() == 0, told
    assert state(target, "JOBS") == (3000, 1, 3000)


def test_a_source_that_is_silent_for_a_while_is_waited_for(env: runner.Env, background: Any) -> None:
    """The target gives a restore up after 5 s without a chunk."""
    old = start_source(env, env.nats_server(), 1)[0]
    add_stream(old.client(), "JOBS", 1, 5000, retention="workqueue")
    new, target = start_target(env)
    running = background(*ends(old, new))
    servers.eventually(lambda: target.api("STREAM.NAMES")["total"], 30, "the start of the copy", every=0)
    old.send_signal(signal.SIGSTOP)
    time.sleep(6)
    old.send_signal(signal.SIGCONT)
    assert "1 streams, 5000 messages" in running.stdout.read()


def test_a_source_that_changes_is_not_reported_as_copied(env: runner.Env, background: Any) -> None:
    old = start_source(env, env.nats_server(), 1)[0]
    client = old.client()
    add_stream(client, "A", 1, 10)
    add_stream(client, "B", 1, 5000, retention="workqueue")
    new, target = start_target(env)
    reading, writing = os.pipe()
    os.write(writing, b"\n" * fcntl.fcntl(writing, fcntl.F_GETPIPE_SZ))  # A full pipe holds the tool at its first line.
    running = background(*ends(old, new), stdout=writing)
    os.close(writing)
    with open(reading) as output:
        servers.eventually(lambda: target.api("STREAM.INFO.A")["config"].get("subjects") == ["A.*"], 60, "the end of A")
        publish(client, "A", 1)
        publish(client, "B", 1)
        add_stream(client, "C", 1, 1)
        told = output.read().lstrip()
    assert running.wait() == 1
    assert told.startswith("A: 10 messages")
    assert "A: the target has 10 messages up to 10, the source 11 up to 11" in told
    assert "C: was created during the import" in told
    assert "B: 5001 messages" in told
    assert state(target, "B") == (5001, 1, 5001)


def stop_and_continue(process: subprocess.Popen[str]) -> None:
    """Interrupts the call in which the process sleeps."""
    stat = Path(f"/proc/{process.pid}/stat")
    for status, number in (("S", signal.SIGSTOP), ("T", signal.SIGCONT)):
        servers.eventually(lambda status=status: stat.read_text().rpartition(")")[2].split()[0] == status, 30)
        process.send_signal(number)


def test_a_tool_that_is_stopped_and_continued_goes_on_connecting(env: runner.Env, background: Any) -> None:
    env.only_gannet()
    with socket.create_server(("127.0.0.1", 0), backlog=0) as listener, socket.socket() as filler:
        listener.settimeout(30)
        port = listener.getsockname()[1]
        filler.connect(("127.0.0.1", port))  # While the backlog is full, the tool waits in connect().
        running = background("import", "--dry-run", "--from", f"127.0.0.1:{port}", "--from-tlsfirst")
        sockets = Path(f"/proc/{running.pid}/net/tcp")
        servers.eventually(lambda: f":{port:04X} 02 " in sockets.read_text(), 30, "the state SYN_SENT")
        stop_and_continue(running)
        listener.accept()[0].close()
        with listener.accept()[0] as tool_side:
            assert tool_side.recv(4096)
            stop_and_continue(running)  # It now waits in the TLS handshake.
            tool_side.sendall(b"this is not TLS\r\n")
            told = running.stdout.read()
    assert "TLS handshake failed" in told and "closed or timed out" not in told


def test_resume_compares_the_streams_that_it_skips(env: runner.Env) -> None:
    old = start_source(env, env.nats_server(), 1)[0]
    client = old.client()
    new, target = start_target(env)
    for name in ("ACKED", "ADDED", "SAME"):
        add_stream(client, name, 1, 10)
        add_consumer(client, name, "first")
    tool(env, *ends(old, new))
    client.double_ack(client.fetch("ACKED", "first", 1)[0])
    add_consumer(client, "ADDED", "second")
    for side, text in ((client, "one"), (target, "another")):
        side.api("STREAM.CREATE.OTHER", {"name": "OTHER"})
        side.js_pub("OTHER", text)
    told = tool(env, *ends(old, new), "--resume", status=1)
    assert "ACKED: consumer first continues after 0 at the target, but after 1 at the source" in told
    assert "ADDED: the target lacks consumer second" in told
    assert "OTHER: both sides have message 1, and they differ" in told
    assert "1 streams, 10 messages, 1 consumers; 3 streams failed" in told


def test_messages_that_the_target_cannot_keep_fail_the_import(env: runner.Env) -> None:
    old = start_source(env, env.nats_server(), 1)[0]
    client = old.client()
    add_stream(client, "FULL", 1, 1000, storage="memory", max_bytes=10_000)  # Gannet counts more bytes for each.
    add_stream(client, "JOBS", 1, 0, retention="workqueue")
    client.send(b"PUB JOBS.\xff 0\r\n\r\n")
    publish(client, "JOBS", 1)
    new, _ = start_target(env)
    told = tool(env, *ends(old, new), status=1)
    assert re.search("FULL: the target has .* check max_bytes", told), told
    assert "JOBS: the subject of message 1 is not UTF-8" in told
    assert "lacks a value" in tool(env, *ends(old, new), "--wait", "soon", status=1)
