#include "broker/js/codec/cron.h"

#include <strings.h>
#include <time.h>

#include "store/base/codec/zone.h"
#include "store/base/duration.h"
#include "store/base/json_in.h"
#include "store/base/units.h"

#define SECOND_NS ((int64_t)NS_PER_S)
#define DAY_S 86400
#define DAYS_MAX (5 * 366)      /* further on there is nothing but errors */
#define ANY (UINT64_C(1) << 63) /* a field that says nothing */

enum field {
    FIELD_SECOND,
    FIELD_MINUTE,
    FIELD_HOUR,
    FIELD_DAY,
    FIELD_MONTH,
    FIELD_WEEKDAY,
    FIELDS
};

static const struct range {
    unsigned least, most;
    const char *names; /* three letters each, from the least on */
} ranges[FIELDS] = {
    [FIELD_SECOND] = {0, 59, ""},
    [FIELD_MINUTE] = {0, 59, ""},
    [FIELD_HOUR] = {0, 23, ""},
    [FIELD_DAY] = {1, 31, ""},
    [FIELD_MONTH] = {1, 12, "janfebmaraprmayjunjulaugsepoctnovdec"},
    [FIELD_WEEKDAY] = {0, 6, "sunmontuewedthufrisat"},
};

static const struct {
    struct text name, fields;
} words[] = {
    {{"@yearly", 7}, {"0 0 0 1 1 *", 11}},  {{"@annually", 9}, {"0 0 0 1 1 *", 11}},
    {{"@monthly", 8}, {"0 0 0 1 * *", 11}}, {{"@weekly", 7}, {"0 0 0 * * 0", 11}},
    {{"@daily", 6}, {"0 0 0 * * *", 11}},   {{"@midnight", 9}, {"0 0 0 * * *", 11}},
    {{"@hourly", 7}, {"0 0 * * * *", 11}},
};

/* ---- fields: bits of what fits ---- */

static bool number(struct text t, const struct range *r, unsigned *out)
{
    uint64_t value;
    for (unsigned i = 0; t.bytes == 3 && r->names[3 * i] != '\0'; i++) {
        if (strncasecmp(t.at, r->names + 3 * i, 3) != 0) continue;
        *out = r->least + i;
        return true;
    }
    if (!text_to_u64(t, &value) || value > r->most) return false;
    *out = (unsigned)value;
    return true;
}

/* 5, 5-10, 5-10/2, 5/2 (to the end), star or star/2 */
static bool part(struct text t, const struct range *r, uint64_t *bits)
{
    struct text from = text_cut(&t, '/'), to = from;
    unsigned low = r->least, high = r->most, step = 1;
    bool stepped = t.at != NULL, any = text_equal(from, TEXT("*")) || text_equal(from, TEXT("?"));
    if (stepped) {
        uint64_t value;
        if (!text_to_u64(t, &value) || value == 0) return false;
        step = value > r->most ? r->most + 1 : (unsigned)value;
    }
    if (!any) {
        struct text first = text_cut(&to, '-');
        if (!number(first, r, &low)) return false;
        if (to.at != NULL && !number(to, r, &high)) return false;
        if (to.at == NULL && !stepped) high = low;
    }
    if (low < r->least || low > high) return false;
    for (unsigned i = low; i <= high; i += step)
        *bits |= UINT64_C(1) << i;
    if (any && step == 1) *bits |= ANY;
    return true;
}

static bool parse(struct text pattern, uint64_t fields[FIELDS])
{
    for (int i = 0; i < FIELDS; i++) {
        pattern = text_trim(pattern, " \t");
        struct text field = text_cut(&pattern, ' ');
        if (field.bytes == 0) return false;
        fields[i] = 0;
        while (field.bytes != 0) {
            if (!part(text_cut(&field, ','), &ranges[i], &fields[i])) return false;
        }
    }
    return text_trim(pattern, " \t").bytes == 0;
}

/* ---- time ---- */

/* The first of the bits at or above `from`; 64: none. */
static unsigned first(uint64_t bits, unsigned from)
{
    bits &= ~ANY;
    bits = from > 62 ? 0 : bits >> from << from;
    return bits == 0 ? 64 : (unsigned)__builtin_ctzll(bits);
}

