/* sim_front_owners.c - the clients of scenario `front` that own keys of the bucket O.
 *
 * A visitor connects, puts a key, publishes an event and leaves. A resident stays. It puts one key
 * once, and another one again and again, each time expecting its last revision. So a refusal shows
 * a withdrawal, and the times of the answers show whether the resident was reachable.
 *
 * When the faults are over, the first resident reads all keys. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "tests/sim/front/sim_front.h"
#include "tests/sim/node/sim_js_actor.h"

#define FIRST_NUMBER 200 /* Of these clients, above those of the others. */
#define VISIT_PAUSE_NS (500 * NS_PER_MS)
#define PUT_PAUSE_NS (100 * NS_PER_MS)
#define LINGER_NS (6 * NS_PER_S) /* Residents go on for so long, through the last faults. */
#define NEVER_NS (3600 * NS_PER_S)
/* Without an answer for so long, a resident counts as unreachable. The leader trusts a node's
 * report for no longer. */
#define UNREACHABLE_NS NS_PER_S
#define VERDICT_LAG_NS (2 * NS_PER_S) /* The leader may hear of a return so much later. */

struct owner {
    struct nats nats;
    struct env_timer timer;
    struct nats_request request;
    char host[8];
    bool done;           /* A visitor has left; a resident has put its last value. */
    bool settled;        /* A resident's lasting key is stored. */
    stream_seq revision; /* Of its other key; 0 if it is not known. */
    uint64_t answered_ns, until_ns;
    uint64_t unreachable_ns; /* The last time at which it was. */
};

static struct js_world *world;
static struct owner visitors[FRONT_COUNT], residents[FRONT_COUNT];
static uint64_t visits, silences;
static uint64_t verified; /* The steps of the final reading that have passed. */
static struct env_timer verify_timer;
static struct nats_request verify_request;

/* ---- visitors ---- */

static void visit(struct env_timer *t)
{
    struct owner *o = CONTAINER_OF(t, struct owner, timer);
    if (!world->publishing) return;
    o->done = false;
    nats_dial(&o->nats, o->host, JS_CLIENT_PORT);
}

/* The front's echo shows that it has read the put and the event. */
static void visitor_up(struct nats *nats)
{
    char subject[48];
    snprintf(subject, sizeof subject, "$KV.O.visitor.%" PRIu64, visits++);
    nats_publish(nats, subject, NULL, NULL, "here", 4);
    nats_publish(nats, "v", NULL, NULL, "event", 5);
    snprintf(subject, sizeof subject, "echo.%u", nats->number);
    nats_subscribe(nats, subject);
    nats_publish(nats, subject, NULL, NULL, "", 0);
}

static void visitor_message(struct nats *nats, const struct nats_message *m)
{
    (void)m;
    nats_close(nats);
}

static void visitor_down(struct nats *nats)
{
    struct owner *o = CONTAINER_OF(nats, struct owner, nats);
    o->done = true;
    env_timer_start(&o->timer, sim_below(world->sim, VISIT_PAUSE_NS));
}

/* ---- residents ---- */

static void put_answered(struct nats_request *r, int rc, const struct nats_message *m)
{
    struct owner *o = CONTAINER_OF(r, struct owner, request);
    uint64_t now_ns = world->sim->now_ns;
    if (rc != 0) sim_fail(world->sim, "resident %u got no answer", o->nats.number);
    if (now_ns - o->answered_ns >= UNREACHABLE_NS) o->unreachable_ns = now_ns;
    o->answered_ns = now_ns;
    if (sim_js_actor_has(m->payload, "wrong last sequence")) {
        silences++;
        if (o->unreachable_ns == 0 || now_ns - o->unreachable_ns > VERDICT_LAG_NS)
            sim_fail(world->sim, "resident %u was withdrawn while it was reachable",
                     o->nats.number);
    }
    stream_seq seq = sim_js_actor_number(m->payload, "\"seq\":");
    if (o->settled) o->revision = seq;
    o->settled |= seq != 0;
    env_timer_start(&o->timer, PUT_PAUSE_NS);
}

