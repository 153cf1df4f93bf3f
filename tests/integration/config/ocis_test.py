"""ocis_test - the profile of ocis' own nats service: `gannet server`, its settings, debug port, log and end."""
import json
import os
import shutil
import signal
import socket
import ssl
import stat
import subprocess
import time

import pytest

import certs
import natsraw
import servers
from ocis_service import ocis_node, write_yaml
from runner import Skip


def test_defaults_are_those_of_ocis(env):
    node = ocis_node(env, NATS_NATS_PORT=None, NATS_DEBUG_ADDR=None)
    for port in (9233, 9234):
        with socket.socket() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                s.bind(("127.0.0.1", port))
            except OSError:
                raise Skip(f"port {port} is in use here") from None
    node.port, node.http_port = 9233, 9234
    node.start()
    info = node.client().info
    assert info["cluster"] == "ocis-cluster" and info["jetstream"] and info["max_payload"] == 1048576, info
    assert info["proto"] == 1 and info["headers"] and info["port"] == 9233, info
    assert tuple(int(n) for n in info["version"].split(".")[:2]) >= (2, 9)
    assert node.get("/healthz")[0] == 200


def test_the_last_variable_wins_and_all_win_over_yaml(env):
    node = ocis_node(env, NATS_NATS_CLUSTER_ID=None, OCIS_LOG_LEVEL="error", NATS_LOG_LEVEL="info")
    write_yaml(node, "nats.yaml", "nats:\n  host: 127.0.0.1\n  port: 1\n  clusterid: from-yaml\n  enable_tls: no\n  store_dir:\n"
              "log: {level: error, pretty: }\n")
    write_yaml(node, "ocis.yaml", "log:\n  level: fatal\nnats:\n  nats:\n    clusterid: lower\n    list: [a, {b: c}]\n"
                           "    auth_username: kim\n    auth_password: pw\n")
    node.start()
    client = node.login("kim", "pw")
    assert client.info["cluster"] == "from-yaml" and client.info["auth_required"], client.info
    assert '"info"' in node.log()
    node.stop(signal.SIGTERM)
    node.variables["NATS_NATS_CLUSTER_ID"] = "from-env"
    node.start()
    assert node.login("kim", "pw").info["cluster"] == "from-env"


def test_wrong_settings_end_the_start_with_status_1(env):
    node = ocis_node(env)
    readonly = os.path.join(node.folder, "file")
    with open(readonly, "w"):
        pass
    for settings, word in (({"NATS_EVENTS_ENABLE_TLS": "maybe"}, "NATS_EVENTS_ENABLE_TLS"),
                           ({"NATS_NATS_PORT": "x"}, "NATS_NATS_PORT"),
                           ({"GANNET_CLUSTER_ROUTE": "nats://127.0.0.1:1"}, "GANNET_CLUSTER_ROUTE"),
                           ({"GANNET_CLUSTER_ROUTES": "nats://127.0.0.1:1"}, "GANNET_SERVER_NAME"),
                           ({"NATS_NATS_STORE_DIR": readonly + "/below"}, "storage directory")):
        before = dict(node.variables)
        node.variables.update(settings)
        done = node.run("server")
        node.variables = before
        assert done.returncode == 1 and word in done.stderr, (settings, done)
    write_yaml(node, "nats.yaml", "nats: [\n")
    done = node.run("server")
    assert done.returncode == 1 and "nats.yaml:" in done.stderr, done
    write_yaml(node, "nats.yaml", "gannet: {cluster_route: a}\n")
    done = node.run("server")
    assert done.returncode == 1 and "gannet.cluster_route:" in done.stderr, done


def test_kubernetes_variables_are_no_settings(env):
    node = ocis_node(env, GANNET_CLUSTER_PORT="tcp://10.0.0.1:6222", GANNET_CLUSTER_SERVICE_HOST="10.0.0.1",
                GANNET_CLUSTER_PORT_6222_TCP_PROTO="tcp", GANNET_PORT="tcp://10.0.0.1:9233")
    assert node.start().client().info["jetstream"]


