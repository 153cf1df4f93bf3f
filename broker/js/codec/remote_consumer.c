/* remote_consumer.c - see remote_consumer.h. */
#include "broker/js/codec/remote_consumer.h"

#include <stdio.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "store/base/err.h"
#include "store/base/json_in.h"
#include "store/base/json_out.h"
#include "store/state/command/entry_remote.h"

#define HEARTBEAT_NS NS_PER_S
#define INACTIVE_NS (10 * NS_PER_S)
#define SHOWN(text) (int)(text).bytes, (text).at

struct text remote_consumer_subject(struct arena *a,
                                    const struct stream_source *source,
                                    const char *verb,
                                    struct text name)
{
    return text_of(arena_print(a, "%.*s.CONSUMER.%s.%.*s.%.*s", SHOWN(source->external->api), verb,
                               SHOWN(source->name), SHOWN(name)));
}

struct consumer_name
remote_consumer_name(const struct stream *s, const char *domain, uint64_t identity, bool unique)
{
    struct consumer_name name;
    struct arena texts = {0};
    bool has_domain = domain != NULL && domain[0] != '\0';
    struct text site = text_of(arena_print(&texts, "%s %lld %.*s %.*s", has_domain ? domain : "",
                                           has_domain && !unique ? 0 : (long long)s->created_ns,
                                           SHOWN(s->account), SHOWN(s->config.name)));
    (void)snprintf(name.text, sizeof name.text, "JS_%s_%016llx",
                   s->config.mirror_count != 0 ? "MIRROR" : "SRC",
                   (unsigned long long)XXH3_64bits_withSeed(site.at, site.bytes, identity));
    arena_free(&texts);
    return name;
}

static void put_start(const struct remote_request *r, struct json_out *j)
{
    stream_seq seq = r->after != 0 ? r->after + 1 : r->source->opt_start_seq;
    if (seq != 0) {
        json_out_string(j, "deliver_policy", "by_start_sequence");
        json_out_u64(j, "opt_start_seq", seq);
    } else if (r->source->opt_start_time_ns != INT64_MIN) {
        json_out_string(j, "deliver_policy", "by_start_time");
        json_out_time(j, "opt_start_time", r->source->opt_start_time_ns);
    } else {
        json_out_string(j, "deliver_policy", "all");
    }
}

/* Returns the filter if there is exactly one. */
static struct text put_filters(const struct stream_source *s, struct json_out *j)
{
    struct text single = s->transform_count == 1 ? s->transforms->src : s->filter_subject;
    if (single.bytes != 0) json_out_text(j, "filter_subject", single);
    if (s->transform_count < 2) return single;
    json_out_array(j, "filter_subjects");
    for (size_t i = 0; i < s->transform_count; i++) {
        json_out_text(j, NULL, s->transforms[i].src.bytes != 0 ? s->transforms[i].src : TEXT(">"));
    }
    json_out_array_end(j);
    return single;
}

struct text
remote_consumer_create(struct arena *a, const struct remote_request *r, struct writer *body)
{
    const struct stream_source *s = r->source;
    struct json_out j;
    json_out_init(&j, body, false);
    json_out_object(&j, NULL);
    json_out_text(&j, "stream_name", s->name);
    json_out_object(&j, "config");
    json_out_text(&j, "name", r->name);
    json_out_text(&j, "description", r->description);
    json_out_text(&j, "deliver_subject", r->deliver);
    put_start(r, &j);
    struct text filter = put_filters(s, &j);
    json_out_string(&j, "ack_policy", "none");
    json_out_u64(&j, "max_deliver", 1);
    json_out_bool(&j, "flow_control", true);
    json_out_u64(&j, "idle_heartbeat", HEARTBEAT_NS);
    json_out_u64(&j, "inactive_threshold", INACTIVE_NS);
    json_out_bool(&j, "direct", true);
    if (r->sourcing) {
        json_out_bool(&j, "sourcing", true);
        json_out_object(&j, "metadata");
        json_out_string(&j, REMOTE_CONSUMER_UNTIL, arena_print(a, "%lld", (long long)r->until_ns));
        json_out_string(&j, REMOTE_CONSUMER_SITE,
                        arena_print(a, "%016llx", (unsigned long long)r->site));
        json_out_object_end(&j);
    }
    json_out_object_end(&j);
    json_out_object_end(&j);
    /* Permissions may allow only a part of the stream, so a single filter is in the subject. */
    if (filter.bytes == 0)
        return text_of(
            arena_print(a, "%.*s.CONSUMER.CREATE.%.*s", SHOWN(s->external->api), SHOWN(s->name)));
    return text_of(arena_print(a, "%s.%.*s", remote_consumer_subject(a, s, "CREATE", r->name).at,
                               SHOWN(filter)));
}

struct answer_json {
    struct remote_answer answer;
    struct text ack_policy;
    stream_seq ack_floor;
};

/* clang-format off */
#define MEMBER(name, member, ...) JSON_IN_AS(name, answer_json, member, __VA_ARGS__)
static const struct json_in_field error_fields[] = {
    MEMBER("err_code",      answer.code,      JSON_IN_I64),
    MEMBER("description",   answer.detail,    JSON_IN_TEXT),
};
static const struct json_in_field config_fields[] = {
    MEMBER("ack_policy",    ack_policy,       JSON_IN_TEXT),
    MEMBER("opt_start_seq", answer.start,     JSON_IN_U64),
};
static const struct json_in_field delivered_fields[] = {
    MEMBER("stream_seq",    answer.delivered, JSON_IN_U64),
};
static const struct json_in_field floor_fields[] = {
    MEMBER("stream_seq",    ack_floor,        JSON_IN_U64),
};
static const struct json_in_table floor_table = JSON_IN_TABLE(answer_json, floor_fields);
static const struct json_in_table error_table = JSON_IN_TABLE(answer_json, error_fields);
static const struct json_in_table config_table = JSON_IN_TABLE(answer_json, config_fields);
static const struct json_in_table delivered_table = JSON_IN_TABLE(answer_json, delivered_fields);
static const struct json_in_field answer_fields[] = {
    MEMBER("name",          answer.name,      JSON_IN_TEXT),
    MEMBER("num_pending",   answer.pending,   JSON_IN_U64),
    {"error",     JSON_IN_GROUP, .table = &error_table},
    {"config",    JSON_IN_GROUP, .table = &config_table},
    {"delivered", JSON_IN_GROUP, .table = &delivered_table},
    {"ack_floor", JSON_IN_GROUP, .table = &floor_table},
};
/* clang-format on */
static const struct json_in_table answer_table = JSON_IN_TABLE(answer_json, answer_fields);

int remote_consumer_answer(struct arena *a, struct text json, struct remote_answer *out)
{
    struct answer_json decoded = {0};
    int rc = json_in_decode(a, json, &answer_table, &decoded, NULL);
    *out = decoded.answer;
    out->acked = text_equal(decoded.ack_policy, TEXT("flow_control"));
    if (out->acked) out->delivered = decoded.ack_floor; /* An earlier leader may have got more. */
    bool complete =
        out->code != 0 || (out->name.bytes != 0 && out->delivered < ENTRY_REMOTE_SEQ_MAX);
    return rc == 0 && complete ? 0 : E_MALFORMED;
}