static void put(struct env_timer *t)
{
    struct owner *o = CONTAINER_OF(t, struct owner, timer);
    char subject[48];
    char expects[80];
    if (world->publishing) o->until_ns = world->sim->now_ns + LINGER_NS;
    o->done = world->sim->now_ns > o->until_ns && o->settled;
    if (o->done) return;
    snprintf(subject, sizeof subject, "$KV.O.%s.%u", o->settled ? "fresh" : "lasting",
             (unsigned)(o - residents));
    snprintf(expects, sizeof expects, "Nats-Expected-Last-Subject-Sequence: %" PRIu64 "\r\n",
             o->revision);
    o->request.done = put_answered;
    nats_request(&o->nats, &o->request, subject, o->revision != 0 ? expects : NULL, "here", 4,
                 NEVER_NS);
}

static void resident_up(struct nats *nats)
{
    struct owner *o = CONTAINER_OF(nats, struct owner, nats);
    o->answered_ns = world->sim->now_ns;
    env_timer_start(&o->timer, 0);
}

static void resident_down(struct nats *nats)
{
    sim_fail(world->sim, "resident %u lost its connection to the front", nats->number);
}

/* ---- the final reading: each resident's lasting key, each visitor's key, and the events ---- */

static bool all_are_done(void)
{
    for (unsigned i = 0; i < FRONT_COUNT; i++) {
        if (!visitors[i].done || !residents[i].done) return false;
    }
    return true;
}

/* A front drops the put of a client that has left, if it has no hub node for it. */
static bool is_as_expected(const struct nats_message *m)
{
    if (verified < FRONT_COUNT) return text_equal(m->payload, TEXT("here"));
    if (verified == FRONT_COUNT + visits)
        return sim_js_actor_number(m->payload, "\"messages\":") == visits;
    return sim_js_actor_has(m->header, "Gannet-Withdrawn: ") ||
           sim_js_actor_has(m->header, "NATS/1.0 404");
}

static void verify_answered(struct nats_request *r, int rc, const struct nats_message *m)
{
    (void)r;
    bool passed = rc == 0 && is_as_expected(m);
    verified += passed;
    if (verified <= FRONT_COUNT + visits) {
        env_timer_start(&verify_timer, passed ? 0 : NS_PER_S);
    } else {
        sim_trace(world->sim, "%" PRIu64 " visitors; residents were withdrawn %" PRIu64 " times",
                  visits, silences);
    }
}

static void verify(struct env_timer *t)
{
    char subject[96] = "$JS.API.STREAM.INFO.V";
    bool resident = verified < FRONT_COUNT;
    if (!all_are_done()) {
        env_timer_start(t, NS_PER_S);
        return;
    }
    if (verified < FRONT_COUNT + visits)
        snprintf(subject, sizeof subject, "$JS.API.DIRECT.GET.KV_O.$KV.O.%s.%" PRIu64,
                 resident ? "lasting" : "visitor", resident ? verified : verified - FRONT_COUNT);
    verify_request.done = verify_answered;
    nats_request(&residents[0].nats, &verify_request, subject, NULL, "", 0, NEVER_NS);
}

/* ---- all of them ---- */

static void owner_init(struct owner *o, unsigned number, void (*due)(struct env_timer *))
{
    nats_init(&o->nats, &world->client_env->env, world->client_net, FIRST_NUMBER + number);
    env_timer_init(&world->client_env->env, &o->timer, due);
    snprintf(o->host, sizeof o->host, "n%u", FRONT_MACHINE + number % FRONT_COUNT);
}

void sim_front_owners_start(void *ctx)
{
    world = ctx;
    for (unsigned i = 0; i < FRONT_COUNT; i++) {
        owner_init(&visitors[i], i, visit);
        visitors[i].nats.up = visitor_up;
        visitors[i].nats.message = visitor_message;
        visitors[i].nats.down = visitor_down;
        env_timer_start(&visitors[i].timer, 0);
        owner_init(&residents[i], FRONT_COUNT + i, put);
        residents[i].nats.up = resident_up;
        residents[i].nats.down = resident_down;
        nats_dial(&residents[i].nats, residents[i].host, JS_CLIENT_PORT);
    }
    env_timer_init(&world->client_env->env, &verify_timer, verify);
    env_timer_start(&verify_timer, NS_PER_S);
}

const char *sim_front_owners_waiting(void)
{
    if (!all_are_done()) return "a visitor has not left, or a resident has no answer";
    if (verified < FRONT_COUNT) return "a resident's key stays withdrawn";
    if (verified < FRONT_COUNT + visits) return "a visitor's key is not withdrawn";
    return verified == FRONT_COUNT + visits ? "a visitor's event is missing" : NULL;
}
