/* deliver_send.c - the role of the client's node: sends committed deliveries to its clients. */
#include "broker/js/consumer/deliver_send.h"

#include <string.h>

#include "broker/js/common/peer_messages.h"
#include "broker/js/common/suspend.h"
#include "broker/js/consumer/ack.h"
#include "broker/js/consumer/ack_extend.h"
#include "broker/js/consumer/ack_report.h"
#include "broker/js/consumer/pin.h"
#include "broker/js/consumer/pull.h"
#include "broker/js/consumer/pull_queue.h"
#include "broker/js/consumer/push.h"
#include "broker/js/consumer/recall.h"
#include "broker/js/consumer/redeliver.h"
#include "broker/js/consumer/unreadable.h"
#include "store/base/codec/header.h"
#include "store/base/err.h"

#define DELIVER_DIGITS 16 /* that a reply subject may have more than were weighed */

int deliver_read(struct js_consumer *jc, stream_seq seq, struct store_msg *m)
{
    return store_get(jc->consumer->stream->store, seq, &jc->cursor, m);
}

/* ---- on its way to the client ---- */

static size_t put_number(char *to, uint64_t v)
{
    to[0] = '.';
    return 1 + text_put_u64(to + 1, v);
}

/* $JS.ACK.<stream>.<consumer>.<deliveries>.<sseq>.<cseq>.<ts>.<pending> */
static struct text deliver_reply(const struct js_consumer *jc,
                                 const struct store_msg *m,
                                 const struct state_item *it,
                                 char *room)
{
    size_t n = jc->ack_head.bytes;
    memcpy(room, jc->ack_head.at, n);
    n += text_put_u64(room + n, it->deliveries);
    n += put_number(room + n, m->seq);
    n += put_number(room + n, it->cseq);
    n += put_number(room + n, (uint64_t)m->time_ns);
    n += put_number(room + n, it->pending);
    return (struct text){.at = room, .bytes = n};
}

#define PIN_KEY "Nats-Pin-Id"

/* Headers as stored and who is pinned; headers only: Nats-Msg-Size in the place of the payload. */
static size_t deliver_more_headers(struct engine *e, struct message *m, bool bare, struct text pin)
{
    struct writer w;
    writer_init(&w, m->header.bytes + 64);
    header_extend(&w, m->header);
    if (pin.bytes != 0) header_put_line(&w, PIN_KEY, pin);
    if (bare) {
        header_put_number(&w, "Nats-Msg-Size", m->body.bytes);
        m->body = (struct text){0};
    }
    writer_put(&w, "\r\n", 2);
    m->header = writer_all(&w);
    m->owner = (struct slice){0};
    size_t delivered = router_publish(e->o.router, m);
    writer_free(&w);
    return delivered;
}

static size_t deliver_pin_bytes(const struct store_msg *m)
{
    return strlen(PIN_KEY ": \r\n") + JS_PIN_BYTES + (m->header.bytes == 0 ? 12 : 0);
}

bool deliver_send(struct js_consumer *jc,
                  const struct store_msg *m,
                  const struct state_item *it,
                  const struct deliver_to *to,
                  int64_t *bytes)
{
    struct engine *e = jc->engine;
    char reply[JS_REPLY_BYTES];
    struct worker_search search = {.wanted = ack_extend_wants_worker(jc->consumer),
                                   .accepts_onlooker = to->accepts_onlooker};
    struct message out = {.account = to->account,
                          .search = consumer_tracks(jc->consumer) ? &search : NULL,
                          .subject = m->subject,
                          .reply = deliver_reply(jc, m, it, reply),
                          .header = m->header,
                          .body = m->body,
                          .placed = jc->push && !jc->consumer->local,
                          .deliver = to->subject,
                          .holder = to->holder,
                          .group = jc->consumer->config.deliver_group};
    *bytes = (int64_t)(out.subject.bytes + out.reply.bytes + out.header.bytes + out.body.bytes);
    jc->client.sent_at = env_mono(e->o.env);
    bool bare = jc->consumer->config.headers_only;
    struct text pin = text_of(to->pin);
    if (pin.bytes != 0) *bytes += (int64_t)deliver_pin_bytes(m);
    size_t receivers = bare || pin.bytes != 0 ? deliver_more_headers(e, &out, bare, pin)
                                              : router_publish(e->o.router, &out);
    if (receivers == 0 || worker_only_watched(&search)) return false;
    ack_extend_sent(jc, it, search.best);
    return true;
}

