"""Whatever makes requests fail, or a config not apply, is a condition."""

import os
import signal
from pathlib import Path

import pytest

import certs
import monitoring
import natsraw
import servers

STORE = "jetstream { store_dir: STORE }\n"


def started(env, config):
    env.only_gannet()
    return env.server(start=False).configure(config).start()


def details(node, condition):
    node.wait_for(lambda found: condition in found, condition)
    return " ".join(next(f for f in node.json("/statusz")["findings"] if f["condition"] == condition)["details"])


def ends(node, condition):
    node.wait_for(lambda found: condition not in found, f"the end of {condition}")


def test_a_refused_reload_is_reported_and_retried_when_the_config_changes(env):
    def config(password, budget):
        login = f"authorization {{ user: u, password: {password} }}"
        return f"jetstream {{ store_dir: STORE, memory_budget: {budget} }}\n{login}"

    node = started(env, config("old", "64MB"))
    node.configure(config("new", "128MB")).send_signal(signal.SIGHUP)
    assert "n1 has refused a reload" in details(node, "config_not_applied")
    assert monitoring.doctor(node.binary, node.url).returncode == 1
    assert node.metric("nats_gannet_condition", condition="config_not_applied") == 1
    node.login("u", "old").close()
    node.configure(config("new", "64MB"))
    ends(node, "config_not_applied")
    node.login("u", "new").close()


def test_a_refused_reload_is_retried_when_another_file_appears(env):
    node = started(env, STORE)
    folder = Path(env.folder, "logs")
    node.configure(f'{STORE}log_file: "{folder}/gannet.log"').send_signal(signal.SIGHUP)
    details(node, "config_not_applied")
    folder.mkdir()
    ends(node, "config_not_applied")
    assert node.log().count("Failed to reload") == 1


def test_a_retry_does_not_open_the_server_while_an_included_file_is_empty(env):
    users = Path(env.file("users.conf", "authorization { user: u, password: p }"))
    node = started(env, f'include "{users}"')
    users.write_text("authorization {")
    node.send_signal(signal.SIGHUP)
    details(node, "config_not_applied")
    users.write_text("")
    node.wait_log("without a login")
    with pytest.raises(natsraw.NatsError):
        node.client()
    node.reload()
    node.client().close()


def test_a_key_that_waits_for_a_restart(env):
    node = started(env, STORE)
    node.reload(STORE + "max_closed_clients: 5")
    assert "next start" in details(node, "config_not_applied")
    node.reload()
    assert "config_not_applied" in node.conditions()
    node.reload(STORE)
    ends(node, "config_not_applied")
    node.reload(STORE + "max_closed_clients: 5")
    assert "config_not_applied" not in node.restart().conditions()


def test_a_certificate_that_cannot_be_used(env):
    authority = certs.Authority(env.folder)
    cert, key = authority.make("server")
    node = started(env, f'tls {{ cert_file: "{cert}", key_file: "{key}" }}')
    Path(key).write_text("no key")
    assert "certificate" in details(node, "config_not_applied")
    authority.make("server")
    ends(node, "config_not_applied")


@pytest.mark.parametrize(
    ("config", "stream", "named"),
    [
        ("jetstream { store_dir: STORE, max_file_store: LIMIT }", {}, "file streams of the server"),
        (
            STORE + "accounts { A { jetstream { max_mem: LIMIT }, users: [{user: a}] } }\nno_auth_user: a",
            {"storage": "memory"},
            "memory streams of account A",
        ),
    ],
)
def test_a_storage_limit_is_reported_until_it_is_raised(env, config, stream, named):
    node = started(env, config.replace("LIMIT", "100KB")).wait_jetstream()
    with node.client() as client:
        monitoring.stream(client, "S", **stream)
        assert not node.conditions()
        while "error" not in client.request("S", bytes(5000)).json():
            pass
    assert named in details(node, "storage_limit")
    assert "LIMIT-REACHED" in details(node, "requests_refused")
    node.wait_log("(LIMIT-REACHED)")
    node.reload(config.replace("LIMIT", "10MB"))
    node.wait_for(lambda found: not found, "the end of all conditions")


def test_a_full_stream_that_discards_new_messages(env):
    node = started(env, STORE).wait_jetstream()
    with node.client() as client:
        for discard in ("new", "old"):
            monitoring.stream(client, discard, max_msgs=1, discard=discard)
            client.js_pub(discard, b"x")
    assert details(node, "storage_limit") == "new (account $G) holds 1 messages, 0.0 MiB."


def test_a_refused_connection_shows_on_another_node(env):
    nodes = monitoring.cluster(env)
    env.file("n1.conf", monitoring.ACCOUNTS + "max_connections: 3")
    monitoring.start(nodes)
    with pytest.raises(natsraw.NatsError):
        _ = [nodes[0].client() for _ in range(4)]
    assert details(nodes[1], "requests_refused").startswith("n1 refused")


def test_an_error_that_leaves_no_state_is_remembered(env):
    node = started(env, f'pid_file: "{os.path.join(env.folder, "missing", "pid")}"')
    assert "FILE-FAILED" in details(node, "recent_error")


def test_a_node_that_the_routes_name_and_that_never_came(env):
    nodes = monitoring.start(monitoring.cluster(env))
    absent, second = servers.free_port(), servers.free_port()
    follower = nodes[1]
    follower.args[follower.args.index("--routes") + 1] += f",nats://127.0.0.1:{absent},nats://127.0.0.1:{second}"
    follower.restart()
    both = f"127.0.0.1:{absent} leads to no running node. Nor does the route to 127.0.0.1:{second}."
    servers.eventually(lambda: both in details(follower, "node_down"), 30)


def test_a_remote_without_a_link(env):
    port = servers.free_port()
    node = started(env, f'{STORE}leafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{port}" }}] }}')
    assert "no link to 1 of its remotes" in details(node, "leaf_down")
    env.server(name="hub", start=False).configure(f"leafnodes {{ listen: 127.0.0.1:{port} }}").start()
    ends(node, "leaf_down")
