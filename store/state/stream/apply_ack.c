/* apply_ack.c - acks of all kinds, and the messages that they release. */
#include "store/base/bug.h"
#include "store/state/common/apply_result.h"
#include "store/state/consumer/consumer_row.h"
#include "store/state/stream/dead_letters.h"
#include "store/state/stream/needs.h"
#include "store/state/stream/retention.h"

/* Acks a message that is neither pending nor given up. One that was given up before LEVEL_RETENTION
 * is not recorded, so it is released if it matches the consumer's filters. */
static uint64_t ack_unknown(struct consumer *c, stream_seq seq)
{
    struct stream *s = c->stream;
    struct store_head m;
    if (s->config.retention == RETENTION_LIMITS || seq > c->delivered.sseq) return 0;
    if (pending_find(&c->held, seq, NULL)) return 0;
    if (!apply_read(store_peek(s->store, seq, &s->state->cursor, &m))) return 0;
    if (consumer_matches(c, m.subject)) retention_release(s, seq);
    return 0;
}

static uint64_t ack_one(struct consumer *c, const struct command_ack *command, stream_seq seq)
{
    uint64_t count = c->pending.count;
    uint64_t redelivered = c->pending.redelivered;
    (void)command;
    bool settled = consumer_settle(c, seq);
    c->counted.acks_late += c->pending.count == count;
    c->counted.acked_again += redelivered - c->pending.redelivered;
    if (!settled) return ack_unknown(c, seq);
    retention_release(c->stream, seq);
    return 1;
}

/* Makes a pending message due after the command's delay, or for ACK_PROGRESS after ack_wait.
 * ACK_UNSENT also takes back the delivery, which no client got. */
static uint64_t ack_delay(struct consumer *c, const struct command_ack *command, stream_seq seq)
{
    struct consumer_pending p;
    bool unsent = command->kind == ACK_UNSENT;
    if (!pending_find(&c->pending, seq, &p) || (unsent && p.cseq != command->cseq)) return 0;
    if (unsent && p.deliveries > 0) p.deliveries--;
    p.time_ns = c->stream->state->now_ns;
    p.delay_ns = command->delay_ns > 0 ? command->delay_ns : 0;
    if (command->kind == ACK_PROGRESS) p.delay_ns = -1;
    pending_put(&c->pending, p);
    return 1;
}

/* Restarts the wait of a message that waits at its worker (js/consumer/ack_extend.h). */
static uint64_t ack_queued(struct consumer *c, const struct command_ack *command, stream_seq seq)
{
    struct consumer_pending p;
    if (!pending_find(&c->pending, seq, &p) || p.cseq > command->cseq || p.delay_ns >= 0) return 0;
    p.time_ns = c->stream->state->now_ns;
    pending_put(&c->pending, p);
    return 1;
}

/* A message that its receiver has refused with a delay keeps that delay. */
static uint64_t ack_lost(struct consumer *c, const struct command_ack *command, stream_seq seq)
{
    struct consumer_pending p;
    if (state_level(c->stream->state) >= LEVEL_LOSS_CHECKED && !consumer_redelivers_on_loss(c))
        return 0;
    if (!pending_find(&c->pending, seq, &p) || p.cseq != command->cseq || p.delay_ns >= 0) return 0;
    return ack_delay(c, command, seq);
}

static bool pending_upto(const struct consumer *c, stream_seq seq)
{
    return c->pending.count != 0 && pending_first(&c->pending, NULL) <= seq;
}

static uint64_t ack_pending_upto(struct consumer *c, stream_seq seq)
{
    uint64_t count = 0;
    uint64_t redelivered = c->pending.redelivered;
    if (c->stream->config.retention == RETENTION_LIMITS) count += consumer_settle_upto(c, seq);
    while (pending_upto(c, seq) && bulk_allowed(c->stream)) {
        stream_seq first = pending_first(&c->pending, NULL);
        consumer_settle(c, first);
        bulk_charge(c->stream, 1, 0);
        retention_release(c->stream, first);
        count++;
    }
    c->counted.acked_again += redelivered - c->pending.redelivered;
    return count;
}

/* Acks the pending messages up to seq. An earlier message that was given up stays for dead-letter
 * handling until it is acked by its own sequence. */
static uint64_t ack_upto(struct consumer *c, const struct command_ack *command, stream_seq seq)
{
    uint64_t count = 0;
    (void)command;
    if (pending_find(&c->given_up, seq, NULL)) {
        count = consumer_settle(c, seq);
        retention_release(c->stream, seq);
    }
    return count + ack_pending_upto(c, seq);
}

/* Gives the message up, so that it becomes a dead letter. One that was given up before does so in
 * any case. */
static uint64_t ack_term_dead(struct consumer *c, const struct command_ack *command, stream_seq seq)
{
    struct consumer_pending was;
    if (!pending_find(&c->pending, seq, &was)) return 0;
    uint64_t count = consumer_give_up(c, seq, GIVEN_UP_TERMINATED);
    if (ack_policy_all(c->config.ack_policy)) count += ack_pending_upto(c, seq);
    WATCH(c->stream->state, terminated, c, seq, was.cseq, was.deliveries, command->reason);
    return count;
}

/* Where an ack means all before it, so does this. */
static uint64_t ack_term(struct consumer *c, const struct command_ack *command, stream_seq seq)
{
    struct consumer_pending was;
    if (dead_letters_wanted(c)) return ack_term_dead(c, command, seq);
    if (!pending_find(&c->pending, seq, &was) && !pending_find(&c->given_up, seq, &was)) return 0;
    was.deliveries &= ~GIVEN_UP_TERMINATED;
    bool all =
        ack_policy_all(c->config.ack_policy) && state_level(c->stream->state) >= LEVEL_TERM_ALL;
    uint64_t count = all ? ack_upto(c, command, seq) : consumer_settle(c, seq);
    WATCH(c->stream->state, terminated, c, seq, was.cseq, was.deliveries, command->reason);
    if (!all) retention_release(c->stream, seq);
    return count;
}

