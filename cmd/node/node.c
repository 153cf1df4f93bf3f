/* node.c - start: log and meta, then the state it replays into, then peers, then clients.
 *
 * A single node is its own leader at once, and accepts clients only when it has applied its log; a
 * member of a cluster, when it has applied what the others have, or when there is no leader. Stop
 * runs in reverse: leadership goes to a peer first, so that the others never miss us. */
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "cluster/recovery/reserve.h"
#include "cmd/node/node_follow.h"
#include "cmd/node/node_impl.h"
#include "raft/membership.h"
#include "raft/propose.h"
#include "store/base/bug.h"
#include "store/base/err.h"
#include "store/base/logger.h"
#include "store/base/scheduler.h"

#define LAST_FLUSH_NS (5 * NS_PER_MS)
#define LAST_FLUSH_TRIES 400
#define CHECK_NS NS_PER_S
#define IDLE_FLUSH_CHECKS 10
#define APPLY_STEP_WORK 64 /* Of state_work between two checks of the scheduler's deadline. */
#define FLUSH_BYTES MIB(128) /* the store's own default */

/* ---- state machine below the group ---- */

static void store_ready(void *ctx)
{
    struct node *n = ctx;
    if (n->group != NULL) group_sm_ready(n->group);
}

static log_index sm_index(void *ctx, log_term *term)
{
    struct node *n = ctx;
    struct store_at at = state_at(n->state);
    *term = at.term;
    return at.index;
}
static int64_t sm_time(void *ctx, int64_t *skipped_ns)
{
    struct node *n = ctx;
    *skipped_ns = state_skipped(n->state);
    return state_now(n->state).ns;
}
static uint32_t sm_level(void *ctx)
{
    const struct node *n = ctx;
    return state_level(n->state);
}
static void applied(struct node *n, struct store_at at, struct slice payload)
{
    level_watch_applied(n);
    node_follow_recall(n);
    node_history_applied(n, at.index, at.term, payload);
    if (n->digests != NULL) digest_watch_tell(n->digests, at.index, state_digest(n->state));
}
/* Returns false if apply has paused, at the scheduler's deadline or to wait for the store. */
static bool apply_in_steps(struct node *n, struct store_at at, struct slice payload)
{
    uint64_t step = n->o.apply_work != 0 ? n->o.apply_work : APPLY_STEP_WORK;
    for (;;) {
        uint64_t before = state_work(n->state);
        bool whole = state_apply_some(n->state, at, payload, before + step);
        uint64_t work = state_work(n->state) - before;
        bool time_left = scheduler_spend(n->o.env, work) && n->o.apply_work == 0;
        if (whole || !time_left || work < step || store_reading(n->store)) return whole;
    }
}
static int apply_entry(struct node *n, struct store_at at, struct slice payload)
{
    if (!state_paused(n->state) && store_busy(n->store)) {
        node_flush_start(n);
        return E_AGAIN;
    }
    if (store_reading(n->store)) return E_AGAIN;
    /* Until the node has clients, it reads on the loop. Waiting for a reader thread once for each
     * small entry would slow down the replay. */
    state_wait_for_disk(n->state, n->listen.open);
    if (!apply_in_steps(n, at, payload)) return E_BUSY;
    store_applied(n->store, at, payload.bytes);
    if (n->flush.wanted || state_flush_due(n->state)) node_flush_start(n);
    applied(n, at, payload);
    return 0;
}
static int sm_apply(void *ctx, log_index index, log_term term, struct slice payload)
{
    struct node *n = ctx;
    if (n->life.phase == PHASE_REPAIRING || (n->closing && !state_paused(n->state))) return E_AGAIN;
    int rc = apply_entry(n, (struct store_at){.index = index, .term = term}, payload);
    if (rc == 0) apply_watch_advanced(&n->apply_watch);
    if (rc != 0) apply_watch_waits(&n->apply_watch, index, rc == E_BUSY);
    return rc;
}
static bool sm_read_ahead(void *ctx, struct slice payload)
{
    const struct node *n = ctx;
    return state_read_ahead(n->state, payload);
}
static void sm_pass(void *ctx, log_index index, log_term term)
{
    struct node *n = ctx;
    state_pass(n->state, index, term);
    node_life_passed(&n->life, n->group, n->self);
    applied(n, (struct store_at){.index = index, .term = term}, (struct slice){0});
}
static void sm_log_durable(void *ctx, log_index index)
{
    struct node *n = ctx;
    node_catchup_log_durable(n->catchup, index);
    node_flush_log_durable(n, index);
    if (n->disk.watch != NULL) disk_watch_written(n->disk.watch);
}
/* A leader whose apply stands still would hold up the deliveries of all nodes. */
static void check_apply(struct node *n)
{
    if (n->life.phase != PHASE_SERVING && n->life.phase != PHASE_REJOINING) return;
    bool disk = store_reading(n->store) || (!state_paused(n->state) && store_busy(n->store));
    apply_watch_prepared(&n->apply_watch, store_work(n->store).prepared);
    bool found = apply_watch_check(&n->apply_watch, disk);
    if (found && n->o.clustered && group_leader(n->group) == n->self)
        group_handover(n->group, 0, NULL, NULL);
}
static void check(struct env_timer *t)
{
    struct node *n = CONTAINER_OF(t, struct node, check);
    env_timer_start(t, CHECK_NS);
    node_life_check(&n->life, n->group, n->self, n->flush.flushed);
    node_recovery_check(n);
    node_history_check(n);
    if (n->digests != NULL) digest_watch_check(n->digests);
    check_apply(n);
    node_trim_check(n);
    if (++n->checks % IDLE_FLUSH_CHECKS != 0) return;
    node_flush_idle(n);
    level_watch_look(n);
    if (n->cluster != NULL) cluster_log_hindrance(n->cluster, group_leader(n->group));
}

