/* Lines of stored headers: apply must find what the node found that took the message. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "store/base/codec/header.h"
#include "store/base/codec/old_ttl.h"
#include "store/base/units.h"

#define ALL TEXT("NATS/1.0\r\nA:\t b \t\r\nC: d\r\n\r\nE: f\r\n\r\n")

static void a_value_has_no_blanks_around(void **state)
{
    (void)state;
    assert_true(text_equal(header_find(ALL, "A"), TEXT("b")));
    assert_true(text_equal(header_find(ALL, "C"), TEXT("d")));
}

static void a_blank_line_is_the_end(void **state)
{
    (void)state;
    static const char *const drops[] = {"A:", NULL};
    struct writer w;
    assert_int_equal(header_find(ALL, "E").bytes, 0);
    writer_init(&w, 0);
    header_put_without(&w, ALL, drops);
    struct text left = writer_all(&w);
    assert_true(text_equal(left, TEXT("NATS/1.0\r\nC: d\r\n\r\n")));
    writer_free(&w);
}

static void a_ttl_is_any_duration(void **state)
{
    (void)state;
    static const struct {
        struct text header;
        int64_t seconds;
    } rows[] = {
        {{"NATS/1.0\r\nNats-TTL: 90\r\n\r\n", 26}, 90},
        {{"NATS/1.0\r\nNats-TTL: 1.5h\r\n\r\n", 28}, 5400},
        {{"NATS/1.0\r\nNats-TTL: 1m30.5s\r\n\r\n", 31}, 90},
        {{"NATS/1.0\r\nNats-TTL: 2000000us\r\n\r\n", 33}, 2},
        {{"NATS/1.0\r\nNats-TTL: 1x\r\n\r\n", 26}, 0},
        {{"NATS/1.0\r\nNats-TTL: 99999999999h\r\n\r\n", 36}, 0},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        assert_int_equal(header_read_ttl(rows[i].header), rows[i].seconds * (int64_t)NS_PER_S);
    assert_int_equal(header_read_ttl(TEXT("NATS/1.0\r\nNats-TTL: never\r\n\r\n")), -1);
    assert_int_equal(header_read_ttl(TEXT("NATS/1.0\r\nNats-TTL: Never\r\n\r\n")), -1);
}

static void apply_reads_each_ttl_that_a_publisher_may_send(void **state)
{
    (void)state;
    static const char *const values[] = {"+3s", ".05m", "3000000\xc2\xb5s", "3000000\xce\xbcs"};
    for (size_t i = 0; i < ARRAY_COUNT(values); i++) {
        struct writer w = {0};
        header_extend(&w, (struct text){0});
        header_put_line(&w, "Nats-TTL", text_of(values[i]));
        assert_int_equal(header_read_ttl(writer_all(&w)), 3 * NS_PER_S);
        assert_int_equal(old_ttl_read(writer_all(&w)), 0);
        writer_free(&w);
    }
    assert_int_equal(old_ttl_read(TEXT("NATS/1.0\r\nNats-TTL: 1m30.5s\r\n\r\n")), 90 * NS_PER_S);
}

static void a_replaced_header_is_dropped_in_any_case(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"", "NATS/1.0\r\n"},
        {"NATS/1.0\r\nwho: me\r\nA: b\r\nWho:\r\n\r\n", "NATS/1.0\r\nA: b\r\n"},
        {"NATS/1.0\r\nWhom: b", "NATS/1.0\r\nWhom: b\r\n"},
        {"NATS/1.0\r\n\r\nWho: me\r\n\r\n", "NATS/1.0\r\n"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct writer w = {0};
        header_extend_without(&w, text_of(rows[i][0]), "Who");
        assert_true(text_equal(writer_all(&w), text_of(rows[i][1])));
        writer_free(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_value_has_no_blanks_around),
        cmocka_unit_test(a_blank_line_is_the_end),
        cmocka_unit_test(a_ttl_is_any_duration),
        cmocka_unit_test(apply_reads_each_ttl_that_a_publisher_may_send),
        cmocka_unit_test(a_replaced_header_is_dropped_in_any_case),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