/* The message stays in the stream, whatever the retention: it was never acked. */
static uint64_t ack_exhausted(struct consumer *c, const struct command_ack *command, stream_seq seq)
{
    (void)command;
    if (state_level(c->stream->state) < LEVEL_RETENTION) return consumer_settle(c, seq);
    /* An update may have raised max_deliver since the leader proposed this. */
    struct consumer_pending p;
    int64_t max = c->config.max_deliver;
    return max > 0 && pending_find(&c->pending, seq, &p) && p.deliveries >= (uint64_t)max &&
           consumer_give_up(c, seq, 0);
}

/* What each kind does to one sequence; returns how many it settled or changed. */
static uint64_t (*const ack_kinds[])(struct consumer *, const struct command_ack *, stream_seq) = {
    [ACK_ACK] = ack_one,        [ACK_NAK] = ack_delay,     [ACK_TERM] = ack_term,
    [ACK_PROGRESS] = ack_delay, [ACK_ALL] = ack_upto,      [ACK_EXHAUSTED] = ack_exhausted,
    [ACK_UNSENT] = ack_delay,   [ACK_QUEUED] = ack_queued, [ACK_LOST] = ack_lost,
};

/* For releasing the messages that an ack names. */
static void need_named(struct needs *n, const struct consumer *c, struct reader seqs)
{
    struct stream *s = c->stream;
    if (s->config.retention == RETENTION_INTEREST && !audience_many(s)) {
        for (struct consumer *other = NULL; (other = consumer_after(s, other)) != NULL;) {
            if (other != c) needs_pending_pages(n, other, seqs);
        }
    }
    stream_seq last = 0;
    for (unsigned i = 0; i < NEEDS_MEMBERS_MAX && entry_next_seq(&seqs, &last) != 0; i++)
        needs_ready(n, store_ready_remove(s->store, last));
}

/* For releasing the pending messages before them, with ack policy all. */
static void need_earlier(struct needs *n, const struct consumer *c, const struct command_ack *ack)
{
    struct reader seqs = ack->seqs;
    stream_seq seq = 0;
    stream_seq last = 0;
    while (entry_next_seq(&seqs, &seq) != 0) {
        if (ack->kind != ACK_TERM || pending_find(&c->pending, seq, NULL)) last = seq;
    }
    if (!pending_upto(c, last)) return;
    struct filter_set filters = consumer_config_filters(&c->config);
    struct store_span span = {pending_first(&c->pending, NULL), last + 1};
    uint64_t bytes = bulk_bytes_left(c->stream);
    needs_removal_of(n, c->stream, (struct store_visit){span, filters, .bytes_max = bytes});
}

static bool moves_dead_letters(const struct consumer *c, uint8_t kind)
{
    return (kind == ACK_TERM || kind == ACK_EXHAUSTED || kind == ACK_DEAD) &&
           dead_letters_wanted(c);
}

void apply_ack_needs(struct needs *n, const struct command_ack *c)
{
    const struct consumer *consumer = state_consumer_by_id(n->state, c->consumer);
    if (consumer == NULL) return;
    if (needs_ahead(n)) needs_pending_pages(n, consumer, c->seqs);
    bool dead = moves_dead_letters(consumer, c->kind);
    if (dead) dead_letters_needs(n, consumer, c->seqs);
    bool releases = c->kind == ACK_ACK || c->kind == ACK_ALL || c->kind == ACK_TERM || dead;
    if (!releases && !BUG(ACKS_PREPARE_ALL)) return;
    if (consumer->stream->config.retention == RETENTION_LIMITS) return;
    if (needs_ahead(n)) {
        need_named(n, consumer, c->seqs);
    } else if (ack_policy_all(consumer->config.ack_policy)) {
        need_earlier(n, consumer, c);
    }
}

void apply_ack(struct apply *a, struct command_ack *command)
{
    struct state *s = a->state;
    struct consumer *c = apply_consumer(a, command->stream, command->consumer);
    if (c == NULL) return;
    enum ack_kind kind = (enum ack_kind)command->kind;
    if (kind == ACK_ACK && ack_policy_all(c->config.ack_policy)) kind = ACK_ALL;
    struct reader seqs = command->seqs;
    stream_seq seq = 0;
    while (kind != ACK_DEAD && entry_next_seq(&command->seqs, &seq) != 0) {
        uint64_t count = ack_kinds[kind](c, command, seq);
        bool all = kind == ACK_ALL ||
                   (kind == ACK_TERM && count != 0 && ack_policy_all(c->config.ack_policy));
        if (all && !bulk_allowed(c->stream) && pending_upto(c, seq)) a->result.rest.from = seq;
        if (count == 0) continue;
        a->result.count += count;
        if (kind != ACK_NAK && kind != ACK_UNSENT && kind != ACK_QUEUED && kind != ACK_LOST)
            c->ack_floor.last_ns = s->now_ns;
        WATCH(s, acked, c, kind, seq);
    }
    if (moves_dead_letters(c, kind)) a->result.count += dead_letters_move(c, seqs);
    /* An ack of all up to that sequence would settle a dead letter that still waits. */
    if (kind == ACK_TERM && pending_find(&c->given_up, a->result.rest.from, NULL))
        a->result.rest.from = 0;
    if (a->result.count > 0) apply_dirty_consumer(c);
    a->result.consumer = c;
    a->result.seq = c->ack_floor.sseq;
}
