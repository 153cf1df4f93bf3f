/* pull.c - pull requests of this node's clients (9.2).
 *
 * A request is checked, gets a number, and is told to who decides the consumer's deliveries: the
 * leader, or this node itself. It ends when its batch is sent, at its expiry, when its inbox has no
 * subscriber any more, or by a status from who decides. After a change of leader it is told again:
 * the client notices nothing. One that expired ends behind what was picked for it. Where that takes
 * long it ends before, and stays known for a moment: what still comes is better delivered than
 * sent to somebody else later. So does one whose client is away, which may come back; of both no
 * more are kept than may wait.
 *
 * Who NAKs a message and then asks for the next one gets it again: a request isn't told before the
 * NAKs that came before it are applied. */
#include <stdlib.h>
#include <string.h>

#include "broker/account/subject.h"
#include "broker/core/imports.h"
#include "broker/js/common/engine_read.h"
#include "broker/js/common/front_interest.h"
#include "broker/js/common/peer_messages.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/deliver_send.h"
#include "broker/js/consumer/pin.h"
#include "broker/js/consumer/pull.h"
#include "broker/js/consumer/pull_body.h"
#include "broker/js/consumer/pull_request.h"
#include "broker/js/consumer/recall_guess.h"
#include "broker/js/stream/engine_nobody.h"
#include "broker/js/stream/publish_headers.h"

#define PULL_LINGER_NS (2 * NS_PER_S)
#define PULL_LAST_NS (100 * NS_PER_MS) /* for what was picked before it expired */
/* Without acks a late message is taken back, so short pulls would never get one from slow disks. */
#define PULL_LAST_NO_ACKS_NS (800 * NS_PER_MS)
#define PULL_ABSENT_NS (10 * NS_PER_S) /* a client that reconnects comes back to its requests */
#define PULL_ACCOUNT_BYTES MIB(64) /* The requests of one account, whatever max_waiting is. */

#define TO(state) (1U << PULL_STATE_##state)

/* The legal transitions. A request can be freed in any state. */
static const unsigned pull_transitions[] = {
    [PULL_STATE_WAITING] = TO(EXPIRING) | TO(ABSENT) | TO(LINGERING),
    [PULL_STATE_EXPIRING] = TO(LINGERING),
    [PULL_STATE_ABSENT] = TO(WAITING) | TO(LINGERING),
    [PULL_STATE_LINGERING] = 0,
};

/* ---- statuses ---- */

/* NULL: the request ends without one. */
static const char *const pull_texts[PULL_ENDS] = {
    [PULL_NO_MESSAGES] = "404 No Messages",
    [PULL_TOO_BIG] = "409 Message Size Exceeds MaxBytes",
    [PULL_MAX_WAITING] = "409 Exceeded MaxWaiting",
    [PULL_PENDING] = "408 Requests Pending",
    [PULL_PIN_MISMATCH] = "423 Nats-Pin-Id mismatch",
    [PULL_PIN_LOST] = "423 Nats-Wrong-Pin-Id",
    [PULL_EXPIRED] = "408 Request Timeout",
};

/* With what the request still wanted. */
static void status_pending(struct pull_request *p, const char *status)
{
    engine_status(p->consumer->engine, p->account, p->inbox,
                  "%s\r\nNats-Pending-Messages: %lld\r\nNats-Pending-Bytes: %lld", status,
                  (long long)p->asked.batch, (long long)p->asked.bytes);
}

/* ---- life ---- */

struct pull_request *pull_find(struct engine *e, uint64_t id)
{
    return map_get_u64(&e->pulls, id);
}

/* Returns whether the request is in pulls_over rather than pulls. */
static bool pull_inactive(const struct pull_request *p)
{
    return p->state == PULL_STATE_ABSENT || p->state == PULL_STATE_LINGERING;
}

static size_t *pull_counted(const struct pull_request *p)
{
    struct js_client_role *role = &p->consumer->client;
    return pull_inactive(p) ? &role->over_count : &role->pull_count;
}

