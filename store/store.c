/* store.c - the entry points: opening at the durable index, appending, memory back to its limits. Start
 * reading here, then store_types.h; the story of a flush is in state_flush.c. */
#include "store/store.h"

#include <stdlib.h>

#include "store/base/bug.h"
#include "store/base/err.h"
#include "store/base/logger.h"
#include "store/blocks/release.h"
#include "store/messages/page_reads.h"
#include "store/messages/store_stream.h"
#include "store/messages/store_writer.h"
#include "store/state_flush.h"
#include "store/subjects/upgrade.h"
#include "store/upkeep/checkpoint.h"
#include "store/upkeep/cleaner.h"
#include "store/upkeep/rewrite.h"
#include "store/upkeep/scrub.h"

#define FLUSH_BYTES_DEFAULT MIB(128)
/* A small store flushes early, which keeps the log and the memtables small. Each flush rewrites a
 * part of the state, so the distance between flushes grows with the state's size. */
#define FLUSH_BYTES_MIN MIB(8)
#define FLUSH_STATE_FACTOR 8
#define LOG_ENTRY_BYTES KIB(4) /* What an entry that is synced alone takes in the log. */
#define BUDGET_BYTES_MIN KIB(64)
#define BLOCKS_BYTES_MIN KIB(192) /* A block and those that are read ahead with it. */
#define TAIL_BYTES_MAX MIB(16)
#define SEGMENT_BYTES_MAX MIB(32)
#define SEGMENT_BYTES_MIN KIB(256)
#define HOLES_MAX 64                /* a gap in an open block; a longer one seals it */

/* ---- open, close ---- */

static void set_limits(struct store *s, const struct store_options *o)
{
    uint64_t budget = o->budget_bytes < BUDGET_BYTES_MIN ? BUDGET_BYTES_MIN : o->budget_bytes;
    uint64_t tail = budget / 8 < TAIL_BYTES_MAX ? budget / 8 : TAIL_BYTES_MAX;
    uint64_t segment = budget / 16;
    if (segment > SEGMENT_BYTES_MAX) segment = SEGMENT_BYTES_MAX;
    /* A flush ends a segment. On a small disk the cleaner would else wait for more than fits. */
    if (o->flush_bytes != 0 && segment > o->flush_bytes) segment = o->flush_bytes;
    if (segment < SEGMENT_BYTES_MIN) segment = SEGMENT_BYTES_MIN;
    s->flush_bytes = o->flush_bytes == 0 ? FLUSH_BYTES_DEFAULT : o->flush_bytes;
    s->budget_bytes = budget;
    s->segment_bytes = segment;
    s->queue_bytes_max = tail < MIB(1) ? MIB(2) : 2 * tail;
    /* An eighth is RocksDB's cache, the caller's; three segments are memtables. */
    pages_init(&s->pages, budget / 2 - tail / 2);
    tail_init(&s->tail, tail);
    uint64_t blocks = budget / 16 * 3;
    block_cache_init(&s->blocks, s->kv, blocks < BLOCKS_BYTES_MIN ? BLOCKS_BYTES_MIN : blocks);
}

/* Apply may be waiting for the memory that the writer has just freed. */
static void on_written(struct store *s)
{
    cleaner_continue(s);
    if (s->fetches.ready != NULL && !store_busy(s) && !store_reading(s))
        s->fetches.ready(s->fetches.ready_ctx);
}

/* The largest block number in KV_DATA; 0: none. */
static int largest_block(struct store *s, uint64_t *out)
{
    const struct kv_ops *ops = s->kv->ops;
    struct kv_iter *it = ops->iter_new(s->kv, KV_DATA, false);
    struct key last = keys_data(UINT64_MAX);
    struct kv_row row;
    int rc = 0;
    *out = 0;
    if (!ops->iter_seek_for_prev(it, key_text(&last), &row)) {
        rc = ops->iter_error(it);
    } else if (!keys_data_read(row.key, out)) {
        rc = E_CORRUPT;
    }
    ops->iter_free(it);
    return rc;
}

static int read_meta(struct store *s, struct values_meta *m)
{
    int rc = values_meta_read(s->kv, m);
    if (rc != E_NOTFOUND) return rc;
    *m = (struct values_meta){.block_next = 1, .hash_seed = env_random(s->env)};
    return 0;
}

