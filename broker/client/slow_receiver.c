/* slow_receiver.c - see slow_receiver.h.
 *
 * A delivery does not show whether its consumer wants acks, or still exists. So the list also has
 * deliveries that will never be acknowledged. They are cheap: consecutive ones form one run, an
 * idle consumer gets few reports, and the least recently used consumer is forgotten first. */
#include "broker/client/slow_receiver.h"

#include <stdlib.h>
#include <string.h>

#include "broker/account/ack_subject.h"
#include "broker/account/subject.h"
#include "broker/client/conn.h"
#include "broker/core/slow_report.h"
#include "store/base/array.h"

#define PERIODS_HELD 3 /* A report holds for this many times the period between reports. */
#define PERIOD_NS_MIN (200 * NS_PER_MS)
#define PERIOD_NS_MAX (SLOW_REPORT_HOLDS_NS_MAX / PERIODS_HELD)
#define IDLE_PARTS 16 /* The period is a consumer's idle time divided by this. */
#define RUN_BYTES 40  /* The most that a run takes in a report. */
#define RUN_GROWS_NS (60 * NS_PER_S)
#define SLOW_RUNS_MAX 8192      /* For one consumer of a connection. */
#define SLOW_CONSUMERS_MAX 1024 /* For one connection. */
#define SLOW_BYTES_MAX MIB(1)   /* For one connection. */

struct timed_run {
    struct slow_report_run run;
    struct mono since; /* The time of its first delivery. */
};

/* One consumer's unacknowledged deliveries to the connection. */
struct owed_acks {
    struct list_node node;
    struct timed_run *runs; /* The oldest comes first. */
    size_t count, max;
    struct mono used; /* The time of the last delivery or ack. */
    struct mono reported;
    struct text subject; /* The subject of its reports, which follows the struct. */
};

struct slow_receiver {
    struct conn *conn;
    struct account *account;
    struct map by_head;    /* By the ack subject without its numbers. */
    struct list consumers; /* The least recently used comes first. */
    size_t bytes;
    struct wheel_entry timer;
    struct mono checked; /* The timer's last expiry. */
};

/* ---- consumers ---- */

static struct text owed_head(const void *value)
{
    const struct owed_acks *o = value;
    return (struct text){o->subject.at, o->subject.bytes - SLOW_REPORT_NUMBERS.bytes};
}

static struct owed_acks *owed_new(struct slow_receiver *s, struct text head)
{
    size_t bytes = head.bytes + SLOW_REPORT_NUMBERS.bytes;
    struct owed_acks *o = check_alloc(sizeof *o + bytes);
    char *to = (char *)(o + 1);
    o->subject = (struct text){to, bytes};
    (void)text_copy_to(&to, head);
    (void)text_copy_to(&to, SLOW_REPORT_NUMBERS);
    map_put(&s->by_head, o);
    s->bytes += bytes;
    return o;
}

static void owed_free(struct slow_receiver *s, struct owed_acks *o)
{
    s->bytes -= o->subject.bytes + o->max * sizeof *o->runs;
    (void)map_take(&s->by_head, owed_head(o));
    list_remove(&o->node);
    free(o->runs);
    free(o);
}

static void insert_run(struct slow_receiver *s, struct owed_acks *o, size_t at, struct timed_run t)
{
    size_t max_before = o->max;
    ARRAY_ROOM(o->runs, o->max, o->count + 1, 2);
    s->bytes += (o->max - max_before) * sizeof t;
    memmove(o->runs + at + 1, o->runs + at, (o->count++ - at) * sizeof t);
    o->runs[at] = t;
}

static void remove_runs(struct owed_acks *o, size_t at, size_t count)
{
    CHECK(at + count <= o->count);
    o->count -= count;
    memmove(o->runs + at, o->runs + at + count, (o->count - at) * sizeof *o->runs);
}

