/* publish.c - a message to a stream's subject: into the proposal, and its PubAck out (section 7).
 *
 * The subscription of the stream gets the message like any subscriber. Headers that decide the
 * outcome are parsed once; the message is copied once, into the origin batch that is open; what
 * waits for the result is a small object from a pool with the reply subject in it. No allocation,
 * no formatted print, no look-up of the stream by name. Apply decides; the answer comes when this
 * node has applied it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/auth/callout/callout.h"
#include "broker/core/request_info.h"
#include "broker/core/sender.h"
#include "broker/core/unacked/slow_report.h"
#include "broker/js/common/reply_note.h"
#include "broker/js/common/runtime.h"
#include "broker/js/stream/atomic.h"
#include "broker/js/stream/copy.h"
#include "broker/js/stream/fast.h"
#include "broker/js/stream/hold.h"
#include "broker/js/stream/key_owner.h"
#include "broker/js/stream/new_subjects.h"
#include "broker/js/stream/pressure.h"
#include "broker/js/stream/publish.h"
#include "broker/js/stream/publish_survey.h"
#include "broker/js/stream/rollup_wait.h"
#include "broker/js/stream/schedule.h"
#include "store/base/codec/header.h"
#include "store/base/json_out.h"
#include "store/state/config/counter.h"
#include "store/state/stream/dead_letters.h"

#define PUBLISH_REPLY_BYTES 128 /* longer replies are rare: those objects aren't pooled */
#define PUBLISH_POOL_MAX 65536

struct publish_buffers {
    struct list pool; /* struct publish, for reuse. */
    size_t pool_count;
    struct list awaited;      /* struct publish without a result or a place, the oldest first. */
    uint64_t subject_changes; /* The engine's count at the last publish_find_orphans. */
    struct writer ack; /* The PubAck that is being sent. */
};

struct publish {
    struct proposal proposal;
    struct list_node node;
    struct js_stream *stream;
    struct account *account;
    struct front_request *request;
    struct sender *from;
    struct held *place; /* Its stream is deleted, and later messages wait for its result (hold.h). */
    bool imported;
    struct trace *trace; /* hears what came of it */
    struct text tail; /* of the PubAck behind the sequence, owned; at NULL: nothing special */
    uint16_t ticket;  /* reply_note.h */
    size_t reply_bytes;
    char reply[];
};

static struct publish *publish_new(struct js_stream *js, const struct message *m)
{
    struct engine *e = js->engine;
    struct publish *p;
    bool pooled = m->reply.bytes <= PUBLISH_REPLY_BYTES;
    if (pooled && !list_empty(&e->publishes->pool)) {
        p = CONTAINER_OF(list_pop_front(&e->publishes->pool), struct publish, node);
        e->publishes->pool_count--;
    } else {
        p = check_alloc(sizeof *p + (pooled ? PUBLISH_REPLY_BYTES : m->reply.bytes));
    }
    p->stream = engine_stream_ref(js);
    p->account = m->account;
    p->trace = trace_ref(m->trace);
    p->request = front_request_ref(m->request);
    p->from = sender_ref(m->from);
    p->place = NULL;
    p->imported = m->imported;
    list_push_back(&e->publishes->awaited, &p->node);
    p->ticket = reply_note_begin(e, m);
    p->reply_bytes = m->reply.bytes;
    if (m->reply.bytes != 0) memcpy(p->reply, m->reply.at, m->reply.bytes);
    return p;
}

static void publish_free(struct publish *p)
{
    struct js_stream *js = p->stream;
    struct engine *e = js->engine;
    free((void *)(uintptr_t)p->tail.at);
    p->tail = (struct text){0};
    trace_release(p->trace);
    front_request_release(p->request);
    reply_note_end(e, p->ticket);
    list_remove(&p->node);
    if (p->place != NULL) hold_again(js, p->place, NULL);
    sender_release(p->from);
    if (e->started && p->reply_bytes <= PUBLISH_REPLY_BYTES &&
        e->publishes->pool_count < PUBLISH_POOL_MAX) {
        list_push_front(&e->publishes->pool, &p->node);
        e->publishes->pool_count++;
    } else {
        free(p);
    }
    engine_stream_release(js);
}

