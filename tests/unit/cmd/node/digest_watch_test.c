/* Only who differs from a majority gives up its state. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cmd/node/digest_watch.h"
#include "store/base/logger.h"

#define AT DIGEST_WATCH_EVERY

static struct {
    struct digest_watch *watch;
    size_t voters, standbys;
    unsigned differs, errors;
} t;

static size_t members(void *ctx, struct group_member *out, size_t max)
{
    (void)ctx;
    assert_true(t.voters + t.standbys <= max);
    for (size_t i = 0; i < t.voters + t.standbys; i++)
        out[i] = (struct group_member){.id = i + 1, .voter = i < t.voters};
    return t.voters + t.standbys;
}
static void differs(void *ctx)
{
    (void)ctx;
    t.differs++;
}
static void count_errors(enum logger_level level, const char *line)
{
    (void)line;
    t.errors += level == LOGGER_ERR;
}

static int setup(void **state)
{
    (void)state;
    t.voters = 3;
    t.standbys = t.differs = t.errors = 0;
    logger_redirect(count_errors);
    struct digest_watch_options o = {.self = 1, .members = members, .differs = differs};
    t.watch = digest_watch_new(&o);
    return 0;
}
static int teardown(void **state)
{
    (void)state;
    digest_watch_free(t.watch);
    logger_redirect(NULL);
    return 0;
}

static void who_differs_from_most_says_so_once(void **state)
{
    (void)state;
    digest_watch_tell(t.watch, AT, 7);
    digest_watch_heard(t.watch, 2, AT, 8);
    assert_int_equal(t.differs, 0);
    digest_watch_heard(t.watch, 3, AT, 8);
    assert_int_equal(t.differs, 1);
    digest_watch_tell(t.watch, 2 * AT, 7);
    digest_watch_heard(t.watch, 2, 2 * AT, 8);
    digest_watch_heard(t.watch, 3, 2 * AT, 8);
    assert_int_equal(t.differs, 1);
}

static void who_is_behind_is_compared_when_it_comes_there(void **state)
{
    (void)state;
    for (log_index i = AT; i <= 20 * AT; i += AT) {
        digest_watch_heard(t.watch, 2, i, i);
        digest_watch_heard(t.watch, 3, i, i);
    }
    for (log_index i = AT; i < 20 * AT; i += AT)
        digest_watch_tell(t.watch, i, i);
    assert_int_equal(t.differs, 0);
    digest_watch_tell(t.watch, 20 * AT, 5);
    assert_int_equal(t.differs, 1);
}

static void the_majority_keeps_its_state(void **state)
{
    (void)state;
    digest_watch_heard(t.watch, 2, AT, 8);
    digest_watch_tell(t.watch, AT, 7);
    digest_watch_heard(t.watch, 3, AT, 7);
    assert_int_equal(t.differs, 0);
    assert_int_equal(t.errors, 0);
}

static void without_a_majority_nothing_is_given_up(void **state)
{
    (void)state;
    digest_watch_tell(t.watch, AT, 7);
    digest_watch_heard(t.watch, 2, AT, 8);
    assert_int_equal(t.errors, 0); /* the third may still tell */
    digest_watch_heard(t.watch, 3, AT, 9);
    assert_int_equal(t.differs, 0);
    assert_int_equal(t.errors, 1);
}

static void two_of_five_and_standbys_are_no_majority(void **state)
{
    (void)state;
    t.voters = 5;
    t.standbys = 2;
    digest_watch_tell(t.watch, AT, 7);
    for (node_id id = 4; id <= 7; id++)
        digest_watch_heard(t.watch, id, AT, 8);
    assert_int_equal(t.differs, 0);
    digest_watch_heard(t.watch, 2, AT, 8);
    assert_int_equal(t.differs, 1);
}

static void a_quiet_cluster_compares_its_newest_entries(void **state)
{
    (void)state;
    for (log_index i = 3; i <= 6; i++)
        digest_watch_tell(t.watch, i, i);
    digest_watch_heard(t.watch, 2, 5, 50);
    digest_watch_heard(t.watch, 3, 5, 50);
    assert_int_equal(t.differs, 0);
    digest_watch_check(t.watch);
    assert_int_equal(t.differs, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(who_differs_from_most_says_so_once, setup, teardown),
        cmocka_unit_test_setup_teardown(who_is_behind_is_compared_when_it_comes_there, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_quiet_cluster_compares_its_newest_entries, setup, teardown),
        cmocka_unit_test_setup_teardown(the_majority_keeps_its_state, setup, teardown),
        cmocka_unit_test_setup_teardown(without_a_majority_nothing_is_given_up, setup, teardown),
        cmocka_unit_test_setup_teardown(two_of_five_and_standbys_are_no_majority, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
