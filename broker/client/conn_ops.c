/* What each operation of the protocol does. */
#include <stdio.h>

#include "broker/account/subject.h"
#include "broker/client/conn.h"
#include "broker/core/mappings.h"
#include "broker/core/trace.h"
#include "store/base/limits.h"
#include "store/base/logger.h"

/* ---- PUB and HPUB ---- */

static const char *refusal_text(char *text, const char *what, struct text subject)
{
    (void)snprintf(text, CONN_ERROR_BYTES, "Permissions Violation for Publish %s \"%.*s\"", what,
                   CONN_SHOWN(subject));
    return text;
}

/* Spaces that are the servers' own (1.7). */
static bool reserved_reply(struct text reply)
{
    if (reply.bytes == 0 || (reply.at[0] != '$' && reply.at[0] != '_')) return false;
    return text_starts(reply, TEXT("_R_.")) || text_starts(reply, TEXT("$JS.ACK.")) ||
           text_starts(reply, TEXT("_GR_.")) || text_starts(reply, TEXT("$GR."));
}

static bool reserved_subject(struct text subject)
{
    if (subject.bytes == 0 || (subject.at[0] != '$' && subject.at[0] != '_')) return false;
    return text_starts(subject, TEXT("$NRG.")) || text_starts(subject, TEXT("$GR.")) ||
           text_starts(subject, TEXT("_GR_."));
}

#define MEANT_BYTES (LIMIT_CONTROL_LINE_BYTES / 8) /* JetStream ignores a longer request. */

/* JetStream executes `$JS.<own domain>.API.X` as `$JS.API.X`, or as X if that is a bucket's key.
 * Returns that subject, written to `room`. It is empty for other subjects, or without permissions. */
static struct text meant_subject(const struct conn *c, struct text subject, char *room)
{
    const struct text none = {0};
    const char *domain = c->listener->o.broker->domain;
    char *to = room;
    if (c->permissions == NULL || domain == NULL) return none;
    if (!c->account->jetstream && c->account->js_domain_imported) return none;
    const struct text head[] = {TEXT("$JS"), text_of(domain), TEXT("API")};
    for (size_t i = 0; i < ARRAY_COUNT(head); i++) {
        if (!text_equal(text_cut(&subject, '.'), head[i])) return none;
    }
    if (subject.bytes == 0 || subject.bytes + TEXT("$JS.API.").bytes > MEANT_BYTES) return none;
    if (!text_starts(subject, TEXT("$KV.")) && !text_starts(subject, TEXT("$OBJ.")))
        (void)text_copy_to(&to, TEXT("$JS.API."));
    (void)text_copy_to(&to, subject);
    return (struct text){.at = room, .bytes = (size_t)(to - room)};
}

/* nats-server judges only the meant subject. Configs of release 0.2.0 name the written one, so a
 * request must be allowed in either form, and denied in neither. */
static bool may_publish(const struct conn *c, struct text subject, struct text meant)
{
    const struct permissions *p = c->permissions;
    if (meant.bytes == 0) return permissions_publish(p, subject);
    if (permissions_denies(p, subject) || permissions_denies(p, meant)) return false;
    /* An import would also take the written subject to another account's JetStream. */
    return permissions_publish(p, subject) ||
           (!c->account->js_domain_imported && permissions_publish(p, meant));
}

/* Returns why the client may not publish this, written to `text`; NULL if it may. */
static const char *refusal_of(struct conn *c, struct text subject, struct text reply, char *text)
{
    /* A hub with gateways sends such reply subjects over its leaf links. */
    bool allowed = !reserved_subject(subject) ||
                   (c->account->leaf != NULL && text_starts(subject, TEXT("_GR_.")));
    if (allowed && c->permissions != NULL) {
        char room[MEANT_BYTES];
        struct text meant = meant_subject(c, subject, room);
        if (meant.bytes != 0 && permissions_denies(c->permissions, meant))
            return refusal_text(text, "to", meant);
        allowed = may_publish(c, subject, meant) ||
                  reply_grants_use(c->grants, subject, env_mono(c->listener->o.env));
    }
    if (!allowed) return refusal_text(text, "to", subject);
    return reserved_reply(reply) ? refusal_text(text, "with Reply of", reply) : NULL;
}

