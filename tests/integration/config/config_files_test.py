"""Config files as editors save them, blocks that are given twice, and `gannet config`."""

import os
import pathlib
import re
import signal
import subprocess

import pytest

import natsraw
import servers

LOGIN = "# who may connect\nauthorization {\n  user: kim\n  password: pw\n}\nmax_payload: 2097152.0\n"
SAVED = {
    "cr": LOGIN.replace("\n", "\r").encode(),
    "bom-crlf": LOGIN.replace("\n", "\r\n").encode("utf-8-sig"),
    "utf-16": LOGIN.encode("utf-16"),
    "no-break-spaces": LOGIN.replace("\n", " \n").replace(" ", "\xa0").encode(),
}


def run(env, *words, **variables):
    env.only_gannet()
    return subprocess.run(
        [env.binary, *words], cwd=env.folder, env=variables, capture_output=True, text=True, timeout=30, check=False
    )


@pytest.mark.parametrize("read", ["login.conf", "main.conf"])
@pytest.mark.parametrize("form", SAVED)
def test_a_saved_file_protects_as_the_clean_one(env, form, read):
    env.only_gannet()
    pathlib.Path(env.folder, "login.conf").write_bytes(SAVED[form])
    env.file("main.conf", "include login.conf\n")
    server = env.server("-c", os.path.join(env.folder, read), jetstream=False)
    assert server.login("kim", "pw").info["max_payload"] == 2097152
    with pytest.raises(natsraw.NatsError):
        server.client()


def test_a_later_block_replaces_the_included_one(env):
    env.file("base.conf", "authorization { users: [{user: old, password: pw}] }\n")
    server = env.server("-c", env.file("a.conf", "include base.conf\nauthorization { token: new }\n"), jetstream=False)
    server.client(auth_token="new")
    with pytest.raises(natsraw.NatsError):
        server.login("old", "pw")


def test_an_empty_file_is_named_also_when_included(env):
    env.file("users.conf", "# the template wrote nothing\n")
    env.file("a.conf", "port: 1\ninclude users.conf\n")
    for name in ("a.conf", "users.conf"):
        done = run(env, "-t", "-c", name)
        assert done.returncode == 0 and "users.conf:1:1: config has no values or is empty" in done.stderr


def test_config_shows_each_value_with_its_origin_and_no_secret(env):
    env.file("users.conf", "WORD: hush1\nA { users: [{user: a, password: $WORD}, {user: b, password: $PW}] }\n")
    env.file(
        "a.conf",
        "listen: 127.0.0.1:4333\n"
        "accounts { include users.conf }\n"
        'server_tags: ["two\\nlines"]\n'
        "cluster { listen: 'nats://r:hush3@127.0.0.1:6222', routes: ['nats://r:hush4@a:1,nats://hush5@b:2'] }\n"
        "leafnodes { remotes: [{url: 'nats://u:hush6@c'}] }\n"
        "ping_interval: 1m\n"
        "tls { cert_file: c, key_file: k, verify: optional }\n",
    )
    done = run(env, "config", "-c", "a.conf", "-p", "4444", PW="hush2")
    lines = {re.sub(" +# ", " # ", line) for line in done.stdout.splitlines()}
    assert done.returncode == 0 and "hush" not in done.stdout + done.stderr
    assert {
        'host: "127.0.0.1" # a.conf:1',
        "port: 4444 # -p",
        "max_payload: 1048576 # default",
        "tls.verify: optional # a.conf:7",
        "ping_interval: 60s # a.conf:6",
        'server_tags[0]: "two\\x0alines" # a.conf:3',
        'accounts.A.users[1].user: "b" # users.conf:2',
        "accounts.A.users[1].password: <hidden> # users.conf:2, $PW",
        "cluster.authorization.password: <hidden> # a.conf:4",
        'cluster.routes[1]: "nats://<hidden>@b:2" # a.conf:4',
    } <= lines
    assert run(env, "-c", "a.conf", "-p", "4444", "config", PW="hush2").stdout == done.stdout
    assert "authorization.token: <hidden>" in run(env, "config", "--auth", "hush").stdout
    assert run(env, "config", "-c", "a.conf").returncode == 1


@pytest.mark.parametrize("single", ["ping_max: 2", 'jetstream { deferred_sync: "1h" }'])
def test_a_reload_that_adds_a_cluster_restarts_the_process_with_its_data(env, single):
    env.only_gannet()
    server = env.server("-c", env.file("a.conf", single))
    server.client().api("STREAM.CREATE.S", {"name": "S"})
    server.client().js_pub("S", "kept")
    env.file("a.conf", f"cluster {{ name: grown, listen: 127.0.0.1:{servers.free_port()} }}\n")
    server.send_signal(signal.SIGHUP)
    servers.eventually(lambda: server.log().count("Server is ready") == 2, 30, "the second start")
    server.wait_jetstream()
    client = server.client()
    assert server.running() and client.info["cluster"] == "grown"
    assert client.api("STREAM.INFO.S")["state"]["messages"] == 1


def test_config_shows_the_defaults_that_are_derived(env):
    shown = run(env, "config", "-js", "--cluster", "nats://:6222", "--cluster_name", "c", "-n", "a", TMPDIR="/t").stdout
    values = dict(re.findall(r"^(\S+): (\S+)", shown, re.M))
    assert values["jetstream.store_dir"] == '"/t/nats"'
    assert int(values["jetstream.memory_budget"]) >= 1 << 20
    assert values["max_connect_line"] == values["max_control_line"]
    assert values["jetstream.disk_reserve"] == "automatic"


@pytest.mark.parametrize("password", ["it's", 'a "b" # c', "$d", "10MB", "{", "\\"])
def test_a_variable_in_braces_is_taken_as_it_is(env, password):
    env.only_gannet()
    node = env.server(start=False).configure("authorization { user: kim, password: $INDIRECT }")
    node.variables = {"INDIRECT": "${SECRET}", "SECRET": password}
    node.start().login("kim", password).close()
    node.variables["SECRET"] = None
    assert "'SECRET' can not be found" in node.run("-t", *node.args).stderr
