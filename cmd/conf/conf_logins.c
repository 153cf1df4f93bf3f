/* conf_logins.c - see conf_logins.h. */
#include "cmd/conf/conf_logins.h"

#include "broker/auth/callout/callout.h"
#include "broker/auth/issuers/key_source.h"
#include "cmd/conf/conf_operator.h"
#include "cmd/conf/conf_parse.h"

#define ISSUERS_MAX 64 /* Each has a thread. */

static bool is_listed(const struct conf_texts *list, const char *name)
{
    for (size_t i = 0; i < list->count; i++) {
        if (text_same_string(list->at[i], name)) return true;
    }
    return false;
}

/* Returns the users of the nth account. After the last one come those of `authorization`. */
static const struct conf_users *users_of(const struct conf *c, size_t n, const char **account)
{
    *account = n < c->account_count ? c->accounts[n].name : "$G";
    return n < c->account_count ? &c->accounts[n].users : &c->authorization.users;
}

static bool has_user(const struct conf *c, const char *name, bool or_nkey)
{
    const char *account;
    for (size_t n = 0; n <= c->account_count; n++) {
        const struct conf_users *users = users_of(c, n, &account);
        for (const struct conf_user *u = users->at; u != users->at + users->count; u++) {
            if (text_same_string(u->name, name) || (or_nkey && text_same_string(u->nkey, name)))
                return true;
        }
    }
    return text_same_string(c->authorization.user, name);
}

/* ---- auth_callout ---- */

static const char *callout_account(const struct conf *c)
{
    const char *name = c->authorization.callout.account;
    return name == NULL || name[0] == '\0' ? "$G" : name;
}

static void check_account(struct conf *c, const char *name)
{
    if (strcmp(name, "$G") != 0 && !conf_value_is_account(c, name))
        conf_value_error(c, NULL, "auth_callout: account \"%s\" is not configured", name);
}

static void deny_subjects(struct conf *c, const char *user, struct permissions **p)
{
    *p = conf_parse_keep(c, permissions_copy(*p));
    callout_deny_subjects(*p, is_listed(&c->authorization.callout.auth_users, user));
}

/* Restricts the users that share the service's account. */
static void guard_callout(struct conf *c)
{
    struct conf_auth *auth = &c->authorization;
    const char *account;
    for (size_t n = 0; n <= c->account_count; n++) {
        const struct conf_users *users = users_of(c, n, &account);
        for (size_t i = 0; i < users->count && strcmp(account, callout_account(c)) == 0; i++) {
            struct conf_user *u = &users->at[i];
            deny_subjects(c, u->nkey != NULL ? u->nkey : u->name, &u->permissions);
        }
    }
    if (auth->user != NULL && strcmp(callout_account(c), "$G") == 0)
        deny_subjects(c, auth->user, &auth->default_permissions);
}

static void check_callout(struct conf *c)
{
    const struct conf_callout *k = &c->authorization.callout;
    if (!conf_value_is_nkey(k->issuer, 'A'))
        conf_value_error(c, NULL, "auth_callout: issuer must be a public account nkey");
    if (k->xkey != NULL && !conf_value_is_nkey(k->xkey, 'X'))
        conf_value_error(c, NULL, "auth_callout: xkey must be a public curve key");
    if (k->auth_users.count == 0)
        conf_value_error(c, NULL, "auth_callout: auth_users must name the service's users");
    for (size_t i = 0; i < k->auth_users.count; i++) {
        if (!has_user(c, k->auth_users.at[i], true))
            conf_value_warn(c, NULL, "auth_callout: \"%s\" in auth_users is not a configured user",
                            conf_value_shown(k->auth_users.at[i]));
    }
    check_account(c, callout_account(c));
    for (size_t i = 0; i < k->allowed_accounts.count; i++)
        check_account(c, k->allowed_accounts.at[i]);
    guard_callout(c);
}

/* ---- token_issuers ---- */

