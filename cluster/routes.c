/* routes.c - a route rests while its peer has links, greets, dials, or waits: 50 ms after the first
 * failure, doubling to 1 s, with jitter, for as long as it takes. */
#include "cluster/routes.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "cluster/cluster_impl.h"
#include "cluster/gossip.h"
#include "cluster/greeter.h"
#include "cluster/peer.h"
#include "cluster/route_lookup.h"
#include "store/base/levels.h"
#include "store/base/logger.h"

#define ROUTES_NAME_NS (1 * NS_PER_S) /* to look a name up: an answer that is lost is soon asked for again */
#define ROUTES_NAME_NS_MAX (30 * NS_PER_S) /* where each takes 5 s, since the first server doesn't answer */
#define ROUTES_WAIT_NS (50 * NS_PER_MS)
#define ROUTES_WAIT_NS_MAX (1 * NS_PER_S)
#define ROUTES_POLITE_NS (30 * NS_PER_MS) /* the higher name waits, so that few dials cross */
#define ROUTES_LOG_EVERY 32               /* failed attempts: about twice a minute */
#define ROUTES_STALE_ATTEMPTS 64          /* of a learned route: about a minute */
#define ROUTES_STALE_NS (10 * NS_PER_S)
#define ROUTES_LEARNED_NS (100 * NS_PER_MS) /* configured routes go first */
#define ROUTES_SLOW_ATTEMPTS 5              /* where the wait has grown to its maximum */
#define ROUTES_FAST_PROBES 16               /* After so many, probes slow down. */
#define ROUTES_FAST_PROBE_NS (500 * NS_PER_MS) /* The longest pause between two probes. */
#define ROUTES_PROBE_NS (4 * NS_PER_S)
#define ROUTES_DATA_TRIES 32 /* A load balancer picks the right one of eight nodes by then. */

struct dial {
    struct list_node node;   /* in cluster->dials */
    struct cluster *cluster; /* NULL: the cluster is gone */
    struct route *route;
    struct peer *peer; /* data link; NULL: control */
    uint64_t session;
};

/* Closes a socket that nobody wants any more. */
static void orphan(struct sock *s)
{
    if (s != NULL) s->ops->close(s);
}

struct route *routes_next(const struct cluster *c, const struct route *r)
{
    struct list_node *n = r == NULL ? c->routes.head.next : r->node.next;
    return n == &c->routes.head ? NULL : CONTAINER_OF(n, struct route, node);
}

static struct route *configured_next(const struct cluster *c, const struct route *after)
{
    struct route *r = routes_next(c, after);
    while (r != NULL && r->kind != ROUTE_CONFIGURED) {
        r = routes_next(c, r);
    }
    return r;
}

static bool route_rests(const struct route *r)
{
    bool linked = r->peer != NULL && r->peer->links[HELLO_CONTROL] != NULL;
    if (r->kind == ROUTE_RETIRED || r->cluster->closing) return true;
    return r->self || r->dialing || r->link != NULL || linked;
}

static void route_wait(struct route *r)
{
    uint64_t wait_ns = ROUTES_WAIT_NS;
    for (unsigned i = 1; i < r->attempts && wait_ns < ROUTES_WAIT_NS_MAX; i++)
        wait_ns *= 2;
    if (wait_ns > ROUTES_WAIT_NS_MAX) wait_ns = ROUTES_WAIT_NS_MAX;
    /* Nobody vouches for it any more: it may have moved, and then its name is learned anew. */
    if (r->kind != ROUTE_CONFIGURED && r->attempts > ROUTES_STALE_ATTEMPTS) wait_ns = ROUTES_STALE_NS;
    uint64_t jitter_ns = env_random(r->cluster->o.env) % (wait_ns / 2);
    env_timer_start(&r->timer, wait_ns * 3 / 4 + jitter_ns);
}

static void route_dial(struct route *r, struct peer *data);

static void route_due(struct env_timer *t)
{
    struct route *r = CONTAINER_OF(t, struct route, timer);
    if (r->peer == NULL && r->name[0] != 0) r->peer = peer_by_name(r->cluster, text_of(r->name));
    if (route_rests(r)) return;
    r->probing = false;
    route_dial(r, NULL);
}

