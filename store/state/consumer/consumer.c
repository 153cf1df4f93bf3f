/* consumer.c - see consumer.h.
 *
 * First deliveries have ascending consumer sequences too, hence the ack floor is what
 * lies right before the first pending message. */
#include "store/state/consumer/consumer.h"

#include <stdlib.h>

#include "store/base/bug.h"
#include "store/base/err.h"
#include "store/cache/pages.h"
#include "store/cache/row_cache.h"
#include "store/messages/store_prepare.h"
#include "store/state/common/state_types.h"
#include "store/state/consumer/audience.h"
#include "store/state/consumer/held.h"
#include "store/state/state.h"
#include "store/store_query.h"

#define SCAN_MAX 1000 /* messages that one consumer_next looks at */
/* This number decides outcomes: changing it needs a new feature level. */
#define LIST_FEW 64         /* A list of so many messages is always counted at once. */

struct consumer *consumer_new(struct stream *s, struct consumer_config *config, int64_t now_ns)
{
    struct consumer *c = check_alloc(sizeof *c);
    c->stream = s;
    c->config = *config;
    *config = (struct consumer_config){0};
    consumer_config_taken(c);
    c->created_ns = now_ns;
    uint64_t cache_bytes = row_cache_pages(s->state->store)->bytes_max;
    pending_fit(&c->pending, cache_bytes);
    pending_fit(&c->given_up, cache_bytes);
    pending_fit(&c->held, cache_bytes);
    return c;
}

void consumer_free(struct consumer *c)
{
    if (c == NULL) return;
    audience_remove(c);
    consumer_config_free(&c->config);
    slice_release(&c->config_json);
    filter_set_free(&c->filters);
    pending_close(&c->pending);
    pending_close(&c->given_up);
    pending_close(&c->held);
    slice_release(&c->lent);
    latest_free(c->latest);
    free(c);
}

/* ---- filters ---- */

static struct filter_set filters_of(const struct consumer *c)
{
    if (c->filters.sorted != NULL) return c->filters;
    return consumer_config_filters(&c->config);
}

void consumer_config_taken(struct consumer *c)
{
    c->name = consumer_config_name(&c->config);
    filter_set_free(&c->filters);
    if (c->config.filter_count > 1)
        filter_set_init(&c->filters, c->config.filters, c->config.filter_count);
}

bool consumer_matches(const struct consumer *c, struct text subject)
{
    if (c->config.filter_count == 0) return true;
    struct filter_set filters = filters_of(c);
    return filter_set_match(&filters, subject);
}

/* ---- start ---- */

static void drop_list(struct consumer *c)
{
    latest_free(c->latest);
    c->latest = NULL;
    c->last_at = 0;
}

/* Places the consumer before the finished list. */
static void take_list(struct consumer *c)
{
    stream_seq before;
    uint64_t count = latest_finish(c->latest, &before);
    c->num_pending += count;
    c->last_at = seq_set_rank(&c->latest->seqs, c->latest->next);
    if (count == 0)
        drop_list(c);
    else
        c->delivered.sseq = c->ack_floor.sseq = before;
}

#define LIST_PAGES 512 /* Per loop iteration: about 24,000 subjects, 2 ms. */

static void list_on(struct consumer *c, uint32_t pages)
{
    if (!latest_on(c->latest, pages)) take_list(c);
}

static void list_whole(struct consumer *c)
{
    while (latest_building(c->latest))
        list_on(c, UINT32_MAX);
}

/* Nothing else is there yet, so the list is all that waits. Replicas make it at once, since each
 * must have it when the next entry is applied. */
static void place_last_per_subject(struct consumer *c, stream_seq from)
{
    bool watcher = c->local && c->config.deliver_subject.bytes != 0;
    c->latest = latest_new(state_store(c->stream->state), c->stream->store);
    c->latest->from = from;
    latest_begin(c->latest, consumer_config_filters(&c->config), watcher);
    c->resume = c->delivered.sseq = store_stream_totals(c->stream->store).last;
    if (c->local)
        list_on(c, LIST_PAGES);
    else
        list_whole(c);
}

