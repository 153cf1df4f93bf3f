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
