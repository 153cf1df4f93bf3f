#include "store/base/codec/header.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "store/base/units.h"

#define TTL_NS_MAX (INT64_MAX / 4)

/* Takes one line off *header, with its end. */
static struct text header_next(struct text *header)
{
    const char *lf = header->bytes == 0 ? NULL : memchr(header->at, '\n', header->bytes);
    size_t bytes = lf == NULL ? header->bytes : (size_t)(lf - header->at) + 1;
    struct text line = {.at = header->at, .bytes = bytes};
    header->at += bytes;
    header->bytes -= bytes;
    return line;
}

static bool header_over(struct text rest)
{
    return rest.bytes == 0 || rest.at[0] == '\n' || rest.at[0] == '\r';
}

/* Finds what the node that took the message found: nothing in the first line, nor behind a blank
 * one. */
struct text header_line(struct text header, const char *name)
{
    size_t name_bytes = strlen(name);
    (void)header_next(&header);
    while (!header_over(header)) {
        struct text line = header_next(&header);
        if (line.bytes > name_bytes && line.at[name_bytes] == ':' &&
            memcmp(line.at, name, name_bytes) == 0)
            return line;
    }
    return (struct text){0};
}

struct text header_find(struct text header, const char *name)
{
    struct text line = header_line(header, name);
    if (line.bytes == 0) return line;
    size_t head = strlen(name) + 1;
    line.at += head;
    line.bytes -= head;
    return text_trim(line, " \t\r\n");
}

static bool header_begins(struct text line, const char *const *prefixes)
{
    for (; *prefixes != NULL; prefixes++) {
        if (text_starts(line, text_of(*prefixes))) return true;
    }
    return false;
}

void header_put_without(struct writer *w, struct text header, const char *const *prefixes)
{
    if (header.bytes == 0) return;
    while (!header_over(header)) {
        struct text line = header_next(&header);
        if (!header_begins(line, prefixes)) writer_put(w, line.at, line.bytes);
    }
    writer_put(w, "\r\n", 2);
}

void header_put_line(struct writer *w, const char *name, struct text value)
{
    if (value.bytes == 0) return;
    writer_put(w, name, strlen(name));
    writer_put(w, ": ", 2);
    writer_put(w, value.at, value.bytes);
    writer_put(w, "\r\n", 2);
}

void header_put_with_ttl(struct writer *w, struct text header, int64_t ttl_ns)
{
    static const char *const drops[] = {"Nats-TTL:", NULL};
    char line[64];
    int n = snprintf(line, sizeof line, "Nats-TTL: %" PRId64 "\r\n\r\n", ttl_ns / (int64_t)NS_PER_S);
    header_put_without(w, header, drops);
    w->bytes -= 2; /* the blank line */
    writer_put(w, line, (size_t)n);
}

static int64_t unit_of(struct text *t)
{
    static const struct {
        struct text name;
        int64_t ns;
    } units[] = {
        {{"ms", 2}, (int64_t)NS_PER_MS},
        {{"us", 2}, (int64_t)NS_PER_US},
        {{"ns", 2}, 1},
        {{"h", 1}, 3600 * (int64_t)NS_PER_S},
        {{"m", 1}, 60 * (int64_t)NS_PER_S},
        {{"s", 1}, (int64_t)NS_PER_S},
    };
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (!text_starts(*t, units[i].name)) continue;
        t->at += units[i].name.bytes;
        t->bytes -= units[i].name.bytes;
        return units[i].ns;
    }
    return 0;
}

/* False: none, or more than a time can be. */
static bool digits_of(struct text *t, int64_t *value)
{
    size_t left = t->bytes;
    for (*value = 0; t->bytes != 0 && t->at[0] >= '0' && t->at[0] <= '9'; t->at++, t->bytes--) {
        if (*value > TTL_NS_MAX / 10) return false;
        *value = *value * 10 + (t->at[0] - '0');
    }
    return t->bytes != left;
}

/* Behind the point: so many of `scale`. What is smaller than a millionth doesn't count. */
static void fraction_of(struct text *t, int64_t *value, int64_t *scale)
{
    *value = 0;
    *scale = 1;
    if (t->bytes == 0 || t->at[0] != '.') return;
    for (t->at++, t->bytes--; t->bytes != 0 && t->at[0] >= '0' && t->at[0] <= '9';
         t->at++, t->bytes--) {
        if (*scale == 1000000) continue;
        *value = *value * 10 + (t->at[0] - '0');
        *scale *= 10;
    }
}

/* Reads whole seconds or a duration. This is not duration_parse, which accepts more and rounds
 * otherwise: the result decides what apply stores, so all releases must read it alike. */
int64_t header_ttl(struct text header)
{
    struct text t = header_find(header, "Nats-TTL");
    int64_t sum = 0;
    if (text_equal_any_case(t, TEXT("never"))) return -1;
    while (t.bytes != 0) {
        int64_t value, part, scale;
        if (!digits_of(&t, &value)) return 0;
        fraction_of(&t, &part, &scale);
        int64_t unit = t.bytes == 0 && sum == 0 ? (int64_t)NS_PER_S : unit_of(&t);
        if (unit == 0 || value >= (TTL_NS_MAX - sum) / unit) return 0;
        sum += value * unit + part * unit / scale;
    }
    return sum / (int64_t)NS_PER_S * (int64_t)NS_PER_S;
}