static int last_match(struct consumer *c, stream_seq *best)
{
    const struct seq_set *lasts =
        store_lasts(c->stream->store, consumer_config_filters(&c->config));
    int rc = 0;
    *best = lasts == NULL ? 0 : seq_set_last(lasts);
    if (lasts != NULL) return 0;
    for (size_t i = 0; i < c->config.filter_count && rc == 0; i++) {
        stream_seq seq = 0;
        rc = store_last_seq(c->stream->store, c->config.filters[i], &seq);
        if (rc == 0 && seq > *best) *best = seq;
        if (rc == E_NOTFOUND) rc = 0;
    }
    return rc;
}

/* Returns the sequence at which the consumer starts when it is asked to start at `seq`.
 * Ordered consumers and watchers start at the end instead of beyond it: a recreated bucket counts
 * from 1 again, and a watcher that resumed at its old sequence would stay silent. */
static stream_seq start_at(const struct consumer *c, stream_seq seq)
{
    stream_seq limit = INT64_MAX;
    bool watcher = c->config.durable_name.bytes == 0 && c->config.ack_policy == ACK_POLICY_NONE;
    if (watcher || c->local || state_level(c->stream->state) < LEVEL_CONSUMERS)
        limit = store_stream_totals(c->stream->store).last + 1;
    return seq < limit ? seq : limit;
}

/* The sequence before the first one it may deliver. */
static int start_before(struct consumer *c, struct store_counts counts, stream_seq *out)
{
    stream_seq start = counts.first;
    int rc = 0;
    switch ((enum deliver_policy)c->config.deliver_policy) {
    case DELIVER_ALL:
    case DELIVER_LAST_PER_SUBJECT:
        break;
    case DELIVER_NEW:
        start = counts.last + 1;
        break;
    case DELIVER_LAST:
        if (c->config.filter_count > 0)
            rc = last_match(c, &start);
        else
            start = counts.msgs > 0 ? counts.last : 0;
        if (start == 0) start = counts.last + 1;
        break;
    case DELIVER_BY_START_SEQUENCE:
        start = start_at(c, c->config.opt_start_seq);
        break;
    case DELIVER_BY_START_TIME:
        rc = store_seq_at(c->stream->store, c->config.opt_start_time_ns, &start);
        break;
    }
    *out = start < counts.first ? counts.first - 1 : start - 1;
    return rc;
}

int consumer_place(struct consumer *c)
{
    struct store_counts counts = store_stream_totals(c->stream->store);
    int rc = 0;
    bool listed = c->config.deliver_policy == DELIVER_LAST_PER_SUBJECT;
    if (listed)
        place_last_per_subject(c, 0);
    else
        rc = start_before(c, counts, &c->delivered.sseq);
    c->ack_floor.sseq = c->delivered.sseq;
    return rc != 0 || listed ? rc : consumer_recount(c);
}

/* Where live messages go on. */
static stream_seq live_from(const struct consumer *c)
{
    return (c->delivered.sseq > c->resume ? c->delivered.sseq : c->resume) + 1;
}

/* What isn't counted yet lies before all that is live. */
static bool counts_off(const struct consumer *c)
{
    return c->uncounted.to <= live_from(c);
}

uint64_t consumer_pending_most(const struct consumer *c)
{
    bool more = consumer_counting(c) && !counts_off(c);
    uint64_t listed = latest_building(c->latest) ? store_subject_count(c->stream->store) : 0;
    return consumer_backlog(c) + listed + (more ? c->uncounted.to - c->uncounted.from : 0);
}

/* Returns true if a part that begins here is counted by the consumer's list. */
static bool counts_list(const struct consumer *c, stream_seq from)
{
    return from <= c->resume && !counts_off(c);
}

struct store_span consumer_count_part(const struct consumer *c)
{
    struct store_span part = c->uncounted;
    stream_seq first = store_stream_totals(c->stream->store).first;
    if (part.from < first) part.from = first;
    if (counts_list(c, part.from)) {
        stream_seq next = latest_after(c->latest, part.from - 1);
        part.from = next != 0 ? next : c->resume + 1;
    }
    stream_seq end = part.from + store_count_part(c->stream->store);
    if (counts_list(c, part.from) && end > c->resume) end = c->resume + 1;
    if (part.to > end) part.to = end;
    return part;
}

