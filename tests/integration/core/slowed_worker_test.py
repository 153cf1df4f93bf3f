"""A worker's messages do not time out while a rate limit of another server than their consumer's slows it."""

import signal

import pytest

import injection
from js_helpers import SECOND, consumer, info, make, messages, publish, sequences
from servers import WAIT_S, eventually, free_port

ACCOUNTS = """ping_interval: "24h"
lame_duck_grace_period: "100ms"
accounts {{
  A {{ {jetstream}
    users: [{{user: free, password: p}}, {{user: a, password: p, {worker}}}, {{user: link, password: p, {link}}}]
    exports: [{{service: "$JS.ACK.S.>"}}, {{stream: work}}] }}
  B {{ users: [{{user: b, password: p, {worker}}}]
    imports: [{{service: {{account: A, subject: "$JS.ACK.S.>"}}}}, {{stream: {{account: A, subject: work}}}}] }}
}}
"""
LIMIT, NO_LIMIT = "max_msgs_per_second: 100", "max_msgs_per_second: -1"
JOBS = 200  # With a result and an ack for each, they take four seconds at LIMIT.
REPORT = "$JS.ACK.S.C.0.0.0.0.0"


def start(env, place, worker=LIMIT, link=NO_LIMIT, skips_time=False):
    """Returns the server that has the stream S, and the server at the worker's place."""
    env.only_gannet()
    port = free_port()
    listens = f"leafnodes {{ listen: 127.0.0.1:{port} }}"
    dials = f'leafnodes {{ reconnect: "50ms", remotes: [{{url: "nats://link:p@127.0.0.1:{port}", account: A}}] }}'

    def server(name, domain, more):
        config = ACCOUNTS.format(jetstream="jetstream: enabled" * bool(domain), worker=worker, link=link)
        store = f"jetstream {{ store_dir: STORE, domain: {domain} }}\n" * bool(domain)
        return env.server(name=name, start=False).configure(config + store + more)

    if place == "no_jetstream":
        config = env.file("accounts.conf", ACCOUNTS.format(jetstream="jetstream: enabled", worker=worker, link=link))
        home, _, away = env.cluster(3, "-c", config, start=False)
        away.monitored().jetstream = False
    elif place == "hub":
        away, home = server("away", "away", listens), server("home", "home", dials)
    elif place == "other_leaf":
        server("between", "between", listens)
        home, away = server("home", "home", dials.replace("link:p", "free:p")), server("away", "away", dials)
    else:
        home, away = server("home", "home", listens), server("away", "away" * (place == "leaf"), dials)
    injection.MachineFaults(home)
    if skips_time:
        injection.SkippedTime(away)
    env.started.start()
    eventually(lambda: make(home.login("free")), WAIT_S)
    return home, away


def push_jobs(home, jobs=JOBS, **config):
    admin = home.login("free")
    publish(admin, "s.job", jobs)
    consumer(admin, "S", "C", deliver_subject="work", **{"ack_wait": 2 * SECOND} | config)
    return admin


