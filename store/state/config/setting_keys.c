#include "store/state/config/setting_keys.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "store/base/duration.h"
#include "store/base/subject_match.h"
#include "store/state/config/fields.h"
#include "store/state/config/js_errors.h"

#define PREFIX "gannet."
#define KEY_SHOWN_BYTES 100
#define MS(n) ((n) * (int64_t)NS_PER_MS)
#define CENTURY_NS (MS(1000) * 86400 * 36500)

/* clang-format off */
#define FIELD(type, member) offsetof(struct type, member), sizeof((struct type *)NULL)->member
#define STREAM(kind, member) SETTING_OF_STREAM, SETTING_##kind, FIELD(stream_config, member)
#define CONSUMER(kind, member) SETTING_OF_CONSUMER, SETTING_##kind, FIELD(consumer_config, member)

/* No row may make a client's request for a stream, a consumer or a pull fail, as max_consumers
 * would. A new row needs a level, and a line in deploy/docs/policies.md. */
const struct setting_key setting_keys[] = {
    /* name                                field                                          least     most        acks                   level */
    {"max_age",                            STREAM(TIMEOUT, max_age_ns),                   MS(100),  CENTURY_NS, SETTING_ANY_ACKS,      0},
    {"max_bytes",                          STREAM(BYTES, max_bytes),                      1,        INT64_MAX,  SETTING_ANY_ACKS,      0},
    {"max_msgs",                           STREAM(LIMIT, max_msgs),                       1,        INT64_MAX,  SETTING_ANY_ACKS,      0},
    {"max_msgs_per_subject",               STREAM(LIMIT, max_msgs_per_subject),           1,        INT64_MAX,  SETTING_ANY_ACKS,      0},
    {"max_msg_size",                       STREAM(BYTES, max_msg_size),                   1,        INT32_MAX,  SETTING_ANY_ACKS,      0},
    {"duplicate_window",                   STREAM(DURATION, duplicate_window_ns),         MS(100),  CENTURY_NS, SETTING_ANY_ACKS,      0},
    {"gannet.delete_marker_age",           STREAM(DURATION, delete_marker_age_ns),        MS(100),  CENTURY_NS, SETTING_ANY_ACKS,      LEVEL_POLICIES},
    {"gannet.owned_keys",                  STREAM(FLAG, owned_keys),                      0,        0,          SETTING_ANY_ACKS,      LEVEL_LOSS},
    {"ack_wait",                           CONSUMER(DURATION, ack_wait_ns),               MS(1),    CENTURY_NS, SETTING_WITH_ACKS,     0},
    {"max_deliver",                        CONSUMER(LIMIT, max_deliver),                  1,        INT32_MAX,  SETTING_WITH_ACKS,     0},
    {"max_ack_pending",                    CONSUMER(LIMIT, max_ack_pending),              1,        INT32_MAX,  SETTING_WITH_ACKS,     0},
    {"inactive_threshold",                 CONSUMER(TIMEOUT, inactive_threshold_ns),      MS(100),  CENTURY_NS, SETTING_ANY_ACKS,      0},
    {METADATA_DEAD_LETTER,                 CONSUMER(SUBJECT, dead_letter),                0,        0,          SETTING_WITH_ACKS,     0},
    {"gannet.redeliver_on_loss",           CONSUMER(FLAG, redeliver_on_loss),             0,        0,          SETTING_WITH_ACKS,     LEVEL_LOSS},
    {METADATA_EXTEND,                      CONSUMER(FLAG, extend_ack_wait),               0,        0,          SETTING_WITH_ACKS,     LEVEL_POLICIES},
    /* With ack policy all, an ack would also settle earlier messages that were delivered after it. */
    {"gannet.max_ack_pending_per_subject", CONSUMER(COUNT, max_per_subject),              1,        INT32_MAX,  SETTING_EXPLICIT_ACKS, 0},
};
/* clang-format on */
const size_t setting_keys_count = ARRAY_COUNT(setting_keys);
_Static_assert(ARRAY_COUNT(setting_keys) <= SETTING_KEYS_MAX, "a policy_choice has a slot a row");

/* ---- keys ---- */

const struct setting_key *setting_keys_find(enum setting_owner owner, struct text name)
{
    for (const struct setting_key *k = setting_keys; k < ARRAY_END(setting_keys); k++) {
        if (k->owner == owner && text_equal(name, text_of(k->name))) return k;
    }
    return NULL;
}

