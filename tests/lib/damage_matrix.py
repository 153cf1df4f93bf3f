"""Corrupts each class of file in each way, on one node of a cluster under load, and waits for the repair."""

import time

import runner
from damage import CLASSES, change, check_contents, fill, settle, stop_damaged
from replicated import Publisher, all_current, contents, make
from servers import Node, eventually

HOWS = ("flip", "truncate", "old", "delete", "zero")
HEALED_S = 60.0


class Matrix:
    """Three nodes with a stream that is known and one that grows. One node at a time is damaged."""

    def __init__(self, env: runner.Env) -> None:
        # What lies still is read again soon, so that damage is met while the others have the bytes.
        conf = env.file("scrub.conf", "jetstream { scrub_rate: 200MB }\n")
        self.nodes = env.cluster(3, "-c", conf).wait_jetstream()
        make(self.nodes[0], allow_direct=True)
        make(self.nodes[0], name="T", subjects=["t.>"])
        fill(self.nodes[0])
        self.old = {}
        for node in self.nodes:
            settle(node)
            self.remember(node)
            node.start().wait_jetstream()
        self.publisher = Publisher(self.nodes, "t.p").start()
        self.turn = 0

    def remember(self, node: Node) -> None:
        for kind, (find, _) in CLASSES.items():
            with open(find(node), "rb") as f:
                self.old[node.name, kind] = f.read()

    @staticmethod
    def place(node: Node, kind: str) -> str:
        """A block that was mended is in a table again after the next flush."""
        def found() -> str | None:
            try:
                return CLASSES[kind][0](node)
            except (AssertionError, ValueError):
                return None
        return eventually(found, 30, f"{node.name}'s file of {kind}")

    def damage(self, node: Node, kind: str, how: str) -> None:
        while True:
            try:
                change(self.place(node, kind), how, CLASSES[kind][1], self.old[node.name, kind])
                return
            except FileNotFoundError:  # the store replaced it just then
                continue

    def cell(self, kind: str, how: str, live: bool) -> float:
        """Seconds until all is well again."""
        self.turn += 1
        node, other = self.nodes[self.turn % 3], self.nodes[(self.turn + 1) % 3]
        if not live:
            self.place(node, kind)
            node.stop()
        start = time.monotonic()
        self.damage(node, kind, how)
        if live:
            check_contents(node)  # nothing wrong is served, and the scrub has its time
            stop_damaged(node)  # what is only read at a start is met now
        node.start(wait=False)
        node.wait_jetstream(HEALED_S)
        check_contents(node)
        if kind in ("blocks", "state"):  # or the next cells hit the other copies of what nobody has read yet
            eventually(lambda: contents(node, "T"), HEALED_S, f"the other stream through {node.name}")
        eventually(lambda: all_current(other), HEALED_S, "three that are current")
        return time.monotonic() - start

    def finish(self) -> int:
        acked = self.publisher.finish()
        assert acked
        for node in self.nodes:
            got = eventually(lambda n=node: contents(n, "T"), 30, f"the messages through {node.name}")
            missing = [n for n, seq in acked.items() if got.get(seq) != str(n)]
            assert not missing, (node.name, missing[:10])
            assert len(set(got.values())) == len(got), "a message is stored twice"
        return len(acked)
