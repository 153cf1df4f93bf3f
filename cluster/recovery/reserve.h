/* reserve.h - disk space that a node keeps for the moment when something else fills its disk.
 *
 * Votes, acks and deletes must be written to the log, and a delete frees space only through a state
 * flush, which writes too. The file `reserve` holds that space. The node deletes the file when the
 * disk is full, and allocates it again once there is plenty of space. Publishes are refused all the
 * while (disk_watch.h), so they cannot use it up. Thread: loop; a worker does the file calls. */
#pragma once

#include <stdbool.h>

#include "store/base/env.h"

struct reserve;

struct reserve *reserve_new(struct env *env, const char *dir);
/* Waits for the worker. NULL is harmless. */
void reserve_free(struct reserve *r);
/* Takes a measurement: the disk's size, its free bytes, and the limit below which publishes are
 * refused. `urgent` means that the log already lacks space. */
void reserve_update(struct reserve *r, uint64_t total, uint64_t left, uint64_t limit, bool urgent);
/* Deletes the file if the disk is too full for the node to start. Blocking. */
void reserve_release_for_start(struct env *env, const char *dir);
