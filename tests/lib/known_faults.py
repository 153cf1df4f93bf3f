"""The faults that Gannet is known to have, and the tests that show them.

Each test that is named here is a strict expected failure: it fails the run once it passes. So the change that fixes a
fault also deletes its row. A name is the test's function with its parameters, as pytest prints it.
"""

FAULTS: dict[str, list[str]] = {}


def fault_of(test: str) -> str | None:
    return next((fault for fault, tests in FAULTS.items() if test in tests), None)
