/* log_writer.c - group commit.
 *
 * 1 log_writer_queue: a record joins the queue; the batch is made at the end of the loop's turn.
 * 2 kick: nothing in flight -> as much of the queue as makes a batch gets its places in the open
 *   segment. No room -> roll: the open segment's index and the next one's head go before the
 *   batch. No segment at hand -> one is made ready in the background, and the queue gathers.
 * 3 writer_run, on its thread: copy into pages, checksum, write, sync; each part of a roll synced
 *   by itself, so that a batch's presence proves all before it.
 * 4 writer_done: segments below a durable floor are free; votes and entries are announced; kick.
 *
 * With deferred syncs, log_deferred.c syncs a batch of commands later, and frees the segments.
 *
 * A write or sync that fails ends the node: after a failed fdatasync the kernel may hold the pages
 * clean, and the next call would report success for bytes that are gone. */
#include "raft/log/log_impl.h"

#include <stdlib.h>
#include <string.h>

#include "store/base/array.h"
#include "store/base/err.h"
#include "store/base/logger.h"

#define PREPARE_AGAIN_NS (500 * NS_PER_MS)
#define FREE_NS (12 * NS_PER_S) /* Longer than between two flushes of a quiet node. */
/* The first sync of space that was only reserved costs about as much as zeroing so many pages. */
#define SPARSE_BATCH_PAGES 6u

/* ---- the thread's side ---- */

static void must(const struct log *l, const char *what, int rc)
{
    if (rc != 0)
        FATAL(EXIT_DISK,
              "Raft log in %s: %s failed: %s. The node exits and leaves its data as it is; check "
              "the volume, then start it again",
              l->dir, what, err_text(rc));
}

static uint8_t *buffer_of(struct log_flight *f, size_t pages)
{
    if (f->buffer_pages >= pages) return f->buffer;
    free(f->buffer);
    f->buffer = log_page_alloc(pages);
    f->buffer_pages = pages;
    return f->buffer;
}

static void free_buffers(struct log_flight *f)
{
    free(f->buffer);
    free(f->packer.room);
    log_sealer_close(&f->sealer);
    f->buffer = NULL;
    f->buffer_pages = 0;
    f->packer = (struct log_packer){0};
}

static void put_op(struct log *l, struct log_page_cursor *c, struct log_op *op)
{
    uint8_t head[LOG_RECORD_BYTES];
    struct log_flight *f = &l->flight;
    const void *bytes = op->payload.at;
    if (op->record.kind == LOG_RECORD_ENTRY) {
        bool seal = log_seal_bytes(l->env->keys, &op->record) != 0;
        if (!seal) op->record.c = log_record_check(&op->record, op->payload.at);
        bytes = log_pack(&f->packer, &op->payload, &op->record);
        if (seal) bytes = log_seal(&f->sealer, l->env->keys, &op->record, bytes);
    }
    log_record_encode(&op->record, head);
    log_page_put(c, head, sizeof head);
    log_page_put(c, bytes, op->record.bytes);
    op->at = f->content;
    f->content += LOG_RECORD_BYTES + op->record.bytes;
}

static void write_batch(struct log *l, struct log_flight *f)
{
    uint8_t *pages = buffer_of(f, f->pages);
    struct log_page_cursor c = log_page_seek(pages, log_page_offset(0));
    f->content = 0;
    for (size_t i = 0; i < f->count; i++)
        put_op(l, &c, &f->ops[i]);
    log_page_fill(&c);
    f->pages = (uint32_t)log_page_count(f->content);
    struct log_page_head head = {
        .kind = LOG_PAGE_BATCH, .pages = f->pages, .content = f->content, .seq = f->segment->seq};
    log_page_seal(&l->owner, &head, f->batch, f->page, pages, &l->chain);
    must(l, "write",
         f->deferred ? segment_write_unsynced(f->segment, f->page, pages, f->pages)
                     : segment_write(f->segment, f->page, pages, f->pages));
}

static void write_roll(struct log *l, struct log_flight *f)
{
    if (f->index.bytes > 0) {
        uint8_t *pages = buffer_of(f, f->head.index_pages);
        log_page_write(pages, f->index.base, f->index.bytes);
        struct log_page_head head = {.kind = LOG_PAGE_INDEX,
                                     .pages = f->head.index_pages,
                                     .content = (uint32_t)f->index.bytes,
                                     .seq = f->sealed->seq};
        log_page_seal(&l->owner, &head, f->batch - 2, f->head.index_page, pages, &l->chain);
        must(l, "sealing a segment",
             segment_write(f->sealed, f->head.index_page, pages, f->head.index_pages));
    }
    must(l, "starting a segment",
         segment_write_head(f->segment, &l->owner, &f->head, f->batch - 1, &l->chain));
}

