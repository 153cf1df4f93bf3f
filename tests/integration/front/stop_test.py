"""An orderly stop of a front, a leaf or a hub node loses no answer and no publish."""

import concurrent.futures
import contextlib
import signal
import socket

import pytest

import fronts
import natsraw
from js_helpers import SECOND, consumer, info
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


def test_a_front_that_stops_warns_of_requests_that_the_hub_has_not_completed(make_hub):
    hub = make_hub()
    front = served(hub.front())
    hub.cables["n1"].to_hub.clear()
    with front.client() as client:
        client.pub("s.a")
        client.flush()
        front.stop()
    assert "FRONT-UNFINISHED" in front.log()


# ---- rate limits ----

LIMITED = """accounts {{ A {{ jetstream: enabled,
  users: [ {{ user: link, password: p, {} }}, {{ user: free, password: p }} ] }} }}"""


def limited(make_hub, kind, limit, size=1):
    """Returns a hub with a limit for the link, and a front or a leaf whose publishes reach the stream."""
    hub = make_hub(size, LIMITED.format(limit), "free")
    edge = hub.front(login="link:p@", more="jetstream { store_dir: STORE, domain: edge }" if kind == "leaf" else "")
    with edge.client() as client:
        eventually(lambda: client.js_pub("s.first"), 2 * WAIT_S, "the link")
    return hub, edge


def stored(node):
    with node.login("free") as client:
        return client.api("STREAM.INFO.S")["state"]["messages"] - 1


@pytest.mark.parametrize("stops", ["edge", "edge in lame duck mode", "hub", "both"])
@pytest.mark.parametrize("kind", ["front", "leaf"])
def test_a_stop_loses_no_publish_that_the_hubs_limit_delays(make_hub, kind, stops):
    hub, edge = limited(make_hub, kind, "max_msgs_per_second: 5")
    node, clients = hub.nodes[0], [edge.client() for _ in range(3)]
    for client in clients:
        client.send((b"PUB s.a 100\r\n" + bytes(100) + b"\r\n") * 1000)
        client.flush()
    assert stored(node) < 3000
    if stops != "hub":
        for client in clients if "lame duck" in stops else ():
            client.close()
        edge.stop(signal.SIGUSR2 if "lame duck" in stops else signal.SIGTERM)
    if stops in ("hub", "both"):
        node.stop()
        node.configure(node.config_text.replace("second: 5", "second: -1")).start()
    eventually(lambda: stored(node) == 3000, WAIT_S, "all publishes")


@pytest.mark.parametrize("kind", ["front", "leaf"])
def test_a_stop_during_a_flood_loses_no_flushed_publish(make_hub, kind):
    hub, edge = limited(make_hub, kind, "max_bytes_per_second: 100000")
    clients = [edge.client() for _ in range(20)]
    flushed = [0] * len(clients)

    def flood(number):
        with contextlib.suppress(OSError, natsraw.Closed, natsraw.Timeout):
            while True:
                clients[number].send((b"PUB s.a 10000\r\n" + bytes(10000) + b"\r\n") * 10)
                clients[number].flush(1)  # It times out once the server has paused the client.
                flushed[number] += 10

    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(flood, range(len(clients))))
    assert stored(hub.nodes[0]) < sum(flushed)
    edge.stop()
    eventually(lambda: stored(hub.nodes[0]) >= sum(flushed), WAIT_S, "the flushed publishes")


def test_clients_that_the_hubs_limit_pauses_hold_up_no_other_client(make_hub):
    hub, front = limited(make_hub, "front", "max_msgs_per_second: 100")
    bulks, quiet = [front.client() for _ in range(20)], front.client()
    for bulk in bulks:
        bulk.send((b"PUB s.a 1000\r\n" + bytes(1000) + b"\r\n") * 400)
        bulk.flush()

    def held():
        return hub.nodes[0].json("/leafz")["front_sessions"][0]["held_bytes"]

    eventually(lambda: held() > 4 << 20, WAIT_S, "the requests at the hub")
    for _ in range(3):
        quiet.js_pub("s.b", timeout=WAIT_S)
    assert stored(hub.nodes[0]) < 4000 and held() > 4 << 20


@pytest.mark.parametrize("first", ["front", "node"])
def test_a_front_and_its_node_that_stop_at_once_answer_every_request(make_hub, first):
    hub = make_hub(3, LIMITED.format("max_msgs_per_second: 5"), "free")
    front = hub.front(login="link:p@")
    node = hub.nodes.named(fronts.wait_served(front))
    eventually(lambda: len(fronts.session_of(front)["links"]) == 3, WAIT_S, "a link to each node")
    client = front.client()
    early = client.sub("_INBOX.client.*")
    client.send(b"".join(b"PUB $KV.S.k _INBOX.client.%d 0\r\n\r\n" % n for n in range(500)))
    client.flush()
    for server in (front, node) if first == "front" else (node, front):
        server.send_signal(signal.SIGTERM)
    front.stop()
    node.stop()
    with pytest.raises(natsraw.Closed):
        client.wait(lambda: False, WAIT_S, "the end of the connection")
    late = answers_at(front.start())[1].take(500 - len(early.msgs), WAIT_S)
    assert [answer.json()["seq"] for answer in (*early.msgs, *late)] == list(range(1, 501))


def test_a_stopping_front_delivers_nothing_new_and_reads_until_its_client_closes(make_hub):
    hub = make_hub()
    owner, front = hub.nodes[0].client(), served(hub.front())
    consumer(owner, "S", "c", deliver_subject="work", ack_wait=3600 * SECOND, max_deliver=1)
    worker = front.client()
    jobs = worker.sub("work")
    owner.js_pub("s.a")
    job = jobs.next(WAIT_S)
    front.send_signal(signal.SIGTERM)
    eventually(lambda: refuses(front), WAIT_S, "the stop", every=0.005)
    owner.js_pub("s.a")
    worker.sock.settimeout(WAIT_S)
    last_words = b"".join(iter(lambda: worker.sock.recv(4096), b""))
    worker.sock.sendall(b"PUB %s 0\r\n\r\n" % job.reply.encode())
    front.stop()
    assert b"MSG" not in last_words
    again = owner.sub("work").next(WAIT_S)
    assert natsraw.ack_info(again)["stream_seq"] == 2
    owner.double_ack(again)
    assert info(owner, "S", "c")["num_ack_pending"] == 0
