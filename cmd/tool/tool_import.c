/* tool_import.c - see tool_import.h.
 *
 * Per stream: its consumers are noted, a consumer without acks is made at the source and gets all
 * messages, STREAM.RESTORE is begun at the target, and what comes is passed on in the form of our
 * own backups (store/state/backup.h), then the consumers noted before, then the end. Sequences,
 * times and headers stay; the stream appears at the target when all is there, or not at all.
 * A work queue takes no second consumer: it is read message by message.
 *
 * A server tells of a consumer its config, what was delivered and up to where all is acked, but not
 * what is acked beyond: everything behind the ack floor is delivered again, rather than lost. */
#include "cmd/tool/tool_import.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/js/codec/ack_subject.h"
#include "cmd/tool/restore_client.h"
#include "cmd/tool/tool_client.h"
#include "store/base/err.h"
#include "store/base/json_in.h"
#include "store/base/json_out.h"
#include "store/base/limits.h"
#include "store/base/units.h"
#include "store/state/backup.h"
#include "store/state/consumer.h"
#include "store/state/fields.h"
#include "store/state/js_errors.h"

#define DELIVERIES_SID 2
#define SILENT_MS 15000 /* the source, whose heartbeat is every second */
#define NAMES_MAX 64
#define NO_MESSAGE_CODE 10037

struct import {
    struct tool_client from, to;
    const char *from_url, *to_url;
    const char *names[NAMES_MAX]; /* only these; none: all */
    bool found[NAMES_MAX];
    size_t name_count;
    bool dry_run;
    unsigned streams, failed, consumers;
    uint64_t messages;
};
/* What STREAM.LIST and CONSUMER.LIST say. */
struct sequences {
    uint64_t consumer_seq, stream_seq;
};
struct source_consumer {
    struct text name, config;
    int64_t created;
    struct sequences *delivered, *ack_floor;
    uint64_t num_ack_pending, num_pending;
};
struct source_state {
    uint64_t messages, bytes, first_seq, last_seq;
};
struct source_config {
    struct text name, retention;
};
struct source_stream {
    struct text config;
    struct source_state *state;
};
struct page {
    uint64_t total;
    struct json_in_list streams, consumers;
    struct text error;
};
struct made { /* a consumer */
    struct text name, error;
};
struct copy {
    struct import *import;
    struct source_config config;
    const struct source_stream *stream;
    struct arena arena;
    struct json_in_list consumers; /* struct source_consumer */
    struct restore_client restore;
    struct text reader; /* the consumer that gets all messages */
    uint64_t count, last, cseq;
    int64_t time_ns;
};

#define FIELD(type, member, kind, sub)                                                             \
    {                                                                                              \
#member, kind, offsetof(struct type, member), 0, sub                                       \
    }
#define TABLE(type, rows)                                                                          \
    {                                                                                              \
#type, rows, ARRAY_COUNT(rows), sizeof(struct type), JSON_IN_NO_HAS                        \
    }
