"""The names, folders and YAML files of ocis and OpenCloud, as `gannet server` reads them."""

import os
import pathlib
import signal
import ssl
import subprocess

import pytest

import natsraw
import servers
from ocis_service import ocis_node, write_yaml

LOGIN = "nats:\n  auth_username: kim\n  auth_password: pw\n"


def shown(env, files=None, **variables):
    """Runs `gannet config server` in an empty environment. Returns the process and {path: (value, origin)}."""
    env.only_gannet()
    for name, text in (files or {}).items():
        path = pathlib.Path(env.folder, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(text if isinstance(text, bytes) else text.encode())
    variables = {"HOME": "home", "OCIS_CONFIG_DIR": ".", **variables}
    done = subprocess.run(
        [env.binary, "config", "server"],
        env={name: value for name, value in variables.items() if value is not None},
        cwd=env.folder,
        capture_output=True,
        text=True,
        timeout=30,
        check=False,
    )
    lines = [line.rsplit("  # ", 1) for line in done.stdout.splitlines() if "  # " in line]
    return done, {left.split(": ")[0]: (left.split(": ", 1)[1].strip().strip('"'), origin) for left, origin in lines}


def gets_in(node, **login):
    try:
        node.client(**login).close()
    except natsraw.NatsError:
        return False
    return True


def test_opencloud_names_give_tls_login_and_data_folder(env):
    node = ocis_node(env, OCIS_BASE_DATA_PATH=None, OCIS_LOG_LEVEL=None, OC_LOG_LEVEL="info", OC_INSECURE="true")
    volume, home = pathlib.Path(node.folder, "volume"), pathlib.Path(node.folder, "home")
    node.variables.update(OC_BASE_DATA_PATH=str(volume), HOME=str(home), OC_EVENTS_ENABLE_TLS="true")
    node.variables.update(OC_EVENTS_AUTH_USERNAME="kim", OC_EVENTS_AUTH_PASSWORD="pw")
    node.start()
    tls = ssl.create_default_context(cafile=volume / "nats/tls.crt")
    info = node.client(tls=tls, **{"user": "kim", "pass": "pw"}).info
    assert info["tls_required"] and info["cluster"] == "opencloud-cluster"
    assert not gets_in(node, tls=tls)
    assert (volume / "nats/jetstream").is_dir() and not home.exists()
    assert "Starting nats-server" in node.log()


def test_a_store_made_before_opencloud_names_were_read_stays_in_use(env):
    node = ocis_node(env, OCIS_LOG_LEVEL="fatal").start()
    node.client().api("STREAM.CREATE.S", {"name": "S"})
    node.client().js_pub("S", "kept")
    node.kill()
    volume = os.path.join(node.folder, "volume")
    node.variables["OC_BASE_DATA_PATH"] = volume
    assert node.start().client().api("STREAM.INFO.S")["state"]["messages"] == 1
    assert "the store stays in" in node.log() and not os.path.exists(volume)
    node.kill()
    os.rename(node.variables["OCIS_BASE_DATA_PATH"], volume)
    assert node.start().client().api("STREAM.INFO.S")["state"]["messages"] == 1


def test_a_password_comes_through_an_alias_a_merge_key_and_a_variable(env):
    node = ocis_node(env, SECRET="s3cret")
    shared = "who: &who kim\nlogin: &login\n  auth_username: *who\n  auth_password: a${SECRET}${OTHER | z}\n"
    write_yaml(node, "opencloud.yaml", shared + "nats:\n  nats:\n    <<: *login\n")
    node.start()
    passwords = ["as3cretz", "", "a${SECRET}${OTHER | z}"]
    assert [gets_in(node, **{"user": "kim", "pass": password}) for password in passwords] == [True, False, False]


@pytest.mark.parametrize(
    ("files", "variables", "path", "value", "origin"),
    [
        ({}, {"ENABLE_TLS": "true"}, "nats.enable_tls", "true", "ENABLE_TLS"),
        ({"nats.yaml": "nats: {enable_tls: 1}"}, {"ENABLE_TLS": "false"}, "nats.enable_tls", "true", "./nats.yaml:1"),
        ({}, {"OC_LOG_LEVEL": "info", "OCIS_LOG_LEVEL": "warn"}, "log.level", "warn", "OCIS_LOG_LEVEL"),
        ({}, {"NATS_NATS_PORT": "tcp://10.0.0.1:9233"}, "port", "9233", "default"),
        ({}, {"GANNET_CLUSTER_EXPECTED_NODES": "3"}, "cluster.expected_nodes", "3", "GANNET_CLUSTER_EXPECTED_NODES"),
        ({}, {"GANNET_CLUSTER_VOTER_WAIT": "1m"}, "jetstream.voter_wait", "60s", "GANNET_CLUSTER_VOTER_WAIT"),
        ({}, {"GANNET_DEFERRED_SYNC": "2s"}, "jetstream.deferred_sync", "2s", "GANNET_DEFERRED_SYNC"),
        ({}, {"GANNET_SAFE_MODE": "true"}, "jetstream.safe_mode", "true", "GANNET_SAFE_MODE"),
        ({}, {"GANNET_READ_LEASES": "true"}, "jetstream.read_leases", "true", "GANNET_READ_LEASES"),
        ({}, {"GANNET_MEMORY_BUDGET": "1GB"}, "jetstream.memory_budget", str(1 << 30), "GANNET_MEMORY_BUDGET"),
        ({"oc/nats.yaml": LOGIN}, {"OC_CONFIG_DIR": "oc"}, "authorization.user", "kim", "oc/nats.yaml:2"),
        (
            {"home/.opencloud/config/opencloud.yaml": "log: {level: info}"},
            {"OCIS_CONFIG_DIR": None},
            "jetstream.store_dir",
            "home/.opencloud/nats",
            "default",
        ),
        (
            {},
            {"OC_INSECURE": "true", "GANNET_SERVER_NAME": "a", "GANNET_CLUSTER_ROUTES": "nats://127.0.0.1:1"},
            "cluster.name",
            "ocis-cluster",
            "default",
        ),
        ({"ocis.yaml": "log: {level: info}"}, {}, "log.level", "info", "./ocis.yaml:1"),
        ({"ocis.yaml": "nats: {log: {level: warn}}\nlog: {level: info}"}, {}, "log.level", "warn", "./ocis.yaml:1"),
        ({"nats.yaml": "loglevel: debug"}, {}, "log.level", "debug", "./nats.yaml:1"),
        ({"nats.yaml": "NATS: {ClusterID: x}"}, {}, "cluster.name", "x", "./nats.yaml:1"),
        ({"nats.yaml": "nats: {port: 9000.0}"}, {}, "port", "9000", "./nats.yaml:1"),
        ({"nats.yaml": "nats:\n port: ${P|1}"}, {"P": "2"}, "port", "2", "./nats.yaml:2, $P"),
        ({"nats.yaml": "nats:\n port: ${P|1}"}, {"P": ""}, "port", "1", "./nats.yaml:2"),
        ({"nats.yaml": "nats:\n port: 1\n port: 2"}, {}, "port", "2", "./nats.yaml:3"),
        ({"nats.yaml": "a: &a {port: 1}\nnats: {port: 2, <<: *a}"}, {}, "port", "2", "./nats.yaml:2"),
        ({"nats.yaml": "a: &a {port: 1}\nb: &b {port: 2}\nnats: {<<: [*a, *b]}"}, {}, "port", "1", "./nats.yaml:1"),
    ],
)
def test_a_setting_has_this_value_and_origin(env, files, variables, path, value, origin):
    done, values = shown(env, files, **variables)
    assert values.get(path) == (value, origin), done


@pytest.mark.parametrize(
    "saved",
    [
        ("# login\n" + LOGIN).replace("\n", "\r").encode(),
        ("---\n" + LOGIN + "---\n").replace("\n", "\r\n").encode("utf-8-sig"),
        ("#\n" + LOGIN).encode("utf-16"),
        ("#\n" + LOGIN).encode("utf-16-be"),
        ("#\n" + LOGIN).replace("\n", " \n").replace(" ", "\xa0").encode(),
    ],
    ids=["cr", "bom-crlf", "utf-16", "utf-16-be", "no-break-spaces"],
)
def test_yaml_as_editors_save_it(env, saved):
    done, values = shown(env, {"nats.yaml": saved})
    assert values["authorization.user"] == ("kim", "./nats.yaml:3") and done.stderr == ""


@pytest.mark.parametrize(
    ("text", "status", "said"),
    [
        (LOGIN + "nats:\n  port: 1\n", 1, 'nats.yaml:3: nats.auth_password: "nats" is given again in line 4'),
        ("log: {}\n---\n" + LOGIN, 1, "only the first document"),
        (LOGIN.replace("pw", "${PW}"), 1, "nats.yaml:3: nats.auth_password needs the variable PW"),
        ("nats:\n  clusterid: ${ID|?name it}", 1, "needs the variable ID"),
        (LOGIN.replace("pw", "{{ pw }}"), 1, "nats.yaml:3: nats.auth_password: expected one value"),
        (LOGIN.replace("pw", "!pw"), 1, "a tag is not supported"),
        (LOGIN.replace("pw", "*pw"), 1, "nats.yaml:3:18: found undefined alias"),
        (LOGIN.replace("pw", "gr\xfcn").encode("latin-1"), 1, "nats.yaml:3:20: invalid leading UTF-8 octet"),
        ("nats: &a {<<: *a}", 1, "a map merges itself"),
        ("nats:\n\tport: 1", 1, "nats.yaml:2:1: YAML does not allow a tab"),
        ("nats: on", 1, "nats.yaml:1: nats: expected keys below it"),
        ("port=1", 1, "nats.yaml:1:1: expected keys with values"),
        ("nats:\nauth_username: kim", 0, "nats.yaml:2: auth_username has no effect"),
        (LOGIN.replace("pw", "007"), 0, "is a number or boolean to ocis"),
        (LOGIN.replace("pw", "#pw"), 0, "open to any client that knows the user name"),
        ("", 0, "nats.yaml has no values or is empty"),
    ],
)
def test_doubtful_yaml_gets_a_message_with_place_and_cause(env, text, status, said):
    done, _ = shown(env, {"nats.yaml": text})
    assert done.returncode == status and said in done.stderr, done


@pytest.mark.parametrize("level", [None, "fatal"])
def test_warnings_of_an_open_server_show_at_every_log_level(env, level):
    node = ocis_node(env, OCIS_LOG_LEVEL=level, NATS_NATS_HOST="0.0.0.0", NATS_EVENTS_AUTH_PASSWORD="pw")
    node.variables.update(GANNET_SERVER_NAME="a", GANNET_CLUSTER_LISTEN=f"127.0.0.1:{servers.free_port()}")
    node.start()
    for said in ("the server is open", "the password has no effect", "CLUSTER-NO-AUTH"):
        assert said in node.log()
    node.stop(signal.SIGKILL)


def test_checking_the_settings_starts_and_writes_nothing(env):
    node = ocis_node(env, NATS_EVENTS_ENABLE_TLS="true", NATS_DEBUG_TOKEN="s3cret")
    for words in (["-t", "server"], ["server", "-t"], ["config", "server"], ["server", "config"], ["config"]):
        done = node.run(*words)
        assert done.returncode == 0 and "server`" in done.stdout and "s3cret" not in done.stdout, done
    assert not os.path.exists(node.variables["OCIS_BASE_DATA_PATH"])
    node.variables["NATS_NATS_PORT"] = "x"
    assert node.run("server", "-t").returncode == 1
    assert node.run("-t", "salvage", "--store", node.folder).stderr.endswith("runs no command\n")


def test_a_start_without_the_word_server_says_that_the_variables_have_no_effect(env):
    node = ocis_node(env, NATS_EVENTS_AUTH_USERNAME="kim", NATS_EVENTS_AUTH_PASSWORD="pw")
    node.without_flags().start(wait=False)
    node.wait_log("server` reads them", 30)
