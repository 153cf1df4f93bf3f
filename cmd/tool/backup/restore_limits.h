/* restore_limits.h - finds the limits that would delete messages of a stream once it is restored.
 *
 * A backup has each config as its client gave it, and the target lays its own policies over that.
 * So a stream can get lower limits than it had. */
#pragma once

#include "store/state/config/policy.h"
#include "store/state/stream/stream.h"

/* Prints a line for each limit that is lower in the target and would delete messages. Returns true
 * if there is one. */
bool restore_limits_lowered(const struct stream *s,
                            const struct policy_set *target,
                            int64_t now_ns);
/* Prints a line if messages have passed the stream's own max_age, and for each consumer that the
 * target would delete sooner or give fewer deliveries. */
void restore_limits_warn(const struct stream *s, const struct policy_set *target, int64_t now_ns);
