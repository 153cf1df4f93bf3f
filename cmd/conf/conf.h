/* conf.h - the effective configuration: defaults, then the environment, then the file, then flags;
 * later ones win. Sections mirror the file's. A key's row points into its section, or straight into
 * the options of a component; conf_apply.h hands those over. All texts live in the struct's arenas:
 * whoever keeps one keeps the conf. Source: protocol reference, section 14.3. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "broker/auth/route_auth.h"
#include "cluster/net/tls_conf.h"
#include "cmd/conf/conf_tree.h"
#include "cmd/node/node.h"
#include "store/base/arena.h"
#include "store/base/check.h"
#include "store/base/logger.h"

struct claims_account;
struct claims_operator;
struct conf_key;
struct permissions;

struct conf_texts {
    const char **at;
    size_t count;
};
/* Where to listen: port 0 is 'not given', -1 any free one. */
struct conf_listen {
    const char *host; /* NULL: not given */
    int64_t port;
    const char *advertise;
    bool no_advertise;
};

/* Every section begins with `given`, which is true if the file or a flag named it. A section in a
 * list begins with a conf_item. */
struct conf_item {
    bool given;
    const struct conf_node *node; /* Its place in the file. */
};
struct conf_tls {
    bool given;
    struct tls_conf_options o; /* Without the pairs and the lists, which follow. */
    const char *cert_file, *key_file;
    bool known_urls;
    struct conf_texts cipher_suites, curve_preferences, pinned_certs;
    const struct conf_node *certs;
};
struct conf_user {
    struct conf_item item;
    const char *name, *password; /* password: plain or bcrypt; NULL: none */
    const char *nkey;
    struct permissions *permissions; /* NULL: all */
    struct conf_texts connection_types;
    struct rate_limit rate;
};
struct conf_users {
    struct conf_user *at;
    size_t count;
};
struct conf_callout {
    bool given;
    const char *issuer, *account, *xkey;
    struct conf_texts auth_users, allowed_accounts;
};
struct conf_rule {
    struct conf_item item;
    const char *user;
    const struct conf_node *match;
};
struct conf_issuer {
    struct conf_item item;
    struct issuer_options o;
    struct conf_rule *rules; /* conf_logins_check turns them into those of `o`. */
};
struct conf_auth {
    bool given;
    struct conf_callout callout;
    struct conf_issuer *issuers;
    size_t issuer_count;
    const char *user, *password, *token;
    int64_t timeout_ns; /* 0: not given */
    struct conf_users users;
    struct permissions *default_permissions;
};
struct conf_export {
    struct conf_item item;
    const char *stream, *service; /* the subject; one of them */
    struct conf_texts accounts;   /* none: public */
    const char *response_type;
    int64_t response_threshold_ns, account_token_position;
    bool allow_trace;
    const struct conf_node *latency;
};
struct conf_import {
    struct conf_item item;
    bool is_service, has_source;
    const char *account, *subject;
    const char *prefix, *to;
    bool share, allow_trace;
};
struct conf_account_js {
    bool given, enabled;
};
struct conf_account_limits {
    bool given;
};
struct conf_account {
    bool given;
    const char *name;
    struct conf_users users;
    struct permissions *default_permissions;
    struct conf_account_js jetstream;
    struct conf_account_limits limits;
    struct conf_export *exports;
    struct conf_import *imports;
    size_t export_count, import_count;
    const struct conf_node *mappings, *msg_trace;
    struct account options; /* Only the fields that keys point to. */
};
struct conf_jetstream {
    bool given, enabled;
    const char *store_dir;
    int64_t max_memory, max_storage; /* -1: a share of the machine's */
    int64_t memory_budget;           /* Bytes for caches and indexes; 0: a share of the machine's. */
    const char *key_file, *prev_key_file, *cipher;
    bool strict, limits_given;
    bool long_acks; /* From feature_flags. */
};
struct conf_cluster {
    bool given;
    const char *name;
    struct conf_listen listen;
    struct conf_auth authorization;
    struct conf_tls tls;
    struct route_url *routes;
    size_t route_count;
    size_t hostless_count;           /* Routes whose URL names no host. */
    struct permissions *permissions; /* NULL: all */
    struct route_auth_options auth;  /* Derived from the fields above by conf_finish. */
    struct cluster_route *addresses; /* Likewise: host and port of each route. */
};
struct conf_websocket {
    bool given;
    struct conf_listen listen;
    struct conf_tls tls;
    struct conf_auth authorization;
    bool no_tls;
    struct conf_texts allowed_origins;
    const char *no_auth_user;
    const struct conf_node *headers;
};
struct conf_leaf_user {
    struct conf_item item;
    const char *name, *password, *nkey, *account;
};
struct conf_leaf_auth {
    struct conf_leaf_user one; /* First, for its `given`. */
    struct conf_leaf_user *users;
    size_t user_count;
};
struct conf_remote {
    struct conf_item item;
    bool disabled;
    struct leaf_remote_options o; /* Without `tls`. */
    struct permissions *deny;     /* The same as o.deny. */
    struct conf_tls tls;
    const char *name; /* For the log, and to find its certificates again after a reload. */
};
struct conf_leaf {
    bool given;
    struct conf_listen listen;
    struct conf_tls tls;
    struct conf_leaf_auth authorization;
    struct conf_remote *remotes;
    size_t remote_count;
};
/* mqtt, gateway: where who comes is refused. */
struct conf_unserved {
    bool given;
    struct conf_listen listen;
};

