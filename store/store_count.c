#include "store/store_count.h"

#include <stdlib.h>

#include "store/base/err.h"
#include "store/subjects/store_scan.h"
#include "store/subjects/subject_walk.h"

#define DELETED_MAX                                                                                \
    1000000 /* listed at most: a gap costs its maker nothing, whatever its width                   \
             */

#define PART_BYTES MIB(4) /* in one turn: 5 to 10 ms when the system has them in its cache */
#define PART_SPAN 65536
#define FEW_SUBJECTS 4096 /* Up to here, visiting all rows is as fast as any shortcut. */
/* A count that would visit more rows is done in parts instead, by reading the messages, provided
 * that the stream has no more bytes per subject than this. Both numbers decide replicated state. */
#define WALK_ROWS_MAX 65536
#define WALK_BYTES_PER_SUBJECT 1024
#define WALK_PAGES 64

/* Live messages of the place in [from, to]. */
static uint64_t
place_count(const struct store_stream *ss, const struct place *p, stream_seq from, stream_seq to)
{
    if (from < ss->first) from = ss->first;
    if (from < p->first) from = p->first;
    if (to > p->last) to = p->last;
    if (from > to) return 0;
    if (!p->open) return leaf_entry_count(block_map_entry(&p->at), from, to);
    uint64_t n = 0;
    for (stream_seq seq = from; seq <= to; seq++)
        if (!p->tail->msgs[seq - p->first].dead) n++;
    return n;
}

static uint64_t count_range(struct store_stream *ss, stream_seq from, stream_seq to)
{
    uint64_t n = 0;
    struct place p;
    while (from <= to && store_read_place(ss, from, &p)) {
        n += place_count(ss, &p, from, to);
        from = p.last + 1;
        pages_trim(&ss->store->pages);
    }
    return n;
}

/* Is it shorter to look at what lies below? */
static bool below_shorter(const struct store_stream *ss, stream_seq from)
{
    return from - ss->first < ss->last - from;
}

static uint64_t count_all(struct store_stream *ss, stream_seq from)
{
    if (ss->msgs == ss->last - ss->first + 1) return ss->last - from + 1;
    if (below_shorter(ss, from)) return ss->msgs - count_range(ss, ss->first, from - 1);
    return count_range(ss, from, ss->last);
}

/* What the rows alone say. */
struct tally {
    const struct store_stream *ss;
    stream_seq from;
    stream_seq last; /* that matches */
    uint64_t sure;   /* at or after from */
    uint64_t total;  /* of all subjects that match */
    bool spread;     /* some subject may have messages on both sides of from, */
    bool unsure;     /* and doesn't list them: replicas may differ in this */
};

static void tally_add(void *ctx, const struct subject_row *row)
{
    struct tally *t = ctx;
    stream_seq first = row->first < t->ss->first ? t->ss->first : row->first;
    t->total += row->count;
    if (row->last < t->from) return;
    if (row->last > t->last) t->last = row->last;
    if (row->count > 1) t->spread = true;
    if (first >= t->from) {
        t->sure += row->count;
    } else if (subject_row_whole(row)) {
        const struct subject_item *items = subject_row_items(row);
        for (uint32_t i = 0; i < row->listed; i++)
            if (items[i].seq >= t->from) t->sure++;
        t->sure++; /* the last */
    } else {
        t->unsure = true;
    }
}

/* Adds up the matching rows. Returns false if the filters' ranges have more than `most` subjects. */
static bool tally_up(struct store_stream *ss,
                     struct tally *t,
                     const struct text *filters,
                     size_t count,
                     uint64_t most)
{
    struct store_walk *walk = store_walk_new(filters, count);
    while (walk->seen <= most && subject_walk_on(walk, ss, WALK_PAGES, tally_add, t) == E_AGAIN)
        continue;
    bool whole = walk->seen <= most;
    store_walk_free(walk);
    return whole;
}

/* What to read when rows don't say enough: all that matches below from, or all above. */
static struct store_span tally_span(const struct tally *t)
{
    struct store_span below = {t->ss->first, t->from}, above = {t->from, t->last + 1};
    return below.to - below.from < above.to - above.from ? below : above;
}

