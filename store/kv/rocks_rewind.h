/* rocks_rewind.h - makes a whole database of a folder that was copied while it was in use.
 *
 * The manifest of such a copy names tables that the copy lacks, or has only in part. A manifest is
 * a list of changes, and each beginning of it describes an earlier database. Thread: any; the calls
 * block. */
#pragma once

#include "store/base/env.h"

/* Sets *torn if the folder lacks the manifest that it names, or a part of a table. */
NODISCARD int rocks_rewind_needed(struct env *env, const char *dir, bool *torn);
/* Creates in the empty folder `to` the latest database of which `from` has the whole state, less
 * the tables of blocks that it lacks. `from` is not changed. E_CORRUPT: there is no such state. */
NODISCARD int rocks_rewind(struct env *env, const char *from, const char *to);
