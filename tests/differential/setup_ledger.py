"""What the streams of a random set-up must hold, and the checks of that."""

import collections
import dataclasses
import json
import os
import threading
from collections.abc import Callable
from typing import Any, NamedTuple

from setup_world import Inapplicable, Violation, World

import natsraw

BATCH = 500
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


def id_of(message: natsraw.Msg) -> int:
    return int(message.data.split(b" ", 1)[0])


def read(client: natsraw.Client, name: str, timeout: float) -> list[Stored]:
    """Returns all messages of a stream, without a consumer."""
    found: list[Stored] = []
    while True:
        inbox, before = client.sub(client.new_inbox()), len(found)
        request = {"seq": found[-1].seq + 1 if found else 1, "next_by_subj": ">", "batch": BATCH}
        client.pub(f"$JS.API.DIRECT.GET.{name}", json.dumps(request), inbox.subject)
        while (message := inbox.next(timeout)).status is None:
            subject, seq = message.headers["Nats-Subject"][-1], message.headers["Nats-Sequence"][-1]
            found.append(Stored(int(seq), subject, id_of(message)))
        client.unsub(inbox)
        if message.status not in (204, 404):
            raise natsraw.NatsError(f"{name}: {message}")
        if len(found) == before or message.header("Nats-Num-Pending") == "0":
            return found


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
        self.loads: list[Callable[[], None]] = []  # Each stops a publisher that runs in the background.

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

    def stop_loads(self) -> None:
        while self.loads:
            self.loads.pop()()

    def read(self, stream: Stream, client: natsraw.Client | None = None) -> list[Stored]:
        return read(client or self.world.client(stream.site, stream.account), stream.name, self.world.patience)

    def lack(self, stream: Stream) -> str | None:
        """Returns what the stream has yet to store or expire. Raises a Violation for what waiting cannot mend."""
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
