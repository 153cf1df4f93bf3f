"""The server-sent events with which OpenCloud updates a browser."""

import contextlib
import http.client
import socket
import threading

from cloud_user import LOGIN
from opencloud_process import HOST, PORT

PATH = "/ocs/v2.php/apps/notifications/api/v1/notifications/sse"


class LiveUpdates:
    """Keeps one connection open, and collects the kind and the data of each update."""

    def __init__(self) -> None:
        self.received: list[tuple[str, str]] = []
        connection = http.client.HTTPConnection(HOST, PORT)
        connection.request("GET", PATH, headers=LOGIN | {"Accept": "text/event-stream"})
        self.socket = connection.sock
        self.reader = threading.Thread(target=self.read, args=(connection,), daemon=True)
        self.reader.start()

    def read(self, connection: http.client.HTTPConnection) -> None:
        fields: dict[str, str] = {}
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
            for line in connection.getresponse():
                name, _, value = line.decode().strip().partition(":")
                fields[name] = value.strip()
                if not line.strip() and "event" in fields:
                    self.received.append((fields.pop("event"), fields.pop("data", "")))

    def about(self, item: str) -> list[str]:
        """Returns the kinds of the updates for the file with this id."""
        return [kind for kind, data in self.received if item in data]

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)
        self.reader.join()
