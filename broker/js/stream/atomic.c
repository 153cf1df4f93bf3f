/* atomic.c - messages that are stored together or not at all (protocol reference 7.5).
 *
 * A batch waits here, at the node that its client talks to, until the client commits it; each
 * message is a command already, one behind the other. The commit puts all of them into the log as
 * one command, which apply takes whole or refuses whole. Until then no other node knows of it: when
 * this one goes, nothing of the batch was stored, and the client, who got no PubAck, begins again.
 *
 * What is wrong with a message itself is said at the commit, as everything else is. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/js/common/advisory.h"
#include "broker/js/common/disk_room.h"
#include "broker/js/common/runtime.h"
#include "broker/js/stream/atomic.h"
#include "broker/js/stream/pressure.h"
#include "broker/js/stream/publish.h"
#include "store/base/codec/header.h"
#include "store/base/json_out.h"

#define ATOMIC_ID_BYTES 64
#define ATOMIC_MESSAGES_MAX 1000u
#define ATOMIC_PER_STREAM 50
#define ATOMIC_PER_NODE 1000
#define ATOMIC_TOTAL_BYTES MIB(256) /* of all batches that wait on this node */
#define ATOMIC_SHARE 4 /* an account gets so many times what is free: some is left for others */
#define ATOMIC_TIMEOUT_NS (10 * NS_PER_S)
#define ATOMIC_COMMIT "Nats-Batch-Commit: 1\r\n"

struct atomic_totals {
    struct js_atomics waiting; /* The batches of all accounts. */
};

struct atomic {
    struct list_node node; /* in js_stream.atomics */
    struct js_stream *stream;
    struct wheel_entry timer;
    struct writer members; /* whole publish commands */
    size_t last_at;        /* where the newest begins */
    uint32_t count;
    struct front_request *newest; /* A front keeps the messages until the commit is applied. */
    struct front_tie tie;
    int refused; /* what the first message that can't be stored is answered; 0: none */
    char detail[PUBLISH_DETAIL_BYTES];
    struct text id;
    char id_room[ATOMIC_ID_BYTES];
};

/* What a message says of its batch. */
struct atomic_place {
    uint64_t seq;
    bool commit, marker; /* marker: the last message only ends the batch, it isn't stored */
    bool invalid;
};

/* More or less wait here, modulo 2^64. */
static void atomic_wait(const struct js_stream *js, size_t count, uint64_t bytes)
{
    struct js_account *ja = js->account->engine;
    struct js_atomics *all[] = {&js->engine->atomics->waiting, &ja->atomics};
    for (size_t i = 0; i < ARRAY_COUNT(all); i++) {
        all[i]->count += count;
        all[i]->bytes += bytes;
    }
}

static bool atomic_room(const struct js_stream *js, uint64_t bytes)
{
    const struct js_account *ja = js->account->engine;
    /* with what commands add: perhaps a little more */
    uint64_t used = js->engine->atomics->waiting.bytes;
    uint64_t left = used < ATOMIC_TOTAL_BYTES ? ATOMIC_TOTAL_BYTES - used : 0;
    return bytes <= left && ja->atomics.bytes + bytes <= ATOMIC_SHARE * left;
}

/* For another batch. */
static bool atomic_place_left(const struct js_stream *js)
{
    const struct js_account *ja = js->account->engine;
    size_t left = ATOMIC_PER_NODE - js->engine->atomics->waiting.count;
    return js->atomic_count < ATOMIC_PER_STREAM && ja->atomics.count < ATOMIC_SHARE * left;
}

static void atomic_free(struct atomic *b)
{
    wheel_stop(&b->timer);
    list_remove(&b->node);
    b->stream->atomic_count--;
    atomic_wait(b->stream, (size_t)-1, -b->members.bytes);
    writer_free(&b->members);
    list_remove(&b->tie.node);
    front_request_release(b->newest);
    free(b);
}

static void atomic_abandon(struct atomic *b, const char *reason)
{
    advisory_abandoned(b->stream, b->id, reason);
    atomic_free(b);
}

void atomic_end_all(struct js_stream *js)
{
    LIST_FOREACH_SAFE (struct atomic, atomic, &js->atomics, node) {
        atomic_free(atomic);
    }
}

static void atomic_timer(struct wheel_entry *w)
{
    atomic_abandon(CONTAINER_OF(w, struct atomic, timer), "timeout");
}

static void atomic_cut(struct front_tie *tie)
{
    atomic_free(CONTAINER_OF(tie, struct atomic, tie));
}

/* Makes the batch's earlier messages complete together with this one. */
static void atomic_hold(struct atomic *b, struct front_request *r)
{
    if (r == NULL || r->before != NULL) return;
    r->before = b->newest;
    b->newest = front_request_ref(r);
    front_request_tie(r, &b->tie, atomic_cut);
}

