/* node_trim.h - trims the Raft log of an idle node.
 *
 * libraft drops old entries only when it applies a new one. So a node whose log is due for a trim
 * while no entries arrive proposes a command that changes nothing. Thread: loop. */
#pragma once

#include "store/base/env.h"

struct node;

struct node_trim {
    struct env_timer timer;
    log_index applied; /* The applied index at the last check. */
};

void node_trim_start(struct node *n);
void node_trim_stop(struct node *n);
/* Starts trimming if the node has been idle since the last call. Call it once a second. */
void node_trim_check(struct node *n);
/* Proposes the command that changes nothing, if there is a leader. */
void node_trim_propose(struct node *n);
