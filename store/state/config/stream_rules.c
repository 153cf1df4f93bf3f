/* stream_rules.c - see stream_rules.h. */
#include "store/state/config/stream_rules.h"

#include <jansson.h>
#include <stdlib.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "store/base/limits.h"
#include "store/base/subject_match.h"
#include "store/state/config/fields.h"
#include "store/state/config/js_errors.h"
#include "store/state/config/setting_keys.h"
#include "store/state/config/transform.h"

#define TRANSFORMS_MAX 5000 /* of one source; each is compared with all others */

/* The codes of a mirror and of a source differ, the rules hardly. */
static const struct origin_codes {
    int name, both_starts, filter_and_transforms, filter, destination, overlap, consumer;
} mirror_codes = {JS_MIRROR_INVALID_STREAM_NAME,           JS_MIRROR_WITH_START_SEQ_AND_TIME,
                  JS_MIRROR_MULTIPLE_FILTERS_NOT_ALLOWED,  JS_MIRROR_INVALID_SUBJECT_FILTER,
                  JS_MIRROR_INVALID_TRANSFORM_DESTINATION, JS_MIRROR_OVERLAPPING_SUBJECT_FILTERS,
                  JS_MIRROR_DURABLE_CONSUMER_CFG_INVALID},
  source_codes = {JS_SOURCE_INVALID_STREAM_NAME,           0,
                  JS_SOURCE_MULTIPLE_FILTERS_NOT_ALLOWED,  JS_SOURCE_INVALID_SUBJECT_FILTER,
                  JS_SOURCE_INVALID_TRANSFORM_DESTINATION, JS_SOURCE_OVERLAPPING_SUBJECT_FILTERS,
                  JS_SOURCE_DURABLE_CONSUMER_CFG_INVALID};

static int check_transform(const struct stream_transform *t,
                           int source_code,
                           int destination_code,
                           struct config_error *error)
{
    struct transform *made;
    const char *why;
    bool in_source;
    if (t->dest.bytes == 0) {
        if (t->src.bytes == 0 || fields_subject_valid(t->src)) return 0;
        return fields_fail(error, source_code, "invalid subject");
    }
    if (transform_new(t->src, t->dest, &made, &why, &in_source) != 0)
        return fields_fail(error, in_source ? source_code : destination_code, "%s", why);
    transform_free(made);
    return 0;
}

/* Applies a test to the filters of a source's transforms. */
static bool transform_filters(const struct stream_source *s,
                              bool (*test)(const struct text *filters, size_t count))
{
    if (s->transform_count < 2) return false;
    struct text *all = check_alloc(s->transform_count * sizeof *all);
    for (size_t i = 0; i < s->transform_count; i++) {
        all[i] = s->transforms[i].src;
    }
    bool found = test(all, s->transform_count);
    free(all);
    return found;
}

static int check_filters(const struct stream_source *s,
                         const struct origin_codes *codes,
                         struct config_error *error)
{
    if (s->transform_count > TRANSFORMS_MAX)
        return fields_fail(error, JS_STREAM_INVALID_CONFIG,
                           "stream source has too many subject transforms, maximum allowed is %d",
                           TRANSFORMS_MAX);
    for (size_t i = 0; i < s->transform_count; i++) {
        int rc = check_transform(&s->transforms[i], codes->filter, codes->destination, error);
        if (rc != 0) return rc;
    }
    /* The filters of a source may overlap in part; those of a mirror may not. */
    bool mirror = codes == &mirror_codes;
    if (transform_filters(s, mirror ? fields_filters_overlap : fields_filter_inside_another))
        return fields_fail_code(error, codes->overlap, "");
    if (s->filter_subject.bytes != 0 && !fields_subject_valid(s->filter_subject))
        return fields_fail(error, codes->filter, "invalid subject");
    return 0;
}

/* It has its own start and filters. */
static bool consumer_sound(const struct stream_source *s)
{
    struct text name, deliver;
    char room[2 * LIMIT_SUBJECT_BYTES];
    if (s->consumer.bytes == 0) return true;
    if (s->opt_start_seq != 0 || s->opt_start_time_ns != INT64_MIN || s->filter_subject.bytes != 0)
        return false;
    return stream_rules_consumer(s, room, sizeof room, &name, &deliver) &&
           fields_name_valid(name) && fields_subject_valid(deliver) && subject_is_literal(deliver);
}

