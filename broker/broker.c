/* broker.c - wires listener, router, engine, peers' interest and monitoring; lame duck. */
#include "broker/broker.h"

#include "broker/account/subject.h"
#include "broker/auth/resolver/resolver.h"
#include "broker/broker_impl.h"
#include "broker/client/conn.h"
#include "broker/client/ws.h"
#include "broker/core/imports.h"
#include "broker/core/trace.h"
#include "broker/cut_off.h"
#include "broker/front/front.h"
#include "broker/js/common/disk_room.h"
#include "broker/js/common/js.h"
#include "broker/js/consumer/deliver_ahead.h"
#include "broker/js/engine.h"
#include "broker/js/stream/engine_nobody.h"
#include "broker/js/stream/publish.h"
#include "broker/js/stream/schedule.h"
#include "broker/lame_duck.h"
#include "broker/leaf/leaf.h"
#include "broker/monitor/http.h"
#include "broker/monitor/monitor.h"
#include "broker/monitor/status/vitals.h"
#include "broker/monitor/sys.h"
#include "broker/urls.h"
#include "cluster/interest.h"
#include "cluster/relay.h"
#include "cluster/route_gate.h"
#include "store/base/err.h"
#include "store/base/logger.h"

/* Waiting for a peer: then clients that publish to it are not read on. Less than what catch-up and
 * proposals wait for in the same queue (catchup_send.c, propose.c), or they would never have their
 * turn; far above what a quick link has under way. */
#define BROKER_RELAYED_BYTES MIB(1)
#define BROKER_HOPS_MAX 127 /* of a followed message, as a frame can say it */

/* ---- peers ---- */

void broker_tell_interest(void *ctx,
                          struct account *a,
                          struct text subject,
                          struct text queue,
                          uint32_t count)
{
    const struct broker *b = ctx;
    const struct interest_row row = {
        .account = text_of(a->name), .subject = subject, .queue = queue, .count = count};
    if (b->interest == NULL || !permissions_publish(b->o->route_permissions, subject)) return;
    if (!text_equal(queue, ROUTER_ENGINE))
        interest_tell(b->interest, &row);
    else if (!b->parts.remote) /* A remote node serves no clients of other nodes either. */
        interest_tell_bystanders(b->interest, &row);
}

static void on_leaf_row(void *ctx, const struct interest_row *row)
{
    const struct broker *b = ctx;
    if (b->interest != NULL) interest_tell(b->interest, row);
}

static void on_counted(void *ctx, const struct account *a)
{
    const struct broker *b = ctx;
    account_conns_report(b->interest, a);
}

static void report_counts(struct broker *b)
{
    for (struct account *a = NULL; (a = accounts_next(b->o->accounts, a)) != NULL;)
        account_conns_report(b->interest, a);
}

static void on_peer_wants_all(void *ctx, struct interest *i)
{
    struct broker *b = ctx;
    b->interest = i; /* interest_new calls this before it returns. */
    router_interest_each(b->router, broker_tell_interest, b);
    leaf_peers_tell_all(b->leaf);
    report_counts(b);
}

static void on_peer_row(void *ctx, node_id peer, const struct interest_row *row)
{
    struct broker *b = ctx;
    if (row->account.bytes == 0 || row->account.bytes >= sizeof((struct account *)0)->name) return;
    /* A peer may know accounts that a reload gives this node only later. */
    struct account *a = accounts_add(b->o->accounts, row->account);
    if (account_conns_take(&b->account_conns, peer, a, row)) return;
    if (leaf_peers_row(b->leaf, peer, a, row) || !subject_valid(row->subject)) return;
    if (!permissions_subscribe(b->o->route_permissions, row->subject, (struct text){0}, NULL))
        return;
    if (b->engine != NULL && text_equal(row->queue, ROUTER_ENGINE)) return; /* we have our own */
    leaf_announce_peer(peer, a, row);
    router_peer_interest(b->router, peer, a, row->subject, row->queue, row->count);
}

static void on_peer_forget(void *ctx, node_id peer)
{
    struct broker *b = ctx;
    leaf_peers_forget(b->leaf, peer);
    router_peer_gone(b->router, peer);
    account_conns_forget(&b->account_conns, peer);
    if (b->engine != NULL) engine_peer_lost(b->engine, peer);
}

