/* apply_clock.h - expiry, and the pieces of background work. */
#pragma once

#include "store/state/stream/needs.h"

/* Returns the TTL in a stored header as header_read_ttl does, by the grammar of the state's level.
 */
int64_t apply_clock_ttl(const struct stream *s, struct text header);
/* Works its deadline out anew. */
void apply_clock_refresh(struct stream *s);
