/* store_writer.c - while one batch of blocks is written the next one gathers. A block that dies
 * while it waits is not written at all; from the moment it is handed over it is, since a state
 * flush may by then refer to it. */
#include "store/messages/store_writer.h"

#include <stdlib.h>

#include "store/base/err.h"

#define KICK_BYTES                                                                                 \
    KIB(256)               /* queued before writing starts: young deaths are for free until then   \
                            */
#define BATCH_BYTES MIB(1) /* one kv write */

/* A batch of blocks on its way. */
struct writer_job {
    struct env_job job;
    struct list_node node; /* in store->writing */
    struct store *store;
    struct list blocks;
    uint64_t bytes;
    int rc;
};

struct store_writer *store_writer_new(struct kv *kv)
{
    struct store_writer *w = check_alloc(sizeof *w);
    w->batch = kv->ops->batch_new(kv);
    return w;
}

/* ---- on the worker ---- */

static int write_batch(struct store_writer *w, struct kv *kv)
{
    if (w->batch_bytes == 0) return 0;
    int rc = kv->ops->write(kv, w->batch);
    kv->ops->batch_clear(w->batch);
    w->batch_bytes = 0;
    return rc;
}

static int write_block(struct store_writer *w, struct kv *kv, const struct tail_block *b)
{
    struct key key = keys_data(b->number);
    struct text record = block_encode(&w->encoder, b->id, b->first, b->msgs, b->count);
    kv->ops->batch_put(w->batch, KV_DATA, key_text(&key), record);
    w->batch_bytes += record.bytes;
    return w->batch_bytes >= BATCH_BYTES ? write_batch(w, kv) : 0;
}

static void job_run(struct env_job *job)
{
    struct writer_job *j = CONTAINER_OF(job, struct writer_job, job);
    struct store_writer *w = j->store->writer;
    struct kv *kv = j->store->kv;
    int rc = w->rc;
    LIST_FOREACH (const struct tail_block, b, &j->blocks, node) {
        if (rc == 0 && !b->skipped) rc = write_block(w, kv, b);
        if (rc != 0 || !b->cut) continue;
        rc = write_batch(w, kv);
        if (rc == 0) rc = kv->ops->flush(kv, KV_DATA, false);
    }
    j->rc = w->rc = rc == 0 ? write_batch(w, kv) : rc;
}

/* ---- on the loop ---- */

/* Frees the job, and its blocks except those that were written. */
static void job_free(struct writer_job *j, bool finished)
{
    struct store *s = j->store;
    LIST_DRAIN (struct tail_block, b, &j->blocks, node) {
        if (finished && !b->skipped) {
            tail_written(&s->tail, b);
            s->blocks_written++;
        } else {
            map_take_u64(&s->tail.by_number, b->number);
            tail_free(b);
        }
    }
    list_remove(&j->node);
    s->writing_bytes -= j->bytes;
    free(j);
}

static void job_done(struct env_job *job)
{
    struct writer_job *j = CONTAINER_OF(job, struct writer_job, job);
    struct store *s = j->store;
    /* What could not be written is in the log; this node replays it when it starts again. */
    if (j->rc != 0)
        FATAL(j->rc == E_CORRUPT ? EXIT_CORRUPT : EXIT_DISK, "writing blocks: %s",
              err_text(j->rc));
    job_free(j, true);
    store_trim(s);
    store_writer_kick(s);
    s->written(s);
}

/* A job is at most about one kv write and one table file. So its memory is free, and apply can go
 * on, long before a slow worker has written the whole queue. */
static void submit_job(struct store *s)
{
    struct tail *t = &s->tail;
    struct writer_job *j = check_alloc(sizeof *j);
    j->job = (struct env_job){.run = job_run, .done = job_done};
    j->store = s;
    list_init(&j->blocks);
    LIST_DRAIN (struct tail_block, b, &t->queue, node) {
        list_push_back(&j->blocks, &b->node);
        b->state = TAIL_WRITING;
        b->skipped = b->unneeded;
        j->bytes += b->size;
        if (b->cut || j->bytes >= BATCH_BYTES) break;
    }
    CHECK(j->bytes <= t->queue_bytes);
    t->queue_bytes -= j->bytes;
    s->writing_bytes += j->bytes;
    list_push_back(&s->writing, &j->node);
    env_submit(s->env, s->worker, &j->job);
}

void store_writer_flush_queue(struct store *s)
{
    while (!list_empty(&s->tail.queue)) {
        submit_job(s);
    }
    CHECK_EQ(s->tail.queue_bytes, 0);
}

void store_writer_kick(struct store *s)
{
    if (s->tail.queue_bytes < KICK_BYTES || !list_empty(&s->writing)) return;
    store_writer_flush_queue(s);
}

void store_writer_free(struct store *s)
{
    while (!list_empty(&s->writing))
        job_free(CONTAINER_OF(list_first(&s->writing), struct writer_job, node), false);
    block_encoder_free(&s->writer->encoder);
    s->kv->ops->batch_free(s->writer->batch);
    free(s->writer);
}

#define OPEN_WINDOW_BYTES                                                                          \
    MIB(32) /* an open block older than this in log bytes is copied: else one slow stream would    \
               hold every entry of a fast one */
#define WRITTEN_WINDOW_BYTES MIB(8) /* the same for written blocks, which are forgotten instead */

void store_trim(struct store *s)
{
    while (!list_empty(&s->tail.open)) {
        struct tail_block *b = CONTAINER_OF(list_first(&s->tail.open), struct tail_block, node);
        if (b->log_at + OPEN_WINDOW_BYTES >= s->log_at) break;
        tail_gather(&s->tail, b, s->log_at);
    }
    /* A queue too short to be worth writing must not hold on to old entries either. */
    if (!list_empty(&s->tail.queue) && list_empty(&s->writing)) {
        struct tail_block *b = CONTAINER_OF(list_first(&s->tail.queue), struct tail_block, node);
        if (b->log_at + OPEN_WINDOW_BYTES < s->log_at) store_writer_flush_queue(s);
    }
    tail_trim(&s->tail, s->log_at > WRITTEN_WINDOW_BYTES ? s->log_at - WRITTEN_WINDOW_BYTES : 0);
    pages_trim(&s->pages);
}