int consumer_count_on(struct consumer *c)
{
    uint64_t count = 0;
    if (latest_building(c->latest)) {
        list_on(c, LIST_PAGES);
        return 0;
    }
    struct store_span part = consumer_count_part(c);
    int rc = counts_list(c, part.from) ? latest_count(c->latest, part, filters_of(c), &count)
                                       : store_count_span(c->stream->store, part, c->config.filters,
                                                          c->config.filter_count, &count);
    if (rc != 0) return rc;
    c->num_pending += counts_off(c) ? -count : count;
    c->uncounted.from = part.to;
    if (c->local || state_level(c->stream->state) >= LEVEL_BOUNDS)
        store_count_pass_gap(c->stream->store, &c->uncounted);
    return 0;
}

static bool may_count_later(const struct consumer *c)
{
    return c->local || state_level(c->stream->state) >= LEVEL_COUNTED_LATER;
}

static uint64_t copies_of(const struct consumer *c)
{
    return c->latest == NULL ? 0 : c->latest->copies.count;
}

/* Leaves all messages to consumer_count_on. The span ends after live_from, for counts_off. */
static int count_later(struct consumer *c)
{
    stream_seq last = store_stream_totals(c->stream->store).last;
    stream_seq from = latest_after(c->latest, c->delivered.sseq);
    if (from == 0) from = live_from(c);
    c->idle_upto = 0;
    c->num_pending = copies_of(c);
    c->uncounted = (struct store_span){from, (last > live_from(c) ? last : live_from(c)) + 1};
    if (from > last) c->uncounted = (struct store_span){0};
    return 0;
}

/* `most` is the longest span whose messages may be read now. */
static int recount(struct consumer *c, uint64_t most)
{
    struct store_span list = {latest_after(c->latest, 0), c->resume + 1};
    uint64_t listed = 0;
    if (may_count_later(c) && latest_left(c->latest) > LIST_FEW && list.to - list.from > most)
        return count_later(c);
    c->idle_upto = 0;
    int rc = store_count_some(c->stream->store, live_from(c), c->config.filters,
                              c->config.filter_count, most, &c->num_pending, &c->uncounted);
    if (rc == 0 && list.from != 0) rc = latest_count(c->latest, list, filters_of(c), &listed);
    c->num_pending += listed + copies_of(c);
    return rc;
}

int consumer_recount(struct consumer *c)
{
    bool parts = c->local || state_level(c->stream->state) >= LEVEL_COUNTED_IN_PARTS;
    return recount(c, parts ? store_count_part(c->stream->store) : UINT64_MAX);
}

int consumer_recount_unsurveyed(struct consumer *c, size_t consumers)
{
    if (!may_count_later(c)) return consumer_recount(c);
    if (store_count_wide(c->stream->store, filters_of(c))) return count_later(c);
    return recount(c, store_count_part(c->stream->store) / consumers);
}

/* A request that a peer has passed on can't wait for a survey. */
static bool count_unprepared(const struct consumer *c)
{
    struct filter_set filters = consumer_config_filters(&c->config);
    struct store_prepare p = {0};
    return c->local && store_prepare_count(c->stream->store, 0, filters, &p) != 0;
}

/* ---- back or on to another place ---- */

static int reset_allowed(const struct consumer *c, stream_seq seq, const char **why)
{
    stream_seq start = 0;
    int rc = 0;
    switch ((enum deliver_policy)c->config.deliver_policy) {
    case DELIVER_ALL:
        return 0;
    case DELIVER_BY_START_SEQUENCE:
        start = c->config.opt_start_seq;
        *why = "below start seq";
        break;
    case DELIVER_BY_START_TIME:
        rc = store_seq_at(c->stream->store, c->config.opt_start_time_ns, &start);
        *why = "below start time";
        break;
    case DELIVER_LAST:
    case DELIVER_NEW:
    case DELIVER_LAST_PER_SUBJECT:
        *why = "not allowed";
        return E_INVAL;
    }
    return rc == 0 && seq < start ? E_INVAL : rc;
}

/* Returns the first message that is pending or given up, or 0. See pending_first. */
static stream_seq first_unacked(const struct consumer *c, uint64_t *first_cseq)
{
    stream_seq pending = pending_first(&c->pending, first_cseq);
    if (c->given_up.count == 0) return pending;
    if (pending != 0 && pending < pending_first(&c->given_up, NULL)) return pending;
    return pending_first(&c->given_up, first_cseq);
}

