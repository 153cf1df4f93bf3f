/* backup_stopped.h - takes a backup from the folder of a stopped node, which it does not change.
 *
 * The node's files hold the state as of its last flush. The later entries of its log are applied to
 * a scratch copy, and a checkpoint of that copy is the backup. Every call that fails has printed
 * the reason. */
#pragma once

#include "cmd/tool/backup/backup_folder.h"

/* Puts the files into the folder and lists them, without saving the list. The backup ends before
 * the entry `before`, or with the log if that is 0. Adds the size of the files that the folder
 * did not have yet to *copied_bytes. */
NODISCARD int backup_stopped_take(struct backup_folder *f,
                                  const char *store_dir,
                                  uint64_t before,
                                  struct backup_list *out,
                                  uint64_t *copied_bytes);
