/* node_flush.h - when a node flushes its state: all of one applied index, and only once its own log
 * holds that (store.md rule 4). Thread: loop. */
#pragma once

#include "store/state/state.h"
#include "store/store.h"

struct node_flush {
    struct state *state; /* NULL: not open yet */
    struct store *store;
    log_index log_durable, flushed;
    bool running;
    bool wanted; /* a checkpoint waits for the next one */
    /* Set by the owner. */
    void (*durable)(void *ctx, struct store_at at); /* the state, up to here */
    void (*checkpoint)(void *ctx);                  /* what is flushed now is new enough for it */
    void *ctx;
};

/* Unless it can't be yet: then node_flush_log_durable tries again, if it is still due. */
void node_flush_start(struct node_flush *f);
/* Of what is newest; of what is durable already, when nothing is newer. */
void node_flush_checkpoint(struct node_flush *f);
/* Our own log is durable so far. */
void node_flush_log_durable(struct node_flush *f, log_index index);
/* For a quick next start; without it the log replays, so none starts while one is under way.
 * False: there is nothing to wait for. */
bool node_flush_last(struct node_flush *f, void (*done)(void *ctx, struct store_at at), void *ctx);
