/* When schedules fire: patterns of each kind, whatever was missed, clocks that change. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "broker/js/codec/cron.h"
#include "store/base/codec/zone.h"
#include "store/base/json_in.h"
#include "store/base/units.h"

static int64_t moment(const char *text)
{
    int64_t ns;
    if (!json_in_time(text_of(text), &ns)) fail_msg("%s is no time", text);
    return ns;
}

static const struct when {
    const char *pattern, *after, *now, *next; /* next NULL: refused */
} whens[] = {
    {"@at 2026-03-01T00:00:00Z", "2026-01-01T00:00:00Z", NULL, "2026-03-01T00:00:00Z"},
    {"@every 90s", "2026-01-01T00:00:00.4Z", NULL, "2026-01-01T00:01:30Z"},
    {"@every 1m", "2026-01-01T00:00:00Z", "2026-01-01T05:00:20Z", "2026-01-01T05:01:20Z"},
    {"@yearly", "2026-01-01T00:00:00Z", NULL, "2027-01-01T00:00:00Z"},
    {"@monthly", "2026-12-31T23:59:59Z", NULL, "2027-01-01T00:00:00Z"},
    {"@weekly", "2026-01-01T00:00:00Z", NULL, "2026-01-04T00:00:00Z"},
    {"@daily", "2026-02-28T12:00:00Z", NULL, "2026-03-01T00:00:00Z"},
    {"@hourly", "2026-01-01T00:00:00Z", NULL, "2026-01-01T01:00:00Z"},
    {"* * * * * *", "2026-01-01T00:00:00Z", NULL, "2026-01-01T00:00:01Z"},
    {"*/15 * * * * *", "2026-01-01T00:00:46Z", NULL, "2026-01-01T00:01:00Z"},
    {"0 30 8-10,20 * * mon-fri", "2026-01-02T20:30:00Z", NULL, "2026-01-05T08:30:00Z"},
    {"0 0 0 29 FEB ?", "2026-01-01T00:00:00Z", NULL, "2028-02-29T00:00:00Z"},
    {"0 0 0 13 * 5", "2026-01-01T00:00:00Z", NULL, "2026-01-02T00:00:00Z"}, /* either day */
    {"5/20 0 0 1 1 *", "2026-01-01T00:00:05Z", NULL, "2026-01-01T00:00:25Z"},
    {"0 0 * * * *", "2026-01-01T00:00:00Z", "2026-01-01T09:30:00Z", "2026-01-01T10:00:00Z"},
    {"0 0 0 30 2 *", "2026-01-01T00:00:00Z", NULL, NULL},
    {"@every 999ms", "2026-01-01T00:00:00Z", NULL, NULL},
    {"@every", "2026-01-01T00:00:00Z", NULL, NULL},
    {"@at noon", "2026-01-01T00:00:00Z", NULL, NULL},
    {"* * * * *", "2026-01-01T00:00:00Z", NULL, NULL},
    {"* * * * * * *", "2026-01-01T00:00:00Z", NULL, NULL},
    {"60 * * * * *", "2026-01-01T00:00:00Z", NULL, NULL},
    {"5-1 * * * * *", "2026-01-01T00:00:00Z", NULL, NULL},
    {"*/0 * * * * *", "2026-01-01T00:00:00Z", NULL, NULL},
    {"* * * 0 * *", "2026-01-01T00:00:00Z", NULL, NULL},
    {"* * * * jam *", "2026-01-01T00:00:00Z", NULL, NULL},
    {"", "2026-01-01T00:00:00Z", NULL, NULL},
};

static void check(const struct when *w, const struct zone *zone)
{
    int64_t next = 0, after = moment(w->after);
    bool repeats, good = cron_next(text_of(w->pattern), zone, after,
                                   w->now == NULL ? after : moment(w->now), &next, &repeats);
    if (good != (w->next != NULL)) fail_msg("%s: %s", w->pattern, good ? "taken" : "refused");
    if (good && next != moment(w->next))
        fail_msg("%s after %s: %lld, not %s", w->pattern, w->after, (long long)(next / 1000000000),
                 w->next);
}

static void each_pattern_has_its_next_time(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof whens / sizeof *whens; i++)
        check(&whens[i], NULL);
}

/* 2026: Europe changes on 29 March and 25 October; 2050 lies behind what the file lists. */
static const struct {
    const char *zone;
    struct when when;
} zoned[] = {
    {"Europe/Berlin", {"0 0 8 * * *", "2026-03-28T08:00:00Z", NULL, "2026-03-29T06:00:00Z"}},
    {"Europe/Berlin", {"0 0 8 * * *", "2026-10-24T07:00:00Z", NULL, "2026-10-25T07:00:00Z"}},
    {"Europe/Berlin", {"0 30 2 * * *", "2026-03-28T12:00:00Z", NULL, "2026-03-29T01:30:00Z"}},
    {"Europe/Berlin", {"0 0 8 1 7 *", "2050-06-30T00:00:00Z", NULL, "2050-07-01T06:00:00Z"}},
    {"America/Denver", {"0 0 0 1 1 *", "2026-06-01T00:00:00Z", NULL, "2027-01-01T07:00:00Z"}},
    {"Australia/Sydney", {"0 0 0 15 1 *", "2050-01-01T00:00:00Z", NULL, "2050-01-14T13:00:00Z"}},
    {"Asia/Kolkata", {"@daily", "2026-06-01T00:00:00Z", NULL, "2026-06-01T18:30:00Z"}},
    {"Europe/Berlin", {"@every 1h", "2026-06-01T00:00:00Z", NULL, NULL}},
};

static void a_zone_has_its_own_clocks(void **state)
{
    (void)state;
    if (access("/usr/share/zoneinfo/Europe/Berlin", R_OK) != 0) skip();
    for (size_t i = 0; i < sizeof zoned / sizeof *zoned; i++) {
        struct zone *zone;
        assert_int_equal(zone_open(text_of(zoned[i].zone), &zone), 0);
        check(&zoned[i].when, zone);
        zone_free(zone);
    }
}

static void only_zones_are_opened(void **state)
{
    (void)state;
    static const char *const bad[] = {"",       "Nowhere/X", "/etc/passwd", "../../../etc/passwd",
                                      "Europe", "zone.tab"};
    struct zone *zone;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_not_equal(zone_open(text_of(bad[i]), &zone), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_pattern_has_its_next_time),
        cmocka_unit_test(a_zone_has_its_own_clocks),
        cmocka_unit_test(only_zones_are_opened),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
