/* lame_duck.c - see lame_duck.h.
 *
 * Client libraries do not repeat a request that was in flight when the connection closed. So the
 * node first withholds a client's answers for a moment, which brings its callers to a wait, and
 * only then closes the connection. The answers follow the client to its new node
 * (core/answers.h). */
#include "broker/lame_duck.h"

#include "broker/client/conn.h"
#include "broker/leaf/leaf_link.h"

#define STEP_NS_MAX NS_PER_S /* between two clients */
#define WITHHOLD_NS (250 * NS_PER_MS)
#define RECONNECT_NS (5 * NS_PER_S) /* the request timeout of the client libraries */
#define POLL_NS (50 * NS_PER_MS)

/* Such a link carries the clients' requests and answers, so it stays until the node stops. */
static bool leads_to_hub(const struct conn *c)
{
    return c->link != NULL && c->link->to_hub;
}

static bool has_clients(const struct lame_duck *d)
{
    LIST_FOREACH (struct conn, conn, &d->listener->conns, in_listener) {
        if (!leads_to_hub(conn)) return true;
    }
    return false;
}

/* Waits until the last clients have left and their answers are sent. */
static void lame_duck_finish(struct env_timer *t)
{
    struct lame_duck *d = CONTAINER_OF(t, struct lame_duck, timer);
    bool waiting = d->has_peers && (has_clients(d) || d->parked.bytes != 0);
    if (waiting && env_mono(d->o->env).ns < d->deadline.ns) {
        env_timer_start(t, POLL_NS);
    } else {
        d->done(d->ctx);
    }
}

static void send_away(const struct lame_duck *d, struct conn *c)
{
    if (!d->has_peers || c->state != CONN_OPEN) {
        conn_end(c, PROTO_NONE, CLOSE_SHUTDOWN);
        return;
    }
    c->moving = true;
    conn_timer_start(c, WITHHOLD_NS);
}

/* Sends one client away. The next one gets no more messages from consumers, and has one step's time
 * to ack those that it has. */
static void lame_duck_step(struct env_timer *t)
{
    struct lame_duck *d = CONTAINER_OF(t, struct lame_duck, timer);
    const struct conn *next = NULL;
    bool sent = false;
    LIST_FOREACH (struct conn, c, &d->listener->conns, in_listener) {
        if (c->state >= CONN_ENDING || c->moving || leads_to_hub(c)) continue;
        bool acks = c->cid != d->next && conn_subs_leave(c);
        bool drains = c->cid != d->next && shares_lift(c);
        if (sent || acks || drains) next = c;
        if (next != NULL) break;
        send_away(d, c);
        sent = true;
    }
    if (next == NULL) {
        d->deadline.ns = env_mono(d->o->env).ns + RECONNECT_NS;
        t->cb = lame_duck_finish;
        lame_duck_finish(t);
        return;
    }
    d->next = next->cid;
    env_timer_start(&d->timer, d->step_ns);
}

static void lame_duck_grace_over(struct env_timer *t)
{
    struct lame_duck *d = CONTAINER_OF(t, struct lame_duck, timer);
    uint64_t span_ns = d->o->lame_duck_duration_ns - d->o->lame_duck_grace_ns;
    uint64_t clients = d->listener->conn_count;
    if (d->o->lame_duck_duration_ns <= d->o->lame_duck_grace_ns) span_ns = 0;
    d->step_ns = clients == 0 ? 0 : span_ns / clients;
    if (d->step_ns > STEP_NS_MAX) d->step_ns = STEP_NS_MAX;
    d->timer.cb = lame_duck_step;
    lame_duck_step(t);
}

void lame_duck_start(struct lame_duck *d)
{
    bool alone = !has_clients(d); /* then nobody is waited for */
    if (d->has_peers) {
        answers_init(&d->parked, d->listener->o.router, 0);
        answers_keep_unheard(&d->parked);
    }
    env_timer_init(d->o->env, &d->timer, lame_duck_grace_over);
    env_timer_start(&d->timer, alone ? 0 : d->o->lame_duck_grace_ns);
}

void lame_duck_stop(struct lame_duck *d)
{
    if (d->o != NULL) env_timer_stop(&d->timer);
    answers_close(&d->parked);
}
