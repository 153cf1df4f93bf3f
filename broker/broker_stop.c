/* broker_stop.c - the stop: monitoring and client listener first, then every connection gets its
 * last bytes; when the last is gone, engine, interest and router are freed, at the end of that
 * turn. */
#include <stdlib.h>

#include "broker/auth/resolver/resolver.h"
#include "broker/broker_impl.h"
#include "broker/client/conn.h"
#include "broker/client/ws.h"
#include "broker/core/imports.h"
#include "broker/front/front.h"
#include "broker/front/front_codes.h"
#include "broker/js/engine.h"
#include "broker/leaf/leaf.h"
#include "broker/loss/loss.h"
#include "broker/monitor/http.h"
#include "broker/monitor/sys.h"
#include "store/base/logger.h"

/* A stop closes a client once it was quiet for so long: longer than a commit takes, so whatever it
 * asked for is answered; longer still, while something of this node waits for the next leader. Who
 * never is quiet is closed in the end, but not while its last request waits for a slow disk. */
#define BROKER_QUIET_NS (20 * NS_PER_MS)
#define BROKER_QUIET_WAITING_NS (200 * NS_PER_MS)
#define BROKER_QUIET_STEP_NS (2 * NS_PER_MS)
#define BROKER_QUIET_ASKED_NS (1 * NS_PER_S)
#define BROKER_QUIET_NS_MAX (500 * NS_PER_MS)

static void broker_closed(struct env_defer *d)
{
    struct broker *b = CONTAINER_OF(d, struct broker, closed);
    void (*done)(void *) = b->close_done;
    void *ctx = b->close_ctx;
    b->ingress.tracer = NULL;
    trace_stop_all(&b->tracer);
    if (front_figures(b->front).waiting_bytes != 0)
        LOG_CODE(
            WRN, LOG_FRONT_UNFINISHED,
            "The front stops with %llu requests that the hub has not completed; they may be lost",
            (unsigned long long)front_figures(b->front).waiting);
    front_free(b->front);
    loss_free(b->loss);
    b->loss = NULL;
    leaf_links_free(b->leaf);
    sys_free(b->sys);
    b->sys = NULL;
    imports_free(b->imports);
    if (b->engine != NULL) engine_free(b->engine);
    monitor_stop(&b->monitor);
    peers_close(&b->peers);
    ws_free(b->ws);
    listener_free(b->listener);
    resolver_free(b->resolver);
    router_free(b->router);
    urls_free(&b->urls);
    free(b);
    done(ctx);
}

static void on_empty(void *ctx)
{
    struct broker *b = ctx;
    env_defer(b->o->env, &b->closed);
}

/* Closes who may go; whether somebody else still gets an answer. */
static bool quiet_look(struct broker *b, uint64_t now, uint64_t quiet)
{
    bool due = false;
    LIST_FOREACH_SAFE (struct conn, c, &b->listener->conns, in_listener) {
        uint64_t since = now - c->last.ns;
        if (c->state >= CONN_ENDING) continue;
        if (c->asked && since < BROKER_QUIET_ASKED_NS && b->engine != NULL) {
            due = true;
        } else if (since >= quiet || now >= b->quiet_end.ns) {
            conn_end(c, PROTO_NONE, CLOSE_SHUTDOWN);
        }
    }
    return due;
}

static void quiet_step(struct env_timer *t)
{
    struct broker *b = CONTAINER_OF(t, struct broker, quiet_timer);
    struct listener *l = b->listener;
    struct group *g = b->parts.group;
    uint64_t now = env_mono(b->o->env).ns;
    /* After a turn that took long, what lies in the sockets is read first. */
    bool late = now - b->quiet_seen.ns > 2 * BROKER_QUIET_STEP_NS;
    b->quiet_seen.ns = now;
    bool waiting = g != NULL && (propose_outstanding(g) != 0 || group_leader(g) == 0);
    uint64_t quiet = waiting ? BROKER_QUIET_WAITING_NS : BROKER_QUIET_NS;
    if (b->engine == NULL) quiet = 0; /* it keeps nothing, so it owes no answer */
    bool due = late || shares_is_draining(l) || quiet_look(b, now, quiet);
    bool serves = now - b->peers.bystander.served.ns < BROKER_QUIET_WAITING_NS;
    uint64_t end = b->quiet_end.ns + (due ? BROKER_QUIET_ASKED_NS : 0);
    if ((l->conn_count == 0 && !serves) || now >= end) {
        listener_close(l, on_empty, b);
        return;
    }
    env_timer_start(t, BROKER_QUIET_STEP_NS);
}

static void ws_gone(void *ctx)
{
    struct broker *b = ctx;
    if (b->engine != NULL) engine_stopping(b->engine);
    listener_shut(b->listener);
    LIST_FOREACH (struct conn, conn, &b->listener->conns, in_listener) {
        (void)conn_subs_leave(conn);
        (void)shares_lift(conn);
    }
    env_timer_init(b->o->env, &b->quiet_timer, quiet_step);
    b->quiet_end.ns = env_mono(b->o->env).ns + BROKER_QUIET_NS_MAX;
    quiet_step(&b->quiet_timer);
}

/* Closes the monitoring ports one after the other, and then the WebSocket port. */
static void close_next_port(void *ctx)
{
    struct broker *b = ctx;
    struct http **slot = b->http != NULL ? &b->http : &b->https, *open = *slot;
    *slot = NULL;
    if (open != NULL) {
        http_close(open, close_next_port, b);
        return;
    }
    strangers_shut(&b->strangers, b->o->net);
    ws_close(b->ws, ws_gone, b);
}

void broker_close(struct broker *b, void (*done)(void *ctx), void *ctx)
{
    /* Bystanders turn to another engine while this one still answers what is on its way. */
    peers_withdraw_engine(&b->peers);
    b->closed.cb = broker_closed;
    b->close_done = done;
    b->close_ctx = ctx;
    leaf_stop(b->leaf);
    cut_off_stop(&b->cut_off);
    front_stop_hand_over(b->front, &b->lame_duck.parked);
    lame_duck_stop(&b->lame_duck);
    if (front_figures(b->front).links == 0) {
        close_next_port(b);
        return;
    }
    listener_shut(b->listener);
    ws_shut(b->ws);
    b->front_stop = (struct front_stop){
        .listener = b->listener, .front = b->front, .done = close_next_port, .ctx = b};
    front_stop_start(&b->front_stop);
}
