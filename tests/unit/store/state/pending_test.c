/* pending_test.c - the pending array against a plain table, and what an ack costs. */
#include "store/state/pending.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define SEQS 4000

static uint64_t random_state = 1;
static uint64_t below(uint64_t n)
{
    random_state = random_state * 6364136223846793005U + 1442695040888963407U;
    return (random_state >> 33) % n;
}

static void assert_same(struct consumer *c, const bool *model)
{
    size_t count = 0;
    stream_seq last = 0;
    PENDING_FOREACH (p, c) {
        assert_true(p->sseq > last && model[p->sseq]);
        last = p->sseq;
        count++;
    }
    assert_int_equal(count, c->pending_count);
    assert_true(count == 0 || !c->pending[0].hole);
    assert_true(c->pending_holes <= count);
    for (stream_seq seq = 0; seq < SEQS; seq++)
        assert_int_equal(consumer_find(c, seq) != NULL, model[seq]);
}

static void acks_in_any_order_leave_the_right_messages(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 20; round++) {
        bool model[SEQS] = {false};
        struct consumer c = {0};
        for (stream_seq next = 1; next < SEQS; next += 1 + below(1 + round % 3)) {
            pending_push(&c, (struct consumer_pending){.sseq = next, .deliveries = 2});
            model[next] = true;
            for (uint64_t n = below(1 + round); n > 0; n--) {
                stream_seq seq = next - below(next < 100 ? next : 100);
                if (model[seq]) pending_remove(&c, consumer_find(&c, seq));
                model[seq] = false;
            }
            if (below(100) == 0) assert_same(&c, model);
        }
        assert_same(&c, model);
        assert_int_equal(c.redelivered, c.pending_count);
        pending_clear(&c);
    }
}

static void an_ack_in_the_middle_moves_no_other_message(void **state)
{
    (void)state;
    struct consumer c = {0};
    for (stream_seq seq = 1; seq < SEQS; seq++)
        pending_push(&c, (struct consumer_pending){.sseq = seq});
    const struct consumer_pending *first = consumer_find(&c, 1);
    const struct consumer_pending *last = consumer_find(&c, SEQS - 1);
    for (stream_seq seq = 2; seq < SEQS - 1; seq += 3)
        pending_remove(&c, consumer_find(&c, seq));
    assert_ptr_equal(consumer_find(&c, 1), first);
    assert_ptr_equal(consumer_find(&c, SEQS - 1), last);
    pending_clear(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(acks_in_any_order_leave_the_right_messages),
        cmocka_unit_test(an_ack_in_the_middle_moves_no_other_message),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
