"""The faults that Gannet is known to have, and the tests that show them.

Each test that is named here is a strict expected failure: it fails the run once it passes. So the change that fixes a
fault also deletes its row. A name is the test's function with its parameters, as pytest prints it.
"""

FAULTS: dict[str, list[str]] = {
    "ack_wait runs out while a server across a link slows the worker, so finished jobs become dead letters": [
        "test_a_set_up_that_once_failed_holds[rate_limit_at_a_front]",
        "test_a_set_up_that_once_failed_holds[rate_limit_at_the_hub_of_a_leafs_stream]",
    ],
}


def fault_of(test: str) -> str | None:
    return next((fault for fault, tests in FAULTS.items() if test in tests), None)
