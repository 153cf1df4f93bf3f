"""reload_test - a reload does what it says."""
import glob
import os
import signal

import servers
from configured import change


def reloadable(env, text):
    env.only_gannet("a nats-server forgets its flags at a reload")
    return env.file("reload.conf", text)


def test_files_for_scripts_move(env):
    first, second = (os.path.join(env.folder, name) for name in ("first", "second"))
    for folder in (first, second):
        os.mkdir(folder)
    conf = reloadable(env, f"pid_file: '{first}/pid'\nports_file_dir: '{first}'")
    node = env.server("-c", conf, jetstream=False)
    servers.eventually(lambda: len(os.listdir(first)) == 2, 5, "both files")
    change(conf, first, second)
    node.reload()
    assert os.listdir(first) == []
    with open(f"{second}/pid") as f:
        assert int(f.read()) == node.process.pid
    assert len(glob.glob(f"{second}/*_{node.process.pid}.ports")) == 1
    assert node.stop() == 0 and os.listdir(second) == []


def test_a_node_that_starts_reloads_when_it_is_ready(env):
    node = env.server("-c", reloadable(env, "debug: false"), start=False).start(wait=False)
    node.wait_log("Starting nats-server")
    node.send_signal(signal.SIGHUP)
    servers.eventually(lambda: "Reloaded server configuration" in node.log() or not node.running(), 20, "the reload")
    assert node.running(), node.process.returncode


def join_silently(env, node, port):
    """Gives the node a peer without an address for clients. A lone node lists no addresses."""
    env.server("--cluster_name", "c", "--cluster", f"nats://127.0.0.1:{servers.free_port()}", "--routes",
               f"nats://127.0.0.1:{port}", "--no_advertise", name="peer", jetstream=False)
    servers.eventually(lambda: "connect_urls" in node.client().info, 20, "the peer")


def test_clients_are_told_of_nodes_or_not(env):
    port = servers.free_port()
    conf = reloadable(env, "cluster { name: c, listen: '127.0.0.1:%d', no_advertise: false }" % port)
    node = env.server("-c", conf, jetstream=False)
    join_silently(env, node, port)
    client = node.client()
    assert client.info["connect_urls"]
    for now, before in (("true", "false"), ("false", "true")):
        change(conf, f"no_advertise: {before}", f"no_advertise: {now}")
        node.reload()
        client.flush()
        assert ("connect_urls" in client.infos[-1]) == (now == "false"), (now, client.infos[-1])


SYSTEM = "accounts { $SYS { users: [{user: s, password: s}] } }\n"


def test_a_reload_is_asked_for_over_the_system_account(env):
    conf = reloadable(env, SYSTEM + "debug: false\nport: -1\n")
    node = env.server("-c", conf, jetstream=False)
    system = node.login("s", "s")
    order = f"$SYS.REQ.SERVER.{system.info['server_id']}.RELOAD"
    began = system.request("$SYS.REQ.SERVER.PING.VARZ").json()["data"]["config_load_time"]
    change(conf, "debug: false", "debug: true")
    assert "error" not in system.request(order).json()
    assert "Reloaded: debug" in node.log()
    assert system.request("$SYS.REQ.SERVER.PING.VARZ").json()["data"]["config_load_time"] > began
    change(conf, "debug: true", "bebug: true")
    assert 'unknown field "bebug"' in system.request(order).json()["error"]["description"]


def test_a_client_is_sent_away_or_it_is_said_that_there_is_none(env):
    node = env.server("-c", env.file("s.conf", SYSTEM), jetstream=False)
    system, client = node.login("s", "s"), node.client()
    server = f"$SYS.REQ.SERVER.{system.info['server_id']}"
    assert "no such client" in system.request(f"{server}.LDM", '{"cid": 999}').json()["error"]["description"]
    assert "no such client" in system.request(f"{server}.KICK", '{"cid": 999}').json()["error"]["description"]
    cid = client.info["client_id"]
    assert "error" not in system.request(f"{server}.LDM", '{"cid": %d}' % cid).json()
    client.flush()
    assert client.infos[-1]["ldm"]


