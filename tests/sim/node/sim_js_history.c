/* sim_js_history.c - scenario `history`. An operator salvages a node by mistake or for good
 * reason, starts a clone, or puts back an old copy of the whole cluster. Nodes restart meanwhile.
 *
 * No automatic step may take the last copy of an acknowledged entry out of service: some node must
 * have the entry in the log that it runs on, unless the operator has removed the last such disk. */
#include <stdio.h>
#include <xxhash.h>

#include "cluster/conflicts.h"
#include "cmd/node/node_impl.h"
#include "raft/salvage.h"
#include "tests/sim/node/sim_js.h"
#include "tests/sim/node/sim_js_log.h"

#define NODES 3
#define CLONE 4
#define STEP_NS (50 * NS_PER_MS)
#define SETTLE_NS (40 * NS_PER_S)
#define ENTRIES_MAX 200

struct volume {
    struct sim_disk disk;
    struct sim_kv *kv;
};

static struct {
    struct js_world *w;
    struct acknowledged {
        log_index index;
        log_term term;
        uint32_t bytes;   /* Each publish has another size. */
        unsigned holders; /* A bit for each machine. */
    } entries[ENTRIES_MAX];
    size_t count, sent;
    struct nats client;
    struct nats_request request;
    unsigned target;
    const char *subject;
    enum { PENDING, ACKNOWLEDGED, FAILED } outcome;
} run;

static struct group *group_of(unsigned number)
{
    const struct node *n = run.w->node[number].node;
    return n == NULL ? NULL : n->group;
}

/* ---- the invariant ---- */

static bool has_entry(const struct group *g, const struct acknowledged *e)
{
    if (e->index < log_first(sim_js_log(g))) return true; /* It has come with a checkpoint. */
    return e->index <= log_last(sim_js_log(g)) && log_term_at(sim_js_log(g), e->index) == e->term &&
           log_bytes_at(sim_js_log(g), e->index) == e->bytes;
}

static void check_entries(void)
{
    for (struct acknowledged *e = run.entries; e < run.entries + run.count; e++) {
        bool was_held = e->holders != 0;
        for (unsigned i = 1; i <= CLONE; i++) {
            if (group_of(i) == NULL) continue;
            e->holders &= ~(1U << i);
            e->holders |= (unsigned)has_entry(group_of(i), e) << i;
        }
        if (was_held && e->holders == 0)
            sim_fail(run.w->sim, "the last copy of entry %llu of term %llu is out of service",
                     (unsigned long long)e->index, (unsigned long long)e->term);
    }
}

static void pass(uint64_t ns)
{
    struct sim *s = run.w->sim;
    for (uint64_t end = s->now_ns + ns; s->now_ns < end;) {
        sim_run(s, s->now_ns + STEP_NS);
        check_entries();
    }
}

static void pass_some(void)
{
    pass(sim_log_uniform(run.w->sim, STEP_NS, 8 * NS_PER_S));
}

/* ---- the client ---- */

static void answered(struct nats_request *r, int rc, const struct nats_message *answer)
{
    (void)r;
    bool good = rc == 0 && answer->payload.bytes != 0 &&
                memmem(answer->payload.at, answer->payload.bytes, "\"error\"", 7) == NULL;
    run.outcome = good ? ACKNOWLEDGED : FAILED;
}

static void connected(struct nats *c)
{
    char payload[2000] = "{\"name\":\"S\"}";
    size_t bytes = run.subject[0] == 'S' ? 200 + run.sent++ % 1800 : strlen(payload);
    nats_request(c, &run.request, run.subject, NULL, payload, bytes, NS_PER_S);
}

static void disconnected(struct nats *c)
{
    (void)c;
    if (run.outcome == PENDING) run.outcome = FAILED;
}

static void dial(void *ctx)
{
    char host[8];
    (void)ctx;
    (void)snprintf(host, sizeof host, "n%u", run.target);
    nats_dial(&run.client, host, JS_CLIENT_PORT);
}

static void hang_up(void *ctx)
{
    (void)ctx;
    if (run.client.sock != NULL) nats_close(&run.client);
}

static bool ask(unsigned number, const char *subject)
{
    run.target = number;
    run.subject = subject;
    run.outcome = PENDING;
    run.request.done = answered;
    (void)sim_env_call(run.w->client_env, dial, NULL);
    while (run.outcome == PENDING) {
        sim_run(run.w->sim, run.w->sim->now_ns + NS_PER_MS);
    }
    bool good = run.outcome == ACKNOWLEDGED;
    (void)sim_env_call(run.w->client_env, hang_up, NULL);
    sim_run(run.w->sim, run.w->sim->now_ns + NS_PER_MS);
    return good;
}

