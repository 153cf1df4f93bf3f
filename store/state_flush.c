/* state_flush.c - the order that keeps a crash harmless:
 *
 *   loop    seal all open blocks and close the segment: from here on new blocks go into the next
 * file rows that changed into one batch; freeze dirty pages; note segments without living bytes
 *   worker  write the queued blocks, flush KV_DATA, wait            data before state: rule 1
 *           dirty pages into the same batch, write it               all of one index is one batch:
 * rule 2 flush KV_STATE, wait                                    now durable delete the files of
 * the noted segments                  nothing durable refers to them: rule 6 loop    frozen pages
 * are clean; tell the caller
 *
 * Dies it before the state's flush, the state is as it was; blocks written are orphans with numbers
 * that meta doesn't know yet (rule 7). Dies it after, files are left over: the next open deletes
 * them. */
#include "store/state_flush.h"

#include <stdlib.h>

#include "store/base/array.h"
#include "store/base/bug.h"
#include "store/base/err.h"
#include "store/blocks/release.h"
#include "store/messages/store_stream.h"
#include "store/messages/store_writer.h"
#include "store/subjects/upgrade.h"
#include "store/upkeep/cleaner.h"
#include "store/upkeep/rewrite.h"

#define THAW_PAGES 256            /* In one step: 3 ms if they hold message ids. */

struct flush {
    struct env_job job, sync_job;
    unsigned jobs; /* Those whose `done` is still to come, in any order. */
    struct store *store;
    struct store_at at;
    struct kv_batch *batch;
    struct writer scratch;
    struct segments_runs runs;
    bool collecting;
    int rc;
    void (*done)(void *ctx, struct store_at at);
    void *ctx;
};

/* ---- on the worker ---- */

struct ranked {
    const struct page *page;
    uint64_t stream;
    struct text rank;
};

static int ranked_order(const void *a, const void *b)
{
    const struct ranked *x = a, *y = b;
    if (x->stream != y->stream) return x->stream < y->stream ? -1 : 1;
    return text_compare(x->rank, y->rank);
}

/* Adds the first page, or all that its class writes together with it. Returns how many. */
static size_t add_ranked(struct flush *f, const struct ranked *all, size_t count)
{
    const struct page_class *class = all[0].page->class;
    if (class->write_all == NULL) {
        class->write(all[0].page, f->store->kv, f->batch, &f->scratch);
        return 1;
    }
    size_t same = 1;
    while (same < count && all[same].stream == all[0].stream && all[same].page->class == class) {
        same++;
    }
    const struct page **pages = check_alloc(same * sizeof(const struct page *));
    for (size_t i = 0; i < same; i++) {
        pages[i] = all[i].page;
    }
    class->write_all(pages, same, f->store->kv, f->batch);
    free(pages);
    return same;
}

/* Adds subject rows in key order, which RocksDB's memtable takes faster. */
static void add_pages(struct flush *f)
{
    struct store *s = f->store;
    struct ranked *all = NULL;
    size_t count = 0, max = 0;
    LIST_FOREACH (const struct page, p, &s->pages.frozen, node) {
        if (p->class->rank == NULL) {
            p->class->write(p, s->kv, f->batch, &f->scratch);
            continue;
        }
        ARRAY_ROOM(all, max, count + 1, 64);
        all[count++] = (struct ranked){p, store_stream_number(p->id), p->class->rank(p)};
    }
    if (count != 0) qsort(all, count, sizeof *all, ranked_order);
    for (size_t i = 0; i < count;)
        i += add_ranked(f, all + i, count - i);
    free(all);
}

static void sync_run(struct env_job *job)
{
    const struct store *s = CONTAINER_OF(job, struct flush, sync_job)->store;
    s->sync_log(s->ctx);
}

static void job_run(struct env_job *job)
{
    struct flush *f = CONTAINER_OF(job, struct flush, job);
    struct kv *kv = f->store->kv;
    f->rc = f->store->writer->rc; /* the loop may not have heard of it yet */
    if (BUG(STORE_FILES_BEFORE_STATE) && f->rc == 0) f->rc = segments_delete(kv, &f->runs);
    if (!BUG(STORE_STATE_BEFORE_DATA) && f->rc == 0) f->rc = kv->ops->flush(kv, KV_DATA, true);
    if (f->rc != 0) return;
    add_pages(f);
    f->rc = kv->ops->write(kv, f->batch);
    if (f->rc == 0) f->rc = kv->ops->flush(kv, KV_STATE, true);
    if (f->rc == 0 && !BUG(STORE_FILES_BEFORE_STATE)) f->rc = segments_delete(kv, &f->runs);
}

