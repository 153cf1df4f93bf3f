/* consumer_checks.h - the conditions of one consumer: it stands still (standstill.h), repeats
 * messages, or has lost some. Times are nanoseconds since 1970. */
#pragma once

#include "broker/monitor/status/stream_work.h"
#include "store/state/consumer/consumer.h"

/* From the least to the most urgent. */
enum checks_state {
    CHECKS_OK,
    CHECKS_PAUSED,
    CHECKS_BACKLOG,
    CHECKS_UNATTENDED,
    CHECKS_FAILING,
    CHECKS_DEAD_LETTERS,
    CHECKS_BLOCKED
};

/* What a consumer's check needs beside the consumer. */
struct checks_moment {
    int64_t now_ns;
    int64_t last_message_ns;        /* Time of the stream's newest message. */
    const struct stream_work *work; /* NULL for a stopped node, which has no subscribers. */
};

/* Adds the consumer's findings, and returns its most urgent state. */
enum checks_state
consumer_checks_run(struct findings *f, const struct consumer *c, const struct checks_moment *at);
