/* subject_buckets.c - with N buckets and L = floor(log2 N), a subject is in bucket h mod 2^(L+1) if
 * that is below N, and otherwise in h mod 2^L. Above 32 rows per bucket, bucket N - 2^L is split.
 *
 * A record, little-endian: u8 format, 3 zero bytes, u32 rows. Each row: u32 hash, u32 count,
 * u64 last, u64 first, u32 size of the last message, u16 subject length, u8 listed, u8 flags (bit
 * 0: first is exact; the others: upper bits of count), the subject padded to 8 bytes, and for each
 * listed message u64 sequence, u32 size, u32 zero. */
#include "store/subjects/subject_buckets.h"

#include <stdlib.h>

#include "store/base/err.h"
#include "store/base/reader.h"
#include "store/store_types.h"

#define ROWS_PER_BUCKET 32
#define BUCKETS_MAX (UINT32_MAX / 4)

static size_t padding(size_t subject_bytes)
{
    return -subject_bytes % 8;
}

/* ---- records ---- */

static void encode_row(struct writer *w, const struct subject_row *row)
{
    writer_u32(w, row->hash);
    writer_u32(w, (uint32_t)row->count);
    writer_u64(w, row->last);
    writer_u64(w, row->first);
    writer_u32(w, row->last_bytes);
    writer_u16(w, row->subject_bytes);
    writer_u8(w, row->listed);
    writer_u8(w, (uint8_t)(row->count >> 32 << 1 | (row->flags & SUBJECT_FIRST_EXACT)));
    writer_put(w, row + 1,
               row->subject_bytes + padding(row->subject_bytes) +
                   row->listed * sizeof(struct subject_item));
}

static int decode_row(struct reader *r, struct subject_page *p)
{
    struct subject_row head = {.hash = reader_u32(r)};
    head.count = reader_u32(r);
    head.last = reader_u64(r);
    head.first = reader_u64(r);
    head.last_bytes = reader_u32(r);
    head.subject_bytes = reader_u16(r);
    uint8_t listed = reader_u8(r), flags = reader_u8(r);
    head.count |= (uint64_t)(flags >> 1) << 32;
    head.flags = flags & SUBJECT_FIRST_EXACT;
    const uint8_t *subject = reader_bytes(r, head.subject_bytes + padding(head.subject_bytes));
    if (r->bad || listed > SUBJECT_LISTED_MAX || listed >= head.count) return E_CORRUPT;
    if (head.first > head.last) return E_CORRUPT;
    struct subject_row *row = subject_page_add(p, head.hash, kv_text(subject, head.subject_bytes));
    *row = head;
    for (uint8_t i = 0; i < listed; i++) {
        struct subject_item item = {.seq = reader_u64(r)};
        item.bytes = (uint32_t)reader_u64(r);
        row = subject_page_push(p, row, item);
    }
    return r->bad ? E_CORRUPT : 0;
}

int subject_buckets_decode(struct subject_page *p, struct text record)
{
    struct reader r = reader_of(record.at, record.bytes);
    uint32_t format = reader_u32(&r), rows = reader_u32(&r);
    if (r.bad || record.bytes > UINT32_MAX / 4) return E_CORRUPT;
    if (format != VALUES_FORMAT) return E_VERSION;
    int rc = 0;
    while (rc == 0 && reader_left(&r) > 0)
        rc = decode_row(&r, p);
    return rc == 0 && rows != p->rows ? E_CORRUPT : rc;
}

int subject_buckets_read(struct kv *kv, struct key_stream id, uint32_t bucket, struct slice *out)
{
    struct key key = keys_bucket(id, bucket);
    struct kv_pin pin;
    *out = (struct slice){0};
    int rc = kv->ops->get(kv, KV_STATE, key_text(&key), &pin);
    if (rc != 0) return rc == E_NOTFOUND ? 0 : rc;
    *out = slice_copy(pin.value.at, pin.value.bytes);
    kv->ops->unpin(kv, &pin);
    return 0;
}

/* ---- what the page cache calls ---- */

static void class_install(struct page *from, struct page *to)
{
    from->of->subjects.buckets.dir[from->at] = to == NULL ? NULL : subject_page_of(to);
}

static void class_settled(struct page *p)
{
    subjects_settled(p->of);
}

static bool class_empty(const struct page *p)
{
    return subject_page_of(p)->rows == 0;
}

static void
class_write(const struct page *page, struct kv *kv, struct kv_batch *batch, struct writer *scratch)
{
    const struct subject_page *p = subject_page_of(page);
    struct key key = keys_bucket(page->id, (uint32_t)page->at);
    if (p->rows == 0) {
        kv->ops->batch_del(batch, KV_STATE, key_text(&key));
        return;
    }
    scratch->bytes = 0;
    writer_u32(scratch, VALUES_FORMAT);
    writer_u32(scratch, p->rows);
    for (const struct subject_row *row = subject_page_next(p, NULL); row != NULL;
         row = subject_page_next(p, row))
        encode_row(scratch, row);
    kv->ops->batch_put(batch, KV_STATE, key_text(&key), writer_all(scratch));
}

static const struct page_class bucket_class = {
    .clone = subject_page_clone,
    .install = class_install,
    .settled = class_settled,
    .free = subject_page_free,
    .empty = class_empty,
    .write = class_write,
};

/* ---- pages ---- */

