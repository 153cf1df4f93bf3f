/* vitals.c - see vitals.h. The file log/last-backup holds a Unix time in decimal digits. */
#include "broker/monitor/status/vitals.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/front/front.h"
#include "broker/js/common/js.h"
#include "broker/leaf/leaf_progress.h"
#include "broker/monitor/monitor.h"
#include "broker/monitor/monitor_codes.h"
#include "broker/monitor/status/incidents.h"
#include "cluster/net/tls_conf.h"
#include "cluster/recovery/replaced.h"
#include "store/base/array.h"
#include "store/base/cipher/cipher.h"
#include "store/base/err.h"
#include "store/base/file.h"
#include "store/base/logger.h"
#include "store/state/command/level.h"

#define DIRECTORY_EVERY_NS (2 * NS_PER_S)
#define SYNC_SAMPLES 7                  /* The median of these is the typical sync time. */
#define SYNC_SAMPLES_MIN 3              /* Fewer could all be one hiccup. */
#define SYNC_MEMORY_NS (300 * NS_PER_S) /* Older samples no longer count. */
#define SYNC_HANGS_NS (2 * NS_PER_S)    /* A write that is under way for so long counts at once. */
#define SLOW_LOG_EVERY_NS (60 * NS_PER_S)
#define BACKUP_AHEAD_S 3600 /* A backup further in the future was timed by a wrong clock. */
#define PATH_BYTES (QUARANTINE_DIR_BYTES + 32)

/* One visit of the worker to the store directory. The worker owns it while `busy`. */
struct directory_job {
    struct env_job job;
    struct quarantine store;
    uint64_t save_backup_s; /* 0: nothing to save. */
    int save_rc;
    uint64_t figures[VITALS];
};

struct sync_sample {
    struct mono at;
    uint64_t mean_ns;
};

struct vitals {
    struct monitor *m;
    uint64_t figures[VITALS];
    struct mono sampled;
    uint64_t in_msgs, out_msgs; /* Counters as of `sampled`. */
    log_term term;
    uint64_t elections;
    uint64_t sync_count, sync_sum_ns; /* The histogram as of `sampled`. */
    struct sync_sample syncs[SYNC_SAMPLES];
    size_t sync_next;
    struct mono slow_log_due, long_log_due;
    uint64_t writing_ns;       /* The age of the write in flight, as of `sampled`. */
    struct mono long_sync_at;  /* The last sample that found a sync of over two seconds. */
    struct env_worker *worker; /* NULL: this node has no store. */
    struct directory_job directory;
    struct mono directory_due;
    bool busy;
    uint64_t saved_backup_s;
    struct incidents incidents;
    struct standstill_texts standstills;
};

/* ---- the store directory ---- */

static int open_backup_file(const struct quarantine *store, int flags, struct env_file **out)
{
    char path[PATH_BYTES];
    (void)snprintf(path, sizeof path, "%s/log/last-backup", store->dir);
    return store->env->ops->file_open(store->env, path, flags, out);
}

static uint64_t load_backup_time(const struct quarantine *store)
{
    const struct env_ops *ops = store->env->ops;
    struct env_file *file = NULL;
    char digits[16] = "";
    size_t got = 0;
    int rc = open_backup_file(store, ENV_READ, &file);
    if (rc == 0) rc = ops->file_read(file, 0, digits, sizeof digits - 1, &got);
    ops->file_close(file);
    return rc == 0 ? strtoull(digits, NULL, 10) : 0;
}

static int save_backup_time(const struct quarantine *store, uint64_t time_s)
{
    const struct env_ops *ops = store->env->ops;
    struct env_file *file = NULL;
    char line[24];
    char dir[PATH_BYTES];
    (void)snprintf(dir, sizeof dir, "%s/log", store->dir);
    int bytes = snprintf(line, sizeof line, "%" PRIu64 "\n", time_s);
    int rc = open_backup_file(store, ENV_READ | ENV_WRITE | ENV_CREATE, &file);
    if (rc == 0) rc = ops->file_write(file, 0, line, (size_t)bytes);
    if (rc == 0) rc = ops->file_sync(file);
    ops->file_close(file);
    return rc == 0 ? ops->dir_sync(store->env, dir) : rc;
}

