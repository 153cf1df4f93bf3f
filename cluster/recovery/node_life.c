/* node_life.c - see node_life.h. The mark `damaged` alone concerns the state. Together with
 * `emptied` it means that the whole store is to be quarantined. */
#include "cluster/recovery/node_life.h"

#include <stdio.h>

#include "cluster/recovery/adopt.h"
#include "cluster/recovery/quarantine_space.h"
#include "raft/libraft/sole_voter.h"
#include "raft/raft_codes.h"
#include "store/base/err.h"
#include "store/base/limits.h"
#include "store/base/logger.h"

/* How long a node awaits a checkpoint before it tries its own state again: in general, and when
 * every connected peer reports that it has none to give. */
#define UNOFFERED_NS (60 * NS_PER_S)
#define STATELESS_NS (5 * NS_PER_S)
#define TRIM_NS (600 * NS_PER_S)
#define START_BYTES MIB(4)

static void enter(struct node_life *l, enum node_phase phase)
{
    CHECK(phase_may_follow(l->phase, phase));
    l->phase = phase;
}

/* A node that the others dial has no routes of its own, so the member count comes first. */
static bool has_copies(const struct node_life *l)
{
    return l->clustered && (l->boots.members > 1 || (l->boots.members == 0 && l->peers));
}

static void guard(struct node_life *l)
{
    l->quarantine.copies = has_copies(l);
    l->quarantine.restart = l->restart;
    l->quarantine.ctx = l->ctx;
    quarantine_guard(&l->quarantine);
}

/* The log must reach as far as the state did, and only `boots` knows how far that was. */
static bool may_refill(const struct node_life *l)
{
    return l->restart != NULL && l->boots.flushed != 0 && !l->quarantine.emptied;
}

/* ---- at the start ---- */

const char *node_life_dir(const struct node_life *l, char out[QUARANTINE_PATH_BYTES])
{
    snprintf(out, QUARANTINE_PATH_BYTES, "%s%s", l->quarantine.dir,
             l->phase == PHASE_AWAITING_PEER ? "/" QUARANTINE_REFILL : "");
    return l->phase == PHASE_AWAITING_CHECKPOINT ? QUARANTINE_REFILL : "data";
}

/* A nats-server keeps its data in the same place, in a folder per account. */
static void note_foreign(void *ctx, const char *name)
{
    const struct text ours = TEXT(
        "log data lost+found boots boots.new catchup checkpoint checkpoint.tmp adopt adopt.new");
    if (!text_has_word(ours, text_of(name)) && !quarantine_knows(name)) *(bool *)ctx = true;
}

static void note_data(void *ctx, const char *name)
{
    if (!keyring_knows(name) && strcmp(name, "lost+found") != 0) *(bool *)ctx = true;
}

static int read_folder(struct node_life *l)
{
    struct quarantine *q = &l->quarantine;
    bool foreign = false;
    bool has_data = false;
    int rc = l->env->ops->mkdir(l->env, q->dir);
    if (rc == 0) rc = l->env->ops->dir_list(l->env, q->dir, note_foreign, &foreign);
    if (rc == 0 && foreign) {
        LOG_CODE(ERR, LOG_START,
                 "%s holds data that is not Gannet's (a nats-server's?): choose another store_dir, "
                 "or move "
                 "it away; gannet import takes streams over from a running nats-server",
                 q->dir);
        return E_FOREIGN;
    }
    if (rc == 0) rc = l->env->ops->dir_list(l->env, q->dir, note_data, &has_data);
    /* The key comes before all that could take ciphertext for corruption. */
    if (rc == 0) rc = keyring_open(&l->keyring, l->env, q->dir, &l->secrets, has_data);
    if (rc == E_KEY) return rc;
    if (rc == 0) rc = quarantine_load(q);
    if (rc == 0) rc = quarantine_restore_finish(q);
    if (rc == 0) rc = boots_load(l->env, q->dir, &l->boots);
    if (rc != 0)
        LOG_CODE(ERR, LOG_FILE_FAILED,
                 "could not create storage directory %s, or read it: %s. Check the path, its owner "
                 "and the volume",
                 q->dir, err_text(rc));
    return rc;
}

static int move_aside(struct node_life *l)
{
    struct quarantine *q = &l->quarantine;
    int rc = q->damage == DAMAGE_REPLACED ? replaced_move(q) : quarantine_move(q);
    if (rc == 0) l->boots = (struct boots){0};
    return rc;
}

