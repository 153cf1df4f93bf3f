/* sim_front_clients.c - the clients of scenario `front`, one of each role at each front.
 *
 * No message has an id and no request is repeated or times out. Each request has an inbox of its
 * own, so a second answer is noticed. Writers number their messages to the stream S, and the
 * watchers check that S holds each writer's numbers once and in order, at the acknowledged
 * sequences. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/front/sim_front.h"
#include "tests/sim/node/sim_js_actor.h"

#define CLIENTS_MAX 16
#define SEQS_MAX 1000000
#define PAUSE_NS (60 * NS_PER_MS)
#define NEVER_NS (3600 * NS_PER_S)

struct client;
struct role {
    const char *name;
    void (*act)(struct client *c);
    /* Takes a message on the inbox of the present request. True: the request is over. */
    bool (*answer)(struct client *c, const struct nats_message *m);
};
struct client {
    struct nats nats;
    const struct role *role;
    struct env_timer timer;
    unsigned number, step;
    bool busy;
    uint64_t requests;
    char inbox[32];
    uint64_t written;           /* Its messages to S. */
    uint64_t count;             /* Of the messages in its present batch, purge or pull. */
    stream_seq revision;        /* Of its key, as last acknowledged. */
    stream_seq must;            /* A read must see at least this. */
    const struct client *of;    /* Whose key it reads. */
    struct nats_request create; /* A watcher's request for a consumer. */
    stream_seq seq;             /* The last message that it has seen. */
    uint64_t cseq, seen[CLIENTS_MAX];
};

static struct js_world *world;
static struct client clients[CLIENTS_MAX];
static unsigned client_count;
static bool ready;
static uint64_t written_count, consumed_count;
static uint64_t *value_at; /* By sequence: writer and number, from an ack or a watcher. */
static bool *consumed;     /* By sequence. */

static const struct role writer, swapper, admin, puller, watcher;

static bool has(struct text t, const char *what)
{
    return sim_js_actor_has(t, what);
}

static uint64_t number_after(struct text t, const char *what)
{
    return sim_js_actor_number(t, what);
}

static _Noreturn void wrong(const struct client *c, const char *why, const struct nats_message *m)
{
    sim_fail(world->sim, "%s %u: %s: %.*s %.*s %.*s%.*s", c->role->name, c->number, why,
             (int)m->subject.bytes, m->subject.at, (int)m->reply.bytes, m->reply.at,
             (int)m->header.bytes, m->header.at, (int)m->payload.bytes, m->payload.at);
}

static void send_text(struct client *c,
                      const char *subject,
                      const char *reply,
                      const char *headers,
                      const char *body)
{
    nats_publish(&c->nats, subject, reply, headers, body, strlen(body));
}

static const char *new_inbox(struct client *c)
{
    c->busy = true;
    snprintf(c->inbox, sizeof c->inbox, "_INBOX.%u.r%" PRIu64 "r", c->number, ++c->requests);
    return c->inbox;
}

static void
note_value(const struct client *c, stream_seq seq, uint64_t value, const struct nats_message *m)
{
    if (seq == 0 || seq >= SEQS_MAX || has(m->payload, "\"error\"")) wrong(c, "refused", m);
    if (value_at[seq] != 0 && value_at[seq] != value) wrong(c, "the sequence has another value", m);
    value_at[seq] = value;
}

/* ---- writers: single messages, bursts without replies, atomic and fast batches ---- */

static void write_one(struct client *c, const char *reply, const char *headers)
{
    char body[48];
    snprintf(body, sizeof body, "writer %u number %" PRIu64 ".", c->number, ++c->written);
    written_count++;
    send_text(c, "s", reply, headers, body);
}

static void write_some(struct client *c)
{
    const char *inbox = new_inbox(c);
    char text[160];
    c->step = (unsigned)sim_below(world->sim, 3);
    c->count = sim_log_uniform(world->sim, 1, 8) + (c->step == 2);
    for (uint64_t i = 1; i <= c->count; i++) {
        bool last = i == c->count;
        if (c->step == 0) {
            write_one(c, last ? inbox : NULL, NULL);
        } else if (c->step == 1) {
            snprintf(text, sizeof text,
                     "Nats-Batch-Id: %s\r\nNats-Batch-Sequence: %" PRIu64 "\r\n%s", inbox, i,
                     last ? "Nats-Batch-Commit: 1\r\n" : "");
            write_one(c, last ? inbox : NULL, text);
        } else {
            snprintf(text, sizeof text, "%s.b%ur%" PRIu64 ".2.fail.%" PRIu64 ".%d.$FI", inbox,
                     c->number, c->requests, i, last ? 2 : i > 1);
            write_one(c, text, NULL);
        }
    }
}

