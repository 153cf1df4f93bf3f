#include "broker/client/listener.h"

#include <stdlib.h>

#include "broker/auth/issuers/issuer_keys.h"
#include "broker/client/conn.h"
#include "cluster/net/tls_conf.h"
#include "store/base/logger.h"

#define LISTENER_READ_BYTES KIB(256)
#define LISTENER_CLOSED_MAX 10000

static void write_output(struct scheduler_task *task, struct list_node *item)
{
    scheduler_count(task->env, SCHEDULER_CLOCK_WORK);
    conn_flush(CONTAINER_OF(item, struct conn, in_flush));
}

/* A message for thousands of clients is written over several iterations of the loop. Other
 * clients don't wait behind those. */
static void listener_flush(struct env_defer *d)
{
    struct listener *l = CONTAINER_OF(d, struct listener, flush_defer);
    struct list now;
    list_init(&now);
    list_splice(&now, &l->flush);
    scheduler_run_first(&l->output, &now);
}

struct listener *listener_new(const struct listener_options *o)
{
    struct listener *l = check_alloc(sizeof *l);
    l->o = *o;
    l->wheel = wheel_new(o->env);
    l->auth = auth_new(o->env, o->broker, o->router, l->wheel);
    l->throttle.seed = env_random(o->env);
    map_init(&l->by_cid, env_random(o->env), NULL);
    list_init(&l->conns);
    list_init(&l->flush);
    scheduler_task_init(o->env, &l->output, write_output);
    scheduler_task_init(o->env, &l->input, conn_input_step);
    scheduler_task_init(o->env, &l->shedding, conn_shed_step);
    shares_init(l);
    buffers_init(l);
    l->flush_defer.cb = listener_flush;
    l->port = o->broker->port;
    l->closed_max = o->broker->max_closed_clients;
    if (l->closed_max == 0) l->closed_max = LISTENER_CLOSED_MAX;
    return l;
}

bool listener_trusts_proxy(const struct listener *l, struct sock *s)
{
    const struct broker_options *o = l->o.broker;
    char host[NET_ADDRESS_BYTES];
    return o->proxy_count == 0 || network_contains(o->proxies, o->proxy_count,
                                                   conn_address_host(s->peer, host, sizeof host));
}

static void on_accepted(void *ctx, struct sock *s)
{
    struct listener *l = ctx;
    conn_accept(l, s);
    if (!l->refuse || list_empty(&l->conns)) return;
    conn_end(CONTAINER_OF(l->conns.head.prev, struct conn, in_listener), PROTO_NONE,
             CLOSE_SHUTDOWN);
}

static void listener_tell_tls(const struct listener *l)
{
    const struct broker_options *o = l->o.broker;
    if (o->tls == NULL) return;
    LOG(INF, "TLS %s for client connections", o->allow_non_tls ? "available" : "required");
    if (tls_conf_options(o->tls)->handshake_first && tls_conf_options(o->tls)->first_wait_ns == 0)
        LOG_NATS(WRN,
                 "Clients that are not using \"TLS Handshake First\" option will fail to connect");
}

int listener_open(struct listener *l)
{
    const struct broker_options *o = l->o.broker;
    int rc = l->o.net->ops->listen(l->o.net, o->host, &l->port, on_accepted, l, &l->sock);
    if (rc != 0) return rc;
    LOG(INF, "Listening for client connections on %s:%d", o->host, l->port);
    if (o->proxy_protocol) LOG(INF, "PROXY protocol enabled for client connections");
    listener_tell_tls(l);
    return 0;
}

void listener_shut(struct listener *l)
{
    if (l->sock == NULL) return;
    l->o.net->ops->unlisten(l->sock);
    l->sock = NULL;
}

void listener_close(struct listener *l, void (*empty)(void *ctx), void *ctx)
{
    listener_shut(l);
    l->closing = true;
    if (l->conn_count == 0) {
        empty(ctx);
        return;
    }
    l->empty = empty;
    l->empty_ctx = ctx;
    LIST_FOREACH_SAFE (struct conn, conn, &l->conns, in_listener) {
        conn_end(conn, PROTO_NONE, CLOSE_SHUTDOWN);
    }
}

