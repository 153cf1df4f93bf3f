/* fast.c - a fast batch (protocol reference 7.6): messages are stored as they come, and
 * acknowledged every so many, so that a client publishes without a question for each.
 *
 * All that a message says of its batch stands in its reply subject. What came waits here, at the
 * client's node, and goes into the log in runs: one command at a time, which apply stores until a
 * message is refused. So nothing behind a refused message is stored before the client's rule for
 * gaps was asked: `fail` ends the batch there, `ok` goes on behind it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/js/common/disk_room.h"
#include "broker/js/common/runtime.h"
#include "broker/js/stream/fast.h"
#include "broker/js/stream/pressure.h"
#include "broker/js/stream/publish.h"
#include "broker/js/stream/rollup_wait.h"
#include "store/base/array.h"
#include "store/base/json_out.h"

#define FAST_ID_BYTES 64
#define FAST_FLOW 10       /* when the client names none */
#define FAST_FLOW_MAX 500u /* messages between two acknowledgements */
#define FAST_PER_STREAM 1000
#define FAST_TIMEOUT_NS (10 * NS_PER_S)
#define FAST_SUFFIX TEXT(".$FI")

enum fast_step { FAST_START, FAST_APPEND, FAST_COMMIT, FAST_MARKER, FAST_PING, FAST_STEPS };

/* <prefix>.<id>.<flow>.<fail|ok>.<seq>.<step>.$FI */
struct fast_place {
    struct account *account; /* Of the reply subject. */
    struct text reply;
    struct text id;
    uint64_t flow, seq, step;
    bool gap_ok;
};

struct fast_member {
    uint64_t seq;
    struct front_request *request;
};

struct fast {
    struct list_node node; /* in js_stream.fasts */
    struct js_stream *stream;
    struct account *account;
    struct wheel_entry timer;
    struct proposal run; /* While it is in flight, a batch that has ended is not freed. */
    bool gap_ok, committing, in_flight;
    bool repeated;         /* The batch is a single message, and that was a duplicate. */
    uint64_t got;          /* the highest sequence that came */
    uint64_t stored;       /* all up to here is stored, or passed over */
    uint64_t told;         /* the last acknowledgement said so */
    uint64_t every;        /* messages between two of them */
    uint64_t commit;       /* the message that ends it; 0: none yet, or a marker */
    stream_seq last;       /* of the stream */
    struct writer members; /* whole publish commands: first those in flight, then those that wait */
    struct fast_member *each;
    size_t count, max;
    int refused; /* what the message behind all of these is answered; 0: none was refused */
    char detail[PUBLISH_DETAIL_BYTES];
    char *reply; /* the newest */
    /* Requests of a front: the one that carries the batch's progress, and the one that ends it. */
    struct front_request *settled, *ending;
    struct front_tie tie;
    struct text id; /* Empty once the batch has ended. */
    char id_room[FAST_ID_BYTES];
};

/* ---- the reply subject ---- */

bool fast_reply(struct text reply)
{
    return reply.bytes > FAST_SUFFIX.bytes && text_ends(reply, FAST_SUFFIX);
}

/* Takes the last token off. */
static struct text fast_token(struct text *rest)
{
    size_t at = rest->bytes;
    while (at > 0 && rest->at[at - 1] != '.')
        at--;
    struct text token = {.at = rest->at + at, .bytes = rest->bytes - at};
    rest->bytes = at == 0 ? 0 : at - 1;
    return token;
}

static bool fast_parse(struct fast_place *p)
{
    struct text reply = {p->reply.at, p->reply.bytes - FAST_SUFFIX.bytes};
    if (!text_to_u64(fast_token(&reply), &p->step) || p->step >= FAST_STEPS) return false;
    if (!text_to_u64(fast_token(&reply), &p->seq)) return false;
    struct text gap = fast_token(&reply);
    if (!text_to_u64(fast_token(&reply), &p->flow)) p->flow = 0;
    if (reply.bytes == 0) return false;
    p->id = fast_token(&reply);
    p->gap_ok = text_equal(gap, TEXT("ok"));
    if (p->flow == 0) p->flow = FAST_FLOW;
    if (p->seq == 0 || p->seq == UINT64_MAX || (!p->gap_ok && !text_equal(gap, TEXT("fail"))))
        return false;
    if (p->step == FAST_START) return p->seq == 1;
    return (p->step != FAST_APPEND && p->step != FAST_MARKER) || p->seq > 1;
}

