"""tls_test - TLS of clients, of monitoring and between nodes."""
import json
import re
import signal
import socket
import ssl
import subprocess
import threading
import time
import urllib.error
import urllib.request

import pytest

import certs
import injection
import natsraw
import servers
from configured import MAP, secure, wait_closed
from natsraw import Closed, Timeout


def start(env, *args, **options):
    return secure(env, *args, **options).start()


def refused(connect, **options):
    """Connecting ends without a word of the protocol."""
    try:
        client = connect(**options)
        client.flush()
    except Closed:
        return True
    return False


def test_info_in_clear_then_everything_inside(env):
    node = start(env)
    a, b = node.client(tls=node.ca.client()), node.client(tls=node.ca.client())
    assert a.info["tls_required"] is True and "tls_verify" not in a.info, a.info
    sub = b.sub("big.>")
    b.flush()
    for size in (0, 1, 16383, 16384, 16385, 1 << 20):
        data = bytes(i % 251 for i in range(size))
        a.pub(f"big.{size}", data)
        assert sub.next(10).data == data, size
    node.wait_log("TLS required for client connections")
    shown = node.json("/connz")["connections"]
    assert len(shown) == 2 and all(c["tls_version"] == "1.3" and c["tls_cipher_suite"].startswith("TLS_")
                                   for c in shown), shown
    varz = node.json("/varz")
    assert varz["tls_required"] is True and varz["tls_timeout"] == 2, varz


def test_many_messages_stay_in_order(env):
    node = start(env)
    a, b = node.client(tls=node.ca.client()), node.client(tls=node.ca.client())
    sub = b.sub("seq")
    b.flush()
    count = 50000
    a.send(b"".join(b"PUB seq %d\r\n%d\r\n" % (len(str(i)), i) for i in range(count)))
    assert [int(m.data) for m in sub.take(count, 30)] == list(range(count))


def test_a_client_without_tls_is_turned_away(env):
    node = start(env)
    client = node.client(connect=False)
    with pytest.raises(Closed):
        client.connect()
    node.wait_log("TLS handshake error: tls: first record does not look like a TLS handshake")
    closed = node.json("/connz?state=closed")["connections"]
    assert [c["reason"] for c in closed] and closed[-1]["reason"] == "TLS Handshake Failure", closed


def test_silence_ends_with_words(env):
    node = start(env, "timeout: 0.3")
    client = node.client(connect=False)
    wait_closed(client)
    if env.is_gannet():  # a nats-server's words come encrypted
        assert client.errors == ["Secure Connection - TLS Required"], client.errors
    node.wait_log("TLS handshake timeout")
    servers.eventually(lambda: node.json("/connz?state=closed")["connections"][-1]["reason"] == "TLS Handshake Failure")


def test_plain_and_tls_on_one_port(env):
    node = start(env, "timeout: 0.5", more="allow_non_tls: true")
    plain, inside = node.client(), node.client(tls=node.ca.client())
    assert plain.info.get("tls_available") is True and not plain.info.get("tls_required"), plain.info
    sub = inside.sub("a")
    inside.flush()
    plain.pub("a", "hello")
    assert sub.next().data == b"hello"
    # Who says nothing for the time of a handshake is a plain client that listens.
    late = node.client(connect=False)
    try:
        late.wait(lambda: False, 0.8, "nothing")
    except Timeout:
        pass
    late.connect()
    versions = [c.get("tls_version") for c in node.json("/connz")["connections"]]
    assert sorted(v or "" for v in versions) == ["", "", "1.3"], versions


def test_handshake_first_keeps_info_inside(env):
    node = secure(env, "handshake_first: true").start(wait=False)
    client = servers.eventually(lambda: node.client(tls=node.ca.client(), tls_first=True), 10, "the node")
    assert client.info["tls_required"] is True
    client.flush()
    assert node.json("/connz")["connections"][0]["tls_first"] is True
    with socket.create_connection(("127.0.0.1", node.port), 5) as s:
        s.settimeout(1)
        try:
            assert s.recv(100) == b"", "INFO in clear"
        except TimeoutError:
            pass


