/* route_auth.c - see route_auth.h.
 *
 * bcrypt is too slow for the event loop, and the handshake doesn't wait. A greeting whose password
 * is unknown starts a check on a worker and is refused with ROUTE_RETRY. The dialler tries again
 * within 50 ms and finds the result. Once the right password is known, no check is needed again. */
#include "broker/auth/route_auth.h"

#include <string.h>

#include "broker/account/permissions.h"
#include "broker/auth/password_queue.h"
#include "cluster/net/sock_tls.h"
#include "cluster/net/tls_names.h"
#include "store/base/levels.h"
#include "store/base/map.h"

#define ATTEMPTS 64 /* Addresses are hashed into this many slots, with one check each. */

/* The latest password that came from an address. When its check is done, it was wrong. */
struct attempt {
    struct password_check check;
    struct route_auth *auth;
    uint64_t generation;
    char password[HANDSHAKE_NAME_BYTES + 1];
};

struct route_auth {
    struct route_gate gate;
    struct route_auth_options o;
    struct password_queue *passwords;
    uint64_t seed;
    uint64_t generation;                     /* Counts changes of the password, from 1. */
    char verified[HANDSHAKE_NAME_BYTES + 1]; /* The password behind the hash; "": not known. */
    struct attempt attempts[ATTEMPTS];
};

static const char *or_empty(const char *text)
{
    return text == NULL ? "" : text;
}

static bool is_hash(const char *password)
{
    return password != NULL && password_is_hash(password);
}

/* ---- presenting ---- */

/* Returns the URL of host:port if it has a password, or else the first URL that has one. */
static const struct route_url *
url_for(const struct route_auth_options *o, const char *host, int port)
{
    const struct route_url *first = NULL;
    for (size_t i = 0; i < o->url_count; i++) {
        const struct route_url *url = &o->urls[i];
        if (url->password == NULL) continue;
        if (host != NULL && url->port == port && strcmp(url->host, host) == 0) return url;
        if (first == NULL) first = url;
    }
    return first;
}

static void gate_present(struct route_gate *g, const char *host, int port, struct hello *out)
{
    const struct route_auth *a = CONTAINER_OF(g, struct route_auth, gate);
    const struct route_url *url = url_for(&a->o, host, port);
    out->user = text_of(or_empty(a->o.user));
    out->password = text_of(or_empty(a->o.password));
    /* A seed without routes has no URL, but it has verified the password of its peers. */
    out->url_user = url != NULL ? text_of(or_empty(url->user)) : out->user;
    out->url_password = text_of(url != NULL ? url->password : a->verified);
}

/* ---- checking ---- */

static void attempt_done(struct password_check *check)
{
    struct attempt *t = CONTAINER_OF(check, struct attempt, check);
    if (!check->same || t->generation != t->auth->generation) return;
    memcpy(t->auth->verified, t->password, sizeof t->password);
}

static enum route_verdict check_hash(struct route_auth *a, struct text password, struct sock *s)
{
    if (password.bytes == 0 || password.bytes > HANDSHAKE_NAME_BYTES) return ROUTE_DENY;
    if (a->verified[0] != 0) {
        return password_equal(a->verified, password) ? ROUTE_ADMIT : ROUTE_DENY;
    }
    const char *colon = strrchr(s->peer, ':');
    struct text address = {.at = s->peer, .bytes = colon == NULL ? 0 : (size_t)(colon - s->peer)};
    struct attempt *t = &a->attempts[map_hash(a->seed, address) % ATTEMPTS];
    if (password_queue_has(&t->check)) return ROUTE_RETRY;
    if (t->generation == a->generation && password_equal(t->password, password)) return ROUTE_DENY;
    *t = (struct attempt){.check.done = attempt_done, .auth = a, .generation = a->generation};
    memcpy(t->password, password.at, password.bytes);
    password_queue_put(a->passwords, &t->check, a->o.password, password, address);
    return ROUTE_RETRY;
}

/* mixed: a node of an old level is a peer now.
 * A node that claims an old level gains nothing once the cluster stores level 4: the greeter
 * refuses it for its level. */