/* ---- life ---- */

static void fast_free(struct fast *b)
{
    struct engine *e = b->stream->engine;
    wheel_stop(&b->timer);
    list_remove(&b->node);
    b->stream->fast_count--;
    e->fast_bytes -= b->members.bytes;
    engine_stream_release(b->stream);
    writer_free(&b->members);
    for (size_t i = 0; i < b->count; i++)
        front_request_release(b->each[i].request);
    front_request_release(b->settled);
    front_request_release(b->ending);
    list_remove(&b->tie.node);
    free(b->each);
    free(b->reply);
    free(b);
}

/* What is in flight comes back to nobody: it is freed then. */
static void fast_end(struct fast *b)
{
    if (!b->in_flight) {
        fast_free(b);
        return;
    }
    wheel_stop(&b->timer);
    list_remove(&b->node);
    b->committing = false;
    b->gap_ok = false;
    b->id.bytes = 0;
}

void fast_end_all(struct js_stream *js)
{
    LIST_FOREACH_SAFE (struct fast, fast, &js->fasts, node) {
        fast_end(fast);
    }
}

/* A front's requests wait for a leader without a time limit; fast_done starts the timer again. */
static void fast_timer(struct wheel_entry *w)
{
    struct fast *b = CONTAINER_OF(w, struct fast, timer);
    if (!b->in_flight || b->each[0].request == NULL) fast_end(b);
}

static void fast_cut(struct front_tie *tie)
{
    fast_end(CONTAINER_OF(tie, struct fast, tie));
}

/* Each account has its own batch ids, so that no account can redirect the answers of another. */
static struct fast *fast_find(struct js_stream *js, const struct account *account, struct text id)
{
    LIST_FOREACH (struct fast, b, &js->fasts, node) {
        if (b->account == account && text_equal(b->id, id)) return b;
    }
    return NULL;
}

static struct fast *
fast_new(struct js_stream *js, const struct message *m, const struct fast_place *p)
{
    struct fast *b = check_alloc(sizeof *b);
    b->stream = engine_stream_ref(js);
    b->account = p->account;
    b->timer.cb = fast_timer;
    b->gap_ok = p->gap_ok;
    b->every = p->flow < FAST_FLOW_MAX ? p->flow : FAST_FLOW_MAX;
    b->id = (struct text){memcpy(b->id_room, p->id.at, p->id.bytes), p->id.bytes};
    list_push_back(&js->fasts, &b->node);
    js->fast_count++;
    front_request_tie(m->request, &b->tie, fast_cut);
    return b;
}

/* ---- answers ---- */

/* Ends the answer, sends it and frees it. */
static void fast_send(const struct fast *b, struct json_out *j)
{
    engine_reply(b->stream->engine, b->account, text_of(b->reply), json_out_end(j));
    json_out_free(j);
}

static void fast_say_flow(const struct fast *b)
{
    struct json_out j;
    json_out_begin(&j);
    json_out_string(&j, "type", "ack");
    json_out_u64(&j, "seq", b->told);
    json_out_u64(&j, "msgs", b->every);
    fast_send(b, &j);
}

static void fast_say_error(const struct fast *b, uint64_t seq, int code, const char *detail)
{
    struct json_out j;
    json_out_begin(&j);
    json_out_string(&j, "type", "err");
    json_out_u64(&j, "seq", seq);
    api_error(&j, code, detail);
    fast_send(b, &j);
}

