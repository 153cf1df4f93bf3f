/* /varz: this server, its options, its counts. */
#include <stdio.h>

#include "broker/account/permissions.h"
#include "broker/leaf/leaf.h"
#include "broker/monitor/monitor.h"
#include "cluster/net/tls_conf.h"

static void varz_identity(struct monitor *m, struct json_out *j)
{
    const struct broker_options *o = m->o;
    json_out_string(j, "server_id", o->server_id);
    json_out_string(j, "server_name", o->server_name);
    json_out_string(j, "version", o->version);
    json_out_i64(j, "proto", 1);
    if (o->gannet_version != NULL) json_out_string(j, "gannet_version", o->gannet_version);
    if (o->git_commit != NULL) json_out_string(j, "git_commit", o->git_commit);
    json_out_string(j, "go", "c17");
    json_out_string(j, "host", o->host);
    json_out_i64(j, "port", m->listener->port);
    if (auth_required(m->listener->auth)) json_out_bool(j, "auth_required", true);
    if (o->tls != NULL && !o->allow_non_tls) json_out_bool(j, "tls_required", true);
    if (o->tls != NULL && tls_conf_verifies(o->tls)) json_out_bool(j, "tls_verify", true);
    struct text urls = m->listener->o.urls(m->listener->o.ctx, false);
    if (urls.bytes != 0) json_out_raw(j, "connect_urls", urls);
}

static void varz_limits(struct monitor *m, struct json_out *j)
{
    const struct broker_options *o = m->o;
    json_out_u64(j, "max_connections", o->max_connections);
    if (o->max_subscriptions != 0) json_out_u64(j, "max_subscriptions", o->max_subscriptions);
    json_out_u64(j, "ping_interval", o->ping_interval_ns);
    json_out_u64(j, "ping_max", o->ping_max);
    const char *http_host = o->monitor_host != NULL ? o->monitor_host : o->http_host;
    json_out_string(j, "http_host", http_host != NULL ? http_host : o->host);
    json_out_i64(j, "http_port", m->http_port);
    json_out_string(j, "http_base_path", o->http_base_path);
    json_out_i64(j, "https_port", m->https_port);
    json_out_double(j, "auth_timeout", (double)o->auth_timeout_ns / 1e9);
    json_out_u64(j, "max_control_line", o->max_control_line);
    json_out_u64(j, "max_connect_line", broker_connect_line_bytes(o));
    json_out_u64(j, "max_payload", o->max_payload);
    json_out_u64(j, "max_pending", o->max_pending);
}

/* Writes a listener's handshake timeout, by default 2 s, and its certificate's expiry. */
static void varz_tls(const struct tls_conf *tls, struct json_out *j)
{
    json_out_double(j, "tls_timeout",
                    tls == NULL ? 2 : (double)tls_conf_options(tls)->timeout_ns / 1e9);
    if (tls == NULL || tls_conf_expires_s(tls) == INT64_MAX) return;
    json_out_time(j, "tls_cert_not_after", tls_conf_expires_s(tls) * (int64_t)NS_PER_S);
}

/* Lists the routes as configured, including this node: KEDA derives the names of all nodes from
 * them, and asks each whether it leads. */
static void varz_cluster(struct monitor *m, struct json_out *j)
{
    json_out_object(j, "cluster");
    if (m->parts->cluster != NULL) {
        json_out_string(j, "name", m->o->cluster_name);
        json_out_string(j, "addr", m->o->host);
        json_out_i64(j, "cluster_port", cluster_port(m->parts->cluster));
        json_out_double(j, "auth_timeout", 2);
        json_out_array(j, "urls");
        for (size_t i = 0; i < m->o->route_count; i++) {
            char address[300];
            (void)snprintf(address, sizeof address, "%s:%d", m->o->routes[i].host,
                           m->o->routes[i].port);
            json_out_string(j, NULL, address);
        }
        json_out_array_end(j);
        varz_tls(m->o->cluster_tls, j);
    }
    json_out_object_end(j);
}

static void varz_denied(const char *key, const struct permissions *p, enum permissions_list list, struct json_out *j)
{
    if (p->lists[list].count == 0) return;
    json_out_array(j, key);
    for (size_t i = 0; i < p->lists[list].count; i++)
        json_out_text(j, NULL, p->lists[list].entries[i].subject);
    json_out_array_end(j);
}

/* The URLs are shown without their logins. */
static void varz_remote(const struct leaf_remote_options *r, struct json_out *j)
{
    json_out_object(j, NULL);
    json_out_string(j, "local_account", r->account == NULL ? "$G" : r->account);
    if (r->tls != NULL) varz_tls(r->tls, j);
    json_out_array(j, "urls");
    for (const struct leaf_url *u = r->urls; u < r->urls + r->url_count; u++) {
        char address[300];
        bool v6 = strchr(u->host, ':') != NULL;
        (void)snprintf(address, sizeof address, "%s%s%s:%d", v6 ? "[" : "", u->host, v6 ? "]" : "", u->port);
        json_out_string(j, NULL, address);
    }
    json_out_array_end(j);
    if (r->deny != NULL) {
        json_out_object(j, "deny");
        varz_denied("exports", r->deny, PERMISSIONS_PUB_DENY, j);
        varz_denied("imports", r->deny, PERMISSIONS_SUB_DENY, j);
        json_out_object_end(j);
    }
    json_out_object_end(j);
}

