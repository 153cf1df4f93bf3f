/* auth_jwt.c - operator mode: a client shows a JWT that its account signed, and proves with a
 * signature of the nonce that it holds the user's key. Accounts' own JWTs were verified by the
 * config or the resolver. The user JWT that a callout service answers with is judged here too, also
 * with a config file.
 *
 * Signing keys speak for their account; one with a scope decides alone what its users may. */
#include <stdio.h>

#include "broker/auth/auth_impl.h"
#include "broker/auth/callout_subjects.h"
#include "broker/auth/claims_template.h"
#include "store/base/logger.h"

static bool signature_good(const struct auth_request *r, const struct claims_user *u)
{
    return r->nonce != NULL && nkey_verify(&u->jwt.subject, text_of(r->nonce), r->given.signature);
}

struct text auth_jwt_account_key(const struct claims_user *u)
{
    return u->issuer_account.bytes != 0 ? u->issuer_account : u->jwt.issuer_text;
}

/* The account that a user's JWT names, as far as it is known here. */
static struct account *account_of(const struct auth *a, const struct claims_user *u)
{
    struct account *account = accounts_get(a->o->accounts, auth_jwt_account_key(u));
    return account == NULL || account->claims == NULL ? NULL : account;
}

/* NULL: fine. *scope: the key that decides on rights, or NULL. */
static const char *issuer_wrong(const struct claims_account *ac,
                                const struct claims_user *u,
                                const struct claims_key **scope)
{
    *scope = NULL;
    bool itself = text_equal(u->jwt.issuer_text, ac->jwt.subject_text);
    if (itself) return ac->strict ? "user JWT that no signing key issued" : NULL;
    const struct claims_key *key = claims_key_find(ac->keys, ac->key_count, &u->jwt.issuer);
    if (key == NULL) return "user JWT that its account did not issue";
    if (!key->scoped) return NULL;
    *scope = key;
    return u->given ? "user JWT with rights beside those of its signing key's scope" : NULL;
}

static const char *account_wrong(const struct account *account, int64_t now_s)
{
    if (account == NULL) return "user JWT of an account that is not configured";
    if (account->claims->unpinned) return "account is not in resolver_pinned_accounts";
    if (!claims_valid_at(&account->claims->jwt, now_s)) return "account JWT has expired";
    return NULL;
}

static bool has_callout(const struct account *account)
{
    return account->claims != NULL && account->claims->callout.auth_users.count != 0;
}

/* Returns whether the user's JWT only opens the way to its account's callout service. */
static bool is_sentinel(const struct auth_identity *who)
{
    return who->method == AUTH_JWT && has_callout(who->account) &&
           !claims_texts_have(&who->account->claims->callout.auth_users, who->claims->jwt.subject_text);
}

/* Sets the account in operator mode. NULL: its JWT admits the user. */
static const char *
place_by_operator(const struct auth *a, struct auth_identity *now, const struct claims_key **scope)
{
    const struct claims_user *u = now->claims;
    const struct account *service = now->callout_account;
    now->account = account_of(a, u);
    const char *why = account_wrong(now->account, auth_now_s(a));
    if (why == NULL) why = issuer_wrong(now->account->claims, u, scope);
    if (why != NULL) return why;
    if (exports_revoked(&now->account->claims->revoked, u->jwt.subject_text, u->jwt.issued_s))
        return "user JWT was revoked";
    if (service == NULL) return NULL;
    if (!has_callout(service)) return "the account has no callout any more";
    const struct claims_texts *allowed = &service->claims->callout.allowed_accounts;
    if (service == now->account || claims_texts_have(allowed, TEXT("*")) ||
        claims_texts_have(allowed, text_of(now->account->name)))
        return NULL;
    return "the user's account is not in the callout's allowed_accounts";
}

/* The same for the callout of a config file. */
static const char *place_by_config(const struct auth *a, struct auth_identity *now)
{
    const struct claims_user *u = now->claims;
    now->account = accounts_get(a->o->accounts, u->jwt.audience);
    if (!text_equal(u->jwt.issuer_text, text_of(a->o->callout.issuer)) || u->issuer_account.bytes != 0)
        return "user JWT that the callout's issuer did not issue";
    if (now->account != NULL && now->account->configured) return NULL;
    return "user JWT whose audience is no configured account";
}

static const struct claims_rights *rights_of(const struct claims_key *scope,
                                             const struct claims_user *u)
{
    return scope != NULL ? &scope->rights : &u->rights;
}

/* Sets the permissions. Those that are made for this login are kept with its claims. */
static const char *
permissions_of(const struct auth *a, const struct claims_key *scope, struct auth_identity *now)
{
    struct claims_user *u = now->claims;
    const struct account *account = now->account;
    struct permissions *derived = NULL;
    const char *why = NULL;
    now->permissions = rights_of(scope, u)->permissions;
    if (now->permissions == NULL)
        now->permissions = account->claims != NULL ? account->claims->permissions : account->default_permissions;
    if (scope != NULL && scope->template != NULL)
        why = claims_template_expand(scope->template, u, account->claims, &derived);
    if (has_callout(account) || account == a->o->callout.account) {
        if (derived == NULL) derived = permissions_copy(now->permissions);
        callout_deny_subjects(derived, now->method == AUTH_JWT);
    }
    if (why != NULL || derived == NULL) {
        permissions_free(derived);
        return why;
    }
    permissions_free(u->derived);
    now->permissions = u->derived = derived;
    return NULL;
}

