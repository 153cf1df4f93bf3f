#include "raft/peers/lease.h"

#include <stdio.h>

#include "raft/core.h"
#include "store/base/bug.h"
#include "store/base/err.h"
#include "store/base/file.h"
#include "store/base/levels.h"
#include "store/base/limits.h"

#define RENEW_NS (CORE_HEARTBEAT_MS * NS_PER_MS)
#define BARRED_NS (5 * NS_PER_S)
/* A renewal takes one or two round trips, which count against LEASE_HOLD_NS. */
#define RTT_NS_MAX (100 * NS_PER_MS)
#define PATH_BYTES 1200

static_assert(LEASE_WAIT_NS >= LEASE_HOLD_NS + LEASE_HOLD_NS / 10, "the bound on drift is covered");

static bool runs_until(const struct group *g, uint64_t end_ns)
{
    return end_ns != 0 && env_boot_ns(g->env) < end_ns;
}

static uint64_t end_of_wait(const struct group *g)
{
    return env_boot_ns(g->env) + (BUG(LEASE_IGNORES_DRIFT) ? LEASE_HOLD_NS : LEASE_WAIT_NS);
}

/* ---- the file ----
 * A process forgets its promises, and the next one may run without the setting. The empty file
 * tells it that there may have been some. */

static void path_of(const struct group *g, char *out)
{
    (void)snprintf(out, PATH_BYTES, "%s/leases", g->o.dir);
}

void lease_init(struct group *g)
{
    char path[PATH_BYTES];
    uint64_t bytes;
    path_of(g, path);
    if (file_size(g->env, path, &bytes) != E_NOTFOUND) lease_reported(g);
}

void lease_free(struct group *g)
{
    if (g->lease.worker != NULL) g->env->ops->worker_free(g->lease.worker);
}

static void write_run(struct env_job *job)
{
    struct group *g = CONTAINER_OF(job, struct group, lease.job);
    char path[PATH_BYTES];
    path_of(g, path);
    int rc = file_write(g->env, path, TEXT(""));
    g->lease.write_rc = rc != 0 ? rc : g->env->ops->dir_sync(g->env, g->o.dir);
}

/* After an error the next check tries again; the log reports a full or broken disk. */
static void write_done(struct env_job *job)
{
    struct lease *l = CONTAINER_OF(job, struct lease, job);
    CHECK(l->writing && !l->marked);
    l->writing = false;
    l->marked = l->write_rc == 0;
}

void lease_check(struct group *g)
{
    struct lease *l = &g->lease;
    if (!g->o.read_leases || l->marked || l->writing || !group_has_level(g, LEVEL_LEASES)) return;
    if (core_peek_voters(g->raft) < 2) return; /* A sole voter needs no round trip anyway. */
    if (l->worker == NULL) l->worker = g->env->ops->worker_new(g->env, "leases");
    l->writing = true;
    l->job = (struct env_job){.run = write_run, .done = write_done};
    env_submit(g->env, l->worker, &l->job);
}

/* ---- as a holder ---- */

static bool may_hold(const struct group *g)
{
    return g->lease.marked && !g->o.remote && core_peek_voter(g->raft, g->self);
}

bool lease_is_due(const struct group *g)
{
    return may_hold(g) && !runs_until(g, g->lease.asked_ns + RENEW_NS);
}

bool lease_ask(struct group *g)
{
    if (!lease_is_due(g)) return false;
    g->lease.asked_ns = env_boot_ns(g->env);
    return true;
}

void lease_take(struct group *g, log_term term, log_index floor)
{
    struct lease *l = &g->lease;
    l->held_ns = l->asked_ns + LEASE_HOLD_NS;
    l->term = term;
    l->floor = floor;
}

/* A follower acknowledges only durable entries, and the leader releases no others. */
log_index lease_read_index(const struct group *g)
{
    const struct lease *l = &g->lease;
    if (!group_running(g) || l->term != core_peek_term(g->raft) || !runs_until(g, l->held_ns))
        return LEASE_NO_INDEX;
    CHECK(l->held_ns <=
          l->asked_ns + LEASE_HOLD_NS); /* It counts from a question, not an answer. */
    bool by_commit = core_peek_leads(g->raft) || BUG(LEASE_READS_COMMITTED);
    log_index index = by_commit ? g->committed : log_durable(g->log);
    return index > l->floor ? index : l->floor;
}

/* ---- as a voter ---- */

bool lease_promise(struct group *g)
{
    if (g->lease.marked) lease_reported(g);
    return g->lease.marked;
}

bool lease_is_promised(const struct group *g)
{
    return runs_until(g, g->lease.promised_ns);
}

void lease_reported(struct group *g)
{
    uint64_t end_ns = end_of_wait(g);
    CHECK(end_ns >= g->lease.promised_ns); /* A promise never ends sooner than it said. */
    g->lease.promised_ns = end_ns;
}

/* ---- as a leader ---- */

void lease_leadership_gained(struct group *g)
{
    if (!BUG(LEASE_OUTLIVES_LEADER)) g->lease.inherited_ns = g->lease.promised_ns;
}

static bool is_near_voter(const struct group *g, const struct peer *p)
{
    return core_peek_voter(g->raft, p->id) && !p->remote && pace_peer_rtt_ns(p) <= RTT_NS_MAX;
}

/* A lease from an earlier term does not count: the change of leader prevented its renewal. */
static bool lapsed_recently(const struct group *g, const struct lease_peer *l)
{
    return l->term == core_peek_term(g->raft) && !runs_until(g, l->granted_ns) &&
           runs_until(g, l->granted_ns + BARRED_NS);
}

/* Every write waits for a holder. So a peer gets a lease only when it has caught up. One that has
 * fallen behind by a whole renewal, or has let its lease lapse, gets none for a while. */
bool lease_grant(struct group *g, struct peer *p, log_index index)
{
    struct lease_peer *l = &p->lease;
    if (!is_near_voter(g, p) || runs_until(g, l->barred_ns) || lapsed_recently(g, l)) return false;
    bool renews = runs_until(g, l->granted_ns);
    if (p->acked < (renews ? l->due : index)) {
        if (renews) l->barred_ns = env_boot_ns(g->env) + BARRED_NS;
        return false;
    }
    l->due = index;
    l->term = core_peek_term(g->raft);
    uint64_t end_ns = end_of_wait(g);
    CHECK(end_ns >= l->granted_ns);
    l->granted_ns = end_ns;
    return true;
}

/* The limit outlasts leadership: the core may have committed entries that a holder lacks. */
log_index lease_limit(struct group *g, log_index committed)
{
    struct lease *l = &g->lease;
    if (committed <= l->released) return committed;
    log_index limit = runs_until(g, l->inherited_ns) ? 0 : committed;
    LIST_FOREACH (const struct peer, p, &g->peers, node) {
        if (p->acked < limit && runs_until(g, p->lease.granted_ns)) limit = p->acked;
    }
    if (limit > l->released) l->released = limit;
    CHECK(l->released <= committed);
    return l->released;
}

void lease_membership_changed(struct group *g)
{
    g->lease.membership_ns = g->lease.promised_ns;
}

bool lease_allows_membership_change(const struct group *g)
{
    return !runs_until(g, g->lease.membership_ns);
}
