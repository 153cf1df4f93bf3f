/* remote_copy.c - see remote_copy.h. One attempt goes like this:
 *
 *   1. The leader asks the origin for a push consumer that starts after the source's position.
 *   2. It subscribes when it has the answer, and buffers the messages.
 *   3. It proposes them, one command at a time, with the position that they follow. Apply refuses a
 *      command for another position, so two leaders never copy a message twice.
 *   4. It answers flow control when all messages before the request are applied. That is the ack of
 *      a work queue or an interest stream, and it stops the origin while the copy is full.
 *
 * A jump of the consumer's sequence, a heartbeat that disagrees, or a full buffer ends the
 * attempt. The next one begins when the buffer is stored. Nothing but the position outlives one.
 *
 * Silence may mean that a slow link is carrying a large message. So the leader sends a probe, which
 * the origin refuses. That answer queues behind the message; if it comes first, the attempt ends.
 */
#include "broker/js/stream/remote_copy.h"

#include <stdio.h>
#include <stdlib.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "broker/account/ack_subject.h"
#include "broker/account/subject.h"
#include "broker/js/codec/remote_consumer.h"
#include "broker/js/common/disk_room.h"
#include "broker/js/common/runtime.h"
#include "broker/js/common/suspend.h"
#include "broker/js/stream/copy.h"
#include "broker/js/stream/remote_copy_impl.h"
#include "broker/js/stream/remote_retire.h"
#include "store/base/codec/header.h"
#include "store/state/command/entry_remote.h"
#include "store/state/config/stream_rules.h"
#include "store/state/stream/sources.h"

#define COMMAND_MESSAGES 500 /* As for a local origin. */
#define COMMAND_BYTES MIB(1)
#define CATCH_UP_LAG 20000
#define BUDGET_SHARE 4            /* The buffers take at most this part of a small memory budget. */
#define SILENCE_NS (3 * NS_PER_S) /* Heartbeats come every second. */
#define ANSWER_NS (5 * NS_PER_S)
#define RETRY_NS (500 * NS_PER_MS)
#define NO_ANSWER "the origin does not answer"
#define NO_DELIVERY                                                                                \
    "the origin has created the consumer, but nothing arrives: check the import and the "          \
    "permissions of its deliver subject"
#define SHOWN(text) (int)(text).bytes, (text).at

struct remote_copies {
    uint64_t buffered_bytes; /* The messages from other domains that are not stored yet. */
};

static struct mono now(const struct remote_copy *r)
{
    return env_mono(r->js->engine->o.env);
}

static void publish(struct remote_copy *r,
                    struct text subject,
                    struct text reply,
                    struct text header,
                    struct text body)
{
    struct message m = {.account = r->js->account,
                        .subject = subject,
                        .reply = reply,
                        .header = header,
                        .body = body};
    (void)router_publish(r->js->engine->o.router, &m);
}

/* ---- the end of an attempt ---- */

/* Stops receiving. What is buffered is still stored. */
static void stop(struct remote_copy *r)
{
    struct router *router = r->js->engine->o.router;
    if (r->phase == PHASE_ASKING) router_unsubscribe(router, &r->attempt.answers);
    if (r->phase == PHASE_RECEIVING) router_unsubscribe(router, &r->attempt.deliveries);
    if (r->attempt.probed.ns != 0) router_unsubscribe(router, &r->attempt.probes);
    r->attempt.probed.ns = 0;
    r->phase = PHASE_IDLE;
    r->retry_at.ns = now(r).ns + RETRY_NS;
}

static void fail(struct remote_copy *r, struct text why)
{
    remote_status_set(r, remote_status_setup_error(r), why);
    stop(r);
}

static void abandon(struct remote_copy *r)
{
    struct attempt *a = &r->attempt;
    stop(r);
    r->js->engine->remotes->buffered_bytes -= a->buffer.bytes - a->stored_bytes;
    writer_free(&a->buffer);
    arena_free(&a->texts);
    *a = (struct attempt){0};
}

/* ---- the consumers at the origin ---- */

/* Returns true if all sources of this one's origin have their consumers. */
static bool all_read(const struct remote_copy *r)
{
    LIST_FOREACH (const struct remote_copy, other, &r->js->remotes, node) {
        if (text_equal(other->deletion, r->deletion) && other->phase != PHASE_RECEIVING)
            return false;
    }
    return true;
}

