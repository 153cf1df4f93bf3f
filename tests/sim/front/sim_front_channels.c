/* sim_front_channels.c - the clients of scenario `front` that test channels.
 *
 * A talker sends bursts of large core messages from one front to a listener at the other. They
 * exceed the credit of both links, and none may come twice. A switch may lose some, or let later
 * ones pass. */
#include <inttypes.h>
#include <stdio.h>

#include "tests/sim/front/sim_front.h"
#include "tests/sim/node/sim_js_actor.h"

#define FIRST_NUMBER 100 /* Of these clients, above those of the others. */
#define BURST_PAUSE_NS (4 * NS_PER_S)
#define BURST_MESSAGES 40

struct guest {
    struct nats nats;
    struct env_timer timer;
    char host[8];
};

static struct js_world *world;
static struct guest talker, listener;
static uint64_t said;
static struct map heard;

static void talk(struct env_timer *t)
{
    static char body[KIB(12)];
    if (!world->publishing) return;
    for (int i = 0; i < BURST_MESSAGES; i++) {
        snprintf(body, sizeof body, "number %" PRIu64 ".", ++said);
        nats_publish(&talker.nats, "talk", NULL, NULL, body,
                     sim_chance(world->sim, 800) ? sizeof body : 40);
    }
    env_timer_start(t, sim_below(world->sim, 2 * BURST_PAUSE_NS));
}

static void talker_up(struct nats *nats)
{
    (void)nats;
    env_timer_start(&talker.timer, NS_PER_S);
}

static void listener_up(struct nats *nats)
{
    nats_subscribe(nats, "talk");
}

static void listener_message(struct nats *nats, const struct nats_message *m)
{
    uint64_t number = sim_js_actor_number(m->payload, "number ");
    (void)nats;
    if (map_get_u64(&heard, number) != NULL)
        sim_fail(world->sim, "core message %" PRIu64 " came twice", number);
    map_put_u64(&heard, number, world);
}

static void stayer_down(struct nats *nats)
{
    sim_fail(world->sim, "client %u lost its connection to the front", nats->number);
}

static void guest_init(struct guest *a, unsigned front, void (*due)(struct env_timer *))
{
    nats_init(&a->nats, &world->client_env->env, world->client_net, FIRST_NUMBER + front);
    env_timer_init(&world->client_env->env, &a->timer, due);
    snprintf(a->host, sizeof a->host, "n%u", FRONT_MACHINE + front);
    a->nats.down = stayer_down;
}

void sim_front_channels_start(void *ctx)
{
    world = ctx;
    guest_init(&talker, 0, talk);
    guest_init(&listener, 1, NULL);
    talker.nats.up = talker_up;
    listener.nats.up = listener_up;
    listener.nats.message = listener_message;
    nats_dial(&talker.nats, talker.host, JS_CLIENT_PORT);
    nats_dial(&listener.nats, listener.host, JS_CLIENT_PORT);
}
