/* node_catchup.c - see node_catchup.h.
 *
 * As source: the group asks (make) -> state flush -> checkpoint of the store, which the group's log
 * is kept from -> read through: a block that is damaged here is repaired first, or the damage would
 * spread -> listed, offered. As follower: offered (fetch) -> fetched, opened once to see that
 * it is what it says -> the group stands still (adopt) -> record -> the process starts again, and
 * finishes it in node_catchup_open. */
#include "cluster/recovery/node_catchup.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/recovery/adopt.h"
#include "cluster/recovery/catchup_recv.h"
#include "cluster/recovery/catchup_send.h"
#include "store/base/err.h"
#include "store/base/limits.h"
#include "store/upkeep/checkpoint.h"

#define VERIFY_CACHE_BYTES MIB(1)
#define PATH_BYTES_MAX 4096
#define SCAN_BYTES MIB(32) /* of a job: a node that stops waits for it */
#define MEND_NS                                                                                    \
    (30 * NS_PER_S) /* then nobody who is here has the block: who asks loses nothing by it */
#define FORGET_NS (600 * NS_PER_S) /* damage that is met so much later is new */

struct node_catchup {
    struct node_catchup_options o;
    struct env *env;
    char *dir;
    struct group_checkpoint record;
    struct group *group;
    struct store *store;
    struct cluster *cluster;
    struct catchup_send *send;
    struct catchup_recv *recv;
    bool wanted; /* a flush is under way for a checkpoint */
    char checkpoint_dir[PATH_BYTES_MAX];
    struct group_checkpoint making;
    struct env_worker *reader; /* of what was made */
    struct env_job job;
    struct checkpoint_scan scan;
    struct mono bad_since; /* 0: the last one was whole */
    struct mono bad_last;
    bool more;
    int rc;
    struct env_worker *worker; /* forgets the record */
    struct env_job forget;
    bool forgetting;
};

/* ---- as source ---- */

static void scan_run(struct env_job *job)
{
    struct node_catchup *c = CONTAINER_OF(job, struct node_catchup, job);
    if (c->scan.kv == NULL)
        c->rc =
            c->o.kv_open(c->o.kv_ctx, c->env, c->checkpoint_dir, VERIFY_CACHE_BYTES, &c->scan.kv);
    c->more = c->rc == 0 && checkpoint_scan_next(&c->scan, SCAN_BYTES);
}

static void scan_close(struct node_catchup *c)
{
    if (c->scan.kv != NULL) c->scan.kv->ops->close(c->scan.kv);
    c->scan.kv = NULL;
}

/* What is bad and needed is mended soon; else the copy is better than none. */
static int judge(struct node_catchup *c)
{
    struct mono now = env_mono(c->env);
    int rc = checkpoint_scan_found(c->store, &c->scan);
    if (rc == 0) c->bad_since.ns = 0;
    if (rc != E_CORRUPT) return rc;
    uint64_t others_ns = FORGET_NS + LIMIT_VOTERS * (now.ns - c->scan.began.ns); /* their turns */
    if (c->bad_since.ns == 0 || now.ns - c->bad_last.ns > others_ns) c->bad_since = now;
    c->bad_last = now;
    return now.ns - c->bad_since.ns < MEND_NS ? E_CORRUPT : 0;
}

static void scan_done(struct env_job *job)
{
    struct node_catchup *c = CONTAINER_OF(job, struct node_catchup, job);
    int rc = c->more ? E_AGAIN : c->rc == 0 ? judge(c) : c->rc;
    group_checkpoint_progress(c->group);
    if (rc == E_AGAIN) {
        env_submit(c->env, c->reader, &c->job);
        return;
    }
    scan_close(c);
    catchup_send_made(c->send, rc, &c->making);
    /* This node's own files are damaged: nobody can open a copy of them, nor could its next start.
     */
    if (c->rc == E_CORRUPT) node_life_unfit(c->o.life, c->group, "no copy of it can be opened\n");
}

static void checkpoint_done(void *ctx, int rc)
{
    struct node_catchup *c = ctx;
    if (c->send == NULL) return;
    if (rc != 0) {
        catchup_send_made(c->send, rc, NULL);
        return;
    }
    if (c->reader == NULL) c->reader = c->env->ops->worker_new(c->env, "checkpoint");
    c->scan = checkpoint_scan_of(c->store, NULL, &c->scan);
    c->rc = 0;
    c->job = (struct env_job){.run = scan_run, .done = scan_done};
    env_submit(c->env, c->reader, &c->job);
}

void node_catchup_flushed(struct node_catchup *c)
{
    if (!c->wanted || c->send == NULL) return;
    c->wanted = false;
    struct store_at at = {0};
    int rc = checkpoint_make(c->store, c->checkpoint_dir, &at, checkpoint_done, c);
    if (rc != 0) {
        catchup_send_made(c->send, rc, NULL);
        return;
    }
    c->making = (struct group_checkpoint){.index = at.index, .term = at.term};
    group_checkpoint_fill(c->group, &c->making);
}

static void send_make(void *ctx, const char *dir)
{
    struct node_catchup *c = ctx;
    snprintf(c->checkpoint_dir, sizeof c->checkpoint_dir, "%s", dir);
    c->wanted = true;
    c->o.flush(c->o.ctx);
}

/* ---- as follower ---- */

