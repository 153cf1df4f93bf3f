/* follow_replay.h - rebuilds the state of an instant: it applies the archived entries to a scratch
 * copy of a backup, with the server's own code. Every call that fails has printed the reason. */
#pragma once

#include "cmd/tool/backup/backup_view.h"
#include "cmd/tool/backup/log_archive.h"

#define FOLLOW_REPLAY_LATEST "latest"

/* Returns the time in RFC 3339, with all its digits. */
const char *follow_replay_time(struct arena *a, int64_t ns);
/* Prints the spans of time that can be restored. */
void follow_replay_print_spans(struct log_archive *a, FILE *to);
/* Opens a view of the state just before the time, which is in RFC 3339 or FOLLOW_REPLAY_LATEST. It
 * begins with the backup in *list, or loads one into a zeroed *list. For the latest state, damage
 * sets *damaged and ends the replay. The view must be closed even if this fails. */
NODISCARD int follow_replay_open(struct backup_view *v,
                                 struct backup_folder *f,
                                 const char *until,
                                 struct backup_list *list,
                                 bool *damaged);
/* Reads the archive's files that continue the backup. Errors: E_CORRUPT. */
NODISCARD int follow_replay_verify(struct backup_folder *f, const struct backup_list *list);
