"""A user of OpenCloud: WebDAV, search and activities over HTTP."""

import base64
import http.client
import json
import time
from typing import Any, NamedTuple
from urllib.parse import quote, unquote
from xml.etree import ElementTree

from opencloud_process import HOST, PASSWORD, PORT, URL, USER

LOGIN = {"Authorization": "Basic " + base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()}
FILES = f"/remote.php/dav/files/{USER}"
NAMESPACES = 'xmlns:d="DAV:" xmlns:oc="http://owncloud.org/ns"'
NO_ANSWER = 0
BUSY = (423, 425, 429)  # OpenCloud is still processing the file.
REQUEST_SECONDS_MAX = 60
BUSY_SECONDS_MAX = 120


class Failed(OSError):
    """A request got no answer, or an unexpected status. `servers.eventually` takes this for "not yet"."""


class Answer(NamedTuple):
    status: int
    body: bytes


def request(method: str, path: str, body: bytes | None = None, headers: dict[str, str] | None = None) -> Answer:
    """Sends one request through a new connection."""
    connection = http.client.HTTPConnection(HOST, PORT, timeout=REQUEST_SECONDS_MAX)
    try:
        connection.request(method, quote(path, safe="/?=:$!"), body, LOGIN | (headers or {}))
        answer = connection.getresponse()
        return Answer(answer.status, answer.read())
    except (OSError, http.client.HTTPException) as error:
        return Answer(NO_ANSWER, repr(error).encode())
    finally:
        connection.close()


def expect(statuses: tuple[int, ...], method: str, path: str, body: bytes | None = None, **headers: str) -> bytes:
    """Returns the body of the answer. Repeats the request only while OpenCloud says that the file is busy."""
    end = time.monotonic() + BUSY_SECONDS_MAX
    while (answer := request(method, path, body, headers)).status in BUSY and time.monotonic() < end:
        time.sleep(0.2)
    if answer.status not in statuses:
        raise Failed(f"{method} {path}: {answer.status or 'no answer'} {answer.body[:200]!r}")
    return answer.body


def names_in(multistatus: bytes) -> list[str]:
    links = (response.findtext("{DAV:}href") for response in ElementTree.fromstring(multistatus))
    return [unquote(link).rstrip("/").rsplit("/", 1)[-1] for link in links if link]


def make_folder(path: str) -> None:
    expect((201,), "MKCOL", f"{FILES}/{path}")


def upload(path: str, content: bytes) -> None:
    expect((201, 204), "PUT", f"{FILES}/{path}", content)


def download(path: str) -> bytes:
    """Waits until OpenCloud has processed the file's upload, which takes several events."""
    return expect((200,), "GET", f"{FILES}/{path}")


def move(path: str, target: str) -> None:
    expect((201,), "MOVE", f"{FILES}/{path}", Destination=f"{URL}{FILES}/{target}")


def copy(path: str, target: str) -> None:
    expect((201,), "COPY", f"{FILES}/{path}", Destination=f"{URL}{FILES}/{target}")


def delete(path: str) -> None:
    expect((204,), "DELETE", f"{FILES}/{path}")


def listing(folder: str) -> set[str]:
    return set(names_in(expect((207,), "PROPFIND", f"{FILES}/{folder}", Depth="1"))) - {folder.rsplit("/", 1)[-1]}


def search(pattern: str) -> set[str]:
    """Returns the names that the search service finds for a pattern such as `report-*`."""
    query = (
        f"<oc:search-files {NAMESPACES}><d:prop><oc:name/></d:prop><oc:search><oc:pattern>name:{pattern}</oc:pattern>"
        "<oc:limit>100000</oc:limit></oc:search></oc:search-files>"
    )
    return set(names_in(expect((207,), "REPORT", FILES, query.encode())))


def id_of(path: str) -> str:
    query = f"<d:propfind {NAMESPACES}><d:prop><oc:id/></d:prop></d:propfind>"
    found = ElementTree.fromstring(expect((207,), "PROPFIND", f"{FILES}/{path}", query.encode(), Depth="0"))
    return found.findtext(".//{http://owncloud.org/ns}id")


def activities(path: str) -> list[dict[str, Any]]:
    """Returns the activities of a file, or of a folder below the root and its content. `id` is that of the event.

    OpenCloud deletes an activity when this request does not find its event in the event history. So first wait until
    the consumers are idle.
    """
    answer = expect((200,), "GET", f"/graph/v1beta1/extensions/org.libregraph/activities?kql=itemid:{id_of(path)}")
    return json.loads(answer)["value"] or []


def name_in(activity: dict[str, Any]) -> str | None:
    return (activity["template"]["variables"].get("resource") or {}).get("name")
