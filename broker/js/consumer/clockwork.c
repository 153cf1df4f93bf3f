/* clockwork.c - what happens because time passed, proposed by the leader: messages past max_age or
 * their TTL, and consumers that nobody uses.
 *
 * One timer stands for the earliest deadline of all streams. JetStream's clock is the last entry's
 * stamp moved on by our own clock, so an outage without a leader expires nothing (design 4.3).
 * Apply decides by the entry's time: a command that comes too early removes nothing and is tried
 * again. */
#include <stdlib.h>

#include "broker/js/common/peer_messages.h"
#include "broker/js/common/runtime.h"
#include "broker/js/common/suspend.h"
#include "broker/js/consumer/clockwork.h"
#include "broker/js/consumer/local_consumer.h"
#include "broker/js/consumer/push.h"
#include "broker/js/consumer/redeliver.h"
#include "raft/group_time.h"

#define EXPIRY_MESSAGES 4096            /* of one command */
#define EXPIRY_RETRY_NS (5 * NS_PER_MS) /* between commands when the last one found nothing */
#define IDLE_GRACE_NS_MAX                                                                          \
    (500 * NS_PER_MS) /* added to inactive_threshold, so that a client that is back wins */
#define IDLE_LISTED_NS (200 * NS_PER_MS) /* between looks at a consumer that a session lists */

struct clockwork {
    struct env_timer timer;
    struct engine *engine;
    uint64_t at_ns;       /* When the timer fires; 0 if it is not started. */
    uint64_t proposed_in; /* The engine's epoch while a command of that epoch is in flight. */
};

struct expiry {
    struct proposal proposal;
    struct engine *engine;
    uint64_t epoch;
};

static void expiry_done(struct proposal *p, const void *result)
{
    struct expiry *x = CONTAINER_OF(p, struct expiry, proposal);
    const struct apply_result *r = result;
    struct engine *e = x->engine;
    if (e->started && x->epoch == e->epoch) {
        e->expiry->proposed_in = 0;
        if (r->count == 0 && r->rest.from == 0) {
            e->expiry->at_ns = env_mono(e->o.env).ns + EXPIRY_RETRY_NS;
            env_timer_start(&e->expiry->timer, EXPIRY_RETRY_NS);
        } else {
            e->expiry_dirty = true;
            engine_wake(e);
        }
    }
    engine_drop(e);
    free(x);
}

void clockwork_arm(struct engine *e)
{
    e->expiry_dirty = false;
    if (!e->leads || e->o.safe || e->expiry->proposed_in == e->epoch) return;
    uint32_t stream = 0;
    int64_t due = state_expiry_due(e->o.state, &stream);
    if (due == INT64_MAX) return;
    uint64_t at = engine_mono_of(e, due).ns, now = env_mono(e->o.env).ns;
    /* Never later than asked for, and usually asked for anew with every turn that stored something.
     */
    if (e->expiry->at_ns != 0 && at >= e->expiry->at_ns) return;
    e->expiry->at_ns = at > now ? at : now;
    env_timer_start(&e->expiry->timer, e->expiry->at_ns - now);
}

static void clockwork_timer(struct env_timer *t)
{
    struct engine *e = CONTAINER_OF(t, struct clockwork, timer)->engine;
    uint32_t stream = 0;
    e->expiry->at_ns = 0;
    if (!e->leads || e->expiry->proposed_in == e->epoch) return;
    CHECK(!e->o.safe);
    int64_t due = state_expiry_due(e->o.state, &stream);
    if (due == INT64_MAX) return;
    if (due > engine_now(e)) {
        clockwork_arm(e);
        return;
    }
    struct expiry *x = check_alloc(sizeof *x);
    struct command_expire c = state_expiry_command(e->o.state, stream, EXPIRY_MESSAGES);
    x->proposal.done = expiry_done;
    x->engine = e;
    x->epoch = e->epoch;
    e->expiry->proposed_in = e->epoch;
    engine_hold(e);
    entry_put_expire(propose_open(e->o.group, 64), &c);
    propose_close_piece(e->o.group, &x->proposal);
}

/* An idle cluster would go on computing schedules from the wrong time, and keep what fronts have
 * left behind. Any entry ends that. */
void clockwork_tick(struct engine *e)
{
    if (!e->leads) return;
    if (!group_time_rewinds(e->o.group) && !session_any_is_due(e->o.state, engine_now(e))) return;
    entry_put_expire(propose_open(e->o.group, 64), &(struct command_expire){0});
    propose_close(e->o.group, NULL);
}

/* ---- consumers that nobody uses ---- */

