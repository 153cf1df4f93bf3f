/* broker_parts.h - the types of broker.h that monitoring needs as well. */
#pragma once

#include "cluster/cluster.h"
#include "raft/group.h"
#include "store/state/state.h"

struct progress_sink;

/* The parts that cmd/node/node.c has made before the broker. Without JetStream `group` and `state`
 * are NULL, and on a single node `cluster` is. */
struct broker_parts {
    struct group *group;
    struct state *state;
    struct cluster *cluster;
    node_id self;
    bool remote;                    /* This node is at a second site, and takes no clients. */
    const bool *apply_stands_still; /* The node keeps it up to date; may be NULL. */
    /* Reports the node's rewrites and backups; may be NULL. */
    void (*report_progress)(void *ctx, struct progress_sink *sink);
    void *ctx;
};

enum broker_health { BROKER_READY, BROKER_NOT_READY, BROKER_STALLED };
