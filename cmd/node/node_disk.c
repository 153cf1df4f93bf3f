#include "cmd/node/node_disk.h"

#include "cluster/recovery/reserve.h"
#include "cmd/node/node_impl.h"
#include "store/upkeep/upkeep_space.h"

#define FLUSH_SHARE 32 /* of the disk */
#define EXHAUSTED_BYTES KIB(256)
#define FLUSH_NS (5 * NS_PER_S) /* so long apply may wait for a store that is only busy */

/* Nobody waits for the store's writes until its memory is full; then apply does. */
static struct disk_load load(void *ctx)
{
    struct node *n = ctx;
    uint64_t log = group_log_overdue_ns(n->group), apply = group_apply_waiting_ns(n->group);
    return (struct disk_load){.unwritten = store_unwritten(n->store) +
                                           2 * propose_outstanding(n->group), /* log and store */
                              .writing_ns = apply > log + FLUSH_NS ? apply - FLUSH_NS : log,
                              .log_writing_ns = log,
                              .follows =
                                  group_leader(n->group) != 0 && group_leader(n->group) != n->self};
}

static void measured(void *ctx, uint64_t total, uint64_t left, uint64_t limit)
{
    struct node *n = ctx;
    struct reserve *reserve = n->disk.reserve;
    reserve_update(reserve, total, left, limit, upkeep_space_needed(n->store));
    struct upkeep_space space = {.free_bytes = left, .limit_bytes = limit, .full = n->disk.full};
    space.unwritten_bytes = store_unwritten(n->store);
    if (left < limit) space.reserve_bytes = reserve_for_rewrites(reserve);
    upkeep_space_measured(n->store, space);
    n->disk.exhausted = left < EXHAUSTED_BYTES;
    n->disk.free_bytes = left > limit ? left - limit : 0;
    broker_disk_space(n->broker, n->disk.full, n->disk.free_bytes);
}

static bool log_is_full(void *ctx)
{
    struct node *n = ctx;
    return group_log_full(n->group);
}

static void pause_log(void *ctx, bool paused)
{
    struct node *n = ctx;
    propose_pause(n->group, paused);
}

static void full(void *ctx, bool now)
{
    struct node *n = ctx;
    n->disk.full = now;
    broker_disk_space(n->broker, n->disk.full, n->disk.free_bytes);
}

/* What is deleted gives its room back with a flush. */
static void low(void *ctx)
{
    struct node *n = ctx;
    node_life_trim(&n->life);
    node_flush_upkeep(n);
}

/* Not group_leads: who is elected while its store hangs never gets that far. */
static void apart(void *ctx, bool now)
{
    struct node *n = ctx;
    broker_apart(n->broker, now);
    if (!now || group_leader(n->group) != n->self) return;
    /* Every other time any voter will do, in case the healthy one lags. */
    n->disk.aims = !n->disk.aims;
    group_handover(n->group, n->disk.aims ? disk_watch_healthy_voter(n->disk.watch) : 0, NULL,
                   NULL);
}

void node_disk_start(struct node *n)
{
    if (n->o.disk_reserve == 0 || n->life.phase == PHASE_AWAITING_PEER) return;
    char log_dir[QUARANTINE_PATH_BYTES];
    quarantine_path(n->life.quarantine.dir, "log", log_dir);
    n->disk.reserve = reserve_new(n->o.env, log_dir);
    struct disk_watch_options w = {.env = n->o.env,
                                   .dir = n->life.quarantine.dir,
                                   .reserve = n->o.disk_reserve,
                                   .cluster = n->cluster,
                                   .self = n->self,
                                   .members = node_members,
                                   .load = load,
                                   .measured = measured,
                                   .log_full = log_is_full,
                                   .pause = pause_log,
                                   .full = full,
                                   .low = low,
                                   .apart = apart,
                                   .ctx = n};
    n->disk.watch = disk_watch_new(&w);
}

void node_disk_stop(struct node *n)
{
    disk_watch_free(n->disk.watch);
    reserve_free(n->disk.reserve);
    n->disk = (struct node_disk){0};
}

uint64_t node_disk_flush_bytes(struct env *env, const char *dir)
{
    uint64_t total = 0, left = 0;
    int rc = env->ops->disk_space(env, dir, &total, &left);
    return rc != 0 || total / FLUSH_SHARE >= MIB(128) ? 0 : total / FLUSH_SHARE;
}
