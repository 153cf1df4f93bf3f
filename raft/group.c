/* group.c - see group.h.
 *
 * Everything that enters the core comes through here: messages, ticks, what became durable. After
 * each of them group_after looks at what libraft can't do itself, and the turn is woken: at its end
 * send callbacks run, batches become entries, read rounds start, streams send. Restart of the core
 * (CONF): its work stops, the log becomes idle, the core is closed and started again from the log;
 * the state machine stays where it is, entries that it has had are passed over. */
#include "raft/group.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft/core.h"
#include "raft/salvage.h"
#include "store/base/err.h"
#include "store/base/logger.h"

#define LOG_BYTES_DEFAULT GIB(16) /* 7/8 of it, which stay, are over ten minutes at 20 MB/s */
#define CHECK_NS (1 * NS_PER_S)
#define ABSENT_NS (600 * NS_PER_S)

/* ---- peers ---- */

struct peer *group_peer_make(struct group *g, node_id id)
{
    struct peer *p = group_peer(g, id);
    if (p != NULL) return p;
    CHECK(id != 0 && (!g->started || id != g->self));
    p = check_alloc(sizeof *p);
    p->group = g;
    p->id = id;
    p->left = g->opened; /* it may have been away since before that */
    bool up = g->o.transport.connected(g->o.transport.ctx, id);
    if (up) snapshot_peer_up(g, p);
    p->up = up;
    members_address(id, "", p->address);
    list_push_back(&g->peers, &p->node);
    peer_stream_init(p);
    return p;
}

/* A disk that was emptied never comes back as who it was. A node whose disk lasts no longer than
 * its process is somebody new after each start, for as long as this one runs. */
static void forget_who_is_gone(struct group *g)
{
    LIST_FOREACH_SAFE (struct peer, p, &g->peers, node) {
        bool needed = p->up || core_peek_member(g->raft, p->id) || p->stream.fetch.reading != 0;
        if (needed || env_mono(g->env).ns - p->left.ns < g->o.absent_ns) continue;
        list_remove(&p->node);
        peer_stream_reset(p);
        free(p);
    }
}

/* ---- after the core, and at the end of the turn ---- */

/* FIG8: results that waited go to the core, one per peer. */
static bool replay_stash(struct group *g)
{
    LIST_FOREACH (struct peer, p, &g->peers, node) {
        if (p->stashed == 0) continue;
        struct rpc m = {.type = RPC_APPEND_RESULT, .term = g->guard.lead_term, .index = p->stashed};
        p->stashed = 0;
        receive_deliver(g, p, &m);
        return true;
    }
    return false;
}

static bool hand_over(struct group *g)
{
    struct list_node *n = list_first(&g->io.held);
    if (n == NULL || !guard_delay(g, CONTAINER_OF(n, struct io_append, node)->last)) return false;
    io_finish_append(g);
    return true;
}

static bool deliver_late(struct group *g)
{
    struct rpc m;
    if (!guard_cand_due(g, &m)) return false;
    struct peer *p = group_peer(g, g->guard.late_from);
    if (p == NULL) return false;
    receive_deliver(g, p, &m);
    return true;
}

void group_after(struct group *g)
{
    if (!group_running(g)) return;
    do {
        if (core_peek_state(g->raft) == CORE_UNAVAILABLE)
            FATAL(EXIT_RAFT,
                  "Raft stopped with an internal error: %s. Restart this node and report the line "
                  "as a bug",
                  core_peek_error(g->raft));
        guard_leadership(g);
    } while (hand_over(g) || (!guard_fig8(g) && replay_stash(g)) || deliver_late(g));
    if (core_peek_commit(g->raft) > g->committed) g->committed = core_peek_commit(g->raft);
    pump_run(g);
}

/* Something came in from outside. */
static void stirred(struct group *g)
{
    group_after(g);
    group_wake(g);
}