static void await_checkpoint(struct node_life *l)
{
    adopt_forget(l->env, l->quarantine.dir); /* It is the record of the corrupt state. */
    enter(l, PHASE_AWAITING_CHECKPOINT);
    LOG_CODE(WRN, LOG_STORE_CORRUPT,
             "The state in %s/data cannot be used; fetching a checkpoint from a peer. The Raft log "
             "is intact, so this node keeps voting",
             l->quarantine.dir);
}

static int await_peer(struct node_life *l)
{
    if (l->restart == NULL) return move_aside(l);
    l->boots = (struct boots){0};
    enter(l, PHASE_AWAITING_PEER);
    LOG_CODE(WRN, LOG_STORE_CORRUPT,
             "The store in %s is corrupt. It stays in place until a peer with data is connected; "
             "this node then joins as a new member",
             l->quarantine.dir);
    return 0;
}

/* The checkpoint has arrived; its record puts it in the place of the state. */
static int quarantine_state(struct node_life *l)
{
    /* A state that differs is intact, and may have messages that restored volumes have lost. */
    l->quarantine.salvages = l->quarantine.damage == DAMAGE_DIFFERS;
    int rc = quarantine_set_aside(&l->quarantine, "data");
    l->quarantine.salvages = false;
    if (rc != 0) return rc;
    quarantine_unmark(&l->quarantine);
    LOG_CODE(WRN, LOG_STORE_CORRUPT,
             "The unusable state was moved to %s/damaged-<time>, and a peer's checkpoint replaces "
             "it. Check the disk",
             l->quarantine.dir);
    return 0;
}

/* Acts on the mark `damaged` that an earlier process left. */
static int follow_mark(struct node_life *l)
{
    struct quarantine *q = &l->quarantine;
    bool fetched = false;
    if (q->damage == DAMAGE_NONE) return 0;
    if (q->damage == DAMAGE_UNUSED) {
        l->boots = (struct boots){0};
        return quarantine_delete_store(q);
    }
    int rc = q->emptied ? 0 : adopt_waits(l->env, q->dir, &fetched);
    if (rc != 0) return rc;
    if (fetched && has_copies(l)) return quarantine_state(l);
    if (q->damage == DAMAGE_UNPROVEN || q->damage == DAMAGE_REPAIR) {
        quarantine_unmark(q);
        return 0;
    }
    if (q->emptied && l->clustered) return move_aside(l);
    if (!has_copies(l)) return E_CORRUPT;
    if (!may_refill(l)) return await_peer(l);
    await_checkpoint(l);
    return 0;
}

static int open_once(struct node_life *l, const struct node_life_store *o, bool *state_failed)
{
    quarantine_space_delete(&l->quarantine, QUARANTINE_REFILL);
    *state_failed = false;
    return o->open(o->ctx, state_failed);
}

/* Earlier versions also quarantined intact stores, on all nodes at once. As long as this node has
 * stored nothing under its new identity, it can safely return to the old one. */
static int open_or_restore(struct node_life *l, const struct node_life_store *o, bool *state_failed)
{
    struct quarantine *q = &l->quarantine;
    int rc = open_once(l, o, state_failed);
    if (q->emptied && replaced_figures(q).stores != 0) return rc; /* This version has emptied it. */
    while (rc == 0 && q->emptied && l->phase == PHASE_OPENING && o->is_empty(o->ctx)) {
        char name[64];
        bool found = false;
        rc = quarantine_find_unconfirmed(q, name, &found);
        if (rc != 0 || !found) break;
        o->close(o->ctx);
        rc = quarantine_restore(q, name);
        if (rc == 0) rc = boots_load(l->env, q->dir, &l->boots);
        if (rc == 0) rc = open_once(l, o, state_failed);
    }
    return rc;
}

static int open_corrupt(struct node_life *l, const struct node_life_store *o, bool state_failed)
{
    o->close(o->ctx);
    if (state_failed && l->phase == PHASE_OPENING && may_refill(l)) {
        quarantine_mark(&l->quarantine, QUARANTINE_UNOPENED "\n");
        await_checkpoint(l);
        int rc = open_once(l, o, &state_failed);
        if (rc != E_CORRUPT) return rc;
        o->close(o->ctx);
    }
    int rc = await_peer(l);
    return rc == 0 ? open_once(l, o, &state_failed) : rc;
}

/* Returns true if the node stays out of the cluster. */
static bool follow_removal(struct node_life *l)
{
    struct quarantine *q = &l->quarantine;
    if (!l->clustered || q->removal == REMOVAL_NONE) return false;
    l->rejoin = q->removal == REMOVAL_REVOKED;
    if (l->rejoin) {
        quarantine_unmark_removed(q);
        return false;
    }
    enter(l, PHASE_REMOVED);
    LOG_CODE(ERR, LOG_MEMBER,
             "This node was removed from its cluster; its clients reach JetStream through the "
             "members. It rejoins when their routes name it %s, or when %s is emptied",
             q->removal == REMOVAL_WHILE_UP ? "anew" : "again", q->dir);
    return true;
}

