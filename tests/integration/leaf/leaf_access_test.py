"""Logins, permissions, limits, TLS, WebSocket and reloads of leaf links."""

import os
import signal
import socket

import pytest

import certs
import configured
import leaves
import nkeys
import servers
from leaves import PAIRS, WAIT_S, RawLeaf, crossing, dials, listens, reach, start, wait_links

ACCOUNTS = "accounts { A { users: [{user: a, password: p}] }, B { users: [{user: b, password: p}] } }\n"


def admitted(port, **connect):
    leaf = RawLeaf(port, **connect)
    up = leaf.flush()
    leaf.close()
    return up


@pytest.mark.parametrize("programs", PAIRS)
def test_a_user_of_the_leaf_port_joins_two_accounts(env, programs):
    port, (above, below) = servers.free_port(), programs.split("-")
    users = "authorization { users: [{user: x, password: q, account: A}, {user: y, password: q, account: B}] }"
    hub = start(env, "hub", listens(port, users) + ACCOUNTS, above)
    edge = start(env, "edge", dials(port, "account: A", "y:q") + ACCOUNTS, below)
    outsider = hub.login("a").sub("news")
    assert crossing(edge.login("a"), hub.login("b").sub("news"), "news") == ["news"]
    outsider.client.flush()
    assert not outsider.msgs


def test_the_leaf_port_takes_the_logins_of_clients_unless_it_has_its_own(env):
    port = servers.free_port()
    users = """accounts { A { users: [{user: a, password: p},
      {user: c, password: p, allowed_connection_types: [STANDARD]}] } }"""
    hub = start(env, "hub", listens(port) + users)
    logins = [{"user": user, "pass": password} for user, password in ("ap", "aq", "cp", "xq")] + [{}]
    assert [admitted(port, **login) for login in logins] == [True, False, False, False, False]
    stays = RawLeaf(port, **logins[0])
    assert stays.flush()
    hub.reload(listens(port, "authorization { user: x, password: q, account: A }") + users)
    assert not stays.flush()
    assert [admitted(port, **login) for login in logins] == [False, False, False, True, False]
    assert not configured.admitted(lambda: hub.login("x", "q"))


@pytest.mark.parametrize("programs", PAIRS)
def test_token_nkey_and_creds_log_in(env, programs):
    above, below = programs.split("-")
    key, operator = nkeys.Key("U"), configured.Operator()
    creds = env.file("leaf.creds", nkeys.creds(key, nkeys.user(operator.a, key)))
    ways = {
        "token": ("authorization { token: secret }", "", "secret", ""),
        "nkey": ("", f"authorization {{ nkey: {key.public} }}", "", f"nkey: {key.seed_text}"),
        "creds": (operator.config(), "", "", f'creds: "{creds}"'),
    }
    for name, (server, listener, login, remote) in ways.items():
        port = servers.free_port()
        hub = start(env, f"hub-{name}", listens(port, listener) + server, above)
        start(env, f"edge-{name}", dials(port, remote, login), below)
        wait_links(hub)
        assert not admitted(port, nkey=key.public, sig="AAAA", auth_token="wrong")


@pytest.mark.parametrize("programs", PAIRS)
def test_permissions_deny_imports_and_deny_exports_filter_both_ways(env, programs):
    port, (above, below) = servers.free_port(), programs.split("-")
    rights = """permissions { publish { allow: ["up.>"], deny: ["up.no"] }
      subscribe { allow: ["down.>"], deny: ["down.no"] } }"""
    users = f"authorization {{ users: [{{user: a, password: p}}, {{user: l, password: p, {rights}}}] }}"
    hub = start(env, "hub", listens(port) + users, above)
    edge = start(env, "edge", dials(port, 'deny_exports: ["up.mine"], deny_imports: ["down.mine"]', "l:p"), below)
    wait_links(hub)
    link = leaves.links(hub)[0]["id"]
    up, down = hub.login("a"), edge.client()
    for way, sender, receiver in (("up", down, up), ("down", up, down)):
        receiver.sub(f"{way}.no")
        sent = (f"{way}.no", f"{way}.mine", "other", f"{way}.yes")
        assert crossing(
            sender, receiver.sub(">" if programs == PAIRS[0] else f"{way}.*"), *sent, prefix=f"{way}.probe"
        ) == [f"{way}.yes"]
    assert leaves.links(hub)[0]["id"] == link