static void announce(struct group *g)
{
    node_id leader = guard_leader(g);
    log_term term = core_peek_term(g->raft);
    bool self = group_leads(g);
    if (leader == g->told_leader && self == g->told_self && (term == g->told_term || leader == 0))
        return;
    if (leader != g->told_leader || term != g->told_term) read_index_restart(g);
    g->told_leader = leader;
    g->told_term = term;
    g->told_self = self;
    if (g->o.on_leader != NULL) g->o.on_leader(g->o.ctx, leader, term, self);
}

static void core_reset(struct group *g)
{
    io_stop(g);
    handles_close(&g->handles);
    g->guard = (struct guard){0};
    g->snapshot = (struct snapshot){0};
    membership_reset(g);
    g->catchup.claimed = 0;
    LIST_FOREACH (struct peer, p, &g->peers, node) {
        p->acked = p->stashed = 0;
        peer_stream_reset(p);
    }
    propose_leadership(g);
    read_index_restart(g);
}

/* Goes on when the log has nothing left to write. */
static void restart_step(struct group *g)
{
    if (!log_idle(g->log)) return;
    core_reset(g);
    g->restarting = false;
    io_start(g);
    LOG(INF, "Raft restarted at entry %llu to drop an uncommitted membership change",
        (unsigned long long)log_last(g->log));
}

void group_restart_core(struct group *g)
{
    g->restarting = true;
    group_wake(g);
}

/* Returns true if nothing but the leader's heartbeat is due soon. A follower that has missed one
 * ticks quickly again, long before its election timeout. */
static bool is_idle(struct group *g)
{
    if (!group_running(g) || guard_leader(g) == 0 || g->o.read_leases) return false;
    if (g->handover.active || g->pump.index != log_last(g->log) || !log_idle(g->log)) return false;
    if (propose_outstanding(g) != 0) return false;
    if (!core_peek_leads(g->raft))
        return core_peek_timer_age_ms(g->raft, io_now_ms(g)) < 2 * CORE_HEARTBEAT_MS;
    LIST_FOREACH (const struct peer, p, &g->peers, node) {
        if (p->up && p->acked != log_last(g->log) && core_peek_member(g->raft, p->id)) return false;
    }
    return true;
}

static void schedule_tick(struct group *g, bool idle)
{
    uint64_t now_ns = env_mono(g->env).ns, ns = CORE_TICK_MS * NS_PER_MS;
    if (idle && !core_peek_leads(g->raft)) {
        ns = CORE_HEARTBEAT_MS * NS_PER_MS;
    } else if (idle && g->keepalive_due.ns > now_ns) {
        ns = g->keepalive_due.ns - now_ns;
    }
    g->tick_due.ns = now_ns + ns;
    env_timer_start(&g->tick, ns);
}

static void turn(struct env_defer *d)
{
    struct group *g = CONTAINER_OF(d, struct group, turn);
    if (g->closing) return;
    bool tick_is_far = g->tick_due.ns > env_mono(g->env).ns + CORE_TICK_MS * NS_PER_MS;
    if (tick_is_far && !is_idle(g)) schedule_tick(g, false);
    if (g->restarting) restart_step(g);
    handover_tick(g);
    if (!group_running(g)) return;
    io_turn(g);
    group_after(g);
    catchup_turn(g);
    if (!group_running(g)) return;
    pieces_turn(g);
    propose_turn(g);
    read_index_turn(g);
    LIST_FOREACH (struct peer, peer, &g->peers, node) {
        peer_stream_turn(peer);
    }
    pump_uncache(g);
    announce(g);
}

/* ---- ticks ---- */

static void once_a_second(struct group *g, uint64_t now_ns)
{
    if (now_ns < g->check_due.ns) return;
    g->check_due.ns = now_ns + CHECK_NS;
    propose_check(g);
    snapshot_check(g);
    catchup_check(g);
    lease_check(g);
    forget_who_is_gone(g);
}

