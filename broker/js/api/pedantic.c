/* pedantic.c - requests with "pedantic": what a config says must be what it becomes. Where a default
 * or a limit would change it, the request is refused instead (5.2, 8.2). Types that are wrong are
 * left to the config's own decoder. */
#include "broker/js/api/api.h"
#include "broker/js/api/pedantic.h"
#include "broker/js/common/js_json.h"

#define WINDOW_NS (120 * (int64_t)NS_PER_S) /* duplicate_window, when nothing is asked for */

#define RULE(name, given, expression)                                                              \
    static bool name(const struct api_call *c, const struct given *g)                              \
    {                                                                                              \
        (void)c;                                                                                   \
        return (expression);                                                                       \
    }

/* ---- consumers ---- */

struct consumer_given {
    int64_t max_deliver, max_waiting, max_ack_pending, max_batch, max_expires, max_bytes;
    int64_t idle_heartbeat, inactive_threshold, priority_timeout, ack_wait;
    struct json_in_list backoff;
};
static const struct json_in_field consumer_given_fields[] = {
    JS_FIELD(consumer_given, max_deliver, JSON_IN_I64),
    JS_FIELD(consumer_given, max_waiting, JSON_IN_I64),
    JS_FIELD(consumer_given, max_ack_pending, JSON_IN_I64),
    JS_FIELD(consumer_given, max_batch, JSON_IN_I64),
    JS_FIELD(consumer_given, max_expires, JSON_IN_I64),
    JS_FIELD(consumer_given, max_bytes, JSON_IN_I64),
    JS_FIELD(consumer_given, idle_heartbeat, JSON_IN_I64),
    JS_FIELD(consumer_given, inactive_threshold, JSON_IN_I64),
    JS_FIELD(consumer_given, priority_timeout, JSON_IN_I64),
    JS_FIELD(consumer_given, ack_wait, JSON_IN_I64),
    JS_FIELD(consumer_given, backoff, JSON_IN_I64S),
};
static const struct json_in_table consumer_given_table =
    JS_TABLE(consumer_given, consumer_given_fields);

#define LIMITS (c->stream->config)
RULE(deliver_low, consumer_given, g->max_deliver < -1)
RULE(waiting_low, consumer_given, g->max_waiting < 0)
RULE(pending_low, consumer_given, g->max_ack_pending < -1)
RULE(batch_low, consumer_given, g->max_batch < 0)
RULE(expires_low, consumer_given, g->max_expires < 0)
RULE(request_bytes_low, consumer_given, g->max_bytes < 0)
RULE(heartbeat_low, consumer_given, g->idle_heartbeat < 0)
RULE(inactive_low, consumer_given, g->inactive_threshold < 0)
RULE(timeout_low, consumer_given, g->priority_timeout < 0)
RULE(backoff_differs,
     consumer_given,
     g->backoff.count != 0 && *(const int64_t *)g->backoff.at != g->ack_wait)
RULE(pending_of_stream, consumer_given, g->max_ack_pending == 0 && LIMITS.limit_max_ack_pending > 0)
RULE(inactive_of_stream,
     consumer_given,
     g->inactive_threshold == 0 && LIMITS.limit_inactive_threshold_ns > 0)
RULE(batch_of_server, consumer_given, g->max_batch == 0 && c->engine->o.limits.request_batch > 0)

/* clang-format off */
static const struct consumer_change {
    bool (*changed)(const struct api_call *c, const struct consumer_given *g);
    const char *text;
} consumer_changes[] = {
    {deliver_low,        "max_deliver must be set to -1"},
    {waiting_low,        "max_waiting must not be negative"},
    {pending_low,        "max_ack_pending must be set to -1"},
    {batch_low,          "max_batch must not be negative"},
    {expires_low,        "max_expires must not be negative"},
    {request_bytes_low,  "max_bytes must not be negative"},
    {heartbeat_low,      "idle_heartbeat must not be negative"},
    {inactive_low,       "inactive_threshold must not be negative"},
    {timeout_low,        "priority_timeout must not be negative"},
    {backoff_differs,    "first backoff value has to equal batch AckWait"},
    {pending_of_stream,  "max_ack_pending must be set if it's configured in stream limits"},
    {inactive_of_stream, "inactive_threshold must be set if it's configured in stream limits"},
    {batch_of_server,    "max_request_batch must be set if it's JetStream limits are set"},
};
/* clang-format on */

bool pedantic_consumer(struct api_call *c, struct text config)
{
    struct consumer_given g = {0};
    struct json_in_result ignored;
    if (json_in_decode(&c->json, config, &consumer_given_table, &g, &ignored) != 0) return true;
    for (const struct consumer_change *r = consumer_changes; r < ARRAY_END(consumer_changes); r++) {
        if (!r->changed(c, &g)) continue;
        api_fail(c, JS_PEDANTIC, r->text);
        return false;
    }
    return true;
}

