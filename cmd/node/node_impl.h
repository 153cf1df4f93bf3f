/* node_impl.h - what the files of one node share: node.c starts and stops it, node_peers.c has what
 * it tells its links and hears from them. */
#pragma once

#include "cluster/recovery/node_catchup.h"
#include "cluster/recovery/node_life.h"
#include "cluster/recovery/repair.h"
#include "cmd/node/apply_watch.h"
#include "cmd/node/digest_watch.h"
#include "cmd/node/level_watch.h"
#include "cmd/node/node.h"
#include "cmd/node/node_backup.h"
#include "cmd/node/node_disk.h"
#include "cmd/node/node_flush.h"
#include "cmd/node/node_history.h"
#include "cmd/node/node_listen.h"
#include "cmd/node/node_recovery.h"
#include "cmd/node/node_rewrite.h"
#include "cmd/node/node_site.h"
#include "cmd/node/node_trim.h"
#include "cmd/node/node_unused.h"
#include "store/state/state.h"
#include "store/store.h"

struct node {
    struct node_options o;
    struct store *store;
    struct state *state;
    struct state_watcher watcher;
    struct group *group;
    struct cluster *cluster;
    struct repair *repair; /* NULL: no peers */
    struct node_life life;
    struct node_disk disk;
    struct apply_watch apply_watch;
    struct level_watch levels;
    struct digest_watch *digests; /* NULL: no peers, or no state to compare */
    struct node_catchup *catchup;
    struct node_backup *backup;
    struct node_rewrite *rewrite;
    struct broker *broker;
    node_id self;
    struct node_flush flush;
    struct node_trim trim;
    struct node_listen listen;
    bool stopping;
    bool closing;                /* The clients are gone, and apply begins no new entry. */
    struct env_timer last_flush; /* Waits until the state can be flushed. */
    unsigned last_flush_tries;
    struct node_recovery recovery;
    struct node_history history;
    struct node_unused unused;
    struct node_site site;
    struct env_timer check;
    uint64_t checks;
    struct cluster_route *routes; /* The routes since the last reload; NULL before the first. */
    char urls[300];
    void (*stopped)(void *ctx);
    void *stopped_ctx;
};

/* Links to peers, and what is replicated over them. 0 without a cluster, too. E_ADDRINUSE, E_NET.
 */
NODISCARD int node_peers_open(struct node *n, uint64_t incarnation, uint64_t boots);
/* Runs the group. Where it has no configuration yet it agrees with other empty nodes on the first
 * one, or waits until a cluster adds it. */
NODISCARD int node_peers_start_group(struct node *n);
/* Of the group's newest configuration; how many. 0: nothing is replicated here. */
size_t node_members(void *ctx, struct group_member *out, size_t max);
