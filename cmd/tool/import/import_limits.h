/* import_limits.h - the limits that the target's policies give a stream, and what they delete.
 * Calls fail as those of import_server.h do. */
#pragma once

#include "cmd/tool/import/import_info.h"

/* Each limit is 0 unless it is lower than the stream's own. */
struct import_limits {
    struct js_answer_error *error;
    int64_t max_age, max_msgs, max_bytes, max_msgs_per_subject, marker_age;
};

/* Errors: also E_VERSION, the target is of version 0.4.0 or earlier, or does not tell. */
NODISCARD int import_limits_ask(struct import_server *to,
                                const struct import_info *stream,
                                struct import_limits *out);
/* Returns the limits as in "max_age 720h0m0s", or an empty text if there are none. */
const char *import_limits_text(struct arena *a, const struct import_limits *l);
/* Reads the stream at the source, and prints how many of its messages the limits delete at the time
 * stream->ts. Sets *deleted to that number. */
NODISCARD int import_limits_preview(struct import_server *from,
                                    const struct import_info *stream,
                                    const struct import_limits *l,
                                    uint64_t *deleted);
