"""What the streams of a random set-up must hold, and the checks of that."""

import base64
import collections
import contextlib
import dataclasses
import json
import os
import threading
from collections.abc import Callable
from typing import Any, NamedTuple

from setup_world import Inapplicable, Violation, World

import natsraw

BATCH = 100
NO_SUCH_MESSAGE = 10037
SECRET = os.urandom(12).hex().encode()  # Each message has it, so that a check can search files for messages.


class Stored(NamedTuple):
    seq: int
    subject: str
    id: int


@dataclasses.dataclass
class Stream:
    """A stream, mirror or source. Messages are known by the number in their body."""

    site: str
    account: str
    config: dict[str, Any]
    origin: "Stream | None" = None
    filter: str | None = None  # The one subject that a copy takes.
    owed: set[int] = dataclasses.field(default_factory=set)  # The messages that it must hold.
    copies: list["Stream"] = dataclasses.field(default_factory=list)
    doubtful: set[str] = dataclasses.field(default_factory=set)  # A bucket's keys with a put that may still arrive.
    comparable: bool = True  # Whether nats-server must end with exactly the same messages.

    @property
    def name(self) -> str:
        return self.config["name"]

    @property
    def is_bucket(self) -> bool:
        return self.name.startswith("KV_")

    @property
    def keeps(self) -> bool:
        """Whether messages stay after they were read."""
        return self.config.get("retention", "limits") == "limits"

    def takes(self, subject: str) -> bool:
        return self.filter in (None, subject)

    def subject(self, key: str) -> str:
        return self.config["subjects"][0].removesuffix(">") + key


def body_of(number: int, size: int) -> bytes:
    return b"%d %s " % (number, SECRET) + os.urandom(size)


def id_of(body: bytes) -> int:
    return int(body.split(b" ", 1)[0])


def read(client: natsraw.Client, name: str, timeout: float) -> list[Stored]:
    """Returns all messages of a stream. A consumer would change a work queue, and a mirror may answer a direct get."""
    state = client.api(f"STREAM.INFO.{name}", timeout=timeout)["state"]
    inbox, found = client.sub(client.new_inbox()), []
    for first in range(state["first_seq"], state["last_seq"] + 1, BATCH) if state["messages"] else ():
        sequences = range(first, min(first + BATCH, state["last_seq"] + 1))
        for seq in sequences:
            client.pub(f"$JS.API.STREAM.MSG.GET.{name}", json.dumps({"seq": seq}), inbox.subject)
        for answer in (inbox.next(timeout).json() for _ in sequences):
            if message := answer.get("message"):
                found.append(Stored(message["seq"], message["subject"], id_of(base64.b64decode(message["data"][:24]))))
            elif answer["error"]["err_code"] != NO_SUCH_MESSAGE:
                raise natsraw.ApiError(answer["error"])
    client.unsub(inbox)
    return sorted(found)


