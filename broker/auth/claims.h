/* claims.h - what the JWTs of operators, accounts and users say, each into a struct. The signature
 * is checked (jwt.h); whether the issuer may speak is the caller's question. What can't be honoured
 * here refuses the whole JWT with its reason: nobody must get more than was meant.
 * Source: NATS JWT, version 2. Thread: any. */
#pragma once

#include "broker/account/exports.h"
#include "broker/account/permissions.h"
#include "broker/auth/jwt.h"
#include "cluster/net/network.h"

#define CLAIMS_SOURCES_MAX 64 /* networks that one user may come from */
#define CLAIMS_TIMES_MAX 32   /* spans of the day in which one user may */
#define CLAIMS_TIERS_MAX 5    /* JetStream limits by a stream's replicas: R1 to R5 */

struct claims_rights_body;
struct zone;

/* It has the layout of struct json_in_list, so a JSON list of texts is decoded into it. */
struct claims_texts {
    const struct text *at;
    size_t count;
};
bool claims_texts_have(const struct claims_texts *list, struct text wanted);

/* How clients connect; a user may be bound to some of them. */
enum claims_type {
    CLAIMS_STANDARD = 1,
    CLAIMS_WEBSOCKET = 2,
    CLAIMS_LEAFNODE = 4,
    CLAIMS_LEAFNODE_WS = 8,
    CLAIMS_MQTT = 16,
    CLAIMS_MQTT_WS = 32,
    CLAIMS_IN_PROCESS = 64,
};
/* 0: not one of them, whatever its case. */
unsigned claims_type_of(struct text name);

/* What a user may do. */
struct claims_rights {
    struct permissions *permissions; /* NULL: all */
    int64_t max_subs, max_payload;   /* -1: unlimited */
    bool bearer;
    unsigned types; /* 0: any */
};
struct claims_key {
    struct nkey key;
    bool scoped; /* what it signs gets what stands here, and nothing else */
    struct claims_rights rights;
    /* The scope, if it has {{functions}}: it then replaces `rights.permissions`. */
    const struct claims_rights_body *template;
};

struct claims_operator {
    struct jwt jwt;
    struct claims_key *keys; /* signing keys; the subject itself isn't among them */
    size_t key_count;
    bool strict;                /* the subject itself signs nothing but its own JWT */
    const char *system_account; /* NULL: not said */
    const char *server_version; /* The oldest nats-server that it accepts; NULL: any. */
};

struct claims_import {
    bool service;
    struct text type, account, subject, token;
    struct text to, local_subject; /* to: the older form; empty: not given */
    bool share; /* tell who asks, not only which account */
    bool allow_trace;
};
/* An account whose users log in by callout, unless they are the service's. */
struct claims_callout {
    struct claims_texts auth_users;       /* The service's users; none: there is no callout. */
    struct claims_texts allowed_accounts; /* Other accounts for its users; "*": all. */
    struct text xkey;
};
struct claims_account {
    struct jwt jwt;
    struct text token; /* The JWT as text; set by trust_open_account. */
    struct claims_texts tags;
    struct claims_callout callout;
    struct claims_key *keys;
    size_t key_count;
    struct revocations revoked; /* Of users. */
    bool latency_by_headers; /* An export asks for that kind of sampling, which isn't built. */
    struct permissions *permissions; /* of users that have none; NULL: all */
    struct account_links links;      /* Without imports, which depend on other accounts. */
    struct claims_import *imports;
    size_t import_count;
    int64_t max_conns, max_leafs, max_subs, max_payload, max_imports, max_exports;
    bool disallow_bearer, no_wildcards;
    bool strict; /* its own key signs no users: set by whoever knows its operator */
    bool unpinned; /* resolver_pinned_accounts leaves it out, so its users are refused. */
    bool jetstream;
    int64_t max_memory, max_storage, max_streams, max_consumers, max_ack_pending;
    int64_t memory_stream_bytes, storage_stream_bytes;
    bool max_bytes_required;
    unsigned tiers; /* bit n - 1: streams may have n replicas; 0: any number */
};

struct claims_span {
    uint32_t start_s, end_s; /* of the day, in the user's zone; end before start: over midnight */
};
struct claims_user {
    struct jwt jwt;
    struct text token; /* The JWT as text, for /connz. Empty if it has served as a bearer token. */
    struct text issuer_account;      /* empty: the issuer itself */
    struct claims_rights rights;
    struct permissions *derived;     /* Made for this login, from a template or with more denials. */
    struct claims_texts tags;
    bool given;                      /* permissions or limits of its own */
    struct network sources[CLAIMS_SOURCES_MAX];
    struct claims_span times[CLAIMS_TIMES_MAX];
    size_t source_count, time_count;
    struct zone *zone; /* Of the times; NULL: the server's. */
};
/* Permission for an import that needs one. */
struct claims_activation {
    struct jwt jwt;
    bool service;
    const char *subject; /* what may be imported */
    struct text issuer_account;
};

/* E_MALFORMED, E_DENIED, E_TOOBIG, E_INVAL; *why says it. *out is NULL then. The caller frees. */
NODISCARD int
claims_operator_open(struct text token, struct claims_operator **out, const char **why);
NODISCARD int claims_account_open(struct text token, struct claims_account **out, const char **why);
NODISCARD int claims_user_open(struct text token, struct claims_user **out, const char **why);
/* Harmless on NULL. */
void claims_operator_free(struct claims_operator *c);
void claims_account_free(struct claims_account *c);
void claims_user_free(struct claims_user *c);
/* Returns false if it is no valid activation. The caller closes c->jwt in either case. */
bool claims_activation_open(struct text token, struct claims_activation *c);

/* What people call it: the name in its JWT; without one that by which it is known here. */
struct text claims_account_name(const struct account *a);
/* The key among them; NULL: none. */
const struct claims_key *
claims_key_find(const struct claims_key *keys, size_t count, const struct nkey *wanted);
/* May it be used at this time (since 1970)? */
bool claims_valid_at(const struct jwt *j, int64_t now_s);
/* May this user come from this address, and now? *until_s: when that ends; INT64_MAX: never. */
bool claims_user_from(const struct claims_user *u, const char *host);
bool claims_user_now(const struct claims_user *u, int64_t now_s, int64_t *until_s);
