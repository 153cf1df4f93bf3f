/* conf.c - see conf.h. */
#include "cmd/conf/conf.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "broker/account/permissions.h"
#include "broker/auth/claims.h"
#include "cmd/conf/conf_cluster.h"
#include "cmd/conf/conf_leaf.h"
#include "cmd/conf/conf_links.h"
#include "cmd/conf/conf_logins.h"
#include "cmd/conf/conf_operator.h"
#include "cmd/conf/conf_policies.h"
#include "cmd/conf/conf_store_key.h"
#include "cmd/conf/conf_tls.h"
#include "store/base/err.h"
#include "store/base/map.h"

#define PORT_DEFAULT 4222
#define STORE_DIR_BYTES_MAX 1000

void conf_init(struct conf *c)
{
    *c = (struct conf){0};
    conf_value_defaults(c, "", c);
    conf_value_defaults(c, "jetstream", &c->jetstream);
    CHECK_EQ(c->errors, 0);
}

void conf_free(struct conf *c)
{
    for (size_t i = 0; i < c->permissions_count; i++)
        permissions_free(c->permissions[i]);
    free(c->permissions);
    conf_operator_free(c);
    conf_tree_free(&c->tree);
    arena_free(&c->arena);
    *c = (struct conf){0};
}

/* ---- reading ---- */

static int load_tree(struct conf *c, int rc)
{
    if (rc != 0) {
        snprintf(c->error, sizeof c->error, "%s%s", rc == E_MALFORMED ? "Parse error: " : "",
                 c->tree.error);
        c->errors++;
        return rc;
    }
    for (size_t i = 0; i < c->tree.warning_count; i++)
        conf_value_warn(c, NULL, "%s", c->tree.warnings[i]);
    conf_value_section(c, c->tree.root, "", c);
    conf_value_walk(c);
    return c->errors == 0 ? 0 : E_MALFORMED;
}

int conf_read(struct conf *c, const char *path)
{
    CHECK(c->tree.root == NULL);
    c->file = arena_string(&c->arena, text_of(path));
    return load_tree(c, conf_tree_load(&c->tree, path));
}

int conf_read_text(struct conf *c, const char *name, struct text text)
{
    CHECK(c->tree.root == NULL);
    c->file = arena_string(&c->arena, text_of(name));
    return load_tree(c, conf_tree_parse(&c->tree, name, text));
}

/* The section of "cluster.authorization.user", its struct and its last name; NULL: no such section.
 */
static const char *find_section(struct conf *c, const char *path, uint8_t **base, const char **name)
{
    const char *section = "";
    char part[64];
    *base = (uint8_t *)c;
    for (const char *dot; (dot = strchr(path, '.')) != NULL; path = dot + 1) {
        snprintf(part, sizeof part, "%.*s", (int)(dot - path), path);
        const struct conf_key *k = conf_keys_find(section, part);
        if (k == NULL) return NULL;
        bool js = k->type == CONF_T_CUSTOM && strcmp(part, "jetstream") == 0;
        if (k->type != CONF_T_SECTION && !js) return NULL;
        *base += k->offset;
        **(bool **)(void *)base = true; /* `given` */
        section = js ? "jetstream" : k->note;
    }
    *name = path;
    return section;
}

struct conf_node *conf_node_add(struct conf *c,
                                struct conf_node *parent,
                                enum conf_kind kind,
                                const char *key,
                                const char *origin)
{
    struct conf_node *n = arena_alloc(&c->arena, sizeof *n);
    *n = (struct conf_node){
        .kind = kind, .key = key, .file = arena_string(&c->arena, text_of(origin))};
    if (parent == NULL) return n;
    *(parent->last == NULL ? &parent->first : &parent->last->next) = n;
    parent->last = n;
    parent->count++;
    return n;
}

int conf_set(struct conf *c, const char *path, const char *value, const char *origin)
{
    struct conf_node *n = conf_node_add(c, NULL, CONF_STRING, NULL, origin);
    n->text = arena_string(&c->arena, text_of(value));
    return conf_set_node(c, path, n);
}

