/* conf_apply.c - see conf_apply.h. */
#include "cmd/conf/conf_apply.h"

#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "broker/auth/claims.h"
#include "cmd/common/variable.h"
#include "cmd/common/version.h"
#include "cmd/conf/conf_keys.h"
#include "cmd/conf/conf_leaf.h"
#include "cmd/conf/conf_links.h"
#include "cmd/conf/conf_logins.h"
#include "cmd/conf/conf_operator.h"
#include "cmd/conf/ram.h"
#include "store/base/json_out.h"
#include "store/base/limits.h"
#include "store/base/units.h"

#define SHARE_PERCENT 75 /* of memory and free disk, as nats-server takes them */
#define AUTH_TIMEOUT_NS (2 * NS_PER_S) /* when nothing is said */
#define TLS_AUTH_NS NS_PER_S
#define BUDGET_BYTES_MAX MIB(512) /* Holds about two million subjects; more are read from disk. */
#define BUDGET_SHARE 8            /* The default budget is this fraction of the memory. */
#define DISK_UNKNOWN_BYTES (INT64_C(1) << 40)
#define FILES_OTHER 192 /* descriptors for the log, links to peers, who asks over HTTP */

/* 0 is 'not given' and -1 'any free one' there; -1 is 'off' and 0 'any' here. */
static int port_or_off(int64_t port)
{
    return port == 0 ? -1 : port < 0 ? 0 : (int)port;
}

static int port_or_any(int64_t port)
{
    return port < 0 ? 0 : (int)port;
}

/* ---- limits ---- */

/* Clients that took the last descriptor ended the node: its store couldn't make a file any more. Nor
 * could that of the next one that they went to. The store is open twice while a checkpoint is read. */
static uint32_t room_connections(void)
{
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) != 0 || files.rlim_cur > UINT32_MAX) return 0;
    rlim_t all = files.rlim_cur, others = 2 * (all / LIMIT_TABLES_SHARE) + FILES_OTHER;
    return (uint32_t)(others < all / 4 * 3 ? all - others : all / 4);
}

static int64_t share(uint64_t bytes)
{
    uint64_t part = bytes / 100 * SHARE_PERCENT;
    return part > INT64_MAX ? INT64_MAX : (int64_t)part;
}

static int64_t memory_share(void)
{
    uint64_t bytes = ram_bytes();
    return bytes == 0 ? INT64_MAX : share(bytes);
}

/* The folder may not be there yet: then of the nearest one above it that is. */
static int64_t disk_share(struct env *env, const char *dir)
{
    char path[4096];
    uint64_t total, free_bytes;
    snprintf(path, sizeof path, "%s", dir);
    for (;;) {
        if (env->ops->disk_space(env, path[0] == 0 ? "/" : path, &total, &free_bytes) == 0)
            return share(free_bytes);
        char *slash = strrchr(path, '/');
        if (path[0] == 0 || strcmp(path, ".") == 0) return DISK_UNKNOWN_BYTES;
        if (slash == NULL)
            snprintf(path, sizeof path, ".");
        else
            *slash = 0;
    }
}

/* The default is a second more than the longest TLS handshake. */
static uint64_t auth_timeout_ns(const struct conf *c)
{
    if (c->authorization.timeout_ns != 0) return (uint64_t)c->authorization.timeout_ns;
    return c->tls.given ? c->tls.o.timeout_ns + TLS_AUTH_NS : AUTH_TIMEOUT_NS;
}

void conf_apply_limits(const struct conf *c, struct node_options *node)
{
    struct broker_options *o = &node->broker;
    conf_keys_copy(CONF_OF_NODE, true, &c->node, node);
    o->max_connections = c->max_connections <= 0 ? 0 : (uint32_t)c->max_connections;
    o->no_clients = c->max_connections <= 0;
    o->room_connections = room_connections();
    o->max_subscriptions = c->max_subscriptions <= 0 ? 0 : (uint32_t)c->max_subscriptions;
    o->auth_timeout_ns = auth_timeout_ns(c);
    o->client_advertise = c->listen.advertise;
    o->no_advertise = c->cluster.listen.no_advertise;
    o->tags = c->server_tags.at;
    o->tag_count = c->server_tags.count;
    o->policies = c->node.broker.policies;
    /* A reload that removes a limit brings the default back. */
    if (o->js_limited && o->js_storage_limits.memory_bytes >= 0) o->js_max_memory = memory_share();
    if (o->js_limited && o->js_storage_limits.file_bytes >= 0)
        o->js_max_file = disk_share(o->env, o->store_dir);
    o->js_limited = true;
    o->js_storage_limits = (struct server_limits){.memory_bytes = c->jetstream.max_memory,
                                                  .file_bytes = c->jetstream.max_storage};
    /* Without a value it stays what it was at the start: a share of what is free. */
    if (c->jetstream.max_memory >= 0) o->js_max_memory = c->jetstream.max_memory;
    if (c->jetstream.max_storage >= 0) o->js_max_file = c->jetstream.max_storage;
    o->websocket.auth_timeout_ns = (uint64_t)c->websocket.authorization.timeout_ns;
    o->websocket.origins = c->websocket.allowed_origins.at;
    o->websocket.origin_count = c->websocket.allowed_origins.count;
}