static void retire(struct remote_copy *r)
{
    r->retired = state_level(r->js->engine->o.state) >= LEVEL_SOURCE_HISTORY;
    if (r->durable) remote_retire_renamed(r->js, r->deletion, r->identity);
    if (r->retired) remote_retire_removed(r->js, r->deletion, r->origin);
}

/* Returns true if another source of the stream will retire the consumer of this removed one. */
static bool has_successor(const struct remote_copy *r, const struct list *removed)
{
    if (removed == &r->js->remotes || (r->origin & SOURCE_REMOTE) == 0 ||
        state_level(r->js->engine->o.state) < LEVEL_SOURCE_HISTORY)
        return false;
    LIST_FOREACH (const struct remote_copy, other, &r->js->remotes, node) {
        if (text_equal(other->deletion, r->deletion)) return true;
    }
    return false;
}

/* ---- storing ---- */

static bool is_stored(const struct remote_copy *r, const struct store_msg *m)
{
    return source_history_within(m, r->attempt.next.after.seq,
                                 sources_copied_until(r->js->stream, r->nth));
}

static void answer_flow(struct remote_copy *r)
{
    struct attempt *a = &r->attempt;
    char subject[sizeof a->flow.subject], header[120];
    if (a->flow.subject[0] == '\0' || !is_stored(r, &a->flow.last)) return;
    memcpy(subject, a->flow.subject, sizeof subject);
    a->flow.subject[0] = '\0';
    (void)snprintf(header, sizeof header,
                   "NATS/1.0\r\nNats-Last-Consumer: %llu\r\nNats-Last-Stream: %llu\r\n\r\n",
                   (unsigned long long)a->flow.cseq, (unsigned long long)a->flow.last.seq);
    publish(r, text_of(subject), (struct text){0}, text_of(header), (struct text){0});
}

static struct reader unstored(const struct attempt *a)
{
    if (a->buffered == 0) return reader_of(NULL, 0);
    return reader_of(a->buffer.base + a->stored_bytes, a->buffer.bytes - a->stored_bytes);
}

/* Drops the buffered messages up to the source's position, and returns their number. */
static size_t drop_stored(struct remote_copy *r)
{
    struct attempt *a = &r->attempt;
    struct reader rest = unstored(a);
    struct store_msg m;
    size_t count = 0;
    while (entry_next_remote_message(&rest, &m) && is_stored(r, &m)) {
        size_t end = a->buffer.bytes - reader_left(&rest);
        r->js->engine->remotes->buffered_bytes -= end - a->stored_bytes;
        a->stored_bytes = end;
        count++;
    }
    a->buffered -= count;
    if (a->stored_bytes > a->buffer.bytes / 2) { /* Also gives the memory of a burst back. */
        struct writer shorter;
        writer_init(&shorter, a->buffer.bytes - a->stored_bytes + KIB(1));
        writer_put(&shorter, a->buffer.base + a->stored_bytes, a->buffer.bytes - a->stored_bytes);
        writer_free(&a->buffer);
        a->buffer = shorter;
        a->stored_bytes = 0;
    }
    return count;
}

static void continue_after(struct remote_copy *r, const struct apply_result *result)
{
    struct attempt *a = &r->attempt;
    if (result->error == JS_BAD_REQUEST || a->consumer.bytes == 0) {
        abandon(r);
        return;
    }
    a->next.after = stream_source_position(r->js->stream, r->nth);
    a->next.start = 0; /* The position may go back now. */
    size_t stored = drop_stored(r);
    r->js->copy_blocked |= result->error != JS_OK;
    r->messages_max = result->error != JS_OK ? stored + 1 : 2 * r->messages_max;
    if (r->messages_max > COMMAND_MESSAGES) r->messages_max = COMMAND_MESSAGES;
    if (result->error == JS_STREAM_SEQUENCE_NOT_MATCH)
        remote_status_set(r, JS_MIRROR_CONSUMER_SETUP_FAILED, TEXT(REMOTE_COPY_RECREATED));
    answer_flow(r);
}

static void release(struct remote_copy *r)
{
    engine_stream_release(r->js);
    arena_free(&r->texts);
    free(r);
}

static void applied(struct proposal *p, const void *result)
{
    struct remote_copy *r = CONTAINER_OF(p, struct remote_copy, proposal);
    struct engine *e = r->js->engine;
    r->proposed = false;
    disk_room_release(e, r->reserved_bytes);
    if (r->ended) {
        release(r);
    } else {
        e->expiry_dirty = true;
        copy_wake_one(r->js);
        copy_wake_readers(r->js);
        continue_after(r, result);
    }
}

