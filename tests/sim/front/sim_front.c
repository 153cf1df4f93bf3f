/* sim_front.c - see sim_front.h. The hub's nodes suffer the faults of scenario `node`. Besides, the
 * fronts pause, and their connections to the hub break or drop packets. A front never dies, since
 * its clients would die with it. */
#include "tests/sim/front/sim_front.h"

#include <stdio.h>

#include "broker/broker_impl.h"
#include "broker/front/front.h"
#include "store/base/err.h"

#define LEAF_PORT 7422
#define START_NS (20 * NS_PER_S)
#define SETTLE_NS (120 * NS_PER_S)
#define SILENCE_NS (2 * NS_PER_S) /* The default of front_silence. */
#define STEP_NS (100 * NS_PER_MS)

static struct sim_front {
    struct js_world *world;
    unsigned machine;
    char name[4];
    struct sim_disk disk;
    struct sim_env *env;
    struct node_options options;
    struct node *node;
    struct leaf_url urls[JS_NODES];
    struct leaf_remote_options remote;
    uint64_t blocked_until_ns[JS_NODES + 1];
} fronts[FRONT_COUNT];
/* No front pauses before then, because the first dials of its clients would time out. */
static uint64_t connected_ns;

static void configure_hub(struct js_node *n)
{
    n->options.broker.leaf = (struct leaf_options){.host = "0.0.0.0", .port = LEAF_PORT};
    n->options.broker.leaf.no_advertise = true;
    n->options.allowance = 8; /* A purge takes several commands. */
}

static void open_front(void *ctx)
{
    struct sim_front *f = ctx;
    struct js_world *w = f->world;
    for (unsigned i = 0; i < w->nodes; i++)
        f->urls[i] = (struct leaf_url){.host = w->node[i + 1].name, .port = LEAF_PORT};
    f->remote = (struct leaf_remote_options){.urls = f->urls, .url_count = w->nodes};
    f->options =
        (struct node_options){.env = &f->env->env,
                              .net = sim_net_attach(w->net, f->machine, f->env),
                              .broker = {.server_name = f->name,
                                         .version = "2.11.0",
                                         .host = "0.0.0.0",
                                         .port = JS_CLIENT_PORT,
                                         .http_port = -1,
                                         .accounts = accounts_new(),
                                         .leaf = {.remotes = &f->remote, .remote_count = 1}}};
    broker_make_id(f->options.env, &f->options.broker);
    int rc = node_open(&f->options, &f->node);
    if (rc != 0) sim_fail(w->sim, "front %s: open: %s", f->name, err_text(rc));
}

static void start_front(struct js_world *w, struct sim_front *f)
{
    f->world = w;
    f->machine = FRONT_MACHINE + (unsigned)(f - fronts);
    snprintf(f->name, sizeof f->name, "f%u", f->machine);
    sim_disk_init(&f->disk, w->sim);
    f->env = sim_env_new(w->sim, &f->disk, f->machine);
    if (!sim_env_call(f->env, open_front, f)) sim_fail(w->sim, "a front died");
}

static void block(struct sim_front *f, unsigned node, uint64_t ns, bool to_hub, bool to_front)
{
    struct js_world *w = f->world;
    f->blocked_until_ns[node] = w->sim->now_ns + ns;
    if (to_hub) sim_net_block(w->net, f->machine, node, true);
    if (to_front) sim_net_block(w->net, node, f->machine, true);
}

