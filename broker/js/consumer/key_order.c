/* key_order.c - see key_order.h.
 *
 * The leader reads the stream once, in order. It delivers a message if its subject (its key) has
 * room and no earlier message waiting; otherwise the command holds the message (held.h). When an
 * ack gives a key room, the key becomes ready, and its next message is found by the store's search
 * for that subject. So a key costs one entry here, however many of its messages wait.
 *
 * Ready keys are served before the stream is read further. Every other key has an unacknowledged
 * message, so max_ack_pending limits the index. So does the memory budget.
 *
 * The index is not replicated. A new leader builds it from the pending and the held messages. Each
 * command names the token of the command before it, and apply refuses it if anything else has
 * changed the consumer's deliveries meanwhile. The leader then builds the index again. */
#include "broker/js/consumer/key_order.h"

#include <stdlib.h>
#include <string.h>

#include "broker/js/common/runtime.h"
#include "broker/js/consumer/unreadable.h"
#include "store/base/err.h"
#include "store/base/subject_match.h"
#include "store/state/consumer/held.h"

#define ENTRY_BYTES 64      /* About what a map needs for an entry, with its spare slots. */
#define BYTES_FREE KIB(256) /* An index may always grow to this size. */
#define STEPS_MAX 4096      /* Messages that are examined for one pick. */
#define SCAN_MAX 1000       /* Messages that one search for a subject examines. */
#define FETCH_PAGES 64      /* Read together. */

struct key {
    struct list_node ready;
    stream_seq next, last; /* Its held messages are within these; next is 0 if there is none. */
    uint32_t unacked;      /* Pending, or in a command in flight. */
    uint32_t bytes;
    char subject[];
};

enum key_phase { PHASE_PENDING, PHASE_HELD, PHASE_STREAM };

struct key_order {
    struct map keys;    /* By subject. */
    struct map unacked; /* The key of each sequence. */
    struct list ready;  /* Keys with room and held messages, in the order of their turns. */
    uint64_t ready_count;
    uint64_t token; /* The consumer's order_token once all commands in flight are applied. */
    uint64_t bytes; /* Charged to the memory budget. */
    uint32_t limit;
    enum key_phase phase; /* What is read next. */
    stream_seq after;     /* The position in the pending or held messages. */
    struct key *found;    /* The key of key_order_next's message; NULL if it has no entry. */
    unsigned waits;       /* For the read of a page of those. */
};

/* ---- the index ---- */

static struct text key_subject(const void *value)
{
    const struct key *k = value;
    return (struct text){k->subject, k->bytes};
}

static void charge(struct js_consumer *jc, int64_t bytes)
{
    jc->leader.order->bytes += (uint64_t)bytes;
    store_charge(state_store(jc->engine->o.state), bytes);
}

static struct key *key_new(struct js_consumer *jc, struct text subject)
{
    struct key *k = check_alloc(sizeof *k + subject.bytes);
    k->bytes = (uint32_t)subject.bytes;
    memcpy(k->subject, subject.at, subject.bytes);
    map_put(&jc->leader.order->keys, k);
    charge(jc, (int64_t)(sizeof *k + k->bytes + ENTRY_BYTES));
    return k;
}

static struct key *key_of(struct js_consumer *jc, struct text subject)
{
    struct key *k = map_get(&jc->leader.order->keys, subject);
    return k != NULL ? k : key_new(jc, subject);
}

/* Puts a key that has changed into the ready list or out of it, or frees it. */
static void key_changed(struct js_consumer *jc, struct key *k)
{
    struct key_order *o = jc->leader.order;
    bool ready = k->next != 0 && k->unacked < o->limit;
    if (ready && !list_linked(&k->ready)) {
        list_push_back(&o->ready, &k->ready);
        o->ready_count++;
    } else if (!ready && list_linked(&k->ready)) {
        list_remove(&k->ready);
        o->ready_count--;
    }
    if (k->next != 0 || k->unacked != 0) return;
    charge(jc, -(int64_t)(sizeof *k + k->bytes + ENTRY_BYTES));
    free(map_take(&o->keys, key_subject(k)));
}

static void add_unacked(struct js_consumer *jc, struct key *k, stream_seq seq)
{
    k->unacked++;
    map_put_u64(&jc->leader.order->unacked, seq, k);
    charge(jc, ENTRY_BYTES);
    key_changed(jc, k);
}

