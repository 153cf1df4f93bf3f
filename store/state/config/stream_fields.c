/* stream_fields.c - JetStream's StreamConfig: the table of its fields and the rules between them.
 * Source: protocol reference 6.1, 6.2 and 6.4. */
#include <string.h>

#include "store/base/levels.h"
#include "store/base/limits.h"
#include "store/base/subject_match.h"
#include "store/state/config/fields.h"
#include "store/state/config/js_errors.h"
#include "store/state/config/setting_keys.h"
#include "store/state/config/stream_rules.h"
#include "store/state/stream/stream.h"

#define SECOND_NS ((int64_t)NS_PER_S)
#define WINDOW_NS (120 * SECOND_NS)              /* duplicate_window when the client names none */
#define SPAN_NS_MIN ((int64_t)(100 * NS_PER_MS)) /* shortest max_age and duplicate_window */
#define DESCRIPTION_BYTES_MAX 4096
#define METADATA_BYTES_MAX 131072
#define REPLICAS_MAX 5
#define LIST_MAX 5000 /* each is compared with all others, by every node at once */

static const char *const retentions[] = {"limits", "interest", "workqueue", NULL};
static const char *const discards[] = {"old", "new", NULL};
static const char *const storages[] = {"file", "memory", NULL};
static const char *const persists[] = {"default", "async", NULL};

#define AT(member) offsetof(struct stream_config, member)
#define UPDATE "stream configuration update can not "