static void list_unacked(struct latest *list, const struct pending *set, stream_seq upto)
{
    struct consumer_pending p = {0};
    while (pending_walk(set, p.sseq, &p) && p.sseq <= upto) {
        latest_add(list, p.sseq);
    }
}

/* Of what was the last of its subject at the start, what isn't acked comes again. */
static void reset_list(struct consumer *c)
{
    stream_seq first = first_unacked(c, NULL);
    struct consumer_pending p;
    if ((first == 0 || first > c->resume) && !pending_between(&c->held, 0, c->resume, &p)) return;
    struct latest *list = latest_new(state_store(c->stream->state), c->stream->store);
    list_unacked(list, &c->pending, c->resume);
    list_unacked(list, &c->given_up, c->resume);
    list_unacked(list, &c->held, c->resume);
    for (stream_seq seq = latest_after(c->latest, 0); seq != 0; seq = latest_after(c->latest, seq))
        latest_add(list, seq);
    drop_list(c);
    c->latest = list;
    c->list_changed = true;
}

/* Lists the messages from `from` on that are the last of their subjects now. */
static void list_again(struct consumer *c, stream_seq from)
{
    drop_list(c);
    c->list_changed = true;
    c->uncounted = (struct store_span){0};
    c->num_pending = c->idle_upto = 0;
    place_last_per_subject(c, from);
    if (!latest_building(c->latest)) c->delivered.sseq = c->ack_floor.sseq = from - 1;
}

bool consumer_reset_lists(const struct consumer *c)
{
    return c->config.deliver_policy == DELIVER_LAST_PER_SUBJECT &&
           state_level(c->stream->state) >= LEVEL_RESET_LIST;
}

int consumer_reset(struct consumer *c, stream_seq seq, const char **why)
{
    int rc = seq == 0 ? 0 : reset_allowed(c, seq, why);
    if (rc != 0) return rc;
    list_whole(c);
    if (seq == 0) seq = c->ack_floor.sseq + 1;
    seq = start_at(c, seq);
    if (!consumer_reset_lists(c)) reset_list(c);
    c->delivered.cseq = c->ack_floor.cseq = 0;
    c->delivered.sseq = c->ack_floor.sseq = seq - 1;
    c->delivered.last_ns = c->ack_floor.last_ns = 0;
    pending_clear(&c->pending);
    pending_clear(&c->given_up);
    held_outdate(c);
    pending_clear(&c->held);
    c->revive_from = 0;
    if (!consumer_reset_lists(c)) return count_unprepared(c) ? count_later(c) : consumer_recount(c);
    list_again(c, seq);
    return 0;
}

/* ---- another config ---- */

int consumer_configure(struct consumer *c, struct consumer_config *to)
{
    bool same = filter_set_same(consumer_config_filters(&c->config), consumer_config_filters(to));
    list_whole(c); /* by the old filters, as if it had been there in time */
    consumer_config_free(&c->config);
    c->config = *to;
    *to = (struct consumer_config){0};
    consumer_config_taken(c);
    if (same) return 0;
    /* It listed by the old filters. */
    if (c->latest != NULL) store_unwatch(c->latest->ss, &c->latest->watch);
    (void)latest_drop_copies(c->latest, UINT64_MAX);
    c->refiltered++;
    audience_remove(c);
    audience_add(c);
    return consumer_recount(c);
}

/* ---- what comes next ---- */

static int next_listed(struct consumer *c,
                       stream_seq after,
                       struct store_cursor *cursor,
                       stream_seq *scanned,
                       struct store_msg *out)
{
    size_t left = SCAN_MAX;
    for (stream_seq seq = after; (seq = latest_after(c->latest, seq)) != 0;) {
        if (left-- == 0) return E_AGAIN;
        int rc = latest_get(c->latest, seq, cursor, &c->lent, out);
        if (rc != 0 && rc != E_NOTFOUND) return rc;
        *scanned = seq;
        if (rc == 0 && consumer_matches(c, out->subject)) return 0;
    }
    return E_NOTFOUND;
}