/* Marks the consumer as used, and applies the limits. May free it. */
static void owed_changed(struct slow_receiver *s, struct owed_acks *o)
{
    o->used = env_mono(s->conn->listener->o.env);
    list_remove(&o->node);
    list_push_back(&s->consumers, &o->node);
    if (o->count == SLOW_RUNS_MAX) remove_runs(o, 0, SLOW_RUNS_MAX / 64);
    if (o->count == 0) owed_free(s, o);
    while (s->bytes > SLOW_BYTES_MAX || s->by_head.count > SLOW_CONSUMERS_MAX)
        owed_free(s, CONTAINER_OF(list_first(&s->consumers), struct owed_acks, node));
}

/* ---- reports ---- */

static void send_reports(struct slow_receiver *s, const struct owed_acks *o, uint64_t holds_ns)
{
    uint8_t room[SLOW_REPORT_BYTES_MAX];
    for (size_t i = 0; i < o->count;) {
        struct writer w = writer_over(room, sizeof room);
        slow_report_begin(&w, holds_ns);
        while (i < o->count && w.bytes + RUN_BYTES < sizeof room)
            slow_report_put(&w, o->runs[i++].run);
        const struct message m = {
            .account = s->account, .subject = o->subject, .body = writer_all(&w)};
        (void)router_publish(s->conn->listener->o.router, &m);
    }
}

/* May free the consumer. */
static void report_if_due(struct slow_receiver *s, struct owed_acks *o, struct mono now)
{
    uint64_t period_ns = (now.ns - o->used.ns) / IDLE_PARTS;
    size_t expired = 0;
    if (period_ns > PERIOD_NS_MAX) period_ns = PERIOD_NS_MAX;
    if (now.ns - o->reported.ns < period_ns) return;
    if (period_ns < PERIOD_NS_MIN) period_ns = PERIOD_NS_MIN;
    o->reported = now;
    while (expired < o->count && now.ns - o->runs[expired].since.ns > RATE_LIMIT_EXTENDS_NS)
        expired++;
    remove_runs(o, 0, expired);
    send_reports(s, o, PERIODS_HELD * period_ns);
    if (o->count == 0) owed_free(s, o);
}

static void on_timer(struct wheel_entry *timer)
{
    struct slow_receiver *s = CONTAINER_OF(timer, struct slow_receiver, timer);
    const struct conn *c = s->conn;
    bool slowed = c->sender->slowed_until.ns >= s->checked.ns;
    s->checked = env_mono(c->listener->o.env);
    if (!slowed || c->state >= CONN_ENDING || c->account != s->account) return;
    LIST_FOREACH_SAFE (struct owed_acks, o, &s->consumers, node) {
        report_if_due(s, o, s->checked);
    }
    wheel_start_in(c->listener->wheel, timer, PERIOD_NS_MIN);
}

void slow_receiver_paused(struct conn *c)
{
    struct slow_receiver *s = c->share.receiver;
    if (s != NULL && !wheel_pending(&s->timer))
        wheel_start_in(c->listener->wheel, &s->timer, NS_PER_MS);
}

/* ---- deliveries and acks ---- */

/* Returns the subject without its numbers, or an empty text if it names no delivery. */
static struct text parse_head(struct text subject, struct ack_subject *ack)
{
    if (!text_starts(subject, TEXT("$JS.ACK.")) || !ack_subject_parse(subject, ack) ||
        ack->sseq == 0)
        return (struct text){0};
    return (struct text){subject.at, (size_t)(ack->consumer.at - subject.at) + ack->consumer.bytes};
}

static struct slow_receiver *receiver_of(struct conn *c)
{
    struct slow_receiver *s = c->share.receiver;
    if (s != NULL && s->account == c->account) return s;
    slow_receiver_free(c);
    s = c->share.receiver = check_alloc(sizeof *s);
    s->conn = c;
    s->account = c->account;
    s->timer.cb = on_timer;
    s->checked = env_mono(c->listener->o.env);
    map_init(&s->by_head, env_random(c->listener->o.env), owed_head);
    list_init(&s->consumers);
    if (c->sender->slowed_until.ns >= s->checked.ns) slow_receiver_paused(c);
    return s;
}

