#include "broker/js/consumer/member_queue.h"

#include <stdlib.h>
#include <string.h>

#include "broker/js/common/runtime.h"
#include "store/base/array.h"

#define REPORTS_PER_WAIT 8
#define COMMAND_SEQS 4096
#define SWEEP_ACKS 1024 /* Fewer acks than these wait for the next report. */
#define FORGET_WAITS 16 /* A member that is silent for so many ack waits has lost its queue. */

struct queued {
    uint64_t cseq;
    stream_seq sseq;
    uint64_t member;
    uint64_t touched_ns; /* When it was sent, or last found behind an ack. */
    bool shared;         /* `member` is a link, behind which several members may take turns. */
    bool heard;          /* Acknowledged in some way since the last sweep. */
    bool done;           /* The member has settled or skipped it. */
    bool owed;           /* The next report restarts its wait. */
};

struct member_queue {
    struct js_consumer *consumer;
    struct queued *at; /* By consumer sequence. */
    size_t count, max;
    size_t heard; /* Acks since the last sweep. */
    struct wheel_entry timer;
    uint64_t reported_ns;
};

static uint64_t now_ns(const struct member_queue *q)
{
    return env_mono(q->consumer->engine->o.env).ns;
}

static uint64_t wait_ns(const struct member_queue *q)
{
    return (uint64_t)q->consumer->consumer->config.ack_wait_ns;
}

/* Adds the member to the set if `add` is true. Returns whether it was in the set before. */
static bool among(struct map *members, struct queued *d, bool add)
{
    if (map_get_u64(members, d->member) != NULL) return true;
    if (add) map_put_u64(members, d->member, d);
    return false;
}

/* Finds the deliveries behind an ack and those that were skipped, and forgets what is over. */
static void sweep(struct member_queue *q)
{
    struct map before = {0};
    struct map after = {0};
    uint64_t now = now_ns(q);
    size_t kept = 0;
    for (struct queued *d = q->at; d < q->at + q->count; d++) {
        if (!among(&before, d, d->heard) || d->done) continue;
        d->owed = true;
        d->touched_ns = now;
    }
    for (size_t i = q->count; i-- > 0;) {
        struct queued *d = &q->at[i];
        if (!d->shared && among(&after, d, d->heard) && !d->heard) d->done = true;
    }
    map_free(&before);
    map_free(&after);
    for (struct queued *d = q->at; d < q->at + q->count; d++) {
        d->heard = false;
        bool over = d->done || (now - d->touched_ns) / FORGET_WAITS > wait_ns(q);
        if (d->owed || !over) q->at[kept++] = *d;
    }
    q->count = kept;
    q->heard = 0;
}

static void propose(const struct js_consumer *jc, stream_seq *seqs, size_t count, uint64_t cseq)
{
    struct command_ack c = {.stream = jc->consumer->stream->id,
                            .consumer = jc->consumer->id,
                            .kind = ACK_QUEUED,
                            .cseq = cseq,
                            .seq_count = (uint32_t)count};
    if (count == 0) return;
    qsort(seqs, count, sizeof *seqs, array_compare_u64);
    entry_put_ack(propose_open(jc->engine->o.group, 80 + 10 * count), &c, seqs);
    propose_close(jc->engine->o.group, NULL);
}

static void report(struct wheel_entry *w)
{
    struct member_queue *q = CONTAINER_OF(w, struct member_queue, timer);
    const struct consumer *c = q->consumer->consumer;
    stream_seq seqs[COMMAND_SEQS];
    size_t count = 0;
    sweep(q);
    q->reported_ns = now_ns(q);
    for (struct queued *d = q->at; d < q->at + q->count; d++) {
        struct consumer_pending p;
        /* A message has one current delivery, so no sequence is listed twice. */
        if (d->owed && pending_find(&c->pending, d->sseq, &p) && p.cseq == d->cseq)
            seqs[count++] = d->sseq;
        d->owed = false;
        if (count < COMMAND_SEQS) continue;
        propose(q->consumer, seqs, count, c->delivered.cseq);
        count = 0;
    }
    propose(q->consumer, seqs, count, c->delivered.cseq);
    pending_trim(q->consumer->engine->o.state);
}

/* Returns false, and frees the queue, if the consumer doesn't have the setting. */
static bool wanted(struct js_consumer *jc)
{
    if (jc->consumer != NULL && jc->consumer->config.extend_ack_wait &&
        state_level(jc->engine->o.state) >= LEVEL_POLICIES)
        return true;
    member_queue_free(jc);
    return false;
}

/* Behind a link, a client that pulls is known by its inbox, whose last token may name the request.
 */
static uint64_t member_behind_link(const struct deliver_to *to)
{
    struct text inbox = to->subject;
    const char *first = memchr(inbox.at, '.', inbox.bytes);
    const char *last = memrchr(inbox.at, '.', inbox.bytes);
    if (first != last) inbox.bytes = (size_t)(last - inbox.at);
    return map_hash(to->holder, inbox);
}

void member_queue_sent(struct js_consumer *jc,
                       const struct state_item *item,
                       const struct deliver_to *to)
{
    if (!wanted(jc)) return;
    uintptr_t receiver = 0;
    if (jc->client.queue == NULL) {
        jc->client.queue = check_alloc(sizeof *jc->client.queue);
        *jc->client.queue = (struct member_queue){.consumer = jc, .timer.cb = report};
    }
    struct member_queue *q = jc->client.queue;
    if (q->count != 0 && item->cseq <= q->at[q->count - 1].cseq) q->count = 0; /* It was reset. */
    if (q->count == MEMBER_QUEUE_MAX) return;
    ARRAY_ROOM(q->at, q->max, q->count + 1, 64);
    q->at[q->count++] = (struct queued){.cseq = item->cseq,
                                        .sseq = item->sseq,
                                        .member = receiver != 0 ? receiver : member_behind_link(to),
                                        .touched_ns = now_ns(q),
                                        .shared = receiver == 0};
}

void member_queue_acked(struct js_consumer *jc, uint64_t cseq, bool working)
{
    struct member_queue *q = jc->client.queue;
    if (q == NULL || !wanted(jc)) return;
    size_t low = 0;
    size_t high = q->count;
    ARRAY_SEARCH(low, high, middle, q->at[middle].cseq < cseq);
    if (low < q->count && q->at[low].cseq == cseq) {
        q->at[low].heard = true;
        q->at[low].done |= !working;
        q->at[low].owed = false;
    }
    if (++q->heard >= SWEEP_ACKS && q->heard >= q->count / 4) sweep(q);
    if (wheel_pending(&q->timer)) return;
    uint64_t due_ns = q->reported_ns + wait_ns(q) / REPORTS_PER_WAIT;
    wheel_start(jc->engine->wheel, &q->timer, (struct mono){due_ns});
}

void member_queue_free(struct js_consumer *jc)
{
    struct member_queue *q = jc->client.queue;
    if (q == NULL) return;
    wheel_stop(&q->timer);
    free(q->at);
    free(q);
    jc->client.queue = NULL;
}
