/* cluster.c - the face: start, frames to whoever registered, peers, stop.
 *
 * Happy path: listen; each route dials (routes.c); a link greets (greeter.c), is decided on and
 * joins its peer (peer.c); both links open: watchers hear `up`, frames flow. One turn of the loop
 * ends in cluster_turn's callback: bulk that was sent in it goes out in one vectored write, peers
 * that must go are dropped there and not inside somebody's cluster_send. Stop: a last word to each
 * peer, sockets close, the last one to end frees. */
#include "cluster/cluster.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/cluster_impl.h"
#include "cluster/gossip.h"
#include "cluster/greeter.h"
#include "cluster/known_nodes.h"
#include "cluster/net/address.h"
#include "cluster/peer.h"
#include "cluster/relay.h"
#include "cluster/routes.h"
#include "store/base/logger.h"

#define CLUSTER_SWEEP_NS (250 * NS_PER_MS)
#define CLUSTER_LOG_NS (10 * NS_PER_S) /* one line for each kind of refusal */

/* ---- the end of a turn ---- */

static void cluster_free(struct cluster *c)
{
    LIST_DRAIN (struct peer, peer, &c->peers, node)
        free(peer);
    bootstrap_free(c->bootstrap);
    const char *const texts[] = {c->o.cluster_name, c->o.node_name, c->o.user, c->o.password,
                                 c->o.client_urls};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        free((void *)(uintptr_t)texts[i]);
    known_nodes_free(c->known_nodes);
    routes_free(c);
    free(c);
}

static void cluster_turn_end(struct env_defer *d)
{
    struct cluster *c = CONTAINER_OF(d, struct cluster, turn);
    if (!c->closing) {
        LIST_FOREACH (struct peer, peer, &c->peers, node)
            peer_turn(peer);
        return;
    }
    if (!list_empty(&c->links)) return;
    void (*closed)(void *) = c->closed;
    void *ctx = c->closed_ctx;
    cluster_free(c);
    if (closed != NULL) closed(ctx);
}

void cluster_turn(struct cluster *c)
{
    env_defer(c->o.env, &c->turn);
}

/* ---- links ---- */

/* Who was called may have opened the link before the caller judged his greeting. */
static void on_bye(struct link *l, const struct frame *f)
{
    struct cluster *c = l->cluster;
    struct hello h;
    if (handshake_decode(f->body, &h) != 0) return;
    bool outdated =
        h.kind == HELLO_REFUSE && h.reason == REASON_OUTDATED && !l->dialed && !l->peer->pub.up;
    if (h.kind != HELLO_BYE && !outdated) return;
    bool believed = outdated && greeter_is_trusted(l) && !l->peer->pub.bystander;
    peer_drop(l->peer, h.reason, h.reason == REASON_STOPPING);
    if (believed && c->o.on_other_history != NULL) c->o.on_other_history(c->o.ctx, NULL);
}

static void on_info(struct cluster *c, struct peer *p, struct slice body)
{
    struct reader r = reader_of(body.at, body.bytes);
    struct text urls = reader_text16(&r);
    if (r.bad || (urls.bytes != 0 && memchr(urls.at, 0, urls.bytes) != NULL)) return;
    peer_set_urls(p, urls);
    if (c->o.on_peer_info != NULL) c->o.on_peer_info(c->o.ctx, &p->pub);
}

/* About what is replicated. */
static bool is_for_members(uint8_t type)
{
    return type == FRAME_RAFT || type == FRAME_ENGINE || type == FRAME_REPAIR ||
           type == FRAME_CATCHUP || type == FRAME_DISK || type == FRAME_DIGEST;
}

void cluster_frame(struct link *l, const struct frame *f)
{
    struct cluster *c = l->cluster;
    struct peer *p = l->peer;
    bool interest = f->type == FRAME_INTEREST && f->lane == CLUSTER_CONTROL;
    if (l->state == LINK_GREETING) {
        greeter_frame(l, f);
        return;
    }
    if (!p->pub.up && f->type != FRAME_HELLO) return;
    if ((!p->pub.judged || p->pub.apart) && is_for_members(f->type)) return;
    if (f->type == FRAME_HELLO) {
        on_bye(l, f);
    } else if (f->type == FRAME_INFO) {
        on_info(c, l->peer, f->body);
    } else if (f->type == FRAME_MEMBERS) {
        gossip_frame(l->peer, f->body);
    } else if (f->type < FRAME_TYPES && c->handlers[f->type].frame != NULL) {
        enum cluster_lane lane = (enum cluster_lane)f->lane;
        c->handlers[f->type].frame(c->handlers[f->type].ctx, &l->peer->pub, lane, f->body);
    } /* others are a later version's, sent before it knew ours */
    if (interest) peer_applied(p);
}