static void propose(struct remote_copy *r)
{
    struct engine *e = r->js->engine;
    struct command_copy_remote c = r->attempt.next;
    struct reader rest = unstored(&r->attempt);
    struct store_msg m;
    c.source = (uint32_t)r->nth;
    c.messages.at = (const char *)rest.at;
    for (size_t i = 0; i < r->messages_max && c.messages.bytes < COMMAND_BYTES; i++) {
        if (!entry_next_remote_message(&rest, &m)) break;
        c.messages.bytes = (size_t)((const char *)rest.at - c.messages.at);
    }
    if (!disk_room_reserve(e, c.messages.bytes)) return; /* The next tick tries again. */
    r->reserved_bytes = c.messages.bytes;
    r->proposed = true;
    r->proposal.done = applied;
    entry_put_copy_remote(propose_open(e->o.group, ENTRY_REMOTE_HEAD_BYTES + c.messages.bytes), &c);
    (r->attempt.pending > CATCH_UP_LAG ? propose_close_piece : propose_close)(e->o.group,
                                                                              &r->proposal);
}

static bool has_work(const struct attempt *a)
{
    return a->buffered != 0 || a->next.origin != a->next.after.origin ||
           a->next.start > a->next.after.seq;
}

/* ---- receiving ---- */

static void take_control(struct remote_copy *r, const struct message *m)
{
    struct attempt *a = &r->attempt;
    struct text to = m->reply;
    uint64_t cseq = 0;
    if (to.bytes == 0) to = header_find(m->header, "Nats-Consumer-Stalled");
    struct text last = header_find(m->header, "Nats-Last-Consumer");
    if (text_to_u64(last, &cseq) && cseq != a->cseq) {
        stop(r);
        return;
    }
    bool is_new = !text_equal(to, text_of(a->flow.subject));
    if (!is_new || !text_starts(to, TEXT("$JS.FC.")) || to.bytes >= sizeof a->flow.subject) return;
    if (!subject_valid_literal(to)) return; /* A header can hold any text. */
    (void)snprintf(a->flow.subject, sizeof a->flow.subject, "%.*s", SHOWN(to));
    a->flow.cseq = a->cseq;
    a->flow.last = a->last;
    answer_flow(r);
}

static void
take_message(struct remote_copy *r, const struct message *m, const struct ack_subject *ack)
{
    struct attempt *a = &r->attempt;
    struct engine *e = r->js->engine;
    const struct store_msg stored = {.seq = ack->sseq,
                                     .time_ns = (int64_t)ack->time_ns,
                                     .subject = m->subject,
                                     .header = m->header,
                                     .body = m->body};
    /* A publisher may use a wildcard as an ordinary token. */
    if (!entry_remote_message_valid(&stored) || !subject_valid_word(m->subject) ||
        subject_has_empty_token(m->subject)) {
        fail(r, TEXT("the origin has sent a message with an invalid subject, sequence or time"));
        return;
    }
    bool full = a->buffered != 0 && e->remotes->buffered_bytes > a->bytes_max;
    if (ack->cseq != a->cseq + 1 || ack->deliveries > 1 || full) {
        stop(r);
        return;
    }
    a->cseq++;
    a->pending = ack->pending;
    /* A durable consumer repeats what it has no ack for. */
    bool repeated = source_history_within(&stored, a->sseq, a->until_ns);
    a->last = (struct store_msg){.seq = stored.seq, .time_ns = repeated ? 0 : stored.time_ns};
    if (repeated) return;
    if (state_level(e->o.state) >= LEVEL_SOURCE_HISTORY && stored.time_ns > a->until_ns)
        a->until_ns = stored.time_ns;
    a->sseq = stored.seq;
    a->buffered++;
    size_t before = a->buffer.bytes;
    entry_put_remote_message(&a->buffer, &stored);
    e->remotes->buffered_bytes += a->buffer.bytes - before;
    copy_wake_one(r->js);
}

static bool on_delivery(struct sub *s, const struct message *m)
{
    struct remote_copy *r = s->owner;
    struct ack_subject ack;
    bool stalled = false;
    if (text_starts(m->reply, TEXT("$JS.ACK.")) && ack_subject_parse(m->reply, &ack)) {
        if (!text_equal(ack.consumer, r->attempt.consumer)) return true;
        struct work outer = crash_note_set(suspend_copy(r->js));
        take_message(r, m, &ack);
        (void)crash_note_set(outer);
    } else if (text_starts(m->header, TEXT("NATS/1.0 100"))) {
        stalled = r->attempt.flow.subject[0] == '\0' &&
                  header_find(m->header, "Nats-Consumer-Stalled").bytes != 0;
        take_control(r, m);
    } else {
        return true;
    }
    if (r->attempt.probed.ns > r->waits_since.ns) r->status.code = JS_OK;
    remote_status_received(r, stalled);
    r->heard = r->waits_since = now(r);
    return true;
}

