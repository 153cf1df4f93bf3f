/* sim_js.c - see sim_js.h. */
#include "tests/sim/node/sim_js.h"

#include <stdio.h>
#include <stdlib.h>

#include "cmd/node/node_impl.h"
#include "store/base/err.h"
#include "tests/sim/node/sim_operator.h"

#define START_NS (15 * NS_PER_S)
#define JOIN_NS (10 * NS_PER_S)
#define SETTLE_NS (30 * NS_PER_S)
#define CHECK_NS (600 * NS_PER_S) /* Reads each message through each node. */

static void start_node(struct js_node *n);
static void down(struct js_node *n, enum sim_crash how);

/* ---- processes ---- */

/* A flush makes no call to the simulated disk, which ends processes in the middle of other work. */
static void die_in_flush(void *ctx)
{
    struct js_node *n = ctx;
    if (n->dies_in_flush && !n->world->calm) sim_die(n->world->sim);
}

static int
open_kv(void *ctx, struct env *env, const char *dir, uint64_t cache_bytes, struct kv **out)
{
    struct js_node *n = ctx;
    (void)cache_bytes;
    int rc = sim_kv_open(n->kv, env, dir, out);
    if (sim_kv_now(n->kv) != NULL) mem_kv_on_flush(sim_kv_now(n->kv), die_in_flush, n);
    return rc;
}

struct node_event {
    struct sim_event event;
    struct js_node *node;
};

/* A checkpoint is adopted, or damage was met: the process starts itself again, here and now. */
static void restart(void *ctx)
{
    struct js_node *n = ctx;
    n->restarting = true;
    sim_die(n->world->sim);
}
static void begins(struct sim_env *e)
{
    struct js_node *n = e->owner;
    if (n->node != NULL) quarantine_guard(&n->node->life.quarantine);
    sim_js_bound_begin(n);
}

static void ends(struct sim_env *e)
{
    sim_js_bound_check(e->owner);
}

/* One run in three uses encryption. At every second start a node changes its key, or in half of
 * those runs switches encryption on or off. The changes end before a node could have so many
 * unfinished ones that it refuses another. */
static struct keyring_secrets secrets_of(struct js_node *n)
{
    uint64_t seed = n->world->sim->seed;
    bool first = (n->starts + n->number) / 2 % 2 == 0;
    if (n->starts < 2 * (CIPHER_KEYS_MAX - 2)) n->starts++;
    const char *other = seed % 2 == 0 ? JS_OTHER_KEY : NULL;
    if (seed % 3 != 0) return (struct keyring_secrets){0};
    return (struct keyring_secrets){
        .key = first ? JS_KEY : other, .prev_key = first ? other : JS_KEY, .cost = 1};
}

static void fill_options(struct js_node *n)
{
    struct js_world *w = n->world;
    struct cluster_route *routes = check_alloc(w->nodes * sizeof *routes);
    for (unsigned i = 0; i < w->nodes; i++) {
        snprintf(routes[i].host, sizeof routes[i].host, "n%u", i + 1);
        routes[i].port = 6222;
    }
    struct node_options *o = &n->options;
    *o = (struct node_options){
        .env = &n->env->env,
        .net = sim_net_attach(w->net, n->number, n->env),
        .kv_open = open_kv,
        .kv_ctx = n,
        .broker = {.server_name = n->name,
                   .read_leases = w->leases,
                   .version = "2.11.0",
                   .cluster_name = w->nodes > 1 ? "C" : NULL,
                   .host = "0.0.0.0",
                   .port = JS_CLIENT_PORT,
                   .http_port = -1,
                   .accounts = accounts_new(),
                   .jetstream = true,
                   .store_dir = "store",
                   .js_max_memory = INT64_MAX,
                   .js_max_file = INT64_MAX},
        .store_dir = "store",
        .secrets = secrets_of(n),
        .clustered = w->nodes > 1,
        .cluster.cluster_name = "C",
        .cluster.host = "0.0.0.0",
        .cluster.port = 6222,
        .cluster.routes = routes,
        .cluster.route_count = w->nodes,
        .voter_wait_ns = JS_VOTER_WAIT_NS,
        /* With the small budget, message ids, TTLs and pending acks are paged. */
        .budget_bytes = (w->sim->seed + n->number) % 2 == 0 ? MIB(4) : KIB(64),
        .apply_work = n->number % 2 == 0 ? 0 : 2 * n->number, /* Replicas pause at other places. */
        .log_bytes_max = w->log_bytes_max,
        .disk_reserve = w->fills ? (int64_t)FAULT_RESERVE : 0,
        .restart = restart,
        .ctx = n,
    };
    if (w->bulk) o->budget_bytes = MIB(160) * n->number;
    if (w->bulk) o->apply_work = 0;
    if (w->configure != NULL) w->configure(n);
    accounts_global(o->broker.accounts)->jetstream = true;
    broker_make_id(o->env, &o->broker);
}

