/* broker_options.h - the broker's settings. cmd/ fills them from the config; the broker keeps the
 * pointer, and a reload changes them in place. Thread: loop. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "broker/account/rate_limit.h"
#include "broker/core/engine_options.h"
#include "broker/core/leaf_options.h"
#include "broker/core/login_options.h"
#include "store/state/command/entry.h"

struct account;
struct accounts;
struct cluster_route;
struct env;
struct net;
struct network;
struct permissions;
struct route_gate;
struct stats_histogram;
struct tls_conf;

struct broker_user {
    char *name, *password; /* password plain or bcrypt ($2a$...) */
    char *nkey;            /* its public key; NULL: a user with a password */
    struct account *account;
    void *permissions; /* NULL: all */
    unsigned types;    /* how it may connect (broker/auth/claims.h); 0: in any way */
    struct rate_limit rate;
    bool skips_callout; /* It is in auth_users, or its account is not in allowed_accounts. */
};
/* The WebSocket listener. */
struct broker_websocket {
    const char *host;      /* NULL: off */
    const char *advertise; /* instead of it, to clients */
    int port;              /* 0: any */
    struct tls_conf *tls;  /* NULL: plain */
    uint64_t handshake_timeout_ns;
    bool same_origin;
    bool proxy_protocol;
    const char *const *origins; /* "https://example.com"; none: any */
    size_t origin_count;
    const struct broker_user *no_auth_user;     /* here instead of the server's; NULL: that one */
    const char *user, *password, *token;        /* Replace the server's on this port; NULL: none. */
    uint64_t auth_timeout_ns, ping_interval_ns; /* 0: the server's. */
    const char *headers; /* added to the answer: lines that end in CRLF; NULL: none */
    /* Names of cookies that stand for what a CONNECT doesn't say; NULL: none. */
    const char *user_cookie, *pass_cookie, *token_cookie, *jwt_cookie;
};
/* A port of a protocol that isn't spoken here: who comes is told so. */
struct broker_port {
    const char *host; /* NULL: off */
    int port;         /* 0: any */
};
struct broker_options {
    struct env *env;
    const struct stats_histogram *turns; /* of the loop, ns; NULL: not measured */
    struct net *net;
    const char *server_name;
    char server_id[64];      /* N + 55 base32 */
    uint8_t server_seed[32]; /* The private half of the id, which signs callout requests. */
    const char *version;
    const char *gannet_version, *git_commit; /* Of this build, for monitoring; NULL: not known. */
    const char *cluster_name;                /* NULL: not clustered */
    const struct cluster_route *routes;      /* as configured, shown in /varz */
    size_t route_count;
    const char *domain;                 /* JetStream's; NULL: none */
    struct engine_options engine;       /* The settings; the broker adds its parts and callbacks. */
    const char *host;                   /* client listener */
    int port;                           /* 0: any; the real one is in broker_ports */
    struct tls_conf *tls;               /* of clients; NULL: none. A reload may exchange it. */
    bool allow_non_tls;                 /* plain clients are let in beside */
    const struct tls_conf *cluster_tls; /* of the links between nodes; for operators */
    struct route_gate *route_gate;      /* Checks the credentials of other nodes; NULL: none. */
    const struct permissions
        *route_permissions; /* Publish: import; subscribe: export. NULL: all. */
    const char *client_advertise;
    uint64_t max_payload, max_control_line, max_pending;
    uint64_t memory_budget;    /* The store's. It also sizes that of broker/client/buffers.h. */
    uint64_t max_connect_line; /* 0: see broker_connect_line_bytes. */
    uint32_t max_connections;
    bool no_clients; /* A max_connections of 0 is meant, and is not replaced by the default. */
    uint32_t
        room_connections; /* as many have a descriptor, whatever max_connections; 0: any number */
    uint32_t max_subscriptions;  /* of one connection; 0: any number */
    uint64_t max_sub_tokens;     /* of one subscription's subject; 0: any number */
    uint64_t max_closed_clients; /* kept for /connz; 0: 10,000 */
    bool no_advertise;           /* no connect_urls */
    bool no_headers;             /* clients may send and get none */
    uint64_t ping_interval_ns, write_deadline_ns, auth_timeout_ns;
    uint64_t ping_max;
    uint64_t lame_duck_duration_ns, lame_duck_grace_ns;
    struct accounts *accounts;
    struct broker_user *users;
    size_t user_count;
    const char *token;                      /* NULL: none */
    const struct broker_user *no_auth_user; /* who a client without credentials is; NULL: nobody */
    struct account *no_auth_account;        /* of clients of which nothing is asked; NULL: $G */
    const char *default_jwt;  /* default_sentinel, for clients that send none; NULL: none. */
    bool password_beside_tls; /* The single user has a password, so verify_and_map maps nobody. */
    struct resolver_options resolver;
    struct callout_options callout;
    const struct issuer_options *issuers;
    size_t issuer_count;
    bool log_logins;
    bool proxy_protocol;           /* A client may begin with a PROXY header. */
    const struct network *proxies; /* Only they may send one; none: everybody may. */
    size_t proxy_count;
    bool auth_required;
    bool operator_mode; /* users show JWTs; accounts have claims */
    bool jetstream;
    unsigned js_api_level; /* the broker's own */
    const char *store_dir;
    int64_t js_max_memory, js_max_file;
    bool js_limited; /* Whether js_storage_limits is filled in; it is what the config says. */
    struct server_limits js_storage_limits;
    const char *policies; /* As JSON (store/state/config/policy.h); NULL for none. */
    const char *http_host;
    int http_port;              /* -1: off; 0: any */
    int https_port;             /* the same over http_tls */
    struct tls_conf *http_tls;  /* NULL: there is no https_port */
    const char *http_base_path; /* NULL: none */
    struct broker_websocket websocket;
    struct leaf_options leaf;
    struct broker_port gateway, mqtt;
    /* The debug port of an ocis service instead of monitoring's endpoints: /healthz, /readyz,
     * /metrics. The version is what X-NATS-VERSION says; NULL: monitoring. A token is asked for by
     * /metrics; NULL: none. */
    const char *debug_version, *debug_token;
    /* Beside a debug port, all endpoints are at this host's https_port, with TLS only if there is
     * http_tls. NULL: they are not. */
    const char *monitor_host;
    bool backup_restricted; /* backup_users is set, perhaps to an empty list. */
    const char *const *backup_users;
    size_t backup_user_count;
    const char *const *tags; /* server_tags, shown in /varz */
    size_t tag_count;
    const char *metadata; /* server_metadata, as a JSON object, shown there too; NULL: none */
    /* Reads the configuration again, as who asks over $SYS wants; why it can't. NULL: nobody may.
     */
    int (*reload)(void *ctx, char *why, size_t bytes);
    void *reload_ctx;
    uint64_t held_level; /* max_feature_level; 0: none. */
    bool read_leases;    /* Voters answer reads without a round trip (raft/peers/lease.h). */
    bool reload_refused; /* The last reload was refused. */
    bool restart_needed; /* A reload has changed a key that takes effect at the next start. */
};

/* Makes a new key pair, whose public half is the server's id. */
void broker_make_id(struct env *env, struct broker_options *o);
/* Fills in what the options leave open; broker_open does it, too. */
void broker_options_complete(struct broker_options *o);
/* Returns the longest CONNECT line. By default it has room for large JWTs, where they are used. */
static inline uint64_t broker_connect_line_bytes(const struct broker_options *o)
{
    if (o->max_connect_line != 0) return o->max_connect_line;
    return (o->operator_mode || o->issuer_count != 0) && o->max_control_line >= KIB(4)
               ? KIB(64)
               : o->max_control_line;
}
