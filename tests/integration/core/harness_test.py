"""Tests the test harness: the closing count, skips, the time limit and the ports of parallel tests."""

import os
import subprocess
import sys

import changed
import runner
import servers

SAMPLE = """
import time
import pytest

def test_passes(env):
    assert not env.is_gannet()

def test_is_for_gannet(env):
    env.only_gannet()
    assert False

def test_needs_a_missing_program(env):
    env.nats_server()

@pytest.mark.time_limit(1)
def test_hangs():
    time.sleep(600)
"""

EXITS = """
import os
import signal
import servers

def crash(node):
    os.kill(node.process.pid, signal.SIGABRT)
    servers.eventually(lambda: not node.running())

def test_crash_at_the_end(env):
    crash(env.server())

def test_crash_before_a_restart(env):
    node = env.server()
    crash(node)
    node.start()

def test_exit_that_nobody_waits_for(env):
    node = env.server("--no-such-flag", start=False).start(wait=False)
    servers.eventually(lambda: not node.running())

def test_expected_exits(env):
    env.server().stop()
    env.server().kill()
    assert env.server("--no-such-flag", start=False).start(wait=False).process.wait(20) != 0
"""


def test_an_exit_that_a_test_does_not_expect_fails_it(env):
    command = [sys.executable, "-m", "pytest", f"--server={env.binary}", env.file("exits_sample.py", EXITS)]
    output = subprocess.run(command, capture_output=True, text=True).stdout
    assert output.splitlines()[-1] == "1 passed, 3 failed, 0 skipped", output
    assert "n1 exited unexpectedly with status -6" in output


def closing_line(env, **variables):
    hidden = ("CI", "NATS_SERVER", "PYTEST_ADDOPTS")
    environment = {name: value for name, value in os.environ.items() if name not in hidden} | variables
    command = [sys.executable, "-m", "pytest", "--server=/bin/true", env.file("sample.py", SAMPLE)]
    done = subprocess.run(command, env=environment, capture_output=True, text=True)
    assert done.returncode == 1 and "the test took more than 1 s" in done.stdout, done.stdout + done.stderr
    return done.stdout.splitlines()[-1]


def test_skips_are_counted_and_a_missing_program_fails_in_ci(env):
    assert closing_line(env) == "1 passed, 1 failed, 2 skipped"
    assert closing_line(env, CI="true") == "1 passed, 2 failed, 1 skipped"


def test_two_processes_never_get_the_same_port():
    """Without reservations, two sets of 400 out of 12,000 ports would have about 13 in common."""
    ours = {servers.free_port() for _ in range(400)}
    script = "import servers; print(*(servers.free_port() for _ in range(400)))"
    output = subprocess.check_output([sys.executable, "-c", script], cwd=runner.LIB)
    theirs = {int(port) for port in output.split()}
    assert len(ours) == len(theirs) == 400 and not ours & theirs


def test_a_changed_file_selects_its_tests():
    words = changed.arguments(["broker/client/parser.c"])
    assert words[:3] == ["--integration", "--lint", "--unit"]
    assert {"broker/client/parser.c", "tests/integration/core", "tests/unit/broker/client/parser_test.c"} <= set(words)
    assert "tests/integration/leaf/leaf_routing_test.py" in changed.arguments(["tests/lib/leaves.py"])
    assert changed.arguments(["broker/leaf/README.md"]) == ["--lint", "broker/leaf/README.md"]


def test_the_table_of_changes_names_only_tests_that_exist():
    for start in changed.AFFECTS:
        named = [word for word in changed.tests_of(start) if not word.startswith("--")]
        assert all((changed.ROOT / path).exists() for path in [start, *named]), start
