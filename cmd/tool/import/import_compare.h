/* import_compare.h - compares a finished stream at the target with what the source's leaders report
 * now. It reads both sides again, except for the messages that were compared before. */
#pragma once

#include "cmd/tool/import/import_server.h"

struct import_totals {
    unsigned streams, consumers;
    uint64_t messages;
};

/* What the import knows about one stream. */
struct import_known {
    int64_t created; /* The source stream's time of creation. */
    stream_seq
        compared;   /* The messages up to here were compared while the stream was unfinished. */
    bool trimmed;   /* The target's policies give the stream lower limits. */
    bool announced; /* The tool has said so. */
};

/* Adds the stream to the totals if both sides agree. Otherwise one server has the reason. */
NODISCARD int import_compare(struct import_server *from,
                             struct import_server *to,
                             const char *stream,
                             const struct import_known *known,
                             struct import_totals *totals);