static void watch_batch(void *ctx, node_id origin, uint64_t incarnation, uint64_t number)
{
    struct node *n = ctx;
    bool ours = origin == n->self && incarnation == propose_incarnation(n->group) &&
                !n->recovery.count_unchecked;
    propose_batch(n->group, ours ? number : 0);
}
static void watch_result(void *ctx, const struct apply_result *r)
{
    struct node *n = ctx;
    apply_watch_advanced(&n->apply_watch);
    propose_result(n->group, r);
}

/* ---- start ---- */

static void on_leader(void *ctx, node_id leader, log_term term, bool self)
{
    struct node *n = ctx;
    (void)term;
    if (self) LOG(INF, "JetStream cluster new metadata leader: %s", n->o.broker.server_name);
    if (!self && leader != 0) node_life_give_up(&n->life, n->group);
    if (n->broker == NULL) return;
    if (self) node_recovery_caught_up(n);
    if (self) level_watch_look(n);
    broker_leadership(n->broker, leader, self);
    if (self) node_listen_now(&n->listen);
}

static void gathered(void *ctx, struct text commands, bool calm)
{
    struct node *n = ctx;
    if (n->broker != NULL) broker_gathered(n->broker, commands, calm);
}
static void gathered_all(void *ctx)
{
    struct node *n = ctx;
    if (n->broker != NULL) broker_gathered_all(n->broker);
}

static void flush_for_checkpoint(void *ctx)
{
    struct node *n = ctx;
    node_flush_checkpoint(n);
}
static void differs(void *ctx)
{
    struct node *n = ctx;
    if (n->broker != NULL) broker_unfit(n->broker);
    node_life_unfit(&n->life, n->group, QUARANTINE_DIFFERS " from what most nodes have\n");
}

static int store_dirs(struct node *n, const char *dir, const char *log_dir, const char *data_dir)
{
    struct env *env = n->o.env;
    struct node_catchup_options co = {.life = &n->life,
                                      .dir = dir,
                                      .kv_open = n->o.kv_open,
                                      .kv_ctx = n->o.kv_ctx,
                                      .flush = flush_for_checkpoint,
                                      .ctx = n};
    int rc = node_catchup_open(&co, &n->catchup);
    if (rc != 0) return rc;
    rc = env->ops->mkdir(env, log_dir);
    if (rc == 0) rc = env->ops->mkdir(env, data_dir);
    if (rc != 0)
        LOG_CODE(ERR, LOG_FILE_FAILED,
                 "could not create storage directory %s: %s. Check the path, its owner and the "
                 "free space",
                 dir, err_text(rc));
    return rc;
}

