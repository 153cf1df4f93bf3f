/* import_bodies.h - reads a stream on both sides, and compares every message. */
#pragma once

#include "cmd/tool/import/import_info.h"

struct import_side {
    struct import_server *server;
    const struct import_info *stream;
};

struct import_range {
    stream_seq after, last;
    bool trimmed; /* The target's policies may have deleted messages. */
};

/* Compares the sequence, subject, header and body. In a stream whose messages expire, one may be
 * missing on either side. Sets *differs to the first sequence that differs, or to 0.
 *
 * If to.stream is NULL, the target's stream is unfinished, and from.server->restore is its restore.
 * It may then have messages that the source has deleted. */
NODISCARD int import_bodies_compare(struct import_side from,
                                    struct import_side to,
                                    struct import_range range,
                                    stream_seq *differs);
