/* apply_ready.c - see apply_ready.h.
 *
 * Checking costs a second look-up for each command. So it stops when many commands in a row found
 * their data in memory, and starts again after the first read that blocks the loop. */
#include "store/state/apply_ready.h"

#include "store/state/apply.h"

#define COMMANDS_AHEAD 256  /* Their reads overlap. */
#define WARM_COMMANDS 32768 /* After so many without a read, the checks stop. */
#define REMOVALS_AHEAD 1024 /* Sequences of one command that are checked. */

static bool publish_ready(struct state *s, struct reader fields)
{
    struct command_publish c;
    if (entry_get_publish(fields, &c) != 0) return true;
    struct stream *stream = state_stream_by_id(s, c.stream);
    if (stream == NULL) return true;
    bool ready = store_ready_publish(stream->store, c.subject);
    if (c.expect_subject.bytes != 0 && !store_ready_last(stream->store, c.expect_subject))
        ready = false;
    return ready;
}

static bool ack_ready(struct state *s, struct reader fields)
{
    struct command_ack c;
    if (entry_get_ack(fields, &c) != 0) return true;
    struct stream *stream = state_stream_by_id(s, c.stream);
    if (stream == NULL || stream->config.retention == RETENTION_LIMITS) return true;
    bool ready = true;
    stream_seq last = 0;
    for (unsigned i = 0; i < REMOVALS_AHEAD; i++) {
        stream_seq seq = entry_next_seq(&c.seqs, &last);
        if (seq == 0) break;
        if (!store_ready_remove(stream->store, seq)) ready = false;
    }
    return ready;
}

static bool delete_ready(struct state *s, struct reader fields)
{
    struct command_msg_delete c;
    if (entry_get_msg_delete(fields, &c) != 0) return true;
    struct stream *stream = state_stream_by_id(s, c.stream);
    return stream == NULL || store_ready_remove(stream->store, c.seq);
}

/* Pieces of bulk work are not checked: their allowance bounds what they read (bulk.h). */
static bool command_ready(struct state *s, uint8_t type, struct reader fields)
{
    if (type == COMMAND_PUBLISH) return publish_ready(s, fields);
    if (type == COMMAND_ACK) return ack_ready(s, fields);
    return type != COMMAND_MSG_DELETE || delete_ready(s, fields);
}

unsigned apply_ready(struct state *s, struct reader commands)
{
    uint64_t reads = store_work(s->store).loop_reads;
    if (reads != s->loop_reads) s->warm_commands = 0;
    s->loop_reads = reads;
    if (!s->waits_for_disk || s->warm_commands >= WARM_COMMANDS) return STORE_PREFETCH_MAX;
    bool ready = true;
    unsigned count = 0;
    for (; count < COMMANDS_AHEAD && reader_left(&commands) > 0; count++) {
        uint32_t bytes = reader_u32(&commands);
        struct reader fields = reader_sub(&commands, bytes);
        uint8_t type = reader_u8(&fields);
        if (commands.bad || fields.bad) return count + 1; /* Apply reports it. */
        if (!command_ready(s, type, fields)) ready = false;
    }
    s->warm_commands = ready ? s->warm_commands + count : 0;
    return ready ? count : 0;
}
