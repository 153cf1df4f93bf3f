"""Helpers for tests of backups: servers with accounts, a varied set of streams, and a comparable picture of them."""

import os
import subprocess
from typing import Any

import natsraw
import runner
import servers

ACCOUNTS = """
accounts {
  A { jetstream: enabled, users = [{user: a, password: a}] }
  B { jetstream: enabled, users = [{user: b, password: b}] }
  SYS { users = [{user: sys, password: sys}] }
}
system_account: SYS
"""
HOUR_NS = 3600 * 10**9


def start(env: runner.Env, name: str, size: int = 1, config: str = ACCOUNTS) -> list[servers.Node]:
    """Starts a server or a cluster with those accounts."""
    args = ("-c", env.file(f"{name}.conf", config))
    if size == 1:
        return [env.server(*args, name=name)]
    return env.cluster(size, *args, name=name)


def login(node: servers.Node, user: str = "a", **options: Any) -> natsraw.Client:
    """Connects, and waits until JetStream answers."""
    client = node.login(user, user, **options)
    servers.eventually(lambda: client.api("INFO", timeout=2), 30, "JetStream")
    return client


def restart(node: servers.Node, binary: str | None = None) -> natsraw.Client:
    """Restarts the node, perhaps as another version, and logs in."""
    node.stop()
    node.binary = binary or node.binary
    return login(node.start())


def url(node: servers.Node, user: str = "sys") -> str:
    return f"nats://{user}:{user}@127.0.0.1:{node.port}"


def tool(env: runner.Env, *words: str, status: int = 0) -> str:
    """Runs gannet, checks its exit status and returns its output."""
    done = subprocess.run([env.binary, *words], capture_output=True, text=True, check=False, timeout=900)
    assert done.returncode == status, f"{words}: status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout + done.stderr


def add_consumer(client: natsraw.Client, stream: str, name: str, **config: Any) -> None:
    config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": HOUR_NS, **config}
    client.api(f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})


def add_orders(client: natsraw.Client) -> None:
    """Creates a stream with gaps, whose consumers have pending, redelivered and acknowledged messages."""
    client.api("STREAM.CREATE.ORDERS", {"name": "ORDERS", "subjects": ["orders.*"], "duplicate_window": HOUR_NS})
    for i in range(1, 21):
        client.js_pub(f"orders.{i % 3}", f"order {i} " * (i * i * 20), headers={"Nats-Msg-Id": f"id-{i}"})
    for seq in (1, 12, 20):
        client.api("STREAM.MSG.DELETE.ORDERS", {"seq": seq, "no_erase": True})
    add_consumer(client, "ORDERS", "idle", filter_subject="orders.1")
    add_consumer(client, "ORDERS", "busy")
    got = client.fetch("ORDERS", "busy", 6)
    for message in (got[0], got[2], got[5]):
        client.double_ack(message)
    client.request(got[3].reply, b"-NAK")
    assert natsraw.ack_info(client.fetch("ORDERS", "busy", 1)[0])["delivered"] == 2


def fill(client: natsraw.Client, subject: str, count: int, size: int) -> None:
    """Publishes messages that do not compress."""
    for i in range(1, count + 1):
        if i % 64 == 0 or i == count:
            client.js_pub(subject, os.urandom(size), timeout=60)
        else:
            client.pub(subject, os.urandom(size))


def messages(client: natsraw.Client, stream: str) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = []
    for _ in range(client.api(f"STREAM.INFO.{stream}")["state"]["messages"]):
        request = {"seq": found[-1]["seq"] + 1 if found else 1, "next_by_subj": ">"}
        found.append(client.api(f"STREAM.MSG.GET.{stream}", request)["message"])
    return found


def snapshot(client: natsraw.Client, stream: str, **body: Any) -> tuple[dict[str, Any], list[bytes]]:
    """Returns the answer to a request for a stream's snapshot, and the chunks."""
    sub = client.sub(client.new_inbox())
    answer = client.api(f"STREAM.SNAPSHOT.{stream}", {"deliver_subject": sub.subject, **body})
    chunks = []
    while (message := sub.next(5.0)).status is None and message.data:
        chunks.append(message.data)
        client.pub(message.reply, b"")
    assert message.status in (None, 204), message
    return answer, chunks


def archived_messages(chunks: list[bytes]) -> bytes:
    """Returns the messages in Gannet's snapshot of a stream without consumers. Its start holds the time."""
    framed, plain, at = b"".join(chunks), b"", 0
    while at < len(framed):
        end = at + 4 + int.from_bytes(framed[at + 1 : at + 4], "little")
        plain += framed[at + 8 : end]
        at = end
    return plain.split(b'"consumer_count":0}', 1)[1]


def picture(client: natsraw.Client, with_messages: bool = True) -> dict[str, Any]:
    """Returns what clients can see of an account's streams, without the members that describe servers."""
    streams = {}
    for info in client.api("STREAM.LIST")["streams"]:
        name = info["config"]["name"]
        consumers = {
            one["name"]: {key: value for key, value in one.items() if key not in ("cluster", "ts", "num_waiting")}
            for one in client.api(f"CONSUMER.LIST.{name}")["consumers"]
        }
        info["state"].pop("last_ts")  # It is lost if the last message was deleted.
        streams[name] = {
            "config": info["config"],
            "created": info["created"],
            "state": info["state"],
            "consumers": consumers,
            "messages": messages(client, name) if with_messages else None,
        }
    return streams