static int load(struct store *s)
{
    struct values_meta m;
    uint64_t largest;
    int rc = read_meta(s, &m);
    if (rc == 0) rc = largest_block(s, &largest);
    if (rc != 0) return rc;
    s->at = s->durable = (struct store_at){.index = m.index, .term = m.term};
    s->hash_seed = m.hash_seed;
    state_flush_measure(s);
    s->block_next = m.block_next;
    rc = segments_load(&s->segments, s->kv, m.segment_next, m.block_next);
    if (rc == 0) rc = rewrite_open(s);
    if (rc != 0) return rc;
    if (largest >= m.block_next && !BUG(STORE_NUMBERS_REUSED)) {
        /* Orphans of a crash: written, but unknown to the state. Their numbers are spent. */
        s->block_next = largest + 1;
        segments_cut(&s->segments, s->block_next);
    }
    struct segments_runs runs = segments_condemn(&s->segments);
    rc = segments_delete(s->kv, &runs);
    if (rc != 0) return rc;
    segments_gone(&s->segments, &runs);
    return store_stream_load_zombies(s);
}

int store_open(const struct store_options *o, struct store **out, struct store_at *at)
{
    struct store *s = check_alloc(sizeof *s);
    s->env = o->env;
    s->kv = o->kv;
    list_init(&s->streams);
    map_init(&s->by_id, 0, NULL);
    list_init(&s->dirty_streams);
    list_init(&s->zombies);
    list_init(&s->gone);
    list_init(&s->buried);
    list_init(&s->writing);
    list_init(&s->old_streams);
    list_init(&s->releasing);
    scheduler_task_init(o->env, &s->release_task, release_step);
    scheduler_task_init(o->env, &s->thaw_task, state_flush_step);
    page_fetch_init(s, &page_reads);
    row_cache_init(&s->rows);
    set_limits(s, o);
    s->worker = s->env->ops->worker_new(s->env, "store");
    if (s->env->ops->worker_background != NULL) s->env->ops->worker_background(s->worker);
    block_fetch_init(s);
    s->fetches.ready = o->ready;
    s->fetches.ready_ctx = o->ctx;
    s->writer = store_writer_new(s->kv);
    s->written = on_written;
    s->sync_log = o->sync_log;
    s->ctx = o->ctx;
    int rc = load(s);
    if (rc != 0) {
        if (err_exit(rc) == EXIT_CORRUPT) {
            LOG_CODE(
                ERR, LOG_STORE_CORRUPT,
                "Cannot open the store: %s. Check the disk; a cluster member fetches a checkpoint "
                "from a peer, and a single node needs a backup or `gannet salvage`",
                err_text(rc));
        } else {
            LOG_CODE(ERR, LOG_DISK,
                     "Cannot read the store: %s. Nothing was changed; check the volume, then start "
                     "the node again",
                     err_text(rc));
        }
        store_close(s);
        return rc;
    }
    *out = s;
    *at = s->at;
    return 0;
}

static void free_streams(struct list *l)
{
    for (struct list_node *n = list_first(l); n != NULL; n = list_first(l))
        store_stream_free(CONTAINER_OF(n, struct store_stream, node));
}

void store_close(struct store *s)
{
    if (s == NULL) return;
    s->env->ops->worker_free(s->worker);
    rewrite_close(s);
    block_fetch_close(s);
    page_fetch_close(s);
    row_cache_close(&s->rows);
    upgrade_abandon(s);
    cleaner_abandon(s);
    release_abandon(s);
    checkpoint_abandon(s);
    scrub_abandon(s);
    store_writer_free(s);
    state_flush_abandon(s);
    free_streams(&s->streams);
    free_streams(&s->zombies);
    free_streams(&s->gone);
    free_streams(&s->buried);
    tail_close(&s->tail);
    pages_close(&s->pages);
    block_cache_close(&s->blocks);
    segments_close(&s->segments);
    damage_close(&s->damages);
    map_free(&s->by_id);
    s->kv->ops->close(s->kv);
    free(s);
}

/* ---- flush ---- */

bool store_flush_due(const struct store *s)
{
    if (s->flush != NULL) return false;
    uint64_t bytes = s->log_at - s->flushed_at;
    if (bytes >= s->flush_bytes) return true;
    uint64_t log = bytes + (s->at.index - s->durable.index) * LOG_ENTRY_BYTES;
    if (log >= FLUSH_BYTES_MIN + FLUSH_STATE_FACTOR * (s->state_bytes + s->pages.dirty_bytes))
        return true;
    return pages_flush_due(&s->pages);
}

bool store_flush_useful(const struct store *s)
{
    return s->pages.dirty_bytes > 0 || !list_empty(&s->releasing) || s->more_files ||
           rewrite_needs_flush(s);
}