void vitals_read_directory(const struct quarantine *store, uint64_t *figures)
{
    uint64_t total = 0;
    uint64_t left = 0;
    if (store->env->ops->disk_space(store->env, store->dir, &total, &left) == 0) {
        figures[VITAL_DISK_BYTES] = total;
        figures[VITAL_DISK_FREE_BYTES] = left;
    }
    size_t count = quarantine_count(store);
    if (count != figures[VITAL_QUARANTINES]) {
        figures[VITAL_QUARANTINE_BYTES] = quarantine_bytes(store);
    }
    figures[VITAL_QUARANTINES] = count;
    struct replaced_figures replaced = replaced_figures(store);
    figures[VITAL_REPLACED] = replaced.stores;
    figures[VITAL_REPLACED_LACKING] = replaced.lacking;
    figures[VITAL_BACKUP_S] = load_backup_time(store);
}

static void directory_run(struct env_job *job)
{
    struct directory_job *d = CONTAINER_OF(job, struct directory_job, job);
    d->save_rc = d->save_backup_s == 0 ? 0 : save_backup_time(&d->store, d->save_backup_s);
    vitals_read_directory(&d->store, d->figures);
}

static void directory_done(struct env_job *job)
{
    static const enum vital copied[] = {VITAL_DISK_BYTES,  VITAL_DISK_FREE_BYTES,
                                        VITAL_QUARANTINES, VITAL_QUARANTINE_BYTES,
                                        VITAL_REPLACED,    VITAL_REPLACED_LACKING};
    struct vitals *v = CONTAINER_OF(job, struct vitals, directory.job);
    const struct directory_job *d = &v->directory;
    v->busy = false;
    for (size_t i = 0; i < ARRAY_COUNT(copied); i++) {
        v->figures[copied[i]] = d->figures[copied[i]];
    }
    if (d->save_rc != 0) {
        LOG_CODE(WRN, LOG_BACKUP_TIME,
                 "Cannot save the time of the last backup in %s: %s. Check that directory",
                 d->store.dir, err_text(d->save_rc));
    }
    if (v->saved_backup_s == 0) v->saved_backup_s = d->figures[VITAL_BACKUP_S];
    vitals_note_backup(v, d->figures[VITAL_BACKUP_S]);
}

static void visit_directory(struct vitals *v)
{
    struct mono now = env_mono(v->m->env);
    uint64_t backup_s = v->figures[VITAL_BACKUP_S];
    bool unsaved = backup_s != 0 && backup_s != v->saved_backup_s;
    if (v->worker == NULL || v->busy || (!unsaved && now.ns < v->directory_due.ns)) return;
    v->busy = true;
    v->directory_due.ns = now.ns + DIRECTORY_EVERY_NS;
    v->directory.save_backup_s = unsaved ? backup_s : 0;
    if (unsaved) v->saved_backup_s = backup_s;
    env_submit(v->m->env, v->worker, &v->directory.job);
}

/* ---- sync times ---- */

/* Each sample is the mean of one interval, so that a thousand quick syncs of a second ago don't
 * outvote the few slow ones since. */
static uint64_t typical_sync_ns(const struct vitals *v, struct mono now)
{
    uint64_t means[SYNC_SAMPLES];
    size_t count = 0;
    for (const struct sync_sample *s = v->syncs; s < ARRAY_END(v->syncs); s++) {
        if (s->at.ns != 0 && now.ns - s->at.ns < SYNC_MEMORY_NS) means[count++] = s->mean_ns;
    }
    if (count == 0) return 0;
    qsort(means, count, sizeof means[0], array_compare_u64);
    uint64_t median = means[(count - 1) / 2];
    return count < SYNC_SAMPLES_MIN && median > VITALS_SLOW_SYNC_NS ? 0 : median;
}

static const char *who_waits(const struct group *g)
{
    return group_times(g).deferred_sync != 0 ? "a power cut would lose that much more"
                                             : "publishes wait for the disk";
}