int consumer_next(struct consumer *c,
                  stream_seq after,
                  struct store_cursor *cursor,
                  stream_seq *scanned,
                  struct store_msg *out)
{
    if (after < c->delivered.sseq) after = c->delivered.sseq;
    *scanned = after;
    slice_release(&c->lent);
    if (c->latest != NULL) {
        int rc = next_listed(c, after, cursor, scanned, out);
        if (rc != E_NOTFOUND) return rc;
    }
    stream_seq from = (after > c->resume ? after : c->resume) + 1;
    stream_seq last = store_stream_totals(c->stream->store).last;
    struct filter_set filters = filters_of(c);
    int rc = from > last ? E_NOTFOUND
                         : store_next_of(c->stream->store, &from, &filters, SCAN_MAX, cursor, out);
    if (rc == 0)
        *scanned = out->seq;
    else if (rc == E_AGAIN || rc == E_BUSY)
        *scanned = from - 1;
    else if (rc == E_NOTFOUND && last > *scanned)
        *scanned = last;
    return rc;
}

/* ---- pending ---- */

void consumer_move_floor(struct consumer *c)
{
    uint64_t first_cseq = 0;
    stream_seq first = first_unacked(c, &first_cseq);
    uint64_t cseq = first == 0 ? c->delivered.cseq : first_cseq - 1;
    stream_seq sseq = first == 0 ? c->delivered.sseq : first - 1;
    stream_seq held = pending_first(&c->held, NULL);
    if (held != 0 && held <= sseq) sseq = held - 1;
    if (cseq > c->ack_floor.cseq) c->ack_floor.cseq = cseq;
    if (sseq > c->ack_floor.sseq) c->ack_floor.sseq = sseq;
}

static void move_floor(struct consumer *c, stream_seq settled)
{
    consumer_move_floor(c);
    if (BUG(ACK_FLOOR_BACK)) c->ack_floor.sseq = settled;
}

bool consumer_settle(struct consumer *c, stream_seq sseq)
{
    if (held_ordered(c)) WATCH(c->stream->state, settled, c, sseq);
    if (!pending_remove(&c->pending, sseq, NULL) && !pending_remove(&c->given_up, sseq, NULL))
        return false;
    move_floor(c, sseq);
    return true;
}

uint64_t consumer_settle_upto(struct consumer *c, stream_seq sseq)
{
    struct consumer_pending p = {0};
    while (held_ordered(c) && pending_between(&c->pending, p.sseq, sseq, &p)) {
        WATCH(c->stream->state, settled, c, p.sseq);
    }
    uint64_t count = pending_remove_upto(&c->pending, sseq);
    if (count != 0) move_floor(c, sseq);
    return count;
}

/* ---- deliveries ---- */

/* The list ends where delivered has passed it; then live messages follow. */
static void pass_list(struct consumer *c)
{
    if (c->latest == NULL || latest_building(c->latest)) return;
    (void)latest_drop_copies(c->latest, c->delivered.sseq);
    c->last_at += latest_pass(c->latest, c->delivered.sseq);
    if (c->latest->next == 0) drop_list(c);
}

bool consumer_redelivers_on_loss(const struct consumer *c)
{
    return c != NULL && (c->config.redeliver_on_loss || BUG(LOST_WITHOUT_SETTING)) && !c->local &&
           state_level(c->stream->state) >= LEVEL_LOSS;
}

bool consumer_tracks(const struct consumer *c)
{
    if (c->config.ack_policy != ACK_POLICY_NONE) return true;
    return !c->local && c->config.deliver_subject.bytes == 0 &&
           state_level(c->stream->state) >= LEVEL_CONSUMERS;
}

uint64_t consumer_deliver(struct consumer *c, stream_seq sseq, int64_t now_ns)
{
    CHECK(sseq > c->delivered.sseq);
    c->delivered.sseq = sseq;
    c->delivered.cseq++;
    c->delivered.last_ns = now_ns;
    if (c->num_pending > 0) c->num_pending--;
    pass_list(c);
    if (!consumer_tracks(c)) {
        c->ack_floor = c->delivered;
        return c->delivered.cseq;
    }
    struct consumer_pending p = {
        .sseq = sseq,
        .cseq = c->delivered.cseq,
        .first_cseq = c->delivered.cseq,
        .deliveries = 1,
        .time_ns = now_ns,
        .delay_ns = -1,
    };
    pending_add(&c->pending, p);
    return c->delivered.cseq;
}

