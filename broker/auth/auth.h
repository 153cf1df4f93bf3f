/* auth.h - who is this client? The order of methods: JWT (operator mode, where nothing else
 * counts); an issuer's token; a callout; nkey, users, token; then no_auth_user; or nothing is asked.
 *
 * Plain passwords, tokens and signatures are answered at once; bcrypt costs tens of milliseconds
 * and goes to a worker. An unknown user costs the same as a wrong password, as far as its
 * configured kind allows. Thread: loop. Source: protocol reference, section 3.1. */
#pragma once

#include "broker/account/account.h"
#include "broker/account/permissions.h"
#include "broker/auth/claims.h"
#include "broker/auth/password_queue.h"
#include "broker/auth/throttle.h"
#include "store/base/env.h"

struct broker_options;
struct broker_user;
struct auth;
struct auth_wait;
struct resolver;
struct router;
struct sock;
struct wheel;

enum auth_verdict { AUTH_OK, AUTH_DENIED, AUTH_PENDING };
enum auth_method {
    AUTH_NOBODY,
    AUTH_DEFAULT,
    AUTH_DEFAULT_WS,
    AUTH_USER,
    AUTH_NKEY,
    AUTH_TOKEN,
    AUTH_JWT,
    AUTH_CERTIFICATE, /* verify_and_map */
    AUTH_WEBSOCKET,   /* websocket.authorization */
    AUTH_CALLOUT,     /* A service has issued its user JWT. */
    AUTH_ISSUER,      /* It has a token of OpenID Connect or Kubernetes. */
};

struct auth_identity {
    struct account *account;
    enum auth_method method;
    const struct broker_user *user;        /* NULL: nobody in particular */
    const struct permissions *permissions; /* NULL: all */
    uint64_t secret; /* digest of what the config held then: a reload may have changed it */
    unsigned type;   /* how it is connected (claims.h); 0: CLAIMS_STANDARD */
    struct claims_user *claims;    /* AUTH_JWT, AUTH_CALLOUT: freed by the owner of the identity */
    const struct account *callout_account; /* AUTH_CALLOUT: the account of the service. */
    bool signed_nonce;             /* AUTH_JWT: the client proved that it holds the user's key. */
    int64_t expires_s;             /* since 1970; 0: never */
    bool account_expires;          /* then it is the account that does */
    int64_t max_subs, max_payload; /* -1: no limit of its own */
};
/* What a callout service and the record of logins learn about a connection. Pointers may be NULL. */
struct auth_client {
    uint64_t cid;
    const char *address, *user, *name, *lang, *version;
    int64_t protocol;
    struct sock *sock; /* The one that has TLS, if any does. */
};
/* What a client shows. A text's `at` is NULL if it is not given. */
struct auth_credentials {
    struct text user, password, token, nkey, signature, jwt;
    const char *host; /* where it comes from; NULL: not known */
};
/* Overwrites the secrets, which must be in writable memory. */
void auth_wipe(const struct auth_credentials *given);
/* Embedded in the connection; with AUTH_PENDING it must live until done. */
struct auth_request {
    struct auth_credentials given; /* Needed for the call of auth_check only. */
    const char *nonce; /* what was to be signed; NULL: nothing */
    unsigned type;     /* how it is connected (claims.h); 0: CLAIMS_STANDARD */
    void (*done)(struct auth_request *r, enum auth_verdict verdict); /* OK or DENIED, on the loop */
    struct auth_identity identity;                                   /* set with AUTH_OK */
    const char *why; /* with AUTH_DENIED, for the log: NULL, or more than wrong credentials */
    bool unavailable;    /* With AUTH_DENIED: nothing could decide, so the client should try again. */
    const char *subject; /* The `sub` of a token or refused JWT, or NULL. Valid with the verdict only. */
    struct auth_client client;
    /* auth.c's own */
    struct auth_wait *wait;
    struct password_check check;
    bool unknown;
};

/* The router and the wheel serve logins that others decide. */
struct auth *
auth_new(struct env *env, const struct broker_options *o, struct router *router, struct wheel *wheel);
/* Lets logins of operator mode wait for this resolver, which may be NULL. */
void auth_use_resolver(struct auth *a, struct resolver *r);
void auth_free(struct auth *a);
/* Users may have been exchanged by a reload: the options are looked at anew each time. */
enum auth_verdict auth_check(struct auth *a, struct auth_request *r);
/* Is the request AUTH_PENDING? */
bool auth_pending(const struct auth_request *r);
/* Its client is gone. False: done comes nevertheless, soon. */
bool auth_cancel(struct auth_request *r);
/* Finds the user that a name in the client's certificate stands for. AUTH_DENIED: there is none. */
enum auth_verdict auth_check_name(struct auth *a, struct auth_request *r, const char *name);
/* Checks the password of the user that auth_check_name has found, if the config gives one. */
enum auth_verdict auth_check_mapped(struct auth *a, struct auth_request *r);
/* Passes a verdict of auth_check_name on, or lets a callout decide instead. */
enum auth_verdict auth_delegate(struct auth *a, struct auth_request *r, enum auth_verdict verdict);
/* Records the outcome of a login. refusal: NULL if it was accepted. */
void auth_record(struct auth *a, const struct auth_request *r, const char *refusal);
/* Returns how long this type of connection may take to log in. */
uint64_t auth_timeout_ns(const struct auth *a, const struct auth_request *r);
/* Must a client show credentials? INFO says so. */
bool auth_required(const struct auth *a);
/* Does websocket.authorization replace the server's credentials on that port? */
bool auth_websocket_overrides(const struct auth *a);
/* Do clients need something to sign? INFO gives it to them. */
bool auth_signs(const struct auth *a);
/* Returns the name that a client claims, or AUTH_HIDDEN_NAME if it is a token, or looks like a JWT
 * or a seed. A configured user keeps its name, because a reload finds the user by it. */
#define AUTH_HIDDEN_NAME "[a token or seed, not shown]"
struct text auth_shown_name(const struct auth *a, unsigned type, const struct auth_credentials *given);
/* NKEY_NONCE_BYTES random bytes in base64, and a NUL. */
#define AUTH_NONCE_ROOM 16
void auth_nonce(struct auth *a, char *out);
/* After a reload: the rights of a client that was let in before. False: it may not stay: its user
 * or password isn't there any more, or belongs to another account, or was revoked. Claims are
 * handed from before to now. */
bool auth_again(const struct auth *a,
                struct text user,
                const struct auth_identity *before,
                struct auth_identity *now);
/* After a reload: the same for a request that is still AUTH_PENDING; it is denied, or gets the
 * rights that there are now. */
void auth_pending_again(const struct auth *a, struct text user, struct auth_request *r);
