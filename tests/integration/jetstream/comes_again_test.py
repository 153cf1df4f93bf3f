"""Each row of the manual's table "When a message comes again", on each path.

A test runs four cases side by side: a push group and a pull consumer, each in an account without onlookers and in one
where a client on every server subscribes to `>`. No test asserts a duration."""

import contextlib
import json
import signal
import time

import pytest

import fronts
import natsraw
import paths
from js_helpers import SECOND, consumer, info, make, sequences
from natsraw import ack_info
from servers import WAIT_S, eventually

EXTEND = {"gannet.extend_ack_wait": "true"}
ON_LOSS = {"gannet.redeliver_on_loss": "true"}
ACK_WAIT_S = 2
NEVER = 3600 * SECOND


class Case:
    """One consumer of its own subject, and the worker that has joined it last."""

    def __init__(self, path, kind, watched, label, **config):
        self.path, self.kind, self.name = path, kind, f"{kind}-{label}{'-watched' * watched}"
        self.owner, self.client, self.sub, self.jobs = path.owner(), None, None, []
        if kind == "push":
            config |= {"deliver_subject": f"deliver.{self.name}", "deliver_group": "g"}
        consumer(self.owner, "S", self.name, filter_subject=f"s.{self.name}", **{"ack_wait": NEVER} | config)

    def __repr__(self):
        return self.name

    def info(self):
        return info(self.owner, "S", self.name)

    def has_worker(self):
        """Asks each node, since a follower counts only the pulls of its own clients."""
        for node in self.path.servers.hub:
            with node.login(f"{self.path.account}-owner") as owner:
                state = info(owner, "S", self.name)
            if state.get("push_bound") or state["num_waiting"]:
                return True
        return False

    def join(self, client=None):
        self.client = client or self.path.client()
        if self.kind == "push":
            self.sub = self.client.sub(f"deliver.{self.name}", "g")
        else:
            self.sub = self.client.sub(self.client.new_inbox())
            self.client.pub(f"$JS.API.CONSUMER.MSG.NEXT.S.{self.name}", json.dumps({"batch": 1000}), self.sub.subject)
        self.client.flush()

    def publish(self, count):
        for _ in range(count - 1):
            self.owner.pub(f"s.{self.name}")
        self.owner.js_pub(f"s.{self.name}")

    def deliveries(self):
        return self.info()["delivered"]["consumer_seq"]

    def finish(self, jobs):
        for job in jobs:
            self.client.ack(job)

    def wait_done(self):
        eventually(lambda: self.info()["num_ack_pending"] == 0, 3 * WAIT_S, f"the acks of {self}")


@pytest.fixture
def cases_of():
    """Returns a function that makes the four cases for each config, which it takes by name."""
    made = []

    def cases(servers, login="", **configs):
        servers.env.only_gannet()
        accounts = [paths.Path(servers), paths.Path(servers)]
        made.extend(accounts)
        servers.together = accounts
        for path in accounts:
            make(path.configure(login=login).owner())
        watched = accounts[1]
        onlookers = [watched.client(), *(node.login(f"{watched.account}-owner") for node in servers.hub)]
        watched.clients += onlookers
        for onlooker in onlookers:
            onlooker.sub(">")
            onlooker.sub(">", "audit")
            onlooker.flush()
        return [
            Case(path, kind, path is watched, label, **config)
            for label, config in configs.items()
            for path in accounts
            for kind in ("push", "pull")
        ]

    yield cases
    for path in made:
        path.servers.together = []
        with contextlib.suppress(OSError, natsraw.NatsError):
            path.close()


def hand_out(cases, count):
    for case in cases:
        case.join()
    for case in cases:
        case.publish(count)
    for case in cases:
        case.jobs = case.sub.take(count, WAIT_S)


def test_a_worker_closes_its_connection(path, cases_of):
    cases = cases_of(path.servers, setting={"metadata": ON_LOSS}, plain={})
    for case in cases:
        auditor = case.path.client()
        auditor.sub(f"deliver.{case.name}", "audit")
        auditor.flush()
    hand_out(cases, 3)
    for case in cases:
        case.finish([case.jobs[1]] * 2)
        case.client.double_ack(case.jobs[1])
        case.client.close()
    for case in cases:
        eventually(lambda case=case: not case.has_worker(), WAIT_S, f"the end of the worker of {case}")
        case.join()
    at_once = [case for case in cases if "setting" in case.name and not path.differs("worker-behind-server")]
    for case in at_once:
        again = case.sub.take(2, WAIT_S)
        assert sequences(again) == sequences(case.jobs[::2]), case
        assert [ack_info(job)["delivered"] for job in again] == [2, 2], case
    assert cases[-1].sub.none(0.3)
    assert [case.deliveries() for case in cases] == [5 if case in at_once else 3 for case in cases]


