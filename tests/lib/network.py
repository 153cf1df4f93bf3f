"""Gives a test a network namespace of its own, so that it can use fixed ports while other tests run."""

import contextlib
import ctypes
import fcntl
import socket
import struct
from collections.abc import Iterator

CLONE_NEWNET = 0x40000000
SIOCSIFFLAGS = 0x8914
IFF_UP = 0x1


@contextlib.contextmanager
def private_namespace() -> Iterator[None]:
    """Moves this thread, and all that it starts, into a new namespace with only a loopback interface.

    Does nothing without the privilege for that. servers.free_port() still keeps tests apart then.
    """
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net") as original:
        # Joining the current namespace changes nothing, and shows whether the thread could return to it.
        if libc.setns(original.fileno(), CLONE_NEWNET) != 0 or libc.unshare(CLONE_NEWNET) != 0:
            yield
            return
        try:
            with socket.socket() as control:
                fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
            yield
        finally:
            if libc.setns(original.fileno(), CLONE_NEWNET) != 0:
                raise OSError(ctypes.get_errno(), "cannot return to the original network namespace")