static int recv_verify(void *ctx, const char *dir, const struct group_checkpoint *at)
{
    struct node_catchup *c = ctx;
    struct kv *kv = NULL;
    int rc = c->o.kv_open(c->o.kv_ctx, c->env, dir, VERIFY_CACHE_BYTES, &kv);
    if (rc != 0) return rc;
    rc = checkpoint_check(kv, (struct store_at){.index = at->index, .term = at->term});
    kv->ops->close(kv);
    return rc;
}
static void recv_fetched(void *ctx, const struct group_checkpoint *at)
{
    struct node_catchup *c = ctx;
    group_checkpoint_fetched(c->group, at);
}

static void recv_failed(void *ctx, node_id source)
{
    struct node_catchup *c = ctx;
    group_checkpoint_failed(c->group, source);
}

static void recv_no_room(void *ctx, node_id source, uint64_t bytes)
{
    struct node_catchup *c = ctx;
    /* Only for a state that at least two others have. A follower's checkpoint proves that, and the
     * leader asks for one when its own has failed. */
    if (group_checkpoint_delegated(c->group, source)) {
        node_life_make_room(c->o.life, c->group, bytes);
    } else {
        group_checkpoint_failed(c->group, source);
    }
}

/* ---- the group's seam ---- */

static void seam_make(void *ctx)
{
    struct node_catchup *c = ctx;
    if (c->send != NULL) catchup_send_need(c->send);
}
static log_index seam_fetch(void *ctx, node_id source, uint64_t id, log_index index)
{
    struct node_catchup *c = ctx;
    return c->recv == NULL ? 0 : catchup_recv_offer(c->recv, source, id, index);
}
static void seam_stop(void *ctx)
{
    struct node_catchup *c = ctx;
    if (c->recv != NULL) catchup_recv_stop(c->recv);
}
static void seam_adopt(void *ctx, const struct group_checkpoint *at)
{
    struct node_catchup *c = ctx;
    catchup_recv_adopt(c->recv, c->dir, at, c->o.life->restart, c->o.life->ctx);
}

struct group_catchup node_catchup_seam(struct node_catchup *c)
{
    return (struct group_catchup){
        .ctx = c, .make = seam_make, .fetch = seam_fetch, .stop = seam_stop, .adopt = seam_adopt};
}

const struct group_checkpoint *node_catchup_record(const struct node_catchup *c)
{
    return c->record.id == 0 ? NULL : &c->record;
}

/* ---- its life ---- */

static void forget_run(struct env_job *job)
{
    struct node_catchup *c = CONTAINER_OF(job, struct node_catchup, forget);
    adopt_forget(c->env, c->dir);
}
static void forget_done(struct env_job *job)
{
    (void)job;
}

/* An entry behind the reset is durable, so the reset is. Until then it may have to be done again.
 */
void node_catchup_log_durable(struct node_catchup *c, log_index index)
{
    if (c->record.id == 0 || c->forgetting || index <= c->record.index) return;
    c->forgetting = true;
    c->worker = c->env->ops->worker_new(c->env, "adopted");
    c->forget = (struct env_job){.run = forget_run, .done = forget_done};
    env_submit(c->env, c->worker, &c->forget);
}

int node_catchup_open(const struct node_catchup_options *o, struct node_catchup **out)
{
    struct node_catchup *c = check_alloc(sizeof *c);
    c->o = *o;
    c->env = o->life->env;
    c->dir = check_strdup(o->dir);
    int rc = adopt_finish(c->env, c->dir, &c->record);
    if (rc != 0) {
        node_catchup_free(c);
        return rc;
    }
    *out = c;
    return 0;
}

static void
on_frame(void *ctx, struct cluster_peer *from, enum cluster_lane lane, struct slice body)
{
    struct node_catchup *c = ctx;
    (void)lane;
    catchup_send_frame(c->send, from->id, body);
    catchup_recv_frame(c->recv, from->id, body);
}

void node_catchup_start(struct node_catchup *c,
                        struct group *group,
                        struct store *store,
                        struct cluster *cluster)
{
    char dir[PATH_BYTES_MAX];
    c->group = group;
    c->store = store;
    c->cluster = cluster;
    snprintf(dir, sizeof dir, "%s/checkpoint", c->dir);
    struct catchup_send_options so = {
        .env = c->env, .cluster = cluster, .dir = dir, .make = send_make, .group = group, .ctx = c};
    c->send = catchup_send_new(&so);
    snprintf(dir, sizeof dir, "%s/catchup", c->dir);
    struct catchup_recv_options ro = {.env = c->env,
                                      .cluster = cluster,
                                      .dir = dir,
                                      .verify = recv_verify,
                                      .fetched = recv_fetched,
                                      .failed = recv_failed,
                                      .no_room = recv_no_room,
                                      .ctx = c};
    c->recv = catchup_recv_new(&ro);
    cluster_on(cluster, FRAME_CATCHUP, on_frame, c);
}

void node_catchup_stop(struct node_catchup *c)
{
    if (c == NULL) return;
    if (c->cluster != NULL) cluster_on(c->cluster, FRAME_CATCHUP, NULL, NULL);
    catchup_send_free(c->send);
    catchup_recv_free(c->recv);
    if (c->worker != NULL) c->env->ops->worker_free(c->worker);
    if (c->reader != NULL) c->env->ops->worker_free(c->reader);
    scan_close(c);
    c->cluster = NULL;
    c->send = NULL;
    c->recv = NULL;
    c->worker = NULL;
    c->reader = NULL;
}

void node_catchup_free(struct node_catchup *c)
{
    if (c == NULL) return;
    node_catchup_stop(c);
    free(c->dir);
    free(c);
}