int conf_set_node(struct conf *c, const char *path, struct conf_node *n)
{
    uint8_t *base;
    const char *name;
    const char *section = find_section(c, path, &base, &name);
    if (section == NULL || conf_keys_find(section, name) == NULL) return E_NOTFOUND;
    n->key = arena_string(&c->arena, text_of(name));
    conf_value_member(c, section, n, base);
    conf_value_walk(c);
    return c->errors == 0 ? 0 : E_MALFORMED;
}

/* ---- what several keys must agree on ---- */

static struct text name_key(const void *name)
{
    return text_of(name);
}

static void check_user(struct conf *c, const struct conf_user *u)
{
    if (u->nkey != NULL && !conf_value_is_nkey(u->nkey, 'U'))
        conf_value_error(c, u->item.node, "not a valid public nkey for a user: \"%s\"",
                         conf_value_shown(u->nkey));
    if (u->nkey != NULL && (u->name != NULL || u->password != NULL))
        conf_value_error(c, u->item.node, "nkey users do not take usernames or passwords");
    for (size_t i = 0; i < u->connection_types.count; i++) {
        if (claims_type_of(text_of(u->connection_types.at[i])) == 0)
            conf_value_error(c, u->item.node, "unknown connection type \"%s\"",
                             u->connection_types.at[i]);
    }
}

/* One user of a name in all accounts: a login names no account. */
static void check_users(struct conf *c, struct map *names, const struct conf_users *users)
{
    for (size_t i = 0; i < users->count; i++) {
        const struct conf_user *u = &users->at[i];
        const char *name = u->name != NULL ? u->name : u->nkey;
        check_user(c, u);
        if (name == NULL) {
            conf_value_error(c, u->item.node, "user entry requires a user");
        } else if (map_get(names, text_of(name)) != NULL) {
            conf_value_error(c, u->item.node, "duplicate user \"%s\" detected",
                             conf_value_shown(name));
        } else {
            map_put(names, (void *)(uintptr_t)name);
        }
    }
}

static void give_permissions(const struct conf_users *users, struct permissions *p)
{
    for (size_t i = 0; i < users->count; i++) {
        if (users->at[i].permissions == NULL) users->at[i].permissions = p;
    }
}

static void finish_users(struct conf *c)
{
    struct conf_auth *auth = &c->authorization;
    struct map names;
    map_init(&names, 0, name_key);
    check_users(c, &names, &auth->users);
    give_permissions(&auth->users, auth->default_permissions);
    for (size_t i = 0; i < c->account_count; i++) {
        struct conf_account *a = &c->accounts[i];
        check_users(c, &names, &a->users);
        give_permissions(&a->users, a->default_permissions);
    }
    if (auth->users.count != 0 && auth->user != NULL)
        conf_value_error(c, NULL, "can not have a single user/pass and a users array");
    if (auth->users.count != 0 && auth->token != NULL)
        conf_value_error(c, NULL, "can not have a token and a users array");
    if (auth->user != NULL && auth->token != NULL)
        conf_value_error(c, NULL, "cannot have a user/pass and token");
    if (auth->password != NULL && auth->user == NULL) /* as in nats-server, which says nothing */
        conf_value_warn(c, NULL, "the password has no effect: it needs a user name beside it");
    if (auth->default_permissions != NULL && auth->user == NULL && auth->users.count == 0)
        conf_value_warn(c, NULL,
                        "authorization.default_permissions has no effect: the block has no users");
    const char *const anonymous[] = {c->no_auth_user, c->websocket.no_auth_user};
    for (size_t i = 0; i < ARRAY_COUNT(anonymous); i++) {
        if (anonymous[i] == NULL || map_get(&names, text_of(anonymous[i])) != NULL) continue;
        conf_value_error(
            c, NULL,
            "no_auth_user: \"%s\" not present as user or nkey in authorization block or "
            "account configuration",
            anonymous[i]);
    }
    map_free(&names);
}

static void finish_accounts(struct conf *c)
{
    bool found = c->system_account == NULL || strcmp(c->system_account, "$SYS") == 0 ||
                 conf_value_is_account(c, c->system_account);
    found = found || (conf_operator_mode(c) && c->resolver_options.type != RESOLVER_MEMORY); /* The resolver may have it. */
    bool unread = conf_operator_mode(c) && c->errors != 0; /* Its accounts were not loaded. */
    if (!found && !unread)
        conf_value_error(c, NULL, "system_account: account \"%s\" is not configured",
                         c->system_account);
    if (c->no_system_account && c->system_account != NULL)
        conf_value_error(c, NULL, "can not set both system_account and no_system_account");
    for (size_t i = 0; i < c->account_count && c->no_system_account; i++) {
        if (strcmp(c->accounts[i].name, "$SYS") == 0)
            conf_value_error(
                c, NULL, "no_system_account: an account may not be called $SYS then; rename it");
    }
}

