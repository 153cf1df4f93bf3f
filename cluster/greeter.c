/* greeter.c - see greeter.h for the exchange. Each way out of it goes through greeter_end, which
 * frees the route to dial again, or drops the pair that a data link would have completed. */
#include "cluster/greeter.h"

#include <stdio.h>

#include "cluster/cluster_impl.h"
#include "cluster/gossip.h"
#include "cluster/known_nodes.h"
#include "cluster/net/sock_tls.h"
#include "cluster/peer.h"
#include "cluster/route_gate.h"
#include "cluster/routes.h"
#include "store/base/err.h"

/* A nats-server, a client or a browser prints or logs it. */
static const char foreign_text[] = "-ERR 'this is a Gannet cluster port: the routes of nats-server "
                                   "and NATS clients are not spoken here'\r\n";

static void greeter_ended(struct link *l, enum hello_reason reason)
{
    struct route *route = l->route;
    l->route = NULL;
    /* REASON_NONE makes the route try again soon. */
    if (route != NULL) routes_failed(route, reason == REASON_CHECKING ? REASON_NONE : reason);
    bool half = l->dialed && l->kind == HELLO_DATA && l->peer->session == l->session;
    bool misrouted = reason == REASON_OTHER_NODE || reason == REASON_SELF;
    if (half && misrouted && routes_retry_data(l->peer)) return;
    if (half) peer_drop(l->peer, REASON_HALF, false);
}

static void greeter_end(struct link *l, enum hello_kind kind, enum hello_reason reason)
{
    link_close(l, kind, reason);
    greeter_ended(l, reason);
}

static void greeter_log(const struct link *l, enum hello_reason reason, const char *what)
{
    char who[400];
    if (l->route != NULL)
        snprintf(who, sizeof who, "route %s:%d", l->route->host, l->route->port);
    else
        snprintf(who, sizeof who, "%s%s%s", l->peer == NULL ? "" : l->peer->pub.name,
                 l->peer == NULL ? "" : " at ", l->remote);
    cluster_log_refusal(l->cluster, who, reason, what);
}

/* Returns this node's greeting to the route, or to any node if r is NULL. */
static struct hello greeter_hello(const struct cluster *c, const struct route *r)
{
    struct hello h = cluster_hello(c);
    struct route_gate *gate = c->o.gate;
    if (gate != NULL) gate->present(gate, r == NULL ? NULL : r->host, r == NULL ? 0 : r->port, &h);
    return h;
}

static void greeter_greet(struct link *l, const struct route *r)
{
    struct hello h = greeter_hello(l->cluster, r);
    h.link = l->kind;
    h.session = l->session;
    h.blind = l->kind == HELLO_CONTROL && routes_dial_is_blind(r);
    if (l->kind == HELLO_DATA) h.target = text_of(l->peer->pub.name);
    link_hello(l, &h);
}

/* Answers a greeting whose credentials were accepted. The dialer expects its own ones back. */
static void greeter_answer(struct link *l, const struct hello *theirs)
{
    struct hello h = cluster_hello(l->cluster);
    h.link = l->kind;
    h.session = l->session;
    h.user = theirs->user;
    h.password = theirs->password;
    link_hello(l, &h);
}

/* host: whom we dialled; NULL: we accepted. */
static struct link *greeter_new(struct cluster *c, struct sock *s, const char *host)
{
    const struct sock_tls_options tls = {.conf = c->o.tls, .host = host};
    if (c->o.tls != NULL) s = sock_tls_new(s, &tls);
    struct link *l = link_new(c, s);
    if (c->o.gate != NULL && c->o.gate->timeout_ns != 0) l->greeting_ns = c->o.gate->timeout_ns;
    if (c->o.tls != NULL) l->greeting_ns += tls_conf_options(c->o.tls)->timeout_ns;
    list_push_back(&c->links, &l->node);
    return l;
}

/* Strangers who say nothing must not keep a node out: the oldest of too many has to go. */
static void greeter_make_room(struct cluster *c)
{
    struct link *oldest = NULL;
    size_t greeting = 0;
    LIST_FOREACH (struct link, l, &c->links, node) {
        if (l->state != LINK_GREETING || l->dialed) continue;
        greeting++;
        if (oldest == NULL) oldest = l;
    }
    if (greeting >= CLUSTER_GREETING_MAX) greeter_failed(oldest, E_AGAIN);
}

void greeter_accepted(void *cluster, struct sock *s)
{
    struct cluster *c = cluster;
    if (c->closing || (c->o.tls != NULL && !tls_conf_admit(c->o.tls))) {
        s->ops->close(s);
        return;
    }
    greeter_make_room(c);
    greeter_new(c, s, NULL);
}

