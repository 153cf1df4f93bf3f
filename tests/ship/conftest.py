"""Fixtures of the tests of packages, images and charts."""

import contextlib
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

import containers
import runner


@pytest.fixture(scope="session")
def rootfs() -> Iterator[Path]:
    if os.geteuid() != 0:
        raise runner.Missing("containers need root")
    # Beside the tests' folders, because containers copy it with hard links.
    with tempfile.TemporaryDirectory(dir=Path(runner.ROOT, "tests/out")) as folder:
        yield containers.make_rootfs(Path(folder, "rootfs"))


@pytest.fixture
def engine(env: runner.Env) -> Iterator[containers.Engine]:
    """Moves the test into the containers' network. Fixtures that need the machine's network must come before."""
    with containers.private_bridge(), contextlib.closing(containers.Engine(Path(env.folder))) as result:
        yield result