static void control_dialed(struct route *r, int rc, bool refused, struct sock *s)
{
    r->dialing = false;
    if (rc == 0) {
        if (route_rests(r) && !r->probing) {
            orphan(s);
        } else {
            greeter_dialed(r, s);
        }
        route_lookup_start(r);
        return;
    }
    /* The configured route reports when no address answers. */
    if (r->attempts++ % ROUTES_LOG_EVERY == 0 && r->named == NULL)
        LOG(INF, "Error trying to connect to route %s:%d (attempt %u): %s", r->host, r->port,
            r->attempts, refused ? "connection refused" : "no answer");
    if (refused && r->peer != NULL) peer_refused(r->peer);
    route_wait(r);
}

static void data_dialed(const struct dial *d, int rc, struct sock *s)
{
    struct peer *p = d->peer;
    uint64_t session = d->session;
    bool current = p->session == session && p->links[HELLO_DATA] == NULL;
    if (rc != 0) {
        if (current) peer_drop(p, REASON_HALF, false);
    } else if (current) {
        greeter_dialed_data(d->route, p, s);
    } else {
        orphan(s);
    }
}

static void route_dialed(void *ctx, int rc, bool refused, struct sock *s)
{
    struct dial *d = ctx;
    list_remove(&d->node);
    if (d->cluster == NULL) {
        orphan(s);
    } else if (d->peer != NULL) {
        data_dialed(d, rc, s);
    } else {
        control_dialed(d->route, rc, refused, s);
    }
    free(d);
}

bool routes_host_is_address(const char *host)
{
    unsigned char bytes[sizeof(struct in6_addr)];
    return inet_pton(AF_INET, host, bytes) == 1 || inet_pton(AF_INET6, host, bytes) == 1;
}

/* A data link goes where its control link went. To look the name up again may take longer than the other
 * side waits, and another node may have it by then. */
static void route_dial(struct route *r, struct peer *data)
{
    struct cluster *c = r->cluster;
    char there[sizeof r->host];
    const char *host = r->named == NULL ? r->host : r->address;
    int port;
    bool named = data != NULL && !routes_host_is_address(host);
    if (named && gossip_split(text_of(data->links[HELLO_CONTROL]->remote), there, sizeof there, &port))
        host = there;
    struct dial *d = check_alloc(sizeof *d);
    d->cluster = c;
    d->route = r;
    d->peer = data;
    if (data == NULL) r->dialing = true;
    if (data != NULL) d->session = data->session;
    list_push_back(&c->dials, &d->node);
    uint64_t name_ns = r->attempts < ROUTES_SLOW_ATTEMPTS ? ROUTES_NAME_NS : ROUTES_NAME_NS_MAX;
    c->o.net->ops->dial(c->o.net, host, r->port, name_ns, route_dialed, d);
}

static struct route *route_new(struct cluster *c, enum route_kind kind)
{
    struct route *r = check_alloc(sizeof *r);
    r->cluster = c;
    r->kind = kind;
    env_timer_init(c->o.env, &r->timer, route_due);
    route_lookup_init(r);
    list_push_back(&c->routes, &r->node);
    return r;
}

static void route_configure(struct cluster *c, const struct cluster_route *to)
{
    struct route *r = routes_next(c, NULL);
    while (r != NULL && (r->named != NULL || r->port != to->port || strcmp(r->host, to->host) != 0)) {
        r = routes_next(c, r);
    }
    if (r == NULL) r = route_new(c, ROUTE_CONFIGURED);
    r->kind = ROUTE_CONFIGURED;
    r->name[0] = 0;
    r->port = to->port;
    r->attempts = 0;
    snprintf(r->host, sizeof r->host, "%s", to->host);
    env_timer_start(&r->timer, 0);
}

void routes_set(struct cluster *c, const struct cluster_route *routes, size_t count)
{
    for (struct route *r = configured_next(c, NULL); r != NULL; r = configured_next(c, r)) {
        r->kind = ROUTE_RETIRED;
    }
    for (size_t i = 0; i < count; i++) {
        route_configure(c, &routes[i]);
    }
    for (struct route *r = routes_next(c, NULL); r != NULL; r = routes_next(c, r)) {
        if (r->kind == ROUTE_RETIRED) route_lookup_stop(r);
        if (r->self || r->peer != NULL) route_lookup_start(r);
    }
}

