/* query.c - the parameters of a request, from a URL or a JSON body. */
#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "broker/monitor/monitor.h"
#include "store/base/codec/json_repair.h"

/* Decodes %XX and +. Returns false if the text is malformed or too long. */
static bool url_decode(struct text from, char *to, size_t bytes)
{
    size_t out = 0;
    for (size_t i = 0; i < from.bytes; i++) {
        char c = from.at[i];
        if (c == '%') {
            int byte = text_hex_byte((struct text){from.at + i + 1, from.bytes - i - 1});
            if (byte < 0) return false;
            c = (char)byte;
            i += 2;
        } else if (c == '+') {
            c = ' ';
        }
        if (c == '\0' || out + 1 >= bytes) return false;
        to[out++] = c;
    }
    to[out] = '\0';
    return true;
}

void monitor_query_url(struct monitor_query *q, struct text query)
{
    *q = (struct monitor_query){0};
    while (query.bytes != 0 && q->count < MONITOR_PARAMS_MAX) {
        struct text value = text_cut(&query, '&');
        if (value.bytes == 0) continue;
        struct text name = text_cut(&value, '=');
        bool good = url_decode(name, q->params[q->count].name, sizeof q->params[0].name) &&
                    url_decode(value, q->params[q->count].value, sizeof q->params[0].value);
        q->count += good;
        q->bad |= !good;
    }
}

/* Options whose names in a $SYS request differ from the URL's by more than a dash. */
static const struct option_alias {
    const char *json, *url, *value; /* value replaces "true", unless NULL. */
} option_aliases[] = {
    {"subscriptions", "subs", "1"},    {"subscriptions_detail", "subs", "detail"},
    {"account", "acc", NULL},          {"consumer", "consumers", NULL},
    {"stream", "streams", NULL},       {"direct_consumer", "direct-consumers", NULL},
    {"include_unused", "unused", "1"},
};

/* Adds one parameter for each name in the list. */
static void option_list(struct monitor_query *q, const char *url, const json_t *list)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *one = json_string_value(json_array_get(list, i));
        if (one != NULL) monitor_query_add(q, url, text_of(one));
    }
}

static void option_set(struct monitor_query *q, const char *name, const json_t *value)
{
    char text[512] = "", dashed[32];
    const char *url = dashed, *truth = "true";
    bool keeps_underscores =
        text_has_word(TEXT("filter_subject server_name exact_match"), text_of(name));
    (void)snprintf(dashed, sizeof dashed, "%s", name);
    for (char *c = dashed; *c != '\0'; c++) {
        if (*c == '_' && !keeps_underscores) *c = '-';
    }
    for (const struct option_alias *a = option_aliases; a < ARRAY_END(option_aliases); a++) {
        if (strcmp(a->json, name) != 0) continue;
        url = a->url;
        if (a->value != NULL) truth = a->value;
    }
    if (json_is_false(value) || json_is_null(value)) return;
    if (json_is_true(value)) {
        (void)snprintf(text, sizeof text, "%s", truth);
    } else if (json_is_integer(value)) {
        (void)snprintf(text, sizeof text, "%lld", (long long)json_integer_value(value));
    } else if (json_is_string(value)) {
        (void)snprintf(text, sizeof text, "%s", json_string_value(value));
    } else {
        if (strcmp(name, "accounts") == 0) option_list(q, "acc", value);
        if (strcmp(name, "tags") == 0) option_list(q, "tags", value);
        return;
    }
    /* Both names are added: healthz reads "account" where other endpoints read "acc". */
    monitor_query_add(q, url, text_of(text));
    if (url != dashed) monitor_query_add(q, dashed, text_of(text));
}

bool monitor_query_json(struct monitor_query *q, struct text json)
{
    *q = (struct monitor_query){0};
    if (json.bytes == 0) return true;
    struct arena repaired = {0};
    json = json_repair(&repaired, json);
    json_t *root = json_loadb(json.at, json.bytes, 0, NULL);
    arena_free(&repaired);
    bool good = json_is_object(root);
    const char *name;
    json_t *value;
    json_object_foreach(root, name, value)
    {
        option_set(q, name, value);
    }
    json_decref(root);
    return good;
}

void monitor_query_add(struct monitor_query *q, const char *name, struct text value)
{
    if (q->count == MONITOR_PARAMS_MAX) return;
    (void)snprintf(q->params[q->count].name, sizeof q->params[0].name, "%s", name);
    (void)snprintf(q->params[q->count].value, sizeof q->params[0].value, "%.*s", (int)value.bytes,
                   value.at);
    q->count++;
}

void monitor_query_only(struct monitor_query *q, const char *name, struct text value)
{
    size_t kept = 0;
    for (size_t i = 0; i < q->count; i++) {
        if (strcmp(q->params[i].name, name) != 0) q->params[kept++] = q->params[i];
    }
    q->count = kept < MONITOR_PARAMS_MAX ? kept : MONITOR_PARAMS_MAX - 1;
    monitor_query_add(q, name, value);
}

const char *monitor_query_text(const struct monitor_query *q, const char *name)
{
    for (size_t i = q->count; i > 0; i--) {
        if (strcmp(q->params[i - 1].name, name) == 0) return q->params[i - 1].value;
    }
    return "";
}

bool monitor_query_allows(const struct monitor_query *q, const char *name, const char *value)
{
    bool asked = false;
    for (size_t i = 0; i < q->count; i++) {
        if (strcmp(q->params[i].name, name) != 0) continue;
        if (strcmp(q->params[i].value, value) == 0) return true;
        asked = true;
    }
    return !asked;
}

bool monitor_query_flag(struct monitor_query *q, const char *name)
{
    struct text value = text_of(monitor_query_text(q, name));
    if (text_has_word(TEXT("1 t T true TRUE True"), value)) return true;
    if (value.bytes != 0 && !text_has_word(TEXT("0 f F false FALSE False"), value)) q->bad = true;
    return false;
}

uint64_t monitor_query_number(struct monitor_query *q, const char *name, uint64_t absent)
{
    const char *value = monitor_query_text(q, name);
    if (value[0] == '\0') return absent;
    uint64_t n = 0;
    bool negative = value[0] == '-'; /* nats-server takes that as the default. */
    value += negative || value[0] == '+';
    if (text_to_u64(text_of(value), &n) && n <= INT64_MAX) return negative ? absent : n;
    q->bad = true;
    return absent;
}

uint64_t monitor_query_limit(struct monitor_query *q)
{
    uint64_t limit = monitor_query_number(q, "limit", 0);
    return limit == 0 ? MONITOR_CONNS_MAX : limit;
}

int monitor_query_refuse(struct monitor_query *q, int status, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(q->error, sizeof q->error, format, args);
    va_end(args);
    return status;
}
