/* membership.c - see membership.h.
 *
 * Joining: a node without a place in its own configuration asks all peers, twice a second -> the
 * leader adds it (SPARE: libraft sends such a server nothing), makes it a STANDBY, which gets the
 * log; it is near the end for two seconds -> VOTER, if that makes the number of voters odd, or if
 * two are ready: an even number survives no more failures than the odd one below it. Each step is a
 * configuration in the log, and the next one waits until our pump has passed it.
 *
 * A lost disk: its node comes with another id. What the old id promised is forgotten, so that one
 * goes first, then the new one comes (raft.md 7.3): three voters, one gone, never need more than
 * the two that work.
 *
 * Four voters survive no more failures than three, and need one node more for each commit: when the
 * fifth was removed and nobody has come for a minute, one of the four goes on as a standby.
 *
 * A voter that is away gives its vote to a standby that is there. Two of five that are away for ten
 * minutes lose theirs, so that the three who stay survive another failure. Two that announce a
 * planned stop lose theirs at once, as when a StatefulSet shrinks.
 *
 * A remote node is never promoted, and keeps its place however long it is away. It has a vote only
 * after a failover; when it calls itself remote again, the main site takes that vote back.
 *
 * Removal: by command, or when it is down and a majority of the voters report that their configs
 * no longer name it (cluster/known_nodes.h). The removed server gets nothing any more, not even
 * that entry: it is told so on the control lane, says it in its log, and is quiet from then on. One
 * that was away meanwhile misses its leader, and asks. */
#include "raft/membership.h"

#include <raft.h>
#include <string.h>

#include "raft/core.h"
#include "store/base/bug.h"
#include "store/base/levels.h"
#include "store/base/limits.h"
#include "store/base/logger.h"

#define LOOK_NS (100 * NS_PER_MS)
#define ASK_NS (500 * NS_PER_MS)
#define LEADERLESS_NS (2 * NS_PER_S) /* then a member asks whether it still is one */
#define LIVE_NS (1 * NS_PER_S)       /* keepalives come every 75 ms */
#define WANTS_NS (3 * NS_PER_S)      /* a few questions of a candidate */
#define NEAR_ENTRIES 64
#define NEAR_NS (2 * NS_PER_S)
#define SETTLED_SHARE 10 /* of absent_ns */
#define LEAVING_NS (250 * NS_PER_MS) /* Nodes that stop together have all announced it by then. */
#define APART_NS (10 * NS_PER_S)
#define UNNAMED_DOWN_NS (3 * NS_PER_S) /* Down for this long, an unnamed member is removed. */
#define UNWANTED_NS (30 * NS_PER_S) /* whoever commanded it says so again */

static_assert(MEMBERSHIP_COUNT_MAX > LIMIT_VOTERS && MEMBERSHIP_COUNT_MAX <= CONF_MEMBERS_MAX,
              "a place for standbys");

/* ---- what to do next ---- */

static size_t voters_of(const struct membership_view *v, node_id without, size_t *live)
{
    size_t count = 0;
    *live = 0;
    for (size_t k = 0; k < v->count; k++) {
        const struct membership_one *m = &v->members[k];
        if (m->role != CORE_VOTER || m->id == without) continue;
        count++;
        *live += m->self || m->live;
    }
    return count;
}

/* Those who stay must be able to commit the change, and what comes after it. */
static bool may_remove(const struct membership_view *v, node_id id)
{
    size_t live, voters = voters_of(v, id, &live);
    return live > voters / 2;
}

static struct membership_move move_of(enum membership_step step, const struct membership_one *m)
{
    return (struct membership_move){.step = step, .id = m->id, .name = m->name};
}

static struct membership_move next_removal(const struct membership_view *v)
{
    for (size_t k = 0; k < v->count; k++) {
        const struct membership_one *m = &v->members[k];
        if (m->id != v->unwanted || !may_remove(v, m->id)) continue;
        return move_of(m->self ? MEMBERSHIP_HAND_OVER : MEMBERSHIP_REMOVE, m);
    }
    return (struct membership_move){0};
}