def test_a_worker_leaves_before_its_message_is_sent(path, cases_of):
    cases = cases_of(path.servers, once={"max_deliver": 1})
    for case in cases:
        case.join()
        eventually(case.has_worker, WAIT_S, f"the worker of {case}")
        case.client.close()
    for case in cases:
        eventually(lambda case=case: not case.has_worker(), WAIT_S, f"the end of the worker of {case}")
        case.publish(1)
        case.join()
        assert ack_info(case.sub.next(WAIT_S))["delivered"] == 1, case


def test_one_message_is_slow_and_then_the_worker_hangs(path, cases_of):
    cases = cases_of(path.servers, extend={"metadata": EXTEND, "ack_wait": ACK_WAIT_S * SECOND})
    hand_out(cases, 30)
    for case in cases:
        case.finish(case.jobs[:5])
    for case in cases:
        assert sequences([case.sub.next(WAIT_S)]) == sequences([case.jobs[5]]), case
    for case in cases:
        case.finish(case.jobs[5:20])
    for case in cases:
        again, unfinished = set(), set(sequences(case.jobs[20:]))
        while again < unfinished:
            again |= set(sequences([case.sub.next(WAIT_S)]))
        assert again == unfinished, case


def work_slowly(cases, jobs_of):
    """Acknowledges a job of each case in each eighth of the ack wait."""
    for jobs in zip(*map(jobs_of, cases), strict=True):
        time.sleep(ACK_WAIT_S / 8)
        for case, job in zip(cases, jobs, strict=True):
            case.finish([job])
    for case in cases:
        case.wait_done()


def test_a_worker_fetches_ahead_and_acknowledges_its_last_message_first(path, cases_of):
    cases = cases_of(path.servers, extend={"metadata": EXTEND, "ack_wait": ACK_WAIT_S * SECOND})
    hand_out([case for case in cases if case.kind == "push"], 21)
    for case in (case for case in cases if case.kind == "pull"):
        case.client = case.path.client()
        case.publish(21)
        for batch in range(3):
            sub = case.client.sub(f"_INBOX.{case.name}{batch}")
            case.client.pub(f"$JS.API.CONSUMER.MSG.NEXT.S.{case.name}", json.dumps({"batch": 7}), sub.subject)
            case.jobs += sub.take(7, WAIT_S)
    for case in cases:
        case.finish(case.jobs[20:])
    work_slowly(cases, lambda case: case.jobs[:20])
    assert [case.deliveries() for case in cases] == [21] * len(cases)


def test_a_rate_limit_delays_the_acks(path, cases_of):
    count = 60  # The two workers of an account need one and a half ack waits.
    cases = cases_of(path.servers, "max_msgs_per_second: 40", plain={"ack_wait": ACK_WAIT_S * SECOND})
    hand_out(cases, count)
    for case in cases:
        case.finish(case.jobs)
    for case in cases:
        case.wait_done()
    assert [case.deliveries() for case in cases] == [count] * len(cases)


def own_servers(env, kind):
    env.only_gannet()
    return paths.Servers(env, kind)


@pytest.mark.parametrize("kind", paths.ALL)
def test_the_server_of_a_worker_stops_or_is_killed(env, kind, cases_of):
    cases = cases_of(own_servers(env, kind), once={"metadata": ON_LOSS | EXTEND, "max_deliver": 1})
    entry = cases[0].path.entry
    for case in cases:
        case.path.entry = entry
    for rounds, number in enumerate((signal.SIGTERM, signal.SIGKILL), 1):
        hand_out(cases, 5)
        entry.stop(number)
        entry.start()
        time.sleep(1.5)  # A hub judges a closed link after a second.
        for case in cases:
            case.owner, case.client = case.path.owner(), case.path.client()
            eventually(lambda case=case: case.client.api("INFO", timeout=1), 3 * WAIT_S, "JetStream")
            assert case.info()["num_ack_pending"] == 5, case
            case.finish(case.jobs)
            case.wait_done()
            assert case.deliveries() == 5 * rounds, case


@pytest.mark.parametrize("kind", paths.ALL)
def test_the_server_of_a_worker_falls_silent(env, kind, cases_of):
    servers = own_servers(env, kind)
    cases = cases_of(servers, setting={"metadata": ON_LOSS}, plain={})
    entry = cases[0].path.entry
    for case in cases:
        case.path.entry = entry
    at_once = [case for case in cases if "setting" in case.name and kind == paths.FRONT]
    if kind == paths.FRONT:
        other = env.server(name="other", start=False).configure(entry.config_text).start()
        for front in (entry, other):
            eventually(lambda front=front: front.json("/leafz")["leafnodes"] == 6, WAIT_S, "all links")
    hand_out(cases, 2)
    entry.send_signal(signal.SIGSTOP)
    for case in at_once:
        case.join(case.path.owner())
    for case in at_once:
        assert sequences(case.sub.take(2, WAIT_S)) == sequences(case.jobs), case
    time.sleep(0.3 if at_once else 2.5)  # A hub judges a silence after two seconds.
    entry.send_signal(signal.SIGCONT)
    for case in cases:
        case.owner = eventually(case.path.owner, WAIT_S)
        assert eventually(case.deliveries, WAIT_S) == (4 if case in at_once else 2), case


