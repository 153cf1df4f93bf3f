#include "broker/js/consumer/ack_extend.h"

#include <stdlib.h>

#include "broker/core/sender.h"
#include "broker/core/unacked/unacked.h"
#include "broker/js/consumer/recall.h"
#include "broker/js/consumer/unreadable.h"
#include "store/state/paged/pending.h"

#define LOOK_NS_MIN (10 * NS_PER_MS)
#define TURN_STEPS 32 /* Steps of a pass in one event-loop iteration. */
/* The ack that ends a pause is read a moment after that pause. */
#define JUST_SLOWED_NS NS_PER_S
#define PULLS_KEY 2 /* A client's pulls fill one queue, although each may have its own inbox. */

struct ack_extend {
    struct js_consumer *consumer;
    struct unacked *list;
    struct wheel_entry timer;
    struct mono looked;
    struct recall pass;
    bool passing; /* The last look's pass is not done. */
    bool needed;  /* The last look found something, or something was added since. */
};

static uint64_t look_ns(const struct consumer_config *c)
{
    uint64_t wait_ns = c->ack_wait_ns > 0 ? (uint64_t)c->ack_wait_ns : 0;
    for (size_t i = 0; i < c->backoff_count; i++) {
        if ((uint64_t)c->backoff_ns[i] < wait_ns) wait_ns = (uint64_t)c->backoff_ns[i];
    }
    uint64_t ns = wait_ns / UNACKED_LOOKS_PER_WAIT;
    return ns < LOOK_NS_MIN ? LOOK_NS_MIN : ns;
}

static bool extends(const struct consumer *c)
{
    return c->config.extend_ack_wait && state_level(c->stream->state) >= LEVEL_POLICIES;
}

static bool takes_acks(const struct consumer *c)
{
    return c != NULL && !c->local && c->config.ack_policy != ACK_POLICY_NONE &&
           c->config.ack_policy != ACK_POLICY_FLOW;
}

bool ack_extend_wants_worker(const struct consumer *c)
{
    return extends(c) || consumer_redelivers_on_loss(c);
}

/* ---- looks ---- */

static enum ack_verdict
verdict(struct recall *r, const struct consumer *c, const struct consumer_pending *p)
{
    const struct ack_extend *x = CONTAINER_OF(r, struct ack_extend, pass);
    (void)c;
    return unacked_waits(x->list, p->cseq) ? VERDICT_WAITING : VERDICT_NONE;
}

static void await_look(struct ack_extend *x)
{
    const struct js_consumer *jc = x->consumer;
    struct mono due = {x->looked.ns + look_ns(&jc->consumer->config)};
    wheel_start(jc->engine->wheel, &x->timer, due);
}

static void look(struct ack_extend *x)
{
    const struct consumer *c = x->consumer->consumer;
    struct unacked_look found = {.extends = extends(c),
                                 .acks_all = c->config.ack_policy == ACK_POLICY_ALL,
                                 .floor_cseq = c->ack_floor.cseq};
    x->looked = env_mono(x->consumer->engine->o.env);
    x->needed = unacked_look(x->list, &found);
    x->needed |= unreadable_report_held(x->consumer);
    if (found.last != 0) recall_begin_range(&x->pass, c, found.first, found.last);
}

static void on_timer(struct wheel_entry *timer)
{
    struct ack_extend *x = CONTAINER_OF(timer, struct ack_extend, timer);
    struct js_consumer *jc = x->consumer;
    enum recall_result result = RECALL_MORE;
    if (!x->passing) look(x);
    for (int i = 0; i < TURN_STEPS && result == RECALL_MORE; i++)
        result = recall_step(&x->pass);
    /* A pass that has judged all messages need not wait for the log. */
    x->passing = result != RECALL_DONE && x->pass.count != 0;
    if (x->passing) {
        wheel_start_in(jc->engine->wheel, timer, NS_PER_MS);
    } else if (x->needed) {
        recall_free(&x->pass);
        await_look(x);
    } else {
        ack_extend_free(jc);
    }
}

