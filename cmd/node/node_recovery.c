/* node_recovery.c - see node_recovery.h. */
#include "cmd/node/node_recovery.h"

#include "cluster/routes.h"
#include "cmd/node/node_impl.h"
#include "raft/libraft/sole_voter.h"
#include "store/base/logger.h"
#include "store/upkeep/damage.h"
#include "store/upkeep/scrub.h"

#define SCRUB_ROUND_S (UINT64_C(24) * 60 * 60)
#define SCRUB_RATE_MIN MIB(1) /* A store below 86 GB is read more often than daily. */
#define REPAIR_SCAN_RATE GIB(1)
#define REPAIR_WAIT_S 15 /* Long enough for the peers to restart into the same phase. */
#define PEERS_LOOK_NS (50 * NS_PER_MS)
#define ROUTES_LOOKS 60     /* 3 s for routes that do not answer. */
#define FOLLOWERS_LOOKS 300 /* 15 s for peers with data, which may be electing on slow disks. */

static uint64_t scrub_rate(const struct node *n, uint64_t bytes)
{
    if (n->o.scrub_rate >= 0) return (uint64_t)n->o.scrub_rate;
    return bytes / SCRUB_ROUND_S > SCRUB_RATE_MIN ? bytes / SCRUB_ROUND_S : SCRUB_RATE_MIN;
}

static void start_scrub(struct node *n)
{
    scrub_start(n->store, scrub_rate(n, store_stats(n->store).disk_bytes));
    group_scrub(n->group, scrub_rate(n, group_log_bytes(n->group)));
}

static void read_done(struct read_index *read)
{
    node_recovery_caught_up(CONTAINER_OF(read, struct node, recovery.caught_up));
}

static bool follows(const struct node *n, node_id id)
{
    struct group_peer_status peers[LIMIT_VOTERS * 2];
    size_t count = group_peers(n->group, peers, ARRAY_COUNT(peers));
    for (size_t i = 0; i < count; i++) {
        if (peers[i].id == id) return peers[i].match != 0;
    }
    return false;
}

static bool must_wait_for_peers(struct node *n)
{
    unsigned looks = n->recovery.peers_looks;
    if (sole_voter_superseded(n->group) || node_history_refused_unused(n)) return true;
    if (!sole_voter_is_self(n->group) || looks > FOLLOWERS_LOOKS) return false;
    if (looks <= ROUTES_LOOKS && routes_missing(n->cluster) != NULL) return true;
    for (struct cluster_peer *p = NULL; (p = cluster_peer_next(n->cluster, p)) != NULL;) {
        if (bootstrap_peer_may_have_data(n->cluster, p) && !follows(n, p->id)) return true;
    }
    return false;
}

static void look_at_peers(struct env_timer *t)
{
    struct node *n = CONTAINER_OF(t, struct node, recovery.peers_timer);
    if (must_wait_for_peers(n)) {
        n->recovery.peers_looks++;
        env_timer_start(t, PEERS_LOOK_NS);
        return;
    }
    n->recovery.peers_looks = 0;
    node_listen_hold(&n->listen, false);
}

void node_recovery_start(struct node *n)
{
    struct node_recovery *r = &n->recovery;
    if (n->life.phase == PHASE_REPAIRING) {
        LOG(INF, "Scanning the store for corrupt blocks before applying the log");
        scrub_start(n->store, REPAIR_SCAN_RATE);
    } else if (n->life.phase != PHASE_AWAITING_CHECKPOINT) {
        start_scrub(n);
    }
    if (!n->o.clustered || group_is_empty(n->group)) return;
    r->count_unchecked = true;
    r->caught_up.done = read_done;
    propose_hold(n->group, true);
    read_index_start(n->group, &r->caught_up);
    /* The start that completes a failover expects no answer from its routes. */
    r->peers_looks = group_epoch(n->group) < n->site.failover_epoch ? ROUTES_LOOKS + 1 : 1;
    node_listen_hold(&n->listen, true);
    env_timer_init(n->o.env, &r->peers_timer, look_at_peers);
    env_timer_start(&r->peers_timer, 0);
}

void node_recovery_caught_up(struct node *n)
{
    struct node_recovery *r = &n->recovery;
    if (!r->count_unchecked || n->stopping) return;
    read_index_cancel(&r->caught_up);
    uint64_t known = state_origin_incarnation(n->state, n->self);
    if (known >= propose_incarnation(n->group)) {
        node_life_count_reused(&n->life, known);
        return;
    }
    r->count_unchecked = false;
    propose_hold(n->group, false);
}

void node_recovery_check(struct node *n)
{
    if (n->life.phase != PHASE_REPAIRING || scrub_stats(n->store).rounds == 0) return;
    bool repaired = damage_figures(n->store).open == 0;
    if (!repaired && n->recovery.seconds_after_scan++ < REPAIR_WAIT_S) return;
    node_life_repaired(&n->life);
    start_scrub(n);
    group_sm_ready(n->group);
}

void node_recovery_stop(struct node *n)
{
    if (n->recovery.peers_looks != 0) env_timer_stop(&n->recovery.peers_timer);
    if (n->recovery.count_unchecked) read_index_cancel(&n->recovery.caught_up);
}