static void pull_move(struct pull_request *p, enum pull_state next)
{
    struct js_client_role *role = &p->consumer->client;
    CHECK((pull_transitions[p->state] & (1U << next)) != 0);
    list_remove(&p->in_consumer);
    --*pull_counted(p);
    p->state = next;
    list_push_back(pull_inactive(p) ? &role->pulls_over : &role->pulls, &p->in_consumer);
    ++*pull_counted(p);
}

static size_t pull_bytes(const struct pull_request *p)
{
    return sizeof *p + p->inbox.bytes + p->watch.subject.bytes;
}

static void pull_free(struct pull_request *p)
{
    struct engine *e = p->consumer->engine;
    p->account->pull_bytes -= pull_bytes(p);
    (void)map_take_u64(&e->pulls, p->asked.id);
    list_remove(&p->tie.node);
    front_request_release(p->request);
    list_remove(&p->in_consumer);
    --*pull_counted(p);
    router_unwatch(e->o.router, &p->watch);
    wheel_stop(&p->expiry);
    wheel_stop(&p->heartbeat);
    wheel_stop(&p->absence);
    receivers_cancel(&p->room);
    if (p->held != 0 && p->consumer->consumer != NULL) engine_consumer_dirty(p->consumer);
    p->consumer->active = env_mono(e->o.env);
    engine_consumer_release(p->consumer);
    free(p);
}

static void pull_untell(struct pull_request *p)
{
    struct js_consumer *jc = p->consumer;
    if (jc->consumer == NULL) return;
    if (engine_decides(jc)) {
        pull_queue_remove(jc->engine, jc->engine->o.self, p->asked.id);
    } else {
        engine_frames_pull_end(jc->engine, jc->consumer->id, p->asked.id, false);
    }
}

static void pull_tell_pause(struct pull_request *p)
{
    struct engine *e = p->consumer->engine;
    if (engine_decides(p->consumer)) {
        pull_queue_pause(e, e->o.self, p->asked.id, p->paused);
    } else {
        engine_frames_pull_pause(e, p->asked.id, p->paused);
    }
}

/* A paused request isn't registered anew, since its batch still counts the held messages. */
static void pull_tell(struct pull_request *p)
{
    struct js_consumer *jc = p->consumer;
    if (p->state != PULL_STATE_WAITING) return;
    if (p->paused) {
        pull_tell_pause(p);
    } else if (engine_decides(jc)) {
        pull_queue_add(jc, jc->engine->o.self, &p->asked);
    } else {
        engine_frames_pull(jc->engine, &p->asked);
    }
}

static void pull_finish(struct pull_request *p, enum pull_end end)
{
    const char *status = pull_texts[end];
    if (status != NULL && !pull_over(p)) {
        if (end == PULL_TOO_BIG || end == PULL_PIN_LOST || end == PULL_EXPIRED) {
            status_pending(p, status);
        } else {
            engine_status(p->consumer->engine, p->account, p->inbox, "%s", status);
        }
    }
    pull_free(p);
}

/* What was picked for it, and isn't applied here yet, comes before its client hears that it is over
 * and listens no more. p may be gone. False: nothing is awaited. */
static bool pull_expire(struct pull_request *p)
{
    struct js_consumer *jc = p->consumer;
    struct engine *e = jc->engine;
    if (p->state != PULL_STATE_WAITING || jc->consumer->local || e->leader == 0) return false;
    pull_move(p, PULL_STATE_EXPIRING);
    bool acks = jc->consumer->config.ack_policy != ACK_POLICY_NONE;
    wheel_start_in(e->wheel, &p->expiry, acks ? PULL_LAST_NS : PULL_LAST_NO_ACKS_NS);
    if (engine_decides(jc)) return pull_queue_expire(e, e->o.self, p->asked.id);
    engine_frames_pull_end(e, jc->consumer->id, p->asked.id, true);
    return true;
}