def check_that_only_a_dropped_job_comes_again(admin, worker):
    inbox = worker.sub("work")
    jobs = inbox.take(JOBS, WAIT_S)
    dropped = jobs.pop(JOBS // 2)
    for job in jobs[::2] + jobs[1::2]:
        worker.pub("result")
        worker.ack(job)
    again = inbox.next(60)
    assert sequences([again]) == sequences([dropped])
    worker.ack(again)
    eventually(lambda: info(admin, "S", "C")["num_ack_pending"] == 0, WAIT_S)
    assert info(admin, "S", "C")["delivered"]["consumer_seq"] == JOBS + 1


@pytest.mark.parametrize("user", ["a", "b"], ids=["same account", "import"])
@pytest.mark.parametrize("place", ["front", "leaf", "hub", "no_jetstream"])
def test_only_a_dropped_job_comes_again(env, place, user):
    home, away = start(env, place)
    check_that_only_a_dropped_job_comes_again(push_jobs(home), away.login(user))
    assert away.metric("nats_gannet_account_rate_pauses_total", account=user.upper()) > 0


def test_a_hub_between_two_leaves_slows_the_link_of_the_worker(env):
    home, away = start(env, "other_leaf", worker=NO_LIMIT, link=LIMIT)
    admin = push_jobs(home)
    admin.sub("result")
    admin.flush()
    check_that_only_a_dropped_job_comes_again(admin, away.login("a"))


def stall(worker):
    """Pauses a worker with a limit of one byte a second for more than a day."""
    worker.pub("result", b"x" * 100_000)


def pull_one(worker, api="$JS.API"):
    """Pulls with an empty request, which a limit of bytes does not count. Returns whether a job came."""
    inbox = worker.sub(worker.new_inbox() + ".*")
    worker.pub(f"{api}.CONSUMER.MSG.NEXT.S.C", b"", inbox.subject.replace("*", "1"))
    return inbox.next(WAIT_S).status is None


def test_a_slowed_client_that_may_not_acknowledge_delays_nothing(env):
    home, away = start(env, "front", worker="max_bytes_per_second: 1, permissions { publish: result }")
    onlooker = away.login("a")
    inbox = onlooker.sub("work")
    stall(onlooker)
    push_jobs(home, 1, ack_wait=SECOND)
    assert sequences(inbox.take(2, WAIT_S)) == [1, 1]


@pytest.mark.parametrize("subject", [">", "_INBOX.>"])
def test_a_slowed_onlooker_delays_nothing(env, subject):
    home, away = start(env, "leaf", worker="max_bytes_per_second: 1")
    admin, onlooker = home.login("free"), away.login("a")
    seen = onlooker.sub(subject)
    stall(onlooker)
    eventually(lambda: admin.pub("_INBOX.probe") or not seen.none(), WAIT_S)
    publish(admin, "s.job")
    consumer(admin, "S", "C", ack_wait=SECOND)
    assert sequences(admin.fetch("S", "C", 2, timeout=WAIT_S)) == [1, 1]


def test_a_report_does_not_undo_the_nak_of_another_connection(env):
    home, away = start(env, "front", worker="max_bytes_per_second: 1")
    admin, worker = push_jobs(home, 1), away.login("a")
    inbox = worker.sub("work")
    job = inbox.next(WAIT_S)
    stall(worker)
    home.faults.set("sync_ms", 1000)
    admin.request(job.reply, b"-NAK 2s", WAIT_S)
    home.faults.set("sync_ms", 0)
    assert sequences([inbox.next(WAIT_S)]) == [1]


def test_the_jobs_of_another_worker_time_out(env):
    home, away = start(env, "front", worker="max_bytes_per_second: 1")
    admin, slowed, other = home.login("free"), away.login("a"), away.login("free")
    publish(admin, "s.job", 6)
    consumer(admin, "S", "C", ack_wait=2 * SECOND)
    for worker in [slowed, other] * 3:
        assert pull_one(worker)
    stall(slowed)
    for _ in range(2):
        assert sorted(sequences(admin.fetch("S", "C", 3, timeout=WAIT_S))) == [2, 4, 6]


@pytest.mark.parametrize("place", ["front", "leaf"])
def test_reports_reach_no_subscriber_or_stream_and_use_up_no_limit(env, place):
    home, away = start(env, place, worker="max_bytes_per_second: 1", link="max_msgs_per_second: 1")
    admin, worker = push_jobs(home, 1), away.login("a")
    make(admin, "ACKS", ["$JS.ACK.>"], no_ack=True)
    onlookers = [node.login("free").sub("$JS.ACK.>") for node in (home, away)]
    worker.sub("work").next(WAIT_S)
    stall(worker)
    eventually(lambda: home.json("/leafz")["leafs"][0]["in_msgs"] >= 10, WAIT_S, "ten reports")
    assert not home.metric("nats_gannet_account_rate_pauses_total", account="A")
    assert all(onlooker.none() for onlooker in onlookers)
    assert messages(admin, "ACKS") == 0


@pytest.mark.parametrize("end", ["an hour passes", "the server is killed"])
def test_a_stalled_workers_job_comes_again_in_the_end(env, end):
    home, away = start(env, "leaf", worker="max_bytes_per_second: 1", skips_time=True)
    admin, worker = home.login("free"), away.login("a")
    publish(admin, "s.job")
    consumer(admin, "S", "C", ack_wait=2 * SECOND)
    eventually(lambda: pull_one(worker, "$JS.home.API"), WAIT_S)
    stall(worker)
    assert admin.fetch("S", "C", 1, timeout=3) == []
    if end == "an hour passes":
        away.faults.skip(3601)
    else:
        away.kill()
    assert sequences(admin.fetch("S", "C", 1, timeout=WAIT_S)) == [1]


def test_a_stalled_worker_keeps_all_its_jobs_however_it_has_acknowledged(env):
    home, away = start(env, "leaf", worker="max_bytes_per_second: 1")
    admin, worker, count = home.login("free"), away.login("a"), 2 * 8400
    for _ in range(count):
        admin.pub("s.job")
    eventually(lambda: messages(admin) == count, WAIT_S)
    consumer(admin, "S", "C", deliver_subject="work", ack_wait=15 * SECOND, max_ack_pending=-1)
    inbox = worker.sub("work")
    for job in inbox.take(count, 60)[::2]:
        worker.ack(job, b"")
    stall(worker)
    assert inbox.none(16)


def test_a_client_cannot_pass_the_hubs_limit_with_reports(env):
    home, away = start(env, "front", link="max_bytes_per_second: 1000")
    client = away.login("free")
    client.pub(REPORT, b"+WPI \x01\x01\x00\x01\x00")
    client.pub(REPORT, b"+WPI " + bytes(2000))
    client.flush()
    assert len(client.errors) == 1 and "Permissions Violation" in str(client.errors)
    eventually(lambda: home.metric("nats_gannet_account_rate_pauses_total", account="A"), WAIT_S)


def finish_jobs(node):
    """Acknowledges all jobs, and returns the worker once the server has taken the first ack."""
    worker = node.login("a")
    jobs = worker.sub("work").take(JOBS, WAIT_S)
    worker.send(b"".join(b"PUB %s 4\r\n+ACK\r\n" % job.reply.encode() for job in jobs))
    eventually(lambda: node.json("/connz?user=a")["connections"][0]["in_msgs"])
    return worker


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGUSR2], ids=["stop", "lame duck"])
@pytest.mark.parametrize("place", ["front", "leaf", "no_jetstream", "home"])
def test_a_server_that_stops_takes_the_acks_that_it_has_delayed(env, place, number):
    home, away = start(env, place, worker="max_msgs_per_second: 1")
    push_jobs(home, ack_wait=600 * SECOND).close()
    node = home if place == "home" else away
    with finish_jobs(node):
        node.stop(number)
    assert "FRONT-UNFINISHED" not in node.log()
    if node is home:
        home.start()
    eventually(lambda: info(home.login("free"), "S", "C")["num_ack_pending"] == 0)


@pytest.mark.parametrize("place", ["front", "leaf"])
def test_a_hub_takes_the_delayed_acks_of_a_server_that_stops(env, place):
    home, away = start(env, place, worker=NO_LIMIT, link="max_msgs_per_second: 1")
    push_jobs(home, ack_wait=600 * SECOND).close()
    with finish_jobs(away) as worker:
        worker.flush()
        away.stop()
    assert "FRONT-UNFINISHED" not in away.log()
    eventually(lambda: info(home.login("free"), "S", "C")["num_ack_pending"] == 0)