static bool publish(unsigned number)
{
    bool good = ask(number, "S") && group_of(number) != NULL && run.count < ENTRIES_MAX;
    if (good) {
        const struct group *g = group_of(number);
        log_index at = group_applied(g);
        run.entries[run.count++] = (struct acknowledged){
            at, log_term_at(sim_js_log(g), at), log_bytes_at(sim_js_log(g), at), 1U << number};
    }
    pass(STEP_NS);
    return good;
}

static void must_publish(unsigned number, const char *when)
{
    uint64_t end = run.w->sim->now_ns + SETTLE_NS;
    while (!publish(number)) {
        if (run.w->sim->now_ns > end)
            sim_fail(run.w->sim, "node %u acknowledges nothing %s", number, when);
    }
}

/* ---- the operator ---- */

static void stop(unsigned number)
{
    while (run.w->node[number].env == NULL && number != CLONE) {
        pass(STEP_NS); /* It is restarting itself. */
    }
    if (run.w->node[number].env != NULL) sim_js_crash(&run.w->node[number], SIM_KILL);
}

static void start(unsigned number)
{
    if (run.w->node[number].env == NULL) sim_js_start(&run.w->node[number]);
}

static void restart(unsigned number)
{
    stop(number);
    pass_some();
    start(number);
}

static struct volume copy_volume(unsigned number)
{
    struct volume v = {.kv = sim_kv_copy(run.w->node[number].kv)};
    sim_disk_copy(&v.disk, &run.w->node[number].disk);
    return v;
}

static void put_volume(unsigned number, struct volume v)
{
    run.w->node[number].disk = v.disk;
    run.w->node[number].kv = v.kv;
    for (size_t i = 0; i < run.count; i++) {
        run.entries[i].holders &= ~(1U << number);
    }
}

static void empty_volume(unsigned number)
{
    struct volume v = {.kv = sim_kv_new()};
    sim_disk_init(&v.disk, run.w->sim);
    stop(number);
    put_volume(number, v);
}

static void fork_log(void *env)
{
    struct log *log = NULL;
    const struct log_options lo = {
        .env = env, .dir = "store/jetstream/log", .identity = XXH3_64bits("gannet", 6)};
    CHECK(log_open(&lo, &log) == 0);
    const struct salvage_options o = {
        .env = env, .dir = lo.dir, .self = boots_node_id(log_facts(log)->incarnation)};
    CHECK(salvage_fork(&o, log) == 0);
}

static void salvage(unsigned number)
{
    struct sim_disk *disk = &run.w->node[number].disk;
    struct sim_env *tool = sim_env_new(run.w->sim, disk, number);
    sim_trace(run.w->sim, "node %u is salvaged", number);
    CHECK(sim_env_call(tool, fork_log, &tool->env));
    pass(NS_PER_S);
    sim_env_crash(tool);
    sim_disk_crash(disk, SIM_KILL);
}

static bool is_whole(void)
{
    for (unsigned i = 1; i <= NODES; i++) {
        struct group_member members[LIMIT_VOTERS * 2];
        if (group_of(i) == NULL || group_leader(group_of(i)) == 0) return false;
        if (group_members(group_of(i), members, ARRAY_COUNT(members)) != NODES) return false;
        for (unsigned k = 0; k < NODES; k++) {
            if (!members[k].voter || members[k].away || members[k].waits) return false;
        }
    }
    return true;
}

static void settle(const char *after)
{
    for (uint64_t end = run.w->sim->now_ns + SETTLE_NS; !is_whole(); pass(STEP_NS)) {
        if (run.w->sim->now_ns > end) sim_fail(run.w->sim, "no cluster of three after %s", after);
    }
    for (unsigned i = 1; i <= NODES; i++) {
        must_publish(i, after);
    }
}

static bool reports_conflict(unsigned number)
{
    char text[CONFLICT_TEXT_BYTES];
    size_t at = 0;
    const struct node *n = run.w->node[number].node;
    return n != NULL && conflicts_next(n->cluster, &at, text);
}

static void expect_conflict(unsigned a, unsigned b)
{
    pass(6 * NS_PER_S);
    if (!reports_conflict(a) || !reports_conflict(b))
        sim_fail(run.w->sim, "nodes %u and %u do not both report their conflict", a, b);
}

/* ---- the faults: `odd` is one node, and a and b are the other two ---- */

static void mistaken_salvage(unsigned odd, unsigned a, unsigned b)
{
    struct sim *s = run.w->sim;
    stop(odd);
    must_publish(a, "without the third node");
    salvage(odd);
    if (sim_chance(s, 500)) stop(b); /* The first meeting may find no majority. */
    pass_some();
    start(odd);
    pass_some();
    start(b);
    for (uint64_t rounds = sim_between(s, 1, 4); rounds-- != 0;) {
        must_publish(a, "beside a salvaged node");
        (void)publish(odd);
        pass_some();
        restart((unsigned)sim_between(s, 1, NODES));
    }
    expect_conflict(a, odd);
    empty_volume(odd);
    start(odd);
}

