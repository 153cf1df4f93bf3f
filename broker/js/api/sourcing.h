/* sourcing.h - consumers that a mirror or source of another domain creates on a stream here.
 * Thread: loop. */
#pragma once

#include "broker/js/api/api.h"

#define SOURCING_LATER (-1) /* The request waits for the store, and then runs again. */

/* Adapts a named config with `sourcing` to the call's stream, before its defaults are set.
 * Returns 0, an error code, or SOURCING_LATER. */
NODISCARD int sourcing_prepare(struct api_call *c, struct consumer_config *config);
/* Returns true if the stream has `max` consumers with `sourcing`, or that many without it, on all
 * nodes together. A `max` below 1 is no limit. */
bool sourcing_limit_reached(const struct stream *s, bool sourcing, int64_t max);
