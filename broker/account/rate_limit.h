/* rate_limit.h - what the clients of an account or a user may publish in a second on one node.
 * broker/client/shares.c enforces it. */
#pragma once

#include <stdint.h>

struct rate_limit {
    int64_t msgs, bytes; /* 0 or -1 for no limit. */
};
