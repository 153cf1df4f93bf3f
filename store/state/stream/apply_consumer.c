/* apply_consumer.c - consumers are made, changed and deleted; deliveries are recorded.
 *
 * A delivery is decided by the leader and becomes true here: the consumer's numbers move, and the
 * node that the command names sends the messages. It is refused whole when the consumer doesn't
 * stand where the leader thought it did; the leader picks again. */
#include "store/state/stream/apply_consumer.h"

#include <inttypes.h>

#include "store/base/array.h"
#include "store/base/err.h"
#include "store/base/limits.h"
#include "store/base/subject_match.h"
#include "store/state/common/apply_result.h"
#include "store/state/config/setting_keys.h"
#include "store/state/consumer/consumer_row.h"
#include "store/state/consumer/held.h"
#include "store/state/paged/pending.h"
#include "store/state/stream/dead_letters.h"
#include "store/state/stream/retention.h"

/* ---- rules between a consumer and its stream ---- */

/* Each message of a work queue has one consumer: filters must not overlap. Copies don't count. */
int apply_consumer_unique(struct apply *a,
                          const struct stream *s,
                          const struct consumer_config *config,
                          const struct consumer *self)
{
    bool may_overlap = config->filter_count == 0;
    for (size_t i = 0; i < config->filter_count && !may_overlap; i++)
        may_overlap = audience_may_overlap(s, config->filters[i]);
    if (!may_overlap || config->sourcing) return 0;
    a->state->work += s->consumers.count / 8;
    for (struct consumer *other = NULL; (other = consumer_after(s, other)) != NULL;) {
        const struct consumer_config *theirs = &other->config;
        if (other == self || theirs->sourcing) continue;
        if (config->filter_count == 0) return apply_refuse(a, JS_CONSUMER_WQ_MULTIPLE_UNFILTERED);
        if (theirs->filter_count == 0) return apply_refuse(a, JS_CONSUMER_WQ_CONSUMER_NOT_UNIQUE);
        if (subject_overlap_any(config->filters, config->filter_count, theirs->filters,
                                theirs->filter_count))
            return apply_refuse(a, JS_CONSUMER_WQ_CONSUMER_NOT_UNIQUE);
    }
    return 0;
}

static int check_unique(struct apply *a,
                        const struct stream *s,
                        const struct consumer_config *config,
                        const struct consumer *self)
{
    if (s->config.retention != RETENTION_WORKQUEUE) return 0;
    return apply_consumer_unique(a, s, config, self);
}

uint64_t apply_consumer_counted(const struct stream *s)
{
    bool per_stream = state_level(s->state) >= LEVEL_CONSUMERS;
    return per_stream ? s->consumers.count - s->apply->sourcing : s->apply->account->consumers;
}

static int check_room(struct apply *a, const struct stream *s, const struct consumer_config *config)
{
    const struct account *account = s->apply->account;
    const struct account_limits *l = &account->limits;
    uint64_t count = s->consumers.count - s->apply->sourcing;
    bool full = (s->config.max_consumers > 0 && count >= (uint64_t)s->config.max_consumers) ||
                (l->max_consumers >= 0 && apply_consumer_counted(s) >= (uint64_t)l->max_consumers);
    if (config->sourcing ? s->apply->sourcing >= LIMIT_SOURCING_CONSUMERS : full)
        return apply_refuse(a, JS_MAXIMUM_CONSUMERS_LIMIT);
    if (l->max_ack_pending > 0 && config->max_ack_pending > l->max_ack_pending)
        return apply_fail(a, JS_CONSUMER_MAX_PENDING_ACK_EXCESS, "%" PRId64, l->max_ack_pending);
    return 0;
}

