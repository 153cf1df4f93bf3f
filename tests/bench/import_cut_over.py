#!/usr/bin/env python3
"""Imports a stream of ocis' events with --follow, and measures the time from the signal to the tool's exit."""

import argparse
import os
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import backups
import runner

CUT_OVER_LIMIT_S = 2.0
EVENT_BYTES = 700
GROUPS = 12
POLICIES = 'profile: ocis\npolicies: [{ stream: "main-queue", set { max_age: "720h" } }]\n'


def run(env: runner.Env, events: int) -> float:
    old = env.server(name="old", binary=os.environ.get("NATS_SERVER"))
    new = env.server("-c", env.file("new.conf", POLICIES), name="new")
    client, target = old.client(), backups.login(new)
    client.api("STREAM.CREATE.main-queue", {"name": "main-queue"})
    backups.fill(client, "main-queue", events, EVENT_BYTES)
    for i in range(GROUPS):
        backups.add_consumer(client, "main-queue", f"group{i}", deliver_policy="new")
    words = [env.binary, "import", "--from", f"127.0.0.1:{old.port}", "--to", f"127.0.0.1:{new.port}", "--follow"]
    start = time.monotonic()
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as tool:
        assert any("Following the source" in line for line in tool.stdout)
        print(f"{events} events copied and compared in {time.monotonic() - start:.1f} s")
        backups.fill(old.client(), "main-queue", 100, EVENT_BYTES)
        start = time.monotonic()
        tool.send_signal(signal.SIGUSR1)
        tool.stdout.read()
    seconds = time.monotonic() - start
    assert tool.returncode == 0
    assert target.api("STREAM.INFO.main-queue")["state"]["messages"] == events + 100
    print(f"cut-over: {seconds:.2f} s")
    return seconds


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", default="build/gannet")
    parser.add_argument("--events", type=int, default=1_000_000)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        env = runner.Env(os.path.abspath(options.server), folder)
        try:
            return int(run(env, options.events) > CUT_OVER_LIMIT_S)
        finally:
            env.close()


if __name__ == "__main__":
    sys.exit(main())