/* The median hides one long sync. Two samples must see it, or it may be a pause of this process. */
static void sample_long_sync(struct vitals *v, const struct group *g, struct mono now)
{
    uint64_t before_ns = v->writing_ns;
    v->writing_ns = group_times(g).writing;
    bool recent = v->long_sync_at.ns != 0 && now.ns - v->long_sync_at.ns < SYNC_MEMORY_NS;
    if (!recent) v->figures[VITAL_LONG_SYNC_NS] = 0;
    if (v->writing_ns <= SYNC_HANGS_NS || before_ns < SYNC_HANGS_NS / 2) return;
    if (!recent || v->writing_ns > v->figures[VITAL_LONG_SYNC_NS])
        v->figures[VITAL_LONG_SYNC_NS] = v->writing_ns;
    v->long_sync_at = now;
    if (now.ns < v->long_log_due.ns) return;
    v->long_log_due.ns = now.ns + SLOW_LOG_EVERY_NS;
    LOG_CODE(WRN, LOG_DISK_SLOW,
             "One sync of the Raft log in %s has taken %" PRIu64
             " s so far, and %s. Check what else uses the disk, and whether it spins down",
             v->directory.store.dir, v->writing_ns / NS_PER_S, who_waits(g));
}

static void sample_syncs(struct vitals *v, const struct group *g, struct mono now)
{
    const struct stats_histogram *h = group_times(g).sync;
    if (h->count > v->sync_count) {
        uint64_t mean_ns = (h->sum - v->sync_sum_ns) / (h->count - v->sync_count);
        v->syncs[v->sync_next++ % SYNC_SAMPLES] = (struct sync_sample){now, mean_ns};
    }
    v->sync_count = h->count;
    v->sync_sum_ns = h->sum;
    uint64_t typical_ns = typical_sync_ns(v, now);
    uint64_t writing_ns = group_times(g).writing;
    v->figures[VITAL_SYNC_NS] = writing_ns > SYNC_HANGS_NS ? writing_ns : typical_ns;
    if (typical_ns <= VITALS_SLOW_SYNC_NS || now.ns < v->slow_log_due.ns) return;
    v->slow_log_due.ns = now.ns + SLOW_LOG_EVERY_NS;
    LOG_CODE(WRN, LOG_DISK_SLOW,
             "Syncs of the Raft log in %s take %" PRIu64
             " ms, and %s. Check the volume or use a faster one",
             v->directory.store.dir, typical_ns / NS_PER_MS, who_waits(g));
}

/* ---- the sample ---- */

enum vital_encryption vitals_encryption(const struct env *env)
{
    const struct cipher_keys *keys = env->keys;
    if (keys == NULL) return ENCRYPTION_OFF;
    if (keys->current == 0) return keys->converting ? ENCRYPTION_STOPPING : ENCRYPTION_OFF;
    if (!keys->converting) return ENCRYPTION_ON;
    return keys->clear_left ? ENCRYPTION_STARTING : ENCRYPTION_CHANGING;
}

static void sample_jetstream(struct vitals *v, struct mono now)
{
    const struct broker_parts *p = v->m->parts;
    if (v->m->engine == NULL) return;
    struct store_stats store = store_stats(state_store(p->state));
    log_term term = group_term(p->group);
    if (v->term != 0 && term > v->term) v->elections += term - v->term;
    v->term = term;
    v->figures[VITAL_MEMORY_BYTES] = store.memory_bytes;
    v->figures[VITAL_BUDGET_BYTES] = store.budget_bytes;
    v->figures[VITAL_DISK_FULL] = v->m->engine->disk_full;
    v->figures[VITAL_LAG_NS] = v->m->lag.ns;
    v->figures[VITAL_BEHIND] = v->m->lag.behind;
    v->figures[VITAL_APPLY_STALLED] = monitor_apply_stands_still(v->m);
    uint32_t level = state_level(p->state);
    bool holds =
        v->m->o->held_level != 0 && v->m->o->held_level <= level && level < level_build.speaks;
    v->figures[VITAL_HELD_LEVEL] = holds ? level : 0;
    v->figures[VITAL_ENCRYPTION] = vitals_encryption(v->m->env);
    v->figures[VITAL_READ_LEASES] = v->m->o->read_leases;
    v->figures[VITAL_SAFE_MODE] = v->m->o->engine.safe;
    v->figures[VITAL_DEFERRED_SYNC_NS] = group_times(p->group).deferred_sync;
    sample_long_sync(v, p->group, now);
    sample_syncs(v, p->group, now);
}

static uint64_t per_second(uint64_t count, uint64_t elapsed_ms)
{
    return (count * 1000 + elapsed_ms / 2) / elapsed_ms;
}