def test_with_a_log_that_cannot_be_written_nothing_is_reloaded(env):
    conf = reloadable(env, f"log_file: '{env.folder}/log'\nmax_payload: 1000\n")
    node = env.server("-c", conf, jetstream=False)
    change(conf, f"{env.folder}/log'\nmax_payload: 1000", f"{env.folder}/none/log'\nmax_payload: 2000")
    node.send_signal(signal.SIGHUP)

    def log():
        with open(f"{env.folder}/log") as f:
            return f.read()
    servers.eventually(lambda: "Failed to reload server configuration: log file" in log(), 5, "the refusal")
    assert "Reloaded" not in log() and node.client().info["max_payload"] == 1000


def test_what_a_chart_changes_needs_no_restart(env):
    port = servers.free_port()
    conf = reloadable(env, SYSTEM + "client_advertise: 'a:1'\njetstream { max_file_store: 10GB, store_dir: '%s/s' }\n"
                      "cluster { name: c, listen: '127.0.0.1:%d' }\n" % (env.folder, port))
    node = env.server("-c", conf, jetstream=False)
    join_silently(env, node, port)
    client, system = node.client(), node.login("s", "s")
    assert client.info["connect_urls"] == ["a:1"]
    change(conf, "'a:1'\njetstream { max_file_store: 10GB", "'b:2'\njetstream { max_file_store: 20GB")
    node.reload()
    client.flush()
    assert client.infos[-1]["connect_urls"] == ["b:2"]
    shown = system.request("$SYS.REQ.SERVER.PING.VARZ").json()["data"]["jetstream"]["config"]["max_storage"]
    assert shown == 20 << 30, shown


def test_each_reason_against_a_reload_has_its_line(env):
    conf = reloadable(env, "debug: false")
    node = env.server("-c", conf, jetstream=False)
    change(conf, "debug: false", "debug: 7x\ntrace: 8x")
    node.send_signal(signal.SIGHUP)
    servers.eventually(lambda: node.log().count("Failed to reload") == 2, 5, "two lines")


def test_a_new_host_for_monitoring_is_refused(env):
    conf = reloadable(env, "http: '127.0.0.1:-1'")
    node = env.server("-c", conf, jetstream=False)
    change(conf, "127.0.0.1", "127.0.0.2")
    node.send_signal(signal.SIGHUP)
    node.wait_log("not supported for the host of http: old=127.0.0.1, new=127.0.0.2")


def test_a_changed_key_that_a_flag_overrides_is_named(env):
    conf = reloadable(env, "client_advertise: 'a:1'")
    node = env.server("-c", conf, "--client_advertise", "c:3", jetstream=False)
    change(conf, "a:1", "b:2")
    node.reload()
    assert "client_advertise has changed without effect: --client_advertise overrides it" in node.log()


def test_a_removed_limit_is_no_longer_shown(env):
    env.only_gannet()
    node = env.server(start=False)
    node.configure("jetstream { store_dir: STORE, max_file_store: 1MB, max_memory_store: 1MB }").start()
    node.reload("jetstream { store_dir: STORE }")
    shown = node.json("/jsz")["config"]
    assert min(shown["max_storage"], shown["max_memory"]) > 1 << 20


def test_each_value_that_is_not_used_is_named(env):
    text = "profile: ''\nmax_payload: $GANNET_MAX_PAYLOAD\nmax_feature_level: 5\nstore_dir: other\n"
    node = env.server("-c", reloadable(env, text), start=False)
    node.variables |= {
        "GANNET_PROFILE": "ocis",
        "GANNET_MAX_PAYLOAD": "2MB",
        "GANNET_MEMORY_BUDGET": "64MB",
        "GANNET_MAX_FEATURE_LEVEL": "6",
    }
    log = node.start().log()
    assert "the variable GANNET_PROFILE has no effect: this key overrides it" in log
    assert "the variable GANNET_MEMORY_BUDGET has no effect" in log
    assert "max_feature_level has no effect: the variable GANNET_MAX_FEATURE_LEVEL overrides it" in log
    assert "store_dir has no effect: jetstream.store_dir overrides it" in log
    assert "GANNET_MAX_PAYLOAD" not in log
