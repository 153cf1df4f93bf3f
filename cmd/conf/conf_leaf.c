/* conf_leaf.c - see conf_leaf.h. */
#include "cmd/conf/conf_leaf.h"

#include <string.h>
#include <strings.h>

#include "broker/account/nkey.h"
#include "broker/account/permissions.h"
#include "cmd/conf/conf_apply.h"
#include "cmd/conf/conf_operator.h"
#include "cmd/conf/conf_parse.h"

#define HOST_BYTES_MAX 255
#define NAME_BYTES_MAX 255
#define PATH_BYTES_MAX 1024
#define SCHEMES "nats|nats-leaf|nats-route|leaf|tls|ws|wss"

/* ---- URLs and denied subjects ---- */

static bool parse_url(struct arena *arena, const char *text, struct leaf_url *out)
{
    struct route_url url = {.port = LEAF_PORT_DEFAULT};
    const struct url u = url_split(text_of(text));
    if (!conf_parse_url(arena, &u, &url) || url.host == NULL) return false;
    if (url.port <= 0 || strlen(url.host) > HOST_BYTES_MAX) return false;
    *out = (struct leaf_url){.host = url.host,
                             .port = (int)url.port,
                             .user = url.user,
                             .password = url.password,
                             .tls = url_has_scheme(&u, "tls") || url_has_scheme(&u, "wss"),
                             .websocket = url_has_scheme(&u, "ws") || url_has_scheme(&u, "wss")};
    if (u.path.at == NULL) return true;
    size_t bytes = u.path.bytes - text_ends(u.path, TEXT("/"));
    out->path = arena_string(arena, (struct text){u.path.at, bytes});
    return u.path.bytes <= PATH_BYTES_MAX && strpbrk(out->path, " \t\r\n") == NULL;
}

/* nats-server takes any scheme, so a misspelt `tls` is no error. */
static void check_scheme(struct conf *c, const struct conf_node *n, const char *url, size_t number)
{
    struct text scheme = url_split(text_of(url)).scheme;
    if (scheme.at == NULL || conf_text_among(arena_string(&c->arena, scheme), SCHEMES)) return;
    conf_value_warn(c, n,
                    "leafnode url number %zu has an unknown scheme, which does not ask for TLS; "
                    "write tls:// or nats://",
                    number);
}

void conf_leaf_parse_urls(struct conf *c, const struct conf_node *n, void *to)
{
    struct leaf_remote_options *o = &((struct conf_remote *)to)->o;
    struct conf_texts texts;
    if (!conf_value_texts(c, n, &texts)) return;
    struct leaf_url *urls = arena_alloc(&c->arena, (o->url_count + texts.count) * sizeof *urls);
    if (o->url_count != 0) memcpy(urls, o->urls, o->url_count * sizeof *urls);
    o->urls = urls;
    for (size_t i = 0; i < texts.count; i++) {
        if (parse_url(&c->arena, texts.at[i], &urls[o->url_count])) {
            check_scheme(c, n, texts.at[i], i + 1);
            o->url_count++;
            continue;
        }
        conf_value_error(c, n,
                         "error parsing leafnode url number %zu: expected "
                         "nats-leaf://[user:password@]host[:port]; percent-encode any slash in the "
                         "password",
                         i + 1);
    }
}

void conf_leaf_parse_deny(struct conf *c, const struct conf_node *n, void *to)
{
    struct conf_remote *r = to;
    bool imports = strncasecmp(n->key, "deny_import", strlen("deny_import")) == 0;
    if (r->deny == NULL) r->o.deny = r->deny = conf_parse_keep(c, permissions_new());
    conf_parse_subjects(c, n, r->deny, imports ? PERMISSIONS_SUB_DENY : PERMISSIONS_PUB_DENY);
    for (size_t i = 0; i < r->deny->lists[PERMISSIONS_SUB_DENY].count && imports; i++) {
        if (r->deny->lists[PERMISSIONS_SUB_DENY].entries[i].queue.bytes != 0)
            conf_value_error(c, n, "%s: a subject may not name a queue group here", n->key);
    }
}

