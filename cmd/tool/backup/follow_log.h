/* follow_log.h - `gannet backup --follow`: appends the cluster's log to the archive until SIGINT
 * or SIGTERM, and makes the backups that the archive continues. */
#pragma once

#include <stdint.h>

#include "cmd/tool/tool_options.h"
#include "store/base/check.h"

struct follow_options {
    const char *dir, *key_file;
    const struct tool_login *login;
    uint64_t every_s; /* The time between two backups. */
    char **backup;    /* The arguments, up to a NULL, with which this program makes one backup. */
};

/* Prints the reason if it fails. */
NODISCARD int follow_log_run(const struct follow_options *o);