/* ---- on the loop ---- */

static void flush_free(struct flush *f)
{
    f->store->kv->ops->batch_free(f->batch);
    writer_free(&f->scratch);
    free(f);
}

/* Streams whose rows were deleted in this flush are forgotten now; their frozen pages went with it.
 */
static void bury(struct store *s)
{
    LIST_DRAIN (struct store_stream, ss, &s->buried, node)
        store_stream_free(ss);
}

void state_flush_measure(struct store *s)
{
    struct kv_figures kv = {0};
    s->kv->ops->figures(s->kv, &kv);
    s->state_bytes = kv.state_bytes;
}

static void finish(struct store *s)
{
    struct flush *f = s->flush;
    if (!pages_thaw(&s->pages, THAW_PAGES)) {
        scheduler_push_later(&s->thaw_task, &s->thaw_item);
        return;
    }
    bury(s);
    segments_gone(&s->segments, &f->runs);
    s->durable = f->at;
    state_flush_measure(s);
    s->flushes++;
    s->flush = NULL;
    void (*done)(void *ctx, struct store_at at) = f->done;
    void *ctx = f->ctx;
    struct store_at at = f->at;
    flush_free(f);
    store_trim(s);
    rewrite_flush_done(s);
    cleaner_kick(s);
    release_continue(s);
    upgrade_continue(s);
    if (done != NULL) done(ctx, at);
}

void state_flush_step(struct scheduler_task *task, struct list_node *item)
{
    (void)item;
    finish(CONTAINER_OF(task, struct store, thaw_task));
}

static void job_done(struct env_job *job)
{
    struct flush *f = CONTAINER_OF(job, struct flush, job);
    if (f->rc != 0)
        FATAL(f->rc == E_CORRUPT ? EXIT_CORRUPT : EXIT_DISK, "state flush at %llu: %s",
              (unsigned long long)f->at.index, err_text(f->rc));
    if (--f->jobs == 0) finish(f->store);
}

static void sync_done(struct env_job *job)
{
    struct flush *f = CONTAINER_OF(job, struct flush, sync_job);
    if (--f->jobs == 0) finish(f->store);
}

static void put_row(struct store *s, struct flush *f, struct key key, const struct writer *w)
{
    s->kv->ops->batch_put(f->batch, KV_STATE, key_text(&key), kv_text(w->base, w->bytes));
}

static void del_all(struct store *s, struct flush *f, char kind, struct key_stream id)
{
    struct key from = keys_stream(kind, id), to = from;
    /* The next stream's prefix: ids are big-endian, and none is UINT32_MAX. */
    for (int i = to.bytes - 1; i > 0 && ++to.at[i] == 0;)
        i--;
    s->kv->ops->batch_del_range(f->batch, KV_STATE, key_text(&from), key_text(&to));
}

static void del_subjects(struct store *s, struct flush *f, struct key_stream id)
{
    del_all(s, f, 'S', id);
    if (s->upgraded) del_all(s, f, 'R', id);
}

static void put_stream(struct store *s, struct flush *f, struct store_stream *ss)
{
    store_cursor_close(&ss->own); /* thousands of streams would keep as many blocks in memory */
    if (ss->subjects.wiped) del_subjects(s, f, ss->id);
    ss->subjects.wiped = false;
    struct values_stream row = {.first = ss->first,
                                .last = ss->last,
                                .msgs = ss->msgs,
                                .bytes = ss->bytes,
                                .subjects = ss->subjects.count,
                                .buckets = ss->subjects.buckets.count,
                                .history = ss->history,
                                .last_ns = ss->last_ns,
                                .indexed = s->upgraded,
                                .buckets_moved = ss->subjects.buckets.moved,
                                .subjects_indexed = ss->subjects.index.count,
                                .unsummarized = ss->unsummarized,
                                .unreleased = ss->unreleased};
    f->scratch.bytes = 0;
    values_stream_encode(&f->scratch, &row);
    put_row(s, f, keys_stream('T', ss->id), &f->scratch);
}