static void pull_expired(struct wheel_entry *w)
{
    struct pull_request *p = CONTAINER_OF(w, struct pull_request, expiry);
    struct engine *e = p->consumer->engine;
    if (pull_over(p)) {
        pull_free(p);
        return;
    }
    if (pull_expire(p)) return;
    if (p->paused && p->held != 0) { /* The status must follow the held messages. */
        wheel_start_in(e->wheel, w, PULL_LAST_NS);
        return;
    }
    if (p->state != PULL_STATE_ABSENT) pull_untell(p);
    pull_move(p, PULL_STATE_LINGERING);
    wheel_stop(&p->heartbeat);
    wheel_start_in(e->wheel, w, PULL_LINGER_NS);
    status_pending(p, "408 Request Timeout");
    front_request_release(p->request);
    p->request = NULL;
}

static void pull_heartbeat(struct wheel_entry *w)
{
    struct pull_request *p = CONTAINER_OF(w, struct pull_request, heartbeat);
    struct engine *e = p->consumer->engine;
    const struct consumer *c = p->consumer->consumer;
    uint64_t now = env_mono(e->o.env).ns, due = p->sent_at.ns + p->heartbeat_ns;
    if (now >= due) {
        p->sent_at.ns = now;
        due = now + p->heartbeat_ns;
    }
    wheel_start(e->wheel, w, (struct mono){due});
    if (due != now + p->heartbeat_ns || p->paused) return;
    if (p->asked.no_wait && p->asked.sent != 0) {
        pull_withdraw(p, PULL_NO_MESSAGES); /* it had what there was, and hears now that this was all */
        return;
    }
    engine_status(e, p->account, p->inbox,
                  "100 Idle Heartbeat\r\nNats-Last-Consumer: %llu\r\nNats-Last-Stream: %llu",
                  (unsigned long long)c->delivered.cseq, (unsigned long long)c->delivered.sseq);
}

static bool inbox_heard(struct pull_request *p)
{
    struct account *a = p->account;
    struct text own = imports_requester(&a, p->inbox);
    return router_heard_by_worker(p->consumer->engine->o.router, a, own, &p->had_worker);
}

static void pull_absence(struct wheel_entry *w)
{
    pull_free(CONTAINER_OF(w, struct pull_request, absence));
}

static void pull_absent(struct pull_request *p)
{
    struct engine *e = p->consumer->engine;
    if (p->paused) receivers_drained(e->o.router);
    /* An expiring or lingering request ends soon by its own timer. */
    if (p->state == PULL_STATE_EXPIRING) pull_untell(p);
    if (p->state != PULL_STATE_WAITING) return;
    pull_move(p, PULL_STATE_ABSENT);
    pull_untell(p);
    wheel_start_in(e->wheel, &p->absence, PULL_ABSENT_NS);
}

static void pull_watched(struct router_watch *w)
{
    struct pull_request *p = CONTAINER_OF(w, struct pull_request, watch);
    if (!inbox_heard(p)) {
        pull_absent(p);
    } else if (p->state == PULL_STATE_ABSENT) {
        p->held_end = PULL_GONE;
        pull_move(p, PULL_STATE_WAITING);
        wheel_stop(&p->absence);
        pull_tell(p);
    }
}

/* ---- a request comes ---- */

