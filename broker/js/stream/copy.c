/* copy.c - mirrors and sources: the leader says when a stream takes the next messages of another.
 *
 * All streams are on all nodes, so `take what is next` is all that has to be proposed; apply copies
 * (store/state/stream/apply_copy.c), and where a source stands is part of the state. One command of a
 * stream is in flight at a time, its sources take turns. What a limit of the stream refused is
 * tried again when messages went, and every second.
 *
 * A source that is `external` belongs to another account, or is named by this cluster's own domain.
 * A nats-server makes a consumer there, by a request below `<api>.`, which delivers below
 * `<deliver>.`. Here nothing is sent, but the accounts' imports and exports must let both pass; that
 * is looked at again after each reload. The state knows no such rights, so a command names the
 * stream. If no account here would get the request, remote_copy.c sends it over a leaf link. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/js/common/disk_room.h"
#include "broker/js/stream/copy.h"
#include "broker/js/common/peer_messages.h"
#include "broker/js/common/runtime.h"
#include "broker/js/common/suspend.h"
#include "broker/js/stream/remote_copy.h"
#include "store/state/config/stream_rules.h"

#define COPY_MESSAGES 500   /* of one command: a turn stays below 5 ms */
#define PIECE_MESSAGES 1000 /* Of a command that catches up: a node has only one in flight. */
#define COPY_BYTES MIB(1) /* A command ends with the message that passes this size. */
#define CATCH_UP_LAG 20000  /* Far more than a burst of publishes. */
#define COPY_ACCOUNTS_MAX 8 /* that a request passes through */

struct copies {
    struct list streams; /* js_stream.copies: those with a mirror or sources. */
    bool stale;          /* Streams have changed, so each copy must look up its origin again. */
    bool unattached;     /* External sources may have found a new origin. */
};

/* ---- whose stream it is ---- */

const struct stream_source *copy_config(const struct js_stream *js, size_t nth)
{
    const struct stream_config *c = &js->stream->config;
    return c->mirror_count != 0 ? c->mirror : &c->sources[nth];
}

bool copy_any(const struct engine *e)
{
    return e->copies->stale || !list_empty(&e->copies->streams);
}

bool copy_mirrors(const struct stream *s, struct text name)
{
    return s->config.mirror_count != 0 && s->config.mirror->external_count == 0 &&
           text_equal(s->config.mirror->name, name);
}

/* What a nats-server would send and subscribe to. Exports may be for one stream, or part of it. */
struct copy_subjects {
    char request[EXPORTS_SUBJECT_BYTES]; /* behind the prefix of the API */
    char deliver[EXPORTS_SUBJECT_BYTES];
};

#define TEXT_ARGS(t) (int)(t).bytes, (t).at == NULL ? "" : (t).at

/* False: they are too long. */
static bool
copy_subjects(const struct js_stream *js, size_t nth, struct text filter, struct copy_subjects *out)
{
    const struct stream_source *c = copy_config(js, nth);
    const size_t max = EXPORTS_SUBJECT_BYTES;
    char room[2 * LIMIT_SUBJECT_BYTES];
    struct text name, subject, prefix = c->external->deliver;
    if (stream_rules_consumer(c, room, sizeof room, &name, &subject)) {
        int n = snprintf(out->request, max, ".CONSUMER.RESET.%.*s.%.*s", TEXT_ARGS(c->name),
                         TEXT_ARGS(name));
        int m = snprintf(out->deliver, max, "%.*s", TEXT_ARGS(subject));
        return (size_t)n < max && (size_t)m < max;
    }
    if (prefix.bytes == 0) prefix = TEXT("$JS");
    int n = snprintf(out->request, max, ".CONSUMER.CREATE.%.*s%s%.*s", TEXT_ARGS(c->name),
                     filter.bytes == 0 ? "" : ".copy.", TEXT_ARGS(filter));
    int m = snprintf(out->deliver, max, "%.*s.%c.copy", TEXT_ARGS(prefix),
                     js->stream->config.mirror_count != 0 ? 'M' : 'S');
    return (size_t)n < max && (size_t)m < max;
}

/* Is subject the request, said to JetStream itself? */
static bool copy_arrived(const struct engine *e, struct text subject, const char *request)
{
    char own[EXPORTS_SUBJECT_BYTES + 300];
    (void)snprintf(own, sizeof own, "$JS.API%s", request);
    if (text_equal(subject, text_of(own))) return true;
    if (e->o.domain == NULL || e->o.domain[0] == '\0') return false;
    (void)snprintf(own, sizeof own, "$JS.%s.API%s", e->o.domain, request);
    return text_equal(subject, text_of(own));
}

