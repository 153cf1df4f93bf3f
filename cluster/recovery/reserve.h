/* reserve.h - keeps a node's reserve files allocated (store/base/reserve_file.h).
 *
 * Votes, acks and deletes must be written to the log, and a delete frees space only through a state
 * flush, which writes too. On a full disk the log and the store take that space from their reserve
 * files. Publishes are refused all the while (disk_watch.h), so they cannot use it up. The files
 * grow back once there is plenty of space. Thread: loop; a worker does the file calls. */
#pragma once

#include "store/base/env.h"

struct reserve;

struct reserve *reserve_new(struct env *env, const char *log_dir);
/* Waits for the worker. NULL is harmless. */
void reserve_free(struct reserve *r);
/* Takes a measurement: the disk's size, its free bytes, the limit below which publishes are
 * refused, and the bytes that the store needs to rewrite one of its files. */
void reserve_update(struct reserve *r,
                    uint64_t total,
                    uint64_t left,
                    uint64_t limit,
                    uint64_t rewrite_bytes);
/* Returns the part of the store's reserve that a rewrite may use. The rest is for flushes. */
uint64_t reserve_for_rewrites(const struct reserve *r);
/* Frees the store's reserve if the disk is too full for the node to start. Blocking. */
void reserve_release_for_start(struct env *env, const char *log_dir);
