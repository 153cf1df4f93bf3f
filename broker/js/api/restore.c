/* restore.c - STREAM.RESTORE: builds a stream from the chunks of a backup.
 *
 * The request creates the stream without subjects or limits (store/state/stream/apply_restore.c). Chunks
 * are queued, turned into pieces of records and proposed. A chunk is answered when its last piece
 * is applied, so a client cannot outrun the log. An empty chunk ends the restore: the real config
 * takes effect, and the answer shows the stream. An error, or 5 s without a chunk, deletes the
 * stream. If this node dies, the leader deletes it (restore_tick).
 *
 * A few bytes of a chunk can unpack to gigabytes, so each piece is checked against the free disk
 * space and the memory budget. When the restores of a node hold too much, the largest one fails.
 *
 * Three extensions serve Gannet's tools:
 * - ACCOUNT.RESTORE is the same request for the system account, which names the "account". It
 *   may add the account's "limits" at the source: if they are the same here, they do not apply. With
 *   "replaces", a time of creation, its end replaces that stream. "no_subjects" leaves out the
 *   default subject. A "staged" stream stays unfinished after its end. With "undo", the request
 *   creates no stream, and its records become COMMAND_UNDO for the stream that it "replaces".
 * - With "limits_for" or "prints_from", the request only asks (api_handlers.h). An earlier version
 *   refuses it.
 * - With "resume", the source stream's time of creation, silence or an early empty chunk leave the
 *   unfinished stream in place. A later request with that time continues after its "last_seq". */
#include <stdio.h>
#include <stdlib.h>

#include "broker/account/permissions.h"
#include "broker/core/denied_store.h"
#include "broker/core/sender.h"
#include "broker/js/api/api_handlers.h"
#include "broker/js/api/js_info.h"
#include "broker/js/codec/restore_input.h"
#include "broker/js/codec/restore_sources.h"
#include "broker/js/common/advisory.h"
#include "broker/js/common/asset_memory.h"
#include "broker/js/common/disk_room.h"
#include "broker/js/common/republish_right.h"
#include "broker/js/common/runtime.h"
#include "broker/js/stream/restore_unfinished.h"
#include "broker/js/stream/new_subjects.h"
#include "store/state/config/stream_rules.h"
#include "store/state/stream/backup.h"
#include "store/state/stream/restore_rules.h"

#define SILENT_NS (5 * NS_PER_S)
#define QUEUED_BYTES_MAX (LIMIT_PAYLOAD_BYTES + MIB(2))
#define SILENT_SYSTEM_NS (30 * NS_PER_S) /* `gannet restore` may read from slow storage. */
#define RETRY_NS (5 * NS_PER_MS)
#define FLIGHTS_MAX 8
#define FLIGHT_BYTES_MAX MIB(4) /* Of all restores of this node. */
#define MEMORY_BYTES_MIN MIB(32)
#define CONSUMER_BYTES KIB(1) /* The memory that a consumer takes beside its record. */
#define RESTORE_ID_CHARS 8

struct restores {
    struct list all; /* struct restore */
};

struct restore {
    struct list_node node;
    struct engine *engine;
    struct js_account *account;
    struct sub chunks;
    struct wheel_entry silent, retry;
    uint32_t stream; /* Its id. */
    struct restore_input input;
    struct list queue; /* struct restore_chunk */
    size_t queued_bytes;
    unsigned flights;
    size_t flight_bytes;
    size_t input_bytes;     /* As of the last step: the worker may own the input now. */
    uint64_t consumer_bytes; /* The same for the consumers that it has created. */
    uint64_t memory_bytes_max;
    uint64_t charged_bytes; /* Counted in the memory budget. */
    uint64_t asset_bytes;   /* Reserved for the next piece (asset_memory.h). */
    struct env_job job; /* Runs restore_input_next on the worker. */
    enum { JOB_NONE, JOB_RUNNING, JOB_DONE } job_state;
    struct text records; /* What restore_input_next gave, */
    const char *why;     /* or why it refused. */
    bool resumable, system, no_subjects, staged, undo;
    bool finishing; /* The last command has been proposed. */
    bool working; /* restore_work is on the stack. */
    bool stopped;
    struct permissions *rights; /* As in api_call. */
    struct sender *from;        /* Of the latest chunk; a reference, or NULL. */
    struct stream_config config;
    struct advisory_transfer advisory;
    struct arena arena; /* Holds the advisory's client. */
    char subject[2 * LIMIT_NAME_BYTES + 64];
};
struct restore_chunk {
    struct list_node node;
    struct text reply, body; /* Stored after the struct. */
    bool added;              /* The input has its body. */
};
/* An answer that waits for its command. */
struct restore_flight {
    struct proposal proposal;
    struct restore *restore;
    bool finish;
    bool last; /* Of its chunk's pieces. */
    size_t bytes;
    uint64_t asset_bytes; /* Reserved for its consumers, or for the stream's config. */
    struct text reply; /* Stored after the struct. */
};

