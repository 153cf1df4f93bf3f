#include "store/base/codec/header.h"

#include <string.h>

#include "store/base/duration.h"
#include "store/base/units.h"

#define FIRST_LINE "NATS/1.0\r\n"

/* ---- reading ---- */

/* Takes one line off *header, with its end. */
static struct text take_line(struct text *header)
{
    if (header->bytes == 0) return *header;
    const char *lf = memchr(header->at, '\n', header->bytes);
    size_t bytes = lf == NULL ? header->bytes : (size_t)(lf - header->at) + 1;
    struct text line = {.at = header->at, .bytes = bytes};
    header->at += bytes;
    header->bytes -= bytes;
    return line;
}

static bool is_blank(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

struct text header_fields(struct text header)
{
    (void)take_line(&header);
    return header;
}

bool header_next(struct text *fields, struct header_field *out)
{
    if (fields->bytes == 0 || fields->at[0] == '\n' || fields->at[0] == '\r') return false;
    struct text line = take_line(fields);
    const char *colon = memchr(line.at, ':', line.bytes);
    *out = (struct header_field){.line = line};
    if (colon == NULL) return true;
    const char *from = colon + 1; /* This trims faster than text_trim, for each publish. */
    const char *to = line.at + line.bytes;
    while (from < to && is_blank(*from))
        from++;
    while (from < to && is_blank(to[-1]))
        to--;
    out->name = (struct text){line.at, (size_t)(colon - line.at)};
    out->value = (struct text){from, (size_t)(to - from)};
    return true;
}

static struct header_field field_of(struct text header, const char *name)
{
    const struct text wanted = text_of(name);
    struct header_field f;
    for (struct text rest = header_fields(header); header_next(&rest, &f);) {
        if (text_equal(f.name, wanted)) return f;
    }
    return (struct header_field){0};
}

struct text header_line(struct text header, const char *name)
{
    return field_of(header, name).line;
}

struct text header_find(struct text header, const char *name)
{
    return field_of(header, name).value;
}

bool header_ttl_parse(struct text value, int64_t *ns)
{
    uint64_t seconds = 0;
    if (text_equal_any_case(value, TEXT("never"))) {
        *ns = -1;
    } else if (duration_parse(value, ns)) {
        bool good = *ns >= (int64_t)NS_PER_S;
        *ns = *ns / (int64_t)NS_PER_S * (int64_t)NS_PER_S;
        return good;
    } else if (text_to_u64(value, &seconds) && seconds < INT64_MAX / NS_PER_S) {
        *ns = (int64_t)(seconds * NS_PER_S);
    } else {
        return false;
    }
    return true;
}

int64_t header_read_ttl(struct text header)
{
    int64_t ns = 0;
    return header_ttl_parse(header_find(header, "Nats-TTL"), &ns) ? ns : 0;
}

/* ---- writing ---- */

void header_extend(struct writer *w, struct text header)
{
    if (header.bytes <= 2) header = TEXT(FIRST_LINE "\r\n");
    writer_put(w, header.at, header.bytes - 2);
}

void header_extend_without(struct writer *w, struct text header, const char *name)
{
    size_t start = w->bytes;
    for (struct header_field f; header_next(&header, &f);) {
        if (!text_equal_any_case(f.name, text_of(name))) writer_put(w, f.line.at, f.line.bytes);
    }
    if (w->bytes == start) writer_put(w, FIRST_LINE, strlen(FIRST_LINE));
    if (w->base[w->bytes - 1] != '\n') writer_put(w, "\r\n", 2);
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
    for (struct header_field f; header_next(&header, &f);) {
        if (!header_begins(f.line, prefixes)) writer_put(w, f.line.at, f.line.bytes);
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

void header_put_number(struct writer *w, const char *name, uint64_t value)
{
    char digits[20];
    header_put_line(w, name, (struct text){digits, text_put_u64(digits, value)});
}

void header_put_with_ttl(struct writer *w, struct text header, int64_t ttl_ns)
{
    static const char *const drops[] = {"Nats-TTL:", NULL};
    CHECK(ttl_ns > 0);
    header_put_without(w, header, drops);
    w->bytes -= 2; /* the blank line */
    header_put_number(w, "Nats-TTL", (uint64_t)ttl_ns / NS_PER_S);
    writer_put(w, "\r\n", 2);
}
