"""`gannet backup`, `backup verify` and `restore`. tests/bench/backup.py checks them at full size."""

import json
import re
import socket
import struct
import subprocess
import threading
import urllib.request
from pathlib import Path

import pytest

import backups
import certs
import natsraw
import servers
from backups import add_consumer, login, picture, tool, url

CORRUPT = 75


@pytest.fixture
def folder(env):
    env.only_gannet()
    return Path(env.folder) / "backup"


def back_up(env, node, folder, *words):
    """Returns the size of the backup and the bytes fetched."""
    told = tool(env, "backup", "--server", url(node), "--dir", str(folder), *words)
    return tuple(map(int, re.search(r"(\d+) bytes, (\d+) fetched", told).groups()))


def restore(env, node, folder, *words, status=0):
    return tool(env, "restore", "--server", url(node), "--dir", str(folder), *words, status=status)


def add_queue_and_copies(client):
    client.api("STREAM.CREATE.JOBS", {"name": "JOBS", "retention": "workqueue", "storage": "memory"})
    add_consumer(client, "JOBS", "worker", max_deliver=1)
    for i in range(3):
        client.js_pub("JOBS", "job", headers={"Nats-Msg-Id": f"job-{i}"})
    done, _ = client.fetch("JOBS", "worker", 2)
    client.double_ack(done)
    client.api("STREAM.CREATE.EMPTY", {"name": "EMPTY", "first_seq": 40})
    client.api("STREAM.CREATE.MIRROR", {"name": "MIRROR", "mirror": {"name": "ORDERS"}})
    client.api("STREAM.CREATE.COPY", {"name": "COPY", "sources": [{"name": "ORDERS"}]})
    for name in ("MIRROR", "COPY"):
        servers.eventually(lambda n=name: client.api(f"STREAM.INFO.{n}")["state"]["messages"] == 17, what=name)
    client.api("STREAM.PURGE.COPY")  # Now no message tells where its source has to continue.


@pytest.mark.parametrize(("old_size", "new_size"), [(3, 1), (1, 3)])
def test_a_restored_cluster_of_another_size_equals_the_original(env, folder, old_size, new_size):
    old = backups.start(env, "old", old_size)
    a, b = login(old[0]), login(old[0], "b")
    backups.add_orders(a)
    add_queue_and_copies(a)
    backups.add_orders(b)
    before = [picture(a), picture(b)]
    back_up(env, old[-1], folder)
    a.js_pub("orders.1", "after the backup")
    for node in old:
        node.kill()
    assert "Account A: 5 streams, 3 consumers, 36 messages" in tool(env, "backup", "verify", "--dir", str(folder))

    new = backups.start(env, "new", new_size)
    restore(env, new[0], folder)
    a, b = login(new[-1]), login(new[-1], "b")
    assert [picture(a), picture(b)] == before
    for subject, message_id, seq in (("orders.1", "id-12", 12), ("JOBS", "job-0", 1)):  # Both messages are deleted.
        ack = a.js_pub(subject, "again", headers={"Nats-Msg-Id": message_id})
        assert (ack.get("duplicate"), ack["seq"]) == (True, seq)
    assert a.js_pub("orders.1", "next", headers={"Nats-Expected-Last-Msg-Id": "id-20"})["seq"] == 21
    servers.eventually(lambda: a.api("STREAM.INFO.MIRROR")["state"]["last_seq"] == 21, what="the mirror")
    assert [m["data"] for m in servers.eventually(lambda: backups.messages(a, "COPY"))] == ["bmV4dA=="]


def test_a_backup_under_load_is_of_one_instant(env, folder):
    [old], [new] = backups.start(env, "old"), backups.start(env, "new")
    clients = [login(old), login(old, "b")]
    for client in clients:
        client.api("STREAM.CREATE.S", {"name": "S"})
    acknowledged = [client.js_pub("S", "x")["seq"] for client in clients][-1]
    running = subprocess.Popen([env.binary, "backup", "--server", url(old), "--dir", folder])
    while running.poll() is None:
        for client in clients:  # At every instant A has as many messages as B, or one more.
            client.js_pub("S", "x")
    assert running.returncode == 0
    restore(env, new, folder)
    in_a, in_b = (login(new, user).api("STREAM.INFO.S")["state"]["messages"] for user in "ab")
    assert in_b >= acknowledged
    assert in_a - in_b in (0, 1)