static const struct json_in_field sequence_rows[] = {
    FIELD(sequences, consumer_seq, JSON_IN_U64, NULL),
    FIELD(sequences, stream_seq, JSON_IN_U64, NULL),
};
static const struct json_in_table sequence_table = TABLE(sequences, sequence_rows);
static const struct json_in_field consumer_rows[] = {
    FIELD(source_consumer, name, JSON_IN_TEXT, NULL),
    FIELD(source_consumer, config, JSON_IN_RAW, NULL),
    FIELD(source_consumer, created, JSON_IN_TIME, NULL),
    FIELD(source_consumer, delivered, JSON_IN_OBJECT, &sequence_table),
    FIELD(source_consumer, ack_floor, JSON_IN_OBJECT, &sequence_table),
    FIELD(source_consumer, num_ack_pending, JSON_IN_U64, NULL),
    FIELD(source_consumer, num_pending, JSON_IN_U64, NULL),
};
static const struct json_in_table consumer_table = TABLE(source_consumer, consumer_rows);
static const struct json_in_field state_rows[] = {
    FIELD(source_state, messages, JSON_IN_U64, NULL),
    FIELD(source_state, bytes, JSON_IN_U64, NULL),
    FIELD(source_state, first_seq, JSON_IN_U64, NULL),
    FIELD(source_state, last_seq, JSON_IN_U64, NULL),
};
static const struct json_in_table state_table = TABLE(source_state, state_rows);
static const struct json_in_field config_rows[] = {
    FIELD(source_config, name, JSON_IN_TEXT, NULL),
    FIELD(source_config, retention, JSON_IN_TEXT, NULL),
};
static const struct json_in_table config_table = TABLE(source_config, config_rows);
static const struct json_in_field stream_rows[] = {
    FIELD(source_stream, config, JSON_IN_RAW, NULL),
    FIELD(source_stream, state, JSON_IN_OBJECT, &state_table),
};
static const struct json_in_table stream_table = TABLE(source_stream, stream_rows);
static const struct json_in_field page_rows[] = {
    FIELD(page, total, JSON_IN_U64, NULL),
    FIELD(page, streams, JSON_IN_OBJECTS, &stream_table),
    FIELD(page, consumers, JSON_IN_OBJECTS, &consumer_table),
    FIELD(page, error, JSON_IN_RAW, NULL),
};
static const struct json_in_table page_table = TABLE(page, page_rows);
static const struct json_in_field made_rows[] = {
    FIELD(made, name, JSON_IN_TEXT, NULL),
    FIELD(made, error, JSON_IN_RAW, NULL),
};
static const struct json_in_table made_table = TABLE(made, made_rows);

static void say(const char *stream, const char *what)
{
    fprintf(stderr, "%s%s%s\n", stream, *stream == 0 ? "" : ": ", what);
}

/* ---- asking ---- */

static int
ask_page(struct tool_client *c, struct arena *a, const char *subject, size_t at, struct page *out)
{
    char body[64];
    *out = (struct page){0};
    snprintf(body, sizeof body, "{\"offset\":%zu}", at);
    int rc = tool_client_ask(c, a, subject, text_of(body), &page_table, out);
    if (rc != 0 || out->error.bytes == 0) return rc;
    snprintf(c->error, sizeof c->error, "%.200s: %.*s", subject, (int)(out->error.bytes < 280 ? out->error.bytes : 280), out->error.at);
    return E_DENIED;
}

static void append(struct arena *a, struct json_in_list *to, struct json_in_list more, size_t bytes)
{
    char *at = arena_alloc(a, (to->count + more.count) * bytes + 1);
    if (to->count != 0) memcpy(at, to->at, to->count * bytes);
    if (more.count != 0) memcpy(at + to->count * bytes, more.at, more.count * bytes);
    *to = (struct json_in_list){.at = at, .count = to->count + more.count};
}

/* ---- the target ---- */

static int copy_message(struct copy *c, struct store_msg *m)
{
    /* Clocks of the source may have gone back; times of a stream don't. */
    if (m->time_ns < c->time_ns) m->time_ns = c->time_ns;
    c->time_ns = m->time_ns;
    c->last = m->seq;
    c->count++;
    backup_put_message(&c->restore.out, m);
    return restore_client_flush(&c->restore);
}

static int copy_end(struct copy *c)
{
    uint64_t last = c->stream->state->last_seq;
    backup_put_end(&c->restore.out, c->last > last ? c->last : last, c->count);
    return restore_client_end(&c->restore);
}

/* ---- the source: messages ---- */

/* $JS.ACK.<stream>.<consumer>.<delivered>.<seq>.<cseq>.<time>.<pending>, or with two tokens more.
 */
