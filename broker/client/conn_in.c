/* A connection's bytes in: the socket reads into the listener's shared buffer, behind what was left of
 * the last read; operations are taken off, and what remains is kept in `rest`. A message that is large,
 * or longer than the shared buffer, is read straight into a `rest` of its size. */
#include <string.h>

#include "broker/client/conn.h"
#include "store/base/limits.h"

#define CONN_DIRECT_BYTES                                                                          \
    KIB(32) /* incomplete operations above it are read into memory of their own */
#define CONN_ROOM_BYTES_MIN KIB(64)   /* for one read */
#define CONN_STALL_NS (4 * NS_PER_MS) /* a publisher that fills somebody's queue waits so long */

#define CONN_PARSE_NS (20 * NS_PER_MS) /* A client whose operations have taken this long pauses. */
#define CONN_LATE_NS (250 * NS_PER_US) /* The same, once others have taken that long already. */
#define CONN_CLOCK_OPS 16              /* The clock is read once in so many operations. */

static bool conn_reads(const struct conn *c)
{
    return !c->paused && c->state != CONN_CHECKING && c->state < CONN_ENDING;
}

static void *on_room(struct sock *s, size_t *bytes)
{
    struct conn *c = s->owner;
    if (c->state >= CONN_ENDING) {
        return listener_read_room(c->listener, CONN_ROOM_BYTES_MIN, bytes);
    }
    if (!conn_reads(c)) {
        *bytes = 0;
        return NULL;
    }
    if (c->need > CONN_DIRECT_BYTES && c->rest.bytes != 0) {
        uint8_t *end = c->rest.at + c->rest.bytes;
        *bytes = (size_t)(c->rest.chunk->data + c->rest.chunk->bytes - end);
        return end;
    }
    size_t room_bytes;
    uint8_t *room =
        listener_read_room(c->listener, c->rest.bytes + CONN_ROOM_BYTES_MIN, &room_bytes);
    if (c->rest.bytes != 0) memcpy(room, c->rest.at, c->rest.bytes);
    *bytes = room_bytes - c->rest.bytes;
    return room + c->rest.bytes;
}

struct refusal {
    enum proto_error error;
    enum close_reason reason;
};
static const struct refusal refusals[] = {
    [PARSER_UNKNOWN] = {PROTO_UNKNOWN_OP, CLOSE_PARSE_ERROR},
    [PARSER_LONG_LINE] = {PROTO_MAX_CONTROL_LINE, CLOSE_MAX_CONTROL_LINE},
    [PARSER_ARGUMENTS] = {PROTO_NONE, CLOSE_PROTOCOL},
    [PARSER_PAYLOAD] = {PROTO_MAX_PAYLOAD, CLOSE_MAX_PAYLOAD},
    [PARSER_AUTH] = {PROTO_AUTH_VIOLATION, CLOSE_AUTH_VIOLATION},
};

/* Somebody's queue is three quarters full of what this client sends: that somebody gets time to
 * read. */
static void conn_stall(struct conn *c)
{
    c->stalls++;
    c->listener->stats.stalls++;
    conn_yield(c);
}

void conn_yield(struct conn *c)
{
    c->paused = true;
    wheel_start_in(c->listener->wheel, &c->stall, CONN_STALL_NS);
}

void conn_wait_for(struct conn *c, node_id peer)
{
    c->stalled = true;
    c->full = peer;
}

void conn_stall_due(struct wheel_entry *e)
{
    struct conn *c = CONTAINER_OF(e, struct conn, stall);
    const struct listener_options *o = &c->listener->o;
    if (c->full != 0 && o->full != NULL && o->full(o->ctx, c->full)) {
        wheel_start_in(c->listener->wheel, &c->stall, CONN_STALL_NS);
        return;
    }
    if (!list_linked(&c->in_held)) conn_resume(c);
}

/* One read may hold thousands of requests, or of messages that each go to thousands. */
static void conn_limit_time(struct conn *c, struct mono began)
{
    uint64_t turn_began_ns = env_mono(c->listener->o.env).ns;
    uint64_t now_ns = env_mono_exact(c->listener->o.env).ns;
    bool late = now_ns - turn_began_ns >= CONN_PARSE_NS;
    if (now_ns - began.ns >= (late ? CONN_LATE_NS : CONN_PARSE_NS) && conn_reads(c)) conn_yield(c);
}