/* ---- accounts and users ---- */

static void set_account(struct account *to, const struct conf_account *a, const struct conf *c)
{
    conf_keys_copy(CONF_OF_ACCOUNT, false, &a->options, to);
    to->configured = true;
    to->default_permissions = a->default_permissions;
    to->jetstream = c->jetstream.enabled && a->jetstream.enabled;
}

static void set_accounts(const struct conf *c, struct accounts *accounts)
{
    bool only_builtin = true;
    const char *system = c->system_account == NULL ? "$SYS" : c->system_account;
    struct account *global = accounts_global(accounts);
    for (struct account *at = NULL; (at = accounts_next(accounts, at)) != NULL;) {
        at->jetstream = false;
        at->configured = at == global || strcmp(at->name, system) == 0;
        at->default_permissions = NULL;
    }
    conf_operator_accounts(c, accounts);
    for (size_t i = 0; i < c->account_count; i++) {
        const char *name = c->accounts[i].name;
        set_account(accounts_add(accounts, text_of(name)), &c->accounts[i], c);
        if (strcmp(name, "$G") != 0 && strcmp(name, system) != 0) only_builtin = false;
    }
    for (struct account *at = NULL; (at = accounts_next(accounts, at)) != NULL;)
        at->system = strcmp(at->name, system) == 0;
    accounts_get(accounts, TEXT("$SYS"))->closed = c->no_system_account;
    /* Where nobody named accounts, the one that there is has JetStream; else those that ask for it.
     */
    if (only_builtin && !conf_operator_mode(c)) global->jetstream = c->jetstream.enabled;
}

static void add_user(struct conf_applied *a,
                     struct broker_options *o,
                     const struct conf_user *u,
                     struct account *account)
{
    struct broker_user *to = &o->users[o->user_count++];
    *to = (struct broker_user){
        .name = arena_string(&a->links, text_of(u->name)),
        .password = arena_string(&a->links, text_of(u->password)),
        .nkey = u->nkey == NULL ? NULL : arena_string(&a->links, text_of(u->nkey)),
        .account = account,
        .permissions = u->permissions,
        .rate = u->rate,
    };
    for (size_t i = 0; i < u->connection_types.count; i++)
        to->types |= claims_type_of(text_of(u->connection_types.at[i]));
}

/* Users of the system account alone don't close the server: others stay anonymous, as long as
 * nothing else asks for a login. */
static bool stays_open(const struct conf *c)
{
    const char *system = c->system_account == NULL ? "$SYS" : c->system_account;
    return !c->authorization.given && c->no_auth_user == NULL && c->account_count == 1 &&
           strcmp(c->accounts[0].name, system) == 0 && c->accounts[0].users.count != 0;
}

static bool has_login(const struct conf_auth *a)
{
    return a->user != NULL || a->token != NULL || a->users.count != 0 || a->callout.given;
}

static bool clients_must_log_in(const struct conf *c)
{
    bool login = has_login(&c->authorization) || conf_operator_mode(c);
    for (size_t i = 0; i < c->account_count; i++) {
        login |= c->accounts[i].users.count != 0;
    }
    return login && !stays_open(c);
}

bool conf_apply_opens(const struct conf *was, const struct conf *now)
{
    return (clients_must_log_in(was) && !clients_must_log_in(now)) ||
           (has_login(&was->cluster.authorization) && !has_login(&now->cluster.authorization));
}

/* name NULL: nobody. */
static const struct broker_user *user_named(const struct broker_options *o, const char *name)
{
    for (size_t i = 0; i < o->user_count && name != NULL; i++) {
        const struct broker_user *u = &o->users[i];
        if (strcmp(u->nkey != NULL ? u->nkey : u->name, name) == 0) return u;
    }
    return NULL;
}

/* The credentials of routes and of the WebSocket port. */
static void
apply_other_logins(const struct conf *c, struct conf_applied *a, struct broker_options *o)
{
    o->websocket.no_auth_user = user_named(o, c->websocket.no_auth_user);
    o->websocket.user = c->websocket.authorization.user;
    o->websocket.password = c->websocket.authorization.password;
    o->websocket.token = c->websocket.authorization.token;
    o->route_permissions = c->cluster.permissions;
    if (a->route_auth != NULL) route_auth_set(a->route_auth, &c->cluster.auth);
}

