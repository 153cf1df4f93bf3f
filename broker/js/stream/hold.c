/* hold.c - see hold.h. Each sender with held messages has a queue. A message is released when it is
 * ready and first in its queue. Only the end of a read releases messages, so that never happens
 * inside a delivery or inside apply. */
#include "broker/js/stream/hold.h"

#include <stdlib.h>

#include "broker/core/sender.h"
#include "broker/js/common/engine_read.h"
#include "broker/js/common/runtime.h"
#include "broker/js/stream/engine_nobody.h"
#include "broker/js/stream/publish.h"

#define PAUSE_BYTES MIB(1)      /* With so much in its queue, a sender is paused. */
#define QUEUE_BYTES_MAX MIB(64) /* The publishes of one that cannot be paused are refused then. */

struct hold {
    struct map queues; /* By sender. */
    bool releasing;    /* A held message is being routed. */
};

struct hold_queue {
    struct engine *engine;
    struct sender *from;
    struct list
        again; /* Publishes that were proposed before. They are older than all in `fresh`. */
    struct list fresh;
    size_t bytes;
    uint64_t subject_changes; /* The engine's count when the queue began. */
    bool paused;
};

struct held {
    struct list_node node;
    struct hold_queue *queue;
    struct js_read read;
    bool ready;
    bool unheard; /* No subscriber has got it yet. */
    size_t bytes;
    struct js_stream *stream; /* The one receiver, with a reference; NULL: the router decides. */
    struct fast_origin fast;
    struct message m; /* Its account is NULL in a reserved place. Its texts follow the struct. */
};

static uint64_t queue_key(const struct sender *from)
{
    return (uintptr_t)from | 1U;
}

static struct hold_queue *queue_of(struct engine *e, struct sender *from)
{
    struct hold_queue *q = map_get_u64(&e->hold->queues, queue_key(from));
    if (q != NULL) return q;
    q = check_alloc(sizeof *q);
    q->engine = e;
    q->from = sender_ref(from);
    q->subject_changes = e->subject_changes;
    list_init(&q->again);
    list_init(&q->fresh);
    map_put_u64(&e->hold->queues, queue_key(from), q);
    engine_hold(e);
    return q;
}

static void queue_free(struct hold_queue *q)
{
    struct engine *e = q->engine;
    CHECK(q->bytes == 0);
    (void)map_take_u64(&e->hold->queues, queue_key(q->from));
    if (e->hold->queues.count == 0) map_free(&e->hold->queues);
    if (q->paused) sender_resume(q->from);
    sender_release(q->from);
    free(q);
    engine_drop(e);
}

static struct held *held_new(struct hold_queue *q, const struct message *m)
{
    struct text fast_reply = m->fast != NULL ? m->fast->reply : (struct text){0};
    size_t bytes = sizeof(struct held) + m->subject.bytes + m->reply.bytes + m->deliver.bytes +
                   m->header.bytes + m->body.bytes + fast_reply.bytes + 1;
    struct held *h = check_alloc(bytes);
    char *at = (char *)(h + 1);
    h->queue = q;
    h->bytes = bytes;
    q->bytes += bytes;
    h->m = *m;
    h->m.owner = (struct slice){0};
    h->m.search = NULL;
    h->m.holder = 0;
    h->m.group = (struct text){0};
    struct text *texts[] = {&h->m.subject, &h->m.reply, &h->m.deliver, &h->m.header, &h->m.body};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        *texts[i] = text_copy_to(&at, *texts[i]);
    if (m->fast != NULL) {
        h->fast = (struct fast_origin){m->fast->account, text_copy_to(&at, fast_reply), false};
        h->m.fast = &h->fast;
    }
    (void)trace_ref(m->trace);
    (void)front_request_ref(m->request);
    return h;
}

static void held_free(struct held *h)
{
    h->queue->bytes -= h->bytes;
    list_remove(&h->node);
    trace_release(h->m.trace);
    front_request_release(h->m.request);
    if (h->stream != NULL) engine_stream_release(h->stream);
    free(h);
}

/* ---- releasing ---- */

static void held_route(struct engine *e, const struct held *h)
{
    const struct message *m = &h->m;
    bool taken = false;
    if (!e->started || m->account == NULL || front_request_ended(m->request)) return;
    e->hold->releasing = true;
    if (h->unheard) {
        taken = router_publish(e->o.router, m) != 0;
    } else if (h->stream != NULL && h->stream->stream != NULL) {
        taken = publish_receive(h->stream, m);
    } else { /* Its subscribers have it already, or came too late. */
        taken = router_publish_engine(e->o.router, m);
    }
    e->hold->releasing = false;
    bool silent = m->from != NULL && m->from->kind == SENDER_CLIENT && !m->from->no_responders;
    if (!taken && !silent) engine_nobody_say(e, m->account, m->reply, m->subject);
}

