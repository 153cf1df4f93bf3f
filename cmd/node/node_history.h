/* node_history.h - gathers this node's facts for the rule of raft/history.h, and carries out the
 * rule's steps.
 *
 * Greetings carry the facts to nodes of any history. Members also send them to each other every
 * second (FRAME_HISTORY, control lane, without the witness), so that all of them store the forks
 * and the refusals. Thread: loop; a worker writes the witness. */
#pragma once

#include "cluster/handshake.h"
#include "raft/group.h"

struct node;

struct node_history {
    struct history_witness witness;
    log_term entry_term;        /* The term of the last applied entry. */
    log_term command_term;      /* The newest term whose first command lies behind this node. */
    struct read_index majority; /* Completes when a majority has answered. */
    uint32_t contested;         /* The generation that is refused then; 0: no read is under way. */

    struct env_worker *worker;
    struct env_job job;
    struct history_witness writing;
    struct mono write_due;
    bool busy;
};

/* Loads the witness. Call it when the store is open. */
NODISCARD int node_history_open(struct node *n, const char *log_dir);
/* Takes the members' frames from now on. */
void node_history_start(struct node *n);
/* Notes an applied entry. `payload` is empty unless the entry holds commands. */
void node_history_applied(struct node *n, log_index index, log_term term, struct slice payload);
/* Call it every second. */
void node_history_check(struct node *n);
/* Returns true if this node's salvage was refused before any client had used it. */
bool node_history_refused_unused(struct node *n);
void node_history_stop(struct node *n);

/* For cluster_options. */
void node_history_describe(void *node, struct hello *h);
void node_history_meet(void *node, const struct hello *peer);