static void writer_run(struct env_job *job)
{
    struct log_flight *f = CONTAINER_OF(job, struct log_flight, job);
    struct log *l = CONTAINER_OF(f, struct log, flight);
    struct mono start = env_mono_exact(l->env);
    if (f->sealed != NULL) write_roll(l, f);
    write_batch(l, f);
    f->took_ns = env_mono_exact(l->env).ns - start.ns;
}

static void prepare_run(struct env_job *job)
{
    struct log_prepare *p = CONTAINER_OF(job, struct log_prepare, job);
    struct log *l = CONTAINER_OF(p, struct log, prepare);
    if (p->remove != NULL) {
        struct segment *s = p->remove;
        p->remove = NULL;
        must(l, "removing a segment", segment_remove(s));
        return;
    }
    p->rc = segment_create(l->env, l->dir, p->number, p->pages, p->sparse, log_cached(l),
                           &p->segment);
    if (p->rc != E_FULL) must(l, "making a segment", p->rc);
}

/* ---- segments at hand ---- */

static void prepare(struct log *l, uint32_t pages)
{
    l->prepare.busy = true;
    l->prepare.number = l->number_next++;
    l->prepare.pages = pages;
    l->prepare.sparse = log_cached(l) || l->open_page > SPARSE_BATCH_PAGES * l->open_batches;
    env_submit(l->env, l->preparer, &l->prepare.job);
}

static struct segment *take_free_at(struct log *l, size_t i)
{
    struct segment *s = l->free[i];
    l->free_count--;
    memmove(l->free + i, l->free + i + 1, (l->free_count - i) * sizeof(struct segment *));
    return s;
}

static struct segment *take_free(struct log *l, uint32_t pages)
{
    for (size_t i = l->free_count; i-- > 0;) {
        if (l->free[i]->pages >= pages && !l->free[i]->discarded) return take_free_at(l, i);
    }
    return NULL;
}

/* A busy log uses the same files again and again. After a burst it gives the spare ones back. */
static bool surplus(const struct log *l, const struct segment *s)
{
    if (s->discarded || s->pages > l->segment_pages || s->pages < log_size_first(l)) return true;
    bool spare = l->free_count > 1 || s->pages > log_size_next(l);
    if (spare && env_mono(l->env).ns - s->freed.ns >= FREE_NS) return true;
    return l->free_count > LOG_FREE_SEGMENTS_MAX;
}

static void remove_surplus(struct log *l)
{
    bool spare = l->free_count > 1 || (l->free_count == 1 && l->free[0]->pages > log_size_next(l));
    if ((spare || log_discarding(l)) && !l->prepare.aging) {
        l->prepare.aging = true;
        env_timer_start(&l->prepare.aged, FREE_NS / 4);
    }
    if (l->prepare.busy) return;
    for (size_t i = 0; i < l->free_count; i++) {
        if (l->free[i]->reads > 0 || !surplus(l, l->free[i])) continue;
        l->prepare.remove = take_free_at(l, i);
        l->prepare.discards = l->prepare.remove->discarded;
        l->prepare.rc = l->prepare.failed ? E_FULL : 0; /* as it is */
        l->prepare.busy = true;
        env_submit(l->env, l->preparer, &l->prepare.job);
        return;
    }
}

static void free_aged(struct env_timer *t)
{
    struct log *l = CONTAINER_OF(t, struct log, prepare.aged);
    l->prepare.aging = false;
    remove_surplus(l);
}

/* Zeroing a segment takes longer than a batch may wait: it is done while the open one fills, and
 * early, so that a full disk is noticed while most of that is left. */
static void prepare_ahead(struct log *l)
{
    bool early = l->open_page < l->open->pages / 8 && !l->open->discarded;
    if (l->prepare.busy || l->prepare.full || early) return;
    for (size_t i = 0; i < l->free_count; i++) {
        if (l->free[i]->pages >= log_size_first(l) && !l->free[i]->discarded) return;
    }
    prepare(l, log_size_next(l));
}

const struct stats_histogram *log_sync_times(const struct log *l)
{
    return &l->sync_times;
}

bool log_stuck(const struct log *l)
{
    return l->prepare.failed && l->prepare.awaited;
}

