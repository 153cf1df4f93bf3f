/* leaf_messages.c - messages on the wire of a link.
 *
 *   LMSG subject [reply] size
 *   LMSG subject | group... size
 *   LMSG subject + reply group... size
 *   LMSG subject ! reply [group...] size     between Gannets: answer 503 if nobody takes it
 *
 * HMSG has the same forms, with the header's size before the total. A consumer's delivery travels
 * under its deliver subject, with `@` and the stored subject appended to its reply subject. */
#include <stdio.h>

#include "broker/client/conn_sender.h"
#include "broker/core/trace.h"
#include "broker/core/unacked/slow_report.h"
#include "broker/leaf/leaf_codes.h"
#include "broker/leaf/leaf_impl.h"
#include "store/base/bug.h"
#include "store/base/logger.h"

#define ACK_DOTS                                                                                   \
    8 /* A reply subject has at least so many before the `@`; names may hold one too. */
#define STORED_SUBJECT_BYTES_MAX (LIMIT_CONTROL_LINE_BYTES / 4)
#define SLOW_NOTICE_NS (2 * NS_PER_S) /* A notice outlasts the pause by half to all of this. */
#define BEHIND_BYTES KIB(512)

void leaf_messages_drop(struct leaf_link *link, struct text subject, const char *why)
{
    uint64_t count = ++link->dropped;
    link->leaf->stats.dropped++;
    if ((count & (count - 1)) != 0) return;
    LOG_CODE(WRN, LOG_LEAF_DROPPED,
             "%s - lid:%llu - Dropped a message on \"%.*s\" (%llu on this leaf link): %s",
             link->conn->address, (unsigned long long)link->conn->cid,
             (int)(subject.bytes < 200 ? subject.bytes : 200), subject.at,
             (unsigned long long)count, why);
}

/* ---- out ---- */

static char *put_word(char *to, struct text word)
{
    *to++ = ' ';
    memcpy(to, word.at, word.bytes);
    return to + word.bytes;
}

static char *put_size(char *to, size_t bytes)
{
    *to++ = ' ';
    return to + text_put_u64(to, bytes);
}

static void put_message(struct leaf_link *link,
                        const struct leaf_message *lm,
                        struct text route,
                        struct text reply)
{
    struct conn *c = link->conn;
    const struct message *m = &lm->m;
    size_t header_bytes = c->headers ? m->header.bytes : 0;
    bool delivery = m->deliver.bytes != 0 && text_starts(reply, TEXT("$JS.ACK."));
    size_t room = route.bytes + reply.bytes + lm->groups.bytes + (delivery ? m->subject.bytes : 0);
    char *to = (char *)outq_room(&c->out, room + conn_payload_room(c, m));
    memcpy(to, header_bytes != 0 ? "HMSG" : "LMSG", 4);
    to = put_word(to + 4, route);
    if (lm->alone && link->hello != NULL && reply.bytes != 0) {
        to = put_word(to, TEXT("!"));
    } else if (lm->groups.bytes != 0) {
        to = put_word(to, reply.bytes != 0 ? TEXT("+") : TEXT("|"));
    }
    if (reply.bytes != 0) to = put_word(to, reply);
    if (delivery) {
        *to++ = '@';
        (void)text_copy_to(&to, m->subject);
    }
    if (lm->groups.bytes != 0) to = put_word(to, lm->groups);
    if (header_bytes != 0) to = put_size(to, header_bytes);
    to = put_size(to, header_bytes + m->body.bytes);
    *to++ = '\r';
    *to++ = '\n';
    conn_put_payload(c, (uint8_t *)to, m);
    conn_dirty(c);
}

bool leaf_send_message(struct leaf_link *link, const struct leaf_message *lm)
{
    const struct message *m = &lm->m;
    char route_room[LEAF_ACK_BYTES], reply_room[LEAF_ACK_BYTES];
    struct text route = message_route(m), reply = m->reply;
    size_t bytes = m->header.bytes + m->body.bytes;
    if (link->state != LEAF_ACTIVE) return false;
    if (link->payload_bytes_max != 0 && bytes > link->payload_bytes_max) {
        leaf_messages_drop(link, route, "it exceeds the other side's max_payload");
        return false;
    }
    /* A delivery's line also has its stored subject. The other side closes a link at a long line.
     */
    if (route.bytes > LIMIT_SUBJECT_BYTES || reply.bytes > LIMIT_SUBJECT_BYTES ||
        m->subject.bytes > STORED_SUBJECT_BYTES_MAX) {
        leaf_messages_drop(link, route, "its subject or reply subject is too long");
        return false;
    }
    if (!conn_has_space(link->conn, m)) return false;
    if (!link->passes_js) {
        const struct leaf_account *la = link->path->account;
        route = leaf_rules_ack_remove_site(route, link->site, route_room);
        reply = leaf_rules_ack_add_site(la, reply, la->site, reply_room);
    }
    link->leaf->stats.out_msgs++;
    link->leaf->stats.out_bytes += bytes;
    link->path->account->traffic.out_msgs++;
    link->path->account->traffic.out_bytes += bytes;
    put_message(link, lm, route, reply);
    return true;
}

