/* deliver.c - the leader's role: picks a consumer's next messages and proposes their delivery.
 *
 * Happy path of a replicated consumer, on the leader: deliver_turn finds a target (a waiting pull
 * request, or a node with interest), picks redeliveries that are due and then the next matching
 * messages, and proposes one COMMAND_DELIVER. Several may be in flight; each states what delivered
 * will be when it is applied, so that nothing is picked twice and a command of a former leader is
 * refused. When it is applied, on every node, the target reads the messages from its own store and
 * publishes them (deliver_send.c).
 *
 * Refused: nothing more is picked until all in flight are back, then picking starts at what was
 * applied. Nobody there any more: the messages come back after a short delay, so that somebody else
 * gets them. A local consumer has neither leader nor proposals: it sends what it picks.
 *
 * Gone before they could be delivered, all of them: a full stream drops messages as fast as they
 * are picked. The next command stands alone and lets apply go on with what comes next instead. */
#include "broker/js/consumer/deliver.h"

#include <stdlib.h>

#include "broker/js/common/advisory.h"
#include "broker/js/common/asset_memory.h"
#include "broker/js/common/runtime.h"
#include "broker/js/common/suspend.h"
#include "broker/js/consumer/deliver_ahead.h"
#include "broker/js/consumer/deliver_send.h"
#include "broker/js/consumer/key_order.h"
#include "broker/js/consumer/pull.h"
#include "broker/js/consumer/pull_queue.h"
#include "broker/js/consumer/push.h"
#include "broker/js/consumer/recall.h"
#include "broker/js/consumer/redeliver.h"
#include "broker/js/consumer/unreadable.h"
#include "store/base/array.h"
#include "store/base/err.h"

#define SEND_WORK 8 /* Sending a message costs as much as examining so many. */
#define COMMAND_BYTES KIB(512) /* Of the messages of one command, which apply sends in one go. */
#define FLIGHTS_BYTES MIB(2)   /* Of a consumer's commands that are not applied yet. */
#define ENTRY_BYTES 128        /* The memory for a message that is pending, in flight or held. */
#define NARROW_WINDOW 8

/* ---- the memory of all windows ----
 * Each consumer's window is small, but an account can have tens of thousands. While they take more
 * than half of the budget in asset_memory.h, each consumer may have only NARROW_WINDOW messages. */

static bool windows_are_crowded(const struct js_consumer *jc)
{
    const struct js_account *ja = jc->stream->account->engine;
    return ja->window_messages > asset_memory_budget(jc->engine) / 2 / ENTRY_BYTES;
}

static void set_window(struct js_consumer *jc, uint64_t messages)
{
    struct js_account *ja = jc->stream->account->engine;
    ja->window_messages = ja->window_messages - jc->window_messages + messages;
    jc->window_messages = messages;
}

/* Only the last page of the pending messages must stay in memory. */
static void count_window(struct js_consumer *jc)
{
    uint64_t pending = jc->consumer->pending.count;
    set_window(jc, (pending < JS_DELIVER_WINDOW ? pending : JS_DELIVER_WINDOW) +
                       jc->leader.fresh_in_flight + unreadable_held_count(jc));
}

/* ---- what there is ---- */

/* While a stream is restored nothing leaves it: what is acked then, a work queue would keep. */
bool deliver_paused(const struct js_consumer *jc)
{
    int64_t until = jc->consumer->config.pause_until_ns;
    if (stream_restoring(jc->consumer->stream)) return true;
    if (suspend_applies(jc->engine, suspend_delivery(jc))) return true;
    return until > 0 && until > env_wall_ns(jc->engine->o.env);
}

uint64_t deliver_room(const struct js_consumer *jc)
{
    const struct consumer *c = jc->consumer;
    bool limited = c->config.ack_policy != ACK_POLICY_NONE && c->config.max_ack_pending > 0;
    if (!limited && !jc->narrowed) return UINT64_MAX;
    uint64_t taken = c->pending.count + jc->leader.fresh_in_flight;
    uint64_t max = limited ? (uint64_t)c->config.max_ack_pending : UINT64_MAX;
    if (jc->narrowed && max > NARROW_WINDOW) max = NARROW_WINDOW;
    return taken >= max ? 0 : max - taken;
}

uint64_t deliver_available(const struct js_consumer *jc)
{
    const struct consumer *c = jc->consumer;
    uint64_t taken = jc->leader.fresh_in_flight, room = deliver_room(jc);
    if (consumer_counting(c)) return 0;
    uint64_t n = c->num_pending > taken ? c->num_pending - taken : 0;
    if (jc->leader.order != NULL) n = key_order_available(jc);
    return n < room ? n : room;
}