bool log_full(const struct log *l)
{
    bool last_half = l->free_count == 0 && l->open_page >= l->open->pages / 2;
    return log_stuck(l) || (l->prepare.failed && last_half);
}

void log_writer_recycle(struct log *l, uint32_t keep_seq)
{
    size_t gone = 0;
    while (gone + 1 < l->segments_count && l->segments[gone]->seq < keep_seq)
        log_add_free(l, l->segments[gone++]);
    if (gone == 0) return;
    l->segments_count -= gone;
    memmove(l->segments, l->segments + gone, l->segments_count * sizeof(struct segment *));
    remove_surplus(l);
}

void log_discard(struct log *l)
{
    for (size_t i = 0; i < l->segments_count; i++) {
        l->segments[i]->discarded = true;
    }
    for (size_t i = 0; i < l->free_count; i++) {
        l->free[i]->discarded = true;
    }
    l->prepare.discards = l->prepare.busy; /* The job may be deleting a file with old entries. */
    prepare_ahead(l);
    remove_surplus(l);
}

bool log_discarded(const struct log *l, log_index i)
{
    const struct log_slot *slot = log_run_slot(&l->index, i);
    const struct segment *oldest = l->segments[0];
    if (slot == NULL || !oldest->discarded) return false;
    /* Only a trim frees segments, also those that hold no entry any more. */
    if (i == l->index.first) return true;
    return slot->seq != 0 && l->segments[slot->seq - oldest->seq]->discarded;
}

bool log_discarding(const struct log *l)
{
    for (size_t i = 0; i < l->free_count; i++) {
        if (l->free[i]->discarded) return true;
    }
    return l->segments[0]->discarded || l->prepare.discards;
}

static void kick(struct log *l);

static void prepare_done(struct env_job *job)
{
    struct log_prepare *p = CONTAINER_OF(job, struct log_prepare, job);
    struct log *l = CONTAINER_OF(p, struct log, prepare);
    p->busy = p->discards = false;
    p->full = p->rc == E_FULL;
    if (p->segment != NULL) log_add_free(l, p->segment);
    p->segment = NULL;
    /* What is at hand is written on; after that writes wait for space: nothing of them is lost. */
    if (p->full) {
        if (!p->failed)
            LOG_CODE(ERR, LOG_DISK_FULL,
                     "No disk space for another segment of the Raft log in %s. Retrying; free some "
                     "space or grow the volume",
                     l->dir);
        env_timer_start(&p->again, PREPARE_AGAIN_NS);
    }
    p->failed = p->full;
    kick(l);
    remove_surplus(l);
}

static void prepare_again(struct env_timer *t)
{
    struct log *l = CONTAINER_OF(t, struct log, prepare.again);
    l->prepare.full = false;
    kick(l);
    prepare_ahead(l);
}

/* ---- a batch's plan ---- */

struct plan {
    size_t ops, entries;
    uint64_t content, kept_bytes;
};

/* As many records as make one batch, at least one. */
static struct plan choose(const struct log *l)
{
    struct plan p = {0};
    uint64_t max = (uint64_t)log_size_first(l) / 2 * LOG_PAGE_CONTENT;
    if (max > LOG_BATCH_BYTES_MAX) max = LOG_BATCH_BYTES_MAX;
    for (; p.ops < l->queue.count; p.ops++) {
        const struct log_op *op = &l->queue.ops[l->queue.head + p.ops];
        uint64_t bytes =
            LOG_RECORD_BYTES + op->record.bytes + log_seal_bytes(l->env->keys, &op->record);
        if (p.ops > 0 && p.content + bytes > max) break;
        p.content += bytes;
        if (op->record.kind != LOG_RECORD_ENTRY) continue;
        p.entries++;
        if (op->record.type != LOG_COMMAND) p.kept_bytes += op->record.bytes;
    }
    return p;
}

/* Pages for the batch and the index that seals its segment. */
static uint32_t room_for(const struct plan *p, const struct log_run *run)
{
    size_t index = segment_index_bytes(run, p->entries, (size_t)p->kept_bytes);
    return (uint32_t)(log_page_count(p->content) + log_page_count(index));
}

