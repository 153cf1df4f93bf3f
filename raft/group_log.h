/* group_log.h - what a node needs to know about its group's log to keep it short and durable.
 * Thread: loop. */
#pragma once

#include <stdbool.h>

#include "store/base/units.h"

struct group;

/* Returns true if applying one more entry will trim the log. Nothing else trims it. */
bool group_log_needs_entry(const struct group *g);
/* As log_unsynced_file. */
const char *group_log_unsynced_file(const struct group *g, log_index i);