/* A stream's config can close a loop later. Repeating the consumer's config is no error then. */
static int check_loop(struct apply *a, struct stream *s, const struct consumer_config *config)
{
    const struct consumer *c = stream_consumer(s, consumer_config_name(config));
    if (config->dead_letter.bytes == 0 || state_level(a->state) < LEVEL_DEAD_LETTERS) return 0;
    if (!dead_letters_loop(s, config) || (c != NULL && consumer_config_equal(&c->config, config)))
        return 0;
    return apply_fail(a, JS_CONSUMER_INVALID_POLICY,
                      "metadata key " METADATA_DEAD_LETTER " forms a loop");
}

/* ---- create, update ---- */

static void create(struct apply *a, struct stream *s, struct consumer_config *config)
{
    struct state *state = a->state;
    if (check_unique(a, s, config, NULL) != 0 || check_room(a, s, config) != 0) return;
    (void)policies_lay_consumer(s, config);
    struct consumer *c = consumer_new(s, config, state->now_ns);
    c->id = state->next_consumer++;
    state_link_consumer(state, c);
    apply_read(consumer_place(c));
    apply_dirty_consumer(c);
    a->result.consumer = c;
    a->result.created = true;
    a->result.seq = c->delivered.sseq;
    a->result.count = c->num_pending;
    WATCH(state, consumer_created, c);
}

static int check_update(struct apply *a,
                        const struct consumer *c,
                        const struct command_consumer *command,
                        const struct consumer_config *to)
{
    struct config_error error;
    if (consumer_config_update_check(&c->config, to, &error) != 0)
        return apply_config_error(a, &error);
    bool interest = !to->sourcing && (command->deliver_interest || command->seen != c->id);
    if (interest && !text_equal(c->config.deliver_subject, to->deliver_subject))
        return apply_refuse(a, JS_CONSUMER_NAME_EXISTS);
    return check_unique(a, c->stream, to, c);
}

static void update(struct apply *a,
                   struct consumer *c,
                   const struct command_consumer *command,
                   struct consumer_config *to)
{
    uint16_t refiltered = c->refiltered;
    int64_t max_deliver = c->config.max_deliver;
    consumer_keep_unnamed(c, to);
    if (check_update(a, c, command, to) != 0) return;
    (void)policies_lay_consumer(c->stream, to);
    bool moves = !text_equal(c->config.deliver_subject, to->deliver_subject);
    bool same_limit = c->config.max_per_subject == to->max_per_subject;
    apply_read(consumer_configure(c, to));
    if (!same_limit || c->refiltered != refiltered) held_outdate(c);
    rows_config_changed(c);
    /* The subscriber of the old deliver subject is gone and won't ack. */
    if (moves && state_level(a->state) >= LEVEL_CONSUMERS)
        pending_expire(&c->pending, a->state->now_ns);
    if (c->config.max_deliver != max_deliver) consumer_revive(c, 1, a->state->now_ns);
    if (c->refiltered != refiltered && c->stream->config.retention == RETENTION_INTEREST)
        bulk_sweep_begin(c->stream, 1);
    if (c->config.sourcing) { /* The copy asks again because it has missed something. */
        const char *why = NULL;
        apply_read(consumer_reset(c, 0, &why));
        c->refiltered++;
    }
    apply_dirty_consumer(c);
    a->result.consumer = c;
    WATCH(a->state, consumer_updated, c);
}

static void create_or_update(struct apply *a,
                             struct stream *s,
                             const struct command_consumer *command,
                             struct consumer_config *config)
{
    struct consumer *c = stream_consumer(s, consumer_config_name(config));
    if (c == NULL) {
        if (command->action == CONSUMER_UPDATE)
            apply_refuse(a, JS_CONSUMER_DOES_NOT_EXIST);
        else
            create(a, s, config);
    } else if (command->action != CONSUMER_CREATE) {
        update(a, c, command, config);
    } else if (consumer_config_equal(&c->config, config)) {
        a->result.consumer = c;
    } else {
        apply_refuse(a, JS_CONSUMER_ALREADY_EXISTS);
    }
}