/* Deleted streams: what they were goes at once, but for the leaves that still say where their bytes
 * lie. */
static void put_deleted(struct store *s, struct flush *f)
{
    LIST_FOREACH (const struct store_stream, ss, &s->zombies, node) {
        struct key counters = keys_stream('T', ss->id), mark = keys_stream('Z', ss->id);
        s->kv->ops->batch_del(f->batch, KV_STATE, key_text(&counters));
        s->kv->ops->batch_put(f->batch, KV_STATE, key_text(&mark), TEXT("\x01"));
        del_subjects(s, f, ss->id);
    }
    LIST_FOREACH (const struct store_stream, ss, &s->gone, node) {
        struct key counters = keys_stream('T', ss->id), mark = keys_stream('Z', ss->id);
        s->kv->ops->batch_del(f->batch, KV_STATE, key_text(&counters));
        s->kv->ops->batch_del(f->batch, KV_STATE, key_text(&mark));
        del_subjects(s, f, ss->id);
        del_all(s, f, 'B', ss->id);
    }
    list_splice(&s->buried, &s->gone);
}

static void put_meta(struct store *s, struct flush *f)
{
    struct values_meta m = {.index = f->at.index,
                            .term = f->at.term,
                            .block_next = s->block_next,
                            .segment_next = segments_id_next(&s->segments),
                            .hash_seed = s->hash_seed};
    f->scratch.bytes = 0;
    values_meta_encode(&f->scratch, &m);
    put_row(s, f, keys_meta(), &f->scratch);
}

static void put_rows(struct store *s, struct flush *f)
{
    LIST_DRAIN (struct store_stream, ss, &s->dirty_streams, dirty)
        put_stream(s, f, ss);
    put_deleted(s, f);
    segments_write(&s->segments, s->kv, f->batch);
    rewrite_flush_begins(s, f->batch);
    put_meta(s, f);
}

int store_flush(struct store *s,
                struct store_at at,
                void (*collect)(void *ctx),
                void (*done)(void *ctx, struct store_at at),
                void *ctx)
{
    if (s->flush != NULL) return E_BUSY;
    struct flush *f = check_alloc(sizeof *f);
    f->job = (struct env_job){.run = job_run, .done = job_done};
    f->store = s;
    f->at = at;
    f->done = done;
    f->ctx = ctx;
    f->batch = s->kv->ops->batch_new(s->kv);
    writer_init(&f->scratch, KIB(4));
    store_stream_seal_all(s);
    segments_cut(&s->segments, s->block_next);
    s->segment_fill = 0;
    s->flush = f;
    f->collecting = true;
    if (collect != NULL) collect(ctx);
    f->collecting = false;
    put_rows(s, f);
    f->runs = segments_condemn(&s->segments);
    s->more_files = f->runs.count == SEGMENTS_RUNS_MAX;
    pages_freeze(&s->pages);
    s->flushed_at = s->log_at;
    store_writer_flush_queue(s);
    f->sync_job = (struct env_job){.run = sync_run, .done = sync_done};
    f->jobs = s->sync_log != NULL ? 2 : 1;
    if (s->sync_log != NULL) env_submit(s->env, s->worker, &f->sync_job);
    env_submit(s->env, s->worker, &f->job);
    return 0;
}

void store_put(struct store *s, struct text key, struct text value)
{
    CHECK(s->flush != NULL);
    CHECK(s->flush->collecting);
    CHECK(keys_foreign(key));
    s->kv->ops->batch_put(s->flush->batch, KV_STATE, key, value);
}

void store_del(struct store *s, struct text key)
{
    CHECK(s->flush != NULL);
    CHECK(s->flush->collecting);
    CHECK(keys_foreign(key));
    s->kv->ops->batch_del(s->flush->batch, KV_STATE, key);
}

void store_del_range(struct store *s, struct text from, struct text until)
{
    CHECK(s->flush != NULL);
    CHECK(s->flush->collecting);
    CHECK(keys_foreign(from));
    CHECK(keys_foreign(until));
    s->kv->ops->batch_del_range(s->flush->batch, KV_STATE, from, until);
}

void state_flush_abandon(struct store *s)
{
    scheduler_task_close(&s->thaw_task);
    if (s->flush == NULL) return;
    flush_free(s->flush);
    s->flush = NULL;
}
