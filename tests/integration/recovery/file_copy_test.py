"""A program copies the folder of a running single node, file by file."""

import contextlib
import fcntl
import os
import shutil
from pathlib import Path

import pytest

import backups
from replicated import make
from servers import eventually

FLUSH_OFTEN = "jetstream { store_dir: STORE, raft_log_max: 1MB KEY }"


def state_tables(node):
    return {path.stem for path in Path(node.store, "jetstream/data").glob("*.kept")}


def copy_files(node, files, to):
    for path in files:
        target = Path(to.store, path.relative_to(node.store))
        target.parent.mkdir(parents=True, exist_ok=True)
        with contextlib.suppress(FileNotFoundError):
            shutil.copy(path, target)


@pytest.mark.parametrize(("late", "key"), [
    ("MANIFEST .log", ""), (".sst .kept MANIFEST", ""), (".sst .kept MANIFEST .log", ', key: "secret"')])
def test_a_copy_is_salvaged_to_its_last_whole_state(env, late, key):
    env.only_gannet()
    config = FLUSH_OFTEN.replace("KEY", key)
    node = env.server(start=False).configure(config).start()
    make(node, num_replicas=1)
    make(node, "FILL", ["fill"], num_replicas=1, max_msgs=10)
    node.publish(20, subject="s.a")
    with node.client() as client:
        def flushes(count):
            before = state_tables(node)
            eventually(lambda: client.js_pub("fill", os.urandom(200_000)) and len(state_tables(node) - before) >= count,
                       60, "flushes")

        backups.fill(client, "fill", 60, 200_000)  # The log no longer has its first entry.
        flushes(2)
        files = [path for path in Path(node.store).rglob("*") if path.is_file()]
        later = [path for path in files if any(part in path.name for part in late.split())]
        copy = env.server(name="copy", start=False).configure(config)
        copy_files(node, set(files) - set(later), copy)
        flushes(10)  # A compaction deletes the state's listed tables.
        copy_files(node, later, copy)
    done = copy.salvage(*(["--key-file", env.file("key", "secret")] if key else []))
    assert done.returncode == 0 and "Its last whole state" in done.stdout and "is lost" in done.stdout, done
    assert copy.start().messages() == 20
    assert copy.publish(subject="s.a") == 21
    with copy.client() as client:
        backups.fill(client, "fill", 20, 10)  # These displace whatever the salvage has kept.
    assert copy.restart().messages() == 21


def test_a_tool_that_reads_a_store_holds_its_lock(env):
    env.only_gannet()
    node = env.server()
    make(node, num_replicas=1)
    node.stop()
    folder = os.open(f"{node.store}/jetstream", os.O_RDONLY)
    fcntl.flock(folder, fcntl.LOCK_EX)  # As a node does before it has opened its database.
    for words in ["doctor"], ["backup", "--dir", f"{env.folder}/saved"], ["salvage"]:
        done = node.run(*words, "--store", node.store)
        assert done.returncode != 0 and "use" in done.stdout + done.stderr, done
    os.close(folder)
