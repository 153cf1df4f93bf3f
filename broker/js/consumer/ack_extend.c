#include "broker/js/consumer/ack_extend.h"

#include <stdlib.h>

#include "broker/account/rate_limit.h"
#include "broker/core/sender.h"
#include "broker/core/slow_report.h"
#include "broker/js/common/runtime.h"
#include "store/base/array.h"
#include "store/state/paged/pending.h"

#define LOOKS_PER_WAIT 4
#define LOOK_NS_MIN (10 * NS_PER_MS)
#define LOOK_NS_MAX (5 * NS_PER_S)
#define COMMAND_SEQS 1024
/* Reports extend up to this many messages of a consumer, and one report examines no more. */
#define REPORTED_MAX 65536
#define PAGE_STEPS 256 /* A page that must be read counts as this many messages. */

struct extended {
    struct list_node node;
    stream_seq sseq;
    uint64_t cseq;
    struct sender *receiver; /* A receiver with a rate limit of this node, or NULL. */
    struct mono until;       /* The time up to which it is extended, whatever its receiver does. */
    struct mono since;
};

struct ack_extend {
    struct js_consumer *consumer;
    struct map by_seq;
    struct list all;
    struct wheel_entry timer;
    struct mono looked;
};

static uint64_t look_ns(const struct consumer_config *c)
{
    uint64_t wait_ns = c->ack_wait_ns > 0 ? (uint64_t)c->ack_wait_ns : UINT64_MAX;
    for (size_t i = 0; i < c->backoff_count; i++) {
        if ((uint64_t)c->backoff_ns[i] < wait_ns) wait_ns = (uint64_t)c->backoff_ns[i];
    }
    uint64_t ns = wait_ns / LOOKS_PER_WAIT;
    if (ns < LOOK_NS_MIN) return LOOK_NS_MIN;
    return ns < LOOK_NS_MAX ? ns : LOOK_NS_MAX;
}

static void drop(struct ack_extend *x, struct extended *m)
{
    (void)map_take_u64(&x->by_seq, m->sseq);
    list_remove(&m->node);
    sender_release(m->receiver);
    free(m);
}

/* A page of pending messages is not read for this: apply skips a message that was acknowledged. */
static bool awaits_ack(const struct consumer *c, const struct extended *m)
{
    struct consumer_pending p;
    if (!pending_resident(&c->pending, m->sseq)) return true;
    return pending_find(&c->pending, m->sseq, &p) && p.cseq == m->cseq && p.delay_ns < 0;
}

static void propose(struct js_consumer *jc, stream_seq *seqs, size_t count)
{
    struct group *group = jc->engine->o.group;
    /* A NAK of another connection may be on its way through the log. */
    bool keeps_naks = state_level(jc->engine->o.state) >= LEVEL_POLICIES;
    const struct command_ack c = {.stream = jc->consumer->stream->id,
                                  .consumer = jc->consumer->id,
                                  .kind = keeps_naks ? ACK_QUEUED : ACK_PROGRESS,
                                  .cseq = jc->consumer->delivered.cseq,
                                  .seq_count = (uint32_t)count};
    if (count == 0 || jc->engine->leader == 0) return;
    qsort(seqs, count, sizeof *seqs, array_compare_u64);
    entry_put_ack(propose_open(group, 64 + 10 * count), &c, seqs);
    propose_close(group, NULL);
}

static void look(struct wheel_entry *timer)
{
    struct ack_extend *x = CONTAINER_OF(timer, struct ack_extend, timer);
    struct js_consumer *jc = x->consumer;
    struct mono now = env_mono(jc->engine->o.env);
    stream_seq seqs[COMMAND_SEQS];
    size_t count = 0;
    LIST_FOREACH_SAFE (struct extended, m, &x->all, node) {
        bool over = m->until.ns < x->looked.ns;
        if ((over && m->receiver == NULL) || !awaits_ack(jc->consumer, m) ||
            now.ns - m->since.ns > RATE_LIMIT_EXTENDS_NS) {
            drop(x, m);
            continue;
        }
        if (over && m->receiver->slowed_until.ns < x->looked.ns) continue;
        seqs[count++] = m->sseq;
        if (count < COMMAND_SEQS) continue;
        propose(jc, seqs, count);
        count = 0;
    }
    propose(jc, seqs, count);
    x->looked = now;
    if (list_empty(&x->all)) {
        ack_extend_free(jc);
    } else {
        wheel_start_in(jc->engine->wheel, timer, look_ns(&jc->consumer->config));
    }
}

