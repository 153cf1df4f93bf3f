/* import_sources.h - finds how far a stream has copied from the other streams of its account.
 *
 * The target otherwise takes that from the headers of the stream's messages. A stream that has
 * deleted its newest copies, as a work queue does, would then get them again. */
#pragma once

#include "cmd/tool/import/import_info.h"

/* Appends u64 identity and u64 position for each source that has certainly copied everything. */
NODISCARD int import_sources_positions(struct import_server *from,
                                       struct arena *a,
                                       const struct import_info *stream,
                                       struct writer *pairs);