class Ledger:
    def __init__(self, world: World) -> None:
        self.world = world
        self.streams: dict[str, Stream] = {}  # By the name of the step that made them.
        self.subjects: dict[int, str] = {}
        self.refused: set[int] = set()
        self.expiring: set[int] = set()
        self.redriven: collections.Counter[int] = collections.Counter()  # How often each may be stored again.
        self.dead: list[int] = []  # The messages that workers have terminated.
        self.lock = threading.Lock()
        self.loads: list[Callable[[], None]] = []  # Each stops a client that runs in the background.
        self.checks: list[Callable[[], None]] = []  # The next `verify` runs each of them once.

    def __getitem__(self, name: str) -> Stream:
        if name not in self.streams:
            raise Inapplicable
        return self.streams[name]

    def sent(self, stream: Stream, subject: str, expires: bool) -> int:
        """Returns the number of a new message. In a bucket, the message may replace the key's earlier value."""
        with self.lock:
            number = len(self.subjects) + 1
            self.subjects[number] = subject
            self.expiring |= {number} if expires else set()
            for each in (stream, *stream.copies) if stream.is_bucket else ():
                each.owed -= {owed for owed in each.owed if self.subjects[owed] == subject}
                each.comparable = False
            return number

    def acknowledged(self, stream: Stream, number: int, latest: bool) -> None:
        """`latest` is false if the publisher has sent a later message with the same subject."""
        with self.lock:
            replaced = stream.is_bucket and (not latest or self.subjects[number] in stream.doubtful)
            if number not in self.expiring and not replaced:
                for each in [stream] * stream.keeps + stream.copies:
                    each.owed |= {number} if each.takes(self.subjects[number]) else set()

    def in_background(self, connect: Callable[[], natsraw.Client], turn: Callable[[natsraw.Client], Any]) -> None:
        """Repeats a client's work until `stop_loads`, and connects again as a client library does."""
        stop = threading.Event()

        def run() -> None:
            while not stop.wait(0.05):
                with contextlib.suppress(natsraw.NatsError, OSError), connect() as client:
                    while not stop.wait(0.05) and not client.closed:
                        turn(client)

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        self.loads.append(lambda: (stop.set(), thread.join()))

    def stop_loads(self) -> None:
        while self.loads:
            self.loads.pop()()

    def read(self, stream: Stream, client: natsraw.Client | None = None) -> list[Stored]:
        return read(client or self.world.client(stream.site, stream.account), stream.name, self.world.patience)

    def lack(self, stream: Stream) -> str | None:
        """Returns what the stream has yet to store or expire. Raises a Violation for what waiting cannot mend."""
        if stream.origin:  # Spares reading a copy again and again while it catches up.
            info = self.world.api(stream.site, f"STREAM.INFO.{stream.name}", account=stream.account)
            if info["state"]["messages"] < len(stream.owed):
                return f"{stream.name} has {info['state']['messages']} of {len(stream.owed)}"
        counts = collections.Counter(each.id for each in self.read(stream))
        what = "a copy" if stream.origin else "a stream"
        if doubled := [number for number, count in counts.items() if count > 1 + self.redriven[number]]:
            raise Violation(f"{what} has a message twice", f"{stream.name}: {doubled[:10]}")
        if refused := self.refused & counts.keys():
            raise Violation(f"{what} has a message that was refused", f"{stream.name}: {sorted(refused)[:10]}")
        if missing := sorted(stream.owed - counts.keys()):
            detail = f"{stream.name} lacks {len(missing)} of {len(stream.owed)}, such as {missing[:5]}"
            if not stream.origin:
                raise Violation("an acknowledged message is lost", detail)
            return detail
        if late := sorted(self.expiring & counts.keys()):
            return f"{stream.name} keeps {len(late)} beyond their TTL, such as {late[:5]}"
        return None

    def verify(self) -> None:
        """Waits until each stream and each copy holds what it must. Nothing may impair or load the set-up."""
        world = self.world
        for stream in self.streams.values():
            if stream.origin and stream.config.get("discard") == "new":
                stream.config |= {"max_msgs": -1, "discard": "old"}
                world.api(stream.site, f"STREAM.UPDATE.{stream.name}", stream.config, stream.account)
        while self.checks:
            self.checks.pop()()
        for stream in self.streams.values():
            try:
                world.until("a stream is stuck", lambda s=stream: self.lack(s))
            except Violation as error:
                if "beyond their TTL" in str(error):
                    raise Violation("a message outlives its TTL", error) from None
                if error.kind != "a stream is stuck" or not stream.origin:
                    raise
                info = world.api(stream.site, f"STREAM.INFO.{stream.name}", account=stream.account)
                raise Violation("a copy lacks messages", f"{error}; {info.get('mirror') or info['sources']}") from None

    def contents(self) -> dict[str, list[Stored]]:
        """Returns the messages of the streams whose content the script determines."""
        chosen = [each for each in self.streams.values() if each.comparable and (each.origin or each).comparable]
        return {each.name: self.read(each) for each in chosen}
