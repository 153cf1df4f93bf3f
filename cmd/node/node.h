/* node.h - one Gannet node: the one place that wires env, store, raft, cluster and broker, and
 * stops them in reverse. Runs on any env, net and kv, so the simulator builds the same node.
 * Thread: loop. */
#pragma once

#include "broker/broker.h"
#include "cluster/cluster.h"
#include "cluster/net/sock.h"
#include "store/base/cipher/keyring.h"
#include "store/base/env.h"
#include "store/kv/kv.h"

struct node;

struct node_options {
    struct env *env;
    struct net *net;
    /* Opens the ordered map below the store in dir; kv_rocks_open in the program. */
    int (*kv_open)(void *ctx,
                   struct env *env,
                   const char *dir,
                   uint64_t cache_bytes,
                   struct kv **out);
    void *kv_ctx;
    struct broker_options broker; /* server_id set; server_name NULL: the id */
    const char *store_dir;        /* JetStream's data lies in <store_dir>/jetstream */
    struct keyring_secrets secrets;
    bool clustered;
    struct cluster_options cluster; /* The settings; the node adds its identity and callbacks. */
    uint64_t voter_wait_ns; /* The wait for missing voters after all nodes were down; 0: none. */
    uint64_t deferred_sync_ns; /* See log_options. It must be 0 if `clustered`. */
    bool count_outages;     /* Time without a leader counts for deadlines too. */
    uint64_t budget_bytes, log_bytes_max;
    uint64_t apply_work; /* For tests: apply pauses after this much work. 0: at the deadline. */
    int64_t allowance; /* For tests: state_options.allowance, the same on all nodes. */
    int64_t disk_reserve; /* free bytes below which publishes are refused; -1: a share; 0: never */
    int64_t scrub_rate; /* bytes a second of store and of log that are verified; -1: a default; 0: none */
    /* This process must start again, as it was started: a checkpoint takes the place of its state,
     * which nobody may look at any more. NULL: none is taken. */
    void (*restart)(void *ctx);
    /* Clients are accepted from now on. */
    void (*ready)(void *ctx);
    /* It was told to stop, and nothing but the store is left to close. NULL: nobody asks. */
    void (*closing)(void *ctx);
    void *ctx;
};

/* Loads what is on disk and starts. The options must outlive the node. Errors are logged with their
 * cause. A damaged store of a cluster's node is moved aside, and the node starts empty; without other
 * copies: E_CORRUPT. E_FOREIGN (a store that isn't ours), E_BUSY (another process has it open), E_IO,
 * E_ADDRINUSE, E_DENIED, E_KEY. */
NODISCARD int node_open(const struct node_options *o, struct node **out);
struct broker *node_broker(struct node *n);
struct node_options *node_options(struct node *n);          /* the node's copy, for reloads */
int node_cluster_port(const struct node *n);                /* 0: not clustered */
/* Takes the routes, which are copied, and cluster.expected_nodes after a reload. Does nothing
 * without a cluster. */
void node_set_routes(struct node *n, const struct cluster_route *routes, size_t count);
/* Hands leadership over, closes clients, flushes, closes everything; done last, then the node is
 * gone. */
void node_stop(struct node *n, void (*done)(void *ctx), void *ctx);