/* A member whose name another id has now. */
static struct membership_move next_replaced(const struct membership_view *v)
{
    for (size_t k = 0; k < v->count; k++) {
        const struct membership_one *m = &v->members[k];
        for (size_t c = 0; c < v->candidates_count; c++) {
            bool same = strcmp(v->candidates[c].name, m->name) == 0;
            if (same && !m->self && !m->live && may_remove(v, m->id))
                return move_of(MEMBERSHIP_REMOVE, m);
        }
    }
    return (struct membership_move){0};
}

static struct membership_move next_standby(const struct membership_view *v)
{
    for (size_t k = 0; k < v->count; k++) {
        const struct membership_one *m = &v->members[k];
        if (m->role == CORE_SPARE && m->live) return move_of(MEMBERSHIP_STANDBY, m);
    }
    return (struct membership_move){0};
}

bool membership_grows(size_t voters, size_t standbys)
{
    size_t needed = voters % 2 != 0 ? 2 : 1;
    return standbys >= needed && voters + needed <= LIMIT_VOTERS;
}

static bool can_get_a_vote(const struct membership_one *m)
{
    return m->role == CORE_STANDBY && m->ready && m->live && !m->remote && !m->leaving;
}

static struct membership_move next_promotion(const struct membership_view *v)
{
    const struct membership_one *first = NULL;
    size_t live, voters = voters_of(v, 0, &live), ready = 0;
    bool remote_votes = false;
    for (size_t k = 0; k < v->count; k++) {
        const struct membership_one *m = &v->members[k];
        remote_votes |= m->role == CORE_VOTER && m->remote;
        if (!can_get_a_vote(m)) continue;
        if (first == NULL) first = m;
        ready++;
    }
    /* For one of three that is away, and before that one loses its vote: of two voters none could
     * be lost, whoever else is there. */
    bool instead = (voters == 3 && live == 2) || (remote_votes && (voters == 1 || voters == 3));
    if (first == NULL || !(instead || membership_grows(voters, ready)))
        return (struct membership_move){0};
    return move_of(MEMBERSHIP_PROMOTE, first);
}

static struct membership_move next_remote(const struct membership_view *v)
{
    for (size_t k = 0; k < v->count; k++) {
        const struct membership_one *m = &v->members[k];
        if (m->role != CORE_VOTER || !m->remote || !may_remove(v, m->id)) continue;
        return move_of(m->self ? MEMBERSHIP_HAND_OVER : MEMBERSHIP_DEMOTE, m);
    }
    return (struct membership_move){0};
}

/* A voter that is away, where a standby can have its vote, or the others are an odd number without
 * it: else the next one to stop would stop them all. Of five, two that are gone. They are voters
 * again when they come back. */
static struct membership_move next_away(const struct membership_view *v)
{
    const struct membership_one *away = NULL;
    size_t live, voters = voters_of(v, 0, &live), ready = 0, gone = 0;
    for (size_t k = 0; k < v->count; k++) {
        const struct membership_one *m = &v->members[k];
        ready += can_get_a_vote(m);
        gone += m->role == CORE_VOTER && m->gone;
        if (m->role == CORE_VOTER && !m->self && !m->live && may_remove(v, m->id)) away = m;
    }
    bool needed = voters % 2 != 0 && ready == 0 && gone < 2; /* without it were an even number */
    if (away == NULL || voters < 3 || needed) return (struct membership_move){0};
    return move_of(MEMBERSHIP_DEMOTE, away);
}

/* Takes the votes of two of five that leave, one after the other, while they may still be needed to
 * commit that. If fewer than two would stay, the whole cluster is stopping. */
static struct membership_move next_leaving(const struct membership_view *v)
{
    const struct membership_one *chosen = NULL;
    size_t voters = 0;
    size_t leaving = 0;
    for (const struct membership_one *m = v->members; m < v->members + v->count; m++) {
        voters += m->role == CORE_VOTER;
        if (m->role != CORE_VOTER || !m->leaving) continue;
        leaving++;
        if (!m->self && may_remove(v, m->id) && (chosen == NULL || chosen->live)) chosen = m;
    }
    if (chosen == NULL || voters <= 3 || voters - leaving < 2 || voters - leaving > 3)
        return (struct membership_move){0};
    return move_of(MEMBERSHIP_DEMOTE, chosen);
}