bool deliver_again(const struct js_consumer *jc)
{
    return jc->leader.again_at < jc->leader.again_count;
}

int deliver_next(struct js_consumer *jc, struct store_msg *m)
{
    stream_seq scanned = 0;
    stream_seq after = jc->leader.position;
    if (after < jc->consumer->idle_upto) after = jc->consumer->idle_upto;
    int rc = consumer_next(jc->consumer, after, &jc->cursor, &scanned, m);
    if (rc == E_AGAIN) {
        jc->leader.position = scanned;
        engine_consumer_later(jc);
    } else if (rc != 0 && rc != E_NOTFOUND) {
        if (rc == E_BUSY && scanned > jc->leader.position) {
            jc->leader.position = scanned;
            jc->cursor.tries = 1; /* it went on: not in vain */
        }
        unreadable_consumer(jc);
    }
    return rc;
}

/* ---- picking ---- */

bool deliver_target(struct js_consumer *jc, uint64_t available, struct deliver_slot *slot)
{
    uint64_t share = available < JS_DELIVER_WINDOW ? available : JS_DELIVER_WINDOW;
    *slot = (struct deliver_slot){.bytes_max = INT64_MAX};
    if (jc->push) {
        slot->bytes_max = push_rate(jc);
        if (push_stalled(jc) || slot->bytes_max <= 0) return false;
        slot->target = push_target(jc, available, &share, slot);
        slot->count = share;
        return slot->target != 0 && share != 0;
    }
    struct pull_waiting *w = pull_queue_next(jc, available, &share);
    if (w == NULL) return false;
    slot->waiting = w;
    slot->target = w->node;
    slot->request = w->asked.id;
    slot->holder = recall_holder(jc, w->asked.holder);
    slot->count = share;
    if (w->bytes_limited) slot->bytes_max = w->asked.bytes;
    return true;
}

/* The number that the next delivery will have when all in flight are applied. */
static uint64_t deliver_cseq(const struct js_consumer *jc)
{
    uint64_t cseq = jc->consumer->delivered.cseq + 1;
    LIST_FOREACH (const struct js_flight, f, &jc->leader.flights, node) {
        cseq += f->fresh + f->again;
    }
    return cseq;
}

/* Counts m against the slot; false: it doesn't fit. */
static bool
deliver_fits(struct js_consumer *jc, struct deliver_slot *slot, const struct store_msg *m)
{
    if (slot->bytes_max == INT64_MAX) return true;
    const struct state_item it = {.sseq = m->seq,
                                  .cseq = deliver_cseq(jc) + slot->weighed++,
                                  .deliveries = 1,
                                  .pending = jc->consumer->num_pending};
    int64_t bytes = deliver_bytes(jc, m, &it);
    if (slot->bytes >= slot->bytes_max) return false;
    /* A rate limit is overdrawn by one message and pays it back; a request's budget is hard. */
    if (slot->waiting != NULL && slot->bytes + bytes > slot->bytes_max) {
        slot->too_big = true;
        return false;
    }
    slot->bytes += bytes;
    return true;
}

/* Messages that are delivered again are picked without being read, so their size is estimated. */
static uint64_t mean_payload(const struct consumer *c)
{
    struct store_counts counts = stream_counts(c->stream);
    return counts.msgs == 0 || c->config.headers_only ? 0 : counts.bytes / counts.msgs;
}

static bool picks_full(const struct deliver_picks *p, const struct deliver_slot *slot)
{
    return p->again_count + p->fresh_count >= slot->count || p->payload >= COMMAND_BYTES;
}

/* False: the next one must be read from disk first. */
static bool
deliver_pick_again(struct js_consumer *jc, struct deliver_slot *slot, struct deliver_picks *p)
{
    struct consumer *c = jc->consumer;
    for (; deliver_again(jc) && !picks_full(p, slot); jc->leader.again_at++) {
        stream_seq seq = jc->leader.again[jc->leader.again_at];
        struct store_msg m;
        /* Apply skips a message that was acked, so this check isn't worth a read. */
        if (pending_resident(&c->pending, seq) && !pending_find(&c->pending, seq, NULL)) continue;
        if (slot->bytes_max != INT64_MAX) {
            int rc = deliver_read(jc, seq, &m);
            if (rc == E_BUSY) {
                unreadable_consumer(jc);
                return false;
            }
            if (rc != 0 && rc != E_NOTFOUND) redeliver_delivered(jc, NULL, 0); /* tried later */
            if (rc != 0) continue;
            if (!deliver_fits(jc, slot, &m)) return true;
        }
        p->again[p->again_count++] = seq;
        p->payload += mean_payload(c);
    }
    return true;
}

