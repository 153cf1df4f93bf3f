/* election.c - see election.h. */
#include "raft/election.h"

#include <string.h>

#include "raft/core.h"
#include "raft/raft_codes.h"
#include "store/base/logger.h"

#define RTT_STEP_MS 25U /* The timeout changes in steps, so that jitter redraws no timer. */
#define BACKOFF_DOUBLINGS_MAX 4U
#define TICK_NS (CORE_TICK_MS * NS_PER_MS)
#define WAIT_WARNING_NS (2 * NS_PER_S)
/* Without the wait or after it, the connected voters still have to agree for this long. */
#define CONNECTED_ONLY_NS (2 * NS_PER_S)
#define USER_TRANSFER_NS (60 * NS_PER_S)

/* ---- timeouts ---- */

/* A write may queue behind one that is in flight, hence twice the sync time. A peer of an older
 * version reports none, so this node's own disk stands in for it. */
uint64_t election_round_ns(const struct group *g)
{
    uint64_t sync_ns = pace_others_sync_ns(g, core_peek_voters(g->raft) / 2);
    if (g->pace.sync_ns > sync_ns) sync_ns = g->pace.sync_ns;
    if (sync_ns > PACE_SYNC_NS_MAX) sync_ns = PACE_SYNC_NS_MAX;
    return 2 * sync_ns + pace_rtt_ns(g);
}

static uint64_t backoff_ns(const struct election *e)
{
    if (e->rounds < 2) return 0;
    unsigned doublings = e->rounds - 2;
    if (doublings > BACKOFF_DOUBLINGS_MAX) doublings = BACKOFF_DOUBLINGS_MAX;
    return (CORE_ELECTION_MS * NS_PER_MS) << doublings;
}

static void adapt_timeout(struct group *g)
{
    unsigned rtt_ms = (unsigned)(pace_rtt_ns(g) / NS_PER_MS) / RTT_STEP_MS * RTT_STEP_MS;
    unsigned timeout_ms = CORE_ELECTION_MS + 2 * rtt_ms;
    if (timeout_ms == core_peek_election_ms(g->raft)) return;
    int drawn_ms = guard_strata(g, (int)timeout_ms, 2 * (int)timeout_ms);
    core_peek_election_set(g->raft, timeout_ms, (unsigned)drawn_ms);
}

static bool round_is_open(struct group *g)
{
    struct election *e = &g->election;
    if (guard_hold(g)) {
        e->vote_ns = pace_awake_ns(g);
        return true;
    }
    return e->rounds != 0 && pace_awake_ns(g) - e->vote_ns < election_round_ns(g) + backoff_ns(e);
}

void election_voted(struct group *g)
{
    g->election.rounds++;
    g->election.vote_ns = pace_awake_ns(g);
}

/* ---- the wait after all nodes were down ---- */

/* A voter whose name another node has now has lost its disk, and will not return. */
static bool was_replaced(const struct group *g, const struct core_server *s)
{
    LIST_FOREACH (const struct peer, p, &g->peers, node) {
        bool namesake = p->id != s->id && strcmp(p->member.name, group_member_name(g, s)) == 0;
        if (p->up && namesake) return true;
    }
    return false;
}

struct turnout {
    size_t connected; /* Voters, this node included. */
    size_t objectors; /* Connected voters that have not granted the pre-vote. */
    bool warm_grant, cold_grant;
    const char *missing; /* The name of a voter that may still return; NULL if there is none. */
};

static struct turnout count_voters(const struct group *g)
{
    struct turnout t = {0};
    for (size_t k = 0; k < core_peek_servers(g->raft); k++) {
        struct core_server s = core_peek_server(g->raft, k);
        const struct peer *p = group_peer(g, s.id);
        if (s.role != CORE_VOTER) continue;
        if (s.id == g->self) {
            t.connected++;
        } else if (p != NULL && p->up) {
            t.connected++;
            t.objectors += p->answer == ELECTION_NO_GRANT;
            t.warm_grant |= p->answer == ELECTION_WARM_GRANT;
            t.cold_grant |= p->answer == ELECTION_COLD_GRANT;
        } else if (!was_replaced(g, &s)) {
            t.missing = group_member_name(g, &s);
        }
    }
    return t;
}

static bool has_entry_of_this_term(const struct group *g)
{
    log_index last = core_peek_last(g->raft);
    return last != 0 && core_peek_term_at(g->raft, last) == core_peek_term(g->raft);
}

