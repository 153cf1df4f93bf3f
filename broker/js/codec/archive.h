/* archive.h - the stream backup format of nats-server 2.15, inside the frames of s2_frames.h.
 *
 *   archive  "NATSARC1", then entries
 *   entry    varints: bytes of the name, time (zigzag), sequence, bytes of the header, bytes of the
 *            body; then name, header and body
 *
 * The entries are "state.json", one "consumers/NAME" for each consumer (archive_consumer.h), the
 * messages with their subjects as names, and an entry of zeros. Thread: any. */
#pragma once

#include "store/base/writer.h"
#include "store/state/consumer/consumer.h"

#define ARCHIVE_HEAD "NATSARC1"
#define ARCHIVE_HEAD_BYTES 8
#define ARCHIVE_ERROR_BYTES 400
#define ARCHIVE_NO_MEMORY "the backup needs more memory than jetstream.memory_budget allows"

/* Writes the object in "state.json". */
void archive_put_state(const struct stream *s, uint64_t consumers, struct json_out *j);
/* Writes the head and "state.json". */
void archive_put_start(struct writer *w, const struct stream *s, bool consumers, int64_t now_ns);
/* Writes the consumers, given the records that backup_put_consumer made of them. */
void archive_put_consumers(struct writer *w, struct text records, int64_t now_ns);
void archive_put_message(struct writer *w, const struct store_msg *m);
void archive_put_end(struct writer *w);

/* Translates an archive into the records of store/state/stream/backup.h. Starts zeroed, except for
 * its first member. */
struct archive_reader {
    uint64_t memory_bytes_max; /* For parsing one consumer. */
    uint32_t level;            /* The feature level of the cluster; 0 accepts every consumer. */
    bool started, ended;
    uint64_t consumers_left, messages;
    stream_seq last;
    int64_t time_ns;
    struct writer consumers; /* Their records, which follow the messages. */
    char error[ARCHIVE_ERROR_BYTES];
};

/* Takes the complete entries from the start of *in, which begins after the head.
 * Errors: E_MALFORMED, with the reason in a->error. */
NODISCARD int archive_read(struct archive_reader *a, struct text *in, struct writer *records);
void archive_reader_close(struct archive_reader *a);

/* Returns the first refusal that `check` gives for a consumer among the records, or NULL. */
const char *archive_check_consumers(struct text records,
                                    const char *(*check)(void *ctx, const struct consumer *c),
                                    void *ctx);
