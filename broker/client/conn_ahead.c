#include "broker/client/conn_ahead.h"

#include "broker/client/conn.h"

#define READ_AHEAD_BYTES MIB(16) /* Of one connection: more than two kernels buffer. */
#define PIECE_BYTES KIB(16)

bool conn_ahead_wanted(const struct conn *c)
{
    bool slowed = (c->paused & CONN_PAUSE_RATE) != 0 && c->share.slowed_link == 0;
    bool suits = c->kind == NULL || c->ahead.for_link;
    return c->ahead.queue.bytes != 0 || (slowed && suits && c->state == CONN_OPEN);
}

void *conn_ahead_room(struct conn *c, size_t *bytes)
{
    struct outq *q = &c->ahead.queue;
    *bytes = 0;
    if (q->bytes >= READ_AHEAD_BYTES || !buffers_may_read_ahead(c)) return NULL;
    uint8_t *room = outq_room(q, q->open != NULL && q->open_bytes != 0 ? 1 : PIECE_BYTES);
    *bytes = q->open_bytes;
    return room;
}

void conn_ahead_add(struct conn *c, size_t bytes)
{
    outq_commit(&c->ahead.queue, c->ahead.queue.open + bytes);
    if (c->kind != NULL) c->kind->read_ahead(c);
}

/* ---- after the socket has closed ---- */

static ptrdiff_t discard(struct sock *s, const struct sock_part *parts, size_t count)
{
    size_t bytes = 0;
    (void)s;
    for (size_t i = 0; i < count; i++) {
        bytes += parts[i].bytes;
    }
    return (ptrdiff_t)bytes;
}

static void resume(struct sock *s)
{
    (void)s;
}

static void close_later(struct sock *s)
{
    struct conn *c = s->owner;
    if (!c->ahead.reported) env_defer(c->listener->o.env, &c->ahead.closed);
}

static void report_closed(struct env_defer *d)
{
    struct conn_ahead *a = CONTAINER_OF(d, struct conn_ahead, closed);
    a->reported = true;
    conn_closed(&a->stand_in, a->rc, false);
}

bool conn_ahead_outlives(struct conn *c, int rc)
{
    static const struct sock_ops ops = {.write = discard, .resume = resume, .close = close_later};
    struct conn_ahead *a = &c->ahead;
    bool unparsed = a->queue.bytes != 0 || (c->paused != 0 && c->rest.bytes != 0);
    if (c->state != CONN_OPEN || c->sock == &a->stand_in || !unparsed) return false;
    if (!a->reading && !conn_ahead_wanted(c)) return false;
    a->stand_in = (struct sock){.ops = &ops, .peer = c->address};
    a->closed.cb = report_closed;
    a->rc = rc;
    conn_take(c, &a->stand_in);
    (void)conn_subs_shed(c);
    if (c->kind != NULL) shares_lift_link(c);
    conn_flush(c);
    return true;
}

void conn_ahead_finish(struct conn *c)
{
    if (c->sock == &c->ahead.stand_in) close_later(c->sock);
}
