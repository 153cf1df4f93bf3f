/* A connection to a port with TLS, from its socket to NEW. Who speaks first?
 *
 *   INFO in clear -> handshake                              the usual way
 *   INFO in clear -> its first byte: a handshake, or plain  allow_non_tls; silence is plain, too
 *   handshake -> INFO inside                                handshake_first
 *   its first byte, in time: handshake -> INFO inside       handshake_first: auto, or a duration
 *     silence: one of the first two
 *
 * Of a client that is peeked at one byte is read, so that what follows is the handshake's alone, or
 * the parser's. */

#include <string.h>

#include "broker/client/conn.h"
#include "cluster/net/sock_tls.h"
#include "store/base/err.h"
#include "store/base/logger.h"

#define TLS_HANDSHAKE_BYTE 0x16 /* the type of a record */

/* ---- the handshake ---- */

static void on_ready(struct sock *s)
{
    struct conn *c = s->owner;
    struct sock_tls_info info;
    if (c->state != CONN_TLS || !sock_tls_info(s, &info)) return;
    c->tls_version = info.version;
    c->tls_cipher = info.cipher;
    CONN_LOG(DBG, c, "TLS handshake complete");
    CONN_LOG(DBG, c, "TLS version %s, cipher suite %s", info.version, info.cipher);
    conn_move(c, CONN_NEW);
    conn_begin(c);
    if (c->tls_first) conn_send_info(c);
}

/* first: the byte that was peeked at, if there is one. */
static void tls_start(struct conn *c, const uint8_t *first)
{
    if (!tls_conf_admit(c->tls)) {
        conn_end(c, PROTO_THROTTLED, CLOSE_MAX_CONNECTIONS);
        return;
    }
    const struct sock_tls_options o = {
        .conf = c->tls,
        .first = first,
        .first_bytes = first != NULL,
        .last_words = "-ERR 'Secure Connection - TLS Required'\r\n",
        .ready = on_ready,
    };
    CONN_LOG(DBG, c, "Starting TLS client connection handshake");
    c->peek.active = false;
    conn_take(c, sock_tls_new(c->sock, &o));
}

/* What it says in clear was meant. */
static void tls_plain(struct conn *c)
{
    conn_take(c, c->sock);
    c->peek.active = false;
    conn_move(c, CONN_NEW);
    conn_begin(c);
}

/* ---- one byte ---- */

static void *peek_room(struct sock *s, size_t *bytes)
{
    struct conn *c = s->owner;
    *bytes = sizeof c->peek.byte;
    return &c->peek.byte;
}

static void peek_data(struct sock *s, size_t bytes)
{
    struct conn *c = s->owner;
    const uint8_t byte = c->peek.byte;
    (void)bytes;
    if (c->state != CONN_TLS) return;
    c->last = env_mono(c->listener->o.env);
    if (c->tls_first || byte == TLS_HANDSHAKE_BYTE) {
        tls_start(c, &byte);
        return;
    }
    tls_plain(c);
    conn_keep(c, (struct text){.at = (const char *)&byte, .bytes = sizeof byte});
}

static void tls_peek(struct conn *c, uint64_t wait_ns)
{
    static const struct sock_events events = {
        .data = peek_data, .room = peek_room, .drained = conn_drained, .closed = conn_closed};
    c->peek.active = true;
    c->sock->events = &events;
    conn_timer_start(c, wait_ns);
}

/* ---- which way ---- */

static void tls_greet(struct conn *c)
{
    c->tls_first = false;
    conn_send_info(c);
    conn_flush(c);
    /* A new socket takes so little at once, or is broken. */
    if (c->out.bytes != 0) {
        conn_end(c, PROTO_NONE, CLOSE_WRITE_ERROR);
    } else if (c->listener->o.broker->allow_non_tls && c->kind == NULL) {
        tls_peek(c, tls_conf_options(c->tls)->timeout_ns);
    } else {
        tls_start(c, NULL);
    }
}

void conn_tls_begin(struct conn *c)
{
    const struct tls_conf_options *tls = tls_conf_options(c->tls);
    if (conn_full(c)) {
        conn_send_info(c);
        conn_end(c, PROTO_MAX_CONNECTIONS, CLOSE_MAX_CONNECTIONS);
        return;
    }
    c->tls_first = tls->handshake_first;
    if (!c->tls_first) {
        tls_greet(c);
    } else if (tls->first_wait_ns != 0) {
        tls_peek(c, tls->first_wait_ns);
    } else {
        tls_start(c, NULL);
    }
}

void conn_tls_due(struct conn *c)
{
    if (!c->peek.active) return;
    if (c->tls_first) {
        tls_greet(c);
    } else {
        tls_plain(c);
    }
}

enum close_reason conn_tls_failed(struct conn *c, struct sock *s, int rc)
{
    if (c->peek.active) return rc == 0 ? CLOSE_CLIENT_CLOSED : CLOSE_READ_ERROR;
    /* A front hangs up after the INFO if it has a link to this node already. */
    bool from_leaf = c->link != NULL && !c->dialled;
    if (from_leaf && strcmp(sock_tls_error(s), "EOF") == 0) return CLOSE_CLIENT_CLOSED;
    if (rc == E_AGAIN)
        conn_complain(c, "TLS handshake timeout");
    else
        conn_complain(c, "TLS handshake error: %s", sock_tls_error(s));
    return CLOSE_TLS_HANDSHAKE;
}
