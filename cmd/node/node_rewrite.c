/* node_rewrite.c - see node_rewrite.h.
 *
 * The log deletes a file only when the state is flushed beyond it and a later entry is applied. An
 * idle cluster makes no entries, so this node proposes a command that changes nothing
 * (node_trim.h).
 *
 * The file log/erased holds the number of erased messages that have left the log. It differs from
 * the store's number after a crash, and after adopting a checkpoint that holds later erasures. If
 * it is lost, the log is merely replaced once more. The key file records an unfinished conversion.
 */
#include "cmd/node/node_rewrite.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/core/work_progress.h"
#include "cmd/node/node_impl.h"
#include "raft/catchup/discard.h"
#include "store/base/err.h"
#include "store/base/file.h"
#include "store/base/logger.h"
#include "store/upkeep/rewrite.h"

#define STEP_NS (1500 * NS_PER_MS)   /* Each step may flush the state. */
#define CONVERT_NS (500 * NS_PER_MS) /* Instead of that, while the key changes. */
/* Erases gather for so long between two rewrites. The manual promises their removal in 30 s. */
#define GATHER_NS (15 * NS_PER_S)
#define PATH_BYTES (QUARANTINE_DIR_BYTES + 32)

struct node_rewrite {
    struct node *node;
    struct env *env;
    struct env_timer timer;
    struct mono discard_due;
    char log_dir[PATH_BYTES];
    uint64_t erased;    /* The erasures that the last or the running discard covers. */
    bool discarding;    /* The log is replacing its files. */
    bool log_converted; /* It has done so since the start. */
    struct env_worker *worker;
    struct env_job job;
    bool busy;
    int rc;                   /* The worker's while `busy`. */
    int record_rc, finish_rc; /* The results of the last jobs of each kind. */
    struct progress_clock store_progress, log_progress;
};

static void
submit(struct node_rewrite *r, void (*run)(struct env_job *), void (*done)(struct env_job *))
{
    if (r->worker == NULL) r->worker = r->env->ops->worker_new(r->env, "rewrite log");
    r->busy = true;
    r->job = (struct env_job){.run = run, .done = done};
    env_submit(r->env, r->worker, &r->job);
}

static bool converting(const struct node_rewrite *r)
{
    return r->env->keys != NULL && r->env->keys->converting;
}

static uint64_t step_ns(const struct node_rewrite *r)
{
    return converting(r) ? CONVERT_NS : STEP_NS;
}

/* ---- the log ---- */

static uint64_t load_erased(const struct node_rewrite *r)
{
    char path[PATH_BYTES + 8];
    char digits[24] = "";
    size_t got = 0;
    (void)snprintf(path, sizeof path, "%s/erased", r->log_dir);
    int rc = file_read(r->env, path, 0, digits, sizeof digits - 1, &got);
    return rc == 0 ? strtoull(digits, NULL, 10) : 0;
}

/* The first sync makes the deletion of the old files durable. */
static void record_run(struct env_job *job)
{
    struct node_rewrite *r = CONTAINER_OF(job, struct node_rewrite, job);
    char line[24];
    (void)snprintf(line, sizeof line, "%" PRIu64 "\n", r->erased);
    r->rc = r->env->ops->dir_sync(r->env, r->log_dir);
    if (r->rc == 0) r->rc = file_replace(r->env, r->log_dir, "erased", "erased.new", text_of(line));
}

static void record_done(struct env_job *job)
{
    struct node_rewrite *r = CONTAINER_OF(job, struct node_rewrite, job);
    r->busy = false;
    r->record_rc = r->rc;
    if (r->rc != 0) {
        LOG_CODE(WRN, LOG_FILE_FAILED, "Cannot write %s/erased: %s. Retrying; check the volume",
                 r->log_dir, err_text(r->rc));
        return;
    }
    r->discarding = false;
    r->log_converted = true;
}

static void step_log(struct node_rewrite *r)
{
    struct group *g = r->node->group;
    uint64_t erasures = rewrite_erasures(r->node->store);
    bool needed = erasures != r->erased || (converting(r) && !r->log_converted);
    if (!r->discarding && needed && env_mono(r->env).ns >= r->discard_due.ns) {
        r->discarding = true;
        r->erased = erasures;
        r->discard_due.ns = env_mono(r->env).ns + GATHER_NS;
        discard_start(g);
    }
    if (!r->discarding) return;
    if (!discard_running(g)) {
        submit(r, record_run, record_done);
        return;
    }
    node_flush_upkeep(r->node);
    node_trim_propose(r->node);
}

/* ---- the end of a conversion ---- */

/* Checkpoints, backups in progress and quarantined stores may hold files in the old form. */
static void note_other_copy(void *ctx, const char *name)
{
    static const char *const prefixes[] = {"damaged-", "replaced-",  "restoring",
                                           "catchup",  "checkpoint", "backup"};
    for (size_t i = 0; i < ARRAY_COUNT(prefixes); i++) {
        if (text_starts(text_of(name), text_of(prefixes[i]))) *(bool *)ctx = true;
    }
}