/* clang-format off */
static const struct json_in_field limit_rows[] = {
    {"inactive_threshold", JSON_IN_I64,      .at = AT(limit_inactive_threshold_ns), .omit = true},
    {"max_ack_pending",    JSON_IN_I64,      .at = AT(limit_max_ack_pending), .omit = true},
};
static const struct json_in_table limit_table = JSON_IN_TABLE(stream_config, limit_rows);
#define TRANSFORM(member) offsetof(struct stream_transform, member)
static const struct json_in_field transform_rows[] = {
    {"src",  JSON_IN_TEXT,     .at = TRANSFORM(src)},
    {"dest", JSON_IN_TEXT,     .at = TRANSFORM(dest)},
};
static const struct json_in_table transform_table = JSON_IN_TABLE(stream_transform, transform_rows);
#define REPUBLISH(member) offsetof(struct stream_republish, member)
static const struct json_in_field republish_rows[] = {
    {"src",          JSON_IN_TEXT,     .at = REPUBLISH(src), .omit = true},
    {"dest",         JSON_IN_TEXT,     .at = REPUBLISH(dest)},
    {"headers_only", JSON_IN_BOOL,     .at = REPUBLISH(headers_only), .omit = true},
};
static const struct json_in_table republish_table = JSON_IN_TABLE(stream_republish, republish_rows);
#define EXTERNAL(member) offsetof(struct stream_external, member)
static const struct json_in_field external_rows[] = {
    {"api",     JSON_IN_TEXT,     .at = EXTERNAL(api)},
    {"deliver", JSON_IN_TEXT,     .at = EXTERNAL(deliver)},
};
static const struct json_in_table external_table = JSON_IN_TABLE(stream_external, external_rows);
#define SOURCE(member) offsetof(struct stream_source, member)
static const struct json_in_field source_rows[] = {
    {"name",               JSON_IN_TEXT,     .at = SOURCE(name)},
    {"opt_start_seq",      JSON_IN_U64,      .at = SOURCE(opt_start_seq), .omit = true},
    {"opt_start_time",     JSON_IN_TIME,     .at = SOURCE(opt_start_time_ns), .text_at = SOURCE(opt_start_time_text), .omit = true},
    {"filter_subject",     JSON_IN_TEXT,     .at = SOURCE(filter_subject), .omit = true},
    {"subject_transforms", JSON_IN_OBJECTS,  .at = SOURCE(transforms), .count_at = SOURCE(transform_count), .omit = true, .table = &transform_table},
    {"external",           JSON_IN_OPTIONAL, .at = SOURCE(external), .count_at = SOURCE(external_count), .omit = true, .table = &external_table, .level = LEVEL_EXTERNAL},
    {"consumer",           JSON_IN_MAP,      .at = SOURCE(consumer), .omit = true},
};
static const struct json_in_table source_table = JSON_IN_TABLE(stream_source, source_rows);
/* The order is the order of JetStream's own encoder. A new row needs `.omit` and `.level`. */
static const struct json_in_field stream_rows[] = {
    {"name",                      JSON_IN_TEXT,     .at = AT(name), .fixed = "stream configuration name must match original"},
    {"description",               JSON_IN_TEXT,     .at = AT(description), .omit = true},
    {"subjects",                  JSON_IN_TEXTS,    .at = AT(subjects), .count_at = AT(subject_count), .omit = true},
    {"retention",                 JSON_IN_WORD,     .at = AT(retention), .words = retentions},
    {"max_consumers",             JSON_IN_I64,      .at = AT(max_consumers), .zero = -1},
    {"max_msgs",                  JSON_IN_I64,      .at = AT(max_msgs), .zero = -1},
    {"max_bytes",                 JSON_IN_I64,      .at = AT(max_bytes), .zero = -1},
    {"max_age",                   JSON_IN_I64,      .at = AT(max_age_ns)},
    {"max_msgs_per_subject",      JSON_IN_I64,      .at = AT(max_msgs_per_subject), .zero = -1},
    {"max_msg_size",              JSON_IN_I64,      .at = AT(max_msg_size), .omit = true, .zero = -1},
    {"discard",                   JSON_IN_WORD,     .at = AT(discard), .words = discards},
    {"storage",                   JSON_IN_WORD,     .at = AT(storage), .words = storages, .fixed = UPDATE "change storage type"},
    {"num_replicas",              JSON_IN_I64,      .at = AT(num_replicas), .zero = 1},
    {"no_ack",                    JSON_IN_BOOL,     .at = AT(no_ack), .omit = true},
    {"duplicate_window",          JSON_IN_I64,      .at = AT(duplicate_window_ns), .omit = true},
    {"placement",                 JSON_IN_MAP,      .at = AT(placement), .omit = true},
    {"mirror",                    JSON_IN_OPTIONAL, .at = AT(mirror), .count_at = AT(mirror_count), .omit = true, .code = JS_STREAM_MIRROR_NOT_UPDATABLE, .fixed = "", .table = &source_table},
    {"sources",                   JSON_IN_OBJECTS,  .at = AT(sources), .count_at = AT(source_count), .omit = true, .table = &source_table},
    {"compression",               JSON_IN_TEXT,     .at = AT(compression)},
    {"first_seq",                 JSON_IN_U64,      .at = AT(first_seq), .omit = true},
    {"subject_transform",         JSON_IN_OPTIONAL, .at = AT(transform), .count_at = AT(transform_count), .omit = true, .table = &transform_table},
    {"republish",                 JSON_IN_OPTIONAL, .at = AT(republish), .count_at = AT(republish_count), .omit = true, .table = &republish_table},
    {"allow_direct",              JSON_IN_BOOL,     .at = AT(allow_direct)},
    {"mirror_direct",             JSON_IN_BOOL,     .at = AT(mirror_direct)},
    {"discard_new_per_subject",   JSON_IN_BOOL,     .at = AT(discard_new_per_subject), .omit = true},
    {"sealed",                    JSON_IN_BOOL,     .at = AT(sealed)},
    {"deny_delete",               JSON_IN_BOOL,     .at = AT(deny_delete)},
    {"deny_purge",                JSON_IN_BOOL,     .at = AT(deny_purge)},
    {"allow_rollup_hdrs",         JSON_IN_BOOL,     .at = AT(allow_rollup_hdrs)},
    {"consumer_limits",           JSON_IN_GROUP,    .table = &limit_table},
    {"allow_msg_ttl",             JSON_IN_BOOL,     .at = AT(allow_msg_ttl)},
    {"subject_delete_marker_ttl", JSON_IN_I64,      .at = AT(subject_delete_marker_ttl_ns), .omit = true},
    {"allow_msg_counter",         JSON_IN_BOOL,     .at = AT(allow_msg_counter), .omit = true, .fixed = UPDATE "change message counter setting"},
    {"allow_atomic",              JSON_IN_BOOL,     .at = AT(allow_atomic), .omit = true},
    {"allow_msg_schedules",       JSON_IN_BOOL,     .at = AT(allow_msg_schedules), .omit = true},
    {"persist_mode",              JSON_IN_WORD,     .at = AT(persist_mode), .omit = true, .words = persists, .fixed = UPDATE "change persist mode"},
    {"allow_batched",             JSON_IN_BOOL,     .at = AT(allow_batched), .omit = true},
    {"metadata",                  JSON_IN_METADATA, .at = AT(metadata), .omit = true},
    {"pedantic",                  JSON_IN_RAW,      .at = AT(pedantic), .hidden = true},
};
const struct json_in_table fields_of_stream = JSON_IN_TABLE(stream_config, stream_rows);
/* clang-format on */

