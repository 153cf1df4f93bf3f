#include "broker/js/common/js_json.h"

#include <jansson.h>

static struct text js_dump(struct arena *a, const json_t *root)
{
    size_t bytes = json_dumpb(root, NULL, 0, JSON_COMPACT);
    char *at = arena_alloc(a, bytes + 1);
    (void)json_dumpb(root, at, bytes, JSON_COMPACT);
    return (struct text){.at = at, .bytes = bytes};
}

struct text js_json_without(struct arena *a, struct text json, const char *member)
{
    json_t *root = json_loadb(json.at, json.bytes, JSON_ALLOW_NUL, NULL);
    struct text out = json;
    if (json_is_object(root) && json_object_del(root, member) == 0) out = js_dump(a, root);
    json_decref(root);
    return out;
}

struct text js_json_with(struct arena *a, struct text json, const char *member, struct text value)
{
    json_t *root = json_loadb(json.at, json.bytes, JSON_ALLOW_NUL, NULL);
    struct text out = json;
    const json_t *is = json_object_get(root, member);
    struct text old = {.at = json_string_value(is), .bytes = json_string_length(is)};
    if (json_is_object(root) && !text_equal(old, value) &&
        json_object_set_new(root, member, json_stringn(value.at, value.bytes)) == 0)
        out = js_dump(a, root);
    json_decref(root);
    return out;
}

/* Returns the index after the string whose opening quote is at `at`. */
static size_t string_end(const char *json, size_t bytes, size_t at)
{
    for (at++; at < bytes && json[at] != '"'; at++) {
        if (json[at] == '\\') at++;
    }
    return at < bytes ? at + 1 : bytes;
}

static bool is_name(const char *json, size_t bytes, size_t end)
{
    while (end < bytes && (unsigned char)json[end] <= ' ') {
        end++;
    }
    return end < bytes && json[end] == ':';
}

void js_json_lower_names(char *json, size_t bytes)
{
    size_t depth = 0;
    size_t metadata_depth = SIZE_MAX; /* of the object whose last member was "metadata" */
    for (size_t at = 0; at < bytes;) {
        if (json[at] != '"') {
            if (json[at] == '{') depth++;
            if (json[at] == '}' && depth > 0) depth--;
            if (depth < metadata_depth) metadata_depth = SIZE_MAX;
            at++;
            continue;
        }
        size_t end = string_end(json, bytes, at);
        if (depth <= metadata_depth && is_name(json, bytes, end)) {
            for (size_t i = at; i < end; i++) {
                if (json[i] >= 'A' && json[i] <= 'Z') json[i] = (char)(json[i] - 'A' + 'a');
            }
            struct text name = {.at = json + at, .bytes = end - at};
            metadata_depth = text_equal(name, TEXT("\"metadata\"")) ? depth : SIZE_MAX;
        }
        at = end;
    }
}
