/* tls_names_test.c - when two texts are the same certificate subject. */
#include "cluster/net/tls_names.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "store/base/check.h"

static void subjects_are_compared_by_their_attributes(void **state)
{
    static const struct {
        const char *a, *b;
        bool in_order, in_any_order;
    } rows[] = {
        {"CN=a,O=b", "cn = a, o = b", true, true},
        {"CN=a,O=b", "O=b,CN=a", false, true},
        {"CN=a,OU=x+OU=y", "OU=y,OU=x,CN=a", false, true},
        {"O=a\\, Inc", "O=a\\2C Inc", true, true},
        {"CN=a\\ ", "CN=a", false, false},
        {"CN=a", "CN=A", false, false},
        {"CN=a", "CN=a,O=b", false, false},
        {"CN=a,CN=a,O=b", "CN=a,O=b,O=b", false, false},
        {"CN=a\\,O=b", "CN=a,O=b", false, false},
        {"CN=a\\00b", "CN=a", false, false},
        {"CN=a\\", "CN=a", false, false},
        {"CN=a,", "CN=a", false, false},
        {"name", "name", false, false},
        {"", "", false, false},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        if (tls_names_same_subject(rows[i].a, rows[i].b, false) != rows[i].in_order ||
            tls_names_same_subject(rows[i].b, rows[i].a, true) != rows[i].in_any_order) {
            fail_msg("%s against %s", rows[i].a, rows[i].b);
        }
    }
}

static void a_subject_that_is_too_long_matches_nothing(void **state)
{
    char subject[2000] = "CN=";
    (void)state;
    memset(subject + 3, 'a', sizeof subject - 4);
    assert_false(tls_names_same_subject(subject, subject, true));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(subjects_are_compared_by_their_attributes),
        cmocka_unit_test(a_subject_that_is_too_long_matches_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
