/* log.c - see log.h. The log as its callers see it: what is appended counts at once, what is
 * durable follows. Every change is queued as a record (log_writer.c); the index says for each entry
 * where it lies, or that it is still queued, and then its payload is in the cache. */
#include "raft/log/log.h"

#include <stdlib.h>
#include <string.h>

#include "raft/log/log_impl.h"
#include "store/base/array.h"
#include "store/base/err.h"

void log_add_segment(struct log *l, struct segment *s)
{
    ARRAY_ROOM(l->segments, l->segments_max, l->segments_count + 1, 16);
    l->segments[l->segments_count++] = s;
}

void log_add_free(struct log *l, struct segment *s)
{
    ARRAY_ROOM(l->free, l->free_max, l->free_count + 1, 16);
    s->seq = 0;
    s->freed = env_mono(l->env);
    l->free[l->free_count++] = s;
}

/* ---- cache: a ring over the newest entries ---- */

static struct slice *cache_slot(struct log_cache *c, size_t i)
{
    return &c->slots[(c->head + i) & (c->slots_max - 1)];
}

static void cache_drop_first(struct log_cache *c)
{
    struct slice *slot = cache_slot(c, 0);
    c->bytes -= slot->bytes;
    slice_release(slot);
    c->head++;
    c->count--;
    c->first++;
}

void log_cache_cut(struct log *l, log_index from)
{
    struct log_cache *c = &l->cache;
    while (c->count > 0 && c->first + c->count > from) {
        struct slice *slot = cache_slot(c, c->count - 1);
        c->bytes -= slot->bytes;
        slice_release(slot);
        c->count--;
    }
}

void log_cache_trim(struct log *l, log_index first)
{
    struct log_cache *c = &l->cache;
    while (c->count > 0 && c->first < first)
        cache_drop_first(c);
}

static void cache_grow(struct log_cache *c)
{
    size_t max = c->slots_max == 0 ? 64 : c->slots_max * 2;
    struct slice *slots = check_alloc(max * sizeof *slots);
    for (size_t i = 0; i < c->count; i++)
        slots[i] = *cache_slot(c, i);
    free(c->slots);
    c->slots = slots;
    c->slots_max = max;
    c->head = 0;
}

/* What isn't durable stays, whatever the budget: it can't be read from anywhere else. */
static void cache_evict(struct log *l)
{
    struct log_cache *c = &l->cache;
    while (c->bytes > c->bytes_max && c->count > 1 && c->first <= l->durable)
        cache_drop_first(c);
}

void log_uncache(struct log *l, log_index last)
{
    log_cache_trim(l, (last < l->durable ? last : l->durable) + 1);
}

void log_cache_push(struct log *l, log_index i, struct slice payload)
{
    struct log_cache *c = &l->cache;
    if (c->count == 0) c->first = i;
    CHECK_EQ(c->first + c->count, i);
    if (c->count == c->slots_max) cache_grow(c);
    c->bytes += payload.bytes;
    c->count++;
    *cache_slot(c, c->count - 1) = payload;
    cache_evict(l);
}

/* ---- open, close ---- */

/* A small volume gets small segments: at least two are there at any time, and space comes back by
 * segments only. */
static uint64_t segment_bytes(const struct log_options *o)
{
    uint64_t total = 0, left = 0, bytes = o->segment_bytes;
    if (bytes == 0) {
        bytes = LOG_SEGMENT_BYTES_DEFAULT;
        int rc = o->env->ops->disk_space(o->env, o->dir, &total, &left);
        while (rc == 0 && bytes > LOG_SEGMENT_BYTES_MIN && bytes > total / 256)
            bytes /= 2;
    }
    return bytes < LOG_SEGMENT_BYTES_MIN ? LOG_SEGMENT_BYTES_MIN : bytes;
}

/* Zeros are written before a segment's first use, so a log that stays small has small ones. */
uint32_t log_size_first(const struct log *l)
{
    uint32_t least = LOG_SEGMENT_BYTES_MIN / LOG_PAGE_BYTES;
    uint32_t pages = l->segment_pages / LOG_SEGMENT_GROWTH;
    return pages < least ? least : pages;
}

uint32_t log_size_next(const struct log *l)
{
    uint32_t pages = log_size_first(l);
    if (l->prepare.failed) return pages; /* The disk is full, and its reserve is small. */
    for (size_t n = LOG_SEGMENTS_PER_SIZE; n <= l->segments_count && pages < l->segment_pages;
         n += LOG_SEGMENTS_PER_SIZE)
        pages *= 2;
    return pages > l->segment_pages ? l->segment_pages : pages;
}

