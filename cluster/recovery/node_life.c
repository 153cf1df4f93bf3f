/* node_life.c - see node_life.h. The mark `damaged` says that the state is, or that all is being
 * moved aside: then `emptied` is there, too. */
#include "cluster/recovery/node_life.h"

#include <stdio.h>

#include "cluster/recovery/adopt.h"
#include "cluster/recovery/node_catchup.h"
#include "store/base/err.h"
#include "store/base/limits.h"
#include "store/base/logger.h"

#define ALONE_NS (60 * NS_PER_S)
#define AT_WORK_NS (15 * NS_PER_S)
#define START_BYTES MIB(4)
#define REFILL "refill"

static void enter(struct node_life *l, enum node_phase phase)
{
    CHECK(phase_may_follow(l->phase, phase));
    l->phase = phase;
}

/* Have others what this node holds? One that the others dial has no routes of its own. */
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

const char *node_life_state_dir(const struct node_life *l)
{
    return l->phase == PHASE_AWAITING_CHECKPOINT ? REFILL : "data";
}

/* The log must reach as far as the state did, or it isn't whole; boots tells. */
static bool may_refill(const struct node_life *l)
{
    return l->restart != NULL && l->boots.flushed != 0 && !quarantine_emptied(&l->quarantine);
}

static void remove_refill(const struct node_life *l)
{
    char dir[QUARANTINE_DIR_BYTES + 16];
    snprintf(dir, sizeof dir, "%s/" REFILL, l->quarantine.dir);
    adopt_remove(l->env, dir);
}

static int move_aside(struct node_life *l)
{
    enter(l, PHASE_OPENING);
    int rc = quarantine_move(&l->quarantine);
    boots_load(l->env, l->quarantine.dir, &l->boots);
    return rc;
}

/* The copy is here: the damaged state goes, and the record puts the copy in its place. */
static int replace(struct node_life *l)
{
    int rc = quarantine_set_aside(&l->quarantine, "data");
    if (rc != 0) return rc;
    quarantine_unmark(&l->quarantine);
    LOG_CODE(WRN, LOG_CORRUPT,
             "the damaged store was moved to a folder of its own in %s: a peer's copy of the state "
             "takes its place",
             l->quarantine.dir);
    return 0;
}

/* What a process that met damage left to this one. */
static int settle(struct node_life *l)
{
    struct quarantine *q = &l->quarantine;
    if (!quarantine_marked(q)) return 0;
    if (!has_copies(l)) return E_CORRUPT;
    if (quarantine_emptied(q)) return move_aside(l); /* ended in the middle of that, or damaged anew */
    if (adopt_waits(l->env, q->dir)) return replace(l);
    if (!may_refill(l)) return move_aside(l);
    adopt_forget(l->env, q->dir); /* of what is damaged now */
    enter(l, PHASE_AWAITING_CHECKPOINT);
    return 0;
}

static int open_once(struct node_life *l, const struct node_life_store *o, bool *state_failed)
{
    remove_refill(l);
    *state_failed = false;
    if (l->phase == PHASE_AWAITING_CHECKPOINT)
        LOG_CODE(
            WRN, LOG_CORRUPT,
            "this node's state is damaged: its log votes on, and a peer's copy of the state is "
            "fetched");
    int rc = o->open(o->ctx, state_failed);
    if (rc == E_IO && has_copies(l) && quarantine_disk_failed(&l->quarantine)) rc = E_CORRUPT;
    if (rc == E_CORRUPT && has_copies(l)) o->close(o->ctx);
    return rc;
}

static int open_damaged(struct node_life *l, const struct node_life_store *o, bool state_failed)
{
    int rc = E_CORRUPT;
    if (state_failed && l->phase != PHASE_AWAITING_CHECKPOINT && may_refill(l)) {
        quarantine_mark(&l->quarantine, "it can't be opened\n");
        adopt_forget(l->env, l->quarantine.dir);
        enter(l, PHASE_AWAITING_CHECKPOINT);
        rc = open_once(l, o, &state_failed);
    }
    if (rc != E_CORRUPT) return rc;
    rc = move_aside(l);
    return rc == 0 ? open_once(l, o, &state_failed) : rc;
}

