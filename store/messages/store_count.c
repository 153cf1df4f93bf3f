#include "store/messages/store_count.h"

#include "store/base/err.h"
#include "store/messages/store_scan.h"
#include "store/store_query.h"
#include "store/subjects/row_survey.h"
#include "store/subjects/subject_walk.h"

#define DELETED_MAX                                                                                \
    1000000 /* listed at most: a gap costs its maker nothing, whatever its width                   \
             */

#define PART_BYTES MIB(4) /* in one turn: 5 to 10 ms when the system has them in its cache */
#define PART_SPAN 65536
#define FEW_SUBJECTS 4096 /* Up to here, visiting all rows is as fast as any shortcut. */
#define WIDE_ROWS 4096 /* It decides outcomes: changing it needs a new feature level. */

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

/* Returns the sequences whose live bits count_all reads: the shorter side of `from`. */
static struct store_span count_all_span(const struct store_stream *ss, stream_seq from)
{
    if (ss->msgs == ss->last - ss->first + 1) return (struct store_span){0};
    if (from - ss->first < ss->last - from) return (struct store_span){ss->first, from};
    return (struct store_span){from, ss->last + 1};
}

static uint64_t count_all(struct store_stream *ss, stream_seq from)
{
    struct store_span span = count_all_span(ss, from);
    if (span.to == 0) return ss->last - from + 1;
    uint64_t count = count_range(ss, span.from, span.to - 1);
    return span.to == from ? ss->msgs - count : count;
}

/* Returns the sequence of the place's live message that has `older` others before it. */
static stream_seq place_nth(const struct store_stream *ss, const struct place *p, uint64_t older)
{
    stream_seq seq = store_read_live(ss, p, p->first);
    for (; older > 0; older--)
        seq = store_read_live(ss, p, seq + 1);
    return seq;
}

stream_seq store_seq_keeping(struct store_stream *ss, uint64_t keep)
{
    if (ss->msgs <= keep) return ss->first;
    if (ss->msgs == ss->last + 1 - ss->first) return ss->last + 1 - keep;
    struct place p;
    for (stream_seq upto = ss->last;; upto = p.first - 1) {
        pages_trim(&ss->store->pages);
        bool found = store_read_place_before(ss, upto, &p);
        CHECK(found);
        uint64_t count = place_count(ss, &p, p.first, p.last);
        if (count > keep) return place_nth(ss, &p, count - keep - 1) + 1;
        keep -= count;
    }
}

/* What the matching rows say about the messages at or after `from`. */
struct tally {
    const struct store_stream *ss;
    stream_seq from;
    stream_seq last;   /* The newest match at or after `from`; 0 if there is none. */
    uint64_t total;    /* Messages of all matching subjects. */
    uint64_t subjects; /* Matching subjects. */
    uint64_t sure;     /* Messages at or after `from`, unless `unsure` is set. */
    bool spread;       /* Some subject may have messages on both sides of `from`. */
    bool unsure;       /* Such a subject doesn't list them. Replicas may differ in this. */
};

