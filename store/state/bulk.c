/* bulk.c - see bulk.h. */
#include "store/state/bulk.h"

#include <stdlib.h>
#include <string.h>

#include "store/base/err.h"
#include "store/base/subject_match.h"
#include "store/state/apply.h"
#include "store/state/level.h"
#include "store/state/retention.h"

/* These numbers decide outcomes: changing one needs a new feature level. */
#define ALLOWANCE 8192       /* Small messages, or 4 MiB: a few milliseconds. */
#define ALLOWANCE_COMMAND 64 /* The least that a command gets. */
#define UNIT_BYTES 512
#define UNIT_CONSUMERS 64
#define CONSUMERS_COUNTED 1024
#define UNIT_SEQUENCES 8 /* That a search for a wildcard passes. */
#define SWEEP_SPAN 8192  /* Sequences that one piece of a sweep passes. */

#define SCAN_MAX 4096

struct removal {
    struct list_node node;
    stream_seq from, below;
    struct text filter;
    char bytes[];
};

void bulk_init(struct bulk *b)
{
    *b = (struct bulk){0};
    list_init(&b->removals);
}

void bulk_free(struct bulk *b)
{
    LIST_FOREACH_SAFE (n, next, &b->removals) {
        free(CONTAINER_OF(n, struct removal, node));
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

void bulk_charge(struct stream *s, uint64_t messages, uint64_t bytes)
{
    size_t consumers = s->consumers.count;
    if (consumers > CONSUMERS_COUNTED) consumers = CONSUMERS_COUNTED;
    uint64_t cost = messages * (1 + consumers / UNIT_CONSUMERS) + bytes / UNIT_BYTES;
    s->state->allowance -= (int64_t)cost;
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

static bool subject_piece(struct stream *s, struct text subject, stream_seq below)
{
    /* A few are always removed, so that the usual rollup is complete even in a large batch. */
    for (unsigned count = 0;; count++) {
        stream_seq seq = 0;
        int rc = store_subject_first(s->store, subject, &seq);
        apply_read(rc);
        if (rc != 0 || seq >= below) return true;
        if (count >= BULK_ALWAYS && !bulk_allowed(s)) return false;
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
    if (subject_is_literal(filter)) return subject_piece(s, filter, below);
    stream_seq first = stream_counts(s).first;
    if (*from < first) *from = first;
    if (*from >= below) return true;
    if (!bulk_allowed(s)) return false;
    stream_seq start = *from;
    uint64_t span = limited(s) ? (uint64_t)s->state->allowance * UNIT_SEQUENCES : UINT64_MAX;
    stream_seq end = below - start > span ? start + span : below;
    (void)apply_remove_matching(s, filter, from, end, UINT64_MAX);
    s->state->allowance -= (int64_t)((*from - start) / UNIT_SEQUENCES);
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

bool bulk_removal_next(struct stream *s)
{
    struct bulk *b = &s->apply->bulk;
    if (list_empty(&b->removals)) return false;
    LIST_FOREACH_SAFE (n, next, &b->removals) {
        struct removal *r = CONTAINER_OF(n, struct removal, node);
        if (!bulk_allowed(s) || !removal_piece(s, r->filter, &r->from, r->below)) break;
        bulk_charge(s, 1, 0);
        list_remove(n);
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
    const struct stream_apply *apply = s->apply;
    return !list_empty(&apply->bulk.removals) || apply->sweep_from != 0 ||
           apply_publish_over_limits(s);
}

/* ---- sweeps ---- */

/* Returns whether the message is the oldest of a subject that has too many. A sweep can start in
 * the middle of the stream, or be past older messages when the limit is lowered. It must then leave
 * the newer ones alone, and the sweep from the start that the lowered limit requests removes the
 * right ones. */
static bool surplus(struct stream *s, const struct store_head *m)
{
    struct store_subject row;
    if (s->config.max_msgs_per_subject <= 0) return false;
    int rc = store_subject_get(s->store, m->subject, &row);
    apply_read(rc);
    if (rc != 0 || row.count <= (uint64_t)s->config.max_msgs_per_subject) return false;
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
        apply_read(rc);
        if (rc != 0 || m.seq >= end) { /* A gap takes no pieces, whatever its width. */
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
    LIST_FOREACH (n, &b->removals) {
        const struct removal *r = CONTAINER_OF(n, struct removal, node);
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
