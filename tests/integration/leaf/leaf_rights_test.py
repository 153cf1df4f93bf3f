"""A hub bars a link's login from JetStream, and a front's own users cannot get around a deny by the domain."""

import pytest

import certs
import fronts
import leaves
import natsraw
from js_helpers import make
from servers import eventually, free_port

DELETES = "$JS.API.STREAM.DELETE.S", "$JS.hub.API.STREAM.DELETE.S"


def hub_and_front(env, link_rights="", front_more=""):
    port = free_port()
    users = f"{{user: owner, password: p}}, {{user: link, password: p, permissions {{ {link_rights} }} }}"
    text = f"jetstream {{ store_dir: STORE, domain: hub }}\nauthorization {{ users: [{users}] }}\n"
    owner = leaves.start(env, "hub", text + leaves.listens(port)).login("owner")
    eventually(lambda: make(owner, subjects=["s", "$KV.b.>"], allow_msg_schedules=True), 20, "the stream")
    front = leaves.start(env, "front", leaves.dials(port, login="link:p") + front_more)
    fronts.wait_served(front)
    return owner, front


@pytest.mark.parametrize("denied", ["$JS.hub.API.>", "$JS.hub.>", "$JS.*.API.>"])
def test_a_login_that_is_denied_the_domain_has_no_jetstream(env, denied):
    owner, front = hub_and_front(env, f'publish {{ deny: "{denied}" }}')
    client = front.client()
    for subject in *DELETES, "$KV.b.key", "$JS.hub.API.$KV.b.key":
        client.pub(subject, reply=client.new_inbox())
    assert client.js_pub("s")["seq"] == 1
    assert owner.api("STREAM.NAMES")["streams"] == ["S"]


@pytest.mark.parametrize("denied", DELETES)
def test_a_deny_of_a_front_s_own_user_covers_both_spellings(env, denied):
    user = f'{{user: u, password: p, permissions {{ publish {{ deny: "{denied}" }} }} }}'
    owner, front = hub_and_front(env, front_more=f"authorization {{ users: [{user}] }}")
    client = front.login("u")
    for subject in *DELETES, "$JS.other.API.STREAM.DELETE.S":
        client.pub(subject)
    assert client.js_pub("s")["seq"] == 1 and len(client.errors) == 2
    assert owner.api("STREAM.NAMES")["streams"] == ["S"]


def test_a_front_s_own_user_schedules_nothing_that_it_is_denied(env):
    user = '{user: u, password: p, permissions { publish { deny: "$KV.b.secret" } } }'
    _, front = hub_and_front(env, front_more=f"authorization {{ users: [{user}] }}")
    client = front.login("u")

    def plan(target):
        return client.js_pub("s", headers={"Nats-Schedule": "@every 1h", "Nats-Schedule-Target": target})

    with pytest.raises(natsraw.NoResponders):
        plan("$KV.b.secret")
    assert plan("$KV.b.open")["seq"] == 1


def test_a_reload_closes_a_link_with_too_many_subscriptions(env):
    port = free_port()
    text = leaves.listens(port) + "accounts { A { users: [{user: u, password: p}], limits { max_subs: 100 } } }"
    hub = leaves.start(env, "hub", text)
    edge = leaves.start(env, "edge", leaves.dials(port, login="u:p") + "jetstream { store_dir: STORE }")
    client = edge.client()
    for number in range(50):
        client.sub(f"s.{number}")
    leaves.reach(hub.login("u"), client)
    hub.reload(text.replace("100", "40"))
    hub.wait_log("aximum")


OWN_USER = "authorization { user: edge, password: p }"


@pytest.mark.parametrize(
    ("clients", "links", "lack"),
    [
        ("tls { FILES, verify: true }", "", "demands no certificate"),
        ("tls { FILES, verify: true }", "tls { FILES }", "demands no certificate"),
        ("tls { FILES, verify: true }", "tls { FILES, verify: true }", None),
        ("tls { FILES, verify: true }", "tls { FILES }\n" + OWN_USER, None),
        ("tls { FILES }", OWN_USER, "has no TLS"),
        ("", "", "admits other hosts without a login"),
        ("", OWN_USER, None),
    ],
)
def test_a_leaf_port_that_is_less_protected_than_the_client_port_is_reported(env, clients, links, lack):
    env.only_gannet()
    authority = certs.Authority(env.folder)
    cert, key = authority.make("hub")
    text = f"{clients}\nleafnodes {{ listen: 0.0.0.0:{free_port()}\n{links} }}"
    node = env.server(start=False)
    node.configure(text.replace("FILES", f'cert_file: "{cert}", key_file: "{key}", ca_file: "{authority.ca}"'))
    node.start().wait_log("Server is ready")
    assert ("leaf_port_exposed" in node.conditions()) == ("LEAF-EXPOSED" in node.log()) == bool(lack)
    assert not lack or f"The leafnode port {lack}" in node.log()


def test_the_hub_knows_the_denies_of_an_importer_at_a_front(env):
    port = free_port()
    hub = leaves.start(env, "hub", "jetstream { store_dir: STORE }\n" + leaves.listens(port))
    accounts = """accounts { A { exports: [{service: "$JS.API.>"}] }
      B { users: [{user: b, password: p, permissions { publish { deny: secret } }}]
          imports: [{service: {account: A, subject: "$JS.API.>"}}] } }"""
    front = leaves.start(env, "front", leaves.dials(port, "account: A") + accounts)
    fronts.wait_served(front)
    client = front.login("b")

    def create(dest):
        return client.api("STREAM.CREATE.R", {"name": "R", "subjects": ["r"], "republish": {"src": "r", "dest": dest}})

    with pytest.raises(natsraw.ApiError, match="republish destination"):
        create("secret")
    assert create("open") and hub.client().api("STREAM.NAMES")["streams"] == ["R"]
