/* node_history.c - see node_history.h. */
#include "cmd/node/node_history.h"

#include <stdio.h>
#include <xxhash.h>

#include "cluster/conflicts.h"
#include "cmd/node/node_impl.h"
#include "raft/history_file.h"
#include "raft/libraft/sole_voter.h"
#include "raft/salvage.h"
#include "store/base/levels.h"
#include "store/base/logger.h"

#define MEMBERS_MAX ((size_t)LIMIT_VOTERS * 2)
#define WITNESS_NS (100 * NS_PER_MS) /* The least time between two writes. */

/* ---- the witness ---- */

static void write_run(struct env_job *job)
{
    struct node *n = CONTAINER_OF(job, struct node, history.job);
    char dir[QUARANTINE_PATH_BYTES];
    quarantine_path(n->life.quarantine.dir, "log", dir);
    if (history_file_store_witness(n->o.env, dir, &n->history.writing) != 0)
        n->history.writing.index = 0; /* The next check tries again. */
}

static void write_witness(struct node *n);

static struct history_term newest_term(const struct history_witness *w)
{
    return w->count == 0 ? (struct history_term){0} : w->terms[w->count - 1];
}

static bool has_unwritten_term(const struct node_history *h)
{
    struct history_term ours = newest_term(&h->witness), written = newest_term(&h->writing);
    return ours.term != written.term || ours.hash != written.hash;
}

/* The beginning of a term is the best proof, so it is written at once. */
static void write_if_due(struct node *n)
{
    const struct node_history *h = &n->history;
    bool due = env_mono(n->o.env).ns >= h->write_due.ns || has_unwritten_term(h);
    if (due && n->o.clustered && !n->stopping) write_witness(n);
}

static void write_done(struct env_job *job)
{
    struct node *n = CONTAINER_OF(job, struct node, history.job);
    n->history.busy = false;
    if (n->history.writing.index != 0) write_if_due(n);
}

static void write_witness(struct node *n)
{
    struct node_history *h = &n->history;
    if (h->busy) return;
    if (h->writing.index == h->witness.index && !has_unwritten_term(h)) return;
    if (h->worker == NULL) h->worker = n->o.env->ops->worker_new(n->o.env, "witness");
    h->busy = true;
    h->write_due.ns = env_mono(n->o.env).ns + WITNESS_NS;
    h->writing = h->witness;
    h->job = (struct env_job){.run = write_run, .done = write_done};
    env_submit(n->o.env, h->worker, &h->job);
}

int node_history_open(struct node *n, const char *log_dir)
{
    struct node_history *h = &n->history;
    struct store_at at = state_at(n->state);
    int rc = history_file_load_witness(n->o.env, log_dir, &h->witness);
    log_term last_term = 0;
    /* In a copy that was made file by file, the witness may be newer than the log. */
    if (h->witness.index > group_log_end(n->group, &last_term))
        h->witness = (struct history_witness){0};
    h->entry_term = h->command_term = at.term;
    node_history_applied(n, at.index, at.term, (struct slice){0});
    h->writing = h->witness;
    return rc;
}

static bool is_used(const struct node *n)
{
    const struct history_file *f = group_history(n->group);
    return f->used || history_fork_of(&f->record, group_epoch(n->group)) == NULL;
}

/* A new leader writes some commands by itself. Clients come through the port, or through a peer. */
static void note_use(struct node *n)
{
    bool reachable = n->listen.open;
    if (is_used(n)) return;
    for (struct cluster_peer *p = NULL;
         n->cluster != NULL && (p = cluster_peer_next(n->cluster, p)) != NULL;) {
        reachable |= p->up;
    }
    if (!reachable) return;
    struct history_file f = *group_history(n->group);
    f.used = true;
    group_history_store(n->group, &f);
}

static void note_term(struct node_history *h, log_index index, log_term term)
{
    struct history_witness *w = &h->witness;
    h->entry_term = term;
    if (newest_term(w).term >= term) return; /* The log is replayed. */
    if (w->count == HISTORY_TERMS) memmove(w->terms, w->terms + 1, --w->count * sizeof *w->terms);
    w->terms[w->count++] = (struct history_term){.index = index, .term = term};
}