static bool takes_hash_as_text(const struct route_auth *a, const struct hello *h, bool mixed)
{
    if (h->level < LEVEL_HASH_IS_SECRET || route_auth_hash_is_password(&a->o)) return true;
    return mixed && h->url_password.bytes == 0;
}

static enum route_verdict
check_password(struct route_auth *a, const struct hello *h, struct sock *s, bool mixed)
{
    const char *user = or_empty(a->o.user);
    const char *stored = or_empty(a->o.password);
    bool same_user = password_equal(user, h->user);
    bool same_text = password_equal(stored, h->password) && same_user;
    bool by_url = h->url_password.bytes != 0 && password_equal(user, h->url_user);
    if (!is_hash(stored)) {
        bool same = same_text || (by_url && password_equal(stored, h->url_password));
        return same ? ROUTE_ADMIT : ROUTE_DENY;
    }
    if (same_text && takes_hash_as_text(a, h, mixed)) return ROUTE_ADMIT;
    if (by_url) return check_hash(a, h->url_password, s);
    return same_user && !same_text ? check_hash(a, h->password, s) : ROUTE_DENY;
}

static bool names_user(void *ctx, const char *name)
{
    const struct route_auth *a = ctx;
    return strcmp(name, a->o.user) == 0 || tls_names_same_subject(name, a->o.user, true);
}

static bool certificate_fits(struct route_auth *a, struct sock *s)
{
    for (size_t i = 0; a->o.known_urls && i < a->o.url_count; i++) {
        if (sock_tls_has_host(s, a->o.urls[i].host)) return true;
    }
    return a->o.map && a->o.user != NULL && sock_tls_names(s, names_user, a);
}

static enum route_verdict
gate_check(struct route_gate *g, const struct hello *h, struct sock *s, uint32_t peers_level)
{
    struct route_auth *a = CONTAINER_OF(g, struct route_auth, gate);
    if (a->o.map || a->o.known_urls) {
        if (!certificate_fits(a, s)) return ROUTE_DENY;
        if (a->o.password == NULL) return ROUTE_ADMIT;
    }
    return check_password(a, h, s, peers_level < LEVEL_HASH_IS_SECRET);
}

/* ---- life ---- */

struct route_auth *route_auth_new(struct env *env, const struct route_auth_options *o)
{
    struct route_auth *a = check_alloc(sizeof *a);
    a->gate = (struct route_gate){
        .present = gate_present, .check = gate_check, .timeout_ns = o->timeout_ns};
    a->o = *o;
    a->passwords = password_queue_new(env);
    a->seed = env_random(env);
    a->generation = 1;
    return a;
}

static bool lost_a_host(const struct route_auth_options *was, const struct route_auth_options *now)
{
    for (size_t i = 0; i < was->url_count; i++) {
        bool kept = false;
        for (size_t k = 0; k < now->url_count && !kept; k++) {
            kept = strcmp(was->urls[i].host, now->urls[k].host) == 0;
        }
        if (!kept) return true;
    }
    return false;
}

void route_auth_set(struct route_auth *a, const struct route_auth_options *o)
{
    const struct route_auth_options *was = &a->o;
    bool same_password = strcmp(or_empty(was->password), or_empty(o->password)) == 0;
    bool same = same_password && strcmp(or_empty(was->user), or_empty(o->user)) == 0 &&
                was->map == o->map && was->known_urls == o->known_urls &&
                !(o->known_urls && lost_a_host(was, o)) &&
                route_auth_hash_is_password(was) == route_auth_hash_is_password(o) &&
                permissions_equal(was->permissions, o->permissions);
    if (!same_password) {
        a->generation++;
        explicit_bzero(a->verified, sizeof a->verified);
    }
    a->gate.changed = a->gate.changed || !same;
    a->gate.timeout_ns = o->timeout_ns;
    a->o = *o;
}

struct route_gate *route_auth_gate(struct route_auth *a)
{
    return &a->gate;
}

bool route_auth_hash_is_password(const struct route_auth_options *o)
{
    if (!is_hash(o->password) || o->url_count == 0) return false;
    const struct route_url *url = url_for(o, NULL, 0);
    return url == NULL || strcmp(url->password, o->password) == 0;
}