static struct pull_request *
pull_new(struct js_consumer *jc, struct account *a, struct text inbox, const struct pull_body *b)
{
    struct engine *e = jc->engine;
    /* The client of an imported request subscribes in another account, so the watch is there. */
    struct router_watch watch = {.account = a, .changed = pull_watched};
    struct text own = imports_requester(&watch.account, inbox);
    struct pull_request *p = check_alloc(sizeof *p + inbox.bytes + own.bytes);
    uint64_t now = env_mono(e->o.env).ns;
    p->consumer = engine_consumer_ref(jc);
    p->account = a;
    if (b->id.bytes == JS_PIN_BYTES) memcpy(p->pin, b->id.at, JS_PIN_BYTES);
    p->asked =
        (struct pull_registration){.consumer = jc->consumer->id,
                                   .id = (e->boots << PULL_ID_BITS) |
                                         (++e->last_pull_id & ((UINT64_C(1) << PULL_ID_BITS) - 1)),
                                   .batch = b->batch,
                                   .bytes = b->max_bytes > 0 ? b->max_bytes : 0,
                                   .due = {b->expires > 0 ? now + (uint64_t)b->expires : 0},
                                   .no_wait = b->no_wait,
                                   .has_expires = b->expires > 0,
                                   .has_heartbeat = b->idle_heartbeat > 0,
                                   .min_pending = b->min_pending,
                                   .min_ack_pending = b->min_ack_pending,
                                   .priority = (uint8_t)b->priority,
                                   .pin = text_of(p->pin)};
    p->bytes_limited = b->max_bytes > 0;
    p->behind = jc->client.naks;
    p->heartbeat_ns = b->idle_heartbeat > 0 ? (uint64_t)b->idle_heartbeat : 0;
    p->sent_at.ns = now;
    char *at = (char *)(p + 1);
    p->inbox = text_copy_to(&at, inbox);
    p->watch = watch;
    p->watch.subject = text_copy_to(&at, own);
    router_watch(e->o.router, &p->watch);
    p->expiry.cb = pull_expired;
    p->heartbeat.cb = pull_heartbeat;
    p->absence.cb = pull_absence;
    if (p->asked.has_expires) wheel_start(e->wheel, &p->expiry, p->asked.due);
    if (p->heartbeat_ns != 0) wheel_start_in(e->wheel, &p->heartbeat, p->heartbeat_ns);
    list_push_back(&jc->client.pulls, &p->in_consumer);
    jc->client.pull_count++;
    a->pull_bytes += pull_bytes(p);
    map_put_u64(&e->pulls, p->asked.id, p);
    return p;
}

/* Who decides refuses what is too much; while nobody does, that is up to us, and to silence. */
static bool pull_too_many(const struct js_consumer *jc)
{
    int64_t max = jc->consumer->config.max_waiting;
    return jc->engine->leader == 0 && !jc->consumer->local && max > 0 &&
           jc->client.pull_count >= (uint64_t)max;
}

static void pull_forget(struct js_consumer *jc)
{
    int64_t max = jc->consumer->config.max_waiting;
    while (max > 0 && jc->client.over_count >= (uint64_t)max)
        pull_free(
            CONTAINER_OF(list_first(&jc->client.pulls_over), struct pull_request, in_consumer));
}

static void pull_cut(struct front_tie *tie)
{
    struct pull_request *p = CONTAINER_OF(tie, struct pull_request, tie);
    if (!pull_inactive(p)) pull_untell(p);
    pull_free(p);
}

bool pull_of_epoch(const struct js_consumer *jc, const struct front_epoch *epoch)
{
    LIST_FOREACH (struct pull_request, request, &jc->client.pulls, in_consumer) {
        const struct front_request *r = request->request;
        if (r != NULL && r->epoch == epoch) return true;
    }
    return false;
}

static bool is_consumer(const void *ctx, const struct js_consumer *jc)
{
    return ctx == jc;
}

/* Takes off what a front's pull has got, and how long it has waited, before it came here. */
static void pull_continue(struct js_consumer *jc, struct front_request *r, struct pull_body *b)
{
    pull_body_reduce(b, r->progress.count, r->progress.position, r->age_ns);
    front_request_progress(r, r->progress);
    front_interest_pulled(jc, r);
    struct recall_span span = {r->epoch->lost_after, r->epoch->recalled_until, false};
    if (r->again) recall_guess(jc->engine, r->epoch, span, is_consumer, jc);
}