/* The account that answers the request, by imported services. */
static struct account *copy_asked(const struct js_stream *js, struct text api, const char *request)
{
    char rooms[2][EXPORTS_SUBJECT_BYTES];
    struct account *at = js->account;
    int n = snprintf(rooms[0], sizeof rooms[0], "%.*s%s", TEXT_ARGS(api), request);
    struct text subject = {.at = rooms[0], .bytes = (size_t)n < sizeof rooms[0] ? (size_t)n : 0};
    for (size_t depth = 1; depth <= COPY_ACCOUNTS_MAX && subject.bytes != 0; depth++) {
        if (at->jetstream && copy_arrived(js->engine, subject, request)) return at;
        struct account *next = NULL;
        struct text passed = {0};
        for (size_t i = 0; i < at->links.import_count && passed.bytes == 0; i++) {
            struct account_import *import = &at->links.imports[i];
            if (!import->service) continue;
            passed = exports_pass(at, import, subject, rooms[depth % 2]);
            next = import->from;
        }
        subject = passed;
        at = next;
    }
    return NULL;
}

/* Does what is delivered there come here, under the same subject? */
static bool copy_delivered(struct account *own, const struct account *from, struct text subject)
{
    char room[EXPORTS_SUBJECT_BYTES];
    if (from == own) return true;
    for (size_t i = 0; i < own->links.import_count; i++) {
        struct account_import *import = &own->links.imports[i];
        if (import->service || import->from != from) continue;
        if (text_equal(exports_pass(own, import, subject, room), subject)) return true;
    }
    return false;
}

static struct account *copy_exporter(const struct js_stream *js, size_t nth, struct text filter)
{
    struct copy_subjects s;
    if (!copy_subjects(js, nth, filter, &s)) return NULL;
    struct account *from = copy_asked(js, copy_config(js, nth)->external->api, s.request);
    return from != NULL && copy_delivered(js->account, from, text_of(s.deliver)) ? from : NULL;
}

/* Returns the origin's account; NULL if none exports the origin to this one. A source with a single
 * transform may use an export of that transform's filter as well as one of the whole stream. */
static struct account *copy_account(const struct js_stream *js, size_t nth)
{
    const struct stream_source *c = copy_config(js, nth);
    if (c->external_count == 0) return js->account;
    struct account *from = copy_exporter(js, nth, c->filter_subject);
    if (from == NULL && c->transform_count == 1) from = copy_exporter(js, nth, c->transforms->src);
    return from;
}

static bool copy_is_remote(const struct js_stream *js, size_t nth)
{
    const struct stream_source *c = copy_config(js, nth);
    struct copy_subjects s;
    struct text filter = c->transform_count == 1 ? c->transforms->src : c->filter_subject;
    if (js->origins[nth].account != NULL || js->stream->config.sealed) return false;
    return copy_subjects(js, nth, filter, &s) && copy_asked(js, c->external->api, s.request) == NULL;
}

static struct stream *copy_origin(const struct js_stream *js, size_t nth)
{
    uint32_t id = js->origins[nth].stream;
    return id == 0 ? NULL : state_stream_by_id(js->engine->o.state, id);
}

static void copy_settle(struct engine *e);

struct stream_source_info copy_info(const struct js_stream *js, size_t nth)
{
    const struct stream *origin = copy_refused(js, nth) == NULL ? copy_origin(js, nth) : NULL;
    struct stream_source_info info = stream_source_info(js->stream, nth, origin);
    if (js->origins[nth].remote != NULL) info.lag = remote_copy_status(js->origins[nth].remote)->lag;
    return info;
}

const char *copy_refused(const struct js_stream *js, size_t nth)
{
    copy_settle(js->engine);
    if (js->origins[nth].account == NULL) return REMOTE_COPY_UNREACHABLE;
    return js->origins[nth].round ? "detected cycle" : NULL;
}

/* ---- never round ---- */

/* Would js take its own messages again, by way of this external source? The state refuses that
 * within an account; but what accounts let each other have comes and goes. */
static bool copy_goes_round(struct js_stream *js, size_t nth)
{
    struct stream *origin = copy_origin(js, nth);
    struct js_stream *from = origin == NULL ? NULL : origin->engine;
    struct list way;
    bool round = from == js;
    list_init(&way);
    if (from != NULL && !round) list_push_back(&way, &from->way);
    LIST_FOREACH (const struct js_stream, at, &way, way) { /* grows while it is walked */
        for (size_t i = 0; i < stream_source_count(at->stream); i++) {
            struct stream *next = copy_origin(at, i);
            struct js_stream *to = next == NULL ? NULL : next->engine;
            if (to == js)
                round |= stream_rules_round(&js->stream->config, copy_config(at, i));
            else if (to != NULL && !list_linked(&to->way))
                list_push_back(&way, &to->way);
        }
    }
    while (list_pop_front(&way) != NULL) {
    }
    return round;
}

