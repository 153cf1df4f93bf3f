/* direct.c - DIRECT.GET: messages of a stream as messages (section 10).
 *
 * Any node answers from its own state after a linearizable read, which all requests of a turn
 * share. A batch ends with a status that says where to go on. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/account/subject.h"
#include "broker/js/api/api_handlers.h"
#include "broker/js/api/api_prepare.h"
#include "broker/js/api/message_find.h"
#include "broker/js/api/multi_last.h"
#include "broker/js/common/engine_read.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/unreadable.h"
#include "broker/js/stream/copy.h"
#include "broker/js/stream/publish_headers.h"
#include "store/base/codec/header.h"
#include "store/base/codec/json_repair.h"
#include "store/base/err.h"

#define DIRECT_LINE_BYTES 64 /* Of a message's HMSG line, without the subject, at the most. */
#define DIRECT_QUEUED 1      /* The result of a step that has already arranged to run again. */

struct direct_call {
    struct js_read read;
    struct js_account *account;
    struct account *reply_account;
    struct front_request *request;
    struct text stream, subject, reply, body;
    /* The body, decoded once: a request may be large, and take hundreds of loop iterations. */
    struct message_want want;
    struct arena json;
    uint32_t stream_id; /* The stream that the rest refers to; 0 before the first iteration. */
    /* A batch that is under way: it goes on when a block is read, or in the next turn. */
    bool begun;
    struct store_span uncounted; /* what pending has still to be corrected by */
    stream_seq counted_last;     /* The stream's last sequence when `pending` was counted. */
    uint64_t sent, pending, bytes;
    uint64_t wire_bytes; /* What the answer has added to its client's output. */
    stream_seq last;
    struct multi_last multi;
    struct receivers_wait room;
    /* These last for one step. */
    struct stream *from;
    struct store_cursor cursor;
    struct writer header;
};

/* ---- answers ---- */

static void direct_status(struct direct_call *d, const char *status)
{
    engine_status(d->account->engine, d->reply_account, d->reply, "%s", status);
}

/* The stored headers, then where the message comes from. */
static struct text direct_header(struct direct_call *d, const struct store_msg *m)
{
    struct writer *w = &d->header;
    w->bytes = 0;
    header_extend(w, m->header);
    publish_headers_put_origin(w, d->from->config.name, m);
    if (d->want.batch != 0 || d->want.multi_last.count != 0) {
        header_put_number(w, "Nats-Num-Pending", d->pending);
        header_put_number(w, "Nats-Last-Sequence", d->last);
    }
    writer_put(w, "\r\n", 2);
    return writer_all(w);
}

static void direct_send(struct direct_call *d, const struct store_msg *m)
{
    if (d->pending != 0) d->pending--;
    bool bare = d->want.no_headers && d->want.multi_last.count == 0; /* as other servers do it */
    struct text header = bare ? (struct text){0} : direct_header(d, m);
    d->bytes += m->subject.bytes + m->header.bytes + m->body.bytes; /* as stored */
    d->wire_bytes += DIRECT_LINE_BYTES + d->reply.bytes + header.bytes + m->body.bytes;
    d->last = m->seq;
    (void)engine_send(d->account->engine, d->reply_account, d->reply, (struct text){0}, header,
                      m->body);
}

static void direct_end(struct direct_call *d, stream_seq up_to)
{
    char bound[48] = "";
    if (up_to != 0)
        snprintf(bound, sizeof bound, "\r\nNats-UpTo-Sequence: %llu", (unsigned long long)up_to);
    engine_status(d->account->engine, d->reply_account, d->reply,
                  "204 EOB\r\nNats-Num-Pending: %llu\r\nNats-Last-Sequence: %llu%s",
                  (unsigned long long)d->pending, (unsigned long long)d->last, bound);
}

/* Without max_bytes, a batch ends before it would get its client closed as a slow consumer. */
static bool direct_full(const struct direct_call *d)
{
    if (d->want.max_bytes != 0) return d->bytes >= d->want.max_bytes;
    return d->sent != 0 && d->wire_bytes >= d->account->engine->o.max_pending;
}

static void direct_has_room(struct receivers_wait *w)
{
    struct direct_call *d = CONTAINER_OF(w, struct direct_call, room);
    list_remove(&d->read.node);
    engine_read_later(d->account->engine, &d->read);
}