bool cluster_just_stalled(const struct cluster *c)
{
    uint64_t now = env_mono(c->o.env).ns;
    if (now - c->swept.ns > LINK_PING_NS) return true;
    return c->stall_ended.ns != 0 && now - c->stall_ended.ns < LINK_PING_NS;
}

/* A process that stalled has read nothing meanwhile, so all deadlines of its links start again. */
static void sweep_forgive(struct cluster *c, struct mono now)
{
    bool stalled = now.ns - c->swept.ns > LINK_PING_NS;
    c->swept = now;
    if (!stalled) return;
    c->stall_ended = now;
    LIST_FOREACH (struct link, l, &c->links, node) {
        l->heard = now;
        if (l->state == LINK_GREETING) l->opened = now;
    }
    LIST_FOREACH (struct peer, p, &c->peers, node) {
        if (!p->pub.up) p->since = now;
    }
}

static void cluster_sweep(struct env_timer *t)
{
    struct cluster *c = CONTAINER_OF(t, struct cluster, sweep);
    struct mono now = env_mono(c->o.env);
    sweep_forgive(c, now);
    LIST_FOREACH_SAFE (struct link, link, &c->links, node) {
        link_sweep(link, now);
    }
    LIST_FOREACH (struct peer, p, &c->peers, node) {
        bool half = p->links[HELLO_CONTROL] != NULL && !p->pub.up;
        if (half && now.ns - p->since.ns > PEER_PAIR_NS) peer_drop(p, REASON_HALF, false);
    }
    routes_probe(c);
    known_nodes_update(c->known_nodes, c->group);
    env_timer_start(&c->sweep, CLUSTER_SWEEP_NS);
}

/* ---- for the other files of this folder ---- */

struct hello cluster_hello(const struct cluster *c)
{
    struct hello h = {
        .kind = HELLO_GREET,
        .id = c->o.id,
        .incarnation = c->o.incarnation,
        .boots = c->o.boots,
        .bystander = c->o.bystander,
        .remote = c->o.remote,
        .held_level = c->o.held_level,
        .level = c->o.level,
        .epoch = c->o.epoch == NULL ? 0 : c->o.epoch(c->o.ctx),
        .cluster = text_of(c->o.cluster_name),
        .name = text_of(c->o.node_name),
        .user = text_of(c->o.user),
        .password = text_of(c->o.password),
        .client_urls = text_of(c->o.client_urls),
        .listen = text_of(c->listen),
    };
    if (c->o.describe_history != NULL) c->o.describe_history(c->o.ctx, &h);
    h.history.process = c->process;
    h.history.epoch = h.epoch;
    /* A copy must not slip in while the original restarts. */
    bool twin = c->routes_name_twin || c->refused_as_twin;
    h.history.copy = twin && !routes_list_self(c) && !h.history.works;
    return h;
}

void cluster_log_refusal(struct cluster *c,
                         const char *who,
                         enum hello_reason reason,
                         const char *what)
{
    struct mono now = env_mono(c->o.env);
    /* Peers give up connections that waited during a stall of this process. */
    bool gave_up = reason == REASON_NONE || reason == REASON_SILENT || reason == REASON_MALFORMED;
    if (gave_up && cluster_just_stalled(c)) return;
    bool first = c->refused[reason].ns == 0;
    if (!first && now.ns - c->refused[reason].ns < CLUSTER_LOG_NS) {
        c->swallowed[reason]++;
        return;
    }
    char more[48] = "";
    if (c->swallowed[reason] > 0)
        snprintf(more, sizeof more, " (%u more since the last line)", c->swallowed[reason]);
    bool told = reason == REASON_MALFORMED || reason == REASON_TLS; /* by what */
    const char *why = told ? "" : handshake_reason_text(reason);
    LOG_CODE(ERR, LOG_PEER,
             "Cluster connection failed: %s %s%s%s%s. Check that address and the cluster settings "
             "of both nodes",
             who, what, why[0] == 0 ? "" : ": ", why, more);
    c->refused[reason] = now;
    c->swallowed[reason] = 0;
}

