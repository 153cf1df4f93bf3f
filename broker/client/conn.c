/* A connection's life, and its bytes out: they gather in outq and are written when the turn ends,
 * or earlier once much has gathered. Bytes in: conn_in.c.
 *
 * How it ends: conn_end puts the last words into the queue, drops the subscriptions and moves to
 * ENDING; when the kernel has all, we go on reading (and ignoring) for a moment, since closing a
 * socket with unread bytes in it resets the connection, and the client would lose the words; then
 * its close, and the socket's closed() frees all. A slow consumer and a broken connection skip the
 * words. */
#include "broker/client/conn.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/client/conn_sender.h"
#include "broker/core/refusals.h"
#include "cluster/net/sock_proxy.h"
#include "cluster/net/sock_tls.h"
#include "cluster/net/sock_ws.h"
#include "store/base/codec/url.h"
#include "store/base/err.h"
#include "store/base/logger.h"

#define CONN_EAGER_BYTES KIB(256)       /* pending: written at once, not at the end of the turn */
#define CONN_LINGER_NS (20 * NS_PER_MS) /* ENDING: reads on after the last words */
#define CONN_SLOWED_LINGER_NS (500 * NS_PER_MS) /* for a hub to take what the kernel still has */
#define CONN_ENDING_NS_MAX (2 * NS_PER_S)
#define CONN_BLAMED_BYTES 64 /* shown of the operation that ended a connection */
#define CONN_COMPLAINTS_MAX                                                                        \
    20 /* log lines of one second: a client must not fill the disk with them */

static const uint32_t next_states[CONN_STATES] = {
#define TO(state) (1u << CONN_##state)
    [CONN_TLS] = TO(NEW) | TO(ENDING) | TO(CLOSED),
    [CONN_NEW] = TO(CHECKING) | TO(OPEN) | TO(ENDING) | TO(CLOSED),
    [CONN_CHECKING] = TO(OPEN) | TO(ENDING) | TO(CLOSED),
    [CONN_OPEN] = TO(CHECKING) | TO(ENDING) | TO(CLOSED),
    [CONN_ENDING] = TO(CLOSED),
    [CONN_CLOSED] = 0,
#undef TO
};

static const struct {
    const char *text;
    enum sock_ws_status ws_status;
    bool logged;
} reasons[CLOSE_REASONS] = {
#define ROW(name, text, status, logged) {text, SOCK_WS_##status, logged},
    CLOSE_REASON_TABLE(ROW)
#undef ROW
};

const char *close_reason_text(enum close_reason r)
{
    return reasons[r].text;
}

const char *proto_error_text(enum proto_error e)
{
    static const char *const texts[PROTO_ERRORS] = {
#define ROW(name, text) text,
        PROTO_ERROR_TABLE(ROW)
#undef ROW
    };
    return texts[e];
}

void conn_move(struct conn *c, enum conn_state next)
{
    CHECK(next_states[c->state] & (1u << next));
    c->state = next;
}

static uint64_t conn_write_deadline_ns(const struct conn *c)
{
    const struct broker_options *o = c->listener->o.broker;
    return c->kind != NULL ? o->leaf.write_deadline_ns : o->write_deadline_ns;
}

/* ---- out ---- */

static void conn_close(struct conn *c);

void conn_flush(struct conn *c)
{
    if (c->sock == NULL || c->state == CONN_CLOSED) return;
    size_t before = c->out.bytes;
    if (before != 0 && outq_write(&c->out, c->sock) != 0) {
        c->reason = c->reason == CLOSE_NONE ? CLOSE_WRITE_ERROR : c->reason;
        return; /* the socket closes itself */
    }
    if (c->out.bytes != before) buffers_released(c->listener);
    if (c->out.bytes == 0) {
        c->blocked = false;
        if (c->state != CONN_ENDING) {
            wheel_stop(&c->deadline);
        } else if (c->dialled && env_mono(c->listener->o.env).ns < c->share.slowed.ns) {
            wheel_start_in(c->listener->wheel, &c->deadline, CONN_SLOWED_LINGER_NS);
        } else if (c->reason == CLOSE_SHUTDOWN) { /* There is no -ERR for a reset to destroy. */
            conn_close(c);
        } else {
            wheel_start_in(c->listener->wheel, &c->deadline, CONN_LINGER_NS);
        }
        return;
    }
    bool moved = c->out.bytes != before;
    if (c->state != CONN_ENDING && (moved || !c->blocked)) {
        wheel_start_in(c->listener->wheel, &c->deadline, conn_write_deadline_ns(c));
    }
    c->blocked = true;
}

