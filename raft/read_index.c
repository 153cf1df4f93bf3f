/* read_index.c - see read_index.h.
 *
 * Leader: an entry of its own term is committed -> note the commit index C, ask the voters "is your
 * term still at most mine?" -> a majority says yes to this very round -> C is safe -> applied to C:
 * done. Follower: asks the leader for such a C, with all that waits; ask_received may save the
 * round. A change of leader or term, a lost answer: everything asked goes back to waiting, and is
 * asked again. Reads that come in during a round belong to the next one: what they must see may be
 * newer than C.
 *
 * With a lease (lease.h) a read knows its index at once. If that entry is not applied yet, the read
 * joins a round as well, since the entry may never commit; the first of the two ends its wait. */
#include "raft/read_index.h"

#include "raft/core.h"
#include "store/base/bug.h"

#define RETRY_NS (200 * NS_PER_MS) /* answers come from memory */

void read_index_init(struct group *g)
{
    list_init(&g->reads.waiting);
    list_init(&g->reads.asked);
    list_init(&g->reads.applying);
}

void read_index_free(struct group *g)
{
    list_splice(&g->reads.waiting, &g->reads.asked);
    list_splice(&g->reads.waiting, &g->reads.applying);
    while (list_pop_front(&g->reads.waiting) != NULL)
        continue;
}

void read_index_start(struct group *g, struct read_index *r)
{
    r->index = lease_read_index(g);
    list_push_back(&g->reads.waiting, &r->node);
    group_wake(g);
}

void read_index_cancel(struct read_index *r)
{
    list_remove(&r->node);
}

struct read_counts read_index_counts(const struct group *g)
{
    return g->reads.counts;
}

static void asks_move(struct group *g, enum read_ask_state from, enum read_ask_state to)
{
    LIST_FOREACH (struct peer, peer, &g->peers, node) {
        struct read_ask *a = &peer->ask;
        if (a->state == from) a->state = to;
    }
}

void read_index_restart(struct group *g)
{
    struct reads *r = &g->reads;
    list_splice(&r->asked, &r->waiting); /* the older ones first */
    list_splice(&r->waiting, &r->asked);
    r->round = false;
    r->leader = 0;
    asks_move(g, READ_ASK_ASKED, READ_ASK_NONE); /* their nodes see the change, too */
    asks_move(g, READ_ASK_WAITS, READ_ASK_NONE);
    group_wake(g);
}

/* The first that may see its answer: one that waits for our own batches holds up no others. */
static struct read_index *ready(struct group *g)
{
    LIST_FOREACH (struct read_index, read, &g->reads.applying, node) {
        if (read->index > g->pump.index) return NULL;
        if (propose_passed(g, read->own) || g->propose.paused) return read;
    }
    return NULL;
}

/* Takes reads out of the rounds, oldest first, when the index that the lease gave is applied. */
static void leased_served(struct group *g)
{
    struct reads *r = &g->reads;
    for (;;) {
        struct list_node *n = list_first(list_empty(&r->asked) ? &r->waiting : &r->asked);
        if (n == NULL || CONTAINER_OF(n, struct read_index, node)->index > g->pump.index) return;
        list_remove(n);
        list_push_back(&r->applying, n);
        r->counts.by_lease++;
    }
}

void read_index_applied(struct group *g)
{
    if (group_awaits_checkpoint(g)) return; /* where its state stands is nothing that can be read */
    leased_served(g);
    for (struct read_index *read; (read = ready(g)) != NULL;) {
        list_remove(&read->node);
        read->done(read);
    }
}

static void asked_served(struct group *g, log_index index)
{
    struct reads *r = &g->reads;
    LIST_FOREACH (struct read_index, read_index, &r->asked, node) {
        read_index->index = index;
        r->counts.by_round++;
    }
    list_splice(&r->applying, &r->asked);
}

/* ---- leader ---- */

