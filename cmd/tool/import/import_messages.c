/* import_messages.c - see import_messages.h.
 *
 * The fast way is a reader: a consumer without acks. A nats-server puts it on any replica, which
 * may lag, so a reader that is not on the leader is deleted and another is created. A reader is
 * never trusted to say that the stream has ended. Whenever it stops, the tool asks the leader for
 * the next message. Those requests alone copy a stream that accepts no reader, such as a work
 * queue. */
#include "cmd/tool/import/import_messages.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/account/ack_subject.h"
#include "store/base/codec/header.h"
#include "store/base/err.h"
#include "store/base/levels.h"
#include "store/state/stream/backup.h"

#define READER_SID_FIRST 100 /* Each reader has its own, so that late deliveries are ignored. */
#define SILENT_MS 3000       /* A reader's heartbeat is every second. */
/* The credit for readers that copy nothing. A misplaced one costs 1. */
#define READER_CREDIT 24
#define READER_FAILURE_COST 6

struct reader_run {
    struct import_messages *messages;
    const struct import_info *stream;
    struct arena arena;
    char name[64];
    uint64_t sid;
};

/* The source deletes a schedule for one time when it fires. So one that is overdue was cancelled,
 * by a message that may be deleted by now. */
static bool lapsed(const struct import_messages *m, const struct store_msg *msg)
{
    struct text pattern = header_find(msg->header, "Nats-Schedule");
    int64_t due_ns = 0;
    if (!text_equal(text_cut(&pattern, ' '), TEXT("@at")) || !json_in_time(pattern, &due_ns))
        return false;
    if (due_ns < msg->time_ns) due_ns = msg->time_ns;
    return m->source_now_ns > 0 && due_ns < m->source_now_ns - (int64_t)NS_PER_S;
}

static int put_message(struct import_messages *m, struct store_msg *msg)
{
    /* Clocks of the source may have gone back; times of a stream don't. */
    if (msg->time_ns < m->time_ns) msg->time_ns = m->time_ns;
    m->time_ns = msg->time_ns;
    m->last = msg->seq;
    m->count++;
    progress_add(&m->progress, store_msg_bytes(msg));
    if (m->take != NULL) {
        m->take(m, msg);
        return 0;
    }
    bool silenced = m->restore->level >= LEVEL_RESTORE_CANCELLED && lapsed(m, msg);
    (silenced ? backup_put_lapsed : backup_put_message)(&m->restore->out, msg);
    return restore_client_flush(m->restore) == 0 ? 0 : E_CANCELED;
}

/* ---- a reader ---- */

/* Answers flow control. Returns false for a plain heartbeat: the reader has nothing to send. */
static bool answer_control(struct tool_client *from, const struct tool_message *m)
{
    struct text to =
        m->reply.bytes != 0 ? m->reply : header_find(m->header, "Nats-Consumer-Stalled");
    return to.bytes != 0 && tool_client_publish(from, to, TEXT(""), TEXT("")) == 0;
}

/* Copies deliveries until they end or one is missing. Only a failure of the target is an error. */
static int reader_consume(struct reader_run *r)
{
    struct import_messages *m = r->messages;
    for (uint64_t expected = 1;;) {
        struct tool_message got;
        struct ack_subject ack;
        int rc = import_server_next(m->from, progress_now_ms() + SILENT_MS, &got);
        if (rc != 0) return rc == E_CANCELED ? rc : 0;
        if (got.sid != r->sid) continue;
        if (got.status == 100 && answer_control(&m->from->client, &got)) continue;
        if (!ack_subject_parse(got.reply, &ack) || ack.cseq != expected++ || ack.sseq <= m->last)
            return 0;
        struct store_msg msg = {.seq = ack.sseq,
                                .time_ns = (int64_t)ack.time_ns,
                                .subject = got.subject,
                                .header = got.header,
                                .body = got.body};
        rc = put_message(m, &msg);
        if (rc != 0 || ack.pending == 0 || msg.seq >= r->stream->state->last_seq) return rc;
    }
}

