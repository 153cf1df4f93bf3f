/* conf_parse.c - see conf_parse.h. */
#include "cmd/conf/conf_parse.h"

#include <string.h>
#include <strings.h>

#include "store/base/units.h"

#define ROUTE_PORT 6222
#define HOST_BYTES_MAX 253 /* Of a DNS name. */
#define FIRST_WAIT_NS ((int64_t)(50 * NS_PER_MS)) /* handshake_first: auto */

/* ---- permissions ---- */

struct permissions *conf_parse_keep(struct conf *c, struct permissions *p)
{
    size_t bytes = (c->permissions_count + 1) * sizeof *c->permissions;
    c->permissions = check_realloc(c->permissions, bytes);
    return c->permissions[c->permissions_count++] = p;
}

void conf_parse_subjects(struct conf *c,
                         const struct conf_node *n,
                         struct permissions *p,
                         enum permissions_list list)
{
    struct conf_texts subjects;
    if (!conf_value_texts(c, n, &subjects)) return;
    permissions_give(p, list);
    for (size_t i = 0; i < subjects.count; i++) {
        if (!permissions_add(p, list, text_of(subjects.at[i])))
            conf_value_error(c, n, "%s: subject \"%s\" is not a valid subject", n->key,
                             subjects.at[i]);
    }
}

/* "subject", a list of them, or { allow, deny }. */
static void parse_direction(struct conf *c,
                            const struct conf_node *n,
                            struct permissions *p,
                            enum permissions_list allow,
                            enum permissions_list deny)
{
    if (n->kind != CONF_MAP) {
        conf_parse_subjects(c, n, p, allow);
        return;
    }
    for (const struct conf_node *m = n->first; m != NULL; m = m->next) {
        if (strcasecmp(m->key, "allow") == 0)
            conf_parse_subjects(c, m, p, allow);
        else if (strcasecmp(m->key, "deny") == 0)
            conf_parse_subjects(c, m, p, deny);
        else
            conf_value_unknown(c, "permissions.publish", m);
    }
}

/* true, or { max, expires }; one answer within two minutes unless said otherwise. */
static void parse_responses(struct conf *c, const struct conf_node *n, struct permissions *p)
{
    int64_t expires_ns = 0;
    p->responses = true;
    p->responses_max = 1;
    if (n->kind != CONF_MAP) {
        conf_value_bool(c, n, &p->responses);
    } else {
        for (const struct conf_node *m = n->first; m != NULL; m = m->next) {
            if (conf_text_among(m->key, "max|max_msgs|max_messages|max_responses"))
                conf_value_i64(c, m, &p->responses_max);
            else if (conf_text_among(m->key, "expires|expiration|ttl"))
                conf_value_ns(c, m, &expires_ns);
            else
                conf_value_unknown(c, "permissions.allow_responses", m);
        }
    }
    if (p->responses_max == 0) p->responses_max = 1;
    if (expires_ns == 0) expires_ns = (int64_t)PERMISSIONS_RESPONSES_NS;
    p->responses_expires_ns = expires_ns < 0 ? 0 : (uint64_t)expires_ns;
}

void conf_parse_permissions(struct conf *c, const struct conf_node *n, void *to)
{
    if (!conf_value_expect(c, n, CONF_MAP)) return;
    struct permissions *p = conf_parse_keep(c, permissions_new());
    for (const struct conf_node *m = n->first; m != NULL; m = m->next) {
        if (conf_text_among(m->key, "publish|pub|import"))
            parse_direction(c, m, p, PERMISSIONS_PUB_ALLOW, PERMISSIONS_PUB_DENY);
        else if (conf_text_among(m->key, "subscribe|sub|export"))
            parse_direction(c, m, p, PERMISSIONS_SUB_ALLOW, PERMISSIONS_SUB_DENY);
        else if (conf_text_among(m->key, "allow_responses|publish_allow_responses"))
            parse_responses(c, m, p);
        else
            conf_value_unknown(c, "permissions", m);
    }
    /* Who may only answer may publish nothing else. */
    if (p->responses && !p->lists[PERMISSIONS_PUB_ALLOW].given)
        permissions_give(p, PERMISSIONS_PUB_ALLOW);
    *(struct permissions **)to = p;
}

/* ---- users and accounts ---- */

