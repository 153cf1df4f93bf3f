/* pull_queue.c - moves of a waiting request: added -> served in turns -> ended.
 * It ends when its batch is full (silently: its node counts too), by its node's word (expired,
 * nobody there), or here, by a status: nothing there for no_wait, too big for max_bytes, queue
 * full. A status must come behind the messages; so it leaves when all that was picked is applied,
 * with the count of what its node must have sent before. */
#include "broker/js/consumer/pull_queue.h"
#include "broker/js/consumer/recall.h"

#include <stdlib.h>
#include <string.h>

#include "broker/js/common/engine_read.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/deliver.h"
#include "broker/js/consumer/pin.h"
#include "broker/js/consumer/pull.h"

#define PULL_SEEN_NS (10 * NS_PER_S) /* a remote node repeats every second what isn't served */

/* The pull requests that wait at the leader. */
struct pull_waitings {
    struct map by_key; /* By node and id. */
    uint64_t last_serial;
};

static uint64_t waiting_key(node_id node, uint64_t id)
{
    return (node ^ (id * UINT64_C(0x9e3779b97f4a7c15))) | 1;
}

static void waiting_free(struct pull_waiting *w)
{
    (void)map_take_u64(&w->consumer->engine->waitings->by_key, waiting_key(w->node, w->asked.id));
    list_remove(&w->node_in_consumer);
    w->consumer->leader.waiting_count--;
    w->consumer->active = env_mono(w->consumer->engine->o.env);
    free(w);
}

static bool pin_is(const struct js_consumer *jc, struct text id)
{
    return jc->pin.id[0] != '\0' && text_equal(text_of(jc->pin.id), id);
}

static void waiting_tell(struct pull_waiting *w)
{
    struct engine *e = w->consumer->engine;
    node_id node = w->node;
    uint64_t id = w->asked.id, sent = w->asked.sent;
    enum pull_end end = w->end;
    struct js_consumer *jc = w->consumer;
    char room[JS_PIN_BYTES + 1];
    /* It took the pin, but no message ever brought the id to its client. */
    bool unaware = sent == 0 && w->pin[0] != '\0' && pin_is(jc, pin_of(node, id, room));
    waiting_free(w);
    if (unaware) pin_drop(jc, "timeout");
    if (end == PULL_GONE) return;
    if (node == e->o.self) {
        pull_status(e, id, (int)end, sent);
    } else {
        engine_frames_status(e, node, id, (int)end, sent);
    }
}

/* Takes the client's id over. False: it isn't the pinned one. A leader that knows of none believes
 * the first who says so: its predecessor is gone. */
static bool waiting_pin(struct pull_waiting *w, struct text id)
{
    struct js_consumer *jc = w->consumer;
    char room[JS_PIN_BYTES + 1];
    bool named = id.bytes != 0;
    if (named && id.bytes != JS_PIN_BYTES) return false;
    if (named && !jc->pin.known && jc->consumer->delivered.cseq != 0) pin_set(jc, id);
    if (!named)
        id = pin_of(w->node, w->asked.id, room); /* told again: it may have been pinned before */
    if (!pin_is(jc, id)) return !named;
    memcpy(w->pin, id.at, JS_PIN_BYTES);
    pin_touch(jc);
    return true;
}

bool pull_queue_pinned(const struct js_consumer *jc)
{
    LIST_FOREACH (const struct pull_waiting, w, &jc->leader.waiting, node_in_consumer) {
        if (!w->ended && w->pin[0] != '\0') return true;
    }
    return false;
}

void pull_queue_unpin(struct js_consumer *jc)
{
    LIST_FOREACH_SAFE (struct pull_waiting, w, &jc->leader.waiting, node_in_consumer) {
        if (!w->ended && w->pin[0] != '\0') pull_queue_finish(w, PULL_PIN_LOST);
    }
}