def test_a_later_backup_fetches_only_the_change_and_old_ones_are_kept_on_request(env, folder):
    [old], [new] = backups.start(env, "old"), backups.start(env, "new")
    client = login(old)
    client.api("STREAM.CREATE.S", {"name": "S"})
    backups.fill(client, "S", 1000, 8192)
    size, fetched = back_up(env, old, folder)
    assert fetched == size > 8_000_000
    [first] = folder.glob("*.backup")
    backups.fill(client, "S", 10, 8192)
    size, fetched = back_up(env, old, folder)
    assert 80_000 < fetched < size * 0.05
    restore(env, new, folder, "--name", first.stem)
    assert login(new).api("STREAM.INFO.S")["state"]["messages"] == 1000

    back_up(env, old, folder, "--keep", "1")
    [last] = folder.glob("*.backup")
    listed = {file["digest"] for file in json.loads(last.read_text().splitlines()[0])["files"]}
    assert {file.name for file in (folder / "files").iterdir()} == listed
    assert "1010 messages" in tool(env, "backup", "verify", "--dir", str(folder))
    assert last.stat().st_mode & 0o077 == 0
    servers.eventually(lambda: not (Path(old.store) / "jetstream" / "log" / "backup").exists(), what="the cleanup")


def test_a_damaged_backup_is_refused_before_anything_is_written(env, folder):
    [old], [new] = backups.start(env, "old"), backups.start(env, "new")
    backups.add_orders(login(old))
    back_up(env, old, folder)
    files = [path for path in folder.rglob("*") if path.is_file() and path.stat().st_size]
    assert len(files) > 4
    for path in files:
        whole = path.read_bytes()
        middle = len(whole) // 2
        for damaged in (whole[:middle], whole[:middle] + bytes([whole[middle] ^ 1]) + whole[middle + 1 :]):
            path.write_bytes(damaged)
            assert path.name in tool(env, "backup", "verify", "--dir", str(folder), status=CORRUPT)
            assert "nothing was written" in restore(env, new, folder, status=CORRUPT)
        path.unlink()
        assert "nothing was written" in restore(env, new, folder, status=1 if path.suffix else CORRUPT)
        path.write_bytes(whole)
    assert login(new).api("STREAM.NAMES")["total"] == 0

    max(files, key=lambda path: path.stat().st_size).write_bytes(b"rotten")
    back_up(env, old, folder)
    tool(env, "backup", "verify", "--dir", str(folder))


def test_chosen_accounts_are_restored_and_an_unsuitable_target_is_refused(env, folder):
    [old] = backups.start(env, "old")
    [new] = backups.start(env, "new", config=backups.ACCOUNTS.replace("B { jetstream: enabled,", "B {"))
    for user in "ab":
        backups.add_orders(login(old, user))
    back_up(env, old, folder)
    client = login(new)
    assert "no account B with JetStream" in restore(env, new, folder, status=1)
    assert "no streams of account C" in restore(env, new, folder, "--account", "A", "--account", "C", status=1)
    assert client.api("STREAM.NAMES")["total"] == 0
    client.api("STREAM.CREATE.ORDERS", {"name": "ORDERS"})
    assert "is not empty" in restore(env, new, folder, "--account", "A", status=1)
    assert "not from this backup" in restore(env, new, folder, "--account", "A", "--resume", status=1)
    client.api("STREAM.DELETE.ORDERS")
    restore(env, new, folder, "--account", "A")
    assert picture(client) == picture(login(old))


def test_only_the_system_account_backs_up_and_restores(env, folder):
    [node] = backups.start(env, "n")
    client = login(node)
    backups.add_orders(client)
    assert "system account" in tool(env, "backup", "--server", url(node, "a"), "--dir", str(folder), status=1)
    back_up(env, node, folder)
    assert "system account" in tool(env, "restore", "--server", url(node, "a"), "--dir", str(folder), status=1)
    for subject in ("ACCOUNT.RESTORE.X", "STREAM.RESTORE.X"):
        with pytest.raises(natsraw.ApiError):
            client.api(subject, {"config": {"name": "X"}, "account": "B"})
    assert login(node, "b").api("STREAM.NAMES")["total"] == 0


def test_the_node_serves_one_backup_checks_requests_and_cleans_up_after_a_crash(env, folder):
    [node] = backups.start(env, "n")
    backups.add_orders(login(node))
    first, second = (node.login("sys", "sys") for _ in range(2))
    checkpoint_id = first.request("$SYS.REQ.BACKUP.OPEN", timeout=30).data[9:17]
    assert b"another backup" in second.request("$SYS.REQ.BACKUP.OPEN").data
    for numbers in ((9999, 0, 1), (0, 2**64 - 1, 2), (0, 0, 2**31)):
        reply = first.request("$SYS.REQ.BACKUP.READ", checkpoint_id + struct.pack("<IQI", *numbers))
        assert reply.data == b"-malformed request"
    assert b"deleted" in first.request("$SYS.REQ.BACKUP.READ", b"short").data
    checkpoint = Path(node.store) / "jetstream" / "log" / "backup"
    node.kill()
    assert checkpoint.exists()
    node.start()
    assert not checkpoint.exists()
    back_up(env, node, folder)


