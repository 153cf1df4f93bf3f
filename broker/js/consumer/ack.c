/* ack.c - acks of clients: $JS.ACK subjects with their payloads (9.1).
 *
 * Plain acks of one turn gather per consumer and become one command; the other kinds are rare and
 * go at once. Who sent a reply subject gets an empty message when the command is applied: a double
 * ack is durable. A sequence that isn't pending any more is answered alike; one of a consumer that
 * is gone isn't. */
#include <stdlib.h>
#include <string.h>

#include "broker/account/ack_subject.h"
#include "broker/core/unacked/slow_report.h"
#include "broker/js/common/advisory.h"
#include "broker/js/common/reply_note.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/ack.h"
#include "broker/js/consumer/ack_extend.h"
#include "broker/js/consumer/pull.h"
#include "broker/js/stream/early_acks.h"
#include "broker/js/stream/pressure.h"
#include "store/base/array.h"
#include "store/base/duration.h"
#include "store/base/json_in.h"
#include "store/messages/store_prepare.h"

#define ACK_COMMAND_SEQS 8192 /* of one command */
#define ACK_COMMAND_PAGES 64  /* About how many pages of pending.h one command changes. */
#define ACK_PAGE_SEQS 256     /* Acks that are so far apart count as being in different pages. */
#define ACK_COLD_MAX 128      /* So many acks that need a read are proposed together. */
#define ACK_NEAR_SEQS 16      /* Acks that are so close count as sharing a read. */
#define ACK_REASON_BYTES UINT16_MAX /* of a +TERM: what the command can carry; the rest is cut */

struct ack_reply {
    struct list_node node;
    struct account *account;
    uint16_t ticket; /* reply_note.h */
    struct text to;  /* Stored after the struct. */
};
/* Who waits for one command. */
struct ack_batch {
    struct proposal proposal;
    struct js_consumer *consumer;
    struct list replies;
    bool naked; /* This is a NAK that pull requests come behind. */
    struct front_request *request;
    struct command_ack all; /* Continues a large ack of all. */
};

/* ---- answers ---- */

/* Adds the message's reply subject, if there is a message and it has one. */
static void reply_add(struct engine *e, struct list *replies, const struct message *m)
{
    if (m == NULL || m->reply.bytes == 0) return;
    struct ack_reply *r = check_alloc(sizeof *r + m->reply.bytes);
    r->account = m->account;
    r->ticket = reply_note_begin(e, m);
    r->to = (struct text){memcpy(r + 1, m->reply.at, m->reply.bytes), m->reply.bytes};
    list_push_back(replies, &r->node);
}

/* Not confirmed: the consumer went first. Its message may stay for the next one, so silence. */
static void replies_end(struct engine *e, struct list *replies, bool confirmed)
{
    LIST_DRAIN (struct ack_reply, r, replies, node) {
        if (e->started && confirmed) engine_reply(e, r->account, r->to, TEXT(""));
        reply_note_end(e, r->ticket);
        free(r);
    }
}

static void ack_batch_done(struct proposal *p, const void *result)
{
    struct ack_batch *b = CONTAINER_OF(p, struct ack_batch, proposal);
    struct engine *e = b->consumer->engine;
    const struct apply_result *r = result;
    if (e->started && r->rest.from != 0) { /* A large ack of all takes several commands. */
        entry_put_ack(propose_open(e->o.group, 80), &b->all, &r->rest.from);
        propose_close_piece(e->o.group, p);
        return;
    }
    replies_end(e, &b->replies, r->error == JS_OK && !front_request_ended(b->request));
    front_request_release(b->request);
    if (b->naked) pull_naked(b->consumer);
    engine_consumer_release(b->consumer);
    free(b);
}

/* ---- commands ---- */

static void ack_propose(struct js_consumer *jc,
                        struct command_ack c,
                        const stream_seq *seqs,
                        struct list *replies,
                        struct front_request *request)
{
    struct engine *e = jc->engine;
    bool at_once = c.kind == ACK_NAK && c.delay_ns == 0;
    jc->client.naks += at_once;
    c.stream = jc->consumer->stream->id;
    c.consumer = jc->consumer->id;
    entry_put_ack(propose_open(e->o.group, 64 + c.reason.bytes + 10 * (size_t)c.seq_count), &c,
                  seqs);
    front_request_tag(request, e->o.group, 1);
    bool parts = ack_policy_all(jc->consumer->config.ack_policy) &&
                 jc->consumer->stream->config.retention != RETENTION_LIMITS;
    if (list_empty(replies) && !at_once && !parts && request == NULL) { /* Nobody waits. */
        propose_close(e->o.group, NULL);
        return;
    }
    struct ack_batch *b = check_alloc(sizeof *b);
    *b = (struct ack_batch){
        .proposal.done = ack_batch_done,
        .consumer = engine_consumer_ref(jc),
        .naked = at_once,
        .request = front_request_ref(request),
        .all = {.stream = c.stream, .consumer = c.consumer, .kind = ACK_ALL, .seq_count = 1}};
    list_init(&b->replies);
    list_splice(&b->replies, replies);
    propose_close(e->o.group, &b->proposal);
    LIST_FOREACH (const struct ack_reply, r, &b->replies, node) {
        if (reply_note_wanted(e, r->ticket)) reply_note_propose(e, r->account, r->to, (struct text){0});
    }
}