void conn_drained(struct sock *s)
{
    conn_flush(s->owner);
}

static void conn_flush_later(struct conn *c)
{
    struct listener *l = c->listener;
    if (list_linked(&c->in_flush)) return;
    if (list_empty(&l->flush)) env_defer(l->o.env, &l->flush_defer);
    list_push_back(&l->flush, &c->in_flush);
}

/* Bytes were added: they go out at the end of the turn. */
void conn_dirty(struct conn *c)
{
    if (c->state != CONN_CLOSED) buffers_join(c);
    if (c->blocked) return;
    if (c->out.bytes >= CONN_EAGER_BYTES) {
        conn_flush(c);
    } else {
        conn_flush_later(c);
    }
}

void conn_send(struct conn *c, struct text bytes)
{
    if (c->state >= CONN_ENDING) return;
    outq_put(&c->out, bytes.at, bytes.bytes);
    conn_dirty(c);
}

void conn_error(struct conn *c, const char *text)
{
    if (c->state >= CONN_ENDING) return;
    CONN_LOG(DBG, c, "->> [-ERR '%s']", text);
    outq_put(&c->out, "-ERR '", 6);
    outq_put(&c->out, text, strlen(text));
    outq_put(&c->out, "'\r\n", 3);
    conn_dirty(c);
}

/* As nats-server tells who it is: "v1.52.0:go:search" - "$G/user:ocis" - , without what isn't
 * known. */
static void conn_who(const struct conn *c, char *out, size_t bytes)
{
    const char *version = c->version, *lang = c->lang, *name = c->name;
    int n = 0;
    out[0] = '\0';
    if (version[0] != '\0' || lang[0] != '\0' || name[0] != '\0') {
        n = snprintf(out, bytes, "\"%s%.32s%s%.32s%s%.100s\" - ", version[0] == '\0' ? "" : "v",
                     version, version[0] != '\0' && lang[0] != '\0' ? ":" : "", lang,
                     (version[0] != '\0' || lang[0] != '\0') && name[0] != '\0' ? ":" : "", name);
    }
    if (!c->connected) return;
    (void)snprintf(out + n, bytes - (size_t)n, "\"%.63s%s%.100s\" - ", c->account->name,
                   c->user[0] == '\0' ? "" : "/user:", c->user);
}

void conn_complain(struct conn *c, const char *format, ...)
{
    char who[384], text[CONN_ERROR_BYTES];
    struct listener *l = c->listener;
    uint64_t second = env_mono(c->listener->o.env).ns / NS_PER_S;
    if (second != l->complaints.second) {
        if (l->complaints.swallowed != 0) {
            LOG_CODE(ERR, LOG_CLIENT_ERROR, "%llu more complaints about clients were not logged",
                     (unsigned long long)l->complaints.swallowed);
        }
        l->complaints.second = second;
        l->complaints.count = l->complaints.swallowed = 0;
    }
    if (++l->complaints.count > CONN_COMPLAINTS_MAX) {
        l->complaints.swallowed++;
        return;
    }
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    conn_who(c, who, sizeof who);
    CONN_LOG(ERR, c, "%s%s", who, text);
}

void conn_refuse(struct conn *c, const char *text)
{
    conn_complain(c, "%s", text);
    conn_error(c, text);
}

void conn_send_info(struct conn *c)
{
    if (c->state >= CONN_ENDING) return;
    struct writer w = {0};
    if (c->kind != NULL) {
        c->kind->info(c, &w);
    } else {
        info_write(c, &w);
    }
    conn_send(c, writer_all(&w));
    writer_free(&w);
}

