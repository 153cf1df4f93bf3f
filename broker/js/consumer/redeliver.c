/* redeliver.c - what is due again: ack wait, backoff, NAKs, and the end of max_deliver (8.7).
 * Leader only.
 *
 * No timer per message: pending is looked through when the earliest deadline comes; what is due
 * becomes the list that deliver.c serves before new messages, and the earliest of the rest arms the
 * timer. A NAK, or more time for one message, changes its place alone: a look at 100,000
 * outstanding ones takes a millisecond. Acks that were on their way to the last leader get a moment
 * to reach the new one; no more: leaders that change often must not hold back what waits for its
 * next delivery. So does what that leader decided last, or what was refused comes twice. */
#include <stdlib.h>
#include <string.h>

#include "broker/js/common/runtime.h"
#include "broker/js/consumer/deliver.h"
#include "broker/js/consumer/redeliver.h"
#include "store/state/pending.h"

/* A consumer without acks counts a message as sent when the sending node stays silent this long. */
#define UNCONFIRMED_NS (30 * (int64_t)NS_PER_S)
#define TAKEOVER_NS (2 * NS_PER_S)
#define TAKEOVER_NAK_NS (100 * NS_PER_MS) /* the last leader may have heard it, too */
#define REDELIVER_SCAN_NS                                                                          \
    50 /* looking at one pending message, generously: a scan never takes over 1/20 of time */

static int64_t redeliver_wait(const struct consumer_config *c, const struct consumer_pending *p)
{
    if (p->delay_ns >= 0) return p->delay_ns;
    if (c->ack_policy == ACK_POLICY_NONE) return UNCONFIRMED_NS;
    if (c->backoff_count == 0) return c->ack_wait_ns;
    size_t i = p->deliveries == 0 ? 0 : p->deliveries - 1;
    return c->backoff_ns[i < c->backoff_count ? i : c->backoff_count - 1];
}

static uint64_t redeliver_due(const struct js_consumer *jc, const struct consumer_pending *p)
{
    const struct engine *e = jc->engine;
    uint64_t wait = (uint64_t)redeliver_wait(&jc->consumer->config, p);
    uint64_t since = engine_mono_of(e, state_moved_on(e->o.state, p->time_ns)).ns;
    uint64_t due = since + wait, moment = wait < TAKEOVER_NS ? wait : TAKEOVER_NS;
    if (p->delay_ns >= 0) /* a NAK is the client's own wish */
        moment = since < e->leads_since.ns ? TAKEOVER_NAK_NS : 0;
    uint64_t soonest = e->leads_since.ns + moment;
    return due > soonest ? due : soonest;
}

static bool redeliver_over(const struct consumer_config *c, const struct consumer_pending *p)
{
    if (c->ack_policy == ACK_POLICY_NONE) return p->deliveries != 0;
    return c->max_deliver > 0 && p->deliveries >= (uint64_t)c->max_deliver;
}

static void redeliver_push(struct js_consumer *jc, stream_seq seq)
{
    if (jc->leader.again_count == jc->leader.again_max) {
        jc->leader.again_max = jc->leader.again_max == 0 ? 64 : jc->leader.again_max * 2;
        jc->leader.again =
            check_realloc(jc->leader.again, jc->leader.again_max * sizeof *jc->leader.again);
    }
    jc->leader.again[jc->leader.again_count++] = seq;
}

/* Delivered often enough, and nobody acked: it leaves pending and stays in the stream. Proposed by
 * who counts it out; a second one finds nothing pending and does nothing. */
static void redeliver_exhaust(struct js_consumer *jc, const stream_seq *seqs, size_t count)
{
    struct engine *e = jc->engine;
    bool acks = jc->consumer->config.ack_policy != ACK_POLICY_NONE;
    struct command_ack c = {.stream = jc->consumer->stream->id,
                            .consumer = jc->consumer->id,
                            .kind = acks ? ACK_EXHAUSTED : ACK_ACK,
                            .seq_count = (uint32_t)count};
    entry_put_ack(propose_open(e->o.group, 64 + 10 * count), &c, seqs);
    propose_close(e->o.group, NULL);
}

static void redeliver_arm(struct js_consumer *jc, uint64_t earliest)
{
    struct engine *e = jc->engine;
    if (earliest == UINT64_MAX) {
        wheel_stop(e->wheel, &jc->leader.redeliver);
        return;
    }
    uint64_t soonest = env_mono(e->o.env).ns + jc->consumer->pending_count * REDELIVER_SCAN_NS * 20;
    wheel_start(e->wheel, &jc->leader.redeliver,
                (struct mono){earliest < soonest ? soonest : earliest});
}

