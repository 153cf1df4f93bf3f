/* route_gate.h - the interface through which the handshake gets this node's route credentials and
 * checks those of other nodes. broker/auth/route_auth.c implements it. Without a gate, the user and
 * password of cluster_options must be equal on both sides. Thread: loop. */
#pragma once

#include "cluster/handshake.h"

struct cluster;
struct sock;

enum route_verdict {
    ROUTE_ADMIT,
    ROUTE_DENY,
    ROUTE_RETRY, /* A worker is checking the password; the node's next attempt gets the result. */
};

struct route_gate {
    /* Sets the credentials of a greeting to host:port; host is NULL if that doesn't matter. The
     * texts are valid until the next reload. */
    void (*present)(struct route_gate *g, const char *host, int port, struct hello *out);
    /* Checks the greeting of a node that dialled us. peers_level: the lowest feature level among
     * the peers that are up; UINT32_MAX if there are none. */
    enum route_verdict (*check)(struct route_gate *g,
                                const struct hello *h,
                                struct sock *s,
                                uint32_t peers_level);
    uint64_t timeout_ns; /* Time for the handshake; 0: LINK_GREETING_NS. */
    bool changed;        /* A reload changed the rules by which the open links were admitted. */
};

/* Closes all links if the gate has changed, so that each peer logs in again. In greeter.c. */
void route_gate_recheck(struct cluster *c);
