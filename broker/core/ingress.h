/* ingress.h - the one way by which a message from outside enters an account.
 *
 * The ingress counts the message, applies the account's mappings, checks the sender's rights,
 * starts a trace, routes the message, and answers 503 if nobody takes a request. A table in
 * ingress.c has the intended differences between the kinds of senders. Only what this node says
 * itself, such as JetStream's answers and deliveries, goes to router_publish directly.
 *
 * It allocates nothing, except for a trace, to replace a link's Nats-Request-Info, and when a list
 * of unacknowledged deliveries grows. Thread: loop. */
#pragma once

#include "broker/core/broker_options.h"
#include "broker/core/sender.h"

struct tracer;

struct ingress {
    const struct broker_options *o;
    struct router *router;
    struct tracer *tracer; /* NULL: messages are not traced. */
    /* Takes a request that had no subscriber. Returns true if it will answer later. May be NULL. */
    bool (*nobody)(void *ctx, const struct message *m);
    void *ctx;
};

/* What a link or a peer says about one message. */
struct ingress_arrival {
    const char *refusal; /* Why the link's own rules refuse the message; NULL: they do not. */
    const struct router_inbound *inbound; /* A link's limits on the routing; NULL: none. */
    const char *peer; /* The node that has relayed a traced message; NULL: none has. */
    uint32_t hop;     /* The number that this node has given the trace. */
    /* Delivers the message in place of the router. May be NULL. */
    void (*route)(void *ctx, const struct message *m);
    void *ctx;
};

/* Admits a message of m->from to m->account. `arrival` is NULL for a client. */
void ingress_publish(const struct ingress *in,
                     const struct message *m,
                     const struct ingress_arrival *arrival);

enum ingress_import { INGRESS_REQUEST = SENDER_KINDS, INGRESS_ANSWER, INGRESS_STREAM };

/* Admits a message that an import has brought from another account to m->account. It keeps its
 * sender and its trace, and the limits of its link unless `inbound` is NULL. Returns the number of
 * deliveries. */
size_t ingress_import(const struct ingress *in,
                      const struct message *m,
                      enum ingress_import kind,
                      const struct router_inbound *inbound);