static void restore_work(struct restore *r);

static void restore_set_charge(struct restore *r, uint64_t bytes)
{
    if (bytes == r->charged_bytes) return;
    store_charge(state_store(r->engine->o.state), (int64_t)bytes - (int64_t)r->charged_bytes);
    r->charged_bytes = bytes;
}

/* Frees a stopped restore once nothing refers to it. */
static void restore_release(struct restore *r)
{
    if (r->flights != 0 || r->job_state == JOB_RUNNING || r->working || !r->stopped) return;
    LIST_DRAIN (struct restore_chunk, chunk, &r->queue, node) {
        free(chunk);
    }
    list_remove(&r->node);
    restore_set_charge(r, 0);
    asset_memory_count(r->engine, r->account, &r->asset_bytes, 0);
    if (r->engine->started) advisory_transfer(r->engine, &r->advisory);
    arena_free(&r->arena);
    restore_input_close(&r->input);
    stream_config_free(&r->config);
    permissions_free(r->rights);
    sender_release(r->from);
    free(r);
}

/* Accepts no more chunks, and leaves the stream as it is. */
static void restore_stop(struct restore *r)
{
    if (!r->stopped) {
        router_unsubscribe(r->engine->o.router, &r->chunks);
        wheel_stop(&r->silent);
        wheel_stop(&r->retry);
        r->account->restores--;
    }
    r->stopped = true;
}

static void restore_abort(struct restore *r)
{
    if (r->stopped) return;
    restore_stop(r);
    if (!r->undo) restore_unfinished_delete(r->engine, r->stream, r->from);
}

static void restore_await_chunk(struct restore *r)
{
    wheel_start_in(r->engine->wheel, &r->silent, r->system ? SILENT_SYSTEM_NS : SILENT_NS);
}

static void restore_silent(struct wheel_entry *w)
{
    struct restore *r = CONTAINER_OF(w, struct restore, silent);
    if (r->flights != 0 || !list_empty(&r->queue)) {
        restore_await_chunk(r);
        return;
    }
    if (r->resumable) {
        restore_stop(r);
    } else {
        restore_abort(r);
    }
    restore_release(r);
}

void restore_init(struct engine *e)
{
    e->restores = arena_alloc(&e->parts, sizeof *e->restores);
    list_init(&e->restores->all);
}

void restore_free(struct engine *e)
{
    LIST_FOREACH_SAFE (struct restore, r, &e->restores->all, node) {
        r->job_state = JOB_NONE;
        restore_set_charge(r, 0); /* Its last proposal may come back after the store has closed. */
        restore_stop(r);
        restore_release(r);
    }
}

/* ---- restores whose node is gone ---- */

static bool runs_here(struct engine *e, uint32_t stream)
{
    LIST_FOREACH (const struct restore, r, &e->restores->all, node) {
        if (r->stream == stream && !r->stopped) return true;
    }
    return false;
}

void restore_tick(struct engine *e)
{
    if (!restore_rules_as_stored(e->o.state)) return;
    LIST_FOREACH (const struct restore, r, &e->restores->all, node) {
        if (r->stopped || r->undo || e->leader == 0) continue;
        if (engine_clustered(e)) restore_unfinished_report(e, r->stream);
    }
    restore_unfinished_sweep(e, runs_here);
}

/* ---- answers ---- */

