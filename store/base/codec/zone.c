#include "store/base/codec/zone.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "store/base/array.h"
#include "store/base/err.h"
#include "store/base/file.h"
#include "store/base/units.h"

#define ZONE_FOLDER "/usr/share/zoneinfo/"
#define ZONE_NAME_BYTES 64
#define ZONE_FILE_BYTES KIB(64)
#define HEAD_BYTES 44
#define HOUR_S 3600
#define DAY_S 86400

/* Mm.w.d, Jn or n of a year, and when on that day. */
struct zone_change {
    char kind;
    int month, week, day;
    int64_t at_s;
};
struct zone {
    size_t count; /* of changes in the file */
    int64_t *from;
    int32_t *ahead;
    int32_t first; /* before the first of them */
    /* behind the last */
    bool has_rule, has_summer;
    int32_t winter, summer;
    struct zone_change to_summer, to_winter;
};

/* ---- the rule for all years to come: CET-1CEST,M3.5.0,M10.5.0/3 ---- */

static bool rule_name(const char **at)
{
    const char *from = *at;
    if (**at == '<') {
        *at = strchr(*at, '>');
        if (*at == NULL) return false;
        ++*at;
        return true;
    }
    while ((**at >= 'a' && **at <= 'z') || (**at >= 'A' && **at <= 'Z'))
        ++*at;
    return *at - from >= 3;
}

static bool rule_number(const char **at, int *out)
{
    char *end;
    long value = strtol(*at, &end, 10);
    if (end == *at || value < -1000 || value > 1000) return false;
    *at = end;
    *out = (int)value;
    return true;
}

/* [+-]hh[:mm[:ss]] */
static bool rule_span(const char **at, int64_t *out)
{
    int parts[3] = {0}, sign = **at == '-' ? -1 : 1;
    if (**at == '-' || **at == '+') ++*at;
    for (int i = 0; i < 3; i++) {
        if (i > 0 && **at != ':') break;
        if (i > 0) ++*at;
        if (!rule_number(at, &parts[i])) return false;
    }
    *out = sign * ((int64_t)parts[0] * HOUR_S + parts[1] * 60 + parts[2]);
    return true;
}

static bool rule_change(const char **at, struct zone_change *c)
{
    if (*(*at)++ != ',') return false;
    c->kind = **at == 'M' || **at == 'J' ? *(*at)++ : 'n';
    c->at_s = 2 * HOUR_S;
    if (c->kind == 'M') {
        if (!rule_number(at, &c->month) || *(*at)++ != '.') return false;
        if (!rule_number(at, &c->week) || *(*at)++ != '.') return false;
    }
    if (!rule_number(at, &c->day)) return false;
    if (**at != '/') return true;
    ++*at;
    return rule_span(at, &c->at_s);
}

static bool rule_read(struct zone *z, const char *at)
{
    int64_t west;
    if (!rule_name(&at) || !rule_span(&at, &west)) return false;
    z->winter = z->summer = (int32_t)-west;
    if (*at == '\0') return true;
    if (!rule_name(&at)) return false;
    z->summer += HOUR_S;
    if (*at != ',') {
        if (!rule_span(&at, &west)) return false;
        z->summer = (int32_t)-west;
    }
    z->has_summer = true;
    return rule_change(&at, &z->to_summer) && rule_change(&at, &z->to_winter) && *at == '\0';
}

static int64_t day_of(int year, int month, int day)
{
    struct tm tm = {.tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = day};
    return timegm(&tm);
}

/* By the clocks that are in force until then. */
static int64_t change_at(const struct zone_change *c, int year)
{
    bool leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    if (c->kind != 'M') {
        int skip = c->kind == 'J' ? c->day - 1 + (leap && c->day >= 60) : c->day;
        return day_of(year, 1, 1) + (int64_t)skip * DAY_S + c->at_s;
    }
    time_t first = day_of(year, c->month, 1);
    struct tm tm;
    gmtime_r(&first, &tm);
    int day = 1 + (c->day - tm.tm_wday + 7) % 7 + (c->week - 1) * 7;
    while (day_of(year, c->month, day) >= day_of(year, c->month + 1, 1))
        day -= 7; /* the fifth is the last */
    return day_of(year, c->month, day) + c->at_s;
}

static int64_t rule_ahead(const struct zone *z, int64_t utc_s)
{
    if (!z->has_summer) return z->winter;
    time_t local = utc_s + z->winter;
    struct tm tm;
    gmtime_r(&local, &tm);
    int64_t start = change_at(&z->to_summer, tm.tm_year + 1900) - z->winter;
    int64_t end = change_at(&z->to_winter, tm.tm_year + 1900) - z->summer;
    bool summer = start < end ? utc_s >= start && utc_s < end : utc_s >= start || utc_s < end;
    return summer ? z->summer : z->winter;
}

/* ---- the file ---- */

static int64_t big(const unsigned char *at, size_t bytes)
{
    uint64_t value = at[0] & 0x80 ? UINT64_MAX : 0;
    for (size_t i = 0; i < bytes; i++)
        value = value << 8 | at[i];
    return (int64_t)value;
}