/* ---- defaults that depend on other fields ---- */

void stream_config_default_window(struct stream_config *c)
{
    if (c->duplicate_window_ns != 0 || c->subject_count == 0) return;
    bool aged = c->max_age_ns > 0 && c->max_age_ns < WINDOW_NS;
    c->duplicate_window_ns = aged ? c->max_age_ns : WINDOW_NS;
}

static void set_defaults(struct stream_config *c)
{
    if (c->subject_count == 0 && c->mirror_count == 0 && c->source_count == 0) {
        c->subjects = arena_alloc(&c->decoded.arena, sizeof *c->subjects);
        c->subjects[0] = c->name;
        c->subject_count = 1;
    }
    /* Sources may bring the same id twice on purpose. */
    if (c->source_count == 0) stream_config_default_window(c);
    /* A schedule takes the place of the one before on its subject, a marker that of all there. */
    bool rolls_up = c->allow_msg_schedules || c->subject_delete_marker_ttl_ns > 0;
    if (rolls_up && !c->allow_rollup_hdrs) {
        c->allow_rollup_hdrs = true;
        c->deny_purge = false;
    }
    if (c->compression.bytes == 0) c->compression = TEXT("none");
    if (c->subject_delete_marker_ttl_ns > 0) c->allow_msg_ttl = true;
}

/* ---- rules of one config ---- */

/* The text is compact JSON, so these quotes can't be those of a value. */
static bool placement_preferred(const struct stream_config *c)
{
    static const char member[] = "\"preferred\":\"";
    const char *at = c->placement.bytes == 0
                         ? NULL
                         : memmem(c->placement.at, c->placement.bytes, member, sizeof member - 1);
    return at != NULL && at[sizeof member - 1] != '"';
}