/* Answers with the stream or the error, as STREAM.CREATE does. */
static void restore_answer(struct restore *r, struct text to, const struct apply_result *res)
{
    struct json_out j;
    if (to.bytes == 0) return;
    json_out_begin(&j);
    json_out_string(&j, "type", "io.nats.jetstream.api.v1.stream_create_response");
    if (res->error != JS_OK) {
        api_error(&j, res->error, res->detail);
        engine_reply(r->engine, r->chunks.account, to, json_out_end(&j));
    } else {
        js_info_stream_members(r->engine, res->stream, &j, NULL);
        new_subjects_answer(res->stream, r->chunks.account, to, json_out_end(&j));
    }
    json_out_free(&j);
}

static void restore_refuse(struct restore *r, struct text to, const char *why)
{
    restore_abort(r);
    restore_answer(r, to, &(struct apply_result){.error = JS_STREAM_RESTORE, .detail = why});
}

static void restore_done(struct proposal *p, const void *result)
{
    struct restore_flight *f = CONTAINER_OF(p, struct restore_flight, proposal);
    const struct apply_result *res = result;
    struct restore *r = f->restore;
    struct engine *e = r->engine;
    struct text to = f->reply;
    if (e->started && res->error != JS_OK) {
        restore_abort(r);
        restore_answer(r, to, res);
    } else if (e->started && f->finish) {
        restore_stop(r);
        restore_answer(r, to, res);
    } else if (e->started && f->last) {
        engine_reply(r->engine, r->chunks.account, to, TEXT(""));
    }
    asset_memory_count(e, r->account, &f->asset_bytes, 0);
    r->flights--;
    r->flight_bytes -= f->bytes;
    if (e->started && !r->stopped) restore_await_chunk(r);
    restore_work(r);
    engine_drop(e);
    free(f);
}

static void
restore_propose(struct restore *r, struct text reply, const struct command_restore *c, bool last)
{
    struct engine *e = r->engine;
    struct restore_flight *f = check_alloc(sizeof *f + reply.bytes);
    f->proposal.done = restore_done;
    f->restore = r;
    f->finish = c->step == RESTORE_FINISH;
    f->last = last;
    char *at = (char *)(f + 1);
    f->reply = text_copy_to(&at, reply);
    f->bytes = c->records.bytes;
    f->asset_bytes = r->asset_bytes;
    r->asset_bytes = 0;
    r->flight_bytes += f->bytes;
    r->finishing = f->finish;
    r->flights++;
    engine_hold(e);
    struct writer *w = propose_open(e->o.group, c->records.bytes + c->config.bytes + 64);
    (r->undo ? entry_put_undo : entry_put_restore)(w, c);
    propose_close(e->o.group, &f->proposal);
}

/* ---- memory ---- */

/* Returns what the restores of this node may hold together. Any message that a client can publish
 * fits, whatever the budget. */
static uint64_t memory_bytes_max(const struct engine *e)
{
    uint64_t half = store_stats(state_store(e->o.state)).budget_bytes / 2;
    uint64_t least = MEMORY_BYTES_MIN + 2 * e->o.max_payload;
    return half > least ? half : least;
}

/* The consumers that an operator restores were accepted by the source, and are not counted. */
static uint64_t held_bytes(const struct restore *r)
{
    return r->queued_bytes + r->input_bytes + (r->system ? 0 : r->consumer_bytes);
}

/* Counts the restore in the memory budget, and fails the largest restores until the rest fit. */
static void restore_charge(struct restore *r)
{
    struct engine *e = r->engine;
    if (!r->stopped) restore_set_charge(r, held_bytes(r));
    while (!r->stopped) {
        struct restore *largest = r;
        uint64_t total = 0;
        LIST_FOREACH (struct restore, other, &e->restores->all, node) {
            if (other->stopped || other->finishing) continue;
            total += other->charged_bytes;
            if (other->charged_bytes > largest->charged_bytes) largest = other;
        }
        if (total <= r->memory_bytes_max || largest->finishing) return;
        struct list_node *waiting = list_first(&largest->queue);
        struct text reply = {0};
        if (waiting != NULL) reply = CONTAINER_OF(waiting, struct restore_chunk, node)->reply;
        bool working = largest->working;
        largest->working = true;
        restore_refuse(largest, reply, ARCHIVE_NO_MEMORY);
        largest->working = working;
        restore_release(largest);
    }
}

