"""Runs `gannet backup --follow` for a test."""

import datetime
import re
import subprocess
from pathlib import Path

from backups import tool, url
from runner import Env
from servers import Node, eventually


class Follower:
    """Runs the tool on one folder, and restores from it."""

    def __init__(self, env: Env) -> None:
        self.env, self.process, self.key = env, None, ()
        self.folder = Path(env.folder) / "backup"
        self.listed = ""  # The latest listing.
        self.log = Path(env.folder) / "follow.log"

    def __enter__(self) -> "Follower":
        return self

    def __exit__(self, *_: object) -> None:
        if self.process:
            self.process.terminate()
            self.process.wait(30)

    def start(self, nodes: list[Node], *words: str, binary: str | None = None) -> None:
        command = [binary or self.env.binary, "backup", "--follow", "--dir", self.folder, *self.key, *words]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen([*command, "--server", ",".join(map(url, nodes))], stdout=log, stderr=log)

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(30) == 0, self.log.read_text()

    def listing(self) -> str:
        command = [self.env.binary, "backup", "list", "--dir", self.folder, *self.key]
        self.listed = subprocess.run(command, capture_output=True, text=True, check=False).stdout
        return self.listed

    def ready(self) -> None:
        """Waits until later changes can be restored."""
        eventually(lambda: "is complete" in self.log.read_text(), 60, "the first backup")

    def moment(self) -> str:
        """Returns the present time, once the archive has reached it."""
        eventually(lambda: "Any time" in self.listed or "Any time" in self.listing(), 60, "the first backup", every=0.2)
        now = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        eventually(lambda: max(re.findall(r" to (\S+)", self.listing()), default="") > now, 60, every=0.2)
        return now

    def restore(self, node: Node, *words: str, status: int = 0) -> str:
        where = ("--dir", str(self.folder), "--server", url(node), *self.key)
        return tool(self.env, "restore", *where, *words, status=status)

    def operations(self) -> list[tuple[str, str]]:
        """Returns the listed deletes and purges up to now, as pairs of a number and a line."""
        self.moment()
        return [(found[1], found[0]) for found in re.finditer(r"^.*  #(\d+)$", self.listed, re.MULTILINE)]

    def last(self) -> str:
        """Returns the number of the latest delete or purge."""
        return self.operations()[-1][0]
