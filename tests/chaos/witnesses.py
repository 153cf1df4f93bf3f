"""witnesses - workers with a rule of their own (check.py): each judges what it saw, once all is well again."""
import time

import natsraw
from load import REQUEST_S, Worker
from natsraw import ApiError, Timeout

STREAM_NOT_FOUND = 10059


class Watcher(Worker):
    """C10: follows one subject as an ordered consumer does, and after a break goes on behind what it has."""

    def __init__(self, nodes, home, who, seed):
        super().__init__(nodes, home, who, seed)
        self.subject, self.seen, self.sub, self.count = "three.p0", [], None, 0

    def fresh(self):
        self.sub = None

    def step(self):
        if self.sub is None:
            inbox = self.client.new_inbox()
            sub = self.client.sub(inbox)
            self.client.api("CONSUMER.CREATE.THREE", {"stream_name": "THREE", "config": {
                "deliver_subject": inbox, "filter_subject": self.subject, "ack_policy": "none", "num_replicas": 1,
                "mem_storage": True, "idle_heartbeat": int(1e9), "deliver_policy": "by_start_sequence",
                "opt_start_seq": self.seen[-1] + 1 if self.seen else 1}}, REQUEST_S)
            self.sub, self.count = sub, 0
        try:
            msg = self.sub.next(3)
        except Timeout:
            self.leave()
            return
        if msg.status is not None:
            return
        info, self.count = natsraw.ack_info(msg), self.count + 1
        if info["consumer_seq"] == self.count:
            self.seen.append(info["stream_seq"])
        else:
            self.leave()

    def judge(self, dumps, findings):
        if not self.seen:
            findings.add("C10", f"{self.who} saw nothing")
            return
        for _, messages in list(dumps["THREE"].values())[:1]:
            there = sorted(s for s, m in messages.items() if m[0] == self.subject and s <= self.seen[-1])
            if self.seen != there:
                findings.add("C10", f"{self.who} saw {len(self.seen)} of {len(there)}; out of order, or only on one "
                                    f"side: {sorted(set(there) ^ set(self.seen))[:10]}")


class Clerk(Worker):
    """C15: fills a work queue and takes from it; some of it is never acknowledged."""

    def __init__(self, nodes, home, who, seed, pause):
        super().__init__(nodes, home, who, seed)
        self.pause, self.stored, self.acked, self.confirmed = pause, set(), set(), set()
        nodes.ask("STREAM.CREATE.WORK", {"name": "WORK", "subjects": ["work"], "retention": "workqueue",
                                         "num_replicas": min(3, len(nodes))}, timeout=20)
        nodes.ask("CONSUMER.DURABLE.CREATE.WORK.clerk", {"stream_name": "WORK", "config": {
            "durable_name": "clerk", "ack_policy": "explicit", "ack_wait": int(20e9)}}, timeout=20)

    def step(self):
        time.sleep(self.pause)
        self.stored.add(self.client.js_pub("work", "x", REQUEST_S)["seq"])
        for msg in self.client.fetch("WORK", "clerk", 2, 0.2):
            if self.rng.random() < 0.8:
                seq = natsraw.ack_info(msg)["stream_seq"]
                self.acked.add(seq)
                self.client.double_ack(msg, REQUEST_S)
                self.confirmed.add(seq)

    def judge(self, _, findings):
        for node in self.nodes:
            state = self.nodes.eventually(
                lambda n=node: self.nodes.ask("STREAM.INFO.WORK", {"deleted_details": True}, node=n, timeout=20), 30,
                f"the info of WORK through {node.name}")["state"]
            there = set(range(state["first_seq"], state["last_seq"] + 1)) - set(state.get("deleted") or ())
            for seq in self.stored - self.acked - there:
                findings.add("C15", f"{seq} is gone on {node.name}, and nobody has acknowledged it")
            for seq in self.confirmed & there:
                findings.add("C15", f"{seq} is still on {node.name} after a confirmed ack")


class Admin(Worker):
    """C16: creates, changes and deletes streams, and looks at each step through any node. A name whose request had no
    answer is never used again."""

    def __init__(self, nodes, home, who, seed, pause):
        super().__init__(nodes, home, who, seed)
        self.pause, self.number, self.known, self.wrong = pause, 0, {}, []

    def step(self):
        self.number += 1
        name = f"M{self.number}"
        for verb, description in (("CREATE", "new"), ("UPDATE", "changed"), ("DELETE", None)):
            time.sleep(self.pause)
            self.known.pop(name, None)
            self.client.api(f"STREAM.{verb}.{name}", description and {"name": name, "description": description}, REQUEST_S)
            self.known[name] = description
            self.look(self.rng.choice(self.nodes.up() or [self.at]), name)

    def look(self, node, name):
        try:
            found = self.nodes.ask(f"STREAM.INFO.{name}", node=node)["config"]["description"]
        except ApiError as e:
            if e.err_code != STREAM_NOT_FOUND:
                raise
            found = None
        if found != self.known[name]:
            self.wrong.append(f"{name} is {found or 'missing'} on {node.name}, not {self.known[name] or 'deleted'}")

    def judge(self, _, findings):
        for node in self.nodes:
            for name in self.known:
                self.nodes.eventually(lambda n=node, s=name: self.look(n, s) or True, 30, f"{name} through {node.name}")
        for line in self.wrong:
            findings.add("C16", line)


def all_of(nodes, seed, share):
    at = list(nodes) * 3
    return [Watcher(nodes, at[2], "watcher", seed), Clerk(nodes, at[1], "clerk", seed, 0.03 / share),
            Admin(nodes, at[0], "admin", seed, 0.1 / share)]
