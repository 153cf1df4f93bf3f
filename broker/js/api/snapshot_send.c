/* snapshot_send.c - STREAM.SNAPSHOT: sends a stream's consumers and messages to a subject, in
 * chunks.
 *
 * Any node serves it from its own state, after a linearizable read. The consumers are recorded at
 * the start, so a restore redelivers the messages that were pending then. Messages that are deleted
 * meanwhile are left out, but every key of a bucket stays (snapshot_copies.h). The receiver
 * acknowledges each chunk, and at most a window of bytes is unacknowledged.
 *
 * The format is nats-server's archive. Until every node can restore that (LEVEL_BACKUP), it is the
 * records of store/state/stream/backup.h. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/account/subject.h"
#include "broker/core/denied_store.h"
#include "broker/js/api/api_handlers.h"
#include "broker/js/api/js_info.h"
#include "broker/js/api/snapshot_copies.h"
#include "broker/js/codec/archive.h"
#include "broker/js/codec/s2_frames.h"
#include "broker/js/common/advisory.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/unreadable.h"
#include "store/base/err.h"
#include "store/state/stream/backup.h"

#define CHUNK_BYTES KIB(128)
#define CHUNK_BYTES_MIN KIB(1)
#define CHUNK_BYTES_MAX MIB(1)
#define WINDOW_BYTES MIB(8)
#define WINDOW_BYTES_MAX MIB(32)
#define TURN_BYTES MIB(1)          /* sent at once; answers bring the next */
#define FRAME_BYTES KIB(32)        /* records are framed when they are so many */
#define INTEREST_NS (2 * NS_PER_S) /* to listen, for a client that does so after the answer */
#define LOOK_NS (5 * NS_PER_MS)
#define SILENT_NS (5 * NS_PER_S)
#define REPAIR_NS (4 * NS_PER_S) /* less than clients wait */
#define REPAIR_LOOK_NS (50 * NS_PER_MS)
#define SNAPSHOT_ID_CHARS 8
#define CONSUMERS_INLINE_BYTES KIB(64) /* More of their records are translated on a worker. */

struct snapshot_sends {
    struct list all; /* struct snapshot */
};

struct snapshot {
    struct list_node node;
    struct engine *engine;
    struct js_stream *stream;
    struct js_account *owner; /* whose it is; account: who asked */
    struct account *account;
    struct sub acks;
    struct wheel_entry silent; /* before the first chunk: looks whether somebody listens */
    struct mono began;
    struct advisory_transfer advisory;
    struct arena arena;  /* Holds the advisory's client. */
    struct mono damaged; /* since when the next chunk waits for a repair; 0: it doesn't */
    struct store_cursor cursor;
    struct js_read read;   /* linked: it waits for a block from disk */
    stream_seq next, last; /* last: of the stream when it began */
    struct snapshot_copies copies;
    struct writer removals; /* The rollups and purges that were under way at the start. */
    uint64_t messages, index;
    struct writer ready, records, consumers; /* not sent yet; not framed; behind the messages */
    size_t sent, unanswered, chunk, window;
    struct env_job translation;
    bool translating; /* A worker owns the three writers. */
    bool archive;
    bool complete; /* all is in ready */
    char deliver[LIMIT_SUBJECT_BYTES + 1], ack_subject[2 * LIMIT_NAME_BYTES + 64];
    size_t ack_head; /* of ack_subject without its > */
};

/* Sends the final status, unless the code is 0, and frees the snapshot. */
static void snapshot_end(struct snapshot *s, int code, const char *error)
{
    struct engine *e = s->engine;
    if (code != 0) {
        engine_status(e, s->account, text_of(s->deliver), "%d%s%s", code, error == NULL ? "" : " ",
                      error == NULL ? "" : error);
        s->advisory.kind = ADVISORY_SNAPSHOT_COMPLETE;
        s->advisory.error = error;
        advisory_transfer(e, &s->advisory);
    }
    arena_free(&s->arena);
    router_unsubscribe(e->o.router, &s->acks);
    wheel_stop(&s->silent);
    store_cursor_close(&s->cursor);
    snapshot_copies_close(&s->copies);
    writer_free(&s->removals);
    writer_free(&s->ready);
    writer_free(&s->records);
    writer_free(&s->consumers);
    list_remove(&s->node);
    list_remove(&s->read.node);
    s->owner->snapshots--;
    engine_stream_release(s->stream);
    free(s);
}

