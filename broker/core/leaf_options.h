/* leaf_options.h - the settings of leaf links, a part of struct broker_options. A zeroed struct
 * means no links, and a zero time means its default. A reload changes them in place. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct account;
struct broker_user;
struct permissions;
struct tls_conf;

#define LEAF_PORT_DEFAULT 7422

struct leaf_url {
    const char *host;
    int port;
    const char *user, *password; /* NULL: none. A user without a password is a token. */
    bool tls;                    /* The link fails unless it is encrypted. */
    bool websocket;
    const char *path; /* WebSocket: the part before /leafnode; NULL: none. */
};

/* One link that this node dials. All its URLs lead to the same cluster. */
struct leaf_remote_options {
    const struct leaf_url *urls;
    size_t url_count;
    const char *account;    /* The local account; NULL: $G. */
    const char *creds_file; /* A user JWT and its seed, read at each dial; NULL: none. */
    const char *token_file; /* A token, read at each dial; NULL: none. */
    const char *nkey_seed;  /* NULL: none. */
    /* Made with `client_only`, and alive until the broker is closed. NULL: the link has TLS only
     * if a URL or the hub asks for it, and then trusts the system's authorities. */
    struct tls_conf *tls;
    /* deny_exports as the publish deny list, deny_imports as the subscribe one; NULL: none. */
    const struct permissions *deny;
    bool hub; /* This node is the hub, although it dials. */
    bool no_randomize, ignore_discovered;
    bool isolate, request_isolation;
    uint64_t first_info_timeout_ns, dial_timeout_ns;
};

/* The domain that serves $JS.API for an account without JetStream. "" lets $JS.API cross links. */
struct leaf_default_domain {
    const char *account, *domain;
};

struct leaf_options {
    const char *host;      /* The listener's address; NULL: no listener. */
    int port;              /* 0: any. */
    const char *advertise; /* NULL: the listener's address. */
    bool no_advertise;
    bool proxy_protocol;
    struct tls_conf *tls; /* The listener's; NULL: plain. */
    /* The only logins of the listener. Without any, links log in like clients. */
    const struct broker_user *users;
    size_t user_count;
    struct account *account; /* Of links that log in as nobody in particular; NULL: $G. */
    const char *min_version; /* NULL: any. */
    bool isolate;            /* No link hears the interest of other links. */
    uint64_t auth_timeout_ns, reconnect_ns, dial_timeout_ns;
    uint64_t ping_interval_ns, ping_max, write_deadline_ns;

    const struct leaf_remote_options *remotes;
    size_t remote_count;
    const struct leaf_default_domain *default_domains;
    size_t default_domain_count;
};
