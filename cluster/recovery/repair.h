/* repair.h - blocks that can't be read here are made whole from a peer's copy, one after the other.
 *
 * Asks one peer for the messages (stream, first..last) of the block, the next one when that can't
 * give all of them, and all of them again later. Answers peers that ask. Who waits for the messages
 * simply reads again. Thread: loop; the reads for peers, too: a block or two for each question.
 * Source: design.md 3.5, 5. */
#pragma once

#include "cluster/cluster.h"
#include "store/store.h"

struct repair;

struct repair_options {
    struct env *env;
    struct cluster *cluster;
    struct store *store;
};
struct repair *repair_new(const struct repair_options *o);
/* Before the cluster and the store are closed. NULL is harmless. */
void repair_free(struct repair *r);
