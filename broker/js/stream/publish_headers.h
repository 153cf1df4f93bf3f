/* publish_headers.h - the headers of a published message that decide what becomes of it (7.3).
 * Parsed once, by the node that proposes; apply sees only the values. */
#pragma once

#include "store/state/command/entry.h"
#include "store/store_types.h"

struct publish_headers {
    uint32_t flags; /* enum publish_flag */
    struct text msg_id, expect_msg_id, expect_subject, expect_stream;
    uint64_t expect_seq, expect_subject_seq;
    int64_t ttl_ns;
    struct text bad_rollup;                        /* a value that is neither sub nor all */
    bool bad_ttl;                                  /* malformed or below a second */
    struct text batch_id, batch_seq, batch_commit; /* at NULL: not there */
    struct text incr;
    struct publish_schedule { /* at NULL: not there */
        struct text pattern, target, source, ttl, rollup, zone, next, scheduler;
    } schedule;
    int64_t due_ns;  /* of a schedule */
    bool add_rollup; /* to be stored with Nats-Rollup: sub */
    bool source;     /* a header that only servers write */
    bool too_new;    /* It requires a higher API level than JS_API_LEVEL. */
    size_t line_bytes; /* of the first line, CRLF included; more than NATS/1.0's 10: a status to
                          drop */
};

/* header: the whole block. Malformed lines are passed over, as they would be stored. The first of a
 * repeated header counts; an empty one is none, unless it is a text. */
void publish_headers_parse(struct text header, struct publish_headers *out);
/* Returns true if the block requires a higher API level than this server has. */
bool publish_headers_too_new(struct text header);

/* Adds the lines that say where and when a message was stored. */
void publish_headers_put_origin(struct writer *w, struct text stream, const struct store_msg *m);