def test_the_hub_enforces_permissions_by_itself_and_after_a_reload(env):
    port = servers.free_port()
    users = """authorization { users: [{user: a, password: p}, {user: l, password: p,
      permissions { publish: "up.>", subscribe: "down.>", allow_responses: true }}] }"""
    hub = start(env, "hub", listens(port) + users)
    client = hub.login("a")
    sub, leaf = client.sub(">"), RawLeaf(port, user="l", **{"pass": "p"})
    client.flush()
    leaf.send("LS+ >\r\nLMSG secret 0\r\n\r\nLMSG _GR_.x 0\r\n\r\nLMSG answer 0\r\n\r\nLMSG up.yes 0\r\n\r\n")
    assert leaf.flush()
    client.pub("secret")
    client.pub("down.ask", b"", "answer")
    client.flush()
    leaf.send("LMSG answer 0\r\n\r\nLMSG answer 0\r\n\r\n")
    assert leaf.flush()
    client.flush()
    assert [line for line in leaf.lines if "MSG" in line] == ["LMSG down.ask answer 0"]
    assert [m.subject for m in sub.msgs] == ["up.yes", "secret", "down.ask", "answer"]
    hub.reload()
    assert leaf.flush()
    hub.reload(listens(port) + users.replace("down.>", "down.less"))
    assert not leaf.flush() and "permissions" in leaf.errors()


def test_max_leafnodes_counts_the_whole_cluster_and_links_are_no_clients(env):
    ports = [servers.free_port() for _ in range(2)]
    account = """accounts { A { users: [{user: a, password: p}]
      limits { max_leafnodes: 1, max_connections: 1, max_subscriptions: 2 } } }"""
    hubs = leaves.cluster(env, "hub", [listens(port) + account for port in ports])
    login = {"user": "a", "pass": "p"}
    first, client = RawLeaf(ports[0], name="first", **login), hubs[1].login("a")
    first.send("LS+ probe\r\n")
    servers.eventually(
        lambda: client.pub("probe") or (first.flush() and "LMSG probe 0" in first.lines), WAIT_S, "the link"
    )
    second = RawLeaf(ports[1], **login)
    assert not second.flush() and "maximum account active connections" in second.errors()
    first.send("LS+ two\r\nLS+ three\r\n")
    assert not first.flush() and "maximum subscriptions" in first.errors()
    servers.eventually(lambda: admitted(ports[1], **login), WAIT_S, "a free place")


def test_leaf_limit_of_an_account_jwt(env):
    port, operator, key = servers.free_port(), configured.Operator(), nkeys.Key("U")
    operator.account(operator.a, limits={"leaf": 1})
    start(env, "hub", listens(port) + operator.config())
    jwt = nkeys.user(operator.a, key, bearer_token=True)
    first = RawLeaf(port, name="first", jwt=jwt)
    assert first.flush() and not admitted(port, jwt=jwt)


@pytest.mark.parametrize("allowed", ["STANDARD", "WEBSOCKET", "LEAFNODE", "LEAFNODE_WS"])
def test_a_user_jwt_admits_only_its_connection_type(env, allowed):
    port, web_port, operator, key = servers.free_port(), servers.free_port(), configured.Operator(), nkeys.Key("U")
    websocket = f"websocket {{ listen: 127.0.0.1:{web_port}, no_tls: true }}"
    hub = start(env, "hub", listens(port) + operator.config(websocket))
    jwt = nkeys.user(operator.a, key, bearer_token=True, allowed_connection_types=[allowed])
    creds = env.file("leaf.creds", nkeys.creds(key, jwt))
    edge = start(env, "edge", dials(web_port, f'creds: "{creds}"', scheme="ws"))
    servers.eventually(lambda: leaves.links(hub) or "Authorization Violation" in edge.log(), WAIT_S, "the hub's answer")
    admits = {
        "LEAFNODE_WS": bool(leaves.links(hub)),
        "LEAFNODE": admitted(port, jwt=jwt),
        "STANDARD": configured.admitted(lambda: hub.client(jwt=jwt)),
        "WEBSOCKET": configured.admitted(lambda: configured.websocket(web_port, jwt=jwt)),
    }
    assert [kind for kind in admits if admits[kind]] == [allowed]


def test_a_lower_max_leafnodes_closes_the_newest_links_at_a_reload(env):
    port = servers.free_port()
    config = listens(port) + "accounts { A { users: [{user: a, password: p}], limits { max_leafnodes: %d } } }"
    hub, links = start(env, "hub", config % 2), []
    for name in "xy":
        links.append(RawLeaf(port, name=name, user="a", **{"pass": "p"}))
        assert links[-1].flush()
    hub.reload(config % 1)
    assert [link.flush() for link in links] == [True, False]


def tls_block(pair, more=""):
    return 'tls {{ cert_file: "{}", key_file: "{}"\n {} }}'.format(*pair, more)