void cluster_notify(struct peer *p, bool up, bool dead)
{
    struct cluster *c = p->cluster;
    if (c->closing) return;
    if (up && c->o.on_peer_up != NULL) c->o.on_peer_up(c->o.ctx, &p->pub);
    if (!up && c->o.on_peer_down != NULL) c->o.on_peer_down(c->o.ctx, &p->pub, dead);
    LIST_FOREACH_SAFE (struct cluster_watcher, w, &c->watchers, node) {
        if (up && w->up != NULL) w->up(w, &p->pub);
        if (!up && w->down != NULL) w->down(w, &p->pub, dead);
    }
}

/* ---- the face ---- */

static void cluster_copy_options(struct cluster *c, const struct cluster_options *o)
{
    c->o = *o;
    c->o.cluster_name = check_strdup(o->cluster_name == NULL ? "" : o->cluster_name);
    c->o.node_name = check_strdup(o->node_name);
    c->o.user = check_strdup(o->user == NULL ? "" : o->user);
    c->o.password = check_strdup(o->password == NULL ? "" : o->password);
    c->o.client_urls = check_strdup(o->client_urls == NULL ? "" : o->client_urls);
    c->o.routes = NULL;
    c->o.known_nodes_dir = NULL;
    c->o.advertise = NULL;
}

bool cluster_port_exposed(const struct cluster *c)
{
    return c->o.password[0] == 0 && c->o.tls == NULL && !c->loopback;
}

int cluster_open(const struct cluster_options *o, struct cluster **out)
{
    struct cluster *c = check_alloc(sizeof *c);
    cluster_copy_options(c, o);
    list_init(&c->links);
    list_init(&c->peers);
    list_init(&c->dials);
    list_init(&c->routes);
    list_init(&c->watchers);
    c->turn.cb = cluster_turn_end;
    c->process = env_random(o->env) | 1;
    c->port = o->port;
    c->loopback = address_is_loopback(o->host);
    int rc = o->net->ops->listen(o->net, o->host, &c->port, greeter_accepted, c, &c->listener);
    if (rc != 0) {
        cluster_free(c);
        return rc;
    }
    if (c->o.password[0] == 0 && c->o.tls == NULL)
        logger_line(LOGGER_WRN, LOG_CLUSTER_AUTH,
                    "The cluster port %d has no password: any process that reaches it can join. Set "
                    "cluster.authorization (GANNET_CLUSTER_USER and _PASSWORD)",
                    c->port);
    LOG(INF, "Cluster name is %s", c->o.cluster_name);
    LOG(INF, "Listening for route connections on %s:%d", o->host == NULL ? "0.0.0.0" : o->host,
        c->port);
    env_timer_init(o->env, &c->sweep, cluster_sweep);
    env_timer_start(&c->sweep, CLUSTER_SWEEP_NS);
    c->swept = env_mono(o->env);
    gossip_listen(c, o->host, o->advertise);
    routes_set(c, o->routes, o->route_count);
    if (o->known_nodes_dir != NULL) c->known_nodes = known_nodes_new(c, o->known_nodes_dir);
    *out = c;
    return 0;
}

void cluster_close(struct cluster *c, void (*done)(void *ctx), void *ctx)
{
    CHECK(!c->closing);
    c->closing = true;
    c->closed = done;
    c->closed_ctx = ctx;
    env_timer_stop(&c->sweep);
    relay_on(c, NULL, NULL);
    routes_close(c);
    c->o.net->ops->unlisten(c->listener);
    LIST_FOREACH_SAFE (struct link, l, &c->links, node) {
        link_flush(l);
        link_close(l, HELLO_BYE, REASON_STOPPING);
    }
    cluster_turn(c);
}

int cluster_port(const struct cluster *c)
{
    return c->port;
}

void cluster_set_routes(struct cluster *c, const struct cluster_route *routes, size_t count)
{
    if (c->closing) return;
    routes_set(c, routes, count);
    known_nodes_update(c->known_nodes, c->group); /* The next reload may follow at once. */
}

void cluster_set_expected_nodes(struct cluster *c, size_t count)
{
    c->o.expected_nodes = count;
}

void cluster_send_client_urls(struct peer *p)
{
    struct writer w = {0};
    writer_text16(&w, text_of(p->cluster->o.client_urls));
    struct slice body = writer_take(&w);
    peer_send(p, CLUSTER_CONTROL, FRAME_INFO, &body, 1);
}

void cluster_set_client_urls(struct cluster *c, const char *client_urls)
{
    free((void *)(uintptr_t)c->o.client_urls);
    c->o.client_urls = check_strdup(client_urls);
    c->urls_changed = true;
    LIST_FOREACH (struct peer, peer, &c->peers, node) {
        cluster_send_client_urls(peer);
    }
}