static bool on_allowed(void *ctx, const struct conn *from, struct text subject, bool hears)
{
    (void)ctx;
    return hears ? permissions_hear(from->permissions, subject, (struct text){0})
                 : permissions_publish(from->permissions, subject);
}

static bool limited(const struct message *m, const struct text *queues, size_t count)
{
    bool engine = false;
    for (size_t i = 0; i < count; i++)
        engine |= router_for_engine(queues[i]);
    return engine && (m->imported || schedule_exceeds(m, on_allowed, NULL));
}

static bool on_full(void *ctx, node_id peer)
{
    const struct broker *b = ctx;
    return cluster_queued(b->parts.cluster, peer, CLUSTER_DATA) > BROKER_RELAYED_BYTES;
}

/* Peers usually have the same rules, so they would refuse what this node doesn't import. */
static bool stays_here(void *ctx, const struct message *m)
{
    const struct broker *b = ctx;
    const struct permissions *p = b->o->route_permissions;
    return !permissions_hear(p, message_route(m), (struct text){0}) ||
           !permissions_publish(p, message_route(m));
}

static void on_relay(void *ctx,
                     node_id peer,
                     const struct message *m,
                     bool plain,
                     const struct text *queues,
                     size_t count)
{
    struct broker *b = ctx;
    /* A peer's wildcard subscription may reach further than what may be exported. */
    if (!permissions_hear(b->o->route_permissions, message_route(m), (struct text){0})) return;
    const struct cluster_peer *to = m->trace == NULL ? NULL : cluster_peer(b->parts.cluster, peer);
    uint32_t hop = to == NULL ? 0 : trace_relayed(m->trace, to->name);
    const struct relay_message relayed = {.account = text_of(m->account->name),
                                          .subject = m->subject,
                                          .reply = m->reply,
                                          .deliver = m->deliver,
                                          .header = m->header,
                                          .body = m->body,
                                          .owner = m->owner,
                                          .plain = plain,
                                          .limited = limited(m, queues, count),
                                          .hop = (uint8_t)(hop < BROKER_HOPS_MAX ? hop : BROKER_HOPS_MAX),
                                          .queues = queues,
                                          .queue_count = count};
    relay_send(b->parts.cluster, peer, &relayed);
    if (m->from != NULL && on_full(b, peer)) conn_wait_for(m->from, peer);
}

static struct trace *
relayed_trace(struct broker *b, const struct message *m, node_id from, uint8_t hop)
{
    const struct cluster_peer *peer = cluster_peer(b->parts.cluster, from);
    struct text dest = trace_dest(m->header);
    if (dest.bytes == 0 && m->account->links.trace_dest != NULL)
        dest = text_of(m->account->links.trace_dest);
    if (peer == NULL || !subject_valid_literal(dest)) return NULL;
    const struct trace_origin origin = {.peer = peer->name, .hop = hop};
    return trace_new(&b->tracer, m, dest, &origin);
}

static void on_relayed(void *ctx, node_id from, const struct relay_message *r)
{
    struct broker *b = ctx;
    struct account *a = accounts_get(b->o->accounts, r->account);
    struct text route = r->deliver.bytes != 0 ? r->deliver : r->subject;
    if (a == NULL || !permissions_publish(b->o->route_permissions, route)) return;
    struct message m = {.account = a,
                              .subject = r->subject,
                              .reply = r->reply,
                              .header = r->header,
                              .body = r->body,
                              .owner = r->owner,
                              .deliver = r->deliver};
    if (r->hop != 0) m.trace = relayed_trace(b, &m, from, r->hop);
    router_publish_local(b->router, &m, r->plain, r->queues, r->queue_count);
    if (a->leaf != NULL) leaf_peers_relayed(b->leaf, &m, r->queues, r->queue_count);
    for (size_t i = 0; i < r->queue_count && b->engine != NULL; i++) {
        if (!router_for_engine(r->queues[i])) continue;
        b->served = env_mono(b->o->env);
        m.imported = r->limited;
        engine_bystander(b->engine, &m, text_equal(r->queues[i], ROUTER_ENGINE_ALONE));
    }
    trace_release(m.trace);
}