static void add(struct js_consumer *jc,
                const struct state_item *item,
                struct sender *receiver,
                struct mono until)
{
    struct engine *e = jc->engine;
    const struct consumer *c = jc->consumer;
    if (c == NULL || !consumer_tracks(c) || c->config.ack_policy == ACK_POLICY_FLOW) return;
    struct ack_extend *x = jc->client.extend;
    if (x == NULL) {
        x = jc->client.extend = check_alloc(sizeof *x);
        *x = (struct ack_extend){.consumer = jc, .timer.cb = look, .looked = env_mono(e->o.env)};
        map_init(&x->by_seq, env_random(e->o.env), NULL);
        list_init(&x->all);
        wheel_start_in(e->wheel, &x->timer, look_ns(&c->config));
    }
    ack_extend_forget(jc, item->sseq);
    struct extended *m = check_alloc(sizeof *m);
    *m = (struct extended){.sseq = item->sseq,
                           .cseq = item->cseq,
                           .receiver = sender_ref(receiver),
                           .until = until,
                           .since = env_mono(e->o.env)};
    map_put_u64(&x->by_seq, m->sseq, m);
    list_push_back(&x->all, &m->node);
}

void ack_extend_held(struct js_consumer *jc, const struct state_item *items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        add(jc, &items[i], NULL, (struct mono){UINT64_MAX});
    }
}

void ack_extend_sent(struct js_consumer *jc, const struct state_item *item, struct sender *limited)
{
    ack_extend_forget(jc, item->sseq);
    if (limited != NULL && jc->consumer != NULL &&
        jc->consumer->config.ack_policy != ACK_POLICY_NONE)
        add(jc, item, limited, (struct mono){0});
}

static void
extend_until(struct js_consumer *jc, const struct consumer_pending *p, struct mono until)
{
    const struct ack_extend *x = jc->client.extend;
    struct extended *m = x == NULL ? NULL : map_get_u64(&x->by_seq, p->sseq);
    if (m != NULL && m->cseq == p->cseq) {
        if (m->until.ns < until.ns) m->until = until;
    } else if (x == NULL || x->by_seq.count < REPORTED_MAX) {
        add(jc, &(struct state_item){.sseq = p->sseq, .cseq = p->cseq}, NULL, until);
    }
}

/* Extends the pending messages of a run, and adds its work to *steps. It only starts the read of a
 * page that is not in memory, which the next report then finds. */
static void
extend_run(struct js_consumer *jc, struct slow_report_run run, struct mono until, size_t *steps)
{
    struct pending *set = &jc->consumer->pending;
    struct consumer_pending p = {.sseq = run.first.sseq - 1};
    struct pending_range page;
    while (++*steps <= REPORTED_MAX && pending_range_after(set, p.sseq, &page) &&
           page.first <= run.last.sseq) {
        if (!pending_fetch(set, page.first)) {
            p.sseq = page.last;
            *steps += PAGE_STEPS;
        } else if (!pending_between(set, p.sseq, run.last.sseq, &p)) {
            return;
        } else if (p.cseq >= run.first.cseq && p.cseq <= run.last.cseq) {
            extend_until(jc, &p, until);
        }
    }
}

void ack_extend_reported(struct js_consumer *jc, struct text payload)
{
    struct env *env = jc->engine->o.env;
    struct slow_report_run run;
    uint64_t holds_ns;
    size_t steps = 0;
    struct reader r = slow_report_open(payload, &holds_ns);
    while (steps < REPORTED_MAX && slow_report_next(&r, &run))
        extend_run(jc, run, (struct mono){env_mono(env).ns + holds_ns}, &steps);
    scheduler_count(env, steps);
}

void ack_extend_forget(struct js_consumer *jc, stream_seq seq)
{
    struct ack_extend *x = jc->client.extend;
    struct extended *m = x == NULL ? NULL : map_get_u64(&x->by_seq, seq);
    if (m != NULL) drop(x, m);
}

void ack_extend_free(struct js_consumer *jc)
{
    struct ack_extend *x = jc->client.extend;
    if (x == NULL) return;
    LIST_FOREACH_SAFE (struct extended, m, &x->all, node) {
        drop(x, m);
    }
    wheel_stop(&x->timer);
    map_free(&x->by_seq);
    free(x);
    jc->client.extend = NULL;
}
