/* import_messages.h - reads a stream's messages from its leader, and passes them to a restore. */
#pragma once

#include "cmd/tool/import/import_info.h"
#include "cmd/tool/progress.h"

#define IMPORT_READER_PREFIX "gannet-import-" /* Begins the names of the tool's own consumers. */
/* A server's JSON has this in place of bytes that are not UTF-8. */
#define IMPORT_REPLACEMENT_CHARACTER "\xef\xbf\xbd"

struct import_messages {
    struct import_server *from;
    struct restore_client *restore;
    /* If it is set, it gets the messages, and there is no restore. */
    void (*take)(struct import_messages *m, const struct store_msg *msg);
    bool no_reader; /* The messages are fetched one by one. */
    struct progress progress;
    stream_seq last; /* The last sequence that the target has. */
    uint64_t count;  /* Messages copied. */
    int64_t time_ns; /* The time of the last one. */
    int64_t source_now_ns;
};

/* Copies the messages after m->last, up to the last sequence of the stream's state. */
NODISCARD int import_messages_copy(struct import_messages *m, const struct import_info *stream);
