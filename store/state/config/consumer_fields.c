/* consumer_fields.c - JetStream's ConsumerConfig: the table of its fields and the rules between
 * them. Source: protocol reference 8.1, 8.2 and 8.4. */
#include <string.h>

#include "store/base/duration.h"
#include "store/base/limits.h"
#include "store/base/subject_match.h"
#include "store/state/config/fields.h"
#include "store/state/config/js_errors.h"
#include "store/state/config/setting_keys.h"
#include "store/state/consumer/consumer.h"

#define SECOND_NS ((int64_t)NS_PER_S)
#define ACK_WAIT_NS (30 * SECOND_NS)
#define EPHEMERAL_NS (5 * SECOND_NS) /* inactive_threshold of what isn't durable */
#define HEARTBEAT_NS_MIN ((int64_t)(100 * NS_PER_MS))
#define EXPIRES_NS_MIN ((int64_t)NS_PER_MS)
#define ACK_PENDING 1000
#define WAITING 512
#define PINNED_NS (120 * SECOND_NS) /* a pin without pulls */
#define GROUP_BYTES_MAX 16
#define FILTERS_MAX 5000 /* each is compared with all others, by every node at once */
#define DESCRIPTION_BYTES_MAX 4096
#define METADATA_BYTES_MAX 131072

static const char *const deliver_policies[] = {
    "all", "last", "new", "by_start_sequence", "by_start_time", "last_per_subject", NULL};
static const char *const ack_policies[] = {"none", "all", "explicit", "flow_control", NULL};
static const char *const replay_policies[] = {"instant", "original", NULL};
static const char *const priorities[] = {"none", "overflow", "pinned_client", "prioritized", NULL};

#define AT(member) offsetof(struct consumer_config, member)

/* clang-format off */
/* The order is the order of JetStream's own encoder. A new row needs `.omit` and `.level`. */
static const struct json_in_field consumer_rows[] = {
    {"durable_name",       JSON_IN_TEXT,     .at = AT(durable_name), .omit = true},
    {"name",               JSON_IN_TEXT,     .at = AT(name), .omit = true},
    {"description",        JSON_IN_TEXT,     .at = AT(description), .omit = true},
    {"deliver_policy",     JSON_IN_WORD,     .at = AT(deliver_policy), .words = deliver_policies, .fixed = "deliver policy can not be updated"},
    {"opt_start_seq",      JSON_IN_U64,      .at = AT(opt_start_seq), .omit = true, .fixed = "start sequence can not be updated"},
    {"opt_start_time",     JSON_IN_TIME,     .at = AT(opt_start_time_ns), .text_at = AT(opt_start_time_text), .omit = true, .fixed = "start time can not be updated"},
    {"ack_policy",         JSON_IN_WORD,     .at = AT(ack_policy), .words = ack_policies, .fixed = "ack policy can not be updated"},
    {"ack_wait",           JSON_IN_I64,      .at = AT(ack_wait_ns), .omit = true},
    {"max_deliver",        JSON_IN_I64,      .at = AT(max_deliver), .omit = true, .zero = -1},
    {"backoff",            JSON_IN_I64S,     .at = AT(backoff_ns), .count_at = AT(backoff_count), .omit = true},
    {"filter_subject",     JSON_IN_TEXT,     .at = AT(filter_subject), .omit = true},
    {"filter_subjects",    JSON_IN_TEXTS,    .at = AT(filter_subjects), .count_at = AT(filter_subject_count), .omit = true},
    {"replay_policy",      JSON_IN_WORD,     .at = AT(replay_policy), .words = replay_policies, .fixed = "replay policy can not be updated"},
    {"rate_limit_bps",     JSON_IN_I64,      .at = AT(rate_limit_bps), .omit = true},
    {"sample_freq",        JSON_IN_TEXT,     .at = AT(sample_freq), .omit = true},
    {"max_waiting",        JSON_IN_I64,      .at = AT(max_waiting), .omit = true, .fixed = "max waiting can not be updated"},
    {"max_ack_pending",    JSON_IN_I64,      .at = AT(max_ack_pending), .omit = true},
    {"flow_control",       JSON_IN_BOOL,     .at = AT(flow_control), .omit = true, .fixed = "flow control can not be updated"},
    {"headers_only",       JSON_IN_BOOL,     .at = AT(headers_only), .omit = true},
    {"max_batch",          JSON_IN_I64,      .at = AT(max_batch), .omit = true},
    {"max_expires",        JSON_IN_I64,      .at = AT(max_expires_ns), .omit = true},
    {"max_bytes",          JSON_IN_I64,      .at = AT(max_bytes), .omit = true},
    {"deliver_subject",    JSON_IN_TEXT,     .at = AT(deliver_subject), .omit = true},
    {"deliver_group",      JSON_IN_TEXT,     .at = AT(deliver_group), .omit = true},
    {"idle_heartbeat",     JSON_IN_I64,      .at = AT(idle_heartbeat_ns), .omit = true, .fixed = "heart beats can not be updated"},
    {"inactive_threshold", JSON_IN_I64,      .at = AT(inactive_threshold_ns), .omit = true},
    {"num_replicas",       JSON_IN_I64,      .at = AT(num_replicas)},
    {"mem_storage",        JSON_IN_BOOL,     .at = AT(mem_storage), .omit = true, .fixed = "storage type can not be updated"},
    {"direct",             JSON_IN_BOOL,     .at = AT(direct), .omit = true},
    {"sourcing",           JSON_IN_BOOL,     .at = AT(sourcing), .omit = true, .fixed = "sourcing can not be updated", .level = LEVEL_REMOTE_COPY},
    {"metadata",           JSON_IN_METADATA, .at = AT(metadata), .omit = true},
    {"pause_until",        JSON_IN_TIME,     .at = AT(pause_until_ns), .text_at = AT(pause_until_text), .omit = true},
    {"priority_groups",    JSON_IN_TEXTS,    .at = AT(priority_groups), .count_at = AT(priority_group_count), .omit = true},
    {"priority_policy",    JSON_IN_WORD,     .at = AT(priority_policy), .omit = true, .words = priorities},
    {"priority_timeout",   JSON_IN_I64,      .at = AT(priority_timeout_ns), .omit = true},
};
const struct json_in_table fields_of_consumer = JSON_IN_TABLE(consumer_config, consumer_rows);
/* clang-format on */

