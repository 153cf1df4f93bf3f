/* pull_body.c - decodes the body of a pull request and checks it against its consumer. */
#include "broker/js/consumer/pull_body.h"

#include "store/base/codec/json_repair.h"
#include "store/base/duration.h"
#include "store/base/json_in.h"

static const struct json_in_field pull_fields[] = {
    JSON_IN(pull_body, batch, I64),
    JSON_IN(pull_body, expires, I64),
    JSON_IN(pull_body, max_bytes, I64),
    JSON_IN(pull_body, idle_heartbeat, I64),
    JSON_IN(pull_body, no_wait, BOOL),
    JSON_IN(pull_body, group, TEXT),
    JSON_IN(pull_body, id, TEXT),
    JSON_IN(pull_body, min_pending, I64),
    JSON_IN(pull_body, min_ack_pending, I64),
    JSON_IN(pull_body, priority, I64),
};
static const struct json_in_table pull_table = JSON_IN_TABLE(pull_body, pull_fields);

/* NULL: fine. Else the status that refuses it. */
static const char *
pull_refused(const struct consumer_config *c, const struct pull_body *b, struct arena *arena)
{
    char duration[32] = "";
    if (b->idle_heartbeat > 0 && b->idle_heartbeat > b->expires / 2)
        return "400 Bad Request - heartbeat value too large";
    if (c->max_batch > 0 && b->batch > c->max_batch)
        return arena_print(arena, "409 Exceeded MaxRequestBatch of %lld", (long long)c->max_batch);
    if (c->max_expires_ns > 0 && b->expires > c->max_expires_ns)
        return arena_print(arena, "409 Exceeded MaxRequestExpires of %s",
                           duration_format(c->max_expires_ns, duration));
    if (c->max_bytes > 0 && b->max_bytes > c->max_bytes)
        return arena_print(arena, "409 Exceeded MaxRequestMaxBytes of %lld",
                           (long long)c->max_bytes);
    return NULL;
}

/* Priority groups (9.3): what the consumer has must be asked for, and nothing else. */
static const char *pull_group_refused(const struct consumer_config *c, const struct pull_body *b)
{
    int policy = c->priority_policy;
    if (b->priority < 0 || b->priority > 9)
        return "400 Bad Request - Priority must be between 0 and 9";
    if (policy != PRIORITY_OVERFLOW && (b->min_pending > 0 || b->min_ack_pending > 0))
        return "400 Bad Request - Not a Overflow Priority consumer";
    if (policy != PRIORITY_PINNED && b->id.bytes != 0)
        return "400 Bad Request - Not a Pinned Client Priority consumer";
    if (policy == PRIORITY_NONE) return NULL;
    if (b->group.bytes == 0) return "400 Bad Request - Priority Group missing";
    for (size_t i = 0; i < c->priority_group_count; i++) {
        if (!text_equal(c->priority_groups[i], b->group)) continue;
        if (b->id.bytes != 0 && b->id.bytes != JS_PIN_BYTES) return "423 Nats-Pin-Id mismatch";
        return NULL;
    }
    return "400 Bad Request - Invalid Priority Group";
}

/* A body that is not JSON asks for a number of messages; anything but a number, such as +NXT, asks
 * for one. It can't name a priority group, so it needs none. */
const char *pull_body_read(const struct consumer_config *c,
                           struct arena *arena,
                           struct text body,
                           struct pull_body *out)
{
    struct json_in_result result = {0};
    uint64_t number = 0;
    *out = (struct pull_body){0};
    body = text_trim(body, " \t\r\n");
    bool json = body.bytes != 0 && body.at[0] == '{';
    if (json && json_in_decode(arena, json_repair(arena, body), &pull_table, out, &result) != 0)
        return arena_print(arena, "400 Bad Request - %.200s", result.error);
    if (!json && text_to_u64(body, &number) && number <= INT64_MAX) out->batch = (int64_t)number;
    if (out->batch <= 0) out->batch = 1;
    const char *status = pull_refused(c, out, arena);
    return status != NULL || !json ? status : pull_group_refused(c, out);
}

/* Returns what is left of a limit, but at least 1, since 0 means no limit. */
static int64_t left_of(int64_t limit, uint64_t used)
{
    if (limit <= 0) return limit;
    return used < (uint64_t)limit ? limit - (int64_t)used : 1;
}

void pull_body_reduce(struct pull_body *b, uint64_t msgs, uint64_t bytes, uint64_t waited_ns)
{
    b->batch = left_of(b->batch, msgs);
    b->max_bytes = left_of(b->max_bytes, bytes);
    b->expires = left_of(b->expires, waited_ns);
}