static void make_rule(struct conf *c, const struct conf_rule *from, struct issuer_rule *to)
{
    if (from->user == NULL || !has_user(c, from->user, false))
        conf_value_error(c, from->match, "token_issuers: a rule's user must be a configured user");
    if (from->match == NULL || from->match->kind != CONF_MAP || from->match->count == 0) {
        conf_value_error(c, from->match, "token_issuers: a rule must match at least one claim");
        return;
    }
    struct issuer_condition *next = arena_alloc(&c->arena, from->match->count * sizeof *next);
    *to = (struct issuer_rule){
        .conditions = next, .condition_count = from->match->count, .user = from->user};
    for (const struct conf_node *n = from->match->first; n != NULL; n = n->next) {
        struct conf_texts values = {0};
        (void)conf_value_texts(c, n, &values);
        for (size_t i = 0; i < values.count; i++) {
            const char *star = strchr(values.at[i], '*');
            if (star != NULL && star[1] != '\0')
                conf_value_warn(c, n, "match: \"%s\": * is a wildcard only at the end of a value",
                                values.at[i]);
        }
        *next++ = (struct issuer_condition){
            .claim = n->key, .values = values.at, .value_count = values.count};
    }
}

/* In Kubernetes, a node's own token names the issuer of the cluster. */
static const char *issuer_of_token(struct conf *c, const char *path)
{
    struct arena scratch = {0};
    struct jws token;
    (void)jws_open(key_source_token(path, &scratch), &token);
    const char *issuer = arena_string(&c->arena, jws_string(token.claims, "iss"));
    jws_close(&token);
    arena_free(&scratch);
    return issuer;
}

static void check_keys(struct conf *c, const struct issuer_options *o)
{
    if (o->keys_file == NULL) {
        if (!text_starts(text_of(o->keys_url != NULL ? o->keys_url : o->issuer), TEXT("https://")))
            conf_value_error(c, NULL, "token_issuers: %s: keys need a keys_file or an https:// URL",
                             o->issuer);
        return;
    }
    struct arena scratch = {0};
    const char *why;
    struct text json;
    struct jws_keys *keys = key_source_read(o, NULL, &scratch, &json, &why);
    if (keys == NULL) conf_value_error(c, NULL, "token_issuers: %s: keys_file: %s", o->issuer, why);
    if (o->keys_url != NULL)
        conf_value_error(c, NULL, "token_issuers: %s: give keys_file or keys_url, not both",
                         o->issuer);
    jws_keys_free(keys);
    arena_free(&scratch);
}

static void check_issuer(struct conf *c, struct conf_issuer *issuer)
{
    struct issuer_options *o = &issuer->o;
    if (o->issuer == NULL && o->token_file != NULL) o->issuer = issuer_of_token(c, o->token_file);
    if (text_of(o->issuer).bytes == 0 || text_of(o->audience).bytes == 0 || o->rule_count == 0) {
        conf_value_error(
            c, NULL,
            "token_issuers: each needs an audience, rules, and an issuer or a token_file "
            "with a token that names it");
        return;
    }
    for (const struct conf_issuer *i = c->authorization.issuers; i < issuer; i++) {
        if (text_same_string(i->o.issuer, o->issuer))
            conf_value_error(c, NULL, "token_issuers: %s is there twice", o->issuer);
    }
    check_keys(c, o);
    struct issuer_rule *rules = arena_alloc(&c->arena, o->rule_count * sizeof *rules);
    for (size_t i = 0; i < o->rule_count; i++)
        make_rule(c, &issuer->rules[i], &rules[i]);
    o->rules = rules;
}

/* ---- all of them ---- */

