/* A connection's bytes in: the socket reads into the listener's shared buffer, behind what was left of
 * the last read; operations are taken off, and what remains is kept in `rest`. A message that is large,
 * or longer than the shared buffer, is read straight into a `rest` of its size. */
#include <string.h>

#include "broker/client/conn.h"

#define CONN_DIRECT_BYTES                                                                          \
    KIB(32) /* incomplete operations above it are read into memory of their own */
#define CONN_ROOM_BYTES_MIN KIB(64)   /* for one read */
#define CONN_AHEAD_BYTES KIB(16)      /* Of input that was read ahead, parsed at a time. */
#define CONN_STALL_NS (4 * NS_PER_MS) /* a publisher that fills somebody's queue waits so long */

/* A connection may do this much work before it yields: 16 small operations, or one large one. */
#define CONN_STEP_WORK 16
#define CONN_BYTES_PER_WORK KIB(2)

static bool conn_reads(const struct conn *c)
{
    return c->paused == 0 && c->state < CONN_ENDING;
}

/* A socket that is not read hides that its client has left, and the password would be hashed in
 * vain. Reading stops once the client has sent more than a PING, since that input still counts. */
static bool conn_awaits_close(const struct conn *c)
{
    return c->paused == CONN_PAUSE_LOGIN && password_queue_waits(&c->auth.check) &&
           c->rest.bytes <= TEXT("PING\r\n").bytes;
}

/* Returns where the next bytes go that are to be parsed. */
static void *parse_room(struct conn *c, size_t *bytes)
{
    if (c->need > CONN_DIRECT_BYTES && c->rest.bytes != 0) {
        uint8_t *end = c->rest.at + c->rest.bytes;
        *bytes = (size_t)(c->rest.chunk->data + c->rest.chunk->bytes - end);
        return end;
    }
    size_t room_bytes;
    uint8_t *room =
        listener_read_room(c->listener, c->rest.bytes + CONN_ROOM_BYTES_MIN, &room_bytes);
    if (c->rest.bytes != 0) memcpy(room, c->rest.at, c->rest.bytes);
    size_t most = buffers_read_bytes(c);
    *bytes = room_bytes - c->rest.bytes < most ? room_bytes - c->rest.bytes : most;
    return room + c->rest.bytes;
}

static void *on_room(struct sock *s, size_t *bytes)
{
    struct conn *c = s->owner;
    if (c->state >= CONN_ENDING) {
        return listener_read_room(c->listener, CONN_ROOM_BYTES_MIN, bytes);
    }
    c->ahead.reading = conn_ahead_wanted(c);
    if (c->ahead.reading) return conn_ahead_room(c, bytes);
    if (conn_reads(c) || conn_awaits_close(c)) return parse_room(c, bytes);
    *bytes = 0;
    return NULL;
}

static const struct {
    enum proto_error error;
    enum close_reason reason;
} refusals[] = {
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
    c->stalled = false;
    if (c->state >= CONN_ENDING || (c->paused & CONN_PAUSE_STALL) != 0) return;
    c->stalls++;
    c->listener->stats.stalls++;
    c->paused |= CONN_PAUSE_STALL;
    wheel_start_in(c->listener->wheel, &c->stall, CONN_STALL_NS);
}

void conn_wait_for(struct conn *c, node_id peer)
{
    c->full = peer;
    conn_stall(c);
}

void conn_stall_due(struct wheel_entry *e)
{
    struct conn *c = CONTAINER_OF(e, struct conn, stall);
    const struct listener_options *o = &c->listener->o;
    if (c->full != 0 && o->full != NULL && o->full(o->ctx, c->full)) {
        wheel_start_in(c->listener->wheel, &c->stall, CONN_STALL_NS);
        return;
    }
    c->full = 0;
    conn_resume(c, CONN_PAUSE_STALL);
}

/* One read may hold thousands of requests, or of messages that each go to thousands. Connections
 * with such input take turns, one step each. */
static void conn_end_step(struct conn *c, size_t work)
{
    struct listener *l = c->listener;
    if ((scheduler_spend(l->o.env, work) && scheduler_idle(&l->input)) || !conn_reads(c)) return;
    c->paused |= CONN_PAUSE_TIME;
    scheduler_push(&l->input, &c->in_input);
}

void conn_input_step(struct scheduler_task *task, struct list_node *item)
{
    (void)task;
    conn_resume(CONTAINER_OF(item, struct conn, in_input), CONN_PAUSE_TIME);
}