void publish_init(struct engine *e)
{
    e->publishes = arena_alloc(&e->parts, sizeof *e->publishes);
    list_init(&e->publishes->pool);
    list_init(&e->publishes->awaited);
}

void publish_pool_free(struct engine *e)
{
    LIST_DRAIN (struct publish, p, &e->publishes->pool, node)
        free(p);
    writer_free(&e->publishes->ack);
}

/* ---- answers ---- */

void publish_error(struct js_stream *js,
                   struct account *a,
                   struct text to,
                   int code,
                   const char *detail)
{
    if (to.bytes == 0 || (js->stream != NULL && js->stream->config.no_ack)) return;
    struct writer w = {0};
    publish_result(js, &(struct apply_result){.error = code, .detail = detail}, TEXT(""), &w);
    engine_reply(js->engine, a, to, writer_all(&w));
    writer_free(&w);
}

void publish_result(const struct js_stream *js,
                    const struct apply_result *r,
                    struct text tail,
                    struct writer *w)
{
    char seq[24];
    if (r->error != JS_OK) {
        struct json_out j;
        json_out_init(&j, w, false);
        json_out_object(&j, NULL);
        api_error(&j, r->error, r->detail);
        json_out_string(&j, "stream", js->name);
        json_out_u64(&j, "seq", 0);
        json_out_object_end(&j);
        return;
    }
    writer_put(w, js->ack_head.at, js->ack_head.bytes);
    writer_put(w, seq, text_put_u64(seq, r->seq));
    if (tail.bytes == 0 && r->val.bytes != 0) {
        writer_put(w, ",\"val\":\"", 8);
        writer_put(w, r->val.at, r->val.bytes);
        tail = TEXT("\"}");
    } else if (tail.bytes == 0) {
        tail = r->duplicate ? TEXT(",\"duplicate\": true}") : TEXT("}");
    }
    writer_put(w, tail.at, tail.bytes);
}

static void
publish_traced(struct trace *trace, const struct js_stream *js, int code, const char *detail)
{
    char text[300];
    if (trace != NULL)
        trace_stored(trace, js->name,
                     code == JS_OK ? NULL : js_errors_text(code, detail, text, sizeof text));
}

/* Its stream was deleted before it got there. This node may have been behind: then there is another one
 * for the subject by now, which its client knows of. False: it is as if there never had been any. */
static bool publish_again(struct publish *p, struct text command)
{
    struct command_publish c;
    struct engine *e = p->stream->engine;
    if (e->o.cluster == NULL || p->account != p->stream->account || command.bytes == 0) return false;
    if (entry_get_publish(reader_of(command.at, command.bytes), &c) != 0) return false;
    struct message m = {.account = p->account,
                        .subject = c.subject,
                        .reply = {.at = p->reply, .bytes = p->reply_bytes},
                        .header = c.header,
                        .body = c.body,
                        .request = p->request,
                        .from = p->from,
                        .imported = p->imported};
    hold_again(p->stream, p->place != NULL ? p->place : hold_reserve(p->stream, p->from), &m);
    p->place = NULL;
    return true;
}

void publish_find_orphans(struct engine *e)
{
    struct publish_buffers *b = e->publishes;
    if (b->subject_changes == e->subject_changes || e->o.cluster == NULL) return;
    b->subject_changes = e->subject_changes;
    LIST_FOREACH_SAFE (struct publish, p, &b->awaited, node) {
        if (p->stream->stream != NULL) continue;
        list_remove(&p->node);
        p->place = hold_reserve(p->stream, p->from);
    }
}

