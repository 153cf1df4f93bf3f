/* pull_body.h - the body of a pull request. */
#pragma once

#include "broker/js/common/js.h"
#include "store/base/arena.h"

struct pull_body {
    int64_t batch, expires, max_bytes, idle_heartbeat, min_pending, min_ack_pending, priority;
    bool no_wait;
    struct text group, id;
};

/* Decodes and checks a body; its texts are in the arena. Returns NULL, or the status that refuses
 * the request, which may be there too. */
const char *pull_body_read(const struct consumer_config *c,
                           struct arena *arena,
                           struct text body,
                           struct pull_body *out);
/* Subtracts what the request has already received, and the time that it has waited. */
void pull_body_reduce(struct pull_body *b, uint64_t msgs, uint64_t bytes, uint64_t waited_ns);
