/* rewrite.h - replaces the store's files that hold an erased message or have an outdated key.
 * Source: store.md 11. Thread: loop. */
#pragma once

#include "store/store.h"

struct segment;

/* Allows the row of this module. Call it when the level reaches LEVEL_ERASE, at start-up too. */
void rewrite_allow(struct store *s);
/* Lets erases gather: from now on, two rewrites for them begin at least so far apart. */
void rewrite_gather(struct store *s, uint64_t ns);
/* Notes that the message must leave the files. Call it just before removing the message, which
 * must exist. It needs LEVEL_ERASE. */
void rewrite_erase(struct store_stream *ss, stream_seq seq);
/* Returns the number of erased messages as of the last completed flush. Replicas agree on it. */
uint64_t rewrite_erasures(const struct store *s);
/* Takes the next step in rewriting the files that are not stored as the current key demands.
 * Returns true when none is left. Call it regularly until then. */
bool rewrite_convert(struct store *s);
/* Returns true if the work waits for a state flush. */
bool rewrite_needs_flush(const struct store *s);
/* Returns what the work waits for, in words; NULL if it has nothing to do, or its worker runs. */
const char *rewrite_obstacle(const struct store *s, bool converting);

/* ---- for the store itself ---- */

/* Errors: E_CORRUPT, E_VERSION, E_IO. */
NODISCARD int rewrite_open(struct store *s);
void rewrite_close(struct store *s);
/* Returns true if the segment holds an erased message, and its turn has come. */
bool rewrite_erases(const struct store *s, const struct segment *g);
void rewrite_flush_begins(struct store *s, struct kv_batch *batch);
void rewrite_flush_done(struct store *s);
