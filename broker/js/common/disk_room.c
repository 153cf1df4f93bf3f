#include "broker/js/common/disk_room.h"

#include "broker/js/common/runtime.h"

#define WRITES 2 /* A message is written to the Raft log and to the store. */
/* A node that is low on space still serves its clients while most others have enough. */
#define SLACK_BYTES MIB(3)
/* Background work leaves the rest for what is written until the next measurement. */
#define BACKGROUND_SHARE 4
/* A measurement misses part of a large write that is on its way, so that is counted for longer. */
#define LARGE_BYTES KIB(256)
#define HALF_LIFE_NS NS_PER_S
#define CONFIG_BYTES_WHEN_FULL MIB(2)

void disk_room_measured(struct engine *e, uint64_t bytes)
{
    struct mono now = env_mono(e->o.env);
    if (now.ns - e->disk->halved_at.ns >= HALF_LIFE_NS) {
        e->disk->recent_bytes /= 2;
        e->disk->halved_at = now;
    }
    bytes -= bytes < e->disk->recent_bytes ? bytes : e->disk->recent_bytes;
    e->disk->free_bytes = bytes + SLACK_BYTES;
    if (!e->disk_full) e->disk->config_bytes = 0;
}

bool disk_room_fits(const struct engine *e, uint64_t bytes)
{
    return !e->disk_full && bytes <= e->disk->free_bytes / WRITES;
}

bool disk_room_take(struct engine *e, uint64_t bytes)
{
    if (!disk_room_fits(e, bytes)) return false;
    e->disk->free_bytes -= WRITES * bytes;
    if (bytes >= LARGE_BYTES) e->disk->recent_bytes += WRITES * bytes;
    return true;
}

bool disk_room_reserve(struct engine *e, uint64_t bytes)
{
    uint64_t all = e->disk->reserved_bytes + bytes;
    if (e->disk_full) return false;
    if (e->disk->reserved_bytes != 0 && all > e->disk->free_bytes / BACKGROUND_SHARE) return false;
    e->disk->reserved_bytes = all;
    return true;
}

void disk_room_release(struct engine *e, uint64_t bytes)
{
    CHECK(bytes <= e->disk->reserved_bytes);
    e->disk->reserved_bytes -= bytes;
    if (e->started && !list_empty(&e->copy_due)) engine_wake(e);
}

bool disk_room_config(struct engine *e, uint64_t bytes)
{
    if (!e->disk_full) return true;
    if (e->disk->config_bytes + bytes > CONFIG_BYTES_WHEN_FULL) return false;
    e->disk->config_bytes += bytes;
    return true;
}

void disk_room_init(struct engine *e)
{
    e->disk = arena_alloc(&e->parts, sizeof *e->disk);
    e->disk->free_bytes = UINT64_MAX;
}