bool store_flush_frees(const struct store *s)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i + 1 < s->segments.count; i++) {
        const struct segment *g = &s->segments.at[i];
        if (g->live_bytes != 0 || g->gone) continue;
        if (g->moved_bytes != 0) return true; /* The cleaner may wait for its deletion. */
        bytes += g->bytes;
    }
    return bytes >= SEGMENT_BYTES_MIN;
}

uint64_t store_unwritten(const struct store *s)
{
    struct kv_figures kv = {0};
    s->kv->ops->figures(s->kv, &kv);
    return s->tail.open_bytes + s->tail.queue_bytes + s->writing_bytes + kv.memtable_bytes +
           s->pages.dirty_bytes + s->pages.frozen_bytes;
}

bool store_busy(const struct store *s)
{
    if (s->tail.queue_bytes + s->writing_bytes > s->queue_bytes_max) return true;
    return s->pages.dirty_bytes + s->pages.frozen_bytes > s->pages.bytes_max;
}

bool store_reading(const struct store *s)
{
    return s->fetches.awaited != 0 || block_fetch_behind(s);
}

void store_applied(struct store *s, struct store_at at, uint64_t entry_bytes)
{
    s->at = at;
    s->log_at += entry_bytes;
    release_continue(s);
    store_trim(s);
}

/* ---- one stream ---- */

/* The open block that takes the next message. */
static struct tail_block *open_block(struct store_stream *ss, const struct store_msg *m)
{
    uint64_t bytes = m->header.bytes + m->body.bytes;
    if (ss->open != NULL && bytes >= BLOCK_BYTES) store_stream_seal(ss);
    if (ss->open == NULL) ss->open = tail_open(ss);
    return ss->open;
}

stream_seq store_append(struct store_stream *ss, const struct store_msg *m, struct slice owner)
{
    struct store *s = ss->store;
    struct subject_key key = subjects_key(ss, m->subject);
    struct tail_block *b = open_block(ss, m);
    uint64_t bytes = store_msg_bytes(m);
    stream_seq seq = ss->last + 1;
    CHECK_EQ(b->first + b->count, seq);
    tail_push(&s->tail, b, m, (uint32_t)key.hash, owner);
    subjects_append(ss, key, seq, (uint32_t)bytes);
    if (ss->msgs++ == 0) {
        ss->first = ss->timed = seq;
        ss->timed_ns = m->time_ns;
    }
    ss->bytes += bytes;
    ss->last = seq;
    ss->last_ns = m->time_ns;
    store_dirty(ss);
    if (b->size >= BLOCK_BYTES || b->count >= BLOCK_MSGS) store_stream_seal(ss);
    if (s->tail.open_bytes > s->tail.open_bytes_max) store_stream_seal_all(s);
    return seq;
}

void store_skip_to(struct store_stream *ss, stream_seq last)
{
    CHECK(last >= ss->last);
    uint64_t gap = last - ss->last;
    if (gap == 0) return;
    struct tail_block *b = ss->open;
    if (b != NULL && (gap > HOLES_MAX || b->count + gap >= BLOCK_MSGS)) {
        store_stream_seal(ss);
        b = NULL;
    }
    for (uint64_t i = 0; b != NULL && i < gap; i++)
        tail_push_hole(b);
    ss->last = last;
    if (ss->msgs == 0) ss->first = last + 1;
    store_dirty(ss);
}

void store_on_loaded(struct store *s, void (*loaded)(void *ctx, uint64_t block), void *ctx)
{
    s->fetches.loaded = loaded;
    s->fetches.ctx = ctx;
}

int store_next(struct store_stream *ss,
               stream_seq *from,
               const struct text *filters,
               size_t count,
               uint32_t scan_max,
               struct store_cursor *c,
               struct store_msg *out)
{
    struct filter_set set = filter_set_of(filters, count);
    return store_next_of(ss, from, &set, scan_max, c, out);
}

struct store_work store_work(const struct store *s)
{
    return s->work;
}

struct store_stats store_stats(const struct store *s)
{
    struct kv_figures kv = {0};
    s->kv->ops->figures(s->kv, &kv);
    uint64_t tail =
        s->tail.open_bytes + s->tail.queue_bytes + s->writing_bytes + s->tail.written_bytes;
    return (struct store_stats){.budget_bytes = s->budget_bytes,
                                .memory_bytes = kv.memory_bytes + tail + s->pages.bytes +
                                                s->blocks.bytes + s->pages.charged,
                                .disk_bytes = kv.disk_bytes,
                                .live_bytes = s->segments.live_bytes,
                                .page_bytes = s->pages.bytes,
                                .flushes = s->flushes,
                                .blocks_written = s->blocks_written,
                                .blocks_cleaned = s->blocks_cleaned};
}