/* ---- asking ---- */

/* Returns the origin as the answer identifies it. An older server does not. */
static uint32_t origin_of(const struct remote_copy *r, struct text header)
{
    struct text identity = header_find(header, "Nats-Stream-Identity");
    uint32_t known = r->attempt.next.after.origin;
    if (identity.bytes != 0)
        return (uint32_t)XXH3_64bits(identity.at, identity.bytes) | SOURCE_REMOTE;
    return (known & SOURCE_REMOTE) != 0 ? known : 0;
}

static void begin_receiving(struct remote_copy *r, const struct remote_answer *answer)
{
    struct attempt *a = &r->attempt;
    a->consumer = answer->name;
    a->pending = answer->pending;
    a->next.only_copy = r->durable = answer->acked;
    if (answer->delivered > a->sseq) a->sseq = answer->delivered;
    a->next.start = a->sseq > a->next.after.seq ? a->sseq : 0;
    a->last.seq = answer->delivered;
    r->origin = a->next.origin;
    uint64_t share = store_stats(state_store(r->js->engine->o.state)).budget_bytes / BUDGET_SHARE;
    a->bytes_max = share < LIMIT_REMOTE_COPY_BYTES ? share : LIMIT_REMOTE_COPY_BYTES;
    writer_init(&a->buffer, KIB(1));
    if (!r->blocked) r->status.code = JS_OK;
    r->heard = r->waits_since = now(r);
    r->phase = PHASE_RECEIVING;
    router_subscribe(r->js->engine->o.router, &a->deliveries);
}

static void
take_answer(struct remote_copy *r, const struct remote_answer *answer, struct text header)
{
    struct command_copy_remote *next = &r->attempt.next;
    bool named = r->named_deliver.bytes != 0;
    next->origin = origin_of(r, header);
    copy_wake_one(r->js);
    /* A command without messages first records that the origin was recreated. */
    if (next->after.origin != 0 && next->origin != next->after.origin) return;
    if (named && !answer->acked) {
        bool mirror = r->js->stream->config.mirror_count != 0;
        remote_status_set(
            r, mirror ? JS_MIRROR_CONSUMER_REQUIRES_ACK_FC : JS_SOURCE_CONSUMER_REQUIRES_ACK_FC,
            TEXT(""));
    } else if (!named && answer->start > r->attempt.sseq + 1) {
        remote_retire_one(
            r->js, r->deletion,
            remote_retire_name(
                r->js, r->identity)); /* It was created for a position in the previous origin. */
    } else {
        begin_receiving(r, answer);
    }
}

static bool on_answer(struct sub *s, const struct message *m)
{
    struct remote_copy *r = s->owner;
    struct remote_answer answer;
    stop(r);
    if (m->body.bytes == 0) {
        remote_status_set(r, JS_STREAM_INVALID_CONFIG, TEXT(REMOTE_COPY_UNREACHABLE));
    } else if (remote_consumer_answer(&r->attempt.texts, m->body, &answer) != 0) {
        fail(r, TEXT("the origin's answer is malformed"));
    } else if (answer.code == JS_STREAM_NOT_FOUND || answer.code == JS_CONSUMER_NOT_FOUND) {
        remote_status_set(r, (int)answer.code, TEXT(""));
    } else if (answer.code != 0) {
        r->plain = answer.code == JS_REQUIRED_API_LEVEL || answer.code == JS_INVALID_JSON;
        fail(r, answer.detail.bytes != 0 ? answer.detail : TEXT("the origin refuses the consumer"));
    } else {
        r->plain = false; /* The origin may be upgraded before the next attempt. */
        take_answer(r, &answer, m->header);
    }
    return true;
}

static struct sub subscription(struct remote_copy *r,
                               struct text subject,
                               bool (*deliver)(struct sub *s, const struct message *m))
{
    /* Of this kind, because the leaf link may be another node's. */
    return (struct sub){.account = r->js->account,
                        .subject = subject,
                        .kind = SUB_SYSTEM,
                        .deliver = deliver,
                        .owner = r};
}