void snapshot_send_init(struct engine *e)
{
    e->snapshots = arena_alloc(&e->parts, sizeof *e->snapshots);
    list_init(&e->snapshots->all);
}

void snapshot_send_free(struct engine *e)
{
    struct list_node *n;
    while ((n = list_first(&e->snapshots->all)) != NULL)
        snapshot_end(CONTAINER_OF(n, struct snapshot, node), 0, NULL);
}

static void snapshot_frame(struct snapshot *s)
{
    s2_frames_put(&s->ready, s->records.base, s->records.bytes);
    s->records.bytes = 0;
}

static void snapshot_put(struct snapshot *s, const struct store_msg *m)
{
    s->next = s->copies.next = m->seq + 1;
    if (backup_removed(writer_all(&s->removals), m) || backup_unswept(s->stream->stream, m)) return;
    (s->archive ? archive_put_message : backup_put_message)(&s->records, m);
    s->messages++;
}

/* E_BUSY: a block must be read first; else not 0: a message can't be read. */
static int snapshot_fill(struct snapshot *s)
{
    struct stream *stream = s->stream->stream;
    while (!s->complete && s->ready.bytes - s->sent < s->chunk) {
        if (s->records.bytes >= FRAME_BYTES) {
            snapshot_frame(s);
            continue;
        }
        struct store_msg m;
        int rc = s->next > s->last
                     ? E_NOTFOUND
                     : store_next(stream->store, &s->next, NULL, 0, 4096, &s->cursor, &m);
        if (rc == E_AGAIN) continue;
        if (rc != 0 && rc != E_NOTFOUND) return rc;
        bool stored = rc == 0 && m.seq <= s->last;
        const struct store_msg *copy = snapshot_copies_first(&s->copies);
        if (copy != NULL && (!stored || copy->seq < m.seq)) {
            snapshot_put(s, copy);
            snapshot_copies_drop_first(&s->copies);
            continue;
        }
        if (stored) {
            snapshot_put(s, &m);
            continue;
        }
        if (s->archive) {
            archive_put_end(&s->records);
        } else {
            writer_put(&s->records, s->consumers.base, s->consumers.bytes);
            backup_put_end(&s->records, s->last, s->messages);
        }
        snapshot_frame(s);
        s->complete = true;
    }
    return 0;
}

static bool snapshot_chunk(struct snapshot *s)
{
    struct text none = {0};
    size_t left = s->ready.bytes - s->sent, bytes = left < s->chunk ? left : s->chunk;
    char reply[sizeof s->ack_subject + 48];
    int n = snprintf(reply, sizeof reply, "%.*s%zu.%llu", (int)s->ack_head, s->ack_subject, bytes,
                     (unsigned long long)++s->index);
    struct text body = {.at = (const char *)s->ready.base + s->sent, .bytes = bytes};
    size_t heard = engine_send(s->engine, s->account, text_of(s->deliver),
                               (struct text){.at = reply, .bytes = (size_t)n}, none, body);
    s->sent += bytes;
    s->unanswered += bytes;
    if (s->sent * 2 >= s->ready.bytes) { /* what is left is moved at most as often as it is sent */
        s->ready.bytes -= s->sent;
        memmove(s->ready.base, s->ready.base + s->sent, s->ready.bytes);
        s->sent = 0;
    }
    return heard != 0;
}

static void snapshot_timer(struct snapshot *s, uint64_t ns)
{
    wheel_start_in(s->engine->wheel, &s->silent, ns);
}

/* A peer is asked for the block meanwhile (cluster/recovery/repair.h). */
static void snapshot_damaged(struct snapshot *s)
{
    struct mono now = env_mono(s->engine->o.env);
    if (s->damaged.ns == 0) s->damaged = now;
    if (engine_clustered(s->engine) && now.ns - s->damaged.ns < REPAIR_NS)
        snapshot_timer(s, REPAIR_LOOK_NS);
    else
        snapshot_end(s, 500, "message unreadable");
}

