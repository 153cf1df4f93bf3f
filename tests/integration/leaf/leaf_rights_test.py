"""A hub bars a link's login from JetStream, and a front's own users cannot get around a deny by the domain."""

import pytest

import fronts
import leaves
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
