/* entry_remote.c - see entry_remote.h. */
#include "store/state/command/entry_remote.h"

#include "store/base/limits.h"

/* clang-format off */
const struct wire_field *const entry_message_fields = WIRE_LIST(
    WIRE(U64, store_msg, seq), WIRE(U64, store_msg, time_ns), WIRE(TEXT16, store_msg, subject),
    WIRE(TEXT32, store_msg, header), WIRE(TEXT32, store_msg, body));
/* clang-format on */

bool entry_remote_message_valid(const struct store_msg *m)
{
    return m->seq != 0 && m->seq < ENTRY_REMOTE_SEQ_MAX && m->time_ns > 0 &&
           m->subject.bytes != 0 && m->subject.bytes <= LIMIT_STORED_SUBJECT_BYTES;
}

/* Nodes below LEVEL_BOUNDS can't decode very high sequences or long subjects. */
void entry_put_copy_remote(struct writer *w, const struct command_copy_remote *c)
{
    const stream_seq high = UINT64_C(1) << 62;
    struct reader messages = reader_of(c->messages.at, c->messages.bytes);
    struct store_msg m;
    bool beyond = c->start >= high;
    while (!beyond && entry_next_remote_message(&messages, &m)) {
        beyond = m.seq >= high || m.subject.bytes > LIMIT_SUBJECT_BYTES;
    }
    entry_put_fields(w, COMMAND_COPY_REMOTE, beyond ? LEVEL_BOUNDS : LEVEL_FIRST, c);
}

void entry_put_remote_message(struct writer *w, const struct store_msg *m)
{
    wire_put(w, entry_message_fields, m);
}

bool entry_next_remote_message(struct reader *r, struct store_msg *out)
{
    if (r->bad || reader_left(r) == 0) return false;
    *out = (struct store_msg){0};
    wire_get(r, entry_message_fields, out);
    if (!r->bad && !entry_remote_message_valid(out)) r->bad = true;
    return !r->bad;
}