static void publish_done(struct proposal *proposal, const void *result)
{
    struct publish *p = CONTAINER_OF(proposal, struct publish, proposal);
    struct engine *e = p->stream->engine;
    const struct apply_result *r = result;
    struct text to = {.at = p->reply, .bytes = p->reply_bytes};
    if (to.bytes != 0 && rollup_wait(p->stream, proposal, r)) return;
    publish_traced(p->trace, p->stream, r->error, r->detail);
    if (e->started && to.bytes != 0 && !front_request_ended(p->request)) {
        if (r->error == JS_OK) {
            e->publishes->ack.bytes = 0; /* It is reused, so that a PubAck allocates nothing. */
            publish_result(p->stream, r, p->tail, &e->publishes->ack);
            engine_reply(e, p->account, to, writer_all(&e->publishes->ack));
        } else if (r->error == JS_STREAM_NOT_FOUND) {
            if (!publish_again(p, r->unstored)) engine_status(e, p->account, to, "503");
        } else {
            publish_error(p->stream, p->account, to, r->error, r->detail);
        }
    }
    publish_free(p);
}

/* ---- a message ---- */

/* An increment says all there is to say: nothing may be expected of the message it becomes. */
static int publish_uncountable(const struct js_stream *js,
                               const struct message *m,
                               const struct publish_headers *h)
{
    const uint32_t others = PUBLISH_ROLLUP_SUBJECT | PUBLISH_ROLLUP_ALL | PUBLISH_EXPECT_SEQ |
                            PUBLISH_EXPECT_SUBJECT_SEQ | PUBLISH_EXPECT_MSG_ID;
    if (!counter_valid(h->incr)) return JS_MESSAGE_INCR_INVALID;
    if (!js->stream->config.allow_msg_counter) return JS_MESSAGE_INCR_DISABLED;
    if (m->body.bytes != 0) return JS_MESSAGE_INCR_PAYLOAD;
    bool more = (h->flags & others) != 0 || h->bad_rollup.bytes != 0 ||
                h->expect_stream.bytes != 0 || h->expect_subject.bytes != 0;
    return more ? JS_MESSAGE_INCR_INVALID : 0;
}

int publish_refused(struct js_stream *js,
                    const struct message *m,
                    struct publish_headers *h,
                    char detail[PUBLISH_DETAIL_BYTES])
{
    const struct stream_config *c = &js->stream->config;
    if (m->header.bytes > LIMIT_HEADER_BYTES) return JS_STREAM_HEADER_EXCEEDS_MAXIMUM;
    if (h->too_new) return JS_REQUIRED_API_LEVEL;
    int uncountable = (h->flags & PUBLISH_INCR) != 0 ? publish_uncountable(js, m, h) : 0;
    if (uncountable != 0) return uncountable;
    if (h->expect_stream.bytes != 0 && !text_equal(h->expect_stream, c->name))
        return JS_STREAM_NOT_MATCH;
    if ((h->flags & PUBLISH_TTL) != 0 && !c->allow_msg_ttl) return JS_MESSAGE_TTL_DISABLED;
    if (h->bad_ttl) return JS_MESSAGE_TTL_INVALID;
    if (h->expect_subject.bytes != 0 && (h->flags & PUBLISH_EXPECT_SUBJECT_SEQ) == 0)
        return JS_STREAM_EXPECTED_LAST_SEQ_PER_SUBJECT_INVALID;
    int code = schedule_refused(js, m, h);
    if (code != 0) return code;
    /* A delivered or republished message may carry the header from the stream that it left. */
    if (h->source && !m->answer && m->deliver.bytes == 0) return JS_MESSAGE_SOURCE_HDR_NOT_ALLOWED;
    if (h->bad_rollup.bytes != 0) {
        snprintf(detail, PUBLISH_DETAIL_BYTES, "rollup value invalid: \"%.*s\"",
                 h->bad_rollup.bytes < 40 ? (int)h->bad_rollup.bytes : 40, h->bad_rollup.at);
        return JS_STREAM_ROLLUP_FAILED;
    }
    return 0;
}

