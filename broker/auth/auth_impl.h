/* auth_impl.h - what the files of auth_* share. Nobody else includes it. */
#pragma once

#include "broker/auth/auth.h"
#include "broker/broker_options.h"

struct auth {
    struct env *env;
    const struct broker_options *o;
    uint64_t seed; /* of secrets' digests */
    struct password_queue *passwords;
    struct claims_unused reported; /* Users' claims that have been named in the log. */
};

static inline int64_t auth_now_s(const struct auth *a)
{
    return env_wall_ns(a->env) / (int64_t)NS_PER_S;
}

/* ---- auth_jwt.c: operator mode ---- */
/* Denied: r->why says it. */
enum auth_verdict auth_jwt_check(struct auth *a, struct auth_request *r);
/* Computes the rights that the claims give now to a connection that logged in as `before`, and takes
 * nothing over. False: it has none any more; *why. */
bool auth_jwt_again(const struct auth *a,
                    const struct auth_identity *before,
                    struct auth_identity *now,
                    const char **why);