static void sample_clients(struct vitals *v, struct mono now)
{
    const struct listener *l = v->m->listener;
    uint64_t elapsed_ms = (now.ns - v->sampled.ns) / NS_PER_MS;
    uint64_t subscriptions = 0;
    struct account *a = NULL;
    while ((a = accounts_next(v->m->o->accounts, a)) != NULL) {
        subscriptions += a->subs;
    }
    v->figures[VITAL_CONNECTIONS] = listener_clients(l);
    v->figures[VITAL_SUBSCRIPTIONS] = subscriptions;
    if (elapsed_ms == 0) return;
    v->figures[VITAL_IN_RATE] = per_second(l->stats.in_msgs - v->in_msgs, elapsed_ms);
    v->figures[VITAL_OUT_RATE] = per_second(l->stats.out_msgs - v->out_msgs, elapsed_ms);
    v->in_msgs = l->stats.in_msgs;
    v->out_msgs = l->stats.out_msgs;
    v->sampled = now;
}

static void sample_work(struct vitals *v)
{
    const struct broker_parts *parts = v->m->parts;
    struct standstill_tally tally = standstill_tally_start(v->figures, &v->standstills);
    leaf_progress_report(v->m->leaf, &tally.sink);
    front_report_progress(v->m->front, &tally.sink);
    if (parts->report_progress != NULL) parts->report_progress(parts->ctx, &tally.sink);
}

static void sample_config(struct vitals *v, const struct broker_options *o)
{
    const struct tls_conf *all[MONITOR_CERTIFICATES_MAX];
    size_t count = monitor_certificates(o, all);
    int64_t first = INT64_MAX;
    v->figures[VITAL_CONFIG] =
        (o->reload_refused ? CONFIG_REFUSED : 0U) | (o->restart_needed ? CONFIG_NEEDS_RESTART : 0U);
    for (size_t i = 0; i < count; i++) {
        if (tls_conf_expires_s(all[i]) < first) first = tls_conf_expires_s(all[i]);
        if (tls_conf_outdated(all[i])) v->figures[VITAL_CONFIG] |= CONFIG_BAD_CERTIFICATE;
    }
    v->figures[VITAL_CERTIFICATE_S] = count == 0 ? 0 : (uint64_t)first;
}

struct vitals *vitals_new(struct monitor *m)
{
    struct vitals *v = check_alloc(sizeof *v);
    v->m = m;
    v->sampled = env_mono(m->env);
    if (m->engine != NULL && m->o->store_dir != NULL) {
        v->worker = m->env->ops->worker_new(m->env, "vitals");
        v->directory.job = (struct env_job){.run = directory_run, .done = directory_done};
        quarantine_init(&v->directory.store, m->env, m->o->store_dir);
    }
    vitals_sample(v);
    return v;
}

void vitals_free(struct vitals *v)
{
    if (v->worker != NULL) v->m->env->ops->worker_free(v->worker);
    free(v);
}

void vitals_sample(struct vitals *v)
{
    struct mono now = env_mono(v->m->env);
    const struct cluster *cluster = v->m->parts->cluster;
    sample_clients(v, now);
    sample_jetstream(v, now);
    sample_work(v);
    sample_config(v, v->m->o);
    v->figures[VITAL_FRONTS] = front_figures(v->m->front).fronts;
    v->figures[VITAL_PORT_EXPOSED] = cluster != NULL && cluster_port_exposed(cluster);
    v->figures[VITAL_INCIDENTS] = incidents_sample(&v->incidents, now);
    visit_directory(v);
}

void vitals_reloaded(struct vitals *v)
{
    incidents_reloaded(&v->incidents);
    vitals_sample(v);
}

const uint64_t *vitals_figures(const struct vitals *v)
{
    return v->figures;
}

const struct standstill_texts *vitals_standstills(const struct vitals *v)
{
    return &v->standstills;
}

uint64_t vitals_elections(const struct vitals *v)
{
    return v->elections;
}

void vitals_note_backup(struct vitals *v, uint64_t time_s)
{
    uint64_t latest_s = (uint64_t)env_wall_ns(v->m->env) / NS_PER_S + BACKUP_AHEAD_S;
    uint64_t known_s = v->figures[VITAL_BACKUP_S];
    if (time_s > latest_s || (time_s <= known_s && known_s <= latest_s)) return;
    v->figures[VITAL_BACKUP_S] = time_s;
    visit_directory(v);
}