/* A status line isn't stored, a schedule says that it rolls up, and a message that looks like a
 * dead letter says that it was published. The header is copied only then, which is rare. */
static struct text publish_clean(const struct state *state,
                                 struct text header,
                                 const struct publish_headers *h,
                                 struct writer *w)
{
    if (header.bytes == 0) return header;
    size_t skipped = h->line_bytes == 0 ? 0 : h->line_bytes - 1; /* All but the status line's LF. */
    struct text stored = {.at = header.at + skipped, .bytes = header.bytes - skipped};
    bool letter = dead_letters_is(state, stored) || dead_letters_is(state, header);
    if (h->line_bytes <= 10 && !h->add_rollup && !letter) return header;
    writer_init(w, header.bytes + 32);
    writer_put(w, "NATS/1.0\r\n", 10);
    if (letter) header_put_line(w, DEAD_LETTERS_PUBLISHED, TEXT("true"));
    writer_put(w, header.at + h->line_bytes, header.bytes - h->line_bytes);
    if (h->add_rollup) {
        w->bytes -= 2; /* the blank line */
        writer_put(w, "Nats-Rollup: sub\r\n\r\n", 20);
    }
    return writer_all(w);
}

/* Returns the header with another TTL. The old one may lie in w. */
static struct text publish_live(struct text header, int64_t ttl_ns, struct writer *w)
{
    struct writer out;
    writer_init(&out, header.bytes + 32);
    header_put_with_ttl(&out, header, ttl_ns);
    if (w->base != NULL) writer_free(w);
    *w = out;
    return writer_all(w);
}

struct command_publish publish_command(const struct js_stream *js,
                                       const struct message *m,
                                       const struct publish_headers *h,
                                       struct writer *scratch)
{
    struct text header = publish_clean(js->stream->state, m->header, h, scratch);
    int64_t longer_ns = stream_config_longer_ttl(&js->stream->config, h->ttl_ns);
    if (longer_ns != 0) header = publish_live(header, longer_ns, scratch);
    if (key_owner_applies(js->stream)) header = key_owner_stamp(js, m, header, scratch);
    return (struct command_publish){
        .stream = js->stream->id,
        .flags = h->flags,
        .subject = m->deliver.bytes != 0 ? m->deliver : m->subject,
        .header = header,
        .body = m->body,
        .msg_id = h->msg_id,
        .expect_msg_id = h->expect_msg_id,
        .expect_subject = h->expect_subject,
        .incr = h->incr,
        .scheduler = h->schedule.scheduler,
        .due_ns = h->due_ns,
        .expect_seq = h->expect_seq,
        .expect_subject_seq = h->expect_subject_seq,
        .ttl_ns = longer_ns != 0 ? longer_ns : h->ttl_ns,
    };
}

struct proposal *publish_await(struct js_stream *js, const struct message *m, struct text tail)
{
    bool silent = m->reply.bytes == 0 || js->stream->config.no_ack;
    if (silent && m->trace == NULL && m->request == NULL) return NULL;
    struct publish *p = publish_new(js, m);
    if (silent) p->reply_bytes = 0;
    p->proposal = (struct proposal){.done = publish_done};
    if (tail.bytes != 0) p->tail = (struct text){text_dup(tail), tail.bytes};
    return &p->proposal;
}

void publish_close(struct engine *e, struct proposal *answer)
{
    const struct publish *p = answer == NULL ? NULL : CONTAINER_OF(answer, struct publish, proposal);
    if (p != NULL) front_request_tag(p->request, e->o.group, 1);
    propose_close(e->o.group, answer);
    if (p != NULL && p->reply_bytes != 0 && reply_note_wanted(e, p->ticket))
        reply_note_propose(e, p->account, (struct text){p->reply, p->reply_bytes}, p->tail);
}

