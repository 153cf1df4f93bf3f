#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "store/base/seq_set.h"

enum { SPAN = 300000 };

/* The first third is dense enough for bitmaps, the second is empty, and the last is sparse. */
static void a_set_agrees_with_an_array(void **state)
{
    (void)state;
    static bool member[SPAN + 1];
    struct seq_set set = {0};
    uint64_t random = 1;
    for (int i = 0; i < 40000; i++) {
        random = random * UINT64_C(6364136223846793005) + 1;
        stream_seq seq = 1 + (random >> 33) % (SPAN / 3) + (i % 50 == 0 ? SPAN / 3 * 2 : 0);
        assert_int_equal(seq_set_add(&set, seq), !member[seq]);
        member[seq] = true;
    }
    stream_seq next = 0;
    uint64_t rank = set.count;
    for (stream_seq seq = SPAN; seq > 0; seq--) {
        if (member[seq]) next = seq;
        rank -= member[seq];
        assert_int_equal(seq_set_next(&set, seq), next);
        if (seq % 97 == 0) assert_int_equal(seq_set_rank(&set, seq), rank);
    }
    assert_int_equal(rank, 0);
    assert_in_range(set.bytes, 1, SPAN / 8);
    seq_set_free(&set);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_set_agrees_with_an_array)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