void listener_free(struct listener *l)
{
    if (l == NULL) return;
    CHECK(l->conn_count == 0);
    auth_free(l->auth);
    shares_free(l);
    buffers_free(l);
    wheel_free(l->wheel);
    map_free(&l->by_cid);
    list_remove(&l->flush_defer.node);
    scheduler_task_close(&l->output);
    scheduler_task_close(&l->input);
    scheduler_task_close(&l->shedding);
    slice_release(&l->read);
    free(l->closed);
    free(l);
}

void listener_hold(struct listener *l, bool hold)
{
    l->hold = hold;
    if (hold) return;
    shares_release(l);
    buffers_released(l);
}

void listener_tell_info(struct listener *l)
{
    LIST_FOREACH_SAFE (struct conn, c, &l->conns, in_listener) {
        if (c->protocol >= 1 && c->greeted) conn_send_info(c);
    }
}

void listener_trim(struct listener *l, const struct account *a, uint64_t keep)
{
    LIST_FOREACH_SAFE (struct conn, c, &l->conns, in_listener) {
        if (c->state >= CONN_ENDING || (a != NULL && (!c->connected || c->account != a))) continue;
        if (a != NULL && c->kind != NULL) continue;
        if (keep != 0) {
            keep--;
        } else if (a != NULL) {
            conn_end(c, PROTO_MAX_ACCOUNT_CONNS, CLOSE_MAX_ACCOUNT_CONNS);
        } else {
            conn_end(c, PROTO_MAX_CONNECTIONS, CLOSE_MAX_CONNECTIONS);
        }
    }
}

uint64_t listener_most(const struct listener *l)
{
    uint64_t most = l->o.broker->max_connections, room = l->o.broker->room_connections;
    uint64_t left = room > l->greet_count ? room - l->greet_count : 0;
    return room != 0 && left < most ? left : most;
}

static void listener_limits(struct listener *l)
{
    uint64_t most = listener_most(l);
    if (l->conn_count > most) listener_trim(l, NULL, most);
    struct account *a = NULL;
    while ((a = accounts_next(l->o.broker->accounts, a)) != NULL) {
        if (a->max_conns >= 0 && a->conns > (uint64_t)a->max_conns)
            listener_trim(l, a, (uint64_t)a->max_conns);
    }
}

void listener_reload(struct listener *l)
{
    issuer_keys_reload(l->auth);
    LIST_FOREACH_SAFE (struct conn, c, &l->conns, in_listener) {
        c->limits.payload_bytes = l->o.broker->max_payload;
        c->limits.control_line_bytes = l->o.broker->max_control_line;
        c->limits.connect_line_bytes = broker_connect_line_bytes(l->o.broker);
        conn_login_again(c);
    }
    listener_limits(l);
    listener_tell_info(l);
}

void listener_claims_replaced(struct listener *l)
{
    LIST_FOREACH_SAFE (struct conn, c, &l->conns, in_listener) {
        const struct account *service = c->identity.callout_account;
        if (!c->connected || c->dialled) continue;
        if (!c->account->claims_replaced && (service == NULL || !service->claims_replaced)) continue;
        conn_login_again(c);
        if (c->protocol >= 1 && c->greeted) conn_send_info(c);
    }
    listener_limits(l);
    for (struct account *a = NULL; (a = accounts_next(l->o.broker->accounts, a)) != NULL;)
        a->claims_replaced = false;
}

uint8_t *listener_read_room(struct listener *l, size_t bytes, size_t *room_bytes)
{
    if (l->read.chunk != NULL && l->read.chunk->refs == 1) l->read_used = 0;
    if (l->read.chunk == NULL || l->read.bytes - l->read_used < bytes) {
        slice_release(&l->read);
        l->read = slice_alloc(bytes > LISTENER_READ_BYTES ? bytes : LISTENER_READ_BYTES);
        l->read_used = 0;
    }
    *room_bytes = l->read.bytes - l->read_used;
    return l->read.at + l->read_used;
}

void listener_closed_add(struct listener *l, const struct closed_conn *c)
{
    if (l->closed_count == l->closed_max) {
        l->closed[l->closed_next] = *c;
        l->closed_next = (l->closed_next + 1) % l->closed_max;
        return;
    }
    if (l->closed_count == l->closed_room) {
        l->closed_room = l->closed_room == 0 ? 16 : l->closed_room * 2;
        if (l->closed_room > l->closed_max) l->closed_room = l->closed_max;
        l->closed = check_realloc(l->closed, l->closed_room * sizeof *l->closed);
    }
    l->closed[l->closed_count++] = *c;
}