/* true, "enabled" or a map, which means enabled unless it says otherwise. */
static void parse_switch(struct conf *c,
                         const struct conf_node *n,
                         const char *section,
                         void *base,
                         bool *enabled)
{
    if (n->kind == CONF_MAP) {
        *enabled = true;
        conf_value_section(c, n, section, base);
        return;
    }
    *(bool *)base = true; /* `given` */
    if (conf_text_among(n->text, "enabled|enable"))
        *enabled = true;
    else if (conf_text_among(n->text, "disabled|disable"))
        *enabled = false;
    else
        conf_value_bool(c, n, enabled);
}

void conf_parse_jetstream(struct conf *c, const struct conf_node *n, void *to)
{
    struct conf_jetstream *js = to;
    parse_switch(c, n, "jetstream", js, &js->enabled);
}

void conf_parse_account_js(struct conf *c, const struct conf_node *n, void *to)
{
    struct conf_account_js *js = to;
    parse_switch(c, n, "account.jetstream", js, &js->enabled);
}

static void account_begin(struct conf *c, struct conf_account *a, const char *name)
{
    if (name[0] == 0 || strlen(name) > 255 || strpbrk(name, " \t\r\n*>") != NULL)
        conf_value_error(c, NULL, "accounts: \"%s\" is not a valid account name", name);
    a->name = name;
    conf_value_defaults(c, "account", a);
    conf_value_defaults(c, "account.jetstream", &a->jetstream);
}

/* Permissions that several users share, say: what a variable refers to and isn't an account. */
static bool is_definition(const struct conf_node *n)
{
    if (n->key == NULL || !n->used) return false;
    return n->kind != CONF_MAP ||
           (n->first != NULL && conf_keys_find("account", n->first->key) == NULL);
}

void conf_parse_accounts(struct conf *c, const struct conf_node *n, void *to)
{
    (void)to;
    if (n->kind != CONF_ARRAY && !conf_value_expect(c, n, CONF_MAP)) return;
    c->accounts = arena_alloc(&c->arena, n->count * sizeof *c->accounts);
    c->account_count = 0;
    for (const struct conf_node *m = n->first; m != NULL; m = m->next) {
        const char *name = m->key;
        if (name == NULL && !conf_value_text(c, m, &name)) continue;
        if (conf_value_is_account(c, name)) {
            conf_value_error(c, m, "duplicate account entry: \"%s\"", name);
            continue;
        }
        if (strcmp(name, "$G") == 0) {
            conf_value_error(c, m, "\"$G\" is a Reserved Account");
            continue;
        }
        if (is_definition(m)) continue;
        struct conf_account *a = &c->accounts[c->account_count++];
        account_begin(c, a, name);
        if (m->key != NULL) conf_value_section(c, m, "account", a);
    }
}

void conf_parse_import_from(struct conf *c, const struct conf_node *n, void *to)
{
    struct conf_import *i = to;
    if (i->has_source) conf_value_error(c, n, "an import is of a stream or of a service, not both");
    i->has_source = true;
    i->is_service = strcasecmp(n->key, "service") == 0;
    conf_value_section(c, n, "import.from", i);
}

/* ---- cluster ---- */

bool conf_parse_url(struct arena *a, const struct url *u, struct route_url *out)
{
    /* For nats-server a slash ends the address, so it would dial a part of such a login. */
    if (u->login.at != NULL && memchr(u->login.at, '/', u->login.bytes) != NULL) return false;
    /* In a list of addresses, this one was commented out. */
    if (text_starts(u->scheme, TEXT(";"))) return false;
    out->user = url_decoded(a, u->user);
    out->password = url_decoded(a, u->password);
    if (u->port.at != NULL || out->port == 0)
        return conf_value_host_port(a, arena_string(a, u->address), &out->host, &out->port);
    if (u->host.bytes != 0) out->host = arena_string(a, u->host);
    return true;
}

void conf_parse_cluster_listen(struct conf *c, const struct conf_node *n, void *to)
{
    struct conf_cluster *cluster = to;
    struct route_url url = {0};
    const char *text;
    if (!conf_value_text(c, n, &text)) return;
    const struct url parts = url_split(text_of(text));
    if (!conf_parse_url(&c->arena, &parts, &url)) {
        conf_value_error(c, n, "cluster: could not parse address string \"%s\"",
                         conf_value_shown_address(text));
        return;
    }
    cluster->given = true;
    cluster->listen.port = url.port;
    if (url.host != NULL) cluster->listen.host = url.host;
    if (url.user != NULL) cluster->authorization.user = url.user;
    if (url.password != NULL) cluster->authorization.password = url.password;
}