/* Configs of clients' suites name these blocks everywhere, so they may stand there; but nobody must
 * believe that somebody is served. */
static void warn_unserved(struct conf *c, const char *block, bool given)
{
    if (!given) return;
    conf_value_warn(c, NULL,
                    "%s is not supported: its port refuses connections, and nothing is dialled",
                    block);
}

static void check_websocket_login(struct conf *c)
{
    const struct conf_auth *auth = &c->websocket.authorization;
    bool users = c->authorization.users.count != 0 || conf_operator_mode(c);
    for (size_t i = 0; i < c->account_count; i++)
        users = users || c->accounts[i].users.count != 0;
    if (users && (auth->user != NULL || auth->token != NULL))
        conf_value_error(c, NULL,
                         "websocket authentication %s not compatible with presence of users/nkeys",
                         auth->user != NULL ? "username" : "token");
    if (auth->user != NULL && auth->token != NULL)
        conf_value_error(c, NULL, "websocket.authorization cannot have a user/pass and token");
    if (auth->password != NULL && auth->user == NULL)
        conf_value_error(c, NULL, "websocket.authorization has a password without a user");
    if (c->node.broker.websocket.jwt_cookie != NULL && !conf_operator_mode(c))
        conf_value_warn(c, NULL, "websocket.jwt_cookie has no effect: there is no operator");
}

static bool is_reserved_header(const char *name)
{
    return conf_text_among(name, "host|content-length|connection|upgrade|nats-no-masking") ||
           strncasecmp(name, "sec-websocket-", 14) == 0;
}

/* Checks a map of strings. Those of `headers` must fit into one line of HTTP. */
static void check_pairs(struct conf *c, const struct conf_node *map, bool headers)
{
    if (map == NULL || !conf_value_expect(c, map, CONF_MAP)) return;
    for (const struct conf_node *n = map->first; n != NULL; n = n->next) {
        const char *value;
        if (!conf_value_text(c, n, &value) || !headers) continue;
        if (is_reserved_header(n->key) || strpbrk(n->key, "\r\n") != NULL ||
            strpbrk(value, "\r\n") != NULL)
            conf_value_error(c, n, "websocket: invalid header \"%s\" not allowed", n->key);
    }
}

static void finish_websocket(struct conf *c)
{
    const struct conf_websocket *w = &c->websocket;
    if (!w->given) return;
    if (w->listen.port == 0) {
        conf_value_warn(c, NULL, "websocket has no effect: it has no port to listen on");
        return;
    }
    if (!w->tls.given && !w->no_tls)
        conf_value_error(c, NULL, "websocket requires TLS configuration");
    check_websocket_login(c);
    check_pairs(c, w->headers, true);
    for (size_t i = 0; i < w->allowed_origins.count; i++) {
        const char *origin = w->allowed_origins.at[i];
        if (strncasecmp(origin, "http://", 7) == 0 || strncasecmp(origin, "https://", 8) == 0)
            continue;
        conf_value_warn(
            c, NULL,
            "websocket: allowed origin \"%s\" matches no page: it needs http:// or https://",
            origin);
    }
}

static void finish_feature_flags(struct conf *c)
{
    const struct conf_node *long_acks = conf_tree_get(c->feature_flags, "js_ack_fc_v2");
    check_pairs(c, c->feature_flags, false);
    conf_value_check_members(c, "feature_flags", c->feature_flags);
    if (long_acks != NULL) conf_value_bool(c, long_acks, &c->jetstream.long_acks);
}

