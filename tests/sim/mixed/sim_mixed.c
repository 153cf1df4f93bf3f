/* sim_mixed.c - see sim_mixed.h.
 *
 * The workloads of a seed run their rounds at the same time. Between two phases, nodes crash during
 * a round of acks, which the clients then repeat. Then `gannet backup` runs during a round, all
 * disks are replaced, `gannet restore` runs, and the workloads continue on the restored cluster. No
 * node fails during another round, so every request must be answered.
 *
 * In half of the seeds, `gannet backup --follow` archives the rounds after the backup, and the
 * restore is to a random instant in the last of them. In half of those, the nodes hold the previous
 * feature level until some time between the backup and that instant. */
#include "tests/sim/mixed/sim_mixed.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/broker_impl.h"
#include "cmd/node/node_impl.h"
#include "tests/sim/mixed/sim_driver.h"
#include "tests/sim/mixed/sim_tool.h"

#define START_NS (15 * NS_PER_S) /* For the cluster to form. */
#define STEP_NS NS_PER_MS
#define WORKLOADS 3               /* Of PLAN_WORKLOADS, in one seed. */
#define ROUNDS 8                  /* Of each workload in a phase. */
#define ARCHIVE_NS (2 * NS_PER_S) /* For the archive to pass the time of the last answer. */
#define QUIET_NS (300 * NS_PER_MS)
/* The bound on a node's work for a round of acks that remove nothing. */
#define WORK_BASE 2000
#define WORK_PER_ACK 20

struct mixed {
    struct js_world world;
    int64_t allowance;
    bool holds_level;
    uint64_t busy_ns; /* The last time at which a driver was at work beside a following backup. */
    struct driver *drivers[WORKLOADS];
    struct driver_counts counts;
};

static void configure(struct js_node *n)
{
    static char name[] = TOOL_USER, client[] = "client";
    struct mixed *m = CONTAINER_OF(n->world, struct mixed, world);
    struct broker_options *broker = &n->options.broker;
    struct broker_user *users = check_alloc(2 * sizeof *users);
    users[0] = (struct broker_user){name, name, .account = accounts_system(broker->accounts)};
    users[1] = (struct broker_user){client, client, .account = accounts_global(broker->accounts)};
    broker->users = users;
    broker->user_count = 2;
    broker->no_auth_user = &users[1];
    broker->held_level = m->holds_level ? LEVEL_NEWEST - 1 : 0;
    n->options.budget_bytes = KIB(64);
    n->options.allowance = m->allowance;
}

static unsigned any_node(const struct mixed *m)
{
    return (unsigned)sim_between(m->world.sim, 1, m->world.nodes);
}

static void run_for(const struct mixed *m, uint64_t ns)
{
    sim_run(m->world.sim, m->world.sim->now_ns + ns);
}

/* Hides the nodes' lag from them. With a budget 256 times below the least that a config allows, one
 * node's apply can be seconds behind, and the node would rightly disconnect its clients. */
static void forget_lag(const struct js_world *w)
{
    for (unsigned i = 1; i <= w->nodes; i++) {
        const struct node *n = w->node[i].node;
        if (n != NULL && n->broker != NULL) n->broker->monitor.lag.count = 0;
    }
}

/* Each driver has a deadline of its own. */
static void await_drivers(const struct mixed *m)
{
    for (unsigned i = 0; i < WORKLOADS; i++) {
        while (!sim_driver_idle(m->drivers[i])) {
            run_for(m, STEP_NS);
            forget_lag(&m->world);
        }
    }
}

static void for_all(const struct mixed *m, void (*start)(struct driver *d))
{
    for (unsigned i = 0; i < WORKLOADS; i++) {
        start(m->drivers[i]);
    }
    await_drivers(m);
}

static void start_rounds(const struct mixed *m, enum plan_mode mode, unsigned rounds)
{
    for (unsigned i = 0; i < WORKLOADS; i++) {
        sim_driver_run(m->drivers[i], mode, rounds);
    }
}