void pull_queue_add(struct js_consumer *jc, node_id node, const struct pull_registration *r)
{
    struct engine *e = jc->engine;
    struct pull_waiting *w = map_get_u64(&e->waitings->by_key, waiting_key(node, r->id));
    if (w != NULL) {
        w->seen = env_mono(e->o.env);
        w->paused = false;
        engine_consumer_dirty(jc); /* its node may have been away for a moment */
        return;
    }
    w = check_alloc(sizeof *w);
    w->consumer = jc;
    w->serial = ++e->waitings->last_serial;
    w->node = node;
    w->asked = *r;
    w->asked.pin = (struct text){0};
    w->bytes_limited = r->bytes > 0;
    w->seen = env_mono(e->o.env);
    w->committed = group_committed(e->o.group);
    w->turn = jc->leader.turn - 1;
    int64_t max = jc->consumer->config.max_waiting;
    bool full = max > 0 && jc->leader.waiting_count >= (uint64_t)max;
    list_push_back(&jc->leader.waiting, &w->node_in_consumer);
    jc->leader.waiting_count++;
    jc->leader.skip_due |= !w->asked.no_wait || w->asked.has_expires;
    map_put_u64(&e->waitings->by_key, waiting_key(node, w->asked.id), w);
    engine_consumer_dirty(jc);
    if (pin_used(jc) && !waiting_pin(w, r->pin)) {
        pull_queue_finish(w, PULL_PIN_MISMATCH);
        return;
    }
    if (full) pull_queue_finish(w, w->asked.has_heartbeat ? PULL_SILENT : PULL_MAX_WAITING);
}

void pull_queue_remove(struct engine *e, node_id node, uint64_t id)
{
    struct pull_waiting *w = map_get_u64(&e->waitings->by_key, waiting_key(node, id));
    if (w != NULL) waiting_free(w);
}

void pull_queue_pause(struct engine *e, node_id node, uint64_t id, bool paused)
{
    struct pull_waiting *w = map_get_u64(&e->waitings->by_key, waiting_key(node, id));
    if (w == NULL) return;
    w->paused = paused;
    w->seen = env_mono(e->o.env);
    if (!paused) engine_consumer_dirty(w->consumer);
}

bool pull_queue_expire(struct engine *e, node_id node, uint64_t id)
{
    struct pull_waiting *w = map_get_u64(&e->waitings->by_key, waiting_key(node, id));
    if (w != NULL && !w->ended) pull_queue_finish(w, PULL_EXPIRED);
    return w != NULL;
}

/* overflow groups: served only when enough waits or is outstanding. */
static uint64_t waiting_left(const struct js_consumer *jc)
{
    uint64_t pending = consumer_backlog(jc->consumer);
    return pending > jc->leader.fresh_in_flight ? pending - jc->leader.fresh_in_flight : 0;
}

static uint64_t waiting_outstanding(const struct js_consumer *jc)
{
    if (jc->consumer->config.ack_policy == ACK_POLICY_NONE) return 0;
    return jc->consumer->pending.count + jc->leader.fresh_in_flight;
}

static bool waiting_by_acks(const struct pull_waiting *w)
{
    return w->asked.min_ack_pending > 0 &&
           waiting_outstanding(w->consumer) >= (uint64_t)w->asked.min_ack_pending;
}

/* A node that can't be reached, or hasn't said yet since when it runs, is sent nothing. */
static bool waiting_there(const struct pull_waiting *w)
{
    const struct engine *e = w->consumer->engine;
    return w->node == e->o.self || engine_frames_boots(e, w->node) == w->asked.id >> PULL_ID_BITS;
}

static bool waiting_wants(const struct pull_waiting *w, const struct js_consumer *jc)
{
    if (w->ended || w->paused || w->asked.batch <= 0 || !waiting_there(w)) return false;
    if (recall_is_silent(jc, w->asked.holder)) return false;
    if (pin_used(jc) && jc->pin.id[0] != '\0' && w->pin[0] == '\0') return false;
    if (w->asked.min_pending <= 0 && w->asked.min_ack_pending <= 0) return true;
    if (w->asked.min_pending > 0 && waiting_left(jc) >= (uint64_t)w->asked.min_pending) return true;
    return waiting_by_acks(w);
}

/* Its timer may be a few ms late, and its client gone on: what it were sent would wait for nothing. */
static bool waiting_late(const struct pull_waiting *w)
{
    return w->asked.due.ns != 0 && env_mono(w->consumer->engine->o.env).ns >= w->asked.due.ns;
}

