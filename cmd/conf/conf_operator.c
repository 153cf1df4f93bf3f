/* conf_operator.c - see conf_operator.h. */
#include "cmd/conf/conf_operator.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "broker/auth/claims.h"
#include "broker/auth/resolver/account_claims.h"
#include "broker/auth/resolver/account_faults.h"
#include "cmd/common/version.h"
#include "cmd/conf/conf_resolver.h"
#include "store/base/file.h"

bool conf_operator_mode(const struct conf *c)
{
    return c->operators.count != 0 || c->trusted_keys.count != 0;
}

/* ---- operators ---- */

/* A JWT as it stands, or a file with one. at == NULL: it can't be read. */
static struct text operator_text(struct arena *a, const char *value)
{
    if (strncmp(value, "ey", 2) == 0) return jwt_bare(text_of(value));
    char *bytes = arena_alloc(a, JWT_BYTES_MAX + 1);
    ptrdiff_t got = file_read_external(value, bytes, JWT_BYTES_MAX);
    return got < 0 ? (struct text){0} : jwt_bare((struct text){.at = bytes, .bytes = (size_t)got});
}

/* Reads "major.minor.update" as one number that keeps the order. -1: it is malformed. */
static int64_t version_number(const char *text)
{
    int64_t number = 0;
    for (int part = 0; part < 3; part++) {
        char *end;
        long value = strtol(text, &end, 10);
        if (end == text || value < 0 || value >= 1000000 || *end != (part < 2 ? '.' : 0)) return -1;
        number = number * 1000000 + value;
        text = end + 1;
    }
    return number;
}

static void check_version(struct conf *c, const struct claims_operator *o)
{
    if (o->server_version == NULL) return;
    int64_t wanted = version_number(o->server_version);
    if (wanted >= 0 && wanted <= version_number(VERSION_NATS)) return;
    conf_value_error(c, NULL, "operator %s: assert_server_version is \"%.20s\", but this is %s",
                     o->jwt.subject_text.at, o->server_version, VERSION_NATS);
}

static void open_operator(struct conf *c, const char *value)
{
    struct arena a = {0};
    const char *why = "it can't be read";
    struct claims_operator *claims = NULL;
    struct text token = operator_text(&a, value);
    if (token.bytes == 0 || claims_operator_open(token, &claims, &why) != 0) {
        conf_value_error(c, NULL, "operator \"%.60s\": %s", conf_value_shown(value), why);
    } else {
        size_t bytes = (c->operator_claims_count + 1) * sizeof *c->operator_claims;
        c->operator_claims = check_realloc(c->operator_claims, bytes);
        c->operator_claims[c->operator_claims_count++] = claims;
        check_version(c, claims);
    }
    arena_free(&a);
}

static void check_keys(struct conf *c)
{
    for (size_t i = 0; i < c->trusted_keys.count; i++) {
        const char *key = c->trusted_keys.at[i];
        if (!conf_value_is_nkey(key, 'O'))
            conf_value_error(c, NULL, "trusted_keys: \"%.60s\" is not an operator's public key",
                             key);
    }
    for (size_t i = 0; i < c->pinned_accounts.count; i++) {
        const char *key = c->pinned_accounts.at[i];
        if (!conf_value_is_nkey(key, 'A'))
            conf_value_error(
                c, NULL, "pinned account key \"%.60s\" is not a valid public account nkey", key);
    }
}

/* ---- what must agree ---- */

static void check_resolver(struct conf *c)
{
    if (c->resolver != NULL)
        conf_resolver_read(c);
    else if (c->operators.count != 0)
        conf_value_error(c, NULL, "operators require an account resolver to be configured");
    else if (c->trusted_keys.count != 0)
        conf_value_warn(c, NULL,
                        "trusted_keys without a resolver: no account is known, so no client "
                        "can log in; set resolver and resolver_preload");
}

static void check_without_operator(struct conf *c)
{
    if (c->resolver != NULL)
        conf_value_warn(c, c->resolver, "resolver has no effect: there is no operator");
    if (c->resolver_preload != NULL)
        conf_value_warn(c, NULL, "resolver_preload has no effect: there is no operator");
    if (c->pinned_accounts.at != NULL)
        conf_value_warn(c, NULL, "resolver_pinned_accounts has no effect: there is no operator");
    if (c->node.broker.default_jwt != NULL)
        conf_value_error(c, NULL, "default sentinel requires operators and accounts");
}

/* A user without rights of its own may get bearer_token from its signing key's scope. */
static void check_sentinel(struct conf *c)
{
    struct claims_user *user;
    const char *why = NULL;
    if (c->node.broker.default_jwt == NULL) return;
    if (claims_user_open(text_of(c->node.broker.default_jwt), &user, &why) != 0) {
        conf_value_error(c, NULL, "default sentinel JWT not valid: %s", why);
        return;
    }
    if (!user->rights.bearer && (user->given || user->issuer_account.bytes == 0))
        conf_value_error(c, NULL, "default sentinel must be a bearer token");
    claims_user_free(user);
}

