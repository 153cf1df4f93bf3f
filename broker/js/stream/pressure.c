#include "broker/js/stream/pressure.h"

#include "broker/core/sender.h"
#include "broker/js/common/engine_read.h"
#include "store/messages/store_prepare.h"
#include "store/state/consumer/audience.h"

#define HOLD_TICKS 2
#define FANOUT_MAX 131072 /* Telling so many consumers of a message takes about 10 ms. */
#define COPY_FANOUT 8     /* The weight of a key listing that copies a replaced value. */

struct pressure {
    uint64_t fanout;        /* Consumers that the messages in the queue for the log concern. */
    uint64_t queued_bytes;  /* The length of that queue at the last update. */
    bool pressed;           /* All publishers are held. */
    bool crowded;           /* Busy publishers are held. */
    unsigned crowded_ticks; /* Since the queue for the log was last short. */
};

/* Returns the part of the window that so many consumers take. */
static uint64_t fanout_bytes(const struct engine *e, uint64_t consumers)
{
    return consumers == 0 ? 0 : consumers * propose_window(e->o.group) / FANOUT_MAX;
}

/* Starts the holds that the queue calls for. Ends those that it doesn't only if `may_release`. */
static void update(struct engine *e, bool may_release)
{
    struct pressure *p = e->pressure;
    uint64_t queued = propose_outstanding(e->o.group);
    uint64_t window = propose_window(e->o.group);
    uint64_t all = queued + e->fast_bytes;
    bool pressed = all > (p->pressed ? JS_PRESSURE_BYTES / 2 : JS_PRESSURE_BYTES);
    /* The fan-out falls in proportion to the bytes that have left the queue. */
    if (queued < p->queued_bytes) p->fanout = p->fanout * queued / p->queued_bytes;
    if (queued == 0) p->fanout = 0;
    p->queued_bytes = queued;
    queued += fanout_bytes(e, p->fanout);
    bool crowded = queued > (p->crowded ? window / 4 * 3 : window);
    if (queued <= window / 4 * 3) p->crowded_ticks = 0;
    if (p->crowded_ticks >= HOLD_TICKS) crowded = false;
    if (!may_release) {
        pressed = pressed || p->pressed;
        crowded = crowded || p->crowded;
    }
    bool changed = pressed != p->pressed || (!pressed && p->crowded && !crowded);
    p->pressed = pressed;
    p->crowded = crowded;
    if (changed) e->o.pressure(e->o.ctx, pressed);
}

void pressure_update(struct engine *e)
{
    if (e->o.pressure != NULL) update(e, true);
}

size_t pressure_weight(struct stream *s, struct text subject)
{
    size_t read = store_subject_resident(s->store, subject) ? 0 : PRESSURE_READ_WEIGHT;
    size_t copies = s->config.max_msgs_per_subject > 0 ? store_watch_count(s->store) : 0;
    return audience_size(s, subject) + read + COPY_FANOUT * copies;
}

void pressure_published(struct engine *e, const struct message *m, size_t weight)
{
    engine_read_note_write(e, m->from);
    if (e->o.pressure == NULL) return;
    e->pressure->fanout += weight;
    update(e, false);
    size_t bytes = m->subject.bytes + m->header.bytes + m->body.bytes;
    sender_logged(m->from, bytes + fanout_bytes(e, weight), propose_window(e->o.group),
                  e->pressure->crowded);
}

void pressure_tick(struct engine *e)
{
    if (e->pressure->crowded) e->pressure->crowded_ticks++;
    pressure_update(e);
}

void pressure_init(struct engine *e)
{
    e->pressure = arena_alloc(&e->parts, sizeof *e->pressure);
}

bool pressure_is_active(const struct engine *e)
{
    return e->pressure->pressed || e->pressure->crowded || e->pressure->fanout != 0;
}