/* The first of those not served in this turn, and how many they are. */
static struct pull_waiting *waiting_first(struct js_consumer *jc, uint64_t *takers)
{
    struct pull_waiting *found = NULL;
    *takers = 0;
    LIST_FOREACH (struct pull_waiting, w, &jc->leader.waiting, node_in_consumer) {
        if (w->turn == jc->leader.turn || !waiting_wants(w, jc)) continue;
        if (found == NULL && waiting_late(w)) continue;
        if (found == NULL) found = w;
        if (++*takers == JS_DELIVER_WINDOW) break;
    }
    return found;
}

/* Prioritized: those with the lowest number share, the others wait. */
static struct pull_waiting *waiting_urgent(struct js_consumer *jc, uint64_t *takers)
{
    struct pull_waiting *found = NULL;
    *takers = 0;
    LIST_FOREACH (struct pull_waiting, w, &jc->leader.waiting, node_in_consumer) {
        if (!waiting_wants(w, jc) || (found != NULL && w->asked.priority > found->asked.priority))
            continue;
        if (waiting_late(w)) continue;
        if (found == NULL || w->asked.priority < found->asked.priority) {
            found = w;
            *takers = 0;
        }
        ++*takers;
    }
    return found;
}

/* Ends a share where it lifts the outstanding messages to a waiting request's min_ack_pending, so
 * that this request takes its turn from there on. */
static void waiting_share_until_acks(const struct js_consumer *jc, uint64_t *share)
{
    uint64_t outstanding = waiting_outstanding(jc);
    LIST_FOREACH (const struct pull_waiting, w, &jc->leader.waiting, node_in_consumer) {
        if (w->ended || w->asked.min_ack_pending <= 0 || waiting_by_acks(w)) continue;
        uint64_t missing = (uint64_t)w->asked.min_ack_pending - outstanding;
        if (missing < *share) *share = missing;
    }
}

/* Pins the client of the first request that gets a message while no client is pinned. */
static void waiting_take_pin(struct pull_waiting *w)
{
    struct js_consumer *jc = w->consumer;
    char room[JS_PIN_BYTES + 1];
    if (jc->pin.id[0] == '\0') {
        struct text id = pin_of(w->node, w->asked.id, room);
        memcpy(w->pin, id.at, JS_PIN_BYTES);
        pin_set(jc, id);
    } else {
        pin_touch(jc);
    }
}

/* Message by message in turns would cost a command each; an even share comes to the same. */
struct pull_waiting *pull_queue_next(struct js_consumer *jc, uint64_t available, uint64_t *share)
{
    uint64_t takers;
    bool urgent = jc->consumer->config.priority_policy == PRIORITY_PRIORITIZED;
    struct pull_waiting *w = urgent ? waiting_urgent(jc, &takers) : waiting_first(jc, &takers);
    if (w == NULL && !urgent) {
        jc->leader.turn++;
        w = waiting_first(jc, &takers);
    }
    if (w == NULL) return NULL;
    if (pin_used(jc)) takers = 1;
    if (jc->consumer->config.priority_policy == PRIORITY_OVERFLOW) waiting_share_until_acks(jc, share);
    if (w->asked.min_pending > 0 &&
        !waiting_by_acks(w)) { /* down to where it isn't served any more */
        uint64_t over = waiting_left(jc) - (uint64_t)w->asked.min_pending + 1;
        if (over < *share) *share = over;
    }
    uint64_t even = (available + takers - 1) / takers;
    if (even < *share) *share = even;
    if ((uint64_t)w->asked.batch < *share) *share = (uint64_t)w->asked.batch;
    return w;
}

void pull_queue_picked(struct pull_waiting *w, uint64_t count, int64_t bytes)
{
    if (pin_used(w->consumer)) waiting_take_pin(w);
    w->asked.batch -= (int64_t)count;
    w->in_flight += count;
    w->turn = w->consumer->leader.turn;
    if (w->bytes_limited) w->asked.bytes -= bytes;
    list_remove(&w->node_in_consumer);
    list_push_back(&w->consumer->leader.waiting, &w->node_in_consumer);
}

/* Full: its node knows as much from what it sent. */
static void waiting_settle(struct pull_waiting *w)
{
    if (w->in_flight != 0) return;
    if (w->ended) {
        waiting_tell(w);
    } else if (w->asked.batch <= 0 || (w->bytes_limited && w->asked.bytes <= 0)) {
        waiting_free(w);
    }
}