/* The first second of a day at or behind `from`; DAY_S: none. */
static unsigned second_of_day(const uint64_t fields[FIELDS], unsigned from)
{
    for (unsigned hour = first(fields[FIELD_HOUR], from / 3600); hour < 24;
         hour = first(fields[FIELD_HOUR], hour + 1)) {
        unsigned rest = hour * 3600 > from ? 0 : from - hour * 3600;
        for (unsigned minute = first(fields[FIELD_MINUTE], rest / 60); minute < 60;
             minute = first(fields[FIELD_MINUTE], minute + 1)) {
            unsigned left = minute * 60 > rest ? 0 : rest - minute * 60;
            unsigned second = first(fields[FIELD_SECOND], left);
            if (second < 60) return hour * 3600 + minute * 60 + second;
        }
    }
    return DAY_S;
}

/* Where both days are told, one is enough. */
static bool day_fits(const uint64_t fields[FIELDS], time_t day)
{
    struct tm tm;
    gmtime_r(&day, &tm);
    bool of_month = fields[FIELD_DAY] >> tm.tm_mday & 1;
    bool of_week = fields[FIELD_WEEKDAY] >> tm.tm_wday & 1;
    if ((fields[FIELD_MONTH] >> (tm.tm_mon + 1) & 1) == 0) return false;
    if ((fields[FIELD_DAY] | fields[FIELD_WEEKDAY]) & ANY) return of_month && of_week;
    return of_month || of_week;
}

/* The first second behind after_s; -1: none for years. */
static int64_t next_second(const uint64_t fields[FIELDS], int64_t after_s)
{
    int64_t day = (after_s + 1) / DAY_S * DAY_S;
    unsigned from = (unsigned)(after_s + 1 - day);
    for (int i = 0; i < DAYS_MAX; i++, day += DAY_S, from = 0) {
        unsigned second = day_fits(fields, day) ? second_of_day(fields, from) : DAY_S;
        if (second < DAY_S) return day + second;
    }
    return -1;
}

/* Clocks that go back show some seconds twice: the schedule goes on behind both. */
static int64_t next_there(const uint64_t fields[FIELDS], const struct zone *zone, int64_t after_s)
{
    if (zone == NULL) return next_second(fields, after_s);
    int64_t local = after_s + zone_ahead(zone, after_s), utc;
    do {
        local = next_second(fields, local);
        utc = zone_utc(zone, local);
    } while (local >= 0 && utc <= after_s);
    return local < 0 ? -1 : utc;
}

static int64_t rounded(int64_t ns)
{
    return (ns + SECOND_NS / 2) / SECOND_NS * SECOND_NS;
}

static bool every(struct text span, int64_t after_ns, int64_t now_ns, int64_t *next_ns)
{
    int64_t ns;
    if (!duration_parse(span, &ns) || ns < SECOND_NS) return false;
    if (__builtin_add_overflow(rounded(after_ns), ns, next_ns)) return false;
    if (*next_ns < now_ns && __builtin_add_overflow(rounded(now_ns), ns, next_ns)) return false;
    return true;
}

bool cron_next(struct text pattern,
               const struct zone *zone,
               int64_t after_ns,
               int64_t now_ns,
               int64_t *next_ns,
               bool *repeats)
{
    uint64_t fields[FIELDS];
    *repeats = false;
    if (zone == NULL && pattern.bytes > 4 && memcmp(pattern.at, "@at ", 4) == 0)
        return json_in_time((struct text){pattern.at + 4, pattern.bytes - 4}, next_ns);
    *repeats = true;
    if (zone == NULL && pattern.bytes > 7 && memcmp(pattern.at, "@every ", 7) == 0)
        return every((struct text){pattern.at + 7, pattern.bytes - 7}, after_ns, now_ns, next_ns);
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (!text_equal(pattern, words[i].name)) continue;
        pattern = words[i].fields;
        break;
    }
    if (!parse(pattern, fields)) return false;
    int64_t second = next_there(fields, zone, after_ns / SECOND_NS);
    if (second >= 0 && second < now_ns / SECOND_NS)
        second = next_there(fields, zone, rounded(now_ns) / SECOND_NS);
    *next_ns = second * SECOND_NS;
    return second >= 0;
}
