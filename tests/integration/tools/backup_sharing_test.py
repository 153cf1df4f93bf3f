"""Several commands use one folder of backups at the same time."""

import os
import pty
import signal
import socket
import subprocess
from pathlib import Path

import pytest

import backups
from backups import login, tool, url


@pytest.fixture
def backed_up(env):
    """Returns a client of a node with five messages, the folder of its backup, and the options that name both."""
    env.only_gannet()
    [node] = backups.start(env, "old")
    client = login(node)
    for name in ("S", "OTHER"):
        client.api(f"STREAM.CREATE.{name}", {"name": name})
    backups.fill(client, "S", 5, 10)
    folder = Path(env.folder) / "backup"
    where = ("--dir", str(folder), "--server", url(node))
    tool(env, "backup", *where)
    return client, folder, where


def test_a_running_backup_keeps_out_only_another_backup(env, backed_up):
    client, folder, where = backed_up
    with socket.create_server(("127.0.0.1", 0)) as silent:
        command = [env.binary, "backup", "--dir", folder, "--server", f"127.0.0.1:{silent.getsockname()[1]}"]
        silent.settimeout(60)
        with subprocess.Popen(command) as running, silent.accept()[0]:
            running.send_signal(signal.SIGSTOP)
            try:
                assert "another gannet backup is writing" in tool(env, "backup", *where, status=1)
                tool(env, "backup", "list", "--dir", str(folder))
                tool(env, "backup", "verify", "--dir", str(folder))
                tool(env, "restore", *where, "--stream", "S", "--as", "OLD")
            finally:
                running.kill()
    assert backups.messages(client, "OLD") == backups.messages(client, "S")


def test_a_backup_deletes_nothing_while_a_restore_runs(env, backed_up):
    client, folder, where = backed_up
    [first], before = folder.glob("*.backup"), backups.messages(client, "S")
    client.api("STREAM.PURGE.S")
    client.js_pub("S", b"later")
    keyboard, terminal = pty.openpty()
    command = [env.binary, "restore", *where, "--stream", "S", "--replace"]
    with subprocess.Popen(command, stdin=terminal, stdout=subprocess.PIPE, text=True) as restore:
        try:
            assert "will be replaced" in restore.stdout.readline()
            assert "old files stay until the next backup" in tool(env, "backup", *where, "--keep", "1")
            assert first.exists()
        finally:
            os.write(keyboard, b"yes\n")
        assert restore.wait(60) == 0
    os.close(keyboard)
    os.close(terminal)
    assert backups.messages(client, "S") == before
    tool(env, "backup", *where, "--keep", "1")
    assert len(list(folder.glob("*.backup"))) == 1
