/* api_consumer.c - CONSUMER.*: create in its three forms, info, delete, pause
 * (sections 5, 8). */
#include <string.h>

#include "broker/account/permissions.h"
#include "broker/core/denied_store.h"
#include "broker/js/api/api_handlers.h"
#include "broker/js/api/api_limits.h"
#include "broker/js/api/api_prepare.h"
#include "broker/js/api/js_info.h"
#include "broker/js/api/pedantic.h"
#include "broker/js/api/sourcing.h"
#include "broker/js/common/advisory.h"
#include "broker/js/common/asset_memory.h"
#include "broker/js/common/disk_room.h"
#include "broker/js/common/peer_consumers.h"
#include "broker/js/common/peer_messages.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/consumer_life.h"
#include "broker/js/consumer/local_consumer.h"
#include "broker/js/consumer/pin.h"
#include "broker/js/consumer/push.h"
#include "broker/js/consumer/unreadable.h"
#include "store/base/json_in.h"
#include "store/state/config/fields.h"
#include "store/state/config/setting_keys.h"

#define CONSUMER_READS_PER_LOOK 4 /* A scan passes so many messages in the time of one look. */
#define CONSUMER_NAME_CHARS 8
#define CONSUMER_SURVEY_NS (4 * NS_PER_S) /* Clients wait 5 s for an answer. */

/* ---- create ---- */

struct consumer_body {
    struct text stream_name, config, action;
    bool pedantic;
};
static const struct json_in_field consumer_fields[] = {
    JSON_IN(consumer_body, stream_name, TEXT),
    JSON_IN(consumer_body, config, RAW),
    JSON_IN(consumer_body, action, TEXT),
    JSON_IN(consumer_body, pedantic, BOOL),
};

static int consumer_answer(struct api_call *c, struct consumer *consumer);

static void consumer_counted(struct js_read *r)
{
    struct api_call *c = CONTAINER_OF(r, struct api_call, read);
    struct js_consumer *jc = c->keep.counted;
    struct consumer *consumer = jc->consumer;
    engine_consumer_release(jc);
    if (!c->engine->started)
        api_release(c);
    else
        api_fail(c, consumer == NULL ? JS_CONSUMER_NOT_FOUND : consumer_answer(c, consumer));
}

/* Clients go by num_pending: they get it exact, or the most that it can be when counting takes
 * longer than they wait. */
static int consumer_answer(struct api_call *c, struct consumer *consumer)
{
    if (consumer_counting(consumer) && !c->keep.hurried && unreadable_again(c->engine, &c->read)) {
        c->keep.counted = engine_consumer_ref(consumer->engine);
        c->read.done = consumer_counted;
        return 0;
    }
    struct json_out *j = api_begin(c);
    js_info_consumer_members(c->engine, consumer, j);
    if (c->keep.reset_seq != 0) json_out_u64(j, "reset_seq", c->keep.reset_seq);
    return api_end(c);
}

void api_consumer_counted(struct js_consumer *jc)
{
    struct list now;
    list_init(&now);
    LIST_FOREACH_SAFE (struct js_read, r, &jc->engine->unreadable, node) {
        if (r->done != consumer_counted) continue;
        if (CONTAINER_OF(r, struct api_call, read)->keep.counted != jc) continue;
        list_remove(&r->node);
        list_push_back(&now, &r->node);
    }
    LIST_DRAIN (struct js_read, read, &now, node)
        consumer_counted(read);
}

static int consumer_created(struct api_call *c, const struct apply_result *r)
{
    return consumer_answer(c, r->consumer);
}

static bool legacy_durable(const struct api_call *c)
{
    return strncmp(c->endpoint->subject, "CONSUMER.DURABLE", 16) == 0;
}

/* What subject and body must agree on (8.2), before the config itself is looked at. 0: fine. */
static int consumer_mismatch(const struct api_call *c, const struct consumer_config *n)
{
    struct text name = c->tokens[1], durable = n->durable_name;
    if (name.bytes == 0) return durable.bytes != 0 ? JS_CONSUMER_EPHEMERAL_WITH_DURABLE_NAME : 0;
    if (legacy_durable(c) && durable.bytes == 0) return JS_CONSUMER_DURABLE_NAME_NOT_SET;
    if (durable.bytes != 0 && !text_equal(durable, name))
        return JS_CONSUMER_DURABLE_NAME_NOT_MATCH_SUBJECT;
    return 0; /* whatever `name` says: the subject's counts */
}

