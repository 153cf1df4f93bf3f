/* sim_js_deferred.c - scenario `deferred`: one node with deferred syncs is killed or loses power.
 *
 * A client publishes random values to a stream that keeps the newest KEPT. After each start it
 * reads the whole stream, which must be as it was after one of its publishes. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "tests/sim/node/sim_js_actor.h"

#define KEPT 20
#define VALUES_MAX 100000
#define CRASHES 12
#define SLACK_NS (300 * NS_PER_MS) /* A simulated worker's result can be 100 ms late. */
#define START_NS (60 * NS_PER_S)

static struct {
    struct js_world *world;
    struct nats client;
    struct nats_request request;
    struct env_timer timer;
    uint64_t deferred_ns, pause_ns;
    bool serving;           /* The stream has been read since the last start. */
    stream_seq sent, acked; /* The last sequence of each. */
    stream_seq safe;        /* The next start must find this sequence. */
    stream_seq reading;
    uint64_t values[VALUES_MAX], acked_ns[VALUES_MAX];
} run;

/* ---- the client ---- */

static void ask(const char *subject, const char *body, size_t bytes, actor_done *done)
{
    run.request.done = done;
    nats_request(&run.client, &run.request, subject, NULL, body, bytes, START_NS);
}

static void published(struct nats_request *r, int rc, const struct nats_message *answer)
{
    (void)r;
    if (rc != 0) return;
    struct sim *s = run.world->sim;
    if (sim_js_actor_number(answer->payload, "\"seq\":") != run.sent)
        sim_fail(s, "publish %" PRIu64 " got another sequence", run.sent);
    run.acked = run.sent;
    run.acked_ns[run.acked] = s->now_ns;
    env_timer_start(&run.timer, sim_below(s, run.pause_ns));
}

static void publish(struct env_timer *t)
{
    static char body[KIB(16)];
    struct sim *s = run.world->sim;
    (void)t;
    if (!run.serving || run.sent + 1 == VALUES_MAX) return;
    run.values[++run.sent] = sim_random(s);
    size_t bytes = sim_log_uniform(s, 32, sizeof body);
    (void)snprintf(body, sizeof body, "=%" PRIu64 " ", run.values[run.sent]);
    ask("D", body, bytes, published);
}

static void read_next(struct nats_request *r, int rc, const struct nats_message *answer)
{
    char body[48];
    (void)r;
    if (rc != 0) return;
    if (answer != NULL && sim_js_actor_number(answer->payload, "=") != run.values[run.reading])
        sim_fail(run.world->sim, "message %" PRIu64 " has another value", run.reading);
    run.serving = run.reading == run.sent;
    if (run.serving) {
        publish(NULL);
        return;
    }
    int bytes = snprintf(body, sizeof body, "{\"seq\":%" PRIu64 "}", ++run.reading);
    ask("$JS.API.DIRECT.GET.D", body, (size_t)bytes, read_next);
}

static void found(struct nats_request *r, int rc, const struct nats_message *answer)
{
    if (rc != 0) return;
    stream_seq last = sim_js_actor_number(answer->payload, "\"last_seq\":");
    uint64_t count = sim_js_actor_number(answer->payload, "\"messages\":");
    sim_trace(run.world->sim, "%" PRIu64 " of %" PRIu64 " messages are left", last, run.acked);
    if (last < run.safe || last > run.sent || count != (last < KEPT ? last : KEPT)) {
        sim_fail(run.world->sim,
                 "%" PRIu64 " messages up to %" PRIu64 "; %" PRIu64 " was safe, %" PRIu64 " sent",
                 count, last, run.safe, run.sent);
    }
    run.sent = run.acked = last;
    memset(run.acked_ns, 0, (last + 1) * sizeof run.acked_ns[0]); /* The start has synced them. */
    run.reading = last - count;
    read_next(r, 0, NULL);
}

/* A power cut may have taken the stream too. Creating it again returns its state. */
static void up(struct nats *c)
{
    static const char config[] = "{\"name\":\"D\",\"max_msgs\":20,\"allow_direct\":true}";
    (void)c;
    ask("$JS.API.STREAM.CREATE.D", config, strlen(config), found);
}

static void down(struct nats *c)
{
    (void)c;
}

static void dial(void *ctx)
{
    (void)ctx;
    if (run.client.sock == NULL && !run.client.dialling)
        nats_dial(&run.client, "n1", JS_CLIENT_PORT);
}

static void hang_up(void *ctx)
{
    (void)ctx;
    run.serving = false;
    env_timer_stop(&run.timer);
    if (run.client.sock != NULL) nats_close(&run.client);
}

/* ---- the world ---- */

static void configure(struct js_node *n)
{
    n->options.deferred_sync_ns = run.deferred_ns;
}

static void wait_until_served(struct js_world *w)
{
    uint64_t end_ns = w->sim->now_ns + START_NS;
    while (!run.serving) {
        if (w->sim->now_ns > end_ns) sim_fail(w->sim, "the node does not serve");
        (void)sim_env_call(w->client_env, dial, NULL);
        sim_run(w->sim, w->sim->now_ns + 50 * NS_PER_MS);
    }
}

/* A sync that is due may have to wait for the one before it. */
static void crash(struct js_world *w, enum sim_crash how)
{
    struct js_node *n = &w->node[1];
    uint64_t unsynced_ns = run.deferred_ns + 2 * (n->disk.sync_ns + SLACK_NS);
    sim_trace(w->sim, "%s", how == SIM_KILL ? "kill" : "power cut");
    run.safe = run.acked;
    while (how == SIM_POWER && run.acked_ns[run.safe] != 0 &&
           w->sim->now_ns - run.acked_ns[run.safe] < unsynced_ns) {
        run.safe--;
    }
    sim_js_crash(n, how);
    (void)sim_env_call(w->client_env, hang_up, NULL);
    sim_js_start(n);
}

void sim_js_deferred_run(struct sim *s, unsigned nodes)
{
    struct js_world *w = run.world = check_alloc(sizeof *w);
    (void)nodes;
    w->sim = s;
    w->nodes = 1;
    w->calm = true;
    w->log_bytes_max = sim_chance(s, 700) ? KIB(256) : GIB(1); /* Small: it flushes often. */
    w->configure = configure;
    run.deferred_ns = sim_log_uniform(s, 200 * NS_PER_MS, 30 * NS_PER_S);
    run.pause_ns = sim_log_uniform(s, 5 * NS_PER_MS, 100 * NS_PER_MS);
    sim_js_build(w);
    w->node[1].disk.sync_ns = sim_log_uniform(s, NS_PER_MS, 200 * NS_PER_MS);
    nats_init(&run.client, &w->client_env->env, w->client_net, 1);
    run.client.up = up;
    run.client.down = down;
    env_timer_init(&w->client_env->env, &run.timer, publish);
    for (unsigned i = 0; i < CRASHES; i++) {
        wait_until_served(w);
        sim_run(s, s->now_ns + sim_log_uniform(s, 50 * NS_PER_MS, 8 * NS_PER_S));
        crash(w, sim_chance(s, 300) ? SIM_KILL : SIM_POWER);
    }
    wait_until_served(w);
}