/* Returns true while the node holds much that is about to be freed: pieces that are not applied
 * yet, and the buffers of failed restores. */
static bool node_is_busy(struct engine *e)
{
    uint64_t bytes = 0;
    LIST_FOREACH (const struct restore, r, &e->restores->all, node) {
        bytes += r->flight_bytes + (r->stopped ? r->charged_bytes : 0);
    }
    return bytes > FLIGHT_BYTES_MAX;
}

/* Adds to the next piece's reservation. An operator's restore is not limited. */
static bool reserve_asset(struct restore *r, uint64_t before, uint64_t after)
{
    return r->system ||
           asset_memory_reserve(r->account, &r->asset_bytes, before, r->asset_bytes + after);
}

/* ---- chunks ---- */

static void restore_finish(struct restore *r, struct text reply)
{
    struct command_restore c = {.step = RESTORE_FINISH, .stream = r->stream};
    struct json_out j;
    if (r->undo || (r->input.ended ? r->staged : r->resumable)) {
        restore_stop(r);
        engine_reply(r->engine, r->chunks.account, reply, TEXT(""));
        return;
    }
    if (!r->input.ended) {
        restore_refuse(r, reply, "the backup isn't complete");
        return;
    }
    const struct stream *s = state_stream_by_id(r->engine->o.state, r->stream);
    const struct js_stream *js = s != NULL ? s->engine : NULL;
    if (js != NULL && !reserve_asset(r, js->asset_bytes, asset_memory_of_stream(&r->config))) {
        restore_refuse(r, reply, ARCHIVE_NO_MEMORY);
        return;
    }
    json_out_new(&j);
    stream_config_encode(&r->config, &j, NULL);
    c.config = json_out_all(&j);
    if (r->no_subjects)
        c.config = text_of(arena_print(&r->arena, RESTORE_RULES_NO_SUBJECTS "%.*s",
                                       (int)c.config.bytes - 1, c.config.at + 1));
    restore_propose(r, reply, &c, true);
    json_out_free(&j);
}

static void next_run(struct env_job *job)
{
    struct restore *r = CONTAINER_OF(job, struct restore, job);
    r->why = restore_input_next(&r->input, &r->records);
}

static void next_done(struct env_job *job)
{
    struct restore *r = CONTAINER_OF(job, struct restore, job);
    r->job_state = JOB_DONE;
    restore_work(r);
}

/* Sets `records` or `why`. Returns false if the worker does that, and calls restore_work then. */
static bool next_records(struct restore *r)
{
    struct engine *e = r->engine;
    if (r->job_state == JOB_NONE && restore_input_slow(&r->input)) {
        r->job = (struct env_job){.run = next_run, .done = next_done};
        r->job_state = JOB_RUNNING;
        env_submit(e->o.env, engine_archive_worker(e), &r->job);
        return false;
    }
    if (r->job_state == JOB_NONE) next_run(&r->job);
    r->job_state = JOB_NONE;
    return true;
}

/* A piece is larger than usual only if it is a single large record. */
static bool piece_fits_disk(struct restore *r)
{
    struct engine *e = r->engine;
    return r->records.bytes <= MIB(1) ? !e->disk_full : disk_room_take(e, r->records.bytes);
}

/* A backup must not be a way around the checks of a create request. */
static const char *consumer_refusal(void *restore, const struct consumer *c)
{
    struct restore *r = restore;
    const struct engine *e = r->engine;
    if (c->config.dead_letter.bytes != 0 && !permissions_publish(r->rights, c->config.dead_letter))
        return "a consumer has a gannet.dead_letter subject that the user may not publish to";
    if (denied_store(e->o.router, r->account->account, r->rights, e->o.domain,
                     c->config.deliver_subject))
        return "a consumer delivers to a stream's subject that the user may not publish to";
    return reserve_asset(r, 0, asset_memory_of_consumer(&c->config)) ? NULL : ARCHIVE_NO_MEMORY;
}

