/* account.h - an account: a name, a subject space of its own, limits. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "broker/account/exports.h"
#include "broker/account/rate_limit.h"
#include "store/base/list.h"
#include "store/base/map.h"
#include "store/base/slice.h"
#include "store/base/units.h"

/* The connections that another node reported for an account. */
struct account_peer {
    node_id id;
    uint32_t conns;
};

struct account {
    char name[256];
    struct list_node in_table;
    bool jetstream;         /* enabled for this account */
    bool configured;        /* The config file has it, so a callout may place users in it. */
    const struct permissions *default_permissions; /* Of the config file; NULL: all. */
    bool system; /* system_account of the config, else $SYS; exactly one */
    bool closed; /* no_system_account: other accounts get no imports from it. */
    int64_t max_conns, max_subs, max_payload; /* In the cluster; per connection. -1: unlimited. */
    uint64_t conns, subs;                     /* subs: clients' */
    struct account_peer *peers;               /* broker/client/account_conns.h */
    size_t peer_count;
    int64_t max_memory, max_storage, max_streams, max_consumers, max_ack_pending; /* JetStream; -1: unlimited */
    int64_t memory_stream_bytes, storage_stream_bytes; /* of one stream; 0: no limit of its own */
    bool max_bytes_required;
    unsigned js_tiers; /* bit n - 1: streams may have n replicas; 0: any number */
    struct account_links links; /* exports, imports, mappings; the lists are the config's */
    struct mappings *mappings;  /* of what its clients publish; NULL: none */
    bool js_domain_imported;    /* it has another account's $JS.<domain>.API */
    bool js_imported; /* it has another account's $JS.API: without JetStream of its own it stays silent */
    const struct claims_account *claims; /* operator mode: its JWT; NULL: none */
    bool claims_replaced; /* By the resolver; its connections are yet to be checked again. */
    bool imports_system;  /* broker/core/imports.c has opened its built-in imports. */
    uint64_t api_total, api_errors;
    struct rate_limit rate;
    uint64_t rate_pauses; /* Times that a rate limit has paused one of its connections. */
    uint64_t log_holds;   /* Times that one has waited for the log (broker/client/shares.h). */
    uint64_t slow_consumers;
    uint64_t pull_bytes; /* The memory of its pull requests on this node. */
    uint64_t in_msgs, in_bytes, out_msgs, out_bytes;
    int64_t max_leafs;        /* Accepted leaf links in the cluster; -1: unlimited. */
    bool js_behind_leaf;      /* default_js_domain leads its $JS.API over a leaf link. */
    /* The domain of the JetStream on other servers that serves its $JS.API: a hub's, or that of
     * the peers of a node without JetStream. "*": it is not known yet. "": there is none. */
    char js_remote_domain[256];
    struct router_leaf *leaf; /* NULL: it has had no leaf link. */
    void *router; /* its trie */
    void *imports; /* what passes between it and others; NULL: nothing */
    void *engine; /* JetStream's subscriptions in it */
};

/* Returns the limits that apply enforces. ack_pending_max is the server's; 0: none. */
struct account_limits account_logged_limits(const struct account *a, int64_t ack_pending_max);

struct accounts;
struct accounts *accounts_new(void); /* with $G and $SYS */
void accounts_free(struct accounts *a);
struct account *accounts_get(struct accounts *a, struct text name); /* NULL: unknown */
struct account *accounts_add(struct accounts *a, struct text name); /* or the one that is there */
struct account *accounts_global(struct accounts *a);
struct account *accounts_system(struct accounts *a);
struct account *accounts_next(struct accounts *a, struct account *at); /* NULL: first; in creation order */
