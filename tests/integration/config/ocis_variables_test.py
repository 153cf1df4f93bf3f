"""Variables of `gannet server` and the tools that are unknown, or that end in the comment of an env file."""

import re

import pytest

from ocis_service import ocis_node, write_yaml

COMMENTS = [" # was old.example", "\t#c.example,d.example", "#was old.example", " ; old.example", " // old.example"]


def shown(node, part):
    return [line for line in node.run("config", "server").stdout.splitlines() if part in line]


@pytest.mark.parametrize("comment", COMMENTS)
def test_a_comment_behind_addresses_adds_no_host(env, comment):
    front = ocis_node(env, GANNET_HUB="a.example,u:p#w@b.example" + comment)
    assert [re.search(r'([a-z.]+)"', line)[1] for line in shown(front, ".urls[")] == ["a.example", "b.example"]
    member = ocis_node(env, "n2", GANNET_SERVER_NAME="n2", GANNET_CLUSTER_ROUTES="nats://a.example:6222" + comment)
    routes = shown(member, "cluster.routes")
    assert len(routes) == 1 and "a.example" in routes[0]


def test_words_and_switches_lose_their_comment(env):
    node = ocis_node(env, NATS_LOG_LEVEL="debug # for now", GANNET_READ_LEASES="true # a", GANNET_MAX_PAYLOAD="2MB # b")
    assert '"debug"' in shown(node, "log.level")[0]
    assert "true" in shown(node, "read_leases")[0]
    assert "2097152" in shown(node, "max_payload")[0]


def test_a_password_keeps_its_comment_with_a_warning(env):
    node = ocis_node(env, NATS_EVENTS_AUTH_USERNAME="ocis", NATS_EVENTS_AUTH_PASSWORD="s3cret # since May")
    warnings = node.run("server", "-t").stderr
    assert "NATS_EVENTS_AUTH_PASSWORD seems to end in a comment" in warnings and "s3cret" not in warnings
    node.start().login("ocis", "s3cret # since May")


def test_a_tool_dials_no_word_of_a_comment(env):
    node = ocis_node(env, GANNET_ADMIN_PASSWORD="p").start()
    node.variables |= {"GANNET_USER": "admin", "GANNET_PASSWORD": "p"}
    node.variables["GANNET_URL"] = f"nats://127.0.0.1:{node.port} # the first"
    assert node.run("raise-level").returncode == 0
    node.stop()
    other = ocis_node(env, "n2", GANNET_ADMIN_PASSWORD="p").start()
    node.variables["GANNET_URL"] += f",127.0.0.1:{other.port}"
    assert node.run("raise-level").returncode != 0


def test_unknown_variables_are_named(env):
    unknown = {"NATS_NATS_SIZE": "1", "GANNET_TURBO": "true", "NATS_NATS_HOTS": "0.0.0.0"}
    of_tools = {"NATS_URL": "nats://x", "GANNET_PASSWORD": "p", "NATS_TRACING_ENABLED": "true"}
    of_kubernetes = {"NATS_SERVICE_HOST": "h", "NATS_PORT": "tcp://h:1", "GANNET_PORT_4222_TCP_ADDR": "h"}
    node = ocis_node(env, GANNET_MY_LEVEL="warn", **unknown, **of_tools, **of_kubernetes)
    write_yaml(node, "nats.yaml", "nats:\n  clusterid: ${GANNET_MY_LEVEL}\n")
    result = node.run("server", "-t")
    assert result.returncode == 0
    assert set(re.findall(r"the variable (\w+) has no effect", result.stderr)) == set(unknown)
