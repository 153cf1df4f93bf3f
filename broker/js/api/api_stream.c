/* api_stream.c - STREAM.*: create, update, names, list, info, delete, purge (sections 5, 6). */

#include "broker/js/api/api_handlers.h"
#include "broker/js/api/api_limits.h"
#include "broker/js/api/api_prepare.h"
#include "broker/js/api/js_info.h"
#include "broker/js/api/pedantic.h"
#include "broker/js/api/stream_request.h"
#include "broker/js/common/asset_memory.h"
#include "broker/js/common/disk_room.h"
#include "broker/js/common/republish_right.h"
#include "broker/js/common/runtime.h"
#include "broker/js/stream/new_subjects.h"
#include "store/base/json_in.h"
#include "store/base/subject_match.h"
#include "store/state/config/stream_rules.h"
#include "store/state/stream/purge.h"
#include "store/state/common/policies.h"
#include "store/state/stream/restore_rules.h"

#define STREAM_NAMES_PAGE 1024
#define INFO_DELETED_MAX 2000000 /* About 20 MB of JSON, which one loop iteration writes. */
#define STREAM_LIST_PAGE 256
#define STREAMS_IN_FLIGHT 128 /* Assumed, since only applied streams can be counted. */

/* ---- create, update ---- */

static void subjects_sent(struct engine_ask *ask, struct text answer)
{
    struct api_call *c = CONTAINER_OF(ask, struct api_call, ask);
    (void)answer;
    api_end(c);
}

static int stream_answer(struct api_call *c, const struct apply_result *r)
{
    struct json_out *j = api_begin(c);
    js_info_stream_members(c->engine, r->stream, j, NULL);
    if (r->created) json_out_bool(j, "did_create", true);
    c->ask.done = subjects_sent;
    new_subjects_send(r->stream, &c->ask);
    return 0;
}

/* Estimates the subjects that apply compares when it checks the config for overlaps. */
static uint64_t overlap_looks(const struct api_call *c, const struct stream_config *config)
{
    struct text account = text_of(c->account->account->name);
    uint64_t further = config->subject_count == 0 ? 0 : config->subject_count - 1;
    uint64_t looks = further * STREAMS_IN_FLIGHT;
    const struct stream *s = NULL;
    for (size_t i = 0; looks <= API_LOOKS_FEW; i++) {
        if ((s = state_stream_nth(c->engine->o.state, account, i)) == NULL) break;
        looks += further + (s->config.subject_count == 0 ? 1 : s->config.subject_count);
    }
    return looks;
}

/* An operator must be able to lower a stream's limits on a full disk. */
static bool
fits_disk(const struct api_call *c, const struct stream_config *config, size_t json_bytes)
{
    if (!c->engine->disk_full) return true;
    const struct stream *s = api_find_stream(c->engine, c->account, config->name);
    if (s == NULL) return disk_room_config(c->engine, json_bytes);
    struct json_out j;
    json_out_new(&j);
    stream_config_encode(&s->config, &j, NULL);
    bool grows = json_bytes > json_out_all(&j).bytes + 256;
    json_out_free(&j);
    return !grows || disk_room_config(c->engine, json_bytes);
}

static int stream_propose(struct api_call *c,
                          enum command_type type,
                          const struct stream_config *config,
                          bool pedantic)
{
    struct json_out j;
    struct text account = text_of(c->account->account->name);
    int code = api_limits_tier(c, config->num_replicas);
    if (code != 0 || !api_alone(c, overlap_looks(c, config))) return code;
    json_out_new(&j);
    stream_config_encode(config, &j, NULL);
    struct text json = json_out_all(&j);
    if (!fits_disk(c, config, json.bytes)) {
        json_out_free(&j);
        return JS_STORAGE_RESOURCES_EXCEEDED;
    }
    struct command_stream command = {.account = account,
                                     .config = json,
                                     .pedantic = pedantic,
                                     .level = stream_rules_level(config)};
    entry_put_stream(propose_open(c->engine->o.group, json.bytes + command.account.bytes + 64),
                     type, &command);
    json_out_free(&j);
    return api_propose(c, stream_answer);
}

