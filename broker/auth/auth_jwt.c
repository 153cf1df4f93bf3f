/* auth_jwt.c - operator mode: a client shows a JWT that its account signed, and proves with a
 * signature of the nonce that it holds the user's key. Accounts' own JWTs were verified when the
 * configuration was read.
 *
 * Signing keys speak for their account; one with a scope decides alone what its users may. */
#include "broker/auth/auth_impl.h"
#include "store/base/logger.h"

static bool signature_good(const struct auth_request *r, const struct claims_user *u)
{
    return r->nonce != NULL && nkey_verify(&u->jwt.subject, text_of(r->nonce), r->signature);
}

/* The account that a user's JWT names, as far as it is known here. */
static struct account *account_of(const struct auth *a, const struct claims_user *u)
{
    struct text name = u->issuer_account.bytes != 0 ? u->issuer_account : u->jwt.issuer_text;
    struct account *account = accounts_get(a->o->accounts, name);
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

static void
rights_of(const struct claims_user *u, const struct claims_key *scope, struct auth_identity *now)
{
    now->permissions = scope != NULL ? scope->permissions : u->permissions;
    now->max_subs = scope != NULL ? scope->max_subs : u->max_subs;
    now->max_payload = scope != NULL ? scope->max_payload : u->max_payload;
    if (now->permissions == NULL) now->permissions = now->account->claims->permissions;
}

/* Checks how the user is connected. NULL: fine. */
static const char *connection_wrong(const struct auth_identity *who, const struct claims_key *scope)
{
    unsigned type = who->type == 0 ? CLAIMS_STANDARD : who->type;
    bool bearer = scope != NULL ? scope->bearer : who->claims->bearer;
    unsigned types = scope != NULL ? scope->types : who->claims->types;
    if (bearer && who->account->claims->disallow_bearer)
        return "account doesn't allow bearer tokens";
    if (!bearer && !who->signed_nonce) return "signature of the nonce is wrong";
    if (types != 0 && (types & type) == 0) return "connection type not allowed";
    return NULL;
}

bool auth_jwt_again(const struct auth *a,
                    const struct auth_identity *before,
                    struct auth_identity *now,
                    const char **why)
{
    int64_t now_s = auth_now_s(a), until_s;
    const struct claims_key *scope = NULL;
    struct claims_user *claims = before->claims;
    *now = (struct auth_identity){.account = account_of(a, claims),
                                  .method = AUTH_JWT,
                                  .type = before->type,
                                  .claims = claims,
                                  .signed_nonce = before->signed_nonce};
    *why = account_wrong(now->account, now_s);
    if (*why != NULL) return false;
    const struct claims_account *ac = now->account->claims;
    *why = issuer_wrong(ac, claims, &scope);
    if (*why == NULL && !claims_valid_at(&claims->jwt, now_s)) *why = "user JWT has expired";
    if (*why == NULL &&
        exports_revoked(&ac->revoked, claims->jwt.subject_text, claims->jwt.issued_s))
        *why = "user JWT was revoked";
    if (*why == NULL && !claims_user_now(claims, now_s, &until_s))
        *why = "user JWT is not for this time of the day";
    if (*why == NULL) *why = connection_wrong(now, scope);
    if (*why != NULL) return false;
    rights_of(claims, scope, now);
    now->expires_s = exports_sooner(claims->jwt.expires_s, until_s == INT64_MAX ? 0 : until_s);
    int64_t both_s = exports_sooner(now->expires_s, ac->jwt.expires_s);
    now->account_expires = both_s != now->expires_s;
    now->expires_s = both_s;
    return true;
}

static void log_unused(void *ctx, const char *line, bool label)
{
    (void)ctx;
    if (label) LOG(INF, "%s", line);
    if (!label) LOG_CODE(WRN, LOG_CONFIG, "%s", line);
}

enum auth_verdict auth_jwt_check(struct auth *a, struct auth_request *r)
{
    struct auth_identity shown = {.type = r->type}, now;
    struct text token = r->jwt;
    /* r->done is NULL for a connection that has sent no CONNECT. */
    if (token.bytes == 0 && r->done != NULL && a->o->default_jwt != NULL)
        token = text_of(a->o->default_jwt);
    r->why = "no user JWT";
    if (token.bytes == 0 || claims_user_open(token, &shown.claims, &r->why) != 0)
        return AUTH_DENIED;
    shown.signed_nonce = signature_good(r, shown.claims);
    if (auth_jwt_again(a, &shown, &now, &r->why) &&
        !claims_user_from(shown.claims, r->host == NULL ? "" : r->host))
        r->why = "not from this address";
    if (r->why != NULL) {
        claims_user_free(shown.claims);
        return AUTH_DENIED;
    }
    claims_table_report(&shown.claims->jwt, &a->reported, log_unused, NULL);
    r->identity = now;
    return AUTH_OK;
}
