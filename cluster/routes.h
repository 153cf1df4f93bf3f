/* routes.h - whom to dial: the configured list, which are seeds, and the nodes that those know.
 * Each route is dialled until it is known who answers there (names resolve late in Kubernetes; one
 * of them is this node itself), and again whenever that peer has no links. Thread: loop. */
#pragma once

#include "cluster/cluster.h"
#include "cluster/handshake.h"
#include "store/base/list.h"

struct peer;
struct link;
enum route_kind {
    ROUTE_CONFIGURED,
    ROUTE_LEARNED,
    ROUTE_RETIRED, /* A reload removed it. It is not dialled, but a link may still point to it. */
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
    bool self;         /* leads to this very process: never again */
    struct link *link; /* greeting */
    struct peer *peer; /* who answered last */
};

/* Makes these the configured routes. Links that exist stay up. */
void routes_set(struct cluster *c, const struct cluster_route *routes, size_t count);
void routes_free(struct cluster *c);
/* Another node says that this one listens there (gossip.h). It is dialled until it has links, as a
 * configured route is, but doesn't count as one. Harmless when it is known. */
void routes_learn(struct cluster *c, const char *name, const char *host, int port);
void routes_close(struct cluster *c);
/* Dials under way end without effect. */
void routes_orphan(struct cluster *c);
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
/* Which name the certificate must have. An address that another node told is no name: there the
 * first configured route's is asked for, as clusters share one certificate. */
const char *routes_tls_host(const struct route *r);
size_t routes_expected(const struct cluster *c);
/* Returns true if routes to other nodes are configured, and it is known which node each leads to.
 */
bool routes_identified(const struct cluster *c);
/* Returns the configured route that leads to the node of this name; NULL if there is none. */
const struct route *routes_naming(const struct cluster *c, const char *name);
bool routes_configured(const struct cluster *c, const char *host, int port);
/* Every route leads to this node or to a peer that is up. */
bool routes_complete(const struct cluster *c);
/* The first route that isn't, for a log line; NULL: none. */
const struct route *routes_missing(const struct cluster *c);