struct counts {
    size_t utc, standard, leaps, times, types, chars;
};
static struct counts counts_of(const unsigned char *head)
{
    size_t n[6];
    for (size_t i = 0; i < 6; i++)
        n[i] = (size_t)(big(head + 20 + 4 * i, 4) & 0xffffffff);
    return (struct counts){n[0], n[1], n[2], n[3], n[4], n[5]};
}
static size_t body_bytes(const struct counts *c, size_t time_bytes)
{
    return c->times * (time_bytes + 1) + c->types * 6 + c->chars + c->leaps * (time_bytes + 4) +
           c->standard + c->utc;
}
static bool counts_sound(const struct counts *c)
{
    return c->times < ZONE_FILE_BYTES && c->types != 0 && c->types < 256 && c->chars < 4096 &&
           c->leaps < 4096 && c->standard < 256 && c->utc < 256;
}

static bool zone_body(struct zone *z, const unsigned char *at, const struct counts *c)
{
    const unsigned char *types = at + c->times * 8, *kinds = types + c->times;
    z->count = c->times;
    z->from = check_alloc((c->times + 1) * sizeof *z->from);
    z->ahead = check_alloc((c->times + 1) * sizeof *z->ahead);
    z->first = (int32_t)big(kinds, 4);
    for (size_t i = 0; i < c->times; i++) {
        if (types[i] >= c->types) return false;
        z->from[i] = big(at + 8 * i, 8);
        z->ahead[i] = (int32_t)big(kinds + 6 * (size_t)types[i], 4);
    }
    return true;
}

/* Since version 2 the file holds all twice, then with times of 64 bits, and ends with a rule. */
static bool zone_read(struct zone *z, unsigned char *at, size_t bytes)
{
    unsigned char *end = at + bytes;
    if (bytes < HEAD_BYTES || memcmp(at, "TZif", 4) != 0 || at[4] < '2') return false;
    struct counts c = counts_of(at);
    if (!counts_sound(&c)) return false;
    size_t skip = HEAD_BYTES + body_bytes(&c, 4);
    if (skip + HEAD_BYTES > bytes) return false;
    at += skip;
    c = counts_of(at);
    at += HEAD_BYTES;
    if (!counts_sound(&c) || body_bytes(&c, 8) + 2 > (size_t)(end - at)) return false;
    if (!zone_body(z, at, &c)) return false;
    char *rule = (char *)at + body_bytes(&c, 8);
    char *stop = memchr(rule + 1, '\n', (size_t)((char *)end - rule) - 1);
    if (rule[0] != '\n' || stop == NULL) return false;
    *stop = '\0';
    z->has_rule = rule[1] != '\0';
    return !z->has_rule || rule_read(z, rule + 1);
}

/* Names come from clients: no way out of the folder. */
static bool name_sound(struct text name)
{
    if (name.bytes == 0 || name.bytes > ZONE_NAME_BYTES || name.at[0] == '/') return false;
    for (size_t i = 0; i < name.bytes; i++) {
        char c = name.at[i];
        bool word = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        if (!word && (c == '\0' || strchr("/_+-", c) == NULL)) return false;
    }
    return true;
}

int zone_open(struct text name, struct zone **out)
{
    char path[sizeof ZONE_FOLDER + ZONE_NAME_BYTES];
    if (!name_sound(name)) return E_NOTFOUND;
    struct zone *z = check_alloc(sizeof *z);
    *out = z;
    if (text_equal(name, TEXT("UTC"))) return 0;
    snprintf(path, sizeof path, ZONE_FOLDER "%.*s", (int)name.bytes, name.at);
    unsigned char *bytes = check_alloc(ZONE_FILE_BYTES);
    ptrdiff_t count = file_read_external(path, bytes, ZONE_FILE_BYTES);
    bool good = count >= 0 && zone_read(z, bytes, (size_t)count);
    free(bytes);
    if (good) return 0;
    zone_free(z);
    *out = NULL;
    return E_NOTFOUND;
}

void zone_free(struct zone *z)
{
    if (z == NULL) return;
    free(z->from);
    free(z->ahead);
    free(z);
}

int64_t zone_ahead(const struct zone *z, int64_t utc_s)
{
    size_t low = 0, high = z->count;
    ARRAY_SEARCH(low, high, middle, z->from[middle] <= utc_s); /* the first change behind it */
    if (low == z->count && z->has_rule) return rule_ahead(z, utc_s);
    return low == 0 ? z->first : z->ahead[low - 1];
}

int64_t zone_utc(const struct zone *z, int64_t local_s)
{
    int64_t before = zone_ahead(z, local_s - DAY_S), behind = zone_ahead(z, local_s + DAY_S);
    if (zone_ahead(z, local_s - before) == before) return local_s - before;
    if (zone_ahead(z, local_s - behind) == behind) return local_s - behind;
    return local_s - before;
}