void greeter_dialed(struct route *r, struct sock *s)
{
    struct link *l = greeter_new(r->cluster, s, routes_tls_host(r));
    l->dialed = true;
    l->kind = HELLO_CONTROL;
    l->route = r;
    r->link = l;
    greeter_greet(l, r);
}

void greeter_dialed_data(struct route *r, struct peer *p, struct sock *s)
{
    struct link *l = greeter_new(p->cluster, s, routes_tls_host(r));
    l->dialed = true;
    l->kind = HELLO_DATA;
    l->peer = p;
    l->session = p->session;
    greeter_greet(l, r);
}

/* ---- decisions ---- */

/* These reasons are part of normal operation and are not logged. */
static bool reason_is_routine(enum hello_reason reason)
{
    return reason == REASON_SELF || reason == REASON_DUPLICATE || reason == REASON_STALE ||
           reason == REASON_STOPPING || reason == REASON_REPLACED || reason == REASON_CHECKING ||
           reason == REASON_RELOADED || reason == REASON_OTHER_NODE;
}

static void greeter_refuse(struct link *l, enum hello_reason reason)
{
    if (!reason_is_routine(reason)) greeter_log(l, reason, "is refused");
    greeter_end(l, HELLO_REFUSE, reason);
}

/* The lower name's word on a control link. */
static void greeter_arbitrate(struct link *l, struct peer *p)
{
    if (!peer_offer(p, l)) {
        greeter_refuse(l, REASON_DUPLICATE);
        return;
    }
    do {
        l->session = env_random(l->env);
    } while (l->session == 0);
    struct hello accept = {.kind = HELLO_ACCEPT, .session = l->session};
    link_hello(l, &accept);
    peer_link_open(p, l);
}

static void greeter_control(struct link *l, struct peer *p, const struct hello *h)
{
    l->peer = p;
    if (l->route != NULL) routes_identify(l->route, p);
    if (!l->dialed) greeter_answer(l, h);
    if (peer_arbiter(p)) greeter_arbitrate(l, p);
}

/* A data link belongs to the session of the control link that is open, or to nothing. */
static void greeter_data(struct link *l, struct peer *p, const struct hello *h)
{
    bool current = p != NULL && p->session != 0 && p->session == h->session && p->pub.id == h->id &&
                   p->links[HELLO_CONTROL] != NULL && p->links[HELLO_DATA] == NULL;
    if (l->dialed) current = current && l->peer == p && l->session == h->session;
    if (!current) {
        greeter_refuse(l, REASON_STALE);
        return;
    }
    l->session = h->session;
    l->peer = p;
    if (!l->dialed) greeter_answer(l, h);
    peer_link_open(p, l);
}

/* Everybody above knows a node by its id alone: two records of one would share votes and messages.
 * A node that comes back under another name takes it along. */
static bool greeter_id_taken(struct cluster *c, const struct peer *p, const struct hello *h)
{
    if (h->id == c->o.id) return true;
    struct peer *other = peer_by_id(c, h->id);
    if (other == NULL || other == p) return false;
    if (other->links[HELLO_CONTROL] != NULL) return true;
    peer_forget(other);
    return false;
}

static uint32_t lowest_peer_level(struct cluster *c)
{
    uint32_t level = UINT32_MAX;
    for (struct cluster_peer *p = NULL; (p = cluster_peer_next(c, p)) != NULL;) {
        if (p->up && p->level < level) level = p->level;
    }
    return level;
}

/* Lets the gate check a dialer's credentials. If they pass, *self gets the same ones, so that
 * handshake_judge finds no difference. */
static enum hello_reason greeter_login(struct link *l, const struct hello *h, struct hello *self)
{
    struct route_gate *gate = l->cluster->o.gate;
    if (gate == NULL || l->dialed) return REASON_NONE;
    switch (gate->check(gate, h, l->sock, lowest_peer_level(l->cluster))) {
    case ROUTE_DENY:
        return REASON_AUTH;
    case ROUTE_RETRY:
        return REASON_CHECKING;
    case ROUTE_ADMIT:
        break;
    }
    self->user = h->user;
    self->password = h->password;
    return REASON_NONE;
}

bool greeter_is_trusted(const struct link *l)
{
    const struct cluster *c = l->cluster;
    return l->dialed || c->o.tls != NULL || greeter_hello(c, NULL).password.bytes != 0;
}

