#include "store/base/duration.h"

#include <ctype.h>
#include <stdio.h>

#include "store/base/units.h"

/* Apply parses TTLs with this file, so a change of the grammar needs a feature level. */
static const struct unit {
    const char *name;
    int64_t ns;
} units[] = {
    {"ns", 1},
    {"us", (int64_t)NS_PER_US},
    {"\xc2\xb5s", (int64_t)NS_PER_US},
    {"\xce\xbcs", (int64_t)NS_PER_US}, /* Go takes the Greek letter as well as the micro sign. */
    {"ms", (int64_t)NS_PER_MS},
    {"s", (int64_t)NS_PER_S},
    {"m", 60 * (int64_t)NS_PER_S},
    {"h", 3600 * (int64_t)NS_PER_S},
};

int64_t duration_unit(struct text name)
{
    for (const struct unit *u = units; u < ARRAY_END(units); u++) {
        if (text_equal(name, text_of(u->name))) return u->ns;
    }
    return 0;
}

/* Takes the letters up to the next number, or up to the end. */
static struct text take_unit(struct text *rest)
{
    struct text name = {.at = rest->at};
    for (; rest->bytes != 0 && !isdigit((unsigned char)*rest->at) && *rest->at != '.'; rest->at++, rest->bytes--) {
        name.bytes++;
    }
    return name;
}

/* One number with its unit, e.g. 1.5h. Only what is behind the point is reckoned in floating point:
 * 4.249s is not a nanosecond short. */
static bool duration_part(struct text *rest, uint64_t *ns)
{
    uint64_t whole = 0, part = 0;
    double scale = 1;
    bool any = false, fraction = false;
    for (; rest->bytes != 0; rest->at++, rest->bytes--) {
        char c = rest->at[0];
        if (c == '.' && !fraction) {
            fraction = true;
            continue;
        }
        if (!isdigit((unsigned char)c)) break;
        any = true;
        uint64_t *to = fraction ? &part : &whole;
        if (*to > INT64_MAX / 10) {
            if (fraction) continue; /* far less than a nanosecond */
            return false;
        }
        *to = *to * 10 + (uint64_t)(c - '0');
        if (fraction) scale *= 10;
    }
    uint64_t unit = any ? (uint64_t)duration_unit(take_unit(rest)) : 0;
    if (unit == 0 || whole > INT64_MAX / unit) return false;
    *ns = whole * unit + (uint64_t)((double)part * ((double)unit / scale));
    return true;
}

bool duration_parse(struct text text, int64_t *ns)
{
    bool negative = text.bytes != 0 && text.at[0] == '-';
    if (text.bytes != 0 && (negative || text.at[0] == '+')) {
        text.at++;
        text.bytes--;
    }
    if (text.bytes == 0) return false;
    uint64_t total = 0;
    if (!text_equal(text, TEXT("0"))) {
        while (text.bytes != 0) {
            uint64_t part;
            if (!duration_part(&text, &part)) return false;
            total += part;
            if (total > INT64_MAX) return false;
        }
    }
    *ns = negative ? -(int64_t)total : (int64_t)total;
    return true;
}

/* Appends v / unit to out, with a fraction that has no trailing zeros. */
static const char *append(char out[DURATION_BYTES], uint64_t v, uint64_t unit, const char *name)
{
    char *to = out + strlen(out);
    to += text_put_u64(to, v / unit);
    if (v % unit != 0) *to++ = '.';
    for (v %= unit; v != 0; v %= unit) {
        unit /= 10;
        *to++ = (char)('0' + v / unit);
    }
    memcpy(to, name, strlen(name) + 1);
    return out;
}

static const char *append_seconds(char out[DURATION_BYTES], uint64_t ns)
{
    if (ns < NS_PER_US) return append(out, ns, 1, "ns");
    if (ns < NS_PER_MS) return append(out, ns, NS_PER_US, "\xc2\xb5s");
    return ns < NS_PER_S ? append(out, ns, NS_PER_MS, "ms") : append(out, ns, NS_PER_S, "s");
}

const char *duration_format(int64_t ns, char out[DURATION_BYTES])
{
    uint64_t v = ns < 0 ? 0 - (uint64_t)ns : (uint64_t)ns;
    uint64_t minutes = v / (60 * NS_PER_S);
    (void)snprintf(out, DURATION_BYTES, "%s", ns < 0 ? "-" : "");
    if (v != 0 && minutes == 0) return append_seconds(out, v);
    if (minutes >= 60) append(out, minutes / 60, 1, "h");
    if (minutes != 0) append(out, minutes % 60, 1, "m");
    return append(out, v % (60 * NS_PER_S), NS_PER_S, "s");
}

const char *duration_format_seconds(uint64_t ns, char out[DURATION_BYTES])
{
    out[0] = 0;
    return append_seconds(out, ns);
}