void cluster_require(struct cluster *c, uint32_t level)
{
    if (level <= c->required) return;
    c->required = level;
    LIST_FOREACH (struct peer, p, &c->peers, node) {
        if (!p->pub.up || p->pub.level >= level) continue;
        p->failing = REASON_LEVEL;
        cluster_turn(c);
    }
}

void cluster_drop(struct cluster *c, struct cluster_peer *peer)
{
    CONTAINER_OF(peer, struct peer, pub)->failing = REASON_EPOCH;
    cluster_turn(c);
}

void cluster_watch(struct cluster *c, struct cluster_watcher *w)
{
    list_push_back(&c->watchers, &w->node);
}

void cluster_unwatch(struct cluster_watcher *w)
{
    list_remove(&w->node);
}

void cluster_on(
    struct cluster *c,
    enum frame_type type,
    void (*frame)(void *ctx, struct cluster_peer *from, enum cluster_lane lane, struct slice body),
    void *ctx)
{
    c->handlers[type].frame = frame;
    c->handlers[type].ctx = ctx;
}

void cluster_send(struct cluster *c,
                  node_id peer,
                  enum cluster_lane lane,
                  enum frame_type type,
                  struct slice *parts,
                  size_t count)
{
    peer_send(c == NULL || c->closing ? NULL : peer_by_id(c, peer), lane, type, parts, count);
}

size_t cluster_queued(struct cluster *c, node_id peer, enum cluster_lane lane)
{
    const struct peer *p = peer_by_id(c, peer);
    if (p == NULL || !p->pub.up) return 0;
    return p->links[lane == CLUSTER_CONTROL ? HELLO_CONTROL : HELLO_DATA]->lanes.bytes[lane];
}

uint64_t cluster_silent_ns(struct cluster *c, node_id peer)
{
    const struct peer *p = peer_by_id(c, peer);
    if (peer == c->o.id) return 1;
    if (p == NULL || !p->pub.up) return 0;
    uint64_t now = env_mono(c->o.env).ns, heard = p->links[HELLO_CONTROL]->heard.ns;
    if (p->links[HELLO_DATA]->heard.ns > heard) heard = p->links[HELLO_DATA]->heard.ns;
    return now > heard ? now - heard : 1;
}

struct cluster_links cluster_links(struct cluster_peer *peer)
{
    const struct peer *p = CONTAINER_OF(peer, struct peer, pub);
    CHECK(peer->up);
    const struct link *first = p->links[HELLO_CONTROL];
    struct cluster_links out = {.address = p->address,
                                .remote = first->remote,
                                .dialed = first->dialed,
                                .open_ns = env_mono(p->cluster->o.env).ns - first->opened.ns};
    for (size_t i = 0; i < ARRAY_COUNT(p->links); i++) {
        out.in_frames += p->links[i]->in_frames;
        out.out_frames += p->links[i]->out_frames;
        out.in_bytes += p->links[i]->in_bytes;
        out.out_bytes += p->links[i]->out_bytes;
    }
    return out;
}

struct cluster_peer *cluster_peer(struct cluster *c, node_id id)
{
    struct peer *p = peer_by_id(c, id);
    return p == NULL ? NULL : &p->pub;
}

struct cluster_peer *cluster_peer_next(struct cluster *c, struct cluster_peer *at)
{
    struct list_node *n = c->peers.head.next;
    if (at != NULL) n = CONTAINER_OF(at, struct peer, pub)->node.next;
    return n == &c->peers.head ? NULL : &CONTAINER_OF(n, struct peer, node)->pub;
}

bool cluster_is_partner(const struct cluster_peer *p)
{
    return p->up && p->id != 0 && !p->bystander && p->judged && !p->apart;
}

struct cluster_peer *cluster_partner_next(struct cluster *c, struct cluster_peer *at)
{
    do {
        at = cluster_peer_next(c, at);
    } while (at != NULL && !cluster_is_partner(at));
    return at;
}

bool cluster_absent(const struct cluster *c, char *out, size_t bytes)
{
    if (routes_describe_missing(c, out, bytes)) return true;
    snprintf(out, bytes, "Fewer than the %zu expected nodes are connected.", c->o.expected_nodes);
    return c->o.expected_nodes != 0 && routes_hide_nodes(c);
}

bool cluster_stands_alone(const struct cluster *c)
{
    return cluster_expected(c) == 0 && !routes_list_self(c) && c->o.expected_nodes <= 1;
}