static void tick(struct env_timer *t)
{
    struct group *g = CONTAINER_OF(t, struct group, tick);
    uint64_t now_ns = env_mono(g->env).ns;
    uint64_t late_ns = now_ns > g->tick_due.ns ? now_ns - g->tick_due.ns : 0;
    pace_account_stall(g);
    schedule_tick(g, false);
    group_wake(g);
    if (!group_running(g)) return;
    guard_stall(g, late_ns);
    guard_cand_tick(g);
    election_tick(g);
    bool quiet = (g->membership.removed != 0 || g->history.rival.waits) && !core_peek_leads(g->raft);
    if (!quiet) io_tick(g);
    group_after(g);
    guard_contact_send(g);
    guard_grey(g);
    guard_replay(g);
    membership_tick(g);
    clock_tick(g);
    pace_tick(g);
    once_a_second(g, now_ns);
    if (is_idle(g)) schedule_tick(g, true);
}

/* ---- from the log ---- */

static void on_durable(void *ctx, log_index index)
{
    struct group *g = ctx;
    if (g->closing) return;
    g->o.sm.log_durable(g->o.sm.ctx, index);
    if (g->raft == NULL) return;
    if (group_running(g) && log_full(g->log)) snapshot_check(g); /* not only in a second */
    io_durable(g, index);
    stirred(g);
}

static void on_write(void *ctx, bool finished)
{
    struct group *g = ctx;
    if (!g->closing) pace_log_write(g, finished);
}

static void on_vote_durable(void *ctx, uint64_t number)
{
    struct group *g = ctx;
    if (g->closing) return;
    io_vote_durable(g, number);
    group_wake(g);
}

/* ---- open, start, close ---- */

/* Does the log fit the state that the store holds? What lacks is lost for good: such a node must
 * not take part under its old name. */
static int log_fits(struct group *g)
{
    log_index first = log_first(g->log), last = log_last(g->log), at = g->durable_index;
    bool fits = at == 0 ? first == 1 : at <= last && at + 1 >= first;
    if (group_awaits_checkpoint(g)) fits = at != 0 && g->o.state_index <= last;
    if (fits && at != 0) fits = log_term_at(g->log, at) == g->durable_term;
    if (fits) return 0;
    LOG_CODE(ERR, LOG_CORRUPT,
             "The Raft log in %s (entries %llu to %llu) does not match the state (entry %llu, term "
             "%llu). One of them is corrupt, or was restored without the other",
             g->o.dir, (unsigned long long)first, (unsigned long long)last,
             (unsigned long long)(group_awaits_checkpoint(g) ? g->o.state_index : at),
             (unsigned long long)g->durable_term);
    return E_CORRUPT;
}

static void defaults(struct group *g)
{
    if (g->o.absent_ns == 0) g->o.absent_ns = ABSENT_NS;
    if (g->o.log_bytes_max != 0) return;
    uint64_t total = 0, left = 0;
    g->o.log_bytes_max = LOG_BYTES_DEFAULT;
    int rc = g->env->ops->disk_space(g->env, g->o.dir, &total, &left);
    if (rc == 0 && total / 5 < LOG_BYTES_DEFAULT) g->o.log_bytes_max = total / 5;
}

/* Where the state stands. A damaged one is taken to be where the log begins: that much is committed,
 * which the log's own first entry needn't be, unless it is the very first. */
static void find_state(struct group *g)
{
    g->durable_index = g->o.sm.index(g->o.sm.ctx, &g->durable_term);
    if (!group_awaits_checkpoint(g)) return;
    log_index first = log_first(g->log);
    g->durable_index = first == 1 ? 1 : first - 1;
    g->durable_term = log_term_at(g->log, g->durable_index);
}

static int open_log(struct group *g)
{
    struct log_options lo = {.env = g->env,
                             .dir = g->o.dir,
                             .identity = g->o.identity,
                             .cache_bytes = g->o.cache_bytes,
                             .deferred_sync_ns = g->o.deferred_sync_ns,
                             .on_durable = on_durable,
                             .on_vote_durable = on_vote_durable,
                             .on_write = on_write,
                             .ctx = g};
    int rc = log_open(&lo, &g->log);
    /* A failed load changes nothing. Only a second one shows that the bytes on disk are wrong. */
    if (rc == E_CORRUPT) rc = log_open(&lo, &g->log);
    if (rc != 0) return rc;
    find_state(g);
    const struct group_checkpoint *c = g->o.adopt;
    bool ours = c != NULL && c->config.incarnation == log_facts(g->log)->incarnation;
    if (!ours || log_first(g->log) > c->index)
        g->o.adopt = NULL;                       /* or heeded at an earlier start */
    return g->o.adopt != NULL ? 0 : log_fits(g); /* else when it is heeded */
}

