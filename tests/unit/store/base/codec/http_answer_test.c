/* Answers to the HTTP requests of links and tools. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "store/base/codec/http_answer.h"
#include "store/base/err.h"
#include "store/base/units.h"

#define HEAD                                                                                       \
    "HTTP/1.1 101 Switching\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nkey:  v \r\n\r\n"

static void a_head_ends_before_the_first_frame(void **state)
{
    (void)state;
    struct http_answer a = {.field = "Key"};
    for (size_t bytes = 0; bytes < strlen(HEAD); bytes++) {
        assert_int_equal(http_answer_parse((struct text){HEAD, bytes}, &a), E_AGAIN);
    }
    assert_int_equal(http_answer_parse(TEXT(HEAD "\x82INFO"), &a), 0);
    assert_int_equal(a.status, 101);
    assert_int_equal(a.bytes, strlen(HEAD));
    assert_true(text_equal(a.value, TEXT("v")));
}

static void a_body_must_be_whole(void **state)
{
    (void)state;
    static const struct {
        const char *in;
        int rc;
    } rows[] = {
        {"HTTP/1.0 200 OK\r\n\r\nbody", 0},
        {"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nbody", 0},
        {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nbody\r\n0\r\n\r\n", 0},
        {"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nbody", E_AGAIN},
        {"INFO {}\r\n", E_MALFORMED},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct writer body = {0};
        struct http_answer a = {.body = &body};
        assert_int_equal(http_answer_parse(text_of(rows[i].in), &a), rows[i].rc);
        if (rows[i].rc == 0) assert_true(text_equal(writer_all(&body), TEXT("body")));
        writer_free(&body);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_head_ends_before_the_first_frame),
        cmocka_unit_test(a_body_must_be_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