static bool
delivery(const struct tool_message *m, struct store_msg *out, uint64_t *cseq, uint64_t *pending)
{
    struct ack_subject s;
    const char *at = m->reply.at + m->reply.bytes;
    uint64_t numbers[2] = {0};
    int tokens = 0;
    if (!ack_subject_parse(m->reply, &s)) return false;
    for (size_t i = 0; i < m->reply.bytes; i++)
        tokens += m->reply.at[i] == '.';
    if (tokens == 11) { /* a random token stands last */
        while (at[-1] != '.')
            at--;
        at--;
    }
    for (int i = 0; i < 2; i++) { /* from behind: pending, time */
        const char *end = at;
        while (at > m->reply.at && at[-1] != '.')
            at--;
        for (const char *d = at; d < end; d++)
            numbers[i] = numbers[i] * 10 + (uint64_t)(*d - '0');
        at--;
    }
    *pending = numbers[0];
    *cseq = s.cseq;
    *out = (struct store_msg){.seq = s.sseq,
                              .time_ns = (int64_t)numbers[1],
                              .subject = m->subject,
                              .header = m->header,
                              .body = m->body};
    return s.sseq != 0;
}

/* A source that is idle is asked what is left: messages go by themselves, too, and then none says
 * that it was the last. */
static int source_control(struct copy *c, const struct tool_message *m)
{
    struct tool_client *from = &c->import->from;
    struct text none = {0}, stalled = tool_client_header(m, "Nats-Consumer-Stalled");
    char subject[600], reply[128];
    if (m->reply.bytes != 0) return tool_client_publish(from, m->reply, none, none);
    if (stalled.bytes != 0) return tool_client_publish(from, stalled, none, none);
    snprintf(subject, sizeof subject, "$JS.API.CONSUMER.INFO.%s.%s", c->config.name.at,
             c->reader.at);
    snprintf(reply, sizeof reply, "%s.left", from->inbox);
    return tool_client_publish(from, text_of(subject), text_of(reply), none);
}

static bool source_is_empty(struct copy *c, const struct tool_message *m)
{
    struct source_consumer now = {0};
    struct json_in_result result;
    if (json_in_decode(&c->arena, m->body, &consumer_table, &now, &result) != 0) return false;
    return now.delivered != NULL && now.num_pending == 0 && now.delivered->consumer_seq == c->cseq;
}

static int source_consume(struct copy *c)
{
    struct tool_client *from = &c->import->from;
    for (;;) {
        struct tool_message m;
        struct store_msg msg;
        uint64_t cseq, pending;
        int rc = tool_client_next(from, SILENT_MS, &m);
        if (rc != 0) return rc;
        if (m.sid == TOOL_CLIENT_ANSWERS && source_is_empty(c, &m)) return 0;
        if (m.sid != DELIVERIES_SID) continue;
        if (m.status == 100) {
            rc = source_control(c, &m);
            if (rc != 0) return rc;
            continue;
        }
        bool good = delivery(&m, &msg, &cseq, &pending);
        if (!good || cseq != c->cseq + 1) {
            snprintf(from->error, sizeof from->error, "a delivery behind %" PRIu64 " is missing",
                     c->last);
            return E_MALFORMED;
        }
        c->cseq = cseq;
        rc = copy_message(c, &msg);
        if (rc != 0 || pending == 0 || msg.seq >= c->stream->state->last_seq) return rc;
    }
}

struct got_message {
    uint64_t seq;
    int64_t time;
    struct text subject, hdrs, data;
};
struct get_error {
    uint64_t err_code;
    struct text description;
};
struct get_answer {
    struct got_message *message;
    struct get_error *error;
};
static const struct json_in_field message_rows[] = {
    FIELD(got_message, seq, JSON_IN_U64, NULL),      FIELD(got_message, time, JSON_IN_TIME, NULL),
    FIELD(got_message, subject, JSON_IN_TEXT, NULL), FIELD(got_message, hdrs, JSON_IN_BASE64, NULL),
    FIELD(got_message, data, JSON_IN_BASE64, NULL),
};
static const struct json_in_table message_table = TABLE(got_message, message_rows);
static const struct json_in_field error_rows[] = {
    FIELD(get_error, err_code, JSON_IN_U64, NULL),
    FIELD(get_error, description, JSON_IN_TEXT, NULL),
};
static const struct json_in_table error_table = TABLE(get_error, error_rows);
static const struct json_in_field get_rows[] = {
    FIELD(get_answer, message, JSON_IN_OBJECT, &message_table),
    FIELD(get_answer, error, JSON_IN_OBJECT, &error_table),
};
static const struct json_in_table get_table = TABLE(get_answer, get_rows);