static bool is_spare_address(const struct route *r)
{
    return r->kind == ROUTE_RETIRED && r->named != NULL && !r->dialing && r->link == NULL;
}

/* Pods get new addresses at every start, so the routes of former addresses are reused. */
void routes_add_address(struct route *named, const char *address)
{
    struct cluster *c = named->cluster;
    struct route *r = routes_next(c, NULL);
    while (r != NULL && !is_spare_address(r)) {
        r = routes_next(c, r);
    }
    if (r == NULL) r = route_new(c, ROUTE_ADDRESS);
    r->kind = ROUTE_ADDRESS;
    r->named = named;
    r->port = named->port;
    r->peer = NULL;
    memcpy(r->host, named->host, sizeof r->host);
    snprintf(r->address, sizeof r->address, "%s", address);
    routes_redial(r);
}

void routes_redial(struct route *r)
{
    r->self = false;
    r->attempts = 0;
    env_timer_start(&r->timer, 0);
}

static size_t configured_count(const struct cluster *c)
{
    size_t count = 0;
    for (struct route *r = configured_next(c, NULL); r != NULL; r = configured_next(c, r)) {
        count++;
    }
    return count;
}

bool routes_hide_nodes(const struct cluster *c)
{
    size_t nodes = 1, expected = c->o.expected_nodes, configured = configured_count(c);
    LIST_FOREACH (struct peer, peer, &c->peers, node) {
        const struct cluster_peer *p = &peer->pub;
        nodes += p->up && !p->remote && (c->o.bystander || !p->bystander);
    }
    if (expected != 0) return nodes < expected && configured < expected;
    /* An empty node has to find out whether its only route leads to several nodes (founders.h). */
    bool empty = !c->o.bystander && cluster_hello(c).epoch == 0;
    return configured == 1 && (nodes == 1 || empty);
}

/* An older node takes a second dial for a sign that its link is broken, and drops the link. */
static bool peers_know_probes(const struct cluster *c)
{
    LIST_FOREACH (struct peer, peer, &c->peers, node) {
        const struct cluster_peer *p = &peer->pub;
        if (p->up && p->level < LEVEL_FOUNDERS) return false;
    }
    return true;
}

void routes_probe(struct cluster *c)
{
    uint64_t now_ns = env_mono(c->o.env).ns;
    if (!routes_hide_nodes(c) || !peers_know_probes(c)) {
        c->probes = 0;
        c->probe_due.ns = 0;
        return;
    }
    if (now_ns < c->probe_due.ns) return;
    for (struct route *r = configured_next(c, NULL); r != NULL; r = configured_next(c, r)) {
        if (!route_rests(r) || r->dialing || r->link != NULL) continue;
        /* Nodes that dial a round-robin balancer in step would each get the same node every time. */
        uint64_t most_ns = c->probes++ < ROUTES_FAST_PROBES ? ROUTES_FAST_PROBE_NS : ROUTES_PROBE_NS;
        c->probe_due.ns = now_ns + env_random(c->o.env) % most_ns;
        r->probing = true;
        route_dial(r, NULL);
    }
}

bool routes_dial_is_blind(const struct route *r)
{
    return r->probing || r->peer == NULL || r->varied;
}

void routes_free(struct cluster *c)
{
    LIST_DRAIN (struct route, route, &c->routes, node) {
        free(route);
    }
}

static struct route *route_of_name(struct cluster *c, const char *name)
{
    for (struct route *r = routes_next(c, NULL); r != NULL; r = routes_next(c, r)) {
        if (strcmp(r->name, name) == 0) return r;
    }
    return NULL;
}

bool routes_configured(const struct cluster *c, const char *host, int port)
{
    for (struct route *r = configured_next(c, NULL); r != NULL; r = configured_next(c, r)) {
        if (r->port == port && strcmp(r->host, host) == 0) return true;
    }
    return false;
}