/* The PubAck, which ends the batch. */
static void fast_finish(struct fast *b)
{
    struct json_out j;
    json_out_begin(&j);
    json_out_string(&j, "stream", b->stream->name);
    engine_put_domain(b->stream->engine, &j);
    json_out_u64(&j, "seq", b->last);
    if (b->repeated) json_out_bool(&j, "duplicate", true);
    json_out_text(&j, "batch", b->id);
    json_out_u64(&j, "count", b->stored);
    fast_send(b, &j);
    fast_free(b);
}

static bool fast_say_stored(struct fast *b)
{
    if (b->stored < b->told + b->every) return false;
    b->told += (b->stored - b->told) / b->every * b->every;
    fast_say_flow(b);
    return true;
}

/* ---- into the log ---- */

static void fast_done(struct proposal *p, const void *result);

/* A run's tag names consecutive requests of a front, or none. */
static bool fast_follows(const struct fast_member *m)
{
    const struct front_request *a = m[-1].request;
    const struct front_request *b = m->request;
    return a == NULL || b == NULL ? a == b : a->epoch == b->epoch && a->number + 1 == b->number;
}

/* Lets the front keep this message in place of the earlier ones, with the batch's progress. */
static void fast_settle(struct fast *b, struct front_request *r, uint64_t seq)
{
    if (r == NULL) return;
    front_request_release(b->settled);
    b->settled = front_request_ref(r);
    front_request_progress(r, (struct front_progress){seq, b->last});
}

/* As many as one batch of the log takes, at least one. */
static void fast_propose(struct fast *b)
{
    struct engine *e = b->stream->engine;
    struct reader r = reader_of(b->members.base, b->members.bytes);
    struct command_atomic c = {.stream = b->stream->stream->id, .run = true};
    size_t bytes = 0;
    while (reader_left(&r) > 0) {
        size_t more = sizeof(uint32_t) + reader_u32(&r);
        if (c.count > 0 && bytes + more > LIMIT_BATCH_BYTES / 2) break;
        if (c.count > 0 && !fast_follows(&b->each[c.count])) break;
        (void)reader_bytes(&r, more - sizeof(uint32_t));
        bytes += more;
        c.count++;
    }
    b->run.done = fast_done;
    b->in_flight = true;
    c.members = reader_of(b->members.base, bytes);
    entry_put_atomic(propose_open(e->o.group, ENTRY_ATOMIC_HEAD_BYTES + bytes), &c);
    front_request_tag(b->each[0].request, e->o.group, c.count);
    propose_close(e->o.group, &b->run);
}

static void fast_drop(struct fast *b, size_t count)
{
    struct reader r = reader_of(b->members.base, b->members.bytes);
    for (size_t i = 0; i < count; i++)
        (void)reader_bytes(&r, reader_u32(&r));
    size_t gone = b->members.bytes - reader_left(&r);
    memmove(b->members.base, r.at, reader_left(&r));
    fast_settle(b, b->each[count - 1].request, b->each[count - 1].seq);
    for (size_t i = 0; i < count; i++)
        front_request_release(b->each[i].request);
    memmove(b->each, b->each + count, (b->count - count) * sizeof *b->each);
    b->members.bytes -= gone;
    b->count -= count;
    b->stream->engine->fast_bytes -= gone;
}

/* The message behind all that is stored was refused. False: that was the end of the batch. */
static bool fast_refused(struct fast *b, uint64_t seq, int code, const char *detail)
{
    if (!b->gap_ok && seq == 1) { /* as a publish of its own */
        publish_error(b->stream, b->account, text_of(b->reply), code, detail);
        fast_free(b);
        return false;
    }
    fast_say_error(b, seq, code, detail);
    if (b->gap_ok) return true;
    fast_finish(b);
    return false;
}

/* Nothing is in flight: what comes now? */
static void fast_go_on(struct fast *b)
{
    if (b->count != 0) {
        fast_propose(b);
        return;
    }
    if (b->refused != 0) {
        int code = b->refused;
        b->refused = 0;
        (void)fast_refused(b, b->stored + 1, code, b->detail);
        return;
    }
    if (!b->committing) return;
    b->stored = b->got;
    fast_finish(b);
}

