/* old_ttl.h - how apply reads Nats-TTL below LEVEL_TTL_GRAMMAR. It does not understand all values
 * that a stream accepts from a publisher, such as "+3s", and must stay as it was released. */
#pragma once

#include <stdint.h>

#include "store/base/text.h"

/* Returns the TTL of a header block as header_read_ttl does. */
int64_t old_ttl_read(struct text header);
