/* apply_restore.h - what other commands use of a restore. */
#pragma once

#include "store/state/common/state_types.h"

/* Takes the body of BACKUP_SWAP. It completes all of those streams in their order, or none. */
void apply_restore_swap(struct apply *a, struct reader r);