/* ---- copying ---- */

static void copy_done(struct proposal *p, const void *result)
{
    struct js_stream *js = CONTAINER_OF(p, struct js_stream, copy);
    const struct apply_result *r = result;
    struct engine *e = js->engine;
    js->copying = false;
    disk_room_release(e, js->copy_reserved);
    js->copy_blocked = r->error != JS_OK;
    e->expiry_dirty = true; /* The command may have started a sweep of the origin. */
    if (e->started && js->stream != NULL) {
        copy_wake_one(js);
        copy_wake_readers(js); /* A mirror may have skipped sequences without storing a message. */
    }
    engine_stream_release(js);
}

/* Catching up is bulk work, whose pieces wait for each other and for slower nodes. Returns false
 * if the copy must wait for disk space. */
static bool copy_propose(struct js_stream *js, size_t source, bool catches_up)
{
    struct engine *e = js->engine;
    uint64_t bytes = COPY_BYTES + e->o.max_payload;
    uint64_t stored = store_stream_bytes(copy_origin(js, source)->store);
    if (stored < bytes) bytes = stored + KIB(4);
    if (!disk_room_reserve(e, bytes)) return false;
    struct command_copy c = {.stream = js->stream->id,
                             .source = (uint32_t)source,
                             .max = catches_up ? PIECE_MESSAGES : COPY_MESSAGES};
    if (copy_config(js, source)->external_count != 0) c.origin = copy_origin(js, source)->id;
    js->copy.done = copy_done;
    js->copy_reserved = bytes;
    js->copying = true;
    engine_stream_ref(js);
    entry_put_copy(propose_open(e->o.group, 64), &c);
    (catches_up ? propose_close_piece : propose_close)(e->o.group, &js->copy);
    return true;
}

static bool copy_stream(struct js_stream *js)
{
    size_t count = stream_source_count(js->stream);
    if (js->stream->config.sealed) return true;
    remote_copy_turn(js);
    for (size_t i = 0; i < count && !js->copying && !js->copy_blocked; i++) {
        size_t at = js->copy_at++ % count;
        struct stream_source_info info = copy_info(js, at);
        if (!info.due || copy_propose(js, at, info.lag > CATCH_UP_LAG)) continue;
        js->copy_at--;
        return false;
    }
    return true;
}

/* An origin keeps messages only for the readers that are attached to it, and an external source is
 * attached by its first command. So those get an empty one before any other reader can release a
 * message of a restored origin. */
static void attach_external(struct js_stream *js)
{
    struct group *group = js->engine->o.group;
    if (suspend_applies(js->engine, suspend_copy(js))) return;
    for (size_t i = 0; !js->stream->config.sealed && i < stream_source_count(js->stream); i++) {
        if (copy_config(js, i)->external_count == 0) continue;
        struct stream_source_info info = copy_info(js, i);
        if (!info.due || info.attached) continue;
        struct command_copy c = {
            .stream = js->stream->id, .source = (uint32_t)i, .origin = copy_origin(js, i)->id};
        entry_put_copy(propose_open(group, 64), &c);
        propose_close(group, NULL);
    }
}

void copy_turn(struct engine *e)
{
    copy_settle(e);
    if (e->leads && e->copies->unattached) {
        e->copies->unattached = false;
        LIST_FOREACH (struct js_stream, stream, &e->copies->streams, copies) {
            attach_external(stream);
        }
    }
    for (struct list_node *n = NULL; (n = list_first(&e->copy_due)) != NULL; list_remove(n)) {
        struct js_stream *js = CONTAINER_OF(n, struct js_stream, copy_due);
        if (!e->leads || e->disk_full || suspend_applies(e, suspend_copy(js))) continue;
        struct work outer = crash_note_set(suspend_copy(js));
        bool done = copy_stream(js);
        (void)crash_note_set(outer);
        if (!done) return; /* The stream keeps its place, and disk_room_release starts a turn. */
    }
}

void copy_wake_one(struct js_stream *js)
{
    if (!list_linked(&js->copy_due)) list_push_back(&js->engine->copy_due, &js->copy_due);
    engine_wake(js->engine);
}