void pull_queue_sent(struct pull_waiting *w, uint64_t count)
{
    w->asked.sent += count;
    w->in_flight -= count;
    if (count != 0) w->seen = env_mono(w->consumer->engine->o.env); /* its node is silent then */
    waiting_settle(w);
}

void pull_queue_result(struct engine *e, const struct js_flight *f, uint64_t delivered)
{
    struct pull_waiting *w = map_get_u64(&e->waitings->by_key, waiting_key(f->target, f->request));
    if (w == NULL || w->serial != f->waiting) return;
    uint64_t missed = (uint64_t)f->fresh + f->again - delivered;
    w->in_flight -= missed;
    w->asked.batch += (int64_t)missed;
    if (delivered == 0 && w->bytes_limited) w->asked.bytes += f->bytes;
    pull_queue_sent(w, delivered);
}

void pull_queue_finish(struct pull_waiting *w, enum pull_end end)
{
    w->ended = true;
    w->end = end;
    waiting_settle(w);
}

/* There is something, but too much is outstanding. Acks are on their way, and what they let through
 * is what the request came for: it isn't told that nothing is there. */
static bool waiting_for_acks(const struct js_consumer *jc)
{
    return deliver_room(jc) == 0 && consumer_backlog(jc->consumer) > jc->leader.fresh_in_flight;
}

/* no_wait with expires waits for its first messages, then ends like no_wait. */
void pull_queue_settle(struct js_consumer *jc)
{
    struct list now;
    if (jc->consumer == NULL || consumer_counting(jc->consumer) || waiting_for_acks(jc)) return;
    bool more = deliver_available(jc) != 0 || deliver_again(jc);
    if (more && !list_empty(&jc->leader.waiting)) {
        /* Picks stopped with messages left: a window, a pause or max_ack_pending. Those who don't
         * wait end only when what is outstanding can't be for them. */
        if (jc->leader.flight_count != 0 || list_linked(&jc->dirty) || jc->unreadable) return;
    }
    list_init(&now);
    LIST_FOREACH_SAFE (struct pull_waiting, w, &jc->leader.waiting, node_in_consumer) {
        if (!w->asked.no_wait || w->ended || w->in_flight != 0 || !waiting_there(w)) continue;
        if (w->paused || (w->asked.has_expires && w->asked.sent == 0)) continue;
        if (group_applied(jc->engine->o.group) < w->committed) {
            /* A node that applies faster may have acknowledged a message that isn't here yet. */
            engine_read_consumer(jc);
            continue;
        }
        list_remove(&w->node_in_consumer);
        list_push_back(&now, &w->node_in_consumer);
    }
    struct list_node *at;
    while ((at = list_pop_front(&now)) != NULL) {
        list_push_back(&jc->leader.waiting, at);
        pull_queue_finish(CONTAINER_OF(at, struct pull_waiting, node_in_consumer),
                          PULL_NO_MESSAGES);
        if (jc->consumer == NULL) return;
    }
}

void pull_queue_clear(struct js_consumer *jc)
{
    LIST_FOREACH_SAFE (struct pull_waiting, waiting, &jc->leader.waiting, node_in_consumer) {
        waiting_free(waiting);
    }
}

/* What was in flight when it was registered anew has ended it; or its node is down, was started again
 * since, or hasn't named it for long. */
static bool waiting_gone(const struct pull_waiting *w)
{
    struct engine *e = w->consumer->engine;
    if (w->node == e->o.self) return pull_find(e, w->asked.id) == NULL;
    const struct cluster_peer *p = cluster_peer(e->o.cluster, w->node);
    if (p == NULL || !p->up || engine_frames_boots(e, w->node) > w->asked.id >> PULL_ID_BITS)
        return true;
    return w->in_flight == 0 && env_mono(e->o.env).ns - w->seen.ns > PULL_SEEN_NS;
}

void pull_queue_tick(struct js_consumer *jc)
{
    LIST_FOREACH_SAFE (struct pull_waiting, w, &jc->leader.waiting, node_in_consumer) {
        if (waiting_gone(w)) waiting_free(w);
    }
}

void pull_queue_init(struct engine *e)
{
    e->waitings = arena_alloc(&e->parts, sizeof *e->waitings);
    map_init(&e->waitings->by_key, env_random(e->o.env), NULL);
}

void pull_queue_close(struct engine *e)
{
    map_free(&e->waitings->by_key);
}
