/* rocks_kept.h - keeps the state's recent tables for a program that is copying the folder.
 *
 * Such a program lists the files first. A compaction may delete listed tables before they are
 * copied, and its new ones are not on the list. So each table `N.sst` of the state gets a second
 * name, `N.kept`, which outlasts the compaction for a while. Only rocks_rewind.h reads those.
 * Failures are ignored. Thread: any; the calls block. */
#pragma once

#include "store/base/env.h"
#include "store/base/names.h"

#define ROCKS_KEPT_SUFFIX ".kept"

/* Links the tables that `list` names. Of the tables that RocksDB has deleted, it keeps the newest
 * 32 MiB and 128 files; none if the disk has less than 1 GiB free or a key is being changed. */
void rocks_kept_update(struct env *env,
                       const char *dir,
                       void (*list)(void *ctx, struct names *out),
                       void *ctx);
/* Deletes all second names. */
void rocks_kept_drop(struct env *env, const char *dir);
