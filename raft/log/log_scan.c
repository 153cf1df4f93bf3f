/* log_scan.c - reads the newest segment batch by batch while the log opens, and judges its end:
 * a torn tail, or damage.
 *
 * The end of the log is the first page that isn't the next one of batch n. Batch n + 1 is written
 * only when n is durable, so at most one batch can be incomplete, and it is the last: from there to
 * the end of the file each sector must be of batch n, older, zero, or cut in the middle. A sector
 * stamped n + 1 says that n was durable: damage. So does one that is none of these, whether or not
 * n was acknowledged. With deferred syncs only the file `synced` proves a batch (log_deferred.h). */
#include "raft/log/log_impl.h"

#include <stdlib.h>

#include "store/base/err.h"

#define CHUNK_PAGES 256u

struct reading {
    struct log *l;
    struct log_scan *scan;
    uint8_t *chunk;
    uint32_t chunk_first, chunk_count;
    uint8_t *content; /* of the batch being read */
    size_t content_bytes, content_max;
    enum log_page_kind kind;
    uint32_t pages;
};

static int damaged(const struct reading *r, uint64_t at, const char *why)
{
    return segment_damaged(r->scan->segment, at, why);
}

static int page_at(struct reading *r, uint32_t number, uint8_t **out)
{
    uint32_t pages = r->scan->segment->pages;
    if (number < r->chunk_first || number - r->chunk_first >= r->chunk_count) {
        uint32_t count = pages - number < CHUNK_PAGES ? pages - number : CHUNK_PAGES;
        int rc = segment_read(r->scan->segment, number, r->chunk, count);
        if (rc != 0) return rc;
        r->chunk_first = number;
        r->chunk_count = count;
    }
    *out = r->chunk + (size_t)(number - r->chunk_first) * LOG_PAGE_BYTES;
    return 0;
}

static void add_content(struct reading *r, uint8_t *page)
{
    if (r->content_max - r->content_bytes < LOG_PAGE_CONTENT) {
        r->content_max = r->content_max * 2 + 16 * LOG_PAGE_CONTENT;
        r->content = check_realloc(r->content, r->content_max);
    }
    log_page_read(page, r->content + r->content_bytes, LOG_PAGE_CONTENT);
    r->content_bytes += LOG_PAGE_CONTENT;
}

/* A good page of batch n must also be the one that belongs here. */
static bool belongs(const struct reading *r,
                    const struct log_page_head *head,
                    uint32_t place,
                    const struct log_page_head *first,
                    uint64_t chain)
{
    uint32_t left = r->scan->segment->pages - r->l->open_page;
    return (head->kind == LOG_PAGE_BATCH || head->kind == LOG_PAGE_INDEX) &&
           head->kind == first->kind && head->seq == r->scan->segment->seq &&
           head->place == place && head->pages == first->pages && head->content == first->content &&
           head->pages <= left && log_page_count(head->content) == head->pages &&
           head->chain == chain;
}

/* Reads batch n whole. E_AGAIN: it isn't, the log ends before it. */
static int read_batch(struct reading *r, uint64_t *chain)
{
    struct log_scan *scan = r->scan;
    struct log_page_head first = {0};
    r->content_bytes = 0;
    r->pages = 1;
    for (uint32_t place = 0; place < r->pages; place++) {
        uint8_t *page;
        struct log_page_head head;
        uint64_t stamp;
        uint32_t number = r->l->open_page + place;
        if (number >= scan->segment->pages) return E_AGAIN;
        int rc = page_at(r, number, &page);
        if (rc != 0) return rc;
        if (!log_page_good(&r->l->owner, page, number, &head, &stamp) || stamp != r->l->next_batch)
            return E_AGAIN;
        if (place == 0) first = head;
        if (!belongs(r, &head, place, &first, *chain))
            return damaged(r, (uint64_t)number * LOG_PAGE_BYTES, "a good page in a wrong place");
        *chain = log_page_chain(page, *chain);
        r->pages = head.pages;
        add_content(r, page);
    }
    r->content_bytes = first.content;
    r->kind = first.kind;
    return 0;
}

static void keep_entry(struct reading *r,
                       const struct log_record *record,
                       const struct slice *payload,
                       uint32_t stored,
                       uint64_t at)
{
    struct log_scan *scan = r->scan;
    struct log_slot slot = {.term = record->b,
                            .seq = scan->segment->seq,
                            .offset = (uint32_t)at,
                            .bytes = record->bytes,
                            .stored = stored,
                            .type = record->type};
    if (r->l->open_run.count == 0) log_run_reset(&r->l->open_run, record->a);
    log_run_push(&r->l->open_run, &slot, payload);
    log_cache_push(r->l, record->a, slice_ref(*payload));
}

static void keep_other(struct reading *r, const struct log_record *record)
{
    if (record->kind == LOG_RECORD_TRUNCATE) {
        log_run_cut(&r->l->open_run, record->a);
        log_cache_cut(r->l, record->a);
    } else if (record->kind == LOG_RECORD_RESET) {
        log_run_reset(&r->l->open_run, record->a + 1);
        log_cache_cut(r->l, 0);
    }
}

