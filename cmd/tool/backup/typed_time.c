/* typed_time.c - see typed_time.h. */
#include "cmd/tool/backup/typed_time.h"

#include <ctype.h>
#include <strings.h>
#include <time.h>

#include "store/base/codec/zone.h"
#include "store/base/duration.h"
#include "store/base/json_out.h"
#include "store/base/text.h"
#include "store/base/units.h"

#define DAY_S INT64_C(86400)
#define SECOND_NS ((int64_t)NS_PER_S)
#define UNCLEAR                                                                                    \
    "is unclear. Give a date, a time and a zone, as in \"2027-01-02 03:04 UTC\", or \"10m ago\""

const char *typed_time_text(struct arena *a, int64_t ns)
{
    struct writer w = {0};
    json_out_time(&(struct json_out){.w = &w}, NULL, ns);
    const char *text = arena_string(a, text_trim(writer_all(&w), "\""));
    writer_free(&w);
    return text;
}

/* ---- pieces ---- */

static bool skip(const char **at, const char *any)
{
    bool found = **at != '\0' && strchr(any, **at) != NULL;
    *at += found;
    return found;
}

static void skip_spaces(const char **at)
{
    *at += strspn(*at, " \t");
}

static bool number(const char **at, int least_digits, int most_digits, int *out)
{
    int digits = 0;
    for (*out = 0; digits < most_digits && isdigit((unsigned char)**at); digits++) {
        *out = *out * 10 + *(*at)++ - '0';
    }
    return digits >= least_digits;
}

static struct text word(const char **at, const char *ends)
{
    skip_spaces(at);
    struct text found = {*at, strcspn(*at, ends)};
    *at += found.bytes;
    return found;
}

/* Returns the place of the next word among names of three letters, and passes it; or -1. */
static int take_name(const char **at, const char *names)
{
    for (size_t i = 0; names[i] != '\0'; i += 3) {
        if (strncasecmp(*at, names + i, 3) != 0 || (*at)[3] != ' ') continue;
        *at += 3;
        skip_spaces(at);
        return (int)(i / 3);
    }
    return -1;
}

/* ---- a time ago ---- */

static int64_t unit_ns(struct text name)
{
    static const struct {
        const char *names;
        int64_t seconds;
    } units[] = {{"s sec secs second seconds", 1},
                 {"m min mins minute minutes", 60},
                 {"h hr hrs hour hours", 3600},
                 {"d day days", DAY_S}};
    for (size_t i = 0; i < ARRAY_COUNT(units); i++) {
        for (struct text rest = text_of(units[i].names); rest.bytes != 0;) {
            if (text_equal(text_cut(&rest, ' '), name)) return units[i].seconds * SECOND_NS;
        }
    }
    return 0;
}

static bool read_ago(const char *at, int64_t *ago_ns)
{
    const char *first = at;
    if (duration_parse(word(&first, " "), ago_ns) && strcmp(first, " ago") == 0)
        return *ago_ns >= 0;
    for (*ago_ns = 0; strcmp(at, "ago") != 0; skip_spaces(&at)) {
        int count = 0;
        if (!number(&at, 1, 4, &count) || *ago_ns > INT64_MAX / 2) return false;
        int64_t each_ns = unit_ns(word(&at, " 0123456789"));
        if (each_ns == 0) return false;
        *ago_ns += count * each_ns;
    }
    return *ago_ns != 0;
}

/* ---- a date and a time of day ---- */

struct reading {
    struct tm tm;
    int64_t fraction_ns;
    bool pasted; /* It has the form of a log, which is written in this machine's zone. */
    bool no_year;
    bool compact;
};