static void greeter_note_conflict(struct link *l, const struct hello *h, enum hello_reason reason)
{
    struct cluster *c = l->cluster;
    bool namesake = text_equal(h->name, text_of(c->o.node_name));
    bool name_taken = reason == REASON_NAME_TAKEN && h->epoch != 0 && cluster_hello(c).epoch != 0;
    if (reason == REASON_DIVERGED) conflicts_note(c, h->name, CONFLICT_DIVERGED);
    if (reason == REASON_TWIN || reason == REASON_ID_TAKEN || name_taken)
        conflicts_note(c, h->name, CONFLICT_TWIN);
    if (reason == REASON_TWIN && namesake && l->route != NULL && l->route->kind != ROUTE_LEARNED)
        c->routes_name_twin = true;
}

static void greeter_turn_down(struct link *l, const struct hello *h, struct handshake_verdict v)
{
    struct cluster *c = l->cluster;
    struct hello from = *h; /* The link that holds it may end. */
    char name[HANDSHAKE_NAME_BYTES + 1];
    snprintf(name, sizeof name, "%.*s", (int)h->name.bytes, h->name.at);
    from.name = text_of(name);
    from.failover &= greeter_is_trusted(l);
    for (size_t i = 0; i < from.history.record.count; i++)
        from.history.record.forks[i].failover &= greeter_is_trusted(l);
    bool fenced = v.fenced && greeter_is_trusted(l);
    if (v.refuse == REASON_SELF && l->route != NULL) routes_self(l->route);
    greeter_note_conflict(l, h, v.refuse);
    /* The other node must judge these by our greeting, not by a bare refusal. */
    bool namesake = (v.refuse == REASON_FENCED || v.refuse == REASON_TWIN) &&
                    text_equal(h->name, text_of(c->o.node_name));
    bool history = v.refuse == REASON_EPOCH || v.refuse == REASON_DIVERGED;
    if (!l->dialed && (namesake || history)) greeter_answer(l, h);
    greeter_refuse(l, v.refuse);
    if (fenced && c->o.on_fenced != NULL) c->o.on_fenced(c->o.ctx);
    if (v.refuse != REASON_EPOCH || c->o.on_other_history == NULL) return;
    /* Just after a start, the group does not know yet which members are remote. */
    known_nodes_update(c->known_nodes, c->group);
    c->o.on_other_history(c->o.ctx, &from);
}

/* An empty node belongs to the cluster that has refused this one, until the operator has emptied
 * all nodes of that cluster. */
static bool greeter_leaves_to_rival(struct cluster *c, const struct hello *h)
{
    char name[HANDSHAKE_NAME_BYTES + 1];
    if (h->epoch != 0 || h->bystander || !conflicts_have(c, CONFLICT_OUTRANKED)) return false;
    (void)snprintf(name, sizeof name, "%.*s", (int)h->name.bytes, h->name.at);
    conflicts_end(c, name);
    return conflicts_have(c, CONFLICT_OUTRANKED);
}

static void greeter_judge(struct link *l, const struct hello *h)
{
    struct cluster *c = l->cluster;
    struct hello self = greeter_hello(c, NULL);
    struct peer *p = peer_by_name(c, h->name);
    struct handshake_known known = peer_known(p, env_mono(l->env));
    struct handshake_verdict v = {.refuse = greeter_login(l, h, &self)};
    if (v.refuse == REASON_NONE) {
        v = handshake_judge(&self, &known, h);
        bool twin = v.refuse == REASON_CHECKING || v.refuse == REASON_TWIN;
        if (twin && p != NULL) peer_note_twin(p, env_mono(l->env));
    }
    if (v.refuse == REASON_NONE && h->level < c->required) v.refuse = REASON_LEVEL;
    if (v.refuse == REASON_NONE && greeter_id_taken(c, p, h)) v.refuse = REASON_ID_TAKEN;
    if (v.refuse != REASON_NONE) {
        greeter_turn_down(l, h, v);
        return;
    }
    if (greeter_leaves_to_rival(c, h)) {
        greeter_refuse(l, REASON_EPOCH);
        return;
    }
    l->greeted = true;
    l->blind = h->blind;
    l->peer_id = h->id;
    l->peer_boots = h->boots;
    if (h->link == HELLO_DATA) {
        greeter_data(l, p, h);
        return;
    }
    p = peer_greet(c, p, h);
    if (p == NULL) {
        greeter_refuse(l, REASON_NONE);
        return;
    }
    gossip_greeted(p, l->remote, h->listen);
    greeter_control(l, p, h);
}

/* ---- frames ---- */

