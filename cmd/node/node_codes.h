/* node_codes.h - log codes of apply and of backups; see store/base/logger_codes.h. */
#pragma once

#include "store/base/logger_codes.h"

/* clang-format off */
LOGGER_CODE(APPLY_STALLED, "APPLY-STALLED",
    "This node has applied no command for 20 seconds although committed entries wait. Its state is out of date and its clients get no answers.",
    "If the line names the disk, check its free space and its latency. Otherwise the liveness probe fails: restart the node and report it as a bug.");
LOGGER_CODE(BACKUP_FAILED, "BACKUP-FAILED",
    "This node could not make or read the checkpoint for `gannet backup`. Earlier backups are not affected.",
    "Check the disk and the free space of the store directory, then run the backup again or against another node.");
LOGGER_CODE(BACKUP_TOOL_FAILED, "BACKUP-TOOL-FAILED",
    "`gannet backup`, with or without `--follow`, has told this node the error with which it exits.",
    "Remove the cause on the machine that runs the backup, then run it again.");
/* clang-format on */
