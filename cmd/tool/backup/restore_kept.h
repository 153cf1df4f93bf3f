/* restore_kept.h - decides whether a stream that the target already has counts as restored.
 *
 * It does if it still has the backup's messages and durable consumers. It may have more, and it may
 * lack the messages that leave a restored stream without a client's doing. */
#pragma once

#include "store/state/stream/stream.h"

struct restore_kept {
    uint64_t messages, consumers;
};

/* Returns the time at which the stream's newest consumer was created, or 0. */
int64_t restore_kept_newest_consumer(const struct stream *s);
/* Compares the backup's stream with what the target has of it. Errors, which it prints: E_EXISTS,
 * the target lacks something; E_CORRUPT. */
NODISCARD int restore_kept_check(struct stream *s, struct restore_kept target, int64_t now_ns);