/* Returns true if the batch must wait, since its client has no room. It is then queued. */
static bool direct_waits_for_room(struct direct_call *d)
{
    struct engine *e = d->account->engine;
    const struct receivers client = {.account = d->reply_account, .subject = d->reply};
    if (!receivers_full(e->o.router, client)) return false;
    d->room.ready = direct_has_room;
    receivers_wait(e->o.router, &d->room, client);
    list_push_back(&e->no_room, &d->read.node);
    /* Otherwise the request would hold back the results of all later ones of its front. */
    if (d->request != NULL) front_request_progress(d->request, d->request->progress);
    return true;
}

/* ---- one, a batch ---- */

static int direct_one(struct direct_call *d)
{
    struct store_msg m;
    int rc = message_find(d->from, &d->want, &d->read.resume, &d->cursor, &m);
    if (rc == 0) direct_send(d, &m);
    if (rc != E_NOTFOUND) return rc;
    direct_status(d, "404 Message Not Found");
    return 0;
}

/* Where many messages must be read to know how many match, each turn reads a part. */
static int batch_count(struct direct_call *d)
{
    struct store_stream *ss = d->from->store;
    struct store_span *rest = &d->uncounted, part = *rest;
    uint64_t most = store_count_part(ss), count;
    if (rest->from >= rest->to) return 0;
    if (part.to - part.from > most) part.to = part.from + most;
    struct store_visit visit = {part, filter_set_of(&d->want.next_by, 1), STORE_NEED_HEADS,
                                UINT64_MAX, NULL};
    int rc = store_prepare_visit(ss, &visit, &d->read.prepare);
    if (rc == 0) rc = store_count_span(ss, part, &d->want.next_by, 1, &count);
    if (rc != 0) return rc;
    d->read.prepare = (struct store_prepare){0};
    d->pending += part.from < d->read.resume ? -count : count;
    rest->from = part.to;
    store_count_pass_gap(ss, rest);
    return rest->from < rest->to ? E_AGAIN : 0;
}

/* Where a batch begins, and how much of it there is. */
static int batch_begin(struct direct_call *d)
{
    const struct message_want *w = &d->want;
    stream_seq from = w->seq;
    int rc = 0;
    if (d->begun) return batch_count(d);
    if (w->start_ns != MESSAGE_NO_TIME) rc = store_seq_at(d->from->store, w->start_ns, &from);
    if (d->request != NULL && d->request->progress.count != 0) { /* Another node has begun. */
        d->sent = d->request->progress.count;
        d->last = d->request->progress.position;
        from = d->last + (d->last != UINT64_MAX);
    }
    if (from == 0) from = 1;
    d->read.resume = from;
    d->counted_last = store_stream_totals(d->from->store).last;
    if (rc == 0)
        rc = store_count_some(d->from->store, from, &w->next_by, w->next_by.bytes != 0 ? 1 : 0,
                              store_count_part(d->from->store), &d->pending, &d->uncounted);
    d->begun = rc == 0;
    d->read.prepare = (struct store_prepare){0};
    return rc != 0 ? rc : batch_count(d);
}

/* Adds the messages that arrived while the batch paused. One of them may have replaced a message
 * that was not sent yet, and a client stops asking when none is pending. If counting would take
 * long, all are assumed to match. */
static int batch_count_new(struct direct_call *d)
{
    struct store_stream *ss = d->from->store;
    struct store_span arrived = {d->counted_last + 1, store_stream_totals(ss).last + 1};
    if (arrived.from < d->read.resume) arrived.from = d->read.resume;
    if (arrived.from >= arrived.to) return 0;
    uint64_t count = arrived.to - arrived.from;
    if (d->want.next_by.bytes != 0 && count <= store_count_part(ss)) {
        int rc = store_count_span(ss, arrived, &d->want.next_by, 1, &count);
        if (rc != 0) return rc;
    }
    d->pending += count;
    d->counted_last = arrived.to - 1;
    return 0;
}

static int batch_send(struct direct_call *d)
{
    const struct message_want *w = &d->want;
    uint64_t begun_at = d->bytes;
    struct store_msg m;
    while (d->sent < w->batch && !direct_full(d)) {
        if (direct_waits_for_room(d)) return DIRECT_QUEUED;
        int rc = message_next(d->from, &d->read.resume, w->next_by, &d->cursor, &m);
        if (rc != 0) return rc;
        d->read.resume = m.seq + 1;
        direct_send(d, &m);
        d->sent++;
        front_request_progress(d->request, (struct front_progress){d->sent, d->last});
        if (d->bytes - begun_at > JS_STEP_BYTES) return E_AGAIN;
    }
    return 0;
}