void broker_peer_info(struct broker *b)
{
    b->urls.alone = cut_off_alone(&b->cut_off);
    if (urls_update(&b->urls)) listener_tell_info(b->listener);
}

void broker_peer_up(struct broker *b)
{
    broker_peer_info(b);
    if (b->engine != NULL) engine_peer_up(b->engine);
}

/* ---- opening ---- */

static struct text on_urls(void *ctx, bool websocket)
{
    const struct broker *b = ctx;
    return writer_all(websocket ? &b->urls.websocket : &b->urls.clients);
}
static bool on_nobody(void *ctx, const struct message *m)
{
    struct broker *b = ctx;
    if (b->engine == NULL) return router_ask_engine(b->router, m);
    return engine_nobody(b->engine, m);
}
static void on_client(void *ctx, const struct conn *c, bool connected)
{
    struct broker *b = ctx;
    if (b->sys != NULL) sys_client_event(b->sys, c, connected);
}

static void on_leaf_websocket(void *ctx, struct sock *s)
{
    struct broker *b = ctx;
    leaf_accept(b->leaf, s, true);
}

static void on_replicas(void *ctx, struct json_out *j)
{
    struct broker *b = ctx;
    monitor_js_replicas(&b->monitor, j);
}

static void on_pressure(void *ctx, bool hold)
{
    struct broker *b = ctx;
    listener_hold(b->listener, hold);
}

static uint64_t on_request_info(void *ctx, const struct message *m, bool share, struct writer *w)
{
    struct broker *b = ctx;
    sys_request_info(b->sys, m->from, share, w);
    return m->from->rtt_ns;
}

static void on_trace_server(void *ctx, struct json_out *j)
{
    struct broker *b = ctx;
    sys_server(b->sys, j);
}

static void on_trace_client(void *ctx, const struct conn *c, struct json_out *j)
{
    (void)ctx;
    json_out_u64(j, "cid", c->cid);
    json_out_string(j, "name", c->name);
}

static void apply_imports(void *ctx)
{
    struct broker *b = ctx;
    imports_apply(b->imports, b->o->accounts);
    if (b->engine != NULL) engine_accounts_again(b->engine, true);
}

static void open_router(struct broker *b)
{
    struct router_options ro = {.env = b->o->env,
                                .self = b->parts.self,
                                .interest = broker_tell_interest,
                                .relay = b->parts.cluster != NULL ? on_relay : NULL,
                                .stays = stays_here,
                                .ctx = b};
    b->router = router_new(&ro);
    b->tracer = (struct tracer){.env = b->o->env,
                                .router = b->router,
                                .server = on_trace_server,
                                .client = on_trace_client,
                                .ctx = b};
    const struct imports_options io = {.env = b->o->env,
                                       .router = b->router,
                                       .self = b->parts.self,
                                       .cluster = b->o->cluster_name,
                                       .info = on_request_info,
                                       .expired = apply_imports,
                                       .ctx = b};
    b->imports = imports_new(&io);
}

static void open_peers(struct broker *b)
{
    if (b->parts.cluster == NULL) return;
    relay_on(b->parts.cluster, on_relayed, b);
    struct interest_options io = {.env = b->o->env,
                                  .cluster = b->parts.cluster,
                                  .each = on_peer_wants_all,
                                  .row = on_peer_row,
                                  .forget = on_peer_forget,
                                  .ctx = b};
    b->interest = interest_new(&io);
}

static void on_account_jwt(void *ctx, struct text account)
{
    struct broker *b = ctx;
    resolver_logged(b->resolver, account);
}

static void on_accounts_changed(void *ctx)
{
    struct broker *b = ctx;
    sys_accounts(b->sys);
    imports_apply(b->imports, b->o->accounts);
    if (b->engine != NULL) engine_accounts_again(b->engine, false);
    listener_claims_replaced(b->listener);
    report_counts(b);
}

static void open_resolver(struct broker *b)
{
    const struct resolver_parts parts = {.o = b->o,
                                         .router = b->router,
                                         .group = b->parts.group,
                                         .state = b->parts.state,
                                         .changed = on_accounts_changed,
                                         .write_server = on_trace_server,
                                         .ctx = b};
    b->resolver = resolver_new(&parts);
    auth_use_resolver(b->listener->auth, b->resolver);
}

