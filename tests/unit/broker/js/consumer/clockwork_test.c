/* clockwork_test.c - bulk work is proposed as pieces, which raft/pieces.c paces. */
#include "broker/js/engine.h"
#include "tests/unit/broker/js/js_world.h"

static void fill(const char *config)
{
    stream("S", config);
    for (int i = 0; i < 40000; i++)
        (void)publish_with("S", "", "", "x");
    world_turn();
    assert_int_equal(world->pieces, 0);
}

static void expiry_is_proposed_as_pieces(void **test)
{
    (void)test;
    fill(",'max_age':1000000000");
    for (int i = 0; i < 20; i++)
        world_wait(100 * NS_PER_MS);
    assert_holds(request("$JS.API.STREAM.INFO.S", ""), json("'messages':0,"));
    assert_true(world->pieces >= 4);
}

static void the_rest_of_a_purge_is_proposed_as_pieces(void **test)
{
    (void)test;
    fill("");
    assert_holds(request("$JS.API.STREAM.PURGE.S", json("{'seq':39001}")), json("'purged':39000"));
    assert_true(world->pieces >= 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(expiry_is_proposed_as_pieces),
        WORLD_TEST(the_rest_of_a_purge_is_proposed_as_pieces),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