/* Proposes the next piece of a chunk. Returns true if that was its last. */
static bool restore_piece(struct restore *r, struct restore_chunk *chunk)
{
    struct command_restore c = {.step = RESTORE_RECORDS, .stream = r->stream};
    if (chunk->body.bytes == 0) {
        restore_finish(r, chunk->reply);
        return true;
    }
    if (!chunk->added) restore_input_add(&r->input, chunk->body);
    chunk->added = true;
    if (!next_records(r)) return false;
    if (r->why == NULL && !piece_fits_disk(r)) r->why = "no disk space left";
    if (r->why == NULL && (r->rights != NULL || !r->system))
        r->why = archive_check_consumers(r->records, consumer_refusal, r);
    if (r->why != NULL) {
        restore_refuse(r, chunk->reply, r->why);
        return true;
    }
    c.records = r->records;
    bool last = !restore_input_more(&r->input);
    if (state_level(r->engine->o.state) < LEVEL_BACKUP) restore_sources_note(&r->config, c.records);
    if (last && c.records.bytes == 0) {
        engine_reply(r->engine, r->chunks.account, chunk->reply, TEXT(""));
    } else {
        restore_propose(r, chunk->reply, &c, last); /* An empty piece yields to other clients. */
    }
    restore_input_trim(&r->input);
    r->input_bytes = restore_input_bytes(&r->input);
    r->consumer_bytes = r->input.consumers * CONSUMER_BYTES + r->input.consumer_bytes;
    return last;
}

/* Returns the chunk to work on, or NULL if the restore must wait. */
static struct restore_chunk *next_chunk(struct restore *r)
{
    if (r->stopped || r->finishing || r->job_state == JOB_RUNNING || list_empty(&r->queue))
        return NULL;
    struct restore_chunk *chunk = CONTAINER_OF(list_first(&r->queue), struct restore_chunk, node);
    /* The stream is completed only when every piece is known to have succeeded. */
    if (r->flights >= (chunk->body.bytes == 0 ? 1 : FLIGHTS_MAX)) return NULL;
    if (!node_is_busy(r->engine)) return chunk;
    if (r->flights == 0) wheel_start_in(r->engine->wheel, &r->retry, RETRY_NS);
    return NULL;
}

/* May free the restore. An answer can arrive here as another chunk, hence `working`. */
static void restore_work(struct restore *r)
{
    if (r->working) return;
    r->working = true;
    restore_charge(r);
    for (struct restore_chunk *chunk = NULL; (chunk = next_chunk(r)) != NULL; restore_charge(r)) {
        if (!restore_piece(r, chunk)) continue;
        list_remove(&chunk->node);
        r->queued_bytes -= sizeof *chunk + chunk->reply.bytes + chunk->body.bytes;
        free(chunk);
    }
    r->working = false;
    restore_release(r);
}

static void restore_retry(struct wheel_entry *w)
{
    restore_work(CONTAINER_OF(w, struct restore, retry));
}

static bool restore_receive(struct sub *sub, const struct message *m)
{
    struct restore *r = sub->owner;
    size_t bytes = sizeof(struct restore_chunk) + m->reply.bytes + m->body.bytes;
    if (m->deliver.bytes != 0) return false; /* A consumer's delivery is no chunk. */
    if (r->finishing) return false;
    sender_release(r->from);
    r->from = sender_ref(m->from);
    restore_await_chunk(r);
    if (r->queued_bytes + bytes > QUEUED_BYTES_MAX) {
        restore_refuse(r, m->reply, "too many chunks were sent without waiting for their answers");
    } else {
        struct restore_chunk *chunk = check_alloc(bytes);
        char *at = (char *)(chunk + 1);
        chunk->reply = text_copy_to(&at, m->reply);
        chunk->body = text_copy_to(&at, m->body);
        list_push_back(&r->queue, &chunk->node);
        r->queued_bytes += bytes;
        r->advisory.bytes += m->body.bytes;
    }
    restore_work(r);
    return true;
}

/* ---- the request ---- */

struct restore_body {
    struct text config, state, account, limits, limits_for;
    uint64_t prints_from;
    int64_t resume, replaces;
    bool no_subjects, staged, undo;
};
static const struct json_in_field restore_fields[] = {
    JSON_IN(restore_body, config, RAW),   JSON_IN(restore_body, state, RAW),
    JSON_IN(restore_body, account, TEXT), JSON_IN(restore_body, limits, BASE64),
    JSON_IN(restore_body, resume, I64),   JSON_IN(restore_body, replaces, I64),
    JSON_IN(restore_body, no_subjects, BOOL), JSON_IN(restore_body, staged, BOOL),
    JSON_IN(restore_body, undo, BOOL),    JSON_IN(restore_body, limits_for, RAW),
    JSON_IN(restore_body, prints_from, U64),
};

