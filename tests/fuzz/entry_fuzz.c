/* entry_fuzz.c - a command's fields: whatever is taken can be written again and means the same. The
 * first byte is the type. */
#include <string.h>

#include "store/state/command/command.h"

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t bytes);

static size_t read_seqs(struct reader list, uint32_t count, stream_seq *out, size_t max)
{
    stream_seq last = 0;
    size_t at = 0;
    for (uint32_t i = 0; i < count && at < max; i++) {
        out[at] = entry_next_seq(&list, &last);
        CHECK(out[at] != 0);
        at++;
    }
    return at;
}

static stream_seq fresh[4096], again[4096], passed[4096];

static void rewrite_deliver(struct writer *w, struct command_deliver *c)
{
    read_seqs(c->fresh, c->fresh_count, fresh, 4096);
    read_seqs(c->again, c->again_count, again, 4096);
    read_seqs(c->passed, c->passed_count, passed, 4096);
    c->passed_seqs = passed;
    entry_put_deliver(w, c, fresh, again);
}

static void rewrite_ack(struct writer *w, const struct command_ack *c)
{
    read_seqs(c->seqs, c->seq_count, fresh, 4096);
    entry_put_ack(w, c, fresh);
}

/* The canonical bytes of a command; empty when it isn't one. */
static void rewrite(uint8_t type, struct reader r, struct writer *w)
{
    struct command c = {.type = type, .fields = r};
    c.decoded = command_decode(&c) == 0;
    if (!c.decoded) return;
    if (type == COMMAND_STREAM_CREATE) entry_put_stream(w, COMMAND_STREAM_CREATE, &c.stream);
    if (type == COMMAND_DELIVER) rewrite_deliver(w, &c.deliver);
    if (type == COMMAND_ACK) rewrite_ack(w, &c.ack);
    if (type == COMMAND_PUBLISH) entry_put_publish(w, &c.publish);
    if (type == COMMAND_STREAM_DELETE) entry_put_stream_delete(w, &c.stream_delete);
    if (type == COMMAND_STREAM_PURGE || type == COMMAND_PURGE_ON) entry_put_purge(w, &c.purge);
    if (type == COMMAND_MSG_DELETE) entry_put_msg_delete(w, &c.msg_delete);
    if (type == COMMAND_CONSUMER_CREATE) entry_put_consumer(w, &c.consumer);
    if (type == COMMAND_CONSUMER_DELETE) entry_put_consumer_delete(w, &c.consumer_delete);
    if (type == COMMAND_CONSUMER_PAUSE) entry_put_pause(w, &c.pause);
    if (type == COMMAND_CONSUMER_RESET) entry_put_reset(w, &c.reset);
    if (type == COMMAND_ATOMIC || type == COMMAND_RUN) entry_put_atomic(w, &c.atomic);
    if (type == COMMAND_EXPIRE) entry_put_expire(w, &c.expire);
    if (type == COMMAND_LEVEL) entry_put_level(w, &c.level);
    if (type == COMMAND_ACCOUNT_LIMITS) entry_put_account_limits(w, &c.account_limits);
    if (type == COMMAND_ACCOUNT_JWT) entry_put_account_jwt(w, &c.account_jwt);
    if (type == COMMAND_SUSPEND) entry_put_suspend(w, &c.suspend);
    if (type == COMMAND_COPY) entry_put_copy(w, &c.copy);
    if (type == COMMAND_COPY_REMOTE) entry_put_copy_remote(w, &c.copy_remote);
    if (type == COMMAND_RESTORE) entry_put_restore(w, &c.restore);
    if (type == COMMAND_UNDO) entry_put_undo(w, &c.restore);
    if (type == COMMAND_BACKUP_NOTE) entry_put_backup_note(w, &c.backup_note);
    if (type == COMMAND_SURVEY) entry_put_survey(w, &c.survey);
    if (type == COMMAND_SESSION) entry_put_session(w, &c.session);
    if (type == COMMAND_SESSION_USES) entry_put_session_uses(w, &c.session_uses);
    if (type == COMMAND_ANSWER_PARK) entry_put_answer_park(w, &c.answer_park);
    if (type == COMMAND_ANSWER_TAKE) entry_put_answer_take(w, &c.answer_take);
    if (type == COMMAND_REPLY) entry_put_reply(w, &c.reply);
    if (type == COMMAND_SERVER_LIMITS) entry_put_server_limits(w, &c.server_limits);
    if (type == COMMAND_POLICIES) entry_put_fields(w, COMMAND_POLICIES, LEVEL_FIRST, &c.policies);
    command_free(&c);
}

/* A tag that was read can be put on a command, and reads the same there. */
static void retag(struct reader r)
{
    struct command_tag tag, back;
    struct writer w;
    (void)entry_get_tag(&r, &tag);
    if (r.bad || tag.session == 0) return;
    writer_init(&w, 0);
    entry_put_stream_delete(&w, &(struct command_stream_delete){1});
    entry_put_tag(&w, 0, &tag);
    r = reader_of(w.base, w.bytes);
    CHECK_EQ(reader_u32(&r), w.bytes - sizeof(uint32_t));
    CHECK_EQ(entry_get_tag(&r, &back), COMMAND_STREAM_DELETE);
    CHECK(memcmp(&tag, &back, sizeof tag) == 0);
    writer_free(&w);
}

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t bytes)
{
    struct writer once, twice;
    if (bytes == 0 || bytes > 4096) return 0;
    retag(reader_of(at, bytes));
    writer_init(&once, 0);
    writer_init(&twice, 0);
    rewrite(at[0], reader_of(at + 1, bytes - 1), &once);
    if (once.bytes > 0) {
        size_t type = once.base[4] == COMMAND_LEVELED ? 6 : 4; /* behind the length, the level */
        rewrite(once.base[type], reader_of(once.base + type + 1, once.bytes - type - 1), &twice);
        CHECK_EQ(once.bytes, twice.bytes);
        CHECK(memcmp(once.base, twice.base, once.bytes) == 0);
    }
    writer_free(&once);
    writer_free(&twice);
    return 0;
}
