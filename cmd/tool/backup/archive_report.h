/* archive_report.h - the archive's part of `gannet backup list` and `verify`. Every call that fails
 * has printed the reason. */
#pragma once

#include "cmd/tool/backup/backup_folder.h"

/* Prints the spans of time that can be restored, and the deletes and purges within them. */
NODISCARD int archive_report_list(struct backup_folder *f);
/* Checks the log, and the files of the backups other than `checked`. With `only`, it checks only
 * the log after that backup. Errors: E_CORRUPT, E_KEY, E_IO. */
NODISCARD int
archive_report_verify(struct backup_folder *f, const struct backup_list *checked, bool only);