struct worker leaf_messages_worker(const struct leaf_link *link, const struct leaf_message *lm)
{
    struct worker w = {.rank = worker_rank_of(&lm->m, lm->only_watched, (struct text){0})};
    for (struct text groups = lm->groups; groups.bytes != 0;) {
        enum worker_rank rank = worker_rank_of(&lm->m, lm->only_watched, text_cut(&groups, ' '));
        if (rank > w.rank) w.rank = rank;
    }
    if (link == NULL) return w;
    w.sender = link->conn->sender;
    w.limited = !link->dialled && shares_is_limited(link->conn);
    return w;
}

/* The extension of a link that `holds` knows the clients behind the link, and offers them. */
static bool offer(struct leaf_link *link, const struct leaf_message *lm)
{
    struct conn *from = sender_conn(lm->m.from);
    /* The hub now slows the whole link, so it stops ack_wait by itself. */
    if (shares_is_congested(link->conn) && slow_report_is(&lm->m)) return false;
    if (from != NULL) shares_wait_for(from, link->conn);
    bool sent =
        (link->extension != NULL && link->hooks->outgoing(link, lm)) || leaf_send_message(link, lm);
    if (sent && lm->m.search != NULL && !link->holds)
        worker_offer(lm->m.search, leaf_messages_worker(link, lm));
    return sent;
}

bool leaf_messages_send(struct leaf_link *link, const struct leaf_message *lm)
{
    if (lm->m.header.bytes == 0) return offer(link, lm);
    struct leaf_message out = *lm;
    struct slice bytes = {0};
    if (!leaf_trace_out(link, &out.m, &bytes)) return true;
    /* An extension would wait for the answer to a message that is only traced. */
    bool sent = trace_only(out.m.trace) ? leaf_send_message(link, &out) : offer(link, &out);
    slice_release(&bytes);
    return sent;
}

void leaf_send_extension(struct leaf_link *link, struct text words, struct text payload)
{
    struct conn *c = link->conn;
    char size[32];
    CHECK(link->hello != NULL);
    (void)snprintf(size, sizeof size, " %zu\r\n", payload.bytes);
    const struct text parts[] = {TEXT("EXT "), words, text_of(size), payload, TEXT("\r\n")};
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++) {
        if (parts[i].bytes != 0) conn_send(c, parts[i]);
    }
    if (c->out.bytes > link->leaf->o->max_pending) conn_overrun(c);
}

/* ---- in ---- */

static void on_arrived(struct sender *s, const struct message *m, const char *refusal)
{
    struct leaf_link *link = s->conn->link;
    conn_sender_count(s->owner, m, refusal == NULL);
    if (s->owner != s->conn) { /* A client of a front also counts for the link. */
        s->conn->in_msgs++;
        s->conn->in_bytes += m->header.bytes + m->body.bytes;
    }
    link->leaf->stats.in_msgs++;
    link->leaf->stats.in_bytes += m->header.bytes + m->body.bytes;
    struct leaf_traffic *traffic = &leaf_account_of(link->leaf, m->account)->traffic;
    traffic->in_msgs++;
    traffic->in_bytes += m->header.bytes + m->body.bytes;
    if (refusal != NULL) leaf_messages_drop(link, message_route(m), refusal);
}

static void on_answer(struct sender *s, const struct message *m)
{
    struct leaf_link *link = s->conn->link;
    if (leaf_rules_is_request(m->subject)) return; /* The other side would carry it out. */
    if (link->state == LEAF_ACTIVE && leaf_may_send(link, m->subject, (struct text){0}))
        (void)leaf_messages_send(link, &(struct leaf_message){.m = *m});
}

const struct sender_ops leaf_messages_sender = {.arrived = on_arrived,
                                                .answer = on_answer,
                                                .pause = conn_sender_pause,
                                                .stall = conn_sender_stall,
                                                .logged = conn_sender_logged};

/* Returns why the message is dropped, or NULL. */
static const char *message_wrong(struct leaf_link *link, const struct message *m)
{
    if (m->subject.bytes > LIMIT_SUBJECT_BYTES || m->reply.bytes > LIMIT_SUBJECT_BYTES ||
        m->deliver.bytes > LIMIT_SUBJECT_BYTES)
        return "its subject or reply subject is too long";
    if (!link->dialled && m->header.bytes + m->body.bytes > link->conn->limits.payload_bytes)
        return "it exceeds max_payload";
    /* The system's services read `subject`, which the permissions below do not cover. */
    if (text_starts(m->deliver, TEXT("$SYS.REQ."))) return "a consumer's delivery is no request";
    if (!leaf_rules_may_receive(link, message_route(m)))
        return "the link may not carry this subject";
    return NULL;
}