/* ---- defaults ---- */

static void set_filters(struct consumer_config *c)
{
    c->filters = c->filter_subjects;
    c->filter_count = c->filter_subject_count;
    c->filters_plural = c->filter_count > 0;
    if (c->filters_plural || c->filter_subject.bytes == 0) return;
    c->filters = arena_alloc(&c->decoded.arena, sizeof *c->filters);
    c->filters[0] = c->filter_subject;
    c->filter_count = 1;
}

/* A number below its least means the same as none. */
static void set_least(struct consumer_config *c)
{
    int64_t *const numbers[] = {&c->max_waiting,       &c->max_batch,
                                &c->max_expires_ns,    &c->max_bytes,
                                &c->idle_heartbeat_ns, &c->inactive_threshold_ns,
                                &c->priority_timeout_ns};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        if (*numbers[i] < 0) *numbers[i] = 0;
    }
    if (c->max_ack_pending < -1) c->max_ack_pending = -1;
}

static void set_defaults(struct consumer_config *c, const struct stream_config *stream)
{
    set_least(c);
    if (c->deliver_subject.bytes == 0 && c->max_waiting == 0) c->max_waiting = WAITING;
    if (c->backoff_count > 0) c->ack_wait_ns = c->backoff_ns[0];
    bool acked = c->ack_policy != ACK_POLICY_NONE, flow = c->ack_policy == ACK_POLICY_FLOW;
    if (acked && !flow && c->ack_wait_ns == 0) c->ack_wait_ns = ACK_WAIT_NS;
    if (c->max_ack_pending == 0 && stream != NULL)
        c->max_ack_pending = stream->limit_max_ack_pending;
    if (c->max_ack_pending == 0 && acked) c->max_ack_pending = ACK_PENDING;
    if (flow && c->deliver_subject.bytes != 0) {
        c->flow_control = true;
        c->idle_heartbeat_ns = SECOND_NS;
    }
    if (c->priority_policy == PRIORITY_PINNED && c->priority_timeout_ns == 0)
        c->priority_timeout_ns = PINNED_NS;
    if (c->inactive_threshold_ns == 0 && stream != NULL)
        c->inactive_threshold_ns = stream->limit_inactive_threshold_ns;
    if (c->inactive_threshold_ns == 0 && c->durable_name.bytes == 0)
        c->inactive_threshold_ns = EPHEMERAL_NS;
}

/* ---- rules ---- */

