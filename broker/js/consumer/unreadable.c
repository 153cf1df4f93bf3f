/* unreadable.c - who needs a message whose block must be read from disk waits until it is in
 * memory. Who needs one whose block is damaged waits while a peer is asked for its bytes
 * (cluster/recovery/repair.h), and is never told that it isn't there.
 *
 *   a request      is done again every 100 ms, for less than the 5 s that clients wait; then it
 *                  fails with an error that says what is wrong. On a single node at once.
 *   a consumer     stays where it is and looks again; nothing behind is delivered before.
 *   a delivery     that is committed, and whose message is damaged only on the node that sends, is
 *                  held there with all that follow it.
 *
 * A delivery is held, too, when this node hears of it late (deliver.c): until its state is that of
 * the others, which says if the message is still this client's. And it is held while its receiver
 * has no room (receivers_wait); deliveries for other pull requests then pass it. */

#include <stdlib.h>
#include <string.h>

#include "broker/js/common/runtime.h"
#include "broker/js/consumer/ack_extend.h"
#include "broker/js/consumer/ack_report.h"
#include "broker/js/consumer/deliver_send.h"
#include "broker/js/consumer/pull.h"
#include "broker/js/consumer/push.h"
#include "broker/js/consumer/unreadable.h"
#include "store/base/err.h"
#include "store/base/logger.h"

#define UNREADABLE_AGAIN_NS (100 * NS_PER_MS)
#define UNREADABLE_TRIES 45
#define UNREADABLE_HELD_MAX 16384 /* deliveries of one consumer; what is beyond comes back later */
#define UNREADABLE_AHEAD 16       /* Messages of a held delivery that are fetched at a time. */
#define UNREADABLE_LOG_NS (60 * NS_PER_S)

struct unreadable_waits {
    struct list reads, consumers; /* Those that wait for a block from the disk. */
    struct env_timer timer;       /* Retries the reads of corrupt messages. */
    struct engine *engine;
};

static void again(struct env_timer *t)
{
    struct engine *e = CONTAINER_OF(t, struct unreadable_waits, timer)->engine;
    list_splice(&e->reads, &e->unreadable);
    engine_wake(e);
}

void unreadable_init(struct engine *e)
{
    e->cold = arena_alloc(&e->parts, sizeof *e->cold);
    e->cold->engine = e;
    list_init(&e->unreadable);
    list_init(&e->no_room);
    list_init(&e->cold->reads);
    list_init(&e->cold->consumers);
    store_on_loaded(state_store(e->o.state), unreadable_loaded, e);
    env_timer_init(e->o.env, &e->cold->timer, again);
}

void unreadable_free(struct engine *e)
{
    env_timer_stop(&e->cold->timer);
    list_splice(&e->reads, &e->unreadable);
    list_splice(&e->reads, &e->cold->reads);
    list_splice(&e->reads, &e->no_room);
    store_on_loaded(state_store(e->o.state), NULL, NULL);
}

/* ---- on disk, and being read ---- */

void unreadable_read(struct engine *e, struct js_read *r, const struct store_cursor *c)
{
    r->block = c->waits;
    r->block_tries = c->tries;
    list_push_back(&e->cold->reads, &r->node);
}

bool unreadable_page(struct js_consumer *jc, const struct pending *set, stream_seq seq, unsigned *waits)
{
    if (pending_fetch(set, seq)) return true;
    if (list_linked(&jc->cold)) return false;
    if ((*waits)++ >= STORE_READ_TRIES) return true;
    jc->cursor.waits = 0; /* The store does not say which page it has read. */
    list_push_back(&jc->engine->cold->consumers, &jc->cold);
    return false;
}

void unreadable_loaded(void *ctx, uint64_t block)
{
    struct engine *e = ctx;
    struct list now;
    if (!e->started) return;
    LIST_FOREACH_SAFE (struct js_consumer, jc, &e->cold->consumers, cold) {
        if (jc->cursor.waits != 0 && jc->cursor.waits != block) continue;
        list_remove(&jc->cold);
        engine_consumer_dirty(jc);
    }
    list_init(&now);
    LIST_FOREACH_SAFE (struct js_read, r, &e->cold->reads, node) {
        if (r->block != 0 && r->block != block) continue;
        list_remove(&r->node);
        list_push_back(&now, &r->node);
    }
    engine_read_resume(e, &now);
}

/* ---- damaged ---- */

bool unreadable_wait(struct engine *e, struct js_read *r)
{
    return engine_clustered(e) && unreadable_again(e, r);
}

bool unreadable_again(struct engine *e, struct js_read *r)
{
    if (!e->started || r->tries >= UNREADABLE_TRIES) return false;
    r->tries++;
    if (list_empty(&e->unreadable)) env_timer_start(&e->cold->timer, UNREADABLE_AGAIN_NS);
    list_push_back(&e->unreadable, &r->node);
    return true;
}

