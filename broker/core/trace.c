/* trace.c - see trace.h. The request is written down when the message comes in, events as they
 * happen, and both are put together when the last reference goes. */
#include "broker/core/trace.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/core/sender.h"
#include "store/base/codec/header.h"
#include "store/base/env.h"

#define TRACE_HEADERS_MAX 64       /* lines of the message that are shown */
#define TRACE_EVENT_BYTES KIB(512) /* later events are left out: it must fit a message */
#define TRACE_TOKEN_BYTES 96       /* of a number as text and a quoted name */

#define TRACE_PARENT_BYTES 55      /* version, trace, parent and flags, in hex with dashes */

enum trace_kind { TRACE_CLIENT = 0, TRACE_NODE = 1, TRACE_LINK = 4 }; /* as connections are numbered */

struct trace {
    const struct tracer *tracer; /* NULL after trace_stop_all. */
    struct list_node in_tracer;
    struct account *account;
    unsigned refs;
    bool only;
    uint32_t hops;
    char hop[TRACE_HOP_BYTES]; /* By which the message came here; empty on the first server. */
    struct json_out request, events;
    struct writer subject; /* that it has now */
    size_t dest_bytes;
    char dest[];
};

/* ---- what the headers ask for ---- */

struct text trace_dest(struct text header)
{
    static const char name[] = TRACE_DEST;
    if (memmem(header.at, header.bytes, name, sizeof name - 1) == NULL) return (struct text){0};
    return header_find(header, name);
}

bool trace_wants_only(struct text header)
{
    struct text value = header_find(header, "Nats-Trace-Only");
    return text_equal(value, TEXT("1")) || text_equal_any_case(value, TEXT("true")) ||
           text_equal_any_case(value, TEXT("on"));
}

bool trace_has_parent(struct text header)
{
    struct text rest = header_fields(header);
    for (struct header_field f; header_next(&rest, &f);) {
        if (text_equal_any_case(f.name, TEXT("traceparent")) && f.value.bytes == TRACE_PARENT_BYTES)
            return memchr("13579bdf", f.value.at[f.value.bytes - 1], 8) != NULL;
    }
    return false;
}

/* ---- the request ---- */

/* Each name once, with all its values. */
static void put_headers(struct json_out *j, struct text block)
{
    struct header_field lines[TRACE_HEADERS_MAX];
    size_t count = 0;
    block = header_fields(block);
    while (count < TRACE_HEADERS_MAX && header_next(&block, &lines[count]))
        count += lines[count].name.bytes != 0 && !text_equal(lines[count].name, TEXT(TRACE_HOP));
    for (size_t i = 0; i < count; i++) {
        bool seen = false;
        for (size_t k = 0; k < i && !seen; k++)
            seen = text_equal(lines[k].name, lines[i].name);
        if (seen) continue;
        char key[TRACE_TOKEN_BYTES];
        (void)snprintf(key, sizeof key, "%.*s", (int)lines[i].name.bytes, lines[i].name.at);
        json_out_array(j, key);
        for (size_t k = i; k < count; k++) {
            if (text_equal(lines[k].name, lines[i].name)) json_out_text(j, NULL, lines[k].value);
        }
        json_out_array_end(j);
    }
}

static void put_request(struct json_out *j, const struct message *m, const char *hop)
{
    json_out_begin(j);
    json_out_object(j, "header");
    put_headers(j, m->header);
    if (hop[0] != '\0') {
        json_out_array(j, TRACE_HOP);
        json_out_string(j, NULL, hop);
        json_out_array_end(j);
    }
    json_out_object_end(j);
    json_out_u64(j, "msgsize", m->header.bytes + m->body.bytes);
}

/* ---- events ---- */

static bool event(struct trace *t, const char *type)
{
    if (t == NULL || t->tracer == NULL) return false;
    if (json_out_all(&t->events).bytes > TRACE_EVENT_BYTES) return false;
    json_out_object(&t->events, NULL);
    json_out_string(&t->events, "type", type);
    json_out_time(&t->events, "ts", env_wall_ns(t->tracer->env));
    return true;
}

static void put_client(struct trace *t, const struct conn *c)
{
    json_out_u64(&t->events, "kind", TRACE_CLIENT);
    t->tracer->client(t->tracer->ctx, c, &t->events);
}

static void put_server(struct trace *t, enum trace_kind kind, uint64_t cid, const char *name)
{
    json_out_u64(&t->events, "kind", kind);
    json_out_u64(&t->events, "cid", cid);
    json_out_string(&t->events, "name", name);
}

/* Writes the hop that follows `before` as its nth; with 0, `before` itself. */
static void hop_write(char *out, struct text before, uint32_t nth)
{
    const size_t most = TRACE_HOP_BYTES - sizeof ".4294967295";
    char *to = out;
    (void)text_copy_to(&to, (struct text){before.at, before.bytes < most ? before.bytes : most});
    if (nth != 0 && to != out) *to++ = '.';
    if (nth != 0) to += text_put_u64(to, nth);
    *to = '\0';
}