static bool read_date(const char **at, struct reading *r)
{
    struct tm *tm = &r->tm;
    int process = 0;
    if (skip(at, "[") && number(at, 1, 9, &process) && skip(at, "]")) skip_spaces(at);
    (void)take_name(at, "MonTueWedThuFriSatSun");
    tm->tm_mon = take_name(at, "JanFebMarAprMayJunJulAugSepOctNovDec");
    r->pasted = r->no_year = tm->tm_mon >= 0;
    if (r->no_year) return number(at, 1, 2, &tm->tm_mday) && skip(at, " ");
    if (!number(at, 4, 4, &tm->tm_year)) return false;
    r->pasted = **at == '/';
    r->compact = !skip(at, "-/");
    bool read = number(at, 2, 2, &tm->tm_mon) && (r->compact || skip(at, "-/")) &&
                number(at, 2, 2, &tm->tm_mday) && skip(at, "Tt ");
    tm->tm_year -= 1900;
    tm->tm_mon--;
    return read;
}

static bool read_clock(const char **at, struct reading *r)
{
    struct tm *tm = &r->tm;
    skip_spaces(at);
    if (!number(at, 1, 2, &tm->tm_hour) || (!r->compact && !skip(at, ":")) ||
        !number(at, 2, 2, &tm->tm_min))
        return false;
    if ((r->compact || skip(at, ":")) && !number(at, 2, 2, &tm->tm_sec)) return false;
    if (**at != '\0' && isdigit((unsigned char)(*at)[1]) && skip(at, ".,")) {
        for (int64_t unit = SECOND_NS / 10; isdigit((unsigned char)**at); unit /= 10) {
            r->fraction_ns += (*(*at)++ - '0') * unit;
        }
    }
    return !isdigit((unsigned char)**at) && tm->tm_hour < 24 && tm->tm_min < 60 && tm->tm_sec < 60;
}

/* The command `date` prints the year after the zone. */
static void read_late_year(const char *at, struct reading *r)
{
    int year = 0;
    (void)word(&at, " ");
    skip_spaces(&at);
    if (!r->no_year || !number(&at, 4, 4, &year)) return;
    r->tm.tm_year = year - 1900;
    r->no_year = false;
}

/* Finds the seconds since 1970 that the clock shows. Returns false for a day that does not exist.
 */
static bool shown_seconds(const struct reading *r, int64_t now_s, int64_t *out)
{
    struct tm tm = r->tm;
    time_t tomorrow = now_s + DAY_S;
    struct tm latest;
    if (r->no_year) {
        (void)gmtime_r(&tomorrow, &latest);
        bool later = tm.tm_mon * 32 + tm.tm_mday > latest.tm_mon * 32 + latest.tm_mday;
        tm.tm_year = latest.tm_year - later;
    }
    *out = timegm(&tm);
    return tm.tm_mon == r->tm.tm_mon && tm.tm_mday == r->tm.tm_mday && tm.tm_year >= 70 &&
           tm.tm_year < 360;
}

/* ---- zones ---- */

static struct tm local_time(int64_t utc_s)
{
    struct tm local = {0};
    time_t at = utc_s;
    tzset();
    (void)localtime_r(&at, &local);
    return local;
}

/* A NULL zone is this machine's. A clock that changes within a day has one of two offsets. */
static const char *in_zone(const struct zone *z, int64_t shown_s, int64_t *utc_s)
{
    int found = 0;
    for (int side = -1; side <= 1; side += 2) {
        int64_t near_s = shown_s + side * DAY_S;
        int64_t ahead = z != NULL ? zone_ahead(z, near_s) : local_time(near_s).tm_gmtoff;
        int64_t at = shown_s - ahead;
        if (ahead != (z != NULL ? zone_ahead(z, at) : local_time(at).tm_gmtoff)) continue;
        found += found == 0 || at != *utc_s;
        *utc_s = at;
    }
    if (found == 0) return "does not exist in that zone, whose clocks were put forward then";
    return found == 1 ? NULL
                      : "is ambiguous: the clocks were put back, and showed it twice. Add an "
                        "offset, such as +0100";
}

