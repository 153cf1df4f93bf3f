"""A log reader that stalls, a silent name server, a volume without inodes and a full btrfs block no node."""

import contextlib
import os
import select
import signal
import socket
import subprocess

import pytest

import disks
import natsraw
import runner
from js_helpers import consumer, make, publish
from servers import WAIT_S, eventually, free_port


def test_a_stalled_log_reader_blocks_no_client_and_dropped_lines_are_counted(env):
    env.only_gannet()
    pipe = env.file("unused", "") + ".pipe"
    os.mkfifo(pipe)
    reader = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)
    node = env.server("-V", "-l", pipe, start=False).monitored().start()
    client = node.client()
    for _ in range(3000):
        client.pub("a" * 2000)
    client.flush(WAIT_S)
    dropped = node.metric("nats_gannet_log_lines_dropped_total")
    assert dropped > 0
    log = b""
    while b"LOG-LINES-DROPPED" not in log[-10000:]:
        assert select.select([reader], [], [], WAIT_S)[0]
        log += os.read(reader, 1 << 20)
    assert all(line.startswith(b"[") for line in log.splitlines())
    for _ in range(100):
        client.pub("a" * 2000)
    client.flush(WAIT_S)
    assert node.stop() == 0  # The reader has stalled again.
    os.close(reader)


def test_silent_names_delay_neither_other_names_nor_a_stop(env):
    env.only_gannet()
    if os.geteuid() != 0:
        raise runner.Skip("only root can give a server its own name server")
    port = free_port()
    hub = env.server(name="hub", start=False).configure(f"leafnodes {{ listen: 127.0.0.1:{port} }}").start()
    accounts = {f"A{n}": f"silent{n}.example" for n in range(8)} | {"LAST": "localhost"}
    remotes = ", ".join(f'{{url: "nats://{host}:{port}", account: {name}}}' for name, host in accounts.items())
    names = ", ".join(f"{name} {{}}" for name in accounts)
    config = env.file("leaf.conf", f"port: -1\naccounts {{ {names} }}\nleafnodes {{ remotes: [{remotes}] }}")
    resolver = env.file("resolv.conf", "nameserver 127.0.0.1\noptions timeout:30 attempts:5\n")
    script = 'mount --bind "$1" /etc/resolv.conf && exec "$2" -c "$3"'
    with socket.socket(type=socket.SOCK_DGRAM) as silent:
        silent.bind(("127.0.0.1", 53))
        with subprocess.Popen(["unshare", "-m", "sh", "-c", script, "sh", resolver, env.binary, config]) as leaf:
            try:
                eventually(lambda: hub.json("/leafz")["leafnodes"], WAIT_S, "the link by a name that is known")
                leaf.send_signal(signal.SIGINT)
                assert leaf.wait(WAIT_S) == 0
            finally:
                leaf.kill()


def test_a_volume_without_inodes_counts_as_full(env):
    env.only_gannet()
    node = env.server(start=False).monitored()
    disk = disks.SmallDisk(node.store, "600m,nr_inodes=200")
    if not disk.mounted:
        raise runner.Skip("only root can mount a disk")
    with contextlib.ExitStack() as stack:
        stack.callback(disk.unmount)
        stack.callback(node.kill)
        client = node.start().wait_jetstream().client()
        make(client)
        client.js_pub("s.a")
        files = [os.path.join(node.store, f"other{n}") for n in range(200)]
        with contextlib.suppress(OSError):
            for name in files:
                os.close(os.open(name, os.O_CREAT))
        node.wait_log("Publishes are refused")
        with pytest.raises(natsraw.ApiError):
            client.js_pub("s.a")
        assert client.api("STREAM.MSG.GET.S", {"seq": 1})
        for name in filter(os.path.exists, files):
            os.unlink(name)
        assert eventually(lambda: client.js_pub("s.a"), WAIT_S)["seq"] == 2


def test_acks_go_on_when_another_program_fills_a_btrfs_volume(env):
    env.only_gannet()
    node = env.server(start=False)
    disk = disks.HangingDisk(node.store, "400M", kind="btrfs")
    if not disk.mounted:
        raise runner.Skip("only root can mount a disk, and the kernel must have btrfs")
    with contextlib.ExitStack() as stack:
        stack.callback(disk.unmount)
        stack.callback(node.kill)
        client = node.start().wait_jetstream().client()
        make(client)
        consumer(client, "S", "c")
        publish(client, "s.a", 100)
        disks.fill(node.store, 8 << 20)
        with open(os.path.join(node.store, disks.FILLER), "ab", buffering=0) as other:
            for size in (1 << 20, 4096, 4096):
                with contextlib.suppress(OSError):
                    for _ in range(20_000):
                        other.write(os.urandom(size))
                with contextlib.suppress(OSError):
                    os.fsync(other.fileno())
        for _ in range(100):
            client.double_ack(client.fetch("S", "c", 1, WAIT_S)[0], WAIT_S)
        assert client.api("STREAM.PURGE.S", timeout=WAIT_S)["purged"] == 100