/* An ephemeral one that named no threshold was given one: whoever asks to create it again asks for
 * another, as a single nats-server sees it. A cluster compares the configs with their defaults. */
static bool consumer_made_before(const struct api_call *c,
                                 const struct consumer_body *b,
                                 const struct consumer_config *n)
{
    if (engine_clustered(c->engine)) return false;
    return text_equal(b->action, TEXT("create")) && n->durable_name.bytes == 0 &&
           n->inactive_threshold_ns == 0 && c->tokens[1].bytes != 0 &&
           api_find_consumer(c->engine, c->account, c->tokens[0], c->tokens[1]) != NULL;
}

/* Who updates a durable one by its name needn't say that it is durable. Else it would get the
 * threshold of those that aren't, and end when nobody uses it for some seconds. */
static void
consumer_keep_durable(struct api_call *c, const struct consumer_body *b, struct consumer_config *n)
{
    const struct consumer *is = stream_consumer(c->stream, n->name);
    if (n->durable_name.bytes != 0 || text_equal(b->action, TEXT("create")) || is == NULL) return;
    n->durable_name = arena_text(&n->decoded.arena, is->config.durable_name);
}

/* A filter in the subject is there for permissions: it must be the config's. */
static int consumer_filter_mismatch(const struct api_call *c, const struct consumer_config *config)
{
    struct text filter = c->tokens[2];
    if (filter.bytes == 0) return 0;
    if (config->filters_plural && config->filter_count != 0)
        return JS_CONSUMER_MULTIPLE_FILTERS_NOT_ALLOWED;
    if (config->filter_count != 1 || !text_equal(config->filters[0], filter))
        return JS_CONSUMER_CREATE_FILTER_SUBJECT_MISMATCH;
    return 0;
}

/* The name by which the consumer will be known: the subject's, the durable one, its own, or one
 * that is made up. The text lives as long as the call. */
static struct text consumer_name(struct api_call *c, const struct consumer_config *n)
{
    if (c->tokens[1].bytes != 0) return c->tokens[1];
    if (n->durable_name.bytes != 0) return n->durable_name;
    if (n->name.bytes != 0) return n->name;
    api_nuid(c->engine, c->keep.name);
    return (struct text){.at = c->keep.name, .bytes = CONSUMER_NAME_CHARS};
}

/* A program may go on repeating the metadata that an earlier release has stored for it. */
static bool same_metadata(const struct api_call *c, const struct consumer_config *config)
{
    const struct consumer *is = stream_consumer(c->stream, config->name);
    return is != NULL && text_equal(is->config.metadata, config->metadata);
}

static int
metadata_admit(const struct api_call *c, const struct consumer_config *to, struct config_error *error)
{
    if (same_metadata(c, to)) return 0;
    if (to->dead_letter.bytes == 0 || permissions_publish(c->rights, to->dead_letter))
        return setting_keys_check(SETTING_OF_CONSUMER, to, error);
    return fields_fail(error, JS_CONSUMER_INVALID_POLICY,
                       "metadata key " METADATA_DEAD_LETTER " needs the permission to publish to "
                       "its subject, for a client of this account");
}

static int consumer_propose(struct api_call *c,
                            enum consumer_action action,
                            const struct consumer_config *config)
{
    struct json_out j;
    json_out_new(&j);
    consumer_config_encode(config, &j, NULL);
    struct text json = arena_text(&c->json, json_out_all(&j));
    json_out_free(&j);
    struct consumer *existing = stream_consumer(c->stream, config->name);
    struct command_consumer command = {.stream = c->stream->id,
                                       .action = (uint8_t)action,
                                       .config = json,
                                       .level = consumer_config_level(config)};
    bool same = c->engine->disk_full && existing != NULL && consumer_config_equal(&existing->config, config);
    if (!same && !disk_room_config(c->engine, json.bytes)) return JS_STORAGE_RESOURCES_EXCEEDED;
    bool keyed = config->dead_letter.bytes != 0 || config->max_per_subject != 0;
    if (keyed && !same_metadata(c, config) && command.level < LEVEL_KEY_ORDER)
        command.level = LEVEL_KEY_ORDER;
    if (existing != NULL) {
        command.seen = existing->id;
        command.deliver_interest = existing->engine != NULL && push_bound(existing->engine);
    }
    entry_put_consumer(propose_open(c->engine->o.group, json.bytes + 64), &command);
    return api_propose(c, consumer_created);
}