/* The one that is missed least; nobody while another one catches up. */
static struct membership_move next_demotion(const struct membership_view *v)
{
    const struct membership_one *chosen = NULL;
    size_t live, voters = voters_of(v, 0, &live);
    if (!v->settled || voters < 4 || voters % 2 != 0) return (struct membership_move){0};
    for (size_t k = 0; k < v->count; k++) {
        const struct membership_one *m = &v->members[k];
        if (m->role != CORE_VOTER && m->live && !m->remote) return (struct membership_move){0};
        if (m->role != CORE_VOTER || m->self || !may_remove(v, m->id)) continue;
        if (chosen == NULL || chosen->live >= m->live) chosen = m;
    }
    if (chosen == NULL) return (struct membership_move){0};
    return move_of(MEMBERSHIP_DEMOTE, chosen);
}

/* All places are taken: one that has no vote and may never come back gives its own. */
static struct membership_move next_place(const struct membership_view *v)
{
    for (size_t k = 0; k < v->count; k++) {
        const struct membership_one *m = &v->members[k];
        if (m->role != CORE_VOTER && m->gone && !m->remote) return move_of(MEMBERSHIP_REMOVE, m);
    }
    return (struct membership_move){0};
}

/* Not beside a member of the same name: that one goes first. */
static struct membership_move next_candidate(const struct membership_view *v)
{
    for (size_t c = 0; c < v->candidates_count; c++) {
        bool taken = false;
        for (size_t k = 0; k < v->count; k++) {
            taken |= strcmp(v->members[k].name, v->candidates[c].name) == 0;
        }
        if (taken && !BUG(PROMOTE_BEFORE_REMOVE)) continue;
        return v->count < MEMBERSHIP_COUNT_MAX ? move_of(MEMBERSHIP_ADD, &v->candidates[c])
                                               : next_place(v);
    }
    return (struct membership_move){0};
}

struct membership_move membership_next(const struct membership_view *v)
{
    static struct membership_move (*const rows[])(const struct membership_view *) = {
        next_removal,   next_replaced, next_standby, next_promotion,
        next_candidate, next_remote,   next_away,    next_leaving,
        next_demotion};
    static struct membership_move (*const late[])(const struct membership_view *) = {
        next_removal,  next_standby, next_promotion, next_candidate,
        next_replaced, next_remote,  next_away,      next_leaving,
        next_demotion};
    for (size_t k = 0; k < ARRAY_COUNT(rows); k++) {
        struct membership_move move = (BUG(PROMOTE_BEFORE_REMOVE) ? late : rows)[k](v);
        if (move.step != MEMBERSHIP_NONE) return move;
    }
    return (struct membership_move){0};
}

/* ---- what there is ---- */

static bool since(const struct group *g, struct mono at, uint64_t ns)
{
    return at.ns != 0 && env_mono(g->env).ns - at.ns < ns;
}

static bool is_live(const struct group *g, const struct peer *p)
{
    return p != NULL && p->up && since(g, p->heard, LIVE_NS);
}

static bool is_gone(struct group *g, node_id id)
{
    const struct peer *p = group_peer(g, id);
    uint64_t limit_ns = g->o.absent_ns;
    return id != g->self && (p == NULL || !since(g, p->heard, limit_ns)) &&
           !since(g, g->membership.leads_since, limit_ns);
}

static void view_members(struct group *g, struct membership_view *v)
{
    uint64_t now = env_mono(g->env).ns;
    for (size_t k = 0; k < core_peek_servers(g->raft) && k < CONF_MEMBERS_MAX; k++) {
        struct core_server s = core_peek_server(g->raft, k);
        const struct peer *p = group_peer(g, s.id);
        struct mono leaving = p != NULL ? p->member.leaving_since : (struct mono){0};
        if (s.id == g->self) leaving = g->membership.leaving_since;
        v->members[v->count++] = (struct membership_one){
            .id = s.id,
            .name = group_member_name(g, &s),
            .role = s.role,
            .self = s.id == g->self,
            .live = is_live(g, p),
            .gone = is_gone(g, s.id),
            .leaving = leaving.ns != 0 && !since(g, leaving, LEAVING_NS),
            .remote = group_is_remote(g, s.id),
            .ready = p != NULL && p->member.near_since.ns != 0 &&
                     now - p->member.near_since.ns >= NEAR_NS,
        };
    }
}

