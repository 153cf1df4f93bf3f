/* history_test.c - the rule for two histories, row by row. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "raft/history.h"
#include "store/base/check.h"

#define EPOCH_2 ((log_term)1 << HISTORY_EPOCH_BITS)

static struct history_facts forked(uint64_t id, log_index at, bool failover)
{
    struct history_facts h = {.epoch = 2};
    history_add_fork(
        &h.record,
        (struct history_fork){
            .id = id, .kept = at, .index = at, .term = 3, .epoch = 2, .failover = failover});
    return h;
}

static void an_old_node_meets_a_fork(void **state)
{
    enum {
        BEYOND = 1,
        COLD = 2,
        WORKS = 4,
        REFUSED = 8,
        USED = 16,
        OUTRANKED = 32,
        FAILOVER = 64,
        STRANGER = 128
    };
    static const struct {
        unsigned facts;
        enum history_step step;
    } rows[] = {
        {COLD | USED, HISTORY_GIVE_WAY},
        {0, HISTORY_GIVE_WAY},
        {WORKS | USED, HISTORY_CONTEST},
        {BEYOND | USED, HISTORY_CONTEST},
        {BEYOND | COLD, HISTORY_CONTEST},
        {BEYOND | COLD | USED, HISTORY_WAIT},
        {COLD | USED | OUTRANKED, HISTORY_CONTEST},
        {COLD | USED | REFUSED, HISTORY_REFUSED},
        {BEYOND | WORKS | FAILOVER, HISTORY_GIVE_WAY},
        {BEYOND | FAILOVER | OUTRANKED, HISTORY_CONTEST},
        {FAILOVER | STRANGER, HISTORY_STAY},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        unsigned f = rows[i].facts;
        struct history_facts old = {
            .epoch = 1, .works = f & WORKS, .record.refused = f & REFUSED ? 2 : 0};
        struct history_facts fork = forked(7, 10, f & FAILOVER);
        fork.used = f & USED;
        fork.outranked = f & OUTRANKED;
        const struct history_view view = {!(f & STRANGER), f & BEYOND, f & COLD};
        assert_int_equal(history_step(&old, &fork, view), rows[i].step);
        assert_int_equal(history_step(&fork, &old, view),
                         f & REFUSED ? HISTORY_OUTRANKED : HISTORY_STAY);
    }
}

static void of_two_forks_into_one_epoch_exactly_one_comes_first(void **state)
{
    const struct history_view view = {.related = true};
    struct history_facts salvaged = forked(9, 20, false), far = forked(7, 10, true);
    (void)state;
    assert_true(history_forked(&salvaged, &far));
    assert_int_equal(history_step(&salvaged, &far, view), HISTORY_CONTEST);
    assert_int_equal(history_step(&far, &salvaged, view), HISTORY_STAY);
    far.used = true;
    assert_int_equal(history_step(&salvaged, &far, view), HISTORY_STAY);
    assert_int_equal(history_step(&far, &salvaged, view), HISTORY_CONTEST);
    far.record.refused = 2;
    assert_int_equal(history_step(&salvaged, &far, view), HISTORY_OUTRANKED);
    assert_int_equal(history_step(&far, &salvaged, view), HISTORY_REFUSED);
}

static void a_repeated_salvage_does_not_outrank_a_used_one(void **state)
{
    const struct history_view view = {0};
    struct history_facts used = forked(7, 10, false), twice = forked(9, 10, false);
    (void)state;
    used.used = true;
    twice.epoch = 3;
    history_add_fork(&twice.record, (struct history_fork){.id = 5, .term = EPOCH_2, .epoch = 3});
    assert_int_equal(history_step(&used, &twice, view), HISTORY_CONTEST);
    assert_int_equal(history_step(&twice, &used, view), HISTORY_STAY);
    used.record.refused = 3;
    assert_int_equal(history_step(&used, &twice, view), HISTORY_REFUSED);
    assert_int_equal(history_step(&twice, &used, view), HISTORY_OUTRANKED);
}

static void each_ancestor_finds_its_own_fork(void **state)
{
    struct history_facts first = {.epoch = 1}, second = forked(7, 10, false),
                         other = forked(9, 10, false);
    struct history_facts third = second;
    (void)state;
    third.epoch = 3;
    history_add_fork(&third.record,
                     (struct history_fork){.id = 5, .index = 30, .term = EPOCH_2, .epoch = 3});
    assert_int_equal(history_fork_from(&third, &first)->index, 10);
    assert_int_equal(history_fork_from(&third, &second)->index, 30);
    assert_null(history_fork_from(&third, &other));
}

static void committed_entries_prove_a_difference(void **state)
{
    static const struct {
        struct history_facts other;
        bool contradicts;
    } rows[] = {
        {{.witness = {20, 3, {{11, 3, 99}}, 1}}, false},
        {{.witness = {8, 2, {{3, 2, 1}}, 1}}, false},
        {{.witness = {90, 5, {{60, 5, 1}}, 1}}, false},
        {{.witness = {11, 3, {{11, 3, 0}}, 1}}, false},
        {{.witness = {90, 3, {{11, 3, 98}}, 1}}, true},
        {{.witness = {90, 3, {{12, 3, 99}}, 1}}, true},
        {{.witness = {90, 4, {{40, 4, 1}}, 1}}, true},
        {{.witness = {15, 2, {{3, 2, 1}}, 1}}, true},
        {{.leads = true, .last = 10, .last_term = 3, .witness = {10, 3, {{0}}, 0}}, true},
        {{.leads = true, .last = 9, .last_term = 2, .witness = {9, 2, {{0}}, 0}}, false},
        {{.leads = true, .last = 10, .last_term = 3}, false},
    };
    const struct history_facts self = {.witness = {50, 3, {{11, 3, 99}}, 1}};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        assert_int_equal(history_contradicts(&self, &rows[i].other), rows[i].contradicts);
        assert_int_equal(history_contradicts(&rows[i].other, &self), rows[i].contradicts);
    }
}

static void the_bytes_come_back_and_no_cut_decodes(void **state)
{
    struct history_facts h = forked(7, 10, true), back;
    struct writer w = {0}, again = {0};
    (void)state;
    h.used = h.leads = true;
    h.witness = (struct history_witness){50, 3, {{11, 3, 99}}, 1};
    history_encode(&w, &h);
    for (size_t bytes = 0; bytes <= w.bytes; bytes++) {
        struct reader r = reader_of(w.base, bytes);
        history_decode(&r, &back);
        assert_int_equal(r.bad, bytes < w.bytes);
    }
    history_encode(&again, &back);
    assert_true(text_equal(writer_all(&w), writer_all(&again)));
    assert_true(back.used && !back.works && back.record.forks[0].failover);
    writer_free(&w);
    writer_free(&again);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_old_node_meets_a_fork),
        cmocka_unit_test(of_two_forks_into_one_epoch_exactly_one_comes_first),
        cmocka_unit_test(a_repeated_salvage_does_not_outrank_a_used_one),
        cmocka_unit_test(each_ancestor_finds_its_own_fork),
        cmocka_unit_test(committed_entries_prove_a_difference),
        cmocka_unit_test(the_bytes_come_back_and_no_cut_decodes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