static void restore_announce(struct restore *r, const struct api_call *c)
{
    r->advisory =
        (struct advisory_transfer){.kind = ADVISORY_RESTORE_CREATE,
                                   .account = c->account->account,
                                   .client = arena_text(&r->arena, writer_all(&c->client)),
                                   .stream = arena_text(&r->arena, c->tokens[0]),
                                   .start_ns = env_wall_ns(c->engine->o.env)};
    advisory_transfer(c->engine, &r->advisory);
    r->advisory.kind = ADVISORY_RESTORE_COMPLETE;
}

static int decode_config(const struct engine *e,
                         struct text json,
                         struct stream_config *out,
                         struct config_error *error)
{
    if (restore_rules_as_stored(e->o.state)) return restore_rules_decode_stream(json, out, error);
    return stream_config_decode(json, out, error);
}

/* Ends the restores whose stream was deleted or replaced, or is the one that is now resumed. */
static void stop_replaced(struct engine *e, uint32_t resumed)
{
    LIST_FOREACH_SAFE (struct restore, r, &e->restores->all, node) {
        if (r->undo) continue;
        if (r->stream != resumed && state_stream_by_id(e->o.state, r->stream) != NULL) continue;
        restore_stop(r);
        restore_release(r);
    }
}

static int restore_open(struct api_call *c, const struct stream *stream)
{
    struct engine *e = c->engine;
    struct restore_body b = {0};
    struct config_error error;
    char id[24];
    if (!API_DECODE(c, restore_body, restore_fields, &b)) return JS_INVALID_JSON;
    struct restore *r = check_alloc(sizeof *r);
    int rc = decode_config(e, b.config, &r->config, &error);
    CHECK(rc == 0); /* api_stream_restore has decoded the same bytes. */
    r->no_subjects = b.no_subjects;
    if (r->no_subjects) r->config.subject_count = 0;
    r->engine = e;
    r->account = c->account;
    r->account->restores++;
    r->stream = stream != NULL ? stream->id : 0;
    r->staged = b.staged;
    r->undo = b.undo;
    r->rights = permissions_copy_publish(c->rights);
    r->resumable = b.resume != 0;
    r->silent.cb = restore_silent;
    r->retry.cb = restore_retry;
    r->system = b.account.bytes != 0;
    r->memory_bytes_max = memory_bytes_max(e);
    restore_input_init(&r->input, r->memory_bytes_max);
    r->input.archive.level = state_level(e->o.state);
    list_init(&r->queue);
    restore_announce(r, c);
    api_nuid(e, id);
    (void)snprintf(r->subject, sizeof r->subject, "$JS.SNAPSHOT.RESTORE.%.*s.%.*s",
                   (int)c->tokens[0].bytes, c->tokens[0].at, RESTORE_ID_CHARS, id);
    r->chunks = (struct sub){.account = c->reply_account,
                             .subject = text_of(r->subject),
                             .kind = SUB_ENGINE,
                             .deliver = restore_receive,
                             .owner = r};
    router_subscribe(e->o.router, &r->chunks);
    list_push_back(&e->restores->all, &r->node);
    restore_await_chunk(r);
    struct json_out *j = api_begin(c);
    json_out_string(j, "deliver_subject", r->subject);
    json_out_u64(j, "gannet_level", state_level(e->o.state));
    if (r->resumable) json_out_u64(j, "last_seq", stream_counts(stream).last);
    return api_end(c);
}

static int restore_begun(struct api_call *c, const struct apply_result *res)
{
    stop_replaced(c->engine, 0);
    if (c->account->restores < JS_TRANSFERS_MAX) return restore_open(c, res->stream);
    /* Other requests took the free places while this one was proposed. */
    restore_unfinished_delete(c->engine, res->stream->id, c->from);
    return JS_INSUFFICIENT_RESOURCES;
}

