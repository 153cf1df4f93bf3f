/* discard.c - see discard.h. */
#include "raft/catchup/discard.h"

#include "raft/core.h"

#define RESTART_NS (10 * NS_PER_S) /* A member that is back so soon needs no checkpoint. */

void discard_start(struct group *g)
{
    log_discard(g->log);
}

bool discard_running(const struct group *g)
{
    return log_discarding(g->log);
}

bool discard_due(const struct group *g)
{
    if (!log_discarded(g->log, log_first(g->log))) return false;
    LIST_FOREACH (const struct peer, p, &g->peers, node) {
        if (!p->up && p->left.ns != 0 && env_mono(g->env).ns - p->left.ns < RESTART_NS)
            return false;
    }
    return true;
}