/* The open segment ends here, `next` opens. */
static void plan_roll(struct log *l, struct segment *next)
{
    struct log_flight *f = &l->flight;
    f->sealed = l->open;
    f->index.bytes = 0;
    if (!l->open_sealed) {
        segment_put_index(&f->index, &l->open_run);
        l->index_page = l->open_page;
        l->index_pages = (uint32_t)log_page_count(f->index.bytes);
        l->next_batch++;
    }
    CHECK(l->index_page + l->index_pages <= l->open->pages);
    f->head = (struct segment_head){.state = l->written,
                                    .pages = next->pages,
                                    .index_page = l->index_page,
                                    .index_pages = l->index_pages};
    next->seq = l->open->seq + 1;
    l->next_batch++;
    log_add_segment(l, next);
    l->open = next;
    l->open_page = 1;
    l->open_batches = 0;
    l->open_sealed = false;
    log_run_reset(&l->open_run, l->written.last + 1);
}

/* The entry has a place now: in the open segment's run, and in the index unless it was cut
 * meanwhile. */
static void place_entry(struct log *l, const struct log_op *op, uint64_t offset)
{
    struct log_slot slot = {.term = op->record.b,
                            .seq = l->open->seq,
                            .offset = (uint32_t)offset,
                            .bytes = (uint32_t)op->payload.bytes,
                            .stored = op->record.bytes,
                            .type = op->record.type};
    if (l->open_run.count == 0) log_run_reset(&l->open_run, op->record.a);
    log_run_push(&l->open_run, &slot, &op->payload);
    struct log_slot *shown = log_run_slot(&l->index, op->record.a);
    if (shown != NULL && shown->seq == 0 && shown->offset == op->number) *shown = slot;
}

/* The batch is written: only now it is known how long it came to be. */
static void place_batch(struct log *l)
{
    struct log_flight *f = &l->flight;
    for (size_t i = 0; i < f->count; i++) {
        const struct log_op *op = &f->ops[i];
        if (op->record.kind == LOG_RECORD_ENTRY)
            place_entry(l, op, (uint64_t)f->page * LOG_PAGE_BYTES + log_page_offset(op->at));
        if (op->record.kind == LOG_RECORD_TRUNCATE) log_run_cut(&l->open_run, op->record.a);
        if (op->record.kind == LOG_RECORD_RESET) log_run_reset(&l->open_run, op->record.a + 1);
    }
    l->open_page += f->pages;
    l->open_batches++;
    CHECK(l->open_page <= l->open->pages);
}

static void plan_op(struct log *l, const struct log_op *op)
{
    struct log_flight *f = &l->flight;
    log_record_apply(&op->record, op->payload.at, &l->written);
    bool command = op->record.kind == LOG_RECORD_ENTRY && op->record.type == LOG_COMMAND;
    if (!command && op->record.kind != LOG_RECORD_FLOOR) f->deferred = false;
    if (op->record.kind == LOG_RECORD_VOTE) f->vote_number++;
    if (op->record.kind == LOG_RECORD_TRUNCATE || op->record.kind == LOG_RECORD_RESET)
        l->cuts_queued--;
    if (op->keep_seq > f->keep_seq) f->keep_seq = op->keep_seq;
}

static void plan_batch(struct log *l, const struct plan *p)
{
    struct log_flight *f = &l->flight;
    ARRAY_ROOM(f->ops, f->ops_max, p->ops, 16);
    memcpy(f->ops, l->queue.ops + l->queue.head, p->ops * sizeof *f->ops);
    f->count = p->ops;
    l->queue.head += p->ops;
    l->queue.count -= p->ops;
    f->segment = l->open;
    f->page = l->open_page;
    f->pages = (uint32_t)log_page_count(p->content);
    f->content = (uint32_t)p->content;
    f->batch = l->next_batch++;
    f->deferred = l->deferred.running;
    for (size_t i = 0; i < f->count; i++)
        plan_op(l, &f->ops[i]);
    f->last = l->written.last;
}

/* ---- announcing ---- */

/* Entries that a queued truncation has cut don't count, though this batch made them durable. */
static log_index announced(const struct log *l, log_index last)
{
    if (l->cuts_queued == 0 || BUG(LOG_FLOOR_NOT_LOWERED)) return last;
    for (size_t i = 0; i < l->queue.count; i++) {
        const struct log_record *r = &l->queue.ops[l->queue.head + i].record;
        if (r->kind == LOG_RECORD_TRUNCATE && r->a - 1 < last) last = r->a - 1;
        if (r->kind == LOG_RECORD_RESET && r->a < last) last = r->a;
    }
    return last;
}

static void announce(struct log *l)
{
    log_index durable = announced(l, l->flight.last);
    if (l->flight.vote_number > l->vote_durable) {
        l->vote_durable = l->flight.vote_number;
        if (l->options.on_vote_durable != NULL)
            l->options.on_vote_durable(l->options.ctx, l->vote_durable);
    }
    if (durable <= l->durable) return;
    l->durable = durable;
    if (l->options.on_durable != NULL) l->options.on_durable(l->options.ctx, durable);
}