void redeliver_scan(struct js_consumer *jc)
{
    struct consumer *c = jc->consumer;
    uint64_t now = env_mono(jc->engine->o.env).ns, earliest = UINT64_MAX;
    stream_seq exhausted[JS_DELIVER_WINDOW];
    size_t exhausted_count = 0;
    jc->leader.scan = false;
    jc->leader.again_count = jc->leader.again_at = 0;
    /* Acked by flow control: whoever lost something resets the consumer. */
    if (c->config.ack_policy == ACK_POLICY_FLOW) return;
    PENDING_FOREACH (p, c) {
        uint64_t due = redeliver_due(jc, p);
        if (due > now) {
            if (due < earliest) earliest = due;
        } else if (redeliver_over(&c->config, p)) {
            if (exhausted_count == ARRAY_COUNT(exhausted)) {
                redeliver_exhaust(jc, exhausted, exhausted_count);
                exhausted_count = 0;
            }
            exhausted[exhausted_count++] = p->sseq;
            if (now + NS_PER_S < earliest) earliest = now + NS_PER_S;
        } else {
            redeliver_push(jc, p->sseq);
        }
    }
    if (exhausted_count != 0) redeliver_exhaust(jc, exhausted, exhausted_count);
    redeliver_arm(jc, earliest);
}

/* The timer may stand for a later deadline. */
static void redeliver_until(struct js_consumer *jc, uint64_t due)
{
    if (!wheel_pending(&jc->leader.redeliver) || due < jc->leader.redeliver.due_ns)
        wheel_start(jc->engine->wheel, &jc->leader.redeliver, (struct mono){due});
}

/* Those that were picked leave the list when they are the half of it. */
static void redeliver_trim(struct js_consumer *jc)
{
    size_t left = jc->leader.again_count - jc->leader.again_at;
    if (jc->leader.again_at == 0 || jc->leader.again_at < left) return;
    memmove(jc->leader.again, jc->leader.again + jc->leader.again_at,
            left * sizeof *jc->leader.again);
    jc->leader.again_count = left;
    jc->leader.again_at = 0;
}

/* The first that is due and not before seq. */
static size_t redeliver_place(const struct js_consumer *jc, stream_seq seq)
{
    size_t low = jc->leader.again_at, high = jc->leader.again_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (jc->leader.again[middle] < seq)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void redeliver_changed(struct js_consumer *jc, stream_seq seq)
{
    struct consumer *c = jc->consumer;
    const struct consumer_pending *p = consumer_find(c, seq);
    if (jc->leader.scan || p == NULL || !engine_decides(jc) ||
        c->config.ack_policy == ACK_POLICY_FLOW)
        return;
    redeliver_trim(jc);
    size_t at = redeliver_place(jc, seq);
    bool listed = at < jc->leader.again_count && jc->leader.again[at] == seq;
    uint64_t due = redeliver_due(jc, p);
    bool now = due <= env_mono(jc->engine->o.env).ns;
    /* What is in flight may be this one. */
    if (listed || (now && (jc->leader.again_flights != 0 || redeliver_over(&c->config, p)))) {
        jc->leader.scan = true;
    } else if (now) {
        redeliver_push(jc, seq);
        memmove(jc->leader.again + at + 1, jc->leader.again + at,
                (jc->leader.again_count - 1 - at) * sizeof *jc->leader.again);
        jc->leader.again[at] = seq;
    } else {
        redeliver_until(jc, due);
    }
}

/* Another delivery was applied. Its deadline may come before the one that the timer stands for:
 * backoff begins short. */
void redeliver_delivered(struct js_consumer *jc, const struct state_item *items, size_t count)
{
    struct engine *e = jc->engine;
    const struct consumer_config *c = &jc->consumer->config;
    if (c->ack_policy == ACK_POLICY_FLOW) return;
    if (jc->consumer->pending_count == 0) return;
    int64_t least = c->ack_policy == ACK_POLICY_NONE ? UNCONFIRMED_NS : c->ack_wait_ns;
    for (size_t i = 0; c->backoff_count != 0 && i < count; i++) {
        struct consumer_pending p = {.deliveries = items[i].deliveries, .delay_ns = -1};
        int64_t wait = redeliver_wait(c, &p);
        if (i == 0 || wait < least) least = wait;
    }
    redeliver_until(jc, env_mono(e->o.env).ns + (uint64_t)least);
}

uint64_t redeliver_awaited_since(const struct js_consumer *jc, uint64_t since_ns)
{
    const struct consumer *c = jc->consumer;
    PENDING_FOREACH (p, c) {
        uint64_t due = redeliver_due(jc, p);
        if (due > since_ns) return due;
    }
    return 0;
}

void redeliver_timer(struct wheel_entry *w)
{
    struct js_consumer *jc = CONTAINER_OF(w, struct js_consumer, leader.redeliver);
    jc->leader.scan = true;
    engine_consumer_dirty(jc);
}

void redeliver_reset(struct js_consumer *jc)
{
    jc->leader.scan = true;
    engine_consumer_dirty(jc);
}