/* Takes off all operations that are complete; returns the bytes done with. */
static size_t conn_parse(struct conn *c, struct text in, struct slice owner)
{
    size_t done = 0, ops = 0;
    struct mono began = env_mono_exact(c->listener->o.env);
    c->need = 1;
    while (done < in.bytes && conn_reads(c) && c->full == 0) {
        struct parser_op op;
        struct text left = {.at = in.at + done, .bytes = in.bytes - done};
        c->parsed = left;
        enum parser_result result = parser_next(&c->limits, left, &op);
        if (result == PARSER_MORE) {
            c->need = op.need;
            break;
        }
        if (result != PARSER_OP) {
            conn_end(c, refusals[result].error, refusals[result].reason);
            break;
        }
        conn_op(c, &op, owner);
        /* Our answers are memory, too, until it reads them. */
        if (c->out.bytes > c->listener->o.broker->max_pending) conn_overrun(c);
        done += op.bytes;
        if (++ops % CONN_CLOCK_OPS == 0 || op.bytes > CONN_DIRECT_BYTES) conn_limit_time(c, began);
    }
    c->parsed = (struct text){0};
    if (c->stalled && conn_reads(c)) conn_stall(c);
    return c->state >= CONN_ENDING ? in.bytes : done;
}

/* Keeps what is left, with room for the rest of a large message. */
void conn_keep(struct conn *c, struct text left)
{
    struct slice old = c->rest;
    c->rest = (struct slice){0};
    if (left.bytes != 0) {
        size_t bytes = left.bytes;
        if (c->need > CONN_DIRECT_BYTES && c->need + 2 > bytes) bytes = c->need + 2;
        c->rest = slice_alloc(bytes);
        c->rest.bytes = left.bytes;
        memcpy(c->rest.at, left.at, left.bytes);
    }
    slice_release(&old);
}

/* Parses what lies in `rest`, and keeps what remains of it where it is, if it has room there. */
static void conn_parse_rest(struct conn *c)
{
    struct slice whole = slice_ref(c->rest);
    struct text in = {.at = (const char *)whole.at, .bytes = whole.bytes};
    size_t done = conn_parse(c, in, whole);
    size_t left = in.bytes - done;
    if (done != 0 || (left != 0 && c->need > CONN_DIRECT_BYTES &&
                      c->need > (size_t)(whole.chunk->data + whole.chunk->bytes - whole.at))) {
        conn_keep(c, (struct text){.at = in.at + done, .bytes = left});
    }
    slice_release(&whole);
}

static void on_data(struct sock *s, size_t bytes)
{
    struct conn *c = s->owner;
    struct listener *l = c->listener;
    if (c->state >= CONN_ENDING) return;
    c->last = env_mono(c->listener->o.env);
    if (c->need > CONN_DIRECT_BYTES && c->rest.bytes != 0) {
        c->rest.bytes += bytes;
        if (c->rest.bytes >= c->need) conn_parse_rest(c);
        return;
    }
    struct text in = {.at = (const char *)l->read.at + l->read_used,
                      .bytes = c->rest.bytes + bytes};
    struct slice owner = slice_ref(l->read);
    size_t done = conn_parse(c, in, owner);
    conn_keep(c, (struct text){.at = in.at + done, .bytes = in.bytes - done});
    slice_release(&owner);
    /* Referenced by somebody's queue: the bytes must stay, the next read goes behind them. */
    l->read_used = l->read.chunk->refs == 1 ? 0 : l->read_used + in.bytes;
}

void conn_resume(struct conn *c)
{
    if (c->parsed.at != NULL || c->state >= CONN_ENDING || wheel_pending(&c->stall)) return;
    list_remove(&c->in_held);
    if (c->holder != NULL) return;
    c->paused = false;
    c->stalled = false;
    c->full = 0;
    if (!conn_reads(c)) return;
    if (c->rest.bytes >= c->need && c->rest.bytes != 0) conn_parse_rest(c);
    if (conn_reads(c) && c->sock != NULL) c->sock->ops->resume(c->sock);
}

bool conn_suspend(struct conn **holder)
{
    struct conn *c = *holder;
    if (c->holder != NULL || c->state >= CONN_ENDING) return false;
    c->holder = holder;
    c->paused = true;
    return true;
}

void conn_continue(struct conn *c)
{
    c->holder = NULL;
    if (!list_linked(&c->in_held)) conn_resume(c);
}

/* What the client has sent still counts, but its share of messages must go to others. */
static bool on_broken(struct sock *s)
{
    struct conn *c = s->owner;
    (void)conn_subs_shed(c);
    return c->state < CONN_ENDING;
}

void conn_take(struct conn *c, struct sock *s)
{
    static const struct sock_events events = {.data = on_data,
                                              .room = on_room,
                                              .drained = conn_drained,
                                              .closed = conn_closed,
                                              .broken = on_broken};
    c->sock = s;
    s->owner = c;
    s->events = &events;
}