static void view_candidates(struct group *g, struct membership_view *v)
{
    LIST_FOREACH (const struct peer, p, &g->peers, node) {
        if (v->candidates_count == ARRAY_COUNT(v->candidates)) return;
        if (p->member.name[0] == '\0' || core_peek_member(g->raft, p->id)) continue;
        if (!is_live(g, p) || !since(g, p->member.wants_in, WANTS_NS)) continue;
        v->candidates[v->candidates_count++] =
            (struct membership_one){.id = p->id, .name = p->member.name, .live = true};
    }
}

/* Whoever is to vote must not hold up what commits. */
static void look_who_is_near(struct group *g)
{
    log_index last = core_peek_last(g->raft);
    LIST_FOREACH (struct peer, p, &g->peers, node) {
        bool near = is_live(g, p) && p->acked != 0 && p->acked + NEAR_ENTRIES >= last;
        if (!near)
            p->member.near_since.ns = 0;
        else if (p->member.near_since.ns == 0)
            p->member.near_since = env_mono(g->env);
    }
}

/* ---- changing ---- */

/* CONFTERM (raft.md 7.1). Two changes of two leaders, neither committed, can each have a majority
 * of its own, without a node in common. So a leader first commits an entry of its own term, and
 * with it whatever configuration it found: libraft takes one that it has loaded for committed. */
static bool may_change(const struct group *g)
{
    if (BUG(CHANGE_WITHOUT_OWN_TERM)) return core_peek_leads(g->raft) && g->guard.leading;
    log_index commit = core_peek_commit(g->raft);
    return group_leads(g) && core_peek_term_at(g->raft, commit) == core_peek_term(g->raft) &&
           !core_peek_change_pending(g->raft) && g->pump.index >= core_peek_conf_index(g->raft);
}

/* Its bytes are kept among the log's facts when the log is cut. */
static bool has_room(const struct group *g, const char *name)
{
    size_t bytes = 9, each = 8 + 17 + 1 + 1;
    for (size_t k = 0; k < core_peek_servers(g->raft); k++) {
        bytes += each + strlen(members_name(core_peek_server(g->raft, k).address));
    }
    return bytes + each + strlen(name) <= sizeof((struct log_facts *)NULL)->config;
}

static void nobody_is_near(struct group *g)
{
    LIST_FOREACH (struct peer, peer, &g->peers, node) {
        peer->member.near_since.ns = 0;
    }
}

/* What came of it the configuration tells that our pump passes. Who was to be promoted and didn't
 * answer comes again later: others have their turn. */
static void changed(struct raft_change *req, int status)
{
    struct group *g = req->data;
    g->membership.changing = false;
    if (status != 0) nobody_is_near(g);
}

static const char *const step_texts[] = {
    [MEMBERSHIP_ADD] = "adding node",
    [MEMBERSHIP_STANDBY] = "starting replication to node",
    [MEMBERSHIP_PROMOTE] = "giving a vote to node",
    [MEMBERSHIP_DEMOTE] = "taking the vote from node",
    [MEMBERSHIP_REMOVE] = "removing node",
};

static int change_core(struct group *g, const struct membership_move *m)
{
    struct raft_change *req = g->membership.change;
    char address[CONF_ADDRESS_BYTES];
    switch (m->step) {
    case MEMBERSHIP_ADD:
        members_address(m->id, m->name, address);
        return raft_add(g->raft, req, m->id, address, changed);
    case MEMBERSHIP_STANDBY:
    case MEMBERSHIP_DEMOTE:
        return raft_assign(g->raft, req, m->id, RAFT_STANDBY, changed);
    case MEMBERSHIP_PROMOTE:
        return raft_assign(g->raft, req, m->id, RAFT_VOTER, changed);
    case MEMBERSHIP_REMOVE:
        return raft_remove(g->raft, req, m->id, changed);
    case MEMBERSHIP_NONE:
    case MEMBERSHIP_HAND_OVER:
        break;
    }
    CHECK(false);
    return 0;
}