static void note_first_command(struct node_history *h, log_term term, struct slice payload)
{
    struct history_witness *w = &h->witness;
    h->command_term = term;
    if (newest_term(w).term == term)
        w->terms[w->count - 1].hash = XXH3_64bits(payload.at, payload.bytes);
}

void node_history_applied(struct node *n, log_index index, log_term term, struct slice payload)
{
    struct node_history *h = &n->history;
    if (index > h->witness.index) {
        h->witness.index = index;
        h->witness.term = term;
    }
    if (term > h->entry_term) note_term(h, index, term);
    if (payload.bytes == 0 || n->group == NULL) return;
    note_use(n);
    if (term > h->command_term) note_first_command(h, term, payload);
    write_if_due(n);
}

/* ---- this node's facts ---- */

static struct history_facts own_history(const struct node *n)
{
    struct group_member members[MEMBERS_MAX];
    size_t count = group_members(n->group, members, MEMBERS_MAX);
    struct history_facts h = {.epoch = group_epoch(n->group),
                              .leads = group_leads(n->group),
                              .used = is_used(n),
                              .outranked = conflicts_have(n->cluster, CONFLICT_OUTRANKED),
                              .record = group_history(n->group)->record};
    h.last = group_log_end(n->group, &h.last_term);
    for (size_t i = 0; i < count; i++) {
        /* A node without a vote starts no election, so it still names a leader that is gone. */
        h.works |= members[i].id == group_leader(n->group) && !members[i].away;
    }
    return h;
}

void node_history_describe(void *node, struct hello *h)
{
    struct node *n = node;
    struct group_member members[MEMBERS_MAX];
    if (n->group == NULL) return;
    size_t count = group_members(n->group, members, MEMBERS_MAX);
    h->history = own_history(n);
    /* A store from before its cluster grew elects itself, and gives way (sole_voter.h). */
    if (count > 1) h->history.witness = n->history.witness;
    h->history.works &= count > 1;
    if (!group_log_in_epoch(n->group)) return;
    for (size_t i = 0; i < count && i < ARRAY_COUNT(h->members); i++) {
        h->members[h->member_count++] = members[i].id;
    }
    /* Version 0.3.0 recorded a failover only on the node that took over. */
    h->failover = group_epoch_is_failover(n->group) || n->site.failover_epoch == h->epoch;
}

bool node_history_refused_unused(struct node *n)
{
    return group_history(n->group)->rival.generation != 0 && !is_used(n);
}

/* ---- between members ---- */

static void tell_members(struct node *n)
{
    const struct history_facts own = own_history(n);
    for (struct cluster_peer *p = NULL; (p = cluster_peer_next(n->cluster, p)) != NULL;) {
        if (!p->up || p->bystander || p->level < LEVEL_HISTORY) continue;
        struct writer w = {0};
        history_encode(&w, &own);
        struct slice body = writer_take(&w);
        cluster_send(n->cluster, p->id, CLUSTER_CONTROL, FRAME_HISTORY, &body, 1);
    }
}

static void store(struct node *n, struct history_file *f)
{
    if (f->record.refused >= f->rival.generation) f->rival = (struct history_rival){0};
    group_history_store(n->group, f);
    tell_members(n);
}