bool log_size_whole(const struct log *l, uint32_t pages)
{
    uint32_t at = log_size_first(l);
    while (at < pages && at < l->segment_pages)
        at = 2 * at > l->segment_pages ? l->segment_pages : 2 * at;
    return pages == at || pages > l->segment_pages;
}

int log_open(const struct log_options *o, struct log **out)
{
    struct log *l = check_alloc(sizeof *l);
    l->options = *o;
    l->env = o->env;
    l->dir = check_strdup(o->dir);
    l->owner = (struct log_page_owner){.identity = o->identity, .group = o->group};
    l->cache.bytes_max = o->cache_bytes == 0 ? MIB(32) : o->cache_bytes;
    l->segment_pages = (uint32_t)(segment_bytes(o) / LOG_PAGE_BYTES);
    list_init(&l->reads);
    log_run_reset(&l->index, 1);
    log_run_reset(&l->open_run, 1);
    int rc = log_load(l);
    if (rc == 0) rc = log_deferred_start(l);
    if (rc != 0) {
        log_close(l);
        return rc;
    }
    log_writer_init(l);
    *out = l;
    return 0;
}

void log_close(struct log *l)
{
    log_writer_free(l);
    log_deferred_stop(l);
    log_read_cancel_all(l);
    log_scrub_free(l);
    for (size_t i = 0; i < l->queue.count; i++)
        slice_release(&l->queue.ops[l->queue.head + i].payload);
    free(l->queue.ops);
    log_cache_cut(l, 0);
    free(l->cache.slots);
    free(l->ahead.pages);
    log_run_free(&l->index);
    log_run_free(&l->open_run);
    for (size_t s = 0; s < l->segments_count; s++)
        segment_close(l->segments[s]);
    for (size_t s = 0; s < l->free_count; s++)
        segment_close(l->free[s]);
    free(l->segments);
    free(l->free);
    free(l->dir);
    free(l);
}

/* ---- what it holds ---- */

log_index log_first(const struct log *l)
{
    return l->index.first;
}

log_index log_last(const struct log *l)
{
    return l->last;
}

log_index log_durable(const struct log *l)
{
    return l->durable;
}

log_term log_term_at(const struct log *l, log_index i)
{
    const struct log_slot *slot = log_run_slot(&l->index, i);
    if (slot != NULL) return slot->term;
    return i + 1 == l->index.first ? l->prev_term : 0;
}

enum log_type log_type_at(const struct log *l, log_index i)
{
    const struct log_slot *slot = log_run_slot(&l->index, i);
    CHECK(slot != NULL);
    return (enum log_type)slot->type;
}

uint32_t log_bytes_at(const struct log *l, log_index i)
{
    const struct log_slot *slot = log_run_slot(&l->index, i);
    CHECK(slot != NULL);
    return slot->bytes;
}

struct log_vote log_vote(const struct log *l)
{
    return l->vote;
}

uint64_t log_total_bytes(const struct log *l)
{
    return l->index.bytes;
}

bool log_idle(const struct log *l)
{
    return l->queue.count == 0 && !l->flight.busy;
}

int log_get(struct log *l, log_index i, log_term term, struct slice *out)
{
    const struct log_slot *slot = log_run_slot(&l->index, i);
    if (slot == NULL || slot->term != term) return E_NOTFOUND;
    struct log_cache *c = &l->cache;
    if (c->count > 0 && i >= c->first && i - c->first < c->count) {
        *out = slice_ref(*cache_slot(c, (size_t)(i - c->first)));
        return 0;
    }
    const struct log_kept *kept = slot->type == LOG_COMMAND ? NULL : log_run_kept(&l->index, i);
    if (kept == NULL) return E_AGAIN;
    *out = slice_ref(kept->payload);
    return 0;
}

/* ---- changes ---- */

void log_append(struct log *l, log_term term, enum log_type type, struct slice payload)
{
    CHECK(term != 0);
    CHECK(payload.bytes <= LIMIT_ENTRY_BYTES);
    CHECK(type != LOG_CHANGE || payload.bytes <= LOG_CONFIG_BYTES_MAX);
    CHECK(BUG(LOG_NEXT_NOT_MOVED) || l->last == log_run_last(&l->index));
    struct log_slot slot = {.term = term,
                            .offset = ++l->op_number,
                            .bytes = (uint32_t)payload.bytes,
                            .stored = (uint32_t)payload.bytes,
                            .type = (uint8_t)type};
    struct log_op op = {.record = {.kind = LOG_RECORD_ENTRY,
                                   .type = (uint8_t)type,
                                   .bytes = (uint32_t)payload.bytes,
                                   .a = ++l->last,
                                   .b = term},
                        .payload = slice_ref(payload),
                        .number = slot.offset};
    log_run_push(&l->index, &slot, &payload);
    log_cache_push(l, l->last, payload);
    log_writer_queue(l, &op);
}