static void change(struct group *g, const struct membership_move *m)
{
    struct membership *ms = &g->membership;
    if (m->step == MEMBERSHIP_ADD && !has_room(g, m->name)) {
        if (ms->full == 0)
            LOG_CODE(WRN, LOG_MEMBER,
                     "Cannot add node %s: the names of all members together are too long. Use "
                     "shorter server names",
                     m->name);
        ms->full = 1;
        return;
    }
    if (ms->change == NULL) ms->change = check_alloc(sizeof *ms->change);
    ms->change->data = g;
    LOG(INF, "Membership change: %s %s (%016llx)", step_texts[m->step], m->name,
        (unsigned long long)m->id);
    ms->changing = true;
    /* Who died a moment ago still looks alive. With its vote the others might be no majority, and
     * nobody could lead to take it back: so it gets the vote when it acknowledges this. */
    if (m->step == MEMBERSHIP_PROMOTE) io_barrier(g);
    io_enter(g);
    int rc = change_core(g, m);
    io_leave(g);
    if (rc != 0) ms->changing = false; /* the core's own checks: the next look tries again */
    group_after(g);
}

/* Keepalives are answered from memory, whatever the disk does. A change that those who stay can't
 * commit could not be taken back either: so most of them store an entry first. */
static bool can_do_without(struct group *g, node_id id)
{
    struct membership *ms = &g->membership;
    size_t voters = 0, have = 0;
    if (ms->proof == 0) {
        ms->proof = core_peek_last(g->raft) + 1;
        io_barrier(g);
    }
    for (size_t k = 0; k < core_peek_servers(g->raft); k++) {
        struct core_server s = core_peek_server(g->raft, k);
        const struct peer *p = group_peer(g, s.id);
        if (s.role != CORE_VOTER || s.id == id) continue;
        voters++;
        have += s.id == g->self || (p != NULL && p->acked >= ms->proof);
    }
    return have > voters / 2;
}

static size_t absent_for(struct group *g, node_id id)
{
    size_t count = g->membership.absent == id && core_peek_voter(g->raft, g->self);
    LIST_FOREACH (const struct peer, p, &g->peers, node) {
        bool says = p->member.absent == id && since(g, p->member.absent_said, WANTS_NS);
        /* Older versions also report members that their routes have never named. */
        if (p->level < LEVEL_KNOWN_NODES) says = says && is_gone(g, id);
        count += says && core_peek_voter(g->raft, p->id);
    }
    return count;
}

/* A config that is being rolled out never is enough: who is left out must be gone, too. */
static void look_who_is_absent(struct group *g)
{
    struct membership *ms = &g->membership;
    for (size_t k = 0; k < core_peek_servers(g->raft) && ms->unwanted == 0; k++) {
        node_id id = core_peek_server(g->raft, k).id;
        const struct peer *p = group_peer(g, id);
        if (p == NULL || p->up || (since(g, p->left, UNNAMED_DOWN_NS) && !is_gone(g, id))) continue;
        if (absent_for(g, id) <= core_peek_voters(g->raft) / 2) continue;
        LOG(INF,
            "Node %s is down, and the routes of a majority no longer name it; it will be removed",
            members_name(core_peek_server(g->raft, k).address));
        ms->unwanted = id;
        ms->unwanted_since = env_mono(g->env);
    }
}

/* Members hear each other all the time, and who wants to be one asks. Silence is that of a leader
 * without followers, which would take clients' data beside us: nodes that each ran alone once. */
