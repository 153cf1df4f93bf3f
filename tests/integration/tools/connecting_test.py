"""All tools take address and login in the same ways."""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest

import backups
import certs
import fake_source
import servers


def run(env, *words, **variables):
    clean = {k: v for k, v in os.environ.items() if not k.startswith(("NATS_", "GANNET_"))}
    # A closed port keeps doctor from looking at this machine's usual ones.
    clean |= {"XDG_CONFIG_HOME": env.folder, "NATS_DEBUG_ADDR": f"127.0.0.1:{servers.free_port()}"}
    command = [env.binary, *words]
    return subprocess.run(command, env=clean | variables, capture_output=True, text=True, timeout=60, check=False)


def back_up(env, *words, **variables):
    return run(env, "backup", "--dir", os.path.join(env.folder, "backups"), *words, **variables)


def save_context(env, name, select=False, **members):
    folder = Path(env.folder, "nats", "context")
    folder.mkdir(parents=True, exist_ok=True)
    (folder / f"{name}.json").write_text(json.dumps({"user": "", "token": "", "tls_first": False, **members}))
    if select:
        (folder.parent / "context.txt").write_text(name)


@pytest.fixture
def node(env):
    env.only_gannet()
    node = backups.start(env, "n")[0]
    backups.login(node).close()
    return node


def test_the_strongest_source_gives_the_whole_login(env, node):
    bare = f"nats://127.0.0.1:{node.port}"
    wrong = {"GANNET_USER": "a", "GANNET_PASSWORD": "wrong"}
    accepted = [
        (("--server", backups.url(node)), wrong),
        (("--server", bare, "--user", "sys", "--password", "sys"), wrong),
        (("--server", f"nats://sys@127.0.0.1:{node.port}"), {"GANNET_USER": "a", "GANNET_PASSWORD": "sys"}),
        (("--server", bare), {"GANNET_USER": "sys", "GANNET_PASSWORD": "sys", "NATS_CREDS": "/missing"}),
        ((), {"GANNET_URL": backups.url(node, "a"), "GANNET_USER": "sys", "GANNET_PASSWORD": "sys"}),
        ((), {"NATS_URL": bare, "NATS_USER": "sys", "NATS_PASSWORD": "sys"}),
    ]
    for words, variables in accepted:
        done = back_up(env, *words, **variables)
        assert done.returncode == 0, (words, variables, done.stderr)
    refused = back_up(env, "--server", bare, **wrong)
    assert refused.returncode == 1
    assert "Authorization" in refused.stderr


def test_restore_names_the_argument_that_it_lacks(env):
    for words, advice in (
        (("--server", f"nats://127.0.0.1:{servers.free_port()}"), "give --dir\n"),
        (("--dir", env.folder), "give --server, or export GANNET_URL\n"),
    ):
        done = run(env, "restore", *words)
        assert done.returncode == 1 and advice in done.stderr, done.stderr


def test_contexts_of_the_nats_program(env, node):
    bare = f"nats://127.0.0.1:{node.port}"
    save_context(env, "good", select=True, url=bare, user="sys", password="sys")
    save_context(env, "proxied", url=bare, socks_proxy="127.0.0.1:1")
    assert back_up(env).returncode == 0
    assert back_up(env, "--context", "good", GANNET_USER="a", GANNET_PASSWORD="wrong").returncode == 0
    assert run(env, "doctor", "--context", "good").returncode in (0, 1)
    assert "Authorization" in back_up(env, "--server", bare).stderr, "the selected login went to another address"
    assert "socks_proxy" in back_up(env, NATS_CONTEXT="proxied").stderr
    Path(env.folder, "nats", "context", "cut.json").write_text('{\n"url": "x",\n"password": secret\n}')
    said = back_up(env, "--context", "cut").stderr
    assert "cut.json:3:" in said and "secret" not in said
    assert '"absent" cannot be read' in back_up(env, "--context", "absent").stderr


def test_a_tool_tries_each_address(env, node):
    closed, also_closed = (f"127.0.0.1:{servers.free_port()}" for _ in range(2))
    assert back_up(env, "--server", f"nats://sys:sys@{closed}, 127.0.0.1:{node.port}").returncode == 0
    assert run(env, "doctor", f"nats://a:with,comma@{closed},{backups.url(node)}").returncode in (0, 1)
    failed = back_up(env, "--server", f"{closed},{also_closed}")
    assert failed.returncode == 1
    assert closed in failed.stderr
    assert also_closed in failed.stderr


def test_doctor_takes_the_tls_flags(env):
    env.only_gannet()
    authority = certs.Authority(env.folder)
    cert, key = authority.make("server")
    node = env.server(start=False)
    tls = f'tls {{ cert_file: "{cert}", key_file: "{key}" }}'
    node.configure("jetstream { store_dir: STORE }\n" + tls + backups.ACCOUNTS)
    url = f"tls://sys:sys@127.0.0.1:{node.start().port}"
    assert run(env, "doctor", url).returncode == 3
    servers.eventually(lambda: run(env, "doctor", "--server", url, "--tlsca", authority.ca).returncode in (0, 1))


