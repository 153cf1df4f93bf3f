/* Subscriptions of a connection, and messages out. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/account/subject.h"
#include "broker/auth/backup_right.h"
#include "broker/auth/callout/callout.h"
#include "broker/client/conn.h"
#include "broker/core/refusals.h"
#include "broker/core/unacked/slow_report.h"
#include "broker/core/trace.h"
#include "broker/core/worker.h"
#include "store/base/logger.h"

#define SUB_WORK 4      /* Of adding or dropping a subscription. */
#define SHED_AT_LEAST 64 /* Most clients have fewer, and lose all subscriptions at once. */

static void sub_drop(struct conn *c, struct conn_sub *s)
{
    router_unsubscribe(c->listener->o.router, &s->sub);
    (void)map_take(&c->by_sid, s->sid);
    list_remove(&s->sub.in_conn);
    c->sub_count--;
    free(s);
}

void conn_subs_clear(struct conn *c)
{
    if (c->sub_count != 0) c->sub_count_last = c->sub_count;
    while (c->sub_count != 0)
        sub_drop(c, CONTAINER_OF(list_first(&c->subs), struct conn_sub, sub.in_conn));
}

bool conn_subs_shed(struct conn *c)
{
    if (c->sub_count != 0 && !c->shedding) c->sub_count_last = c->sub_count;
    c->shedding = true;
    struct listener *l = c->listener;
    for (unsigned n = 0; c->sub_count != 0; n++) {
        if (!scheduler_spend(l->o.env, SUB_WORK) && n >= SHED_AT_LEAST && !l->closing) {
            scheduler_push(&l->shedding, &c->in_shedding);
            return false;
        }
        sub_drop(c, CONTAINER_OF(list_first(&c->subs), struct conn_sub, sub.in_conn));
    }
    return true;
}

bool conn_subs_leave(struct conn *c)
{
    bool any = false;
    LIST_FOREACH_SAFE (struct conn_sub, s, &c->subs, sub.in_conn) {
        if (!s->works && !router_watched(s->sub.account, s->sub.subject)) continue;
        sub_drop(c, s);
        any = true;
    }
    if (any) c->last = env_mono(c->listener->o.env); /* not quiet: an ack may be on its way */
    return any;
}

/* ---- messages out ---- */

static uint8_t *put(uint8_t *to, struct text t)
{
    memcpy(to, t.at, t.bytes);
    return to + t.bytes;
}

/* MSG or HMSG and its arguments, up to and with the line end. */
static uint8_t *put_line(uint8_t *to, const struct conn_sub *s, const struct message *m)
{
    size_t header_bytes = s->sub.conn->headers ? m->header.bytes : 0;
    to = put(to, header_bytes != 0 ? TEXT("HMSG ") : TEXT("MSG "));
    to = put(to, m->subject);
    *to++ = ' ';
    to = put(to, s->sid);
    *to++ = ' ';
    if (m->reply.bytes != 0) {
        to = put(to, m->reply);
        *to++ = ' ';
    }
    if (header_bytes != 0) {
        to += text_put_u64((char *)to, header_bytes);
        *to++ = ' ';
    }
    to += text_put_u64((char *)to, header_bytes + m->body.bytes);
    return put(to, TEXT("\r\n"));
}

#define LINE_BYTES_EXTRA 64 /* verb, blanks, two sizes, line ends */

static bool by_reference(const struct message *m)
{
    return m->owner.chunk != NULL && m->body.bytes >= OUTQ_REFERENCE_BYTES;
}

size_t conn_payload_room(const struct conn *c, const struct message *m)
{
    return (c->headers ? m->header.bytes : 0) + (by_reference(m) ? 0 : m->body.bytes) +
           LINE_BYTES_EXTRA;
}

static void put_payload(struct conn *c, uint8_t *to, const struct message *m)
{
    if (c->headers && m->header.bytes != 0) to = put(to, m->header);
    if (by_reference(m)) {
        outq_commit(&c->out, to);
        struct slice body = {.chunk = m->owner.chunk,
                             .at = (uint8_t *)(uintptr_t)m->body.at,
                             .bytes = m->body.bytes};
        outq_slice(&c->out, slice_ref(body));
        outq_put(&c->out, "\r\n", 2);
        return;
    }
    if (m->body.bytes != 0) to = put(to, m->body);
    outq_commit(&c->out, put(to, TEXT("\r\n")));
}

void conn_overrun(struct conn *c)
{
    if (c->state >= CONN_ENDING) return;
    c->listener->stats.slow_consumers += c->kind == NULL;
    if (c->account != NULL) c->account->slow_consumers++;
    LOG_CODE(WRN, LOG_CLIENT_SLOW,
             "%s - cid:%llu - Slow Consumer Detected: MaxPending of %llu Exceeded", c->address,
             (unsigned long long)c->cid, (unsigned long long)c->listener->o.broker->max_pending);
    conn_end(c, PROTO_NONE, CLOSE_SLOW_PENDING);
}

