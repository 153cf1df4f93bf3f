"""Sets up pytest: the `env` fixture, isolation, time limits, test order and the closing count."""

import contextlib
import os
import re
import shutil
import signal
import threading
import types
from pathlib import Path
from unittest import mock

import pytest

import exits
import network
import pods
import releases
import runner
import servers

TESTS = Path(__file__).resolve().parent
TIME_LIMIT_SECONDS = 180
# Files with long tests start first, so that no worker begins one when the other workers are about to finish.
SLOW_FILES = ["disk", "golden", "members", "recover", "damage", "matrix", "catchup", "ocis", "upgrade", "cluster"]
# The tests of these files fill disks. They share one worker, so that only one of them delays other tests' fsyncs.
SERIAL_FILES = ["disk"]
FAILED = pytest.StashKey[bool]()


def pytest_addoption(parser):
    parser.addoption("--server", default=str(TESTS.parent / "build" / "gannet"), help="the NATS server under test")
    parser.addoption("--keep", action="store_true", help="keep logs and data of passed tests too (tests/out)")


def topic(item):
    return item.path.stem.removesuffix("_test")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    items.sort(key=lambda item: SLOW_FILES.index(topic(item)) if topic(item) in SLOW_FILES else len(SLOW_FILES))
    if config.pluginmanager.hasplugin("xdist"):
        for item in items:
            if topic(item) in SERIAL_FILES:
                item.add_marker(pytest.mark.xdist_group("serial"))


@pytest.fixture(autouse=True)
def isolation(request):
    """Restores the environment variables after a test, and gives an integration test its own network."""
    private = any(request.path.is_relative_to(TESTS / folder) for folder in ("integration", "docs"))
    private = private and not request.node.get_closest_marker("host_network")
    with mock.patch.dict(os.environ), network.private_namespace() if private else contextlib.nullcontext():
        yield
    servers.release_ports()


@pytest.fixture
def env(request):
    """Kills the servers of a test when it ends. A failed test leaves its logs and data in tests/out."""
    name = topic(request.node) + "." + request.node.name.removeprefix("test_")
    folder = TESTS / "out" / re.sub(r"[^\w.-]", "_", name)
    if folder.exists():  # A later stage of the same run must not delete the logs of a failure.
        shutil.rmtree(f"{folder}.previous", ignore_errors=True)
        folder.rename(f"{folder}.previous")
    folder.mkdir(parents=True)
    test_env = runner.Env(os.path.abspath(request.config.option.server), str(folder))
    yield test_env
    test_env.close()
    if not request.node.stash.get(FAILED, False) and not request.config.option.keep:
        shutil.rmtree(folder, ignore_errors=True)


@pytest.fixture
def stateful_set(env):
    """The pods of the official chart, none of them started yet."""
    env.only_gannet()
    with pods.StatefulSet(env.binary, env.folder) as made:
        yield made


def pytest_generate_tests(metafunc):
    marks = metafunc.definition.iter_markers("parametrize")
    if "release" not in metafunc.fixturenames or any("release" in mark.args[0] for mark in marks):
        return
    below = metafunc.definition.get_closest_marker("releases_below")
    chosen = [release for release in releases.ALL if below is None or release.level < below.args[0]]
    metafunc.parametrize("release", chosen, indirect=True, ids=lambda release: release.version)


@pytest.fixture
def release(request, env):
    """Runs a test once for each release, whose `version`, feature `level` and `binary` this gives."""
    version, level, _ = request.param
    return types.SimpleNamespace(version=version, level=level, binary=env.released(version))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_call(item):
    marker = item.get_closest_marker("time_limit")
    seconds = marker.args[0] if marker else TIME_LIMIT_SECONDS
    if threading.current_thread() is threading.main_thread():  # With --verbose, xdist may use another thread.
        signal.signal(signal.SIGALRM, lambda *_: pytest.fail(f"the test took more than {seconds} s"))
        signal.alarm(seconds)
    before = os.times()
    yield
    signal.alarm(0)
    if "env" in item.funcargs:
        item.funcargs["env"].close()  # The CPU time of a child counts only after the child has exited.
    item.user_properties.append(("cpu_seconds", sum(os.times()[:4]) - sum(before[:4])))  # --junitxml reports it.


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    missing = call.excinfo.value if call.excinfo and call.excinfo.errisinstance(runner.Missing) else None
    report = (yield).get_result()
    if missing and os.environ.get("CI"):
        report.outcome, report.longrepr = "failed", f"CI must run this test, but {missing}"
    if complaints := exits.unexpected():
        if report.passed:
            report.outcome, report.longrepr = "failed", "\n".join(complaints)
        else:
            report.sections.append(("unexpected exits", "\n".join(complaints)))
    if report.failed:
        item.stash[FAILED] = True
        if "env" in item.funcargs:
            report.sections.append(("logs and data", item.funcargs["env"].folder))


def pytest_unconfigure(config):
    """Prints the closing line that tests/run adds up."""
    reporter = config.pluginmanager.get_plugin("terminalreporter")
    if reporter is None or hasattr(config, "workerinput") or config.option.collectonly or not reporter.stats:
        return

    def count(*outcomes):
        return sum(len(reporter.stats.get(outcome, [])) for outcome in outcomes)

    passed, failed, skipped = count("passed", "xpassed"), count("failed", "error"), count("skipped", "xfailed")
    reporter.write_line(f"{passed} passed, {failed} failed, {skipped} skipped")
