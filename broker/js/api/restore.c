/* restore.c - STREAM.RESTORE: a stream out of the chunks of a snapshot (5.3).
 *
 * The request makes the stream, held back (store/state/apply_restore.c). Each chunk is cut into
 * whole records, which are proposed as they are; its answer comes when they are applied, so a
 * client can't be faster than the log. An empty chunk ends it: the real config takes effect, and
 * the answer shows the stream. Whatever goes wrong, also 5 s without a chunk, deletes what is
 * there.
 *
 * Messages from sources say where they came from. So each source of the restored stream starts
 * behind the last one that is here already, or all of them would come again. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/js/api/api.h"
#include "broker/js/api/api_handlers.h"
#include "broker/js/api/js_info.h"
#include "broker/js/api/restore.h"
#include "broker/js/codec/s2_frames.h"
#include "broker/js/common/runtime.h"
#include "store/base/err.h"
#include "store/state/backup.h"
#include "store/state/header.h"
#include "store/state/stream_rules.h"

#define SILENT_NS (5 * NS_PER_S)
/* One record that isn't complete, and a chunk. */
#define PENDING_BYTES_MAX (LIMIT_PAYLOAD_BYTES + MIB(2))
#define RESTORE_ID_CHARS 8

struct restore {
    struct list_node node;
    struct engine *engine;
    struct js_account *account;
    struct sub chunks;
    struct wheel_entry silent;
    uint32_t stream;       /* id */
    struct writer framed;  /* as they came, not unpacked yet */
    struct writer pending; /* bytes that aren't a whole record yet */
    bool headed, ended;    /* the head was seen; an end record */
    unsigned flights;
    bool failed;
    struct stream_config config; /* as given, but for where sources start */
    char subject[2 * LIMIT_NAME_BYTES + 64];
};
/* An answer that waits for its command. */
struct restore_flight {
    struct proposal proposal;
    struct restore *restore;
    struct account *account;
    bool finish;
    size_t reply_bytes;
    char reply[];
};

static void restore_release(struct restore *r)
{
    if (r->flights != 0 || !list_linked(&r->node)) return;
    if (!r->failed) return;
    list_remove(&r->node);
    writer_free(&r->framed);
    writer_free(&r->pending);
    stream_config_free(&r->config);
    free(r);
}

/* No more chunks; freed when nothing is in flight. */
static void restore_stop(struct restore *r)
{
    if (!r->failed) {
        router_unsubscribe(r->engine->o.router, &r->chunks);
        wheel_stop(r->engine->wheel, &r->silent);
        r->account->restores--;
    }
    r->failed = true;
}

static void restore_abort(struct restore *r)
{
    struct command_stream_delete d = {.stream = r->stream};
    if (r->failed) return;
    restore_stop(r);
    entry_put_stream_delete(propose_open(r->engine->o.group, 64), &d);
    propose_close(r->engine->o.group, NULL);
}

static void restore_silent(struct wheel_entry *w)
{
    struct restore *r = CONTAINER_OF(w, struct restore, silent);
    if (r->flights != 0) {
        wheel_start_in(r->engine->wheel, w, SILENT_NS);
        return;
    }
    restore_abort(r);
    restore_release(r);
}

void restore_free(struct engine *e)
{
    LIST_FOREACH_SAFE (n, next, &e->restores) {
        struct restore *r = CONTAINER_OF(n, struct restore, node);
        restore_stop(r);
        restore_release(r);
    }
}

/* ---- answers ---- */

/* As a request that makes a stream is answered: with the stream, or why there is none. */
static void
restore_answer(struct restore *r, struct account *a, struct text to, const struct apply_result *res)
{
    struct api_answer out;
    struct text none = {0};
    writer_init(&out.w, 1024);
    json_out_init(&out.j, &out.w, false);
    json_out_object(&out.j, NULL);
    json_out_string(&out.j, "type", "io.nats.jetstream.api.v1.stream_create_response");
    if (res->error != JS_OK)
        api_error(&out.j, res->error, res->detail);
    else
        js_info_stream_members(r->engine, res->stream, &out.j, NULL);
    json_out_object_end(&out.j);
    (void)engine_send(r->engine, a, to, none, none, writer_all(&out.w));
    writer_free(&out.w);
}

static void restore_done(struct proposal *p, const void *result)
{
    struct restore_flight *f = CONTAINER_OF(p, struct restore_flight, proposal);
    const struct apply_result *res = result;
    struct restore *r = f->restore;
    struct engine *e = r->engine;
    struct text to = {.at = f->reply, .bytes = f->reply_bytes}, none = {0};
    r->flights--;
    if (e->started && res->error != JS_OK) {
        restore_answer(r, f->account, to, res);
        restore_abort(r);
    } else if (e->started && f->finish) {
        restore_answer(r, f->account, to, res);
        restore_stop(r);
    } else if (e->started) {
        (void)engine_send(e, f->account, to, none, none, none);
    }
    restore_release(r);
    engine_drop(e);
    free(f);
}

/* ---- chunks ---- */