static int open_group(struct node *n, const char *log_dir)
{
    struct group_options go = {
        .env = n->o.env,
        .dir = log_dir,
        .identity = XXH3_64bits("gannet", 6),
        .name = n->o.broker.server_name,
        .sm = {.ctx = n,
               .index = sm_index,
               .time = sm_time,
               .level = sm_level,
               .apply = sm_apply,
               .read_ahead = sm_read_ahead,
               .pass = sm_pass,
               .log_durable = sm_log_durable},
        .transport = peer_transport(&n->cluster),
        .log_bytes_max = n->o.log_bytes_max,
        .catchup = node_catchup_seam(n->catchup),
        .adopt = node_catchup_record(n->catchup),
        .phase = n->life.phase,
        .state_index = n->life.boots.flushed,
        .voter_wait_ns = n->o.voter_wait_ns,
        .deferred_sync_ns = n->o.deferred_sync_ns,
        .count_outages = n->o.count_outages,
        .read_leases = n->o.broker.read_leases,
        .rejoin = n->life.rejoin,
        .remote = node_site_is_remote(n),
        .failover_epoch = n->site.failover_epoch,
        .on_leader = on_leader,
        .gathered = gathered,
        .gathered_all = gathered_all,
        .outdated = entry_void_publishes,
        .ctx = n,
    };
    int rc = group_open(&go, &n->group);
    if (rc == 0) return 0;
    LOG_CODE(ERR, rc == E_CORRUPT || rc == E_FOREIGN ? LOG_CORRUPT : LOG_DISK,
             "Cannot open the Raft log in %s: %s. The lines above name the cause", log_dir,
             err_text(rc));
    return rc;
}

static uint64_t name_digest(const struct node *n)
{
    return XXH3_64bits(n->o.broker.server_name, strlen(n->o.broker.server_name));
}

/* Every start is a new incarnation as an origin; a disk's first start is a new one as a voter too.
 */
static int count_boot(struct node *n, const char *dir)
{
    struct log_facts facts = *group_facts(n->group);
    if (n->life.phase != PHASE_AWAITING_CHECKPOINT)
        n->life.boots.flushed = boots_flushed(n->flush.flushed);
    int rc = boots_count(n->o.env, dir, &n->life.boots, &facts);
    if (rc == 0) rc = group_facts_store(n->group, &facts);
    n->self = boots_node_id(BUG(AMNESIAC_VOTES) ? name_digest(n) : facts.incarnation);
    return rc;
}

static int open_state(struct node *n, const char *data_dir)
{
    struct kv *kv = NULL;
    uint64_t budget = n->o.budget_bytes;
    int rc = n->o.kv_open(n->o.kv_ctx, n->o.env, data_dir, budget / 8, &kv);
    if (rc == E_BUSY) {
        LOG_CODE(ERR, LOG_START,
                 "The store in %s is in use by another process. Stop that process, or choose "
                 "another store_dir",
                 data_dir);
    } else if (rc != 0) {
        LOG_CODE(ERR, rc == E_CORRUPT ? LOG_STORE_CORRUPT : LOG_DISK,
                 "Cannot open the store in %s: %s. The lines above name the cause", data_dir,
                 err_text(rc));
    }
    if (rc != 0) return rc;
    struct store_options so = {.env = n->o.env,
                               .kv = kv,
                               .budget_bytes = budget,
                               .ready = store_ready,
                               .sync_log = n->o.deferred_sync_ns != 0 ? node_flush_sync_log : NULL,
                               .ctx = n};
    /* The log goes only as far as the state is durable. */
    if (n->o.disk_reserve != 0) so.flush_bytes = node_disk_flush_bytes(n->o.env, data_dir);
    if (n->o.log_bytes_max != 0 && n->o.log_bytes_max / 4 < FLUSH_BYTES)
        so.flush_bytes = n->o.log_bytes_max / 4;
    struct store_at at;
    rc = store_open(&so, &n->store, &at);
    if (rc != 0) return rc;
    struct state_options o = {.store = n->store, .at = at, .watcher = &n->watcher};
    o.allowance = n->o.allowance;
    rc = state_open(&o, &n->state);
    n->flush.flushed = at.index;
    return rc;
}

static int open_store(void *ctx, bool *state_failed)
{
    struct node *n = ctx;
    char dir[QUARANTINE_PATH_BYTES], log_dir[QUARANTINE_PATH_BYTES],
        data_dir[QUARANTINE_PATH_BYTES];
    const char *state_name = node_life_dir(&n->life, dir);
    quarantine_path(dir, "log", log_dir);
    quarantine_path(dir, state_name, data_dir);
    reserve_release_for_start(n->o.env, log_dir);
    int rc = store_dirs(n, dir, log_dir, data_dir);
    if (rc != 0) return rc;
    rc = open_state(n, data_dir);
    *state_failed = rc == E_CORRUPT;
    if (rc == 0) rc = node_site_load(n, log_dir);
    if (rc == 0) rc = open_group(n, log_dir);
    if (rc == 0) rc = node_history_open(n, log_dir);
    /* Our log under somebody else's identity: a folder that isn't ours would have other names. */
    if (rc == E_FOREIGN) rc = E_CORRUPT;
    if (rc == 0) rc = count_boot(n, dir);
    return rc;
}
static bool store_is_empty(void *ctx)
{
    struct node *n = ctx;
    return group_is_empty(n->group);
}