/* False with rc 0: there is no other message. */
static bool source_got(struct copy *c, const struct get_answer *a, int *rc)
{
    const struct get_error *e = a->error;
    if (*rc == 0 && a->message == NULL && (e == NULL || e->err_code != NO_MESSAGE_CODE)) {
        snprintf(c->import->from.error, sizeof c->import->from.error, "behind %" PRIu64 ": %.300s",
                 c->last, e == NULL || e->description.at == NULL ? "no answer" : e->description.at);
        *rc = E_DENIED;
    }
    return *rc == 0 && a->message != NULL;
}

/* Message by message: a work queue takes no second consumer. */
static int source_get(struct copy *c)
{
    char subject[512], body[128];
    snprintf(subject, sizeof subject, "$JS.API.STREAM.MSG.GET.%s", c->config.name.at);
    for (uint64_t at = c->stream->state->first_seq;;) {
        struct arena one = {0};
        struct get_answer a = {0};
        snprintf(body, sizeof body, "{\"seq\":%" PRIu64 ",\"next_by_subj\":\">\"}", at);
        int rc = tool_client_ask(&c->import->from, &one, subject, text_of(body), &get_table, &a);
        bool got = source_got(c, &a, &rc);
        if (got) {
            struct store_msg m = {.seq = a.message->seq,
                                  .time_ns = a.message->time,
                                  .subject = a.message->subject,
                                  .header = a.message->hdrs,
                                  .body = a.message->data};
            at = m.seq + 1;
            rc = copy_message(c, &m);
        }
        arena_free(&one);
        if (rc != 0 || !got || at > c->stream->state->last_seq) return rc;
    }
}

/* The subscription comes after the answer, and deliveries after that. */
static int source_push(struct copy *c)
{
    struct tool_client *from = &c->import->from;
    const char *name = c->config.name.at;
    char subject[600], body[1024], inbox[128];
    struct made a = {0};
    snprintf(inbox, sizeof inbox, "%s.all.%" PRIu64, from->inbox, from->last_request);
    snprintf(subject, sizeof subject, "$JS.API.CONSUMER.CREATE.%s", name);
    snprintf(
        body, sizeof body,
        "{\"stream_name\":\"%s\",\"config\":{\"deliver_subject\":\"%s\",\"deliver_policy\":\"all\","
        "\"ack_policy\":\"none\",\"replay_policy\":\"instant\",\"flow_control\":true,"
        "\"idle_heartbeat\":1000000000,\"max_deliver\":1,\"mem_storage\":true,\"num_replicas\":1}}",
        name, inbox);
    int rc = tool_client_ask(from, &c->arena, subject, text_of(body), &made_table, &a);
    if (rc != 0) return rc;
    if (a.error.bytes != 0) return source_get(c); /* as with limits for its consumers */
    tool_client_subscribe(from, inbox, DELIVERIES_SID);
    c->reader = a.name;
    rc = source_consume(c);
    tool_client_unsubscribe(from, DELIVERIES_SID);
    snprintf(subject, sizeof subject, "$JS.API.CONSUMER.DELETE.%s.%s", name, a.name.at);
    if (rc == 0)
        rc = tool_client_publish(from, text_of(subject), (struct text){0}, (struct text){0});
    return rc;
}

/* ---- consumers ---- */