static void needed_salvage(unsigned odd, unsigned a, unsigned b)
{
    bool lags = sim_chance(run.w->sim, 600);
    if (lags) stop(odd);
    if (lags) must_publish(a, "without the third node");
    stop(a);
    stop(b);
    if (!lags) stop(odd);
    salvage(odd);
    start(odd);
    must_publish(odd, "after its salvage");
    start(a);
    pass_some();
    start(b);
    pass(10 * NS_PER_S);
    if (!lags) return;
    if (publish(a) || publish(b))
        sim_fail(run.w->sim, "the old nodes serve beside the salvaged one");
    expect_conflict(a, odd);
    bool keeps_old = sim_chance(run.w->sim, 500);
    empty_volume(keeps_old ? odd : a);
    if (!keeps_old) empty_volume(b);
    for (unsigned i = 1; i <= NODES; i++) {
        start(i);
    }
}

static void cloned_node(unsigned odd, unsigned a, unsigned b)
{
    struct js_node *clone = &run.w->node[CLONE];
    stop(odd);
    put_volume(CLONE, copy_volume(odd));
    start(odd);
    settle("the snapshot");
    (void)snprintf(clone->name, sizeof clone->name, "%s", run.w->node[odd].name);
    for (uint64_t starts = sim_between(run.w->sim, 1, 3); starts-- != 0;) {
        restart(CLONE);
    }
    expect_conflict(odd, CLONE);
    unsigned starts = run.w->adopted;
    restart(sim_chance(run.w->sim, 500) ? odd : b);
    settle("a restart beside the clone");
    if (publish(CLONE)) sim_fail(run.w->sim, "the clone serves");
    must_publish(a, "beside the clone");
    if (run.w->adopted != starts) sim_fail(run.w->sim, "the clone has made a node restart");
    stop(CLONE);
}

/* The whole cluster is put back, and later one of the newer volumes turns up. */
static void old_copy(unsigned odd, unsigned a, unsigned b)
{
    struct volume old[NODES + 1];
    for (unsigned i = 1; i <= NODES; i++) {
        stop(i);
    }
    for (unsigned i = 1; i <= NODES; i++) {
        old[i] = copy_volume(i);
        start(i);
    }
    settle("the snapshots");
    pass(2 * NS_PER_S);
    for (unsigned i = 1; i <= NODES; i++) {
        stop(i);
    }
    struct volume newer = copy_volume(odd);
    for (unsigned i = 1; i <= NODES; i++) {
        put_volume(i, old[i]);
    }
    for (unsigned i = 1; i <= NODES; i++) {
        start(i);
    }
    for (uint64_t count = sim_between(run.w->sim, 1, 8); count-- != 0;) {
        must_publish(b, "after the restore");
    }
    if (sim_chance(run.w->sim, 500)) restart(odd);
    pass_some();
    stop(odd);
    put_volume(odd, newer);
    start(odd);
    expect_conflict(a, odd);
    empty_volume(odd);
    start(odd);
}

static void without_keys(struct js_node *n)
{
    n->options.secrets = (struct keyring_secrets){0};
}

void sim_js_history_run(struct sim *s, unsigned nodes)
{
    static void (*const faults[])(unsigned, unsigned, unsigned) = {mistaken_salvage, needed_salvage,
                                                                   cloned_node, old_copy};
    struct js_world *w = run.w = check_alloc(sizeof *w);
    (void)nodes;
    *w = (struct js_world){
        .sim = s, .nodes = NODES, .log_bytes_max = GIB(1), .calm = true, .configure = without_keys};
    s->restored = true;
    sim_js_build(w);
    nats_init(&run.client, &w->client_env->env, w->client_net, 1);
    run.client.up = connected;
    run.client.down = disconnected;
    while (!ask(1, "$JS.API.STREAM.CREATE.S")) {
        if (s->now_ns > SETTLE_NS) sim_fail(s, "the stream was not created");
        pass(STEP_NS);
    }
    settle("the start");
    for (uint64_t i = 0; i < 2; i++) {
        unsigned odd = (unsigned)sim_between(s, 1, NODES);
        size_t fault = (i == 0 ? s->seed : sim_between(s, 0, 3)) % ARRAY_COUNT(faults);
        sim_trace(s, "fault %zu at node %u", fault, odd);
        faults[fault](odd, odd % NODES + 1, (odd + 1) % NODES + 1);
        settle("the fault");
        pass(16 * NS_PER_S);
        for (unsigned k = 1; k <= NODES; k++) {
            if (reports_conflict(k)) sim_fail(s, "node %u still reports a conflict", k);
        }
    }
}
