/* log_rescue.c - see log_rescue.h.
 *
 * Every batch has a stamp that is one above the last, in whatever file it lies. The first pass
 * finds the beginnings of all batches. The second replays their records in the order of the stamps,
 * and passes over a batch that is not intact. A batch whose deferred sync a power cut has prevented
 * is no damage: the log ends there (log_deferred.h). */
#include "raft/log/log_rescue.h"

#include <stdlib.h>

#include "raft/log/log_deferred.h"
#include "raft/log/log_pack.h"
#include "raft/log/log_seal.h"
#include "raft/log/segment.h"
#include "store/base/array.h"
#include "store/base/err.h"

struct batch_place {
    uint64_t stamp;
    uint32_t file, page;
    struct log_page_head head;
};

struct rescue_scan {
    const struct log_options *o;
    struct log_page_owner owner;
    struct log_rescue *found;
    struct batch_place *batches;
    size_t count, room;
    uint64_t entry_stamp; /* The stamp up to which no batch is missing since the last entry. */
    int rc;
};

/* Returns true for an error. A failed call outranks corruption, since another try may succeed. */
static bool note_unread(struct log_rescue *r, int rc)
{
    if (rc != 0 && (r->unread == 0 || rc != E_CORRUPT)) r->unread = rc;
    return rc != 0;
}

static void find_batches(void *ctx, const char *name)
{
    struct rescue_scan *s = ctx;
    struct segment *segment = NULL;
    struct batch_place b = {0};
    if (!segment_parse_name(name, &b.file)) return;
    if (note_unread(s->found, segment_open(s->o->env, s->o->dir, b.file, true, &segment))) return;
    uint8_t *page = log_page_alloc(1);
    for (; b.page < segment->pages; b.page++) {
        struct log_page_owner claimed;
        unsigned format = 0;
        if (note_unread(s->found, segment_read(segment, b.page, page, 1))) continue;
        if (b.page == 0 && log_page_claim(page, 0, &format, &claimed) && format > LOG_PAGE_FORMAT)
            s->rc = E_VERSION;
        if (!log_page_good(&s->owner, page, b.page, &b.head, &b.stamp)) continue;
        if (b.head.place != 0 || b.head.pages == 0 || b.head.pages > segment->pages - b.page ||
            log_page_count(b.head.content) != b.head.pages)
            continue;
        ARRAY_ROOM(s->batches, s->room, s->count + 1, 1024);
        s->batches[s->count++] = b;
    }
    free(page);
    segment_close(segment);
}

static int by_stamp(const void *a, const void *b)
{
    uint64_t x = ((const struct batch_place *)a)->stamp;
    uint64_t y = ((const struct batch_place *)b)->stamp;
    return (x > y) - (x < y);
}

/* Drops the entries from this index on. */
static void cut(struct log_rescue *r, log_index from)
{
    while (r->count != 0 && r->after + r->count >= from) {
        slice_release(&r->entries[--r->count].payload);
    }
}

/* A missing batch may have replaced the last entries with those of a later term. So only an entry
 * of the same term may continue the run behind one. */
static bool continues(const struct rescue_scan *s, const struct log_record *e, uint64_t stamp)
{
    const struct log_rescue *r = s->found;
    log_term last = r->count == 0 ? r->after_term : r->entries[r->count - 1].term;
    if (e->a != r->after + r->count + 1 || e->b < last) return false;
    return r->count == 0 || stamp <= s->entry_stamp + 1 || e->b == last;
}

static int take_entry(struct rescue_scan *s, struct log_record *e, uint8_t *stored, uint64_t stamp)
{
    struct log_rescue *r = s->found;
    if (e->a > r->seen) {
        r->seen = e->a;
        r->seen_term = e->b;
    }
    cut(r, e->a);
    if (!continues(s, e, stamp)) return 0;
    int rc = log_unseal(s->o->env->keys, e, &stored);
    if (rc != 0) return rc;
    struct slice payload = slice_alloc(log_pack_bytes(e, stored));
    rc = log_unpack(e, stored, payload.at, (uint32_t)payload.bytes);
    if (rc != 0 || (!e->sealed && e->c != log_record_check(e, payload.at))) {
        slice_release(&payload);
        return E_CORRUPT;
    }
    ARRAY_ROOM(r->entries, r->room, r->count + 1, 1024);
    r->entries[r->count++] = (struct log_rescued_entry){e->b, (enum log_type)e->type, payload};
    s->entry_stamp = stamp;
    return 0;
}

