"""The `path` fixture, which runs a test on each path to JetStream, and the expected failures of known faults."""

import itertools
import os
import shutil
from pathlib import Path

import pytest

import known_faults
import paths
import runner

OUT = Path(__file__).resolve().parents[1] / "out"
NUMBERS = itertools.count(1)
SERVERS = pytest.StashKey[paths.Servers]()
KEEP_LOGS = pytest.StashKey[bool]()


def path_of(item):
    return item.callspec.params.get("path") if "path_servers" in getattr(item, "fixturenames", ()) else None


@pytest.hookimpl(hookwrapper=True)
def pytest_collection_modifyitems(config, items):
    """Puts the tests of each path next to each other and on one worker, because they share their servers."""
    for item in items:
        if fault := known_faults.fault_of(item.name):
            item.add_marker(pytest.mark.xfail(reason=fault, strict=True))
        if kind := path_of(item):
            item.add_marker(pytest.mark.host_network)  # The servers outlive a test's own network.
            if config.pluginmanager.hasplugin("xdist"):
                item.add_marker(pytest.mark.xdist_group(f"path-{kind}"))
    yield
    items.sort(key=lambda item: path_of(item) or "~")


def stop_servers(config):
    if servers := config.stash.get(SERVERS, None):
        del config.stash[SERVERS]
        servers.env.close()
        if not config.stash[KEEP_LOGS]:
            shutil.rmtree(servers.env.folder, ignore_errors=True)


@pytest.fixture
def path_servers(request):
    """Returns a function that gives the servers of a path, and starts them for the first test that needs them."""
    config = request.config

    def servers_of(kind):
        if SERVERS not in config.stash:
            folder = OUT / f"path.{kind}.{os.getpid()}.{next(NUMBERS)}"
            env = runner.Env(os.path.abspath(config.option.server), str(folder))
            if kind != paths.DIRECT:
                env.only_gannet()
            shutil.rmtree(folder, ignore_errors=True)
            try:
                config.stash[SERVERS], config.stash[KEEP_LOGS] = paths.Servers(env, kind), config.option.keep
            except BaseException:
                env.close()
                raise
        return config.stash[SERVERS]

    return servers_of


@pytest.fixture(params=paths.ALL)
def path(request, path_servers):
    """A new account, and clients that reach its JetStream on one of the paths."""
    made = paths.Path(path_servers(request.param))
    yield made
    made.close()
    if exited := made.servers.exited():
        request.config.stash[KEEP_LOGS] = True
        stop_servers(request.config)
        pytest.fail(f"{exited} exited; the logs are in {made.env.folder}")


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    report = (yield).get_result()
    if report.failed and SERVERS in item.config.stash:
        item.config.stash[KEEP_LOGS] = True
        report.sections.append(("logs and data", item.config.stash[SERVERS].env.folder))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_teardown(item, nextitem):
    yield
    if path_of(nextitem) != path_of(item):
        stop_servers(item.config)


def pytest_sessionfinish(session):
    stop_servers(session.config)