/* Damaged: never as if it were absent. What was sent already is an answer whose end says where to
 * go on; else the whole request is done again later. */
static bool batch_ends(const struct direct_call *d, int rc)
{
    return rc == 0 || rc == E_NOTFOUND || (d->sent != 0 && rc < 0 && rc != E_BUSY && rc != E_AGAIN);
}

static int direct_batch(struct direct_call *d)
{
    int rc = batch_begin(d);
    if (rc == 0) rc = batch_count_new(d);
    if (rc == 0) rc = batch_send(d);
    if (rc == E_NOTFOUND) d->pending = 0; /* The others were removed after they were counted. */
    if (!batch_ends(d, rc)) return rc;
    if (d->sent == 0) {
        direct_status(d, "404 Message Not Found");
    } else {
        direct_end(d, 0);
    }
    return 0;
}

/* ---- the last of each of several subjects ---- */

static int multi_send(struct direct_call *d)
{
    uint64_t begun_at = d->bytes;
    while ((d->want.batch == 0 || d->sent < d->want.batch) && !direct_full(d)) {
        struct store_msg m;
        if (d->bytes - begun_at > JS_STEP_BYTES) return E_AGAIN;
        if (direct_waits_for_room(d)) return DIRECT_QUEUED;
        int rc = multi_last_next(&d->multi, &d->cursor, &m);
        if (rc != 0) return rc;
        d->pending = multi_last_left(&d->multi) + 1; /* direct_send subtracts this message. */
        direct_send(d, &m);
        d->sent++;
    }
    return 0;
}

static int multi_answer(struct direct_call *d)
{
    int rc = multi_send(d);
    d->pending = multi_last_left(&d->multi);
    if (rc == E_BUSY || rc == E_AGAIN || rc == DIRECT_QUEUED) multi_last_pause(&d->multi);
    if (!batch_ends(d, rc)) return rc;
    direct_end(d, d->multi.up_to);
    return 0;
}

static int direct_multi(struct direct_call *d)
{
    d->begun = true;
    int rc = multi_last_find(&d->multi, &d->read, d->from, &d->want, &d->cursor);
    if (rc == E_AGAIN) return DIRECT_QUEUED;
    if (rc != 0 && rc != E_TOOBIG) return rc;
    if (rc == 0 && d->multi.any) return multi_answer(d);
    direct_status(d, rc == 0 ? "404 No Results" : "413 Too Many Results");
    return 0;
}

/* ---- a request ---- */

/* Returns false if the request waits until its start is found and its batch is counted. */
static bool direct_prepared(struct direct_call *d)
{
    const struct message_want *w = &d->want;
    if (d->begun || d->read.resume != 0) return true;
    if (w->multi_last.count != 0) return api_prepare_time(&d->read, d->from, w->up_to_ns);
    if (w->batch == 0) return api_prepare_time(&d->read, d->from, w->start_ns);
    struct consumer_needs needs = {
        .counts = true,
        .policy =
            w->start_ns != MESSAGE_NO_TIME ? DELIVER_BY_START_TIME : DELIVER_BY_START_SEQUENCE,
        .from = w->seq,
        .start_ns = w->start_ns,
        .filters = filter_set_of(&w->next_by, w->next_by.bytes != 0 ? 1 : 0)};
    return api_prepare_local(&d->read, d->from, &needs);
}

/* Returns the status that refuses the request, or NULL. */
static const char *direct_decode(struct direct_call *d)
{
    d->want = (struct message_want)MESSAGE_WANT_NOTHING;
    if (d->body.bytes != 0 &&
        json_in_decode(&d->json, json_repair(&d->json, d->body), &message_want_table, &d->want,
                       NULL) != 0)
        return "408 Malformed Request";
    d->read.bytes += d->json.bytes;
    d->account->read_bytes += d->json.bytes;
    if (d->subject.bytes != 0) {
        if (!message_want_empty(&d->want)) return "408 Bad Request";
        d->want.last_by = d->subject;
    }
    if (message_want_empty(&d->want)) return "408 Empty Request";
    return message_want_valid(&d->want) ? NULL : "408 Bad Request";
}