/* Returns the bytes of the batch's whole pages from its beginning on. The caller frees *content. */
static size_t read_batch(const struct rescue_scan *s,
                         struct segment *segment,
                         const struct batch_place *b,
                         uint8_t **content)
{
    uint8_t *page = log_page_alloc(1);
    size_t bytes = 0;
    *content = check_alloc((size_t)b->head.pages * LOG_PAGE_CONTENT);
    for (uint32_t i = 0; i < b->head.pages; i++, bytes += LOG_PAGE_CONTENT) {
        struct log_page_head head;
        uint64_t stamp = 0;
        if (note_unread(s->found, segment_read(segment, b->page + i, page, 1)) ||
            !log_page_good(&s->owner, page, b->page + i, &head, &stamp) || stamp != b->stamp)
            break;
        log_page_read(page, *content + bytes, LOG_PAGE_CONTENT);
    }
    free(page);
    return bytes < b->head.content ? bytes : b->head.content;
}

/* Returns false if the batch is not intact. The records before the damage count all the same. */
static bool
replay_batch(struct rescue_scan *s, struct segment *segment, const struct batch_place *b)
{
    uint8_t *content = NULL;
    size_t bytes = read_batch(s, segment, b, &content);
    struct reader in = reader_of(content, bytes);
    int rc = 0;
    while (rc == 0 && reader_left(&in) != 0) {
        struct log_record record;
        log_record_decode(&in, &record);
        const uint8_t *stored = reader_bytes(&in, record.bytes);
        if (in.bad || stored == NULL) {
            rc = E_CORRUPT;
        } else if (record.kind == LOG_RECORD_ENTRY) {
            rc = take_entry(s, &record, content + (stored - content), b->stamp);
        } else if (record.kind == LOG_RECORD_TRUNCATE || record.kind == LOG_RECORD_RESET) {
            cut(s->found, record.kind == LOG_RECORD_RESET ? 0 : record.a);
            s->found->seen = record.a - (record.kind == LOG_RECORD_TRUNCATE);
            s->found->seen_term = 0;
        }
    }
    free(content);
    if (rc == E_KEY) s->rc = rc;
    return rc == 0 && bytes == b->head.content;
}

int log_rescue_read(const struct log_options *o, struct log_rescue *r)
{
    struct rescue_scan s = {.o = o, .owner = {o->identity, o->group}, .found = r};
    struct segment *segment = NULL;
    CHECK(r->count == 0);
    struct log_deferred deferred = {0};
    bool in_newest = false; /* The batch before this one lies in the newest segment. */
    int rc = o->env->ops->dir_list(o->env, o->dir, find_batches, &s);
    (void)note_unread(r, log_deferred_load(o->env, o->dir, &deferred));
    if (s.count != 0) qsort(s.batches, s.count, sizeof *s.batches, by_stamp);
    for (size_t i = 0; rc == 0 && s.rc == 0 && i < s.count; i++) {
        const struct batch_place *b = &s.batches[i];
        if (in_newest && b->stamp != b[-1].stamp + 1 &&
            log_deferred_unproven(&deferred, b[-1].stamp + 1))
            break;
        if (segment == NULL || b->file != b[-1].file) {
            segment_close(segment);
            segment = NULL;
            rc = segment_open(o->env, o->dir, b->file, true, &segment);
        }
        bool intact = rc == 0 && (b->head.kind != LOG_PAGE_BATCH || replay_batch(&s, segment, b));
        if (intact && b->stamp == s.entry_stamp + 1) s.entry_stamp = b->stamp;
        if (in_newest && !intact && log_deferred_unproven(&deferred, b->stamp)) break;
        if (b->page == 0 && b->file == s.batches[s.count - 1].file) in_newest = true;
    }
    segment_close(segment);
    free(s.batches);
    return rc != 0 ? rc : s.rc;
}

void log_rescue_free(struct log_rescue *r)
{
    cut(r, 0);
    free(r->entries);
    r->entries = NULL;
    r->room = 0;
}