static void run_rounds(const struct mixed *m, enum plan_mode mode, unsigned rounds)
{
    start_rounds(m, mode, rounds);
    await_drivers(m);
}

/* Waits until no node works. */
static void await_quiet(const struct mixed *m)
{
    const struct js_world *w = &m->world;
    for (uint64_t before = UINT64_MAX;; run_for(m, QUIET_NS)) {
        uint64_t work = 0;
        for (unsigned i = 1; i <= w->nodes; i++) {
            work += sim_js_bound_work(&w->node[i]);
        }
        if (work == before) return;
        before = work;
    }
}

/* Apply pauses between commands, so the bound of a loop iteration doesn't see that many commands
 * each do too much. Their total shows it, if nothing else runs. */
static void run_idle_acks(const struct mixed *m, struct driver *d)
{
    char why[128];
    uint64_t work = 0;
    await_quiet(m);
    sim_driver_run(d, PLAN_IDLE_ACKS, 1);
    await_drivers(m);
    uint64_t acks = sim_driver_idle_acks(d, &work);
    if (acks == 0) return;
    for (unsigned i = 0; i < WORKLOADS; i++) {
        if (sim_driver_copy_is_blocked(m->drivers[i])) return; /* Its tries would count too. */
    }
    snprintf(why, sizeof why, "%" PRIu64 " acks that remove nothing took %" PRIu64 " units of work",
             acks, work);
    sim_trace(m->world.sim, "%s", why);
    if (work > WORK_BASE + WORK_PER_ACK * acks) sim_driver_fail(d, why);
}

static void run_phase(const struct mixed *m)
{
    struct sim *s = m->world.sim;
    uint64_t latency_ns = sim_log_uniform(s, 20 * NS_PER_US, NS_PER_MS);
    sim_net_latency(m->world.net, latency_ns / 4, latency_ns);
    run_rounds(m, PLAN_CONCURRENT, (unsigned)sim_between(s, ROUNDS / 2, ROUNDS * 3 / 2));
    for (unsigned i = 0; i < 2 * WORKLOADS; i++) {
        run_idle_acks(m, m->drivers[i % WORKLOADS]);
    }
}

static void crash_some(struct mixed *m)
{
    struct js_world *w = &m->world;
    start_rounds(m, PLAN_CRASH, 1);
    run_for(m, sim_log_uniform(w->sim, 100 * NS_PER_US, 30 * NS_PER_MS));
    for_all(m, sim_driver_interrupt);
    for (unsigned i = 1; i <= w->nodes; i++) {
        if (sim_chance(w->sim, 600)) sim_js_restart(&w->node[i]);
    }
    run_for(m, START_NS);
    for_all(m, sim_driver_connect);
    for_all(m, sim_driver_resume);
}

/* The restored state must be that of the last round at some instant between the two times. */
static void restore(struct mixed *m, uint64_t from_ns, uint64_t to_ns, uint64_t until_ns)
{
    struct js_world *w = &m->world;
    await_drivers(m);
    sim_js_replace_disks(w);
    run_for(m, START_NS);
    sim_tool_restore(w, any_node(m), until_ns);
    for_all(m, sim_driver_connect);
    for (unsigned i = 0; i < WORKLOADS; i++) {
        sim_driver_audit_restored(m->drivers[i], from_ns, to_ns);
    }
    await_drivers(m);
    run_rounds(m, PLAN_READ_ALL, 1);
}

static uint64_t time_in_round(const struct mixed *m)
{
    return sim_log_uniform(m->world.sim, 20 * NS_PER_US, 20 * NS_PER_MS);
}

static void back_up_and_restore(struct mixed *m)
{
    struct js_world *w = &m->world;
    start_rounds(m, PLAN_BACKUP, 1);
    run_for(m, time_in_round(m));
    uint64_t from_ns = w->sim->now_ns;
    sim_tool_backup(w, any_node(m));
    restore(m, from_ns, w->sim->now_ns, 0);
}