/* Returns true if this node and the peers whose answers have the flag are a majority. */
static bool majority(struct group *g, enum rpc_flag flag)
{
    size_t yes = core_peek_voter(g->raft, g->self);
    LIST_FOREACH (struct peer, p, &g->peers, node) {
        yes += (p->ask.answer & flag) != 0 && core_peek_voter(g->raft, p->id);
    }
    return yes > core_peek_voters(g->raft) / 2;
}

static void round_done(struct group *g)
{
    struct reads *r = &g->reads;
    bool leases = majority(g, RPC_LEASE) && lease_promise(g);
    log_index commit = core_peek_commit(g->raft);
    if (leases && r->renews) lease_take(g, r->term, commit);
    r->round = false;
    LIST_FOREACH (struct peer, p, &g->peers, node) {
        if (p->ask.state != READ_ASK_ASKED) continue;
        struct rpc m = {.type = RPC_READ_INDEX, .number = p->ask.number, .index = r->index};
        if (leases && p->ask.wants_lease && lease_grant(g, p, r->index)) {
            m.type = RPC_LEASE_GRANT;
            m.term = r->term;
            m.index = commit;
        }
        p->ask.state = READ_ASK_NONE;
        io_send(g, p, &m, false);
    }
    asked_served(g, r->index);
    group_wake(g); /* the next round; and done is called outside of this stack */
}

static bool wanted(struct group *g)
{
    if (!list_empty(&g->reads.waiting) || lease_is_due(g)) return true;
    LIST_FOREACH (struct peer, peer, &g->peers, node) {
        if (peer->ask.state == READ_ASK_WAITS) return true;
    }
    return false;
}

/* Also again: an answer to the first of them is one to this round, however late it comes. */
static void probes_send(struct group *g)
{
    struct reads *r = &g->reads;
    struct rpc m = {.type = RPC_READ_PROBE, .term = r->term, .number = r->number};
    r->since = env_mono(g->env);
    for (size_t k = 0; k < core_peek_servers(g->raft); k++) {
        struct core_server s = core_peek_server(g->raft, k);
        if (s.id == g->self || s.role != CORE_VOTER) continue;
        io_send(g, group_peer_make(g, s.id), &m, false);
    }
}

static void round_start(struct group *g)
{
    struct reads *r = &g->reads;
    r->round = true;
    r->renews = lease_ask(g);
    r->number++;
    r->term = core_peek_term(g->raft);
    r->index = core_peek_commit(g->raft);
    list_splice(&r->asked, &r->waiting);
    asks_move(g, READ_ASK_WAITS, READ_ASK_ASKED);
    LIST_FOREACH (struct peer, peer, &g->peers, node) {
        peer->ask.answer = 0;
    }
    probes_send(g);
    if (BUG(READ_WITHOUT_ROUND) || majority(g, RPC_YES)) round_done(g);
}

/* The commit index of a new leader may be older than what its predecessor acknowledged, until an
 * entry of its own term is committed. */
static bool own_term_committed(struct group *g)
{
    if (BUG(READ_WITHOUT_OWN_TERM)) return true;
    log_index commit = core_peek_commit(g->raft);
    return core_peek_term_at(g->raft, commit) == core_peek_term(g->raft);
}

static void leader_turn(struct group *g)
{
    struct reads *r = &g->reads;
    if (r->round) {
        if (env_mono(g->env).ns - r->since.ns > RETRY_NS) probes_send(g);
        return;
    }
    if (wanted(g) && own_term_committed(g)) round_start(g);
}

static void answer(struct group *g, struct peer *p, const struct rpc *m)
{
    struct reads *r = &g->reads;
    bool ours = r->round && core_peek_leads(g->raft) && core_peek_term(g->raft) == r->term &&
                m->term == r->term && m->number == r->number;
    if (!ours || !(m->flags & RPC_YES)) return;
    p->ask.answer = m->flags;
    if (majority(g, RPC_YES)) round_done(g);
}