/* ---- checks ---- */

static void check_account(struct conf *c, const struct conf_node *n, const char **name)
{
    if (*name != NULL && **name == 0) *name = NULL;
    if (*name == NULL || strcmp(*name, "$G") == 0 || strcmp(*name, "$SYS") == 0) return;
    if (!conf_value_is_account(c, *name))
        conf_value_error(c, n, "leafnodes: account \"%s\" is not configured", *name);
}

static bool is_user_seed(const char *seed)
{
    struct nkey key;
    uint8_t signature[NKEY_SIGNATURE_BYTES];
    return nkey_sign(text_of(seed), TEXT("test"), &key, signature);
}

static void check_remote(struct conf *c, struct conf_remote *r)
{
    struct leaf_remote_options *o = &r->o;
    check_account(c, r->item.node, &o->account);
    if (o->creds_file != NULL && o->creds_file[0] == 0) o->creds_file = NULL;
    if (o->account == NULL && conf_operator_mode(c))
        conf_value_error(c, r->item.node, "a remote needs an account in operator mode");
    if (o->nkey_seed != NULL && (o->creds_file != NULL || !is_user_seed(o->nkey_seed)))
        conf_value_error(c, r->item.node,
                         "a remote's nkey must be a user's seed, and replaces creds");
    if (o->token_file != NULL && (o->creds_file != NULL || o->nkey_seed != NULL))
        conf_value_error(c, r->item.node, "a remote's token_file replaces creds and nkey");
    if (o->url_count == 0) {
        conf_value_error(c, r->item.node, "a remote needs a url");
        return;
    }
    for (size_t i = 0; i < o->url_count; i++) {
        if (o->urls[i].websocket != o->urls[0].websocket)
            conf_value_error(c, r->item.node, "a remote cannot mix websocket and other urls");
    }
    r->name = arena_print(&c->arena, "leafnode remote %s %s:%d (number %zu)",
                          o->account == NULL ? "$G" : o->account, o->urls[0].host, o->urls[0].port,
                          (size_t)(r - c->leaf.remotes) + 1);
}

static void check_logins(struct conf *c)
{
    struct conf_leaf_auth *auth = &c->leaf.authorization;
    struct conf_leaf_user *one = &auth->one;
    if (one->name != NULL && one->name[0] == 0) one->name = NULL;
    int kinds = (one->name != NULL) + (one->nkey != NULL) + (auth->user_count != 0);
    check_account(c, NULL, &one->account);
    if (kinds > 1)
        conf_value_error(c, NULL, "leafnodes.authorization takes only one of user, nkey and users");
    if (kinds != 0 && conf_operator_mode(c))
        conf_value_error(c, NULL, "operator mode does not allow users in leafnodes.authorization");
    if (one->name == NULL && one->password != NULL && one->password[0] != 0)
        conf_value_error(c, NULL, "leafnodes.authorization has a password without a user");
    if (one->nkey != NULL && !conf_value_is_nkey(one->nkey, 'U'))
        conf_value_error(c, NULL, "leafnodes.authorization: nkey is not a user's public key");
    for (size_t i = 0; i < auth->user_count; i++) {
        struct conf_leaf_user *u = &auth->users[i];
        check_account(c, NULL, &u->account);
        if (u->name == NULL)
            conf_value_error(c, NULL, "leafnodes.authorization: a user has no name");
        for (size_t k = 0; k < i && u->name != NULL; k++) {
            if (text_same_string(auth->users[k].name, u->name))
                conf_value_error(c, NULL, "leafnodes.authorization: duplicate user \"%s\"",
                                 u->name);
        }
    }
}