static void check_proxies(struct conf *c)
{
    struct network network;
    for (size_t i = 0; i < c->proxies.count; i++) {
        if (!network_parse(text_of(c->proxies.at[i]), &network))
            conf_value_error(c, NULL, "proxy_protocol_from: \"%s\" is no address or network",
                             c->proxies.at[i]);
    }
    if (c->proxies.at != NULL && c->proxies.count == 0)
        conf_value_error(c, NULL, "proxy_protocol_from is empty; name the proxies, or remove it");
    const struct broker_options *o = &c->node.broker;
    if (c->proxies.count != 0 && !o->proxy_protocol && !o->websocket.proxy_protocol &&
        !o->leaf.proxy_protocol)
        conf_value_warn(c, NULL, "proxy_protocol_from has no effect: proxy_protocol is not set");
}

static bool skips_callout(const struct conf_callout *k, const char *user, const char *account)
{
    return is_listed(&k->auth_users, user) ||
           (k->allowed_accounts.count != 0 && !is_listed(&k->allowed_accounts, account) &&
            strcmp(account, "$G") != 0);
}

static void
warn_if_open(struct conf *c, const char *user, const char *password, const char *account)
{
    const struct conf_callout *k = &c->authorization.callout;
    if (text_of(user).bytes == 0 || text_of(password).bytes != 0) return;
    if (text_same_string(user, c->no_auth_user) ||
        text_same_string(user, c->websocket.no_auth_user))
        return;
    if (k->given && !skips_callout(k, user, account)) return;
    conf_value_warn(c, NULL, "user \"%s\" has no password: anyone who knows the name can log in",
                    conf_value_shown(user));
}

/* Where tokens or certificates name users, broker/auth refuses a name without a password. */
static void warn_open_users(struct conf *c)
{
    const char *account;
    if (c->authorization.issuer_count != 0 || c->tls.o.verify_and_map ||
        c->websocket.tls.o.verify_and_map || c->leaf.tls.o.verify_and_map)
        return;
    warn_if_open(c, c->authorization.user, c->authorization.password, "$G");
    for (size_t n = 0; n <= c->account_count; n++) {
        const struct conf_users *users = users_of(c, n, &account);
        for (size_t i = 0; i < users->count; i++)
            warn_if_open(c, users->at[i].name, users->at[i].password, account);
    }
}

void conf_logins_check(struct conf *c)
{
    struct conf_auth *auth = &c->authorization;
    check_proxies(c);
    if (conf_operator_mode(c) && (auth->callout.given || auth->issuer_count != 0)) {
        conf_value_error(c, NULL, "%s can't be used with an operator",
                         auth->callout.given ? "auth_callout" : "token_issuers");
        return;
    }
    warn_open_users(c);
    if (auth->callout.given) check_callout(c);
    if (auth->issuer_count > ISSUERS_MAX)
        conf_value_error(c, NULL, "token_issuers: at most %d are allowed", ISSUERS_MAX);
    for (size_t i = 0; i < auth->issuer_count && i < ISSUERS_MAX; i++)
        check_issuer(c, &auth->issuers[i]);
}

void conf_logins_apply(const struct conf *c, struct arena *arena, struct broker_options *o)
{
    const struct conf_auth *auth = &c->authorization;
    struct issuer_options *issuers = arena_alloc(arena, auth->issuer_count * sizeof *issuers);
    struct network *proxies = arena_alloc(arena, c->proxies.count * sizeof *proxies);
    o->callout =
        (struct callout_options){.issuer = auth->callout.issuer, .xkey = auth->callout.xkey};
    if (auth->callout.given)
        o->callout.account = accounts_get(o->accounts, text_of(callout_account(c)));
    for (size_t i = 0; i < o->user_count; i++) {
        struct broker_user *u = &o->users[i];
        u->skips_callout =
            skips_callout(&auth->callout, u->nkey != NULL ? u->nkey : u->name, u->account->name);
    }
    for (size_t i = 0; i < auth->issuer_count; i++)
        issuers[i] = auth->issuers[i].o;
    o->issuers = issuers;
    o->issuer_count = auth->issuer_count;
    for (size_t i = 0; i < c->proxies.count; i++)
        (void)network_parse(text_of(c->proxies.at[i]), &proxies[i]);
    o->proxies = proxies;
    o->proxy_count = c->proxies.count;
}