void apply_consumer_create_needs(struct needs *n, const struct command_consumer *c)
{
    struct stream *s = state_stream_by_id(n->state, c->stream);
    struct consumer_config config;
    if (s == NULL || needs_ahead(n) || stream_counts(s).msgs == 0) return;
    if (consumer_config_read(c->config, &config) != 0) return;
    const struct consumer *existing = stream_consumer(s, consumer_config_name(&config));
    struct consumer_needs needs = consumer_needs_config(&config, existing);
    needs_consumer(n, s, needs);
    if (existing != NULL && config.sourcing) needs_consumer(n, s, consumer_needs_reset(existing, 0));
    if (existing != NULL && existing->given_up.count != 0) needs_revival(n, existing, 1);
    if (existing != NULL && needs.counts && s->config.retention == RETENTION_INTEREST)
        needs_removal(n, s, (struct store_span){0, UINT64_MAX});
    consumer_config_free(&config);
}

void apply_consumer_create(struct apply *a, struct command_consumer *c)
{
    struct consumer_config config;
    struct config_error error;
    struct stream *s = apply_stream(a, c->stream);
    if (s == NULL) return;
    if (consumer_config_decode(c->config, &s->config, &config, &error) != 0) {
        apply_config_error(a, &error);
        return;
    }
    if (check_loop(a, s, &config) == 0) create_or_update(a, s, c, &config);
    consumer_config_free(&config);
}

void apply_consumer_lay_policies(struct stream *s)
{
    if (state_level(s->state) < LEVEL_POLICIES) return;
    for (struct consumer *c = NULL; (c = consumer_after(s, c)) != NULL;) {
        int64_t max_deliver = c->config.max_deliver;
        uint32_t per_subject = c->config.max_per_subject;
        if (!policies_lay_consumer(s, &c->config)) continue;
        if (c->config.max_per_subject != per_subject) held_outdate(c);
        if (c->config.max_deliver != max_deliver && c->given_up.count != 0) c->revive_from = 1;
        apply_dirty_consumer(c);
        WATCH(s->state, consumer_updated, c);
    }
}

/* ---- delete, pause ---- */

void apply_consumer_drop(struct state *s, struct consumer *c)
{
    WATCH(s, consumer_deleted, c);
    rows_drop_consumer(c);
    state_unlink_consumer(s, c);
    consumer_free(c);
}

void apply_consumer_delete_needs(struct needs *n, const struct command_consumer_delete *c)
{
    const struct consumer *consumer = state_consumer_by_id(n->state, c->consumer);
    if (consumer == NULL || consumer->stream->config.retention != RETENTION_INTEREST) return;
    if (consumer->pending.count + consumer_backlog(consumer) != 0)
        needs_removal(n, consumer->stream, (struct store_span){consumer->ack_floor.sseq + 1, UINT64_MAX});
}

void apply_consumer_delete(struct apply *a, struct command_consumer_delete *command)
{
    struct consumer *c = apply_consumer(a, command->stream, command->consumer);
    if (c == NULL) return;
    struct stream *s = c->stream;
    /* Only the messages that this consumer still needed can have become unneeded. */
    bool needed =
        c->pending.count + c->given_up.count + consumer_backlog(c) != 0 || consumer_counting(c);
    stream_seq from = c->refiltered == 0 ? c->ack_floor.sseq + 1 : 1;
    bool held_jobs = c->config.sourcing && s->config.retention == RETENTION_WORKQUEUE;
    apply_consumer_drop(a->state, c);
    if (held_jobs) retention_reader_left(s, from - 1);
    if (s->config.retention != RETENTION_INTEREST) return;
    if (needed || retention_unread(s) || state_level(a->state) < LEVEL_BULK)
        bulk_sweep_begin(s, from);
}

void apply_consumer_pause(struct apply *a, struct command_pause *command)
{
    struct consumer *c = apply_consumer(a, command->stream, command->consumer);
    if (c == NULL) return;
    bool paused = command->until_ns > a->state->now_ns;
    c->config.pause_until_ns = paused ? command->until_ns : INT64_MIN;
    c->config.pause_until_text = (struct text){0};
    rows_config_changed(c);
    apply_dirty_consumer(c);
    a->result.consumer = c;
    WATCH(a->state, consumer_updated, c);
}

