/* conn_sender.c - see conn_sender.h. */
#include "broker/client/conn_sender.h"

#include "broker/account/subject.h"
#include "broker/client/conn.h"
#include "broker/core/unacked/slow_report.h"

void conn_sender_count(struct conn *c, const struct message *m, bool admitted)
{
    size_t bytes = m->header.bytes + m->body.bytes;
    c->in_msgs++;
    c->in_bytes += bytes;
    c->listener->stats.in_msgs++;
    c->listener->stats.in_bytes += bytes;
    if (admitted && m->reply.bytes != 0 && m->deliver.bytes == 0) c->asked = true;
    /* Reports must not take a link's allowance from the acks that they stand in for. */
    if (c->sender->kind == SENDER_CLIENT || !slow_report_is(m)) shares_limit(c, bytes);
}

void conn_sender_pause(struct sender *s, bool paused)
{
    struct conn *c = s->owner;
    if (!paused) {
        conn_resume(c, CONN_PAUSE_SENDER);
    } else if (c->state < CONN_ENDING) {
        c->paused |= CONN_PAUSE_SENDER;
    }
}

void conn_sender_stall(struct sender *s, node_id peer)
{
    struct conn *c = s->owner;
    if (peer != 0) {
        conn_wait_for(c, peer);
    } else {
        c->stalled = true;
    }
}

void conn_sender_logged(struct sender *s, size_t bytes, uint64_t window, bool crowded)
{
    shares_logged(s->owner, bytes, window, crowded);
}

static void on_arrived(struct sender *s, const struct message *m, const char *refusal)
{
    struct conn *c = s->conn;
    conn_sender_count(c, m, refusal == NULL);
    if (refusal != NULL) {
        conn_refuse(c, refusal);
        return;
    }
    if (c->verbose) conn_send(c, TEXT("+OK\r\n"));
    if (c->pedantic && !subject_valid_literal(m->subject))
        conn_error(c, proto_error_text(PROTO_INVALID_PUBLISH));
}

static void on_answer(struct sender *s, const struct message *m)
{
    conn_subs_answer(s->conn, m);
}

const struct sender_ops conn_sender_client = {.arrived = on_arrived,
                                              .answer = on_answer,
                                              .pause = conn_sender_pause,
                                              .stall = conn_sender_stall,
                                              .logged = conn_sender_logged};