static void limits_of(const struct claims_key *scope, int64_t until_s, struct auth_identity *now)
{
    const struct claims_user *u = now->claims;
    const struct claims_account *ac = now->account->claims;
    now->max_subs = rights_of(scope, u)->max_subs;
    now->max_payload = rights_of(scope, u)->max_payload;
    /* nats-server ignores the limits that a service leaves out, which read as 0. */
    if (now->method == AUTH_CALLOUT && now->max_subs == 0) now->max_subs = -1;
    if (now->method == AUTH_CALLOUT && now->max_payload == 0) now->max_payload = -1;
    now->expires_s = exports_sooner(u->jwt.expires_s, until_s == INT64_MAX ? 0 : until_s);
    int64_t both_s = exports_sooner(now->expires_s, ac == NULL ? 0 : ac->jwt.expires_s);
    now->account_expires = both_s != now->expires_s;
    now->expires_s = both_s;
}

/* Checks how the user is connected. NULL: fine. */
static const char *connection_wrong(const struct auth_identity *who, const struct claims_key *scope)
{
    unsigned type = who->type == 0 ? CLAIMS_STANDARD : who->type;
    bool bearer = rights_of(scope, who->claims)->bearer;
    unsigned types = rights_of(scope, who->claims)->types;
    if (bearer && who->account->claims != NULL && who->account->claims->disallow_bearer)
        return "account doesn't allow bearer tokens";
    if (!bearer && !who->signed_nonce) return "signature of the nonce is wrong";
    if (bearer) who->claims->token = (struct text){0};
    if (types != 0 && (types & type) == 0) return "connection type not allowed";
    return NULL;
}

static const char *
judge(const struct auth *a, const struct auth_identity *before, struct auth_identity *now)
{
    int64_t now_s = auth_now_s(a), until_s;
    const struct claims_key *scope = NULL;
    *now = (struct auth_identity){.method = before->method,
                                  .type = before->type,
                                  .claims = before->claims,
                                  .callout_account = before->callout_account,
                                  .signed_nonce = before->signed_nonce};
    const char *why = a->o->operator_mode ? place_by_operator(a, now, &scope) : place_by_config(a, now);
    if (why != NULL) return why;
    if (!claims_valid_at(&now->claims->jwt, now_s)) return "user JWT has expired";
    if (!claims_user_now(now->claims, now_s, &until_s)) return "user JWT is not for this time of the day";
    limits_of(scope, until_s, now);
    why = connection_wrong(now, scope);
    return why != NULL ? why : permissions_of(a, scope, now);
}

bool auth_jwt_again(const struct auth *a, const struct auth_identity *before, struct auth_identity *now)
{
    return judge(a, before, now) == NULL && !is_sentinel(now);
}

bool auth_jwt_admit(struct auth *a,
                    struct auth_request *r,
                    const struct auth_identity *shown,
                    const char *host,
                    struct text *unknown)
{
    struct auth_identity now;
    r->why = judge(a, shown, &now);
    if (r->why == NULL && !claims_user_from(shown->claims, host)) r->why = "not from this address";
    if (r->why == NULL) r->identity = now;
    if (now.account == NULL && unknown != NULL) *unknown = auth_jwt_account_key(shown->claims);
    return r->why == NULL;
}

static void log_unused(void *ctx, const char *line, bool label)
{
    (void)ctx;
    if (label) LOG(INF, "%s", line);
    if (!label) LOG_CODE(WRN, LOG_CONFIG, "%s", line);
}

enum auth_verdict auth_jwt_check(struct auth *a,
                                 struct auth_request *r,
                                 struct claims_user *claims,
                                 struct text token,
                                 enum auth_waited waited)
{
    struct auth_identity shown = {.method = AUTH_JWT, .type = r->type, .claims = claims};
    /* Without an answer, the JWTs that this node has decide. They cannot prove that there is none. */
    r->unavailable = a->resolver != NULL && waited != AUTH_WAITED_FRESH && account_of(a, shown.claims) == NULL;
    shown.signed_nonce = signature_good(r, shown.claims);
    shown.claims->token = arena_text(&shown.claims->jwt.arena, token);
    bool admitted = auth_jwt_admit(a, r, &shown, r->given.host == NULL ? "" : r->given.host, NULL);
    if (admitted && !is_sentinel(&r->identity)) {
        claims_table_report(&shown.claims->jwt, &a->reported, log_unused, NULL);
        return AUTH_OK;
    }
    (void)snprintf(a->subject, sizeof a->subject, "%s", shown.claims->jwt.subject_text.at);
    claims_user_free(shown.claims);
    if (admitted) return AUTH_PENDING;
    r->subject = a->subject;
    return AUTH_DENIED;
}