int64_t
deliver_bytes(const struct js_consumer *jc, const struct store_msg *m, const struct state_item *it)
{
    char reply[JS_REPLY_BYTES];
    size_t body = jc->consumer->config.headers_only ? 0 : m->body.bytes;
    return (int64_t)(m->subject.bytes + deliver_reply(jc, m, it, reply).bytes + m->header.bytes +
                     body + (pin_used(jc) ? deliver_pin_bytes(m) : 0));
}

/* ---- applied ---- */

/* What had to wait for its message may be acked by now, or somebody else's: E_NOTFOUND. */
static int deliver_item(struct js_consumer *jc, const struct state_item *it, struct store_msg *m)
{
    struct consumer *c = jc->consumer;
    if (jc->client.held != NULL && consumer_tracks(c)) {
        struct consumer_pending p;
        if (!pending_find(&c->pending, it->sseq, &p) || p.cseq != it->cseq) return E_NOTFOUND;
    }
    return deliver_read(jc, it->sseq, m);
}

/* The client heard that its request is over, and may listen no more: what won't be sent again isn't
 * for it. */
static bool deliver_too_late(const struct js_consumer *jc,
                             const struct pull_request *p,
                             const struct state_item *it)
{
    const struct consumer *c = jc->consumer;
    int64_t max = c->config.max_deliver;
    if (c->config.ack_policy == ACK_POLICY_NONE) return pull_over(p) && consumer_tracks(c);
    return pull_over(p) && max > 0 && it->deliveries >= (uint64_t)max &&
           state_level(jc->engine->o.state) >= LEVEL_UNSENT;
}

/* The leader weighed another message where apply went on with what came next. And it knew some
 * numbers of the reply subject only about. */
static bool deliver_too_big(const struct js_consumer *jc,
                            const struct pull_request *p,
                            const struct store_msg *m,
                            const struct state_item *it)
{
    int64_t room = pull_room(p);
    return room != INT64_MAX && deliver_bytes(jc, m, it) > room + DELIVER_DIGITS;
}

/* Returns how many of the items are dealt with: less than all when the next one can't be read. */
static size_t deliver_out_pull(struct js_consumer *jc, const struct state_delivery *d)
{
    struct pull_request *p = pull_find(jc->engine, d->request);
    if (p == NULL) {
        ack_report_unsent(jc, d->items, d->count);
        engine_frames_pull_end(jc->engine, jc->consumer->id, d->request, false);
        return d->count;
    }
    size_t i = 0;
    bool too_big = false;
    for (; i < d->count && p != NULL; i++) {
        struct deliver_to to;
        struct store_msg m;
        int64_t bytes = 0;
        if (!pull_address(p, &to) || deliver_too_late(jc, p, &d->items[i])) break;
        jc->client.no_room = jc->cursor.patient && pull_waits_for_room(p);
        if (jc->client.no_room) return i;
        /* Gone meanwhile, and out of pending too: the request goes on, pull_tick tells the leader.
         */
        int rc = deliver_item(jc, &d->items[i], &m);
        if (rc == E_NOTFOUND) continue;
        if (rc != 0) return i;
        too_big = deliver_too_big(jc, p, &m, &d->items[i]);
        if (too_big) break;
        if (deliver_send(jc, &m, &d->items[i], &to, &bytes)) {
            ack_sent(jc, d->items[i].sseq);
        } else {
            ack_report_unsent(jc, d->items + i, 1);
        }
        pull_sent(p, bytes);
        p = pull_find(jc->engine, d->request);
    }
    if (i < d->count) ack_report_unsent(jc, d->items + i, d->count - i);
    if (too_big) pull_withdraw(p, PULL_TOO_BIG);
    return d->count;
}