static void tally_add(void *ctx, const struct subject_row *row)
{
    struct tally *t = ctx;
    stream_seq first = row->first < t->ss->first ? t->ss->first : row->first;
    t->total += row->count;
    t->subjects++;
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

static void tally_survey(struct tally *t, const struct row_survey *v)
{
    t->total = v->messages;
    t->subjects = v->lasts.count;
    t->sure = t->subjects - seq_set_rank(&v->lasts, t->from);
    t->last = t->sure == 0 ? 0 : seq_set_last(&v->lasts);
    t->unsure = t->last != 0 && t->total > t->subjects && t->from > t->ss->first;
    if (t->from <= t->ss->first) t->sure = t->total;
}

static struct tally tally_of(struct store_stream *ss, stream_seq from, struct filter_set filters)
{
    struct tally t = {.ss = ss, .from = from};
    const struct row_survey *v = row_survey_find(ss, filters);
    if (v != NULL && v->walk == NULL && ss->store->upgraded) {
        tally_survey(&t, v);
    } else {
        subject_walk_all(ss, filters, tally_add, &t);
    }
    /* `spread` decides replicated state, so it must be the same with and without a survey. */
    if (ss->store->upgraded) t.spread = t.last != 0 && t.total > t.subjects;
    return t;
}

/* Returns the sequences to read when the rows don't say enough: those below `from`, or the others. */
static struct store_span tally_span(const struct tally *t)
{
    struct store_span below = {t->ss->first, t->from}, above = {t->from, t->last + 1};
    return below.to - below.from < above.to - above.from ? below : above;
}

struct store_tally store_tally(struct store_stream *ss, struct text filter)
{
    struct tally t = tally_of(ss, ss->first, filter_set_of(&filter, 1));
    return (struct store_tally){.subjects = t.subjects, .messages = t.total};
}

int store_count_covers(struct store_stream *ss, struct filter_set filters, bool patient)
{
    if (filters.count != 0 && ss->subjects.count <= FEW_SUBJECTS) return E_NOTFOUND;
    return subject_walk_covers(ss, filters, patient);
}

/* Skipping would make the number of rows depend on the pages, which differ between replicas. */
int store_count_rows(struct store_stream *ss, struct filter_set filters, bool patient)
{
    if (ss->subjects.count <= WIDE_ROWS) return 0;
    int rc = store_count_covers(ss, filters, patient);
    if (rc != E_NOTFOUND) return rc;
    struct store_walk *walk = store_walk_new(filters.at, filters.count);
    walk->skips = false;
    walk->patient = patient;
    do {
        rc = subject_walk_on(walk, ss, 1, NULL, NULL);
    } while (rc == E_AGAIN && walk->seen <= WIDE_ROWS);
    if (walk->seen > WIDE_ROWS) rc = E_AGAIN;
    store_walk_free(walk);
    return rc;
}

bool store_count_wide(struct store_stream *ss, struct filter_set filters)
{
    return store_count_rows(ss, filters, false) != 0;
}

struct store_visit
store_count_visit(struct store_stream *ss, stream_seq from, struct filter_set filters)
{
    struct tally t = {.total = ss->msgs};
    if (store_count_covers(ss, filters, false) != 0) t = tally_of(ss, from, filters);
    if (t.total == ss->msgs) return (struct store_visit){count_all_span(ss, from), .bytes_max = 1};
    struct store_span span = tally_span(&t);
    if (!t.unsure || span.to - span.from > store_count_part(ss)) return (struct store_visit){0};
    return (struct store_visit){span, filters, STORE_NEED_HEADS, UINT64_MAX, NULL};
}

uint64_t store_count_part(const struct store_stream *ss)
{
    uint64_t part = ss->msgs == 0 ? PART_SPAN : PART_BYTES / (ss->bytes / ss->msgs) + 1;
    return part < PART_SPAN ? part : PART_SPAN;
}

void store_count_pass_gap(struct store_stream *ss, struct store_span *span)
{
    if (span->from >= span->to) return;
    stream_seq next = store_seq_from(ss, span->from);
    if (next > span->from) span->from = next < span->to ? next : span->to;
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
    struct tally t = {.total = ss->msgs};
    if (store_count_covers(ss, filter_set_of(filters, count), false) != 0)
        t = tally_of(ss, from, filter_set_of(filters, count));
    if (t.total == ss->msgs) { /* All messages match. */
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

static void
each_missing(stream_seq from, stream_seq below, void (*each)(void *ctx, stream_seq seq), void *ctx)
{
    for (stream_seq seq = from; seq < below; seq++)
        each(ctx, seq);
}

uint64_t store_deleted(struct store_stream *ss, void (*each)(void *ctx, stream_seq seq), void *ctx)
{
    pages_trim(&ss->store->pages);
    if (ss->msgs == 0) return 0;
    uint64_t missing = ss->last - ss->first + 1 - ss->msgs;
    if (each == NULL || missing == 0 || missing > DELETED_MAX) return missing;
    stream_seq at = ss->first;
    struct place p;
    while (store_read_place(ss, at, &p)) {
        if (p.first <= at && place_count(ss, &p, at, p.last) == p.last + 1 - at) at = p.last + 1;
        ss->store->work.rows += p.last + 1 - (at > p.first ? at : p.first);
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