void pull_request(struct js_consumer *jc,
                  struct account *a,
                  struct text inbox,
                  struct text body,
                  struct front_request *request)
{
    struct engine *e = jc->engine;
    struct arena j = {0};
    struct pull_body b;
    jc->active = env_mono(e->o.env);
    if (jc->push) {
        engine_status(e, a, inbox, "409 Consumer is push based");
        return;
    }
    const char *status = pull_body_read(&jc->consumer->config, &j, body, &b);
    if (status == NULL && a->pull_bytes >= PULL_ACCOUNT_BYTES) status = pull_texts[PULL_MAX_WAITING];
    if (status != NULL) {
        engine_status(e, a, inbox, "%s", status);
    } else if (!pull_too_many(jc)) {
        pull_forget(jc);
        if (request != NULL) pull_continue(jc, request, &b);
        struct pull_request *p = pull_new(jc, a, inbox, &b);
        p->request = front_request_ref(request);
        if (request != NULL) p->asked.holder = request->epoch->holder;
        front_request_tie(request, &p->tie, pull_cut);
        if (!inbox_heard(p)) {
            pull_absent(p); /* its SUB may be the client's next line */
        } else if (jc->client.naks_applied == jc->client.naks) {
            pull_tell(p);
        }
    }
    arena_free(&j);
}

/* ---- a consumer that lives on another node alone (local_consumer.c) ---- */

/* Its client went over to this node, or never was on that one. */
struct pull_elsewhere {
    struct js_read read;
    struct engine_ask ask;
    struct account *account;
    struct text subject, inbox, body;
    struct front_request *front;
    struct writer request; /* text16 inbox, body; then the subject */
};

static void pull_elsewhere_free(struct pull_elsewhere *q)
{
    writer_free(&q->request);
    front_request_release(q->front);
    free(q);
}

static void pull_asked(struct engine_ask *a, struct text taken)
{
    struct pull_elsewhere *q = CONTAINER_OF(a, struct pull_elsewhere, ask);
    if (taken.bytes == 0 && a->engine->started && !front_request_ended(q->front))
        engine_nobody_say(a->engine, q->account, q->inbox, q->subject);
    pull_elsewhere_free(q);
}

static struct consumer *pull_consumer(struct js_account *ja, struct text subject)
{
    struct text stream, name;
    subject.at += PULL_NEXT.bytes;
    subject.bytes -= PULL_NEXT.bytes;
    if (!subject_token(&subject, &stream) || !subject_token(&subject, &name)) return NULL;
    return api_find_consumer(ja->engine, ja, stream, name);
}

/* This node isn't behind any more, and its peers know by now who listens on the inbox. */
static void pull_look_again(struct js_read *r)
{
    struct pull_elsewhere *q = CONTAINER_OF(r, struct pull_elsewhere, read);
    struct js_account *ja = r->account;
    engine_read_end(r);
    bool wanted = ja->engine->started && !front_request_ended(q->front);
    struct consumer *c = wanted ? pull_consumer(ja, q->subject) : NULL;
    if (c == NULL && wanted && front_request_left(q->front, 0, env_mono(ja->engine->o.env))) {
        /* A local consumer of this front has ended with its epoch. */
        engine_status(ja->engine, q->account, q->inbox, "409 Consumer Deleted");
    } else if (c == NULL && wanted) {
        struct text request = {.at = (const char *)q->request.base,
                               .bytes = (size_t)(q->subject.at - (const char *)q->request.base)};
        engine_frames_ask(ja->engine, &q->ask, ja->account, q->subject, request);
        return;
    }
    if (c != NULL) pull_request(c->engine, q->account, q->inbox, q->body, q->front);
    pull_elsewhere_free(q);
}

/* False: nobody can have it. */
static bool pull_elsewhere(struct js_account *ja, const struct message *m, struct text stream)
{
    struct engine *e = ja->engine;
    if (m->reply.bytes == 0 || !engine_clustered(e) || engine_read_full(ja)) return false;
    if (api_find_stream(e, ja, stream) == NULL) return false;
    struct pull_elsewhere *q = check_alloc(sizeof *q);
    struct writer *w = &q->request;
    size_t bytes = 2 + m->reply.bytes + m->body.bytes + m->subject.bytes;
    writer_init(w, bytes);
    writer_text16(w, m->reply);
    writer_put(w, m->body.at, m->body.bytes);
    writer_put(w, m->subject.at, m->subject.bytes);
    const char *at = (const char *)w->base + 2;
    q->account = m->account;
    q->inbox = (struct text){.at = at, .bytes = m->reply.bytes};
    q->body = (struct text){.at = at + m->reply.bytes, .bytes = m->body.bytes};
    q->subject = (struct text){.at = q->body.at + q->body.bytes, .bytes = m->subject.bytes};
    q->front = front_request_ref(m->request);
    q->ask.done = pull_asked;
    q->read.done = pull_look_again;
    q->read.bytes = sizeof *q + bytes;
    engine_read(ja, &q->read);
    return true;
}

