/* consumer_give_up.c - gives messages up at max_deliver, and revives them. See consumer.h. */
#include "store/state/common/state_types.h"
#include "store/state/consumer/consumer.h"
#include "store/state/consumer/held.h"

/* These two decide outcomes: changing one needs a new feature level. */
#define REVIVE_UNITS 8192   /* Of one piece. A message costs one, */
#define REVIVE_GAP_UNITS 64 /* and at most this many if it is far from the previous one. */

bool consumer_give_up(struct consumer *c, stream_seq sseq, uint32_t mark)
{
    struct consumer_pending p;
    if (held_ordered(c)) WATCH(c->stream->state, settled, c, sseq);
    if (!pending_remove(&c->pending, sseq, &p)) return false;
    c->counted.gave_up_ns = c->stream->state->now_ns;
    given_up_add(&c->given_up, (struct given_up_run){sseq, p.first_cseq, 1, p.deliveries | mark});
    return true;
}

/* Moves *p to the next given-up message and takes its cost. Returns false at the end of the piece.
 */
static bool revive_step(const struct consumer *c, struct consumer_pending *p, int64_t *units)
{
    stream_seq previous = p->sseq;
    if (*units <= 0 || !pending_after(&c->given_up, previous, p)) return false;
    uint64_t gap = c->pending.count + c->given_up.count <= REVIVE_UNITS ? 1 : p->sseq - previous;
    *units -= gap < REVIVE_GAP_UNITS ? (int64_t)gap : REVIVE_GAP_UNITS;
    return true;
}

void consumer_revive(struct consumer *c, stream_seq from, int64_t now_ns)
{
    int64_t max = c->config.max_deliver;
    int64_t units = REVIVE_UNITS;
    struct consumer_pending p = {.sseq = from - 1};
    while (revive_step(c, &p, &units)) {
        c->stream->state->work++;
        if (max > 0 && p.deliveries >= (uint64_t)max) continue;
        if ((p.deliveries & GIVEN_UP_TERMINATED) != 0) continue;
        (void)pending_remove(&c->given_up, p.sseq, NULL);
        if (held_ordered(c)) { /* It must wait for its subject like any other message. */
            held_add(c, p.sseq);
            held_outdate(c);
            continue;
        }
        p.more = 0;
        p.time_ns = now_ns;
        pending_add(&c->pending, p);
    }
    c->revive_from = units > 0 ? 0 : p.sseq + 1;
}

bool consumer_revive_ready(const struct consumer *c, stream_seq from)
{
    int64_t units = REVIVE_UNITS;
    struct consumer_pending p = {.sseq = from - 1};
    bool ready = true;
    if (!pending_ready_span(&c->given_up, from - 1, UINT64_MAX, REVIVE_UNITS)) return false;
    while (c->pending.evicted != 0 && revive_step(c, &p, &units)) {
        if (!pending_ready(&c->pending, p.sseq)) ready = false;
    }
    return ready;
}
