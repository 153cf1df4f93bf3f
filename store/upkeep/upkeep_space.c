/* upkeep_space.c - see upkeep_space.h. */
#include "store/upkeep/upkeep_space.h"

#include "store/store_types.h"
#include "store/upkeep/cleaner.h"

#define KICK_NS NS_PER_S

/* The cleaner is otherwise started by a flush, and a node on a full disk avoids flushes. */
void upkeep_space_measured(struct store *s, struct upkeep_space disk)
{
    struct upkeep_budget *b = &s->space;
    uint64_t now_ns = env_mono(s->env).ns;
    bool was_short = upkeep_space_short(s);
    b->measured = true;
    b->disk = disk;
    if (!(was_short || upkeep_space_short(s)) || now_ns < b->kick_due_ns) return;
    b->kick_due_ns = now_ns + KICK_NS;
    cleaner_kick(s);
}

uint64_t upkeep_space_needed(const struct store *s)
{
    uint64_t bytes = s->segments.live_bytes + s->space.disk.unwritten_bytes;
    return bytes < s->segment_bytes ? bytes : s->segment_bytes;
}

/* Returns the bytes of finished rewrites whose old files are still there. */
static uint64_t unflushed_bytes(const struct store *s)
{
    const struct segments *all = &s->segments;
    uint64_t bytes = 0;
    for (const struct segment *g = all->at; g < all->at + all->count; g++) {
        if (g->live_bytes == 0 && !g->gone) bytes += g->moved_bytes;
    }
    return bytes;
}

bool upkeep_space_fits(const struct store *s, uint64_t bytes, enum upkeep_gain gain)
{
    const struct upkeep_space *disk = &s->space.disk;
    if (!s->space.measured) return true;
    uint64_t unflushed = unflushed_bytes(s);
    uint64_t needed = bytes + s->space.disk.unwritten_bytes;
    if (needed + unflushed + disk->limit_bytes <= disk->free_bytes) return true;
    if (unflushed != 0) return false;
    if (gain == UPKEEP_FREES) return needed <= disk->free_bytes + disk->reserve_bytes;
    return needed + disk->limit_bytes / 2 <= disk->free_bytes;
}

bool upkeep_space_short(const struct store *s)
{
    const struct upkeep_space *disk = &s->space.disk;
    return disk->full || disk->free_bytes < disk->limit_bytes;
}