/* As apply does it with a replicated one. */
static int
consumer_update_local(struct api_call *c, struct consumer *to, struct consumer_config *config)
{
    struct config_error error;
    bool moves = !text_equal(to->config.deliver_subject, config->deliver_subject);
    consumer_keep_unnamed(to, config);
    if (consumer_config_update_check(&to->config, config, &error) != 0)
        return api_refuse(c, error.code, error.detail);
    if (config->num_replicas > 1 || config->durable_name.bytes != 0)
        return api_refuse(
            c, JS_CONSUMER_CREATE,
            "this consumer lives on one node and can not become durable or replicated: "
            "delete it and create it again");
    if (moves && push_bound(to->engine)) return JS_CONSUMER_NAME_EXISTS;
    if (consumer_configure(to, config) != 0)
        return api_refuse(c, JS_CONSUMER_STORE_FAILED, "a message can't be read");
    engine_consumer_changed(to->engine);
    return consumer_answer(c, to);
}

/* May take the config, and leaves it empty then. */
static int consumer_create_local(struct api_call *c,
                                 enum consumer_action action,
                                 struct consumer_config *config)
{
    struct consumer *existing = local_consumer_find(c->stream, config->name);
    if (existing != NULL) {
        if (action != CONSUMER_CREATE) return consumer_update_local(c, existing, config);
        if (!consumer_config_equal(&existing->config, config)) return JS_CONSUMER_ALREADY_EXISTS;
        return consumer_answer(c, existing);
    }
    if (action == CONSUMER_UPDATE) return JS_CONSUMER_DOES_NOT_EXIST;
    struct js_consumer *made = local_consumer_new(c->stream->engine, config);
    if (made == NULL) return unreadable_wait(c->engine, &c->read) ? 0 : JS_CONSUMER_STORE_FAILED;
    local_consumer_tie(made, c->request);
    return consumer_answer(c, made->consumer);
}

static bool consumer_shared_prepared(struct api_call *c, const struct consumer_needs *needs)
{
    uint64_t reads = consumer_needs_reads(needs, c->stream->store);
    return api_alone(c, reads / CONSUMER_READS_PER_LOOK) && api_prepare_shared(c, needs);
}

/* A watcher of a huge bucket must get its answer in time. It then builds its list afterwards. */
static bool consumer_local_prepared(struct api_call *c, const struct consumer_config *config)
{
    struct consumer_needs needs =
        consumer_needs_config(config, local_consumer_find(c->stream, config->name));
    bool late = env_mono(c->engine->o.env).ns - c->since.ns > CONSUMER_SURVEY_NS;
    if (!late || !needs.lists)
        return api_prepare_local(&c->read, c->stream, &needs);
    c->keep.hurried = true;
    return true;
}

/* Returns the lower of the stream's and the account's limit; 0 or less if neither has one. */
static int64_t consumers_max(const struct api_call *c)
{
    struct text account = text_of(c->account->account->name);
    int64_t own = c->stream->config.max_consumers;
    int64_t max = state_account_limits(c->engine->o.state, account).max_consumers;
    return max <= 0 || (own > 0 && own < max) ? own : max;
}

static bool fits_memory(struct api_call *c, const struct consumer_config *config)
{
    const struct consumer *is = api_find_consumer(c->engine, c->account, c->tokens[0], config->name);
    const struct js_consumer *jc = is != NULL ? is->engine : NULL;
    return asset_memory_reserve(c->account, &c->asset_bytes, jc != NULL ? jc->asset_bytes : 0,
                                asset_memory_of_consumer(config));
}

static int
consumer_create(struct api_call *c, const struct consumer_body *b, struct consumer_config *config)
{
    enum consumer_action action = CONSUMER_CREATE_OR_UPDATE;
    if (text_equal(b->action, TEXT("create"))) action = CONSUMER_CREATE;
    if (text_equal(b->action, TEXT("update"))) action = CONSUMER_UPDATE;
    if (action == CONSUMER_CREATE_OR_UPDATE && b->action.bytes != 0)
        return api_refuse(c, JS_INVALID_JSON, "unknown consumer action");
    struct consumer *existing = stream_consumer(c->stream, config->name);
    bool local = local_consumer_find(c->stream, config->name) != NULL;
    if (!local && existing == NULL) {
        node_id owner = peer_consumers_owner(c->engine, c->stream->id, config->name);
        if ((owner != 0 || c->asker.node != 0) && api_elsewhere(c, owner)) return 0;
        int64_t max = config->sourcing ? LIMIT_SOURCING_CONSUMERS : consumers_max(c);
        if (owner == 0 && action != CONSUMER_UPDATE &&
            sourcing_limit_reached(c->stream, config->sourcing, max))
            return JS_MAXIMUM_CONSUMERS_LIMIT;
        local = local_consumer_wanted(c->stream, config, c->keep.name[0] == '\0') &&
                (c->request == NULL || local_consumer_is_replaced(config));
    }
    if (!fits_memory(c, config)) return JS_MEMORY_RESOURCES_EXCEEDED;
    if (local)
        return consumer_local_prepared(c, config) ? consumer_create_local(c, action, config) : 0;
    struct consumer_needs needs = consumer_needs_config(config, existing);
    if (existing != NULL && config->sourcing && !needs.counts)
        needs = consumer_needs_reset(existing, 0);
    return consumer_shared_prepared(c, &needs) ? consumer_propose(c, action, config) : 0;
}