static bool continues(const struct timed_run *t, const struct timed_run *next)
{
    return t->run.last.cseq != UINT64_MAX && next->run.first.cseq == t->run.last.cseq + 1 &&
           next->run.first.sseq > t->run.last.sseq && next->since.ns - t->since.ns < RUN_GROWS_NS;
}

/* Returns true for a client that is no worker, and so must not delay redeliveries. A worker's inbox
 * may end in a wildcard, but only after a prefix and a token of its own. */
static bool looks_on(const struct sub *sub, const struct message *m)
{
    const struct sender *s = sub->conn->sender;
    for (size_t i = 0; i < 2; i++) {
        struct text token = subject_token_at(sub->subject, i);
        if (token.bytes != 0 && !subject_is_literal(token)) return true;
    }
    return s->grants == NULL && !permissions_publish(s->rights, m->reply);
}

void slow_receiver_delivered(struct conn *c, const struct sub *sub, const struct message *m)
{
    struct ack_subject ack;
    bool own = m->receiver != NULL && m->from == NULL; /* This node's engine sees the pauses. */
    if (m->reply.bytes == 0 || own || c->dialled || !shares_is_limited(c)) return;
    struct text head = parse_head(m->reply, &ack);
    if (head.bytes == 0 || (sub != NULL && looks_on(sub, m))) return;
    struct slow_receiver *s = receiver_of(c);
    struct owed_acks *o = map_get(&s->by_head, head);
    const struct timed_run one = {.run = {{ack.cseq, ack.sseq}, {ack.cseq, ack.sseq}},
                                  .since = env_mono(c->listener->o.env)};
    if (o == NULL) o = owed_new(s, head);
    if (o->count != 0 && continues(&o->runs[o->count - 1], &one)) {
        o->runs[o->count - 1].run.last = one.run.last;
    } else {
        insert_run(s, o, o->count, one);
    }
    owed_changed(s, o);
}

static bool contains(const struct slow_report_run *run, const struct ack_subject *ack)
{
    return run->first.cseq <= ack->cseq && ack->cseq <= run->last.cseq &&
           run->first.sseq <= ack->sseq && ack->sseq <= run->last.sseq;
}

/* Replaces a run by its parts before and after the acknowledged delivery. */
static void
split_run(struct slow_receiver *s, struct owed_acks *o, size_t at, const struct ack_subject *ack)
{
    struct timed_run before = o->runs[at], after = before;
    bool has_before = before.run.first.cseq < ack->cseq && before.run.first.sseq < ack->sseq;
    bool has_after = after.run.last.cseq > ack->cseq && after.run.last.sseq > ack->sseq;
    before.run.last.cseq = ack->cseq - 1;
    before.run.last.sseq = ack->sseq - 1;
    after.run.first.cseq = ack->cseq + 1;
    after.run.first.sseq = ack->sseq + 1;
    o->runs[at] = has_before ? before : after;
    if (has_before && has_after) insert_run(s, o, at + 1, after);
    if (!has_before && !has_after) remove_runs(o, at, 1);
}

void slow_receiver_published(struct conn *c, const struct message *m)
{
    struct slow_receiver *s = c->share.receiver;
    struct ack_subject ack;
    if (s == NULL) return;
    struct text head = parse_head(m->subject, &ack);
    struct owed_acks *o = head.bytes == 0 ? NULL : map_get(&s->by_head, head);
    if (o == NULL || ack_payload_parse(m->body, &(struct text){0}) == ACK_PAYLOAD_PROGRESS) return;
    size_t at = 0;
    while (at < o->count && !contains(&o->runs[at].run, &ack))
        at++;
    if (at < o->count) split_run(s, o, at, &ack);
    owed_changed(s, o);
}

void slow_receiver_free(struct conn *c)
{
    struct slow_receiver *s = c->share.receiver;
    if (s == NULL) return;
    LIST_FOREACH_SAFE (struct owed_acks, o, &s->consumers, node) {
        owed_free(s, o);
    }
    CHECK_EQ(s->bytes, 0);
    wheel_stop(&s->timer);
    map_free(&s->by_head);
    free(s);
    c->share.receiver = NULL;
}
