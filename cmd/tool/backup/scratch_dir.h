/* scratch_dir.h - the tools' directories in TMPDIR.
 *
 * A signal that ends the tool, or a FATAL, deletes them. The tool holds a lock on each, so the next
 * tool can tell which ones a killed tool has left, and deletes those. Every call that fails has
 * printed the reason. */
#pragma once

#include "cmd/tool/backup/backup_folder.h"

/* Creates a directory, and writes its path to `out`, which has BACKUP_PATH_BYTES. After a failure
 * the path is empty. */
NODISCARD int scratch_dir_create(char *out);
/* Fails if TMPDIR lacks the bytes that are needed. It only warns if the possible ones are lacking.
 */
NODISCARD int scratch_dir_check(const char *dir, uint64_t needed_bytes, uint64_t possible_bytes);
/* Deletes the directory with its contents, and empties the path. Accepts an empty one. */
void scratch_dir_delete(char *dir);
