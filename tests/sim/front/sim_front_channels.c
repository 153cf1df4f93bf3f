/* sim_front_channels.c - the clients of scenario `front` that test channels.
 *
 * A visitor connects, publishes one event and leaves. The hub must report each one as gone, and
 * only after it has stored the event. A talker sends bursts of large core messages from one front
 * to a listener at the other. They exceed the credit of both links, and none may come twice. A
 * switch may lose some, or let later ones pass. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/broker_impl.h"
#include "broker/front/front.h"
#include "broker/js/common/front_request.h"
#include "tests/sim/front/sim_front.h"
#include "tests/sim/node/sim_js_actor.h"

#define FIRST_NUMBER 100 /* Of these clients, above those of the others. */
#define VISIT_PAUSE_NS (500 * NS_PER_MS)
#define BURST_PAUSE_NS (4 * NS_PER_S)
#define BURST_MESSAGES 40

struct guest {
    struct nats nats;
    struct env_timer timer;
    char host[8], inbox[24];
    bool away;
};

static struct js_world *world;
static struct guest visitors[FRONT_COUNT], talker, listener;
static uint64_t visits, said;
static struct map heard;
static struct map departed; /* By the sum of holder and channel. */
static struct map by_front; /* The number of those, by holder. */

/* ---- visitors ---- */

static void visit(struct env_timer *t)
{
    struct guest *a = CONTAINER_OF(t, struct guest, timer);
    if (!world->publishing) return;
    a->away = false;
    nats_dial(&a->nats, a->host, JS_CLIENT_PORT);
}

/* The front's echo shows that it has read the event. */
static void visitor_up(struct nats *nats)
{
    const struct guest *a = CONTAINER_OF(nats, struct guest, nats);
    visits++;
    nats_subscribe(nats, a->inbox);
    nats_publish(nats, "v", NULL, NULL, "event", 5);
    nats_publish(nats, a->inbox, NULL, NULL, "", 0);
}

static void visitor_message(struct nats *nats, const struct nats_message *m)
{
    (void)m;
    nats_close(nats);
}

static void visitor_down(struct nats *nats)
{
    struct guest *a = CONTAINER_OF(nats, struct guest, nats);
    a->away = true;
    env_timer_start(&a->timer, sim_below(world->sim, VISIT_PAUSE_NS));
}

static void on_client_left(void *ctx, const struct front_departure *d)
{
    const struct stream *s = state_stream(ctx, TEXT("$G"), TEXT("V"));
    uint64_t key = d->request->epoch->holder + d->request->channel;
    if (!d->by_client) sim_fail(world->sim, "the hub does not know that a visitor left by itself");
    if (map_get_u64(&departed, key) != NULL) return; /* The front has switched meanwhile. */
    map_put_u64(&departed, key, world);
    if (departed.count > visits) sim_fail(world->sim, "a client that stays was reported as gone");
    uint64_t *own = map_get_u64(&by_front, d->request->epoch->holder);
    if (own == NULL)
        map_put_u64(&by_front, d->request->epoch->holder, own = check_alloc(sizeof *own));
    /* This node may lag behind what another has stored for the other front. */
    if (s == NULL || stream_counts(s).msgs < ++*own)
        sim_fail(world->sim, "a visitor was reported as gone before its event was stored");
}

void sim_front_channels_observe(struct js_world *w)
{
    for (unsigned i = 1; i <= w->nodes; i++) {
        const struct broker *b =
            w->node[i].node == NULL || w->node[i].env == NULL || w->node[i].stopping
                ? NULL
                : node_broker(w->node[i].node);
        if (b == NULL || b->engine == NULL) continue;
        front_observe(b->front, &(struct front_observer){.client_left = on_client_left,
                                                         .ctx = b->parts.state});
    }
}

/* ---- core messages ---- */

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

/* ---- all of them ---- */

static void
guest_init(struct guest *a, unsigned number, unsigned front, void (*due)(struct env_timer *))
{
    nats_init(&a->nats, &world->client_env->env, world->client_net, FIRST_NUMBER + number);
    env_timer_init(&world->client_env->env, &a->timer, due);
    snprintf(a->host, sizeof a->host, "n%u", FRONT_MACHINE + front);
    snprintf(a->inbox, sizeof a->inbox, "echo.%u", number);
    a->nats.down = stayer_down;
}

void sim_front_channels_start(void *ctx)
{
    world = ctx;
    for (unsigned i = 0; i < FRONT_COUNT; i++) {
        guest_init(&visitors[i], i, i, visit);
        visitors[i].nats.up = visitor_up;
        visitors[i].nats.message = visitor_message;
        visitors[i].nats.down = visitor_down;
        env_timer_start(&visitors[i].timer, 0);
    }
    guest_init(&talker, FRONT_COUNT, 0, talk);
    guest_init(&listener, FRONT_COUNT + 1, 1, NULL);
    talker.nats.up = talker_up;
    listener.nats.up = listener_up;
    listener.nats.message = listener_message;
    nats_dial(&talker.nats, talker.host, JS_CLIENT_PORT);
    nats_dial(&listener.nats, listener.host, JS_CLIENT_PORT);
}

const char *sim_front_channels_waiting(void)
{
    for (const struct guest *a = visitors; a < ARRAY_END(visitors); a++) {
        if (!a->away) return "a visitor has not left";
    }
    return departed.count != visits ? "the hub has not reported every visitor as gone" : NULL;
}