/* Ascending, each once: what the command's format wants. */
static size_t seqs_order(stream_seq *seqs, size_t count)
{
    bool ordered = true;
    for (size_t i = 1; i < count && ordered; i++)
        ordered = seqs[i - 1] < seqs[i];
    if (ordered) return count;
    qsort(seqs, count, sizeof *seqs, array_compare_u64);
    size_t kept = 1;
    for (size_t i = 1; i < count; i++) {
        if (seqs[i] != seqs[kept - 1]) seqs[kept++] = seqs[i];
    }
    return kept;
}

/* Keeps the highest of an ack-all consumer's ascending acks, which covers the others, and those of
 * given-up messages, which it doesn't cover. Returns how many are left. */
static size_t ack_all_needed(const struct consumer *c, stream_seq *seqs, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (i + 1 == count || !pending_resident(&c->given_up, seqs[i]) ||
            pending_find(&c->given_up, seqs[i], NULL))
            seqs[kept++] = seqs[i];
    }
    return kept;
}

/* Returns how many of the ascending acks go into one command. Apply may have to read a page for
 * each ack of a large set, and can pause only between commands. */
static size_t command_seqs(const struct consumer *c, const stream_seq *seqs, size_t count)
{
    if (count > ACK_COMMAND_SEQS) count = ACK_COMMAND_SEQS;
    if (c->pending.paged + c->given_up.paged <= ACK_COMMAND_PAGES) return count;
    uint64_t distance = 0;
    size_t n = 1;
    for (; n < count && distance < (uint64_t)ACK_COMMAND_PAGES * ACK_PAGE_SEQS; n++) {
        uint64_t gap = seqs[n] - seqs[n - 1];
        distance += gap < ACK_PAGE_SEQS ? gap : ACK_PAGE_SEQS;
    }
    return n;
}

void ack_flush(struct js_consumer *jc)
{
    struct js_acks *a = &jc->client.acks;
    if (jc->consumer == NULL || a->count == 0) return;
    bool all = ack_policy_all(jc->consumer->config.ack_policy);
    size_t count = seqs_order(a->seqs, a->count);
    struct list none;
    list_init(&none);
    if (all) count = ack_all_needed(jc->consumer, a->seqs, count);
    for (size_t at = 0, n; at < count; at += n) {
        n = command_seqs(jc->consumer, a->seqs + at, count - at);
        struct command_ack c = {.kind = all ? ACK_ALL : ACK_ACK, .seq_count = (uint32_t)n};
        ack_propose(jc, c, a->seqs + at, at + n == count ? &a->replies : &none, NULL);
    }
    a->count = 0;
}

void ack_free(struct js_consumer *jc)
{
    replies_end(jc->engine, &jc->client.acks.replies, false);
    free(jc->client.acks.seqs);
    jc->client.acks.seqs = NULL;
    jc->client.acks.count = jc->client.acks.max = 0;
}

void ack_gather(struct js_consumer *jc, stream_seq seq, const struct message *m)
{
    struct js_acks *a = &jc->client.acks;
    ARRAY_ROOM(a->seqs, a->max, a->count + 1, 64);
    a->seqs[a->count++] = seq;
    reply_add(jc->engine, &a->replies, m);
    if (list_linked(&jc->in_acks)) return;
    list_push_back(&jc->engine->dirty_acks, &jc->in_acks);
    engine_wake(jc->engine);
}

static void
ack_one(struct js_consumer *jc, struct command_ack c, stream_seq seq, const struct message *m)
{
    struct list replies;
    list_init(&replies);
    c.seq_count = 1;
    reply_add(jc->engine, &replies, m);
    ack_propose(jc, c, &seq, &replies, m != NULL ? m->request : NULL);
}

/* A command has one tag, so the acks of fronts are not gathered. */
static void ack_plain(struct js_consumer *jc, stream_seq seq, const struct message *m)
{
    if (m->request != NULL) {
        ack_one(jc, (struct command_ack){.kind = ACK_ACK}, seq, m);
    } else {
        ack_gather(jc, seq, m);
    }
}

void ack_sent(struct js_consumer *jc, stream_seq seq)
{
    const struct consumer *c = jc->consumer;
    if (c != NULL && c->config.ack_policy == ACK_POLICY_NONE && consumer_tracks(c))
        ack_gather(jc, seq, NULL);
}

/* ---- payloads ---- */

struct nak_body {
    int64_t delay;
};
static const struct json_in_field nak_fields[] = {JSON_IN(nak_body, delay, I64)};
static const struct json_in_table nak_table = JSON_IN_TABLE(nak_body, nak_fields);

