"""Limits on the messages and bytes that an account or a user publishes in a second."""

import concurrent.futures
import fcntl
import socket
import termios
import time

import pytest

import injection
from js_helpers import SECOND, consumer, info, make, messages, publish, sequences
from servers import eventually, free_port

CONFIG = """jetstream {{ store_dir: STORE }}
accounts {{
  A {{ jetstream: enabled, limits {{ {account} }}
      users: [ {{user: a, password: p, {user}}}, {{user: other, password: p}} ] }}
  B {{ jetstream: enabled, users: [ {{user: b, password: p}} ] }}
}}
"""
BODY = b"x" * 100
COUNT = 300  # At these limits they would take five minutes.


@pytest.mark.parametrize("owner", ["account", "user"])
@pytest.mark.parametrize("limit", ["max_msgs_per_second: 1", "max_bytes_per_second: 100"])
def test_a_limit_slows_all_connections_and_drops_nothing(env, owner, limit):
    none = {"account": "max_payload: -1", "user": "max_msgs_per_second: -1"}
    node = env.server(start=False).configure(CONFIG.format(**{**none, owner: limit})).start()
    senders = [node.login("a") for _ in range(3)]
    for sender in senders:
        for _ in range(COUNT // 3):
            sender.pub("s", BODY)

    def taken():
        return sum(c["in_msgs"] for c in node.json("/connz?auth=1")["connections"] if c["authorized_user"] == "a")

    # Each connection gets its first message in, and then waits for the allowance that they share.
    eventually(lambda: taken() >= 4)
    free = node.login("other" if owner == "user" else "b")
    for _ in range(COUNT):
        free.pub("s", BODY)
    free.flush()
    assert taken() < COUNT
    assert node.metric("nats_gannet_account_rate_pauses_total", account="A") >= 3
    assert [share["account"] for share in node.json("/statusz")["shares"]] == ["A"]
    node.reload(CONFIG.format(**none))
    for sender in senders:
        sender.flush()
    assert taken() == COUNT


def test_a_slowed_client_that_closes_loses_nothing(env):
    config = CONFIG.format(account="max_bytes_per_second: 200000", user="max_msgs_per_second: -1")
    node = env.server(start=False).configure(config).start()
    sender = node.login("a")
    sender.send(b"PUB s 1000\r\n%s\r\n" % (BODY * 10) * COUNT)
    sender.sock.shutdown(socket.SHUT_WR)
    eventually(lambda: node.json("/varz")["in_msgs"] == COUNT, 30)


@pytest.mark.parametrize("reply", [b"", b"unread"], ids=["unread INFO", "PubAcks"])
def test_a_slowed_client_whose_close_resets_the_connection_loses_nothing(env, reply):
    env.only_gannet()
    none = {"account": "max_payload: -1", "user": "max_msgs_per_second: -1"}
    node = env.server(start=False).configure(CONFIG.format(**{**none, "user": "max_msgs_per_second: 10"})).start()
    make(node.login("other"), subjects=["s"])
    sender = node.login("a")
    count = 2000  # More than the server's kernel takes.
    sender.send(b"SUB unread 1\r\nPING\r\n" + b"PUB s %s 1000\r\n%s\r\n" % (reply, BODY * 10) * count)
    eventually(lambda: fcntl.ioctl(sender.sock, termios.TIOCOUTQ, bytes(4)) == bytes(4), what="an empty send queue")
    sender.close()
    assert node.json("/varz")["in_msgs"] < count
    node.reload(CONFIG.format(**none))
    eventually(lambda: messages(node.login("other")) == count, 30)
    eventually(lambda: all(one["authorized_user"] != "a" for one in node.json("/connz?auth=1")["connections"]))


@pytest.mark.parametrize("pushed", [True, False], ids=["push", "pull"])
@pytest.mark.parametrize("size", [1, 3])
def test_jobs_do_not_time_out_while_a_limit_holds_their_acks_up(env, pushed, size):
    env.only_gannet()
    config = CONFIG.format(account="max_payload: -1", user="max_msgs_per_second: 100")
    args = ("-c", env.file("limited.conf", config.replace("jetstream { store_dir: STORE }", "")))
    nodes = [env.server(*args)] if size == 1 else env.cluster(size, *args)
    admin, worker, jobs = nodes[0].login("other"), nodes[-1].login("a"), 200
    eventually(lambda: make(admin), 30)
    publish(admin, "s.job", jobs)
    inbox = worker.sub("work")
    worker.flush()
    consumer(admin, "S", "C", ack_wait=2 * SECOND, **({"deliver_subject": "work"} if pushed else {}))
    if not pushed:
        worker.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", str(2 * jobs), "work")
    dropped, *done = inbox.take(jobs, 30)
    for job in done:  # At this limit they take four seconds.
        worker.pub("result", BODY)
        worker.ack(job)
    again = inbox.next(60)
    assert sequences([again]) == sequences([dropped])
    worker.double_ack(again, 30)
    assert info(admin, "S", "C")["delivered"]["consumer_seq"] == jobs + 1


def test_a_limit_delays_a_redelivery_for_at_most_an_hour(env):
    env.only_gannet()
    config = CONFIG.format(account="max_payload: -1", user="max_bytes_per_second: 1")
    node = env.server(start=False).configure(config + 'ping_interval: "24h"')
    injection.SkippedTime(node)
    admin, worker = node.start().login("other"), node.login("a")
    eventually(lambda: make(admin), 30)
    make(admin, "OTHER", ["other"])
    publish(admin, "s.job")
    inbox = worker.sub("work")
    worker.flush()
    consumer(admin, "S", "C", ack_wait=300 * SECOND, deliver_subject="work")
    inbox.next(10)
    worker.pub("result", BODY * 1000)  # At this limit it takes more than a day.
    eventually(lambda: node.metric("nats_gannet_account_rate_pauses_total", account="A"))

    def deliveries_after(minutes):
        for _ in range(minutes):  # Each step is shorter than ack_wait, so that the node can extend it in time.
            node.faults.skip(60)
            publish(admin, "other")  # The log has then applied the extension too.
        return info(admin, "S", "C")["delivered"]["consumer_seq"]

    assert deliveries_after(58) == 1
    deliveries_after(8)
    assert sequences([inbox.next(10)]) == [1]


@pytest.mark.parametrize("own", ["", "jetstream { store_dir: STORE, domain: edge }"], ids=["front", "leaf"])
def test_a_slowed_link_slows_its_publishers_and_stays_up(env, own):
    env.only_gannet()
    port = free_port()
    config = CONFIG + f"leafnodes {{{{ listen: 127.0.0.1:{port} }}}}"
    none = {"account": "max_payload: -1", "user": "max_msgs_per_second: -1"}
    hub = env.server(name="hub", start=False).configure(config.format(**{**none, "user": "max_bytes_per_second: 2000"}))
    direct = hub.start().login("other")
    eventually(lambda: direct.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"], "max_msgs": 1}))
    remote = f'leafnodes {{ write_deadline: "1s", remotes: [{{ url: "nats://a:p@127.0.0.1:{port}" }}] }}'
    edge = env.server(name="edge", start=False).configure(f"max_pending: 16MB\n{remote}\n{own}").start()
    sender = edge.client()
    eventually(lambda: sender.js_pub("s", BODY))
    # The hub pauses the link for seconds after this message, and says so before it answers.
    before = sender.js_pub("s", BODY * 100)["seq"]

    count = 4000  # More than max_pending, the front's queue and the sockets hold together.
    sender.sock.settimeout(120)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        flood = pool.submit(sender.sock.sendall, b"PUB s 20000\r\n%s\r\n" % (BODY * 200) * count)
        time.sleep(2)  # Longer than the write deadline.
        waited = not flood.done()
        hub.reload(config.format(**none))
    flood.result()
    assert waited
    eventually(lambda: direct.api("STREAM.INFO.S")["state"]["last_seq"] == before + count, 60)
    assert edge.json("/varz")["slow_consumer_stats"]["leafs"] == 0


def test_a_slowed_client_that_has_left_with_many_subscriptions_is_closed_once(env):
    env.only_gannet()
    none = {"account": "max_payload: -1", "user": "max_msgs_per_second: -1"}
    node = env.server(start=False).configure(CONFIG.format(**{**none, "user": "max_msgs_per_second: 1"})).start()
    sender = node.login("a")
    subs = b"".join(b"SUB s.%d %d\r\n" % (number, number) for number in range(50_000))
    sender.send(b"PUB s 0\r\n\r\n" * 30 + subs)
    eventually(lambda: fcntl.ioctl(sender.sock, termios.TIOCOUTQ, bytes(4)) == bytes(4), what="an empty send queue")
    sender.close()
    node.reload(CONFIG.format(**none))

    def closed():
        return [one["cid"] for one in node.json("/connz?state=closed&auth=1")["connections"] if one["in_msgs"] == 30]

    eventually(closed, 30)
    eventually(lambda: node.json("/varz")["subscriptions"] < 1000, 30)
    assert len(closed()) == 1