static void close_store(void *ctx)
{
    struct node *n = ctx;
    if (n->group != NULL) group_close(n->group);
    if (n->state != NULL) state_close(n->state);
    if (n->store != NULL) store_close(n->store);
    node_catchup_free(n->catchup);
    n->group = NULL;
    n->state = NULL;
    n->store = NULL;
    n->catchup = NULL;
}

static int open_jetstream(struct node *n)
{
    n->life = (struct node_life){.env = n->o.env,
                                 .clustered = n->o.clustered,
                                 .peers = n->o.clustered && n->o.cluster.route_count != 0,
                                 .restart = n->o.restart,
                                 .secrets = n->o.secrets,
                                 .ctx = n->o.ctx};
    struct node_life_store store = {
        .open = open_store, .is_empty = store_is_empty, .close = close_store, .ctx = n};
    return node_life_open(&n->life, n->o.store_dir, &store);
}

static void watch_digests(struct node *n)
{
    if (n->cluster == NULL || n->life.phase == PHASE_AWAITING_CHECKPOINT) return;
    struct digest_watch_options o = {.cluster = n->cluster,
                                     .group = n->group,
                                     .self = n->self,
                                     .members = node_members,
                                     .differs = differs,
                                     .ctx = n};
    n->digests = digest_watch_new(&o);
    digest_watch_tell(n->digests, state_at(n->state).index, state_digest(n->state));
}

static void open_watches(struct node *n)
{
    if (n->group == NULL) return;
    level_watch_applied(n);
    node_follow_recall(n);
    watch_digests(n);
    if (n->cluster == NULL) return;
    struct repair_options o = {.env = n->o.env, .cluster = n->cluster, .store = n->store};
    n->repair = repair_new(&o);
}

static void report_progress(void *ctx, struct progress_sink *sink)
{
    struct node *n = ctx;
    node_backup_report(n->backup, sink);
    node_rewrite_report(n->rewrite, sink);
}

static int open_broker(struct node *n)
{
    struct broker_parts parts = {.group = n->group,
                                 .state = n->state,
                                 .cluster = n->cluster,
                                 .self = n->self,
                                 .remote = node_site_is_remote(n),
                                 .apply_stands_still = &n->apply_watch.stands_still,
                                 .report_progress = report_progress,
                                 .ctx = n};
    int rc = broker_open(&n->o.broker, &parts, &n->broker);
    if (rc != 0) return rc;
    n->listen = (struct node_listen){.broker = n->broker,
                                     .group = n->group,
                                     .self = n->self,
                                     .remote = parts.remote,
                                     .options = &n->o.broker,
                                     .ready = n->o.ready,
                                     .ctx = n->o.ctx};
    broker_watcher(n->broker, &n->watcher);
    n->watcher.batch = watch_batch;
    n->watcher.result = watch_result;
    return 0;
}

/* It never ran: nothing is in flight. What needs turns of the loop to close (links, listeners) ends
 * with the process. */
static void node_abandon(struct node *n)
{
    if (n->broker != NULL || n->cluster != NULL) return;
    quarantine_unguard();
    close_store(n);
    keyring_close(&n->life.keyring);
    free(n);
}

