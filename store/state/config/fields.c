/* fields.c - see fields.h. */
#include "store/state/config/fields.h"

#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/base/err.h"
#include "store/base/levels.h"
#include "store/base/limits.h"
#include "store/base/subject_match.h"
#include "store/state/config/js_errors.h"

#define MEMBER(type, config, at) (*(type const *)(const void *)((const char *)(config) + (at)))

int fields_fail_code(struct config_error *error, int code, const char *detail)
{
    return fields_fail(error, code, "%s", detail);
}

int fields_fail(struct config_error *error, int code, const char *fmt, ...)
{
    va_list args;
    error->code = code;
    va_start(args, fmt);
    vsnprintf(error->detail, sizeof error->detail, fmt, args);
    va_end(args);
    return E_INVAL;
}

int fields_check(const struct fields_rule *rules, size_t count, struct config_error *error)
{
    for (size_t i = 0; i < count; i++) {
        if (rules[i].broken) return fields_fail_code(error, rules[i].code, rules[i].detail);
    }
    return 0;
}

/* ---- decoding ---- */

int fields_parse(const struct json_in_table *t,
                 struct text json,
                 enum config_origin origin,
                 void *config,
                 struct config_decoded *decoded,
                 struct config_error *error)
{
    struct json_in_result result;
    unsigned flags = JSON_IN_EXACT | (origin == CONFIG_STORED ? 0 : JSON_IN_LOWER_NAMES);
    int rc = json_in_decode_as(flags, &decoded->arena, json, t, config, &result);
    decoded->given = result.given;
    *error = (struct config_error){0};
    if (origin == CONFIG_STRICT && result.unknown != NULL)
        return fields_fail(error, JS_INVALID_JSON, "json: unknown field \"%.200s\"",
                           result.unknown);
    return rc == 0 ? 0 : fields_fail_code(error, JS_INVALID_JSON, result.error);
}

void fields_replace_zeros(const struct json_in_table *t, void *config)
{
    for (const struct json_in_field *f = t->fields; f < t->fields + t->count; f++) {
        if (f->zero == 0) continue;
        int64_t *number = (void *)((char *)config + f->at);
        if (*number == 0 || (f->zero < 0 && *number < f->zero)) *number = f->zero;
    }
}

void config_laid_lift(struct config_laid *laid, void *config)
{
    for (size_t i = 0; i < laid->count; i++) {
        memcpy((char *)config + laid->at[i], &laid->own[i], sizeof laid->own[i]);
    }
    *laid = (struct config_laid){0};
}

/* ---- encoding ---- */

static bool is_zero(const struct json_in_field *f, const void *config)
{
    if (f->count_at != 0) return MEMBER(size_t, config, f->count_at) == 0;
    if (f->kind == JSON_IN_GROUP) return false;
    if (f->kind == JSON_IN_BOOL) return !MEMBER(bool, config, f->at);
    if (f->kind == JSON_IN_WORD) return MEMBER(int, config, f->at) == 0;
    if (f->kind == JSON_IN_TIME) return MEMBER(int64_t, config, f->at) == INT64_MIN;
    if (f->kind == JSON_IN_I64 || f->kind == JSON_IN_U64)
        return MEMBER(int64_t, config, f->at) == 0;
    return MEMBER(struct text, config, f->at).bytes == 0;
}

/* An injected key sorts where Go would put it; keys of ours start with '_', which may lie anywhere
 * among the client's. */
static void
put_metadata(const char *key, struct text kept, struct json_out *j, const struct fields_show *show)
{
    json_t *all = kept.bytes == 0 ? json_object() : json_loadb(kept.at, kept.bytes, 0, NULL);
    json_t *required = json_sprintf("%d", show->required_level);
    CHECK(json_object_set_new(all, JSON_IN_RESERVED "level", json_sprintf("%d", show->level)) == 0);
    CHECK(json_object_set_new(all, JSON_IN_RESERVED "req.level", required) == 0);
    CHECK(json_object_set_new(all, JSON_IN_RESERVED "ver", json_string(show->version)) == 0);
    char *text = json_dumps(all, JSON_COMPACT | JSON_SORT_KEYS);
    CHECK(text != NULL);
    json_out_raw(j, key, text_of(text));
    free(text);
    json_decref(all);
}

/* In place of a `show`, for comparisons: the stored form, with all times in UTC. */
static const struct fields_show compared;

/* NOLINTBEGIN(misc-no-recursion): it is as deep as the tables nest. */

/* Writes the value at `at`, which may be an element of a list. */
static void put_value(const struct json_in_field *f,
                      const char *key,
                      const void *at,
                      struct json_out *j,
                      bool utc)
{
    switch (f->kind) {
    case JSON_IN_TEXT:
    case JSON_IN_TEXTS:
        json_out_text(j, key, *(const struct text *)at);
        break;
    case JSON_IN_BOOL:
        json_out_bool(j, key, *(const bool *)at);
        break;
    case JSON_IN_I64:
    case JSON_IN_I64S:
        json_out_i64(j, key, *(const int64_t *)at);
        break;
    case JSON_IN_U64:
        json_out_u64(j, key, *(const uint64_t *)at);
        break;
    case JSON_IN_TIME:
        json_out_time(j, key, *(const int64_t *)at);
        break;
    case JSON_IN_WORD:
        json_out_string(j, key, f->words[*(const int *)at]);
        break;
    case JSON_IN_RAW:
    case JSON_IN_MAP:
    case JSON_IN_METADATA:
        json_out_raw(j, key, *(const struct text *)at);
        break;
    case JSON_IN_OBJECTS:
    case JSON_IN_OPTIONAL:
    case JSON_IN_GROUP:
        fields_encode(f->table, at, j, key, utc ? &compared : NULL);
        break;
    case JSON_IN_SECRET:
    case JSON_IN_BASE64:
    case JSON_IN_OBJECT:
        CHECK(!"a config has no member of this kind");
    }
}

