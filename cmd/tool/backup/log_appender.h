/* log_appender.h - appends records to a file of the log's archive.
 *
 * Whole pages bypass the page cache, because filling it would be half of the tool's CPU time.
 * Thread: any. */
#pragma once

#include "store/base/env.h"
#include "store/base/writer.h"

/* A zeroed appender is closed. */
struct log_appender {
    struct env *env;
    struct env_file *file, *direct; /* The same file, with and without the page cache. */
    uint64_t bytes;                 /* The size of the file. */
    uint64_t synced_bytes;
    struct writer buffer; /* The caller appends to it. */
    size_t padding;       /* The buffer's first bytes, which align its pages with the file's. */
};

/* Closes the appender's file, and creates an empty one. The caller syncs the directory. */
NODISCARD int log_appender_open(struct log_appender *a, struct env *env, const char *path);
/* Writes the buffer, and empties it. */
NODISCARD int log_appender_write(struct log_appender *a);
/* Writes the buffer, and makes the file durable. */
NODISCARD int log_appender_sync(struct log_appender *a);
void log_appender_close(struct log_appender *a);
