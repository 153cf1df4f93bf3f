/* sock.h - SEAM: connections and byte streams. sock_uv.c is TCP on libuv, sock_tls.c TLS over any sock,
 * tests/sim/world/sim_net.c the simulated network. Used by broker/client too. Thread: loop. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "store/base/env.h"
#include "store/base/slice.h"

struct net;  /* a factory of sockets: real or simulated */
struct sock; /* one connection */
struct sock_listener;

struct sock_events {
    /* Bytes arrived in the owner's buffer (see room). */
    void (*data)(struct sock *s, size_t bytes);
    /* Where the next bytes go; asked before each read, and after the last. 0 bytes: don't read now (call resume later). */
    void *(*room)(struct sock *s, size_t *bytes);
    /* All that was written has gone to the kernel. */
    void (*drained)(struct sock *s);
    /* The connection is over: rc 0 the peer closed it, E_NET it broke, E_CANCELED our own close; exactly once, last
     * call. reset: closed by the peer's kernel, a sign that the process died. */
    void (*closed)(struct sock *s, int rc, bool reset);
    /* Nothing reaches the peer any more, but some of its input may be left. If the owner returns true, it still gets
     * that input, also after a pause, and `closed` follows it; writes are dropped meanwhile. May be NULL: false. */
    bool (*broken)(struct sock *s);
};
struct sock {
    const struct sock_ops *ops;
    const struct sock_events *events;
    void *owner;
    const char *peer; /* The other side, as "127.0.0.1:4222"; shorter than NET_ADDRESS_BYTES. */
};
static inline bool sock_tell_broken(struct sock *s)
{
    return s->events->broken != NULL && s->events->broken(s);
}
struct sock_part {
    const void *at;
    size_t bytes;
};
struct sock_ops {
    /* Writes as much as the kernel takes now, vectored; returns the bytes taken (0..total), or E_NET. If less
     * than all was taken, `drained` tells when to go on. Nothing is copied or kept. */
    ptrdiff_t (*write)(struct sock *s, const struct sock_part *parts, size_t count);
    void (*resume)(struct sock *s); /* read again after room gave 0 */
    void (*close)(struct sock *s);  /* closed() follows, later */
    /* Ends the output after what `write` has taken, and drops later writes. The input goes on until
     * the peer closes. Returns false if it cannot. May be NULL. */
    bool (*end_output)(struct sock *s);
};

static inline bool sock_end_output(struct sock *s)
{
    return s->ops->end_output != NULL && s->ops->end_output(s);
}

#define NET_ADDRESSES_MAX 32
#define NET_ADDRESS_BYTES 64
struct net_lookup;
struct net_addresses {
    size_t count; /* 0 if the lookup failed. */
    char texts[NET_ADDRESSES_MAX][NET_ADDRESS_BYTES];
};
typedef void (*net_lookup_cb)(void *ctx, const struct net_addresses *addresses);

struct net_ops {
    /* port 0: any free one; *port then says which. accepted: events and owner must be set inside it, or
     * its close called. E_ADDRINUSE, E_NET. */
    int (*listen)(struct net *n, const char *host, int *port, void (*accepted)(void *ctx, struct sock *s), void *ctx,
                  struct sock_listener **out);
    void (*unlisten)(struct sock_listener *l);
    /* Resolves within the time (names may have several addresses), and connects within a second; connected is
     * called once, later: rc 0 with a sock, or E_NET. refused: a kernel answered, nobody listens. */
    void (*dial)(struct net *n, const char *host, int port, uint64_t timeout_ns,
                 void (*connected)(void *ctx, int rc, bool refused, struct sock *s), void *ctx);
    /* Finds all addresses of a name, and calls `found` once, later, unless the lookup is cancelled
     * first. Returns NULL if it cannot start. Both are NULL in a network where no name has several
     * addresses. */
    struct net_lookup *(*lookup)(struct net *n, const char *host, net_lookup_cb found, void *ctx);
    void (*lookup_cancel)(struct net_lookup *l);
};
struct net {
    const struct net_ops *ops;
};
struct net *net_uv_new(struct env *env);
/* From now on who connects to the port waits, and is accepted by the listener that takes it later. For a start
 * that takes a moment, when there is nobody else to go to. */
void net_uv_listen_early(struct net *n, const char *host, int port);
void net_uv_free(struct net *n);