def test_no_authority_is_sent(env):
    node = start(env)
    stranger = certs.Authority(env.folder + "/stranger", "stranger").client()
    with socket.create_connection(("127.0.0.1", node.port), 5) as s:
        s.recv(4096)  # INFO
        try:
            stranger.wrap_socket(s, server_hostname="localhost")
            raise AssertionError("it was trusted")
        except ssl.SSLCertVerificationError as e:
            assert "issuer" in e.verify_message, e  # else: 'self-signed certificate in certificate chain'


def test_handshake_first_for_a_while(env):
    for value in ("auto", '"300ms"'):
        node = start(env, f"handshake_first: {value}", name=f"n-{value.strip(chr(34))}")
        late = node.client(tls=node.ca.client())
        late.flush()
        early = node.client(tls=node.ca.client(), tls_first=True)
        early.flush()
        first = [c.get("tls_first", False) for c in node.json("/connz")["connections"]]
        assert first == [False, True], (value, first)


def test_verify_asks_for_a_certificate_of_the_authority(env):
    node = start(env, "verify: true")
    other = certs.Authority(env.folder + "/other", "other")
    good, bad = node.ca.make("client"), other.make("client")
    client = node.client(tls=node.ca.client(good))
    assert client.info["tls_verify"] is True
    client.flush()
    assert refused(node.client, tls=node.ca.client())
    node.wait_log("TLS handshake error: tls: client didn't provide a certificate")
    assert refused(node.client, tls=node.ca.client(bad))
    node.wait_log("certificate signed by unknown authority")
    assert node.json("/varz")["tls_verify"] is True


def test_a_certificate_says_who_it_is(env):
    node = start(env, "verify_and_map: true", more=MAP)
    rows = [("kim", "email:kim@example.com,DNS:nobody", "/CN=x", "kim@example.com", "A"),
            ("lee", "", "/O=Example/CN=lee", "CN=lee,O=Example", "B"),
            ("host", "DNS:host.example.com", "/CN=y", "host.example.com", "B")]
    for name, names, subject, user, account in rows:
        client = node.client(tls=node.ca.client(node.ca.make(name, names, subject)), name=name)
        shown = [c for c in node.json("/connz?auth=1")["connections"] if c["name"] == name][0]
        assert (shown["authorized_user"], shown["account"]) == (user, account), shown
        if name == "kim":
            client.pub("bar", "x")
            client.flush()
            assert client.errors and "Permissions Violation for Publish" in client.errors[0], client.errors
    stranger = natsraw.Client(node.port, tls=node.ca.client(node.ca.make("stranger")), connect=False)
    with pytest.raises(Closed):
        stranger.connect()
    assert stranger.errors == ["Authorization Violation"], stranger.errors


def test_pinned_keys_alone_are_let_in(env):
    node = secure(env, "verify: true")
    good, bad = node.ca.make("good"), node.ca.make("bad")
    with open(node.config, "a") as f:
        f.write(f"tls {{ cert_file: '{node.pair[0]}', key_file: '{node.pair[1]}', ca_file: '{node.ca.ca}', verify: true, "
                f"pinned_certs: ['{certs.digest_of_key(good[0])}'] }}\n")
    node.start()
    node.client(tls=node.ca.client(good)).flush()
    assert refused(node.client, tls=node.ca.client(bad))


def test_versions_and_ciphers_can_be_narrowed(env):
    node = start(env, 'min_version: "1.3"')
    node.client(tls=node.ca.client()).flush()
    assert refused(node.client, tls=node.ca.client(most=ssl.TLSVersion.TLSv1_2))
    node = start(env, 'cipher_suites: ["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"]\n curve_preferences: ["CurveP384"]',
                 name="n2")
    context = node.ca.client(most=ssl.TLSVersion.TLSv1_2)
    client = node.client(tls=context)
    assert client.sock.cipher()[0] == "ECDHE-ECDSA-AES256-GCM-SHA384", client.sock.cipher()
    shown = node.json("/connz")["connections"][0]
    assert (shown["tls_version"], shown["tls_cipher_suite"]) == ("1.2", "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384")
    context.set_ciphers("ECDHE-ECDSA-AES128-GCM-SHA256")
    assert refused(node.client, tls=context)