static void finish_run(struct env_job *job)
{
    struct node_rewrite *r = CONTAINER_OF(job, struct node_rewrite, job);
    const struct node_life *life = &r->node->life;
    const struct env_ops *ops = r->env->ops;
    char data_dir[PATH_BYTES];
    bool other_copy = false;
    (void)snprintf(data_dir, sizeof data_dir, "%s/data", life->quarantine.dir);
    r->rc = ops->dir_list(r->env, life->quarantine.dir, note_other_copy, &other_copy);
    if (r->rc == 0) r->rc = ops->dir_list(r->env, r->log_dir, note_other_copy, &other_copy);
    if (r->rc == 0 && other_copy) r->rc = E_BUSY;
    if (r->rc == 0) r->rc = ops->dir_sync(r->env, data_dir);
    if (r->rc == 0) r->rc = keyring_finish(&life->keyring, life->quarantine.dir);
}

static void finish_done(struct env_job *job)
{
    struct node_rewrite *r = CONTAINER_OF(job, struct node_rewrite, job);
    struct cipher_keys *keys = &r->node->life.keyring.keys;
    r->busy = false;
    r->finish_rc = r->rc;
    if (r->rc != 0) return; /* The next step tries again. */
    keys->converting = keys->clear_left = false;
    LOG(INF, keys->current != 0
                 ? "Encryption: all of this node's data is encrypted with its current key"
                 : "Encryption: none of this node's data is encrypted any more; remove prev_key");
}

static void step(struct node_rewrite *r)
{
    struct node *n = r->node;
    bool store_converted = converting(r) && rewrite_convert(n->store);
    if (rewrite_needs_flush(n->store)) node_flush_upkeep(n);
    if (!r->busy) step_log(r);
    if (!r->busy && store_converted && r->log_converted) submit(r, finish_run, finish_done);
}

static void tick(struct env_timer *t)
{
    struct node_rewrite *r = CONTAINER_OF(t, struct node_rewrite, timer);
    env_timer_start(t, step_ns(r));
    if (r->node->life.phase == PHASE_SERVING || r->node->life.phase == PHASE_REJOINING) step(r);
}

/* ---- progress ---- */

/* Each of the two returns what its part waits for, or NULL if it does not wait. */
static const char *store_obstacle(const struct node_rewrite *r)
{
    if (r->finish_rc == E_BUSY)
        return "a replaced-* or damaged-* directory, a backup or a catch-up holds files with the "
               "earlier key";
    if (r->finish_rc != 0) return err_text(r->finish_rc);
    return rewrite_obstacle(r->node->store, converting(r));
}

static const char *log_obstacle(const struct node_rewrite *r)
{
    if (!r->discarding) return NULL;
    if (r->record_rc != 0) return err_text(r->record_rc);
    return "the node has no leader, or a follower or a backup still needs the old entries";
}

void node_rewrite_report(struct node_rewrite *r, struct progress_sink *sink)
{
    if (r == NULL) return;
    const struct {
        const char *name, *obstacle;
        struct progress_clock *clock;
        uint64_t position;
    } parts[] = {
        {"The store's files", store_obstacle(r), &r->store_progress,
         r->finish_rc != 0 ? 0 : store_stats(r->node->store).blocks_cleaned},
        {"The Raft log's files", log_obstacle(r), &r->log_progress,
         group_log_first(r->node->group) + r->erased},
    };
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++) {
        const char *obstacle = parts[i].obstacle;
        uint64_t ns = progress_clock_sample(parts[i].clock, obstacle != NULL, parts[i].position,
                                            env_mono(r->env));
        if (obstacle != NULL)
            sink->take(sink,
                       &(struct progress_report){PROGRESS_REWRITE, parts[i].name, ns, obstacle});
    }
}

/* ---- start and stop ---- */

struct node_rewrite *node_rewrite_new(struct node *n)
{
    struct node_rewrite *r = check_alloc(sizeof *r);
    r->node = n;
    r->env = n->o.env;
    (void)snprintf(r->log_dir, sizeof r->log_dir, "%s/log", n->life.quarantine.dir);
    r->erased = load_erased(r);
    rewrite_gather(n->store, GATHER_NS);
    if (converting(r)) {
        LOG(INF, "Encryption: rewriting older data in the background, %s",
            r->env->keys->current != 0 ? "with the current key" : "to store it unencrypted");
    }
    env_timer_init(r->env, &r->timer, tick);
    env_timer_start(&r->timer, step_ns(r));
    return r;
}

void node_rewrite_free(struct node_rewrite *r)
{
    if (r == NULL) return;
    env_timer_stop(&r->timer);
    if (r->worker != NULL) r->env->ops->worker_free(r->worker);
    free(r);
}