/* Replay as it came: the gap to the message before must have passed. False: the timer stands for
 * it. */
static bool deliver_replay(struct js_consumer *jc, const struct store_msg *m)
{
    if (jc->consumer->config.replay_policy != REPLAY_ORIGINAL) return true;
    struct engine *e = jc->engine;
    struct mono now = env_mono(e->o.env);
    int64_t gap = jc->leader.replay_ns == 0 ? 0 : m->time_ns - jc->leader.replay_ns;
    uint64_t due = jc->leader.replayed.ns + (uint64_t)(gap > 0 ? gap : 0);
    if (due > now.ns) {
        wheel_start(e->wheel, &jc->leader.pace, (struct mono){due});
        return false;
    }
    jc->leader.replay_ns = m->time_ns;
    jc->leader.replayed = now;
    return true;
}

static void deliver_pick_fresh(struct js_consumer *jc,
                               struct deliver_slot *slot,
                               struct deliver_picks *p,
                               uint64_t available)
{
    while (available != 0 && !picks_full(p, slot)) {
        struct store_msg m;
        bool ordered = jc->leader.order != NULL;
        if (ordered ? !key_order_next(jc, p, &m) : deliver_next(jc, &m) != 0) return;
        if (!deliver_fits(jc, slot, &m) || !deliver_replay(jc, &m)) return;
        p->fresh[p->fresh_count++] = m.seq;
        if (ordered) {
            key_order_take(jc, &m);
        } else {
            jc->leader.position = m.seq;
        }
        available--;
        p->payload += m.header.bytes + (jc->consumer->config.headers_only ? 0 : m.body.bytes);
    }
}

/* ---- proposing ---- */

/* Nothing that the command named was there any more; or, as before, others came in its place. A
 * full window goes back to many commands at once: of those, some come in time. */
static bool deliver_late(const struct js_consumer *jc, const struct js_flight *f, uint64_t count)
{
    if (state_level(jc->engine->o.state) < LEVEL_DELIVER_NEXT) return false;
    if (f->fresh + f->again == 0) return false; /* it only skipped */
    if (jc->leader.order != NULL) return false; /* Apply can't pick by subject. */
    return count == 0 || (jc->leader.late && f->fresh < JS_DELIVER_WINDOW &&
                          jc->consumer->delivered.sseq != f->last);
}

static void deliver_done(struct proposal *proposal, const void *result)
{
    struct js_flight *f = CONTAINER_OF(proposal, struct js_flight, proposal);
    const struct apply_result *r = result;
    struct js_consumer *jc = f->consumer;
    struct engine *e = jc->engine;
    if (list_linked(&f->node)) { /* else forgotten by deliver_reset */
        list_remove(&f->node);
        jc->leader.flight_count--;
        jc->leader.fresh_in_flight -= f->fresh;
        jc->leader.passed_in_flight -= f->passed;
        if (f->again != 0) jc->leader.again_flights--;
        bool refused = r->error != JS_OK;
        jc->leader.late = !refused && deliver_late(jc, f, r->count);
        pull_queue_result(e, f, refused ? 0 : r->count);
        if (refused) {
            jc->leader.refused = true;
            if (f->ahead) deliver_ahead_wrong(jc);
            if (f->again != 0) jc->leader.scan = true;
        }
        if (jc->leader.flight_count == 0 && jc->leader.refused) {
            jc->leader.refused = false;
            jc->leader.position = 0;
        }
        engine_consumer_dirty(jc);
    }
    engine_consumer_release(jc);
    free(f);
}

static stream_seq deliver_expected(const struct js_consumer *jc)
{
    if (list_empty(&jc->leader.flights)) return jc->consumer->delivered.sseq;
    return CONTAINER_OF(jc->leader.flights.head.prev, struct js_flight, node)->last;
}

/* Notes where the flight leaves the consumer. Held messages lie at or below `from`. */
static void flight_advance(struct js_flight *f, stream_seq from, const stream_seq *seqs, uint32_t n)
{
    if (n != 0 && seqs[n - 1] > f->last) f->last = seqs[n - 1];
    for (; n != 0 && seqs[n - 1] > from; n--) {
        f->passed++;
    }
}

