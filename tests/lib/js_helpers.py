"""Short forms of the JetStream requests that many integration tests make."""

from typing import Any

import natsraw

SECOND = 10**9


def stream(client: natsraw.Client, name: str, **config: Any) -> dict[str, Any]:
    """Creates a stream, by default on the subjects `name.>`, and returns its config."""
    return client.api("STREAM.CREATE." + name, {"name": name, "subjects": [name + ".>"], **config})["config"]


def consumer(client: natsraw.Client, stream_name: str, name: str, /, **config: Any) -> dict[str, Any]:
    """Creates or updates a consumer, by default a durable one with explicit acks, and returns its info."""
    config = {"durable_name": name, "ack_policy": "explicit", **config}
    return client.api(f"CONSUMER.CREATE.{stream_name}.{name}", {"stream_name": stream_name, "config": config})


def info(client: natsraw.Client, stream_name: str, name: str) -> dict[str, Any]:
    return client.api(f"CONSUMER.INFO.{stream_name}.{name}")


def state(client: natsraw.Client, name: str) -> dict[str, Any]:
    return client.api("STREAM.INFO." + name)["state"]


def messages(client: natsraw.Client, name: str) -> int:
    return state(client, name)["messages"]


def publish(client: natsraw.Client, subject: str, count: int = 1) -> None:
    for _ in range(count):
        client.js_pub(subject, b"x")


def sequences(delivered: list[natsraw.Msg]) -> list[int]:
    return [natsraw.ack_info(message)["stream_seq"] for message in delivered]
