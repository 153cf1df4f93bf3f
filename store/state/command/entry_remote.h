/* entry_remote.h - COMMAND_COPY_REMOTE: messages that a mirror or source has received from another
 * domain. Each is u64 sequence, i64 time, text16 subject, text32 header, text32 body. */
#pragma once

#include "store/state/command/entry.h"
#include "store/state/stream/stream.h"

#define ENTRY_REMOTE_HEAD_BYTES 48
#define ENTRY_REMOTE_SEQ_MAX (UINT64_C(1) << 63) /* The first that is above LIMIT_SEQUENCE. */

struct command_copy_remote {
    uint32_t stream, source;      /* As in struct command_copy. */
    uint64_t identity;            /* The source's stream_rules_identity. */
    struct stream_position after; /* Apply refuses the command unless the source is here. */
    uint32_t origin;              /* The origin from now on. */
    stream_seq start;             /* The origin has no message for the source up to here. */
    bool only_copy;               /* The origin deletes a message once it is copied. */
    struct text messages;
};

/* Those fields of a struct store_msg. A backup has its messages in the same form. */
extern const struct wire_field *const entry_message_fields;

void entry_put_copy_remote(struct writer *w, const struct command_copy_remote *c);
/* Returns true if a command may hold the message. */
bool entry_remote_message_valid(const struct store_msg *m);
void entry_put_remote_message(struct writer *w, const struct store_msg *m);
/* Returns false at the end, and for a malformed message, which makes the reader bad. */
bool entry_next_remote_message(struct reader *r, struct store_msg *out);
