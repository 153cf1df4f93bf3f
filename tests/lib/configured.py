"""Servers that run from a config which a test writes, changes and reloads, and operators for them."""

from __future__ import annotations

import json
import signal
import socket
import ssl
import subprocess
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

import natsraw
import nkeys
import runner
import servers
import wsraw

WAIT_S = 20.0


class Node(servers.Server):
    """A server with a monitoring port. Its config is all that it gets: there are no flags."""

    def __init__(self, env: runner.Env, text: str, name: str = "n1", binary: str | None = None) -> None:
        super().__init__(binary or env.binary, f"{env.folder}/{name}-{len(env.started)}", name)
        env.started.append(self)
        self.monitor = servers.free_port()
        self.config = Path(self.folder, "server.conf")
        self.write(text)

    def command(self) -> list[str]:
        return [self.binary, "-c", str(self.config)]

    def write(self, text: str) -> None:
        """In `text`, STORE stands for the node's store directory."""
        self.text = text
        head = f"server_name: {self.name}\nlisten: 127.0.0.1:{self.port}\nhttp: 127.0.0.1:{self.monitor}\n"
        fresh = self.config.with_suffix(".new")
        fresh.write_text(head + text.replace("STORE", f'"{self.store}"') + "\n")
        fresh.replace(self.config)

    def wait_ready(self, timeout: float = WAIT_S) -> None:
        servers.eventually(lambda: not self.running() or self.listens(), timeout, f"the start of {self.name}")
        assert self.running(), self.log()
        self.get("/varz")  # The server opens all its ports before it answers.

    def listens(self) -> bool:
        for port in self.monitor, self.port:
            with socket.socket() as probe:
                if probe.connect_ex(("127.0.0.1", port)) != 0:
                    return False
        return True

    def reload(self, text: str) -> None:
        done = self.log().count("Reloaded server configuration")
        self.write(text)
        self.send_signal(signal.SIGHUP)
        servers.eventually(lambda: self.log().count("Reloaded server configuration") > done, WAIT_S, "the reload")

    def get(self, path: str) -> Any:
        with urllib.request.urlopen(f"http://127.0.0.1:{self.monitor}{path}", timeout=WAIT_S) as answer:
            return json.load(answer)

    def wait_log(self, text: str) -> None:
        servers.eventually(lambda: text in self.log(), WAIT_S, f"{text!r} in the log of {self.name}")

    def peers(self) -> int:
        return len({route["remote_name"] for route in self.get("/routez")["routes"] or []})

    def wait_peers(self, count: int) -> None:
        servers.eventually(lambda: self.peers() == count, WAIT_S, f"{count} peers of {self.name}")

    def login(self, user: str, password: str = "p", **options: Any) -> natsraw.Client:
        return self.client(user=user, **{"pass": password}, **options)


def start(env: runner.Env, text: str, name: str = "n1") -> Node:
    return Node(env, text, name).start()


def check(env: runner.Env, text: str) -> tuple[int, str]:
    """Runs `-t` on the config. Returns the exit status and the output."""
    path = env.file("check.conf", text + "\n")
    done = subprocess.run([env.binary, "-t", "-c", path], capture_output=True, text=True, timeout=WAIT_S, check=False)
    return done.returncode, done.stdout + done.stderr


def websocket(port: int, tls: ssl.SSLContext | None = None, headers: Any = (), **options: Any) -> natsraw.Client:
    def upgrade(sock: socket.socket) -> wsraw.WebSocket:
        return wsraw.WebSocket(sock, headers=headers)

    return natsraw.Client(port, tls=tls, tls_first=True, wrap=upgrade, **options)


def admitted(connect: Callable[[], natsraw.Client]) -> bool:
    try:
        connect().close()
    except (natsraw.Closed, wsraw.Refused, ssl.SSLError, ConnectionError):
        return False
    return True


def wait_closed(client: natsraw.Client) -> str:
    """Waits until the server closes the connection. Returns its errors."""
    return natsraw.refused(lambda: client.wait(lambda: False, WAIT_S, "end of the connection"))


def delivered(sender: natsraw.Client, sub: natsraw.Sub, *subjects: str) -> list[str]:
    """Publishes to each subject, and returns those that `sub` on the same server receives."""
    sub.client.flush()
    for subject in subjects:
        sender.pub(subject)
    sender.flush()
    sub.client.flush()
    got = [msg.subject for msg in sub.msgs]
    sub.msgs.clear()
    return got


class Operator:
    """An operator with the accounts `a` and `b`, which have no limits until `account` sets some."""

    def __init__(self, **claims: Any) -> None:
        self.key, self.a, self.b = nkeys.Key("O"), nkeys.Key("A"), nkeys.Key("A")
        self.jwt = nkeys.token(self.key, self.key, "operator", claims)
        self.accounts: dict[str, str] = {}
        self.account(self.a)
        self.account(self.b)

    def account(self, key: nkeys.Key, **claims: Any) -> None:
        self.accounts[key.public] = nkeys.account(self.key, key, **claims)

    def preload(self) -> str:
        return "resolver_preload {\n" + "".join(f"{key}: {jwt}\n" for key, jwt in self.accounts.items()) + "}\n"

    def config(self, more: str = "") -> str:
        return f"operator: {self.jwt}\nresolver: MEMORY\n{self.preload()}{more}"


def jwt_login(node: Node, issuer: nkeys.Key, sign: bool = True, **claims: Any) -> natsraw.Client:
    """Connects as a new user with these claims."""
    user = nkeys.Key("U")
    return nkeys.login(node.port, natsraw.Client, user if sign else None, nkeys.user(issuer, user, **claims))


def sign_claims(issuer: nkeys.Key, claims: dict[str, Any], version: int = 2) -> str:
    """Returns a JWT with exactly these claims, and `iss`."""
    header = {"typ": "JWT", "alg": "ed25519-nkey" if version == 2 else "ed25519"}
    head, body = (nkeys.url64(json.dumps(part).encode()) for part in (header, {"iss": issuer.public, **claims}))
    signed = f"{head}.{body}" if version == 2 else body
    return f"{head}.{body}.{nkeys.url64(issuer.sign(signed.encode()))}"