def test_all_of_many_that_come_at_once_get_in(env):
    node = start(env, "timeout: 20")
    clients = [node.client(connect=False, timeout=20) for _ in range(200)]
    context = node.ca.client()
    node.send_signal(signal.SIGSTOP)  # their first words wait together
    threads = [threading.Thread(target=c.start_tls, args=(context,)) for c in clients]
    for thread in threads:
        thread.start()
    time.sleep(0.5)
    node.send_signal(signal.SIGCONT)
    for thread in threads:
        thread.join(20)
    for client in clients:
        client.connect()
    assert node.json("/connz?limit=500")["num_connections"] == len(clients)


def test_a_reload_exchanges_the_certificate(env):
    env.only_gannet("a nats-server forgets its flags at a reload")
    node = start(env)
    old = node.client(tls=node.ca.client())
    before = certs.serial_of(old.sock)
    node.ca.make("server", files=node.pair)
    node.send_signal(signal.SIGHUP)
    node.wait_log("Reloaded server configuration")
    new = node.client(tls=node.ca.client())
    assert certs.serial_of(new.sock) != before
    old.flush()
    # What can't be loaded leaves all as it was.
    with open(node.pair[0], "w") as f:
        f.write("nonsense")
    node.send_signal(signal.SIGHUP)
    node.wait_log("Failed to reload server configuration")
    node.client(tls=node.ca.client()).flush()


def test_cert_expiry_is_logged_once_a_day_in_the_last_14_days(env):
    env.only_gannet()
    node = secure(env)
    node.ca.make("server", files=node.pair, days=15)
    injection.SkippedTime(node)
    node.start()
    for hours in (12, 13, 11, 11, 2):  # The first warning is due after 25 hours, and the second after 49.
        node.faults.skip(hours * 3600)
    node.wait_log("expires in 12 days")
    assert re.findall(r"expires in (\d+) days.*CERT-EXPIRY", node.log()) == ["13", "12"]


def test_files_that_change_are_noticed(env):
    node = start(env)
    env.only_gannet("a nats-server waits for a signal")
    before = certs.serial_of(node.client(tls=node.ca.client()).sock)
    node.ca.make("server", files=node.pair, days=3)
    servers.eventually(lambda: certs.serial_of(node.client(tls=node.ca.client()).sock) != before, 15, "the new one")
    node.wait_log("certificate expires in")
    metrics = node.text("/metrics")
    assert any(line.startswith("nats_gannet_tls_cert_days_left") and line.split()[-1] == "2"
               for line in metrics.splitlines()), [line for line in metrics.splitlines() if "tls" in line]


def test_tls_comes_and_goes_with_a_reload(env):
    env.only_gannet("a nats-server forgets its flags at a reload")
    node = start(env)
    with open(node.config) as f:
        text = f.read()
    plain = text[:text.index("tls {")]
    node.client(tls=node.ca.client()).flush()
    with open(node.config, "w") as f:
        f.write(plain)
    node.send_signal(signal.SIGHUP)
    servers.eventually(lambda: node.client().flush() is None, 5, "plain clients")
    with open(node.config, "w") as f:
        f.write(text)
    node.send_signal(signal.SIGHUP)
    servers.eventually(lambda: node.client(tls=node.ca.client()).flush() is None, 5, "encrypted ones")


def test_flags_do_the_same(env):
    ca = certs.Authority(env.folder + "/ca")
    cert, key = ca.make("server")
    node = env.server("--tls", "--tlscert", cert, "--tlskey", key, jetstream=False)
    node.client(tls=ca.client()).flush()
    node = env.server("--tlsverify=true", f"--tlscert={cert}", f"--tlskey={key}", f"--tlscacert={ca.ca}", name="n2",
                      jetstream=False)
    node.client(tls=ca.client(ca.make("client"))).flush()
    assert refused(node.client, tls=ca.client())


def test_what_can_not_be_loaded_is_named(env):
    ca = certs.Authority(env.folder + "/ca")
    cert, _ = ca.make("server")
    _, key = ca.make("another")
    rows = [(f"cert_file: '{ca.path('none.pem')}', key_file: '{key}'", "none.pem: no such file"),
            (f"cert_file: '{cert}', key_file: '{key}'", "key"),
            (f"cert_file: '{cert}'", "key_file"),
            (f"cert_file: '{cert}', key_file: '{ca.path('server.key')}', cipher_suites: [NO_SUCH]", "NO_SUCH"),
            (f"cert_file: '{cert}', key_file: '{ca.path('server.key')}', ca_file: '{key}'", "")]
    for lines, word in rows:
        config = env.file("bad.conf", f"port: {servers.free_port()}\ntls {{ {lines} }}\n")
        for flags in (["-t"], []):
            done = subprocess.run([env.binary, *flags, "-c", config], capture_output=True, text=True, timeout=10)
            assert done.returncode == 1 and word.lower() in done.stderr.lower(), (lines, flags, done)


