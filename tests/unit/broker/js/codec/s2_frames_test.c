/* s2_frames_test.c - what a backup is wrapped in. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "broker/js/codec/s2_frames.h"
#include "store/base/err.h"
#include "store/base/units.h"

/* What a library for the format makes of "123456789" when it doesn't compress. */
static const uint8_t known[] = "\xff\x06\x00\x00S2sTwO\x01\x0d\x00\x00\xe5\xb0\x8a\xc7"
                               "123456789";

static void frames_are_those_of_the_format(void **state)
{
    (void)state;
    struct writer w;
    writer_init(&w, 0);
    s2_frames_begin(&w);
    s2_frames_put(&w, "123456789", 9);
    assert_int_equal(w.bytes, sizeof known - 1);
    assert_memory_equal(w.base, known, w.bytes);
    writer_free(&w);
}

static void data_comes_back_whatever_the_pieces(void **state)
{
    static const size_t pieces[] = {1, 7, 4096, KIB(64), KIB(300)};
    struct writer data, framed, in, out;
    (void)state;
    writer_init(&data, KIB(200));
    writer_init(&framed, 0);
    for (size_t i = 0; i < KIB(200); i++)
        writer_u8(&data, (uint8_t)(i * 7 + i / 255));
    s2_frames_begin(&framed);
    s2_frames_put(&framed, data.base, data.bytes);
    for (size_t k = 0; k < ARRAY_COUNT(pieces); k++) {
        writer_init(&in, 0);
        writer_init(&out, 0);
        for (size_t at = 0; at < framed.bytes; at += pieces[k]) {
            size_t left = framed.bytes - at;
            writer_put(&in, framed.base + at, left < pieces[k] ? left : pieces[k]);
            assert_int_equal(s2_frames_take(&in, &out), 0);
        }
        assert_int_equal(in.bytes, 0);
        assert_int_equal(out.bytes, data.bytes);
        assert_memory_equal(out.base, data.base, data.bytes);
        writer_free(&in);
        writer_free(&out);
    }
    writer_free(&framed);
    writer_free(&data);
}

static void a_flipped_bit_is_never_accepted(void **state)
{
    struct writer in, out;
    (void)state;
    for (size_t bit = 8 * 14; bit < 8 * (sizeof known - 1); bit++) { /* checksum and data */
        writer_init(&in, 0);
        writer_init(&out, 0);
        writer_put(&in, known, sizeof known - 1);
        in.base[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_int_equal(s2_frames_take(&in, &out), E_MALFORMED);
        writer_free(&in);
        writer_free(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_are_those_of_the_format),
        cmocka_unit_test(data_comes_back_whatever_the_pieces),
        cmocka_unit_test(a_flipped_bit_is_never_accepted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
