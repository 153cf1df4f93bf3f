/* zone.h - a time zone of the system's data base: how far its clocks are ahead of UTC at a moment.
 * Source: RFC 8536 (the files), POSIX.1 8.3 (the rule at their end). Thread: any. */
#pragma once

#include <stdint.h>

#include "store/base/check.h"
#include "store/base/slice.h"

struct zone;
/* E_NOTFOUND: no zone of that name, or no data base here. */
NODISCARD int zone_open(struct text name, struct zone **out);
void zone_free(struct zone *z);
int64_t zone_ahead(const struct zone *z, int64_t utc_s);
/* What its clocks show, as seconds since 1970, back to UTC. An hour that they leave out counts as
 * the one behind it. */
int64_t zone_utc(const struct zone *z, int64_t local_s);