#define PUSH (c->deliver_subject.bytes != 0)
#define PULL (c->deliver_subject.bytes == 0)
#define FLOW (c->ack_policy == ACK_POLICY_FLOW)

static bool deliver_cycle(const struct consumer_config *c, const struct stream_config *s)
{
    for (size_t i = 0; s != NULL && PUSH && i < s->subject_count; i++) {
        if (subject_overlap(c->deliver_subject, s->subjects[i])) return true;
    }
    return false;
}

static bool backoff_negative(const struct consumer_config *c)
{
    for (size_t i = 0; i < c->backoff_count; i++) {
        if (c->backoff_ns[i] < 0) return true;
    }
    return false;
}

static bool is_filled(struct text t)
{
    return t.bytes != 0;
}

static bool all(const struct text *texts, size_t count, bool (*holds)(struct text t))
{
    for (size_t i = 0; i < count; i++) {
        if (!holds(texts[i])) return false;
    }
    return true;
}

bool consumer_group_valid(struct text group)
{
    static const char more[] = "-_/=";
    for (size_t k = 0; k < group.bytes; k++) {
        char at = group.at[k];
        bool letter = (at >= 'a' && at <= 'z') || (at >= 'A' && at <= 'Z');
        if (!letter && !(at >= '0' && at <= '9') && memchr(more, at, sizeof more - 1) == NULL)
            return false;
    }
    return group.bytes <= GROUP_BYTES_MAX;
}

