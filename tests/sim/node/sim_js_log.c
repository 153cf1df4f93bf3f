/* sim_js_log.c - a node's Raft log. It is a file of its own because raft/core.h and the state's
 * headers use the same names. */
#include "tests/sim/node/sim_js_log.h"

#include "raft/core.h"

const struct log *sim_js_log(const struct group *g)
{
    return g->log;
}