bool setting_keys_in_metadata(const struct setting_key *k)
{
    return strncmp(k->name, PREFIX, strlen(PREFIX)) == 0;
}

bool setting_keys_fits(const struct setting_key *k, int ack_policy)
{
    if (k->acks == SETTING_ANY_ACKS || ack_policy == ACK_POLICY_EXPLICIT) return true;
    return k->acks == SETTING_WITH_ACKS && ack_policy == ACK_POLICY_ALL;
}

void setting_keys_unknown(enum setting_owner owner, bool metadata_only, struct setting_refusal *out)
{
    const char *before = "is unknown; the keys are ";
    size_t used = 0;
    for (const struct setting_key *k = setting_keys; k < ARRAY_END(setting_keys); k++) {
        if (k->owner != owner || (metadata_only && !setting_keys_in_metadata(k))) continue;
        used += (size_t)snprintf(out->why + used, sizeof out->why - used, "%s%s", before, k->name);
        CHECK(used < sizeof out->why);
        before = ", ";
    }
}

/* ---- values ---- */

static bool parse_count(const struct setting_key *k, struct text text, int64_t *out)
{
    uint64_t number = 0;
    *out = -1;
    if (k->kind != SETTING_COUNT && (text_equal(text, TEXT("-1")) || text_equal(text, TEXT("0"))))
        return true;
    if (!text_to_u64(text, &number) || number > (uint64_t)k->most) return false;
    *out = (int64_t)number;
    return *out >= k->least;
}

static bool parse_duration(const struct setting_key *k, struct text text, int64_t *out)
{
    if (!duration_parse(text, out)) return false;
    return (*out >= k->least && *out <= k->most) || (*out == 0 && k->kind == SETTING_TIMEOUT);
}

bool setting_keys_parse(const struct setting_key *k,
                        struct text text,
                        struct setting_value *out,
                        struct setting_refusal *refusal)
{
    char least[DURATION_BYTES];
    *out = (struct setting_value){0};
    switch (k->kind) {
    case SETTING_COUNT:
    case SETTING_LIMIT:
    case SETTING_BYTES:
        (void)snprintf(refusal->why, sizeof refusal->why,
                       "must be a whole number from %" PRId64 " to %" PRId64 "%s", k->least,
                       k->most, k->kind == SETTING_COUNT ? "" : ", or -1 for no limit");
        return parse_count(k, text, &out->number);
    case SETTING_DURATION:
    case SETTING_TIMEOUT:
        (void)snprintf(refusal->why, sizeof refusal->why,
                       "must be a duration like \"720h\", from %s to 100 years%s",
                       duration_format(k->least, least),
                       k->kind == SETTING_TIMEOUT ? ", or 0 for none" : "");
        return parse_duration(k, text, &out->number);
    case SETTING_FLAG:
        (void)snprintf(refusal->why, sizeof refusal->why, "must be true or false");
        out->number = text_equal(text, TEXT("true"));
        return out->number != 0 || text_equal(text, TEXT("false"));
    case SETTING_SUBJECT:
        (void)snprintf(refusal->why, sizeof refusal->why, "must be a subject without wildcards");
        out->text = text;
        return fields_subject_valid(text) && subject_is_literal(text);
    }
    return false;
}

void setting_keys_put(const struct setting_key *k, struct setting_value value, void *config)
{
    void *field = (char *)config + k->at;
    if (k->kind == SETTING_SUBJECT) {
        CHECK(k->owner == SETTING_OF_CONSUMER);
        struct arena *arena = &((struct consumer_config *)config)->decoded.arena;
        *(struct text *)field = value.text.bytes == 0 ? value.text : arena_text(arena, value.text);
    } else if (k->kind == SETTING_FLAG) {
        *(bool *)field = value.number != 0;
    } else if (k->bytes == sizeof(uint32_t)) {
        *(uint32_t *)field = (uint32_t)value.number;
    } else {
        *(int64_t *)field = value.number;
    }
}