void apply_consumer_reset_needs(struct needs *n, const struct command_reset *c)
{
    const struct consumer *consumer = state_consumer_by_id(n->state, c->consumer);
    if (consumer == NULL) return;
    needs_consumer(n, consumer->stream, consumer_needs_reset(consumer, c->seq));
    if (consumer->stream->config.retention == RETENTION_INTEREST)
        needs_removal(n, consumer->stream, (struct store_span){0, UINT64_MAX});
}

/* Deliveries that were decided before are refused: the consumer doesn't stand there any more, also
 * when it is the same sequence. */
void apply_consumer_reset(struct apply *a, struct command_reset *command)
{
    const char *why;
    struct consumer *c = apply_consumer(a, command->stream, command->consumer);
    if (c == NULL) return;
    int rc = consumer_reset(c, command->seq, &why);
    if (rc == E_INVAL) {
        (void)apply_fail(a, JS_CONSUMER_INVALID_RESET, "%s", why);
        return;
    }
    apply_read(rc);
    c->refiltered++;
    if (c->stream->config.retention == RETENTION_INTEREST) bulk_sweep_begin(c->stream, 1);
    apply_dirty_consumer(c);
    a->result.consumer = c;
    a->result.seq = c->delivered.sseq + 1;
    WATCH(a->state, consumer_updated, c);
}

/* ---- deliver ---- */

static bool stored(struct stream *s, stream_seq seq)
{
    struct store_counts counts = stream_counts(s);
    if (seq < counts.first || seq > counts.last) return false;
    return counts.msgs == counts.last + 1 - counts.first /* no holes */ || store_has(s->store, seq);
}

static void add_item(struct consumer *c, stream_seq seq, uint64_t cseq, uint32_t deliveries)
{
    struct state *s = c->stream->state;
    ARRAY_ROOM(s->items, s->items_max, s->item_count + 1, 64);
    s->items[s->item_count++] = (struct state_item){seq, cseq, deliveries, consumer_backlog(c)};
}

static void deliver_again(struct state *s, struct consumer *c, struct reader list)
{
    stream_seq seq = 0;
    while (entry_next_seq(&list, &seq) != 0) {
        struct consumer_pending p;
        if (!pending_find(&c->pending, seq, &p)) continue; /* acked or removed meanwhile */
        consumer_redeliver(c, &p, s->now_ns);
        c->counted.redelivered += p.deliveries > 1;
        if (p.deliveries >= CONSUMER_MANY_DELIVERIES) c->counted.repeated = seq;
        add_item(c, seq, p.cseq, p.deliveries);
    }
}

static void deliver_fresh(struct state *s, struct consumer *c, struct reader list)
{
    stream_seq seq = 0;
    while (entry_next_seq(&list, &seq) != 0) {
        if (stored(c->stream, seq))
            add_item(c, seq, consumer_deliver(c, seq, s->now_ns), 1);
        else
            consumer_skip(c, seq); /* removed meanwhile */
    }
}

/* Holds the new messages that the leader has passed, and drops the held ones that it lists. Returns
 * the last sequence of the list. */
static stream_seq deliver_pass(struct consumer *c, struct reader list)
{
    stream_seq seq = 0;
    while (entry_next_seq(&list, &seq) != 0) {
        if (seq <= c->delivered.sseq) {
            (void)held_drop(c, seq);
        } else if (stored(c->stream, seq)) {
            held_add(c, seq);
            c->num_pending -= c->num_pending != 0;
        }
    }
    return seq;
}

/* A backup is a client's input, and may list a held message as pending or given up too. */
static bool release(struct consumer *c, stream_seq seq)
{
    return pending_remove(&c->held, seq, NULL) && !pending_find(&c->pending, seq, NULL) &&
           !pending_find(&c->given_up, seq, NULL);
}