/* ---- ending ---- */

static void conn_close(struct conn *c)
{
    if (c->state == CONN_CLOSED) return;
    conn_move(c, CONN_CLOSED);
    if (c->kind != NULL) c->kind->ended(c);
    wheel_stop(&c->timer);
    wheel_stop(&c->deadline);
    wheel_stop(&c->expiry);
    list_remove(&c->in_flush);
    conn_drop_input(c);
    buffers_leave(c);
    if (c->sock == NULL) return;
    if (c->websocket) sock_ws_status(c->sock, reasons[c->reason].ws_status);
    c->sock->ops->close(c->sock);
}

static void conn_deadline_due(struct wheel_entry *e)
{
    struct conn *c = CONTAINER_OF(e, struct conn, deadline);
    if (c->state == CONN_ENDING) {
        conn_close(c);
        return;
    }
    if (shares_is_slowed(c)) {
        wheel_start_in(c->listener->wheel, &c->deadline, conn_write_deadline_ns(c));
        return;
    }
    c->listener->stats.slow_consumers += c->kind == NULL;
    if (c->account != NULL) c->account->slow_consumers++;
    LOG_CODE(WRN, LOG_CLIENT_SLOW,
             "%s - cid:%llu - Slow Consumer Detected: WriteDeadline of %.3fs exceeded with %zu "
             "bytes pending",
             c->address, (unsigned long long)c->cid, (double)conn_write_deadline_ns(c) / 1e9,
             c->out.bytes);
    conn_end(c, PROTO_NONE, CLOSE_SLOW_DEADLINE);
}

static void conn_log_end(struct conn *c)
{
    const char *reason = close_reason_text(c->reason);
    if (c->reason == CLOSE_MAX_CONNECTIONS || c->reason == CLOSE_MAX_ACCOUNT_CONNS ||
        c->reason == CLOSE_MAX_PAYLOAD)
        refusals_add(reason);
    if (!reasons[c->reason].logged) {
        CONN_LOG(DBG, c, "Client connection closed: %s", reason);
        return;
    }
    /* Credentials stand in the JSON of a CONNECT, however that word is spelled. Bytes that are no
     * text would make the log a binary file for grep. */
    size_t n = 0;
    while (n < c->parsed.bytes && n < CONN_BLAMED_BYTES && (uint8_t)c->parsed.at[n] < 0x80 &&
           strchr("{\r\n", c->parsed.at[n]) == NULL)
        n++;
    conn_complain(c, "%s%s%.*s", reason, n == 0 ? "" : ": ", (int)n, n == 0 ? "" : c->parsed.at);
}

void conn_end(struct conn *c, enum proto_error error, enum close_reason reason)
{
    if (c->state >= CONN_ENDING) return;
    if (error != PROTO_NONE) conn_error(c, proto_error_text(error));
    c->reason = reason;
    conn_log_end(c);
    if (c->kind != NULL) c->kind->ended(c);
    if (reason == CLOSE_SLOW_PENDING || reason == CLOSE_SLOW_DEADLINE) {
        (void)conn_subs_shed(c);
        conn_close(c);
        return;
    }
    conn_move(c, CONN_ENDING);
    wheel_stop(&c->timer);
    conn_drop_input(c);
    (void)conn_subs_shed(c);
    wheel_start_in(c->listener->wheel, &c->deadline, CONN_ENDING_NS_MAX);
    c->sock->ops->resume(c->sock);
    /* Not from here: the caller may be in the middle of reading, or of a delivery. */
    c->blocked = false;
    conn_flush_later(c);
}

