"""A user of a front cannot make the hub publish where the front's own permissions forbid it."""

import contextlib

import pytest

import backups
import fronts
import natsraw
from js_helpers import consumer, consumer_body, fails, make, messages
from servers import WAIT_S, eventually

SECRET = "$KV.b.secret"


def users(permissions):
    rights = f", permissions {{ publish {permissions} }}" if permissions else ""
    return f"authorization {{ users: [{{user: app, password: p{rights}}}, {{user: free, password: p}}] }}"


@pytest.fixture
def start(env):
    """Starts a hub with the stream S and a front. Both have a user `app`, and the front links as the hub's."""
    env.only_gannet()

    def both(at_front, at_hub=""):
        hub = stack.enter_context(contextlib.closing(fronts.Hub(env, 1, users(at_hub))))
        hub.nodes.start()
        front = hub.front(login="app:p@", more=users(at_front))
        fronts.wait_served(front)
        make(hub.nodes[0].login("free"), subjects=["s.>", "$KV.b.>"])
        return hub, front

    with contextlib.ExitStack() as stack:
        yield both


def republish(client, name):
    config = {"name": name, "subjects": [f"{name}.*"], "republish": {"src": f"{name}.*", "dest": "$KV.b.$1"}}
    return client.api(f"STREAM.CREATE.{name}", config, WAIT_S)


def takes_dead_letters(client, name, subject):
    try:
        client.api(f"CONSUMER.CREATE.S.{name}", consumer_body(name, metadata={"gannet.dead_letter": subject}))
    except natsraw.ApiError:
        return False
    return True


def test_the_front_s_deny_covers_what_the_hub_publishes_for_the_user(start):
    hub, front = start(f'{{ deny: "{SECRET}" }}')
    client = front.login("app")
    client.pub("$JS.API.INFO", reply=SECRET)
    fails(10052, republish, client, "R")
    fails(10112, consumer, client, "S", "c", deliver_subject=SECRET)
    assert messages(client) == 0
    assert republish(front.login("free"), "F")
    hub.nodes[0].kill()
    hub.nodes[0].start()
    fails(10052, republish, client, "R")


def test_a_reload_of_the_front_changes_those_rights(start):
    hub, front = start("")
    client = front.login("app")
    assert republish(client, "A")
    addresses = [f"app:p@127.0.0.1:{cable.port}" for cable in hub.cables.values()]
    front.reload(fronts.front_config(addresses, users(f'{{ deny: "{SECRET}" }}')))
    fails(10052, republish, client, "B")
    front.reload(fronts.front_config(addresses, users("")))
    assert republish(client, "B")


def test_dead_letters_need_the_rights_of_both_the_user_and_the_link(start):
    hub, front = start('{ allow: ["$JS.API.>", "d.front.*", "d.*.both"] }', '{ allow: ["$JS.API.>", "d.hub.*"] }')
    make(hub.nodes[0].login("free"), "D", ["d.>"])
    client = front.login("app")
    assert not takes_dead_letters(client, "a", "d.front.x")
    assert not takes_dead_letters(client, "b", "d.hub.x")
    assert takes_dead_letters(client, "c", "d.hub.both")


@pytest.mark.parametrize("fronted", [False, True], ids=["direct", "front"])
def test_a_restore_brings_no_consumer_that_writes_a_denied_key(start, fronted):
    def restore(client):
        request = {"config": described["config"], "state": described["state"]}
        subject = client.api("STREAM.RESTORE.T", request)["deliver_subject"]
        answers = [client.request(subject, chunk).data for chunk in chunks]
        return b"".join(answers) or client.request(subject).data

    denied = f'{{ deny: "{SECRET}" }}'
    hub, front = start(denied) if fronted else start("", denied)
    owner = hub.nodes[0].login("free")
    make(owner, "T", ["t"])
    consumer(owner, "T", "c", deliver_subject=SECRET)
    described, chunks = backups.snapshot(owner, "T")
    owner.api("STREAM.DELETE.T")
    assert b"may not publish" in restore((front if fronted else hub.nodes[0]).login("app"))
    eventually(lambda: owner.api("STREAM.NAMES")["streams"] == ["S"], WAIT_S, "the end of the unfinished stream")


def test_the_front_logs_and_counts_the_requests_that_its_login_is_denied(start):
    _, front = start("", '{ deny: "$JS.API.STREAM.DELETE.*" }')
    client = front.login("app")
    for subject in ["nobody.listens"] + ["$JS.API.STREAM.DELETE.S"] * 5:
        with pytest.raises(natsraw.NoResponders):
            client.request(subject)
    assert messages(client) == 0
    assert front.metric("nats_gannet_leaf_dropped_messages_total") == 5
    eventually(lambda: '"$JS.API.STREAM.DELETE.S" (4 on this leaf link)' in front.log(), WAIT_S, "the log line")
    assert front.log().count("permissions deny this request") == 3 and "(LEAF-DROPPED)" in front.log()