int node_life_open(struct node_life *l, const char *store_dir, const struct node_life_store *o)
{
    struct quarantine *q = &l->quarantine;
    l->opened = env_mono(l->env);
    quarantine_init(q, l->env, store_dir);
    boots_load(l->env, q->dir, &l->boots);
    bool state_failed = false;
    int rc = settle(l);
    if (rc == 0) rc = open_once(l, o, &state_failed);
    if (rc == E_CORRUPT && !has_copies(l))
        quarantine_refuse(q);
    else if (rc == E_CORRUPT)
        rc = open_damaged(l, o, state_failed);
    if (rc == 0 && l->phase == PHASE_OPENING)
        enter(l, quarantine_emptied(q) ? PHASE_REJOINING : PHASE_SERVING);
    if (l->phase == PHASE_REJOINING && !l->clustered) {
        LOG(ERR, "%s was emptied to be filled by a cluster, but none is configured: see %s/emptied",
            q->dir, q->dir);
        rc = E_CORRUPT;
    }
    if (rc == 0) guard(l);
    return rc;
}

/* Data of a nats-server lies in the same place under a folder per account: never ours, never empty.
 */
static void foreign_entry(void *ctx, const char *name)
{
    bool *foreign = ctx;
    if (strcmp(name, "log") == 0 || strcmp(name, "data") == 0 || strcmp(name, "lost+found") == 0)
        return;
    if (!boots_knows(name) && !quarantine_knows(name) && !node_catchup_knows(name)) *foreign = true;
}

int node_life_look_whose(const struct node_life *l)
{
    bool foreign = false;
    int rc = l->env->ops->dir_list(l->env, l->quarantine.dir, foreign_entry, &foreign);
    if (rc != 0 || !foreign) return rc;
    LOG(ERR,
        "%s holds data that is not Gannet's (a nats-server's?): choose another store_dir, or move "
        "it away; gannet import takes streams over from a running nats-server",
        l->quarantine.dir);
    return E_FOREIGN;
}

/* ---- while it runs ---- */

/* Those that come back from the dead meet the recovered one as soon as they start. */
static bool at_work(const struct node_life *l, const struct group *g)
{
    return group_leader(g) != 0 && env_mono(l->env).ns - l->opened.ns >= AT_WORK_NS;
}

void node_life_left(struct node_life *l, struct group *g, node_id peer)
{
    struct group_member members[LIMIT_VOTERS * 2];
    size_t count = group_members(g, members, ARRAY_COUNT(members));
    bool known = peer == 0;
    for (size_t i = 0; i < count; i++)
        known = known || members[i].id == peer;
    if (!known || l->restart == NULL || !has_copies(l)) return;
    if (at_work(l, g)) {
        if (!l->refusal_logged && peer != 0)
            LOG_CODE(ERR, LOG_MEMBER,
                     "a member was made a cluster of its own while this one works: it is refused; "
                     "empty its store folder and start it again");
        l->refusal_logged = true;
        return;
    }
    LOG_CODE(ERR, LOG_MEMBER, "%s: its data of before is set aside, and it joins anew",
             peer == 0 ? "this node's store was put back from an older copy"
                       : "the cluster was recovered without this node");
    if (quarantine_give_up(&l->quarantine) == 0) l->restart(l->ctx);
}

void node_life_unfit(struct node_life *l, struct group *g, const char *reason)
{
    if (!phase_may_follow(l->phase, PHASE_STATE_UNFIT)) return;
    enter(l, PHASE_STATE_UNFIT);
    l->unfit_reason = reason;
    node_life_give_up(l, g);
}

