"""Random set-ups of tests/differential: a few seeds, and the shrunk scripts of the seeds that once failed."""

import sys
from pathlib import Path

import pytest

import known_faults

TESTS = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TESTS / "differential"))

import setup_script  # noqa: E402
from run_setups import play  # noqa: E402

SEEDS = range(1, 21)
SCRIPTS = sorted((TESTS / "differential" / "scripts").glob("*.jsonl"))


def holds(env, script):
    env.only_gannet()
    outcome = play([env.binary, env.nats_server()], script, env.folder)
    assert outcome.kind is None, f"{outcome.report}\n{setup_script.text_of(script)}"


@pytest.mark.time_limit(400)
@pytest.mark.parametrize("seed", SEEDS)
def test_a_random_set_up_holds(env, seed):
    holds(env, setup_script.draw(seed))


@pytest.mark.time_limit(400)
@pytest.mark.parametrize("file", SCRIPTS, ids=lambda file: file.stem)
def test_a_set_up_that_once_failed_holds(env, file):
    holds(env, setup_script.read(file))


def test_seeds_draw_every_feature_and_always_the_same_script():
    scripts = [setup_script.draw(seed) for seed in range(500)]
    assert {step["do"] for script in scripts for step in script} == setup_script.FEATURES.keys()
    assert all(setup_script.whole(script) == script == setup_script.draw(seed) for seed, script in enumerate(scripts))


def test_shrinking_leaves_only_what_the_failure_needs():
    def fails(script):
        return any(step["do"] == "copy" and step.get("kind") == "source" for step in script)

    script = next(script for script in map(setup_script.draw, range(500)) if fails(script) and len(script) > 15)
    hub, stream, copy = setup_script.shrink(script, fails)
    assert hub == {"do": "hub"} and stream.keys() == {"do", "name"}
    assert copy == {"do": "copy", "stream": stream["name"], "kind": "source", "name": copy["name"]}


def test_each_known_fault_names_tests_that_exist():
    sources = "".join(file.read_text() for file in (TESTS / "integration").rglob("*_test.py"))
    for test in (test for tests in known_faults.FAULTS.values() for test in tests):
        function, _, parameters = test.removesuffix("]").partition("[")
        assert f"def {function}(" in sources, test
        assert function != "test_a_set_up_that_once_failed_holds" or parameters in {file.stem for file in SCRIPTS}, test