/* Placement is ours: what is asked for is stored and shown; it must only be thinkable. */
static int stream_placeable(struct api_call *c, const struct stream_config *config)
{
    struct group_member members[LIMIT_VOTERS * 2];
    if (config->num_replicas <= 1) return 0;
    if (!engine_clustered(c->engine)) return JS_STREAM_REPLICAS_NOT_SUPPORTED;
    size_t count = group_members(c->engine->o.group, members, ARRAY_COUNT(members));
    if ((uint64_t)config->num_replicas <= count) return 0;
    return api_refuse(c, JS_CLUSTER_NO_PEERS, "no suitable peers for placement");
}

/* Sets the defaults and checks the config. */
static int stream_admit(struct api_call *c, struct stream_config *config)
{
    struct config_error error;
    bool named = text_equal(config->name, c->tokens[0]);
    if (stream_config_complete(config, &error) != 0) {
        /* A create reports a wrong name before anything else that is wrong with the config. */
        bool creates = c->endpoint->handler == api_stream_create;
        bool mismatch = creates && !named && error.code != JS_INVALID_JSON;
        return mismatch ? JS_STREAM_MISMATCH : api_refuse(c, error.code, error.detail);
    }
    if (stream_rules_admit(config, &error) != 0) return api_refuse(c, error.code, error.detail);
    /* Earlier nodes would fill in the default window themselves. */
    if (state_level(c->engine->o.state) < LEVEL_SOURCES) stream_config_default_window(config);
    int code = named ? stream_placeable(c, config) : JS_STREAM_MISMATCH;
    return code != 0 ? code : api_limits_stream(c, config);
}

static int
stream_put_parsed(struct api_call *c, enum command_type type, struct stream_config *config)
{
    bool pedantic = text_equal(config->pedantic, TEXT("true"));
    bool has_replicas = config->num_replicas != 0;
    int code = pedantic ? pedantic_stream(c, config) : 0;
    if (code != 0) return code;
    const struct stream *s = api_find_stream(c->engine, c->account, c->tokens[0]);
    stream_request_normalize(config, s, state_level(c->engine->o.state));
    code = stream_admit(c, config);
    if (code != 0) return code;
    if (republish_right_denied(c->account, c->rights, config, s))
        return api_refuse(c, JS_STREAM_INVALID_CONFIG, REPUBLISH_RIGHT_DENIED);
    if (type == COMMAND_STREAM_UPDATE) {
        if (s == NULL) return JS_STREAM_NOT_FOUND;
        /* Sparse updates are common: no number of replicas means the one it has, not one. */
        if (!has_replicas) config->num_replicas = s->config.num_replicas;
    }
    const struct js_stream *js = s != NULL ? s->engine : NULL;
    if (!asset_memory_reserve(c->account, &c->asset_bytes, js != NULL ? js->asset_bytes : 0,
                              asset_memory_of_stream(config)))
        return JS_MEMORY_RESOURCES_EXCEEDED;
    return stream_propose(c, type, config, pedantic);
}

static int stream_put(struct api_call *c, enum command_type type)
{
    struct stream_config config;
    struct config_error error;
    struct text body = text_trim(c->body, " \t\r\n").bytes == 0 ? TEXT("{}") : c->body;
    int rc = stream_config_parse(body, api_config_origin(c), &config, &error);
    int code =
        rc != 0 ? api_refuse(c, error.code, error.detail) : stream_put_parsed(c, type, &config);
    stream_config_free(&config);
    return code;
}

int api_stream_create(struct api_call *c)
{
    return stream_put(c, COMMAND_STREAM_CREATE);
}

int api_stream_update(struct api_call *c)
{
    return stream_put(c, COMMAND_STREAM_UPDATE);
}

/* ---- names, list ---- */

struct stream_page {
    uint64_t offset;
    struct text subject;
};
static const struct json_in_field stream_page_fields[] = {
    JSON_IN(stream_page, offset, U64),
    JSON_IN(stream_page, subject, TEXT),
};

