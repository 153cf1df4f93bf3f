/* URLs as operators write them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "store/base/codec/url.h"
#include "store/base/units.h"

static void a_url_is_split_into_its_parts(void **state)
{
    (void)state;
    static const char *const rows[][7] = {
        /* URL, scheme, user, password, host, port, path */
        {"", NULL, NULL, NULL, "", NULL, NULL},
        {"hub", NULL, NULL, NULL, "hub", NULL, NULL},
        {":4222", NULL, NULL, NULL, "", "4222", NULL},
        {"tls://token@hub:1/", "tls", "token", NULL, "hub", "1", "/"},
        {"nats://me:p@s:s/w@hub", "nats", "me", "p@s:s/w", "hub", NULL, NULL},
        {"ws://me:@[::1]:80/a/b:c", "ws", "me", "", "::1", "80", "/a/b:c"},
        {"[::1]", NULL, NULL, NULL, "::1", NULL, NULL},
        {"]", NULL, NULL, NULL, "]", NULL, NULL},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        const struct url u = url_split(text_of(rows[i][0]));
        const struct text parts[] = {u.scheme, u.user, u.password, u.host, u.port, u.path};
        for (size_t k = 0; k < ARRAY_COUNT(parts); k++) {
            assert_int_equal(parts[k].at == NULL, rows[i][k + 1] == NULL);
            assert_true(text_equal(parts[k], text_of(rows[i][k + 1])));
        }
        assert_false(u.ambiguous);
    }
    assert_true(url_split(TEXT("::1:4222")).ambiguous);
}

static void only_whole_escapes_are_decoded(void **state)
{
    (void)state;
    struct arena a = {0};
    assert_string_equal(url_decoded(&a, TEXT("a%40%2fb%00%zz%4")), "a@/b%00%zz%4");
    assert_string_equal(url_decoded(&a, (struct text){"%41", 2}), "%4");
    assert_string_equal(url_decoded(&a, text_of(url_encoded(&a, TEXT("p@:/%41")))), "p@:/%41");
    assert_null(url_decoded(&a, (struct text){0}));
    arena_free(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_url_is_split_into_its_parts),
        cmocka_unit_test(only_whole_escapes_are_decoded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
