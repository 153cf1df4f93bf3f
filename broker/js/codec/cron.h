/* cron.h - when a schedule fires: a moment, a span, or six fields of which second to weekday.
 * Source: protocol reference 7.3. Thread: any. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "store/base/check.h"
#include "store/base/slice.h"

struct zone;
/* By the clocks of the zone; NULL: UTC, and only there `@at` and `@every` are patterns. The first
 * time behind after_ns, or that of `@at`; 0 next: it is over then. When several times were missed,
 * they count as one: what comes is never before now_ns. False: no pattern, or one that never fires.
 */
NODISCARD bool cron_next(struct text pattern,
                         const struct zone *zone,
                         int64_t after_ns,
                         int64_t now_ns,
                         int64_t *next_ns,
                         bool *repeats);
