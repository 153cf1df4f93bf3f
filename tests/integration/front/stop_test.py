"""An orderly stop of a front, a leaf or a hub node loses no answer and no publish."""

import signal
import socket

import pytest

import fronts
from servers import WAIT_S, eventually


def served(front):
    fronts.wait_served(front)
    return front


def refuses(server):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", server.port)) != 0


def stop_with_a_request_in_flight(hub, front, meanwhile=lambda: None):
    client = front.client()
    client.sub("_INBOX.client.*")
    client.api("INFO")
    for cable in hub.cables.values():
        cable.to_front.clear()
    client.pub("s.a", b"x", "_INBOX.client.1")
    client.flush()
    front.send_signal(signal.SIGTERM)
    eventually(lambda: refuses(front), WAIT_S, "the stop")
    meanwhile()
    for cable in hub.cables.values():
        cable.mend()
    front.stop()


def answers_at(server):
    client = server.client()
    answers = client.sub("_INBOX.client.*")
    client.api("INFO", timeout=WAIT_S)
    return client, answers


@pytest.mark.parametrize("other", ["node stops", "node is killed", "node is killed during the stop", "hub restarts"])
def test_an_answer_outlasts_the_restart_of_a_front_and_its_node(make_hub, other):
    hub = make_hub(3)
    front = hub.front()
    node = hub.nodes.named(fronts.wait_served(front))
    eventually(lambda: len(fronts.session_of(front)["links"]) == 3, WAIT_S, "a link to each node")
    if other == "node is killed during the stop":
        if node is hub.nodes.leader():  # An election may take longer than the front waits.
            node.restart()
            node = hub.nodes.named(fronts.wait_served(front))
        stop_with_a_request_in_flight(hub, front, node.kill)
    else:
        stop_with_a_request_in_flight(hub, front)
    if other == "hub restarts":
        hub.nodes.kill()
        hub.nodes.start()
    elif other != "node is killed during the stop":
        node.stop(signal.SIGTERM if other == "node stops" else signal.SIGKILL)
    client, answers = answers_at(front.start())
    assert answers.next(WAIT_S).json() == {"stream": "S", "seq": 1}
    assert client.js_pub("s.a")["seq"] == 2


def test_an_answer_passes_an_onlooker_and_comes_once(make_hub):
    hub = make_hub()
    node, front = hub.nodes[0], served(hub.front())
    onlookers = [node.client(), node.client()]
    for onlooker, subject in zip(onlookers, (">", "_INBOX.>"), strict=True):
        onlooker.sub(subject)
        onlooker.flush()
    stop_with_a_request_in_flight(hub, front)
    client, answers = answers_at(front.start())
    assert answers.next(WAIT_S).json()["seq"] == 1
    node.restart()
    stop_with_a_request_in_flight(hub, served(hub.front("second")))
    client.api("INFO", timeout=WAIT_S)
    assert [answer.json()["seq"] for answer in answers.take(1, WAIT_S)] == [2]


def test_an_answer_outlasts_the_restart_of_a_front_before_the_hub_is_upgraded(make_hub, env):
    hub = make_hub(prepare=lambda node: setattr(node, "binary", env.released("0.4.0")))
    front = served(hub.front())
    stop_with_a_request_in_flight(hub, front)
    assert answers_at(front.start())[1].next(WAIT_S).json()["seq"] == 1