static void open_engine(struct broker *b)
{
    const struct broker_options *o = b->o;
    if (b->parts.group == NULL || b->parts.state == NULL) return;
    struct engine_options eo = o->engine;
    eo.env = o->env;
    eo.router = b->router;
    eo.accounts = o->accounts;
    eo.group = b->parts.group;
    eo.state = b->parts.state;
    eo.cluster = b->parts.cluster;
    eo.self = b->parts.self;
    eo.server_name = o->server_name;
    eo.server_id = o->server_id;
    eo.version = o->version;
    eo.cluster_name = o->cluster_name;
    eo.domain = o->domain;
    eo.max_payload = o->max_payload;
    eo.max_pending = o->max_pending;
    eo.storage_limits = o->js_limited ? &o->js_storage_limits : NULL;
    eo.client_info = on_request_info;
    eo.pressure = on_pressure;
    eo.crowding = shares_logged;
    eo.suspend = conn_suspend;
    eo.resume = conn_continue;
    eo.allowed = on_allowed;
    eo.account_jwt = on_account_jwt;
    eo.write_replicas = on_replicas;
    eo.ctx = b;
    b->engine = engine_new(&eo);
    engine_start(b->engine);
}

static int open_monitor_port(struct broker *b, bool secure)
{
    int rc = http_open(&b->monitor, b->o->net, secure, secure ? &b->https : &b->http);
    if (rc != 0)
        LOG_CODE(
            ERR, LOG_LISTEN, "Cannot listen on %s monitor port %d: %s; free it or choose another",
            secure ? "https" : "http", secure ? b->o->https_port : b->o->http_port, err_text(rc));
    return rc;
}

static int open_monitor(struct broker *b)
{
    struct env *env = b->o->env;
    b->monitor = (struct monitor){.o = b->o,
                                  .parts = &b->parts,
                                  .env = env,
                                  .router = b->router,
                                  .listener = b->listener,
                                  .leaf = b->leaf,
                                  .front = b->front,
                                  .engine = b->engine,
                                  .start = env_mono(env),
                                  .start_ns = env_wall_ns(env),
                                  .config_ns = env_wall_ns(env)};
    monitor_start(&b->monitor);
    b->sys = sys_new(&b->monitor);
    int rc = b->o->http_port >= 0 ? open_monitor_port(b, false) : 0;
    return rc != 0 || b->o->http_tls == NULL ? rc : open_monitor_port(b, true);
}

int broker_open(struct broker_options *o, const struct broker_parts *p, struct broker **out)
{
    broker_options_complete(o);
    struct broker *b = check_alloc(sizeof *b);
    b->o = o;
    b->parts = *p;
    open_router(b);
    struct listener_options lo = {.env = o->env,
                                  .net = o->net,
                                  .router = b->router,
                                  .broker = o,
                                  .urls = on_urls,
                                  .client = on_client,
                                  .counted = on_counted,
                                  .nobody = on_nobody,
                                  .full = on_full,
                                  .leaf_websocket = on_leaf_websocket,
                                  .tracer = &b->tracer,
                                  .ctx = b};
    b->listener = listener_new(&lo);
    account_conns_init(&b->account_conns, b->listener, p->self);
    if (o->websocket.host != NULL) b->ws = ws_new(b->listener);
    b->urls = (struct urls){.o = o, .listener = b->listener, .cluster = p->cluster};
    open_resolver(b);
    const struct leaf_parts leaf = {
        .listener = b->listener, .self = p->self, .tell = on_leaf_row, .relay = on_relay, .ctx = b};
    b->leaf = leaf_links_new(&leaf);
    open_peers(b);
    open_engine(b);
    const struct front_parts front = {.leaf = b->leaf,
                                      .listener = b->listener,
                                      .engine = b->engine,
                                      .clustered = p->cluster != NULL,
                                      .disk_bad = &b->cut_off.apart};
    b->front = front_new(&front);
    imports_apply(b->imports, o->accounts);
    b->cut_off = (struct cut_off){.env = o->env,
                                  .listener = b->listener,
                                  .group = p->group,
                                  .cluster = p->cluster,
                                  .self = p->self,
                                  .lag = &b->monitor.lag};
    cut_off_start(&b->cut_off);
    *out = b;
    return open_monitor(b);
}