static void
restore_propose(struct restore *r, const struct message *m, const struct command_restore *c)
{
    struct engine *e = r->engine;
    struct restore_flight *f = check_alloc(sizeof *f + m->reply.bytes);
    f->proposal.done = restore_done;
    f->restore = r;
    f->account = m->account;
    f->finish = c->step == RESTORE_FINISH;
    f->reply_bytes = m->reply.bytes;
    if (m->reply.bytes != 0) memcpy(f->reply, m->reply.at, m->reply.bytes);
    r->flights++;
    engine_hold(e);
    entry_put_restore(propose_open(e->o.group, c->records.bytes + c->config.bytes + 64), c);
    propose_close(e->o.group, &f->proposal);
}

static int restore_unpack(struct restore *r, struct text chunk)
{
    writer_put(&r->framed, chunk.at, chunk.bytes);
    return s2_frames_take(&r->framed, &r->pending);
}

/* ---- where sources go on ---- */

/* The next word of a line; empty: none is left. */
static struct text take_word(struct text *line)
{
    const char *blank = memchr(line->at, ' ', line->bytes);
    struct text word = *line;
    if (blank != NULL) word.bytes = (size_t)(blank - line->at);
    size_t taken = word.bytes + (blank != NULL);
    line->at += taken;
    line->bytes -= taken;
    return word;
}

/* NULL: no source, or it isn't clear which. Twins differ by their filter. */
static struct stream_source *
source_named(const struct stream_config *c, struct text name, struct text filter)
{
    struct stream_source *found = NULL;
    size_t count = 0;
    for (size_t i = 0; i < c->source_count; i++) {
        struct stream_source *s = &c->sources[i];
        struct text own = s->transform_count != 0 ? s->transforms[0].src : s->filter_subject;
        if (!text_equal(s->name, name)) continue;
        if (text_equal(own.bytes == 0 ? TEXT(">") : own, filter)) return s;
        found = s;
        count++;
    }
    return count == 1 ? found : NULL;
}

/* `Nats-Stream-Source: ORDERS 7 filter destination subject`; behind the name may stand a colon and
 * whose stream it is. */
static void note_source(struct restore *r, struct text header)
{
    struct text line = header_find(header, "Nats-Stream-Source");
    uint64_t seq = 0;
    if (line.bytes == 0) return;
    struct text name = take_word(&line), number = take_word(&line);
    const char *colon = memchr(name.at, ':', name.bytes);
    if (colon != NULL) name.bytes = (size_t)(colon - name.at);
    for (size_t i = 0; i < number.bytes; i++) {
        if (number.at[i] < '0' || number.at[i] > '9' || i == 18) return;
        seq = seq * 10 + (uint64_t)(number.at[i] - '0');
    }
    struct stream_source *s = seq == 0 ? NULL : source_named(&r->config, name, take_word(&line));
    if (s == NULL || s->consumer.bytes != 0) return; /* its consumer keeps the place */
    s->opt_start_seq = seq + 1;
    s->opt_start_time_ns = INT64_MIN;
}

static void note_message(struct restore *r, struct text record)
{
    struct reader in =
        reader_of(record.at + BACKUP_RECORD_BYTES, record.bytes - BACKUP_RECORD_BYTES);
    (void)reader_u64(&in); /* sequence, time, subject */
    (void)reader_i64(&in);
    (void)reader_text16(&in);
    struct text header = reader_text32(&in);
    if (!in.bad && header.bytes != 0) note_source(r, header);
}

/* How many bytes of what is pending are whole records. */
static int restore_whole(struct restore *r, size_t *whole)
{
    struct text t = writer_all(&r->pending);
    *whole = 0;
    if (!r->headed) {
        if (t.bytes < BACKUP_HEAD_BYTES) return 0;
        if (memcmp(t.at, "GNTB\1\0\0\0", BACKUP_HEAD_BYTES) != 0) return E_MALFORMED;
        r->headed = true;
        r->pending.bytes -= BACKUP_HEAD_BYTES;
        memmove(r->pending.base, r->pending.base + BACKUP_HEAD_BYTES, r->pending.bytes);
        t.bytes = r->pending.bytes;
    }
    while (t.bytes != 0) {
        size_t bytes;
        uint8_t kind;
        if (r->ended || backup_record(t, &bytes, &kind) != 0) return E_MALFORMED;
        if (bytes == 0) break;
        if (kind == BACKUP_END) r->ended = true;
        if (kind == BACKUP_MESSAGE && r->config.source_count != 0)
            note_message(r, (struct text){.at = t.at, .bytes = bytes});
        *whole += bytes;
        t.at += bytes;
        t.bytes -= bytes;
    }
    return 0;
}

static void restore_refuse(struct restore *r, const struct message *m, const char *why)
{
    const struct apply_result refused = {.error = JS_STREAM_RESTORE, .detail = why};
    restore_answer(r, m->account, m->reply, &refused);
    restore_abort(r);
    restore_release(r);
}