int64_t clockwork_idle_threshold(const struct js_consumer *jc)
{
    const struct consumer_config *c = &jc->consumer->config;
    if (c->inactive_threshold_ns > 0) return c->inactive_threshold_ns;
    return c->durable_name.bytes == 0 ? JS_INACTIVE_NS : 0;
}

/* A threshold of milliseconds means milliseconds: half of it more at the most. */
static uint64_t idle_deadline(uint64_t since, int64_t threshold)
{
    uint64_t half = (uint64_t)threshold / 2;
    return since + (uint64_t)threshold + (half < IDLE_GRACE_NS_MAX ? half : IDLE_GRACE_NS_MAX);
}

/* bound: whoever listened until this turn was there until now; push_changed comes at its end. */
static bool idle_used(const struct js_consumer *jc)
{
    if (consumer_counting(jc->consumer) && !jc->unreadable) return true; /* nobody can yet */
    if (stream_restoring(jc->consumer->stream)) return true;
    if (!jc->consumer->local && suspend_applies(jc->engine, suspend_delivery(jc))) return true;
    if (jc->push) return jc->bound || push_bound(jc);
    return jc->leader.waiting_count != 0 || !list_empty(&jc->client.pulls) ||
           !list_empty(&jc->client.pulls_over);
}

void clockwork_idle_arm(struct js_consumer *jc)
{
    struct engine *e = jc->engine;
    int64_t threshold = jc->consumer == NULL ? 0 : clockwork_idle_threshold(jc);
    if (threshold == 0 || !engine_decides(jc)) {
        wheel_stop(&jc->leader.idle);
        return;
    }
    uint64_t since = jc->active.ns;
    if (!jc->consumer->local && since < e->leads_since.ns) since = e->leads_since.ns;
    wheel_start(e->wheel, &jc->leader.idle, (struct mono){idle_deadline(since, threshold)});
}

/* A worker may be busy with a pulled message: the threshold counts from the last ack deadline. An
 * ack can end that sooner, so the timer is started for one threshold at a time. */
static bool idle_awaits_ack(struct js_consumer *jc)
{
    struct engine *e = jc->engine;
    uint64_t now = env_mono(e->o.env).ns;
    uint64_t threshold = (uint64_t)clockwork_idle_threshold(jc);
    if (jc->push || jc->consumer->config.ack_policy == ACK_POLICY_NONE) return false;
    uint64_t due = redeliver_awaited_since(jc, now > threshold ? now - threshold : 0);
    if (due == 0) return false;
    uint64_t deadline = idle_deadline(due < now ? due : now, (int64_t)threshold);
    wheel_start(e->wheel, &jc->leader.idle, (struct mono){deadline});
    return true;
}

/* A front that is away may still have a client of the consumer (front_interest.h). For a pull
 * consumer, the front's node counts the threshold from the front's return. */
static bool idle_awaits_front(struct js_consumer *jc)
{
    struct engine *e = jc->engine;
    if (jc->consumer->local || !session_any_lists(e->o.state, jc->consumer->id)) return false;
    if (jc->push) jc->active = env_mono(e->o.env);
    wheel_start_in(e->wheel, &jc->leader.idle, IDLE_LISTED_NS);
    return true;
}

void clockwork_idle(struct wheel_entry *w)
{
    struct js_consumer *jc = CONTAINER_OF(w, struct js_consumer, leader.idle);
    struct engine *e = jc->engine;
    struct consumer *c = jc->consumer;
    bool used = idle_used(jc);
    if (used) jc->active = env_mono(e->o.env);
    if (!c->local && jc->push && engine_frames_away(e)) jc->active = env_mono(e->o.env);
    if (!used && engine_decides(jc) && idle_awaits_front(jc)) return;
    uint64_t since =
        jc->active.ns > e->back_since.ns || c->local ? jc->active.ns : e->back_since.ns;
    uint64_t idle = env_mono(e->o.env).ns - since;
    if (idle < (uint64_t)clockwork_idle_threshold(jc) || !engine_decides(jc)) {
        clockwork_idle_arm(jc);
        return;
    }
    if (idle_awaits_ack(jc)) return;
    if (c->local) {
        local_consumer_delete(jc);
        return;
    }
    struct command_consumer_delete d = {.stream = c->stream->id, .consumer = c->id};
    entry_put_consumer_delete(propose_open(e->o.group, 64), &d);
    propose_close(e->o.group, NULL);
    jc->active = env_mono(e->o.env);
    clockwork_idle_arm(jc);
}

void clockwork_init(struct engine *e)
{
    e->expiry = arena_alloc(&e->parts, sizeof *e->expiry);
    e->expiry->engine = e;
    env_timer_init(e->o.env, &e->expiry->timer, clockwork_timer);
}

void clockwork_stop(struct engine *e)
{
    env_timer_stop(&e->expiry->timer);
}