static void check_default_domains(struct conf *c)
{
    const struct conf_node *map = c->default_js_domain;
    if (map == NULL || !conf_value_expect(c, map, CONF_MAP)) return;
    for (const struct conf_node *n = map->first; n != NULL; n = n->next) {
        const char *account = n->key, *domain;
        check_account(c, n, &account);
        if (!conf_value_text(c, n, &domain)) continue;
        if (strpbrk(domain, " .*>\t\r\n") != NULL || strlen(domain) > NAME_BYTES_MAX)
            conf_value_error(c, n, "default_js_domain: \"%s\" is not a valid domain", domain);
    }
}

/* All clusters without a name are called "default", so a hub would mix up their acks. */
static void check_site_name(struct conf *c)
{
    bool nameless = c->cluster.listen.port != 0 && c->cluster.name == NULL;
    if (nameless && c->leaf.remote_count != 0 && c->jetstream.enabled &&
        c->node.broker.domain == NULL)
        conf_value_error(c, NULL,
                         "a cluster with JetStream and leafnodes.remotes needs a "
                         "cluster.name that no other site has");
}

void conf_leaf_finish(struct conf *c)
{
    struct conf_leaf *leaf = &c->leaf;
    const char *least = c->node.broker.leaf.min_version;
    for (size_t i = 0; i < leaf->remote_count; i++)
        check_remote(c, &leaf->remotes[i]);
    check_logins(c);
    check_site_name(c);
    check_default_domains(c);
    if (least != NULL && least[strspn(least, "0123456789.")] != 0)
        conf_value_error(c, NULL, "leafnodes.min_version: expected a version such as 2.10.0");
}

/* ---- options ---- */

static struct account *account_named(struct conf_applied *a, const char *name)
{
    return name == NULL ? accounts_global(a->accounts) : accounts_add(a->accounts, text_of(name));
}

static void
apply_users(const struct conf_leaf_auth *auth, struct conf_applied *a, struct leaf_options *o)
{
    bool one = auth->one.name != NULL || auth->one.nkey != NULL;
    const struct conf_leaf_user *from = one ? &auth->one : auth->users;
    o->user_count = one ? 1 : auth->user_count;
    struct broker_user *users = arena_alloc(&a->links, (o->user_count + 1) * sizeof *users);
    for (size_t i = 0; i < o->user_count; i++) {
        users[i] = (struct broker_user){
            .name = arena_string(&a->links, text_of(from[i].name)),
            .password = arena_string(&a->links, text_of(from[i].password)),
            .nkey = from[i].nkey == NULL ? NULL : arena_string(&a->links, text_of(from[i].nkey)),
            .account = account_named(a, from[i].account)};
    }
    o->users = users;
    o->account = auth->one.account == NULL ? NULL : account_named(a, auth->one.account);
}

void conf_leaf_apply(const struct conf *c, struct conf_applied *a, struct leaf_options *o)
{
    const struct conf_leaf *leaf = &c->leaf;
    const struct conf_node *map = c->default_js_domain;
    apply_users(&leaf->authorization, a, o);
    o->tls = leaf->tls.given ? a->tls.leaf : NULL;
    struct leaf_remote_options *remotes =
        arena_alloc(&a->links, (leaf->remote_count + 1) * sizeof *remotes);
    o->remotes = remotes;
    o->remote_count = 0;
    for (const struct conf_remote *r = leaf->remotes;
         r != NULL && r < leaf->remotes + leaf->remote_count; r++) {
        if (r->disabled) continue;
        remotes[o->remote_count] = r->o;
        remotes[o->remote_count++].tls =
            r->tls.given ? *conf_tls_of_remote(&a->tls, r->name) : NULL;
    }
    o->default_domain_count = map == NULL ? 0 : map->count;
    struct leaf_default_domain *domains =
        arena_alloc(&a->links, (o->default_domain_count + 1) * sizeof *domains);
    o->default_domains = domains;
    for (const struct conf_node *n = map == NULL ? NULL : map->first; n != NULL; n = n->next)
        *domains++ = (struct leaf_default_domain){.account = n->key, .domain = n->text};
}