/* Returns the error for a request that cannot start. */
static int restore_refusal(const struct api_call *c, const struct restore_body *b, struct text name)
{
    bool system = (c->endpoint->flags & API_SYSTEM) != 0;
    if (!text_equal(name, c->tokens[0])) return JS_STREAM_MISMATCH;
    if (system != (b->account.bytes != 0)) return JS_BAD_REQUEST;
    bool new = b->staged || b->undo;
    if (!system && (b->replaces != 0 || b->no_subjects || new)) return JS_BAD_REQUEST;
    if (new && (b->resume != 0 || state_level(c->engine->o.state) < LEVEL_UNDO)) return JS_BAD_REQUEST;
    const struct account *target = system ? accounts_get(c->engine->o.accounts, b->account) : NULL;
    if (system && (target == NULL || !target->jetstream)) return JS_NOT_ENABLED_FOR_ACCOUNT;
    if (c->engine->disk_full) return JS_STORAGE_RESOURCES_EXCEEDED;
    return c->account->restores >= JS_TRANSFERS_MAX ? JS_INSUFFICIENT_RESOURCES : 0;
}

static uint8_t restore_flags(const struct api_call *c, const struct restore_body *b)
{
    uint8_t flags = (b->resume != 0 ? RESTORE_RESUMABLE : 0) | (b->staged ? RESTORE_STAGED : 0);
    if (b->account.bytes == 0) return flags;
    struct account_limits limits = state_account_limits(c->engine->o.state, b->account);
    struct writer here = {0};
    entry_put_limits(&here, &limits);
    if (text_equal(writer_all(&here), b->limits)) flags |= RESTORE_SAME_LIMITS;
    writer_free(&here);
    return flags;
}

int api_stream_restore(struct api_call *c)
{
    struct restore_body b = {0};
    struct stream_config config;
    struct config_error error;
    if (!API_DECODE(c, restore_body, restore_fields, &b)) return JS_INVALID_JSON;
    if (b.limits_for.bytes != 0) return api_stream_limits_for(c, b.limits_for);
    if (b.prints_from != 0) return api_message_prints(c, b.prints_from);
    if (decode_config(c->engine, b.config, &config, &error) != 0)
        return api_refuse(c, error.code, error.detail);
    struct command_restore command = {
        .step = RESTORE_BEGIN,
        .account = b.account.bytes != 0 ? b.account : text_of(c->account->account->name),
        .config = b.config,
        .level = stream_rules_level(&config)};
    int code = restore_refusal(c, &b, config.name);
    if (code == 0 && b.account.bytes == 0 &&
        republish_right_denied(c->account, c->rights, &config, NULL))
        code = api_refuse(c, JS_STREAM_INVALID_CONFIG, REPUBLISH_RIGHT_DENIED);
    if (code == 0 && b.account.bytes == 0 &&
        !asset_memory_reserve(c->account, &c->asset_bytes, 0, asset_memory_of_stream(&config)))
        code = JS_MEMORY_RESOURCES_EXCEEDED;
    const struct stream *s = state_stream(c->engine->o.state, command.account, c->tokens[0]);
    /* An unfinished stream is continued if it can be. Otherwise the restore starts over. */
    bool resumes = b.resume != 0 && s != NULL && s->created_ns == b.resume &&
                   backup_restore_resumable(s, &config);
    stream_config_free(&config);
    if (code != 0) return code;
    if (b.undo && b.replaces == 0) return restore_open(c, NULL);
    if (b.undo) return s != NULL && s->created_ns == b.replaces ? restore_open(c, s) : JS_STREAM_NOT_FOUND;
    if (resumes) {
        stop_replaced(c->engine, s->id);
        return restore_open(c, s);
    }
    if (restore_rules_as_stored(c->engine->o.state)) {
        command.level = b.staged ? LEVEL_UNDO : LEVEL_RESTORE_AS_STORED;
        command.flags = restore_flags(c, &b);
    } else if ((b.account.bytes != 0 || b.resume != 0) && command.level < LEVEL_BACKUP) {
        command.level = LEVEL_BACKUP;
    }
    if (b.replaces != 0 && s != NULL && s->created_ns == b.replaces) command.stream = s->id;
    entry_put_restore(propose_open(c->engine->o.group, b.config.bytes + command.account.bytes + 64),
                      &command);
    return api_propose(c, restore_begun);
}
