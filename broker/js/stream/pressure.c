#include "broker/js/stream/pressure.h"

#define HOLD_TICKS 2

void pressure_update(struct engine *e)
{
    if (e->o.pressure == NULL) return;
    uint64_t queued = propose_outstanding(e->o.group);
    uint64_t window = propose_window(e->o.group);
    uint64_t all = queued + e->fast_bytes;
    bool pressed = all > (e->pressed ? JS_PRESSURE_BYTES / 2 : JS_PRESSURE_BYTES);
    bool crowded = queued > (e->crowded ? window / 4 * 3 : window);
    if (queued <= window / 4 * 3) e->crowded_ticks = 0;
    if (e->crowded_ticks >= HOLD_TICKS) crowded = false;
    bool changed = pressed != e->pressed || (!pressed && e->crowded && !crowded);
    e->pressed = pressed;
    e->crowded = crowded;
    if (changed) e->o.pressure(e->o.ctx, pressed);
}

void pressure_published(struct engine *e, const struct message *m)
{
    pressure_update(e);
    if (e->crowded && m->from != NULL) e->o.crowding(e->o.ctx, m);
}

void pressure_tick(struct engine *e)
{
    if (e->crowded) e->crowded_ticks++;
    pressure_update(e);
}