/* NOLINTNEXTLINE(readability-function-cognitive-complexity): it is a table. */
static int check_rules(const struct consumer_config *c,
                       const struct stream_config *s,
                       struct config_error *error)
{
    /* All rules are evaluated, so those that compare subjects must skip bad and excessive ones. */
    bool deliver_valid = fields_subject_valid(c->deliver_subject);
    bool filters_valid = all(c->filters, c->filter_count, fields_subject_valid);
    bool comparable = filters_valid && c->filter_count <= FILTERS_MAX;
    /* clang-format off */
    const struct fields_rule rules[] = {
        {consumer_config_name(c).bytes == 0,                      JS_CONSUMER_CREATE, "consumer name is required"},
        {fields_has_separator(c->name) || fields_has_separator(c->durable_name), JS_CONSUMER_NAME_CONTAINS_PATH_SEPARATORS, ""},
        {consumer_config_name(c).bytes > LIMIT_NAME_BYTES,        JS_CONSUMER_NAME_TOO_LONG, "255"},
        {!fields_name_valid(consumer_config_name(c)),             JS_STREAM_INVALID_CONFIG, "consumer name can not contain '.', '*', '>', '\\', '/'"},
        {c->name.bytes != 0 && c->durable_name.bytes != 0 && !text_equal(c->name, c->durable_name), JS_CONSUMER_CREATE_DURABLE_AND_NAME_MISMATCH, ""},
        {FLOW && PULL,                                            JS_CONSUMER_ACK_FC_REQUIRES_PUSH, ""},
        {FLOW && c->max_ack_pending <= 0,                         JS_CONSUMER_ACK_FC_REQUIRES_MAX_ACK_PENDING, ""},
        {FLOW && (c->ack_wait_ns != 0 || c->backoff_count != 0),  JS_CONSUMER_ACK_FC_REQUIRES_NO_ACK_WAIT, ""},
        {FLOW && c->max_deliver > 0,                              JS_CONSUMER_ACK_FC_REQUIRES_NO_MAX_DELIVER, ""},
        {backoff_negative(c),                                     JS_CONSUMER_BACK_OFF_NEGATIVE, ""},
        {c->ack_wait_ns < 0,                                      JS_CONSUMER_ACK_WAIT_NEGATIVE, ""},
        {c->num_replicas < 0,                                     JS_REPLICAS_COUNT_CANNOT_BE_NEGATIVE, ""},
        {s != NULL && c->num_replicas > s->num_replicas,          JS_CONSUMER_REPLICAS_EXCEEDS_STREAM, ""},
        {s != NULL && s->retention != RETENTION_LIMITS && c->num_replicas != 0 && c->num_replicas != s->num_replicas, JS_CONSUMER_REPLICAS_SHOULD_MATCH_STREAM, ""},
        {c->backoff_count > 0 && c->max_deliver != -1 && (int64_t)c->backoff_count > c->max_deliver, JS_CONSUMER_MAX_DELIVER_BACKOFF, ""},
        {c->description.bytes > DESCRIPTION_BYTES_MAX,            JS_CONSUMER_DESCRIPTION_TOO_LONG, "4096"},
        {PUSH && !subject_is_literal(c->deliver_subject),         JS_CONSUMER_DELIVER_TO_WILDCARDS, ""},
        {PUSH && !deliver_valid,                                  JS_CONSUMER_INVALID_DELIVER_SUBJECT, ""},
        {PUSH && deliver_valid && deliver_cycle(c, s),            JS_CONSUMER_DELIVER_CYCLE, ""},
        {PUSH && c->max_waiting != 0,                             JS_CONSUMER_PUSH_MAX_WAITING, ""},
        {PUSH && c->max_ack_pending > 0 && c->ack_policy == ACK_POLICY_NONE, JS_CONSUMER_MAX_PENDING_ACK_POLICY_REQUIRED, ""},
        {PUSH && c->idle_heartbeat_ns > 0 && c->idle_heartbeat_ns < HEARTBEAT_NS_MIN, JS_CONSUMER_SMALL_HEARTBEAT, ""},
        {PULL && s != NULL && s->retention == RETENTION_WORKQUEUE && c->ack_policy == ACK_POLICY_NONE, JS_CONSUMER_PULL_REQUIRES_ACK, ""},
        {PULL && c->rate_limit_bps > 0,                           JS_CONSUMER_PULL_WITH_RATE_LIMIT, ""},
        {PULL && c->idle_heartbeat_ns > 0,                        JS_CONSUMER_HB_REQUIRES_PUSH, ""},
        {PULL && c->flow_control,                                 JS_CONSUMER_FC_REQUIRES_PUSH, ""},
        {PULL && c->max_expires_ns != 0 && c->max_expires_ns < EXPIRES_NS_MIN, JS_CONSUMER_MAX_REQUEST_EXPIRES_TOO_SMALL, ""},
        {c->direct && PULL,                                       JS_CONSUMER_DIRECT_REQUIRES_PUSH, ""},
        {c->direct && c->durable_name.bytes != 0,                 JS_CONSUMER_DIRECT_REQUIRES_EPHEMERAL, ""},
        {c->filter_subject.bytes != 0 && c->filter_subject_count > 0, JS_CONSUMER_DUPLICATE_FILTER_SUBJECTS, ""},
        {!all(c->filters, c->filter_count, is_filled),            JS_CONSUMER_EMPTY_FILTER, ""},
        {c->filter_count > FILTERS_MAX,                           JS_CONSUMER_CREATE, "consumer has too many filter subjects, maximum allowed is 5000"},
        {!filters_valid,                                          JS_STREAM_INVALID_CONFIG, "invalid subject"},
        {comparable && fields_filter_inside_another(c->filters, c->filter_count), JS_CONSUMER_OVERLAPPING_SUBJECT_FILTERS, ""},
        {c->flow_control && c->idle_heartbeat_ns == 0,            JS_CONSUMER_WITH_FLOW_CONTROL_NEEDS_HEARTBEATS, ""},
        {c->metadata.bytes > METADATA_BYTES_MAX,                  JS_CONSUMER_METADATA_LENGTH, "128KB"},
        {PUSH && c->priority_policy != PRIORITY_NONE,             JS_CONSUMER_PUSH_WITH_PRIORITY_GROUP, ""},
        {c->priority_policy != PRIORITY_NONE && c->priority_group_count == 0, JS_CONSUMER_PRIORITY_POLICY_WITHOUT_GROUP, ""},
        {!all(c->priority_groups, c->priority_group_count, is_filled), JS_CONSUMER_EMPTY_GROUP_NAME, ""},
        {!all(c->priority_groups, c->priority_group_count, consumer_group_valid), JS_CONSUMER_INVALID_GROUP_NAME, ""},
        {c->priority_policy == PRIORITY_NONE && c->priority_group_count != 0, JS_CONSUMER_PRIORITY_GROUP_WITH_POLICY_NONE, ""},
        {c->priority_policy == PRIORITY_NONE && c->priority_timeout_ns != 0, JS_CONSUMER_PINNED_TTL_WITHOUT_PRIORITY_POLICY_NONE, ""},
    };
    /* clang-format on */
    return fields_check(rules, ARRAY_COUNT(rules), error);
}

