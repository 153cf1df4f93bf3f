/* node_life.h - decides a node's recovery phase (raft/phase.h), at its start and while it runs.
 *
 *   a call fails          The node exits with the cause. Nothing is marked or moved.
 *   the state is corrupt  The log holds the votes, so the node stays the member that it was. It
 *                         fetches a checkpoint, and only then quarantines the old state. Any number
 *                         of nodes may do this at once without costing the cluster its majority.
 *   the log is corrupt    The node's votes are lost. Once a peer with data is connected, it
 *                         quarantines the whole store and joins as a new member.
 *   there is no copy      Nothing is changed; the log says what an operator can do.
 *
 * A state that differs from the majority's counts as corrupt. Thread: loop. */
#pragma once

#include "cluster/recovery/boots.h"
#include "cluster/recovery/quarantine.h"
#include "cluster/recovery/replaced.h"
#include "raft/group.h"
#include "store/base/cipher/keyring.h"

struct node_life {
    /* Set by the owner. */
    struct env *env;
    bool clustered;
    bool peers;                 /* Routes are configured, so other nodes may have the data. */
    void (*restart)(void *ctx); /* Restarts the process. NULL: not possible. */
    void *ctx;
    struct keyring_secrets secrets;

    enum node_phase phase;
    struct keyring keyring; /* The owner closes it, after the store. */
    struct quarantine quarantine;
    struct boots boots;
    bool rejoin; /* The node was removed, and has been invited back. */
    const char *unfit_reason; /* In PHASE_STATE_UNFIT: the text for the mark. */
    unsigned removed_checks;  /* Checks at which the group has reported this node's removal. */

    struct env_worker *worker; /* Writes `boots` and deletes quarantined stores. */
    struct env_job boots_job;
    struct boots writing;
    bool boots_busy;
    struct node_life_cleanup {
        struct env_job job;
        bool busy;
        struct mono due;
        uint64_t bytes;     /* Space that a checkpoint needs; 0: only trim. */
        bool state_may_go;  /* The state may make way for the checkpoint. */
        bool state_in_use;  /* It has to be given up first. */
        bool state_must_go; /* The result. */
        struct group *group;
    } cleanup;
};

/* The calls by which node_life_open opens the store, as often as it takes. */
struct node_life_store {
    /* Opens the store in node_life_dir. Sets *state_failed if an error came from the state. */
    int (*open)(void *ctx, bool *state_failed);
    bool (*is_empty)(void *ctx); /* The open log has never held an entry. */
    void (*close)(void *ctx);    /* Closes whatever `open` left open. */
    void *ctx;
};

/* Opens the store, except in PHASE_REMOVED. Errors are logged. E_CORRUPT: there is no copy to heal
 * from. E_FOREIGN: the folder holds another program's data. E_KEY: see keyring.h. */
NODISCARD int
node_life_open(struct node_life *l, const char *store_dir, const struct node_life_store *o);
/* Writes the folder that holds the log in this phase; returns the name of the state's folder in it.
 */
const char *node_life_dir(const struct node_life *l, char out[QUARANTINE_PATH_BYTES]);

/* Call it every second. `flushed` is the entry up to which the state is durable. */
void node_life_check(struct node_life *l, struct group *g, node_id self, log_index flushed);
/* Notes that a membership entry or barrier was applied, which may have given this node its vote. */
void node_life_passed(struct node_life *l, const struct group *g, node_id self);
/* Notes that this node has no data and has met a peer that has. */
void node_life_joining(struct node_life *l);
/* Ends PHASE_REPAIRING. */
void node_life_repaired(struct node_life *l);
/* Takes the leader's invitation (cluster/known_nodes.h). */
void node_life_invited(struct node_life *l, bool named_again);
/* Enters PHASE_STATE_UNFIT, unless the node is past using its state anyway. */
void node_life_unfit(struct node_life *l, struct group *g, const char *reason);
/* In PHASE_STATE_UNFIT: hands leadership over, or restarts if another node leads. Call it when
 * leadership changes. */
void node_life_give_up(struct node_life *l, struct group *g);
/* Restarts the node, which then keeps its store as a replaced one and joins as a new member. `why`
 * is logged; for `lacking`, see replaced.h. */
void node_life_replace(struct node_life *l, const char *why, uint64_t lacking);
/* The same for a sole voter whose peers know of a later configuration or start (sole_voter.h). */
void node_life_superseded(struct node_life *l);
/* Restarts the node, which then deletes its store. The caller has checked that it holds no stream. */
void node_life_delete_unused(struct node_life *l);
/* Frees `bytes` for a checkpoint in the background: deletes quarantined stores, then the state that
 * the checkpoint replaces. Deletes nothing unless that is enough. The log always stays. */
void node_life_make_room(struct node_life *l, struct group *g, uint64_t bytes);
/* Deletes surplus quarantined stores in the background. */
void node_life_trim(struct node_life *l);
/* Notes that the replicated state knows a start of this node with the given count, which is not
 * lower than the current one. Restarts with a higher count. */
void node_life_count_reused(struct node_life *l, uint64_t count);

/* Enters PHASE_STOPPING. */
void node_life_stop(struct node_life *l);
/* Waits for the worker. */
void node_life_close(struct node_life *l);
