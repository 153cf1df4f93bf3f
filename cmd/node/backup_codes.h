/* backup_codes.h - log codes of backups; see store/base/logger_codes.h. */
#pragma once

#include "store/base/logger_codes.h"

/* clang-format off */
LOGGER_CODE(BACKUP_FAILED, "BACKUP-FAILED",
    "This node could not make or read the checkpoint for `gannet backup`. Earlier backups are not affected.",
    "Check the disk and the free space of the store directory, then run the backup again or against another node.");
/* clang-format on */