static int consumers_list(struct copy *c)
{
    char subject[512];
    struct page p;
    snprintf(subject, sizeof subject, "$JS.API.CONSUMER.LIST.%s", c->config.name.at);
    do {
        int rc = ask_page(&c->import->from, &c->arena, subject, c->consumers.count, &p);
        if (rc != 0) return rc;
        append(&c->arena, &c->consumers, p.consumers, sizeof(struct source_consumer));
    } while (p.consumers.count != 0 && c->consumers.count < p.total);
    return 0;
}

/* What no client comes back to isn't brought along: watchers, and others without a durable name. */
static void consumer_put(struct copy *c, const struct source_consumer *s)
{
    struct import *im = c->import;
    struct consumer out = {.created_ns = s->created};
    struct config_error error;
    char text[700], why[600];
    if (consumer_config_decode(s->config, NULL, &out.config, &error) != 0) {
        snprintf(text, sizeof text, "consumer %.*s is left out: %s", (int)s->name.bytes, s->name.at,
                 js_errors_text(error.code, error.detail, why, sizeof why));
        say(c->config.name.at, text);
        return;
    }
    if (out.config.durable_name.bytes != 0) {
        const struct sequences none = {0};
        bool acked = out.config.ack_policy != ACK_POLICY_NONE;
        const struct sequences *at = acked ? s->ack_floor : s->delivered;
        if (at == NULL) at = &none;
        out.delivered.cseq = out.ack_floor.cseq = at->consumer_seq;
        out.delivered.sseq = out.ack_floor.sseq = at->stream_seq;
        if (s->num_ack_pending != 0) {
            snprintf(text, sizeof text,
                     "consumer %.*s: %" PRIu64
                     " messages aren't acknowledged; it gets all after %" PRIu64 " again",
                     (int)s->name.bytes, s->name.at, s->num_ack_pending, at->stream_seq);
            say(c->config.name.at, text);
        }
        backup_put_consumer(&c->restore.out, &out);
        im->consumers++;
    }
    consumer_config_free(&out.config);
}

static int copy_consumers(struct copy *c)
{
    const struct source_consumer *at = c->consumers.at;
    for (size_t i = 0; i < c->consumers.count; i++)
        consumer_put(c, &at[i]);
    return restore_client_flush(&c->restore);
}

/* ---- a stream ---- */

static int copy_all(struct copy *c)
{
    bool queue = text_equal(c->config.retention, TEXT("workqueue"));
    int rc = consumers_list(c);
    if (rc == 0)
        rc =
            restore_client_begin(&c->restore, &c->import->to, c->config.name.at, c->stream->config);
    if (rc != 0) return rc;
    if (c->stream->state->messages != 0) rc = queue ? source_get(c) : source_push(c);
    if (rc == 0) rc = copy_consumers(c);
    return rc == 0 ? copy_end(c) : rc;
}

static bool wanted(struct import *im, struct text name)
{
    bool any = im->name_count == 0;
    for (size_t i = 0; i < im->name_count; i++) {
        if (!text_equal(text_of(im->names[i]), name)) continue;
        im->found[i] = any = true;
    }
    return any;
}

/* It becomes part of subjects that are sent to the target with our rights there: a source could put
 * whole commands into it. */
static bool name_sound(struct text name)
{
    return fields_name_valid(name) && name.bytes <= LIMIT_NAME_BYTES;
}

