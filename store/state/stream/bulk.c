/* bulk.c - see bulk.h. */
#include "store/state/stream/bulk.h"

#include <stdlib.h>
#include <string.h>

#include "store/base/bug.h"
#include "store/base/err.h"
#include "store/base/subject_match.h"
#include "store/state/common/apply_result.h"
#include "store/state/common/policies.h"
#include "store/state/common/state_lookup.h"
#include "store/state/common/state_time.h"
#include "store/state/stream/apply_publish.h"
#include "store/state/stream/apply_remove.h"
#include "store/state/stream/retention.h"
#include "store/store_query.h"

/* These numbers decide outcomes: changing one needs a new feature level. */
#define ALLOWANCE 8192       /* Small messages, or 4 MiB: a few milliseconds. */
#define ALLOWANCE_COMMAND 64 /* The least that a command gets. */
#define UNIT_BYTES 512
#define UNIT_CONSUMERS 64
#define SUBJECTS_MANY 65536 /* With more, a removal may have to read its row, */
#define ROW_UNITS 3         /* which costs this much. */
#define CONSUMERS_COUNTED 1024
#define UNIT_SEQUENCES 8     /* That a search for a wildcard passes. */
#define SWEEP_SPAN 8192      /* Sequences that one piece of a sweep passes. */
#define SCAN_SPAN 65536      /* Sequences that one search for a filter passes. */
#define UNIT_SEEK_BYTES 1024 /* Of the other messages in a block that is read for one of them. */
#define SEEK_BYTES_MAX KIB(30)
#define HISTORY_LISTED 64

#define SCAN_MAX 4096

struct removal {
    struct list_node node;
    stream_seq from, below;
    struct text filter;
    char bytes[];
};

void bulk_free(struct bulk *b)
{
    LIST_FOREACH_SAFE (struct removal, removal, &b->removals, node) {
        free(removal);
    }
}

/* ---- the allowance ---- */

void bulk_allow(struct state *s)
{
    s->allowance = s->allowance_full != 0 ? s->allowance_full : ALLOWANCE;
}

void bulk_allow_command(struct state *s)
{
    int64_t least = s->allowance_full != 0 ? 1 : ALLOWANCE_COMMAND;
    if (s->allowance < least) s->allowance = least;
}

static bool limited(const struct stream *s)
{
    return state_level(s->state) >= LEVEL_BULK;
}

bool bulk_allowed(const struct stream *s)
{
    return s->state->allowance > 0 || !limited(s);
}

static uint64_t message_units(const struct stream *s)
{
    size_t consumers = s->consumers.count;
    if (consumers > CONSUMERS_COUNTED) consumers = CONSUMERS_COUNTED;
    uint64_t row = store_subject_count(s->store) > SUBJECTS_MANY ? ROW_UNITS : 0;
    return 1 + consumers / UNIT_CONSUMERS + row;
}

void bulk_charge(struct stream *s, uint64_t messages, uint64_t bytes)
{
    s->state->allowance -= (int64_t)(messages * message_units(s) + bytes / UNIT_BYTES);
}

static uint64_t mean_bytes(const struct stream *s)
{
    struct store_counts counts = stream_counts(s);
    return counts.msgs == 0 ? 1 : counts.bytes / counts.msgs;
}

bool bulk_history_listed(const struct stream *s)
{
    return s->config.max_msgs_per_subject > 0 && s->config.max_msgs_per_subject <= HISTORY_LISTED;
}

void bulk_charge_seek(struct stream *s, stream_seq seq)
{
    stream_seq *last = &s->state->entry.removed_last;
    uint64_t distance = seq > *last ? seq - *last - 1 : *last - seq;
    bool first = *last == 0;
    *last = seq;
    if (first || distance == 0 || bulk_history_listed(s)) return;
    uint64_t bytes = distance < SEEK_BYTES_MAX ? distance * mean_bytes(s) : SEEK_BYTES_MAX;
    if (bytes > SEEK_BYTES_MAX) bytes = SEEK_BYTES_MAX;
    s->state->allowance -= (int64_t)(bytes / UNIT_SEEK_BYTES);
}

static uint64_t allowance_left(const struct stream *s)
{
    int64_t left = s->state->allowance;
    return left < ALLOWANCE_COMMAND ? ALLOWANCE_COMMAND : (uint64_t)left;
}

uint64_t bulk_bytes_left(const struct stream *s)
{
    uint64_t mean = mean_bytes(s);
    return (allowance_left(s) / (message_units(s) + mean / UNIT_BYTES) + 2) * mean +
           2 * SEEK_BYTES_MAX;
}

uint64_t bulk_seek_bytes_left(const struct stream *s)
{
    return allowance_left(s) * UNIT_SEEK_BYTES * 5 / 4 + (BULK_ALWAYS + 1) * SEEK_BYTES_MAX;
}