bool pull_of_peer(struct js_account *ja, struct text subject, struct text request)
{
    if (!text_starts(subject, PULL_NEXT)) return false;
    struct reader r = reader_of(request.at, request.bytes);
    struct text inbox = reader_text16(&r);
    const struct consumer *c = r.bad ? NULL : pull_consumer(ja, subject);
    if (c == NULL || !c->local) return false;
    pull_request(c->engine, ja->account, inbox, reader_text(&r, reader_left(&r)), NULL);
    return true;
}

/* $JS.API.CONSUMER.MSG.NEXT.<stream>.<consumer> */
bool pull_deliver(struct js_account *ja, const struct message *m)
{
    struct engine *e = ja->engine;
    struct text stream, consumer;
    struct text rest = {m->subject.at + PULL_NEXT.bytes, m->subject.bytes - PULL_NEXT.bytes};
    if (!subject_token(&rest, &stream) || !subject_token(&rest, &consumer)) return false;
    struct consumer *c = api_find_consumer(e, ja, stream, consumer);
    if (c == NULL) return pull_elsewhere(ja, m, stream);
    if (m->reply.bytes == 0) return true;
    if (publish_headers_too_new(m->header)) {
        engine_status(e, m->account, m->reply, "412 Required Api Level");
    } else {
        pull_request(c->engine, m->account, m->reply, m->body, m->request);
    }
    return true;
}

/* ---- messages and statuses for it ---- */

bool pull_address(struct pull_request *p, struct deliver_to *to)
{
    if (!inbox_heard(p)) {
        pull_absent(p);
        return false;
    }
    *to = (struct deliver_to){p->account, p->inbox, .accepts_onlooker = !p->had_worker};
    if (!pin_used(p->consumer)) return true;
    memcpy(to->pin, p->pin, sizeof to->pin);
    if (p->pin[0] == '\0') (void)pin_of(p->consumer->engine->o.self, p->asked.id, to->pin);
    return true;
}

static void pull_resume(struct pull_request *p)
{
    if (!p->paused || p->held != 0 || list_linked(&p->room.node)) return;
    p->paused = false;
    pull_tell_pause(p);
}

static void pull_has_room(struct receivers_wait *w)
{
    struct pull_request *p = CONTAINER_OF(w, struct pull_request, room);
    engine_consumer_dirty(p->consumer);
    pull_resume(p);
}

bool pull_waits_for_room(struct pull_request *p)
{
    struct router *router = p->consumer->engine->o.router;
    const struct receivers client = {.account = p->watch.account, .subject = p->watch.subject};
    if (!receivers_full(router, client)) return false;
    p->room.ready = pull_has_room;
    receivers_wait(router, &p->room, client);
    if (p->paused) return true;
    p->paused = true;
    pull_tell_pause(p);
    return true;
}

void pull_count_held(struct engine *e, uint64_t id, int change)
{
    struct pull_request *p = pull_find(e, id);
    if (p == NULL) return;
    CHECK(change > 0 || p->held != 0);
    p->held += (unsigned)change;
    pull_resume(p);
}

bool pull_over(const struct pull_request *p)
{
    return p->state == PULL_STATE_LINGERING;
}

int64_t pull_room(const struct pull_request *p)
{
    return p->bytes_limited ? p->asked.bytes : INT64_MAX;
}

void pull_withdraw(struct pull_request *p, enum pull_end end)
{
    pull_untell(p);
    pull_finish(p, end);
}