void log_truncate(struct log *l, log_index from)
{
    CHECK(from >= l->index.first);
    if (from > l->last) return;
    struct log_op op = {.record = {.kind = LOG_RECORD_TRUNCATE, .a = from}};
    if (!BUG(LOG_NEXT_NOT_MOVED)) {
        log_run_cut(&l->index, from);
        log_cache_cut(l, from);
        l->last = from - 1;
    }
    /* Here, not when the record is durable: the old entries' batch may still be in flight, and what
     * it announces must not be taken for the new entries of the same indexes. */
    if (!BUG(LOG_FLOOR_NOT_LOWERED) && l->durable >= from) l->durable = from - 1;
    log_writer_queue(l, &op);
}

uint64_t log_vote_store(struct log *l, struct log_vote v)
{
    CHECK(v.term >= l->vote.term);
    l->vote = v;
    struct log_op op = {.record = {.kind = LOG_RECORD_VOTE, .a = v.term, .b = v.vote}};
    log_writer_queue(l, &op);
    return ++l->vote_number;
}

/* The oldest segment that entry `first` and its followers may lie in. */
static uint32_t keep_seq(const struct log *l, log_index first)
{
    const struct log_slot *slot = log_run_slot(&l->index, first);
    return slot != NULL && slot->seq != 0 ? slot->seq : l->open->seq;
}

/* Puts the configuration into the record and into the facts. Takes over the reference. */
static void remember_config(struct log *l, struct log_op *op, log_index index, struct slice config)
{
    op->payload = config;
    op->record.bytes = (uint32_t)config.bytes;
    op->record.c = index;
    struct log_facts *f = &l->meta.facts;
    f->config_index = index;
    f->config_bytes = (uint32_t)config.bytes;
    memcpy(f->config, config.at, config.bytes);
}

void log_trim(struct log *l, log_index first)
{
    if (first <= l->index.first) return;
    CHECK(first <= l->last + 1);
    struct log_op op = {
        .record = {.kind = LOG_RECORD_FLOOR, .a = first, .b = log_term_at(l, first - 1)},
        .keep_seq = keep_seq(l, first)};
    const struct log_kept *config = log_run_config(&l->index, first);
    if (config != NULL) remember_config(l, &op, config->index, slice_ref(config->payload));
    l->prev_term = op.record.b;
    log_run_trim(&l->index, first);
    log_cache_trim(l, first);
    log_writer_queue(l, &op);
    if (BUG(LOG_TRIM_EARLY)) log_writer_recycle(l, op.keep_seq);
}

void log_reset(struct log *l, log_index index, log_term term, const struct log_facts *config)
{
    CHECK(index + 1 >= l->index.first);
    struct log_op op = {.record = {.kind = LOG_RECORD_RESET, .a = index, .b = term},
                        .keep_seq = l->open->seq};
    if (config != NULL && config->config_bytes != 0) {
        CHECK(config->config_bytes <= LOG_CONFIG_BYTES_MAX);
        remember_config(l, &op, config->config_index,
                        slice_copy(config->config, config->config_bytes));
    }
    if (BUG(ADOPT_FORGETS_TERM)) l->vote = (struct log_vote){0};
    log_run_reset(&l->index, index + 1);
    log_cache_cut(l, 0);
    l->last = index;
    l->prev_term = term;
    if (l->durable > index) l->durable = index;
    log_writer_queue(l, &op);
}

/* ---- facts ---- */

const struct log_facts *log_facts(const struct log *l)
{
    return &l->meta.facts;
}

struct text log_config_at(const struct log *l, log_index index, log_index *at)
{
    CHECK(index <= l->last);
    const struct log_facts *f = &l->meta.facts;
    const struct log_kept *kept = log_run_config(&l->index, index + 1);
    *at = kept == NULL ? f->config_index : kept->index;
    if (kept == NULL) return (struct text){(const char *)f->config, f->config_bytes};
    return (struct text){(const char *)kept->payload.at, kept->payload.bytes};
}

int log_facts_store(struct log *l, const struct log_facts *f)
{
    CHECK(log_idle(l));
    CHECK(f->config_bytes <= sizeof f->config);
    l->meta.facts = *f;
    l->meta.vote = l->written.vote;
    l->meta.seq = l->open->seq;
    return meta_store(l->env, l->dir, &l->owner, &l->meta);
}
