/* quarantine.h - the folder a store lies in, when it is damaged: what is moved aside, and what is
 * left.
 *
 *   <store_dir>/jetstream/
 *     log/ data/           the store
 *     damaged              the state can't be used, as a process found before it ended; what becomes
 *                          of it: node_life.h
 *     refill/              an empty state, while a copy of a peer's is fetched
 *     failing              how often the disk has failed lately: u64 first, last (wall ns), count
 *     emptied              this node's store was moved aside: it has forgotten what it promised, so
 *                          it may only be added to a cluster, never form one
 *     removed              the cluster has removed this node: what is here counts no more
 *     damaged-<time>/      log, data and the like of before, for whoever wants to look
 *
 * All within the one folder, which may be a mount point. Nothing here is deleted but what
 * quarantine_trim and quarantine_make_room say. Thread: the loop; quarantine_mark: any. Calls block.
 * Source: design.md 3.5, reliability.md appendix C. */
#pragma once

#include <stdbool.h>

#include "store/base/env.h"

#define QUARANTINE_DIR_BYTES 1024
#define QUARANTINE_BACKUP "last-backup" /* Written by monitoring; never quarantined. */

struct quarantine {
    struct env *env;
    char dir[QUARANTINE_DIR_BYTES]; /* <store_dir>/jetstream */
    bool copies;                    /* others have what is here */
    void (*restart)(
        void *ctx); /* the process, from its beginning; may return; NULL: a supervisor's */
    void *ctx;
};

void quarantine_init(struct quarantine *q, struct env *env, const char *store_dir);
/* Is an entry of the folder one of these? */
bool quarantine_knows(const char *name);
/* What can't go on in this process (FATAL, EXIT_CORRUPT) goes on in the next, which finds the mark,
 * when there are copies; else the log says what to do. Not while the store is
 * being filled again: what ends it then isn't this disk's damage. q must stay where it is. */
void quarantine_guard(struct quarantine *q);
void quarantine_unguard(void);
/* The disk failed, and with it this process. True: for the third time within the hour, and for longer
 * than a minute: what fails won't pass, and is treated as damage. Then bytes that can't be read are
 * fetched onto other places of the disk. A volume that is away altogether can't be marked, so that
 * nothing is given up for it; nor is anything for want of room. */
bool quarantine_disk_failed(struct quarantine *q);
/* This is the only copy: says so, and what can be done. */
void quarantine_refuse(const struct quarantine *q);
/* The store is damaged: what the next start finds. Failing to write it is logged, not more. */
void quarantine_mark(struct quarantine *q, const char *why);
bool quarantine_marked(const struct quarantine *q);
#define QUARANTINE_DIFFERS "differs" /* why begins so: readable, but wrong, and never to be used again */
bool quarantine_differs(const struct quarantine *q);
void quarantine_unmark(struct quarantine *q);
NODISCARD int quarantine_mark_removed(struct quarantine *q);
bool quarantine_removed(const struct quarantine *q);
/* Moves all that is there aside: log, data, and what belongs to them. Nothing of it is open. */
NODISCARD int quarantine_move(struct quarantine *q);
/* The same, by the next start. */
NODISCARD int quarantine_give_up(struct quarantine *q);
/* Moves one entry aside, if it is there. */
NODISCARD int quarantine_set_aside(struct quarantine *q, const char *name);
/* For dir_list: ctx is a bool, true when there is anything. */
void quarantine_note_any(void *ctx, const char *name);
bool quarantine_emptied(const struct quarantine *q);
/* The node is a member again, with all that the others have. */
void quarantine_joined(struct quarantine *q);
/* What is set aside takes so much of the disk. */
uint64_t quarantine_bytes(const struct quarantine *q);
/* Returns the number of quarantine directories. Thread: any. */
size_t quarantine_count(const struct quarantine *q);
/* And one folder within, by its name. */
uint64_t quarantine_bytes_of(const struct quarantine *q, const char *name);
/* Deletes what is set aside, the oldest first, until so many bytes are gone or nothing is left. */
void quarantine_make_room(struct quarantine *q, uint64_t bytes);
/* Deletes the oldest that was set aside when less than a quarter of the disk is free. Never while
 * the node is emptied: it may be the only copy. */
void quarantine_trim(struct quarantine *q);