void deliver_propose(struct js_consumer *jc,
                     const struct deliver_slot *slot,
                     const struct deliver_picks *p)
{
    struct engine *e = jc->engine;
    struct consumer *c = jc->consumer;
    struct js_flight *f = check_alloc(sizeof *f);
    stream_seq expected = deliver_expected(jc);
    struct command_deliver d = {.stream = c->stream->id,
                                .consumer = c->id,
                                .target = slot->target,
                                .request = slot->request,
                                .holder = slot->holder,
                                .expect_delivered = consumer_stand(c, expected),
                                .skip_to = p->skip_to,
                                .fresh_count = p->fresh_count,
                                .again_count = p->again_count,
                                .ahead = p->ahead,
                                .next = p->next};
    f->proposal.done = deliver_done;
    f->consumer = engine_consumer_ref(jc);
    f->target = slot->target;
    f->request = slot->request;
    f->waiting = slot->waiting == NULL ? 0 : slot->waiting->serial;
    f->fresh = p->fresh_count;
    f->again = p->again_count;
    f->ahead = p->ahead;
    f->bytes = slot->bytes;
    f->payload = p->payload;
    scheduler_count(e->o.env, SEND_WORK * (uint64_t)(f->fresh + f->again) +
                                  f->payload / SCHEDULER_BYTES_PER_WORK);
    f->last = p->skip_to > expected ? p->skip_to : expected;
    flight_advance(f, expected, p->fresh, p->fresh_count);
    flight_advance(f, expected, p->passed, p->passed_count);
    if (jc->leader.order != NULL) key_order_command(jc, p, &d);
    list_push_back(&jc->leader.flights, &f->node);
    jc->leader.flight_count++;
    jc->leader.fresh_in_flight += f->fresh;
    jc->leader.passed_in_flight += f->passed;
    if (f->again != 0) jc->leader.again_flights++;
    size_t bytes = 128 + 10 * (size_t)(p->fresh_count + p->again_count + p->passed_count);
    entry_put_deliver(propose_open(e->o.group, bytes), &d, p->fresh, p->again);
    propose_close(e->o.group, &f->proposal);
    if (slot->waiting != NULL)
        pull_queue_picked(slot->waiting, p->fresh_count + p->again_count, slot->bytes);
    if (jc->push) jc->leader.rate_budget -= slot->bytes;
}

static bool one_replica(const struct consumer *c)
{
    return c->config.num_replicas == 1 || c->stream->config.num_replicas == 1;
}

/* Returns the stream's last sequence if no message is left for the consumer after `picked` more,
 * else 0. With one replica it is always 0: there, nats-server's `delivered` stays at the last
 * message that was delivered. Guessed sequences in flight are not part of num_pending yet, so nothing is known then. */
static stream_seq deliver_end(const struct js_consumer *jc, uint64_t picked)
{
    const struct consumer *c = jc->consumer;
    if (consumer_counting(c) || c->num_pending != jc->leader.fresh_in_flight + picked) return 0;
    if (deliver_room(jc) <= picked || one_replica(c)) return 0;
    if (jc->leader.order != NULL && picked + jc->leader.fresh_in_flight != 0) return 0;
    if (state_level(jc->engine->o.state) < LEVEL_RETENTION) return 0; /* apply wouldn't check it */
    LIST_FOREACH (struct js_flight, flight, &jc->leader.flights, node) {
        if (flight->ahead) return 0;
    }
    return stream_counts(c->stream).last;
}

/* Moves delivered past the messages that don't match, once for each new request or subscriber. Doing
 * it for each publish would cost a command for every filtered consumer. */
static void deliver_skip(struct js_consumer *jc)
{
    if (!jc->leader.skip_due || jc->leader.flight_count != 0) return;
    jc->leader.skip_due = false;
    stream_seq end = deliver_end(jc, 0);
    if (end <= jc->consumer->delivered.sseq) return;
    if (jc->push ? !push_bound(jc) : jc->leader.waiting_count == 0) return;
    if (jc->consumer->local) {
        consumer_skip(jc->consumer, end);
        return;
    }
    struct deliver_picks none = {.skip_to = end};
    deliver_propose(jc, &(struct deliver_slot){.target = jc->engine->o.self}, &none);
}