static void take(void *ctx, struct cluster_peer *from, enum cluster_lane lane, struct slice body)
{
    struct node *n = ctx;
    struct reader r = reader_of(body.at, body.bytes);
    struct history_facts theirs;
    (void)lane;
    history_decode(&r, &theirs);
    if (r.bad || n->stopping) return;
    from->log_last = theirs.last;
    from->log_term = theirs.last_term;
    struct history_facts own = own_history(n);
    /* One of the two was empty when the link was made, and has joined another history since. */
    if (history_forked(&own, &theirs)) cluster_drop(n->cluster, from);
    if (own.epoch != theirs.epoch || own.epoch == 0 || !cluster_is_partner(from)) return;
    if (history_forked(&own, &theirs)) return;
    struct history_file f = *group_history(n->group);
    bool learns = history_fork_of(&own.record, own.epoch) == NULL &&
                  history_fork_of(&theirs.record, own.epoch) != NULL;
    if (!learns && theirs.record.refused <= own.record.refused) return;
    if (learns) f.record = theirs.record;
    f.used |= learns;
    f.record.refused =
        theirs.record.refused > own.record.refused ? theirs.record.refused : own.record.refused;
    store(n, &f);
}

/* ---- the steps ---- */

static void majority_answered(struct read_index *read)
{
    struct node *n = CONTAINER_OF(read, struct node, history.majority);
    struct history_file f = *group_history(n->group);
    uint32_t generation = n->history.contested;
    n->history.contested = 0;
    if (generation <= f.record.refused) return;
    f.record.refused = generation;
    store(n, &f);
}

static void contest(struct node *n, uint32_t generation)
{
    struct node_history *h = &n->history;
    if (h->contested != 0) return; /* The rival's next greeting asks again. */
    h->contested = generation;
    h->majority = (struct read_index){.done = majority_answered};
    read_index_start(n->group, &h->majority);
}

static void note_rival(struct node *n, struct text name, uint32_t generation, bool waits)
{
    struct history_file f = *group_history(n->group);
    if (f.rival.generation >= generation && f.rival.waits == waits) return;
    f.rival = (struct history_rival){.generation = generation, .waits = waits};
    (void)snprintf(f.rival.name, sizeof f.rival.name, "%.*s", (int)name.bytes, name.at);
    store(n, &f);
}

static bool is_member(const struct node *n, node_id id, bool *remote)
{
    struct group_member members[MEMBERS_MAX];
    size_t count = group_members(n->group, members, MEMBERS_MAX);
    for (size_t i = 0; i < count; i++) {
        if (members[i].id != id) continue;
        if (remote != NULL) *remote = members[i].remote;
        return true;
    }
    return false;
}

/* Returns the peer's facts. A release before 0.5.0 names no fork, and 0.3.0 not even a failover. */
static struct history_facts
peer_history(const struct node *n, const struct hello *peer, bool *related)
{
    struct history_facts h = peer->history;
    bool remote = false;
    *related = is_member(n, peer->id, &remote);
    for (size_t i = 0; i < peer->member_count; i++) {
        *related |= is_member(n, peer->members[i], NULL);
    }
    for (size_t i = 0; i < h.record.count; i++) {
        *related |= is_member(n, h.record.forks[i].node, NULL);
    }
    bool failover = peer->failover || (remote && peer->member_count == 0);
    h.used |= h.process == 0;
    if (!failover || history_fork_of(&h.record, h.epoch) != NULL) return h;
    log_term term = (log_term)(group_epoch(n->group) - 1) << HISTORY_EPOCH_BITS;
    h.record.forks[0] = (struct history_fork){.term = term, .epoch = h.epoch, .failover = true};
    h.record.count = 1;
    return h;
}

/* Returns the number of entries that the history behind the fork may lack. */
static uint64_t entries_lacking(const struct node *n, const struct history_fork *fork)
{
    log_term term = 0;
    log_index last = group_log_end(n->group, &term);
    if (fork->id == 0) return REPLACED_UNKNOWN;
    if (!group_has_commands_after(n->group, fork->kept, fork->term) && fork->kept == fork->index)
        return 0;
    return last > fork->kept ? last - fork->kept : REPLACED_UNKNOWN;
}

static void give_way(struct node *n, const struct history_fork *fork)
{
    node_life_replace(&n->life,
                      fork->failover ? "The remote node has taken over the cluster"
                                     : "A peer reports that the cluster was recovered without "
                                       "this node",
                      entries_lacking(n, fork));
}

