/* raft_codes.h - the log codes of raft/ (see store/base/logger_codes.h). */
#pragma once

#include "store/base/logger_codes.h"

/* clang-format off */
LOGGER_CODE(VOTER_WAIT, "VOTER-MISSING",
    "All nodes were down, and some voters are not back. The others wait for `jetstream.voter_wait`, then elect a leader without them.",
    "Start the missing nodes. If a running node's volume was restored from a snapshot, only a missing node may have the newest messages.");
LOGGER_CODE(ROLLED_BACK, "STORE-ROLLED-BACK",
    "A node's store lacks entries that it had before: its volume was restored from a snapshot, or its disk dropped synced writes.",
    "The node fetches the entries again by itself. If no volume was restored, check that the disk honours syncs.");
/* clang-format on */
