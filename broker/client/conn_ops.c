/* What each operation of the protocol does. */
#include "broker/client/conn.h"
#include "store/base/logger.h"

/* ---- PUB and HPUB ---- */

void conn_published(struct conn *c)
{
    if (c->listener->hold && c->state < CONN_ENDING) shares_hold(c);
}

static void op_pub(struct conn *c, const struct parser_op *op, struct slice owner)
{
    const struct message m = {.account = c->account,
                              .subject = op->subject,
                              .reply = op->reply,
                              .header = op->header,
                              .body = op->body,
                              .owner = owner,
                              .from = c->sender};
    ingress_publish(c->listener->o.ingress, &m, NULL);
    conn_published(c);
}

/* ---- the others ---- */

static void op_ping(struct conn *c)
{
    conn_send(c, TEXT("PONG\r\n"));
    if (!c->connected || c->greeted) return;
    if (c->protocol >= 1) conn_send_info(c); /* which account it is in, and news since the first */
    c->greeted = true;
}

static void op_pong(struct conn *c)
{
    if (c->pings.unanswered != 0) {
        struct mono now = env_mono(c->listener->o.env);
        c->rtt_ns = now.ns > c->pings.sent.ns ? now.ns - c->pings.sent.ns : 1;
    }
    c->pings.unanswered = 0;
}

void conn_op(struct conn *c, const struct parser_op *op, struct slice owner)
{
    enum parser_verb verb = op->verb;
    bool pings = verb == PARSER_PING || verb == PARSER_PONG;
    struct text line = verb == PARSER_CONNECT ? TEXT("CONNECT [REDACTED]") : op->line;
    CONN_LOG(TRC, c, "<<- [%.*s]", (int)line.bytes, line.at);
    if (c->kind != NULL && !pings) {
        c->kind->op(c, op, owner);
        return;
    }
    if (!c->connected && verb != PARSER_CONNECT && c->kind == NULL) {
        conn_login_implied(c);
        if (c->state >= CONN_ENDING) return;
    }
    if (!pings) c->active = c->last;
    if (verb == PARSER_PUB || verb == PARSER_HPUB) op_pub(c, op, owner);
    if (verb == PARSER_SUB) conn_subs_add(c, op);
    if (verb == PARSER_UNSUB) conn_subs_max(c, op);
    if (verb == PARSER_CONNECT) conn_login(c, op);
    if (verb == PARSER_PING) op_ping(c);
    if (verb == PARSER_PONG) op_pong(c);
    if (verb == PARSER_MINUS_ERR) conn_end(c, PROTO_NONE, CLOSE_PARSE_ERROR);
}
