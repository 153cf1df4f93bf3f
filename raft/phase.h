/* phase.h - a node's recovery phase: whether its store can be used, and what it waits for if not.
 *
 * cluster/recovery/node_life.c makes every transition. The Raft group learns the phase when it
 * opens. A phase that needs another store is left by restarting the process, which begins in
 * PHASE_OPENING again and reads the marks in the store folder (cluster/recovery/quarantine.h). */
#pragma once

#include <stdbool.h>

enum node_phase {
    /* The store is being opened. */
    PHASE_OPENING,
    /* Log and state are in use. */
    PHASE_SERVING,
    /* The state in use must be replaced. The node hands leadership over, then restarts. */
    PHASE_STATE_UNFIT,
    /* The state is corrupt and the log is intact. The node votes and stores entries, applies
     * nothing, leads only to hand over, and fetches a checkpoint from a peer. */
    PHASE_AWAITING_CHECKPOINT,
    /* The state is corrupt and no peer has a checkpoint. The node votes and stores entries, and
     * applies nothing until it has scanned its blocks and fetched the bad ones from its peers. */
    PHASE_REPAIRING,
    /* The log is corrupt. The store stays in place, since it may be the best copy there is, and the
     * node runs on an empty stand-in. It quarantines the store when it meets a peer with data. */
    PHASE_AWAITING_PEER,
    /* The store was quarantined. The node has a new identity and is not a full member yet. */
    PHASE_REJOINING,
    /* The cluster has removed this node. It runs without its store until it is invited back. */
    PHASE_REMOVED,
    /* The node shuts down, and starts no recovery any more. */
    PHASE_STOPPING,
};

/* Returns true if a process may go from one phase to the other. */
static inline bool phase_may_follow(enum node_phase from, enum node_phase to)
{
    if (to == PHASE_STOPPING) return true;
    switch (from) {
    case PHASE_OPENING:
        return to != PHASE_STATE_UNFIT;
    case PHASE_SERVING:
        return to == PHASE_STATE_UNFIT;
    case PHASE_AWAITING_CHECKPOINT:
        return to == PHASE_AWAITING_PEER; /* The log turned out to be corrupt, too. */
    case PHASE_REPAIRING:
    case PHASE_REJOINING:
        return to == PHASE_SERVING || to == PHASE_STATE_UNFIT;
    case PHASE_STATE_UNFIT:
    case PHASE_AWAITING_PEER:
    case PHASE_REMOVED:
    case PHASE_STOPPING:
        return false;
    }
    return false;
}
