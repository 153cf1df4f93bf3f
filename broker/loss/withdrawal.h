/* withdrawal.h - passes over the buckets of one account whose keys have owners.
 *
 *   the pass finds                                   and proposes
 *   a value of a client that has closed              a delete marker
 *   a value of a client of a silent front            a delete marker that keeps the value
 *   such a marker, and its owner is back             the value again
 *   such a marker, and its owner has closed          a delete marker
 *   a value that was put back and has reached        a delete marker
 *   max_age, counted from its owner's put
 *
 * Each is a publish that expects the revision that the pass has found. An account has one pass at a
 * time, and all requests meanwhile share the next one. Thread: loop. */
#pragma once

#include "broker/js/stream/key_owner.h"
#include "broker/loss/presence.h"

struct withdrawals {
    struct engine *engine;
    const struct presence *presence;
    struct scheduler_task task; /* Of struct withdrawal_pass. */
    struct map waiting;         /* The pass of each account that has not begun. */
    struct map running;         /* The pass of each account that has begun. */
    uint64_t full_disk_bytes;   /* What was proposed since the disks became full. */
    struct list all;
    struct list changes; /* Those that are in the log. */
};

/* The caller has set the fields before `task`. */
void withdrawal_start(struct withdrawals *w);
void withdrawal_stop(struct withdrawals *w);
/* Returns whether this node serves the owner's front, hears it, and knows the owner there. */
bool withdrawal_owner_is_back(const struct withdrawals *w, const struct key_owner *owner);
/* Asks for a pass. This and the next function cover the accounts that imports may lead to. */
void withdrawal_look(struct withdrawals *w, struct account *account);
/* Asks for a pass that withdraws the keys of a client. `request` may be NULL; it is held until the
 * markers are stored. */
void withdrawal_closed(struct withdrawals *w,
                       struct account *account,
                       uint64_t process,
                       uint64_t client,
                       struct front_request *request);
