/* peer.c - see peer.h for who decides. Moves of a peer: nothing -> control link open
 * (peer_link_open) -> both open: up, watchers hear -> peer_drop: nothing. A frame reaches nobody
 * before `up` was told: the link that is through first holds its frames back until the other is. */
#include "cluster/peer.h"

#include "cluster/cluster_impl.h"
#include "cluster/gossip.h"
#include "cluster/relay.h"
#include "cluster/routes.h"
#include "store/base/levels.h"
#include "store/base/logger.h"

struct peer *peer_by_name(struct cluster *c, struct text name)
{
    LIST_FOREACH (struct peer, p, &c->peers, node) {
        if (text_equal(text_of(p->pub.name), name)) return p;
    }
    return NULL;
}

struct peer *peer_by_id(struct cluster *c, node_id id)
{
    LIST_FOREACH (struct peer, p, &c->peers, node) {
        if (p->pub.id == id) return p;
    }
    return NULL;
}

static bool peer_linked(const struct peer *p)
{
    return p->links[HELLO_CONTROL] != NULL;
}

struct handshake_known peer_known(const struct peer *p, struct mono now)
{
    if (p == NULL) return (struct handshake_known){0};
    bool twin = peer_linked(p) && p->twin_first.ns != 0 && now.ns - p->twin_last.ns < PEER_TWIN_NS;
    return (struct handshake_known){
        .process = p->process,
        .outlives = twin && p->links[HELLO_CONTROL]->heard.ns > p->twin_first.ns + LINK_PING_NS,
        .id = p->pub.id,
        .incarnation = p->incarnation,
        .boots = p->boots,
        .up = peer_linked(p),
        /* Behind a bystander comes the disk of before, whose JetStream is on again. */
        .gone_ns = p->was_up && !p->pub.bystander ? now.ns - p->gone.ns : UINT64_MAX,
    };
}

void peer_note_twin(struct peer *p, struct mono now)
{
    if (p->twin_first.ns == 0 || now.ns - p->twin_last.ns >= PEER_TWIN_NS) p->twin_first = now;
    p->twin_last = now;
}

void peer_set_urls(struct peer *p, struct text urls)
{
    size_t bytes =
        urls.bytes < sizeof p->pub.client_urls ? urls.bytes : sizeof p->pub.client_urls - 1;
    if (bytes != 0) memcpy(p->pub.client_urls, urls.at, bytes);
    p->pub.client_urls[bytes] = 0;
}

static bool peer_has_links(const struct peer *p)
{
    LIST_FOREACH (struct link, link, &p->cluster->links, node) { /* also those that greet */
        if (link->peer == p) return true;
    }
    return false;
}

/* A record for another name. When there are too many, it is that of whoever has been away for the
 * longest: nodes without a configured name have a new one after each start. */
static struct peer *peer_record(struct cluster *c)
{
    struct peer *oldest = NULL;
    size_t count = 0;
    LIST_FOREACH (struct peer, p, &c->peers, node) {
        count++;
        if (peer_has_links(p)) continue;
        if (oldest == NULL || p->gone.ns < oldest->gone.ns) oldest = p;
    }
    if (count < PEER_COUNT_MAX) return check_alloc(sizeof *oldest);
    if (oldest == NULL) return NULL;
    routes_forget(oldest);
    list_remove(&oldest->node);
    *oldest = (struct peer){0};
    return oldest;
}

struct peer *peer_greet(struct cluster *c, struct peer *p, const struct hello *h)
{
    if (p == NULL) {
        p = peer_record(c);
        if (p == NULL) return NULL;
        p->cluster = c;
        CHECK(h->name.bytes < sizeof p->pub.name);
        memcpy(p->pub.name, h->name.at, h->name.bytes);
        list_push_back(&c->peers, &p->node);
    }
    p->pub.id = h->id;
    p->pub.bystander = h->bystander;
    p->pub.remote = h->remote;
    p->pub.held_level = h->held_level;
    p->pub.level = h->level;
    p->incarnation = h->incarnation;
    p->boots = h->boots;
    p->process = h->history.process;
    p->pub.log_last = h->history.last;
    p->pub.log_term = h->history.last_term;
    /* A dial that crossed the link may carry older URLs than those that came over the link.
     * Version 0.1.0 doesn't send them again on a new link. */
    if (!peer_linked(p) || h->level <= LEVEL_OLDEST_RELEASE) peer_set_urls(p, h->client_urls);
    return p;
}

void peer_forget(struct peer *p)
{
    CHECK(!peer_linked(p));
    p->pub.id = 0;
    p->was_up = false;
}

bool peer_arbiter(const struct peer *p)
{
    return strcmp(p->cluster->o.node_name, p->pub.name) < 0;
}

/* The other side dials only when it holds no link; but its dial may have crossed ours, and then the
 * first one that was decided on stays. A link that is older than any crossing is dead without our
 * knowing: the other side has lost it. */
bool peer_offer(struct peer *p, struct link *l)
{
    if (!peer_linked(p)) return true;
    bool young = env_mono(l->env).ns - p->since.ns < PEER_YOUNG_NS;
    if (l->dialed || l->blind || young) return false;
    peer_drop(p, REASON_REPLACED, false);
    return true;
}

