/* tool_wait.h - GANNET_WAIT: the seconds for which a tool tries again while the cluster starts or a
 * node stops. It is a variable, so that a Job can give it to any release. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct tool_wait {
    int64_t until_ms;
};

/* Reads the variable. Returns false after it has printed an error. */
bool tool_wait_start(struct tool_wait *w);
/* Sleeps before the next try. Returns false at once if the time is up. */
bool tool_wait_again(const struct tool_wait *w);