static struct atomic *atomic_find(struct js_stream *js, struct text id)
{
    LIST_FOREACH (struct atomic, b, &js->atomics, node) {
        if (text_equal(b->id, id)) return b;
    }
    return NULL;
}

static struct atomic *atomic_new(struct js_stream *js, struct text id)
{
    struct atomic *b = check_alloc(sizeof *b);
    b->stream = js;
    b->timer.cb = atomic_timer;
    b->id = (struct text){memcpy(b->id_room, id.at, id.bytes), id.bytes};
    list_push_back(&js->atomics, &b->node);
    js->atomic_count++;
    atomic_wait(js, 1, 0);
    return b;
}

/* ---- what a message may do ---- */

/* Before any batch is looked at. */
static int atomic_refused(const struct js_stream *js,
                          const struct message *m,
                          const struct publish_headers *h,
                          struct atomic_place *place)
{
    const struct stream_config *c = &js->stream->config;
    if (c->sealed) return JS_STREAM_SEALED;
    if (c->max_msg_size >= 0 && m->header.bytes + m->body.bytes > (uint64_t)c->max_msg_size)
        return JS_STREAM_MESSAGE_EXCEEDS_MAXIMUM;
    if (!c->allow_atomic) return JS_ATOMIC_PUBLISH_DISABLED;
    if (h->batch_id.bytes > ATOMIC_ID_BYTES) return JS_ATOMIC_PUBLISH_INVALID_BATCH_ID;
    if (!text_to_u64(h->batch_seq, &place->seq)) return JS_ATOMIC_PUBLISH_MISSING_SEQ;
    place->commit = h->batch_commit.at != NULL;
    place->marker = text_equal(h->batch_commit, TEXT("eob"));
    place->invalid = place->commit && !place->marker && !text_equal(h->batch_commit, TEXT("1"));
    return 0;
}

static bool atomic_too_many(const struct atomic_place *place)
{
    return place->seq - (place->marker ? 1 : 0) > ATOMIC_MESSAGES_MAX;
}

/* The batch that the message belongs to; NULL: *code says why there is none. */
static struct atomic *
atomic_open(struct js_stream *js, struct text id, const struct atomic_place *place, int *code)
{
    struct atomic *b = atomic_find(js, id);
    if (b != NULL) return b;
    if (place->seq != 1)
        *code = place->seq != 0 && atomic_too_many(place) ? JS_ATOMIC_PUBLISH_TOO_LARGE_BATCH
                                                          : JS_ATOMIC_PUBLISH_INCOMPLETE_BATCH;
    else if (!atomic_place_left(js) || !atomic_room(js, 1))
        *code = JS_ATOMIC_PUBLISH_TOO_MANY_INFLIGHT;
    else
        return atomic_new(js, id);
    return NULL;
}

/* Does the message go on with the batch? Else the batch is gone, and the answer is returned. */
static int atomic_continues(struct atomic *b,
                            const struct message *m,
                            const struct publish_headers *h,
                            const struct atomic_place *place)
{
    const char *why = NULL;
    int code = 0;
    size_t bytes = m->header.bytes + m->body.bytes;
    if (place->invalid) {
        atomic_free(b);
        return JS_ATOMIC_PUBLISH_INVALID_BATCH_COMMIT;
    }
    if (h->too_new) {
        why = "unsupported";
        code = JS_REQUIRED_API_LEVEL;
    } else if (place->seq != b->count + 1 || (place->seq == 1 && place->marker)) {
        why = "incomplete";
        code = JS_ATOMIC_PUBLISH_INCOMPLETE_BATCH;
    } else if (atomic_too_many(place) || b->members.bytes + bytes > LIMIT_ATOMIC_BYTES) {
        why = "large";
        code = JS_ATOMIC_PUBLISH_TOO_LARGE_BATCH;
    } else if (!atomic_room(b->stream, bytes)) {
        why = "large";
        code = JS_ATOMIC_PUBLISH_TOO_MANY_INFLIGHT;
    }
    if (code != 0) atomic_abandon(b, why);
    return code;
}

/* ---- its messages ---- */

static void atomic_refuse(struct atomic *b, int code, const char *detail)
{
    if (b->refused != 0) return;
    b->refused = code;
    snprintf(b->detail, sizeof b->detail, "%s", detail);
}

static void atomic_put(struct atomic *b, const struct command_publish *c)
{
    size_t before = b->members.bytes;
    b->last_at = before;
    entry_put_publish(&b->members, c);
    atomic_wait(b->stream, 0, b->members.bytes - before);
}