static bool written(struct client *c, const struct nats_message *m)
{
    if (c->step == 2 && has(m->payload, "\"type\":\"ack\"")) return false;
    if (c->step != 0 && number_after(m->payload, "\"count\":") != c->count)
        wrong(c, "a bad batch", m);
    note_value(c, number_after(m->payload, "\"seq\":"), c->written * CLIENTS_MAX + c->number, m);
    return true;
}

/* ---- swappers: update a key of their own, and read any swapper's ---- */

static void swap_or_read(struct client *c)
{
    char subject[64];
    char headers[80];
    c->of = &clients[sim_below(world->sim, client_count)];
    if (c->of->role == &swapper && c->of->revision != 0) {
        c->must = c->of->revision;
        snprintf(subject, sizeof subject, "$JS.API.DIRECT.GET.KV_B.$KV.B.%u", c->of->number);
        send_text(c, subject, new_inbox(c), NULL, "");
        return;
    }
    c->of = NULL;
    snprintf(subject, sizeof subject, "$KV.B.%u", c->number);
    snprintf(headers, sizeof headers, "Nats-Expected-Last-Subject-Sequence: %" PRIu64 "\r\n",
             c->revision);
    send_text(c, subject, new_inbox(c), headers, "value");
}

/* A front refuses a put or an API request that it could not send for 30 s. */
static bool is_stale(const struct nats_message *m)
{
    return has(m->payload, "\"err_code\":10008") || has(m->header, "NATS/1.0 408");
}

static bool swapped(struct client *c, const struct nats_message *m)
{
    if (is_stale(m)) return true; /* The next swap fails if it was carried out all the same. */
    if (c->of != NULL) {
        if (number_after(m->header, "Nats-Sequence: ") < c->must) wrong(c, "a stale read", m);
        return true;
    }
    stream_seq seq = number_after(m->payload, "\"seq\":");
    if (seq <= c->revision) wrong(c, "the only writer of a key was refused", m);
    c->revision = seq;
    return true;
}

/* ---- admins: create, fill, purge and delete a stream, and check each answer ---- */

static void administer(struct client *c)
{
    static const char *const verbs[] = {"CREATE", NULL, "PURGE", "DELETE"};
    char subject[64];
    char body[96] = "";
    if (c->step == 1) {
        snprintf(subject, sizeof subject, "t%u.a", c->number);
        c->count = sim_between(world->sim, 1, 40);
        for (uint64_t i = 1; i <= c->count; i++)
            send_text(c, subject, i == c->count ? new_inbox(c) : NULL, NULL, "filler");
        return;
    }
    if (c->step == 0)
        snprintf(body, sizeof body, "{\"name\":\"T%u\",\"subjects\":[\"t%u.*\"]}", c->number,
                 c->number);
    if (c->step == 2) snprintf(body, sizeof body, "{\"filter\":\"t%u.a\"}", c->number);
    snprintf(subject, sizeof subject, "$JS.API.STREAM.%s.T%u", verbs[c->step], c->number);
    send_text(c, subject, new_inbox(c), NULL, body);
}

static bool administered(struct client *c, const struct nats_message *m)
{
    /* A request that has waited for too long is refused, and must not have happened. */
    if (c->step != 1 && is_stale(m)) return true;
    const bool right[] = {
        has(m->payload, "\"did_create\":true"), number_after(m->payload, "\"seq\":") == c->count,
        number_after(m->payload, "\"purged\":") == c->count, has(m->payload, "\"success\":true")};
    if (!right[c->step]) wrong(c, "a wrong answer", m);
    c->step = (c->step + 1) % 4;
    return true;
}

/* ---- pullers: a pull ends after exactly its batch, or with a status ---- */

/* Returns a token of an ack subject, from 0. */
static uint64_t ack_token(struct text reply, unsigned token)
{
    size_t at = 0;
    for (; token != 0 && at < reply.bytes; at++)
        token -= reply.at[at] == '.';
    return token == 0 ? strtoull(reply.at + at, NULL, 10) : 0;
}