@pytest.mark.parametrize("programs", PAIRS)
@pytest.mark.parametrize("way", ["tls", "handshake_first", "ws", "wss"])
def test_tls_and_websocket_carry_large_messages(env, programs, way):
    port, (above, below) = servers.free_port(), programs.split("-")
    ca = certs.Authority(env.folder + "/ca")
    first = "handshake_first: true" if way == "handshake_first" else ""
    tls = tls_block(ca.make("hub"), first + "\n timeout: 10")
    if way.startswith("ws"):
        listener = (
            listens(servers.free_port())
            + f"websocket {{ listen: 127.0.0.1:{port}, {tls if way == 'wss' else 'no_tls: true'} }}"
        )
    else:
        listener = listens(port, tls)
    hub = start(env, "hub", listener, above)
    trust = "" if way == "ws" else f'tls {{ ca_file: "{ca.ca}", timeout: 10\n {first} }}'
    edge = start(env, "edge", dials(port, trust, scheme=way if way.startswith("ws") else "tls"), below)
    for near, far in ((hub, edge), (edge, hub)):
        sender, sub = near.client(), far.client().sub(near.name)
        reach(sender, sub.client)
        bodies = [os.urandom(size) for size in (3, 200, 70_001, *[999_999] * 8)]
        for body in bodies:
            sender.pub(near.name, body)
        assert [m.data for m in sub.take(len(bodies), WAIT_S)] == bodies


def test_hanging_up_before_the_tls_handshake_is_no_error(env):
    port = servers.free_port()
    hub = start(env, "hub", listens(port, tls_block(certs.Authority(env.folder + "/ca").make("hub"))))
    for answer in (b"", b"CONNECT {}\r\n"):
        with socket.create_connection(("127.0.0.1", port), WAIT_S) as link, link.makefile("rb") as lines:
            assert lines.readline().startswith(b"INFO")
            link.sendall(answer)
    hub.wait_log("does not look like a TLS handshake")
    assert hub.log().count("TLS handshake error") == 1


def test_a_remote_verifies_the_hub_unless_insecure(env):
    port, plain = servers.free_port(), servers.free_port()
    ca, other = certs.Authority(env.folder + "/ca"), certs.Authority(env.folder + "/other")
    hub = start(env, "hub", listens(port, tls_block(ca.make("hub", "DNS:elsewhere.example"))))
    open_hub = start(env, "plain", listens(plain))
    for i, (remote, error) in enumerate(
        (
            ("", "unknown authority"),
            (f'tls {{ ca_file: "{other.ca}" }}', "unknown authority"),
            (f'tls {{ ca_file: "{ca.ca}" }}', "certificate"),
        )
    ):
        start(env, f"edge{i}", dials(port, remote)).wait_log(error)
    start(env, "demands", dials(plain, "tls { timeout: 0.1 }", scheme="tls")).wait_log("(LEAF-LINK)")
    assert leaves.links(hub) == leaves.links(open_hub) == []
    wait_links(start(env, "careless", dials(port, "tls { insecure: true }")))


@pytest.mark.parametrize("programs", PAIRS)
def test_verify_and_map_names_the_user_of_a_link(env, programs):
    port, (above, below) = servers.free_port(), programs.split("-")
    ca = certs.Authority(env.folder + "/ca")
    trust = f'ca_file: "{ca.ca}", timeout: 10'
    users = 'authorization { users: [{user: "edge.example", account: B}] }'
    hub = start(
        env,
        "hub",
        listens(port, f"{users}\n{tls_block(ca.make('hub'), trust + ', verify_and_map: true')}") + ACCOUNTS,
        above,
    )
    stranger = start(env, "stranger", dials(port, tls_block(ca.make("stranger", "DNS:other.example"), trust)))
    stranger.wait_log("Authorization Violation")
    start(env, "edge", dials(port, tls_block(ca.make("edge", "DNS:edge.example"), trust)), below)
    wait_links(hub)
    assert [(link["name"], link["account"]) for link in leaves.links(hub)] == [("edge", "B")]


def test_remotes_are_added_kept_changed_and_disabled_by_a_reload(env):
    port = servers.free_port()
    hub, edge = start(env, "hub", listens(port)), start(env, "edge", "")
    sender, sub = edge.client(), hub.client().sub("news.*")
    edge.reload(dials(port))
    assert crossing(sender, sub, "news.a", "news.b") == ["news.a", "news.b"]
    link = leaves.links(edge)[0]["id"]
    edge.reload(dials(port) + "max_pending: 32MB")
    assert leaves.links(edge)[0]["id"] == link
    edge.reload(dials(port, "deny_exports: news.a"))
    assert crossing(sender, sub, "news.a", "news.b") == ["news.b"]
    edge.reload(dials(port, "disabled: true"))
    wait_links(hub, 0)
    assert edge.metric("nats_gannet_leaf_remotes_down") == 0 and edge.stop() == 0