/* Returns a new learned route or, if there are too many, the one that failed most often. */
static struct route *route_learned(struct cluster *c)
{
    struct route *worst = NULL;
    size_t count = 0;
    for (struct route *r = routes_next(c, NULL); r != NULL; r = routes_next(c, r)) {
        if (r->kind != ROUTE_LEARNED) continue;
        count++;
        if (!route_rests(r) && (worst == NULL || r->attempts > worst->attempts)) worst = r;
    }
    return count < PEER_COUNT_MAX ? route_new(c, ROUTE_LEARNED) : worst;
}

void routes_learn(struct cluster *c, const char *name, const char *host, int port)
{
    const struct peer *p = peer_by_name(c, text_of(name));
    bool linked = p != NULL && p->links[HELLO_CONTROL] != NULL;
    if (linked || routes_configured(c, host, port)) return;
    struct route *r = route_of_name(c, name);
    if (r == NULL) {
        r = route_learned(c);
        if (r == NULL) return;
        r->peer = NULL;
        snprintf(r->name, sizeof r->name, "%s", name);
    } else if (r->port == port && strcmp(r->host, host) == 0 && r->attempts == 0) {
        return; /* it rests, or is on its way */
    }
    r->port = port;
    r->attempts = 0;
    snprintf(r->host, sizeof r->host, "%s", host);
    LOG(DBG, "Route to %s learned: %s:%d", name, host, port);
    bool lower = strcmp(c->o.node_name, name) < 0;
    if (!route_rests(r))
        env_timer_start(&r->timer, ROUTES_LEARNED_NS + (lower ? 0 : ROUTES_POLITE_NS));
}

void routes_close(struct cluster *c)
{
    for (struct route *r = routes_next(c, NULL); r != NULL; r = routes_next(c, r)) {
        env_timer_stop(&r->timer);
        route_lookup_stop(r);
    }
    LIST_DRAIN (struct dial, dial, &c->dials, node) {
        dial->cluster = NULL;
    }
}

static void note_answer(struct route *r, const char *node)
{
    if (r->named != NULL) r = r->named;
    if (r->first_node[0] == 0) snprintf(r->first_node, sizeof r->first_node, "%s", node);
    if (strcmp(r->first_node, node) != 0) r->varied = true;
}

void routes_identify(struct route *r, struct peer *p)
{
    r->peer = p;
    r->self = false;
    note_answer(r, p->pub.name);
}

void routes_self(struct route *r)
{
    if (!r->self) LOG(DBG, "Route %s:%d leads to this node itself", r->host, r->port);
    r->peer = NULL;
    r->self = true;
    note_answer(r, r->cluster->o.node_name);
}

void routes_forget(const struct peer *p)
{
    const struct cluster *c = p->cluster;
    for (struct route *r = routes_next(c, NULL); r != NULL; r = routes_next(c, r)) {
        if (r->peer == p) r->peer = NULL;
    }
}

void routes_failed(struct route *r, enum hello_reason reason)
{
    r->link = NULL;
    bool crossed =
        reason == REASON_DUPLICATE || reason == REASON_STALE || reason == REASON_REPLACED;
    r->attempts++;
    if (!crossed && reason != REASON_NONE && r->attempts < ROUTES_SLOW_ATTEMPTS)
        r->attempts = ROUTES_SLOW_ATTEMPTS;
    if (!route_rests(r)) route_wait(r);
}

void routes_kick(struct peer *p)
{
    struct cluster *c = p->cluster;
    for (struct route *r = routes_next(c, NULL); r != NULL; r = routes_next(c, r)) {
        if (r->peer != p || route_rests(r)) continue;
        r->attempts = 0;
        env_timer_start(&r->timer, peer_arbiter(p) ? 0 : ROUTES_POLITE_NS);
    }
}

void routes_dial_data(struct route *r, struct peer *p)
{
    r->attempts = 0;
    p->route = r;
    p->data_tries = 1;
    route_dial(r, p);
}

bool routes_retry_data(struct peer *p)
{
    if (p->links[HELLO_CONTROL] == NULL || p->data_tries++ >= ROUTES_DATA_TRIES) return false;
    route_dial(p->route, p);
    return true;
}