void node_life_stop(struct node_life *l)
{
    enter(l, PHASE_STOPPING);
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

static bool room_to_start(const struct node_life *l)
{
    uint64_t total = 0, left = 0;
    return l->env->ops->disk_space(l->env, l->quarantine.dir, &total, &left) == 0 &&
           left >= START_BYTES;
}

bool node_life_make_room(struct node_life *l, uint64_t bytes)
{
    struct quarantine *q = &l->quarantine;
    uint64_t aside = quarantine_bytes(q);
    if (aside >= bytes) {
        quarantine_make_room(q, bytes);
        return false;
    }
    if (!may_refill(l) || aside + quarantine_bytes_of(q, "data") < bytes) return false;
    quarantine_make_room(q, aside); /* what follows takes some */
    if (l->phase != PHASE_AWAITING_CHECKPOINT) return room_to_start(l);
    if (quarantine_set_aside(q, "data") != 0) return false;
    quarantine_make_room(q, bytes);
    quarantine_mark(q, QUARANTINE_DIFFERS ": it has made way for a copy\n"); /* now there is room */
    return false;
}

static void write_run(struct env_job *job)
{
    struct node_life *l = CONTAINER_OF(job, struct node_life, job);
    int rc = boots_store(l->env, l->quarantine.dir, &l->writing);
    if (rc != 0) LOG(WRN, "%s/boots: %s", l->quarantine.dir, err_text(rc));
}
static void write_done(struct env_job *job)
{
    CONTAINER_OF(job, struct node_life, job)->busy = false;
}

static void write_boots(struct node_life *l)
{
    if (l->busy) return; /* the next look sees it */
    if (l->worker == NULL) l->worker = l->env->ops->worker_new(l->env, "boots");
    l->busy = true;
    l->writing = l->boots;
    l->job = (struct env_job){.run = write_run, .done = write_done};
    env_submit(l->env, l->worker, &l->job);
}

void node_life_joining(struct node_life *l)
{
    if (l->boots.members > 1) return;
    l->boots.members = 2; /* how many is seen when it is one of them */
    write_boots(l);
}

/* Nobody has a whole state, or nobody is there. */
static void try_again(struct node_life *l)
{
    LOG_CODE(ERR, LOG_CORRUPT,
             "no other node gives this one its state: the damaged one is tried again");
    quarantine_unmark(&l->quarantine);
    l->restart(l->ctx);
}

/* As long as it runs a group its clients wait for that in vain. */
static void leave(struct node_life *l)
{
    int rc = l->restart == NULL ? 0 : quarantine_mark_removed(&l->quarantine);
    if (rc != 0) LOG(ERR, "%s can't be marked as removed: %s", l->quarantine.dir, err_text(rc));
    if (rc == 0 && l->restart != NULL) l->restart(l->ctx);
}

bool node_life_removed(struct env *env, const char *store_dir)
{
    struct quarantine q;
    quarantine_init(&q, env, store_dir);
    if (!quarantine_removed(&q)) return false;
    LOG_CODE(ERR, LOG_MEMBER,
             "this node was removed from its cluster: its clients reach JetStream through the "
             "others. It joins again when %s is emptied",
             q.dir);
    return true;
}

/* settled: a standby counts, too, if it will stay one. */
static void look_whether_joined(struct node_life *l, const struct group *g, node_id self, bool settled)
{
    struct group_member members[LIMIT_VOTERS * 2];
    size_t count =
        l->phase == PHASE_REJOINING ? group_members(g, members, ARRAY_COUNT(members)) : 0;
    for (size_t i = 0; i < count; i++) {
        if (members[i].id != self || members[i].waits || !(members[i].voter || settled)) continue;
        quarantine_joined(&l->quarantine);
        enter(l, PHASE_SERVING);
    }
}

void node_life_passed(struct node_life *l, const struct group *g, node_id self)
{
    look_whether_joined(l, g, self, false);
}

void node_life_look(struct node_life *l, struct group *g, node_id self, log_index flushed)
{
    if (group_removed(g) != 0) {
        leave(l);
        return;
    }
    struct group_member members[LIMIT_VOTERS * 2];
    size_t count = group_members(g, members, ARRAY_COUNT(members));
    node_life_give_up(l, g);
    look_whether_joined(l, g, self, true);
    if (l->phase == PHASE_AWAITING_CHECKPOINT && group_unoffered_ns(g) > ALONE_NS &&
        !quarantine_differs(&l->quarantine) && quarantine_bytes_of(&l->quarantine, "data") != 0) {
        try_again(l);
        return;
    }
    uint32_t holders = count == 0 ? l->boots.members : boots_holders(members, count, self);
    flushed = l->phase == PHASE_AWAITING_CHECKPOINT ? l->boots.flushed : boots_flushed(flushed);
    l->boots.members = holders;
    l->boots.flushed = flushed;
    guard(l);
    bool written = l->writing.members == holders && l->writing.flushed == flushed;
    if (!written) write_boots(l);
}

void node_life_close(struct node_life *l)
{
    if (l->worker != NULL) l->env->ops->worker_free(l->worker);
    l->worker = NULL;
}
