#include "broker/js/consumer/member_queue.h"

#include <stdlib.h>
#include <string.h>

#include "broker/js/common/runtime.h"
#include "store/base/array.h"

#define REPORTS_PER_WAIT 8
#define COMMAND_SEQS 4096
#define SWEEP_ACKS 1024 /* Fewer acks than these wait for the next report. */
#define STRAYS_MAX 16
#define FORGET_WAITS 16 /* A member that is silent for so many ack waits has lost its queue. */

struct queued {
    uint64_t cseq;
    stream_seq sseq;
    uint64_t member;
    uint64_t touched_ns; /* When it was sent, or last found behind an ack. */
    bool shared;         /* `member` is a link, behind which several members may take turns. */
    bool heard;          /* Acknowledged in some way since the last sweep. */
    bool done;           /* The member has settled it. */
    bool passed;         /* The member has acknowledged a later one, so this one's turn has come. */
    bool owed;           /* The next report restarts its wait. */
};

/* The first ack of an unknown delivery, for one front (consumer_pending.holder). */
struct stray {
    uint64_t holder, cseq;
};

struct member_queue {
    struct js_consumer *consumer;
    struct queued *at; /* By consumer sequence. */
    size_t count, max;
    size_t heard;                    /* Acks since the last sweep. */
    struct stray strays[STRAYS_MAX]; /* Since the last report. */
    size_t stray_count;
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
        if (!among(&before, d, d->heard) || d->done || d->passed) continue;
        d->owed = true;
        d->touched_ns = now;
    }
    for (size_t i = q->count; i-- > 0;) {
        struct queued *d = &q->at[i];
        if (!d->shared && among(&after, d, d->heard)) d->passed = true;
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

/* The messages of one command. */
struct restarts {
    const struct js_consumer *consumer;
    stream_seq seqs[COMMAND_SEQS];
    size_t count;
};

static void propose(struct restarts *r)
{
    const struct js_consumer *jc = r->consumer;
    struct command_ack c = {.stream = jc->consumer->stream->id,
                            .consumer = jc->consumer->id,
                            .kind = ACK_QUEUED,
                            .cseq = jc->consumer->delivered.cseq,
                            .seq_count = (uint32_t)r->count};
    if (r->count == 0) return;
    qsort(r->seqs, r->count, sizeof r->seqs[0], array_compare_u64);
    entry_put_ack(propose_open(jc->engine->o.group, 80 + 10 * r->count), &c, r->seqs);
    propose_close(jc->engine->o.group, NULL);
    r->count = 0;
}

static void restart(struct restarts *r, stream_seq seq)
{
    r->seqs[r->count++] = seq;
    if (r->count == COMMAND_SEQS) propose(r);
}

static struct stray *stray_of(struct member_queue *q, uint64_t holder)
{
    for (size_t i = 0; i < q->stray_count; i++) {
        if (q->strays[i].holder == holder) return &q->strays[i];
    }
    return NULL;
}

static void report_strays(struct member_queue *q, struct restarts *r)
{
    const struct pending *pending = &q->consumer->consumer->pending;
    if (q->stray_count == 0 || pending->count > MEMBER_QUEUE_MAX) return;
    PENDING_FOREACH (p, pending) {
        const struct stray *stray = stray_of(q, p->holder);
        if (stray != NULL && p->cseq > stray->cseq) restart(r, p->sseq);
    }
    propose(r);
}

static void report(struct wheel_entry *w)
{
    struct member_queue *q = CONTAINER_OF(w, struct member_queue, timer);
    const struct pending *pending = &q->consumer->consumer->pending;
    struct restarts r = {.consumer = q->consumer};
    sweep(q);
    q->reported_ns = now_ns(q);
    for (struct queued *d = q->at; d < q->at + q->count; d++) {
        struct consumer_pending p;
        /* A message has one current delivery, so no sequence is listed twice. */
        if (d->owed && pending_find(pending, d->sseq, &p) && p.cseq == d->cseq)
            restart(&r, d->sseq);
        d->owed = false;
    }
    propose(&r);
    pending_trim(q->consumer->engine->o.state);
    report_strays(q, &r);
    q->stray_count = 0;
}

/* Returns NULL, and frees the queue, if the consumer doesn't have the setting. */
static struct member_queue *queue_of(struct js_consumer *jc)
{
    if (jc->consumer == NULL || !jc->consumer->config.extend_ack_wait ||
        state_level(jc->engine->o.state) < LEVEL_POLICIES) {
        member_queue_free(jc);
    } else if (jc->client.queue == NULL) {
        jc->client.queue = check_alloc(sizeof *jc->client.queue);
        *jc->client.queue = (struct member_queue){.consumer = jc, .timer.cb = report};
        jc->client.queue->max = 64;
        jc->client.queue->at = check_alloc(jc->client.queue->max * sizeof(struct queued));
    }
    return jc->client.queue;
}

/* Returns the index of the first delivery that is not before this one. */
static size_t place_of(const struct member_queue *q, uint64_t cseq)
{
    size_t low = 0;
    size_t high = q->count;
    ARRAY_SEARCH(low, high, middle, q->at[middle].cseq < cseq);
    return low;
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
    struct member_queue *q = queue_of(jc);
    if (q == NULL) return;
    uintptr_t receiver = router_receiver(jc->engine->o.router);
    size_t at = place_of(q, item->cseq);
    bool reset = at < q->count && (q->at[at].cseq == item->cseq ||
                                   q->at[q->count - 1].cseq > jc->consumer->delivered.cseq);
    if (reset) q->count = at = 0; /* The consumer counts from 1 again. */
    if (q->count == MEMBER_QUEUE_MAX) return;
    ARRAY_ROOM(q->at, q->max, q->count + 1, 64);
    memmove(&q->at[at + 1], &q->at[at], (q->count++ - at) * sizeof q->at[0]);
    q->at[at] = (struct queued){.cseq = item->cseq,
                                .sseq = item->sseq,
                                .member = receiver != 0 ? receiver : member_behind_link(to),
                                .touched_ns = now_ns(q),
                                .shared = receiver == 0};
}

static void note_stray(struct member_queue *q, const struct ack_subject *ack)
{
    const struct pending *pending = &q->consumer->consumer->pending;
    struct consumer_pending p;
    if (!pending_resident(pending, ack->sseq) || !pending_find(pending, ack->sseq, &p) ||
        p.cseq != ack->cseq)
        return;
    if (stray_of(q, p.holder) == NULL && q->stray_count < STRAYS_MAX)
        q->strays[q->stray_count++] = (struct stray){p.holder, p.cseq};
}

void member_queue_acked(struct js_consumer *jc, const struct ack_subject *ack, bool working)
{
    struct member_queue *q = queue_of(jc);
    if (q == NULL) return;
    struct queued *d = &q->at[place_of(q, ack->cseq)];
    if (d < q->at + q->count && d->cseq == ack->cseq) {
        d->heard = true;
        d->done |= !working;
        d->owed = false;
    } else {
        note_stray(q, ack);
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