static void conn_remember(struct conn *c)
{
    int64_t now_ns = env_wall_ns(c->listener->o.env);
    struct mono now = env_mono(c->listener->o.env);
    struct closed_conn closed = {
        .cid = c->cid,
        .start_ns = c->start_wall_ns,
        .stop_ns = now_ns,
        .last_ns = now_ns - (int64_t)(now.ns - c->active.ns),
        .rtt_ns = c->rtt_ns,
        .in_msgs = c->in_msgs,
        .in_bytes = c->in_bytes,
        .out_msgs = c->out_msgs,
        .out_bytes = c->out_bytes,
        .subs = c->sub_count != 0 && !c->shedding ? c->sub_count : c->sub_count_last,
        .reason = c->reason,
        .tls_version = c->tls_version,
        .tls_cipher = c->tls_cipher,
        .websocket = c->websocket,
        .link = c->kind != NULL,
    };
    (void)snprintf(closed.address, sizeof closed.address, "%s", c->address);
    (void)snprintf(closed.name, sizeof closed.name, "%s", c->name);
    (void)snprintf(closed.lang, sizeof closed.lang, "%s", c->lang);
    (void)snprintf(closed.version, sizeof closed.version, "%s", c->version);
    (void)snprintf(closed.user, sizeof closed.user, "%s", c->user);
    if (c->account != NULL) {
        (void)snprintf(closed.account, sizeof closed.account, "%.63s", c->account->name);
    }
    listener_closed_add(c->listener, &closed);
}

static void conn_cookies_free(struct conn_cookies *cookies)
{
    if (cookies == NULL) return;
    char *const secrets[] = {cookies->user, cookies->password, cookies->token, cookies->jwt};
    for (size_t i = 0; i < ARRAY_COUNT(secrets); i++) {
        explicit_bzero(secrets[i], strlen(secrets[i]));
        free(secrets[i]);
    }
    free(cookies->origin);
    free(cookies->host);
    free(cookies);
}

void conn_shed_step(struct scheduler_task *task, struct list_node *item)
{
    struct conn *c = CONTAINER_OF(item, struct conn, in_shedding);
    (void)task;
    if (conn_subs_shed(c) && c->freeing) conn_free(c);
}

void conn_free(struct conn *c)
{
    struct listener *l = c->listener;
    c->freeing = true;
    if (!conn_subs_shed(c)) return;
    list_remove(&c->in_shedding);
    if (c->kind != NULL) c->kind->freed(c);
    l->link_count -= c->kind != NULL;
    buffers_leave(c);
    list_remove(&c->ahead.closed.node);
    slice_release(&c->rest);
    map_free(&c->by_sid);
    sender_close(c->sender);
    if (c->auth.identity.claims != c->identity.claims) claims_user_free(c->auth.identity.claims);
    claims_user_free(c->identity.claims);
    conn_cookies_free(c->cookies);
    free(c->name);
    free(c->lang);
    free(c->version);
    free(c->user);
    free(c);
    if (--l->conn_count == 0 && l->empty != NULL) l->empty(l->empty_ctx);
}

/* The socket is gone; the connection too, unless a worker still looks at its password. */
void conn_closed(struct sock *s, int rc, bool reset)
{
    (void)reset;
    struct conn *c = s->owner;
    if (conn_ahead_outlives(c, rc)) return;
    if (c->reason == CLOSE_NONE && rc == E_MALFORMED && !c->websocket) {
        c->reason = CLOSE_PROTOCOL;
        conn_complain(c, "Error reading PROXY protocol header: it is malformed");
    }
    if (c->reason == CLOSE_NONE) {
        c->reason = c->state == CONN_TLS ? conn_tls_failed(c, s, rc)
                    : rc == 0            ? CLOSE_CLIENT_CLOSED
                                         : CLOSE_READ_ERROR;
        CONN_LOG(DBG, c, "Client connection closed: %s", close_reason_text(c->reason));
    }
    conn_close(c);
    c->sock = NULL;
    conn_remember(c);
    bool told = (c->connected && !c->dialled) || c->reason == CLOSE_AUTH_VIOLATION;
    if (told && c->listener->o.client != NULL) {
        c->listener->o.client(c->listener->o.ctx, c, false);
    }
    (void)conn_subs_shed(c);
    const struct listener_watcher *watcher = c->listener->watcher;
    if (watcher != NULL) watcher->left(watcher, c);
    list_remove(&c->in_listener);
    (void)map_take_u64(&c->listener->by_cid, c->cid);
    if (c->connected) conn_login_count(c, false);
    if (auth_cancel(&c->auth)) conn_free(c); /* Otherwise on_checked frees it. */
}