static void
put_list(const struct json_in_field *f, const void *config, struct json_out *j, bool utc)
{
    const char *all = MEMBER(char *, config, f->at);
    size_t bytes = f->kind == JSON_IN_TEXTS ? sizeof(struct text) : sizeof(int64_t);
    bool one = f->kind == JSON_IN_OPTIONAL;
    if (f->table != NULL) bytes = f->table->bytes;
    if (!one) json_out_array(j, f->name);
    for (size_t i = 0; i < MEMBER(size_t, config, f->count_at); i++) {
        put_value(f, one ? f->name : NULL, all + i * bytes, j, utc);
    }
    if (!one) json_out_array_end(j);
}

void fields_encode(const struct json_in_table *t,
                   const void *config,
                   struct json_out *j,
                   const char *key,
                   const struct fields_show *show)
{
    bool utc = show == &compared;
    json_out_object(j, key);
    for (const struct json_in_field *f = t->fields; f < t->fields + t->count; f++) {
        if (f->kind == JSON_IN_METADATA && show != NULL && !utc) {
            put_metadata(f->name, MEMBER(struct text, config, f->at), j, show);
        } else if (f->hidden || (f->omit && is_zero(f, config))) {
            continue;
        } else if (f->count_at != 0) {
            put_list(f, config, j, utc);
        } else if (f->text_at != 0 && !utc && MEMBER(struct text, config, f->text_at).bytes != 0) {
            json_out_text(j, f->name, MEMBER(struct text, config, f->text_at));
        } else {
            put_value(f, f->name, (const char *)config + f->at, j, utc);
        }
    }
    json_out_object_end(j);
}

uint8_t fields_level(const struct json_in_table *t, const void *config)
{
    uint8_t level = LEVEL_FIRST;
    for (const struct json_in_field *f = t->fields; f < t->fields + t->count; f++) {
        if (is_zero(f, config)) continue;
        if (f->level > level) level = f->level;
        if (f->table == NULL) continue;
        bool group = f->kind == JSON_IN_GROUP;
        const char *all = group ? config : MEMBER(char *, config, f->at);
        for (size_t i = 0; i < (group ? 1 : MEMBER(size_t, config, f->count_at)); i++) {
            uint8_t inner = fields_level(f->table, all + i * f->table->bytes);
            if (inner > level) level = inner;
        }
    }
    return level;
}

/* NOLINTEND(misc-no-recursion) */

void fields_write(const struct json_in_table *t, const void *config, struct writer *w)
{
    fields_encode(t, config, &(struct json_out){.w = w}, NULL, NULL);
}

/* ---- comparing ---- */

bool fields_equal(const struct json_in_table *t, const void *a, const void *b)
{
    struct writer first = {0}, second = {0};
    fields_encode(t, a, &(struct json_out){.w = &first}, NULL, &compared);
    fields_encode(t, b, &(struct json_out){.w = &second}, NULL, &compared);
    bool equal = text_equal(writer_all(&first), writer_all(&second));
    writer_free(&first);
    writer_free(&second);
    return equal;
}

int fields_update_check(const struct json_in_table *t,
                        const void *from,
                        const void *to,
                        int code,
                        struct config_error *error)
{
    for (const struct json_in_field *f = t->fields; f < t->fields + t->count; f++) {
        struct json_in_table one = {.fields = f, .count = 1};
        if (f->fixed != NULL && !fields_equal(&one, from, to))
            return fields_fail_code(error, f->code != 0 ? f->code : code, f->fixed);
    }
    return 0;
}

/* ---- small rules ---- */

bool fields_subject_valid(struct text subject)
{
    if (subject.bytes > LIMIT_SUBJECT_BYTES) return false;
    for (size_t i = 0, start = 0; i <= subject.bytes; i++) {
        if (i < subject.bytes && subject.at[i] != '.') {
            if (strchr(" \t\r\n\f", subject.at[i]) != NULL) return false; /* also NUL */
            continue;
        }
        if (i == start) return false;
        if (i - start == 1 && subject.at[start] == '>' && i < subject.bytes) return false;
        start = i + 1;
    }
    return true;
}

bool fields_filters_overlap(const struct text *filters, size_t count)
{
    size_t which = 0;
    size_t before = 0;
    return subject_overlap_among(filters, count, &which, &before);
}

bool fields_filter_inside_another(const struct text *filters, size_t count)
{
    if (!fields_filters_overlap(filters, count)) return false;
    if (count > FIELDS_OVERLAPPING_MAX) return true;
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < count; k++) {
            if (i != k && subject_subset(filters[i], filters[k])) return true;
        }
    }
    return false;
}

bool fields_name_valid(struct text name)
{
    for (size_t i = 0; i < name.bytes; i++) {
        if (strchr(" \t\r\n\f.*>", name.at[i]) != NULL) return false;
    }
    return name.bytes > 0;
}

bool fields_has_separator(struct text name)
{
    return name.bytes != 0 &&
           (memchr(name.at, '/', name.bytes) != NULL || memchr(name.at, '\\', name.bytes) != NULL);
}