static void report_claim(void *ctx, const char *line, bool label)
{
    if (label)
        conf_value_note(ctx, line);
    else
        conf_value_warn(ctx, NULL, "%s", line);
}

static void
report_activations(struct conf *c, const struct claims_account *a, struct claims_unused *reported)
{
    for (size_t i = 0; i < a->import_count; i++) {
        struct claims_activation token;
        if (a->imports[i].token.bytes == 0) continue;
        if (claims_activation_open(a->imports[i].token, &token))
            claims_table_report(&token.jwt, reported, report_claim, c);
        jwt_close(&token.jwt);
    }
}

static void report_faults(struct conf *c, const struct claims_account *a)
{
    const char *const faults[] = {
        account_faults_find(a),
        account_faults_storage(a, c->jetstream.max_memory, c->jetstream.max_storage)};
    for (size_t i = 0; i < ARRAY_COUNT(faults); i++) {
        if (faults[i] != NULL)
            conf_value_warn(c, NULL, "correct the JWT of account %s: %s", a->jwt.subject_text.at,
                            faults[i]);
    }
}

/* Names each claim without effect once. */
static void report_claims(struct conf *c)
{
    struct claims_unused reported = {0};
    for (size_t i = 0; i < c->operator_claims_count; i++)
        claims_table_report(&c->operator_claims[i]->jwt, &reported, report_claim, c);
    for (size_t i = 0; i < c->account_claims_count; i++) {
        claims_table_report(&c->account_claims[i]->jwt, &reported, report_claim, c);
        report_activations(c, c->account_claims[i], &reported);
        report_faults(c, c->account_claims[i]);
    }
}

static void check_alone(struct conf *c)
{
    const struct {
        const char *name;
        bool given;
    } others[] = {
        {"authorization with users", c->authorization.users.count != 0},
        {"authorization with a user", c->authorization.user != NULL},
        {"authorization with a token", c->authorization.token != NULL},
        {"accounts", c->account_count != 0},
        {"no_auth_user", c->no_auth_user != NULL},
    };
    for (size_t i = 0; i < ARRAY_COUNT(others); i++) {
        if (others[i].given)
            conf_value_error(c, NULL, "%s can't be used with an operator", others[i].name);
    }
}

/* An operator's JWT may name the system account; then the config may not name another one. */
static void take_system_account(struct conf *c)
{
    bool named = false, same = false;
    for (size_t i = 0; i < c->operator_claims_count; i++) {
        const char *name = c->operator_claims[i]->system_account;
        if (name == NULL) continue;
        if (c->system_account == NULL) c->system_account = arena_string(&c->arena, text_of(name));
        named = true;
        same = same || strcmp(name, c->system_account) == 0;
    }
    if (named && !same)
        conf_value_error(c, NULL, "system_account in config and operator JWT must be identical");
}

void conf_operator_check(struct conf *c)
{
    check_resolver(c);
    if (!conf_operator_mode(c)) check_without_operator(c);
    if (!conf_operator_mode(c) || c->errors != 0) return;
    check_alone(c);
    check_keys(c);
    check_sentinel(c);
    for (size_t i = 0; i < c->operators.count; i++)
        open_operator(c, c->operators.at[i]);
    take_system_account(c);
    if (c->errors == 0 && c->resolver != NULL) conf_resolver_open_accounts(c);
    if (c->errors == 0) report_claims(c);
}

void conf_operator_free(struct conf *c)
{
    for (size_t i = 0; i < c->operator_claims_count; i++)
        claims_operator_free(c->operator_claims[i]);
    for (size_t i = 0; i < c->account_claims_count; i++)
        claims_account_free(c->account_claims[i]);
    free(c->operator_claims);
    free(c->account_claims);
}

/* ---- to accounts ---- */

void conf_operator_accounts(const struct conf *c, struct accounts *accounts)
{
    for (struct account *a = NULL; (a = accounts_next(accounts, a)) != NULL;)
        a->claims = NULL;
    for (size_t i = 0; i < c->account_claims_count; i++) {
        struct account *a = accounts_add(accounts, c->account_claims[i]->jwt.subject_text);
        a->claims = c->account_claims[i];
    }
    if (conf_operator_mode(c) && c->resolver_options.type != RESOLVER_MEMORY) (void)accounts_add(accounts, text_of(c->system_account));
}

void conf_operator_links(const struct conf *c, struct arena *arena, struct accounts *accounts)
{
    struct timespec now; /* The configuration is read before there is an environment to ask. */
    (void)clock_gettime(CLOCK_REALTIME, &now);
    if (conf_operator_mode(c))
        account_claims_apply(accounts, c->jetstream.enabled, arena, now.tv_sec);
}