def test_a_first_start_says_who_is_missing(env):
    """Also with the level of ocis' own default, and each part of ocis would wait in vain."""
    ports = [servers.free_port() for _ in range(3)]
    routes = ",".join(f"nats://127.0.0.1:{port}" for port in ports)
    nodes = [ocis_node(env, f"n{i + 1}", OCIS_LOG_LEVEL=None, GANNET_SERVER_NAME=f"n{i + 1}", GANNET_CLUSTER_ROUTES=routes,
                  GANNET_CLUSTER_LISTEN=f"127.0.0.1:{port}", GANNET_CLUSTER_USER="u",
                  GANNET_CLUSTER_PASSWORD="p" if i < 2 else "mistyped") for i, port in enumerate(ports)]
    for node in nodes[:2]:
        node.start(wait=False)
    node.wait_log(f"route 127.0.0.1:{ports[2]} isn't up", 30)
    status, told, _ = node.get("/readyz")
    assert status == 500 and told.startswith("Internal Server Error: ") and "a meta leader" in told, (status, told)
    nodes[2].start(wait=False)
    nodes[2].wait_log("cluster user or password are wrong")


def test_nodes_that_are_emptied_one_after_the_other_begin_again(env):
    """Each heard of data from the next, until there was none. What is waited for is said at ocis' own log level, too."""
    ports = [servers.free_port() for _ in range(3)]
    nodes = [ocis_node(env, f"n{i + 1}", OCIS_LOG_LEVEL=None, GANNET_SERVER_NAME=f"n{i + 1}", GANNET_CLUSTER_USER="u",
                  GANNET_CLUSTER_ROUTES=",".join(f"nats://127.0.0.1:{p}" for p in ports), GANNET_CLUSTER_PASSWORD="p",
                  GANNET_CLUSTER_LISTEN=f"127.0.0.1:{port}") for i, port in enumerate(ports)]
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        servers.eventually(lambda n=node: n.get("/readyz")[0] == 200, 30, "readiness")
    for node in nodes[:2]:
        node.kill()  # both, or the others fill the first while the second is emptied
    for node in nodes[:2]:
        shutil.rmtree(node.variables["OCIS_BASE_DATA_PATH"])
        node.start()
    for node in nodes[:2]:
        node.wait_log("see the log of n3", 60)
    nodes[2].wait_log("2 of 3 voters came back without their data", 60)
    nodes[2].kill()
    shutil.rmtree(nodes[2].variables["OCIS_BASE_DATA_PATH"])
    nodes[2].start()
    for node in nodes:
        servers.eventually(lambda n=node: n.get("/readyz")[0] == 200, 60, "readiness, without a command")


def test_data_lies_below_the_base_path_and_stays(env):
    node = ocis_node(env).start()
    client = node.client()
    client.api("STREAM.CREATE.main-queue", {"name": "main-queue", "storage": "file"})
    assert client.request("main-queue", "event").json()["seq"] == 1
    assert os.path.isdir(os.path.join(node.folder, "data", "nats", "jetstream"))
    client.close()
    assert node.stop(signal.SIGTERM) == 0
    node.start()
    # Who is let in finds JetStream at once.
    assert node.client().api("STREAM.INFO.main-queue")["state"]["messages"] == 1


def test_debug_port_tells_health_and_guards_metrics(env):
    node = ocis_node(env, NATS_DEBUG_TOKEN="s3cret").start()
    for path in ("/healthz", "/readyz"):
        status, body, headers = node.get(path)
        assert (status, body) == (200, "OK"), (path, status, body)
        assert headers["X-NATS-VERSION"] and headers["Content-Type"].startswith("text/plain")
    for token in (None, "s3cre", "s3crets", "x" * 2000):
        assert node.get("/metrics", token)[0] == 401, token
    status, body, _ = node.get("/metrics", "s3cret")
    assert status == 200 and "# TYPE" in body
    assert node.get("/varz")[0] == 404
    assert node.run("health").returncode == 0
    assert node.run("version").stdout.startswith(("gannet: v", "nats-server: v"))
    node.stop(signal.SIGTERM)
    done = node.run("health")
    assert done.returncode == 1 and "nothing answers" in done.stderr, done