static void conn_count_out(struct conn *c, size_t bytes)
{
    if (!list_linked(&c->in_flush)) c->active = env_mono(c->listener->o.env); /* Once a turn. */
    c->out_msgs++;
    c->out_bytes += bytes;
    c->account->out_msgs++;
    c->account->out_bytes += bytes;
    c->listener->stats.out_msgs++;
    c->listener->stats.out_bytes += bytes;
}

bool conn_has_space(struct conn *c, const struct message *m)
{
    size_t bytes = m->header.bytes + m->body.bytes;
    uint64_t pending_max = c->listener->o.broker->max_pending;
    if (c->state >= CONN_ENDING) return false;
    buffers_enforce(c);
    if (c->state >= CONN_ENDING) return false;
    if (c->out.bytes + bytes > pending_max) conn_flush(c);
    if (c->out.bytes + bytes <= pending_max) return true;
    conn_overrun(c);
    return false;
}

void conn_put_payload(struct conn *c, uint8_t *to, const struct message *m)
{
    if (m->reply.bytes == 0) c->asked = false; /* answers have none */
    put_payload(c, to, m);
    conn_count_out(c, m->header.bytes + m->body.bytes);
    uint64_t pending_max = c->listener->o.broker->max_pending;
    if ((c->out.bytes > pending_max / 4 * 3 || buffers_crowded(c)) && sender_conn(m->from) != c)
        sender_stall(m->from, 0);
    /* A grant overrides the deny lists, and any client can choose a reply subject. */
    struct reply_grants *grants = c->sender->grants;
    if (grants != NULL && m->reply.bytes != 0 && !text_equal(m->reply, TEXT(CALLOUT_SUBJECT)) &&
        (!c->without_backup || !backup_right_covers(m->reply))) {
        reply_grants_add(grants, m->reply, c->sender->rights, env_mono(c->listener->o.env));
    }
}

/* A client that may not acknowledge is no worker, but the message has not missed its client. */
static void offer_as_worker(struct sub *sub, const struct message *m)
{
    struct sender *s = sub->conn->sender;
    struct worker w = {.sender = s,
                       .key = sub->key,
                       .rank = worker_rank_of(m, sub->looks_on, sub->queue),
                       .limited = shares_is_limited(sub->conn)};
    if (sub->key == m->member) w.rank = WORKER_NAMED;
    CONTAINER_OF(sub, struct conn_sub, sub)->works |= w.rank != WORKER_ONLOOKER;
    bool listed = w.rank != WORKER_ONLOOKER && (w.limited || m->search->wanted);
    if (listed && s->grants == NULL && !permissions_publish(s->rights, m->reply)) {
        m->search->taken = true;
    } else {
        worker_offer(m->search, w);
    }
}

static bool sub_deliver(struct sub *sub, const struct message *m)
{
    struct conn_sub *s = CONTAINER_OF(sub, struct conn_sub, sub);
    struct conn *c = sub->conn;
    if (c->state >= CONN_ENDING || slow_report_is(m)) return false;
    if (!c->echo && m->from == c->sender) {
        trace_delivered(m->trace, sub, "Not delivered because of no echo");
        return false;
    }
    if (c->moving && router_for_inbox(m)) return false;
    /* A consumer could otherwise bring a stored, forged request to a callout service. */
    if (text_equal(m->deliver, TEXT(CALLOUT_SUBJECT))) return false;
    if (s->filtered && !permissions_deliver(c->sender->rights, message_route(m), sub->queue)) {
        trace_delivered(m->trace, sub, "Not delivered because subscription denies this subject");
        return false;
    }
    if (m->trace != NULL) {
        trace_delivered(m->trace, sub, NULL);
        if (trace_only(m->trace)) return true;
    }
    if (!conn_has_space(c, m)) return false;
    size_t room = m->subject.bytes + s->sid.bytes + m->reply.bytes + conn_payload_room(c, m);
    uint8_t *to = outq_room(&c->out, room);
    conn_put_payload(c, put_line(to, s, m), m);
    if (m->search != NULL) offer_as_worker(sub, m);
    if (c->listener->watcher != NULL) c->listener->watcher->sent(c->listener->watcher, c, m);
    sub->sid_msgs++;
    if (sub->max_msgs != 0 && sub->sid_msgs >= sub->max_msgs) sub_drop(c, s);
    conn_dirty(c);
    return true;
}

void conn_subs_answer(struct conn *c, const struct message *m)
{
    struct sub *s = router_sub_of(c->listener->o.router, c, c->account, m->subject);
    struct message own = *m;
    own.answer = false; /* Lame duck mode would withhold it for another node, which never has it. */
    if (s != NULL) (void)sub_deliver(s, &own);
}

/* ---- SUB and UNSUB ---- */

static bool sub_has_room(struct sub *sub)
{
    return buffers_has_room(sub->conn);
}