static bool waits(const struct group *g)
{
    const struct election *e = &g->election;
    uint64_t wait_ns = g->o.voter_wait_ns;
    return !e->warm && wait_ns != 0 && e->waited_ns < wait_ns + CONNECTED_ONLY_NS;
}

static bool tick_reached(const struct election *e, uint64_t ns)
{
    return e->waited_ns >= ns && e->waited_ns - ns < TICK_NS;
}

static void count_wait(struct group *g)
{
    struct election *e = &g->election;
    struct turnout t = count_voters(g);
    if (t.connected <= core_peek_voters(g->raft) / 2) return;
    e->waited_ns += TICK_NS;
    if (t.missing == NULL) return;
    if (tick_reached(e, g->o.voter_wait_ns)) {
        LOG_CODE(WRN, LOG_VOTER_WAIT,
                 "Voter %s did not return in time; electing a leader without it. If a running "
                 "node's volume was restored from a snapshot, acknowledged messages may be lost",
                 t.missing);
    } else if (tick_reached(e, WAIT_WARNING_NS) && e->waited_ns < g->o.voter_wait_ns) {
        LOG_CODE(WRN, LOG_VOTER_WAIT,
                 "All nodes were down, and voter %s is not back. Waiting up to %llu s for it "
                 "before electing a leader (jetstream.voter_wait); start that node",
                 t.missing, (unsigned long long)(g->o.voter_wait_ns / NS_PER_S));
    }
}

/* Returns whether the pre-votes of cold nodes, which may include this one, may count now. */
static bool cold_votes_count(struct group *g)
{
    struct election *e = &g->election;
    struct turnout t = count_voters(g);
    if (!e->warm && !t.warm_grant)
        return t.objectors == 0 && (t.missing == NULL || e->waited_ns >= g->o.voter_wait_ns);
    if (t.objectors == 0) return true;
    if (e->objected_ns == 0) e->objected_ns = pace_awake_ns(g);
    return pace_awake_ns(g) - e->objected_ns >= CONNECTED_ONLY_NS;
}

void election_receive(struct group *g, struct peer *p, const struct rpc *m)
{
    bool pre_vote_granted = (m->flags & RPC_PRE_VOTE) != 0 && (m->flags & RPC_GRANTED) != 0;
    bool cold_grant = (m->flags & RPC_COLD) != 0;
    bool warm = g->election.warm;
    if ((m->flags & (RPC_LEASE | RPC_PRE_VOTE)) == RPC_LEASE) lease_reported(g);
    if (!pre_vote_granted || g->o.voter_wait_ns == 0 || (!warm && !waits(g))) {
        receive_deliver(g, p, m);
        return;
    }
    bool current = m->term == core_peek_term(g->raft) + 1;
    if (current) p->answer = cold_grant ? ELECTION_COLD_GRANT : ELECTION_WARM_GRANT;
    if (warm && !cold_grant) receive_deliver(g, p, m);
    bool withheld = !warm || count_voters(g).cold_grant;
    if (!current || !withheld || !cold_votes_count(g)) return;
    LIST_FOREACH (struct peer, voter, &g->peers, node) {
        if (voter->up && voter->answer != ELECTION_NO_GRANT) receive_deliver(g, voter, m);
    }
}

/* ---- for the group ---- */

void election_tick(struct group *g)
{
    struct election *e = &g->election;
    adapt_timeout(g);
    if (guard_leader(g) != 0) {
        e->leader_seen = true;
        e->warm |= has_entry_of_this_term(g);
        e->rounds = 0;
        e->objected_ns = 0;
        return;
    }
    if (count_voters(g).connected <= core_peek_voters(g->raft) / 2) e->objected_ns = 0;
    if (waits(g)) count_wait(g);
    if (round_is_open(g)) {
        core_peek_timer_restart(g->raft, io_now_ms(g));
    } else {
        /* libraft would go straight to the next term. On slow disks two candidates would then
         * each store a new term before hearing of the other, round after round. */
        core_peek_retry_with_pre_vote(g->raft, io_now_ms(g));
    }
}

bool group_allow_user_transfer(struct group *g)
{
    struct mono now = env_mono(g->env);
    struct mono last = g->election.transfer;
    if (last.ns != 0 && now.ns - last.ns < USER_TRANSFER_NS) return false;
    g->election.transfer = now;
    return true;
}
