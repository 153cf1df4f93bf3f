/* current.h - tells whether this node has applied all that was acknowledged a moment ago.
 * It finds out with a linearizable read. An operator may stop the next node because of the answer,
 * so a read must have completed since the start and since the last change of leader. Thread: loop.
 */
#pragma once

#include "raft/group.h"

struct current {
    struct env *env;
    struct group *group; /* NULL: JetStream is off, or there is no HTTP port. */
    node_id self;
    struct reports *reports;
    struct read_index read;
    struct mono asked; /* Start of the read in flight; 0: none. */
    bool was;          /* A read has completed under the current leader. */
};

/* Starts a new read. Also called for the first leader. The fields up to reports are set. */
void current_leader_changed(struct current *c);
/* Returns the result of the previous reads, and starts another. */
bool current_is(struct current *c);
/* Cancels the read. Call it before the group is closed. */
void current_stop(struct current *c);