/* Errors: E_FOREIGN, the reader is not on the stream's leader; those of import_server_ask. */
static int reader_create(struct reader_run *r)
{
    struct import_messages *m = r->messages;
    struct tool_client *from = &m->from->client;
    const char *stream = r->stream->name.at;
    int rc = from->fd < 0 ? import_server_open(m->from) : 0; /* The inbox is the connection's. */
    if (rc != 0) return rc;
    const char *inbox = arena_print(&r->arena, "%s.all.%" PRIu64, from->inbox, r->sid);
    struct import_info made = {0};
    struct import_request request = {.table = &import_info_table, .once = true};
    (void)snprintf(r->name, sizeof r->name, IMPORT_READER_PREFIX "%.20s-%u",
                   from->inbox + strlen("_INBOX."), m->from->readers);
    request.subject = arena_print(&r->arena, "$JS.API.CONSUMER.CREATE.%s", stream);
    request.body = arena_print(
        &r->arena,
        "{\"stream_name\":\"%s\",\"config\":{\"name\":\"%s\",\"deliver_subject\":\"%s\","
        "\"deliver_policy\":\"by_start_sequence\",\"opt_start_seq\":%" PRIu64 ","
        "\"ack_policy\":\"none\",\"replay_policy\":\"instant\",\"flow_control\":true,"
        "\"idle_heartbeat\":1000000000,\"max_deliver\":1,\"mem_storage\":true,\"num_replicas\":1}}",
        stream, r->name, inbox, m->last + 1);
    rc = import_server_ask(m->from, &r->arena, &request, &made);
    if (rc != 0) return rc;
    if (made.cluster != NULL && !text_equal(made.cluster->leader, r->stream->cluster->leader))
        return E_FOREIGN;
    tool_client_subscribe(from, inbox, r->sid); /* Deliveries begin with the subscription. */
    return 0;
}

/* If this fails, the server deletes the reader a few seconds later. */
static void reader_delete(struct reader_run *r)
{
    struct tool_client *from = &r->messages->from->client;
    if (from->fd < 0) return;
    const char *subject =
        arena_print(&r->arena, "$JS.API.CONSUMER.DELETE.%s.%s", r->stream->name.at, r->name);
    const char *reply = arena_print(&r->arena, "%s.deleted", from->inbox);
    tool_client_unsubscribe(from, r->sid);
    if (tool_client_publish(from, text_of(subject), text_of(reply), TEXT("")) != 0 ||
        tool_client_flush(from) != 0)
        tool_client_close(from);
}

/* Copies as much as one reader delivers, and adjusts the credit for further ones. */
static int read_some(struct import_messages *m, const struct import_info *stream, int *credit)
{
    struct reader_run r = {
        .messages = m, .stream = stream, .sid = READER_SID_FIRST + m->from->readers++};
    stream_seq before = m->last;
    int created = reader_create(&r);
    int rc = created == 0 ? reader_consume(&r) : created;
    if (created != E_DENIED) reader_delete(&r);
    arena_free(&r.arena);
    if (m->last != before) {
        *credit = READER_CREDIT;
    } else if (created == E_DENIED) {
        *credit = 0; /* For example, the stream has as many consumers as it may have. */
    } else {
        *credit -= created == E_FOREIGN ? 1 : READER_FAILURE_COST;
    }
    m->from->client.error[0] = '\0';
    return rc == E_CANCELED ? rc : 0;
}

/* ---- from the leader ---- */

static int get_one(struct import_messages *m, const struct import_info *stream)
{
    struct arena a = {0};
    struct store_msg msg;
    int rc = import_info_message(m->from, &a, stream->name.at, m->last + 1, TEXT(">"), &msg);
    if (rc == 0 && m->take == NULL &&
        strstr(msg.subject.at, IMPORT_REPLACEMENT_CHARACTER) != NULL) {
        rc =
            import_server_fail(m->from, "the subject of message %" PRIu64 " is not UTF-8", msg.seq);
    } else if (rc == 0) {
        rc = put_message(m, &msg);
    } else if (rc != E_NOTFOUND && rc != E_CANCELED) {
        rc = import_server_fail(m->from, "behind %" PRIu64 ": %s", m->last, m->from->client.error);
    }
    arena_free(&a);
    return rc;
}

int import_messages_copy(struct import_messages *m, const struct import_info *stream)
{
    const struct js_answer_state *state = stream->state;
    int credit = stream->work_queue || m->no_reader ? 0 : READER_CREDIT;
    int rc = 0;
    m->progress.total = state->bytes;
    m->source_now_ns = stream->ts;
    while (rc == 0 && state->messages != 0 && m->last < state->last_seq) {
        if (credit > 0) rc = read_some(m, stream, &credit);
        if (rc == 0 && m->last < state->last_seq) rc = get_one(m, stream);
    }
    return rc == E_NOTFOUND ? 0 : rc;
}
