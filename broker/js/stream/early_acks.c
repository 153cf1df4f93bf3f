/* early_acks.c - see early_acks.h. A queue has one sender's acks for one consumer name. The acks of
 * one event-loop iteration form a batch, which shares a linearizable read. */
#include "broker/js/stream/early_acks.h"

#include <stdlib.h>

#include "broker/core/imports.h"
#include "broker/core/sender.h"
#include "broker/js/common/engine_read.h"
#include "broker/js/common/runtime.h"
#include "broker/js/stream/engine_nobody.h"

/* While so much of an account waits for reads, a sender that adds acks is paused. */
#define PAUSE_BYTES (JS_READ_BYTES / 2)
#define BUSY_NS (2 * NS_PER_MS)

struct early_ack {
    struct front_request *request; /* A reference, or NULL. */
    uint32_t consumer;             /* The id of the consumer that had the name then, or 0. */
    bool taken;                    /* That consumer has got the ack. */
    bool imported;
};

struct ack_queue {
    uint64_t key;
    struct js_account *account;
    struct sender *from;
    early_acks_deliver *deliver;
    struct list batches;
    struct early_batch *last; /* The queue ends with the release of this batch. */
    uint32_t taken_by;        /* The consumer that has got all these acks; 0 if none has. */
    bool paused;
};

struct early_batch {
    struct list_node node;
    struct ack_queue *queue;
    struct js_read read;
    uint64_t round;
    bool ready;
    struct writer acks; /* Each is a struct early_ack, and text32 subject, reply and body. */
};

struct early_acks {
    struct map queues;
    const struct early_ack *released; /* The ack that `deliver` is getting, or NULL. */
    log_index index;                  /* The commit index that its read has found. */
};

/* ---- releasing ---- */

static void release_ack(const struct early_batch *b, const struct early_ack *ack, struct message *m)
{
    const struct ack_queue *q = b->queue;
    struct engine *e = q->account->engine;
    if (!e->started || front_request_ended(ack->request)) return;
    m->account = q->account->account;
    m->from = q->from;
    m->request = ack->request;
    m->imported = ack->imported;
    e->early_acks->released = ack;
    e->early_acks->index = b->read.index;
    bool taken = q->deliver(q->account, m);
    e->early_acks->released = NULL;
    if (taken) engine_read_note_write(e, q->from);
    bool silent = q->from != NULL && q->from->kind == SENDER_CLIENT && !q->from->no_responders;
    if (taken || ack->taken || silent || m->reply.bytes == 0) return;
    if (!router_heard(e->o.router, m->account, m->subject))
        engine_nobody_say(e, m->account, m->reply, m->subject);
}

static void release_batch(struct early_batch *b)
{
    for (struct reader r = reader_of(b->acks.base, b->acks.bytes); reader_left(&r) != 0;) {
        struct early_ack ack;
        struct message m = {0};
        struct text head = reader_text(&r, sizeof ack);
        CHECK(head.at != NULL);
        memcpy(&ack, head.at, sizeof ack);
        m.subject = reader_text32(&r);
        m.reply = reader_text32(&r);
        m.body = reader_text32(&r);
        CHECK(!r.bad);
        release_ack(b, &ack, &m);
        front_request_release(ack.request);
    }
    engine_read_end(&b->read);
    list_remove(&b->node);
    writer_free(&b->acks);
    free(b);
}

static void read_done(struct js_read *r)
{
    struct early_batch *done = CONTAINER_OF(r, struct early_batch, read);
    struct ack_queue *q = done->queue;
    struct engine *e = q->account->engine;
    done->ready = true;
    LIST_FOREACH_SAFE (struct early_batch, b, &q->batches, node) {
        if (!b->ready) return;
        release_batch(b);
    }
    (void)map_take_u64(&e->early_acks->queues, q->key);
    if (e->early_acks->queues.count == 0) map_free(&e->early_acks->queues);
    if (q->paused) sender_resume(q->from);
    sender_release(q->from);
    free(q);
    engine_drop(e);
}

static enum early_acks_verdict judge_released(const struct early_acks *all,
                                              const struct consumer *c)
{
    const struct js_consumer *jc = c == NULL ? NULL : c->engine;
    if (jc == NULL) return EARLY_ACKS_NOW;
    if (c->id == all->released->consumer)
        return all->released->taken ? EARLY_ACKS_OUTDATED : EARLY_ACKS_NOW;
    return all->index < jc->opened ? EARLY_ACKS_OUTDATED : EARLY_ACKS_NOW;
}