void conf_apply_users(const struct conf *c, struct conf_applied *a, struct broker_options *o)
{
    const struct conf_auth *auth = &c->authorization;
    if (a->accounts == NULL) a->accounts = accounts_new();
    set_accounts(c, a->accounts);
    arena_free(&a->links);
    conf_links_apply(c, &a->links, a->accounts);
    conf_operator_links(c, &a->links, a->accounts);
    struct account *global = accounts_global(a->accounts);
    const struct conf_user single = {
        .name = auth->user, .password = auth->password, .permissions = auth->default_permissions};
    /* Nobody can log in under a name with a blank in it: its account is all that it gives. */
    const struct conf_user nobody = {.name = "no auth user", .password = "$2a$"};
    size_t most = auth->users.count + 2;
    for (size_t i = 0; i < c->account_count; i++)
        most += c->accounts[i].users.count;
    o->users = arena_alloc(&a->links, most * sizeof *o->users);
    o->user_count = 0;
    if (auth->user != NULL) add_user(a, o, &single, global);
    for (size_t i = 0; i < auth->users.count; i++)
        add_user(a, o, &auth->users.at[i], global);
    for (size_t i = 0; i < c->account_count; i++) {
        const struct conf_account *from = &c->accounts[i];
        for (size_t k = 0; k < from->users.count; k++)
            add_user(a, o, &from->users.at[k], accounts_get(a->accounts, text_of(from->name)));
    }
    const char *anonymous = c->no_auth_user;
    if (stays_open(c)) {
        add_user(a, o, &nobody, global);
        anonymous = nobody.name;
    }
    o->accounts = a->accounts;
    o->backup_restricted = c->backup_users.at != NULL;
    o->backup_users = c->backup_users.at;
    o->backup_user_count = c->backup_users.count;
    o->token = auth->token;
    o->no_auth_account = NULL;
    o->no_auth_user = user_named(o, anonymous);
    o->password_beside_tls = auth->user != NULL && auth->password != NULL;
    apply_other_logins(c, a, o);
    conf_leaf_apply(c, a, &o->leaf);
    o->operator_mode = conf_operator_mode(c);
    if (o->operator_mode) o->resolver = c->resolver_options;
    o->auth_required =
        o->user_count != 0 || auth->token != NULL || o->operator_mode || auth->callout.given;
    conf_logins_apply(c, &a->links, o);
}

/* ---- JetStream ---- */

static const char *store_dir(struct conf *c)
{
    if (c->jetstream.store_dir != NULL) return c->jetstream.store_dir;
    if (c->store_dir != NULL) return c->store_dir;
    const char *temporary = variable_value("TMPDIR");
    return arena_print(&c->arena, "%s/nats", temporary == NULL ? "/tmp" : temporary);
}

static uint64_t memory_budget(const struct conf_jetstream *js)
{
    if (js->memory_budget != 0) return (uint64_t)js->memory_budget;
    uint64_t part = ram_bytes() / BUDGET_SHARE;
    return part < BUDGET_BYTES_MAX ? part : BUDGET_BYTES_MAX;
}

static void apply_jetstream(struct conf *c, struct env *env, struct node_options *o)
{
    const struct conf_jetstream *js = &c->jetstream;
    o->store_dir = o->broker.store_dir = store_dir(c);
    o->broker.jetstream = js->enabled;
    o->broker.engine.lenient = !js->strict;
    o->broker.engine.long_acks = js->long_acks;
    o->broker.js_max_memory = memory_share(); /* unless said otherwise: conf_apply_limits */
    o->budget_bytes = o->broker.memory_budget = memory_budget(js);
    o->broker.js_max_file = disk_share(env, o->store_dir);
}

void conf_apply_derived(struct conf *c)
{
    struct broker_options *b = &c->node.broker;
    c->jetstream.store_dir = store_dir(c);
    c->jetstream.memory_budget = (int64_t)memory_budget(&c->jetstream);
    c->authorization.timeout_ns = (int64_t)auth_timeout_ns(c);
    if (c->cluster.listen.host == NULL) c->cluster.listen.host = c->listen.host;
    b->operator_mode = conf_operator_mode(c);
    b->max_connect_line = broker_connect_line_bytes(b);
}

/* ---- cluster ---- */