/* Two routes may lead to one peer (a name and an address). */
static bool route_repeats(const struct cluster *c, const struct route *later)
{
    for (struct route *r = configured_next(c, NULL); r != later; r = configured_next(c, r)) {
        if (!r->self && r->peer != NULL && r->peer == later->peer) return true;
    }
    return false;
}

const char *routes_tls_host(const struct route *r)
{
    const struct cluster *c = r->cluster;
    if (r->kind != ROUTE_LEARNED || !routes_host_is_address(r->host)) return r->host;
    for (struct route *o = configured_next(c, NULL); o != NULL; o = configured_next(c, o)) {
        if (!routes_host_is_address(o->host)) return o->host;
    }
    return r->host;
}

size_t cluster_expected(const struct cluster *c)
{
    size_t count = 0;
    for (struct route *r = configured_next(c, NULL); r != NULL; r = configured_next(c, r)) {
        if (!r->self && !route_repeats(c, r)) count++;
    }
    return count;
}

bool routes_list_self(const struct cluster *c)
{
    for (struct route *r = configured_next(c, NULL); r != NULL; r = configured_next(c, r)) {
        if (r->self) return true;
    }
    return false;
}

/* In a list of several routes, a changed answer is more likely a stale DNS record. */
const struct route *routes_shared(const struct cluster *c)
{
    for (struct route *r = configured_next(c, NULL); r != NULL; r = configured_next(c, r)) {
        if (route_lookup_has_several_nodes(r) || (r->varied && configured_count(c) == 1)) return r;
    }
    return NULL;
}

bool routes_name_others(const struct cluster *c)
{
    return cluster_expected(c) != 0 || routes_shared(c) != NULL || c->o.expected_nodes > 1;
}

bool routes_name_only_self(const struct cluster *c)
{
    if (configured_count(c) != 1 || c->o.expected_nodes > 1) return false;
    struct text host = text_of(configured_next(c, NULL)->host);
    return text_equal(text_cut(&host, '.'), text_of(c->o.node_name));
}

uint64_t routes_digest(const struct cluster *c)
{
    uint64_t sum = c->o.expected_nodes;
    for (struct route *r = configured_next(c, NULL); r != NULL; r = configured_next(c, r)) {
        sum += XXH3_64bits_withSeed(r->host, strlen(r->host), (uint64_t)r->port);
    }
    return sum;
}

const struct route *routes_naming(const struct cluster *c, const char *name)
{
    for (struct route *r = routes_next(c, NULL); r != NULL; r = routes_next(c, r)) {
        if (r->kind != ROUTE_CONFIGURED && r->kind != ROUTE_ADDRESS) continue;
        if (r->peer != NULL && strcmp(r->peer->pub.name, name) == 0) return r;
    }
    return NULL;
}

bool routes_identified(const struct cluster *c)
{
    for (struct route *r = configured_next(c, NULL); r != NULL; r = configured_next(c, r)) {
        if (!r->self && r->peer == NULL) return false;
    }
    bool lists_all = routes_shared(c) == NULL && configured_count(c) + 1 >= c->o.expected_nodes;
    return cluster_expected(c) != 0 && lists_all;
}

static bool route_is_missing(const struct route *r)
{
    bool up = r->self || (r->peer != NULL && r->peer->pub.up);
    return !up || route_lookup_pending(r);
}

const struct route *routes_missing(const struct cluster *c)
{
    for (struct route *r = configured_next(c, NULL); r != NULL; r = configured_next(c, r)) {
        if (route_is_missing(r)) return r;
    }
    return NULL;
}

bool routes_describe_missing(const struct cluster *c, char *out, size_t bytes)
{
    size_t used = 0;
    for (struct route *r = configured_next(c, NULL); r != NULL && used < bytes;
         r = configured_next(c, r)) {
        if (!route_is_missing(r)) continue;
        used += (size_t)snprintf(out + used, bytes - used,
                                 used == 0 ? "The route to %s:%d leads to no running node."
                                           : " Nor does the route to %s:%d.",
                                 r->host, r->port);
    }
    return used != 0;
}