int node_open(const struct node_options *o, struct node **out)
{
    CHECK(!o->clustered || o->deferred_sync_ns == 0);
    struct node *n = check_alloc(sizeof *n);
    n->o = *o;
    n->o.broker.env = o->env;
    n->o.broker.net = o->net;
    if (n->o.broker.server_name == NULL) n->o.broker.server_name = n->o.broker.server_id;
    env_timer_init(o->env, &n->check, check);
    node_trim_start(n);
    n->watcher.origin_ctx = n;
    uint64_t incarnation = 0, boots = 0;
    int rc = o->broker.jetstream ? open_jetstream(n) : 0;
    if (rc == 0 && n->group != NULL) {
        incarnation = group_facts(n->group)->incarnation;
        boots = group_facts(n->group)->boots;
    } else if (rc == 0) {
        incarnation = boots = boots_new_incarnation(o->env);
        n->self = boots_node_id(incarnation);
    }
    if (rc == 0) rc = node_peers_open(n, incarnation, boots);
    if (rc == 0) open_watches(n);
    if (rc == 0) rc = open_broker(n);
    if (rc == 0 && n->group != NULL) node_recovery_start(n);
    if (rc == 0 && n->group != NULL) rc = node_peers_start_group(n);
    if (rc != 0) {
        node_abandon(n);
        return rc;
    }
    if (n->group != NULL) {
        env_timer_start(&n->check, CHECK_NS);
        node_disk_start(n);
        n->backup = node_backup_new(n);
        level_watch_serve(n);
        n->rewrite = node_rewrite_new(n);
        node_site_start(n);
    }
    node_listen_start(&n->listen, o->clustered);
    *out = n;
    return 0;
}

struct broker *node_broker(struct node *n)
{
    return n->broker;
}
struct node_options *node_options(struct node *n)
{
    return &n->o;
}
int node_cluster_port(const struct node *n)
{
    return n->cluster == NULL ? 0 : cluster_port(n->cluster);
}

/* ---- stop ---- */

static void stop_cluster_done(void *ctx)
{
    struct node *n = ctx;
    if (n->state != NULL) state_close(n->state);
    if (n->store != NULL) store_close(n->store);
    node_backup_free(n->backup);
    node_life_close(&n->life);
    quarantine_unguard();
    node_catchup_free(n->catchup);
    keyring_close(&n->life.keyring);
    void (*stopped)(void *) = n->stopped;
    void *stopped_ctx = n->stopped_ctx;
    free(n->routes);
    free(n);
    stopped(stopped_ctx);
}
static void stop_flushed(void *ctx, struct store_at at)
{
    struct node *n = ctx;
    (void)at;
    repair_free(n->repair);
    digest_watch_free(n->digests);
    n->digests = NULL;
    if (n->group != NULL) {
        propose_abandon(n->group,
                        &(struct apply_result){.error = JS_CLUSTER_NOT_AVAILABLE, .detail = ""});
        group_close(n->group);
    }
    n->group = NULL;
    node_catchup_stop(n->catchup);
    if (n->cluster != NULL) {
        cluster_close(n->cluster, stop_cluster_done, n);
        return;
    }
    stop_cluster_done(n);
}
/* The next start replays what is not flushed, so a flush or an entry under way may end first. */
static void stop_flush(struct env_timer *t)
{
    struct node *n = CONTAINER_OF(t, struct node, last_flush);
    bool busy = n->state != NULL && (n->flush.running || state_paused(n->state));
    if (busy && n->last_flush_tries++ < LAST_FLUSH_TRIES) {
        env_timer_start(t, LAST_FLUSH_NS);
        return;
    }
    if (n->state != NULL && node_flush_last(n, stop_flushed, n)) return;
    stop_flushed(n, (struct store_at){0});
}
static void stop_broker_done(void *ctx)
{
    struct node *n = ctx;
    n->broker = NULL; /* freed; the group still tells of leaders until it is closed */
    if (n->o.closing != NULL) n->o.closing(n->o.ctx);
    n->closing = true;
    env_timer_init(n->o.env, &n->last_flush, stop_flush);
    stop_flush(&n->last_flush);
}
static void stop_handed_over(void *ctx)
{
    struct node *n = ctx;
    broker_close(n->broker, stop_broker_done, n);
}

void node_stop(struct node *n, void (*done)(void *ctx), void *ctx)
{
    CHECK(!n->stopping);
    n->stopping = true;
    node_life_stop(&n->life);
    n->stopped = done;
    n->stopped_ctx = ctx;
    env_timer_stop(&n->check);
    node_trim_stop(n);
    node_recovery_stop(n);
    node_history_stop(n);
    node_site_stop(n);
    node_unused_stop(n);
    node_listen_stop(&n->listen);
    node_backup_stop(n->backup);
    level_watch_stop(n);
    node_rewrite_free(n->rewrite);
    n->rewrite = NULL;
    node_disk_stop(n);
    if (n->group != NULL && n->o.clustered) {
        membership_leave(n->group);
        group_handover(n->group, 0, stop_handed_over, n);
        return;
    }
    stop_handed_over(n);
}