/* s may be gone behind it. */
static void snapshot_run(struct snapshot *s)
{
    size_t turn = 0;
    if (s->translating) return;
    if (list_linked(&s->read.node)) {
        snapshot_timer(s, SILENT_NS);
        return;
    }
    if (s->stream->stream == NULL) {
        snapshot_end(s, 500, "stream not found");
        return;
    }
    if (s->copies.overflowed) {
        snapshot_end(s, 500, "too many values changed meanwhile");
        return;
    }
    while (s->unanswered < s->window && turn < TURN_BYTES) {
        int rc = snapshot_fill(s);
        if (rc == 0) s->damaged.ns = 0;
        if (rc == E_BUSY) {
            unreadable_read(s->engine, &s->read, &s->cursor);
            break;
        }
        if (rc != 0) {
            snapshot_damaged(s);
            return;
        }
        size_t before = s->unanswered;
        if (s->ready.bytes == s->sent) break;
        if (!snapshot_chunk(s)) {
            snapshot_end(s, 408, "No Interest");
            return;
        }
        turn += s->unanswered - before;
    }
    if (s->complete && s->ready.bytes == 0) {
        snapshot_end(s, 204, NULL);
        return;
    }
    snapshot_timer(s, SILENT_NS);
}

static void snapshot_loaded(struct js_read *r)
{
    struct snapshot *s = CONTAINER_OF(r, struct snapshot, read);
    if (s->engine->started) snapshot_run(s);
}

/* A client may listen only after the answer, and its wildcard for all answers covers the subject
 * before: that one throws away what it doesn't know. */
static void snapshot_start(struct snapshot *s)
{
    struct router_node first;
    struct text to = text_of(s->deliver);
    if (router_bound(s->engine->o.router, s->account, to, (struct text){0}, &first, 1) != 0 ||
        env_mono(s->engine->o.env).ns - s->began.ns > INTEREST_NS)
        snapshot_run(s);
    else
        snapshot_timer(s, LOOK_NS);
}

static void snapshot_silent(struct wheel_entry *w)
{
    struct snapshot *s = CONTAINER_OF(w, struct snapshot, silent);
    if (s->index == 0 || s->damaged.ns != 0 || list_linked(&s->read.node))
        snapshot_start(s);
    else
        snapshot_end(s, 408, "No Flow Response");
}

static bool snapshot_acked(struct sub *sub, const struct message *m)
{
    struct snapshot *s = sub->owner;
    uint64_t bytes;
    if (m->deliver.bytes != 0) return false; /* a delivery, whose subject is its own: no answer */
    struct text rest = {.at = m->subject.at + s->ack_head, .bytes = m->subject.bytes - s->ack_head},
                token;
    if (!subject_token(&rest, &token) || !text_to_u64(token, &bytes)) return true;
    s->unanswered = bytes < s->unanswered ? s->unanswered - bytes : 0;
    snapshot_run(s);
    return true;
}

/* ---- the request ---- */

struct snapshot_body {
    struct text deliver_subject;
    bool no_consumers, jsck;
    int64_t chunk_size, window_size;
};
static const struct json_in_field snapshot_fields[] = {
    JSON_IN(snapshot_body, deliver_subject, TEXT),
    JSON_IN(snapshot_body, no_consumers, BOOL),
    JSON_IN(snapshot_body, jsck, BOOL),
    JSON_IN(snapshot_body, chunk_size, I64),
    JSON_IN(snapshot_body, window_size, I64),
};

static size_t within(int64_t asked, size_t otherwise, size_t least, size_t most)
{
    if (asked <= 0) return otherwise;
    if ((uint64_t)asked < least) return least;
    return (uint64_t)asked > most ? most : (size_t)asked;
}

static void snapshot_put_start(struct snapshot *s, bool consumers)
{
    const struct stream *stream = s->stream->stream;
    s->archive = state_level(s->engine->o.state) >= LEVEL_BACKUP;
    if (s->archive) {
        archive_put_start(&s->records, stream, consumers, env_wall_ns(s->engine->o.env));
    } else {
        backup_put_head(&s->records);
    }
    LIST_FOREACH (struct consumer, consumer, &stream->consumer_list, in_stream) {
        if (consumers)
            backup_put_consumer(&s->consumers, consumer);
    }
}

static void translation_run(struct env_job *job)
{
    struct snapshot *s = CONTAINER_OF(job, struct snapshot, translation);
    archive_put_consumers(&s->records, writer_all(&s->consumers), s->advisory.start_ns);
    writer_free(&s->consumers);
    if (s->records.bytes < FRAME_BYTES) return;
    snapshot_frame(s);
    writer_free(&s->records);
    writer_init(&s->records, FRAME_BYTES);
}