void pull_sent(struct pull_request *p, int64_t bytes)
{
    p->asked.sent++;
    p->asked.batch--;
    if (p->request != NULL) {
        struct front_progress was = p->request->progress;
        front_request_progress(p->request,
                               (struct front_progress){was.count + 1, was.position + (uint64_t)bytes});
    }
    p->sent_at = env_mono(p->consumer->engine->o.env);
    if (p->bytes_limited) p->asked.bytes -= bytes;
    if (p->held_end != PULL_GONE && p->asked.sent >= p->held_sent) {
        pull_finish(p, p->held_end);
        return;
    }
    if (p->asked.batch > 0 && (!p->bytes_limited || p->asked.bytes > 0)) return;
    if (p->bytes_limited && p->asked.bytes > 0 && !pull_over(p))
        status_pending(p, "409 Batch Completed");
    pull_free(p);
}

void pull_status(struct engine *e, uint64_t id, int code, uint64_t sent)
{
    struct pull_request *p = pull_find(e, id);
    if (p == NULL || code <= PULL_GONE || code >= PULL_ENDS) return;
    if (p->asked.sent >= sent) {
        pull_finish(p, (enum pull_end)code);
        return;
    }
    p->held_end = (enum pull_end)code;
    p->held_sent = sent;
}

void pull_end_all(struct js_consumer *jc)
{
    list_splice(&jc->client.pulls, &jc->client.pulls_over);
    LIST_FOREACH_SAFE (struct pull_request, p, &jc->client.pulls, in_consumer) {
        /* When the node stops, the consumer lives on: its clients ask another node. */
        if (!pull_over(p) && jc->engine->started)
            engine_status(jc->engine, p->account, p->inbox, "409 Consumer Deleted");
        pull_free(p);
    }
}

void pull_hand_over(struct js_consumer *from, struct js_consumer *to)
{
    list_splice(&from->client.pulls, &from->client.pulls_over);
    LIST_DRAIN (struct pull_request, p, &from->client.pulls, in_consumer) {
        pull_untell(p);
        --*pull_counted(p);
        engine_consumer_release(from);
        p->consumer = engine_consumer_ref(to);
        p->asked.consumer = to->consumer->id;
        p->held_end = PULL_GONE;
        list_push_back(pull_inactive(p) ? &to->client.pulls_over : &to->client.pulls, &p->in_consumer);
        ++*pull_counted(p);
        pull_tell(p);
    }
}

void pull_stopping(struct js_consumer *jc)
{
    list_splice(&jc->client.pulls, &jc->client.pulls_over);
    LIST_FOREACH_SAFE (struct pull_request, p, &jc->client.pulls, in_consumer) {
        if (p->request != NULL) continue; /* Its front sends it again. */
        if (!pull_over(p)) {
            pull_untell(p);
            status_pending(p, "409 Server Shutdown");
        }
        pull_free(p);
    }
}

void pull_naked(struct js_consumer *jc)
{
    jc->client.naks_applied++;
    LIST_FOREACH_SAFE (struct pull_request, p, &jc->client.pulls, in_consumer) {
        if (p->behind == jc->client.naks_applied) pull_tell(p);
    }
}

/* What the last leader decided may still be on its way here: the new one would serve the same
 * request again, and what comes for one that is full is for nobody. */
void pull_leader_changed(struct js_consumer *jc)
{
    if (jc->engine->leader == 0 || list_empty(&jc->client.pulls)) return;
    jc->client.untold = true;
    if (engine_decides(jc))
        pull_read_done(jc);
    else
        engine_read_consumer(jc);
}

void pull_read_done(struct js_consumer *jc)
{
    if (!jc->client.untold) return;
    jc->client.untold = false;
    LIST_FOREACH_SAFE (struct pull_request, p, &jc->client.pulls, in_consumer) {
        p->held_end = PULL_GONE;
        pull_tell(p);
    }
}

/* Only what got nothing since the last tick: the word about it, or its end, may have been lost. */
void pull_tick(struct js_consumer *jc)
{
    LIST_FOREACH_SAFE (struct pull_request, p, &jc->client.pulls, in_consumer) {
        bool quiet = p->tick_sent == p->asked.sent + 1;
        p->tick_sent = p->asked.sent + 1;
        if (quiet) pull_tell(p);
    }
}