void leaf_receive_message(struct leaf_link *link, const struct leaf_message *lm)
{
    struct leaf *l = link->leaf;
    struct conn *c = link->conn;
    char subject_room[LEAF_ACK_BYTES], reply_room[LEAF_ACK_BYTES];
    if (link->state != LEAF_ACTIVE) return;
    struct message m = lm->m;
    m.account = c->account;
    if (m.from == NULL) m.from = c->sender;
    const char *wrong = message_wrong(link, &m);
    const struct leaf_account *la = link->path->account;
    if (!link->passes_js) {
        m.subject = leaf_rules_ack_remove_site(m.subject, la->site, subject_room);
        m.reply = leaf_rules_ack_add_site(la, m.reply, link->site, reply_room);
    }
    /* A front in lame duck mode passes these on to its clients' next front (core/answers.h). */
    m.answer = link->passes_js && link->to_hub && text_starts(message_route(&m), TEXT("_INBOX"));
    bool grouped = link->to_hub && l->o->cluster_name != NULL && !BUG(LEAF_SHARED_ALWAYS);
    const struct router_inbound in = {.groups = lm->groups,
                                      .local = link->to_hub,
                                      .shared =
                                          !grouped || text_has_word(lm->groups, text_of(la->group)),
                                      .alone = lm->alone};
    struct ingress_arrival arrival = {.refusal = wrong, .inbound = &in};
    if (m.header.bytes != 0) leaf_trace_in(link, &m, &arrival);
    ingress_publish(c->listener->o.ingress, &m, &arrival);
}

static void take_stored_subject(struct message *m)
{
    if (!text_starts(m->reply, TEXT("$JS.ACK."))) return;
    for (size_t i = 0, dots = 0; i + 1 < m->reply.bytes; i++) {
        dots += m->reply.at[i] == '.';
        if (m->reply.at[i] != '@' || dots < ACK_DOTS) continue;
        m->deliver = m->subject;
        m->subject = (struct text){.at = m->reply.at + i + 1, .bytes = m->reply.bytes - i - 1};
        m->reply.bytes = i;
        return;
    }
}

void leaf_messages_tell_behind(struct conn *c)
{
    bool behind = c->ahead.queue.bytes > (c->share.behind ? BEHIND_BYTES / 2 : BEHIND_BYTES);
    if (behind == c->share.behind || c->dialled || c->link->hello == NULL) return;
    c->share.behind = behind;
    leaf_send_extension(c->link, LEAF_BEHIND, behind ? TEXT("1") : TEXT("0"));
}

/* Tells a Gannet that has dialled for how many milliseconds this node will read slowly. That node
 * then pauses its own publishers, instead of closing the link as a slow consumer. */
static void tell_slowed(struct leaf_link *link)
{
    struct conn *c = link->conn;
    char digits[24];
    if ((c->paused & (CONN_PAUSE_RATE | CONN_PAUSE_HELD)) == 0) return;
    if (link->dialled || link->hello == NULL || link->state != LEAF_ACTIVE) return;
    uint64_t now_ns = env_mono(link->leaf->env).ns;
    uint64_t until_ns = wheel_pending(&c->share.rate) && c->share.rate.due_ns > now_ns
                            ? c->share.rate.due_ns
                            : now_ns;
    if (until_ns + SLOW_NOTICE_NS / 2 < c->share.slowed.ns) return;
    c->share.slowed.ns = until_ns + SLOW_NOTICE_NS;
    size_t bytes = text_put_u64(digits, (c->share.slowed.ns - now_ns) / NS_PER_MS);
    leaf_send_extension(link, LEAF_SLOW, (struct text){digits, bytes});
}

void leaf_messages_received(struct leaf_link *link, const struct parser_op *op, struct slice owner)
{
    struct conn *c = link->conn;
    struct leaf_message lm = {.m = {.account = c->account,
                                    .subject = op->subject,
                                    .reply = op->reply,
                                    .header = op->header,
                                    .body = op->body,
                                    .owner = owner,
                                    .from = c->sender},
                              .groups = op->queue,
                              .alone = op->alone};
    take_stored_subject(&lm.m);
    (link->extension != NULL ? link->hooks->incoming : leaf_receive_message)(link, &lm);
    conn_published(c);
    c->ahead.for_link = !link->dialled && link->extension == NULL;
    tell_slowed(link);
    leaf_messages_tell_behind(c);
}