/* Returns the consumer's list, and keeps the timer running. */
static struct unacked *list_of(struct js_consumer *jc)
{
    struct engine *e = jc->engine;
    struct ack_extend *x = jc->client.extend;
    if (x == NULL) {
        x = jc->client.extend = check_alloc(sizeof *x);
        *x = (struct ack_extend){
            .consumer = jc,
            .list = unacked_new(router_unacked(e->o.router), jc->stream->account, jc->consumer->id),
            .timer.cb = on_timer,
            .looked = env_mono(e->o.env),
            .pass = {.engine = e, .verdict = verdict}};
        await_look(x);
    }
    x->needed = true;
    return x->list;
}

/* ---- deliveries and acks ---- */

void ack_extend_sent(struct js_consumer *jc, const struct state_item *item, struct worker to)
{
    const struct consumer *c = jc->consumer;
    if (to.rank == WORKER_NONE || !takes_acks(c)) return;
    /* A front has its own list, from which it reports a lost client's deliveries. */
    bool direct = to.sender != NULL && to.sender->kind == SENDER_CLIENT;
    bool for_loss = (direct || to.disputed) && consumer_redelivers_on_loss(c);
    if (!for_loss && !to.limited && !extends(c)) return;
    if (!jc->push && to.key != 0) to.key = PULLS_KEY;
    unacked_add(list_of(jc), &to, item->sseq, item->cseq);
}

void ack_extend_acked(struct js_consumer *jc,
                      const struct ack_subject *ack,
                      struct sender *from,
                      bool in_progress)
{
    const struct consumer *c = jc->consumer;
    struct consumer_pending p = {0};
    if (!takes_acks(c) || ack->cseq == 0 || ack->cseq > c->delivered.cseq) return;
    if (jc->client.extend == NULL && !extends(c)) {
        uint64_t now_ns = env_mono(jc->engine->o.env).ns;
        struct mono since = {now_ns > JUST_SLOWED_NS ? now_ns - JUST_SLOWED_NS : 0};
        if (!sender_was_slowed(from, since)) return;
    }
    struct unacked *list = list_of(jc);
    if (unacked_acked(list, from, ack->cseq, in_progress)) return;
    bool current = pending_resident(&c->pending, ack->sseq) &&
                   pending_find(&c->pending, ack->sseq, &p) && p.cseq == ack->cseq;
    const struct unacked_stray stray = {.from = from,
                                        .cseq = ack->cseq,
                                        .current = current,
                                        .in_progress = in_progress,
                                        .delivered_cseq = c->delivered.cseq};
    unacked_stray(list, &stray);
}

void ack_extend_moved(struct js_consumer *jc, struct sender *link, uint64_t cseq)
{
    const struct consumer *c = jc->consumer;
    const struct unacked_stray stray = {
        .from = link, .cseq = cseq, .current = true, .delivered_cseq = c->delivered.cseq};
    if (takes_acks(c) && extends(c)) unacked_stray(list_of(jc), &stray);
}

void ack_extend_held(struct js_consumer *jc)
{
    const struct consumer *c = jc->consumer;
    if (c != NULL && consumer_tracks(c) && c->config.ack_policy != ACK_POLICY_FLOW)
        (void)list_of(jc);
}

void ack_extend_reported(struct js_consumer *jc, struct text payload)
{
    if (takes_acks(jc->consumer)) unacked_reported(list_of(jc), payload);
}

bool ack_extend_is_disputed(const struct js_consumer *jc, uint64_t cseq)
{
    return jc->client.extend != NULL && unacked_is_disputed(jc->client.extend->list, cseq);
}

void ack_extend_changed(struct js_consumer *jc)
{
    struct ack_extend *x = jc->client.extend;
    if (x != NULL && jc->consumer->delivered.cseq == 0) {
        ack_extend_free(jc); /* After a reset, the listed sequences name other deliveries. */
    } else if (x != NULL && !x->passing) {
        await_look(x);
    }
}

void ack_extend_free(struct js_consumer *jc)
{
    struct ack_extend *x = jc->client.extend;
    if (x == NULL) return;
    wheel_stop(&x->timer);
    recall_free(&x->pass);
    unacked_free(x->list);
    free(x);
    jc->client.extend = NULL;
}
