"""Users who work on files while a test causes faults, and the checks of what OpenCloud has afterwards."""

import collections
import contextlib
import itertools
import random
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

import cloud_user
from deployment import SETTLE_SECONDS, Deployment
from servers import eventually

USERS = 3
FILE_BYTES = (0, 200, 3000, 20_000, 250_000)
# OpenCloud's services acknowledge an event before they work on it, and drop it if one of their own calls fails.
DROPPED_WORK = ("files without an activity", "files that search misses", "events that the history lacks")


class Failure(NamedTuple):
    began: float
    ended: float
    text: str


class Worker:
    """Works in one folder, and remembers what each file must contain."""

    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.random = random.Random(folder)
        self.files: dict[str, bytes] = {}
        self.unknown: set[str] = set()  # The files of failed requests, which may have had an effect.
        self.failures: list[Failure] = []
        self.finished = 0
        cloud_user.make_folder(folder)

    def run(self, stop: threading.Event) -> None:
        for number in itertools.count():
            if stop.is_set():
                return
            name, other = (f"{self.folder}-{number}{suffix}.bin" for suffix in ("", "-b"))
            try:
                self.work_on(number, name, other)
                self.finished += 1
            except cloud_user.Failed:
                self.unknown |= {name, other}
                self.files = {each: content for each, content in self.files.items() if each not in self.unknown}
                stop.wait(0.5)

    def attempt(self, operation: Callable[..., Any], *args: Any) -> Any:
        began = time.monotonic()
        try:
            return operation(*args)
        except cloud_user.Failed as error:
            self.failures.append(Failure(began, time.monotonic(), str(error)))
            raise

    def path(self, name: str) -> str:
        return f"{self.folder}/{name}"

    def write(self, name: str) -> None:
        self.files[name] = name.encode() + self.random.randbytes(self.random.choice(FILE_BYTES))
        self.attempt(cloud_user.upload, self.path(name), self.files[name])
        assert self.attempt(cloud_user.download, self.path(name)) == self.files[name], f"{name} has other content"

    def work_on(self, number: int, name: str, other: str) -> None:
        self.write(name)
        match number % 8:
            case 1:
                self.write(name)
            case 2:
                self.attempt(cloud_user.move, self.path(name), self.path(other))
                self.files[other] = self.files.pop(name)
            case 4:
                self.attempt(cloud_user.copy, self.path(name), self.path(other))
                self.files[other] = self.files[name]
            case 5:
                self.attempt(cloud_user.delete, self.path(name))
                del self.files[name]
            case 7:
                assert self.attempt(cloud_user.listing, self.folder) - self.unknown == set(self.files)

    def check_files(self) -> None:
        assert cloud_user.listing(self.folder) - self.unknown == set(self.files)
        for name, content in self.files.items():
            assert cloud_user.download(self.path(name)) == content, f"{name} has other content"

    def unsearchable(self) -> set[str]:
        with contextlib.suppress(AssertionError):
            eventually(lambda: set(self.files) <= cloud_user.search(f"{self.folder}-*"), 60, every=1)
        return set(self.files) - cloud_user.search(f"{self.folder}-*")


class Load:
    """A context manager: the users work while its block runs. Afterwards `problems` says what went wrong."""

    def __init__(self, cloud: Deployment, name: str = "load") -> None:
        self.cloud = cloud
        self.workers = [Worker(f"{name}{index}") for index in range(USERS)]
        self.consumers_before = cloud.wait_idle()
        self.outages: list[tuple[float, float]] = []
        self.stop = threading.Event()

    def __enter__(self) -> "Load":
        self.threads = ThreadPoolExecutor(USERS)
        self.runs = [self.threads.submit(worker.run, self.stop) for worker in self.workers]
        try:
            self.advance()
        except BaseException:
            self.stop.set()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.stop.set()
        for run in self.runs:
            run.result()
        self.threads.shutdown()

    def advance(self, files: int = 3) -> None:
        """Waits until each user has finished so many more files."""
        goals = [worker.finished + files for worker in self.workers]

        def reached() -> bool:
            for run in self.runs:
                if run.done():
                    run.result()
            assert self.cloud.opencloud.running(), "OpenCloud has exited"
            return all(worker.finished >= goal for worker, goal in zip(self.workers, goals))

        eventually(reached, SETTLE_SECONDS + 10 * files, f"{files} more files of each user", every=0.1)

    @contextlib.contextmanager
    def outage(self) -> Iterator[None]:
        """Allows the requests that overlap with the block to fail."""
        began = time.monotonic()
        yield
        self.outages.append((began, time.monotonic()))

    def failed_requests(self) -> list[str]:
        return [
            failure.text
            for worker in self.workers
            for failure in worker.failures
            if not any(failure.began <= end and begin <= failure.ended for begin, end in self.outages)
        ]

    def problems(self) -> dict[str, Any]:
        """Checks the files, and returns each kind of problem that occurred, with its cases."""
        consumers = self.cloud.wait_idle()
        for worker in self.workers:
            worker.check_files()
        first = max(info["delivered"]["stream_seq"] for info in self.consumers_before.values())
        activities = [each for worker in self.workers for each in cloud_user.activities(worker.folder)]
        files = {name for worker in self.workers for name in worker.files}
        counts = self.cloud.deliveries.counts()
        expected = [
            (name, sequence)
            for name, info in consumers.items()
            if name in self.consumers_before
            for sequence in range(first + 1, info["delivered"]["stream_seq"] + 1)
        ]
        found = {
            "failed requests": self.failed_requests(),
            "deleted consumers": sorted(set(self.consumers_before) - set(consumers)),
            "repeated deliveries": [(*event, counts[event]) for event in expected if counts[event] > 1],
            "missing deliveries": [event for event in expected if counts[event] == 0],
            "repeated activities": repeated([activity["id"] for activity in activities]),
            "files without an activity": sorted(files - set(map(cloud_user.name_in, activities))),
            "files that search misses": sorted(name for worker in self.workers for name in worker.unsearchable()),
            "events that the history lacks": self.cloud.missing_in_history(first),
        }
        try:
            self.cloud.check_live_updates()
        except AssertionError as error:
            found["no live updates"] = str(error)
        return {kind: cases for kind, cases in found.items() if cases}

    def check(self, *allowed: str) -> None:
        """Fails for each kind of problem that is not allowed."""
        problems = self.problems()
        print(f"{sum(worker.finished for worker in self.workers)} files; problems: {problems}")
        lines = [f"{kind}: {cases}" for kind, cases in problems.items() if kind not in allowed]
        assert not lines, "\n".join(lines)


def repeated(values: list[str]) -> list[str]:
    return [value for value, count in collections.Counter(values).items() if count > 1]