/* Decodes, names and checks the config. */
static int
consumer_decode(struct api_call *c, const struct consumer_body *b, struct consumer_config *config)
{
    struct config_error error;
    int rc = consumer_config_parse(b->config, api_config_origin(c), config, &error);
    int code = consumer_mismatch(c, config);
    if (code == 0 && consumer_made_before(c, b, config)) code = JS_CONSUMER_ALREADY_EXISTS;
    if (code == 0 && rc != 0) code = api_refuse(c, error.code, error.detail);
    if (code == 0 && b->pedantic) code = pedantic_consumer(c, config);
    if (code != 0) return code;
    struct text name = consumer_name(c, config);
    if (json_in_is_utf8(name)) config->name = arena_text(&config->decoded.arena, name);
    if (config->sourcing) code = sourcing_prepare(c, config);
    if (code != 0) return code;
    consumer_keep_durable(c, b, config);
    if (denied_store(c->engine->o.router, c->account->account, c->rights, c->engine->o.domain,
                     config->deliver_subject))
        return JS_CONSUMER_INVALID_DELIVER_SUBJECT;
    bool asks_pending = config->max_ack_pending != 0;
    if (consumer_config_complete(config, &c->stream->config, &error) == 0 &&
        consumer_config_admit(config, &error) == 0 && metadata_admit(c, config, &error) == 0)
        return api_limits_consumer(c, config, asks_pending);
    if (error.code == JS_CONSUMER_REPLICAS_EXCEEDS_STREAM && !engine_clustered(c->engine))
        return JS_STREAM_REPLICAS_NOT_SUPPORTED; /* as for a stream */
    return api_refuse(c, error.code, error.detail);
}

int api_consumer_create(struct api_call *c)
{
    struct consumer_body b = {0};
    struct consumer_config config;
    if (!API_DECODE(c, consumer_body, consumer_fields, &b)) return JS_INVALID_JSON;
    c->stream = api_find_stream(c->engine, c->account, c->tokens[0]);
    bool empty = b.stream_name.bytes == 0 && b.config.bytes == 0;
    if (empty || (b.stream_name.bytes != 0 && !text_equal(b.stream_name, c->tokens[0])))
        return JS_STREAM_MISMATCH;
    if (c->stream == NULL) return JS_STREAM_NOT_FOUND;
    if (b.config.bytes == 0 || b.config.at[0] != '{') return JS_CONSUMER_CONFIG_REQUIRED;
    if (stream_restoring(c->stream))
        return api_refuse(c, JS_STREAM_RESTORE, "the stream is being restored");
    int code = consumer_decode(c, &b, &config);
    if (code == 0) code = consumer_filter_mismatch(c, &config);
    if (code == 0) code = consumer_create(c, &b, &config);
    consumer_config_free(&config);
    return code == SOURCING_LATER ? 0 : code;
}

/* ---- info, delete ---- */

int api_consumer_info(struct api_call *c)
{
    return consumer_answer(c, c->consumer);
}

int api_consumer_delete(struct api_call *c)
{
    if (c->consumer->local) {
        local_consumer_delete(c->consumer->engine);
        return api_success(c);
    }
    struct command_consumer_delete d = {.stream = c->stream->id, .consumer = c->consumer->id};
    entry_put_consumer_delete(propose_open(c->engine->o.group, 64), &d);
    return api_propose(c, NULL);
}

/* ---- pause ---- */

struct consumer_pause_body {
    int64_t pause_until;
};
static const struct json_in_field consumer_pause_fields[] = {
    JSON_IN(consumer_pause_body, pause_until, TIME)};