def test_a_delivery_is_lost_on_the_way_to_a_front(env):
    env.only_gannet()
    with contextlib.closing(fronts.Hub(env, 1)) as hub:
        owner = hub.nodes.start().wait_jetstream()[0].client()
        make(owner)
        front = hub.front()
        fronts.wait_served(front)
        path = type("Path", (), {"owner": lambda: owner, "client": front.client})
        cases = [Case(path, kind, True, "once", max_deliver=1) for kind in ("push", "pull")]
        onlookers = [server.client().sub(">") for server in (front, hub.nodes[0])]
        hand_out(cases, 1)
        hub.cables["n1"].to_front.clear()
        for case in cases:
            case.publish(1)
            eventually(lambda case=case: case.deliveries() == 2, WAIT_S)
        hub.cables["n1"].cut()
        for case in cases:
            again = ack_info(case.sub.next(WAIT_S))
            assert (again["delivered"], again["stream_seq"] in sequences(case.jobs)) == (1, False), case
        assert onlookers


@contextlib.contextmanager
def behind_a_front(env, nodes, **config):
    """Yields a hub, its front, and a push group whose workers use the front."""
    env.only_gannet()
    with contextlib.closing(fronts.Hub(env, nodes)) as hub:
        hub.nodes.start().wait_jetstream()
        front = hub.front()
        fronts.wait_served(front)
        path = type("Path", (), {"owner": front.client, "client": front.client})
        make(path.owner())
        yield hub, front, Case(path, "push", False, "front", **config)


def test_a_queue_outlives_two_restarts_of_its_front(env):
    with behind_a_front(env, 1, metadata=EXTEND, ack_wait=2 * ACK_WAIT_S * SECOND) as (_, front, case):
        queue = []
        for count in (40, 5):
            hand_out([case], count)
            queue += case.jobs
            case.client.double_ack(queue.pop(0))
            front.stop()
            fronts.wait_served(front.start())
            case.owner = front.client()
        case.join()
        work_slowly([case], lambda _: queue)
        assert case.deliveries() == 45


def test_a_front_changes_nodes_while_one_message_is_slow(env):
    with behind_a_front(env, 3, metadata=EXTEND, ack_wait=3 * ACK_WAIT_S * SECOND) as (hub, front, case):
        hand_out([case], 20)
        case.client.double_ack(case.jobs[0])
        next(node for node in hub.nodes if node.name == fronts.wait_served(front)).stop()
        assert sequences([case.sub.next(3 * WAIT_S)]) == sequences(case.jobs[1:2])
        assert case.sub.none(ACK_WAIT_S)
        case.finish(case.jobs)
        case.wait_done()
        assert case.deliveries() == 21


def test_the_hub_stalls_for_longer_than_the_ack_wait(env):
    with behind_a_front(env, 1, metadata=EXTEND, ack_wait=ACK_WAIT_S * SECOND) as (hub, _, case):
        hand_out([case], 10)
        hub.nodes[0].send_signal(signal.SIGSTOP)
        case.finish(case.jobs[:5])
        time.sleep(2 * ACK_WAIT_S)
        hub.nodes[0].send_signal(signal.SIGCONT)
        work_slowly([case], lambda case: case.jobs[5:])
        assert case.deliveries() == 10


def test_watchers_do_not_push_a_worker_out_of_a_fronts_list(env):
    with behind_a_front(env, 1, metadata=ON_LOSS) as (_, _, case):
        hand_out([case], 1)
        watcher = case.path.client()
        sub = watcher.sub("watch")
        config = {"deliver_subject": "watch", "ack_policy": "none", "mem_storage": True, "num_replicas": 1}
        for number in range(8200):  # A front lists 8,192 consumers of an account.
            watcher.pub(f"$JS.API.CONSUMER.CREATE.S.w{number}", json.dumps({"stream_name": "S", "config": config}), "r")
            if number % 100 == 99:
                sub.take(100, WAIT_S)
                for done in range(number - 99, number + 1):
                    watcher.pub(f"$JS.API.CONSUMER.DELETE.S.w{done}", "", "r")
        case.client.close()
        case.join()
        assert sequences([case.sub.next(WAIT_S)]) == sequences(case.jobs)