void conn_count_in(struct conn *c, size_t bytes)
{
    c->in_msgs++;
    c->in_bytes += bytes;
    c->account->in_msgs++;
    c->account->in_bytes += bytes;
    c->listener->stats.in_msgs++;
    c->listener->stats.in_bytes += bytes;
    shares_limit(c, bytes);
}

void conn_published(struct conn *c)
{
    if (c->listener->hold && c->state < CONN_ENDING) shares_hold(c);
}

static void op_pub_nobody(struct conn *c, const struct message *m)
{
    const struct listener_options *o = &c->listener->o;
    if (!c->no_responders || !c->headers || m->reply.bytes == 0) return;
    if (o->nobody == NULL || !o->nobody(o->ctx, m)) conn_subs_no_responders(c, m);
}

/* Mapped once more under its new subject would be a surprise: only what clients publish is. */
static struct text mapped_subject(struct conn *c, struct text subject, char *room, size_t bytes)
{
    uint32_t percent = (uint32_t)(env_random(c->listener->o.env) % 100);
    return mappings_apply(c->account->mappings, subject, percent, room, bytes);
}

/* Asked for by the message, or by its account for those that are traced elsewhere already. */
static struct text trace_told(struct conn *c, struct text header)
{
    const struct account_links *l = &c->account->links;
    struct text dest = trace_dest(header);
    if (dest.bytes != 0 || l->trace_dest == NULL || !trace_has_parent(header)) return dest;
    uint32_t chance = (uint32_t)(env_random(c->listener->o.env) % 100);
    return chance < l->trace_percent ? text_of(l->trace_dest) : dest;
}

/* False: the message goes nowhere, since the trace that it asks for can't be sent. */
static bool trace_begin(struct conn *c, struct message *m, const char *refusal)
{
    const struct listener_options *o = &c->listener->o;
    struct text dest = trace_told(c, m->header);
    if (dest.bytes == 0 || o->tracer == NULL) return true;
    if (!subject_valid_literal(dest)) return !trace_wants_only(m->header);
    char text[CONN_ERROR_BYTES], room[MEANT_BYTES];
    if (reserved_subject(dest) || !may_publish(c, dest, meant_subject(c, dest, room))) {
        if (refusal == NULL) conn_refuse(c, refusal_text(text, "to", dest));
        return false;
    }
    const struct trace_origin from = {.conn = c, .error = refusal};
    m->trace = trace_new(o->tracer, m, dest, &from);
    return true;
}

static void op_pub(struct conn *c, const struct parser_op *op, struct slice owner)
{
    char room[LIMIT_SUBJECT_BYTES], text[CONN_ERROR_BYTES];
    struct text to = op->subject;
    conn_count_in(c, op->header.bytes + op->body.bytes);
    /* What counts is where it goes: a mapping is no way around a permission. */
    if (c->account->mappings != NULL) to = mapped_subject(c, to, room, sizeof room);
    const char *refusal = refusal_of(c, to.bytes != 0 ? to : op->subject, op->reply, text);
    if (refusal != NULL) {
        conn_refuse(c, refusal);
    } else {
        if (c->verbose) conn_send(c, TEXT("+OK\r\n"));
        if (c->pedantic && !subject_valid_literal(op->subject))
            conn_error(c, proto_error_text(PROTO_INVALID_PUBLISH));
    }
    struct message m = {.account = c->account,
                        .subject = op->subject,
                        .reply = op->reply,
                        .header = op->header,
                        .body = op->body,
                        .owner = owner,
                        .from = c};
    if (m.header.bytes != 0 && !trace_begin(c, &m, refusal)) return;
    if (to.at != op->subject.at) trace_moved(m.trace, "sm", NULL, (struct text){0}, to);
    if (refusal == NULL && to.bytes == 0) {
        conn_subs_no_responders(c, &m); /* A mapping has dropped it. */
    } else if (refusal == NULL) {
        m.subject = to;
        if (m.reply.bytes != 0) c->asked = true;
        if (router_publish(c->listener->o.router, &m) == 0) op_pub_nobody(c, &m);
    }
    trace_release(m.trace);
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
    if (c->pings_out != 0) {
        struct mono now = env_mono(c->listener->o.env);
        c->rtt_ns = now.ns > c->ping_sent.ns ? now.ns - c->ping_sent.ns : 1;
    }
    c->pings_out = 0;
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