static void look_who_is_apart(struct group *g)
{
    LIST_FOREACH (struct peer, p, &g->peers, node) {
        bool known = p->member.name[0] == 0 || core_peek_member(g->raft, p->id);
        if (known || !p->up || p->member.apart || since(g, p->heard, APART_NS)) continue;
        if (since(g, g->membership.leads_since, APART_NS)) continue;
        p->member.apart = true;
        LOG_CODE(ERR, LOG_MEMBER,
                 "Node %s is connected, but no member here: it was removed, or has data of its own "
                 "from running alone. To add it, stop it and empty its store folder",
                 p->member.name);
    }
}

static bool is_settled(struct group *g)
{
    struct membership *ms = &g->membership;
    uint64_t limit_ns = g->o.absent_ns / SETTLED_SHARE;
    size_t voters = core_peek_voters(g->raft);
    if (voters != ms->voters) ms->voters_since = env_mono(g->env);
    ms->voters = voters;
    return !since(g, ms->voters_since, limit_ns) && !since(g, ms->leads_since, limit_ns);
}

static void lead(struct group *g)
{
    struct membership *ms = &g->membership;
    bool settled = is_settled(g);
    look_who_is_near(g);
    if (ms->unwanted != 0 && !since(g, ms->unwanted_since, UNWANTED_NS)) ms->unwanted = 0;
    if (!core_peek_member(g->raft, ms->unwanted)) ms->unwanted = 0;
    look_who_is_absent(g);
    look_who_is_apart(g);
    if (ms->changing || g->handover.active || core_peek_transfer(g->raft) != 0) return;
    if (core_peek_promotes(g->raft) || !may_change(g) || !lease_allows_membership_change(g)) return;
    struct membership_view v = {.unwanted = ms->unwanted, .settled = settled};
    view_members(g, &v);
    view_candidates(g, &v);
    struct membership_move move = membership_next(&v);
    if (move.step == MEMBERSHIP_REMOVE && !can_do_without(g, move.id)) return;
    ms->proof = 0;
    if (move.step == MEMBERSHIP_NONE) return;
    if (move.step == MEMBERSHIP_HAND_OVER)
        group_handover(g, 0, NULL, NULL);
    else
        change(g, &move);
}

/* ---- what members and others tell each other ---- */

/* A standby's core never gives its leader up: the last word counts. */
static bool led(struct group *g)
{
    uint64_t age_ms = core_peek_timer_age_ms(g->raft, io_now_ms(g));
    return core_peek_leads(g->raft) ||
           (guard_leader(g) != 0 && age_ms < core_peek_election_ms(g->raft));
}

static void ask(struct group *g)
{
    struct membership *ms = &g->membership;
    struct mono now = env_mono(g->env);
    bool rejoins = g->o.rejoin && !g->election.leader_seen;
    bool member = core_peek_member(g->raft, g->self) && !rejoins;
    if (led(g) || ms->led.ns == 0) ms->led = now;
    if (member && now.ns - ms->led.ns < LEADERLESS_NS) return;
    struct rpc m = {.type = RPC_JOIN, .index = core_peek_conf_index(g->raft)};
    if (member) m.flags |= RPC_MEMBER;
    LIST_FOREACH (struct peer, p, &g->peers, node) {
        if (p->up) io_send(g, p, &m, false);
    }
}

static void tell_absent(struct group *g)
{
    node_id leader = guard_leader(g);
    struct peer *p = leader == 0 ? NULL : group_peer(g, leader);
    if (g->membership.absent == 0 || p == NULL || !p->up) return;
    struct rpc m = {.type = RPC_ABSENT, .candidate = g->membership.absent};
    io_send(g, p, &m, false);
}

static void tell_leaving(struct group *g)
{
    if (g->membership.leaving_since.ns == 0) return;
    struct rpc m = {.type = RPC_LEAVING, .candidate = g->self};
    LIST_FOREACH (struct peer, p, &g->peers, node) {
        if (p->up && p->level >= LEVEL_LEAVING) io_send(g, p, &m, false);
    }
}

static void tell_removed(struct group *g, struct peer *p, log_index index)
{
    struct rpc m = {.type = RPC_NO_MEMBER, .index = index};
    io_send(g, p, &m, false);
}