@pytest.mark.parametrize("programs", PAIRS)
def test_a_leaf_moves_to_an_advertised_node(env, programs):
    ports, (above, below) = [servers.free_port() for _ in range(2)], programs.split("-")
    hubs = leaves.cluster(env, "hub", [listens(port) for port in ports], above)
    reach(hubs[0].client(), hubs[1].client())
    edge, loyal = (
        start(env, "edge", dials(ports[0]), below),
        start(env, "loyal", dials(ports[0], "ignore_discovered_servers: true")),
    )
    reach(edge.client(), hubs[1].client())
    reach(loyal.client(), hubs[1].client())
    hubs[0].kill()
    loyal.wait_log(f"127.0.0.1:{ports[0]} (attempt 4)")
    wait_links(hubs[1])
    assert leaves.links(hubs[1])[0]["name"] == "edge"


@pytest.mark.parametrize("programs", ["gannet-gannet", "gannet-nats", "nats-gannet"])
def test_a_websocket_leaf_moves_to_an_advertised_node(env, programs):
    ports, (above, below) = [servers.free_port() for _ in range(2)], programs.split("-")
    texts = [listens(servers.free_port()) + f"websocket {{ listen: 127.0.0.1:{port}, no_tls: true }}" for port in ports]
    hubs = leaves.cluster(env, "hub", texts, above)
    reach(hubs[0].client(), hubs[1].client())
    edge = start(env, "edge", dials(ports[0], scheme="ws"), below)
    reach(edge.client(), hubs[1].client())
    hubs[0].kill()
    wait_links(hubs[1])
    assert leaves.links(hubs[1])[0]["name"] == "edge"


def test_advertise_no_advertise_and_min_version(env):
    port = servers.free_port()
    config = f"leafnodes {{ host: 127.0.0.1, port: {port}, min_version: 2.10.0\n %s }}"
    hub = start(env, "hub", config % 'advertise: "hub.example:1"')
    assert RawLeaf(port).info["leafnode_urls"] == ["hub.example:1"]
    assert [admitted(port, version=version) for version in ("2.9.25", "2.10.0", "2.11.3")] == [False, True, True]
    hub.reload(config % "no_advertise: true")
    assert "leafnode_urls" not in RawLeaf(port).info


def test_no_randomize_takes_the_urls_in_order(env):
    ports = [servers.free_port() for _ in range(4)]
    urls = ",".join(f'"nats://127.0.0.1:{port}"' for port in ports)
    remotes = ",".join([f'{{ urls: [{urls}], no_randomize: true, dial_timeout: "5s" }}'] * 8)
    edge = start(env, "edge", f'leafnodes {{ reconnect: "1h", dial_timeout: "4s", remotes: [{remotes}] }}')
    servers.eventually(lambda: edge.log().count("(attempt 1)") == 8, WAIT_S, "the first dials")
    assert edge.log().count(f":{ports[0]} (attempt 1)") == 8 == edge.metric("nats_gannet_leaf_links_failed_total")


def test_silent_links_end_by_timeout_first_info_timeout_and_pings(env):
    port = servers.free_port()
    hub = start(
        env,
        "hub",
        "authorization { timeout: 600 }\n"
        + listens(port, 'authorization { timeout: 1 }, ping_interval: "200ms", ping_max: 1'),
    )
    with socket.create_connection(("127.0.0.1", port), WAIT_S) as silent:
        assert b"Authentication Timeout" in silent.makefile("rb").read()
    assert b"Stale Connection" in RawLeaf(port).file.read()
    assert hub.json("/varz")["stale_connection_stats"]["leafs"] == 1
    hub.send_signal(signal.SIGSTOP)
    start(env, "edge", "authorization { timeout: 0.1 }\n" + dials(port, 'first_info_timeout: "100ms"')).wait_log(
        "the handshake timed out"
    )


def test_write_deadline_closes_a_link_that_does_not_read(env):
    port = servers.free_port()
    hub = start(env, "hub", 'write_deadline: "1h"\n' + listens(port, 'write_deadline: "100ms"'))
    leaf, client = RawLeaf(port), hub.client()
    leaf.send("LS+ flood\r\n")
    assert leaf.flush()
    for _ in range(30):
        client.pub("flood", bytes(1_000_000))
    wait_links(hub, 0)
    assert hub.json("/varz")["slow_consumer_stats"]["leafs"] == 1