int node_life_open(struct node_life *l, const char *store_dir, const struct node_life_store *o)
{
    struct quarantine *q = &l->quarantine;
    bool state_failed = false;
    quarantine_init(q, l->env, store_dir);
    int rc = read_folder(l);
    if (rc != 0 || follow_removal(l)) return rc;
    bool repairs = q->damage == DAMAGE_REPAIR && has_copies(l);
    rc = follow_mark(l);
    if (rc == 0) rc = open_or_restore(l, o, &state_failed);
    if (rc == E_CORRUPT && !has_copies(l)) {
        quarantine_refuse(q);
    } else if (rc == E_CORRUPT && l->phase != PHASE_AWAITING_PEER) {
        rc = open_corrupt(l, o, state_failed);
    }
    if (rc != 0) return rc;
    if (l->phase == PHASE_OPENING) {
        enter(l, q->emptied ? PHASE_REJOINING : repairs ? PHASE_REPAIRING : PHASE_SERVING);
    }
    if (l->phase == PHASE_REJOINING && !l->clustered) {
        LOG_CODE(ERR, LOG_START,
                 "The store in %s was emptied to be refilled by a cluster, but none is configured. "
                 "Configure the cluster again, or empty the folder to start afresh",
                 q->dir);
        return E_CORRUPT;
    }
    if (l->phase != PHASE_AWAITING_PEER) guard(l);
    return 0;
}

/* ---- work in the background ---- */

static void submit(struct node_life *l, struct env_job *job)
{
    if (l->worker == NULL) l->worker = l->env->ops->worker_new(l->env, "recovery");
    env_submit(l->env, l->worker, job);
}

static void boots_run(struct env_job *job)
{
    struct node_life *l = CONTAINER_OF(job, struct node_life, boots_job);
    int rc = boots_store(l->env, l->quarantine.dir, &l->writing);
    if (rc == 0) return;
    LOG_CODE(WRN, LOG_FILE_FAILED,
             "Cannot write %s/boots: %s. The node continues; check the volume", l->quarantine.dir,
             err_text(rc));
}

static void boots_done(struct env_job *job)
{
    CONTAINER_OF(job, struct node_life, boots_job)->boots_busy = false;
}

static void write_boots(struct node_life *l)
{
    if (l->boots_busy) return; /* The next check sees the difference. */
    l->boots_busy = true;
    l->writing = l->boots;
    l->boots_job = (struct env_job){.run = boots_run, .done = boots_done};
    submit(l, &l->boots_job);
}

static bool room_to_start(const struct node_life *l)
{
    uint64_t total = 0, left = 0;
    return l->env->ops->disk_space(l->env, l->quarantine.dir, &total, &left) == 0 &&
           left >= START_BYTES;
}

static void cleanup_run(struct env_job *job)
{
    struct node_life *l = CONTAINER_OF(job, struct node_life, cleanup.job);
    struct node_life_cleanup *c = &l->cleanup;
    struct quarantine *q = &l->quarantine;
    if (c->bytes == 0) {
        quarantine_space_trim(q);
        return;
    }
    uint64_t aside = quarantine_space_spare(q);
    if (aside >= c->bytes) {
        quarantine_space_free(q, c->bytes);
        return;
    }
    if (!c->state_may_go || aside + quarantine_space_of(q, "data") < c->bytes) return;
    quarantine_space_free(q, aside); /* The next steps need a little space. */
    if (c->state_in_use) {
        c->state_must_go = room_to_start(l);
        return;
    }
    /* The mark comes first: without it, the next start would take the missing state for a store
     * that does not fit its log, and give up the log, too. */
    if (quarantine_write_mark(q, QUARANTINE_DIFFERS ": deleted to fit a checkpoint\n") != 0) return;
    if (quarantine_set_aside(q, "data") != 0) return;
    quarantine_space_free(q, c->bytes);
    c->state_must_go = true;
}

static void cleanup_done(struct env_job *job)
{
    struct node_life *l = CONTAINER_OF(job, struct node_life, cleanup.job);
    struct node_life_cleanup *c = &l->cleanup;
    c->busy = false;
    if (!c->state_must_go) return;
    if (!c->state_in_use) {
        l->quarantine.damage = DAMAGE_DIFFERS;
        return;
    }
    LOG_CODE(WRN, LOG_DISK_FULL,
             "The disk has no space for a checkpoint beside the outdated state in %s/data. The "
             "node restarts and deletes that state first",
             l->quarantine.dir);
    node_life_unfit(l, c->group, "it makes way for a checkpoint\n");
}