def test_health_asks_wherever_the_debug_port_is(env):
    for i, host in enumerate(("", "[::]", "[::1]", "0.0.0.0")):
        node = ocis_node(env, f"n{i}")
        node.variables["NATS_DEBUG_ADDR"] = f"{host}:{node.http_port}"
        node.start()
        done = node.run("health")
        assert done.returncode == 0, (host, done)


def test_metrics_count_what_came_twice(env):
    node = ocis_node(env).start()
    client = node.client()
    client.api("STREAM.CREATE.main-queue", {"name": "main-queue"})
    client.api("CONSUMER.CREATE.main-queue.search", {"stream_name": "main-queue", "config": {
        "durable_name": "search", "ack_policy": "explicit", "ack_wait": int(2e8)}})
    for n in range(3):
        answer = client.js_pub("main-queue", "event", headers={"Nats-Msg-Id": "one"})
        assert answer["seq"] == 1 and answer.get("duplicate", False) == (n > 0)
    first = client.fetch("main-queue", "search", 1)[0]
    again = client.fetch("main-queue", "search", 1)[0]
    assert natsraw.ack_info(again)["delivered"] == 2
    client.double_ack(again)
    client.double_ack(first)
    _, text, _ = node.get("/metrics")
    values = {line.split("{")[0]: line.rsplit(" ", 1)[1] for line in text.splitlines() if "gannet_" in line and "{" in line}
    for name, value in (("stream_duplicates", "2"), ("consumer_redelivered", "1"),
                        ("consumer_acks_after_redelivery", "1"), ("consumer_acks_late", "1")):
        assert values[f"nats_gannet_{name}"] == value, (name, values)
    turns = [line for line in text.splitlines() if line.startswith("nats_gannet_loop_turn_seconds_")]
    assert any('le="0.005"' in line for line in turns) and int(turns[-1].rsplit(" ", 1)[1]) > 0, turns


def test_log_lines_are_json_with_what_ocis_writes(env):
    node = ocis_node(env).start()
    lines = [json.loads(line) for line in node.log().splitlines()]
    assert any("Starting nats-server" in line["message"] for line in lines)
    assert all(line["service"] == "nats" and line["time"] and line["level"] == "info" for line in lines
               if "Starting" in line["message"]), lines
    quiet = ocis_node(env, "n2", OCIS_LOG_LEVEL="nonsense").start()
    (warning,) = quiet.log().splitlines()  # The level is error, so nothing else is logged.
    assert "'nonsense' is no log level" in json.loads(warning)["message"]
    pretty = ocis_node(env, "n3", OCIS_LOG_PRETTY="true").start()
    assert "[INF]" in pretty.log()


def test_each_stop_signal_leaves_time_to_deregister(env):
    nodes = [(number, ocis_node(env, f"s{number}").start())
             for number in (signal.SIGTERM, signal.SIGINT, signal.SIGQUIT, signal.SIGHUP)]
    clients = [node.client() for _, node in nodes]
    clients[0].api("STREAM.CREATE.s", {"name": "s", "storage": "file"})
    start = time.monotonic()
    for number, node in nodes:
        node.send_signal(number)
    time.sleep(1)
    assert clients[0].request("s", "goodbye").json()["seq"] == 1
    assert natsraw.Client(nodes[0][1].port).info["jetstream"]  # also for who comes now
    for number, node in nodes:
        assert node.process.wait(20) == 0, (number, node.log())
    assert 2.9 <= time.monotonic() - start


