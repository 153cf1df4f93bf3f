#include "broker/js/stream/pressure.h"

#define HOLD_TICKS 2
#define FANOUT_MAX 131072 /* Telling so many consumers of a message takes about 10 ms. */

/* Returns the part of the window that so many consumers take. */
static uint64_t fanout_bytes(const struct engine *e, uint64_t consumers)
{
    return consumers == 0 ? 0 : consumers * propose_window(e->o.group) / FANOUT_MAX;
}

/* The fan-out falls in proportion to the bytes that have left the queue. */
static void fanout_update(struct engine *e, uint64_t queued)
{
    if (queued < e->queued_bytes || queued == 0)
        e->fanout = queued == 0 ? 0 : e->fanout * queued / e->queued_bytes;
    e->queued_bytes = queued;
}

void pressure_update(struct engine *e)
{
    if (e->o.pressure == NULL) return;
    uint64_t queued = propose_outstanding(e->o.group);
    uint64_t window = propose_window(e->o.group);
    uint64_t all = queued + e->fast_bytes;
    bool pressed = all > (e->pressed ? JS_PRESSURE_BYTES / 2 : JS_PRESSURE_BYTES);
    fanout_update(e, queued);
    queued += fanout_bytes(e, e->fanout);
    bool crowded = queued > (e->crowded ? window / 4 * 3 : window);
    if (queued <= window / 4 * 3) e->crowded_ticks = 0;
    if (e->crowded_ticks >= HOLD_TICKS) crowded = false;
    bool changed = pressed != e->pressed || (!pressed && e->crowded && !crowded);
    e->pressed = pressed;
    e->crowded = crowded;
    if (changed) e->o.pressure(e->o.ctx, pressed);
}

void pressure_published(struct engine *e, const struct message *m, size_t consumers)
{
    if (e->o.pressure == NULL) return;
    e->fanout += consumers;
    pressure_update(e);
    if (!e->crowded || m->from == NULL) return;
    size_t bytes = m->subject.bytes + m->header.bytes + m->body.bytes;
    e->o.crowding(m->from, bytes + fanout_bytes(e, consumers));
}

void pressure_tick(struct engine *e)
{
    if (e->crowded) e->crowded_ticks++;
    pressure_update(e);
}