/* at: of the record in its file, stored: what follows its head. */
static int
apply_record(struct reading *r, struct log_record *record, uint8_t *stored, uint64_t at)
{
    uint32_t stored_bytes = record->bytes;
    int rc = log_unseal(r->l->env->keys, record, &stored);
    if (rc != 0) return rc == E_KEY ? rc : damaged(r, at, "an entry that cannot be decrypted");
    uint32_t bytes = log_pack_bytes(record, stored);
    struct slice payload = slice_alloc(bytes);
    rc = log_unpack(record, stored, payload.at, bytes);
    if (rc != 0 || (record->kind == LOG_RECORD_ENTRY && !record->sealed &&
                    record->c != log_record_check(record, payload.at))) {
        rc = damaged(r, at, "an entry with a bad checksum");
    } else if (!log_record_fits(record, &r->l->written)) {
        rc = damaged(r, at, "a record that doesn't follow from those before it");
    } else {
        log_record_apply(record, payload.at, &r->l->written);
        if (record->kind == LOG_RECORD_ENTRY) keep_entry(r, record, &payload, stored_bytes, at);
        else keep_other(r, record);
    }
    slice_release(&payload);
    return rc;
}

static int apply_batch(struct reading *r)
{
    struct reader in = reader_of(r->content, r->content_bytes);
    uint64_t base = (uint64_t)r->l->open_page * LOG_PAGE_BYTES;
    while (reader_left(&in) > 0) {
        struct log_record record;
        uint64_t at = base + log_page_offset((uint64_t)(in.at - r->content));
        log_record_decode(&in, &record);
        const uint8_t *stored = reader_bytes(&in, record.bytes);
        if (in.bad || stored == NULL) return damaged(r, at, "a record that can't be read");
        int rc = apply_record(r, &record, r->content + (stored - r->content), at);
        if (rc != 0) return rc;
    }
    return in.bad ? damaged(r, base, "a record that can't be read") : 0;
}

/* From the end of the log to the end of the file: torn, or damaged? */
static int judge_tail(struct reading *r)
{
    struct log_scan *scan = r->scan;
    for (uint32_t number = r->l->open_page; number < scan->segment->pages; number++) {
        uint8_t *page;
        unsigned sector;
        int rc = page_at(r, number, &page);
        if (rc != 0) return rc;
        enum log_page_state state =
            log_page_judge(&r->l->owner, page, number, r->l->next_batch, &sector);
        uint64_t at = (uint64_t)number * LOG_PAGE_BYTES + sector * LOG_PAGE_SECTOR_BYTES;
        if (state == LOG_PAGE_OLDER || state == LOG_PAGE_ZERO) continue;
        scan->torn_pages = number - r->l->open_page + 1;
        if (log_deferred_unproven(&r->l->deferred, r->l->next_batch)) continue;
        if (state == LOG_PAGE_BAD) return damaged(r, at, "bad checksum");
        if (state == LOG_PAGE_NEWER) return damaged(r, at, "a batch before this one is damaged");
    }
    return 0;
}

static int next_batch(struct reading *r)
{
    struct log_scan *scan = r->scan;
    uint64_t chain = r->l->chain;
    int rc = read_batch(r, &chain);
    if (rc != 0) return rc;
    if (r->kind == LOG_PAGE_INDEX) {
        r->l->open_sealed = true;
        r->l->index_page = r->l->open_page;
        r->l->index_pages = r->pages;
    } else {
        rc = apply_batch(r);
        if (rc != 0) return rc;
    }
    r->l->chain = chain;
    if (!log_deferred_unproven(&r->l->deferred, r->l->next_batch - 1)) scan->last_page = r->l->open_page;
    r->l->open_page += r->pages;
    r->l->next_batch++;
    return 0;
}

/* For the planted bug only: the entries of the last batch but one go too. */
static void cut_early(struct reading *r, log_index last)
{
    if (!BUG(LOG_CUT_EARLY) || r->scan->torn_pages == 0 || last >= r->l->written.last) return;
    log_run_cut(&r->l->open_run, last + 1);
    log_cache_cut(r->l, last + 1);
    r->l->written.last = last;
}

int log_scan_segment(struct log *l, uint64_t chain, struct log_scan *scan)
{
    struct reading r = {.l = l, .scan = scan, .chunk = log_page_alloc(CHUNK_PAGES)};
    uint8_t *head;
    log_index last = l->written.last;
    int rc = page_at(&r, 0, &head);
    if (rc == 0) l->chain = log_page_chain(head, chain);
    l->open_page = 1;
    while (rc == 0 && !l->open_sealed) {
        log_index before = l->written.last;
        rc = next_batch(&r);
        if (rc == 0) last = before;
    }
    if (rc == 0 || rc == E_AGAIN) rc = judge_tail(&r);
    if (rc == 0) cut_early(&r, last);
    free(r.content);
    free(r.chunk);
    return rc;
}