static void queue_release(struct hold_queue *q)
{
    for (;;) {
        struct list_node *first = list_first(list_empty(&q->again) ? &q->fresh : &q->again);
        if (first == NULL) break;
        struct held *h = CONTAINER_OF(first, struct held, node);
        if (!h->ready) return;
        held_route(q->engine, h);
        held_free(h);
    }
    queue_free(q);
}

static void read_done(struct js_read *r)
{
    struct held *h = CONTAINER_OF(r, struct held, read);
    engine_read_end(r);
    h->ready = true;
    queue_release(h->queue);
}

/* The read also waits for the sender's earlier publishes, which may have to be routed again. */
static void held_read(struct held *h, struct js_account *ja)
{
    h->read = (struct js_read){.done = read_done, .bytes = h->bytes, .after = h->queue->from};
    engine_read(ja, &h->read);
}

/* ---- holding ---- */

void hold_init(struct engine *e)
{
    e->hold = arena_alloc(&e->parts, sizeof *e->hold);
}

bool hold_is_releasing(const struct engine *e)
{
    return e->hold->releasing;
}

void hold_unheard(struct js_account *ja, const struct message *m)
{
    struct hold_queue *q = queue_of(ja->engine, m->from);
    struct held *h = held_new(q, m);
    h->unheard = true;
    list_push_back(&q->fresh, &h->node);
    held_read(h, ja);
}

/* Pauses the sender of a long queue. Returns false if the message is refused instead. */
static bool queue_admits(struct hold_queue *q, const struct message *m)
{
    if (q->bytes > PAUSE_BYTES && !q->paused) q->paused = sender_pause(m->from);
    if (q->bytes <= QUEUE_BYTES_MAX || q->paused) return true;
    engine_nobody_say(q->engine, m->account, m->reply, m->subject);
    return false;
}

void hold_early(struct js_account *ja, const struct message *m)
{
    struct hold_queue *q = queue_of(ja->engine, m->from);
    q->subject_changes = 0; /* The stream may be applied already. */
    if (!queue_admits(q, m)) return;
    struct held *h = held_new(q, m);
    list_push_back(&q->fresh, &h->node);
    held_read(h, ja);
}

/* It starts no read and pauses nobody, since most such messages are core traffic. */
bool hold_follower(struct engine *e, const struct message *m)
{
    if (e->hold->queues.count == 0 || e->hold->releasing) return false;
    struct hold_queue *q = map_get_u64(&e->hold->queues, queue_key(m->from));
    if (q == NULL || q->bytes > PAUSE_BYTES) return false;
    struct held *h = held_new(q, m);
    h->ready = true;
    list_push_back(&q->fresh, &h->node);
    return true;
}

bool hold_behind(struct js_stream *js, const struct message *m)
{
    struct engine *e = js->engine;
    if (e->hold->queues.count == 0 || e->hold->releasing) return false;
    struct hold_queue *q = map_get_u64(&e->hold->queues, queue_key(m->from));
    if (q == NULL || q->subject_changes == e->subject_changes) return false;
    if (!queue_admits(q, m)) return true;
    struct held *h = held_new(q, m);
    h->stream = engine_stream_ref(js);
    h->ready = true;
    list_push_back(&q->fresh, &h->node);
    return true;
}

struct held *hold_reserve(struct js_stream *js, struct sender *from)
{
    struct hold_queue *q = queue_of(js->engine, from);
    struct held *h = held_new(q, &(struct message){0});
    q->subject_changes = 0; /* The deletion counts as a change. */
    list_push_back(&q->again, &h->node);
    return h;
}

void hold_again(struct js_stream *js, struct held *place, const struct message *m)
{
    struct held *h = place;
    CHECK(!place->ready && place->m.account == NULL);
    if (m != NULL) {
        CHECK(m->from == place->queue->from);
        h = held_new(place->queue, m);
        h->unheard = true;
        list_insert_before(&place->node, &h->node);
        held_free(place);
    }
    if (js->engine->started) {
        held_read(h, js->account->engine);
    } else {
        h->ready = true;
        queue_release(h->queue);
    }
}
