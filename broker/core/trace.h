/* trace.h - a publisher follows one message: each node that it passes tells the subject that the
 * message names in its headers what became of it there. Nats-Trace-Dest names the subject,
 * Nats-Trace-Only asks for the way without the deliveries.
 *
 * A trace goes with the message (message.trace). Whoever decides about the message notes it; the
 * last one who releases the trace sends it, so a stream can add what came of storing. Thread: loop.
 * Source: protocol reference, appendix D. */
#pragma once

#include "broker/core/router.h"
#include "store/base/json_out.h"

#define TRACE_DEST "Nats-Trace-Dest"
#define TRACE_HOP "Nats-Trace-Hop"
#define TRACE_HOP_BYTES 80 /* Of a hop such as "1.2.1", with its NUL. */

struct trace;

/* One of a node. */
struct tracer {
    struct env *env;
    struct router *router;
    void (*server)(void *ctx, struct json_out *j); /* writes the member "server" */
    /* Writes "cid" and "name". */
    void (*client)(void *ctx, const struct conn *c, struct json_out *j);
    void *ctx;
    struct list open; /* The traces that are not sent yet. */
};
/* Call it before the tracer is freed. The open traces note and send nothing from then on. */
void trace_stop_all(struct tracer *tracer);

/* Where the message came in: from a client, or from the server `peer`. That is another node if
 * there is a hop, and otherwise the other side of a link. */
struct trace_origin {
    const struct conn *conn;
    const char *peer;
    uint32_t hop;
    const char *error; /* Why the message was refused; NULL: it was not. */
};

/* Empty: nobody follows it. */
struct text trace_dest(struct text header);
bool trace_wants_only(struct text header);
/* A W3C traceparent whose sender samples: the account may say who hears of such messages. */
bool trace_has_parent(struct text header);

/* Copies what it needs of the message; the caller's reference is the first. */
struct trace *trace_new(struct tracer *t,
                        const struct message *m,
                        struct text dest,
                        const struct trace_origin *from);
struct trace *trace_ref(struct trace *t); /* NULL stays NULL */
void trace_release(struct trace *t);      /* harmless with NULL */
/* True: nothing may come of the message but the trace. */
bool trace_only(const struct trace *t); /* false with NULL */

/* Notes that the message has a new subject. The type is "sm" for a mapping, "si" for a service's
 * import and "se" for a stream's. `a` may be NULL, and `from` empty. */
void trace_moved(struct trace *t, const char *type, const struct account *a, struct text from, struct text to);
/* error: why the subscription did not get the message; NULL: it did. */
void trace_delivered(struct trace *t, const struct sub *s, const char *error);
/* By a stream, under the subject that the message has now; error NULL: it is there. */
void trace_stored(struct trace *t, const char *stream, const char *error);
/* Returns the hop that the other node has to be told. */
uint32_t trace_relayed(struct trace *t, const char *peer);

struct trace_link {
    uint64_t cid;
    const char *name;
    const struct account *account;
};
/* Notes that the message goes over a link. Without an error, writes the hop for its header. */
void trace_linked(struct trace *t, const struct trace_link *to, const char *error, char *hop);
/* Returns whether the trace is published in this account; false with NULL. */
bool trace_reports_to(const struct trace *t, const struct account *a);