/* NOLINTNEXTLINE(readability-function-cognitive-complexity): it is a table. */
static int check_rules(const struct stream_config *c, struct config_error *error)
{
    /* clang-format off */
    const struct fields_rule rules[] = {
        {fields_has_separator(c->name),                           JS_STREAM_NAME_CONTAINS_PATH_SEPARATORS, ""},
        {!fields_name_valid(c->name),                             JS_STREAM_INVALID_CONFIG, "stream name is required and can not contain '.', '*', '>', '\\', '/'"},
        {c->name.bytes > LIMIT_NAME_BYTES,                        JS_STREAM_INVALID_CONFIG, "stream name is too long, maximum allowed is 255"},
        {c->description.bytes > DESCRIPTION_BYTES_MAX,            JS_STREAM_INVALID_CONFIG, "stream description is too long, maximum allowed is 4096"},
        {c->metadata.bytes > METADATA_BYTES_MAX,                  JS_STREAM_INVALID_CONFIG, "stream metadata exceeds maximum size of 131072 bytes"},
        {!text_equal(c->compression, TEXT("none")) && !text_equal(c->compression, TEXT("s2")), JS_INVALID_JSON, "unsupported compression algorithm"},
        {c->subject_count > LIST_MAX,                             JS_STREAM_INVALID_CONFIG, "stream has too many subjects, maximum allowed is 5000"},
        {c->source_count > LIST_MAX,                              JS_STREAM_INVALID_CONFIG, "stream has too many sources, maximum allowed is 5000"},
        {c->num_replicas > REPLICAS_MAX,                          JS_STREAM_INVALID_CONFIG, "maximum replicas is 5"},
        {c->num_replicas < 0,                                     JS_REPLICAS_COUNT_CANNOT_BE_NEGATIVE, ""},
        {c->max_msg_size > INT32_MAX || c->max_msg_size < INT32_MIN, JS_INVALID_JSON, "json: cannot unmarshal number into field max_msg_size"},
        {c->max_age_ns < 0,                                       JS_STREAM_INVALID_CONFIG, "max age can not be negative"},
        {c->max_age_ns > 0 && c->max_age_ns < SPAN_NS_MIN,        JS_STREAM_INVALID_CONFIG, "max age needs to be >= 100ms"},
        {c->duplicate_window_ns < 0,                              JS_STREAM_INVALID_CONFIG, "duplicates window can not be negative"},
        {c->max_age_ns > 0 && c->duplicate_window_ns > c->max_age_ns, JS_STREAM_INVALID_CONFIG, "duplicates window can not be larger then max age"},
        {c->duplicate_window_ns > 0 && c->duplicate_window_ns < SPAN_NS_MIN, JS_STREAM_INVALID_CONFIG, "duplicates window needs to be >= 100ms"},
        {c->deny_purge && c->allow_rollup_hdrs,                   JS_STREAM_INVALID_CONFIG, "roll-ups require the purge permission"},
        {c->discard_new_per_subject && c->discard != DISCARD_NEW, JS_STREAM_INVALID_CONFIG, "discard new per subject requires discard new policy to be set"},
        {c->discard_new_per_subject && c->max_msgs_per_subject <= 0, JS_STREAM_INVALID_CONFIG, "discard new per subject requires max msgs per subject > 0"},
        {c->subject_delete_marker_ttl_ns < 0,                     JS_STREAM_INVALID_CONFIG, "subject delete marker TTL must not be negative"},
        {c->subject_delete_marker_ttl_ns > 0 && c->subject_delete_marker_ttl_ns < SECOND_NS, JS_STREAM_INVALID_CONFIG, "subject delete marker TTL must be at least 1 second"},
        {c->allow_msg_counter && c->discard == DISCARD_NEW,       JS_STREAM_INVALID_CONFIG, "counter stream cannot use discard new"},
        {c->allow_msg_counter && c->allow_msg_ttl,                JS_STREAM_INVALID_CONFIG, "counter stream cannot use message TTLs"},
        {c->allow_msg_counter && c->allow_msg_schedules,          JS_STREAM_INVALID_CONFIG, "counter stream cannot use message schedules"},
        {c->allow_msg_counter && c->retention != RETENTION_LIMITS, JS_STREAM_INVALID_CONFIG, "counter stream can only use limits retention"},
        {c->allow_msg_schedules && c->discard == DISCARD_NEW,     JS_STREAM_INVALID_CONFIG, "message scheduling cannot use discard new"},
        /* A client may do without durability; it gets it all the same. */
        {c->persist_mode != 0 && c->storage != STORAGE_FILE,      JS_STREAM_INVALID_CONFIG, "async persist mode is only supported on file storage"},
        {c->persist_mode != 0 && c->num_replicas > 1,             JS_STREAM_INVALID_CONFIG, "async persist mode is not supported on replicated streams"},
        {c->persist_mode != 0 && c->allow_atomic,                 JS_STREAM_INVALID_CONFIG, "async persist mode is not supported with atomic batch publish"},
        {placement_preferred(c),                                  JS_STREAM_INVALID_CONFIG, "preferred server not permitted in placement"},
    };
    /* clang-format on */
    return fields_check(rules, ARRAY_COUNT(rules), error);
}

