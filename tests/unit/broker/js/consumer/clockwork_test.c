/* clockwork_test.c - the pace of background removals, on a simulated clock. */
#include "broker/js/engine.h"
#include "tests/unit/broker/js/js_world.h"

#define PIECE_NS (20 * NS_PER_MS)

static unsigned pieces;

static void slow_result(void *ctx, const struct apply_result *r)
{
    world->env.now_ns += PIECE_NS;
    pieces++;
    world_result(ctx, r);
}

/* Returns the pieces that ran in the ten idle milliseconds after the first. */
static unsigned pieces_after_the_first(bool has_peer)
{
    stream("S", ",'max_age':1000000000");
    for (int i = 0; i < 20000; i++)
        (void)publish_with("S", "", "", "x");
    world_turn();
    world->has_peer = has_peer;
    world->watcher.result = slow_result;
    for (pieces = 0; pieces == 0;)
        world_wait(NS_PER_MS);
    for (int i = 0; i < 10; i++)
        world_wait(NS_PER_MS);
    unsigned soon = pieces - 1;
    world_wait(NS_PER_S);
    world->watcher.result = world_result;
    world->has_peer = false;
    assert_holds(request("$JS.API.STREAM.INFO.S", ""), json("'messages':0,"));
    return soon;
}

static void a_leader_rests_after_a_piece_for_slower_peers(void **test)
{
    (void)test;
    assert_int_equal(pieces_after_the_first(true), 0);
}

static void a_single_node_does_not_rest(void **test)
{
    (void)test;
    assert_true(pieces_after_the_first(false) >= 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(a_leader_rests_after_a_piece_for_slower_peers),
        WORLD_TEST(a_single_node_does_not_rest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