/* One target's messages. False: there is nothing more to do now. */
static bool deliver_step(struct js_consumer *jc)
{
    struct deliver_slot slot;
    struct deliver_picks p;
    uint64_t fresh = deliver_available(jc), again = jc->leader.again_count - jc->leader.again_at;
    if (deliver_room(jc) == 0) jc->stream->awaits_room = true;
    if (fresh + again == 0 || !deliver_target(jc, fresh + again, &slot)) return false;
    if (jc->push) slot.bytes_max = push_room(jc, slot.bytes_max);
    p.fresh_count = p.again_count = p.passed_count = 0;
    p.payload = 0;
    p.ahead = false;
    /* The next message may be too big for the request; only a pending one can be taken back. */
    p.next = jc->leader.late && (slot.waiting == NULL || !slot.waiting->bytes_limited ||
                                 consumer_tracks(jc->consumer));
    bool there = deliver_pick_again(jc, &slot, &p);
    if (there && !slot.too_big) deliver_pick_fresh(jc, &slot, &p, fresh);
    if (jc->leader.order != NULL) qsort(p.fresh, p.fresh_count, sizeof *p.fresh, array_compare_u64);
    uint32_t count = p.fresh_count + p.again_count;
    bool wants_more = slot.waiting == NULL || (uint64_t)slot.waiting->asked.batch > count;
    p.skip_to = wants_more && !p.next ? deliver_end(jc, p.fresh_count) : 0;
    if (count != 0) {
        deliver_propose(jc, &slot, &p);
    } else if (p.passed_count != 0) {
        deliver_propose(jc, &(struct deliver_slot){.target = jc->engine->o.self}, &p);
    }
    if (slot.too_big) {
        pull_queue_finish(slot.waiting, PULL_TOO_BIG);
        return true;
    }
    return count + p.passed_count != 0 && !p.next; /* where the consumer will stand isn't known */
}

static bool flights_full(const struct js_consumer *jc)
{
    uint64_t payload = 0;
    LIST_FOREACH (struct js_flight, flight, &jc->leader.flights, node) {
        payload += flight->payload;
    }
    return jc->leader.flight_count >= JS_DELIVER_FLIGHTS || payload >= FLIGHTS_BYTES;
}

static void deliver_turn_leader(struct js_consumer *jc)
{
    redeliver_scan(jc);
    if (jc->leader.refused || (jc->leader.late && jc->leader.flight_count != 0)) return;
    if (!key_order_update(jc)) return;
    if (jc->leader.order != NULL) jc->leader.late = false;
    while (!flights_full(jc) && deliver_step(jc)) {
    }
    redeliver_picked(jc);
    deliver_skip(jc);
}

/* ---- local ---- */

static bool deliver_local_one(struct js_consumer *jc, struct deliver_slot *slot)
{
    struct consumer *c = jc->consumer;
    struct store_msg m;
    struct pull_request *p = slot->waiting == NULL ? NULL : pull_find(jc->engine, slot->request);
    if (jc->push ? push_waits_for_room(jc) : p != NULL && pull_waits_for_room(p)) {
        engine_consumer_later(jc); /* Another request may have room. */
        return false;
    }
    if (deliver_next(jc, &m) != 0) return false;
    if (!deliver_fits(jc, slot, &m) || !deliver_replay(jc, &m)) return false;
    struct deliver_to to = {.account = jc->stream->account, .subject = c->config.deliver_subject};
    if (slot->waiting != NULL) {
        if (p == NULL) pull_queue_finish(slot->waiting, PULL_GONE);
        if (p == NULL || !pull_address(p, &to)) { /* it isn't among those who wait any more */
            slot->waiting = NULL;
            return false;
        }
    }
    jc->leader.position = 0;
    struct state_item it = {.sseq = m.seq, .deliveries = 1};
    it.cseq = consumer_deliver(c, m.seq, engine_now(jc->engine));
    it.pending = c->num_pending;
    int64_t bytes = 0;
    (void)deliver_send(jc, &m, &it, &to, &bytes);
    scheduler_count(jc->engine->o.env, SEND_WORK + (uint64_t)bytes / SCHEDULER_BYTES_PER_WORK);
    slot->bytes += slot->bytes_max == INT64_MAX ? bytes : 0;
    if (p != NULL) {
        pull_queue_picked(slot->waiting, 1, bytes);
        pull_queue_sent(slot->waiting, 1);
        pull_sent(p, bytes);
    } else {
        push_sent(jc, bytes);
        jc->leader.rate_budget -= bytes;
    }
    return true;
}

