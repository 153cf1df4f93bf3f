/* auth_impl.h - what the files of auth_* share. Nobody else includes it. */
#pragma once

#include "broker/auth/auth.h"
#include "broker/broker_options.h"

struct auth {
    struct env *env;
    const struct broker_options *o;
    uint64_t seed; /* of secrets' digests */
    struct password_queue *passwords;
};

static inline int64_t auth_now_s(const struct auth *a)
{
    return env_wall_ns(a->env) / (int64_t)NS_PER_S;
}

/* ---- auth_jwt.c: operator mode ---- */
/* Denied: r->why says it. */
enum auth_verdict auth_jwt_check(struct auth *a, struct auth_request *r);
/* The rights that claims give now; takes nothing over. False: none any more; *why. */
bool auth_jwt_again(const struct auth *a,
                    struct claims_user *claims,
                    struct auth_identity *now,
                    const char **why);