static bool
add_route(struct conf *c, const struct conf_node *n, struct text url, struct conf_cluster *cluster)
{
    struct route_url route = {.port = ROUTE_PORT};
    const struct url parts = url_split(url);
    if (!conf_parse_url(&c->arena, &parts, &route) || route.port <= 0 ||
        (route.host != NULL && strlen(route.host) > HOST_BYTES_MAX)) {
        return false;
    }
    if (route.host == NULL) { /* Usually a template's variable was empty. */
        conf_value_warn(c, n, "a route's URL has no host; this node dials 127.0.0.1:%lld instead",
                        (long long)route.port);
        route.host = "127.0.0.1";
        cluster->hostless_count++;
    }
    struct route_url *grown =
        arena_alloc(&c->arena, (cluster->route_count + 1) * sizeof *cluster->routes);
    if (cluster->route_count != 0)
        memcpy(grown, cluster->routes, cluster->route_count * sizeof *grown);
    cluster->routes = grown;
    cluster->routes[cluster->route_count++] = route;
    return true;
}

/* A list of URLs; a string may hold several, separated by commas. */
void conf_parse_routes(struct conf *c, const struct conf_node *n, void *to)
{
    struct conf_cluster *cluster = to;
    struct conf_texts urls;
    if (!conf_value_texts(c, n, &urls)) return;
    cluster->routes = NULL;
    cluster->route_count = cluster->hostless_count = 0;
    for (size_t i = 0; i < urls.count; i++) {
        const char *at = urls.at[i];
        for (;;) {
            size_t bytes = strcspn(at, ", ");
            if (bytes > 0 && !add_route(c, n, (struct text){.at = at, .bytes = bytes}, cluster)) {
                /* A comma splits a password, so any part of the text may be a secret. */
                conf_value_error(c, n,
                                 "error parsing route url number %zu: expected "
                                 "nats://[user:password@]host[:port]; percent-encode any comma, "
                                 "slash or space in the password",
                                 cluster->route_count + 1);
                return;
            }
            if (at[bytes] == 0) break;
            at += bytes + 1;
        }
    }
}

/* A boolean, "auto", or how long to wait for a client that speaks first. */
void conf_parse_handshake_first(struct conf *c, const struct conf_node *n, void *to)
{
    struct conf_tls *tls = to;
    int64_t wait_ns = 0;
    if (conf_text_among(n->text, "auto|auto_fallback"))
        wait_ns = FIRST_WAIT_NS;
    else if (n->kind != CONF_STRING || !conf_value_duration(n->text, &wait_ns))
        conf_value_bool(c, n, &tls->o.handshake_first);
    tls->o.first_wait_ns = (uint64_t)wait_ns;
    if (wait_ns != 0) tls->o.handshake_first = true;
}

/* A boolean, or "optional". */
void conf_parse_verify(struct conf *c, const struct conf_node *n, void *to)
{
    struct conf_tls *tls = CONTAINER_OF((bool *)to, struct conf_tls, o.verify);
    tls->o.verify = false;
    tls->o.verify_optional = n->kind == CONF_STRING && strcasecmp(n->text, "optional") == 0;
    if (!tls->o.verify_optional) conf_value_bool(c, n, &tls->o.verify);
}

/* In nats-server, "ed25519" allows both versions of JWTs, and so all that Gannet accepts. */
void conf_parse_algorithms(struct conf *c, const struct conf_node *n, void *to)
{
    struct conf_texts names = {0};
    bool allowed = false;
    (void)to;
    if (!conf_value_texts(c, n, &names)) return;
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.at[i];
        allowed |= strcasecmp(name, "ed25519") == 0;
        if (strcasecmp(name, "ed25519") != 0 && strcasecmp(name, "ed25519-nkey") != 0)
            conf_value_warn(c, n, "allowed_algorithms: \"%s\" is not supported", name);
    }
    if (!allowed)
        conf_value_error(c, n,
                         "allowed_algorithms must include \"ed25519\": Gannet accepts such "
                         "signatures in JWTs of both versions, and no others");
}