static void pull(struct client *c)
{
    char body[64];
    c->count = sim_between(world->sim, 10, 80);
    snprintf(body, sizeof body, "{\"batch\":%" PRIu64 ",\"expires\":%s}", c->count,
             world->publishing ? "3600000000000" : "1000000000");
    send_text(c, "$JS.API.CONSUMER.MSG.NEXT.S.C", new_inbox(c), NULL, body);
}

static bool pulled(struct client *c, const struct nats_message *m)
{
    char ack[128];
    if (has(m->header, "NATS/1.0 408")) return true;
    stream_seq seq = ack_token(m->reply, 5);
    if (seq == 0 || seq >= SEQS_MAX) wrong(c, "no delivery", m);
    consumed_count += !consumed[seq];
    consumed[seq] = true;
    snprintf(ack, sizeof ack, "%.*s", (int)m->reply.bytes, m->reply.at);
    send_text(c, ack, NULL, NULL, "+ACK");
    return c->count > 0 && --c->count == 0;
}

/* ---- watchers: ordered consumers that start again only at a gap, never by a timeout ---- */

static void watch_created(struct nats_request *r, int rc, const struct nats_message *m)
{
    struct client *c = CONTAINER_OF(r, struct client, create);
    if (rc != 0) sim_fail(world->sim, "watcher %u got no consumer", c->number);
    if (is_stale(m)) {
        env_timer_start(&c->timer, 0);
        return;
    }
    if (!has(m->payload, "\"created\"")) wrong(c, "no consumer", m);
    c->busy = false;
}

static void watch(struct client *c)
{
    char body[400];
    nats_unsubscribe(&c->nats);
    nats_subscribe(&c->nats, new_inbox(c));
    int bytes =
        snprintf(body, sizeof body,
                 "{\"stream_name\":\"S\",\"config\":{\"deliver_subject\":\"%s\",\"ack_policy\":"
                 "\"none\",\"deliver_policy\":\"by_start_sequence\",\"opt_start_seq\":%" PRIu64
                 ",\"max_deliver\":1,\"flow_control\":true,\"idle_heartbeat\":5000000000,"
                 "\"mem_storage\":true}}",
                 c->inbox, c->seq + 1);
    c->cseq = 0;
    c->create.done = watch_created;
    nats_request(&c->nats, &c->create, "$JS.API.CONSUMER.CREATE.S", NULL, body, (size_t)bytes,
                 NEVER_NS);
}

static void watched(struct client *c, const struct nats_message *m)
{
    char reply[128];
    if (c->busy) return; /* It is for the inbox that the watcher has left. */
    snprintf(reply, sizeof reply, "%.*s", (int)m->reply.bytes, m->reply.at);
    if (has(m->header, "NATS/1.0 100")) {
        if (m->reply.bytes != 0) send_text(c, reply, NULL, NULL, "");
        return;
    }
    if (ack_token(m->reply, 6) == 0) {
        watch(c);
        return;
    }
    uint64_t from = number_after(m->payload, "writer ") % CLIENTS_MAX;
    if (ack_token(m->reply, 6) != ++c->cseq || ack_token(m->reply, 5) != ++c->seq)
        wrong(c, "a message is missing or repeated", m);
    if (number_after(m->payload, "number ") != ++c->seen[from])
        wrong(c, "the stream lacks a message of this writer, or has it twice", m);
    note_value(c, c->seq, c->seen[from] * CLIENTS_MAX + from, m);
}

/* ---- all of them ---- */

static void set_up(struct client *c)
{
    static const char *const steps[][2] = {
        {"$JS.API.STREAM.CREATE.S",
         "{\"name\":\"S\",\"subjects\":[\"s\"],\"allow_atomic\":true,\"allow_batched\":true}"},
        {"$JS.API.STREAM.CREATE.KV_B", "{\"name\":\"KV_B\",\"subjects\":[\"$KV.B.>\"],"
                                       "\"max_msgs_per_subject\":1,\"allow_direct\":true}"},
        {"$JS.API.CONSUMER.CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"durable_name\":\"C\","
                                        "\"ack_policy\":\"explicit\",\"ack_wait\":3600000000000}}"},
        {"$JS.API.STREAM.CREATE.KV_O",
         "{\"name\":\"KV_O\",\"subjects\":[\"$KV.O.>\"],\"max_msgs_per_subject\":1,"
         "\"allow_direct\":true,\"metadata\":{\"gannet.owned_keys\":\"true\"}}"},
        {"$JS.API.STREAM.CREATE.V", "{\"name\":\"V\",\"subjects\":[\"v\"]}"}};
    ready = c->step == ARRAY_COUNT(steps);
    if (!ready) send_text(c, steps[c->step][0], new_inbox(c), NULL, steps[c->step][1]);
}

