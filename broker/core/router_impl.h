/* router_impl.h - what router.c and router_ask.c share. */
#pragma once

#include "broker/core/router.h"
#include "broker/core/subject_cache.h"
#include "broker/core/watch_index.h"
#include "store/base/env.h"

#define ROUTER_POOL_MAX 16 /* results kept for reuse: as deep as deliveries nest */

struct account_router {
    struct list_node in_router;
    struct account *account;
    struct subject_trie trie;
    struct subject_cache cache;
    struct watch_index watches;
    struct map overdrafts; /* By node id: the messages that it has added to a full link. */
    size_t passers;        /* subscriptions that pass messages on */
    uint64_t match_count, fanout_sum, fanout_max;
};
struct router {
    struct router_options o;
    struct unacked_lists *unacked;
    struct list accounts;
    struct list in_use; /* matches being walked */
    struct matches *pool[ROUTER_POOL_MAX];
    size_t pool_count;
    struct list due; /* watches to call */
    struct env_defer due_defer;
    struct list waits; /* struct receivers_wait */
    struct env_defer waits_defer;
    struct env_timer waits_timer; /* Checks the waits again while a peer's link is full. */
    bool polls;                   /* That timer is running. */
    uint64_t random;
    void (*changed)(void *ctx, struct account *a, struct text subject);
    void *changed_ctx;
    void (*unheard)(void *ctx, const struct message *m);
    void *unheard_ctx;
    struct router_choice *choices; /* a stack: deliveries nest */
    size_t choice_count, choice_max;
    struct text *queues; /* scratch of one relay */
    size_t queue_max;
    struct text *served; /* A stack like `choices`: see router_outcome. */
    size_t served_count, served_max;
    node_id deputy; /* on a bystander: whose engine stands in for ours; 0: not chosen */
    struct subject_sightings sightings;
};

/* Returns what a subject reaches. The result stays valid until router_leave. */
struct matches *router_enter(struct router *r, struct account_router *ar, struct text subject);
void router_leave(struct router *r, struct matches *m);
/* These start and end router_ask.c's part of a router. */
void receivers_init(struct router *r);
void receivers_free(struct router *r);