/* Which start options a deliver policy wants; the others must be absent. */
static int check_policy(const struct consumer_config *c, struct config_error *error)
{
    static const char *const names[] = {
        [DELIVER_ALL] = "all",
        [DELIVER_LAST] = "last",
        [DELIVER_NEW] = "new",
        [DELIVER_BY_START_SEQUENCE] = "by start sequence",
        [DELIVER_BY_START_TIME] = "by start time",
        [DELIVER_LAST_PER_SUBJECT] = "last per subject",
    };
    const char *what = NULL;
    bool by_seq = c->deliver_policy == DELIVER_BY_START_SEQUENCE;
    bool by_time = c->deliver_policy == DELIVER_BY_START_TIME;
    if (by_seq && c->opt_start_seq == 0)
        what = "start sequence is not set";
    else if (by_time && c->opt_start_time_ns == INT64_MIN)
        what = "start time is not set";
    else if (c->deliver_policy == DELIVER_LAST_PER_SUBJECT && c->filter_count == 0)
        what = "filter subject is not set";
    else if (!by_seq && c->opt_start_seq != 0)
        what = "start sequence is also set";
    else if (!by_time && c->opt_start_time_ns != INT64_MIN)
        what = "start time is also set";
    if (what == NULL) return 0;
    return fields_fail(error, JS_CONSUMER_INVALID_POLICY,
                       "consumer delivery policy is deliver %s, but optional %s",
                       names[c->deliver_policy], what);
}

static int check_sampling(const struct consumer_config *c, struct config_error *error)
{
    struct text t = c->sample_freq;
    int percent = 0;
    if (t.bytes > 0 && t.at[t.bytes - 1] == '%') t.bytes--;
    bool good = t.bytes > 0 || c->sample_freq.bytes == 0;
    for (size_t i = 0; i < t.bytes && good; i++) {
        good = t.at[i] >= '0' && t.at[i] <= '9' && percent <= 100;
        percent = percent * 10 + (t.at[i] - '0');
    }
    if (good && percent <= 100) return 0;
    return fields_fail(error, JS_CONSUMER_INVALID_SAMPLING,
                       "strconv.Atoi: parsing \"%.*s\": invalid syntax", (int)t.bytes,
                       t.at == NULL ? "" : t.at);
}

static int check_stream_limits(const struct consumer_config *c,
                               const struct stream_config *s,
                               struct config_error *error)
{
    char text[DURATION_BYTES];
    if (s == NULL) return 0;
    if (s->limit_max_ack_pending > 0 && c->max_ack_pending > s->limit_max_ack_pending)
        return fields_fail(error, JS_CONSUMER_MAX_PENDING_ACK_EXCESS, "%lld",
                           (long long)s->limit_max_ack_pending);
    if (s->limit_inactive_threshold_ns > 0 &&
        c->inactive_threshold_ns > s->limit_inactive_threshold_ns)
        return fields_fail(error, JS_CONSUMER_INACTIVE_THRESHOLD_EXCESS, "%s",
                           duration_format(s->limit_inactive_threshold_ns, text));
    return 0;
}

int consumer_config_parse(struct text json,
                          enum config_origin origin,
                          struct consumer_config *out,
                          struct config_error *error)
{
    *out = (struct consumer_config){0};
    int rc = fields_parse(&fields_of_consumer, json, origin, out, &out->decoded, error);
    set_filters(out);
    setting_keys_read(SETTING_OF_CONSUMER, out);
    return rc;
}

int consumer_config_complete(struct consumer_config *c,
                             const struct stream_config *stream,
                             struct config_error *error)
{
    fields_replace_zeros(&fields_of_consumer, c);
    set_defaults(c, stream);
    int rc = check_rules(c, stream, error);
    if (rc == 0) rc = check_policy(c, error);
    if (rc == 0) rc = check_sampling(c, error);
    if (rc == 0) rc = check_stream_limits(c, stream, error);
    if (rc != 0 || stream == NULL || stream->retention != RETENTION_WORKQUEUE) return rc;
    if (c->ack_policy != ACK_POLICY_EXPLICIT && !FLOW)
        return fields_fail_code(error, JS_CONSUMER_WQ_REQUIRES_EXPLICIT_ACK, "");
    if (c->deliver_policy == DELIVER_ALL || c->sourcing) return 0;
    return fields_fail_code(error, JS_CONSUMER_WQ_CONSUMER_NOT_DELIVER_ALL, "");
}

int consumer_config_read(struct text json, struct consumer_config *out)
{
    struct config_error error;
    int rc = consumer_config_parse(json, CONFIG_STORED, out, &error);
    fields_replace_zeros(&fields_of_consumer, out);
    if (rc != 0) consumer_config_free(out);
    return rc;
}