static void atomic_add(struct atomic *b, const struct message *m, struct publish_headers *h)
{
    struct writer scratch = {0};
    char detail[PUBLISH_DETAIL_BYTES] = "";
    int code = publish_refused(b->stream, m, h, detail);
    if (h->flags & PUBLISH_EXPECT_MSG_ID)
        atomic_refuse(b, JS_ATOMIC_PUBLISH_UNSUPPORTED_HEADER_BATCH, "Nats-Expected-Last-Msg-Id");
    if (code != 0) atomic_refuse(b, code, detail);
    b->count++;
    if (b->refused != 0) return;
    struct command_publish c = publish_command(b->stream, m, h, &scratch);
    atomic_put(b, &c);
    writer_free(&scratch);
}

/* The marker isn't stored: the message before it is the one that says the batch is complete. */
static void atomic_mark(struct atomic *b)
{
    struct writer last = {0}, header = {0};
    struct command_publish c;
    size_t bytes = b->members.bytes - b->last_at;
    writer_put(&last, b->members.base + b->last_at, bytes);
    int rc = entry_get_publish(reader_of(last.base + 5, bytes - 5), &c);
    CHECK(rc == 0 && c.header.bytes > 2); /* it had a batch's id */
    header_extend(&header, c.header);
    writer_put(&header, ATOMIC_COMMIT "\r\n", sizeof ATOMIC_COMMIT + 1);
    c.header = writer_all(&header);
    b->members.bytes = b->last_at;
    atomic_wait(b->stream, 0, -bytes);
    atomic_put(b, &c);
    writer_free(&header);
    writer_free(&last);
}

/* {"stream":"S","seq":9,"batch":"ID","count":3} */
static struct text atomic_tail(struct json_out *j, struct text id, uint64_t count)
{
    json_out_begin(j);
    json_out_text(j, "batch", id);
    json_out_u64(j, "count", count);
    j->w->base[0] = ',';
    return json_out_end(j);
}

/* Answers a commit that another node has proposed, and drops the messages that came again. */
static bool atomic_replay(struct js_stream *js, const struct message *m, struct text id)
{
    struct session_result kept;
    struct json_out j;
    if (!front_request_stored(m->request, js->stream, &kept)) return false;
    struct atomic *b = atomic_find(js, id);
    if (b != NULL) {
        atomic_hold(b, m->request);
        atomic_free(b);
    }
    (void)publish_replay(js, m, atomic_tail(&j, id, kept.result.count));
    json_out_free(&j);
    return true;
}

static void atomic_commit(struct atomic *b, const struct message *m, bool marker)
{
    struct js_stream *js = b->stream;
    struct group *group = js->engine->o.group;
    if (b->refused == 0 && !disk_room_take(js->engine, b->members.bytes))
        atomic_refuse(b, JS_STREAM_STORE_FAILED, "no disk space left");
    if (b->refused != 0) {
        publish_error(js, m->account, m->reply, b->refused, b->detail);
        atomic_free(b);
        return;
    }
    if (marker) atomic_mark(b);
    struct command_atomic c = {.stream = js->stream->id, .count = b->count};
    c.members = reader_of(b->members.base, b->members.bytes);
    struct json_out j;
    struct proposal *answer = publish_await(js, m, atomic_tail(&j, b->id, b->count));
    json_out_free(&j);
    entry_put_atomic(propose_open(group, ENTRY_ATOMIC_HEAD_BYTES + b->members.bytes), &c);
    publish_close(js->engine, answer);
    atomic_free(b);
    pressure_published(js->engine, m, pressure_weight(js->stream, m->subject));
}

void atomic_deliver(struct js_stream *js, const struct message *m, struct publish_headers *h)
{
    struct engine *e = js->engine;
    struct atomic_place place = {0};
    struct atomic *b = NULL;
    char max[24];
    if (atomic_replay(js, m, h->batch_id)) return;
    int code = atomic_refused(js, m, h, &place);
    if (code == 0) b = atomic_open(js, h->batch_id, &place, &code);
    if (code == 0) code = atomic_continues(b, m, h, &place);
    if (code != 0) {
        snprintf(max, sizeof max, "%u", ATOMIC_MESSAGES_MAX);
        publish_error(js, m->account, m->reply, code, max);
        return;
    }
    atomic_hold(b, m->request);
    if (!place.marker) atomic_add(b, m, h);
    if (place.commit) {
        atomic_commit(b, m, place.marker);
        return;
    }
    wheel_start_in(e->wheel, &b->timer, ATOMIC_TIMEOUT_NS);
    bool answered = m->request != NULL && m->request->continued;
    front_request_progress(m->request, (struct front_progress){0});
    if (!js->stream->config.no_ack && !answered) engine_reply(e, m->account, m->reply, TEXT(""));
}

void atomic_init(struct engine *e)
{
    e->atomics = arena_alloc(&e->parts, sizeof *e->atomics);
}
