#include "cmd/tool/restore_client.h"

#include <stdio.h>
#include <string.h>

#include "broker/js/codec/s2_frames.h"
#include "cmd/tool/progress.h"
#include "store/base/err.h"
#include "store/base/json_in.h"
#include "store/base/units.h"
#include "store/state/stream/backup.h"

#define CHUNK_BYTES KIB(256)
#define FRAMES_BYTES 64    /* what s2_frames adds to a chunk, at most */
#define CHUNKS_OUT 8       /* not answered yet */
#define LATEST_MS 1000     /* A partial chunk is sent then: a server waits only 5 s for one. */
#define CHUNKS_SID 3
#define NAME_EXISTS "\"err_code\":10130"

struct restore_answer {
    struct text deliver_subject, error;
    uint64_t last_seq, gannet_level;
};
static const struct json_in_field answer_rows[] = {
    JSON_IN(restore_answer, deliver_subject, TEXT),
    JSON_IN(restore_answer, last_seq, U64),
    JSON_IN(restore_answer, gannet_level, U64),
    JSON_IN(restore_answer, error, RAW),
};
static const struct json_in_table answer_table = JSON_IN_TABLE(restore_answer, answer_rows);

int restore_client_begin(struct restore_client *r,
                         struct tool_client *to,
                         const struct restore_request *request)
{
    char subject[512], reply[128];
    struct restore_answer a = {0};
    struct json_out j;
    *r = (struct restore_client){.to = to, .sent_ms = progress_now_ms()};
    writer_init(&r->out, CHUNK_BYTES * 2);
    writer_init(&r->framed, CHUNK_BYTES + FRAMES_BYTES);
    backup_put_head(&r->out);
    json_out_begin(&j);
    json_out_raw(&j, "config", request->config);
    if (request->account.bytes != 0) json_out_text(&j, "account", request->account);
    if (request->resume != 0) json_out_i64(&j, "resume", request->resume);
    if (request->replaces != 0) json_out_i64(&j, "replaces", request->replaces);
    if (request->staged) json_out_bool(&j, "staged", true);
    if (request->undo) json_out_bool(&j, "undo", true);
    if (request->no_subjects) json_out_bool(&j, "no_subjects", true);
    if (request->limits.bytes != 0) json_out_base64(&j, "limits", request->limits);
    (void)snprintf(subject, sizeof subject, "$JS.API.%s.RESTORE.%s",
                   request->account.bytes != 0 ? "ACCOUNT" : "STREAM", request->stream);
    int rc = tool_client_ask(to, &r->answers, subject, json_out_end(&j), &answer_table, &a);
    json_out_free(&j);
    if (rc == 0 && a.error.bytes != 0) {
        (void)snprintf(to->error, sizeof to->error, "refused: %.*s", (int)a.error.bytes,
                       a.error.at);
        rc = strstr(a.error.at, NAME_EXISTS) != NULL ? E_EXISTS : E_DENIED;
    }
    r->refusal = a.error;
    r->last_seq = a.last_seq;
    r->level = a.gannet_level;
    r->chunks = a.deliver_subject;
    (void)snprintf(reply, sizeof reply, "%s.chunk.*", to->inbox);
    tool_client_subscribe(to, reply, CHUNKS_SID);
    return rc;
}

/* One answer; it's an error, or nothing until the last. */
static int restore_answered(struct restore_client *r)
{
    struct tool_client *to = r->to;
    struct tool_message m;
    struct restore_answer a = {0};
    do {
        int rc = tool_client_next(to, to->wait_ms, &m);
        if (rc != 0) return rc;
    } while (m.sid != CHUNKS_SID);
    r->unanswered--;
    if (m.status == 503) {
        (void)snprintf(to->error, sizeof to->error, "the restore is gone");
        return E_DENIED;
    }
    if (m.body.bytes == 0) return 0;
    int rc = json_in_decode(&r->answers, m.body, &answer_table, &a, NULL);
    if (rc == 0 && a.error.bytes == 0) return 0;
    (void)snprintf(to->error, sizeof to->error, "%.*s", (int)m.body.bytes, m.body.at);
    return E_DENIED;
}

/* At most so many are left unanswered. */
static int restore_await(struct restore_client *r, unsigned most)
{
    int rc = 0;
    while (rc == 0 && r->unanswered > most)
        rc = restore_answered(r);
    return rc;
}

/* Framed as backups are; an empty one ends the restore and is empty. */
static int restore_chunk(struct restore_client *r, const uint8_t *at, size_t bytes)
{
    char reply[128];
    r->framed.bytes = 0;
    if (!r->begun) s2_frames_begin(&r->framed);
    r->begun = true;
    s2_frames_put(&r->framed, at, bytes);
    (void)snprintf(reply, sizeof reply, "%s.chunk.x", r->to->inbox);
    int rc = tool_client_publish(r->to, r->chunks, text_of(reply), writer_all(&r->framed));
    r->unanswered++;
    r->sent_ms = progress_now_ms();
    return rc == 0 ? restore_await(r, CHUNKS_OUT - 1) : rc;
}

/* In chunks, while there are so many bytes; SIZE_MAX: a whole chunk. */
static int restore_send(struct restore_client *r, size_t least)
{
    size_t most = r->to->max_payload - FRAMES_BYTES, at = 0;
    size_t chunk = most < CHUNK_BYTES ? most : CHUNK_BYTES;
    int rc = 0;
    if (least > chunk) least = chunk;
    while (rc == 0 && r->out.bytes - at >= least) {
        size_t bytes = r->out.bytes - at < chunk ? r->out.bytes - at : chunk;
        rc = restore_chunk(r, r->out.base + at, bytes);
        at += bytes;
    }
    r->out.bytes -= at;
    memmove(r->out.base, r->out.base + at, r->out.bytes);
    return rc;
}

int restore_client_flush(struct restore_client *r)
{
    if (progress_now_ms() - r->sent_ms < LATEST_MS) return restore_send(r, SIZE_MAX);
    int rc = restore_send(r, 1);
    return rc == 0 ? restore_await(r, 0) : rc; /* or it would wait here for others */
}

int restore_client_sync(struct restore_client *r)
{
    if (r->out.bytes == 0) r->begun = false; /* The first frame may be repeated, and has no data. */
    int rc = r->out.bytes == 0 ? restore_chunk(r, NULL, 0) : restore_send(r, 1);
    return rc == 0 ? restore_await(r, 0) : rc;
}

int restore_client_keep_alive(struct restore_client *r)
{
    return progress_now_ms() - r->sent_ms < LATEST_MS ? 0 : restore_client_sync(r);
}

int restore_client_end(struct restore_client *r)
{
    int rc = restore_send(r, 1);
    if (rc == 0) rc = restore_await(r, 0);
    if (rc == 0) rc = restore_chunk(r, NULL, 0);
    return rc == 0 ? restore_await(r, 0) : rc;
}

void restore_client_free(struct restore_client *r)
{
    if (r->to != NULL && r->to->fd >= 0) tool_client_unsubscribe(r->to, CHUNKS_SID);
    writer_free(&r->out);
    writer_free(&r->framed);
    arena_free(&r->answers);
    r->to = NULL;
}