static bool stream_wanted(const struct stream *s, struct text filter)
{
    if (filter.bytes == 0) return true;
    for (size_t i = 0; i < s->config.subject_count; i++) {
        if (subject_overlap(s->config.subjects[i], filter)) return true;
    }
    return false;
}

static int stream_pages(struct api_call *c, uint64_t limit, bool names)
{
    struct stream_page page = {0};
    struct stream *rows[STREAM_NAMES_PAGE], *s;
    struct text account = text_of(c->account->account->name);
    uint64_t total = 0, count = 0;
    if (!API_DECODE(c, stream_page, stream_page_fields, &page)) return JS_INVALID_JSON;
    for (size_t i = 0; (s = state_stream_nth(c->engine->o.state, account, i)) != NULL; i++) {
        scheduler_count(c->engine->o.env, 1);
        if (!stream_wanted(s, page.subject)) continue;
        if (total++ >= page.offset && count < limit) rows[count++] = s;
    }
    for (; !names && c->keep.prepared < count; c->keep.prepared++) {
        s = rows[c->keep.prepared];
        if (!api_prepare_info(&c->read, s)) return 0;
        (void)store_stream_counts(s->store); /* The stream remembers its first message's time. */
        c->read.prepare = (struct store_prepare){0};
    }
    struct json_out *j = api_begin(c);
    api_page(j, total, page.offset, limit);
    if (names && count == 0) {
        json_out_null(j, "streams"); /* clients take a list for one that names a stream */
        return api_end(c);
    }
    json_out_array(j, "streams");
    for (size_t i = 0; i < count; i++) {
        if (names) {
            json_out_text(j, NULL, rows[i]->config.name);
        } else {
            json_out_object(j, NULL);
            js_info_stream_members(c->engine, rows[i], j, NULL);
            json_out_object_end(j);
        }
    }
    json_out_array_end(j);
    return api_end(c);
}

int api_stream_names(struct api_call *c)
{
    return stream_pages(c, STREAM_NAMES_PAGE, true);
}
int api_stream_list(struct api_call *c)
{
    return stream_pages(c, STREAM_LIST_PAGE, false);
}

/* ---- info ---- */

struct stream_info_body {
    uint64_t offset;
    bool deleted_details;
    struct text subjects_filter;
};
static const struct json_in_field stream_info_fields[] = {
    JSON_IN(stream_info_body, offset, U64),
    JSON_IN(stream_info_body, deleted_details, BOOL),
    JSON_IN(stream_info_body, subjects_filter, TEXT),
};

int api_stream_info(struct api_call *c)
{
    struct stream_info_body b = {0};
    if (!API_DECODE(c, stream_info_body, stream_info_fields, &b)) return JS_INVALID_JSON;
    struct js_info_subjects *subjects = &c->keep.subjects;
    struct js_info_state how = {
        .deleted = b.deleted_details, .subjects = subjects, .offset = b.offset};
    struct store_counts counts = stream_counts(c->stream);
    if (b.deleted_details && counts.last + 1 - counts.first - counts.msgs > INFO_DELETED_MAX)
        return api_refuse(c, JS_STREAM_GENERAL,
                          "too many deleted messages to list: omit deleted_details");
    if (!api_prepare_info(&c->read, c->stream)) return 0;
    if (b.subjects_filter.bytes != 0 &&
        !js_info_subjects(subjects, &c->read, c->stream, b.subjects_filter, b.offset))
        return 0;
    js_info_stream_members(c->engine, c->stream, api_begin(c), &how);
    return api_end(c);
}

/* ---- resume ---- */

static int stream_resumed(struct api_call *c, const struct apply_result *r)
{
    json_out_u64(api_begin(c), "resumed", r->count);
    return api_end(c);
}

