/* disk_room.h - keeps requests from writing into the disk's reserve.
 *
 * `disk_full` stops writes once a measurement has found the reserve reached. That is enough for
 * publishes, which a client has to send byte by byte. But a small request can also cause a large
 * write: the commit of a batch, a firing of schedules, or a copy for each of many streams. Those
 * first ask here for their share of the space above the reserve. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

struct disk_room {
    uint64_t free_bytes;   /* Above the reserve, less what was taken since the measurement. */
    uint64_t recent_bytes; /* Of large writes lately; it is halved each second. */
    struct mono halved_at;
    uint64_t reserved_bytes; /* For background commands in flight. */
    uint64_t config_bytes;   /* Of the configs accepted since the disks became full. */
};

void disk_room_init(struct engine *e);
/* Takes a measurement of this node's free bytes above the reserve. */
void disk_room_measured(struct engine *e, uint64_t bytes);
/* Returns true if messages of that size fit. */
bool disk_room_fits(const struct engine *e, uint64_t bytes);
/* The same, and counts them until the measurements do. */
bool disk_room_take(struct engine *e, uint64_t bytes);
/* For background work, which can wait. Returns true if a command that stores at most so many bytes
 * may be proposed now. The caller releases them when it has been applied. */
bool disk_room_reserve(struct engine *e, uint64_t bytes);
void disk_room_release(struct engine *e, uint64_t bytes);
/* Returns true if a stream's or consumer's config may be added, or grow by so many bytes. Full
 * disks still take a few, because a client needs a consumer to empty a work queue. */
bool disk_room_config(struct engine *e, uint64_t bytes);