def test_a_completed_backup_shows_in_the_metrics(env, folder):
    port = servers.free_port()
    [node] = backups.start(env, "n", config=backups.ACCOUNTS + f"http: 127.0.0.1:{port}")

    def has_age():
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=5) as answer:
            return b"\nnats_gannet_backup_age_seconds" in answer.read()

    assert not has_age()
    back_up(env, node, folder)
    servers.eventually(has_age, what="the metric")


def test_tls_is_verified(env, folder):
    authority, stranger = (certs.Authority(f"{env.folder}/{name}") for name in ("ca", "stranger"))
    cert, key = authority.make("server", names="DNS:localhost")
    pair = authority.make("client")
    tls = f'tls {{ cert_file: "{cert}", key_file: "{key}", ca_file: "{authority.ca}", verify: true }}'
    [old], [new] = (backups.start(env, name, config=backups.ACCOUNTS + tls) for name in ("old", "new"))
    [plain] = backups.start(env, "plain")
    secure = {"host": "localhost", "tls": authority.client(pair)}
    backups.add_orders(login(old, **secure))

    def run(command, host, node, ca, status, *more):
        words = ("--server", f"tls://sys:sys@{host}:{node.port}", "--tlsca", ca, "--tlscert", pair[0], *more)
        return tool(env, command, "--dir", str(folder), *words, "--tlskey", pair[1], status=status)

    assert "certificate" in run("backup", "localhost", old, stranger.ca, 1)
    assert "mismatch" in run("backup", "127.0.0.1", old, authority.ca, 1)
    assert "does not offer TLS" in run("backup", "localhost", plain, authority.ca, 1)
    assert "mismatch" in run("backup", "127.0.0.1", old, authority.ca, 1, "--tlsname", "other.example")
    run("backup", "127.0.0.1", old, authority.ca, 0, "--tlsname", "localhost")
    run("backup", "localhost", old, authority.ca, 0, "--tlsname", "other.example")
    run("backup", "localhost", old, authority.ca, 0)
    run("restore", "localhost", new, authority.ca, 0)
    assert picture(login(new, **secure)) == picture(login(old, **secure))


def kill_after(env, node, byte_count, *words):
    """Runs a tool through a relay, and kills it when that many bytes have passed in one direction."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = f"nats://sys:sys@127.0.0.1:{listener.getsockname()[1]}"
        process = subprocess.Popen([env.binary, *words, "--server", address], env={"TMPDIR": env.folder})
        listener.settimeout(30)
        near, far = listener.accept()[0], socket.create_connection(("127.0.0.1", node.port))

    def relay(source, sink):
        passed = 0
        try:
            while passed < byte_count and (data := source.recv(65536)):
                sink.sendall(data)
                passed += len(data)
        except OSError:
            pass  # The tool was killed.
        process.kill()

    threads = [threading.Thread(target=relay, args=ends) for ends in ((near, far), (far, near))]
    for thread in threads:
        thread.start()
    assert process.wait() == -9
    far.shutdown(socket.SHUT_RDWR)
    for thread in threads:
        thread.join()
    near.close()
    far.close()


def test_both_tools_resume_after_ten_kills(env, folder):
    config = backups.ACCOUNTS + "max_payload: 128KB"
    [old], [new] = backups.start(env, "old", config=config), backups.start(env, "new", config=config)
    client = login(old)
    for i in range(12):
        client.api(f"STREAM.CREATE.S{i}", {"name": f"S{i}"})
        backups.fill(client, f"S{i}", 10, 50_000)
    for point in range(10):
        kill_after(env, old, 1 + point * 100_000, "backup", "--dir", folder)
        assert "no complete backup" in restore(env, new, folder, status=1)
    size, fetched = back_up(env, old, folder)
    assert fetched < size * 0.6

    for point in range(10):
        kill_after(env, new, 1 + point * 110_000, "restore", "--dir", folder, "--resume")
    assert "pass --resume" in restore(env, new, folder, status=1)
    sent, kept = re.search(r"(\d+) streams sent, (\d+) already", restore(env, new, folder, "--resume")).groups()
    assert int(sent) > 0
    assert int(kept) > 0
    assert picture(login(new)) == picture(client)
