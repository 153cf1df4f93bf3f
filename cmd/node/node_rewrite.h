/* node_rewrite.h - gets old bytes off a node's disk: erased messages, and data that is not stored
 * as the current key demands. It drives the store's part (store/upkeep/rewrite.h), has the Raft log
 * replace its files, and then drops the old keys. Thread: loop. */
#pragma once

struct node;
struct node_rewrite;
struct progress_sink;

struct node_rewrite *node_rewrite_new(struct node *n);
/* Reports the progress of the store's and the log's rewrite. NULL is harmless. */
void node_rewrite_report(struct node_rewrite *r, struct progress_sink *sink);
/* Waits for its worker. NULL is harmless. */
void node_rewrite_free(struct node_rewrite *r);
