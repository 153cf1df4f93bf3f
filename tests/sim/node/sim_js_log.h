/* sim_js_log.h - lets a scenario look into a node's Raft log. */
#pragma once

#include "raft/group.h"

const struct log *sim_js_log(const struct group *g);