static void add_held(struct js_consumer *jc, struct key *k, stream_seq seq)
{
    if (k->next == 0) k->next = seq;
    k->last = seq;
    key_changed(jc, k);
}

static void pass_held(struct key *k, stream_seq seq)
{
    k->next = seq < k->last ? seq + 1 : 0;
}

void key_order_settled(struct js_consumer *jc, stream_seq seq)
{
    struct key *k = jc->leader.order == NULL ? NULL : map_take_u64(&jc->leader.order->unacked, seq);
    if (k == NULL) return;
    k->unacked--;
    charge(jc, -ENTRY_BYTES);
    key_changed(jc, k);
    engine_consumer_dirty(jc);
}

void key_order_free(struct js_consumer *jc)
{
    struct key_order *o = jc->leader.order;
    struct key *k;
    if (o == NULL) return;
    for (size_t at = 0; (k = map_next(&o->keys, &at)) != NULL;) {
        free(k);
    }
    charge(jc, -(int64_t)o->bytes);
    map_free(&o->keys);
    map_free(&o->unacked);
    free(o);
    jc->leader.order = NULL;
}

bool key_order_update(struct js_consumer *jc)
{
    const struct consumer *c = jc->consumer;
    struct key_order *o = jc->leader.order;
    bool ordered = held_ordered(c);
    if (jc->leader.flight_count != 0) return ordered == (o != NULL);
    if (o != NULL && ordered && o->token == c->order_token) return true;
    key_order_free(jc);
    if (!ordered) return true;
    o = jc->leader.order = check_alloc(sizeof *o);
    map_init(&o->keys, env_random(jc->engine->o.env), key_subject);
    map_init(&o->unacked, env_random(jc->engine->o.env), NULL);
    list_init(&o->ready);
    o->token = c->order_token;
    o->limit = held_limit(c) != 0 ? held_limit(c) : UINT32_MAX;
    jc->leader.position = 0;
    return true;
}

/* Returns true if the index may grow. If not, acks make it shrink. */
static bool may_grow(const struct js_consumer *jc)
{
    return jc->leader.order->bytes < BYTES_FREE ||
           store_charge_fits(state_store(jc->engine->o.state), 0);
}

uint64_t key_order_available(const struct js_consumer *jc)
{
    const struct key_order *o = jc->leader.order;
    const struct consumer *c = jc->consumer;
    if (!may_grow(jc)) return o->ready_count;
    uint64_t taken = jc->leader.passed_in_flight;
    uint64_t unread = c->num_pending > taken ? c->num_pending - taken : 0;
    return o->ready_count + unread + (o->phase == PHASE_STREAM ? 0 : c->held.count);
}

/* ---- picking ---- */

enum step { STEP_FOUND, STEP_AGAIN, STEP_STOP };

/* Returns true if the page is in memory. Otherwise it starts to read this page and the next ones,
 * and the consumer gets another turn after a read. */
static bool page_fetched(struct js_consumer *jc, struct pending *set, struct pending_range page)
{
    if (unreadable_page(jc, set, page.first, &jc->leader.order->waits)) return true;
    for (unsigned i = 1; i < FETCH_PAGES && pending_range_after(set, page.last, &page); i++) {
        (void)pending_fetch(set, page.first);
    }
    jc->unreadable = true;
    return false;
}

/* Indexes the next pending or held message. */
static enum step index_next(struct js_consumer *jc, struct deliver_picks *p)
{
    struct key_order *o = jc->leader.order;
    struct consumer *c = jc->consumer;
    struct pending *set = o->phase == PHASE_PENDING ? &c->pending : &c->held;
    struct pending_range page;
    struct consumer_pending item;
    struct store_head head;
    if (!pending_range_after(set, o->after, &page)) {
        o->phase++;
        o->after = 0;
        return STEP_AGAIN;
    }
    if (!page_fetched(jc, set, page)) return STEP_STOP;
    o->waits = 0;
    bool found = pending_walk(set, o->after, &item);
    CHECK(found);
    int rc = store_peek(c->stream->store, item.sseq, &jc->cursor, &head);
    if (rc != 0 && rc != E_NOTFOUND) {
        unreadable_consumer(jc);
        return STEP_STOP;
    }
    o->after = item.sseq;
    if (o->phase == PHASE_PENDING) {
        if (rc == 0) add_unacked(jc, key_of(jc, head.subject), item.sseq);
    } else if (rc == 0 && consumer_matches(c, head.subject)) {
        add_held(jc, key_of(jc, head.subject), item.sseq);
    } else {
        p->passed[p->passed_count++] = item.sseq;
    }
    return STEP_AGAIN;
}

