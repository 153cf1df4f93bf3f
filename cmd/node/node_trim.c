/* node_trim.c - see node_trim.h. */
#include "cmd/node/node_trim.h"

#include "cmd/node/node_impl.h"
#include "raft/group_log.h"

#define STEP_NS (5 * NS_PER_MS) /* Each applied entry trims one piece of the log. */
#define IDLE_ENTRIES 100        /* Fewer in a second would take long to trim a long log. */

void node_trim_propose(struct node *n)
{
    if (group_leader(n->group) == 0) return;
    entry_put_level(propose_open(n->group, 16), &(struct command_level){state_level(n->state)});
    propose_close(n->group, NULL);
}

static void step(struct env_timer *t)
{
    struct node *n = CONTAINER_OF(t, struct node, trim.timer);
    if (n->life.phase != PHASE_SERVING && n->life.phase != PHASE_REJOINING) return;
    if (!group_log_needs_entry(n->group) || group_leader(n->group) == 0) return;
    if (propose_outstanding(n->group) == 0) node_trim_propose(n);
    env_timer_start(t, STEP_NS);
}

void node_trim_check(struct node *n)
{
    if (group_applied(n->group) - n->trim.applied < IDLE_ENTRIES) step(&n->trim.timer);
    n->trim.applied = group_applied(n->group);
}

void node_trim_start(struct node *n)
{
    env_timer_init(n->o.env, &n->trim.timer, step);
}

void node_trim_stop(struct node *n)
{
    env_timer_stop(&n->trim.timer);
}