/* Binds the request to the stream. If another stream has taken the name, the request starts over,
 * unless a part of the answer was sent. Returns the status that ends the request, or NULL. */
static const char *direct_bind(struct direct_call *d, const struct stream *s)
{
    bool first = d->stream_id == 0;
    if (d->stream_id == s->id) return NULL;
    if (d->sent != 0) return "503";
    d->stream_id = s->id;
    d->begun = false;
    d->read.resume = 0;
    d->read.prepare = (struct store_prepare){0};
    multi_last_free(&d->multi);
    return first ? direct_decode(d) : NULL;
}

/* Returns false if the request continues later. */
static bool direct_step(struct direct_call *d)
{
    struct engine *e = d->account->engine;
    const char *refused = d->from == NULL ? "503" : direct_bind(d, d->from);
    int rc = 0;
    writer_init(&d->header, 512);
    d->cursor = (struct store_cursor){.patient = true, .tries = d->read.block_tries};
    if (refused != NULL) {
        direct_status(d, refused);
    } else if (!direct_prepared(d)) {
        rc = DIRECT_QUEUED;
    } else if (d->want.multi_last.count != 0) {
        rc = direct_multi(d);
    } else {
        rc = d->want.batch != 0 ? direct_batch(d) : direct_one(d);
    }
    if (rc == E_BUSY) unreadable_read(e, &d->read, &d->cursor);
    if (rc == E_AGAIN) engine_read_later(e, &d->read);
    store_cursor_close(&d->cursor);
    writer_free(&d->header);
    if (rc == 0) return true;
    if (rc == E_BUSY || rc == E_AGAIN || rc == DIRECT_QUEUED || unreadable_wait(e, &d->read))
        return false;
    direct_status(d, "500 Message Unreadable");
    return true;
}

/* A mirror may answer for its origin, also when that is gone or doesn't answer itself. */
static struct stream *direct_mirror(struct js_account *ja, struct text origin)
{
    struct text account = text_of(ja->account->name);
    struct stream *s;
    for (size_t i = 0; (s = state_stream_nth(ja->engine->o.state, account, i)) != NULL; i++) {
        if (s->config.mirror_direct && copy_mirrors(s, origin)) return s;
    }
    return NULL;
}

static struct stream *direct_stream(struct js_account *ja, struct text name)
{
    struct stream *s = state_stream(ja->engine->o.state, text_of(ja->account->name), name);
    if (s != NULL && (s->config.allow_direct || s->config.mirror_direct)) return s;
    return copy_any(ja->engine) ? direct_mirror(ja, name) : NULL;
}

static void direct_read_done(struct js_read *r)
{
    struct direct_call *d = CONTAINER_OF(r, struct direct_call, read);
    if (d->account->engine->started && !front_request_ended(d->request)) {
        d->from = direct_stream(d->account, d->stream);
        if (!direct_step(d)) return;
    }
    receivers_cancel(&d->room);
    multi_last_free(&d->multi);
    arena_free(&d->json);
    engine_read_end(r);
    front_request_release(d->request);
    free(d);
}

bool direct_deliver(struct js_account *ja, const struct message *m)
{
    struct text name,
        rest = {m->subject.at + DIRECT_GET.bytes, m->subject.bytes - DIRECT_GET.bytes};
    if (!subject_token(&rest, &name) || direct_stream(ja, name) == NULL) return false;
    if (m->reply.bytes == 0 || engine_read_full(ja)) return true;
    if (publish_headers_too_new(m->header)) {
        engine_status(ja->engine, m->account, m->reply, "412 Required Api Level");
        return true;
    }
    size_t bytes = name.bytes + rest.bytes + m->reply.bytes + m->body.bytes + 1;
    struct direct_call *d = check_alloc(sizeof *d + bytes);
    char *at = (char *)(d + 1);
    d->account = ja;
    d->reply_account = m->account;
    d->stream = text_copy_to(&at, name);
    d->subject = text_copy_to(&at, rest);
    d->reply = text_copy_to(&at, m->reply);
    d->body = text_copy_to(&at, m->body);
    d->read.done = direct_read_done;
    d->read.bytes = sizeof *d + bytes;
    d->request = front_request_ref(m->request);
    engine_read(ja, &d->read);
    return true;
}