/* A failed stream leaves nothing at the target; both connections are new for the next one. */
static void import_stream(struct import *im, const struct source_stream *s)
{
    struct copy c = {.import = im, .stream = s};
    struct json_in_result result;
    struct source_state none = {0};
    struct source_stream stream = *s;
    int rc = json_in_decode(&c.arena, s->config, &config_table, &c.config, &result);
    if (rc == 0 && !wanted(im, c.config.name)) goto out;
    if (rc != 0 || !name_sound(c.config.name)) {
        say("", "a stream is left out: its name isn't one");
        im->failed++;
        goto out;
    }
    if (stream.state == NULL) stream.state = &none;
    c.stream = &stream;
    if (im->dry_run) {
        printf("%s: %" PRIu64 " messages, %" PRIu64 " bytes\n", c.config.name.at,
               stream.state->messages, stream.state->bytes);
        goto out;
    }
    im->from.error[0] = im->to.error[0] = 0;
    unsigned before = im->consumers;
    if (tool_client_open(&im->from, im->from_url) == 0 &&
        tool_client_open(&im->to, im->to_url) == 0)
        rc = copy_all(&c);
    else
        rc = E_NET;
    if (rc != 0) {
        say(c.config.name.at, im->from.error[0] != 0 ? im->from.error : im->to.error);
        im->failed++;
        im->consumers = before;
    } else {
        printf("%s: %" PRIu64 " messages up to %" PRIu64 ", %u consumers\n", c.config.name.at,
               c.count, c.last, im->consumers - before);
        im->streams++;
        im->messages += c.count;
    }
    tool_client_close(&im->from);
    tool_client_close(&im->to);
    restore_client_free(&c.restore);
out:
    arena_free(&c.arena);
}

static int import_all(struct import *im)
{
    struct arena a = {0};
    struct json_in_list all = {0};
    struct page p = {0};
    int rc = tool_client_open(&im->from, im->from_url);
    do {
        if (rc == 0) rc = ask_page(&im->from, &a, "$JS.API.STREAM.LIST", all.count, &p);
        if (rc == 0) append(&a, &all, p.streams, sizeof(struct source_stream));
    } while (rc == 0 && p.streams.count != 0 && all.count < p.total);
    if (rc != 0) {
        say("", im->from.error);
        im->failed++;
    }
    tool_client_close(&im->from);
    const struct source_stream *at = all.at;
    for (size_t i = 0; rc == 0 && i < all.count; i++)
        import_stream(im, &at[i]);
    for (size_t i = 0; rc == 0 && i < im->name_count; i++) {
        if (im->found[i]) continue;
        say(im->names[i], "there is no such stream");
        im->failed++;
    }
    if (!im->dry_run && rc == 0)
        printf("%u streams, %" PRIu64 " messages, %u consumers; %u streams failed\n", im->streams,
               im->messages, im->consumers, im->failed);
    arena_free(&a);
    return im->failed == 0 ? 0 : EXIT_USAGE;
}

/* ---- words ---- */

static const char usage[] =
    "usage: gannet import --from URL --to URL [--stream NAME]... [--dry-run]\n"
    "  --from URL     a running nats-server with JetStream: nats://[user:password@]host:port\n"
    "  --to URL       a running Gannet\n"
    "  --stream NAME  only this one; may be repeated\n"
    "  --dry-run      tells what there is\n"
    "GANNET_IMPORT_FROM and GANNET_IMPORT_TO may hold the URLs, so that no password is among the "
    "arguments.\n";

static bool take_word(struct import *im, const char *word, const char *value)
{
    if (strcmp(word, "--from") == 0) {
        im->from_url = value;
    } else if (strcmp(word, "--to") == 0) {
        im->to_url = value;
    } else if (strcmp(word, "--stream") == 0 && im->name_count < NAMES_MAX) {
        im->names[im->name_count++] = value;
    } else {
        return false;
    }
    return true;
}

int tool_import(int argc, char **argv)
{
    struct import im = {.from_url = getenv("GANNET_IMPORT_FROM"),
                        .to_url = getenv("GANNET_IMPORT_TO")};
    for (int i = 0; i < argc; i++) {
        if (strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0) {
            fputs(usage, stdout);
            return 0;
        }
        if (strcmp(argv[i], "--dry-run") == 0) {
            im.dry_run = true;
        } else if (i + 1 < argc && take_word(&im, argv[i], argv[i + 1])) {
            i++;
        } else {
            fprintf(stderr, "gannet: import doesn't know \"%s\", or it lacks a value\n", argv[i]);
            return EXIT_USAGE;
        }
    }
    if (im.from_url == NULL || (im.to_url == NULL && !im.dry_run)) {
        fputs(usage, stderr);
        return EXIT_USAGE;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    return import_all(&im);
}