/* A pull request is looked for again after each message, so that those who wait take turns. */
static void deliver_turn_local(struct js_consumer *jc)
{
    int64_t bytes = 0;
    for (unsigned n = 0; jc->consumer != NULL && deliver_available(jc) != 0;) {
        struct deliver_slot slot;
        if (!deliver_target(jc, deliver_available(jc), &slot)) return;
        uint64_t count = jc->push ? slot.count : 1;
        bool more = true;
        for (; count != 0 && more; count--, n++) {
            more = deliver_local_one(jc, &slot);
            if (jc->consumer == NULL || (jc->push && push_stalled(jc))) return;
        }
        if (slot.too_big) pull_queue_finish(slot.waiting, PULL_TOO_BIG);
        bytes += slot.bytes;
        if (!more && !slot.too_big) return;
        if (n >= JS_STEP_MESSAGES || bytes >= (int64_t)JS_STEP_BYTES) {
            engine_consumer_later(jc);
            return;
        }
    }
}

/* Apply does it for those that are replicated. */
static void deliver_count_local(struct js_consumer *jc)
{
    struct engine *e = jc->engine;
    if (consumer_count_on(jc->consumer) != 0) {
        unreadable_consumer(jc);
        return;
    }
    engine_consumer_later(jc);
    if (!consumer_counting(jc->consumer)) e->consumer_counted(jc);
}

void deliver_turn(struct js_consumer *jc)
{
    struct engine *e = jc->engine;
    engine_consumer_ref(jc);
    jc->unreadable = false;
    bool suspended = suspend_applies(e, suspend_delivery(jc));
    if (jc->client.held != NULL && !suspended) unreadable_release(jc);
    jc->narrowed = jc->consumer != NULL && !jc->consumer->local && windows_are_crowded(jc);
    if (!engine_decides(jc) || suspended) {
        /* Another node's, gone, or suspended. */
    } else if (jc->consumer->local && consumer_counting(jc->consumer)) {
        deliver_count_local(jc);
    } else if (deliver_paused(jc)) {
        int64_t until = jc->consumer->config.pause_until_ns, now = env_wall_ns(e->o.env);
        if (until > now) wheel_start_in(e->wheel, &jc->leader.pause, (uint64_t)(until - now));
    } else if (jc->consumer->local) {
        uint64_t delivered = jc->consumer->delivered.cseq;
        deliver_turn_local(jc);
        if (jc->consumer != NULL) {
            jc->leader.skip_due |= jc->consumer->delivered.cseq != delivered;
            deliver_skip(jc);
        }
    } else {
        deliver_turn_leader(jc);
    }
    if (engine_decides(jc)) {
        if (!jc->push) pull_queue_settle(jc);
        if (jc->consumer->num_pending == 0) store_cursor_close(&jc->cursor);
    }
    if (jc->consumer != NULL) count_window(jc);
    store_cursor_rest(&jc->cursor);
    engine_consumer_release(jc);
}

void deliver_timer(struct wheel_entry *w)
{
    struct js_consumer *jc = CONTAINER_OF(w, struct js_consumer, leader.pause);
    /* The timer also fires after a request has ended or extended the pause. */
    if (engine_decides(jc) && jc->consumer->config.pause_until_ns > 0 && !deliver_paused(jc))
        advisory_pause(jc);
    engine_consumer_dirty(jc);
}
void deliver_pace_timer(struct wheel_entry *w)
{
    engine_consumer_dirty(CONTAINER_OF(w, struct js_consumer, leader.pace));
}

/* With tries it waits for a block, and has none. */
void deliver_tick(struct js_consumer *jc)
{
    if (jc->cursor.tries == 0) store_cursor_close(&jc->cursor);
    count_window(jc);
    if (jc->narrowed && !windows_are_crowded(jc)) engine_consumer_dirty(jc);
}

void deliver_reset(struct js_consumer *jc)
{
    set_window(jc, 0);
    while (list_pop_front(&jc->leader.flights) != NULL) {
    }
    jc->leader.flight_count = jc->leader.again_flights = 0;
    jc->leader.fresh_in_flight = jc->leader.passed_in_flight = 0;
    key_order_free(jc);
    jc->leader.refused = jc->leader.late = false;
    jc->leader.position = 0;
    jc->leader.again_count = jc->leader.again_at = 0;
    jc->leader.pass.active = jc->leader.pass.overflowed = false;
    deliver_ahead_reset(jc);
    pull_queue_clear(jc);
}
