/* node_peers.c - a node among others: its links, and how its group gets its first configuration. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/handshake.h"
#include "cmd/node/node_impl.h"
#include "store/base/err.h"
#include "store/base/levels.h"
#include "store/base/limits.h"
#include "store/base/logger.h"
#include "store/state/command/level.h"

static void peer_info(void *ctx, struct cluster_peer *p)
{
    struct node *n = ctx;
    (void)p;
    if (n->broker != NULL) broker_peer_info(n->broker);
}
static void peer_up(void *ctx, struct cluster_peer *p)
{
    struct node *n = ctx;
    (void)p;
    if (n->broker != NULL) broker_peer_up(n->broker);
    if (n->group != NULL) level_watch_look(n);
}
static void peer_down(void *ctx, struct cluster_peer *p, bool dead)
{
    (void)dead;
    peer_info(ctx, p);
}

static void peer_fenced(void *ctx)
{
    struct node *n = ctx;
    FATAL(EXIT_FENCED,
          "A node with a newer store runs under the name %s, so this one exits. Give every node "
          "its own server_name",
          n->o.broker.server_name);
}

static uint32_t data_epoch(void *ctx)
{
    struct node *n = ctx;
    return n->group == NULL ? 0 : group_epoch(n->group);
}

static void invited(void *ctx, struct cluster_peer *from, enum cluster_lane lane, struct slice body)
{
    struct node *n = ctx;
    (void)from;
    (void)lane;
    if (body.bytes != 0) node_life_invited(&n->life, body.at[0] != 0);
}

void node_set_routes(struct node *n, const struct cluster_route *routes, size_t count)
{
    if (n->cluster == NULL || n->stopping) return;
    struct cluster_route *copy = check_alloc(count * sizeof *copy);
    if (count != 0) memcpy(copy, routes, count * sizeof *copy);
    free(n->routes);
    n->o.cluster.routes = n->o.broker.routes = n->routes = copy;
    n->o.cluster.route_count = n->o.broker.route_count = count;
    cluster_set_routes(n->cluster, copy, count);
    cluster_set_expected_nodes(n->cluster, n->o.cluster.expected_nodes);
}

int node_peers_open(struct node *n, uint64_t incarnation, uint64_t boots)
{
    if (!n->o.clustered) return 0;
    char log_dir[QUARANTINE_PATH_BYTES];
    quarantine_path(n->life.quarantine.dir, "log", log_dir);
    struct cluster_options co = n->o.cluster;
    co.env = n->o.env;
    co.net = n->o.net;
    co.node_name = n->o.broker.server_name;
    co.id = n->self;
    co.incarnation = incarnation;
    co.boots = boots;
    co.level = level_build.speaks;
    co.held_level = (uint8_t)n->o.broker.held_level;
    co.bystander = n->group == NULL;
    co.remote = node_site_is_remote(n);
    co.known_nodes_dir = n->o.broker.jetstream ? log_dir : NULL;
    co.gate = n->o.broker.route_gate;
    co.client_urls = n->urls;
    co.on_peer_up = peer_up;
    co.on_peer_down = peer_down;
    co.on_peer_info = peer_info;
    co.on_fenced = peer_fenced;
    co.epoch = data_epoch;
    co.on_other_history = node_history_meet;
    co.describe_history = node_history_describe;
    co.ctx = n;
    int rc = cluster_open(&co, &n->cluster);
    if (rc != 0) {
        LOG_CODE(ERR, LOG_LISTEN,
                 "Cannot listen on the cluster port %d: %s. Stop the process that has it, or "
                 "choose another port",
                 n->o.cluster.port, err_text(rc));
        return rc;
    }
    /* An older leader would give this node a vote. */
    if (co.remote) cluster_require(n->cluster, LEVEL_REMOTE);
    cluster_on(n->cluster, FRAME_INVITE, invited, n);
    if (n->group == NULL) return 0; /* core NATS: peers, but nothing to replicate */
    peer_transport_bind(n->cluster, n->group);
    node_history_start(n);
    if (n->o.restart != NULL) node_catchup_start(n->catchup, n->group, n->store, n->cluster);
    return 0;
}

static void bootstrap_agreed(void *ctx, const node_id *ids, const char *const *names, size_t count)
{
    struct node *n = ctx;
    struct group_member members[LIMIT_VOTERS] = {0};
    CHECK(count <= LIMIT_VOTERS);
    for (size_t i = 0; i < count; i++) {
        members[i].id = ids[i];
        members[i].voter = true;
        snprintf(members[i].name, sizeof members[i].name, "%s", names[i]);
    }
    if (group_bootstrap(n->group, n->self, members, count) != 0 ||
        group_start(n->group, n->self) != 0)
        FATAL(EXIT_DISK,
              "Cannot write the list of members to the Raft log in %s. Check the volume, then "
              "start the node again",
              n->life.quarantine.dir);
    if (count > 1) level_watch_propose(n);
    node_unused_start(n, false);
}

/* A cluster exists and our disk is empty: what this node may have promised before is forgotten, so
 * it may not vote under its old id. It has another one, without a configuration and so without a
 * vote, until their leader adds it (raft/membership.h). */
static void bootstrap_joining(void *ctx, const struct cluster_peer *member)
{
    struct node *n = ctx;
    (void)member;
    node_life_joining(&n->life);
    n->listen.others = true;
    if (group_start(n->group, n->self) != 0)
        FATAL(EXIT_DISK,
              "Cannot start the Raft log in %s. Check the volume, then start the node again",
              n->life.quarantine.dir);
}

size_t node_members(void *ctx, struct group_member *out, size_t max)
{
    struct node *n = ctx;
    return n->group == NULL ? 0 : group_members(n->group, out, max);
}
/* A group that runs can't be given a first configuration. */
static void bootstrap_again(void *ctx)
{
    struct node *n = ctx;
    if (n->o.restart != NULL) n->o.restart(n->o.ctx);
}

static bool bootstrap_undecided(void *ctx)
{
    const struct node *n = ctx;
    return n->unused.undecided;
}

static void form_cluster(struct node *n, bool empty)
{
    struct group_member first[LIMIT_VOTERS];
    struct cluster_bootstrap_options bo = {.cluster = n->cluster,
                                           .empty = empty,
                                           .emptied = n->life.phase == PHASE_REJOINING ||
                                                      n->life.phase == PHASE_AWAITING_PEER,
                                           .joined = empty && n->life.boots.members > 1,
                                           .agreed = bootstrap_agreed,
                                           .joining = bootstrap_joining,
                                           .members = node_members,
                                           .again = bootstrap_again,
                                           .undecided = bootstrap_undecided,
                                           .ctx = n};
    bo.first_count = group_first_members(n->group, first, LIMIT_VOTERS);
    for (size_t i = 0; i < bo.first_count; i++) {
        bo.first_ids[i] = first[i].id;
        bo.first_names[i] = first[i].name;
    }
    cluster_bootstrap(&bo);
}

/* The first configuration exists: run, and tell who missed it; else agree with the empty ones. */
int node_peers_start_group(struct node *n)
{
    bool empty = group_is_empty(n->group);
    if (n->o.clustered) form_cluster(n, empty);
    if (!empty) {
        int rc = group_start(n->group, n->self);
        if (rc == 0) node_unused_start(n, true);
        return rc;
    }
    const char *name = n->o.broker.server_name;
    if (!n->o.clustered) bootstrap_agreed(n, &n->self, &name, 1);
    return 0;
}
