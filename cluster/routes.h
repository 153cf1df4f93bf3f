/* routes.h - whom to dial: the configured list, which are seeds, and the nodes that those know.
 * Each route is dialled until it is known who answers there (names resolve late in Kubernetes; one
 * of them is this node itself), and again whenever that peer has no links. A route may hide further
 * nodes, as a load balancer does. While nodes are missing, it is therefore probed: dialled although
 * it has led to this node or to a linked peer. Thread: loop. */
#pragma once

#include "cluster/cluster.h"
#include "cluster/handshake.h"
#include "store/base/list.h"

struct peer;
struct link;
enum route_kind {
    ROUTE_CONFIGURED,
    ROUTE_LEARNED,
    ROUTE_ADDRESS, /* One of the addresses of a configured route's name (route_lookup.h). */
    /* A reload or a lookup removed it. It is not dialled, but a link may still point to it. */
    ROUTE_RETIRED,
};

struct route {
    struct list_node node; /* In cluster->routes. */
    struct cluster *cluster;
    enum route_kind kind;
    char name[256]; /* Of a learned route: the node that is said to be there. */
    char host[256];
    int port;
    struct env_timer timer;
    unsigned attempts; /* that failed in a row */
    bool dialing;
    bool probing;      /* The last dial was a probe. */
    bool self;         /* The last dial led to this very process. */
    struct link *link; /* greeting */
    struct peer *peer; /* who answered last */

    /* Of a configured route. */
    char first_node[256]; /* The name of the node that answered first. */
    bool varied;          /* Another node has answered since. */
    struct {
        struct env_timer timer;
        struct net_lookup *request; /* NULL if none is under way. */
        uint64_t digest;            /* Of the addresses; 0 until a lookup has succeeded. */
        bool started;
    } lookup;

    /* Of a route to one address. Its host is the name, which certificate and credentials go by. */
    struct route *named;
    char address[NET_ADDRESS_BYTES];
};

/* Makes these the configured routes. Links that exist stay up. */
void routes_set(struct cluster *c, const struct cluster_route *routes, size_t count);
void routes_free(struct cluster *c);
/* Returns the route after `r`, or the first one if r is NULL; NULL at the end. */
struct route *routes_next(const struct cluster *c, const struct route *r);
void routes_add_address(struct route *named, const char *address);
/* Forgets that the route leads to this node, and dials it again. */
void routes_redial(struct route *r);
/* Probes the configured routes if they may hide nodes. Call it a few times a second. */
void routes_probe(struct cluster *c);
/* Returns true if nodes are missing that a configured route might lead to. */
bool routes_hide_nodes(const struct cluster *c);
/* Returns true if the route may lead to a node that this one is linked with. */
bool routes_dial_is_blind(const struct route *r);
bool routes_host_is_address(const char *host);
/* Another node says that this one listens there (gossip.h). It is dialled until it has links, as a
 * configured route is, but doesn't count as one. Harmless when it is known. */
void routes_learn(struct cluster *c, const char *name, const char *host, int port);
/* Stops dialling. Dials under way end without effect. */
void routes_close(struct cluster *c);
/* Who answers at this route. */
void routes_identify(struct route *r, struct peer *p);
void routes_self(struct route *r);
/* The peer's record is about to stand for another node. */
void routes_forget(const struct peer *p);
/* The link that this route dialled closed before it was open. */
void routes_failed(struct route *r, enum hello_reason reason);
/* The peer has lost its links: dial it again. */
void routes_kick(struct peer *p);
/* Dials the data link that belongs to an open control link. */
void routes_dial_data(struct route *r, struct peer *p);
/* Dials the data link again after a load balancer sent it to another node. Returns false if that
 * has happened too often. */
bool routes_retry_data(struct peer *p);
/* Which name the certificate must have. An address that another node told is no name: there the
 * first configured route's is asked for, as clusters share one certificate. */
const char *routes_tls_host(const struct route *r);
/* Returns true if a configured route leads to this node. */
bool routes_list_self(const struct cluster *c);
/* Returns a configured route that leads to several nodes; NULL if none is known to. */
const struct route *routes_shared(const struct cluster *c);
/* Returns true if a route is known to lead to another node, or the config expects one. */
bool routes_name_others(const struct cluster *c);
/* Returns true if the config expects no other node, and the first label of its only route is this
 * node's name, as with the only pod of a StatefulSet. */
bool routes_name_only_self(const struct cluster *c);
/* Returns a digest of the configured routes and of the expected number of nodes. */
uint64_t routes_digest(const struct cluster *c);
/* Returns true if routes to other nodes are configured, and each is known to lead to one node. */
bool routes_identified(const struct cluster *c);
/* Returns the configured route that leads to the node of this name, by any of its addresses; NULL if
 * there is none. */
const struct route *routes_naming(const struct cluster *c, const char *name);
bool routes_configured(const struct cluster *c, const char *host, int port);
/* Returns the first route that leads neither to this node nor to a peer that is up; NULL: none. */
const struct route *routes_missing(const struct cluster *c);
/* Writes a sentence for each such route, as far as they fit. Returns false if there is none. */
bool routes_describe_missing(const struct cluster *c, char *out, size_t bytes);
