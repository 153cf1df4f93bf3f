/* import_bodies.h - reads a stream on both sides, and compares every message. */
#pragma once

#include "cmd/tool/import/import_info.h"

struct import_side {
    struct import_server *server;
    const struct import_info *stream;
};

/* Compares the sequence, subject, header and body. In a stream whose messages expire, one may be
 * missing on either side. Sets *differs to the first sequence that differs, or to 0. */
NODISCARD int
import_bodies_compare(struct import_side from, struct import_side to, stream_seq *differs);