def test_monitoring_over_https(env):
    ca = certs.Authority(env.folder + "/ca")
    cert, key = ca.make("server")
    port = servers.free_port()
    config = env.file("n.conf", f"https: 127.0.0.1:{port}\ntls {{ cert_file: '{cert}', key_file: '{key}', "
                      f"ca_file: '{ca.ca}', verify: true }}\n")
    node = env.server("-c", config, jetstream=False)
    node.wait_log(f"Starting https monitor on 127.0.0.1:{port}")
    with urllib.request.urlopen(f"https://127.0.0.1:{port}/varz", timeout=5, context=ca.client()) as answer:
        varz = json.load(answer)
    assert varz["https_port"] == port and varz["tls_verify"] is True, varz
    with pytest.raises((urllib.error.URLError, OSError)):
        urllib.request.urlopen(f"http://127.0.0.1:{port}/varz", timeout=5)


def cluster_of(env, authorities, host="127.0.0.1", seeds=3, names="DNS:localhost,IP:127.0.0.1"):
    """Nodes n1.., each with a certificate of its own authority; all know the first of them."""
    ports = [servers.free_port() for _ in authorities]
    routes = ",".join(f"'nats://{host}:{p}'" for p in ports[:seeds])
    nodes = []
    for i, ca in enumerate(authorities):
        name = f"n{i + 1}"
        cert, key = ca.make(name, names)
        config = env.file(f"{name}.conf", f"cluster {{ name: c1, listen: '127.0.0.1:{ports[i]}', routes: [{routes}], "
                          f"tls {{ cert_file: '{cert}', key_file: '{key}', ca_file: '{ca.ca}', timeout: 2 }} }}\n")
        node = env.server("-c", config, name=name, start=False)
        node.pair = (cert, key)
        nodes.append(node)
    return nodes


def test_nodes_talk_inside_tls(env):
    ca = certs.Authority(env.folder + "/ca")
    nodes = cluster_of(env, [ca, ca, ca])
    servers.Cluster(nodes).start().wait_jetstream()
    clients = [node.client() for node in nodes]
    clients[0].api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "num_replicas": 3})
    for i in range(300):
        clients[i % 3].js_pub("s.x", "x" * (i * 20))
    assert clients[2].api("STREAM.INFO.S")["state"]["messages"] == 300
    sub = clients[1].sub("plain")
    clients[1].flush()
    servers.eventually(lambda: clients[0].pub("plain", b"y" * 300000) is None and sub.next(0.3), 5, "a routed message")
    # A node that is killed comes back into it.
    nodes[2].kill()
    nodes[2].start().wait_jetstream()
    assert nodes[2].client().api("STREAM.INFO.S")["state"]["messages"] == 300


def test_an_address_that_was_told_has_the_name_of_a_route(env):
    ca = certs.Authority(env.folder + "/ca")
    # Nobody's certificate has the address under which n2 and n3 hear of each other.
    nodes = cluster_of(env, [ca, ca, ca], host="localhost", seeds=1, names="DNS:localhost")
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_ready()
        assert servers.eventually(lambda n=node: len(n.client().info.get("connect_urls", [])) == 3, 15, "three nodes")


def test_a_node_of_another_authority_stays_outside(env):
    ca, other = certs.Authority(env.folder + "/ca"), certs.Authority(env.folder + "/other", "other")
    nodes = cluster_of(env, [ca, ca, other])
    for node in nodes:
        node.start(wait=False)
    nodes[2].wait_log("TLS route handshake error")
    nodes[0].wait_log("TLS route handshake error: ")
    # Who looked first says it in its own words, the other in those of the alert.
    words = ("certificate signed by unknown authority", "unknown certificate authority")
    assert any(w in nodes[0].log() for w in words) and any(w in nodes[2].log() for w in words)
