/* log_deferred.c - see log_deferred.h. */
#include "raft/log/log_deferred.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "raft/log/log_impl.h"
#include "store/base/err.h"
#include "store/base/file.h"
#include "store/base/reader.h"

#define NAME "synced"
#define NUMBER_BYTES 8
#define FILE_BYTES 16

static const char *path_of(const char *dir, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%s/" NAME, dir);
    return out;
}

static struct text encode(uint64_t batch, uint8_t bytes[FILE_BYTES])
{
    struct writer w = writer_over(bytes, FILE_BYTES);
    writer_u64(&w, batch);
    writer_u64(&w, XXH3_64bits(bytes, NUMBER_BYTES));
    return writer_all(&w);
}

/* ---- loading ---- */

int log_deferred_load(struct env *env, const char *dir, struct log_deferred *d)
{
    char path[PATH_MAX];
    uint8_t bytes[FILE_BYTES];
    size_t got = 0;
    int rc = file_read(env, path_of(dir, path), 0, bytes, sizeof bytes, &got);
    if (rc != 0) return rc == E_NOTFOUND ? 0 : rc;
    struct reader r = reader_of(bytes, got);
    uint64_t batch = reader_u64(&r);
    uint64_t checksum = reader_u64(&r);
    d->found = true;
    if (!r.bad && checksum == XXH3_64bits(bytes, NUMBER_BYTES)) d->found_batch = batch;
    return 0;
}

bool log_deferred_unproven(const struct log_deferred *d, uint64_t batch)
{
    return d->found && batch > d->found_batch;
}

/* ---- syncing ---- */

/* After a failure the file keeps an older number, which is still true. */
static void note_synced(const struct log *l, uint64_t batch)
{
    const struct env_ops *ops = l->env->ops;
    char path[PATH_MAX];
    uint8_t bytes[FILE_BYTES];
    struct env_file *file = NULL;
    if (ops->file_open(l->env, path_of(l->dir, path), ENV_WRITE, &file) != 0) return;
    (void)ops->file_write(file, 0, encode(batch, bytes).at, FILE_BYTES);
    ops->file_close(file);
}

void log_sync_file(struct env *env, const char *path)
{
    struct env_file *file = NULL;
    int rc = env->ops->file_open(env, path, ENV_WRITE, &file);
    if (rc == E_NOTFOUND) return; /* A segment is synced before it is deleted. */
    if (rc == 0) rc = env->ops->file_sync(file);
    env->ops->file_close(file);
    if (rc != 0)
        FATAL(EXIT_DISK,
              "Cannot sync the Raft log file %s: %s. The node exits, and may have lost the writes "
              "since its last sync; check the volume, then start it again",
              path, err_text(rc));
}

static void sync_run(struct env_job *job)
{
    struct log *l = CONTAINER_OF(job, struct log, deferred.job);
    struct mono start = env_mono_exact(l->env);
    log_sync_file(l->env, l->deferred.path);
    l->deferred.took_ns = env_mono_exact(l->env).ns - start.ns;
    note_synced(l, l->deferred.syncing.batch);
}

static void sync_soon(struct log *l)
{
    struct log_deferred *d = &l->deferred;
    d->due = d->path != NULL;
    if (d->due) return;
    env_timer_stop(&d->timer);
    d->waiting = false;
    d->syncing = d->written;
    d->path = check_strdup(d->segment->path);
    d->began = env_mono(l->env);
    env_submit(l->env, d->worker, &d->job);
}

static void sync_done(struct env_job *job)
{
    struct log *l = CONTAINER_OF(job, struct log, deferred.job);
    struct log_deferred *d = &l->deferred;
    free(d->path);
    d->path = NULL;
    stats_add(&l->sync_times, d->took_ns);
    log_writer_recycle(l, d->syncing.keep_seq);
    if (d->due) sync_soon(l);
}

static void delay_ends(struct env_timer *t)
{
    sync_soon(CONTAINER_OF(t, struct log, deferred.timer));
}

void log_deferred_written(struct log *l)
{
    struct log_deferred *d = &l->deferred;
    const struct log_flight *f = &l->flight;
    CHECK(f->batch > d->written.batch);
    /* Segments that a trim has emptied are needed for reuse, and must not wait for the delay. */
    bool frees = f->keep_seq > d->written.keep_seq && f->keep_seq > l->segments[0]->seq;
    d->written = (struct log_deferred_mark){f->batch, f->keep_seq};
    d->segment = f->segment;
    if (frees) {
        sync_soon(l);
    } else if (!d->waiting) {
        d->waiting = true;
        env_timer_start(&d->timer, l->options.deferred_sync_ns);
    }
}

const char *log_unsynced_file(const struct log *l, log_index i)
{
    const struct log_slot *slot = log_run_slot(&l->index, i);
    if (!l->deferred.running || slot == NULL) return NULL;
    CHECK(slot->seq >= l->segments[0]->seq); /* Entry i has been written. */
    return l->segments[slot->seq - l->segments[0]->seq]->path;
}

uint64_t log_syncing_ns(const struct log *l)
{
    return l->deferred.path == NULL ? 0 : env_mono(l->env).ns - l->deferred.began.ns;
}

/* ---- start and stop ---- */

/* A file that came back after a power cut would let the loader take corruption for a torn write. */
static int remove_file(const struct log *l)
{
    char path[PATH_MAX];
    int rc = l->env->ops->unlink(l->env, path_of(l->dir, path));
    return rc == 0 ? l->env->ops->dir_sync(l->env, l->dir) : rc;
}

int log_deferred_start(struct log *l)
{
    struct log_deferred *d = &l->deferred;
    uint8_t bytes[FILE_BYTES];
    if (l->options.deferred_sync_ns == 0) return d->found ? remove_file(l) : 0;
    int rc = file_replace(l->env, l->dir, NAME, NAME ".new", encode(l->next_batch - 1, bytes));
    if (rc != 0) return rc;
    d->running = true;
    d->job = (struct env_job){.run = sync_run, .done = sync_done};
    d->worker = l->env->ops->worker_new(l->env, "log sync");
    env_timer_init(l->env, &d->timer, delay_ends);
    return 0;
}

void log_deferred_stop(struct log *l)
{
    struct log_deferred *d = &l->deferred;
    if (!d->running) return;
    env_timer_stop(&d->timer);
    l->env->ops->worker_free(d->worker);
    free(d->path);
    log_sync_file(l->env, l->open->path);
    (void)remove_file(l); /* After a failure the next start deletes it. */
}
