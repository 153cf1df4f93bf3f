"""A stream S whose messages can be found in the store's files, and ways to corrupt those files."""

import base64
import glob
import hashlib
import os
from pathlib import Path

from replicated import contents
from servers import Node, eventually

MESSAGES = 2000


def payload(number: int) -> str:
    """Returns a message that does not compress, so that it is stored as it is."""
    noise = hashlib.shake_128(b"%d" % number).digest(360)
    return f"message {number:06d} " + base64.b64encode(noise).decode()


def fill(node: Node, count: int = MESSAGES, subject: str = "s.p") -> None:
    with node.client() as client:
        inbox = client.new_inbox()
        sub = client.sub(inbox + ".*")
        for i in range(1, count + 1):
            client.pub(subject, payload(i), reply=f"{inbox}.{i}")
            if i % 200 == 0:
                sub.take(200, 20)
        sub.take(count % 200, 20)  # A close with unread answers resets the connection, and loses what is unread.


def check_contents(node: Node) -> None:
    got = eventually(lambda: contents(node), 30, f"the messages through {node.name}")
    assert len(got) == MESSAGES
    for seq, data in got.items():
        assert data == payload(seq), (node.name, seq)


def settle(node: Node) -> None:
    """Stops the node with all its data in tables. It stops twice, because the first stop may come during a flush."""
    node.restart().stop()


def stop_damaged(node: Node) -> None:
    """Stops a node with a damaged file. It exits with 75 if it meets the damage while it stops."""
    if node.stop() == 75:
        log = Path(node.log_path).read_bytes()[node.process.log_start :].decode(errors="replace")
        assert "(LOG-CORRUPT)" in log.partition("Initiating Shutdown")[2], log[-2000:]
        node.process.caused_statuses.add(75)


def store_dir(node: Node) -> str:
    return os.path.join(node.store, "jetstream")


def quarantined(node: Node) -> list[str]:
    return glob.glob(os.path.join(store_dir(node), "damaged-*"))


def replaced(node: Node) -> list[str]:
    return glob.glob(os.path.join(store_dir(node), "replaced-*"))


def tables_with(node: Node, text: bytes) -> list[tuple[str, int]]:
    """Returns the path of each table that holds the text, and the text's first offset."""
    paths = sorted(glob.glob(os.path.join(store_dir(node), "data", "*.sst")))
    return [(path, at) for path in paths if (at := Path(path).read_bytes().find(text)) >= 0]


def flip(path: str, at: int) -> None:
    with open(path, "r+b") as f:
        f.seek(at)
        byte = f.read(1)
        f.seek(at)
        f.write(bytes([byte[0] ^ 0x10]))


def damage_block(node: Node, number: int = 700) -> None:
    """Corrupts a message in the tables of a node that was stopped cleanly."""
    places = tables_with(node, payload(number).encode())
    assert places, "no table holds the message"
    for path, at in places:
        flip(path, at + 20)


def data_file(node: Node, pattern: str, inside: bytes | None = None) -> str:
    """Returns the newest file of the pattern that holds these bytes."""
    for path in sorted(glob.glob(os.path.join(store_dir(node), pattern)), key=os.path.getmtime, reverse=True):
        if inside is None or inside in Path(path).read_bytes():
            return path
    raise AssertionError(f"no file {pattern}")


def state_table(node: Node) -> str:
    """Returns the largest table without messages, which holds rows of state."""
    paths = glob.glob(os.path.join(store_dir(node), "data", "*.sst"))
    return max((os.path.getsize(path), path) for path in paths if b"message 0" not in Path(path).read_bytes())[1]


PAYLOAD = payload(700).encode()
# For each class of file: how to find one, and an offset that matters. None is the middle.
CLASSES = {
    "log": (lambda n: data_file(n, "log/*.log"), 3 * 4096 + 100),
    "meta": (lambda n: data_file(n, "log/meta"), 4096 + 200),
    "blocks": (lambda n: data_file(n, "data/*.sst", PAYLOAD), None),
    "state": (state_table, None),
    "manifest": (lambda n: data_file(n, "data/MANIFEST-*"), None),
    "current": (lambda n: data_file(n, "data/CURRENT"), 3),
    "options": (lambda n: data_file(n, "data/OPTIONS-*"), None),
    "identity": (lambda n: data_file(n, "data/IDENTITY"), 3),
    "lock": (lambda n: data_file(n, "data/LOCK"), 0),
    "boots": (lambda n: data_file(n, "boots"), 12),
}


def change(path: str, how: str, at: int | None, old: bytes) -> None:
    """Deletes or truncates the file, gives it its `old` content, or flips a bit or zeroes a page at the offset."""
    size = os.path.getsize(path)
    if at is None:
        at = size // 2
    if how == "delete":
        os.unlink(path)
    elif how == "truncate":
        os.truncate(path, size // 2)
    elif how == "old":
        Path(path).write_bytes(old)
    elif size != 0 and how == "flip":
        flip(path, at)
    elif size != 0:
        with open(path, "r+b") as f:
            f.seek(at // 4096 * 4096)
            f.write(bytes(min(4096, size - at // 4096 * 4096)))
