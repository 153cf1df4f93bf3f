/* node_flush.h - when a node flushes its state: all of one applied index, and only once its own log
 * holds that (store.md rule 4). Thread: loop. */
#pragma once

#include <limits.h>

#include "store/store.h"

struct node;

struct node_flush {
    log_index log_durable, flushed;
    bool running;
    bool wanted; /* a checkpoint waits for the next one */
    struct mono began; /* The start of the last one. */
    /* The log's file that the running flush must sync first; empty if there is none. */
    char log_file[PATH_MAX];
};

/* Unless it can't be yet: then node_flush_log_durable tries again, if it is still due. */
void node_flush_start(struct node *n);
/* The same for background work. On a disk without free space a flush uses up the reserve, so it
 * starts there only if it frees space. */
void node_flush_upkeep(struct node *n);
/* The same as a routine, every few seconds. A node with deferred syncs does it less often. */
void node_flush_idle(struct node *n);
/* Implements store_options.sync_log. Thread: the store's worker. */
void node_flush_sync_log(void *ctx);
/* Of what is newest; of what is durable already, when nothing is newer. */
void node_flush_checkpoint(struct node *n);
/* Our own log is durable so far. */
void node_flush_log_durable(struct node *n, log_index index);
/* For a quick next start; without it the log replays, so none starts while one is under way.
 * False: there is nothing to wait for. */
bool node_flush_last(struct node *n, void (*done)(void *ctx, struct store_at at), void *ctx);