static void restore_finish(struct restore *r, const struct message *m)
{
    struct command_restore c = {.step = RESTORE_FINISH, .stream = r->stream};
    struct json_out j;
    struct writer w;
    writer_init(&w, KIB(1));
    json_out_init(&j, &w, false);
    stream_config_encode(&r->config, &j, NULL);
    c.config = writer_all(&w);
    restore_propose(r, m, &c);
    writer_free(&w);
}

static bool restore_chunk(struct sub *sub, const struct message *m)
{
    struct restore *r = sub->owner;
    struct engine *e = r->engine;
    struct command_restore c = {.step = RESTORE_RECORDS, .stream = r->stream};
    struct text none = {0};
    size_t whole;
    if (m->deliver.bytes != 0) return false; /* a consumer's delivery: no chunk */
    wheel_start_in(e->wheel, &r->silent, SILENT_NS);
    if (m->body.bytes == 0) {
        if (!r->ended) {
            restore_refuse(r, m, "the backup isn't complete");
            return true;
        }
        restore_finish(r, m);
        return true;
    }
    if (r->pending.bytes + r->framed.bytes + m->body.bytes > PENDING_BYTES_MAX) {
        restore_refuse(r, m, "a record is too large");
        return true;
    }
    if (restore_unpack(r, m->body) != 0 || restore_whole(r, &whole) != 0) {
        restore_refuse(r, m, "not a backup of Gannet's (a nats-server's streams come by gannet import)");
    } else if (whole == 0) {
        if (m->reply.bytes != 0) (void)engine_send(e, m->account, m->reply, none, none, none);
    } else {
        c.records = (struct text){.at = (const char *)r->pending.base, .bytes = whole};
        restore_propose(r, m, &c);
        r->pending.bytes -= whole;
        memmove(r->pending.base, r->pending.base + whole, r->pending.bytes);
    }
    return true;
}

/* ---- the request ---- */

struct restore_body {
    struct text config, state;
};
static const struct json_in_field restore_fields[] = {
    JS_FIELD(restore_body, config, JSON_IN_RAW),
    JS_FIELD(restore_body, state, JSON_IN_RAW),
};
static const struct json_in_table restore_table = JS_TABLE(restore_body, restore_fields);

static void restore_begun(struct api_call *c, const struct apply_result *res)
{
    struct engine *e = c->engine;
    struct restore_body b = {0};
    struct api_answer a;
    if (c->account->restores >= JS_TRANSFERS_MAX) { /* asked for at the same moment */
        struct command_stream_delete d = {.stream = res->stream->id};
        entry_put_stream_delete(propose_open(e->o.group, 64), &d);
        propose_close(e->o.group, NULL);
        api_fail(c, JS_INSUFFICIENT_RESOURCES, "");
        return;
    }
    struct restore *r = check_alloc(sizeof *r);
    struct config_error error;
    char id[24];
    if (!api_decode(c, &restore_table, &b) ||
        stream_config_decode(b.config, &r->config, &error) != 0) { /* it could before */
        free(r);
        return;
    }
    r->engine = e;
    r->account = c->account;
    r->account->restores++;
    r->stream = res->stream->id;
    r->silent.cb = restore_silent;
    writer_init(&r->framed, KIB(128));
    writer_init(&r->pending, KIB(128));
    api_nuid(e, id);
    snprintf(r->subject, sizeof r->subject, "$JS.SNAPSHOT.RESTORE.%.*s.%.*s",
             (int)c->tokens[0].bytes, c->tokens[0].at, RESTORE_ID_CHARS, id);
    r->chunks = (struct sub){.account = c->reply_account,
                             .subject = text_of(r->subject),
                             .kind = SUB_ENGINE,
                             .deliver = restore_chunk,
                             .owner = r};
    router_subscribe(e->o.router, &r->chunks);
    list_push_back(&e->restores, &r->node);
    wheel_start_in(e->wheel, &r->silent, SILENT_NS);
    api_begin(c, &a);
    json_out_string(&a.j, "deliver_subject", r->subject);
    api_end(c, &a);
}

void api_stream_restore(struct api_call *c)
{
    struct restore_body b = {0};
    struct stream_config config;
    struct config_error error;
    if (!api_decode(c, &restore_table, &b)) return;
    if (stream_config_decode(b.config, &config, &error) != 0) {
        api_fail(c, error.code, error.detail);
        return;
    }
    bool named = text_equal(config.name, c->tokens[0]);
    uint8_t level = stream_rules_level(&config);
    stream_config_free(&config);
    if (!named) {
        api_fail(c, JS_STREAM_MISMATCH, "");
        return;
    }
    if (c->engine->disk_full) {
        api_fail(c, JS_STORAGE_RESOURCES_EXCEEDED, "");
        return;
    }
    if (c->account->restores >= JS_TRANSFERS_MAX) {
        api_fail(c, JS_INSUFFICIENT_RESOURCES, "");
        return;
    }
    struct command_restore command = {.step = RESTORE_BEGIN,
                                      .account = text_of(c->account->account->name),
                                      .config = b.config,
                                      .level = level};
    entry_put_restore(propose_open(c->engine->o.group, b.config.bytes + command.account.bytes + 64),
                      &command);
    api_propose(c, restore_begun);
}