/* ---- timers ---- */

void conn_timer_start(struct conn *c, uint64_t delay_ns)
{
    wheel_start_in(c->listener->wheel, &c->timer, delay_ns);
}

static uint64_t conn_ping_interval_ns(const struct conn *c)
{
    const struct broker_options *o = c->listener->o.broker;
    if (c->kind != NULL) return o->leaf.ping_interval_ns;
    bool own = c->websocket && o->websocket.ping_interval_ns != 0;
    return own ? o->websocket.ping_interval_ns : o->ping_interval_ns;
}

void conn_first_ping(struct conn *c)
{
    uint64_t delay_ns = conn_ping_interval_ns(c);
    if (delay_ns > 2 * NS_PER_S) delay_ns = 2 * NS_PER_S;
    if (delay_ns >= 5) delay_ns += env_random(c->listener->o.env) % (delay_ns / 5);
    conn_timer_start(c, delay_ns);
}

static void conn_ping(struct conn *c)
{
    const struct broker_options *o = c->listener->o.broker;
    struct mono now = env_mono(c->listener->o.env);
    /* A slowed client's PONG would not be read. And if it has closed after its last publish, a PING
     * would reset the connection before all its messages are read. Nor would a hub read a PING. */
    if ((c->paused & (CONN_PAUSE_RATE | CONN_PAUSE_MEMORY)) != 0 || shares_is_slowed(c)) {
        conn_timer_start(c, conn_ping_interval_ns(c));
        return;
    }
    /* A client that sends is alive without a PONG. It is pinged all the same, because a proxy may
     * close a connection that is silent in one direction. */
    if (now.ns - c->last.ns < conn_ping_interval_ns(c)) {
        c->pings.unanswered = 0;
    } else if (c->pings.unanswered >= (c->kind != NULL ? o->leaf.ping_max : o->ping_max)) {
        c->listener->stats.stale_conns += c->kind == NULL;
        conn_end(c, PROTO_STALE, CLOSE_STALE);
        return;
    }
    c->pings.unanswered++;
    c->pings.sent = now;
    conn_send(c, TEXT("PING\r\n"));
    conn_timer_start(c, conn_ping_interval_ns(c));
}

static void conn_timer_due(struct wheel_entry *e)
{
    struct conn *c = CONTAINER_OF(e, struct conn, timer);
    if (c->state == CONN_TLS) {
        conn_tls_due(c);
    } else if (c->moving) {
        conn_end(c, PROTO_NONE, CLOSE_SHUTDOWN);
    } else if (c->state == CONN_NEW && c->limits.auth_pending) {
        conn_end(c, PROTO_AUTH_TIMEOUT, CLOSE_AUTH_TIMEOUT);
    } else if (c->denied) {
        conn_end(c, PROTO_AUTH_VIOLATION, CLOSE_AUTH_VIOLATION);
    } else if (c->state == CONN_CHECKING) {
        conn_timer_start(c, auth_timeout_ns(c->listener->auth, &c->auth));
    } else {
        conn_ping(c);
    }
}

/* ---- birth ---- */

struct text conn_sub_sid(const void *value)
{
    return ((const struct conn_sub *)value)->sid;
}

