/* reserve.c - see reserve.h. */
#include "cluster/recovery/reserve.h"

#include <stdlib.h>

#include "store/base/logger.h"
#include "store/base/reserve_file.h"
#include "store/kv/rocks_room.h"

#define BYTES_MAX MIB(16)
#define LOG_SHARE_32NDS 17 /* A little more than half, so that whole segments fit. */
#define REWRITE_SHARE 32   /* of the disk; no file of the store is larger (node_disk.c). */
#define START_BYTES MIB(4)
/* The disk may have been full between two measurements, so the files are also checked this often.
 */
#define REFILL_NS (60 * NS_PER_S)

struct reserve {
    struct env *env;
    char *dir;
    struct mono refill_due;
    bool warned;
    struct env_worker *worker;
    struct env_job job;
    bool busy;
    uint64_t bytes;         /* For the job: the size of both files together. */
    uint64_t rewrite_bytes; /* For the job: the store's file is larger by so much. */
};

/* After a failure, the next refill tries again. */
static void refill_run(struct env_job *job)
{
    struct reserve *r = CONTAINER_OF(job, struct reserve, job);
    uint64_t log_bytes = r->bytes / 32 * LOG_SHARE_32NDS;
    if (reserve_file_fill(r->env, r->dir, RESERVE_FILE_LOG, log_bytes) != 0) return;
    (void)!reserve_file_fill(r->env, r->dir, RESERVE_FILE_STORE,
                             r->bytes - log_bytes + r->rewrite_bytes);
}

static void refill_done(struct env_job *job)
{
    CONTAINER_OF(job, struct reserve, job)->busy = false;
}

struct reserve *reserve_new(struct env *env, const char *log_dir)
{
    struct reserve *r = check_alloc(sizeof *r);
    r->env = env;
    r->dir = check_strdup(log_dir);
    r->job = (struct env_job){.run = refill_run, .done = refill_done};
    r->worker = env->ops->worker_new(env, "reserve");
    if (env->ops->file_allocate != NULL) rocks_room_use_reserve(env, log_dir);
    return r;
}

void reserve_free(struct reserve *r)
{
    if (r == NULL) return;
    if (r->env->ops->file_allocate != NULL) rocks_room_use_reserve(NULL, NULL);
    r->env->ops->worker_free(r->worker);
    free(r->dir);
    free(r);
}

/* The fixed part of the files is at most half of the limit, so that freeing it never lets publishes
 * in again. */
void reserve_update(struct reserve *r,
                    uint64_t total,
                    uint64_t left,
                    uint64_t limit,
                    uint64_t rewrite_bytes)
{
    uint64_t now_ns = env_mono(r->env).ns;
    uint64_t bytes = limit < total / 8 ? limit / 2 : total / 16;
    if (bytes > BYTES_MAX) bytes = BYTES_MAX;
    if (r->busy || bytes < 32 || r->env->ops->file_allocate == NULL) return;
    if (left < bytes / 2 && !r->warned) {
        r->warned = true;
        r->refill_due.ns = 0;
        LOG_CODE(WRN, LOG_DISK_FULL,
                 "The disk is full. Elections, acks and deletes continue as long as the reserve "
                 "files in %s last; free some space or grow the volume",
                 r->dir);
    }
    if (rewrite_bytes > total / REWRITE_SHARE) rewrite_bytes = total / REWRITE_SHARE;
    rewrite_bytes -= rewrite_bytes % (bytes / 4); /* The file is resized in few steps. */
    uint64_t plenty = limit + limit / 4 + 2 * bytes;
    if (left <= plenty) return;
    uint64_t held = r->warned ? 0 : r->rewrite_bytes;
    if (rewrite_bytes > held && left - plenty < rewrite_bytes - held) rewrite_bytes = held;
    bool resize = rewrite_bytes > r->rewrite_bytes || rewrite_bytes < r->rewrite_bytes / 2;
    if (!resize && now_ns < r->refill_due.ns) return;
    r->warned = false;
    r->refill_due.ns = now_ns + REFILL_NS;
    r->busy = true;
    r->bytes = bytes;
    r->rewrite_bytes = rewrite_bytes;
    env_submit(r->env, r->worker, &r->job);
}

uint64_t reserve_for_rewrites(const struct reserve *r)
{
    uint64_t held = reserve_file_left(r->env, r->dir);
    uint64_t flushes = r->bytes == 0 ? BYTES_MAX / 8 : r->bytes / 8;
    return held > flushes ? held - flushes : 0;
}

void reserve_release_for_start(struct env *env, const char *log_dir)
{
    uint64_t total = 0;
    uint64_t left = 0;
    if (env->ops->disk_space(env, log_dir, &total, &left) != 0 || left >= START_BYTES) return;
    (void)reserve_file_take(env, log_dir, START_BYTES);
}