static void fast_done(struct proposal *p, const void *result)
{
    struct fast *b = CONTAINER_OF(p, struct fast, run);
    const struct apply_result *r = result;
    if (rollup_wait(b->stream, p, r)) return;
    b->in_flight = false;
    if (!b->stream->engine->started || b->stream->stream == NULL || b->id.bytes == 0) {
        fast_free(b);
        return;
    }
    if (b->each[0].request != NULL)
        wheel_start_in(b->stream->engine->wheel, &b->timer, FAST_TIMEOUT_NS);
    if (r->count != 0) {
        b->stored = b->each[r->count - 1].seq;
        b->repeated = r->duplicate && !b->gap_ok && b->commit == 1;
        if (!r->duplicate || b->repeated) b->last = r->seq;
        fast_drop(b, r->count);
    }
    bool last = b->committing && b->count == 0 && r->error == JS_OK;
    if (!last) (void)fast_say_stored(b); /* else the PubAck says it */
    if (r->error != JS_OK) {
        uint64_t seq = b->each[0].seq;
        fast_drop(b, 1);
        if (seq == b->commit) b->got = seq - 1; /* it isn't there */
        if (!fast_refused(b, seq, r->error, r->detail)) return;
        b->stored = seq;
    }
    fast_go_on(b);
}

/* ---- a message ---- */

static void
fast_add(struct fast *b, const struct message *m, struct publish_headers *h, uint64_t seq)
{
    struct writer scratch = {0};
    size_t before = b->members.bytes;
    struct command_publish c = publish_command(b->stream, m, h, &scratch);
    entry_put_publish(&b->members, &c);
    writer_free(&scratch);
    ARRAY_ROOM(b->each, b->max, b->count + 1, 64);
    b->each[b->count++] = (struct fast_member){seq, front_request_ref(m->request)};
    b->stream->engine->fast_bytes += b->members.bytes - before;
}

/* Reports that messages were lost, or that the client went back. Returns false if the batch ends
 * with the messages that came before. */
static bool fast_gap(struct fast *b, uint64_t next, uint64_t came)
{
    struct json_out j;
    json_out_begin(&j);
    json_out_string(&j, "type", "gap");
    json_out_u64(&j, "last_seq", next);
    json_out_u64(&j, "seq", came);
    fast_send(b, &j);
    if (b->gap_ok && came > next) return true;
    b->committing = true;
    if (!b->in_flight) fast_go_on(b);
    return false;
}

static void fast_ping(struct fast *b, uint64_t seq)
{
    if (seq > b->got) {
        if (!fast_gap(b, b->got + 1, seq + 1)) return;
        b->got = seq;
        if (b->count == 0) b->stored = seq;
    }
    if (!fast_say_stored(b)) fast_say_flow(b);
}

static void fast_take(struct fast *b,
                      const struct message *m,
                      struct publish_headers *h,
                      const struct fast_place *p)
{
    char detail[PUBLISH_DETAIL_BYTES] = "";
    if (b->committing || b->refused != 0) return; /* the end is on its way */
    if (p->seq != b->got + 1 && !fast_gap(b, b->got + 1, p->seq)) return;
    if (p->step == FAST_COMMIT) b->commit = p->seq;
    if (p->step == FAST_MARKER) {
        b->got = p->seq - 1;
    } else {
        b->got = p->seq;
        int code = publish_refused(b->stream, m, h, detail);
        if (code == 0 && !disk_room_fits(b->stream->engine, b->stream->engine->fast_bytes)) {
            code = JS_STREAM_STORE_FAILED;
            (void)snprintf(detail, sizeof detail, "no disk space left");
        }
        if (code == 0) {
            fast_add(b, m, h, p->seq);
        } else if (b->gap_ok) {
            fast_say_error(b, p->seq, code, detail);
            if (p->step == FAST_COMMIT) b->got--;
        } else {
            b->refused = code;
            memcpy(b->detail, detail, sizeof detail);
        }
    }
    if (p->seq == 1 && p->step != FAST_COMMIT && b->refused == 0) fast_say_flow(b);
    b->committing = p->step == FAST_COMMIT || p->step == FAST_MARKER;
    if (b->committing || b->refused != 0) b->ending = front_request_ref(m->request);
    if (!b->in_flight) fast_go_on(b);
}

