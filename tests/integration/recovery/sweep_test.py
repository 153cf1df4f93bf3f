"""One fault at a time in a small store: the node gives the right answers or reports an error.

SWEEP_PARTS=40 spoils more parts of each file, and as many times more reads.
"""

import base64
import errno
import os
import shutil
from pathlib import Path

import damage
import injection
import natsraw
from replicated import make
from servers import eventually

PARTS = int(os.environ.get("SWEEP_PARTS", "2"))
KEYS = {f"s.{number:03}": os.urandom(100).hex().encode() for number in range(60)}
ERROR_STATUSES = {74, 75}


def small_store(env):
    """Returns a stopped node and a copy of its store, which has three flushes, a deleted stream and a log's tail."""
    env.only_gannet()
    node = env.server()
    make(node, num_replicas=1, max_msgs_per_subject=1)
    make(node, "GONE", ["gone"], num_replicas=1)
    node.publish(subject="gone")
    for part in range(4):
        with node.restart().client() as client:
            for subject in list(KEYS)[part::4]:
                client.js_pub(subject, KEYS[subject])
            if part == 1:
                client.api("STREAM.DELETE.GONE")
    node.kill()
    return node, shutil.copytree(node.store, f"{node.folder}/sound")


def ask_all(node):
    with node.client() as client:
        state = client.api("STREAM.INFO.S", {"subjects_filter": "s.*"})["state"]
        assert state["messages"] == len(KEYS) and set(state["subjects"]) == set(KEYS)
        assert client.api("STREAM.NAMES")["streams"] == ["S"]
        for subject, value in KEYS.items():
            message = client.api("STREAM.MSG.GET.S", {"last_by_subj": subject})["message"]
            assert base64.b64decode(message["data"]) == value


def answers(node):
    """Starts and kills the node. Returns True if all answers were right, and False if it reported an error."""
    logged = len(node.log()) if Path(node.log_path).exists() else 0
    node.start(wait=False).process.caused_statuses.update(ERROR_STATUSES)
    eventually(lambda: not node.running() or node.probe() is None, 30, "the start or its failure", every=0.005)
    try:
        ask_all(node)
    except (natsraw.NatsError, OSError) as error:
        assert getattr(error, "code", 503) >= 500, error
        assert any(code in node.log()[logged:] for code in ("-CORRUPT)", "-FAILED)")), node.log()[logged:]
        return False
    finally:
        node.kill()
    return True


def put_back(node, sound):
    node.wipe()
    shutil.copytree(sound, node.store, dirs_exist_ok=True)


def test_a_flipped_bit_in_any_file_gives_no_wrong_answer(env):
    node, sound = small_store(env)
    outcomes = []
    for path in sorted(each for each in Path(sound).rglob("*") if each.is_file() and each.suffix != ".kept"):
        used = len(path.read_bytes().rstrip(b"\0"))
        for at in {used * (2 * part + 1) // (2 * PARTS) for part in range(PARTS) if used}:
            put_back(node, sound)
            print(path.name, at)
            damage.flip(Path(node.store, path.relative_to(sound)), at)
            outcomes.append(answers(node))
    print(f"{outcomes.count(False)} of {len(outcomes)} runs reported an error")
    assert True in outcomes and False in outcomes


def test_a_failed_read_gives_no_wrong_answer(env):
    node, sound = small_store(env)
    faults = injection.DiskFaults(node)
    outcomes = []
    for skip in range(0, 10_000, max(1, 10 // PARTS)):
        put_back(node, sound)
        faults.fail("read", errno.EIO, count=1, skip=skip)
        before = faults.failed_calls()
        outcomes.append(answers(node))
        if faults.failed_calls() == before:
            break
    print(f"{outcomes.count(False)} of {len(outcomes)} runs reported an error")
    assert outcomes[-1] and False in outcomes
