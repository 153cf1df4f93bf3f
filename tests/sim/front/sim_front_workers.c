/* sim_front_workers.c - the clients of scenario `front` that work on the jobs of the stream J.
 *
 * Two push consumers deliver each job to one group. The consumer E has gannet.extend_ack_wait and
 * gannet.redeliver_on_loss; the consumer P has neither, and its ack_wait never ends. At each front
 * a stayer works slowly through its queue, and a quitter closes its connection again and again. The
 * quitter drops its jobs of E, and acknowledges those of P on its next connection.
 *
 * Faults may repeat jobs of E. So when they are over, two probes check that a long queue is not
 * repeated, and that a quitter's job comes again before ack_wait. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/account/ack_subject.h"
#include "store/base/array.h"
#include "tests/sim/front/sim_front.h"
#include "tests/sim/node/sim_js_actor.h"

#define FIRST_NUMBER 300 /* Of these clients, above those of the others. */
#define NEVER_NS (3600 * NS_PER_S)
#define ACK_WAIT_NS (4 * NS_PER_S)
#define JOB_NS (250 * NS_PER_MS)
#define TICK_NS (400 * NS_PER_MS)
#define STAY_NS_MAX (2 * NS_PER_S)
#define PROBE_JOBS 48 /* The two stayers need one and a half ack waits for them. */
#define GROUP "work g"

struct ack {
    char subject[96];
};

struct job_worker {
    struct nats nats;
    struct env_timer timer;
    char host[8];
    bool connected;
    struct ack *queue; /* The acks from `head` on are still to be sent. */
    size_t head, count, max;
};

static enum phase { SETUP, FAULTS, DRAINING, LONG_QUEUE, LURING, LOST, DONE } phase;
static struct js_world *world;
static struct job_worker stayers[FRONT_COUNT], quitters[FRONT_COUNT];
static struct env_timer ticker;
static struct nats_request request;
static unsigned setup_steps;
static bool others_done;
static stream_seq lost_job;
static uint64_t lost_ns;

static struct ack_subject parse(const struct nats_message *m)
{
    struct ack_subject ack;
    if (!ack_subject_parse(m->reply, &ack)) sim_fail(world->sim, "a job has no ack subject");
    if (text_equal(ack.consumer, TEXT("P")) && ack.deliveries > 1)
        sim_fail(world->sim, "job %" PRIu64 " came again without the setting", ack.sseq);
    return ack;
}

static void enqueue(struct job_worker *w, const struct nats_message *m)
{
    ARRAY_ROOM(w->queue, w->max, w->count + 1, 16);
    snprintf(w->queue[w->count++].subject, sizeof w->queue->subject, "%.*s", (int)m->reply.bytes,
             m->reply.at);
}

static void ack_next(struct job_worker *w)
{
    nats_publish(&w->nats, w->queue[w->head++].subject, NULL, NULL, "", 0);
}

/* ---- stayers ---- */

static void finish_job(struct env_timer *t)
{
    struct job_worker *w = CONTAINER_OF(t, struct job_worker, timer);
    ack_next(w);
    if (w->head != w->count) env_timer_start(t, phase == DRAINING ? JOB_NS / 10 : JOB_NS);
}

static void stayer_message(struct nats *nats, const struct nats_message *m)
{
    struct job_worker *w = CONTAINER_OF(nats, struct job_worker, nats);
    struct ack_subject ack = parse(m);
    enqueue(w, m);
    if (text_equal(ack.consumer, TEXT("P"))) {
        nats_publish(nats, w->queue[--w->count].subject, NULL, NULL, "", 0);
        return;
    }
    if (phase == LONG_QUEUE && ack.deliveries > 1)
        sim_fail(world->sim, "job %" PRIu64 " came again while it waited in a queue", ack.sseq);
    if (phase == LOST && ack.sseq == lost_job) phase = DONE;
    if (w->count == w->head + 1) env_timer_start(&w->timer, JOB_NS);
}

static void stayer_up(struct nats *nats)
{
    CONTAINER_OF(nats, struct job_worker, nats)->connected = true;
    nats_subscribe(nats, GROUP);
}

static void stayer_down(struct nats *nats)
{
    sim_fail(world->sim, "worker %u lost its connection to the front", nats->number);
}

/* ---- quitters ---- */

static void come_or_go(struct env_timer *t)
{
    struct job_worker *w = CONTAINER_OF(t, struct job_worker, timer);
    if (w->connected) {
        nats_close(&w->nats);
    } else {
        nats_dial(&w->nats, w->host, JS_CLIENT_PORT);
    }
}

static void quitter_up(struct nats *nats)
{
    struct job_worker *w = CONTAINER_OF(nats, struct job_worker, nats);
    w->connected = true;
    while (w->head != w->count)
        ack_next(w);
    nats_subscribe(nats, GROUP);
    if (phase != LURING) env_timer_start(&w->timer, sim_below(world->sim, STAY_NS_MAX));
}

static void quitter_message(struct nats *nats, const struct nats_message *m)
{
    struct job_worker *w = CONTAINER_OF(nats, struct job_worker, nats);
    struct ack_subject ack = parse(m);
    if (text_equal(ack.consumer, TEXT("P"))) {
        enqueue(w, m);
    } else if (phase == LURING) {
        phase = LOST;
        lost_job = ack.sseq;
        lost_ns = world->sim->now_ns;
        nats_close(nats);
    }
}