void unreadable_consumer(struct js_consumer *jc)
{
    struct engine *e = jc->engine;
    struct mono now = env_mono(e->o.env);
    jc->unreadable = true;
    if (jc->cursor.tries != 0) { /* not damaged: on its way */
        if (!list_linked(&jc->cold)) list_push_back(&e->cold->consumers, &jc->cold);
        return;
    }
    wheel_start(e->wheel, &jc->leader.pace, (struct mono){now.ns + UNREADABLE_AGAIN_NS});
    if (jc->unreadable_at.ns != 0 && now.ns - jc->unreadable_at.ns < UNREADABLE_LOG_NS) return;
    jc->unreadable_at = now;
    LOG_CODE(ERR, LOG_CORRUPT, "stream %s: a message can't be read: consumer %.*s waits for it",
             jc->stream->name, (int)jc->consumer->name.bytes, jc->consumer->name.at);
}

/* ---- deliveries that are committed ---- */

struct unreadable_held {
    struct unreadable_held *next;
    uint64_t request, holder;
    size_t from, count;
    size_t fetched; /* The items below this one were fetched ahead. */
    uint8_t tries;  /* The waits for item `from`. The consumer's cursor may be closed meanwhile. */
    struct mono no_room_since; /* 0: it has not waited for room at its receiver. */
    struct state_item items[];
};

bool unreadable_hold(struct js_consumer *jc, const struct state_delivery *d, size_t from)
{
    struct unreadable_held **end = &jc->client.held;
    size_t held = 0;
    for (; *end != NULL; end = &(*end)->next)
        held++;
    if (held == UNREADABLE_HELD_MAX) return false;
    size_t count = d->count - from;
    struct unreadable_held *h = check_alloc(sizeof *h + count * sizeof h->items[0]);
    h->request = d->request;
    h->holder = d->holder;
    h->count = count;
    if (count != 0) memcpy(h->items, d->items + from, count * sizeof h->items[0]);
    *end = h;
    jc->engine->holding++;
    if (!jc->push) pull_count_held(jc->engine, h->request, 1);
    if (held == 0) jc->client.rounds = 0;
    /* Otherwise it waits already, for the first of them. */
    if (held == 0 || !jc->unreadable) engine_consumer_dirty(jc);
    return true;
}

uint64_t unreadable_held_count(const struct js_consumer *jc)
{
    uint64_t count = 0;
    for (const struct unreadable_held *h = jc->client.held; h != NULL; h = h->next)
        count += h->count;
    return count;
}

bool unreadable_report_held(struct js_consumer *jc)
{
    uint64_t now_ns = env_mono(jc->engine->o.env).ns;
    bool any = false;
    struct ack_report report = {.consumer = jc};
    for (const struct unreadable_held *h = jc->client.held; h != NULL; h = h->next) {
        if (h->no_room_since.ns == 0 || now_ns - h->no_room_since.ns > RATE_LIMIT_EXTENDS_NS)
            continue;
        ack_report_waiting(&report, h->items + h->from, h->count - h->from);
        any = true;
    }
    ack_report_end(&report);
    return any;
}

/* The messages of a filtered consumer may each lie in another block. Each is fetched once: in a
 * small cache, repeated fetches would evict the block that the delivery waits for. */
static void fetch_ahead(const struct js_consumer *jc, struct unreadable_held *h)
{
    struct store_cursor cursor = {.patient = true};
    struct store_msg m;
    if (h->fetched <= h->from) h->fetched = h->from + 1;
    for (; h->fetched < h->count && h->fetched <= h->from + UNREADABLE_AHEAD; h->fetched++) {
        cursor.tries = 0;
        int rc = store_get(jc->consumer->stream->store, h->items[h->fetched].sseq, &cursor, &m);
        if (rc != 0 && rc != E_BUSY) break;
    }
    store_cursor_close(&cursor);
}

/* This node may have stood still during a first read, but hardly again during the next: then it is
 * the others who take longer than ack_wait allows, and would for ever. */
void unreadable_release(struct js_consumer *jc)
{
    struct unreadable_held **at = &jc->client.held;
    struct unreadable_held *h;
    while (jc->consumer != NULL && (h = *at) != NULL) {
        if (!deliver_current(jc) && jc->client.rounds < 2) {
            engine_read_consumer(jc);
            return;
        }
        struct state_delivery d = {.target = jc->engine->o.self,
                                   .request = h->request,
                                   .holder = h->holder,
                                   .items = h->items + h->from,
                                   .count = h->count - h->from};
        jc->cursor.tries = h->tries;
        h->from += deliver_out(jc, &d);
        h->tries = jc->cursor.tries;
        if (jc->client.no_room) {
            if (h->no_room_since.ns == 0) h->no_room_since = env_mono(jc->engine->o.env);
            ack_extend_held(jc);
            at = &h->next;
            continue;
        }
        if (h->from < h->count) {
            if (jc->cursor.tries != 0) fetch_ahead(jc, h);
            unreadable_consumer(jc);
            return;
        }
        *at = h->next;
        jc->engine->holding--;
        if (jc->push) {
            push_resume(jc);
        } else {
            pull_count_held(jc->engine, h->request, -1);
        }
        free(h);
    }
    jc->client.rounds = 0;
}

void unreadable_end(struct js_consumer *jc)
{
    struct unreadable_held *h;
    list_remove(&jc->cold);
    list_remove(&jc->client.round);
    while ((h = jc->client.held) != NULL) {
        jc->client.held = h->next;
        jc->engine->holding--;
        free(h);
    }
}
