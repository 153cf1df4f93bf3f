"""One random sequence of API calls, publishes, pulls and acks. A seed decides every step."""

import base64
import collections
import json
import random
from collections.abc import Callable
from typing import Any

import invalid
from pair import TIMEOUT_S, Pair, request, stable

import natsraw

SUBJECTS = ["a.1", "a.2", "b.1", "b.2", "c.1"]
FILTERS = [[], [], ["a.*"], ["b.*"], ["*.1"], ["c.1"], ["a.1", "b.2"], ["a.*", "*.2"]]
HOUR = 3600 * 10**9
STEPS = 40
OVERLAPPING = ["a.*", "*.2"]
STATE_MEMBERS = {"state", "mirror", "sources", "did_create", "delivered", "ack_floor"}
STATE_MEMBERS |= {"num_redelivered", "num_pending", "num_ack_pending"}


class Sequence:
    """Uses one origin stream and up to two streams that copy from it. All names start with the seed."""

    def __init__(self, pair: Pair, seed: int) -> None:
        self.pair = pair
        self.random = random.Random(seed)
        self.prefix = f"s{seed}"
        self.origin = f"S{seed}"
        self.streams: dict[str, dict[str, Any]] = {}
        self.consumers: dict[tuple[str, str], dict[str, Any]] = {}
        self.held: dict[tuple[str, str], dict[int, tuple[int, int]]] = {}  # stream seq -> deliveries, consumer seq
        self.unsure: dict[tuple[str, str], set[str]] = collections.defaultdict(set)  # members that aren't compared
        self.state: dict[str, Any] = {}
        self.explained: collections.Counter[str] = collections.Counter()
        self.serial = 0
        self.became_interest = False

    def explain(self, row: str) -> None:
        """Counts a place where a row of the table of differences limits a step or a comparison."""
        self.explained[row] += 1

    def chance(self, percent: int) -> bool:
        return self.random.randrange(100) < percent

    def api(self, subject: str, body: Any = None) -> Any:
        step = f"{subject} {str(body)[:400]}"
        return self.pair.same(step, lambda client: self.comparable(request(client, "$JS.API." + subject, body)))

    def comparable(self, answer: Any) -> Any:
        """Leaves out the state that an answer shows: `settle` compares that once both servers are idle."""
        return {key: value for key, value in stable(answer).items() if key not in STATE_MEMBERS}

    def filters(self) -> list[str]:
        return [f"{self.prefix}.{one}" for one in self.random.choice(FILTERS)]

    # ---- state ----

    def stream_state(self, client: natsraw.Client, name: str) -> Any:
        info = request(client, "$JS.API.STREAM.INFO." + name, {"subjects_filter": ">", "deleted_details": True})
        state = stable(info["state"])
        self.explain("bytes")
        state.pop("bytes", None)
        if "last_seq" not in state:  # nats-server lists sequence 0 as deleted in a stream that was never used
            state = {"consumer_count": state.get("consumer_count", 0)}
        if client is self.pair.gannet:
            state["lag"] = sum(source["lag"] for source in info.get("sources") or [info.get("mirror", {"lag": 0})])
            state["consumer_count"] = state.get("consumer_count", 0) + self.sourcing_consumers(name)
        elif self.streams[name]["retention"] == "limits":
            state["consumer_count"] = sum(stream == name for stream, _ in self.consumers)
        return stable(state)

    def copies(self) -> list[str]:
        return [name for name, config in self.streams.items() if config.get("mirror") or config.get("sources")]

    def sourcing_consumers(self, name: str) -> int:
        """Returns how many consumers nats-server creates on this stream for its mirrors and sources."""
        if name != self.origin or self.streams[name]["retention"] == "limits" or not self.copies():
            return 0
        self.explain("sourcing-consumers")
        return len(self.copies())

    def consumer_state(self, client: natsraw.Client, key: tuple[str, str]) -> Any:
        info = stable(request(client, f"$JS.API.CONSUMER.INFO.{key[0]}.{key[1]}"))
        state = {name: info.get(name, 0) for name in ("num_ack_pending", "num_pending", "num_redelivered")}
        state["delivered"] = info.get("delivered", {}).get("consumer_seq", 0)
        state["acked"] = info.get("ack_floor", {}).get("consumer_seq", 0)
        return {name: value for name, value in state.items() if name not in self.unsure[key]}

    def stop_comparing(self, key: tuple[str, str], row: str, *members: str) -> None:
        self.explain(row)
        self.unsure[key].update(members)

    def read_state(self, client: natsraw.Client) -> Any:
        state = {name: self.stream_state(client, name) for name in reversed(self.streams)}  # copies first
        return state | {f"{key[0]}/{key[1]}": self.consumer_state(client, key) for key in self.consumers}

    def settle(self) -> None:
        self.state = self.pair.settle(self.read_state)

    def contents(self, client: natsraw.Client, name: str) -> Any:
        if self.streams[name].get("sources"):
            self.explain("source-header")
        found, seq = {}, 1
        while "message" in (answer := request(client, "$JS.API.STREAM.MSG.GET." + name, next_message(seq))):
            message = answer["message"]
            lines = base64.b64decode(message.get("hdrs", "")).decode().split("\r\n")
            found[str(message["seq"])] = [message["subject"], message.get("data"), header_lines(lines[1:])]
            seq = message["seq"] + 1
        return found

    # ---- streams ----

    def consumers_of(self, name: str) -> list[dict[str, Any]]:
        return [config for key, config in self.consumers.items() if key[0] == name]

    def avoids(self, row: str, condition: Any) -> bool:
        """Returns whether the condition holds, in which case a row of the table rules a step out."""
        if condition:
            self.explain(row)
        return bool(condition)

    def may_leave_gaps(self, name: str) -> bool:
        acks_all = any(config.get("ack_policy") == "all" for config in self.consumers_of(name))
        return not self.avoids("removed-pending", acks_all)

    def may_roll_up(self) -> bool:
        full = any(0 < c["max_msgs"] <= self.state[name].get("messages", 0) for name, c in self.streams.items())
        return not self.avoids("removed-pending", self.consumers) and not self.avoids("rollup-at-limit", full)

    def limits(self, name: str = "") -> dict[str, Any]:
        return {
            "max_msgs": self.random.choice([-1, -1, -1, 4, 8]),
            "max_msgs_per_subject": self.random.choice([-1, -1, -1, 1, 3]) if self.may_leave_gaps(name) else -1,
        }

    def put_stream(self, verb: str, config: dict[str, Any]) -> None:
        if "error" not in self.api(f"STREAM.{verb}.{config['name']}", config):
            self.streams[config["name"]] = config

    def create_origin(self) -> None:
        config = {"name": self.origin, "subjects": [self.prefix + ".>"], **self.limits()}
        config["retention"] = self.random.choice(["limits", "interest", "workqueue"])
        config["discard"] = self.random.choice(["old", "old", "new"])
        config["allow_rollup_hdrs"] = self.chance(60)
        if self.chance(15):
            config["first_seq"] = 10
        self.put_stream("CREATE", config)

    def create_copy(self) -> None:
        name = self.origin + self.random.choice("MN")
        if name in self.streams:
            return
        source: dict[str, Any] = {"name": self.origin}
        if self.chance(25):
            source["filter_subject"] = self.prefix + ".a.*"
        elif self.chance(25):
            source["subject_transforms"] = [{"src": self.prefix + ".*.1", "dest": self.prefix + ".{{wildcard(1)}}.2"}]
        config = {"name": name, "retention": "limits", "allow_rollup_hdrs": self.chance(60), **self.limits()}
        config["duplicate_window"] = self.random.choice([0, HOUR])
        config.update({"mirror": source} if self.chance(50) else {"sources": [source]})
        self.put_stream("CREATE", config)

    def delete_copy(self) -> None:
        if self.copies():
            name = self.random.choice(self.copies())
            self.api("STREAM.DELETE." + name)
            del self.streams[name]
            self.consumers = {key: config for key, config in self.consumers.items() if key[0] != name}

    def prepare_interest(self, name: str) -> bool:
        """Returns whether both servers will keep the same messages after a change to interest retention."""
        configs = self.consumers_of(name)
        end = self.state[name].get("last_seq", 0) + 1
        if self.avoids("unneeded", any(c["ack_policy"] == "none" or c.get("opt_start_seq", 0) > end for c in configs)):
            return False
        if self.avoids("unneeded", any(c.get("filter_subjects") or c.get("deliver_policy") != "all" for c in configs)):
            self.api("STREAM.PURGE." + name)
        self.became_interest = True
        return True

    def update_stream(self) -> None:
        name = self.random.choice(list(self.streams))
        config = dict(self.streams[name])
        if name == self.origin and not self.copies() and self.chance(50):
            config["retention"] = self.random.choice(["limits", "interest", "interest", "workqueue"])
            if config["retention"] == "interest" and not self.prepare_interest(name):
                return
        else:
            config.update(self.limits(name))
        self.put_stream("UPDATE", config)

    def some_sequence(self, name: str) -> int:
        state = self.state[name]
        return self.random.randint(max(1, state.get("first_seq", 1) - 1), state.get("last_seq", 0) + 2)

    def reached_sequence(self, name: str) -> int:
        return min(self.some_sequence(name), self.state[name].get("last_seq", 0) + 1)

    def purge(self) -> None:
        name = self.random.choice(list(self.streams))
        body: dict[str, Any] = {}
        if self.chance(50) and self.may_leave_gaps(name):
            body["filter"] = f"{self.prefix}.{self.random.choice(['a.*', 'b.1', '*.2'])}"
        if self.chance(35):
            body["keep"] = self.random.randint(1, 3)
        elif self.chance(50) and "last_seq" in self.state[name]:
            body["seq"] = self.reached_sequence(name)
        readers = [key for key in self.consumers if key[0] == name]
        if self.avoids("partial-purge", body and any(self.held[key] for key in readers)):
            body = {}
        for key in readers if body else []:
            self.stop_comparing(key, "partial-purge", "num_pending")
        self.api("STREAM.PURGE." + name, body)

    def delete_message(self) -> None:
        name = self.random.choice(list(self.streams))
        if self.may_leave_gaps(name):
            self.api("STREAM.MSG.DELETE." + name, {"seq": self.some_sequence(name), "no_erase": True})

    def get_message(self) -> None:
        subject = f"{self.prefix}.{self.random.choice([*SUBJECTS, 'a.*'])}"
        seq = self.some_sequence(self.origin)
        body = self.random.choice([{"seq": seq}, {"last_by_subj": subject}, {"seq": seq, "next_by_subj": subject}])
        self.api("STREAM.MSG.GET." + self.origin, body)

    def publish(self, headers: dict[str, str] | None = None) -> None:
        subject = f"{self.prefix}.{self.random.choice(SUBJECTS)}"
        if headers is None and self.chance(20):
            headers = {"Nats-Msg-Id": f"id{self.random.randrange(6)}"}
        elif headers is None and self.chance(15) and self.may_roll_up():
            headers = {"Nats-Rollup": self.random.choice(["sub", "sub", "all"])}
        elif headers is None and self.chance(10):
            headers = {"Nats-Expected-Last-Sequence": str(self.some_sequence(self.origin))}
        self.serial += 1
        body = str(self.serial).encode()
        self.pair.same(f"publish {subject} {headers}", lambda client: stable(request(client, subject, body, headers)))

    # ---- consumers ----

    def put_consumer(self, key: tuple[str, str], config: dict[str, Any]) -> None:
        body = {"stream_name": key[0], "config": config}
        if "error" not in self.api(f"CONSUMER.CREATE.{key[0]}.{key[1]}", body):
            self.consumers[key] = config
            self.held.setdefault(key, {})
            if config.get("filter_subjects") == [f"{self.prefix}.{one}" for one in OVERLAPPING]:
                self.stop_comparing(key, "overlap-pending", "num_pending")
            if config.get("deliver_policy") == "last_per_subject":
                self.stop_comparing(key, "last-per-subject", "num_pending")

    def create_consumer(self) -> None:
        stream = self.origin if self.chance(80) else self.random.choice(list(self.streams))
        key = (stream, self.random.choice("xyz"))
        if key in self.consumers:
            return
        config: dict[str, Any] = {"durable_name": key[1], "filter_subjects": self.filters(), "ack_wait": HOUR}
        config["ack_policy"] = self.random.choice(["explicit", "explicit", "explicit", "all", "none"])
        gaps = config["ack_policy"] == "all" and self.streams[stream]["max_msgs_per_subject"] > 0
        kept = config["ack_policy"] == "none" and self.became_interest
        if self.avoids("removed-pending", gaps) or self.avoids("unneeded", kept):
            config["ack_policy"] = "explicit"
        config["max_deliver"] = self.random.choice([-1, -1, 1, 2])
        policies = ["last", "new", "by_start_sequence", "last_per_subject"]
        config["deliver_policy"] = self.random.choice(policies) if self.chance(30) else "all"
        if config["deliver_policy"] == "by_start_sequence":
            config["opt_start_seq"] = self.some_sequence(stream) + self.random.randrange(2)
            if self.avoids("unneeded", self.streams[stream]["retention"] == "interest"):
                config["opt_start_seq"] = self.reached_sequence(stream)
        self.held.pop(key, None)
        self.unsure.pop(key, None)
        self.put_consumer(key, config)
        if key in self.consumers and self.avoids("last-per-subject", config["deliver_policy"] == "last_per_subject"):
            self.pull(key, len(SUBJECTS))

    def with_consumer(self, step: Callable[[tuple[str, str]], None]) -> None:
        if self.consumers:
            step(self.random.choice(list(self.consumers)))

    def leaves_copied_jobs(self, key: tuple[str, str]) -> bool:
        return self.avoids("deleted-worker", self.streams[key[0]]["retention"] == "workqueue" and self.copies())

    def change_filters(self, key: tuple[str, str]) -> None:
        if self.leaves_copied_jobs(key):
            return
        if self.avoids("refiltered-pending", self.held[key] or "num_redelivered" in self.unsure[key]):
            return
        if self.avoids("refiltered-last", self.consumers[key]["deliver_policy"].startswith("last")):
            return
        filters = self.filters()
        if self.avoids("filters-removed", not filters):
            filters = [self.prefix + ".>"]
        self.put_consumer(key, {**self.consumers[key], "filter_subjects": filters})

    def delete_consumer(self, key: tuple[str, str]) -> None:
        if self.leaves_copied_jobs(key):
            return
        self.api(f"CONSUMER.DELETE.{key[0]}.{key[1]}")
        del self.consumers[key]

    def reset_consumer(self, key: tuple[str, str]) -> None:
        if self.leaves_copied_jobs(key):
            return
        self.explain("unneeded")  # no reset beyond the end
        if "error" not in self.api(f"CONSUMER.RESET.{key[0]}.{key[1]}", {"seq": self.reached_sequence(key[0])}):
            self.held[key] = {}

    def pull(self, key: tuple[str, str], batch: int = 0) -> None:
        batch = batch or self.random.randint(1, 4)
        got = self.pair.same(f"pull {batch} from {key}", lambda client: fetch(client, key, batch))
        if self.consumers[key]["ack_policy"] != "none":
            self.held[key].update({seq: (deliveries, consumer_seq) for _, seq, consumer_seq, deliveries, _ in got})

    def ack(self, key: tuple[str, str]) -> None:
        if not self.held[key]:
            return
        seq = self.random.choice(sorted(self.held[key]))
        deliveries, consumer_seq = self.held[key].pop(seq)
        kind = self.random.choice([b"+ACK"] * 5 + [b"-NAK"] * 3 + [b"+TERM"])
        removed = seq < self.state[key[0]]["first_seq"] or seq in self.state[key[0]].get("deleted", [])
        if self.avoids("removed-pending", kind == b"-NAK" and removed):
            return
        subject = f"$JS.ACK.{key[0]}.{key[1]}.{deliveries}.{seq}.{consumer_seq}.1.0"
        self.pair.same(f"{kind.decode()} {seq} of {key}", lambda client: client.request(subject, kind, TIMEOUT_S).data)
        if kind == b"-NAK":
            if self.consumers[key]["ack_policy"] == "all":
                self.stop_comparing(key, "ack-all-floor", "acked")
            if deliveries == self.consumers[key]["max_deliver"]:
                self.stop_comparing(key, "given-up", "num_redelivered", "acked")
            self.pull(key)  # nats-server gives a message up only when a pull reaches it

    # ---- invalid requests ----

    def invalid_stream(self, change: dict[str, Any]) -> None:
        name = self.origin + "X"
        subjects = {} if change in invalid.MIRROR else {"subjects": [name + ".x"]}
        if "error" not in self.api("STREAM.CREATE." + name, {"name": name, **subjects, **change}):
            self.api("STREAM.DELETE." + name)

    def invalid_consumer(self, change: dict[str, Any]) -> None:
        config = {"durable_name": "bad", "ack_policy": "explicit", **change}
        self.put_consumer((self.origin, "bad"), config)

    def invalid_call(self, subject: str, body: Any) -> None:
        consumer = next((name for stream, name in self.consumers if stream == self.origin), None)
        if "{C}" in subject and consumer is None:
            return
        if isinstance(body, dict):
            body = json.loads(json.dumps(body).replace("{S}", self.origin))
        self.api(subject.replace("{S}", self.origin).replace("{C}", str(consumer)), body)

    # ---- the whole sequence ----

    def steps(self) -> list[tuple[int, Callable[[], None]]]:
        copying = self.chance(40)
        return [
            (30, self.publish),
            (9, self.create_consumer),
            (16, lambda: self.with_consumer(self.pull)),
            (16, lambda: self.with_consumer(self.ack)),
            (2, lambda: self.with_consumer(self.change_filters)),
            (2, lambda: self.with_consumer(self.delete_consumer)),
            (1, lambda: self.with_consumer(self.reset_consumer)),
            (6 * copying, self.create_copy),
            (1 * copying, self.delete_copy),
            (3, self.update_stream),
            (2, self.purge),
            (2, self.delete_message),
            (2, self.get_message),
            (1, lambda: self.publish(self.random.choice(invalid.HEADERS))),
            (2, lambda: self.invalid_stream(self.random.choice(invalid.STREAM + invalid.MIRROR))),
            (2, lambda: self.invalid_consumer(self.random.choice(invalid.CONSUMER))),
            (2, lambda: self.invalid_call(*self.random.choice(invalid.CALLS))),
        ]

    def run(self) -> None:
        weights, steps = zip(*self.steps(), strict=True)
        try:
            self.create_origin()
            self.settle()
            for _ in range(STEPS):
                logged = len(self.pair.log)
                self.random.choices(steps, weights)[0]()
                if len(self.pair.log) != logged:
                    self.settle()
            for name in self.streams:
                self.pair.same("contents of " + name, lambda client, name=name: self.contents(client, name))
        finally:
            for name in reversed(self.streams):
                for client in (self.pair.gannet, self.pair.peer):
                    request(client, "$JS.API.STREAM.DELETE." + name)


def next_message(seq: int) -> dict[str, Any]:
    return {"seq": seq, "next_by_subj": ">"}


def header_lines(lines: list[str]) -> list[str]:
    """Returns the header lines without the stream identity that nats-server adds (row: source-header)."""
    return [" ".join(line.split(" ")[:6]) for line in lines if line]


def fetch(client: natsraw.Client, key: tuple[str, str], batch: int) -> list[list[Any]]:
    """Pulls without waiting. Returns subject, stream sequence, consumer sequence, deliveries and body of each."""
    inbox = client.sub(client.new_inbox())
    body = json.dumps({"batch": batch, "no_wait": True})
    client.pub(f"$JS.API.CONSUMER.MSG.NEXT.{key[0]}.{key[1]}", body, inbox.subject)
    got: list[list[Any]] = []
    while len(got) < batch and (message := inbox.next(TIMEOUT_S)).status is None:
        info = natsraw.ack_info(message)
        got.append([message.subject, info["stream_seq"], info["consumer_seq"], info["delivered"], message.data])
    client.unsub(inbox)
    return got
