/* listener.h - all client connections of a node: accepting them, what they share, counts for
 * operators.
 *
 * Reads go into one buffer for all connections; only what is incomplete after a read lies in memory
 * of its connection's own. Writes gather during a turn and go out at its end. Thread: loop. */
#pragma once

#include "broker/auth/auth.h"
#include "broker/client/buffers.h"
#include "broker/client/proto_errors.h"
#include "broker/client/shares.h"
#include "broker/core/broker_options.h"
#include "broker/core/ingress.h"
#include "store/base/scheduler.h"
#include "store/base/wheel.h"
#include "store/base/writer.h"

struct listener_options {
    struct env *env;
    struct net *net;
    struct router *router;
    const struct ingress *ingress;
    const struct broker_options *broker;
    /* connect_urls for that kind of client as a JSON array, or "" when there are none; valid for the call. */
    struct text (*urls)(void *ctx, bool websocket);
    /* A client logged in (true); or one that had is going, or that was denied. NULL: nobody asks. */
    void (*client)(void *ctx, const struct conn *c, bool connected);
    /* The account's number of connections has changed. May be NULL. */
    void (*counted)(void *ctx, const struct account *a);
    /* Does so much wait to be sent to that peer that who publishes to it waits, too? NULL: never. */
    bool (*full)(void *ctx, node_id peer);
    /* Takes over a WebSocket that asked for /leafnode. */
    void (*leaf_websocket)(void *ctx, struct sock *s);
    void *ctx;
};

struct listener_stats {
    uint64_t total_conns, in_msgs, in_bytes, out_msgs, out_bytes;
    uint64_t slow_consumers, stale_conns, stalls;
};

/* A connection that is over, for /connz?state=closed. */
struct closed_conn {
    uint64_t cid;
    int64_t start_ns, stop_ns, last_ns; /* wall */
    uint64_t rtt_ns, in_msgs, in_bytes, out_msgs, out_bytes;
    uint32_t subs;
    enum close_reason reason;
    const char *tls_version, *tls_cipher; /* NULL: it wasn't encrypted */
    bool websocket, link;
    char address[64], name[64], lang[16], version[24], user[64], account[64];
};

/* What a front needs to know of its clients. */
struct listener_watcher {
    /* Reports a message that was queued for a subscription, inside the delivery. */
    void (*sent)(const struct listener_watcher *w, struct conn *c, const struct message *m);
    /* Reports that a connection's socket has closed. */
    void (*left)(const struct listener_watcher *w, struct conn *c);
};

struct listener {
    struct listener_options o;
    struct auth *auth;
    struct throttle throttle;
    struct wheel *wheel;
    struct sock_listener *sock;
    int port, ws_port; /* ws_port 0: off */
    struct list conns; /* conn.in_listener, oldest first */
    struct map by_cid;
    struct map channels;                    /* Clients of fronts, by cid (conn_channel.h). */
    const struct listener_watcher *watcher; /* NULL: none. */
    uint64_t conn_count, cid_last;
    uint64_t link_count; /* The leaf links among conn_count. */
    size_t greet_count; /* that may become one: see ws.c */
    struct listener_stats stats;
    struct list flush; /* conn.in_flush: with bytes to write at the end of the turn */
    struct env_defer flush_defer;
    struct scheduler_task output;   /* conn.in_flush: the deadline passed before it was written */
    struct scheduler_task input;    /* conn.in_input: it is paused with CONN_PAUSE_TIME */
    struct scheduler_task shedding; /* conn.in_shedding */
    struct slice read; /* the shared read buffer, at: where it begins */
    size_t read_used;
    bool hold, lame_duck, closing;
    bool refuse; /* whoever comes is closed at once: other nodes serve, this one can't */
    struct {
        uint64_t second, count, swallowed;
    } complaints;               /* conn_complain */
    struct shares shares;
    struct buffers buffers;
    struct closed_conn *closed; /* a ring once it is full; closed_next: the oldest */
    size_t closed_next, closed_count, closed_room, closed_max;
    void (*empty)(void *ctx); /* the last connection went; NULL: nobody asks */
    void *empty_ctx;
};

struct listener *listener_new(const struct listener_options *o);
NODISCARD int listener_open(struct listener *l); /* E_ADDRINUSE, E_NET, E_DENIED */
void listener_shut(struct listener *l);          /* accepts no more */
/* Ends all connections; empty is called when the last is gone, at once if there is none. Not freed.
 */
void listener_close(struct listener *l, void (*empty)(void *ctx), void *ctx);
void listener_free(struct listener *l);
/* JetStream's proposals are over budget: connections that publish are not read until they are let
 * go. */
void listener_hold(struct listener *l, bool hold);
/* An INFO to everybody who takes one: other nodes came or went, or this one is about to leave. */
void listener_tell_info(struct listener *l);
static inline uint64_t listener_clients(const struct listener *l)
{
    return l->conn_count - l->link_count;
}
/* Returns whether the other end of a new socket may send a PROXY header. */
bool listener_trusts_proxy(const struct listener *l, struct sock *s);
/* So many connections at most. */
uint64_t listener_most(const struct listener *l);
/* Keeps the `keep` oldest connections of the account, or of all if it is NULL; closes the rest. */
void listener_trim(struct listener *l, const struct account *a, uint64_t keep);
/* Users, permissions and limits were exchanged: checks everybody again. */
void listener_reload(struct listener *l);
/* Checks only the connections that depend on an account with claims_replaced, and clears that. */
void listener_claims_replaced(struct listener *l);
/* Room for at least `bytes` in the shared read buffer. */
uint8_t *listener_read_room(struct listener *l, size_t bytes, size_t *room_bytes);
void listener_closed_add(struct listener *l, const struct closed_conn *c);