static void peer_up(struct peer *p)
{
    p->pub.up = p->was_up = p->resume = true;
    p->pub.judged = p->pub.bystander || p->cluster->bootstrap == NULL; /* else by its first view */
    p->interest_sent = p->interest_applied = p->first_bytes = 0;
    p->dead_told = false;
    p->cluster->refused_as_twin = false;
    conflicts_end(p->cluster, p->pub.name);
    LOG(INF, "Cluster link to %s (%s) is up", p->pub.name, p->links[HELLO_CONTROL]->remote);
    cluster_turn(p->cluster);
    gossip_up(p);
    if (p->cluster->urls_changed) cluster_send_client_urls(p);
    cluster_notify(p, true, false);
}

void peer_link_open(struct peer *p, struct link *l)
{
    CHECK(p->links[l->kind] == NULL);
    CHECK(l->kind == HELLO_CONTROL || peer_linked(p));
    link_open(l);
    l->peer = p;
    p->links[l->kind] = l;
    struct route *route = l->route;
    l->route = NULL;
    if (route != NULL) route->link = NULL;
    if (l->kind == HELLO_DATA) {
        peer_up(p);
        return;
    }
    p->since = env_mono(l->env);
    p->session = l->session;
    if (route != NULL) routes_dial_data(route, p);
}

static void log_down(const struct peer *p, enum hello_reason reason, bool dead)
{
    const char *name = p->pub.name;
    if (reason == REASON_STOPPING) {
        LOG(INF, "Cluster link to %s is down: that node is shutting down", name);
    } else if ((reason == REASON_REPLACED || reason == REASON_RELOADED) && !dead) {
        LOG(INF, "Cluster link to %s is down: a new connection replaces it", name);
    } else if (cluster_just_stalled(p->cluster)) {
        LOG_CODE(WRN, LOG_STALL,
                 "Cluster link to %s closed while this process was stalled. Reconnecting; check "
                 "this node for CPU throttling, swapping or a paused VM",
                 name);
    } else {
        const char *why =
            reason == REASON_NONE ? "the connection broke" : handshake_reason_text(reason);
        LOG_CODE(WRN, LOG_PEER_LOST,
                 "Cluster link to %s is down: %s. Reconnecting; if this was no restart, check that "
                 "node and the network",
                 name, dead ? "that node closed the connection" : why);
    }
}

void peer_drop(struct peer *p, enum hello_reason reason, bool dead)
{
    if (p->pub.up) relay_flush(p->cluster);
    bool was_up = p->pub.up;
    bool linked = peer_linked(p);
    p->pub.up = p->pub.judged = p->pub.apart = p->resume = false;
    p->failing = REASON_NONE;
    p->session = 0;
    p->twin_first.ns = 0;
    for (size_t i = 0; i < ARRAY_COUNT(p->links); i++) {
        struct link *l = p->links[i];
        p->links[i] = NULL;
        if (l != NULL) link_close(l, HELLO_BYE, reason);
    }
    if (was_up) {
        p->gone = env_mono(p->cluster->o.env);
        p->dead_told = dead;
        log_down(p, reason, dead);
        cluster_notify(p, false, dead);
    }
    if (linked) routes_kick(p);
}

void peer_refused(struct peer *p)
{
    if (!p->was_up || peer_linked(p) || p->dead_told) return;
    p->dead_told = true;
    cluster_notify(p, false, true);
}

static void parts_release(struct slice *parts, size_t count)
{
    for (size_t i = 0; i < count; i++)
        slice_release(&parts[i]);
}

void peer_send(struct peer *p,
               enum cluster_lane lane,
               enum frame_type type,
               struct slice *parts,
               size_t count)
{
    if (p == NULL || !p->pub.up || p->failing != REASON_NONE) {
        parts_release(parts, count);
        return;
    }
    struct link *l = p->links[lane == CLUSTER_CONTROL ? HELLO_CONTROL : HELLO_DATA];
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += parts[i].bytes;
    /* A node whose clients listen to very much tells it at once, and would never get further. */
    size_t most = PEER_QUEUED_MAX + (lane == CLUSTER_CONTROL ? p->first_bytes : 0);
    if (l->lanes.bytes[lane] + bytes > most) {
        parts_release(parts, count);
        p->failing = REASON_SLOW;
        cluster_turn(p->cluster);
        return;
    }
    p->interest_sent += type == FRAME_INTEREST && lane == CLUSTER_CONTROL;
    link_send(l, lane, type, parts, count);
    if (lane == CLUSTER_CONTROL) return;
    l->dirty = true;
    cluster_turn(p->cluster);
}

void peer_hold(struct peer *p, enum frame_type type, struct slice body, uint64_t after_interest)
{
    struct link *l = p->links[HELLO_DATA];
    CHECK(l != NULL);
    CHECK(!l->holding);
    l->holding = true;
    l->held_type = (uint8_t)type;
    l->held = slice_ref(body);
    l->held_after = after_interest;
}

void peer_applied(struct peer *p)
{
    p->interest_applied++;
    const struct link *l = p->links[HELLO_DATA];
    if (l == NULL || !l->holding || l->held_after > p->interest_applied) return;
    p->resume = true;
    cluster_turn(p->cluster);
}

void peer_turn(struct peer *p)
{
    if (p->failing != REASON_NONE) peer_drop(p, p->failing, false);
    bool resume = p->resume;
    p->resume = false;
    for (size_t i = 0; i < ARRAY_COUNT(p->links); i++) {
        if (resume && p->links[i] != NULL) link_resume(p->links[i]);
        if (p->links[i] != NULL && p->links[i]->dirty) link_flush(p->links[i]);
    }
}
