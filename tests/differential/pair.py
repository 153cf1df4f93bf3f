"""Sends each request to Gannet and to nats-server, and compares the answers."""

import json
import time
from collections.abc import Callable
from typing import Any

import natsraw

TIMEOUT_S = 30.0
SETTLE_S = 10.0  # nats-server acks for its sources with a heartbeat, once a second

# Members that hold a time, a server's name or a version.
VOLATILE = {"ts", "created", "first_ts", "last_ts", "last_active", "time", "cluster", "active", "metadata", "type"}


class Difference(Exception):
    """The two servers disagree, and no row of the table explains it."""


def stable(value: Any) -> Any:
    """Returns a JSON value without volatile members and without members that are zero or empty."""
    if isinstance(value, list):
        return [stable(item) for item in value]
    if not isinstance(value, dict):
        return value
    if "err_code" in value.get("error", {}):
        return {"error": [value["error"]["code"], value["error"]["err_code"]]}
    members = {key: stable(item) for key, item in value.items() if key not in VOLATILE}
    return {key: item for key, item in members.items() if item}


def differences(ours: Any, theirs: Any, path: str = "") -> list[str]:
    if isinstance(ours, dict) and isinstance(theirs, dict) and "error" not in ours and "error" not in theirs:
        keys = sorted(ours.keys() | theirs.keys())
        return [line for key in keys for line in differences(ours.get(key), theirs.get(key), f"{path}.{key}")]
    return [] if ours == theirs else [f"{path or 'answer'}: Gannet {ours!r}, nats-server {theirs!r}"]


def request(client: natsraw.Client, subject: str, body: Any = None, headers: dict[str, str] | None = None) -> Any:
    data = b"" if body is None else body if isinstance(body, bytes) else json.dumps(body).encode()
    try:
        return client.request(subject, data, TIMEOUT_S, headers).json()
    except natsraw.NoResponders:
        return {"status": 503}


class Pair:
    """One connection to each server, and the log of the steps that a failure report shows."""

    def __init__(self, gannet_port: int, peer_port: int) -> None:
        self.gannet = natsraw.Client(gannet_port, timeout=TIMEOUT_S)
        self.peer = natsraw.Client(peer_port, timeout=TIMEOUT_S)
        self.log: list[str] = []

    def close(self) -> None:
        self.gannet.close()
        self.peer.close()

    def same(self, step: str, action: Callable[[natsraw.Client], Any]) -> Any:
        """Runs an action on both servers and returns the result, which must be the same."""
        ours, theirs = action(self.gannet), action(self.peer)
        self.log.append(f"{step} -> {str(ours)[:160]}")
        if found := differences(ours, theirs):
            raise Difference("; ".join(found))
        return ours

    def settle(self, read: Callable[[natsraw.Client], Any]) -> Any:
        """Waits until both servers show the same state. Copying and some removals happen in the background."""
        deadline = time.monotonic() + SETTLE_S
        pause = 0.002
        while True:
            ours, theirs = read(self.gannet), read(self.peer)
            found = differences(ours, theirs)
            if not found:
                return ours
            if time.monotonic() > deadline:
                raise Difference("; ".join(found))
            time.sleep(pause)
            pause = min(pause * 2, 0.25)
