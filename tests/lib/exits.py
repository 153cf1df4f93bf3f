"""Notices the exits of servers that a test did not expect. tests/conftest.py fails the test for each of them.

A test expects an exit if it has sent a signal that ends a server, or if it waits for the process.
"""

import re
import signal
import subprocess
from pathlib import Path

ENDING_SIGNALS = {signal.SIGINT, signal.SIGTERM, signal.SIGKILL, signal.SIGQUIT, signal.SIGUSR2}
SANITIZER_REPORT = re.compile(r"(ERROR|WARNING): \w+Sanitizer|: runtime error: ")
EXCERPT_BYTES = 3000
_watched: list["Process"] = []


class Process(subprocess.Popen):
    """A server process that appends its output to a log."""

    def __init__(self, name: str, command: list[str], environment: dict[str, str], log_path: str) -> None:
        self.name, self.log_path = name, Path(log_path)
        self.awaited = False
        self.caused_statuses: set[int] = set()
        with open(log_path, "ab") as log:
            self.log_start = log.tell()
            super().__init__(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment)
        _watched.append(self)

    def send_signal(self, sig: int) -> None:
        if sig in ENDING_SIGNALS and self.poll() is None:
            self.caused_statuses |= {0, -sig}
        super().send_signal(sig)

    def wait(self, timeout: float | None = None) -> int:
        """Waits for an exit whose status the test judges itself."""
        status = self.reap(timeout)
        self.awaited = True
        return status

    def reap(self, timeout: float | None = None) -> int:
        """Waits for the exit without declaring it expected."""
        return super().wait(timeout)

    def complaint(self) -> str | None:
        """Returns what is wrong with the exit of this process, with the last lines of its log."""
        log = self.log_path.read_bytes()[self.log_start :].decode(errors="replace") if self.log_path.exists() else ""
        if report := SANITIZER_REPORT.search(log):
            return f"a sanitizer reported a fault in {self.name}:\n{log[report.start() :][:EXCERPT_BYTES]}"
        if self.returncode in self.caused_statuses or (self.awaited and self.returncode >= 0):
            return None
        return f"{self.name} exited unexpectedly with status {self.returncode}:\n{log[-EXCERPT_BYTES:]}"


def unexpected() -> list[str]:
    """Returns a text for each unexpected exit since the last call."""
    exited = [process for process in _watched if process.poll() is not None]
    for process in exited:
        _watched.remove(process)
    return [text for process in exited if (text := process.complaint())]