void subject_buckets_close(struct store_stream *ss)
{
    struct subject_buckets *b = &ss->subjects.buckets;
    for (uint32_t i = 0; i < b->dir_max; i++) {
        if (b->dir[i] != NULL) pages_drop(&ss->store->pages, &b->dir[i]->page);
    }
    free(b->dir);
    *b = (struct subject_buckets){0};
}

static struct subject_page *cached(const struct subject_buckets *b, uint32_t bucket)
{
    return bucket < b->dir_max ? b->dir[bucket] : NULL;
}

static void add(struct store_stream *ss, uint32_t bucket, struct subject_page *p, bool dirty)
{
    struct subject_buckets *b = &ss->subjects.buckets;
    if (b->dir_max < b->count) {
        uint32_t max = b->dir_max * 2 < b->count ? b->count : b->dir_max * 2;
        b->dir = check_realloc(b->dir, max * sizeof(struct subject_page *));
        memset(&b->dir[b->dir_max], 0, (max - b->dir_max) * sizeof(struct subject_page *));
        b->dir_max = max;
    }
    b->dir[bucket] = p;
    p->page.at = bucket;
    p->page.bytes = subject_page_bytes(p);
    pages_add(&ss->store->pages, &p->page, dirty);
}

bool subject_buckets_resident(const struct store_stream *ss, uint32_t bucket)
{
    const struct subject_buckets *b = &ss->subjects.buckets;
    if (bucket < b->moved || bucket >= b->count) return true;
    return !ss->subjects.durable || cached(b, bucket) != NULL;
}

void subject_buckets_adopt(struct store_stream *ss, uint32_t bucket, struct slice record)
{
    if (subject_buckets_resident(ss, bucket)) return;
    struct subject_page *p = subject_page_new(ss, &bucket_class);
    int rc = record.chunk == NULL ? 0 : subject_buckets_decode(p, kv_text(record.at, record.bytes));
    if (rc != 0) subjects_unreadable(ss, rc);
    add(ss, bucket, p, false);
}

struct subject_page *subject_buckets_page(struct store_stream *ss, uint32_t bucket)
{
    struct subject_buckets *b = &ss->subjects.buckets;
    if (!subject_buckets_resident(ss, bucket)) {
        struct slice record;
        ss->store->work.loop_reads++;
        int rc = subject_buckets_read(ss->store->kv, ss->id, bucket, &record);
        if (rc != 0) subjects_unreadable(ss, rc);
        subject_buckets_adopt(ss, bucket, record);
        slice_release(&record);
    }
    if (cached(b, bucket) == NULL) add(ss, bucket, subject_page_new(ss, &bucket_class), false);
    ss->store->work.pages++;
    b->dir[bucket]->page.referenced = true;
    return b->dir[bucket];
}

static struct subject_page *modify(struct store_stream *ss, uint32_t bucket)
{
    return subject_page_of(
        pages_modify(&ss->store->pages, &subject_buckets_page(ss, bucket)->page));
}

static void resized(struct store_stream *ss, struct subject_page *p)
{
    uint64_t bytes = subject_page_bytes(p);
    if (bytes != p->page.bytes) pages_resized(&ss->store->pages, &p->page, bytes);
}

/* ---- changing ---- */

static bool in_last_bucket(void *ctx, const struct subject_row *row)
{
    const struct store_stream *ss = ctx;
    uint32_t bucket = 0;
    (void)subject_buckets_locate(&ss->subjects.buckets, subjects_hash(ss, subject_row_text(row)),
                                 &bucket);
    return bucket == ss->subjects.buckets.count - 1;
}

/* Splits the next bucket, unless that would need a read: a split can wait. */
static void split(struct store_stream *ss)
{
    struct subject_buckets *b = &ss->subjects.buckets;
    uint32_t from = b->count - (1U << (31 - __builtin_clz(b->count)));
    if (b->count == BUCKETS_MAX || !subject_buckets_resident(ss, from)) return;
    struct subject_page *old = modify(ss, from), *new = subject_page_new(ss, &bucket_class);
    b->count++;
    subject_page_move(old, new, in_last_bucket, ss);
    resized(ss, old);
    add(ss, b->count - 1, new, true);
}

struct subject_edit
subject_buckets_edit(struct store_stream *ss, uint32_t bucket, uint64_t hash, struct text subject)
{
    struct subject_edit e = {.page = modify(ss, bucket)};
    e.row = subject_page_find(e.page, subject_row_hash(hash), subject);
    e.existed = e.row != NULL;
    if (!e.existed) e.row = subject_page_add(e.page, subject_row_hash(hash), subject);
    return e;
}

void subject_buckets_commit(struct store_stream *ss, struct subject_edit e)
{
    const struct subject_buckets *b = &ss->subjects.buckets;
    if (e.row->count == 0) subject_page_remove(e.page, e.row);
    resized(ss, e.page);
    if (b->moved == 0 && ss->subjects.count > (uint64_t)ROWS_PER_BUCKET * b->count) split(ss);
}

static bool move_row(void *ctx, const struct subject_row *row)
{
    subject_index_insert(ctx, row);
    return true;
}

void subject_buckets_move(struct store_stream *ss)
{
    struct subject_buckets *b = &ss->subjects.buckets;
    CHECK(b->moved < b->count);
    struct subject_page *p = modify(ss, b->moved);
    subject_page_move(p, NULL, move_row, ss);
    resized(ss, p); /* The empty page stays dirty, so that the flush deletes its record. */
    if (++b->moved < b->count) return;
    CHECK_EQ(ss->subjects.index.count, ss->subjects.count);
    b->count = b->moved = 0;
}