/* Subjects of the server's own traffic: a stream that answered there would answer itself. */
static int
check_reserved(const struct stream_config *c, struct text subject, struct config_error *error)
{
    static const struct {
        const char *space, *allowed, *text;
    } reserved[] = {
        {"$JS.>", "$JS.EVENT.>",
         "subjects that overlap with jetstream api require no-ack to be true"},
        {"$JSC.>", NULL, "subjects that overlap with jetstream api require no-ack to be true"},
        {"$NRG.>", NULL, "subjects that overlap with jetstream api require no-ack to be true"},
        {"$SYS.>", "$SYS.ACCOUNT.>",
         "subjects that overlap with system api require no-ack to be true"},
    };
    if (text_equal(subject, TEXT(">"))) {
        if (!c->no_ack)
            return fields_fail(error, JS_STREAM_INVALID_CONFIG,
                               "capturing all subjects requires no-ack to be true");
        if (c->num_replicas > 1)
            return fields_fail(error, JS_STREAM_INVALID_CONFIG,
                               "capturing all subjects requires replicas of 1");
    }
    for (size_t i = 0; i < ARRAY_COUNT(reserved) && !c->no_ack; i++) {
        if (!subject_overlap(subject, text_of(reserved[i].space))) continue;
        if (reserved[i].allowed != NULL && subject_subset(subject, text_of(reserved[i].allowed)))
            continue;
        return fields_fail(error, JS_STREAM_INVALID_CONFIG, "%s", reserved[i].text);
    }
    return 0;
}

static int overlap_fails(struct text a, struct text b, struct config_error *error)
{
    if (text_equal(a, b))
        return fields_fail(error, JS_STREAM_INVALID_CONFIG, "duplicate subjects detected");
    return fields_fail(error, JS_STREAM_INVALID_CONFIG, "subject \"%.*s\" overlaps with \"%.*s\"",
                       (int)a.bytes, a.at, (int)b.bytes, b.at);
}

static int check_subjects(const struct stream_config *c, struct config_error *error)
{
    size_t which, before;
    bool overlap = subject_overlap_among(c->subjects, c->subject_count, &which, &before);
    for (size_t i = 0; i < c->subject_count; i++) {
        struct text a = c->subjects[i];
        if (!fields_subject_valid(a))
            return fields_fail(error, JS_STREAM_INVALID_CONFIG, "invalid subject");
        int rc = check_reserved(c, a, error);
        if (rc != 0) return rc;
        if (overlap && i == which) return overlap_fails(c->subjects[before], a, error);
    }
    return 0;
}

int stream_config_parse(struct text json,
                        enum config_origin origin,
                        struct stream_config *out,
                        struct config_error *error)
{
    *out = (struct stream_config){0};
    int rc = fields_parse(&fields_of_stream, json, origin, out, &out->decoded, error);
    setting_keys_read(SETTING_OF_STREAM, out);
    return rc;
}

bool stream_config_given(const struct stream_config *c, const char *member)
{
    return json_in_given(&fields_of_stream, c->decoded.given, member);
}

int stream_config_complete(struct stream_config *c, struct config_error *error)
{
    fields_replace_zeros(&fields_of_stream, c);
    set_defaults(c);
    int rc = check_rules(c, error);
    if (rc == 0) rc = check_subjects(c, error);
    return rc == 0 ? stream_rules_check(c, error) : rc;
}

int stream_config_read(struct text json, struct stream_config *out)
{
    struct config_error error;
    int rc = stream_config_parse(json, CONFIG_STORED, out, &error);
    fields_replace_zeros(&fields_of_stream, out);
    if (rc != 0) stream_config_free(out);
    return rc;
}