@pytest.mark.parametrize(
    ("config", "error"),
    [
        ("leafnodes { remotes: [{}] }", "needs a url"),
        ('leafnodes { remotes: [{url: "nats://u:hush@h:port"}] }', "error parsing leafnode url"),
        ("leafnodes { remotes: [{url: h, account: X}] }", '"X" is not configured'),
        ("leafnodes { remotes: [{url: h, nkey: SUhush}] }", "must be a user's seed"),
        ('leafnodes { remotes: [{urls: ["ws://h", "nats://h"]}] }', "cannot mix"),
        ('leafnodes { remotes: [{url: h, deny_imports: "a..b"}] }', "not a valid subject"),
        ("leafnodes { remotes: [{url: h, tls { ca_file: missing }}] }", "missing"),
        ("leafnodes { authorization { user: a, users: [{user: b}] } }", "only one of"),
        ("leafnodes { authorization { password: hush } }", "without a user"),
        ('default_js_domain { "$G": "a.b" }', "not a valid domain"),
        ("leafnodes { remotes: [{url: h}] }\ncluster { port: 6222 }\njetstream: true", "needs a cluster.name"),
    ],
)
def test_a_wrong_config_is_refused_without_showing_secrets(env, config, error):
    env.only_gannet()
    status, said = configured.check(env, config)
    assert status == 1 and error in said and "hush" not in said.partition("check.conf")[2], said


def test_a_restricted_link_gets_the_answers_to_its_own_imports_only(env):
    port = servers.free_port()
    accounts = """accounts {
      A { users: [{user: a, password: p}], imports: [{service: {account: B, subject: ask}}] }
      B { users: [{user: b, password: p}, {user: l, password: p, permissions { subscribe: "down.>" }}]
          exports: [{service: ask}] } }"""
    hub = start(env, "hub", listens(port) + accounts)
    asker, service, leaf = hub.login("a"), hub.login("b"), RawLeaf(port, user="l", **{"pass": "p"})
    asked, answers = service.sub("ask"), asker.sub("answer")
    service.flush()
    leaf.send("LS+ _R_.>\r\n")
    assert leaf.flush()
    asker.pub("ask", b"", "answer")
    service.pub(asked.next(WAIT_S).reply, b"secret")
    service.pub("_R_.leaf.token")
    service.flush()
    assert answers.next(WAIT_S).data == b"secret" and leaf.flush()
    assert [line for line in leaf.lines if "MSG" in line] == ["LMSG _R_.leaf.token 0"]


@pytest.mark.parametrize("program", ["gannet", "nats"])
def test_the_permissions_of_a_link_name_a_subject_before_its_mapping(env, program):
    port = servers.free_port()
    accounts = """accounts { A { mappings { up: inside }
      users: [{user: a, password: p}, {user: l, password: p, permissions { publish: up }}] } }"""
    sub = start(env, "hub", listens(port) + accounts, program).login("a").sub("inside")
    sub.client.flush()
    leaf = RawLeaf(port, user="l", **{"pass": "p"})
    assert leaf.flush()
    leaf.send("LMSG up 2\r\nhi\r\n")
    assert sub.next(WAIT_S).data == b"hi"


@pytest.mark.parametrize("program", ["gannet", "nats"])
def test_the_system_account_hears_of_links(env, program):
    port = servers.free_port()
    admin = start(env, "hub", listens(port) + ACCOUNTS + "system_account: B", program).login("b")
    subs = [admin.sub(f"$SYS.ACCOUNT.A.{what}") for what in ("CONNECT", "DISCONNECT")]
    admin.flush()
    assert admitted(port, user="a", **{"pass": "p"})
    for sub in subs:
        client = sub.next(WAIT_S).json()["client"]
        assert (client["kind"], client["acc"], client["user"]) == ("Leafnode", "A", "a")
        assert "client_type" not in client


@pytest.mark.parametrize("program", ["gannet", "nats"])
def test_a_disconnect_event_counts_from_the_client_s_side(env, program):
    hub = start(env, "hub", ACCOUNTS + "system_account: B", program)
    sub = hub.login("b").sub("$SYS.ACCOUNT.A.DISCONNECT")
    sub.client.flush()
    with hub.login("a") as client:
        client.pub("x", "abc")
        client.flush()
    event = sub.next(WAIT_S).json()
    assert [(event[way]["msgs"], event[way]["bytes"]) for way in ("sent", "received")] == [(1, 3), (0, 0)]