static void open_node(void *ctx)
{
    struct js_node *n = ctx;
    fill_options(n);
    int rc = node_open(&n->options, &n->node);
    if (rc == E_IO && n->disk.failed) sim_die(n->world->sim);
    if (rc != 0) sim_fail(n->world->sim, "node %u: open: %s", n->number, err_text(rc));
}

static void down(struct js_node *n, enum sim_crash how)
{
    n->env = NULL;
    n->node = NULL;
    n->stopping = n->restarting = false;
    sim_net_detach(n->world->net, n->number, how == SIM_KILL);
    sim_disk_crash(&n->disk, how);
    sim_kv_crash(n->kv);
    if (n->world->rotten == n->number && sim_chance(n->world->sim, 300)) sim_js_rot(n->world);
}

static void restart_run(struct sim_event *event)
{
    struct js_node *n = ((struct node_event *)(void *)event)->node;
    if (n->env == NULL && n->number <= n->world->nodes) start_node(n);
}

static void restart_in(struct js_node *n, uint64_t ns)
{
    struct sim_event *event = sim_event_new(sizeof(struct node_event), restart_run);
    ((struct node_event *)(void *)event)->node = n;
    sim_at(n->world->sim, ns, NULL, event);
}
static void restart_later(struct js_node *n)
{
    restart_in(n, sim_log_uniform(n->world->sim, NS_PER_MS, 3 * NS_PER_S));
}

/* Its own disk ended it in the middle of a call. */
static void died(struct sim_env *e)
{
    struct js_node *n = e->owner;
    struct sim *s = n->world->sim;
    bool again = n->restarting;
    sim_trace(s, "node %u %s", n->number, again ? "starts itself again" : "dies in a call");
    n->world->adopted += again;
    down(n, again || sim_chance(s, 300) ? SIM_KILL : SIM_POWER);
    restart_in(n, again ? 0 : sim_log_uniform(s, NS_PER_MS, 3 * NS_PER_S));
}

static void start_node(struct js_node *n)
{
    struct js_world *w = n->world;
    n->env = sim_env_new(w->sim, &n->disk, n->number);
    n->env->owner = n;
    n->env->begins = begins;
    n->env->ends = ends;
    n->env->died = died;
    if (!w->calm && sim_chance(w->sim, 100)) n->disk.die_in = sim_between(w->sim, 1, 15);
    n->dies_in_flush = !w->calm && sim_chance(w->sim, 100);
    if (!sim_env_call(n->env, open_node, n)) return;
    sim_trace(w->sim, "node %u starts", n->number);
}

/* ---- faults ---- */

