/* salvage.h - what is done to the log of a stopped node when nobody can help it. Blocking; runs the
 * environment's loop. */
#pragma once

#include "raft/log/log_rescue.h"

struct salvage_options {
    struct env *env;
    const char *dir; /* empty */
    uint64_t identity, incarnation;
    node_id self;
    const char *name;
    log_index index; /* of the state */
    log_term term;
    const struct log_rescue *rescued; /* The intact entries behind the state, or NULL. */
};
/* A new log behind a state that survived its log, for a node that is alone: it holds the rescued
 * entries from index + 1 on, and this node is the only member. E_IO, E_FULL, E_TOOBIG. */
NODISCARD int salvage_log(const struct salvage_options *o);

/* Makes this node the only member from the end of its log on, in a later epoch, and stores the fork
 * (history.h). Only env, dir, identity and self count, and `rescued` if salvage_log has made the log.
 * *last: the log's end until then. E_NOTFOUND: the node is no member. */
NODISCARD int salvage_majority(const struct salvage_options *o, log_index *last);
/* The same for an open log, without waiting for its writes. */
NODISCARD int salvage_fork(const struct salvage_options *o, struct log *log);
struct group;
/* Does the same for a failover, while the group starts, unless its log already ends in this epoch
 * (as group_epoch counts) or a later one. E_NOTFOUND: the node is no member. */
NODISCARD int salvage_once(struct group *g, uint32_t epoch);
/* Returns false while a joining node has only entries, and so members, of an earlier epoch. */
bool group_log_in_epoch(const struct group *g);
/* Returns true if a failover began the epoch in which the log ends. */
bool group_epoch_is_failover(const struct group *g);