/* To nats-server an empty string is the same as a key that is left out. Templates write them. */
static void unset_empty_texts(struct conf *c)
{
    struct conf_websocket *w = &c->websocket;
    const char **const names[] = {
        &c->no_auth_user,
        &w->no_auth_user,
        &c->system_account,
        &c->node.broker.default_jwt,
        &c->node.broker.server_name,
        &c->node.broker.domain,
        &c->tls.o.ca_file,
        &c->cluster.tls.o.ca_file,
        &w->tls.o.ca_file,
        &c->leaf.tls.o.ca_file,
        &c->node.broker.websocket.jwt_cookie,
        &c->pid_file,
        &c->ports_file_dir,
    };
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (*names[i] != NULL && **names[i] == 0) *names[i] = NULL;
    }
    struct conf_auth *const blocks[] = {&c->authorization, &w->authorization};
    for (size_t i = 0; i < ARRAY_COUNT(blocks); i++) {
        struct conf_auth *a = blocks[i];
        bool named = a->user != NULL || a->token != NULL;
        const char **const fields[] = {&a->user, &a->password, &a->token};
        for (size_t k = 0; k < ARRAY_COUNT(fields); k++) {
            if (*fields[k] != NULL && **fields[k] == 0) *fields[k] = NULL;
        }
        if (named && a->user == NULL && a->token == NULL && a->users.count == 0)
            conf_value_warn(c, NULL, "%sauthorization has no effect: its user or token is empty",
                            i == 0 ? "" : "websocket.");
    }
}

/* Names of files are added to it where there is room for so much. */
static void check_store_dir(struct conf *c, const char *dir)
{
    if (dir != NULL && strlen(dir) > STORE_DIR_BYTES_MAX)
        conf_value_error(c, NULL, "store_dir: a path may have %d characters", STORE_DIR_BYTES_MAX);
}

/* Warns where two keys name one thing differently. */
static void check_rivals(struct conf *c)
{
    const char *dir = c->jetstream.store_dir;
    if (dir != NULL && c->store_dir != NULL && strcmp(dir, c->store_dir) != 0)
        conf_value_warn(c, NULL, "store_dir has no effect: jetstream.store_dir overrides it");
    if (c->http.host != NULL && c->https.host != NULL && strcmp(c->http.host, c->https.host) != 0)
        conf_value_warn(c, NULL, "the host in https has no effect: both monitoring ports use %s",
                        c->http.host);
}

int conf_finish(struct conf *c)
{
    if (c->listen.port == 0) c->listen.port = PORT_DEFAULT;
    conf_store_key_finish(c);
    unset_empty_texts(c);
    check_pairs(c, c->server_metadata, false);
    finish_feature_flags(c);
    if (c->max_connections <= 0)
        conf_value_warn(c, NULL, "max_connections is %lld: no client can connect",
                        (long long)c->max_connections);
    if (c->node.broker.max_payload > c->node.broker.max_pending)
        conf_value_error(c, NULL, "max_payload (%lld) cannot be higher than max_pending (%lld)",
                         (long long)c->node.broker.max_payload,
                         (long long)c->node.broker.max_pending);
    if (c->node.broker.lame_duck_grace_ns >= c->node.broker.lame_duck_duration_ns)
        conf_value_error(c, NULL,
                         "lame duck grace period should be strictly lower than lame duck duration");
    if (c->node.broker.domain != NULL && strpbrk(c->node.broker.domain, " .*>\t\r\n") != NULL)
        conf_value_error(c, NULL, "invalid domain name: may not contain ., *, > or spaces");
    if (c->log_bytes_max > 0 && c->logger.file == NULL)
        conf_value_warn(c, NULL, "logfile_size_limit has no effect: there is no log_file");
    check_store_dir(c, c->store_dir);
    check_store_dir(c, c->jetstream.store_dir);
    check_rivals(c);
    conf_operator_check(c);
    finish_users(c);
    conf_logins_check(c);
    conf_cluster_finish(c);
    finish_accounts(c);
    conf_leaf_finish(c);
    warn_unserved(c, "mqtt", c->mqtt.given);
    warn_unserved(c, "gateway", c->gateway.given);
    finish_websocket(c);
    conf_links_check(c);
    conf_policies_finish(c);
    conf_tls_finish(c);
    return c->errors == 0 ? 0 : E_INVAL;
}

/* Writes them at every log level: some say that the server is open. */
void conf_log_warnings(const struct conf *c)
{
    for (size_t i = 0; i < c->warnings.count; i++)
        logger_line(LOGGER_WRN, LOG_CONFIG, "%s", c->warnings.at[i]);
    for (size_t i = 0; i < c->notes.count; i++)
        LOG(INF, "%s", c->notes.at[i]);
}