static struct js_node *node_at(void *world, unsigned number)
{
    return &((struct js_world *)world)->node[number];
}
static struct sim_env *fault_env(void *world, unsigned number)
{
    return node_at(world, number)->env;
}
static struct sim_disk *fault_disk(void *world, unsigned number)
{
    return &node_at(world, number)->disk;
}
static void fault_start(void *world, unsigned number)
{
    start_node(node_at(world, number));
}
static void fault_crash(void *world, unsigned number, enum sim_crash how)
{
    struct js_node *n = node_at(world, number);
    sim_env_crash(n->env);
    down(n, how);
}
static void stopped_run(struct sim_event *event)
{
    struct js_node *n = ((struct node_event *)(void *)event)->node;
    sim_trace(n->world->sim, "node %u has stopped", n->number);
    sim_env_crash(n->env);
    down(n, SIM_KILL);
    restart_later(n);
}
/* In its own turn; its end comes from the world. */
static void stopped(void *ctx)
{
    struct js_node *n = ctx;
    struct sim_event *event = sim_event_new(sizeof(struct node_event), stopped_run);
    ((struct node_event *)(void *)event)->node = n;
    n->node = NULL;
    sim_at(n->world->sim, 0, NULL, event);
}
/* One of them stops as an operator stops it. */
static void fault_hand_over(void *world, unsigned number)
{
    struct js_node *n = node_at(world, number);
    if (n->node == NULL || n->stopping || !sim_chance(n->world->sim, 400)) return;
    sim_trace(n->world->sim, "node %u is told to stop", number);
    n->stopping = true;
    node_stop(n->node, stopped, n);
}
static void fault_block(void *world, unsigned from, unsigned to, bool blocked)
{
    sim_net_block(((struct js_world *)world)->net, from, to, blocked);
}
static void fault_reset(void *world, unsigned a, unsigned b)
{
    sim_net_break(((struct js_world *)world)->net, a, b);
}
static void fault_rot(void *world)
{
    sim_js_rot(world);
}
static void fault_latency(void *world, uint64_t low_ns, uint64_t high_ns)
{
    sim_net_latency(((struct js_world *)world)->net, low_ns, high_ns);
}

/* One node's disk, before anything else goes wrong. It is somebody new, and a voter again. */
static void lose_disk(struct js_world *w)
{
    struct js_node *n = &w->node[sim_between(w->sim, 1, w->nodes)];
    sim_trace(w->sim, "node %u loses its disk", n->number);
    if (n->env != NULL) sim_env_crash(n->env); /* it may be down */
    down(n, SIM_KILL);
    sim_disk_init(&n->disk, w->sim);
    n->kv = sim_kv_new();
    restart_later(n);
    sim_run(w->sim, w->sim->now_ns + JOIN_NS);
}

void sim_js_crash(struct js_node *n, enum sim_crash how)
{
    fault_crash(n->world, n->number, how);
}

void sim_js_start(struct js_node *n)
{
    start_node(n);
}

void sim_js_restart(struct js_node *n)
{
    fault_crash(n->world, n->number, SIM_POWER);
    start_node(n);
}

void sim_js_replace_disks(struct js_world *w)
{
    for (struct js_node *n = &w->node[1]; n <= &w->node[w->nodes]; n++) {
        fault_crash(w, n->number, SIM_KILL);
        sim_disk_init(&n->disk, w->sim);
        n->kv = sim_kv_new();
    }
    for (unsigned i = 1; i <= w->nodes; i++) {
        start_node(&w->node[i]);
    }
}

/* ---- a run ---- */

struct fault_target sim_js_fault_target(struct js_world *w)
{
    struct fault_target target = {.world = w,
                                  .nodes = w->nodes,
                                  .env = fault_env,
                                  .disk = fault_disk,
                                  .start = fault_start,
                                  .crash = fault_crash,
                                  .hand_over = fault_hand_over,
                                  .block = fault_block,
                                  .reset = fault_reset,
                                  .latency = fault_latency,
                                  .fills = w->fills,
                                  .rot = fault_rot};
    return target;
}

void sim_js_build(struct js_world *w)
{
    w->net = sim_net_new(w->sim);
    struct sim_disk *disk = check_alloc(sizeof *disk);
    sim_disk_init(disk, w->sim);
    w->client_env = sim_env_new(w->sim, disk, 0);
    w->client_net = sim_net_attach(w->net, 0, w->client_env);
    for (unsigned i = 1; i <= JS_NODES; i++) {
        struct js_node *n = &w->node[i];
        n->world = w;
        n->number = i;
        snprintf(n->name, sizeof n->name, "n%u", i);
        n->kv = sim_kv_new();
        sim_disk_init(&n->disk, w->sim);
        if (i <= w->nodes) start_node(n);
    }
}