static int check_external(const struct stream_external *e, struct config_error *error)
{
    struct text js = TEXT("$JS.API");
    if (subject_overlap(e->api, js))
        return fields_fail(error, JS_STREAM_EXTERNAL_API_OVERLAP,
                           "stream external api prefix %.*s must not overlap with $JS.API",
                           (int)e->api.bytes, e->api.at);
    if (!fields_subject_valid(e->api) || !subject_is_literal(e->api))
        return fields_fail(error, JS_STREAM_INVALID_CONFIG,
                           "stream external api prefix \"%.*s\" must be a valid subject without "
                           "wildcards",
                           (int)e->api.bytes, e->api.at);
    if (e->deliver.bytes != 0 && !subject_is_literal(e->deliver))
        return fields_fail(error, JS_STREAM_INVALID_EXTERNAL_DELIVERY_SUBJ, "%.*s",
                           (int)e->deliver.bytes, e->deliver.at);
    return 0;
}

static int check_origin(const struct stream_source *s,
                        const struct origin_codes *codes,
                        struct config_error *error)
{
    bool timed = s->opt_start_time_ns != INT64_MIN;
    if (!fields_name_valid(s->name) || fields_has_separator(s->name))
        return fields_fail_code(error, codes->name, "");
    if (!consumer_sound(s)) return fields_fail_code(error, codes->consumer, "");
    int rc = s->external_count == 0 ? 0 : check_external(s->external, error);
    if (rc != 0) return rc;
    if (s->opt_start_seq != 0 && timed) {
        if (codes->both_starts != 0) return fields_fail_code(error, codes->both_starts, "");
        return fields_fail(error, JS_STREAM_INVALID_CONFIG,
                           "stream sources can not have both start seq and start time configured");
    }
    if (s->filter_subject.bytes != 0 && s->transform_count != 0)
        return fields_fail_code(error, codes->filter_and_transforms, "");
    return check_filters(s, codes, error);
}

static int check_mirror(const struct stream_config *c, struct config_error *error)
{
    if (c->mirror_count == 0) return 0;
    bool itself = c->mirror->external_count == 0 && text_equal(c->mirror->name, c->name);
    /* clang-format off */
    const struct fields_rule rules[] = {
        {c->subject_count != 0,               JS_MIRROR_WITH_SUBJECTS, ""},
        {c->source_count != 0,                JS_MIRROR_WITH_SOURCES, ""},
        {c->first_seq != 0,                   JS_MIRROR_WITH_FIRST_SEQ, ""},
        {itself,                              JS_MIRROR_INVALID_STREAM_NAME, ""},
        {c->allow_msg_counter,                JS_MIRROR_WITH_COUNTERS, ""},
        {c->allow_atomic,                     JS_MIRROR_WITH_ATOMIC_PUBLISH, ""},
        {c->allow_batched,                    JS_MIRROR_WITH_BATCH_PUBLISH, ""},
        {c->allow_msg_schedules,              JS_MIRROR_WITH_MSG_SCHEDULES, ""},
        {c->subject_delete_marker_ttl_ns > 0, JS_STREAM_INVALID_CONFIG, "subject delete markers forbidden on mirrors"},
    };
    /* clang-format on */
    int rc = fields_check(rules, ARRAY_COUNT(rules), error);
    return rc != 0 ? rc : check_origin(c->mirror, &mirror_codes, error);
}

bool stream_rules_consumer(const struct stream_source *s,
                           char *room,
                           size_t bytes,
                           struct text *name,
                           struct text *deliver)
{
    json_t *v =
        s->consumer.bytes == 0 ? NULL : json_loadb(s->consumer.at, s->consumer.bytes, 0, NULL);
    struct text a = text_of(json_string_value(json_object_get(v, "name")));
    struct text b = text_of(json_string_value(json_object_get(v, "deliver_subject")));
    bool good = a.bytes != 0 && b.bytes != 0 && a.bytes + b.bytes <= bytes;
    if (good) {
        *name = text_copy_to(&room, a);
        *deliver = text_copy_to(&room, b);
    }
    json_decref(v);
    return good;
}

static int number_order(size_t a, size_t b)
{
    return a < b ? -1 : a > b;
}