int group_open(const struct group_options *o, struct group **out)
{
    if (!core_peek_version_fits()) {
        LOG_CODE(ERR, LOG_START,
                 "The installed libraft is not version 0.15, the only one that Gannet supports. "
                 "Install that version");
        return E_VERSION;
    }
    struct group *g = check_alloc(sizeof *g);
    g->o = *o;
    g->env = o->env;
    g->opened = env_mono(g->env);
    g->o.dir = g->dir = check_strdup(o->dir);
    list_init(&g->peers);
    propose_init(g);
    pieces_init(g);
    read_index_init(g);
    io_init(g);
    env_timer_init(g->env, &g->tick, tick);
    g->turn.cb = turn;
    defaults(g);
    int rc = history_file_load(g->env, g->o.dir, &g->history);
    if (rc == 0) rc = open_log(g);
    if (rc != 0) {
        group_close(g);
        return rc;
    }
    pump_init(g);
    uptime_init(g);
    lease_init(g);
    g->catchup.found = log_last(g->log);
    g->catchup.offered = env_mono(g->env);
    *out = g;
    return 0;
}

void group_scrub(struct group *g, uint64_t bytes_per_second)
{
    log_scrub_start(g->log, bytes_per_second);
}

bool group_is_empty(const struct group *g)
{
    return log_last(g->log) == 0 && log_facts(g->log)->config_bytes == 0 && g->o.adopt == NULL;
}

const struct log_facts *group_facts(const struct group *g)
{
    return log_facts(g->log);
}

int group_facts_store(struct group *g, const struct log_facts *facts)
{
    CHECK(!g->started);
    return log_facts_store(g->log, facts);
}

/* The configuration becomes one of the log's facts, which is durable at once; its entry is made
 * from that at the start, again if need be: the same bytes on every member. */
int group_bootstrap(struct group *g, node_id self, const struct group_member *members, size_t count)
{
    CHECK(!g->started && group_is_empty(g));
    if (count == 0 || count > CONF_MEMBERS_MAX) return E_INVAL;
    struct conf c = {.index = 1, .count = count};
    for (size_t k = 0; k < count; k++) {
        c.members[k].id = members[k].id;
        c.members[k].role = members[k].voter ? CORE_VOTER : CORE_STANDBY;
        snprintf(c.members[k].name, sizeof c.members[k].name, "%s", members[k].name);
    }
    if (members_find(&c, self) == NULL) return E_INVAL;
    struct log_facts f = *log_facts(g->log);
    int rc = members_to_facts(&c, &f);
    return rc != 0 ? rc : log_facts_store(g->log, &f);
}

static void first_entry(struct group *g)
{
    const struct log_facts *f = log_facts(g->log);
    if (log_last(g->log) != 0 || f->config_index != 1) return;
    log_append(g->log, 1, LOG_CHANGE, slice_copy(f->config, f->config_bytes));
}

int group_start(struct group *g, node_id self)
{
    CHECK(!g->started);
    CHECK(self != 0);
    g->self = self;
    g->started = true;
    catchup_adopt(g);
    int rc = g->o.adopt == NULL ? 0 : log_fits(g);
    if (rc == 0 && g->o.failover_epoch != 0) rc = salvage_once(g, g->o.failover_epoch);
    if (rc != 0) return rc;
    first_entry(g);
    for (log_index i = g->pump.index + 1; i <= log_last(g->log); i++) {
        g->propose.ahead_bytes += log_bytes_at(g->log, i);
    }
    g->reads.number = group_facts(g)->boots
                      << 32; /* an answer to an earlier process is none to us */
    g->o.sm.log_durable(g->o.sm.ctx, log_durable(g->log));
    io_start(g);
    schedule_tick(g, false);
    stirred(g);
    return 0;
}

