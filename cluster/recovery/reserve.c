/* reserve.c - see reserve.h. */
#include "cluster/recovery/reserve.h"

#include <stdio.h>
#include <stdlib.h>

#include "store/base/err.h"
#include "store/base/logger.h"

#define BYTES_MAX MIB(32) /* A segment of the log and a small state flush. */
#define START_BYTES MIB(4)
#define RETRY_NS (60 * NS_PER_S)
#define PATH_BYTES 1700

enum reserve_state { RESERVE_UNKNOWN, RESERVE_HELD, RESERVE_RELEASED };

struct reserve {
    struct env *env;
    char path[PATH_BYTES];
    enum reserve_state state;
    struct mono retry; /* After a failure, the next attempt to allocate. */
    struct env_worker *worker;
    struct env_job job;
    bool busy;
    uint64_t bytes; /* For the job: the size to allocate; 0 to delete the file. */
    int rc;
};

static void job_run(struct env_job *job)
{
    struct reserve *r = CONTAINER_OF(job, struct reserve, job);
    const struct env_ops *ops = r->env->ops;
    struct env_file *file = NULL;
    if (r->bytes == 0) {
        r->rc = ops->unlink(r->env, r->path);
        return;
    }
    r->rc = ops->file_open(r->env, r->path, ENV_WRITE | ENV_CREATE, &file);
    if (r->rc == 0) r->rc = ops->file_allocate(file, r->bytes);
    ops->file_close(file);
}

static void job_done(struct env_job *job)
{
    struct reserve *r = CONTAINER_OF(job, struct reserve, job);
    r->busy = false;
    if (r->rc != 0 && r->rc != E_NOTFOUND) {
        r->state = RESERVE_UNKNOWN;
        r->retry.ns = env_mono(r->env).ns + RETRY_NS;
        return;
    }
    r->state = r->bytes == 0 ? RESERVE_RELEASED : RESERVE_HELD;
    if (r->bytes != 0 || r->rc != 0) return;
    LOG_CODE(WRN, LOG_DISK_FULL,
             "The disk is full. Released %s, so that elections, acks and deletes continue; free "
             "some space or grow the volume",
             r->path);
}

static void start(struct reserve *r, uint64_t bytes)
{
    r->busy = true;
    r->bytes = bytes;
    r->job = (struct env_job){.run = job_run, .done = job_done};
    env_submit(r->env, r->worker, &r->job);
}

struct reserve *reserve_new(struct env *env, const char *dir)
{
    struct reserve *r = check_alloc(sizeof *r);
    r->env = env;
    (void)snprintf(r->path, sizeof r->path, "%s/reserve", dir);
    r->worker = env->ops->worker_new(env, "reserve");
    return r;
}

void reserve_free(struct reserve *r)
{
    if (r == NULL) return;
    r->env->ops->worker_free(r->worker);
    free(r);
}

/* The file is at most half of the limit, so that releasing it never lets publishes in again. */
void reserve_update(struct reserve *r, uint64_t total, uint64_t left, uint64_t limit, bool urgent)
{
    uint64_t bytes = limit < total / 8 ? limit / 2 : total / 16;
    if (bytes > BYTES_MAX) bytes = BYTES_MAX;
    if (r->busy || bytes == 0 || r->env->ops->file_allocate == NULL) return;
    if (urgent || left < bytes / 2) {
        if (r->state != RESERVE_RELEASED) start(r, 0);
    } else if (left > limit + limit / 4 + 2 * bytes) {
        if (r->state != RESERVE_HELD && env_mono(r->env).ns >= r->retry.ns) start(r, bytes);
    }
}

void reserve_release_for_start(struct env *env, const char *dir)
{
    char path[PATH_BYTES];
    uint64_t total = 0;
    uint64_t left = 0;
    if (env->ops->disk_space(env, dir, &total, &left) != 0 || left >= START_BYTES) return;
    (void)snprintf(path, sizeof path, "%s/reserve", dir);
    (void)env->ops->unlink(env, path);
}