static bool has_progress(const struct js_world *w)
{
    return w->acked > w->acked_before + 10;
}

static bool is_idle(const struct js_world *w)
{
    (void)w;
    return sim_js_work_idle();
}

static bool all_delivered(const struct js_world *w)
{
    return w->delivered == w->values_count;
}

/* Until it holds. Some seeds wait as long as they may, to see what a long calm brings. */
static bool comes(struct js_world *w, bool (*what)(const struct js_world *w), uint64_t ns)
{
    struct sim *s = w->sim;
    uint64_t until_ns = s->now_ns + ns;
    while (s->now_ns < until_ns && (w->patient || !what(w)))
        sim_run(s, s->now_ns + NS_PER_S / 2);
    return what(w);
}

/* Five has no common factor with the numbers that choose the budget and the encryption. */
bool sim_js_seed_has_leases(const struct sim *s)
{
    return s->seed % 5 < 2;
}

void sim_js_run(struct sim *s, unsigned nodes)
{
    struct js_world *w = check_alloc(sizeof *w);
    w->sim = s;
    w->nodes = nodes == 0 ? 3 : nodes > JS_NODES ? JS_NODES : nodes;
    w->log_bytes_max = sim_chance(s, 300) ? GIB(1) : sim_log_uniform(s, KIB(1), KIB(64));
    w->fills = sim_chance(s, 150);
    w->leases = sim_js_seed_has_leases(s);
    sim_js_build(w);
    struct fault_target target = sim_js_fault_target(w);
    w->publishing = true;
    sim_js_work_start(w);
    if (!comes(w, has_progress, START_NS)) sim_fail(s, "nothing was acknowledged at first");
    if (w->nodes > 1 && sim_chance(s, 200))
        lose_disk(w);
    else if (w->nodes == 3 && sim_chance(s, 200))
        sim_operator_restore(w, &target);
    else if (w->nodes == 3 && sim_chance(s, 80))
        sim_operator_scale(w, &target);
    else if (w->nodes > 2 && sim_chance(s, 400))
        w->rotten = (unsigned)sim_between(s, 1, w->nodes);
    uint64_t faults_ns = sim_faults_start(s, &target);
    sim_run(s, s->now_ns + faults_ns);
    w->calm = true;
    w->patient = sim_chance(s, 100);
    sim_faults_stop();
    sim_run(s, s->now_ns + FAULT_PAUSE_NS_MAX);
    w->acked_before = w->acked;
    if (!comes(w, has_progress, SETTLE_NS)) sim_fail(s, "no progress when all is well");
    w->publishing = false;
    if (!comes(w, is_idle, SETTLE_NS)) sim_fail(s, "a publish or copy is late when all is well");
    /* What was on its way to a node that takes a checkpoint comes after an ack_wait, or several. */
    (void)comes(w, all_delivered, 3 * SETTLE_NS); /* the last look tells which isn't */
    sim_js_check_start(w);
    sim_run(s, s->now_ns + CHECK_NS);
    if (!s->stop) sim_fail(s, "the last look didn't end");
    sim_trace(
        s,
        "%llu acknowledged, %llu consumed, %llu reads, %llu swaps, %llu without an answer in time",
        (unsigned long long)w->acked, (unsigned long long)w->consumed, (unsigned long long)w->reads,
        (unsigned long long)w->swaps, (unsigned long long)w->timeouts);
}

void sim_js_bulk_run(struct sim *s, unsigned nodes)
{
    struct js_world *w = check_alloc(sizeof *w);
    w->sim = s;
    w->nodes = nodes == 0 ? 3 : nodes > JS_NODES ? JS_NODES : nodes;
    w->log_bytes_max = GIB(1);
    w->bulk = w->calm = true;
    sim_js_build(w);
    sim_run(s, START_NS); /* The cluster forms. */
    sim_js_work_start(w);
    if (!comes(w, is_idle, CHECK_NS)) sim_fail(s, "the bulk requests did not end");
    sim_trace(s, "at most %llu units of work in a loop iteration", (unsigned long long)w->work_most);
}