static void
apply_cluster(const struct conf *c, struct env *env, struct conf_applied *a, struct node_options *o)
{
    const struct conf_cluster *k = &c->cluster;
    o->clustered = k->listen.port != 0;
    o->cluster.cluster_name = k->name;
    /* Peers must agree on a name, so one that is made up has to be the same everywhere. */
    if (o->clustered && o->cluster.cluster_name == NULL) o->cluster.cluster_name = "default";
    o->broker.cluster_name = o->cluster.cluster_name;
    o->cluster.host = k->listen.host == NULL ? c->listen.host : k->listen.host;
    o->cluster.port = port_or_any(k->listen.port);
    o->cluster.advertise = k->listen.advertise;
    o->cluster.user = k->auth.user;
    o->cluster.password = k->auth.password;
    if (o->clustered) {
        a->route_auth = route_auth_new(env, &k->auth);
        o->broker.route_gate = route_auth_gate(a->route_auth);
    }
    o->cluster.routes = o->broker.routes = k->addresses;
    o->cluster.route_count = o->broker.route_count = k->route_count;
}

int conf_apply_tls(struct conf *c,
                   struct env *env,
                   struct conf_applied *a,
                   struct broker_options *o)
{
    int rc = conf_tls_load(c, env, &a->tls);
    if (rc != 0) return rc;
    o->tls = c->tls.given ? a->tls.client : NULL;
    o->http_tls = a->tls.monitor;
    o->websocket.tls = a->tls.websocket;
    o->cluster_tls = a->tls.cluster;
    return 0;
}

/* headers: { Name: value }, as lines of the answer. */
static const char *ws_headers(struct conf *c, const struct conf_node *map)
{
    struct writer w = {0};
    if (map == NULL || map->kind != CONF_MAP) return NULL;
    for (const struct conf_node *m = map->first; m != NULL; m = m->next) {
        const char *line = arena_print(&c->arena, "%s: %s\r\n", m->key, m->text);
        writer_put(&w, line, strlen(line));
    }
    const char *lines = arena_string(&c->arena, writer_all(&w));
    writer_free(&w);
    return lines;
}

static const char *listen_host(const struct conf *c, const struct conf_listen *at)
{
    if (at->port == 0) return NULL;
    return at->host == NULL ? c->listen.host : at->host;
}

static struct broker_port stranger(const struct conf *c, const struct conf_listen *at)
{
    return (struct broker_port){.host = listen_host(c, at), .port = port_or_any(at->port)};
}

static void apply_others(struct conf *c, struct broker_options *o)
{
    const struct conf_websocket *w = &c->websocket;
    o->websocket.host = listen_host(c, &w->listen);
    o->websocket.advertise = w->listen.advertise;
    o->websocket.port = port_or_any(w->listen.port);
    o->websocket.headers = w->listen.port == 0 ? NULL : ws_headers(c, w->headers);
    o->leaf.host = listen_host(c, &c->leaf.listen);
    o->leaf.port = port_or_any(c->leaf.listen.port);
    o->gateway = stranger(c, &c->gateway.listen);
    o->mqtt = stranger(c, &c->mqtt.listen);
}

void conf_apply_metadata(struct conf *c, struct broker_options *o)
{
    struct json_out j;
    o->metadata = NULL;
    if (c->server_metadata == NULL) return;
    json_out_begin(&j);
    for (const struct conf_node *n = c->server_metadata->first; n != NULL; n = n->next)
        json_out_string(&j, n->key, n->text);
    o->metadata = arena_string(&c->arena, json_out_end(&j));
    json_out_free(&j);
}

int conf_apply(struct conf *c, struct env *env, struct conf_applied *a, struct node_options *o)
{
    struct broker_options *b = &o->broker;
    *a = (struct conf_applied){0};
    conf_keys_copy(CONF_OF_NODE, false, &c->node, o);
    b->gannet_version = VERSION_GANNET;
    b->git_commit = version_commit();
    b->host = c->listen.host;
    b->port = port_or_any(c->listen.port);
    b->http_host = c->http.host != NULL    ? c->http.host
                   : c->https.host != NULL ? c->https.host
                                           : c->listen.host;
    b->http_port = port_or_off(c->http.port);
    b->https_port = port_or_any(c->https.port);
    if (strcmp(c->http_base_path, "/") != 0) b->http_base_path = c->http_base_path;
    apply_jetstream(c, env, o);
    apply_cluster(c, env, a, o);
    apply_others(c, b);
    int rc = conf_apply_tls(c, env, a, b);
    conf_apply_users(c, a, b);
    conf_apply_limits(c, o);
    conf_apply_metadata(c, b);
    o->cluster.tls = a->tls.cluster;
    return rc;
}

void conf_apply_logger(const struct conf *c, bool json, struct logger_options *o)
{
    *o = c->logger;
    o->json = json;
    o->bytes_max = c->log_bytes_max < 0 ? 0 : (uint64_t)c->log_bytes_max;
    o->files_max = c->log_files_max < 0 ? 0 : (unsigned)c->log_files_max;
}
