/* discard.h - replaces all present files of a group's log, to get their entries off the disk.
 * The trimming is snapshot.c's: it takes state flushes and new entries, and spares what a running
 * follower or an open checkpoint needs. A member that stays down will need a checkpoint.
 * Thread: loop. */
#pragma once

#include "raft/group.h"

void discard_start(struct group *g);
/* Returns true while one of those files is left. */
bool discard_running(const struct group *g);
/* Returns true if the log should now be trimmed for the sake of its old files. */
bool discard_due(const struct group *g);