/* ---- streams ---- */

struct republish_given {
    struct text src;
};
static const struct json_in_field republish_given_fields[] = {
    JS_FIELD(republish_given, src, JSON_IN_TEXT)};
static const struct json_in_table republish_given_table =
    JS_TABLE(republish_given, republish_given_fields);

struct stream_given {
    int64_t max_msgs, max_msgs_per_subject, max_bytes, max_msg_size, max_consumers;
    int64_t max_age, duplicate_window, subject_delete_marker_ttl;
    bool allow_msg_ttl, allow_rollup_hdrs;
    struct text mirror, sources;
    struct republish_given *republish;
};
static const struct json_in_field stream_given_fields[] = {
    JS_FIELD(stream_given, max_msgs, JSON_IN_I64),
    JS_FIELD(stream_given, max_msgs_per_subject, JSON_IN_I64),
    JS_FIELD(stream_given, max_bytes, JSON_IN_I64),
    JS_FIELD(stream_given, max_msg_size, JSON_IN_I64),
    JS_FIELD(stream_given, max_consumers, JSON_IN_I64),
    JS_FIELD(stream_given, max_age, JSON_IN_I64),
    JS_FIELD(stream_given, duplicate_window, JSON_IN_I64),
    JS_FIELD(stream_given, subject_delete_marker_ttl, JSON_IN_I64),
    JS_FIELD(stream_given, allow_msg_ttl, JSON_IN_BOOL),
    JS_FIELD(stream_given, allow_rollup_hdrs, JSON_IN_BOOL),
    JS_FIELD(stream_given, mirror, JSON_IN_RAW),
    JS_FIELD(stream_given, sources, JSON_IN_RAW),
    {"republish", JSON_IN_OBJECT, offsetof(struct stream_given, republish), 0,
     &republish_given_table},
};
static const struct json_in_table stream_given_table = JS_TABLE(stream_given, stream_given_fields);

/* Mirrors and streams with sources have no window of their own accord. */
#define DEFAULT_WINDOW (g->duplicate_window == 0 && g->mirror.bytes == 0 && g->sources.bytes == 0)
RULE(msgs_low, stream_given, g->max_msgs < -1)
RULE(msgs_per_low, stream_given, g->max_msgs_per_subject < -1)
RULE(bytes_low, stream_given, g->max_bytes < -1)
RULE(msg_size_low, stream_given, g->max_msg_size < -1)
RULE(consumers_low, stream_given, g->max_consumers < -1)
RULE(window_of_server,
     stream_given,
     DEFAULT_WINDOW &&c->engine->o.limits.duplicates_ns > 0 &&
         c->engine->o.limits.duplicates_ns < WINDOW_NS)
RULE(window_of_age, stream_given, DEFAULT_WINDOW &&g->max_age > 0 && g->max_age < WINDOW_NS)
RULE(marker_ttl, stream_given, g->subject_delete_marker_ttl > 0 && !g->allow_msg_ttl)
RULE(marker_rollup, stream_given, g->subject_delete_marker_ttl > 0 && !g->allow_rollup_hdrs)
RULE(republish_all, stream_given, g->republish != NULL && g->republish->src.bytes == 0)

/* clang-format off */
static const struct stream_change {
    bool (*changed)(const struct api_call *c, const struct stream_given *g);
    int code;
    const char *text;
} stream_changes[] = {
    {msgs_low,         JS_PEDANTIC, "max_msgs must be set to -1"},
    {msgs_per_low,     JS_PEDANTIC, "max_msgs_per_subject must be set to -1"},
    {bytes_low,        JS_PEDANTIC, "max_bytes must be set to -1"},
    {msg_size_low,     JS_PEDANTIC, "max_msg_size must be set to -1"},
    {consumers_low,    JS_PEDANTIC, "max_consumers must be set to -1"},
    {window_of_server, JS_PEDANTIC, "duplicate window limits are higher than current limits"},
    {window_of_age,    JS_PEDANTIC, "duplicate window cannot be bigger than max age"},
    {marker_ttl,       JS_STREAM_INVALID_CONFIG, "subject delete marker cannot be set if message TTLs are disabled"},
    {marker_rollup,    JS_STREAM_INVALID_CONFIG, "subject delete marker cannot be set if roll-ups are disabled"},
    {republish_all,    JS_PEDANTIC, "republish source can not be empty"},
};
/* clang-format on */

bool pedantic_stream(struct api_call *c, struct text config)
{
    struct stream_given g = {0};
    struct json_in_result ignored;
    if (json_in_decode(&c->json, config, &stream_given_table, &g, &ignored) != 0) return true;
    for (const struct stream_change *r = stream_changes; r < ARRAY_END(stream_changes); r++) {
        if (!r->changed(c, &g)) continue;
        api_fail(c, r->code, r->text);
        return false;
    }
    return true;
}