/* Gives up the list's copies of messages up to sseq, which won't be delivered. */
static void forget_copies(struct consumer *c, stream_seq sseq)
{
    uint64_t count = latest_drop_copies(c->latest, sseq);
    if (!latest_building(c->latest)) c->num_pending -= count < c->num_pending ? count : c->num_pending;
}

void consumer_skip(struct consumer *c, stream_seq to)
{
    if (to <= c->delivered.sseq) return;
    forget_copies(c, to);
    c->delivered.sseq = to;
    if (c->config.ack_policy == ACK_POLICY_NONE && state_level(c->stream->state) >= LEVEL_CONSUMERS)
        consumer_move_floor(c);
    pass_list(c);
}

void consumer_redeliver(struct consumer *c, struct consumer_pending *p, int64_t now_ns)
{
    p->cseq = ++c->delivered.cseq;
    c->delivered.last_ns = now_ns;
    if (!BUG(REDELIVERY_LOST)) p->deliveries++;
    p->time_ns = now_ns;
    p->delay_ns = -1;
    p->holder = 0;
    pending_put(&c->pending, *p);
}

/* ---- the stream changed ---- */

static bool listed(const struct consumer *c, stream_seq sseq)
{
    return latest_after(c->latest, sseq - 1) == sseq;
}

bool consumer_needs(struct consumer *c, stream_seq sseq, struct text subject)
{
    if (sseq <= c->delivered.sseq)
        return pending_find(&c->pending, sseq, NULL) || pending_find(&c->given_up, sseq, NULL) ||
               pending_find(&c->held, sseq, NULL);
    if (sseq <= c->resume && !listed(c, sseq)) return false;
    return consumer_matches(c, subject); /* also what is listed: the filters may have changed */
}

static bool uncounted(const struct consumer *c, stream_seq sseq)
{
    return sseq >= c->uncounted.from && sseq < c->uncounted.to;
}

bool consumer_needs_subject(const struct consumer *c, stream_seq sseq)
{
    return c->config.filter_count > 0 && (sseq > c->delivered.sseq || uncounted(c, sseq));
}

bool consumer_appended(struct consumer *c, stream_seq sseq, struct text subject)
{
    if (sseq <= c->delivered.sseq || uncounted(c, sseq) || !consumer_matches(c, subject))
        return false;
    if (c->num_pending == 0 && !consumer_counting(c)) c->idle_upto = sseq - 1;
    c->num_pending++;
    return true;
}

bool consumer_removed_upto(struct consumer *c, stream_seq sseq)
{
    forget_copies(c, sseq);
    uint64_t others = pending_remove_upto(&c->given_up, sseq);
    if (others != 0) c->counted.gave_up_removed_ns = c->counted.gave_up_ns;
    others += pending_remove_upto(&c->held, sseq);
    if (others != 0) consumer_move_floor(c);
    return consumer_settle_upto(c, sseq) + others != 0;
}

static bool settle_removed(struct consumer *c, stream_seq sseq)
{
    uint64_t given_up = c->given_up.count;
    bool settled = consumer_settle(c, sseq);
    if (c->given_up.count != given_up) c->counted.gave_up_removed_ns = c->counted.gave_up_ns;
    return settled;
}

bool consumer_removed(struct consumer *c, stream_seq sseq, struct text subject)
{
    if (latest_building(c->latest) && sseq <= c->resume) {
        latest_removed(c->latest, sseq);
        return false;
    }
    bool open = uncounted(c, sseq);
    if (latest_copied(c->latest, sseq)) {
        c->num_pending += open && !counts_off(c); /* Its part will not find it. */
        return false;
    }
    if (c->latest != NULL) c->latest->written_off = sseq;
    if (open && !counts_off(c)) return false;
    if (open && consumer_matches(c, subject)) c->num_pending--;
    if (sseq <= c->delivered.sseq) return settle_removed(c, sseq) || held_drop(c, sseq) || open;
    if (!consumer_needs(c, sseq, subject)) return open;
    if (c->num_pending > 0) c->num_pending--;
    return true;
}