/* ---- keeping ---- */

static uint64_t
queue_key(const struct js_account *ja, const struct message *m, const struct ack_subject *s)
{
    const uintptr_t owners[] = {(uintptr_t)ja, (uintptr_t)m->from};
    uint64_t key = map_hash(ja->engine->boots, (struct text){(const char *)owners, sizeof owners});
    return map_hash(map_hash(key, s->stream), s->consumer) | 1U;
}

static struct early_batch *add_batch(struct ack_queue *q)
{
    struct early_batch *b = check_alloc(sizeof *b);
    b->queue = q;
    q->last = b;
    b->round = engine_read_round(q->account->engine);
    b->read = (struct js_read){.done = read_done, .bytes = sizeof *b + sizeof *q};
    list_push_back(&q->batches, &b->node);
    engine_read(q->account, &b->read);
    return b;
}

/* An ack that only waits for earlier ones starts no read, so that a busy sender's queue ends. */
static void keep(struct ack_queue *q, const struct message *m, struct early_ack ack, bool reads)
{
    struct early_batch *b = q->last;
    if (b == NULL || (reads && b->round != engine_read_round(q->account->engine))) b = add_batch(q);
    size_t before = b->acks.bytes;
    ack.request = front_request_ref(m->request);
    ack.imported = m->imported;
    writer_put(&b->acks, &ack, sizeof ack);
    writer_text32(&b->acks, m->subject);
    writer_text32(&b->acks, m->reply);
    writer_text32(&b->acks, m->body);
    engine_read_grow(&b->read, b->acks.bytes - before);
    if (!ack.taken || ack.consumer != q->taken_by) q->taken_by = 0;
    if (!q->paused && q->account->read_bytes > PAUSE_BYTES) q->paused = sender_pause(q->from);
}

/* Returns whether the ack may be for a consumer that has replaced `c`. Both may have made the very
 * same delivery. But while this node is busy delivering, an ack that fits is not worth a copy. */
static bool
is_doubtful(const struct engine *e, const struct consumer *c, const struct ack_subject *s)
{
    const struct js_consumer *jc = c->engine;
    struct consumer_pending p;
    if (jc == NULL || env_mono(e->o.env).ns - jc->client.sent_at.ns > BUSY_NS) return true;
    return pending_resident(&c->pending, s->sseq) &&
           (!pending_find(&c->pending, s->sseq, &p) || p.cseq != s->cseq);
}

enum early_acks_verdict early_acks_judge(struct js_account *ja,
                                         const struct message *m,
                                         const struct ack_subject *s,
                                         const struct consumer *c,
                                         early_acks_deliver *deliver)
{
    struct engine *e = ja->engine;
    struct early_acks *all = e->early_acks;
    if (all->released != NULL) return judge_released(all, c);
    if (!e->started || e->o.cluster == NULL || !ja->account->jetstream || s->sseq == 0)
        return EARLY_ACKS_NOW;
    if (c != NULL && c->local) return EARLY_ACKS_NOW;
    struct ack_queue *q =
        all->queues.count == 0 ? NULL : map_get_u64(&all->queues, queue_key(ja, m, s));
    bool behind = q != NULL && (c == NULL || q->taken_by != c->id);
    bool doubts = !engine_nobody_knows_all(e) && (c == NULL || is_doubtful(e, c, s));
    if ((!behind && !doubts) || engine_read_full(ja)) return EARLY_ACKS_NOW;
    /* The acks for another account's consumers would all cost a read. */
    if (c == NULL && imports_has_service(e->o.router, m)) return EARLY_ACKS_NOW;
    const struct early_ack ack = {.consumer = c == NULL ? 0 : c->id, .taken = c != NULL && !behind};
    if (q == NULL) {
        q = check_alloc(sizeof *q);
        *q = (struct ack_queue){.key = queue_key(ja, m, s),
                                .account = ja,
                                .from = sender_ref(m->from),
                                .deliver = deliver,
                                .taken_by = ack.consumer};
        list_init(&q->batches);
        map_put_u64(&all->queues, q->key, q);
        engine_hold(e);
    }
    keep(q, m, ack, doubts && (c == NULL || !behind));
    return ack.taken ? EARLY_ACKS_NOW : EARLY_ACKS_LATER;
}

void early_acks_init(struct engine *e)
{
    e->early_acks = arena_alloc(&e->parts, sizeof *e->early_acks);
}
