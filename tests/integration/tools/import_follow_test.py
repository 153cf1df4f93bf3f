"""`gannet import`: logins, TLS, resuming and following. The source is a nats-server if NATS_SERVER names one."""

import json
import os
import shutil
import signal
import subprocess

import pytest

import archives
import backups
import certs
import natsraw
import nkeys
import servers
from backups import add_consumer, messages, tool


def source(env, *args):
    env.only_gannet()
    return env.server(*args, name="old", binary=os.environ.get("NATS_SERVER"))


def ends(old, new):
    return "import", "--from", f"127.0.0.1:{old.port}", "--to", f"127.0.0.1:{new.port}"


@pytest.fixture
def follow(env):
    """Starts an import that follows, and waits until it has caught up."""
    started = []

    def start(old, new):
        words = [env.binary, *ends(old, new), "--follow"]
        started.append(subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        assert "Following the source" in started[-1].stdout.readline()
        return started[-1]

    yield start
    for process in started:
        process.kill()
        process.communicate()


def last_seq(client, stream):
    return client.api(f"STREAM.INFO.{stream}")["state"]["last_seq"]


def test_it_follows_new_messages_and_deletions_until_the_cut_over(env, follow):
    old, new = source(env), env.server(name="new")
    client, target = old.client(), backups.login(new)
    configs = {"LOG": {}, "KEYS": {"max_msgs_per_subject": 1}, "JOBS": {"retention": "workqueue"}}
    configs.update({"GONE": {}, "NEW": {}})
    configs.update({f"IDLE{i}": {} for i in range(16)})  # More than a node restores at one time.
    for name, config in configs.items():
        client.api(f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.*"], **config})
        for i in range(6):
            client.js_pub(f"{name}.{i}", f"early {i}")
    add_consumer(client, "JOBS", "worker")
    running = follow(old, new)

    client.js_pub("LOG.late", "late")
    servers.eventually(lambda: last_seq(target, "LOG") == 7, what="the late message")
    with pytest.raises(natsraw.NoResponders):
        target.js_pub("LOG.early", "the target accepts nothing before the cut-over")
    client.api("STREAM.PURGE.LOG", {"seq": 3})
    client.api("STREAM.MSG.DELETE.LOG", {"seq": 5})
    client.js_pub("KEYS.2", "replaced")
    client.api("STREAM.PURGE.KEYS", {"filter": "KEYS.4"})
    for job in client.fetch("JOBS", "worker", 2):
        client.double_ack(job)
    client.api("STREAM.DELETE.GONE")
    client.api("STREAM.DELETE.NEW")
    client.api("STREAM.CREATE.NEW", {"name": "NEW"})
    for _ in range(8):
        client.js_pub("NEW", "recreated")
    running.send_signal(signal.SIGUSR1)
    told = running.stdout.read()
    assert running.wait() == 0, told
    assert "20 streams, 117 messages, 1 consumers; 0 streams failed" in told
    assert told.count(" with 0 new messages") == 20  # The passes have copied every message.
    assert "LOG: 4 messages up to 7" in told

    names = client.api("STREAM.NAMES")["streams"]
    assert target.api("STREAM.NAMES")["streams"] == names
    assert {name: messages(target, name) for name in names} == {name: messages(client, name) for name in names}
    assert target.fetch("JOBS", "worker", 1)[0].data == b"early 2"
    assert target.js_pub("LOG.next", "x")["seq"] == 8


@pytest.mark.parametrize(("gaps", "resumed"), [(1_000_000, True), (1_000_001, False)])
def test_the_cut_over_copies_a_stream_with_over_a_million_gaps_again(env, follow, gaps, resumed):
    old, new = source(env), env.server(name="new")
    client, last = backups.login(old), gaps + 2
    state = {"messages": 2, "first_seq": 1, "last_seq": last, "consumer_count": 0}
    entries = archives.entry("state.json", state) + archives.entry("s", b"a", 1) + archives.entry("s", b"z", last)
    archive = b"\xff\x06\x00\x00S2sTwO" + archives.frame(b"NATSARC1" + entries + archives.END)
    assert "error" not in archives.restore(client, archive)
    assert client.api("STREAM.INFO.S")["state"]["num_deleted"] == gaps
    running = follow(old, new.wait_jetstream())
    running.send_signal(signal.SIGUSR1)
    told = running.stdout.read()
    assert running.wait() == 0, told
    assert f"S: 2 messages up to {last}" in told
    assert ("resumed after" in told) == resumed, told
    assert messages(new.client(), "S") == messages(client, "S")


def test_it_resumes_after_the_tool_and_the_target_were_killed(env, follow):
    old, new = source(env), env.server(name="new")
    client = old.client()
    backups.add_orders(client)
    new.wait_jetstream()
    follow(old, new).kill()
    new.kill()
    new.start()
    client.js_pub("orders.1", "late")
    told = tool(env, *ends(old, new), "--resume")
    total = len(messages(client, "ORDERS"))
    assert f"ORDERS: {total} messages up to 21, 2 consumers, resumed after 19 with 1 new messages" in told
    assert "ORDERS: exists at the target; delete it" in tool(env, *ends(old, new), status=1)
    assert messages(new.client(), "ORDERS") == messages(client, "ORDERS")
    assert "ORDERS: already imported" in tool(env, *ends(old, new), "--resume")
    client.js_pub("orders.1", "too late")
    assert "they differ" in tool(env, *ends(old, new), "--resume", status=1)


def test_it_names_an_unfinished_stream_that_the_source_has_lost(env, follow):
    old, new = source(env), env.server(name="new")
    client, target = old.client(), backups.login(new)
    client.api("STREAM.CREATE.MEM", {"name": "MEM", "storage": "memory"})
    client.js_pub("MEM", "lost")
    for name in ("EMPTY", "OWN"):
        target.api(f"STREAM.CREATE.{name}", {"name": name})
    target.js_pub("OWN", "kept")
    follow(old, new).kill()
    client.api("STREAM.DELETE.MEM")

    running = follow(old, new)
    running.send_signal(signal.SIGUSR1)
    followed = running.stdout.read()
    assert running.wait() == 1, followed
    for told in (followed, tool(env, *ends(old, new), "--resume", status=1)):
        assert "MEM: is unfinished at the target" in told
        assert "1 streams failed" in told
    assert target.api("STREAM.NAMES")["streams"] == ["EMPTY", "MEM", "OWN"]
    target.api("STREAM.DELETE.MEM")
    assert "0 streams failed" in tool(env, *ends(old, new), "--resume")


def test_it_names_the_side_whose_user_has_no_jetstream(env):
    config = """
        accounts { A { jetstream: enabled, users: [{user: a, password: p}] }, SYS { users: [{user: s, password: p}] } }
        system_account: SYS
        no_auth_user: a"""
    path = env.file("accounts.conf", config)
    old, new = source(env, "-c", path), env.server("-c", path, name="new")
    old.client().api("STREAM.CREATE.S", {"name": "S"})
    here, there = f"127.0.0.1:{old.port}", f"127.0.0.1:{new.port}"
    told = tool(env, "import", "--from", f"s:p@{here}", "--to", there, status=1)
    assert f"the source at {here}: JetStream not enabled" in told
    told = tool(env, "import", "--from", here, "--to", f"s:p@{there}", status=1)
    assert f"the target at {there}: JetStream not enabled" in told


def test_it_logs_in_with_credentials_and_an_nkey_over_tls(env):
    operator, account, system, user, target_user = (nkeys.Key(kind) for kind in "OAAUU")
    authority = certs.Authority(f"{env.folder}/ca")
    cert, key = authority.make("server")
    tls = f'tls {{ cert_file: "{cert}", key_file: "{key}", handshake_first: %s }}'
    account_jwt = nkeys.account(operator, account, limits={"mem_storage": -1, "disk_storage": -1})
    old_config = f"""
        operator: "{nkeys.token(operator, operator, "operator")}"
        system_account: {system.public}
        resolver: MEMORY
        resolver_preload {{ {account.public}: "{account_jwt}", {system.public}: "{nkeys.account(operator, system)}" }}
        {tls % "false"}"""
    new_config = f"authorization {{ users = [{{nkey: {target_user.public}}}] }}\n" + tls % '"200ms"'
    old = source(env, "-c", env.file("old.conf", old_config))
    new = env.server("-c", env.file("new.conf", new_config), name="new")
    jwt = nkeys.user(account, user)
    client = nkeys.login(old.port, lambda port, **o: natsraw.Client(port, tls=authority.client(), **o), user, jwt)
    client.api("STREAM.CREATE.S", {"name": "S"})
    backups.fill(client, "S", 20, 100_000)

    creds = env.file("user.creds", nkeys.creds(user, jwt))
    words = (*ends(old, new), "--from-tlsca", authority.ca, "--to-tlsca", authority.ca, "--to-tlsfirst")
    words += ("--from-creds", creds, "--to-nkey")
    spoiled = target_user.seed_text[:9] + ("A" if target_user.seed_text[9] != "A" else "B") + target_user.seed_text[10:]
    told = tool(env, *words, env.file("spoiled.nk", spoiled), status=1)
    assert "no valid seed" in told
    assert spoiled not in told
    assert "Authorization Violation" in tool(env, *words, creds, status=1)
    assert "1 streams, 20 messages" in tool(env, *words, env.file("user.nk", target_user.seed_text + "\n"))


@pytest.mark.parametrize("follows", [False, True])
def test_the_policies_of_the_target_are_announced_and_are_no_failure(env, follows):
    rules = 'policies: [{stream: LOG, set {max_msgs: 4}}, {stream: "KEYS", set {max_msgs_per_subject: 1}}]'
    old, new = source(env), env.server("-c", env.file("new.conf", rules), name="new")
    client, target = old.client(), backups.login(new)
    for name in ("LOG", "KEYS"):
        client.api(f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.*"]})
        for i in range(10):
            client.js_pub(f"{name}.{i % 3}", str(i))
    add_consumer(client, "LOG", "reader", ack_policy="all")
    client.double_ack(client.fetch("LOG", "reader", 5)[-1])
    said = tool(env, *ends(old, new), "--dry-run")
    assert "(max_msgs 4) will delete 6 of its 10 messages; a consumer may still wait for 1" in said
    assert "(max_msgs_per_subject 1) will delete 7 of its 10" in said
    assert not target.api("STREAM.NAMES")["streams"]
    words = [env.binary, *ends(old, new), *["--follow"] * follows]
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as running:
        if follows:
            assert any("Following the source" in line for line in running.stdout)
            running.send_signal(signal.SIGUSR1)
        running.stdout.read()
    assert running.returncode == 0
    assert messages(target, "LOG") == messages(client, "LOG")[6:]
    servers.eventually(lambda: messages(target, "KEYS") == messages(client, "KEYS")[7:])
    tool(env, *ends(old, new), "--resume")
    target.api("STREAM.MSG.DELETE.LOG", {"seq": 9})
    assert "has 3 of 10 messages" in tool(env, *ends(old, new), "--resume", status=1)


@pytest.mark.parametrize("written", [3, 5])
def test_a_source_that_loses_compared_messages_and_uses_their_sequences_again_fails(env, follow, written):
    old, new = source(env), env.server(name="new")
    client, synced = old.client(), f"{old.store}.synced"
    backups.login(new)
    client.api("STREAM.CREATE.LOG", {"name": "LOG"})
    client.js_pub("LOG", "synced")
    old.stop()
    shutil.copytree(old.store, synced)
    backups.fill(backups.login(old.start()), "LOG", 3, 10)
    running = follow(old, new)
    running.send_signal(signal.SIGSTOP)
    old.stop()
    shutil.rmtree(old.store)
    os.rename(synced, old.store)
    client = backups.login(old.start())
    backups.fill(client, "LOG", written, 20)
    client.api("STREAM.MSG.DELETE.LOG", {"seq": 4})
    running.send_signal(signal.SIGCONT)
    running.send_signal(signal.SIGUSR1)
    assert ("message 2 differs" in running.stdout.read(), running.wait(30)) == (True, 1)


def test_the_cut_over_reads_only_the_last_message_that_was_compared_before(env, follow):
    old, new = source(env), env.server(name="new")
    client = old.client()
    backups.login(new)
    client.api("STREAM.CREATE.LOG", {"name": "LOG"})
    backups.fill(client, "LOG", 5000, 10)
    running = follow(old, new)
    readers = client.sub("$JS.API.CONSUMER.CREATE.>")
    gets = client.sub("$JS.API.STREAM.MSG.GET.>")
    client.flush()
    running.send_signal(signal.SIGUSR1)
    assert running.wait(30) == 0
    readers.none()
    assert [json.loads(get.data)["seq"] for get in gets.take(2)] == [5000, 5000]
    gets.none()