static struct conn_sub *sub_new(struct conn *c, const struct parser_op *op)
{
    size_t bytes = sizeof(struct conn_sub) + op->subject.bytes + op->queue.bytes + op->sid.bytes;
    struct conn_sub *s = check_alloc(bytes);
    char *to = s->bytes;
    s->sub.bytes = (uint32_t)bytes;
    s->sub.subject = text_copy_to(&to, op->subject);
    s->sub.queue = text_copy_to(&to, op->queue);
    s->sid = text_copy_to(&to, op->sid);
    s->sub.account = c->account;
    s->sub.kind = SUB_CLIENT;
    s->sub.conn = c;
    s->sub.key = router_sub_key(c->cid, s->sid);
    s->sub.deliver = sub_deliver;
    s->sub.has_room = sub_has_room;
    return s;
}

#define VIOLATION "Permissions Violation for Subscription to \"%.*s\""

static void error_denied(struct conn *c, struct text subject, struct text queue)
{
    char text[CONN_ERROR_BYTES];
    int n = snprintf(text, sizeof text, VIOLATION, CONN_SHOWN(subject));
    if (queue.bytes != 0)
        (void)snprintf(text + n, sizeof text - (size_t)n, " using queue \"%.*s\"",
                       CONN_SHOWN(queue));
    conn_refuse(c, text);
}

static bool too_deep(struct conn *c, struct text subject)
{
    uint64_t most = c->listener->o.broker->max_sub_tokens;
    if (most == 0 || subject_token_count(subject) <= most) return false;
    char text[CONN_ERROR_BYTES];
    (void)snprintf(text, sizeof text, VIOLATION ", too many tokens", CONN_SHOWN(subject));
    conn_refuse(c, text);
    return true;
}

/* As in nats-server, the account's limit is for each of its connections. */
static uint64_t subs_limit(const struct conn *c)
{
    uint32_t most = c->listener->o.broker->max_subscriptions;
    uint64_t limit = most == 0 ? UINT64_MAX : most;
    const struct router_leaf *links = c->account->leaf;
    if (links != NULL && links->limits_subs && links->subs_max < limit) limit = links->subs_max;
    return conn_limit(limit, c->identity.max_subs, c->account->max_subs);
}

void conn_subs_add(struct conn *c, const struct parser_op *op)
{
    bool filtered;
    scheduler_count(c->listener->o.env, SUB_WORK);
    if (!subject_valid(op->subject)) {
        conn_error(c, proto_error_text(PROTO_INVALID_SUBJECT));
        return;
    }
    if (too_deep(c, op->subject)) return;
    if (!permissions_subscribe(c->sender->rights, op->subject, op->queue, &filtered) ||
        text_equal(op->queue, TEXT("_sys_"))) {
        error_denied(c, op->subject, op->queue);
        return;
    }
    if (c->sub_count >= subs_limit(c) || !buffers_may_subscribe(c)) {
        refusals_add(proto_error_text(PROTO_MAX_SUBSCRIPTIONS));
        conn_refuse(c, proto_error_text(PROTO_MAX_SUBSCRIPTIONS));
        return;
    }
    if (map_get(&c->by_sid, op->sid) == NULL) {
        struct conn_sub *s = sub_new(c, op);
        s->filtered = filtered;
        map_put(&c->by_sid, s);
        list_push_back(&c->subs, &s->sub.in_conn);
        c->sub_count++;
        router_subscribe(c->listener->o.router, &s->sub);
    }
    if (c->verbose) conn_send(c, TEXT("+OK\r\n"));
}

void conn_subs_max(struct conn *c, const struct parser_op *op)
{
    struct conn_sub *s = map_get(&c->by_sid, op->sid);
    scheduler_count(c->listener->o.env, SUB_WORK);
    if (s != NULL) {
        s->sub.max_msgs = op->max;
        if (op->max == 0 || s->sub.sid_msgs >= op->max) sub_drop(c, s);
    }
    if (c->verbose) conn_send(c, TEXT("+OK\r\n"));
}

void conn_subs_recheck(struct conn *c)
{
    LIST_FOREACH_SAFE (struct conn_sub, s, &c->subs, sub.in_conn) {
        if (too_deep(c, s->sub.subject)) {
            sub_drop(c, s);
            continue;
        }
        if (permissions_subscribe(c->sender->rights, s->sub.subject, s->sub.queue, &s->filtered))
            continue;
        char text[CONN_ERROR_BYTES];
        (void)snprintf(text, sizeof text, VIOLATION " (sid \"%.*s\")", CONN_SHOWN(s->sub.subject),
                       CONN_SHOWN(s->sid));
        conn_error(c, text);
        sub_drop(c, s);
    }
    if (c->sub_count > subs_limit(c)) conn_end(c, PROTO_MAX_SUBSCRIPTIONS, CLOSE_MAX_SUBSCRIPTIONS);
}