/* Takes a message that a front sends again, if another node has dealt with it. */
static bool fast_replay(struct fast *b, const struct message *m, const struct fast_place *p)
{
    struct front_request *r = m->request;
    struct session_result kept;
    if (r != NULL && r->continued) {
        b->got = b->stored = r->progress.count;
        b->told = b->stored / b->every * b->every;
        b->last = r->progress.position;
        fast_settle(b, r, b->stored);
        return true;
    }
    if (!front_request_stored(r, b->stream->stream, &kept)) return false;
    uint64_t place = r->number - kept.number;
    bool stored = place < kept.result.count;
    if (!stored && (place > kept.result.count || kept.result.error == JS_OK)) return false;
    b->repeated = stored && kept.result.duplicate && !b->gap_ok && p->seq == 1 && p->step == FAST_COMMIT;
    if (stored && (!kept.result.duplicate || b->repeated)) b->last = kept.result.seq;
    if (!stored && !fast_refused(b, p->seq, kept.result.error, kept.result.detail)) return true;
    b->committing = p->step == FAST_COMMIT;
    b->got = b->stored = !stored && b->committing ? p->seq - 1 : p->seq;
    fast_settle(b, r, p->seq);
    if (!b->committing && !fast_say_stored(b) && p->seq == 1) fast_say_flow(b);
    if (!b->in_flight) fast_go_on(b);
    return true;
}

static int fast_open(struct js_stream *js,
                     const struct message *m,
                     const struct publish_headers *h,
                     struct fast_place *p,
                     struct fast **out)
{
    const struct stream_config *c = &js->stream->config;
    if (c->sealed) return JS_STREAM_SEALED;
    if (c->max_msg_size >= 0 && m->header.bytes + m->body.bytes > (uint64_t)c->max_msg_size)
        return JS_STREAM_MESSAGE_EXCEEDS_MAXIMUM;
    if (!c->allow_batched) return JS_BATCH_PUBLISH_DISABLED;
    if (!fast_parse(p)) return JS_BATCH_PUBLISH_INVALID_PATTERN;
    if (p->id.bytes > FAST_ID_BYTES || p->id.bytes == 0) return JS_BATCH_PUBLISH_INVALID_BATCH_ID;
    *out = fast_find(js, p->account, p->id);
    bool continued = m->request != NULL && m->request->continued;
    if (*out == NULL && !continued && (p->seq != 1 || p->step == FAST_PING))
        return JS_BATCH_PUBLISH_UNKNOWN_BATCH_ID;
    if (*out == NULL && js->fast_count >= FAST_PER_STREAM)
        return JS_BATCH_PUBLISH_TOO_MANY_INFLIGHT;
    if (h->too_new) {
        if (*out != NULL) fast_end(*out);
        return JS_REQUIRED_API_LEVEL;
    }
    if (*out == NULL) *out = fast_new(js, m, p);
    return 0;
}

void fast_deliver(struct js_stream *js, const struct message *m, struct publish_headers *h)
{
    struct engine *e = js->engine;
    struct fast_place place = {.account = m->account, .reply = m->reply};
    struct fast *b = NULL;
    if (m->fast != NULL) { /* It came through a service import: its publisher's account is answered. */
        place = (struct fast_place){.account = m->fast->account, .reply = m->fast->reply};
        m->fast->taken = true;
    }
    int code = fast_open(js, m, h, &place, &b);
    if (code != 0) {
        publish_error(js, place.account, place.reply, code, "");
        return;
    }
    text_keep(&b->reply, place.reply);
    wheel_start_in(e->wheel, &b->timer, FAST_TIMEOUT_NS);
    if (place.step == FAST_PING)
        fast_ping(b, place.seq);
    else if (!fast_replay(b, m, &place))
        fast_take(b, m, h, &place);
    pressure_published(e, m, pressure_weight(js->stream, m->subject));
}