static void varz_leaf(struct monitor *m, struct json_out *j)
{
    const struct leaf_options *o = &m->o->leaf;
    json_out_object(j, "leaf");
    if (m->leafnode_port != 0) {
        json_out_string(j, "host", o->host);
        json_out_i64(j, "port", m->leafnode_port);
        json_out_double(j, "auth_timeout", (double)o->auth_timeout_ns / 1e9);
        varz_tls(o->tls, j);
        if (o->tls != NULL) json_out_bool(j, "tls_required", true);
        if (o->tls != NULL && tls_conf_verifies(o->tls)) json_out_bool(j, "tls_verify", true);
    }
    if (o->remote_count != 0) json_out_array(j, "remotes");
    for (size_t i = 0; i < o->remote_count; i++)
        varz_remote(&o->remotes[i], j);
    if (o->remote_count != 0) json_out_array_end(j);
    json_out_object_end(j);
}

/* Writes the listeners of other protocols; an empty object for each that is off. */
static void varz_others(struct monitor *m, struct json_out *j)
{
    const struct {
        const char *name, *host;
        int port;
    } rows[] = {{"gateway", NULL, 0},
                {"mqtt", NULL, 0},
                {"websocket", m->o->websocket.host, m->ws_port}};
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        json_out_object(j, rows[i].name);
        if (rows[i].port != 0) {
            json_out_string(j, "host", rows[i].host);
            json_out_i64(j, "port", rows[i].port);
        }
        json_out_object_end(j);
    }
}

static void varz_counts(struct monitor *m, struct json_out *j)
{
    const struct listener_stats *s = &m->listener->stats;
    const struct leaf_stats *links = leaf_stats(m->leaf);
    struct router_stats r;
    router_stats(m->router, &r);
    json_out_u64(j, "connections", listener_clients(m->listener));
    json_out_u64(j, "total_connections", s->total_conns);
    json_out_u64(j, "routes", monitor_routes_up(m));
    json_out_u64(j, "remotes", monitor_routes_up(m));
    json_out_u64(j, "leafnodes", links->links);
    json_out_u64(j, "in_msgs", s->in_msgs);
    json_out_u64(j, "out_msgs", s->out_msgs);
    json_out_u64(j, "in_bytes", s->in_bytes);
    json_out_u64(j, "out_bytes", s->out_bytes);
    json_out_u64(j, "in_client_msgs", s->in_msgs - links->in_msgs);
    json_out_u64(j, "out_client_msgs", s->out_msgs - links->out_msgs);
    json_out_u64(j, "in_client_bytes", s->in_bytes - links->in_bytes);
    json_out_u64(j, "out_client_bytes", s->out_bytes - links->out_bytes);
    json_out_u64(j, "slow_consumers", s->slow_consumers);
    json_out_u64(j, "stale_connections", s->stale_conns);
    json_out_u64(j, "stalled_clients", s->stalls);
    json_out_u64(j, "subscriptions", r.subs);
}

static void varz_by_kind(struct json_out *j, const char *key, uint64_t clients, uint64_t leafs)
{
    json_out_object(j, key);
    json_out_u64(j, "clients", clients);
    json_out_u64(j, "routes", 0);
    json_out_u64(j, "gateways", 0);
    json_out_u64(j, "leafs", leafs);
    json_out_object_end(j);
}

static void varz_rest(struct monitor *m, struct json_out *j)
{
    json_out_object(j, "http_req_stats");
    for (size_t i = 0; i < monitor_row_count; i++) {
        if (m->request_counts[i] == 0) continue;
        json_out_u64(j, monitor_rows[i].path, m->request_counts[i]);
    }
    json_out_object_end(j);
    json_out_time(j, "config_load_time", m->config_ns);
    json_out_string(j, "config_digest", "");
    monitor_tags(m->o, j);
    struct account *system = accounts_system(m->o->accounts);
    if (system != NULL) json_out_string(j, "system_account", system->name);
    varz_by_kind(j, "slow_consumer_stats", m->listener->stats.slow_consumers,
                 leaf_stats(m->leaf)->slow);
    varz_by_kind(j, "stale_connection_stats", m->listener->stats.stale_conns,
                 leaf_stats(m->leaf)->stale);
}

int varz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j)
{
    (void)q;
    varz_identity(m, j);
    varz_limits(m, j);
    varz_cluster(m, j);
    varz_leaf(m, j);
    varz_others(m, j);
    monitor_js(m, j, true);
    varz_tls(m->o->tls, j);
    json_out_u64(j, "write_deadline", m->o->write_deadline_ns);
    json_out_time(j, "start", m->start_ns);
    json_out_time(j, "now", env_wall_ns(m->env));
    monitor_uptime(j, "uptime", env_mono(m->env).ns - m->start.ns);
    process_write(m, j);
    varz_counts(m, j);
    varz_rest(m, j);
    return 200;
}