def test_names_from_a_server_are_printed_without_control_characters(env):
    env.only_gannet()
    port = fake_source.source_of({"name": "S\x1b[2J\u009bé", "subjects": ["s"]})
    done = run(env, "import", "--from", f"nats://127.0.0.1:{port}", "--dry-run")
    assert "S?[2J?é" in done.stdout + done.stderr


def test_settings_for_another_server_stay_out_of_a_command_line(env, node):
    bare, other = f"nats://127.0.0.1:{node.port}", f"nats://127.0.0.1:{servers.free_port()}"
    save_context(env, "other", url=other, user="sys", password="sys")
    login = {"NATS_USER": "sys", "NATS_PASSWORD": "sys"}
    for variables in ({"NATS_URL": other, **login}, {"NATS_CONTEXT": "other"}):
        assert "Authorization" in back_up(env, "--server", bare, **variables).stderr, variables
    for variables in ({"NATS_URL": other, "NATS_CA": "/missing"}, {"NATS_CONTEXT": "absent"}):
        assert back_up(env, "--server", backups.url(node), **variables).returncode == 0, variables
    assert back_up(env, "--server", bare, **login).returncode == 0


def test_a_token_in_the_url_gets_no_password_of_the_nats_program(env):
    env.only_gannet()
    node = env.server("--auth", "secret")
    done = run(env, "doctor", f"nats://secret@127.0.0.1:{node.port}", NATS_USER="u", NATS_PASSWORD="p")
    assert "system account" in done.stderr
    assert "Authorization" not in done.stderr


@pytest.mark.parametrize(
    "tool", ["backup", "restore", "doctor", "import", "redrive", "raise-level", "salvage", "failover"]
)
def test_a_tool_takes_each_option_of_its_help(env, tool):
    env.only_gannet()
    options = re.findall(r"^  (--[a-z-]+) ([A-Z]?)", run(env, tool, "--help").stdout, re.MULTILINE)
    assert (("--context", "N") in options) == (tool not in ("salvage", "failover"))
    if tool == "import":
        options = [(flag.replace("--", "--to-"), value) for flag, value in options[options.index(("--server", "U")) :]]
    if tool == "backup":
        options.remove(("--name", "N"))  # It is for `backup verify`.
    words = [word for flag, value in options for word in ([flag, "1"] if value else [flag])]
    assert run(env, tool, *words, "--help").returncode == 0
    refused = run(env, tool, *words, "--pasword=secret")
    assert refused.returncode == (3 if tool == "doctor" else 1)
    assert '"--pasword" is unknown' in refused.stderr


TOOLS = ["backup", "restore", "doctor", "import", "policy", "redrive", "resume", "raise-level", "salvage", "failover"]


@pytest.mark.parametrize("tool", TOOLS)
def test_a_tool_takes_the_example_of_its_help(env, tool):
    env.only_gannet()
    text = run(env, "help", tool).stdout
    assert text == run(env, tool, "--help").stdout
    words = re.search(f"^Example: gannet ({tool} .+)", text, re.MULTILINE)[1].split()
    assert run(env, *words, "--help").returncode == 0


def test_a_value_may_follow_an_equals_sign(env, node):
    folder, url = Path(env.folder, "a=b"), backups.url(node)
    for words in (["-s", url], [f"-s={url}"], [f"--server={url}"]):
        done = run(env, "backup", f"--dir={folder}", *words)
        assert done.returncode == 0, done
    assert folder.is_dir()
    refused = run(env, "restore", "--dir=x", "--dry-run=false", "-s", url)
    assert (refused.returncode, '"--dry-run" is unknown' in refused.stderr) == (1, True)


@pytest.mark.parametrize(
    ("line", "meant"),
    [
        ("bakup", "backup"),
        ("restore --dryrun", "--dry-run"),
        ("restore -dir x", "--dir"),
        ("backup --pasword=secret", "--password"),
        ("import --from-cred x", "--from-creds"),
        ("backup --keep x", None),
        ("backup --nothing-like-it", None),
    ],
)
def test_a_misspelt_word_gets_a_suggestion(env, line, meant):
    env.only_gannet()
    done = run(env, *line.split())
    assert done.returncode == 1
    assert re.findall(r"Did you mean (.*)\?", done.stderr) == ([meant] if meant else [])
    assert "secret" not in done.stderr


def test_the_help_begins_with_the_commands(env):
    env.only_gannet()
    text = run(env, "--help").stdout
    assert text.index("    doctor ") < text.index("Server Options:")
