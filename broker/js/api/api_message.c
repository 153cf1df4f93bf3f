/* api_message.c - STREAM.MSG.GET, STREAM.MSG.DELETE and STREAM.MSG.REDRIVE. */
#include "broker/account/permissions.h"
#include "broker/js/api/api_handlers.h"
#include "broker/js/api/api_prepare.h"
#include "broker/js/api/message_find.h"
#include "broker/js/common/engine_read.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/unreadable.h"
#include "store/base/err.h"
#include "store/state/config/fields.h"
#include "store/state/stream/backup.h"

#define PRINTS_MAX 4096
#define PRINTED_BYTES_MAX MIB(2) /* Of the messages that one request reads. */

static int message_answer(struct api_call *c, const struct store_msg *m, bool no_headers)
{
    struct json_out *j = api_begin(c);
    json_out_object(j, "message");
    json_out_text(j, "subject", m->subject);
    json_out_u64(j, "seq", m->seq);
    if (m->header.bytes != 0 && !no_headers) json_out_base64(j, "hdrs", m->header);
    if (m->body.bytes != 0) json_out_base64(j, "data", m->body);
    json_out_time(j, "time", m->time_ns);
    json_out_object_end(j);
    return api_end(c);
}

int api_message_get(struct api_call *c)
{
    struct message_want want = MESSAGE_WANT_NOTHING;
    struct store_msg m;
    if (!api_decode(c, &message_want_table, &want)) return JS_INVALID_JSON;
    bool batch = want.batch != 0 || want.max_bytes != 0 || want.multi_last.count != 0;
    if (batch || !message_want_valid(&want)) return JS_BAD_REQUEST;
    if (c->keep.scanned != c->stream->id) c->read.resume = 0; /* The stream was created again. */
    c->keep.scanned = c->stream->id;
    if (c->read.resume == 0 && !api_prepare_time(&c->read, c->stream, want.start_ns)) return 0;
    struct store_cursor cursor = {.patient = true, .tries = c->read.block_tries};
    int code = 0;
    int rc = message_find(c->stream, &want, &c->read.resume, &cursor, &m);
    if (rc == E_AGAIN) {
        engine_read_later(c->engine, &c->read);
    } else if (rc == E_BUSY) {
        unreadable_read(c->engine, &c->read, &cursor);
    } else if (rc == 0) {
        message_answer(c, &m, want.no_headers);
    } else if (rc == E_NOTFOUND) {
        code = JS_NO_MESSAGE_FOUND;
    } else if (!unreadable_wait(c->engine, &c->read)) { /* never as if it were absent */
        code = api_refuse(c, JS_STREAM_STORE_FAILED, "message can't be read");
    }
    store_cursor_close(&cursor);
    return code;
}

int api_message_prints(struct api_call *c, stream_seq from)
{
    struct stream *s = api_find_stream(c->engine, c->account, c->tokens[0]);
    if (s == NULL || !stream_restoring(s)) return JS_STREAM_NOT_FOUND;
    struct store_cursor cursor = {.patient = true, .tries = c->read.block_tries};
    struct writer prints = {0};
    struct store_msg m;
    uint64_t bytes = 0;
    int rc = 0;
    for (size_t count = 0; rc == 0 && count < PRINTS_MAX && bytes < PRINTED_BYTES_MAX; count++) {
        rc = store_next(s->store, &from, NULL, 0, PRINTS_MAX, &cursor, &m);
        if (rc != 0) continue;
        struct backup_print print = backup_print_of(&m);
        writer_u64(&prints, m.seq);
        writer_u64(&prints, print.content);
        writer_u64(&prints, print.subject);
        bytes += store_msg_bytes(&m);
    }
    int code = 0;
    if (rc == E_BUSY && prints.bytes == 0) {
        unreadable_read(c->engine, &c->read, &cursor);
    } else if (rc == 0 || rc == E_BUSY || rc == E_AGAIN || rc == E_NOTFOUND) {
        struct json_out *j = api_begin(c);
        json_out_base64(j, "prints", writer_all(&prints));
        json_out_u64(j, "next", rc == E_NOTFOUND ? 0 : from);
        (void)api_end(c);
    } else {
        code = api_refuse(c, JS_STREAM_STORE_FAILED, "message can't be read");
    }
    store_cursor_close(&cursor);
    writer_free(&prints);
    return code;
}

struct message_delete_body {
    uint64_t seq;
    bool no_erase;
};
static const struct json_in_field message_delete_fields[] = {
    JSON_IN(message_delete_body, seq, U64),
    JSON_IN(message_delete_body, no_erase, BOOL),
};

int api_message_delete(struct api_call *c)
{
    struct message_delete_body b = {0};
    if (!API_DECODE(c, message_delete_body, message_delete_fields, &b)) return JS_INVALID_JSON;
    struct store_counts counts = stream_counts(c->stream);
    if (b.seq == 0) return JS_BAD_REQUEST;
    /* For file storage, nats-server answers 10043 only between the first and the last message. */
    bool outside = b.seq < counts.first || b.seq > counts.last;
    if (outside && !c->stream->config.deny_delete && c->stream->config.storage != STORAGE_MEMORY) {
        const char *why = b.seq > counts.last ? "stream store EOF" : "no message found";
        return api_refuse(c, JS_STREAM_MSG_DELETE_FAILED, why);
    }
    struct command_msg_delete d = {.stream = c->stream->id, .seq = b.seq, .erase = !b.no_erase};
    entry_put_msg_delete(propose_open(c->engine->o.group, 64), &d);
    return api_propose(c, NULL);
}

struct message_redrive_body {
    uint64_t seq;
    struct text subject;
};
static const struct json_in_field message_redrive_fields[] = {
    JSON_IN(message_redrive_body, seq, U64),
    JSON_IN(message_redrive_body, subject, TEXT),
};

int api_message_redrive(struct api_call *c)
{
    struct message_redrive_body b = {0};
    if (!API_DECODE(c, message_redrive_body, message_redrive_fields, &b)) return JS_INVALID_JSON;
    if (b.seq == 0 || !fields_subject_valid(b.subject)) return JS_BAD_REQUEST;
    if (!permissions_publish(c->rights, b.subject))
        return api_refuse(c, JS_STREAM_GENERAL, "the user may not publish to its subject");
    if (c->engine->disk_full) return JS_STORAGE_RESOURCES_EXCEEDED;
    struct command_msg_delete d = {.stream = c->stream->id, .seq = b.seq, .redrive = b.subject};
    entry_put_msg_delete(propose_open(c->engine->o.group, 64 + b.subject.bytes), &d);
    return api_propose(c, NULL);
}
