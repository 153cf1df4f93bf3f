/* group_query.c - the functions of group.h that report a group's condition and change nothing. */
#include <stdio.h>

#include "raft/core.h"
#include "raft/group_log.h"

bool group_leader_seen(const struct group *g)
{
    return g->election.leader_seen;
}

uint32_t group_epoch(const struct group *g)
{
    log_term term = log_vote(g->log).term, last = log_term_at(g->log, log_last(g->log));
    if (last > term) term = last;
    return group_is_empty(g) ? 0 : history_epoch_of(term);
}
log_index group_applied(const struct group *g)
{
    return g->pump.index;
}
log_index group_committed(const struct group *g)
{
    return g->committed;
}

log_index group_log_first(const struct group *g)
{
    return log_first(g->log);
}
uint64_t group_log_bytes(const struct group *g)
{
    return log_total_bytes(g->log);
}
struct group_times group_times(const struct group *g)
{
    uint64_t writing = io_oldest_write_ns(g), syncing = log_syncing_ns(g->log);
    return (struct group_times){.sync = log_sync_times(g->log),
                                .commit = &g->commit_times,
                                .apply = &g->apply_times,
                                .writing = writing > syncing ? writing : syncing,
                                .usual_sync = pace_usual_sync_ns(g),
                                .deferred_sync = g->o.deferred_sync_ns};
}

bool group_log_needs_entry(const struct group *g)
{
    return group_running(g) && g->snapshot.armed && snapshot_would_trim(g);
}

const char *group_log_unsynced_file(const struct group *g, log_index i)
{
    return log_unsynced_file(g->log, i);
}

bool group_log_full(const struct group *g)
{
    if (log_stuck(g->log)) return true;
    return log_full(g->log) && !(group_running(g) && snapshot_would_trim(g));
}
const char *group_member_name(const struct group *g, const struct core_server *s)
{
    const struct peer *p = group_peer(g, s->id);
    const char *now = s->id == g->self ? g->o.name : p == NULL ? NULL : p->member.name;
    return now == NULL || now[0] == 0 ? members_name(s->address) : now;
}

bool group_is_remote(const struct group *g, node_id id)
{
    const struct peer *p = group_peer(g, id);
    return id == g->self ? g->o.remote : p != NULL && p->remote;
}

static bool away(const struct group *g, node_id id)
{
    const struct peer *p = group_peer(g, id);
    return id != g->self && (p == NULL || !p->up);
}

/* Who is away may never come back, and then gives nobody a vote. */
static size_t standbys_there(const struct group *g)
{
    size_t there = 0;
    for (size_t k = 0; k < core_peek_servers(g->raft); k++) {
        struct core_server s = core_peek_server(g->raft, k);
        there += s.role != CORE_VOTER && !away(g, s.id) && !group_is_remote(g, s.id);
    }
    return there;
}

/* Until the change is committed, the other nodes may not know of the vote. */
static bool promotion_pending(const struct group *g, node_id id)
{
    const struct members_member *applied = members_find(&g->pump.conf, id);
    return core_peek_leads(g->raft) && core_peek_change_pending(g->raft) && applied != NULL &&
           applied->role != CORE_VOTER;
}

size_t group_members(const struct group *g, struct group_member *out, size_t max)
{
    if (!group_running(g)) return 0;
    size_t count = core_peek_servers(g->raft);
    bool grows = membership_grows(core_peek_voters(g->raft), standbys_there(g));
    if (count > max) count = max;
    for (size_t k = 0; k < count; k++) {
        struct core_server s = core_peek_server(g->raft, k);
        out[k].id = s.id;
        out[k].voter = s.role == CORE_VOTER;
        out[k].away = away(g, s.id);
        out[k].remote = group_is_remote(g, s.id);
        out[k].waits = out[k].voter ? promotion_pending(g, s.id) : !out[k].remote && grows;
        snprintf(out[k].name, sizeof out[k].name, "%s", group_member_name(g, &s));
    }
    return count;
}

bool group_peers_are_stateless(const struct group *g)
{
    if (!group_running(g)) return false;
    size_t count = 0;
    LIST_FOREACH (const struct peer, p, &g->peers, node) {
        if (!p->up || p->remote || !core_peek_member(g->raft, p->id)) continue;
        if (!p->pace.stateless) return false;
        count++;
    }
    return count != 0;
}

size_t group_first_members(const struct group *g, struct group_member *out, size_t max)
{
    const struct log_facts *f = log_facts(g->log);
    struct conf c;
    if (f->config_index != 1 || members_decode(f->config, f->config_bytes, 1, &c) != 0) return 0;
    size_t count = c.count < max ? c.count : max;
    for (size_t k = 0; k < count; k++) {
        out[k] =
            (struct group_member){.id = c.members[k].id, .voter = c.members[k].role == CORE_VOTER};
        snprintf(out[k].name, sizeof out[k].name, "%s", c.members[k].name);
    }
    return count;
}

size_t group_peers(const struct group *g, struct group_peer_status *out, size_t max)
{
    size_t count = 0;
    uint64_t now = env_mono(g->env).ns;
    LIST_FOREACH (const struct peer, p, &g->peers, node) {
        if (count == max) break;
        if (group_running(g) && !core_peek_member(g->raft, p->id)) continue;
        uint64_t silent = now > p->heard.ns ? now - p->heard.ns : 1;
        if (p->heard.ns == 0) silent = 0;
        out[count++] = (struct group_peer_status){.id = p->id,
                                                  .match = p->acked,
                                                  .committed = p->pace.committed,
                                                  .up = p->up,
                                                  .silent_ns = silent,
                                                  .rtt_ns = pace_peer_rtt_ns(p),
                                                  .sync_ns = p->pace.sync_ns};
    }
    return count;
}