static void asked(struct group *g, struct peer *p, const struct rpc *m)
{
    if (core_peek_member(g->raft, p->id)) return;
    if ((m->flags & RPC_MEMBER) == 0) {
        p->member.wants_in = env_mono(g->env);
        return;
    }
    log_index index = core_peek_conf_index(g->raft);
    if (group_leads(g) && may_change(g) && m->index < index) tell_removed(g, p, index);
}

static void told(struct group *g, const struct rpc *m)
{
    bool member = core_peek_member(g->raft, g->self);
    if (g->membership.removed != 0 || m->index == 0) return;
    if (member && m->index <= core_peek_conf_index(g->raft)) return; /* of an earlier time */
    g->membership.removed = m->index;
    core_peek_forget_leader(g->raft);
    LOG_CODE(ERR, LOG_MEMBER,
             "This node was removed from the cluster at entry %llu. It restarts without JetStream "
             "data and forwards its clients' requests to the members",
             (unsigned long long)m->index);
}

void membership_recv(struct group *g, struct peer *p, const struct rpc *m)
{
    if (m->type == RPC_JOIN) {
        asked(g, p, m);
    } else if (m->type == RPC_ABSENT) {
        p->member.absent = m->candidate;
        p->member.absent_said = env_mono(g->env);
    } else if (m->type == RPC_LEAVING) {
        if (p->member.leaving_since.ns == 0) p->member.leaving_since = env_mono(g->env);
    } else {
        told(g, m);
    }
}

/* ---- from the group ---- */

void membership_tick(struct group *g)
{
    struct membership *ms = &g->membership;
    uint64_t now_ns = env_mono(g->env).ns;
    if (ms->removed != 0) return;
    if (now_ns >= ms->look_due.ns) {
        ms->look_due.ns = now_ns + LOOK_NS;
        /* After a stall every peer looks silent until its messages are read. */
        if (core_peek_leads(g->raft) && !pace_just_stalled(g)) lead(g);
    }
    if (now_ns < ms->ask_due.ns || g->raft == NULL) return;
    ms->ask_due.ns = now_ns + ASK_NS;
    ask(g);
    tell_absent(g);
    tell_leaving(g);
}

void membership_leave(struct group *g)
{
    if (g->membership.leaving_since.ns != 0 || !group_running(g)) return;
    g->membership.leaving_since = env_mono(g->env);
    tell_leaving(g);
}

void membership_reset(struct group *g)
{
    g->membership.changing = false;
    g->membership.unwanted = 0;
    g->membership.proof = 0;
    g->membership.leads_since = env_mono(g->env);
    nobody_is_near(g);
}

static void log_change(const struct conf *before, const struct conf *now)
{
    static const char *const roles[] = {[CORE_STANDBY] =
                                            "is a standby (receives the log, has no vote)",
                                        [CORE_VOTER] = "is a voter",
                                        [CORE_SPARE] = "was added and waits for replication"};
    for (size_t k = 0; k < now->count; k++) {
        const struct members_member *m = &now->members[k];
        const struct members_member *old = members_find(before, m->id);
        if (old == NULL || old->role != m->role)
            LOG(INF, "Node %s (%016llx) %s as of entry %llu", m->name, (unsigned long long)m->id,
                roles[m->role], (unsigned long long)now->index);
    }
    for (size_t k = 0; k < before->count; k++) {
        const struct members_member *m = &before->members[k];
        if (members_find(now, m->id) == NULL)
            LOG(INF, "Node %s (%016llx) was removed from the cluster at entry %llu", m->name,
                (unsigned long long)m->id, (unsigned long long)now->index);
    }
}

void membership_applied(struct group *g, const struct conf *before, const struct conf *now)
{
    lease_membership_changed(g);
    if (before->index == 0) return;
    log_change(before, now);
    if (!core_peek_leads(g->raft)) return;
    for (size_t k = 0; k < before->count; k++) {
        struct peer *p = group_peer(g, before->members[k].id);
        /* A leader that replays its log may pass the removal of a node that has rejoined since. */
        bool removed =
            p != NULL && members_find(now, p->id) == NULL && !core_peek_member(g->raft, p->id);
        if (removed) tell_removed(g, p, now->index);
    }
}