/* Returns 0 if both copy from the same stream of the same account and domain. */
static int stream_order(const struct stream_source *a, const struct stream_source *b)
{
    int order = text_compare(a->name, b->name);
    if (order == 0) order = number_order(a->external_count, b->external_count);
    if (order != 0 || a->external_count == 0) return order;
    return text_compare(a->external->api, b->external->api);
}

/* Those of one stream lie together. 0: the same messages by the same names. */
static int source_order(const struct stream_source *a, const struct stream_source *b)
{
    int order = stream_order(a, b);
    if (order == 0) order = text_compare(a->filter_subject, b->filter_subject);
    if (order == 0) order = number_order(a->transform_count, b->transform_count);
    for (size_t i = 0; i < a->transform_count && order == 0; i++) {
        order = text_compare(a->transforms[i].src, b->transforms[i].src);
        if (order == 0) order = text_compare(a->transforms[i].dest, b->transforms[i].dest);
    }
    return order;
}

bool stream_rules_same(const struct stream_source *a, const struct stream_source *b)
{
    return source_order(a, b) == 0;
}

static uint64_t hash_text(uint64_t hash, struct text t)
{
    return XXH3_64bits_withSeed(t.at, t.bytes, hash + t.bytes);
}

uint64_t stream_rules_identity(const struct stream_source *s)
{
    uint64_t hash = hash_text(s->external_count, s->name);
    if (s->external_count != 0) hash = hash_text(hash, s->external->api);
    hash = hash_text(hash_text(hash, s->consumer), s->filter_subject);
    for (size_t i = 0; i < s->transform_count; i++) {
        hash = hash_text(hash_text(hash, s->transforms[i].src), s->transforms[i].dest);
    }
    return hash;
}

bool stream_rules_round(const struct stream_config *c, const struct stream_source *back)
{
    if (c->mirror_count != 0 || c->transform_count != 0 || back->filter_subject.bytes == 0)
        return true;
    for (size_t i = 0; i < c->source_count; i++) {
        struct text filter = c->sources[i].filter_subject;
        if (filter.bytes == 0 || subject_overlap(filter, back->filter_subject)) return true;
    }
    return false;
}

static int pointed_order(const void *a, const void *b)
{
    const struct stream_source *x = *(const struct stream_source *const *)a;
    const struct stream_source *y = *(const struct stream_source *const *)b;
    int order = source_order(x, y);
    return order != 0 ? order : text_compare(x->consumer, y->consumer);
}

/* Sorts the sources and tests each pair of neighbours: there may be thousands of sources. */
static bool any_neighbours(const struct stream_config *c,
                           int (*order)(const void *a, const void *b),
                           bool (*test)(const struct stream_source *, const struct stream_source *))
{
    const struct stream_source **all = check_alloc((c->source_count + 1) * sizeof(void *));
    bool found = false;
    for (size_t i = 0; i < c->source_count; i++)
        all[i] = &c->sources[i];
    qsort(all, c->source_count, sizeof(void *), order);
    for (size_t i = 1; i < c->source_count && !found; i++)
        found = test(all[i - 1], all[i]);
    free(all);
    return found;
}

/* Counters know their sources by name. */
static bool namesakes(const struct stream_source *a, const struct stream_source *b)
{
    return text_equal(a->name, b->name) && stream_order(a, b) != 0;
}

/* Sources that are the same may differ in the consumers that they name. */
static bool duplicates(const struct stream_source *a, const struct stream_source *b)
{
    bool named = a->consumer.bytes != 0 && b->consumer.bytes != 0;
    return stream_rules_same(a, b) && (!named || text_equal(a->consumer, b->consumer));
}

static int consumer_order(const void *a, const void *b)
{
    const struct stream_source *x = *(const struct stream_source *const *)a;
    const struct stream_source *y = *(const struct stream_source *const *)b;
    int order = stream_order(x, y);
    return order != 0 ? order : text_compare(x->consumer, y->consumer);
}

static bool share_consumer(const struct stream_source *a, const struct stream_source *b)
{
    return a->consumer.bytes != 0 && stream_order(a, b) == 0 &&
           text_equal(a->consumer, b->consumer);
}