/* Stale readers may have been deleted. copy_settle wakes all streams anyway. */
void copy_wake_readers(const struct js_stream *js)
{
    for (size_t i = 0; !js->engine->copies->stale && i < js->reader_count; i++)
        copy_wake_one(js->readers[i]);
}

void copy_wake(struct engine *e)
{
    LIST_FOREACH (struct js_stream, stream, &e->copies->streams, copies) {
        copy_wake_one(stream);
    }
}

/* Any node answers for a stream's info, but only the leader hears the origins. */
static void report_remotes(struct js_stream *js)
{
    struct writer frame = engine_frames_begin(ENGINE_COPIES);
    writer_u32(&frame, js->stream->id);
    for (size_t i = 0; i < stream_source_count(js->stream); i++) {
        if (js->origins[i].remote == NULL) continue;
        writer_u32(&frame, (uint32_t)i);
        remote_copy_put_status(js->origins[i].remote, &frame);
    }
    engine_frames_to_peers(js->engine, 0, LEVEL_REMOTE_COPY, &frame);
}

void copy_take_report(struct engine *e, struct reader *r)
{
    const struct stream *s = state_stream_by_id(e->o.state, reader_u32(r));
    const struct js_stream *js = s == NULL ? NULL : s->engine;
    copy_settle(e);
    while (js != NULL && !e->leads && !r->bad && reader_left(r) != 0) {
        uint32_t nth = reader_u32(r);
        if (nth >= stream_source_count(s) || js->origins[nth].remote == NULL) return;
        remote_copy_take_status(js->origins[nth].remote, r);
    }
}

void copy_tick(struct engine *e)
{
    copy_settle(e);
    LIST_FOREACH (struct js_stream, js, &e->copies->streams, copies) {
        remote_copy_tick(js);
        if (e->leads && !list_empty(&js->remotes)) report_remotes(js);
        if (e->leads) js->copy_blocked = false;
    }
    if (e->leads) copy_wake(e);
}

static void copy_find(struct js_stream *js)
{
    size_t count = stream_source_count(js->stream);
    free(js->origins);
    js->origins = count == 0 ? NULL : check_alloc(count * sizeof *js->origins);
    js->reader_count = 0;
    struct list former;
    list_init(&former);
    list_splice(&former, &js->remotes);
    for (size_t i = 0; i < count; i++) {
        struct account *a = js->origins[i].account = copy_account(js, i);
        if (copy_is_remote(js, i)) js->origins[i].remote = remote_copy_find(js, i, &former);
        if (a == NULL) continue;
        const struct stream *origin =
            state_stream(js->engine->o.state, text_of(a->name), copy_config(js, i)->name);
        if (origin != NULL) js->origins[i].stream = origin->id;
    }
    remote_copy_end_all(js, &former);
}

static void add_reader(struct js_stream *origin, struct js_stream *reader)
{
    size_t bytes = (origin->reader_count + 1) * sizeof(struct js_stream *);
    origin->readers = check_realloc((void *)origin->readers, bytes);
    origin->readers[origin->reader_count++] = reader;
}

/* Streams are made and changed seldom; then it is worked out anew who is copied from, so that a
 * message to any other stream costs nothing. Once for all that one turn brings: thousands may come
 * in one entry, and each would look at all others. */
void copy_refresh(struct engine *e)
{
    e->copies->stale = true;
    engine_wake(e);
}

/* While nobody copies, and it doesn't either, there is nothing to work out. */
void copy_changed(struct engine *e, const struct stream *s)
{
    if (copy_any(e) || stream_source_count(s) != 0) copy_refresh(e);
}

static void copy_settle(struct engine *e)
{
    if (!e->copies->stale) return;
    e->copies->stale = false;
    e->copies->unattached = true;
    LIST_FOREACH (struct js_stream, js, &e->streams, node) {
        copy_find(js);
        list_remove(&js->copies);
        if (js->origins != NULL) list_push_back(&e->copies->streams, &js->copies);
    }
    LIST_FOREACH (struct js_stream, js, &e->copies->streams, copies) {
        for (size_t i = 0; i < stream_source_count(js->stream); i++) {
            struct stream *origin = copy_origin(js, i);
            if (copy_config(js, i)->external_count != 0)
                js->origins[i].round = copy_goes_round(js, i);
            if (origin != NULL && origin->engine != NULL) add_reader(origin->engine, js);
        }
        js->copy_blocked = false;
    }
    copy_wake(e);
}

void copy_init(struct engine *e)
{
    e->copies = arena_alloc(&e->parts, sizeof *e->copies);
    list_init(&e->copies->streams);
}