/* The system account names the stream's account in a second token. */
int api_stream_resume(struct api_call *c)
{
    bool own = c->tokens[1].bytes == 0;
    struct text account = own ? text_of(c->account->account->name) : c->tokens[1];
    const struct stream *s = state_stream(c->engine->o.state, account, c->tokens[0]);
    if (s == NULL) return JS_STREAM_NOT_FOUND;
    const struct command_suspend resume = {.stream = s->id, .kind = WORK_NONE};
    entry_put_suspend(propose_open(c->engine->o.group, 64), &resume);
    return api_propose(c, stream_resumed);
}

/* ---- delete, purge ---- */

int api_stream_delete(struct api_call *c)
{
    struct command_stream_delete d = {.stream = c->stream->id};
    entry_put_stream_delete(propose_open(c->engine->o.group, 64), &d);
    return api_propose(c, NULL);
}

struct stream_purge_body {
    struct text filter;
    uint64_t seq, keep;
};
static const struct json_in_field stream_purge_fields[] = {
    JSON_IN(stream_purge_body, filter, TEXT),
    JSON_IN(stream_purge_body, seq, U64),
    JSON_IN(stream_purge_body, keep, U64),
};

static api_result stream_purged;

static int stream_purge_propose(struct api_call *c)
{
    const struct command_purge *p = &c->keep.purge;
    entry_put_purge(propose_open(c->engine->o.group, 96 + p->filter.bytes), p);
    return api_propose(c, stream_purged);
}

/* A large purge takes several commands, so that no entry takes long; the answer is for all. */
static int stream_purged(struct api_call *c, const struct apply_result *r)
{
    struct command_purge *p = &c->keep.purge;
    c->keep.purged += r->count;
    if (r->rest.from != 0) {
        purge_continue(p, r->rest);
        return stream_purge_propose(c);
    }
    struct json_out *j = api_begin(c);
    json_out_bool(j, "success", true);
    json_out_u64(j, "purged", c->keep.purged);
    return api_end(c);
}

int api_stream_purge_resume(struct api_call *c, const struct session_result *kept)
{
    struct stream_purge_body b = {0};
    if (!API_DECODE(c, stream_purge_body, stream_purge_fields, &b)) return JS_INVALID_JSON;
    c->keep.purge = (struct command_purge){
        .stream = kept->stream, .filter = b.filter, .below = b.seq, .keep = b.keep};
    return stream_purged(c, &kept->result);
}

int api_stream_purge(struct api_call *c)
{
    struct stream_purge_body b = {0};
    if (!API_DECODE(c, stream_purge_body, stream_purge_fields, &b)) return JS_INVALID_JSON;
    if ((b.seq != 0 && b.keep != 0) || b.filter.bytes > LIMIT_SUBJECT_BYTES) return JS_BAD_REQUEST;
    c->keep.purge = (struct command_purge){
        .stream = c->stream->id, .filter = b.filter, .below = b.seq, .keep = b.keep};
    struct consumer_needs needs = {.counts = !purge_takes_all(&c->keep.purge),
                                   .lists = true,
                                   .filters = filter_set_of(&b.filter, 1)};
    const struct js_stream *js = c->stream->engine;
    if (!api_alone(c, c->stream->consumers.count + js->locals.count)) return 0;
    return api_prepare_shared(c, &needs) ? stream_purge_propose(c) : 0;
}

int api_stream_limits_for(struct api_call *c, struct text json)
{
    struct stream_config config;
    struct config_error error;
    if (restore_rules_decode_stream(json, &config, &error) != 0)
        return api_refuse(c, error.code, error.detail);
    (void)policies_lay_stream(c->engine->o.state, text_of(c->account->account->name), &config);
    struct json_out *j = api_begin(c);
    json_out_i64(j, "max_age", config.max_age_ns);
    json_out_i64(j, "max_msgs", config.max_msgs);
    json_out_i64(j, "max_bytes", config.max_bytes);
    json_out_i64(j, "max_msgs_per_subject", config.max_msgs_per_subject);
    json_out_i64(j, "marker_age", config.delete_marker_age_ns);
    stream_config_free(&config);
    return api_end(c);
}