/* One assignment of a key, kept for `gannet config`. */
struct conf_origin {
    const struct conf_origin *earlier;
    const struct conf_key *key;
    const struct conf_node *node;
    const void *field;
};

struct conf {
    bool given; /* as in every section; not used here */
    struct conf_listen listen;
    struct conf_texts backup_users; /* `at` is NULL if it is not given. */
    struct conf_texts server_tags;
    const struct conf_node *server_metadata, *feature_flags;
    struct conf_listen http, https;
    const char *http_base_path;
    const char *pid_file, *ports_file_dir;

    struct logger_options logger;
    int64_t log_bytes_max, log_files_max;

    int64_t max_connections, max_subscriptions;

    const char *store_dir; /* jetstream.store_dir wins */
    const char *no_auth_user, *system_account;
    bool no_system_account;
    struct conf_texts proxies;
    struct conf_tls tls;
    struct conf_auth authorization;
    struct conf_account *accounts;
    size_t account_count;
    struct conf_jetstream jetstream;
    struct conf_cluster cluster;
    struct conf_websocket websocket;
    struct conf_leaf leaf;
    const struct conf_node *default_js_domain;
    struct conf_unserved mqtt, gateway;
    const struct conf_node *mappings;
    const struct conf_node *profile, *policies;
    struct conf_texts operators; /* JWTs, or files with them */
    struct conf_texts trusted_keys, pinned_accounts;
    const struct conf_node *resolver, *resolver_preload;
    struct resolver_options resolver_options;
    const char *resolver_dir;
    struct node_options node; /* Only the fields that keys point to. */

    const char *file; /* that was read; NULL: none */
    /* the loader's own */
    struct conf_tree tree;
    struct arena arena;
    struct conf_section_work *todo, *todo_last; /* Sections that are still to be walked. */
    const struct conf_origin *origins; /* the latest assignment */
    struct conf_texts warnings;       /* for the log, once it is open */
    struct conf_texts notes;          /* Likewise, but only informative. */
    struct permissions **permissions; /* all that were made */
    size_t permissions_count;
    struct claims_operator **operator_claims; /* conf_operator.c's */
    struct claims_account **account_claims;
    size_t operator_claims_count, account_claims_count;
    char error[4096]; /* lines, without a newline at the end */
    unsigned errors;
};

/* The defaults. */
void conf_init(struct conf *c);
/* Reads a file over what is there. On an error c->error says file:line:col: what, one line each,
 * and the conf is fit for conf_free only. */
NODISCARD int conf_read(struct conf *c, const char *path);
/* The same from memory, for tests. */
NODISCARD int conf_read_text(struct conf *c, const char *name, struct text text);
/* One value, as a flag or an environment variable gives it: conf_set(c, "cluster.name", "C1",
 * "--cluster_name"). E_MALFORMED with c->error; E_NOTFOUND when there is no such key. */
NODISCARD int conf_set(struct conf *c, const char *path, const char *value, const char *origin);
/* The same for a map or a list. The second function makes its nodes: `parent` is NULL for the top
 * one, and the caller sets a string's text. Keys and texts must outlive the conf. */
NODISCARD int conf_set_node(struct conf *c, const char *path, struct conf_node *n);
struct conf_node *conf_node_add(struct conf *c,
                                struct conf_node *parent,
                                enum conf_kind kind,
                                const char *key,
                                const char *origin);
/* What several keys must agree on, and what follows from others. Call it last. */
NODISCARD int conf_finish(struct conf *c);
void conf_free(struct conf *c);

/* Tells what a reload would change: `changed` is called per key that may change while running.
 * E_INVAL with now->error: a key differs that may not, in nats-server's words; nothing may then be
 * applied. */
NODISCARD int conf_diff(const struct conf *was,
                        struct conf *now,
                        void (*changed)(void *ctx, const char *path),
                        void *ctx);
/* Returns true if a key differs that takes effect at the next start. */
bool conf_diff_needs_restart(const struct conf *started, struct conf *now);
void conf_log_warnings(const struct conf *c);