bool publish_replay(struct js_stream *js, const struct message *m, struct text tail)
{
    struct session_result kept;
    if (!front_request_stored(m->request, js->stream, &kept)) return false;
    /* If another stream has the subject by now, broker/front answers in the name of the first. */
    if (kept.stream != js->stream->id) return true;
    m->request->replayed = true;
    publish_done(publish_await(js, m, tail), &kept.result);
    return true;
}

static void
publish_propose(struct js_stream *js, const struct message *m, const struct publish_headers *h)
{
    struct group *group = js->engine->o.group;
    struct writer scratch = {0};
    struct command_publish c = publish_command(js, m, h, &scratch);
    struct proposal *answer = publish_await(js, m, (struct text){0});
    if (c.expect_subject.bytes == 0 || !publish_survey_begin(js, m, &c, answer)) {
        entry_put_publish(propose_open(group, entry_publish_bytes(&c)), &c);
        publish_close(js->engine, answer);
    }
    writer_free(&scratch);
}

/* What came from another account says who sent it: that is for services, it isn't stored. */
static struct text publish_anonymous(struct text header, struct writer *w)
{
    if (header_line(header, REQUEST_INFO_HEADER).bytes == 0) return header;
    header_extend_without(w, header, REQUEST_INFO_HEADER);
    writer_put(w, "\r\n", 2);
    if (w->bytes <= sizeof "NATS/1.0\r\n\r\n" - 1) return (struct text){0};
    return writer_all(w);
}

static void publish_one(struct js_stream *js, const struct message *m, struct publish_headers *h)
{
    char detail[PUBLISH_DETAIL_BYTES] = "";
    int code = m->header.bytes != 0 ? publish_refused(js, m, h, detail) : 0;
    if (code != 0 || (m->header.bytes != 0 && trace_only(m->trace))) {
        publish_traced(m->trace, js, code, detail);
        if (code != 0) publish_error(js, m->account, m->reply, code, detail);
    } else if (js->engine->disk_full) {
        publish_error(js, m->account, m->reply, JS_STREAM_STORE_FAILED, "no disk space left");
    } else {
        publish_propose(js, m, h);
        pressure_published(js->engine, m, pressure_weight(js->stream, m->subject));
    }
}

static void publish_take(struct js_stream *js, const struct message *m)
{
    struct publish_headers h = {0};
    if (m->header.bytes != 0) publish_headers_parse(m->header, &h);
    bool only = trace_only(m->trace); /* a batch, too, stores nothing then */
    if (!only && (m->fast != NULL || fast_reply(m->reply))) {
        fast_deliver(js, m, &h);
    } else if (!only && h.batch_id.bytes != 0) {
        atomic_deliver(js, m, &h);
    } else if (h.batch_id.bytes != 0 || !publish_replay(js, m, (struct text){0})) {
        publish_one(js, m, &h);
    }
}

bool publish_receive(struct js_stream *js, const struct message *m)
{
    /* A callout request holds a client's credentials, which no stream may store. */
    if (!sender_is_local(m->from) && text_equal(m->subject, TEXT(CALLOUT_SUBJECT))) return false;
    if (!m->imported || m->header.bytes == 0) {
        publish_take(js, m);
        return true;
    }
    struct message own = *m;
    struct writer scratch = {0};
    own.header = publish_anonymous(m->header, &scratch);
    publish_take(js, &own);
    writer_free(&scratch);
    return true;
}

bool publish_deliver(struct sub *s, const struct message *m)
{
    struct js_stream *js = s->owner;
    publish_find_orphans(js->engine);
    if (slow_report_is(m) || new_subjects_hold(js->engine, m)) return false;
    return hold_behind(js, m) || publish_receive(js, m);
}

void publish_disk_full(struct engine *e, bool full)
{
    if (e->disk_full && !full) copy_wake(e);
    e->disk_full = full;
}