static void quitter_down(struct nats *nats)
{
    struct job_worker *w = CONTAINER_OF(nats, struct job_worker, nats);
    w->connected = false;
    if (world->publishing) env_timer_start(&w->timer, sim_below(world->sim, STAY_NS_MAX));
}

/* ---- the course of a run ---- */

static void publish_jobs(unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        nats_publish(&stayers[0].nats, "job", NULL, NULL, "job", 3);
}

static void ask(const char *subject, const char *body, actor_done *done)
{
    request.done = done;
    nats_request(&stayers[0].nats, &request, subject, NULL, body, strlen(body), NEVER_NS);
}

static void setup_answered(struct nats_request *r, int rc, const struct nats_message *m)
{
    (void)r;
    setup_steps += rc == 0 && !sim_js_actor_has(m->payload, "\"error\"");
    env_timer_start(&ticker, 0);
}

static void set_up(void)
{
    char subject[48];
    char body[400];
    bool plain = setup_steps == 1;
    if (setup_steps == 0) {
        ask("$JS.API.STREAM.CREATE.J", "{\"name\":\"J\",\"subjects\":[\"job\"]}", setup_answered);
        return;
    }
    snprintf(subject, sizeof subject, "$JS.API.CONSUMER.CREATE.J.%c", plain ? 'P' : 'E');
    snprintf(
        body, sizeof body,
        "{\"stream_name\":\"J\",\"config\":{\"durable_name\":\"%c\",\"ack_policy\":"
        "\"explicit\",\"deliver_subject\":\"work\",\"deliver_group\":\"g\",\"ack_wait\":%" PRIu64
        ",\"metadata\":{%s}}}",
        plain ? 'P' : 'E', (uint64_t)(plain ? NEVER_NS : ACK_WAIT_NS),
        plain ? "" : "\"gannet.extend_ack_wait\":\"true\",\"gannet.redeliver_on_loss\":\"true\"");
    ask(subject, body, setup_answered);
}

static bool all_are_idle(void)
{
    for (unsigned i = 0; i < FRONT_COUNT; i++) {
        if (stayers[i].head != stayers[i].count || quitters[i].connected ||
            quitters[i].nats.dialling)
            return false;
    }
    return true;
}

static void info_answered(struct nats_request *r, int rc, const struct nats_message *m)
{
    (void)r;
    env_timer_start(&ticker, TICK_NS);
    if (rc != 0 || !sim_js_actor_has(m->payload, "\"num_ack_pending\":0,") ||
        !sim_js_actor_has(m->payload, "\"num_pending\":0,") || !all_are_idle())
        return;
    if (phase == DRAINING) {
        phase = LONG_QUEUE;
        publish_jobs(PROBE_JOBS);
    } else {
        phase = LURING;
        env_timer_start(&quitters[sim_below(world->sim, FRONT_COUNT)].timer, 0);
    }
}

static void tick(struct env_timer *t)
{
    if (phase == SETUP && stayers[0].connected && setup_steps < 3) {
        set_up();
        return;
    }
    if (phase == SETUP && setup_steps == 3) phase = FAULTS;
    if (phase == FAULTS && !world->publishing) phase = DRAINING;
    if (phase == LONG_QUEUE || (phase == DRAINING && others_done)) {
        ask("$JS.API.CONSUMER.INFO.J.E", "", info_answered);
        return;
    }
    if (phase == FAULTS || phase == LURING) publish_jobs(1);
    if (phase == LOST && world->sim->now_ns - lost_ns > ACK_WAIT_NS / 2)
        sim_fail(world->sim, "job %" PRIu64 " of a lost worker waits for ack_wait", lost_job);
    if (phase != DONE) env_timer_start(t, TICK_NS);
}

static void worker_init(struct job_worker *w, unsigned number, void (*due)(struct env_timer *))
{
    nats_init(&w->nats, &world->client_env->env, world->client_net, FIRST_NUMBER + number);
    env_timer_init(&world->client_env->env, &w->timer, due);
    snprintf(w->host, sizeof w->host, "n%u", FRONT_MACHINE + number % FRONT_COUNT);
}

void sim_front_workers_start(void *ctx)
{
    world = ctx;
    for (unsigned i = 0; i < FRONT_COUNT; i++) {
        worker_init(&stayers[i], i, finish_job);
        stayers[i].nats.up = stayer_up;
        stayers[i].nats.message = stayer_message;
        stayers[i].nats.down = stayer_down;
        nats_dial(&stayers[i].nats, stayers[i].host, JS_CLIENT_PORT);
        worker_init(&quitters[i], FRONT_COUNT + i, come_or_go);
        quitters[i].nats.up = quitter_up;
        quitters[i].nats.message = quitter_message;
        quitters[i].nats.down = quitter_down;
        env_timer_start(&quitters[i].timer, 0);
    }
    env_timer_init(&world->client_env->env, &ticker, tick);
    env_timer_start(&ticker, 0);
}

const char *sim_front_workers_waiting(void)
{
    others_done = true;
    return phase == DONE ? NULL : "a job is not acknowledged, or a quitter gets none";
}
