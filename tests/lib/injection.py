"""Faults of a node's machine and disk, through libraries that are preloaded from its next start on."""

import mmap
import os
import struct
import subprocess
from pathlib import Path

import servers

LIB = Path(__file__).resolve().parent
CALLS = ("open", "read", "write", "sync", "rename", "lock", "list", "readdir")
ALWAYS = 1 << 30
CONTROL = struct.Struct("<6i")


def preload(node: servers.Node, source: Path, **variables: str) -> None:
    """Compiles the source, once for the nodes of one folder, and sets the variables that it reads."""
    library = Path(node.folder).parent / f"{source.name}.so"
    if not library.exists():
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, "-x", "c", source], check=True)
    sanitizer = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    node.variables |= {"LD_PRELOAD": library, "ASAN_OPTIONS": sanitizer, **variables}


class MachineFaults:
    """The clock, the free space and the syncs of machine_faults.c.in. It becomes `node.faults`."""

    def __init__(self, node: servers.Node) -> None:
        self.folder, node.faults = Path(node.folder), self
        preload(node, LIB / "machine_faults.c.in", MACHINE_FAULTS=node.folder)

    def set(self, name: str, value: int) -> None:
        """Sets a fault; 0 ends it."""
        (self.folder / f"{name}.new").write_text(str(value))
        (self.folder / f"{name}.new").replace(self.folder / name)


class SkippedTime(MachineFaults):
    """Also lets a test skip time, so that long timers expire. The node then reads a file for each clock reading."""

    def __init__(self, node: servers.Node) -> None:
        super().__init__(node)
        self.node, self.skipped_s = node, 0
        node.variables["MACHINE_SKIPS_TIME"] = "1"

    def skip(self, seconds: int, steps: int = 1) -> None:
        """Moves all clocks forward in equal steps. A periodic timer expires only once in a step.

        Requests to the monitoring port wake the event loop after each step.
        """
        assert seconds % steps == 0
        for _ in range(steps):
            self.skipped_s += seconds // steps
            self.set("skipped_s", self.skipped_s)
            for _ in range(2):  # The first answer may precede the timers.
                self.node.get("/varz")


class DiskFaults:
    """The slow and failing calls of tests/chaos/inject.c, on files of the store. It becomes `node.faults`."""

    def __init__(self, node: servers.Node) -> None:
        path, node.faults = os.path.join(node.folder, "faults"), self
        with open(path, "w+b") as f:
            f.truncate(CONTROL.size)
            self.control = mmap.mmap(f.fileno(), CONTROL.size)
        preload(node, LIB.parent / "chaos/inject.c", FAULT_CONTROL=path, FAULT_STORE=node.store)

    def slow_syncs(self, milliseconds: int) -> None:
        self.control[:4] = struct.pack("<i", milliseconds)

    def fail(self, call: str, number: int, count: int = ALWAYS, skip: int = 0) -> None:
        """Lets `skip` calls of a kind pass, then fails `count` of them with the errno `number`."""
        self.heal()
        self.control[8:] = struct.pack("<4i", number, skip, count, 0)
        self.control[4:8] = struct.pack("<i", CALLS.index(call) + 1)

    def heal(self) -> None:
        self.control[4:8] = bytes(4)

    def failed_calls(self) -> int:
        return CONTROL.unpack(self.control)[-1]