/* As deliver_fresh, for a delivery by subject. */
static void deliver_ordered(struct state *s, struct consumer *c, const struct command_deliver *d)
{
    struct reader list = d->fresh;
    stream_seq passed = deliver_pass(c, d->passed);
    stream_seq seq = 0;
    c->order_token = d->token;
    while (entry_next_seq(&list, &seq) != 0) {
        if (seq > c->delivered.sseq && stored(c->stream, seq)) {
            add_item(c, seq, consumer_deliver(c, seq, s->now_ns), 1);
        } else if (seq <= c->delivered.sseq && release(c, seq)) {
            add_item(c, seq, held_deliver(c, seq, s->now_ns), 1);
        } else {
            consumer_skip(c, seq);
            WATCH(s, settled, c, seq);
        }
    }
    consumer_skip(c, passed);
}

/* How far apply looks for what a command doesn't name. Told by sequences, which are the same on
 * every replica; how far a scan comes depends on where messages lie. */
#define SCAN_SPAN 4096

/* What comes next, until there are `wanted`. Whatever lies beyond the span will still be there when
 * the leader names it. */
static void deliver_next(struct state *s, struct consumer *c, size_t wanted)
{
    struct store_msg m;
    stream_seq first = stream_counts(c->stream).first, scanned = c->delivered.sseq;
    stream_seq end = (first > scanned ? first : scanned) + SCAN_SPAN;
    while (s->item_count < wanted && scanned < end) {
        int rc = consumer_next(c, scanned, &s->cursor, &scanned, &m);
        if (rc == E_AGAIN) continue;
        if (!apply_read(rc) || m.seq > end) break;
        add_item(c, m.seq, consumer_deliver(c, m.seq, s->now_ns), 1);
    }
}

/* Moves delivered towards `to`, but never past a message for this consumer. The leader infers from
 * counts that there is none, and errs if a message in flight was removed or delivered meanwhile. */
static void deliver_skip(struct state *s, struct consumer *c, stream_seq to)
{
    stream_seq scanned = c->delivered.sseq;
    if (to <= scanned) return;
    if (state_level(s) >= LEVEL_RETENTION && (consumer_counting(c) || c->num_pending != 0)) {
        struct store_msg m;
        int rc = E_AGAIN;
        if (consumer_counting(c) || to - scanned > SCAN_SPAN) return;
        while (rc == E_AGAIN && scanned < to)
            rc = consumer_next(c, scanned, &s->cursor, &scanned, &m);
        if (rc != E_AGAIN) apply_read(rc);
        if (rc == 0 && m.seq <= to) to = m.seq - 1;
    }
    consumer_skip(c, to);
}

/* The sequences that come first and last in the list; false: it is empty. */
static bool list_ends(struct reader list, stream_seq *first, stream_seq *last)
{
    *last = 0;
    *first = entry_next_seq(&list, last);
    while (entry_next_seq(&list, last) != 0) {
    }
    return *first != 0;
}

static bool deliver_stands(struct consumer *c, const struct command_deliver *command)
{
    stream_seq first, last;
    if (command->expect_delivered != consumer_stand(c, c->delivered.sseq)) return false;
    bool ordered = command->token != 0;
    if (ordered != held_ordered(c) || (ordered && command->expect_token != c->order_token))
        return false;
    if (!list_ends(command->fresh, &first, &last) && command->passed_count == 0) return true;
    if (consumer_counting(c)) return false;
    return (ordered || first > c->delivered.sseq) && last <= stream_counts(c->stream).last;
}

/* ---- deliveries whose sequences are guessed ---- */

/* All that waits is as many messages as were named: each of those that waits is all of them. */
static bool ahead_all(struct consumer *c, struct reader list)
{
    struct state *s = c->stream->state;
    struct store_msg m;
    stream_seq seq = 0;
    while (entry_next_seq(&list, &seq) != 0) {
        if (!apply_read(store_get(c->stream->store, seq, &s->cursor, &m))) return false;
        if (!consumer_needs(c, seq, m.subject)) return false;
    }
    return true;
}

