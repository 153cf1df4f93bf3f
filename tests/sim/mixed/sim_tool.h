/* sim_tool.h - runs the tools for backups and restores, unchanged, against simulated nodes.
 *
 * The tools block on their sockets. The linker sends their socket calls here
 * (tests/CMakeLists.txt), and the world runs while a tool waits. The backup is in a real temporary
 * directory. */
#pragma once

#include "tests/sim/node/sim_js.h"

#define TOOL_USER "sys" /* A user of the system account; its password is the same. */

/* Each fails the seed unless the tool exits with 0. The world calls them. */
void sim_tool_backup(struct js_world *w, unsigned node);
/* Runs `gannet backup --follow` until `done`, which it calls every millisecond. The backups that
 * the tool would start are left to sim_tool_backup. */
void sim_tool_follow(struct js_world *w, unsigned node, bool (*done)(void *ctx), void *ctx);
void sim_tool_raise_level(struct js_world *w, unsigned node);
/* Restores the state at that time of the world, or with 0 the backup. Also deletes the backup. */
void sim_tool_restore(struct js_world *w, unsigned node, uint64_t until_ns);