uint64_t store_count_part(const struct store_stream *ss)
{
    uint64_t part = ss->msgs == 0 ? PART_SPAN : PART_BYTES / (ss->bytes / ss->msgs) + 1;
    return part < PART_SPAN ? part : PART_SPAN;
}

int store_count_span(struct store_stream *ss,
                     struct store_span span,
                     const struct text *filters,
                     size_t count,
                     uint64_t *out)
{
    struct store_cursor c = {0};
    struct filter_set set;
    struct store_head head;
    int rc = 0;
    *out = 0;
    filter_set_init(&set, filters, count);
    while (span.from < span.to && (rc == 0 || rc == E_AGAIN)) {
        struct scan s = scan_of(ss, set, &c, UINT32_MAX);
        rc = scan_forward(&s, &span.from, span.to - 1, &head);
        if (rc == 0) ++*out;
    }
    filter_set_free(&set);
    store_cursor_close(&c);
    return rc == E_NOTFOUND || rc == E_AGAIN ? 0 : rc;
}

int store_count_some(struct store_stream *ss,
                     stream_seq from,
                     const struct text *filters,
                     size_t count,
                     uint64_t most,
                     uint64_t *out,
                     struct store_span *rest)
{
    pages_trim(&ss->store->pages);
    *out = 0;
    *rest = (struct store_span){0};
    if (from < ss->first) from = ss->first;
    if (ss->msgs == 0 || from > ss->last) return 0;
    struct tally t = {.ss = ss, .from = from};
    bool all = count == 0 || (ss->subjects.count > FEW_SUBJECTS && store_covers(ss, filters, count));
    bool in_parts = ss->store->upgraded && most != UINT64_MAX &&
                    ss->bytes / ss->subjects.count <= WALK_BYTES_PER_SUBJECT;
    if (!all && !tally_up(ss, &t, filters, count, in_parts ? WALK_ROWS_MAX : UINT64_MAX)) {
        *rest = (struct store_span){from, ss->last + 1};
        return 0;
    }
    if (all || t.total == ss->msgs) { /* all match: there is nothing to look at */
        *out = count_all(ss, from);
        return 0;
    }
    struct store_span span = tally_span(&t);
    bool below = span.to == from;
    if (t.spread && span.to - span.from > most) {
        *out = below ? t.total : 0;
        *rest = span;
        return 0;
    }
    *out = t.sure;
    if (!t.unsure) return 0;
    int rc = store_count_span(ss, span, filters, count, out);
    if (below) *out = t.total - *out;
    return rc;
}

int store_count(struct store_stream *ss,
                stream_seq from,
                const struct text *filters,
                size_t count,
                uint64_t *out)
{
    struct store_span none;
    return store_count_some(ss, from, filters, count, UINT64_MAX, out, &none);
}

static void
each_missing(stream_seq from, stream_seq below, void (*each)(void *ctx, stream_seq seq), void *ctx)
{
    for (stream_seq seq = from; seq < below; seq++)
        each(ctx, seq);
}

uint64_t
store_count_deleted(struct store_stream *ss, void (*each)(void *ctx, stream_seq seq), void *ctx)
{
    if (ss->msgs == 0) return 0;
    uint64_t missing = ss->last - ss->first + 1 - ss->msgs;
    if (each == NULL || missing == 0 || missing > DELETED_MAX) return missing;
    stream_seq at = ss->first;
    struct place p;
    while (store_read_place(ss, at, &p)) {
        for (stream_seq seq = at; seq <= p.last; seq++) {
            stream_seq live = store_read_live(ss, &p, seq);
            if (live == 0) break;
            each_missing(at, live, each, ctx);
            seq = live;
            at = live + 1;
        }
        each_missing(at, p.last + 1, each, ctx);
        at = p.last + 1;
        pages_trim(&ss->store->pages);
    }
    each_missing(at, ss->last + 1, each, ctx);
    return missing;
}
