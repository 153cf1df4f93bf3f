/* cluster_codes.h - the log codes of cluster/ (see store/base/logger_codes.h). */
#pragma once

#include "store/base/logger_codes.h"

/* clang-format off */
LOGGER_CODE(DATA_LOST, "CLUSTER-DATA-LOST",
    "Every member came back with an empty store. The nodes form a new, empty cluster.",
    "Restore a backup, and check that the store folders are on persistent volumes.");
LOGGER_CODE(QUARANTINE, "QUARANTINE",
    "A quarantined store (`jetstream/damaged-<time>`) is deleted to free space, or one that an earlier version quarantined is put back.",
    "Nothing. Copy a quarantined store elsewhere if you want to keep it for analysis.");
/* clang-format on */