int stream_rules_admit(const struct stream_config *c, struct config_error *error)
{
    const struct stream_source *all = c->mirror_count != 0 ? c->mirror : c->sources;
    for (size_t i = 0; i < c->mirror_count + c->source_count; i++) {
        struct text prefix = all[i].external_count != 0 ? all[i].external->deliver : (struct text){0};
        if (prefix.bytes != 0 && !fields_subject_valid(prefix))
            return fields_fail(error, JS_STREAM_INVALID_EXTERNAL_DELIVERY_SUBJ, "%.*s",
                               (int)prefix.bytes, prefix.at);
    }
    if (!any_neighbours(c, consumer_order, share_consumer))
        return setting_keys_check(SETTING_OF_STREAM, c, error);
    return fields_fail_code(error, JS_SOURCE_DURABLE_CONSUMER_DUPLICATE_DETECTED, "");
}

static int check_sources(const struct stream_config *c, struct config_error *error)
{
    if (c->source_count != 0 && c->allow_msg_schedules)
        return fields_fail_code(error, JS_SOURCE_WITH_MSG_SCHEDULES, "");
    for (size_t i = 0; i < c->source_count; i++) {
        int rc = check_origin(&c->sources[i], &source_codes, error);
        if (rc != 0) return rc;
    }
    bool ambiguous = c->allow_msg_counter && any_neighbours(c, pointed_order, namesakes);
    if (!ambiguous && !any_neighbours(c, pointed_order, duplicates)) return 0;
    return fields_fail_code(error, JS_SOURCE_DUPLICATE_DETECTED, "");
}

static bool republishes_nothing(const struct stream_config *c)
{
    return c->republish_count != 0 && c->republish->dest.bytes == 0 &&
           text_equal(c->republish->src, TEXT(">"));
}

/* Where a subject could come back in: what is republished would be stored and republished again. */
static int check_republish(const struct stream_config *c, struct config_error *error)
{
    if (c->republish_count == 0 || republishes_nothing(c)) return 0;
    struct text src = c->republish->src.bytes != 0 ? c->republish->src : TEXT(">");
    struct text dest = c->republish->dest;
    struct transform *made = transform_of(src, dest);
    if (made == NULL)
        return fields_fail(error, JS_STREAM_INVALID_CONFIG,
                           "stream configuration for republish with transform from '%.*s' to "
                           "'%.*s' not valid",
                           (int)src.bytes, src.at, (int)dest.bytes, dest.bytes == 0 ? "" : dest.at);
    struct text all = transform_cover(made);
    int rc = 0;
    for (size_t i = 0; i < c->subject_count && rc == 0; i++) {
        if (subject_overlap(all, c->subjects[i]))
            rc = fields_fail(error, JS_STREAM_INVALID_CONFIG,
                             "stream configuration for republish destination forms a cycle");
    }
    transform_free(made);
    return rc;
}

int stream_rules_check(const struct stream_config *c, struct config_error *error)
{
    int rc = check_mirror(c, error);
    if (rc == 0) rc = check_sources(c, error);
    if (rc == 0 && c->transform_count != 0)
        rc = check_transform(c->transform, JS_STREAM_TRANSFORM_INVALID_SOURCE,
                             JS_STREAM_TRANSFORM_INVALID_DESTINATION, error);
    return rc == 0 ? check_republish(c, error) : rc;
}

uint8_t stream_rules_level(const struct stream_config *c)
{
    const struct stream_source *all = c->mirror_count != 0 ? c->mirror : c->sources;
    uint8_t level = setting_keys_level(SETTING_OF_STREAM, c, fields_level(&fields_of_stream, c));
    if (level < LEVEL_NO_REPUBLISH && republishes_nothing(c)) return LEVEL_NO_REPUBLISH;
    if (level >= LEVEL_SOURCES) return level;
    if (c->subject_count != 0 && c->duplicate_window_ns == 0) return LEVEL_SOURCES;
    if (any_neighbours(c, pointed_order, stream_rules_same)) return LEVEL_SOURCES;
    for (size_t i = 0; i < c->mirror_count + c->source_count; i++) {
        if (transform_filters(&all[i], fields_filters_overlap)) return LEVEL_SOURCES;
    }
    return level;
}

bool stream_rules_no_input(const struct stream_config *c)
{
    return c->subject_count == 0 && c->mirror_count == 0 && c->source_count == 0;
}