/* Returns false if the message is known not to be held. Apply skips the others that aren't. */
static bool may_be_held(const struct js_consumer *jc, stream_seq seq)
{
    const struct consumer *c = jc->consumer;
    if (map_get_u64(&jc->leader.order->unacked, seq) != NULL) return false;
    if (seq > c->delivered.sseq || !pending_resident(&c->held, seq)) return true;
    return pending_find(&c->held, seq, NULL);
}

/* Finds the next held message of a ready key. */
static enum step next_of_key(struct js_consumer *jc, struct key *k, struct store_msg *m)
{
    struct text subject = key_subject(k);
    stream_seq from = k->next;
    jc->leader.order->found = k;
    /* A key's last message needs no search. A client can publish to "a.*", which is no filter. */
    size_t filters = from < k->last && subject_is_literal(subject) ? 1 : 0;
    int rc =
        store_next(jc->consumer->stream->store, &from, &subject, filters, SCAN_MAX, &jc->cursor, m);
    if (rc == 0 && m->seq <= k->last && text_equal(m->subject, subject) && may_be_held(jc, m->seq))
        return STEP_FOUND;
    if (rc == E_BUSY && from > k->next) jc->cursor.tries = 1; /* The search has advanced. */
    if (rc == 0 || rc == E_AGAIN || rc == E_BUSY) pass_held(k, from - 1);
    if (rc == E_NOTFOUND) k->next = 0;
    key_changed(jc, k);
    if (rc == 0 || rc == E_NOTFOUND) return STEP_AGAIN;
    if (rc == E_AGAIN) {
        engine_consumer_later(jc);
    } else {
        unreadable_consumer(jc);
    }
    return STEP_STOP;
}

/* Reads the next message of the stream, and holds it unless its key has room. */
static enum step
next_of_stream(struct js_consumer *jc, struct deliver_picks *p, struct store_msg *m)
{
    if (jc->consumer->num_pending == 0 || deliver_next(jc, m) != 0) return STEP_STOP;
    struct key *k = jc->leader.order->found = map_get(&jc->leader.order->keys, m->subject);
    if (k == NULL || (k->next == 0 && k->unacked < jc->leader.order->limit)) return STEP_FOUND;
    add_held(jc, k, m->seq);
    p->passed[p->passed_count++] = jc->leader.position = m->seq;
    return STEP_AGAIN;
}

bool key_order_next(struct js_consumer *jc, struct deliver_picks *p, struct store_msg *m)
{
    struct key_order *o = jc->leader.order;
    for (unsigned i = 0; i < STEPS_MAX && p->passed_count < ARRAY_COUNT(p->passed); i++) {
        enum step step = STEP_STOP;
        if (!list_empty(&o->ready)) {
            step = next_of_key(jc, CONTAINER_OF(list_first(&o->ready), struct key, ready), m);
        } else if (may_grow(jc)) {
            step = o->phase == PHASE_STREAM ? next_of_stream(jc, p, m) : index_next(jc, p);
        }
        if (step != STEP_AGAIN) return step == STEP_FOUND;
    }
    engine_consumer_later(jc);
    return false;
}

void key_order_take(struct js_consumer *jc, const struct store_msg *m)
{
    struct key *k = jc->leader.order->found;
    if (k == NULL) k = key_new(jc, m->subject);
    if (k->next != 0) {
        pass_held(k, m->seq);
    } else {
        jc->leader.position = m->seq;
    }
    add_unacked(jc, k, m->seq);
}

void key_order_command(struct js_consumer *jc,
                       const struct deliver_picks *p,
                       struct command_deliver *d)
{
    struct key_order *o = jc->leader.order;
    d->expect_token = o->token;
    d->token = o->token = (env_random(jc->engine->o.env) >> 1) + 1;
    d->passed_seqs = p->passed;
    d->passed_count = p->passed_count;
}