static void translation_done(struct env_job *job)
{
    struct snapshot *s = CONTAINER_OF(job, struct snapshot, translation);
    s->translating = false;
    if (s->engine->started) snapshot_start(s);
}

/* Turns the consumers' records into the archive's JSON, which takes ten times as long as making
 * them. Then it starts the transfer. */
static void snapshot_translate(struct snapshot *s)
{
    s->translation = (struct env_job){.run = translation_run, .done = translation_done};
    s->translating = s->archive && s->consumers.bytes > CONSUMERS_INLINE_BYTES;
    if (s->translating) {
        env_submit(s->engine->o.env, engine_archive_worker(s->engine), &s->translation);
        return;
    }
    if (s->archive) translation_run(&s->translation);
    snapshot_start(s);
}

static struct snapshot *snapshot_new(struct api_call *c, const struct snapshot_body *b)
{
    struct engine *e = c->engine;
    struct stream *stream = c->stream;
    struct snapshot *s = check_alloc(sizeof *s);
    char id[24];
    s->engine = e;
    s->stream = engine_stream_ref(stream->engine);
    s->account = c->reply_account;
    s->owner = c->account;
    s->owner->snapshots++;
    s->silent.cb = snapshot_silent;
    s->read.done = snapshot_loaded;
    s->cursor.patient = true;
    s->began = env_mono(e->o.env);
    s->last = stream_counts(stream).last;
    s->next = stream_counts(stream).first;
    s->chunk = within(b->chunk_size, CHUNK_BYTES, CHUNK_BYTES_MIN, CHUNK_BYTES_MAX);
    s->window = within(b->window_size, WINDOW_BYTES, s->chunk, WINDOW_BYTES_MAX);
    memcpy(s->deliver, b->deliver_subject.at, b->deliver_subject.bytes);
    writer_init(&s->ready, s->chunk);
    backup_removals(stream, &s->removals);
    snapshot_copies_open(&s->copies, stream);
    writer_init(&s->records, FRAME_BYTES);
    s2_frames_begin(&s->ready);
    snapshot_put_start(s, !b->no_consumers);
    api_nuid(e, id);
    int n = snprintf(s->ack_subject, sizeof s->ack_subject, "$JS.SNAPSHOT.ACK.%s.%.*s.>",
                     s->stream->name, SNAPSHOT_ID_CHARS, id);
    s->ack_head = (size_t)n - 1;
    s->acks = (struct sub){.account = s->account,
                           .subject = text_of(s->ack_subject),
                           .kind = SUB_ENGINE,
                           .deliver = snapshot_acked,
                           .owner = s};
    router_subscribe(e->o.router, &s->acks);
    list_push_back(&e->snapshots->all, &s->node);
    return s;
}

static void snapshot_announce(struct snapshot *s, const struct api_call *c)
{
    struct json_out j;
    s->advisory =
        (struct advisory_transfer){.kind = ADVISORY_SNAPSHOT_CREATE,
                                   .account = c->account->account,
                                   .client = arena_text(&s->arena, writer_all(&c->client)),
                                   .stream = text_of(s->stream->name),
                                   .start_ns = env_wall_ns(c->engine->o.env)};
    json_out_new(&j);
    archive_put_state(c->stream, c->stream->consumers.count, &j);
    struct advisory_transfer created = s->advisory;
    created.state = json_out_all(&j);
    advisory_transfer(c->engine, &created);
    json_out_free(&j);
}

int api_stream_snapshot(struct api_call *c)
{
    struct snapshot_body b = {0};
    if (!API_DECODE(c, snapshot_body, snapshot_fields, &b)) return JS_INVALID_JSON;
    if (b.deliver_subject.bytes == 0 || b.deliver_subject.bytes > LIMIT_SUBJECT_BYTES ||
        !subject_valid_literal(b.deliver_subject) ||
        denied_store(c->engine->o.router, c->account->account, c->rights, c->engine->o.domain,
                     b.deliver_subject))
        return JS_SNAPSHOT_DELIVER_SUBJECT_INVALID;
    if (c->account->snapshots >= JS_TRANSFERS_MAX) return JS_INSUFFICIENT_RESOURCES;
    struct snapshot *s = snapshot_new(c, &b);
    snapshot_announce(s, c);
    js_info_stream_members(c->engine, c->stream, api_begin(c), NULL);
    api_end(c); /* the answer goes before the first chunk */
    snapshot_translate(s);
    return 0;
}