static bool was_set_up(struct client *c, const struct nats_message *m)
{
    if (!has(m->payload, "\"created\"")) wrong(c, "not created", m);
    c->step++;
    return true;
}

static const struct role founder = {"founder", set_up, was_set_up};
static const struct role writer = {"writer", write_some, written};
static const struct role swapper = {"swapper", swap_or_read, swapped};
static const struct role admin = {"admin", administer, administered};
static const struct role puller = {"puller", pull, pulled};
static const struct role watcher = {"watcher", watch, NULL};

static void on_timer(struct env_timer *t)
{
    struct client *c = CONTAINER_OF(t, struct client, timer);
    if (!ready && c->role != &founder) {
        env_timer_start(t, PAUSE_NS);
    } else if (world->publishing || c->role == &puller || c->role == &watcher) {
        c->role->act(c);
    }
}

static void on_message(struct nats *nats, const struct nats_message *m)
{
    struct client *c = CONTAINER_OF(nats, struct client, nats);
    if (c->role == &watcher) {
        watched(c, m);
        return;
    }
    bool delivery = has(m->reply, "$JS.ACK.");
    bool present = c->busy && (delivery || text_starts(m->subject, text_of(c->inbox)));
    /* A pull may get a message just after it has expired. */
    if (!present && !(delivery && c->count != 0)) wrong(c, "an answer that is not awaited", m);
    if (!c->role->answer(c, m) || !present) return;
    c->busy = false;
    env_timer_start(&c->timer, sim_below(world->sim, PAUSE_NS));
}

static void on_up(struct nats *nats)
{
    struct client *c = CONTAINER_OF(nats, struct client, nats);
    snprintf(c->inbox, sizeof c->inbox, "_INBOX.%u.>", c->number);
    nats_subscribe(nats, c->inbox);
    env_timer_start(&c->timer, 0);
}

static void on_down(struct nats *nats)
{
    sim_fail(world->sim, "client %u lost its connection to the front", nats->number);
}

static void start_client(const struct role *role, unsigned front)
{
    struct client *c = &clients[client_count];
    char host[8];
    c->role = role;
    c->number = client_count++;
    nats_init(&c->nats, &world->client_env->env, world->client_net, c->number);
    c->nats.up = on_up;
    c->nats.down = on_down;
    c->nats.message = on_message;
    env_timer_init(&world->client_env->env, &c->timer, on_timer);
    snprintf(host, sizeof host, "n%u", FRONT_MACHINE + front);
    nats_dial(&c->nats, host, JS_CLIENT_PORT);
}

void sim_front_clients_start(void *ctx)
{
    const struct role *const roles[] = {&writer, &writer, &swapper, &admin, &puller, &watcher};
    world = ctx;
    value_at = check_alloc(SEQS_MAX * sizeof *value_at);
    consumed = check_alloc(SEQS_MAX * sizeof *consumed);
    start_client(&founder, 0);
    for (unsigned i = 0; i < FRONT_COUNT * ARRAY_COUNT(roles); i++)
        start_client(roles[i / FRONT_COUNT], i % FRONT_COUNT);
}

bool sim_front_clients_ready(void)
{
    return ready;
}

const char *sim_front_clients_waiting(void)
{
    static char text[120];
    for (const struct client *c = clients; c < clients + client_count; c++) {
        bool behind = c->role == &watcher && c->seq != written_count;
        if (!behind && (!c->busy || c->role == &puller)) continue;
        snprintf(text, sizeof text, "%s %u %s", c->role->name, c->number,
                 behind ? "has not seen every message" : "has no answer");
        return text;
    }
    return consumed_count != written_count ? "the pullers have not got every message" : NULL;
}