static bool read_offset(const char *at, int64_t *ahead_s)
{
    int hours = 0;
    int minutes = 0;
    if (strncmp(at, "UTC", 3) == 0) at += 3;
    int sign = *at == '-' ? -1 : 1;
    if (!skip(&at, "+-") || !number(&at, 1, 2, &hours)) return false;
    if ((skip(&at, ":") || isdigit((unsigned char)*at)) && !number(&at, 2, 2, &minutes))
        return false;
    *ahead_s = sign * (hours * INT64_C(3600) + minutes * INT64_C(60));
    return hours < 24 && minutes < 60 && (*at == '\0' || *at == ' ');
}

/* Knows this machine's own abbreviations, and those that have one meaning everywhere. */
static bool read_abbreviation(struct text name, int64_t shown_s, int64_t *ahead_s)
{
    static const struct {
        const char *name;
        int hours;
    } known[] = {{"Z", 0},    {"UTC", 0}, {"GMT", 0},  {"WET", 0},  {"WEST", 1}, {"CET", 1},
                 {"CEST", 2}, {"EET", 2}, {"EEST", 3}, {"EDT", -4}, {"PDT", -7}, {"JST", 9}};
    for (size_t i = 0; i < ARRAY_COUNT(known); i++) {
        *ahead_s = known[i].hours * INT64_C(3600);
        if (text_equal_any_case(name, text_of(known[i].name))) return true;
    }
    for (int side = -1; side <= 1; side += 2) {
        struct tm local = local_time(shown_s + side * DAY_S);
        *ahead_s = local.tm_gmtoff;
        if (name.bytes != 0 && text_equal(name, text_of(local.tm_zone))) return true;
    }
    return false;
}

static bool is_half_of_day(struct text name)
{
    return text_equal_any_case(name, TEXT("AM")) || text_equal_any_case(name, TEXT("PM"));
}

static const char *read_zone(const char *at, bool pasted, int64_t shown_s, int64_t *utc_s)
{
    struct text name = word(&at, " ");
    struct text next = word(&at, " ");
    struct zone *z = NULL;
    int64_t ahead_s = 0;
    if (is_half_of_day(name) || is_half_of_day(next)) return "has AM or PM. Give an hour up to 23";
    /* In a line of the journal, the host's name and the program follow. */
    bool host = text_ends(next, TEXT(":")) && !text_equal(name, TEXT("UTC"));
    if (pasted && host) return in_zone(NULL, shown_s, utc_s);
    if (read_offset(name.at, &ahead_s) || read_abbreviation(name, shown_s, &ahead_s)) {
        *utc_s = shown_s - ahead_s;
        return next.bytes != 0 && strchr("+-", next.at[0]) != NULL ? UNCLEAR : NULL;
    }
    if (memchr(name.at, '/', name.bytes) != NULL && zone_open(name, &z) == 0) {
        const char *why = in_zone(z, shown_s, utc_s);
        zone_free(z);
        return why;
    }
    /* In a line of Gannet's log, the level follows. */
    if (pasted && (name.bytes == 0 || name.at[0] == '[')) return in_zone(NULL, shown_s, utc_s);
    if (name.bytes == 0) return "is ambiguous: it has no zone. Add UTC, +0100 or Europe/Berlin";
    return "has an unknown or ambiguous zone. Give UTC, an offset such as +0100, or a name such as "
           "Europe/Berlin";
}

const char *typed_time_read(const char *text, int64_t now_ns, int64_t *ns)
{
    struct reading r = {0};
    int64_t shown_s = 0;
    int64_t utc_s = 0;
    skip_spaces(&text);
    if (read_ago(text, ns)) {
        *ns = now_ns - *ns;
        return NULL;
    }
    if (!read_date(&text, &r) || !read_clock(&text, &r)) return UNCLEAR;
    read_late_year(text, &r);
    if (!shown_seconds(&r, now_ns / SECOND_NS, &shown_s)) return "has an impossible date";
    const char *why = read_zone(text, r.pasted, shown_s, &utc_s);
    *ns = utc_s * SECOND_NS + r.fraction_ns;
    return why;
}