static void meet_fork(struct node *n, const struct hello *peer)
{
    const struct history_facts own = own_history(n);
    struct history_view view = {.cold = !group_leader_seen(n->group)};
    const struct history_facts theirs = peer_history(n, peer, &view.related);
    const struct history_fork *fork = history_fork_from(&theirs, &own);
    uint32_t generation = history_generation(&theirs.record, theirs.epoch);
    view.beyond = fork == NULL || group_has_commands_after(n->group, fork->index, fork->term);
    enum history_step step = history_step(&own, &theirs, view);
    enum conflict_kind kind = CONFLICT_OTHER;
    if (step == HISTORY_GIVE_WAY) {
        CHECK(fork != NULL);
        give_way(n, fork);
    } else if (step == HISTORY_REFUSED) {
        kind = CONFLICT_REFUSED;
    } else if (step == HISTORY_OUTRANKED) {
        kind = CONFLICT_OUTRANKED;
        note_rival(n, peer->name, generation, false);
        /* The next start keeps the ports for clients and fronts closed. */
        if (!is_used(n) && n->listen.open && n->o.restart != NULL) n->o.restart(n->o.ctx);
    } else if (step != HISTORY_STAY) {
        struct history_file f = *group_history(n->group);
        if (step == HISTORY_WAIT) note_rival(n, peer->name, generation, true);
        if (step == HISTORY_WAIT || (f.rival.waits && !theirs.outranked)) kind = CONFLICT_WAITS;
        if (f.rival.waits && theirs.outranked) note_rival(n, peer->name, generation, false);
        contest(n, generation);
    }
    conflicts_note(n->cluster, peer->name, kind);
}

void node_history_meet(void *node, const struct hello *peer)
{
    struct node *n = node;
    if (n->stopping || n->group == NULL) return;
    if (peer == NULL && sole_voter_is_self(n->group)) {
        node_life_superseded(&n->life);
    } else if (peer == NULL && !own_history(n).works) {
        node_life_replace(&n->life, "This node's store was put back from an older copy",
                          REPLACED_UNKNOWN);
    } else if (peer != NULL) {
        meet_fork(n, peer);
    }
}

/* A stored conflict lasts while the rival is away, and across restarts. */
static void recall_rival(struct node *n)
{
    const struct history_rival *rival = &group_history(n->group)->rival;
    if (rival->waits) {
        conflicts_note(n->cluster, text_of(rival->name), CONFLICT_WAITS);
    } else if (node_history_refused_unused(n)) {
        conflicts_note(n->cluster, text_of(rival->name), CONFLICT_OUTRANKED);
    }
}

/* The operator has decided for this history once the rival is connected again, with an emptied
 * store. The fronts that have followed the rival must then come back. */
static void check_rival(struct node *n)
{
    struct history_file f = *group_history(n->group);
    const struct cluster_peer *back = NULL;
    if (f.rival.generation == 0) return;
    for (struct cluster_peer *p = NULL; (p = cluster_partner_next(n->cluster, p)) != NULL;) {
        if (strcmp(p->name, f.rival.name) == 0) back = p;
    }
    if (back == NULL) recall_rival(n);
    if (back == NULL || conflicts_have(n->cluster, CONFLICT_KINDS)) return;
    if (f.rival.waits) {
        note_rival(n, text_of(f.rival.name), f.rival.generation, false);
    } else if (is_member(n, back->id, NULL)) {
        contest(n, f.rival.generation);
    }
}

void node_history_check(struct node *n)
{
    if (n->cluster == NULL || n->life.phase == PHASE_AWAITING_PEER) return;
    write_witness(n);
    check_rival(n);
    tell_members(n);
}

void node_history_start(struct node *n)
{
    cluster_on(n->cluster, FRAME_HISTORY, take, n);
    recall_rival(n);
}

void node_history_stop(struct node *n)
{
    struct node_history *h = &n->history;
    if (h->contested != 0) read_index_cancel(&h->majority);
    h->contested = 0;
    if (h->worker != NULL) n->o.env->ops->worker_free(h->worker);
    h->worker = NULL;
}