/* More waits: what comes next must be what was named. */
static bool ahead_next(struct consumer *c, struct reader list)
{
    struct state *s = c->stream->state;
    struct store_msg m;
    stream_seq seq = 0, scanned = 0;
    while (entry_next_seq(&list, &seq) != 0) {
        int rc;
        do
            rc = consumer_next(c, scanned, &s->cursor, &scanned, &m);
        while (rc == E_AGAIN);
        if (!apply_read(rc) || m.seq != seq) return false;
    }
    return true;
}

/* Where the consumer is far behind, a guess isn't worth a long scan. */
static bool ahead_stands(struct consumer *c, const struct command_deliver *command)
{
    stream_seq first, last;
    if (!deliver_stands(c, command) || !list_ends(command->fresh, &first, &last)) return false;
    if (c->num_pending == command->fresh_count) return ahead_all(c, command->fresh);
    return c->num_pending > command->fresh_count && last - c->delivered.sseq <= SCAN_SPAN &&
           ahead_next(c, command->fresh);
}

static void name_holder(struct state *s, struct consumer *c, uint64_t holder)
{
    for (size_t i = 0; i < s->item_count; i++) {
        struct consumer_pending p;
        bool found = pending_find(&c->pending, s->items[i].sseq, &p);
        CHECK(found);
        p.holder = holder;
        pending_put(&c->pending, p);
    }
}

static void deliver(struct apply *a,
                    const struct command_deliver *command,
                    bool (*stands)(struct consumer *c, const struct command_deliver *command),
                    bool next)
{
    struct state *s = a->state;
    struct consumer *c = apply_consumer(a, command->stream, command->consumer);
    if (c == NULL) return;
    if (!stands(c, command)) {
        apply_refuse(a, JS_STREAM_SEQUENCE_NOT_MATCH);
        return;
    }
    s->item_count = 0;
    deliver_again(s, c, command->again);
    size_t again = s->item_count;
    if (command->token != 0)
        deliver_ordered(s, c, command);
    else
        deliver_fresh(s, c, command->fresh);
    if (next) deliver_next(s, c, again + command->fresh_count);
    if (command->holder != 0 && consumer_tracks(c)) name_holder(s, c, command->holder);
    size_t count = s->item_count;
    stream_seq end = stream_counts(c->stream).last;
    deliver_skip(s, c, command->skip_to < end ? command->skip_to : end);
    apply_dirty_consumer(c);
    a->result.consumer = c;
    a->result.count = count;
    a->result.seq = c->delivered.cseq;
    struct state_delivery d = {command->target, command->request, s->items, count, command->holder};
    if (count > 0) WATCH(s, delivered, c, &d);
    if (consumer_tracks(c) || c->stream->config.retention == RETENTION_LIMITS) return;
    for (size_t i = again; i < count; i++) /* delivered is as good as acked */
        retention_release(c->stream, s->items[i].sseq);
}

void apply_consumer_deliver_needs(struct needs *n, const struct command_deliver *c)
{
    if (needs_ahead(n) && c->token != 0)
        needs_pending_pages(n, state_consumer_by_id(n->state, c->consumer), c->fresh);
    if (needs_ahead(n) && c->again_count != 0)
        needs_pending_pages(n, state_consumer_by_id(n->state, c->consumer), c->again);
}

void apply_consumer_deliver(struct apply *a, struct command_deliver *c)
{
    deliver(a, c, deliver_stands, false);
}

/* Also while a full stream drops messages as fast as they are named, a consumer gets some. */
void apply_consumer_deliver_next(struct apply *a, struct command_deliver *c)
{
    deliver(a, c, deliver_stands, true);
}

void apply_consumer_deliver_ahead(struct apply *a, struct command_deliver *c)
{
    deliver(a, c, ahead_stands, false);
}
