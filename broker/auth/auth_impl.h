/* auth_impl.h - what the files of auth_* share. Nobody else includes it. */
#pragma once

#include "broker/auth/auth.h"
#include "broker/core/broker_options.h"

/* Whether a login has waited for newer keys or account JWTs already. */
enum auth_waited { AUTH_NOT_WAITED, AUTH_WAITED_FRESH, AUTH_WAITED_IN_VAIN };

struct auth {
    /* Tries the login methods in their order (methods/auth_methods.c). */
    enum auth_verdict (*decide)(struct auth *a, struct auth_request *r, enum auth_waited waited);
    struct env *env;
    const struct broker_options *o;
    uint64_t seed; /* of secrets' digests */
    struct password_queue *passwords;
    struct claims_unused reported; /* Users' claims that have been named in the log. */
    struct router *router;
    struct wheel *wheel;
    struct resolver *resolver; /* NULL: accounts come only from the config. */
    size_t waits;            /* Logins that wait (auth_wait.h). */
    struct callout *callout; /* NULL until the first one. */
    struct permissions *beside_callout; /* For leaf links in the account of a callout service. */
    struct list key_sources; /* See issuer_keys.c. */
    char subject[256];       /* See auth_request.subject. */
};

/* ---- auth.c: the logins of the config ---- */
/* Resets what an earlier check has left in the request. */
void auth_begin(const struct auth *a, struct auth_request *r);
/* Returns true if the users of leafnodes.authorization are the only logins of this type. */
bool auth_leaf_overrides(const struct auth *a, unsigned type);
enum auth_verdict auth_check_leaf_user(struct auth *a, struct auth_request *r);
enum auth_verdict auth_check_config(struct auth *a, struct auth_request *r);
/* Returns the user of the config that a request claims to be, or NULL. */
const struct broker_user *auth_claimed_user(const struct auth *a, const struct auth_request *r);
/* Returns true if the config's callout decides about this user, which may be NULL. */
bool auth_is_delegated(const struct auth *a, unsigned type, const struct broker_user *user);
/* As auth_again. `issuer_user` is the user that the rule of an AUTH_ISSUER login names now. */
bool auth_identity_again(const struct auth *a,
                         struct text user,
                         const char *issuer_user,
                         const struct auth_identity *before,
                         struct auth_identity *now);
/* Gives the request the identity of a user of the config, if it may connect in this way. */
enum auth_verdict
auth_log_in_as(struct auth *a, struct auth_request *r, const char *user, enum auth_method method);

static inline enum auth_verdict auth_unavailable(struct auth_request *r, const char *why)
{
    r->unavailable = true;
    r->why = why;
    return AUTH_DENIED;
}

static inline bool auth_is_link(unsigned type)
{
    return (type & (CLAIMS_LEAFNODE | CLAIMS_LEAFNODE_WS)) != 0;
}

static inline int64_t auth_now_s(const struct auth *a)
{
    return env_wall_ns(a->env) / (int64_t)NS_PER_S;
}

/* ---- auth_jwt.c: operator mode ---- */
/* Returns the public key of the account that a user JWT names. */
struct text auth_jwt_account_key(const struct claims_user *u);
/* Takes over the claims that were read from `token`. Denied: r->why says it. AUTH_PENDING: the
 * caller must ask the callout of r->identity.account. */
enum auth_verdict auth_jwt_check(struct auth *a,
                                 struct auth_request *r,
                                 struct claims_user *claims,
                                 struct text token,
                                 enum auth_waited waited);
/* Gives the request the rights of a user JWT, which then owns shown->claims. False: r->why.
 * If this node does not know the JWT's account, its key is written to `unknown`, unless that is NULL. */
bool auth_jwt_admit(struct auth *a,
                    struct auth_request *r,
                    const struct auth_identity *shown,
                    const char *host,
                    struct text *unknown);
/* Computes the rights that the claims give now to a connection that logged in as `before`, and takes
 * nothing over. False: it has none any more. */
bool auth_jwt_again(const struct auth *a,
                    const struct auth_identity *before,
                    struct auth_identity *now);