void node_life_make_room(struct node_life *l, struct group *g, uint64_t bytes)
{
    if (l->cleanup.busy) return; /* The next offer of the checkpoint asks again. */
    l->cleanup = (struct node_life_cleanup){.job = {.run = cleanup_run, .done = cleanup_done},
                                            .busy = true,
                                            .due.ns = env_mono(l->env).ns + TRIM_NS,
                                            .bytes = bytes,
                                            .state_may_go = may_refill(l),
                                            .state_in_use = l->phase != PHASE_AWAITING_CHECKPOINT,
                                            .group = g};
    submit(l, &l->cleanup.job);
}

void node_life_trim(struct node_life *l)
{
    if (l->phase == PHASE_SERVING) node_life_make_room(l, NULL, 0);
}

/* ---- while the node runs ---- */

static void check_marked(const struct node_life *l, int rc)
{
    if (rc != 0)
        FATAL(EXIT_DISK,
              "Cannot set the store in %s aside: %s. Check the volume, then start the node again",
              l->quarantine.dir, err_text(rc));
}

static void replace(struct node_life *l, uint64_t lacking)
{
    check_marked(l, replaced_mark(&l->quarantine, lacking));
    if (l->restart == NULL)
        FATAL(EXIT_FENCED, "The store in %s is outdated. Start the node again", l->quarantine.dir);
    l->restart(l->ctx);
}

void node_life_superseded(struct node_life *l)
{
    LOG_CODE(ERR, LOG_ROLLED_BACK,
             "The store in %s was restored from a time when this node was the only voter, and its "
             "cluster has moved on. The node sets the store aside and joins as a new member; "
             "anything that it acknowledged since the restore is only in that store",
             l->quarantine.dir);
    replace(l, REPLACED_UNKNOWN);
}

void node_life_replace(struct node_life *l, const char *why, uint64_t lacking)
{
    if (l->restart == NULL || l->quarantine.damage == DAMAGE_REPLACED) return;
    if (l->phase == PHASE_AWAITING_PEER) return; /* The store in use is an empty stand-in. */
    LOG_CODE(ERR, LOG_MEMBER, "%s. The node sets its store aside and joins as a new member", why);
    replace(l, lacking);
}

void node_life_delete_unused(struct node_life *l)
{
    LOG(INF, "This node ran alone and has no stream. It restarts with an empty store, to form a "
             "cluster with the other nodes");
    /* The process must end even if this fails, because the mark may be on disk all the same. */
    if (quarantine_write_mark(&l->quarantine, QUARANTINE_UNUSED "\n") != 0)
        FATAL(EXIT_DISK, "Cannot write to %s. Check the volume, then start the node again",
              l->quarantine.dir);
    l->restart(l->ctx);
}

void node_life_count_reused(struct node_life *l, uint64_t count)
{
    LOG_CODE(
        WRN, LOG_ROLLED_BACK,
        "The cluster knows a start of this node that the store in %s has forgotten: the volume was "
        "probably restored from a snapshot. The node has caught up, and restarts once",
        l->quarantine.dir);
    node_life_close(l); /* An older write of the file must not follow this one. */
    l->boots.count = count;
    int rc = boots_store(l->env, l->quarantine.dir, &l->boots);
    if (rc != 0)
        FATAL(EXIT_DISK, "Cannot write %s/boots: %s. Check the volume, then start the node again",
              l->quarantine.dir, err_text(rc));
    if (l->restart != NULL) l->restart(l->ctx);
}

void node_life_unfit(struct node_life *l, struct group *g, const char *reason)
{
    if (!phase_may_follow(l->phase, PHASE_STATE_UNFIT)) return;
    enter(l, PHASE_STATE_UNFIT);
    l->unfit_reason = reason;
    node_life_give_up(l, g);
}

void node_life_give_up(struct node_life *l, struct group *g)
{
    if (l->phase != PHASE_STATE_UNFIT || l->restart == NULL) return;
    if (group_leads(g)) {
        group_handover(g, 0, NULL, NULL);
        return;
    }
    quarantine_mark(&l->quarantine, l->unfit_reason);
    l->restart(l->ctx);
}