/* Returns the lowest id of the nodes that ever wrote to this cluster. */
static uint64_t site_of(const struct state *state)
{
    node_id lowest = UINT64_MAX;
    node_id id = 0;
    for (size_t at = 0; (id = state_origin_each(state, &at)) != 0;) {
        if (id < lowest) lowest = id;
    }
    return lowest;
}

/* Writes the request that creates the consumer, and returns its subject. */
static struct text creation(struct remote_copy *r, const char *token, struct writer *body)
{
    struct attempt *a = &r->attempt;
    const struct stream_config *config = &r->js->stream->config;
    const struct stream_source *source = copy_config(r->js, r->nth);
    struct text prefix =
        source->external->deliver.bytes != 0 ? source->external->deliver : TEXT("$JS");
    struct consumer_name name = remote_retire_name(r->js, r->identity);
    struct remote_request request = {
        .source = source,
        .name = text_of(arena_print(&a->texts, r->plain ? "%s_%s" : "%s%.0s", name.text, token)),
        .deliver = text_of(arena_print(&a->texts, "%.*s.%c.%s", SHOWN(prefix),
                                       config->mirror_count != 0 ? 'M' : 'S', token)),
        .description =
            text_of(arena_print(&a->texts, "Feeds the stream %.*s", SHOWN(config->name))),
        .after = a->next.after.seq,
        .until_ns = a->until_ns,
        .site = site_of(r->js->engine->o.state),
        .sourcing = !r->plain};
    a->deliveries.subject = request.deliver;
    return remote_consumer_create(&a->texts, &request, body);
}

static bool is_silent(const struct remote_copy *r)
{
    uint64_t limit_ns = r->phase == PHASE_ASKING ? ANSWER_NS : SILENCE_NS;
    return r->phase != PHASE_IDLE && now(r).ns - r->waits_since.ns > limit_ns;
}

static void give_up(struct remote_copy *r)
{
    r->blocked |= r->phase == PHASE_RECEIVING && !r->attempt.received;
    fail(r, r->blocked && r->phase == PHASE_RECEIVING ? TEXT(NO_DELIVERY) : TEXT(NO_ANSWER));
    r->retry_at.ns = 0;
}

static bool on_probe(struct sub *s, const struct message *m)
{
    (void)m;
    if (is_silent(s->owner)) give_up(s->owner);
    return true;
}

/* The probe has the subject of the request, so it needs no further permission. */
static void probe(struct remote_copy *r)
{
    struct router *router = r->js->engine->o.router;
    struct attempt *a = &r->attempt;
    if (!router_heard(router, r->js->account, a->asked)) {
        give_up(r);
    } else if (a->probed.ns == 0 || now(r).ns - a->probed.ns > SILENCE_NS) {
        if (a->probed.ns == 0) router_subscribe(router, &a->probes);
        if (a->probed.ns > r->waits_since.ns)
            remote_status_set(r, remote_status_setup_error(r), TEXT(NO_ANSWER));
        a->probed = now(r);
        publish(r, a->asked, a->probes.subject, (struct text){0}, TEXT("probe"));
    }
}

static void ask(struct remote_copy *r)
{
    struct engine *e = r->js->engine;
    struct attempt *a = &r->attempt;
    const struct stream_source *source = copy_config(r->js, r->nth);
    struct stream_position at = stream_source_position(r->js->stream, r->nth);
    bool named = r->named_deliver.bytes != 0;
    char token[24];
    struct writer body = {0};
    abandon(r);
    api_nuid(e, token);
    a->next = (struct command_copy_remote){
        .stream = r->js->stream->id, .identity = r->identity, .after = at, .origin = at.origin};
    a->sseq = at.seq == 0 && source->opt_start_seq != 0 ? source->opt_start_seq - 1 : at.seq;
    a->until_ns = sources_copied_until(r->js->stream, r->nth);
    if (a->sseq >= ENTRY_REMOTE_SEQ_MAX) a->sseq = ENTRY_REMOTE_SEQ_MAX - 1;
    a->answers = subscription(r, text_of(arena_print(&a->texts, "$JSC.R.%s", token)), on_answer);
    a->deliveries = subscription(r, r->named_deliver, on_delivery);
    struct text subject = named ? remote_consumer_subject(&a->texts, source, "RESET", r->name)
                                : creation(r, token, &body);
    if (router_heard(e->o.router, r->js->account, subject)) {
        /* A reset is answered with the origin's identity only if the request has that header. */
        struct text header = named ? TEXT("NATS/1.0\r\nNats-Stream-Identity: \r\n\r\n")
                                   : TEXT("NATS/1.0\r\nNats-Required-Api-Level: 4\r\n\r\n");
        a->asked = subject;
        a->probes = subscription(r, text_of(arena_print(&a->texts, "$JSC.R.%s-", token)), on_probe);
        r->phase = PHASE_ASKING;
        r->epoch = e->epoch;
        r->waits_since = now(r);
        router_subscribe(e->o.router, &a->answers);
        publish(r, subject, a->answers.subject, r->plain ? (struct text){0} : header,
                writer_all(&body));
    } else {
        remote_status_set(r, JS_STREAM_INVALID_CONFIG, TEXT(REMOTE_COPY_UNREACHABLE));
    }
    writer_free(&body);
}

