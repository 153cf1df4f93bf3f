"""The faults that Gannet is known to have, and the tests that show them.

Each test that is named here is a strict expected failure: it fails the run once it passes. So the change that fixes a
fault also deletes its row. A name is the test's function with its parameters, as pytest prints it.
"""

FAULTS: dict[str, list[str]] = {
    "An ack subject with further tokens at its end does not cross a leaf link.": [
        "test_long_ack_subjects_may_have_more_tokens[leaf]",
    ],
    "An importer's acks do not cross a leaf link to the exported consumer.": [
        "test_a_set_up_that_once_failed_holds[imported_acks_across_a_link]",
    ],
    "Deliveries through a stream import do not cross a leaf link, so push consumers and copies get nothing.": [
        "test_a_set_up_that_once_failed_holds[imported_push_consumer_at_a_leaf]",
        "test_a_set_up_that_once_failed_holds[imported_mirror_at_a_leaf]",
    ],
    "Two servers that dial each other deliver each message twice.": [
        "test_a_set_up_that_once_failed_holds[servers_dial_each_other]",
    ],
    "A TTL such as .02m expires in a stream, but not in its mirror.": [
        "test_a_set_up_that_once_failed_holds[ttl_in_a_mirror]",
    ],
    "A message circles between a hub and a leaf that import the same subject in opposite directions.": [
        "test_a_set_up_that_once_failed_holds[request_circles]",
    ],
}


def fault_of(test: str) -> str | None:
    return next((fault for fault, tests in FAULTS.items() if test in tests), None)