static bool rounds_are_archived(void *ctx)
{
    struct mixed *m = ctx;
    forget_lag(&m->world);
    for (unsigned i = 0; i < WORKLOADS; i++) {
        if (!sim_driver_idle(m->drivers[i])) m->busy_ns = m->world.sim->now_ns;
    }
    return m->world.sim->now_ns > m->busy_ns + ARCHIVE_NS;
}

static void follow(struct mixed *m, unsigned node)
{
    m->busy_ns = m->world.sim->now_ns;
    sim_tool_follow(&m->world, node, rounds_are_archived, m);
}

/* Each run of the tool continues the archive, at any node unless the nodes have different keys.
 * They have keys in every third seed (sim_js.c). */
static void follow_rounds(struct mixed *m, unsigned node, enum plan_mode mode, unsigned rounds)
{
    start_rounds(m, mode, rounds);
    follow(m, m->world.sim->seed % 3 == 0 ? node : any_node(m));
}

static void follow_and_restore(struct mixed *m)
{
    struct js_world *w = &m->world;
    unsigned node = any_node(m);
    follow(m, node);
    start_rounds(m, PLAN_CONCURRENT, 1);
    run_for(m, time_in_round(m));
    sim_tool_backup(w, node);
    follow(m, node);
    follow_rounds(m, node, PLAN_CONCURRENT, (unsigned)sim_between(w->sim, 1, ROUNDS / 2));
    if (m->holds_level) {
        CHECK_EQ(state_level(w->node[node].node->state), LEVEL_NEWEST - 1);
        sim_tool_raise_level(w, node);
        m->holds_level = false;
    }
    follow_rounds(m, node, PLAN_CONCURRENT, (unsigned)sim_between(w->sim, 1, ROUNDS / 2));
    uint64_t until_ns = w->sim->now_ns + time_in_round(m);
    follow_rounds(m, node, PLAN_BACKUP, 1);
    restore(m, until_ns, until_ns, until_ns);
}

static void choose_workloads(struct mixed *m)
{
    unsigned chosen = 0;
    for (unsigned i = 0; i < PLAN_WORKLOADS; i++) {
        if (sim_below(m->world.sim, PLAN_WORKLOADS - i) < WORKLOADS - chosen)
            m->drivers[chosen++] = sim_driver_new(&m->world, i, &m->counts);
    }
}

void sim_mixed_run(struct sim *s, unsigned nodes)
{
    struct mixed *m = check_alloc(sizeof *m);
    struct js_world *w = &m->world;
    if (nodes == 0) nodes = sim_chance(s, 500) ? 1 : 3;
    bool follows = s->seed % 4 >= 2;
    /* The log's limit wins over the archive, so it must hold what comes between two requests. */
    uint64_t log_bytes_min = follows ? MIB(2) : KIB(256);
    *w = (struct js_world){.sim = s,
                           .nodes = nodes > JS_NODES ? JS_NODES : nodes,
                           .log_bytes_max = sim_log_uniform(s, log_bytes_min, MIB(4)),
                           .calm = true,
                           .configure = configure};
    m->holds_level = s->seed % 4 == 2;
    m->allowance = (int64_t)sim_log_uniform(s, 8, 256);
    sim_trace(s, "%u nodes, an allowance of %" PRId64, w->nodes, m->allowance);
    sim_js_build(w);
    choose_workloads(m);
    run_for(m, START_NS);
    for_all(m, sim_driver_connect);
    for_all(m, sim_driver_create);
    run_phase(m);
    crash_some(m);
    run_phase(m);
    (follows ? follow_and_restore : back_up_and_restore)(m);
    run_phase(m);
    sim_trace(s, "%u operations in %u rounds, %u of them between orders", m->counts.ops,
              m->counts.rounds, m->counts.between_orders);
}