def test_connections_that_come_and_go_leave_nothing(env):
    node = ocis_node(env).start()

    def sockets():
        listing = subprocess.run(["ls", "-l", f"/proc/{node.process.pid}/fd"], capture_output=True, text=True).stdout
        return listing.count("socket:")

    node.client().close()
    lines, before = node.log().count("\n"), sockets()
    for _ in range(2000):
        node.client().close()
    servers.eventually(lambda: sockets() <= before, 10, "all descriptors closed")
    assert node.log().count("\n") < lines + 10  # what else happens is told, connections aren't


def test_three_services_that_name_each_other_are_one_cluster(env):
    ports = [servers.free_port() for _ in range(3)]
    routes = ",".join(f"nats://127.0.0.1:{port}" for port in ports)
    nodes = [ocis_node(env, f"n{i + 1}", GANNET_SERVER_NAME=f"n{i + 1}", GANNET_CLUSTER_LISTEN=f"127.0.0.1:{ports[i]}",
                  GANNET_CLUSTER_ROUTES=routes, GANNET_CLUSTER_USER="u", GANNET_CLUSTER_PASSWORD="p")
             for i in range(3)]
    servers.Cluster(nodes).start().wait_jetstream()
    nodes[2].client().api("STREAM.CREATE.main-queue", {"name": "main-queue", "storage": "file"})
    assert nodes[1].client().request("main-queue", "event", timeout=10).json()["seq"] == 1
    info = servers.eventually(lambda: (lambda i: i if len(i.get("connect_urls", [])) == 3 else None)(
        nodes[1].client().info), 10, "three addresses")
    assert info["cluster"] == "ocis-cluster"


def trusting(node):
    """A context that trusts the certificate which the service shows."""
    return ssl.create_default_context(cafile=os.path.join(node.folder, "data", "nats", "tls.crt"))


def test_tls_makes_a_certificate_where_none_is(env):
    node = ocis_node(env, NATS_EVENTS_ENABLE_TLS="true", OCIS_INSECURE="true").start()
    folder = os.path.join(node.folder, "data", "nats")
    assert stat.S_IMODE(os.stat(os.path.join(folder, "tls.key")).st_mode) == 0o600
    client = natsraw.Client(node.port, tls=trusting(node))
    assert client.info["tls_required"] is True and "tls_verify" not in client.info, client.info
    client.api("STREAM.CREATE.main-queue", {"name": "main-queue", "storage": "file"})
    assert natsraw.Client(node.port, host="localhost", tls=trusting(node)).request("main-queue", "e").json()["seq"] == 1
    with pytest.raises(natsraw.Closed):
        node.client()
    # Our own check doesn't trip over our own certificate.
    assert node.get("/healthz")[0] == 200 and node.get("/readyz")[0] == 200
    assert node.run("health").returncode == 0
    before = certs.serial_of(client.sock)
    node.stop(signal.SIGTERM)
    node.start()
    assert certs.serial_of(natsraw.Client(node.port, tls=trusting(node)).sock) == before


def test_given_files_are_used_and_clients_asked_for_theirs(env):
    ca = certs.Authority(env.folder + "/ca")
    cert, key = ca.make("server")
    node = ocis_node(env, OCIS_EVENTS_ENABLE_TLS="true", NATS_TLS_CERT=cert, NATS_TLS_KEY=key).start()
    client = natsraw.Client(node.port, tls=ca.client(), connect=False)
    assert client.info["tls_required"] is True and client.info["tls_verify"] is True, client.info
    with pytest.raises(natsraw.Closed):
        client.connect()
    node = ocis_node(env, "n2", OCIS_EVENTS_ENABLE_TLS="true", NATS_TLS_CERT=cert, NATS_TLS_KEY=key,
                NATS_TLS_SKIP_VERIFY_CLIENT_CERT="true", GANNET_ALLOW_NON_TLS="true").start()
    natsraw.Client(node.port, tls=ca.client()).flush()
    node.client().flush()
    broken = ocis_node(env, "n3", OCIS_EVENTS_ENABLE_TLS="true", NATS_TLS_CERT=cert,
                  NATS_TLS_KEY=os.path.join(node.folder, "none.key"))
    done = broken.run("server")
    assert done.returncode == 1 and "none.key" in done.stderr, done
