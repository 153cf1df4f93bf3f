/* upgrade.h - converts the streams of feature levels 1 to 3 while they serve: hash buckets move
 * into the ordered index, and blocks get summaries. store_upgrade starts it.
 * Thread: loop; reads run on a reader. Source: store.md 9. */
#pragma once

#include "store/store_types.h"

/* Starts the next step, unless one is running, none is left, or a flush must come first. */
void upgrade_continue(struct store *s);
/* Queues a stream that was opened in the old layout. */
void upgrade_add(struct store_stream *ss);
/* Frees a step whose reader has stopped. */
void upgrade_abandon(struct store *s);
