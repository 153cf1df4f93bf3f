#include "broker/js/codec/json_members.h"

#include <string.h>

static struct text take(struct text *t, size_t bytes)
{
    struct text taken = {t->at, bytes};
    *t = (struct text){t->at + bytes, t->bytes - bytes};
    return taken;
}

static bool next_is(struct text *t, char c)
{
    while (t->bytes != 0 && t->at[0] != 0 && strchr(" \t\r\n", t->at[0]) != NULL) {
        (void)take(t, 1);
    }
    return t->bytes != 0 && t->at[0] == c;
}

static bool skip(struct text *t, char c)
{
    if (!next_is(t, c)) return false;
    (void)take(t, 1);
    return true;
}

/* Returns the offset of the quote that closes the string at `open`, or the end of the text. */
static size_t closing_quote(struct text t, size_t open)
{
    size_t at = open + 1;
    while (at < t.bytes && t.at[at] != '"') {
        at += t.at[at] == '\\' ? 2 : 1;
    }
    return at < t.bytes ? at : t.bytes;
}

/* Returns the bytes up to the first comma or closing bracket that is not inside the value. */
static size_t value_bytes(struct text t)
{
    size_t depth = 0;
    for (size_t at = 0; at < t.bytes; at++) {
        char c = t.at[at];
        bool closes = c == '}' || c == ']';
        if (depth == 0 && (closes || c == ',')) return at;
        if (c == '"') at = closing_quote(t, at);
        if (c == '{' || c == '[') depth++;
        if (closes) depth--;
    }
    return t.bytes;
}

bool json_members_next(struct json_members *m, struct json_member *out)
{
    struct text *t = &m->rest;
    bool first = !m->started;
    m->started = true;
    if (first && !skip(t, '{')) return false;
    m->ended = skip(t, '}');
    if (m->ended || (!first && !skip(t, ',')) || !next_is(t, '"')) return false;
    size_t quote = closing_quote(*t, 0);
    if (quote == t->bytes) return false;
    out->name = (struct text){take(t, quote + 1).at + 1, quote - 1};
    if (!skip(t, ':')) return false;
    out->value = text_trim(take(t, value_bytes(*t)), " \t\r\n");
    return true;
}

struct text json_members_find(struct text object, struct text name)
{
    struct json_member member;
    for (struct json_members m = json_members_of(object); json_members_next(&m, &member);) {
        if (text_equal(member.name, name)) return member.value;
    }
    return (struct text){0};
}