static int64_t nak_delay(struct text argument)
{
    struct nak_body b = {0};
    struct arena j = {0};
    if (argument.bytes == 0) return 0;
    if (argument.at[0] != '{')
        return duration_parse(argument, &b.delay) && b.delay > 0 ? b.delay : 0;
    if (json_in_decode(&j, argument, &nak_table, &b, NULL) != 0) b.delay = 0;
    arena_free(&j);
    return b.delay > 0 ? b.delay : 0;
}

static void ack_take(struct js_consumer *jc, const struct ack_subject *s, const struct message *m)
{
    struct text argument;
    enum ack_payload payload = ack_payload_parse(m->body, &argument);
    if (payload != ACK_PAYLOAD_UNKNOWN)
        ack_extend_acked(jc, s, m->from, payload == ACK_PAYLOAD_PROGRESS);
    switch (payload) {
    case ACK_PAYLOAD_ACK:
        advisory_ack(jc, s->sseq);
        ack_plain(jc, s->sseq, m);
        return;
    case ACK_PAYLOAD_NEXT:
        ack_plain(jc, s->sseq, &(struct message){.request = m->request});
        if (m->reply.bytes != 0) pull_request(jc, m->account, m->reply, argument, m->request);
        return;
    case ACK_PAYLOAD_NAK:
        advisory_nak(jc, s->sseq);
        ack_one(jc, (struct command_ack){.kind = ACK_NAK, .delay_ns = nak_delay(argument)}, s->sseq,
                m);
        return;
    case ACK_PAYLOAD_PROGRESS:
        ack_one(jc, (struct command_ack){.kind = ACK_PROGRESS}, s->sseq, m);
        return;
    case ACK_PAYLOAD_TERM:
        if (argument.bytes > ACK_REASON_BYTES) argument.bytes = ACK_REASON_BYTES;
        ack_one(jc, (struct command_ack){.kind = ACK_TERM, .reason = argument}, s->sseq, m);
        return;
    case ACK_PAYLOAD_UNKNOWN:
        return;
    }
}

/* Returns true if apply will have to read for this ack, and not for the one before it as well. */
static bool ack_is_cold(struct js_consumer *jc, stream_seq seq)
{
    const struct consumer *c = jc->consumer;
    stream_seq before = jc->client.acks.last;
    jc->client.acks.last = seq;
    if ((seq > before ? seq - before : before - seq) <= ACK_NEAR_SEQS) return false;
    if (c->pending.evicted != 0 && !pending_resident(&c->pending, seq)) return true;
    return c->stream->config.retention != RETENTION_LIMITS &&
           !store_message_resident(c->stream->store, seq);
}

/* Holds the client back like a publisher, so that its acks don't queue in front of other clients. */
static void ack_weigh(struct js_consumer *jc, stream_seq seq, const struct message *m)
{
    struct js_acks *a = &jc->client.acks;
    if (!ack_is_cold(jc, seq) || ++a->cold < ACK_COLD_MAX) return;
    a->cold = 0;
    ack_flush(jc);
    pressure_published(jc->engine, m, (size_t)ACK_COLD_MAX * PRESSURE_READ_WEIGHT);
}

/* Answers a front's ack that another node has proposed. An unfinished ack of all is repeated, and
 * so is +NXT, which is a pull too. */
static bool ack_replay(struct engine *e, const struct message *m)
{
    struct session_result kept;
    if (!front_request_result(m->request, &kept) || kept.result.rest.from != 0) return false;
    if (ack_payload_parse(m->body, &(struct text){0}) == ACK_PAYLOAD_NEXT) return false;
    if (kept.result.error == JS_OK) engine_reply(e, m->account, m->reply, TEXT(""));
    return true;
}

/* An ack for a consumer that isn't there, or takes none, has no responder. */
bool ack_deliver(struct js_account *ja, const struct message *m)
{
    struct engine *e = ja->engine;
    struct ack_subject s;
    if (!ack_subject_parse(m->subject, &s)) return false;
    /* Another hash belongs to an equally named consumer behind a leaf link. */
    if (s.account_hash.bytes != 0 && !text_equal(s.account_hash, text_of(ja->name_hash)))
        return false;
    if (ack_replay(e, m)) return true;
    struct consumer *c = api_find_consumer(e, ja, s.stream, s.consumer);
    enum early_acks_verdict verdict = early_acks_judge(ja, m, &s, c, ack_deliver);
    if (verdict != EARLY_ACKS_NOW) return verdict == EARLY_ACKS_LATER;
    if (c == NULL || c->engine == NULL || stream_restoring(c->stream)) return false;
    struct js_consumer *jc = c->engine;
    if (s.sseq == 0) {
        if (slow_report_is(m)) ack_extend_reported(jc, m->body);
        return true;
    }
    jc->active = env_mono(e->o.env);
    if (c->local || c->config.ack_policy == ACK_POLICY_NONE) return false;
    ack_take(jc, &s, m);
    if (jc->consumer != NULL) ack_weigh(jc, s.sseq, m);
    return true;
}
