/* systemd.h - tells systemd how the server is doing: readiness, a status line, watchdog pings, and
 * the result of a reload. Without systemd's variables, each function does nothing. Thread: loop. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "store/base/env.h"

struct broker;

struct systemd {
    struct env_timer timer;
    struct broker *broker; /* NULL unless the reports run. */
    unsigned ticks;
    bool started;     /* systemd has been told that the start is over. */
    char status[768]; /* As it was sent last. */
};

/* Starts the periodic reports about the broker, which must live until systemd_stop. */
void systemd_start(struct systemd *s, struct env *env, struct broker *broker);
/* Ends the reports. With `again`, the same process will load its store and report anew. */
void systemd_stop(struct systemd *s, bool again);
/* Returns the exit status for a bad config. Under systemd it is one that prevents a restart. */
int systemd_bad_config(const char *error);
/* Leaves a reload's result for `systemctl reload`. `error` is "" after success. */
void systemd_reloaded(const char *error);

/* The other side, for `--signal reload` as the unit's ExecReload: the first function deletes an old
 * result and returns whether the server will leave a new one. The second waits for that. */
bool systemd_expect_reload(int pid);
bool systemd_await_reload(char *error, size_t bytes);
