"""The faults that Gannet is known to have, and the tests that show them.

Each test that is named here is a strict expected failure: it fails the run once it passes. So the change that fixes a
fault also deletes its row. A name is the test's function with its parameters, as pytest prints it.
"""

FAULTS: dict[str, list[str]] = {
    "A deny rule does not cover the same request under the hub's domain, unless the client is at the hub.": [
        "test_a_denied_request_is_not_carried_out[front-domain]",
        "test_a_denied_key_is_not_written[front-domain]",
        "test_a_denied_request_is_not_carried_out[leaf-plain]",
        "test_a_denied_request_is_not_carried_out[leaf-domain]",
        "test_a_denied_key_is_not_written[leaf-plain]",
        "test_a_denied_key_is_not_written[leaf-domain]",
    ],
    "A node without JetStream does not know its cluster's domain, so a deny rule misses requests under it.": [
        "test_a_denied_request_is_not_carried_out[no_jetstream-domain]",
        "test_a_denied_key_is_not_written[no_jetstream-domain]",
    ],
    "An importer's deny rule does not cover the same request under the server's domain.": [
        "test_a_denied_request_is_not_carried_out[import-domain]",
    ],
    "An imported request skips the exporter's mappings, also that of keys under the domain.": [
        "test_a_mapping_applies_once[import]",
        "test_a_denied_key_is_not_written[import-domain]",
    ],
    "The hub adds up the subscriptions of a front's clients, and closes the link at the limit of one connection.": [
        "test_the_limit_of_subscriptions_counts_for_each_connection[front]",
    ],
    "An ack subject with further tokens at its end does not cross a leaf link.": [
        "test_long_ack_subjects_may_have_more_tokens[leaf]",
    ],
}


def fault_of(test: str) -> str | None:
    return next((fault for fault, tests in FAULTS.items() if test in tests), None)