static struct conn *conn_new(struct listener *l, struct sock *s, const struct conn_kind *kind)
{
    struct conn *c = check_alloc(sizeof *c);
    const struct broker_options *o = l->o.broker;
    c->listener = l;
    c->state = CONN_NEW;
    c->kind = kind;
    c->cid = ++l->cid_last;
    c->sender = kind == NULL ? sender_new(SENDER_CLIENT, &conn_sender_client, c)
                             : sender_new(SENDER_LEAF, kind->sender, c);
    c->sender->conn = c;
    c->sender->id = c->cid;
    c->verbose = c->pedantic = c->echo = true;
    c->limits = (struct parser_limits){.control_line_bytes = o->max_control_line,
                                       .connect_line_bytes = broker_connect_line_bytes(o),
                                       .payload_bytes = o->max_payload};
    c->name = check_strdup("");
    c->lang = check_strdup("");
    c->version = check_strdup("");
    c->user = check_strdup("");
    list_init(&c->subs);
    c->start = c->last = c->active = env_mono(l->o.env);
    c->start_wall_ns = env_wall_ns(l->o.env);
    c->timer.cb = conn_timer_due;
    c->deadline.cb = conn_deadline_due;
    c->stall.cb = conn_stall_due;
    c->share.rate.cb = shares_limit_due;
    c->expiry.cb = conn_login_expired;
    c->identity.max_subs = -1;
    if (auth_signs(l->auth)) auth_nonce(l->auth, c->nonce);
    (void)snprintf(c->address, sizeof c->address, "%s", s->peer);
    conn_take(c, s);
    list_push_back(&l->conns, &c->in_listener);
    map_put_u64(&l->by_cid, c->cid, c);
    l->conn_count++;
    l->stats.total_conns++;
    map_init(&c->by_sid, env_random(l->o.env), conn_sub_sid);
    CONN_LOG(DBG, c, "Client connection created");
    return c;
}

/* What a client is before it says who it is: nobody, or the one that needs no credentials. */
void conn_begin(struct conn *c)
{
    if (c->kind == NULL && conn_login_nobody(c)) {
        conn_first_ping(c);
        return;
    }
    c->limits.auth_pending = true;
    conn_timer_start(c, auth_timeout_ns(c->listener->auth, &c->auth));
}

bool conn_full(const struct conn *c)
{
    return c->listener->conn_count > listener_most(c->listener);
}

static void on_proxy_header(void *ctx, const char *address)
{
    struct conn *c = ctx;
    (void)snprintf(c->address, sizeof c->address, "%s", address);
}

void conn_expect_proxy(struct conn *c)
{
    if (listener_trusts_proxy(c->listener, c->sock))
        conn_take(c, sock_proxy_new(c->sock, on_proxy_header, c));
}

struct conn *conn_new_link(struct listener *l, struct sock *s, const struct conn_kind *kind)
{
    struct conn *c = conn_new(l, s, kind);
    c->verbose = c->pedantic = false;
    c->auth.type = CLAIMS_LEAFNODE;
    l->link_count++;
    return c;
}

void conn_start(struct conn *c, bool websocket)
{
    const struct broker_options *o = c->listener->o.broker;
    struct sock_tls_info info;
    c->websocket = websocket;
    if (websocket) c->auth.type = c->kind != NULL ? CLAIMS_LEAFNODE_WS : CLAIMS_WEBSOCKET;
    if (websocket && sock_tls_info(sock_ws_below(c->sock), &info)) {
        c->tls = o->websocket.tls;
        c->tls_version = info.version;
        c->tls_cipher = info.cipher;
    }
    if (!websocket) c->tls = c->kind != NULL ? o->leaf.tls : o->tls;
    if (!websocket && c->tls != NULL) {
        c->state = CONN_TLS;
        conn_tls_begin(c);
        return;
    }
    conn_begin(c);
    conn_send_info(c);
    if (conn_full(c)) {
        conn_end(c, PROTO_MAX_CONNECTIONS, CLOSE_MAX_CONNECTIONS);
    } else {
        conn_flush(c);
    }
}

void conn_accept(struct listener *l, struct sock *s)
{
    struct conn *c = conn_new(l, s, NULL);
    if (l->o.broker->proxy_protocol) conn_expect_proxy(c);
    conn_start(c, false);
}

void conn_accept_ws(struct listener *l, struct sock *s, struct conn_cookies *cookies)
{
    struct conn *c = conn_new(l, s, NULL);
    c->cookies = cookies;
    conn_start(c, true);
}

const char *conn_address_host(const char *address, char *out, size_t bytes)
{
    struct text host = url_split(text_of(address)).host;
    (void)snprintf(out, bytes, "%.*s", (int)host.bytes, host.at);
    return out;
}