/* Takes off all operations that are complete; returns the bytes done with. */
static size_t conn_parse(struct conn *c, struct text in, struct slice owner)
{
    size_t done = 0, work = 0;
    c->need = 1;
    while (done < in.bytes && conn_reads(c)) {
        struct parser_op op;
        struct text left = {.at = in.at + done, .bytes = in.bytes - done};
        c->parsed = left;
        enum parser_result result =
            c->kind != NULL ? c->kind->parse(c, left, &op) : parser_next(&c->limits, left, &op);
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
        work += 1 + op.bytes / CONN_BYTES_PER_WORK;
        if (work < CONN_STEP_WORK) continue;
        conn_end_step(c, work);
        work = 0;
    }
    scheduler_count(c->listener->o.env, work);
    c->parsed = (struct text){0};
    if (c->state < CONN_ENDING) buffers_enforce(c);
    if (c->stalled) conn_stall(c);
    return c->state >= CONN_ENDING ? in.bytes : done;
}

static void keep_in(struct conn *c, struct text left, size_t bytes)
{
    struct slice old = c->rest;
    c->rest = (struct slice){0};
    if (left.bytes != 0) {
        c->rest = slice_alloc(bytes);
        c->rest.bytes = left.bytes;
        memcpy(c->rest.at, left.at, left.bytes);
    }
    slice_release(&old);
    buffers_count_input(c, bytes > left.bytes);
}

/* Keeps what is left, with room for the rest of a large message. */
void conn_keep(struct conn *c, struct text left)
{
    bool large = left.bytes != 0 && c->need > CONN_DIRECT_BYTES && c->need + 2 > left.bytes &&
                 buffers_admit_large(c, c->need);
    keep_in(c, left, large ? c->need + 2 : left.bytes);
}

void conn_continue_large(struct conn *c)
{
    CHECK(c->need + 2 > c->rest.bytes);
    keep_in(c, (struct text){(const char *)c->rest.at, c->rest.bytes}, c->need + 2);
    c->last = env_mono(c->listener->o.env);
    conn_resume(c, CONN_PAUSE_MEMORY);
}

/* Parses what lies in `rest`, and keeps what remains of it where it is, if it has room there. */
static void conn_parse_rest(struct conn *c)
{
    struct slice whole = slice_ref(c->rest);
    struct text in = {.at = (const char *)whole.at, .bytes = whole.bytes};
    size_t done = conn_parse(c, in, whole);
    size_t left = in.bytes - done;
    size_t room = (size_t)(whole.chunk->data + whole.chunk->bytes - whole.at);
    if (left != 0 && (c->paused & CONN_PAUSE_TIME) != 0 && c->rest.at == whole.at) {
        c->rest.at += done; /* A copy after each step would take quadratic time. */
        c->rest.bytes = left;
    } else if (done != 0 || (left != 0 && c->need > CONN_DIRECT_BYTES && c->need > room)) {
        conn_keep(c, (struct text){.at = in.at + done, .bytes = left});
    }
    slice_release(&whole);
}

/* Parses bytes that were put at parse_room. */
static void parse_more(struct conn *c, size_t bytes)
{
    struct listener *l = c->listener;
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

static void on_data(struct sock *s, size_t bytes)
{
    struct conn *c = s->owner;
    if (c->state >= CONN_ENDING) return;
    (c->ahead.reading ? conn_ahead_add : parse_more)(c, bytes);
}

/* Small pieces, because each pause copies what is left of one. */
static void parse_ahead(struct conn *c)
{
    while (c->ahead.queue.bytes != 0 && conn_reads(c)) {
        size_t bytes = 0;
        void *to = parse_room(c, &bytes);
        CHECK(bytes != 0);
        if (bytes > CONN_AHEAD_BYTES) bytes = CONN_AHEAD_BYTES;
        parse_more(c, outq_take(&c->ahead.queue, to, bytes));
    }
    if (conn_reads(c)) conn_ahead_finish(c);
}

void conn_resume(struct conn *c, enum conn_pause reason)
{
    c->paused &= ~(unsigned)reason;
    if (c->parsed.at != NULL || !conn_reads(c)) return;
    if (c->rest.bytes >= c->need && c->rest.bytes != 0) conn_parse_rest(c);
    parse_ahead(c);
    if (c->sock == NULL || c->state >= CONN_ENDING) return;
    if (conn_reads(c) || conn_ahead_wanted(c)) c->sock->ops->resume(c->sock);
}

void conn_drop_input(struct conn *c)
{
    wheel_stop(&c->stall);
    wheel_stop(&c->share.rate);
    list_remove(&c->share.in_held);
    list_remove(&c->in_input);
    outq_free(&c->ahead.queue);
    c->paused = 0;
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
