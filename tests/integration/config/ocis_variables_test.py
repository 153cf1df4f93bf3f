"""Variables of `gannet server` and the tools that are unknown, or that end in the comment of an env file."""

import re

import pytest

from ocis_service import ocis_node, write_yaml

COMMENTS = [" # was old.example", "\t#c.example,d.example", "#was old.example", " ; old.example", " // old.example"]
COMMENTS += [",#tls://u:p@old.example", ",#u:p@old.example", "#tls://u:p@old.example", "#was,u:p@old.example"]


def shown(node, part):
    return [line for line in node.run("config", "server").stdout.splitlines() if part in line]


@pytest.mark.parametrize("comment", COMMENTS)
def test_a_comment_behind_addresses_adds_no_host(env, comment):
    front = ocis_node(env, GANNET_HUB="a.example,u:p#w@b.example" + comment)
    assert [re.search(r'([a-z.]+)"', line)[1] for line in shown(front, ".urls[")] == ["a.example", "b.example"]
    member = ocis_node(env, "n2", GANNET_SERVER_NAME="n2", GANNET_CLUSTER_ROUTES="nats://a.example:6222" + comment)
    routes = shown(member, "cluster.routes")
    assert len(routes) == 1 and "a.example" in routes[0]


@pytest.mark.parametrize("between", [",\n", "\n", " # the first\n", ",\r\n"])
def test_addresses_may_stand_on_several_lines(env, between):
    front = ocis_node(env, GANNET_HUB=f"a.example{between}b.example\n")
    assert [line.split('"')[1] for line in shown(front, ".urls[")] == ["nats://a.example", "nats://b.example"]
    routes = f"nats://a.example:6222{between}nats://b.example:6222\n"
    member = ocis_node(env, "n2", GANNET_SERVER_NAME="n2", GANNET_CLUSTER_ROUTES=routes)
    assert re.findall(r"(\w)\.example", "".join(shown(member, "cluster.routes"))) == ["a", "b"]


def test_a_variable_in_yaml_loses_its_comment(env):
    member = ocis_node(env, GANNET_SERVER_NAME="n1", PEERS="a.example:6222 # was,old.example:6222")
    write_yaml(member, "nats.yaml", "gannet:\n  cluster_routes: ${PEERS}\n")
    [route] = shown(member, "cluster.routes")
    assert "a.example" in route
    member.variables["PEERS"] = "#a.example:6222,old.example:6222"
    result = member.run("server", "-t")
    assert result.returncode == 1 and "has only a comment" in result.stderr


@pytest.mark.parametrize(
    ("name", "old"), [("GANNET_HUB", "u:p@old.example"), ("GANNET_CLUSTER_ROUTES", "nats://old.example:6222")]
)
def test_an_address_after_a_semicolon_is_refused(env, name, old):
    node = ocis_node(env, GANNET_SERVER_NAME="n1", **{name: f"nats://a.example:6222,{old}"})
    assert node.run("server", "-t").returncode == 0
    node.variables[name] = f"nats://a.example:6222,;{old}"
    assert node.run("server", "-t").returncode == 1


def test_a_misspelt_scheme_is_named(env):
    warnings = ocis_node(env, GANNET_HUB="tls://a.example,tsl://b.example").run("server", "-t").stderr
    assert re.findall(r"url number (\d) has an unknown scheme", warnings) == ["2"]


@pytest.mark.parametrize(
    "hub",
    ['"a.example,b.example"', "a.example;b.example", "a.example (old)", "a.example -- old", "a// old", "a,;tls://old"],
)
def test_a_hub_with_quotes_or_a_remark_is_refused(env, hub):
    result = ocis_node(env, GANNET_HUB=hub).run("server", "-t")
    assert result.returncode == 1 and "GANNET_HUB has a word that is no address" in result.stderr


def test_white_space_is_dropped_from_words_and_named_in_secrets_and_paths(env):
    words = {"NATS_LOG_LEVEL": "debug ", "GANNET_READ_LEASES": "true\r", "GANNET_DEFERRED_SYNC": "1s # a\n"}
    kept = {"GANNET_ADMIN_PASSWORD": "s3cret\n", "NATS_NATS_STORE_DIR": env.folder + "/store "}
    node = ocis_node(env, **words, **kept, GANNET_STORE_KEY="k" * 32 + "\n")
    assert '"debug"' in shown(node, "log.level")[0] and "true" in shown(node, "read_leases")[0]
    result = node.run("server", "-t")
    assert result.returncode == 0 and "s3cret" not in result.stderr
    assert set(re.findall(r"(\w+) begins or ends with a blank", result.stderr)) == set(kept)


def test_an_unknown_log_level_is_named(env):
    assert "'loud' is no log level" in ocis_node(env, NATS_LOG_LEVEL="loud").run("server", "-t").stderr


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