void trace_moved(struct trace *t,
                 const char *type,
                 const struct account *a,
                 struct text from,
                 struct text to)
{
    if (!event(t, type)) return;
    t->subject.bytes = 0;
    writer_put(&t->subject, to.at, to.bytes);
    if (a != NULL) json_out_string(&t->events, "acc", a->name);
    if (from.bytes != 0) json_out_text(&t->events, "from", from);
    json_out_text(&t->events, "to", to);
    json_out_object_end(&t->events);
}

void trace_delivered(struct trace *t, const struct sub *s, const char *error)
{
    if (!event(t, "eg")) return;
    put_client(t, s->conn);
    if (s->account != t->account) json_out_string(&t->events, "acc", s->account->name);
    json_out_text(&t->events, "sub", s->subject);
    if (s->queue.bytes != 0) json_out_text(&t->events, "queue", s->queue);
    if (error != NULL) json_out_string(&t->events, "error", error);
    json_out_object_end(&t->events);
}

void trace_stored(struct trace *t, const char *stream, const char *error)
{
    if (!event(t, "js")) return;
    json_out_string(&t->events, "stream", stream);
    struct text subject = writer_all(&t->subject);
    if (error == NULL) json_out_text(&t->events, "subject", subject);
    if (error != NULL) json_out_string(&t->events, "error", error);
    json_out_object_end(&t->events);
}

uint32_t trace_relayed(struct trace *t, const char *peer)
{
    char hop[TRACE_HOP_BYTES];
    if (t == NULL) return 0;
    hop_write(hop, text_of(t->hop), ++t->hops);
    if (!event(t, "eg")) return t->hops;
    put_server(t, TRACE_NODE, 0, peer);
    json_out_string(&t->events, "hop", hop);
    json_out_object_end(&t->events);
    return t->hops;
}

void trace_linked(struct trace *t, const struct trace_link *to, const char *error, char *hop)
{
    if (t != NULL && error == NULL) hop_write(hop, text_of(t->hop), ++t->hops);
    if (!event(t, "eg")) return;
    put_server(t, TRACE_LINK, to->cid, to->name);
    if (to->account != t->account) json_out_string(&t->events, "acc", to->account->name);
    json_out_string(&t->events, error == NULL ? "hop" : "error", error == NULL ? hop : error);
    json_out_object_end(&t->events);
}

bool trace_reports_to(const struct trace *t, const struct account *a)
{
    return t != NULL && t->account == a;
}

/* ---- life ---- */

void trace_stop_all(struct tracer *tracer)
{
    LIST_DRAIN (struct trace, t, &tracer->open, in_tracer)
        t->tracer = NULL;
}

struct trace *trace_new(struct tracer *t,
                        const struct message *m,
                        struct text dest,
                        const struct trace_origin *from)
{
    struct trace *out = check_alloc(sizeof *out + dest.bytes);
    out->tracer = t;
    list_push_back(&t->open, &out->in_tracer);
    out->account = m->account;
    out->refs = 1;
    out->only = trace_dest(m->header).bytes != 0 && trace_wants_only(m->header);
    out->dest_bytes = dest.bytes;
    memcpy(out->dest, dest.at, dest.bytes);
    writer_put(&out->subject, m->subject.at, m->subject.bytes);
    if (from->peer != NULL) hop_write(out->hop, header_find(m->header, TRACE_HOP), from->hop);
    put_request(&out->request, m, out->hop);
    json_out_new(&out->events);
    json_out_array(&out->events, NULL);
    (void)event(out, "in");
    if (from->peer == NULL) {
        put_client(out, from->conn);
    } else {
        put_server(out, from->hop != 0 ? TRACE_NODE : TRACE_LINK, m->from->id, from->peer);
    }
    json_out_string(&out->events, "acc", m->account->name);
    json_out_text(&out->events, "subj", m->subject);
    if (from->error != NULL) json_out_string(&out->events, "error", from->error);
    json_out_object_end(&out->events);
    return out;
}

static void send(struct trace *t)
{
    struct json_out j;
    json_out_array_end(&t->events);
    json_out_begin(&j);
    t->tracer->server(t->tracer->ctx, &j);
    json_out_raw(&j, "request", json_out_end(&t->request));
    if (t->hops != 0) json_out_u64(&j, "hops", t->hops);
    json_out_raw(&j, "events", json_out_all(&t->events));
    const struct message m = {.account = t->account,
                              .subject = {.at = t->dest, .bytes = t->dest_bytes},
                              .body = json_out_end(&j)};
    (void)router_publish(t->tracer->router, &m);
    json_out_free(&j);
}

struct trace *trace_ref(struct trace *t)
{
    if (t != NULL) t->refs++;
    return t;
}

void trace_release(struct trace *t)
{
    if (t == NULL || --t->refs != 0) return;
    if (t->tracer != NULL) send(t);
    list_remove(&t->in_tracer);
    json_out_free(&t->request);
    json_out_free(&t->events);
    writer_free(&t->subject);
    free(t);
}

bool trace_only(const struct trace *t)
{
    return t != NULL && t->only;
}