static void on_greet(struct link *l, const struct hello *h)
{
    if (l->greeted || (l->dialed && h->link != l->kind)) {
        greeter_refuse(l, REASON_MALFORMED);
        return;
    }
    l->kind = h->link;
    greeter_judge(l, h);
}

static void on_accept(struct link *l, const struct hello *h)
{
    struct peer *p = l->peer;
    bool fits = l->greeted && l->kind == HELLO_CONTROL && !peer_arbiter(p) && h->session != 0;
    if (!fits) {
        greeter_refuse(l, REASON_MALFORMED);
        return;
    }
    peer_drop(p, REASON_REPLACED, false); /* what the arbiter knows no more */
    if (p->pub.id != l->peer_id || p->boots != l->peer_boots) {
        greeter_refuse(l, REASON_STALE);
        return;
    }
    l->session = h->session;
    peer_link_open(p, l);
}

/* Needs no password. Whom we dialled has ours by now, and could do the same as a member; who dials
 * greets before he has anything to refuse, so that another's word counts for nothing. */
static bool has_peer_up(struct cluster *c)
{
    for (struct cluster_peer *p = NULL; (p = cluster_peer_next(c, p)) != NULL;) {
        if (p->up) return true;
    }
    return false;
}

static void on_refuse(struct link *l, const struct hello *h)
{
    if (!l->dialed && !l->greeted) {
        greeter_failed(l, E_MALFORMED);
        return;
    }
    if (!reason_is_routine(h->reason)) greeter_log(l, h->reason, "refuses this node");
    if (h->reason == REASON_SELF && l->route != NULL) routes_self(l->route);
    struct cluster *c = l->cluster;
    bool outdated = h->reason == REASON_OUTDATED && greeter_is_trusted(l);
    if (h->reason == REASON_TWIN && l->dialed && !has_peer_up(c)) c->refused_as_twin = true;
    if (h->reason == REASON_TWIN || h->reason == REASON_ID_TAKEN) {
        char where[300];
        snprintf(where, sizeof where, "at %s", l->remote);
        if (l->dialed) conflicts_note(c, text_of(where), CONFLICT_IS_TWIN);
    }
    greeter_end(l, HELLO_BYE, h->reason);
    if (outdated && c->o.on_other_history != NULL) c->o.on_other_history(c->o.ctx, NULL);
}

void greeter_frame(struct link *l, const struct frame *f)
{
    struct hello h;
    int rc = f->type == FRAME_HELLO ? handshake_decode(f->body, &h) : E_MALFORMED;
    if (rc == E_MALFORMED) {
        greeter_failed(l, rc);
    } else if (rc == E_VERSION && h.kind != HELLO_REFUSE && h.kind != HELLO_BYE) {
        greeter_refuse(l, REASON_VERSION);
    } else if (h.kind == HELLO_GREET) {
        on_greet(l, &h);
    } else if (h.kind == HELLO_ACCEPT) {
        on_accept(l, &h);
    } else {
        on_refuse(l, &h);
    }
}

void greeter_gone(struct link *l)
{
    char what[224];
    const char *why = sock_tls_error(l->sock);
    snprintf(what, sizeof what, "- TLS route handshake error: %s", why);
    if (why[0] != 0) greeter_log(l, REASON_TLS, what);
    greeter_ended(l, why[0] != 0 ? REASON_TLS : REASON_NONE);
}

void greeter_failed(struct link *l, int rc)
{
    if (l->greeted) { /* a dial that the arbiter never decided on */
        greeter_end(l, HELLO_BYE, REASON_SILENT);
        return;
    }
    greeter_log(l, REASON_MALFORMED,
                rc == E_AGAIN ? "says nothing"
                : l->cluster->o.tls != NULL
                    ? "is no Gannet node (a nats-server, a client?)"
                    : "is no Gannet node (a nats-server, a client? one with cluster.tls?)");
    if (l->dialed) {
        greeter_end(l, HELLO_BYE, REASON_MALFORMED);
        return;
    }
    link_close_text(l, foreign_text);
    greeter_ended(l, REASON_MALFORMED);
}

void route_gate_recheck(struct cluster *c)
{
    if (c->o.gate == NULL || !c->o.gate->changed) return;
    c->o.gate->changed = false;
    LIST_FOREACH_SAFE (struct link, l, &c->links, node) {
        if (l->state == LINK_GREETING) greeter_end(l, HELLO_BYE, REASON_RELOADED);
        /* At the end of the event-loop iteration: the reload may have been requested over it. */
        if (l->state == LINK_OPEN) l->peer->failing = REASON_RELOADED;
    }
    cluster_turn(c);
}