int stream_config_decode(struct text json, struct stream_config *out, struct config_error *error)
{
    int rc = stream_config_parse(json, CONFIG_STORED, out, error);
    if (rc == 0) rc = stream_config_complete(out, error);
    if (rc != 0) stream_config_free(out);
    return rc;
}

struct stream_config stream_config_own(const struct stream_config *c)
{
    struct stream_config own = *c;
    config_laid_lift(&own.decoded.laid, &own);
    return own;
}

void stream_config_encode(const struct stream_config *c, struct json_out *j, const char *key)
{
    struct stream_config own = stream_config_own(c);
    fields_encode(&fields_of_stream, &own, j, key, NULL);
}

void stream_config_show(const struct stream_config *c,
                        struct json_out *j,
                        const char *key,
                        const char *version,
                        int level)
{
    struct fields_show show = {.version = version, .level = level};
    show.required_level = c->allow_msg_ttl || c->subject_delete_marker_ttl_ns > 0 ? 1 : 0;
    if (c->allow_atomic || c->allow_msg_counter || c->allow_msg_schedules || c->persist_mode != 0)
        show.required_level = 2;
    if (c->allow_batched) show.required_level = 4;
    struct stream_config own = stream_config_own(c);
    fields_encode(&fields_of_stream, &own, j, key, &show);
}

bool stream_config_equal(const struct stream_config *a, const struct stream_config *b)
{
    struct stream_config first = stream_config_own(a), second = stream_config_own(b);
    return fields_equal(&fields_of_stream, &first, &second);
}

void stream_config_free(struct stream_config *c)
{
    arena_free(&c->decoded.arena);
    *c = (struct stream_config){0};
}

/* ---- what an update may do ---- */

int stream_config_update_check(const struct stream_config *from,
                               const struct stream_config *to,
                               struct config_error *error)
{
    *error = (struct config_error){0};
    struct stream_config was = *from;
    if (to->mirror_count == 0) was.mirror_count = 0; /* a mirror may become a stream of its own */
    int rc = fields_update_check(&fields_of_stream, &was, to, JS_STREAM_INVALID_CONFIG, error);
    if (rc != 0) return rc;
    bool workqueue = from->retention == RETENTION_WORKQUEUE || to->retention == RETENTION_WORKQUEUE;
    /* clang-format off */
    const struct fields_rule rules[] = {
        {from->retention != to->retention && workqueue,           JS_STREAM_INVALID_CONFIG, UPDATE "change retention policy to/from workqueue"},
        {from->sealed && !to->sealed,                             JS_STREAM_INVALID_CONFIG, UPDATE "unseal a sealed stream"},
        {from->deny_delete && !to->deny_delete,                   JS_STREAM_INVALID_CONFIG, UPDATE "cancel deny message deletes"},
        {from->deny_purge && !to->deny_purge,                     JS_STREAM_INVALID_CONFIG, UPDATE "cancel deny purge"},
        {from->allow_msg_schedules && !to->allow_msg_schedules,   JS_STREAM_INVALID_CONFIG, "message schedules can not be disabled"},
        {from->allow_msg_ttl && !to->allow_msg_ttl,               JS_STREAM_INVALID_CONFIG, "message TTL status can not be disabled"},
    };
    /* clang-format on */
    return fields_check(rules, ARRAY_COUNT(rules), error);
}

void stream_config_seal(struct stream_config *c)
{
    c->max_age_ns = 0;
    c->discard = DISCARD_NEW;
    c->deny_delete = true;
    c->deny_purge = true;
    c->allow_rollup_hdrs = false;
}

int64_t stream_config_longer_ttl(const struct stream_config *c, int64_t ttl_ns)
{
    int64_t least = c->subject_delete_marker_ttl_ns / SECOND_NS * SECOND_NS;
    return c->max_msgs_per_subject != 1 && ttl_ns > 0 && ttl_ns < least ? least : 0;
}