int broker_listen(struct broker *b)
{
    int rc = b->listener->lame_duck ? E_CANCELED : listener_open(b->listener);
    if (rc == 0 && b->ws != NULL) rc = ws_open(b->ws);
    if (rc == 0) rc = strangers_open(&b->strangers, b->o);
    if (rc == 0) rc = leaf_open(b->leaf);
    if (rc != 0) return rc;
    b->monitor.ws_port = b->listener->ws_port;
    b->monitor.leafnode_port = leaf_port(b->leaf);
    urls_renew(&b->urls);
    return 0;
}

struct router *broker_router(struct broker *b)
{
    return b->router;
}

void broker_backup_completed(struct broker *b)
{
    monitor_backup_completed(&b->monitor);
}

bool broker_has_client(const struct broker *b, uint64_t cid)
{
    return map_get_u64(&b->listener->by_cid, cid) != NULL;
}

struct broker_ports broker_ports(const struct broker *b)
{
    return (struct broker_ports){.clients = b->listener->port,
                                 .http = b->monitor.http_port,
                                 .https = b->monitor.https_port,
                                 .websocket = b->listener->ws_port,
                                 .leafnodes = leaf_port(b->leaf)};
}

void broker_watcher(struct broker *b, struct state_watcher *w)
{
    if (b->engine != NULL) engine_watcher(b->engine, w);
}

void broker_disk_space(struct broker *b, bool full, uint64_t free_bytes)
{
    if (b->engine == NULL) return;
    publish_disk_full(b->engine, full);
    disk_room_measured(b->engine, free_bytes);
}

void broker_apart(struct broker *b, bool apart)
{
    b->cut_off.apart = apart;
}

void broker_behind(struct broker *b, bool behind)
{
    cut_off_behind(&b->cut_off, behind);
}

void broker_leadership(struct broker *b, node_id leader, bool self)
{
    if (b->engine != NULL) engine_leadership(b->engine, leader, self);
    current_leader_changed(&b->monitor.current);
}

void broker_gathered(struct broker *b, struct text commands, bool calm)
{
    if (b->engine != NULL) deliver_ahead_batch(b->engine, commands, calm);
}

void broker_gathered_all(struct broker *b)
{
    if (b->engine != NULL) deliver_ahead_end(b->engine);
}

enum broker_health broker_health(struct broker *b, char *line, size_t bytes)
{
    return healthz_line(&b->monitor, line, bytes);
}

void broker_reload(struct broker *b)
{
    broker_options_complete(b->o);
    b->monitor.config_ns = env_wall_ns(b->o->env);
    resolver_reload(b->resolver);
    sys_accounts(b->sys);
    apply_imports(b);
    urls_renew(&b->urls);
    leaf_reload(b->leaf);
    front_reload(b->front);
    listener_reload(b->listener);
    report_counts(b);
    vitals_reloaded(b->monitor.vitals);
    if (b->parts.cluster != NULL) route_gate_recheck(b->parts.cluster);
}

/* ---- lame duck ---- */

void broker_lame_duck(struct broker *b, void (*done)(void *ctx), void *ctx)
{
    if (b->listener->lame_duck) return;
    b->lame_duck = (struct lame_duck){.o = b->o, .listener = b->listener, .done = done, .ctx = ctx};
    struct cluster_peer *p = NULL;
    while (b->parts.cluster != NULL && (p = cluster_peer_next(b->parts.cluster, p)) != NULL)
        b->lame_duck.has_peers |= p->up && !p->remote;
    /* A leaf node's clients may move to another leaf node of the same hub. */
    b->lame_duck.has_peers |= leaf_remotes_down(b->leaf) < b->o->leaf.remote_count;
    listener_shut(b->listener);
    ws_shut(b->ws);
    leaf_shut(b->leaf);
    b->listener->lame_duck = true;
    urls_renew(&b->urls);
    listener_tell_info(b->listener);
    bool hand_over = b->parts.group != NULL && b->parts.cluster != NULL;
    if (hand_over) group_handover(b->parts.group, 0, NULL, NULL);
    lame_duck_start(&b->lame_duck);
}
