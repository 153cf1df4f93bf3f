/* typed_time_test.c - the times that `gannet restore --until` reads, on a machine in Berlin. */
#include "cmd/tool/backup/typed_time.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define NOW_NS INT64_C(1798891200000000000) /* 2027-01-02T12:00:00Z */

static const struct {
    const char *typed;
    const char *meant; /* The instant, or a part of the refusal. */
} rows[] = {
    {"2027-01-02T03:04:05.678901234Z", "2027-01-02T03:04:05.678901234Z"},
    {"2027-01-02T03:04:05+01:00", "2027-01-02T02:04:05Z"},
    {"2027-01-02T03:04Z", "2027-01-02T03:04:00Z"},
    {"2027-01-02 03:04 UTC", "2027-01-02T03:04:00Z"},
    {"2027-01-02 3:04 -0530", "2027-01-02T08:34:00Z"},
    {"2027-01-02 03:04 UTC+1", "2027-01-02T02:04:00Z"},
    {"2027-01-02 03:04 America/New_York", "2027-01-02T08:04:00Z"},
    {"2026-07-02 03:04:05.5 +0200 CEST", "2026-07-02T01:04:05.5Z"},
    {"Sat 2027-01-02 03:04:05 CET", "2027-01-02T02:04:05Z"},
    {"2027-01-02T03:04:05+0100 host gannet[7]: text", "2027-01-02T02:04:05Z"},
    {"2027/01/02 03:04:05.678901", "2027-01-02T02:04:05.678901Z"},
    {"2027/01/02 03:04:05 UTC", "2027-01-02T03:04:05Z"},
    {"[7] 2027/01/02 03:04:05.678901 [INF] text", "2027-01-02T02:04:05.678901Z"},
    {"Jan 02 03:04:05 n1 gannet[7]: text", "2027-01-02T02:04:05Z"},
    {"Jan 02 03:04:05 gmt gannet[7]: text", "2027-01-02T02:04:05Z"},
    {"Thu Jan  2 03:04:05 UTC 2025", "2025-01-02T03:04:05Z"},
    {"Dec 31 03:04:05", "2026-12-31T02:04:05Z"},
    {"20270102T030405.678Z", "2027-01-02T03:04:05.678Z"},
    {"10m ago", "2027-01-02T11:50:00Z"},
    {"1h30m ago", "2027-01-02T10:30:00Z"},
    {"1 day 2 hours ago", "2027-01-01T10:00:00Z"},
    {"2027-01-02T03:04:05", "no zone"},
    {"2027-01-02 03:04 IST", "ambiguous zone"},
    {"2027/01/02 03:04 PM", "AM or PM"},
    {"2027/01/02 03:04 PM +01:00", "AM or PM"},
    {"2027-01-02 03:04 UTC pm", "AM or PM"},
    {"2027/01/02 03:04 america/nowhere", "ambiguous zone"},
    {"2027/01/02 03:04 est", "ambiguous zone"},
    {"2027/01/02 03:04 Europe/Nowhere", "ambiguous zone"},
    {"2026-10-25 02:30 Europe/Berlin", "twice"},
    {"Oct 25 02:30:00", "twice"},
    {"2026-03-29 02:30 Europe/Berlin", "does not exist"},
    {"2027-02-30 03:04 UTC", "impossible"},
    {"2027-01-02 03:04 UTC +1", "unclear"},
    {"2027-01-02", "unclear"},
    {"01/02/2027 03:04 UTC", "unclear"},
    {"03:04", "unclear"},
    {"10 ago", "unclear"},
    {"10m", "unclear"},
    {"", "unclear"},
};

static void each_form_gives_its_instant_or_its_reason(void **state)
{
    struct arena arena = {0};
    (void)state;
    if (access("/usr/share/zoneinfo/Europe/Berlin", R_OK) != 0) skip();
    assert_int_equal(setenv("TZ", "Europe/Berlin", 1), 0);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        int64_t ns = 0;
        const char *why = typed_time_read(rows[i].typed, NOW_NS, &ns);
        const char *got = why != NULL ? why : typed_time_text(&arena, ns);
        if (strstr(got, rows[i].meant) == NULL) fail_msg("%s: %s", rows[i].typed, got);
    }
    arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_form_gives_its_instant_or_its_reason)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
