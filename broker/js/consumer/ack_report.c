#include "broker/js/consumer/ack_report.h"

#include <stdlib.h>

#include "broker/js/common/runtime.h"
#include "broker/js/consumer/recall.h"
#include "store/base/array.h"
#include "store/base/bug.h"
#include "store/state/paged/pending.h"

#define UNSENT_DELAY_NS (100 * (int64_t)NS_PER_MS)
/* Time for the acks of deliveries that did arrive, here or at another front that left the node. */
#define GUESS_DELAY_NS (200 * (int64_t)NS_PER_MS)

static void propose(const struct js_consumer *jc, struct command_ack c, const stream_seq *seqs)
{
    struct group *group = jc->engine->o.group;
    CHECK(c.seq_count != 0);
    c.stream = jc->consumer->stream->id;
    c.consumer = jc->consumer->id;
    entry_put_ack(propose_open(group, 80 + 10 * (size_t)c.seq_count), &c, seqs);
    propose_close(group, NULL);
}

static void take_back(const struct js_consumer *jc,
                      enum ack_kind kind,
                      const struct consumer_pending *p,
                      int64_t delay_ns)
{
    const struct command_ack c = {
        .kind = (uint8_t)kind, .delay_ns = delay_ns, .cseq = p->cseq, .seq_count = 1};
    propose(jc, c, &p->sseq);
}

/* Returns false if the delivery is known to be over. Reads no page, since apply checks again. */
static bool may_be_pending(const struct consumer *c, stream_seq sseq, uint64_t cseq)
{
    struct consumer_pending p;
    if (!pending_resident(&c->pending, sseq)) return true;
    return pending_find(&c->pending, sseq, &p) && p.cseq == cseq && p.delay_ns < 0;
}

void ack_report_end(struct ack_report *r)
{
    const struct js_consumer *jc = r->consumer;
    size_t count = 0;
    qsort(r->waiting, r->count, sizeof r->waiting[0], array_compare_u64);
    for (size_t i = 0; i < r->count; i++) {
        if (count == 0 || r->waiting[i] != r->waiting[count - 1])
            r->waiting[count++] = r->waiting[i];
    }
    r->count = 0;
    if (count == 0 || jc->engine->leader == 0) return;
    /* ACK_PROGRESS would undo a NAK of another connection that is on its way through the log. */
    bool keeps_naks = state_level(jc->engine->o.state) >= LEVEL_POLICIES;
    const struct command_ack c = {.kind = keeps_naks ? ACK_QUEUED : ACK_PROGRESS,
                                  .cseq = jc->consumer->delivered.cseq,
                                  .seq_count = (uint32_t)count};
    propose(jc, c, r->waiting);
}

static void add_waiting(struct ack_report *r, stream_seq sseq)
{
    r->waiting[r->count++] = sseq;
    if (r->count == ARRAY_COUNT(r->waiting)) ack_report_end(r);
}

void ack_report_add(struct ack_report *r, enum ack_verdict v, const struct consumer_pending *p)
{
    const struct js_consumer *jc = r->consumer;
    CHECK(jc->consumer != NULL && p->delay_ns < 0);
    switch (v) {
    case VERDICT_NONE:
        return;
    case VERDICT_WAITING:
        if (!BUG(WAITING_IGNORED)) add_waiting(r, p->sseq);
        return;
    case VERDICT_LOST:
        if (consumer_redelivers_on_loss(jc->consumer) && !BUG(LOST_IGNORED))
            take_back(jc, ACK_LOST, p, 0);
        return;
    case VERDICT_UNSENT:
        if (!BUG(UNSENT_IGNORED)) take_back(jc, ACK_UNSENT, p, 0);
        return;
    }
}

void ack_report_waiting(struct ack_report *r, const struct state_item *items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (may_be_pending(r->consumer->consumer, items[i].sseq, items[i].cseq))
            add_waiting(r, items[i].sseq);
    }
}

void ack_report_unsent(struct js_consumer *jc, const struct state_item *items, size_t count)
{
    const struct consumer *c = jc->consumer;
    /* Nodes of an earlier version only know a NAK, which uses up one of max_deliver. */
    bool counts = state_level(jc->engine->o.state) < LEVEL_UNSENT;
    for (size_t i = 0; c != NULL && i < count; i++) {
        struct consumer_pending p;
        if (!pending_find(&c->pending, items[i].sseq, &p) || p.cseq != items[i].cseq) continue;
        if (counts && c->config.max_deliver > 0 && p.deliveries >= (uint64_t)c->config.max_deliver)
            continue;
        take_back(jc, counts ? ACK_NAK : ACK_UNSENT, &p, UNSENT_DELAY_NS);
        recall_returning(jc->engine, p.holder);
    }
}

void ack_report_guessed(struct js_consumer *jc, stream_seq sseq, uint64_t cseq)
{
    const struct consumer *c = jc->consumer;
    if (!may_be_pending(c, sseq, cseq)) return;
    /* The delivery may have arrived, so it counts, unless that would use up max_deliver. Apply does
     * not compare a NAK with the delivery, so the message must be known to be pending. */
    bool counts = pending_resident(&c->pending, sseq) && c->config.max_deliver <= 0;
    const struct consumer_pending p = {.sseq = sseq, .cseq = cseq};
    take_back(jc, counts ? ACK_NAK : ACK_UNSENT, &p, GUESS_DELAY_NS);
}
