/* watch_index.h - finds the watches (router.h) that a subscription concerns.
 *
 * Every SUB and UNSUB asks this, and an account may have a watch for each of thousands of
 * consumers. So watches are hashed by their subject, and by each of its first three prefixes. A
 * wildcard is compared only with the watches that share its literal prefix. Thread: loop. */
#pragma once

#include "broker/core/router.h"

struct watch_slot;
/* It starts zeroed, with a random seed. */
struct watch_index {
    struct watch_slot *slots; /* NULL until the first watch. */
    size_t slot_count;        /* A power of two. */
    uint64_t seed;
    size_t count;
    uint64_t compared; /* Watches that watch_index_collect has examined. */
};

void watch_index_free(struct watch_index *x);
void watch_index_add(struct watch_index *x, struct router_watch *w);
void watch_index_remove(struct watch_index *x, struct router_watch *w);
/* Returns true if a watch has exactly this subject. */
bool watch_index_has(const struct watch_index *x, struct text subject);
/* Links the `due` node of each watch that the filter matches into `due`, unless it is linked. */
void watch_index_collect(struct watch_index *x, struct text filter, struct list *due);
