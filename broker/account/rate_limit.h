/* rate_limit.h - what the clients of an account or a user may publish in a second on one node.
 * broker/client/shares.c enforces it. */
#pragma once

#include <stdint.h>

#include "store/base/units.h"

/* A limit stops a message's ack_wait for at most this long: a client that is slowed for good must
 * still get a message again that it has dropped. */
#define RATE_LIMIT_EXTENDS_NS (3600 * NS_PER_S)

struct rate_limit {
    int64_t msgs, bytes; /* 0 or -1 for no limit. */
};