static void writer_done(struct env_job *job)
{
    struct log_flight *f = CONTAINER_OF(job, struct log_flight, job);
    struct log *l = CONTAINER_OF(f, struct log, flight);
    if (!f->deferred) stats_add(&l->sync_times, f->took_ns);
    place_batch(l);
    for (size_t i = 0; i < f->count; i++)
        slice_release(&f->ops[i].payload);
    f->count = 0;
    f->busy = false;
    f->sealed = NULL;
    /* The buffers of one large entry are not kept for ever. */
    if (f->buffer_pages > LOG_BATCH_BYTES_MAX / LOG_PAGE_CONTENT + 1) free_buffers(f);
    if (l->deferred.running) log_deferred_written(l);
    if (!f->deferred) log_writer_recycle(l, f->keep_seq);
    if (l->queue.count > 0) env_defer(l->env, &l->defer);
    if (l->options.on_write != NULL) l->options.on_write(l->options.ctx, true);
    announce(l);
    prepare_ahead(l);
}

static void kick(struct log *l)
{
    struct log_flight *f = &l->flight;
    if (f->busy || l->queue.count == 0) return;
    struct plan p = choose(l);
    bool must_roll = l->open_sealed || l->open_page + room_for(&p, &l->open_run) > l->open->pages;
    if (must_roll || l->open->discarded) { /* No write waits for the end of a discarded segment. */
        struct log_run none = {0};
        uint32_t pages = 1 + room_for(&p, &none);
        struct segment *next = take_free(l, pages);
        l->prepare.awaited = next == NULL && must_roll;
        if (l->prepare.awaited) {
            if (!l->prepare.busy && !l->prepare.full)
                prepare(l, pages > log_size_next(l) ? pages : log_size_next(l));
            return;
        }
        if (next != NULL) plan_roll(l, next);
    }
    plan_batch(l, &p);
    f->busy = true;
    if (l->options.on_write != NULL) l->options.on_write(l->options.ctx, false);
    env_submit(l->env, l->writer, &f->job);
    if (BUG(ACK_BEFORE_SYNC)) announce(l);
}

static void turn_ends(struct env_defer *d)
{
    kick(CONTAINER_OF(d, struct log, defer));
}

/* ---- the loop's side ---- */

void log_writer_init(struct log *l)
{
    l->defer.cb = turn_ends;
    l->flight.job = (struct env_job){.run = writer_run, .done = writer_done};
    writer_init(&l->flight.index, KIB(16));
    env_timer_init(l->env, &l->prepare.again, prepare_again);
    env_timer_init(l->env, &l->prepare.aged, free_aged);
    l->prepare.job = (struct env_job){.run = prepare_run, .done = prepare_done};
    l->writer = l->env->ops->worker_new(l->env, "log");
    l->reader = l->env->ops->worker_new(l->env, "log read");
    l->preparer = l->env->ops->worker_new(l->env, "log files");
    if (l->free_count > 1) env_timer_start(&l->prepare.aged, FREE_NS);
}

void log_writer_free(struct log *l)
{
    struct log_flight *f = &l->flight;
    if (l->writer != NULL) {
        l->env->ops->worker_free(l->writer);
        l->env->ops->worker_free(l->reader);
        l->env->ops->worker_free(l->preparer);
        env_timer_stop(&l->prepare.again);
        env_timer_stop(&l->prepare.aged);
        list_remove(&l->defer.node);
    }
    for (size_t i = 0; i < f->count; i++)
        slice_release(&f->ops[i].payload);
    free(f->ops);
    free_buffers(f);
    writer_free(&f->index);
    segment_close(l->prepare.segment);
    segment_close(l->prepare.remove);
}

void log_writer_queue(struct log *l, const struct log_op *op)
{
    struct log_ops *q = &l->queue;
    if (q->head > 0 && q->head >= q->count) { /* Moving costs less than what was taken since. */
        memcpy(q->ops, q->ops + q->head, q->count * sizeof *q->ops);
        q->head = 0;
    }
    ARRAY_ROOM(q->ops, q->ops_max, q->head + q->count + 1, 64);
    q->ops[q->head + q->count++] = *op;
    if (op->record.kind == LOG_RECORD_TRUNCATE || op->record.kind == LOG_RECORD_RESET)
        l->cuts_queued++;
    env_defer(l->env, &l->defer);
}
