/* store_subject.c - the functions of store.h that answer from subject rows. Thread: loop. */
#include "store/base/err.h"
#include "store/subjects/store_scan.h"
#include "store/subjects/subject_walk.h"

static struct store_subject subject_of(const struct store_stream *ss, const struct subject_row *row)
{
    return (struct store_subject){.first = row->first < ss->first ? ss->first : row->first,
                                  .last = row->last,
                                  .count = row->count,
                                  .last_bytes = row->last_bytes};
}

int store_subject_get(struct store_stream *ss, struct text subject, struct store_subject *out)
{
    pages_trim(&ss->store->pages);
    uint64_t hash = subjects_hash(ss, subject);
    const struct subject_row *row = subjects_find(ss, hash, subject);
    if (row == NULL) return E_NOTFOUND;
    *out = subject_of(ss, row);
    /* After an append, the hint has the message that max_msgs_per_subject 1 removes next. */
    if (ss->hint.seq != row->first) subjects_hint(ss, hash, subject, row->last, row->last_bytes);
    return 0;
}

int store_subject_first(struct store_stream *ss, struct text subject, stream_seq *out)
{
    pages_trim(&ss->store->pages);
    uint64_t hash = subjects_hash(ss, subject);
    const struct subject_row *row = subjects_find(ss, hash, subject);
    if (row == NULL) return E_NOTFOUND;
    *out = row->first;
    if ((row->flags & SUBJECT_FIRST_EXACT) != 0) return 0;
    stream_seq from = row->first, last = row->last;
    struct store_cursor c = {0};
    struct scan s = scan_of(ss, filter_set_of(&subject, 1), &c, UINT32_MAX);
    struct store_head head;
    int rc = scan_forward(&s, &from, last, &head);
    /* A stored subject may contain a wildcard token, and then matches other subjects too. Before
     * level 4 those count, as they do on older replicas. */
    while (rc == 0 && ss->store->upgraded && !text_equal(head.subject, subject))
        rc = scan_forward(&s, &from, last, &head);
    store_cursor_close(&c);
    CHECK(rc != E_NOTFOUND);
    if (rc != 0) return rc;
    *out = head.seq;
    subjects_set_first(ss, hash, subject, head.seq);
    if (ss->store->upgraded) subjects_hint(ss, hash, subject, head.seq, head.bytes);
    store_dirty(ss);
    return 0;
}

struct listing {
    struct store_stream *ss;
    stream_seq upto;
    void (*each)(void *ctx, struct text subject, const struct store_subject *row);
    void (*each_seq)(void *ctx, stream_seq seq);
    void *ctx;
};

static void list_row(void *ctx, const struct subject_row *row)
{
    const struct listing *l = ctx;
    struct store_subject s = subject_of(l->ss, row);
    l->each(l->ctx, subject_row_text(row), &s);
}

int store_subjects(struct store_stream *ss,
                   struct store_walk *walk,
                   uint32_t pages,
                   void (*each)(void *ctx, struct text subject, const struct store_subject *row),
                   void *ctx)
{
    struct listing l = {.ss = ss, .each = each, .ctx = ctx};
    return subject_walk_on(walk, ss, pages, list_row, &l);
}

static void list_seq(void *ctx, const struct subject_row *row)
{
    const struct listing *l = ctx;
    stream_seq seq = row->last;
    if (seq > l->upto && !subject_row_whole(row)) return;
    for (uint32_t i = row->listed; i > 0 && seq > l->upto; i--)
        seq = subject_row_items(row)[i - 1].seq;
    if (seq <= l->upto) l->each_seq(l->ctx, seq);
}

int store_subjects_upto(struct store_stream *ss,
                        struct store_walk *walk,
                        stream_seq upto,
                        uint32_t pages,
                        void (*each)(void *ctx, stream_seq seq),
                        void *ctx)
{
    struct listing l = {.upto = upto, .each_seq = each, .ctx = ctx};
    return subject_walk_on(walk, ss, pages, list_seq, &l);
}

void store_walk_patient(struct store_walk *walk)
{
    walk->patient = true;
}

bool store_subjects_ordered(const struct store_stream *ss)
{
    return ss->subjects.buckets.count == 0;
}

uint64_t store_subject_count(const struct store_stream *ss)
{
    return ss->subjects.count;
}