/* Ends the blocks whose time is over, and adds a fault with this chance. */
static void disturb(struct sim_front *f, unsigned per_mille)
{
    struct js_world *w = f->world;
    struct sim *s = w->sim;
    for (unsigned node = 1; node <= w->nodes; node++) {
        if (f->blocked_until_ns[node] == 0 || f->blocked_until_ns[node] > s->now_ns) continue;
        f->blocked_until_ns[node] = 0;
        sim_net_block(w->net, f->machine, node, false);
        sim_net_block(w->net, node, f->machine, false);
    }
    if (!sim_chance(s, per_mille)) return;
    unsigned node = (unsigned)sim_between(s, 1, w->nodes);
    uint64_t ns = sim_log_uniform(s, 200 * NS_PER_MS, FAULT_PAUSE_NS_MAX);
    uint64_t kind = sim_below(s, 10);
    if (kind >= 8) ns += SILENCE_NS;
    sim_trace(s, "front %s and node %u: fault %u for %u ms", f->name, node, (unsigned)kind,
              (unsigned)(ns / NS_PER_MS));
    if (kind == 0) {
        if (f->env->paused_until_ns < s->now_ns && connected_ns < s->now_ns)
            f->env->paused_until_ns = s->now_ns + ns;
    } else if (kind <= 3) {
        sim_net_break(w->net, f->machine, node);
    } else {
        bool from_all = kind == 9 && sim_chance(s, 300);
        for (unsigned each = 1; each <= w->nodes; each++) {
            if (each == node || from_all) block(f, each, ns, kind != 4, kind != 5);
        }
    }
}

static void step(struct sim *s, unsigned per_mille)
{
    sim_run(s, s->now_ns + sim_below(s, 2 * STEP_NS));
    for (struct sim_front *f = fronts; f < ARRAY_END(fronts); f++)
        disturb(f, per_mille);
}

static const char *waiting(void)
{
    const char *what = sim_front_clients_waiting();
    if (what == NULL) what = sim_front_owners_waiting();
    return what != NULL ? what : sim_front_workers_waiting();
}

void sim_front_run(struct sim *s, unsigned nodes)
{
    struct js_world *w = check_alloc(sizeof *w);
    w->sim = s;
    w->nodes = nodes == 0 ? 3 : nodes > JS_NODES ? JS_NODES : nodes;
    w->log_bytes_max = sim_chance(s, 500) ? GIB(1) : sim_log_uniform(s, KIB(8), KIB(256));
    w->configure = configure_hub;
    w->leases = sim_js_seed_has_leases(s);
    w->publishing = true;
    sim_js_build(w);
    for (struct sim_front *f = fronts; f < ARRAY_END(fronts); f++)
        start_front(w, f);
    if (!sim_env_call(w->client_env, sim_front_clients_start, w)) sim_fail(s, "the clients died");
    while (!sim_front_clients_ready()) {
        if (s->now_ns > START_NS) sim_fail(s, "the streams were not created");
        step(s, 0);
    }
    if (!sim_env_call(w->client_env, sim_front_channels_start, w)) sim_fail(s, "the clients died");
    if (!sim_env_call(w->client_env, sim_front_owners_start, w)) sim_fail(s, "the clients died");
    if (!sim_env_call(w->client_env, sim_front_workers_start, w)) sim_fail(s, "the clients died");
    connected_ns = s->now_ns + 20 * NS_PER_MS;
    const struct fault_target target = sim_js_fault_target(w);
    unsigned per_mille = (unsigned)sim_log_uniform(s, 20, 300);
    for (uint64_t end_ns = s->now_ns + sim_faults_start(s, &target); s->now_ns < end_ns;)
        step(s, per_mille);
    w->calm = true;
    w->publishing = false;
    sim_faults_stop();
    /* Among other faults a resident is seldom reachable for so long, so this one comes alone. */
    block(&fronts[sim_below(s, FRONT_COUNT)], (unsigned)sim_between(s, 1, w->nodes), 2 * SILENCE_NS,
          true, true);
    for (uint64_t end_ns = s->now_ns + SETTLE_NS; waiting() != NULL;) {
        if (s->now_ns > end_ns) sim_fail(s, "when all is well, %s", waiting());
        step(s, 0);
    }
    for (struct sim_front *f = fronts; f < ARRAY_END(fronts); f++) {
        struct front_figures figures = front_figures(node_broker(f->node)->front);
        sim_trace(s, "front %s: %u switches, %u requests sent again", f->name,
                  (unsigned)figures.switches, (unsigned)figures.resent);
    }
}