static size_t deliver_out_push(struct js_consumer *jc, const struct state_delivery *d)
{
    const struct deliver_to to = {.account = jc->stream->account,
                                  .subject = jc->consumer->config.deliver_subject,
                                  .holder = d->holder};
    for (size_t i = 0; i < d->count; i++) {
        struct store_msg m;
        int64_t bytes = 0;
        jc->client.no_room = jc->cursor.patient && push_waits_for_holder(jc, d->holder);
        if (jc->client.no_room) {
            push_sent_all(jc);
            return i;
        }
        int rc = deliver_item(jc, &d->items[i], &m);
        if (rc == E_NOTFOUND) continue;
        if (rc != 0) return i;
        if (!deliver_send(jc, &m, &d->items[i], &to, &bytes)) {
            ack_report_unsent(jc, d->items + i, d->count - i);
            break;
        }
        push_sent(jc, bytes);
    }
    /* Messages that can't be held were sent in any case, but the next ones can wait. */
    if (!jc->cursor.patient) (void)push_waits_for_room(jc);
    push_sent_all(jc);
    return d->count;
}

size_t deliver_out(struct js_consumer *jc, const struct state_delivery *d)
{
    jc->client.no_room = false;
    if (d->holder != 0 && !recall_serves(jc->engine, d->holder)) {
        ack_report_unsent(jc, d->items, d->count);
        return d->count;
    }
    return jc->push ? deliver_out_push(jc, d) : deliver_out_pull(jc, d);
}

/* Requests carry the target's incarnation: what a log replays after a restart was sent before it.
 */
static bool deliver_ours(const struct js_consumer *jc, const struct state_delivery *d)
{
    const struct engine *e = jc->engine;
    return d->target == e->o.self &&
           (jc->push ? d->request : d->request >> PULL_ID_BITS) == e->boots;
}

bool deliver_current(const struct js_consumer *jc)
{
    const struct consumer_config *c = &jc->consumer->config;
    if (c->ack_policy == ACK_POLICY_NONE || c->ack_policy == ACK_POLICY_FLOW) return true;
    uint64_t since = env_mono(jc->engine->o.env).ns - jc->engine->read_at.ns;
    return since < (uint64_t)c->ack_wait_ns / 2;
}

void deliver_applied(struct js_consumer *jc, const struct state_delivery *d)
{
    struct engine *e = jc->engine;
    bool suspended = suspend_applies(e, suspend_delivery(jc));
    if (e->leads && !suspended) redeliver_delivered(jc, d->items, d->count);
    if (!deliver_ours(jc, d)) {
        /* The leader has not heard yet that the front has come here. Its former node may be dead.
         */
        if (d->holder != 0 && recall_serves(e, d->holder))
            ack_report_unsent(jc, d->items, d->count);
        return;
    }
    jc->active = env_mono(e->o.env);
    /* Without acks, apply takes it out of such a stream right behind this: now or never. */
    const struct consumer *c = jc->consumer;
    jc->cursor.patient = consumer_tracks(c) || c->stream->config.retention == RETENTION_LIMITS;
    bool sends = !suspended && jc->client.held == NULL && deliver_current(jc);
    size_t out = sends ? deliver_out(jc, d) : 0;
    jc->cursor.patient = true;
    if (out < d->count && !unreadable_hold(jc, d, out))
        ack_report_unsent(jc, d->items + out, d->count - out);
    if (jc->consumer->num_pending == 0) store_cursor_close(&jc->cursor);
    store_cursor_rest(&jc->cursor);
}
