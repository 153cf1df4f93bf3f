/* monitor_codes.h - log codes of monitoring; see store/base/logger_codes.h. */
#pragma once

#include "store/base/logger_codes.h"

/* clang-format off */
LOGGER_CODE(DISK_SLOW, "DISK-SLOW",
    "Syncs of the Raft log on this node take longer than 100 ms, or one takes over 2 s. A publish waits for a sync on a majority of the nodes.",
    "Check the volume's latency and what else uses it, or move the store to a faster disk.");
LOGGER_CODE(BACKUP_TIME, "BACKUP-TIME-NOT-SAVED",
    "The time of the last backup could not be written to the store directory. The backup itself is not affected.",
    "Check the free space and the permissions of the store directory.");
LOGGER_CODE(LIMIT_REACHED, "LIMIT-REACHED",
    "A limit of the server or of an account refused requests or connections: on storage, streams, consumers, connections, subscriptions or the size of a message. The line is written at most once a minute.",
    "Raise the limit that the line names, or delete what is not needed. `gannet doctor` names the accounts that are short of storage.");
/* clang-format on */