/* ---- for copy.c ---- */

static void note_subjects(struct remote_copy *r, const struct stream_source *source)
{
    char room[2 * LIMIT_SUBJECT_BYTES];
    struct text name, deliver;
    if (stream_rules_consumer(source, room, sizeof room, &name, &deliver)) {
        r->name = arena_text(&r->texts, name);
        r->named_deliver = arena_text(&r->texts, deliver);
    } else {
        r->deletion = remote_consumer_subject(&r->texts, source, "DELETE", TEXT(""));
    }
}

struct remote_copy *remote_copy_find(struct js_stream *js, size_t nth, struct list *former)
{
    const struct stream_source *source = copy_config(js, nth);
    uint64_t identity = stream_rules_identity(source);
    struct remote_copy *r = NULL;
    LIST_FOREACH (struct remote_copy, copy, former, node) {
        if (copy->identity != identity) continue;
        r = copy;
        list_remove(&copy->node);
        break;
    }
    if (r == NULL) {
        r = check_alloc(sizeof *r);
        r->js = engine_stream_ref(js);
        r->identity = identity;
        r->messages_max = COMMAND_MESSAGES;
        note_subjects(r, source);
        /* The answer to STREAM.CREATE shows this before the leader has tried. */
        struct consumer_name own = remote_retire_name(r->js, identity);
        struct text request = remote_consumer_subject(
            &r->texts, source, "CREATE", r->name.bytes != 0 ? r->name : text_of(own.text));
        if (!router_heard(js->engine->o.router, js->account, request))
            remote_status_set(r, JS_STREAM_INVALID_CONFIG, TEXT(REMOTE_COPY_UNREACHABLE));
    }
    r->nth = nth;
    r->origin = stream_source_position(js->stream, nth).origin;
    r->retired &= sources_former(js->stream, 0) == NULL;
    list_push_back(&js->remotes, &r->node);
    return r;
}

void remote_copy_end_all(struct js_stream *js, struct list *copies)
{
    struct engine *e = js->engine;
    LIST_DRAIN (struct remote_copy, r, copies, node) {
        abandon(r);
        if (e->started && e->leads && !stream_restoring(js->stream) && !has_successor(r, copies)) {
            remote_retire_one(r->js, r->deletion, remote_retire_name(r->js, r->identity));
            if (!r->retired) retire(r);
        }
        r->ended = true;
        if (!r->proposed) release(r);
    }
}

void remote_copy_turn(struct js_stream *js)
{
    if (stream_restoring(js->stream)) return;
    LIST_FOREACH (struct remote_copy, r, &js->remotes, node) {
        if (r->proposed) continue;
        if (state_level(js->engine->o.state) < LEVEL_REMOTE_COPY) {
            fail(r, TEXT("copying from another domain needs version 0.3.0 on all nodes"));
        } else if (has_work(&r->attempt)) {
            if (!js->copy_blocked) propose(r);
        } else if (r->phase == PHASE_IDLE && now(r).ns >= r->retry_at.ns) {
            ask(r);
        }
    }
}

void remote_copy_tick(struct js_stream *js)
{
    LIST_FOREACH (struct remote_copy, r, &js->remotes, node) {
        if (r->epoch != js->engine->epoch) {
            abandon(r);
            r->epoch = js->engine->epoch;
            r->retry_at.ns = 0;
        } else if (is_silent(r)) {
            probe(r);
        } else if (!r->retired && all_read(r)) {
            retire(r);
        }
    }
}

void remote_copy_init(struct engine *e)
{
    e->remotes = arena_alloc(&e->parts, sizeof *e->remotes);
}