static int consumer_paused(struct api_call *c, const struct apply_result *r)
{
    (void)r;
    struct consumer *consumer =
        api_find_consumer(c->engine, c->account, c->tokens[0], c->tokens[1]);
    if (consumer != NULL) advisory_pause(consumer->engine);
    js_info_pause(c->engine, c->keep.until_ns, api_begin(c));
    return api_end(c);
}

int api_consumer_pause(struct api_call *c)
{
    struct consumer_pause_body b = {0};
    if (!API_DECODE(c, consumer_pause_body, consumer_pause_fields, &b)) return JS_INVALID_JSON;
    int64_t until_ns = b.pause_until > env_wall_ns(c->engine->o.env) ? b.pause_until : 0;
    c->keep.until_ns = b.pause_until;
    if (c->consumer->local) {
        c->consumer->config.pause_until_ns = until_ns != 0 ? until_ns : INT64_MIN;
        c->consumer->config.pause_until_text = (struct text){0};
        engine_consumer_dirty(c->consumer->engine);
        return consumer_paused(c, NULL);
    }
    struct command_pause p = {
        .stream = c->stream->id, .consumer = c->consumer->id, .until_ns = until_ns};
    entry_put_pause(propose_open(c->engine->o.group, 64), &p);
    return api_propose(c, consumer_paused);
}

/* ---- reset ---- */

struct consumer_reset_body {
    uint64_t seq;
};
static const struct json_in_field consumer_reset_fields[] = {
    JSON_IN(consumer_reset_body, seq, U64)};

static int consumer_was_reset(struct api_call *c, const struct apply_result *r)
{
    c->keep.reset_seq = r->seq;
    if (r->consumer->config.ack_policy == ACK_POLICY_FLOW)
        c->keep.identity = (uint64_t)r->consumer->stream->created_ns;
    return consumer_answer(c, r->consumer);
}

int api_consumer_reset(struct api_call *c)
{
    struct consumer_reset_body b = {0};
    /* No body is fine, but what isn't understood must not move anything. */
    if (!API_DECODE(c, consumer_reset_body, consumer_reset_fields, &b)) return JS_INVALID_JSON;
    struct consumer_needs needs = consumer_needs_reset(c->consumer, b.seq);
    if (c->consumer->local) {
        struct js_consumer *jc = c->consumer->engine;
        const char *why = "its stream can't be read";
        if (!api_prepare_local(&c->read, c->stream, &needs)) return 0;
        if (consumer_reset(c->consumer, b.seq, &why) != 0)
            return api_refuse(c, JS_CONSUMER_INVALID_RESET, why);
        jc->leader.position = 0;
        engine_consumer_dirty(jc);
        c->keep.reset_seq = c->consumer->delivered.sseq + 1;
        return consumer_answer(c, c->consumer);
    }
    if (!consumer_shared_prepared(c, &needs)) return 0;
    struct command_reset r = {.stream = c->stream->id, .consumer = c->consumer->id, .seq = b.seq};
    entry_put_reset(propose_open(c->engine->o.group, 64), &r);
    return api_propose(c, consumer_was_reset);
}

/* ---- unpin ---- */

struct consumer_unpin_body {
    struct text group;
};
static const struct json_in_field consumer_unpin_fields[] = {
    JSON_IN(consumer_unpin_body, group, TEXT),
};

/* Whoever is pinned may be another one in a moment anyway: the answer doesn't wait for the leader.
 */
int api_consumer_unpin(struct api_call *c)
{
    struct consumer_unpin_body b = {0};
    if (!API_DECODE(c, consumer_unpin_body, consumer_unpin_fields, &b)) return JS_INVALID_JSON;
    const struct consumer_config *config = &c->consumer->config;
    if (b.group.bytes == 0) return api_refuse(c, JS_INVALID_JSON, "consumer group not specified");
    if (!consumer_group_valid(b.group)) return JS_CONSUMER_INVALID_GROUP_NAME;
    bool found = false;
    for (size_t i = 0; i < config->priority_group_count && !found; i++)
        found = text_equal(config->priority_groups[i], b.group);
    if (!found) return JS_CONSUMER_INVALID_PRIORITY_GROUP;
    if (!pin_used(c->consumer->engine)) {
        /* nobody is pinned: nothing to do */
    } else if (engine_decides(c->consumer->engine)) {
        pin_drop(c->consumer->engine, "admin");
    } else {
        engine_frames_unpin(c->consumer->engine);
    }
    (void)api_begin(c);
    return api_end(c);
}
