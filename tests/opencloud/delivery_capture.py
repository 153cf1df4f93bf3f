"""Counts the deliveries that reach OpenCloud, from the packets between OpenCloud and its fronts.

A subscriber or a proxy would change the traffic that it counts. A consumer's info also counts the deliveries that were
lost with a node, which no worker got.
"""

import collections
import contextlib
import ctypes
import re
import socket
import struct
import threading

# A delivery and its ack both contain this subject: consumer, delivery count, stream and consumer sequence.
ACK_SUBJECT = re.compile(rb"\$JS\.ACK\.(?:[^. ]+\.[^. ]+\.)?main-queue\.([^. ]+)\.\d+\.(\d+)\.(\d+)\.")
ETH_P_IP, SO_ATTACH_FILTER, SO_RCVBUFFORCE = 0x0800, 26, 33
BPF_LOAD_16, BPF_JUMP_IF_EQUAL, BPF_RETURN = 0x28, 0x15, 0x06
SOURCE_PORT_AT, TARGET_PORT_AT = 20, 22
PACKET_BYTES_MAX = 1 << 17


def packets_of(port: int) -> socket.socket:
    """Returns a socket that gets a copy of each packet from or to this port of the loopback interface."""
    steps = [
        (BPF_LOAD_16, 0, 0, SOURCE_PORT_AT),
        (BPF_JUMP_IF_EQUAL, 2, 0, port),
        (BPF_LOAD_16, 0, 0, TARGET_PORT_AT),
        (BPF_JUMP_IF_EQUAL, 0, 1, port),
        (BPF_RETURN, 0, 0, PACKET_BYTES_MAX),
        (BPF_RETURN, 0, 0, 0),
    ]
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    packets = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
    packets.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", len(steps), ctypes.addressof(program)))
    with contextlib.suppress(PermissionError):  # A user namespace gets only the default size.
        packets.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 64 << 20)
    packets.bind(("lo", ETH_P_IP))
    packets.settimeout(0.2)
    return packets


class DeliveryCapture:
    def __init__(self) -> None:
        self.seen: set[tuple[bytes, bytes, bytes]] = set()
        self.closed = threading.Event()

    def watch(self, port: int) -> None:
        threading.Thread(target=self.read, args=(packets_of(port),), daemon=True).start()

    def read(self, packets: socket.socket) -> None:
        with packets:
            while not self.closed.is_set():
                with contextlib.suppress(TimeoutError):
                    self.seen.update(ACK_SUBJECT.findall(packets.recv(PACKET_BYTES_MAX)))

    def counts(self) -> collections.Counter[tuple[str, int]]:
        """Returns the number of deliveries, by consumer and stream sequence."""
        return collections.Counter((consumer.decode(), int(sequence)) for consumer, sequence, _ in self.seen.copy())

    def close(self) -> None:
        self.closed.set()
