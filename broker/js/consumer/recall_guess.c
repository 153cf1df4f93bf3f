/* recall_guess.c - see recall_guess.h. */
#include "broker/js/consumer/recall_guess.h"

#include "broker/js/consumer/ack_report.h"

#define RECALL_NOTES 65536u /* Older deliveries wait for ack_wait. */

struct recall_note {
    log_index index;
    node_id target; /* 0: it was taken back. */
    stream_seq sseq;
    uint64_t cseq;
    uint32_t consumer;
};

struct recall_notes {
    uint64_t count;
    struct recall_note ring[RECALL_NOTES];
};

void recall_guess_note(struct js_consumer *jc, const struct state_delivery *d)
{
    struct engine *e = jc->engine;
    if (session_all(e->o.state)->by_id.count == 0 || !consumer_tracks(jc->consumer)) return;
    if (d->holder != 0) return;
    if (e->recalls == NULL) e->recalls = arena_alloc(&e->parts, sizeof *e->recalls);
    for (size_t i = 0; i < d->count; i++) {
        e->recalls->ring[e->recalls->count++ % RECALL_NOTES] =
            (struct recall_note){.index = state_at(e->o.state).index + 1,
                                 .target = d->target,
                                 .sseq = d->items[i].sseq,
                                 .cseq = d->items[i].cseq,
                                 .consumer = jc->consumer->id};
    }
}

void recall_guess(struct engine *e,
                  const struct front_epoch *epoch,
                  struct recall_span span,
                  bool (*wanted)(const void *ctx, const struct js_consumer *jc),
                  const void *ctx)
{
    if (e->recalls == NULL) return;
    uint64_t oldest = e->recalls->count > RECALL_NOTES ? e->recalls->count - RECALL_NOTES : 0;
    const struct consumer *asked = NULL;
    bool answer = false;
    for (uint64_t i = e->recalls->count; i > oldest && epoch->former_count != 0 && !epoch->exact;
         i--) {
        struct recall_note *note = &e->recalls->ring[(i - 1) % RECALL_NOTES];
        if (note->index <= span.after) return;
        if (note->index > span.until || !front_request_is_former(epoch, note->target)) continue;
        if (span.peers_only && note->target == e->o.self) continue;
        struct consumer *c = state_consumer_by_id(e->o.state, note->consumer);
        if (c == NULL) continue;
        if (c != asked) answer = wanted(ctx, c->engine);
        asked = c;
        if (!answer) continue;
        note->target = 0;
        ack_report_guessed(c->engine, note->sseq, note->cseq);
    }
}