int consumer_config_decode(struct text json,
                           const struct stream_config *stream,
                           struct consumer_config *out,
                           struct config_error *error)
{
    int rc = consumer_config_parse(json, CONFIG_STORED, out, error);
    if (rc == 0) rc = consumer_config_complete(out, stream, error);
    if (rc != 0) consumer_config_free(out);
    return rc;
}

/* A delivery to one of these subjects would act as a request, an ack or an advisory. */
static bool deliver_reserved(struct text subject)
{
    static const char *const reserved[] = {"$JS.API.>",      "$JS.*.API.>", "$JS.ACK.>", "$JS.FC.>",
                                           "$JS.SNAPSHOT.>", "$JS.EVENT.>", "_R_.>"};
    for (size_t i = 0; i < ARRAY_COUNT(reserved); i++) {
        if (subject_match(text_of(reserved[i]), subject)) return true;
    }
    return false;
}

int consumer_config_admit(const struct consumer_config *c, struct config_error *error)
{
    if (PUSH && deliver_reserved(c->deliver_subject))
        return fields_fail_code(error, JS_CONSUMER_INVALID_DELIVER_SUBJECT, "");
    if (c->rate_limit_bps < 0)
        return fields_fail_code(error, JS_INVALID_JSON,
                                "json: cannot unmarshal number into field rate_limit_bps");
    return 0;
}

uint8_t consumer_config_level(const struct consumer_config *c)
{
    uint8_t level = setting_keys_level(SETTING_OF_CONSUMER, c, fields_level(&fields_of_consumer, c));
    bool overlap = level < LEVEL_CONSUMERS && fields_filters_overlap(c->filters, c->filter_count);
    return overlap ? LEVEL_CONSUMERS : level;
}

struct consumer_config consumer_config_own(const struct consumer_config *c)
{
    struct consumer_config own = *c;
    config_laid_lift(&own.decoded.laid, &own);
    return own;
}

void consumer_config_encode(const struct consumer_config *c, struct json_out *j, const char *key)
{
    struct consumer_config own = consumer_config_own(c);
    fields_encode(&fields_of_consumer, &own, j, key, NULL);
}

void consumer_config_show(const struct consumer_config *c,
                          struct json_out *j,
                          const char *key,
                          const char *version,
                          int level)
{
    struct fields_show show = {.version = version, .level = level};
    show.required_level = c->pause_until_ns > 0 || c->priority_policy != 0 ? 1 : 0;
    if (c->ack_policy == ACK_POLICY_FLOW) show.required_level = 4;
    struct consumer_config own = consumer_config_own(c);
    fields_encode(&fields_of_consumer, &own, j, key, &show);
}

/* A durable may be given with or without its name a second time: it is the same consumer. */
bool consumer_config_equal(const struct consumer_config *a, const struct consumer_config *b)
{
    struct consumer_config first = consumer_config_own(a), other = consumer_config_own(b);
    if (a->durable_name.bytes != 0 && b->durable_name.bytes != 0) other.name = a->name;
    return fields_equal(&fields_of_consumer, &first, &other);
}

void consumer_keep_unnamed(const struct consumer *c, struct consumer_config *to)
{
    const struct consumer_config *from = &c->config;
    to->pause_until_ns = from->pause_until_ns;
    to->pause_until_text = arena_text(&to->decoded.arena, from->pause_until_text);
    if (to->name.bytes == 0) to->name = arena_text(&to->decoded.arena, from->name);
    if (to->durable_name.bytes == 0)
        to->durable_name = arena_text(&to->decoded.arena, from->durable_name);
}

int consumer_config_update_check(const struct consumer_config *from,
                                 const struct consumer_config *to,
                                 struct config_error *error)
{
    *error = (struct config_error){0};
    bool pushed = from->deliver_subject.bytes != 0, pushes = to->deliver_subject.bytes != 0;
    if (pushed && !pushes)
        return fields_fail(error, JS_CONSUMER_CREATE, "can not update push consumer to pull based");
    if (!pushed && pushes)
        return fields_fail(error, JS_CONSUMER_CREATE, "can not update pull consumer to push based");
    return fields_update_check(&fields_of_consumer, from, to, JS_CONSUMER_CREATE, error);
}

void consumer_config_free(struct consumer_config *c)
{
    arena_free(&c->decoded.arena);
    *c = (struct consumer_config){0};
}
