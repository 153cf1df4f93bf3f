"""Leaf links log in with a token or by callout, as clients do."""

import json
import time
from pathlib import Path

import pytest

import natsraw
import nkeys
from configured import start
from logins import Call, Service, SigningKey, key_set
from ocis_service import ocis_node
from servers import eventually, free_port

ISSUER, SIGNER, KEY = "urn:test:issuer", SigningKey(), nkeys.Key("A")
ACCOUNTS = """log_logins: true
accounts { AUTH { users: [{user: service, password: p}] }
           APP { users: [{user: watcher, password: p}, {user: edge, permissions: {publish: open}}] } }
"""
CALLOUT = f"""authorization {{ timeout: 10
  auth_callout {{ issuer: {KEY.public}, account: AUTH, auth_users: [service, watcher] }} }}"""


@pytest.fixture(autouse=True)
def only_gannet(env):
    env.only_gannet()


def hub_with(env, text, leafnodes=""):
    port = free_port()
    hub = start(env, f"{ACCOUNTS}{text}\nleafnodes {{ listen: 127.0.0.1:{port}, {leafnodes} }}", "hub")
    hub.leaf_port = port
    return hub


def spoke_of(env, hub, login="", more=""):
    remote = f'url: "nats-leaf://{login}127.0.0.1:{hub.leaf_port}", {more}'
    return start(env, f'leafnodes {{ reconnect: "50ms", remotes: [{{ {remote} }}] }}', "spoke")


def link_logins(hub):
    records = [json.loads(line.partition("Login: ")[2]) for line in hub.log().splitlines() if "Login: " in line]
    return [record for record in records if record["kind"] == "Leafnode"]


def only_open_arrives(hub, spoke):
    sub, sender = hub.login("watcher").sub("*"), spoke.client()

    def arrived():
        sender.pub("closed")
        sender.pub("open")
        sender.flush()
        sub.client.flush()
        return sub.msgs

    eventually(arrived)
    return {msg.subject for msg in sub.msgs} == {"open"}


def hub_for_tokens(env):
    issuer = f'issuer: "{ISSUER}", audience: nats, keys_file: "{env.file("keys", key_set(SIGNER))}"'
    rule = '{ match: {sub: "*"}, user: edge }'
    return hub_with(env, f"authorization {{ token_issuers: [{{ {issuer}, rules: [{rule}] }}] }}")


def test_a_remote_reads_its_token_again_at_each_dial(env):
    hub = hub_for_tokens(env)
    file = Path(env.folder, "token")
    spoke = spoke_of(env, hub, more=f'token_file: "{file}"')
    spoke.wait_log("token_file is empty or cannot be read")

    def logs_in(name, seconds):
        file.with_suffix(".new").write_text(SIGNER.token(ISSUER, sub=name, exp=int(time.time()) + seconds) + "\n")
        file.with_suffix(".new").replace(file)
        return any(record["accepted"] and record["user"] == name for record in link_logins(hub))

    eventually(lambda: logs_in("first", 2))
    eventually(lambda: logs_in("second", 600))
    assert only_open_arrives(hub, spoke)


@pytest.mark.parametrize("token", ["the-right-one", "a-wrong-one"], ids=["right", "wrong"])
def test_no_record_shows_the_token_in_a_links_url(env, token):
    port = free_port()
    text = f"log_logins: true\nauthorization {{ token: the-right-one }}\nleafnodes {{ listen: 127.0.0.1:{port} }}"
    hub = start(env, text, "hub")
    hub.leaf_port = port
    spoke_of(env, hub, f"{token}@")
    assert eventually(lambda: link_logins(hub))[0]["accepted"] == (token == "the-right-one")
    assert token not in hub.log()


def test_a_front_takes_its_token_file_from_a_variable(env):
    hub, file = hub_for_tokens(env), env.file("token", SIGNER.token(ISSUER))
    ocis_node(env, GANNET_HUB=f"127.0.0.1:{hub.leaf_port}", GANNET_HUB_TOKEN_FILE=file).start()
    assert eventually(lambda: link_logins(hub))[0]["as"] == "edge"


def test_a_callout_decides_about_a_link(env):
    hub = hub_with(env, CALLOUT)
    service = Service(hub.login("service"), KEY)
    spoke = spoke_of(env, hub, "site:secret@")
    call = Call(service)
    assert (call.nats["client_info"]["kind"], call.nats["connect_opts"]["pass"]) == ("Leafnode", "secret")
    call.reply(call.accept(aud="APP", nats={"pub": {"allow": ["open"]}}))
    assert only_open_arrives(hub, spoke)
    hub.reload()
    assert only_open_arrives(hub, spoke) and len(link_logins(hub)) == 1


def test_the_service_may_be_behind_a_link(env):
    hub = hub_with(env, CALLOUT)
    service = Service(spoke_of(env, hub, "service:p@").client(), KEY)
    service.login(hub.client(connect=False), lambda call: call.accept(aud="APP"))


def test_a_link_in_the_services_account_gets_no_requests(env):
    hub = hub_with(env, CALLOUT, "authorization { user: site, password: p, account: AUTH }")
    service = Service(hub.login("service"), KEY)
    sub = spoke_of(env, hub, "site:p@").client().sub(">")

    def arrived():
        service.client.pub("mark")
        service.client.flush()
        sub.client.flush()
        return sub.msgs

    eventually(arrived)
    service.begin(hub.client(connect=False))
    service.client.pub("end")
    sub.client.wait(lambda: sub.msgs[-1].subject == "end", 10, "the last message")
    assert {msg.subject for msg in sub.msgs} == {"mark", "end"}


def test_a_link_may_begin_with_a_proxy_header(env):
    hub = hub_with(env, "", "proxy_protocol: true")
    link = natsraw.Client(hub.leaf_port, connect=False)
    link.send(b'PROXY TCP4 192.0.2.7 192.0.2.1 5555 7422\r\nCONNECT {"user":"watcher","pass":"wrong"}\r\n')
    assert eventually(lambda: link_logins(hub))[0]["address"] == "192.0.2.7:5555"
