/* reserve_file.h - disk space that a node sets aside for the time when its disk is full.
 *
 * The Raft log and the store each have a file of their own in the log's folder, so neither can use
 * up the other's space. A writer that meets a full disk shortens its file by what it needs, and
 * retries at once. Space that was freed any earlier would go to the program that filled the disk.
 * cluster/recovery/reserve.h keeps the files allocated. The calls block. Thread: any. */
#pragma once

#include <stdbool.h>

#include "store/base/env.h"

enum reserve_file { RESERVE_FILE_LOG, RESERVE_FILE_STORE };

/* Creates the file, or makes it `bytes` long again. */
NODISCARD int
reserve_file_fill(struct env *env, const char *log_dir, enum reserve_file which, uint64_t bytes);
/* Frees a little more than `bytes` of the store's reserve, or all that is left. Returns false if
 * nothing was left. */
bool reserve_file_take(struct env *env, const char *log_dir, uint64_t bytes);
/* Returns the size of the store's reserve; 0 after an error. */
uint64_t reserve_file_left(struct env *env, const char *log_dir);
/* Allocates `bytes` for a new log segment from the log's reserve. Errors: E_FULL; a reserve that is
 * too small is kept for a smaller segment. */
NODISCARD int
reserve_file_cover(struct env *env, const char *log_dir, struct env_file *segment, uint64_t bytes);
