/* broker.c - wires listener, router, engine, peers' interest and monitoring; lame duck. */
#include "broker/broker.h"

#include "broker/auth/leaf_exposure.h"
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
#include "broker/js/common/policy_vote.h"
#include "broker/js/stream/engine_nobody.h"
#include "broker/js/stream/publish.h"
#include "broker/lame_duck.h"
#include "broker/leaf/leaf.h"
#include "broker/loss/loss.h"
#include "broker/monitor/http.h"
#include "broker/monitor/monitor.h"
#include "broker/monitor/status/vitals.h"
#include "broker/monitor/sys.h"
#include "broker/urls.h"
#include "cluster/route_gate.h"
#include "raft/membership.h"
#include "store/base/err.h"
#include "store/base/logger.h"

/* ---- peers ---- */

static void on_counted(void *ctx, const struct account *a)
{
    const struct broker *b = ctx;
    account_conns_report(b->peers.interest, a);
}

static bool on_full(void *ctx, node_id peer)
{
    struct broker *b = ctx;
    return peers_full(&b->peers, peer);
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
    if (!connected) loss_client_closed(b->loss, c);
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
    const struct conn *c = m->from->conn;
    if (c != NULL) {
        sys_request_info(b->sys, c, share, w);
        return c->rtt_ns;
    }
    /* The client has disconnected while its message was held, or is another node's. */
    struct json_out j;
    json_out_init(&j, w, false);
    json_out_object(&j, NULL);
    json_out_string(&j, "acc", m->account->name);
    json_out_object_end(&j);
    return 0;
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
                                .unacked_bytes = b->o->memory_budget / 4,
                                .interest = peers_tell_interest,
                                .relay = b->parts.cluster != NULL ? peers_relay : NULL,
                                .stays = peers_stays,
                                .full = peers_full,
                                .ctx = &b->peers};
    b->router = router_new(&ro);
    b->ingress = (struct ingress){
        .o = b->o, .router = b->router, .tracer = &b->tracer, .nobody = on_nobody, .ctx = b};
    b->peers = (struct peers){
        .o = b->o, .ingress = &b->ingress, .cluster = b->parts.cluster, .remote = b->parts.remote};
    b->tracer = (struct tracer){.env = b->o->env,
                                .router = b->router,
                                .server = on_trace_server,
                                .client = on_trace_client,
                                .ctx = b};
    list_init(&b->tracer.open);
    const struct imports_options io = {.env = b->o->env,
                                       .router = b->router,
                                       .ingress = &b->ingress,
                                       .self = b->parts.self,
                                       .cluster = b->o->cluster_name,
                                       .info = on_request_info,
                                       .expired = apply_imports,
                                       .ctx = b};
    b->imports = imports_new(&io);
}

static void open_leaf(struct broker *b)
{
    const struct leaf_parts parts = {.listener = b->listener,
                                     .self = b->parts.self,
                                     .tell = peers_tell_row,
                                     .relay = peers_relay,
                                     .ctx = &b->peers};
    b->leaf = leaf_links_new(&parts);
    b->peers.leaf = (struct peers_leaf){.links = b->leaf,
                                        .tell_all = leaf_peers_tell_all,
                                        .row = leaf_peers_row,
                                        .interest = leaf_announce_peer,
                                        .forget = leaf_peers_forget,
                                        .relayed = leaf_peers_relayed};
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
    leaf_accounts_changed(b->leaf);
    listener_claims_replaced(b->listener);
    peers_report_counts(&b->peers);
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
    eo.account_jwt = on_account_jwt;
    eo.write_replicas = on_replicas;
    eo.ctx = b;
    b->engine = b->peers.engine = engine_new(&eo);
    engine_start(b->engine);
    policy_vote_configure(b->engine, o->policies, false);
}

static int open_monitor_port(struct broker *b, bool secure)
{
    int rc = http_open(&b->monitor, b->o->net, secure, secure ? &b->https : &b->http);
    if (rc != 0)
        LOG_CODE(
            ERR, LOG_LISTEN, "Cannot listen on %s monitor port %d: %s; free it or choose another",
            secure && b->o->http_tls != NULL ? "https" : "http", secure ? b->o->https_port : b->o->http_port, err_text(rc));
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
    bool second = b->o->http_tls != NULL || b->o->monitor_host != NULL;
    return rc != 0 || !second ? rc : open_monitor_port(b, true);
}

int broker_open(struct broker_options *o, const struct broker_parts *p, struct broker **out)
{
    broker_options_complete(o);
    o->js_api_level = JS_API_LEVEL;
    struct broker *b = check_alloc(sizeof *b);
    b->o = o;
    b->parts = *p;
    open_router(b);
    struct listener_options lo = {.env = o->env,
                                  .net = o->net,
                                  .router = b->router,
                                  .ingress = &b->ingress,
                                  .broker = o,
                                  .urls = on_urls,
                                  .client = on_client,
                                  .counted = on_counted,
                                  .full = on_full,
                                  .leaf_websocket = on_leaf_websocket,
                                  .ctx = b};
    b->listener = listener_new(&lo);
    if (o->websocket.host != NULL) b->ws = ws_new(b->listener);
    b->urls = (struct urls){.o = o, .listener = b->listener, .cluster = p->cluster};
    open_resolver(b);
    open_leaf(b);
    peers_open(&b->peers, b->listener, p->self);
    open_engine(b);
    b->loss = loss_new(b->engine, b->leaf);
    const struct front_parts front = {.leaf = b->leaf,
                                      .listener = b->listener,
                                      .engine = b->engine,
                                      .clustered = p->cluster != NULL,
                                      .disk_bad = &b->cut_off.apart,
                                      .observer = loss_observer(b->loss)};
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
    leaf_exposure_log(b->o);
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

void broker_unfit(struct broker *b)
{
    cut_off_unfit(&b->cut_off);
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
    b->o->js_api_level = JS_API_LEVEL;
    b->monitor.config_ns = env_wall_ns(b->o->env);
    resolver_reload(b->resolver);
    sys_accounts(b->sys);
    apply_imports(b);
    if (b->engine != NULL) policy_vote_configure(b->engine, b->o->policies, true);
    urls_renew(&b->urls);
    leaf_reload(b->leaf);
    leaf_exposure_log(b->o);
    front_reload(b->front);
    listener_reload(b->listener);
    peers_report_counts(&b->peers);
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
    if (hand_over) {
        membership_leave(b->parts.group);
        group_handover(b->parts.group, 0, NULL, NULL);
    }
    lame_duck_start(&b->lame_duck);
}
