/* digest_watch.h - do the replicas have the same state?
 *
 * At every 64th entry of the log, and once a second for the entries since, each node tells the others
 * its rolling digest of outcomes (state_digest), and compares theirs with its own. One that differs from what most voters
 * agree on has a wrong state, whatever the reason: it says `differs`, and nobody else does anything.
 * When no value has a majority, nobody knows who is right: that is logged, and nothing is given up.
 *
 * FRAME_DIGEST, on the control lane: u8 1 (how digests are made: others aren't compared; nor are nodes of another feature level), u64 index,
 * u64 digest; from level 7 also the digests of the entries before it, newest first. Thread: loop. Source: design.md 4.4. */
#pragma once

#include "cluster/cluster.h"
#include "raft/group.h"

#define DIGEST_WATCH_EVERY 64u /* entries: a power of two */

struct digest_watch;

struct digest_watch_options {
    struct cluster *cluster; /* NULL: no peers */
    struct group *group;     /* is told how far they are */
    node_id self;
    size_t (*members)(void *ctx, struct group_member *out, size_t max);
    void (*differs)(void *ctx); /* once */
    void *ctx;
};
struct digest_watch *digest_watch_new(const struct digest_watch_options *o);
void digest_watch_free(struct digest_watch *d); /* NULL is harmless */
/* A node's state at that entry. */
void digest_watch_heard(struct digest_watch *d, node_id from, log_index index, uint64_t digest);
/* Our own, at each entry. */
void digest_watch_tell(struct digest_watch *d, log_index index, uint64_t digest);
/* Call it every second. */
void digest_watch_check(struct digest_watch *d);
