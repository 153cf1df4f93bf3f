"""limits_test - what an account may use of JetStream, and what a server allows any client to ask for."""
import glob
import json
import os
import signal
import socket

import natsraw
import servers


def api(client, subject, body=None):
    return json.loads(client.request(f"$JS.API.{subject}", json.dumps(body) if body else "", timeout=5).data)


def error(answer):
    return answer.get("error", {}).get("err_code")


def limit_is(client, key, value):
    servers.eventually(lambda: api(client, "INFO")["limits"][key] == value, 5, f"{key} {value}")


def consumer(client, name, **config):
    body = {"stream_name": "S", "config": {"durable_name": name, "ack_policy": "explicit", **config}}
    return api(client, f"CONSUMER.DURABLE.CREATE.S.{name}", body)


def test_an_account_keeps_to_its_jetstream_limits(path):
    a = path.configure("max_mem: 0, max_file: 1000000, max_streams: 2, max_consumers: 2, "
                       "max_ack_pending: 20, disk_max_stream_bytes: 600000, max_bytes_required: true").client()
    limit_is(a, "max_streams", 2)
    info = api(a, "INFO")["limits"]
    assert (info["max_memory"], info["max_storage"], info["max_consumers"], info["max_ack_pending"],
            info["storage_max_stream_bytes"], info["max_bytes_required"]) == (0, 1000000, 2, 20, 600000, True), info
    create = {"name": "S", "subjects": ["s"]}
    for extra, code in (({}, 10113), ({"max_bytes": 700000}, 10122), ({"max_bytes": 1000, "storage": "memory"}, 10028)):
        got = error(api(a, "STREAM.CREATE.S", {**create, **extra}))
        assert got == code, (extra, got)
    assert error(api(a, "STREAM.CREATE.S", {**create, "max_bytes": 600000})) is None
    over = api(a, "STREAM.CREATE.T", {"name": "T", "subjects": ["t"], "max_bytes": 500000})
    assert error(over) == 10047, over
    assert error(api(a, "STREAM.CREATE.T", {"name": "T", "subjects": ["t"], "max_bytes": 400000})) is None
    assert api(a, "INFO")["reserved_storage"] == 1000000
    assert error(api(a, "STREAM.CREATE.U", {"name": "U", "subjects": ["u"], "max_bytes": 0})) is not None
    assert error(consumer(a, "C", max_ack_pending=21)) == 10121
    made = consumer(a, "C")
    assert error(made) is None and made["config"]["max_ack_pending"] == 20, made
    assert error(consumer(a, "D", max_ack_pending=5)) is None
    assert error(consumer(a, "E")) == 10026


def test_storage_ends_where_the_account_does(path):
    a = path.configure("max_mem: -1, max_file: 100000").client()
    limit_is(a, "max_storage", 100000)
    assert error(api(a, "STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})) is None
    refused = None
    for _ in range(200):
        refused = json.loads(a.request("s", b"x" * 1000, timeout=5).data).get("error")
        if refused:
            break
    assert refused and refused["err_code"] in (10002, 10047, 10077), refused
    api(a, "STREAM.PURGE.S")
    assert "error" not in json.loads(a.request("s", b"x", timeout=5).data)


def test_a_reload_brings_new_limits(path):
    a = path.configure("max_streams: 1").client()
    limit_is(a, "max_streams", 1)
    assert error(api(a, "STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})) is None
    assert error(api(a, "STREAM.CREATE.T", {"name": "T", "subjects": ["t"]})) is not None
    path.configure("max_streams: 2")
    limit_is(a, "max_streams", 2)
    assert error(api(a, "STREAM.CREATE.T", {"name": "T", "subjects": ["t"]})) is None


def test_a_server_limits_what_clients_may_ask_for(env):
    node = env.server("-c", env.file("server.conf", """
        jetstream { limits { max_ack_pending: 123, max_request_batch: 50, duplicate_window: "30s" } }
        """))
    a = node.client()
    servers.eventually(lambda: error(api(a, "STREAM.NAMES")) is None, 10, "JetStream")
    limits = "duplicates window can not be larger then server limit of 30s"
    refused = api(a, "STREAM.CREATE.S", {"name": "S", "subjects": ["s"], "duplicate_window": 60 * 10**9})
    assert refused["error"]["description"] == limits, refused
    made = api(a, "STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
    assert made["config"]["duplicate_window"] == 30 * 10**9, made

    def refused_ack():
        return "system limit of 123" in consumer(a, "C", max_ack_pending=124).get("error", {}).get("description", "")
    servers.eventually(refused_ack, 5, "the limit")
    assert error(consumer(a, "C", max_batch=51)) == 10125
    made = consumer(a, "C")
    assert (made["config"]["max_ack_pending"], made["config"]["max_batch"]) == (123, 50), made


def test_connections_over_a_lower_limit_are_closed(env):
    env.only_gannet("a nats-server forgets its flags at a reload")

    def text(server, account):
        return env.file("conns.conf", f"max_connections: {server}\naccounts {{ A {{ users: [ {{user: a, password: x}} ], "
                                      f"limits: {{ max_connections: {account} }} }} }}\nno_auth_user: a")

    node = env.server("-c", text(9, 9), jetstream=False)
    clients = [node.client() for _ in range(6)]

    def left(count, why):
        node.send_signal(signal.SIGHUP)
        servers.eventually(lambda: node.log().count("Reloaded server configuration") == 6 - count, 5, "the reload")
        ends = []
        for c in [c for c in clients if not c.closed]:
            try:
                c.flush()
            except natsraw.Closed as e:
                ends.append(str(e))
        assert ends == [why] and sum(not c.closed for c in clients) == count, ends

    text(5, 9)
    left(5, "maximum connections exceeded")
    text(5, 4)
    left(4, "maximum account active connections exceeded")


def tables(node):
    return set(glob.glob(os.path.join(node.store, "jetstream", "data", "*.sst")))


def crowded(env, come, *args):
    """Who takes all descriptors must be refused: a node that can't make a file of its store ends. come: one more."""
    env.only_gannet()
    node = env.server(*args)
    node.stop()
    node.wrapper = ["prlimit", "--nofile=200"]
    node.start().wait_jetstream()
    c = node.client()
    assert error(api(c, "STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})) is None
    before, many = tables(node), []
    while len(many) < 250:
        try:
            many.append(come(node))
        except (OSError, natsraw.NatsError):
            break
    assert len(many) > 20
    assert c.js_pub("s", "x", timeout=5)["seq"] == 1
    servers.eventually(lambda: tables(node) - before or not node.running(), 30, "what is stored is written")
    assert node.running(), node.log()[-1000:]
    assert c.js_pub("s", "y", timeout=5)["seq"] == 2
    return node, many


def test_clients_leave_descriptors_for_the_store(env):
    node, many = crowded(env, lambda node: node.client())
    assert len(many) < 200, len(many)
    many.pop().close()
    servers.eventually(node.client, 5, "a client")


def test_websockets_that_say_nothing_leave_them_too(env):
    port = servers.free_port()
    conf = env.file("ws.conf", f"websocket {{ listen: '127.0.0.1:{port}', no_tls: true, handshake_timeout: '60s' }}")
    crowded(env, lambda _node: socket.create_connection(("127.0.0.1", port), 5), "-c", conf)