struct store_span bulk_scan_span(const struct stream *s, struct store_span span)
{
    uint64_t most = limited(s) ? BULK_SCAN_BYTES / mean_bytes(s) + 1 : SCAN_SPAN;
    if (most > SCAN_SPAN) most = SCAN_SPAN;
    if (span.from < stream_counts(s).first) span.from = stream_counts(s).first;
    if (span.to > span.from + most) span.to = span.from + most;
    return span;
}

/* ---- removals ---- */

/* Steps start small and double, since the size of the messages ahead is unknown. */
uint64_t bulk_remove_front(struct stream *s, stream_seq below)
{
    if (!limited(s) || below > stream_counts(s).last) return apply_remove_below(s, below);
    uint64_t count = 0;
    uint64_t step = 4;
    for (stream_seq first = stream_counts(s).first; first < below && bulk_allowed(s);
         first = stream_counts(s).first) {
        int64_t before = s->state->allowance;
        uint64_t bytes = store_stream_bytes(s->store);
        uint64_t removed = apply_remove_below(s, below - first > step ? first + step : below);
        if (removed == 0) break;
        bulk_charge(s, removed, bytes - store_stream_bytes(s->store));
        count += removed;
        int64_t left = s->state->allowance;
        if (left > 2 * (before - left) && step < ALLOWANCE / 8) step *= 2;
    }
    return count;
}

bool bulk_remove_subject(struct stream *s, struct text subject, stream_seq below)
{
    /* A few are always removed, so that the usual rollup is complete even in a large batch. */
    for (unsigned count = 0;; count++) {
        stream_seq seq = 0;
        if (!apply_read(store_subject_first(s->store, subject, &seq)) || seq >= below) return true;
        if (count >= BULK_ALWAYS && !bulk_allowed(s) && !BUG(BULK_AT_ONCE)) return false;
        if (!apply_remove(s, seq, &subject)) return true;
    }
}

/* Does a piece of a removal and moves *from on. Returns true if the removal is complete. */
static bool removal_piece(struct stream *s, struct text filter, stream_seq *from, stream_seq below)
{
    if (filter.bytes == 0) {
        (void)bulk_remove_front(s, below);
        return stream_counts(s).first >= below;
    }
    if (subject_is_literal(filter)) return bulk_remove_subject(s, filter, below);
    stream_seq first = stream_counts(s).first;
    if (*from < first) *from = first;
    if (*from >= below) return true;
    if (!bulk_allowed(s)) return false;
    stream_seq start = *from;
    uint64_t span = limited(s) ? (uint64_t)s->state->allowance * UNIT_SEQUENCES : UINT64_MAX;
    stream_seq end = below - start > span ? start + span : below;
    if (limited(s)) end = bulk_scan_span(s, (struct store_span){start, end}).to;
    (void)apply_remove_matching(s, filter, from, end, UINT64_MAX);
    s->state->allowance -= (int64_t)((*from - start) / UNIT_SEQUENCES);
    if (*from < below && state_level(s->state) >= LEVEL_BOUNDS)
        *from = store_seq_from(s->store, *from); /* A gap takes no pieces, whatever its width. */
    return *from >= below;
}

static void removal_add(struct bulk *b, struct text filter, stream_seq from, stream_seq below)
{
    struct removal *r = check_alloc(sizeof *r + filter.bytes);
    if (filter.bytes != 0) memcpy(r->bytes, filter.at, filter.bytes);
    r->filter = (struct text){r->bytes, filter.bytes};
    r->from = from;
    r->below = below;
    list_push_back(&b->removals, &r->node);
    b->recorded++;
}

static void work_left(struct stream *s)
{
    apply_dirty_stream(s);
    apply_clock_due(s, apply_clock_age(s->state));
}

void bulk_remove(struct stream *s, struct text filter, stream_seq below)
{
    stream_seq from = 0;
    if (removal_piece(s, filter, &from, below)) return;
    CHECK(limited(s));
    removal_add(&s->apply->bulk, filter, from, below);
    s->state->removal = s->apply->bulk.recorded;
    work_left(s);
}

bool bulk_removing(const struct stream *s)
{
    return !list_empty(&s->apply->bulk.removals);
}

bool bulk_removal_first(const struct stream *s, struct text *filter, struct store_span *span)
{
    struct list *removals = &s->apply->bulk.removals;
    if (list_empty(removals)) return false;
    const struct removal *r = CONTAINER_OF(list_first(removals), struct removal, node);
    *filter = r->filter;
    *span = (struct store_span){r->from, r->below};
    return true;
}

bool bulk_removal_next(struct stream *s)
{
    struct bulk *b = &s->apply->bulk;
    if (list_empty(&b->removals)) return false;
    LIST_FOREACH_SAFE (struct removal, r, &b->removals, node) {
        if (!bulk_allowed(s) || !removal_piece(s, r->filter, &r->from, r->below)) break;
        bulk_charge(s, 1, 0);
        list_remove(&r->node);
        free(r);
        b->completed++;
        s->apply->removed = true; /* The watcher answers the request that waited for it. */
    }
    apply_dirty_stream(s);
    return true;
}