/* Answers at once if the leader and the asker are a majority. A node asks only the leader of its
 * own term, after its reads began, so the request confirms that term. Leases always take a round. */
static void ask_received(struct group *g, struct peer *p, const struct rpc *m)
{
    if (!core_peek_leads(g->raft)) return; /* it asks again */
    if (p->ask.state != READ_ASK_NONE && p->ask.number == m->number) return; /* it did */
    /* A node on a restored volume learns from its first read whether a start that it has forgotten
     * had the same count. So that read must see such a start's first batch. The node asks again. */
    if (p->ask.relinked && p->ask.first_batch > core_peek_commit(g->raft)) return;
    size_t yes = (size_t)core_peek_voter(g->raft, g->self) + core_peek_voter(g->raft, p->id);
    bool enough = yes > core_peek_voters(g->raft) / 2 || BUG(READ_ASKER_SUFFICES);
    if (m->type == RPC_READ_ASK && enough && own_term_committed(g)) {
        struct rpc a = {.type = RPC_READ_INDEX, .number = m->number};
        a.index = core_peek_commit(g->raft);
        io_send(g, p, &a, false);
        return;
    }
    p->ask.number = m->number;
    p->ask.wants_lease = m->type == RPC_LEASE_ASK;
    p->ask.state = READ_ASK_WAITS;
}

/* ---- follower ---- */

/* A question may be lost when its leader has just begun to lead. It is asked again as it was: what
 * came since waits for the next one, so that a late answer still counts. */
static void follower_turn(struct group *g)
{
    struct reads *r = &g->reads;
    node_id leader = guard_leader(g);
    struct peer *p = leader == 0 ? NULL : group_peer(g, leader);
    if (r->leader != 0 && r->leader != leader) read_index_restart(g);
    if (p == NULL || !p->up) return;
    if (r->leader == 0) {
        r->renews = lease_ask(g);
        if (list_empty(&r->waiting) && !r->renews) return;
        list_splice(&r->asked, &r->waiting);
        r->leader = leader;
        r->number++;
    } else if (env_mono(g->env).ns - r->since.ns <= RETRY_NS) {
        return;
    }
    r->since = env_mono(g->env);
    struct rpc m = {.type = r->renews ? RPC_LEASE_ASK : RPC_READ_ASK, .number = r->number};
    io_send(g, p, &m, false);
}

static void index_received(struct group *g, struct peer *p, const struct rpc *m)
{
    struct reads *r = &g->reads;
    if (r->leader != p->id || r->number != m->number) return;
    r->leader = 0;
    if (m->type == RPC_LEASE_GRANT) lease_take(g, m->term, m->index);
    asked_served(g, m->index);
    group_wake(g);
}

/* Answers at once, without waiting for the disk. The answer may be a promise for a lease, which
 * survives a restart because the file `leases` is already durable (lease.h). */
static void probe_received(struct group *g, struct peer *p, const struct rpc *m)
{
    struct rpc a = {.type = RPC_READ_ANSWER, .term = m->term, .number = m->number};
    if (core_peek_term(g->raft) <= m->term) a.flags = RPC_YES | (lease_promise(g) ? RPC_LEASE : 0);
    io_send(g, p, &a, false);
}

void read_index_turn(struct group *g)
{
    leased_served(g);
    if (core_peek_leads(g->raft))
        leader_turn(g);
    else
        follower_turn(g);
    read_index_applied(g);
}

void read_index_recv(struct group *g, struct peer *p, const struct rpc *m)
{
    switch (m->type) {
    case RPC_READ_PROBE:
        probe_received(g, p, m);
        break;
    case RPC_READ_ANSWER:
        answer(g, p, m);
        break;
    case RPC_READ_ASK:
    case RPC_LEASE_ASK:
        ask_received(g, p, m);
        break;
    case RPC_READ_INDEX:
    case RPC_LEASE_GRANT:
        index_received(g, p, m);
        break;
    default:
        CHECK(false);
    }
}