/* Returns the field's number; for a subject, its length. */
static int64_t number_in(const struct setting_key *k, const void *config)
{
    const void *field = (const char *)config + k->at;
    if (k->kind == SETTING_SUBJECT) return (int64_t)((const struct text *)field)->bytes;
    if (k->kind == SETTING_FLAG) return *(const bool *)field;
    return k->bytes == sizeof(uint32_t) ? *(const uint32_t *)field : *(const int64_t *)field;
}

void setting_keys_show(const struct setting_key *k,
                       const void *config,
                       struct json_out *j,
                       const char *member)
{
    const void *field = (const char *)config + k->at;
    if (k->kind == SETTING_SUBJECT) {
        json_out_text(j, member, *(const struct text *)field);
    } else if (k->kind == SETTING_FLAG) {
        json_out_bool(j, member, *(const bool *)field);
    } else {
        json_out_i64(j, member, number_in(k, config));
    }
}

/* ---- metadata ---- */

/* The part of a config that decides its `gannet.` settings. */
struct metadata {
    enum setting_owner owner;
    struct text json;
    int ack_policy;
};

static struct metadata metadata_of(enum setting_owner owner, const void *config)
{
    const struct consumer_config *consumer = config;
    const struct stream_config *stream = config;
    if (owner == SETTING_OF_STREAM) return (struct metadata){owner, stream->metadata, 0};
    return (struct metadata){owner, consumer->metadata, consumer->ack_policy};
}

static bool has_prefix(struct text json)
{
    for (size_t i = 0; i + strlen(PREFIX) <= json.bytes; i++) {
        if (strncasecmp(json.at + i, PREFIX, strlen(PREFIX)) == 0) return true;
    }
    return false;
}

/* Returns false if the key is invalid. Otherwise it sets the field, unless config is NULL. */
static bool read_key(const struct metadata *m,
                     const char *name,
                     struct text text,
                     void *config,
                     struct setting_refusal *refusal)
{
    const struct setting_key *k = setting_keys_find(m->owner, text_of(name));
    struct setting_value value;
    if (k == NULL) {
        setting_keys_unknown(m->owner, true, refusal);
        return m->owner == SETTING_OF_STREAM;
    }
    if (!setting_keys_parse(k, text, &value, refusal)) return false;
    if (!setting_keys_fits(k, m->ack_policy)) {
        (void)snprintf(refusal->why, sizeof refusal->why, "needs the ack policy explicit%s",
                       k->acks == SETTING_WITH_ACKS ? " or all" : "");
        return false;
    }
    if (config != NULL) setting_keys_put(k, value, config);
    return true;
}

/* Reads all valid keys, and reports the first invalid one. */
static int read_keys(struct metadata m, void *config, struct config_error *error)
{
    int code = m.owner == SETTING_OF_STREAM ? JS_STREAM_INVALID_CONFIG : JS_CONSUMER_INVALID_POLICY;
    struct setting_refusal refusal;
    const char *name = NULL;
    json_t *value = NULL;
    int rc = 0;
    if (!has_prefix(m.json)) return 0;
    json_t *all = json_loadb(m.json.at, m.json.bytes, 0, NULL);
    json_object_foreach(all, name, value)
    {
        if (strncasecmp(name, PREFIX, strlen(PREFIX)) != 0) continue;
        struct text text = {json_string_value(value), json_string_length(value)};
        if (read_key(&m, name, text, config, &refusal) || rc != 0) continue;
        rc = fields_fail(error, code, "metadata key %.*s %s", KEY_SHOWN_BYTES, name, refusal.why);
    }
    json_decref(all);
    return rc;
}

void setting_keys_read(enum setting_owner owner, void *config)
{
    struct config_error skipped;
    for (const struct setting_key *k = setting_keys; k < ARRAY_END(setting_keys); k++) {
        if (k->owner == owner && setting_keys_in_metadata(k))
            setting_keys_put(k, (struct setting_value){0}, config);
    }
    (void)read_keys(metadata_of(owner, config), config, &skipped);
}

int setting_keys_check(enum setting_owner owner, const void *config, struct config_error *error)
{
    return read_keys(metadata_of(owner, config), NULL, error);
}

uint8_t setting_keys_level(enum setting_owner owner, const void *config, uint8_t level)
{
    for (const struct setting_key *k = setting_keys; k < ARRAY_END(setting_keys); k++) {
        if (k->owner == owner && k->level > level && number_in(k, config) != 0) level = k->level;
    }
    return level;
}
