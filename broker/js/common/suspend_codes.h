/* suspend_codes.h - log codes of suspended work; see store/base/logger_codes.h. */
#pragma once

#include "store/base/logger_codes.h"

/* clang-format off */
LOGGER_CODE(WORK_SUSPENDED, "WORK-SUSPENDED",
    "The deliveries of a consumer, or the copying or the schedules of a stream, have crashed this node twice within an hour. The cluster suspends that work and keeps its data.",
    "Report the crash as a bug. Then delete the consumer or stream, or upgrade and run `gannet resume`.");
LOGGER_CODE(SAFE_MODE, "SAFE-MODE",
    "This node was started with `--safe`. It delivers to no durable consumer, copies nothing, fires no schedule and lets nothing expire.",
    "Back up or delete what you need to, then start the node without `--safe`.");
/* clang-format on */