void node_life_joining(struct node_life *l)
{
    if (l->phase == PHASE_AWAITING_PEER) {
        check_marked(l, quarantine_give_up(&l->quarantine, NULL));
        l->restart(l->ctx);
        return;
    }
    if (l->boots.members > 1) return;
    l->boots.members = 2; /* The exact number is known once it is a member. */
    write_boots(l);
}

void node_life_repaired(struct node_life *l)
{
    enter(l, PHASE_SERVING);
}

static void restart_as(struct node_life *l, enum quarantine_removal removal)
{
    if (l->restart == NULL) return;
    int rc = quarantine_mark_removed(&l->quarantine, removal);
    if (rc != 0)
        FATAL(EXIT_DISK, "Cannot write %s/removed: %s. Check the volume, then start the node again",
              l->quarantine.dir, err_text(rc));
    l->restart(l->ctx);
}

/* A running node that an operator removed stays out for as long as the routes are unchanged. */
void node_life_invited(struct node_life *l, bool named_again)
{
    if (l->phase != PHASE_REMOVED) return;
    if (l->quarantine.removal == REMOVAL_WHILE_UP && !named_again) return;
    LOG(INF, "The leader's routes name this node again; restarting to rejoin the cluster");
    restart_as(l, REMOVAL_REVOKED);
}

/* With `settled`, a standby that will stay one counts, too. */
static void check_joined(struct node_life *l, const struct group *g, node_id self, bool settled)
{
    struct group_member members[LIMIT_VOTERS * 2];
    if (l->phase != PHASE_REJOINING) return;
    size_t count = group_members(g, members, ARRAY_COUNT(members));
    for (size_t i = 0; i < count; i++) {
        if (members[i].id != self || members[i].waits || !(members[i].voter || settled)) continue;
        quarantine_joined(&l->quarantine);
        enter(l, PHASE_SERVING);
    }
}

void node_life_passed(struct node_life *l, const struct group *g, node_id self)
{
    check_joined(l, g, self, false);
}

/* Corruption is often confined to a few blocks, and to different ones on each node. */
static void check_unoffered(struct node_life *l, const struct group *g)
{
    if (l->phase != PHASE_AWAITING_CHECKPOINT || l->quarantine.damage == DAMAGE_DIFFERS) return;
    bool unopened = l->quarantine.damage == DAMAGE_UNPROVEN; /* A retry rarely helps then. */
    uint64_t limit_ns = group_peers_are_stateless(g) && !unopened ? STATELESS_NS : UNOFFERED_NS;
    if (group_unoffered_ns(g) <= limit_ns || l->cleanup.busy) return;
    if (quarantine_space_of(&l->quarantine, "data") == 0) return;
    LOG_CODE(ERR, LOG_STORE_CORRUPT,
             "No peer offers a checkpoint. This node restarts with its own state and repairs "
             "single blocks from its peers; start any node that is down");
    quarantine_mark(&l->quarantine, QUARANTINE_REPAIR "\n");
    l->restart(l->ctx);
}

static void check_boots(struct node_life *l, const struct group *g, node_id self, log_index flushed)
{
    struct group_member members[LIMIT_VOTERS * 2];
    size_t count = group_members(g, members, ARRAY_COUNT(members));
    if (count != 0) l->boots.members = boots_holders(members, count, self);
    if (l->phase != PHASE_AWAITING_CHECKPOINT) l->boots.flushed = boots_flushed(flushed);
    guard(l);
    bool written = l->writing.members == l->boots.members && l->writing.flushed == l->boots.flushed;
    if (!written) write_boots(l);
}

void node_life_check(struct node_life *l, struct group *g, node_id self, log_index flushed)
{
    if (l->phase == PHASE_AWAITING_PEER) return;
    if (sole_voter_superseded(g)) {
        node_life_superseded(l);
        return;
    }
    if (group_removed(g) != 0) {
        /* Not at the first check: the client that removed this node may still await its answer. */
        if (++l->removed_checks < 2 && group_leader_seen(g)) return;
        restart_as(l, group_leader_seen(g) ? REMOVAL_WHILE_UP : REMOVAL_WHILE_DOWN);
        return;
    }
    node_life_give_up(l, g);
    check_joined(l, g, self, true);
    check_unoffered(l, g);
    check_boots(l, g, self, flushed);
    bool trim_due = env_mono(l->env).ns >= l->cleanup.due.ns;
    if (trim_due && has_copies(l) && group_leader(g) != 0) node_life_trim(l);
}

void node_life_stop(struct node_life *l)
{
    enter(l, PHASE_STOPPING);
}

void node_life_close(struct node_life *l)
{
    if (l->worker != NULL) l->env->ops->worker_free(l->worker);
    l->worker = NULL;
}