int group_member_remove(struct group *g, node_id id)
{
    if (!group_leads(g)) return E_NOTLEADER;
    if (!core_peek_member(g->raft, id)) return E_NOTFOUND;
    g->membership.unwanted = id;
    g->membership.unwanted_since = env_mono(g->env);
    return 0;
}

void group_absent(struct group *g, node_id id)
{
    g->membership.absent = id;
}

bool group_has_member(const struct group *g, node_id id)
{
    if (!group_running(g) || core_peek_member(g->raft, id)) return true;
    return core_peek_change_pending(g->raft) || g->pump.index < core_peek_conf_index(g->raft);
}

log_index group_removed(const struct group *g)
{
    return g->membership.removed;
}

void group_close(struct group *g)
{
    g->closing = true;
    env_timer_stop(&g->tick);
    list_remove(&g->turn.node);
    io_stop(g);
    if (g->log != NULL) log_close(g->log);
    LIST_DRAIN (struct peer, p, &g->peers, node) {
        peer_stream_reset(p);
        free(p);
    }
    uptime_free(g);
    lease_free(g);
    pump_free(g);
    free(g->membership.change);
    read_index_free(g);
    pieces_free(g);
    propose_free(g);
    handles_close(&g->handles);
    free(g->dir);
    free(g);
}

/* ---- from the transport ---- */

void group_recv(struct group *g, node_id from, enum transport_lane lane, struct slice message)
{
    (void)lane;
    if (!group_running(g) || from == 0 || from == g->self) return;
    struct peer *p = group_peer_make(g, from);
    p->heard = env_mono(g->env);
    receive_message(g, p, message);
    stirred(g);
}

void group_peer_named(struct group *g, node_id peer, const char *name, uint32_t level)
{
    if (g->closing || peer == 0 || (g->started && peer == g->self)) return;
    struct peer *p = group_peer_make(g, peer);
    snprintf(p->member.name, sizeof p->member.name, "%s", name);
    p->level = level;
}

void group_peer_remote(struct group *g, node_id peer, bool remote)
{
    if (g->closing || peer == 0 || (g->started && peer == g->self)) return;
    group_peer_make(g, peer)->remote = remote;
}

void group_peer_up(struct group *g, node_id peer)
{
    if (g->closing || peer == 0 || (g->started && peer == g->self)) return;
    struct peer *p = group_peer_make(g, peer);
    snapshot_peer_up(g, p);
    p->up = true;
    p->member.leaving_since.ns = 0;
    p->heard = env_mono(g->env);
    peer_stream_reset(p);
    propose_link(g, peer);
    p->ask.state = READ_ASK_NONE;
    propose_relinked(g, p);
    g->catchup.claimed = 0;
    if (group_running(g)) catchup_peer_up(g, p);
    p->answer = ELECTION_NO_GRANT;
    pace_peer_up(g, p);
    if (group_running(g) && g->reads.leader == peer) read_index_restart(g);
    group_wake(g);
}

void group_peer_applied(struct group *g, node_id peer, log_index index)
{
    struct peer *p = group_peer(g, peer);
    if (p != NULL && index > p->applied) p->applied = index;
}

void group_peer_down(struct group *g, node_id peer, bool dead)
{
    struct peer *p = g->closing ? NULL : group_peer(g, peer);
    if (p == NULL) return;
    if (p->up) p->left = env_mono(g->env);
    p->up = false;
    peer_stream_reset(p);
    propose_link(g, peer);
    p->ask.state = READ_ASK_NONE; /* its next process's reads begin later than this one's */
    if (group_running(g) && dead) guard_hint(g, peer);
    group_wake(g);
}

/* ---- from the state machine ---- */

void group_sm_ready(struct group *g)
{
    g->pump.refused = false;
    group_wake(g);
}

void group_sm_durable(struct group *g, log_index index, log_term term)
{
    if (index <= g->durable_index) return;
    g->durable_index = index;
    g->durable_term = term;
    if (group_running(g)) snapshot_check(g);
}
