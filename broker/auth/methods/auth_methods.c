/* auth_methods.c - the login methods in their order, and the functions of auth.h that need all of
 * them. */
#include <stdlib.h>

#include "broker/auth/auth_impl.h"
#include "broker/auth/callout/callout.h"
#include "broker/auth/issuers/issuer_keys.h"
#include "broker/auth/issuers/issuer_login.h"
#include "broker/auth/resolver/resolver.h"

/* Returns false if the method does not apply to the request, and otherwise sets the verdict. */
typedef bool login_method(struct auth *a,
                          struct auth_request *r,
                          enum auth_waited waited,
                          enum auth_verdict *verdict);

static enum auth_verdict check_jwt(struct auth *a, struct auth_request *r, enum auth_waited waited)
{
    struct claims_user *claims = NULL;
    struct text token = r->given.jwt;
    /* r->done is NULL for a connection that has sent no CONNECT. */
    if (token.bytes == 0 && r->done != NULL && a->o->default_jwt != NULL)
        token = text_of(a->o->default_jwt);
    r->identity.method = AUTH_JWT;
    r->why = "no user JWT";
    if (token.bytes == 0 || claims_user_open(token, &claims, &r->why) != 0) return AUTH_DENIED;
    if (a->resolver != NULL && waited == AUTH_NOT_WAITED &&
        resolver_await(a->resolver, a, r, auth_jwt_account_key(claims))) {
        claims_user_free(claims);
        return AUTH_PENDING;
    }
    enum auth_verdict verdict = auth_jwt_check(a, r, claims, token, waited);
    return verdict == AUTH_PENDING ? callout_start(a, r, r->identity.account) : verdict;
}

static bool by_operator(struct auth *a,
                        struct auth_request *r,
                        enum auth_waited waited,
                        enum auth_verdict *verdict)
{
    if (!a->o->operator_mode) return false;
    *verdict = check_jwt(a, r, waited);
    return true;
}

static bool by_leaf_user(struct auth *a,
                         struct auth_request *r,
                         enum auth_waited waited,
                         enum auth_verdict *verdict)
{
    (void)waited;
    if (!auth_leaf_overrides(a, r->type)) return false;
    *verdict = auth_check_leaf_user(a, r);
    return true;
}

static bool by_callout(struct auth *a,
                       struct auth_request *r,
                       enum auth_waited waited,
                       enum auth_verdict *verdict)
{
    (void)waited;
    if (a->o->callout.issuer == NULL) return false;
    if (!auth_is_delegated(a, r->type, auth_claimed_user(a, r))) return false;
    *verdict = callout_start(a, r, a->o->callout.account);
    return true;
}

/* The first method that applies decides. If none does, the logins of the config do. */
static login_method *const methods[] = {by_operator, by_leaf_user, issuer_login_check, by_callout};

static enum auth_verdict decide(struct auth *a, struct auth_request *r, enum auth_waited waited)
{
    enum auth_verdict verdict = AUTH_DENIED;
    auth_begin(a, r);
    for (size_t i = 0; i < ARRAY_COUNT(methods); i++) {
        if (methods[i](a, r, waited, &verdict)) return verdict;
    }
    return auth_check_config(a, r);
}

enum auth_verdict auth_check(struct auth *a, struct auth_request *r)
{
    return decide(a, r, AUTH_NOT_WAITED);
}

enum auth_verdict auth_delegate(struct auth *a, struct auth_request *r, enum auth_verdict verdict)
{
    if (!auth_is_delegated(a, r->type, verdict == AUTH_OK ? r->identity.user : NULL))
        return verdict;
    return callout_start(a, r, a->o->callout.account);
}

/* ---- after a reload ---- */

bool auth_again(const struct auth *a,
                struct text user,
                const struct auth_identity *before,
                struct auth_identity *now)
{
    const char *named = before->method == AUTH_ISSUER ? issuer_login_user(a, before->secret) : NULL;
    return auth_identity_again(a, user, named, before, now);
}

void auth_pending_again(const struct auth *a, struct text user, struct auth_request *r)
{
    struct auth_identity now;
    if (r->wait != NULL) return; /* It is judged by the config of the moment when the wait ends. */
    if (!auth_again(a, user, &r->identity, &now)) r->unknown = true; /* the worker doesn't look */
    r->identity = now;
}

/* ---- life ---- */

struct auth *auth_new(struct env *env,
                      const struct broker_options *o,
                      struct router *router,
                      struct wheel *wheel)
{
    struct auth *a = check_alloc(sizeof *a);
    *a = (struct auth){.decide = decide,
                       .env = env,
                       .o = o,
                       .router = router,
                       .wheel = wheel,
                       .seed = env_random(env)};
    a->passwords = password_queue_new(env);
    list_init(&a->key_sources);
    a->beside_callout = permissions_new();
    callout_deny_subjects(a->beside_callout, false);
    issuer_keys_reload(a);
    return a;
}

void auth_use_resolver(struct auth *a, struct resolver *r)
{
    a->resolver = r;
}

void auth_free(struct auth *a)
{
    if (a == NULL) return;
    password_queue_free(a->passwords);
    callout_free(a->callout);
    permissions_free(a->beside_callout);
    issuer_keys_close(a);
    free(a);
}