uint64_t stream_removals_completed(const struct stream *s)
{
    return s->apply->bulk.completed;
}

bool stream_settling(struct stream *s)
{
    return bulk_removing(s) || s->apply->sweep_from != 0 || apply_publish_over_limits(s);
}

/* ---- sweeps ---- */

/* Returns whether the message is the oldest of a subject that has too many. A sweep can start in
 * the middle of the stream, or be past older messages when the limit is lowered. It must then leave
 * the newer ones alone, and the sweep from the start that the lowered limit requests removes the
 * right ones. */
static bool surplus(struct stream *s, const struct store_head *m)
{
    struct store_subject row;
    if (policies_subject_limit(s->state, &s->config) <= 0) return false;
    if (!apply_read(store_subject_get(s->store, m->subject, &row))) return false;
    if (row.count <= (uint64_t)s->config.max_msgs_per_subject) return false;
    if (!limited(s) || row.first == m->seq) return true;
    stream_seq first = 0;
    apply_read(store_subject_first(s->store, m->subject, &first));
    return first == m->seq;
}

/* Sweeps [from, end) while the allowance lasts. Returns where the next piece starts. */
static stream_seq sweep_piece(struct stream *s, stream_seq from, stream_seq end)
{
    struct store_head m;
    struct filter_set all = filter_set_of(NULL, 0);
    while (from < end) {
        int rc = store_next_head(s->store, &from, &all, SCAN_MAX, &s->state->cursor, &m);
        /* How far a scan came depends on the layout, so it must not end the piece. */
        while (rc == E_AGAIN)
            rc = store_next_head(s->store, &from, &all, SCAN_MAX, &s->state->cursor, &m);
        if (!apply_read(rc) || m.seq >= end) { /* A gap takes no pieces, whatever its width. */
            if (state_level(s->state) < LEVEL_SWEEP) return end;
            return rc == 0 ? m.seq : stream_counts(s).last + 1;
        }
        if (!bulk_allowed(s)) return m.seq;
        from = m.seq + 1;
        if (surplus(s, &m) || retention_obsolete(s, m.seq, m.subject))
            (void)apply_remove(s, from - 1, NULL);
        else
            bulk_charge(s, 1, m.bytes);
    }
    return end;
}

bool bulk_sweep_next(struct stream *s)
{
    struct stream_apply *apply = s->apply;
    if (apply->sweep_from == 0) return false;
    struct store_counts counts = stream_counts(s);
    stream_seq from = apply->sweep_from < counts.first ? counts.first : apply->sweep_from;
    stream_seq end = counts.last + 1 > from + SWEEP_SPAN ? from + SWEEP_SPAN : counts.last + 1;
    apply->sweep_from = sweep_piece(s, from, end);
    if (apply->sweep_from > counts.last) {
        apply->sweep_from = apply->bulk.sweep_again;
        apply->bulk.sweep_again = 0;
    }
    if (apply->sweep_from == 0) apply->held_from = 0;
    apply_dirty_stream(s);
    if (apply->sweep_from != 0) work_left(s);
    return true;
}

void bulk_sweep_request(struct stream *s, stream_seq from)
{
    struct stream_apply *apply = s->apply;
    stream_seq *again = &apply->bulk.sweep_again;
    if (!limited(s))
        apply->sweep_from = stream_counts(s).first;
    else if (apply->sweep_from == 0)
        apply->sweep_from = from;
    else if (from < apply->sweep_from && (*again == 0 || from < *again))
        *again = from;
    work_left(s);
}

void bulk_sweep_begin(struct stream *s, stream_seq from)
{
    bool interest = s->config.retention == RETENTION_INTEREST;
    if (interest && retention_unread(s)) {
        (void)apply_remove_below(s, stream_counts(s).last + 1);
    } else if (interest || s->config.max_msgs_per_subject > 0) {
        bulk_sweep_request(s, from);
        (void)bulk_sweep_next(s);
        s->state->deferred = s->apply->sweep_from != 0;
    }
}

/* ---- the row ---- */

bool bulk_save(const struct bulk *b, struct writer *w)
{
    if (b->recorded == 0 && b->sweep_again == 0) return false;
    writer_u64(w, b->completed);
    writer_u64(w, b->sweep_again);
    LIST_FOREACH (const struct removal, r, &b->removals, node) {
        writer_u64(w, r->from);
        writer_u64(w, r->below);
        writer_text16(w, r->filter);
    }
    return true;
}

void bulk_load(struct bulk *b, struct reader *r)
{
    b->saved = true;
    b->recorded = b->completed = reader_u64(r);
    b->sweep_again = reader_u64(r);
    while (reader_left(r) > 0 && !r->bad) {
        stream_seq from = reader_u64(r);
        stream_seq below = reader_u64(r);
        removal_add(b, reader_text16(r), from, below);
    }
}
