/* pieces_test.c - bulk work waits for a peer that is behind, but not for ever. */
#include <string.h>

#include "raft/core.h"
#include "tests/lib/raft_world.h"

#define PIECES 10

static struct raft_world world;
static unsigned proposer, slow;

/* The proposer is a follower, and the other follower applies nothing until it is told to. */
static int start(void **state)
{
    struct raft_world *w = *state = memset(&world, 0, sizeof world);
    raft_world_open(w, 3);
    raft_world_wait(w, raft_world_has_leader, "a leader");
    raft_world_wait(w, raft_world_all_equal, "equal");
    proposer = raft_world_leader(w) % 3 + 1;
    slow = proposer % 3 + 1;
    w->n[slow].toy.refuse = 1;
    for (unsigned i = 0; i < PIECES; i++)
        raft_world_propose_piece(w, proposer, i);
    assert_in_range(w->n[proposer].group->propose.writer.bytes_max, 1, KIB(8));
    return 0;
}

static int end(void **state)
{
    raft_world_close(*state);
    return 0;
}

static bool proposer_waits(struct raft_world *w)
{
    return w->n[proposer].group->pieces.waits;
}

static bool slow_peer_is_left_out(struct raft_world *w)
{
    return group_peer(w->n[proposer].group, w->n[slow].id)->pieces.left_out;
}

static void pieces_wait_for_a_peer_and_other_commands_pass(void **state)
{
    struct raft_world *w = *state;
    raft_world_wait(w, proposer_waits, "waits");
    w->n[proposer].group->pieces.credit_ns = 3600 * NS_PER_S;
    assert_int_equal(w->n[proposer].acked, 2);
    raft_world_propose(w, proposer, 77);
    raft_world_wait_acked(w, 3);
    raft_world_run(w, 50 * NS_PER_MS);
    assert_int_equal(w->n[proposer].acked, 3);
    assert_int_equal(w->n[proposer].last_result, 77);
    group_sm_ready(w->n[slow].group);
    raft_world_wait_acked(w, PIECES + 1);
    assert_int_equal(w->n[proposer].last_result, PIECES - 1);
}

static void a_stuck_peer_is_left_out_until_it_has_caught_up(void **state)
{
    struct raft_world *w = *state;
    raft_world_wait_acked(w, PIECES);
    assert_true(slow_peer_is_left_out(w));
    group_sm_ready(w->n[slow].group);
    raft_world_wait(w, raft_world_all_equal, "equal");
    raft_world_run(w, 200 * NS_PER_MS);
    w->n[slow].toy.refuse = 1;
    for (unsigned i = 0; i < PIECES; i++)
        raft_world_propose_piece(w, proposer, i);
    raft_world_wait(w, proposer_waits, "waits again");
    assert_int_equal(w->n[proposer].acked, PIECES + 2);
}

static void a_peer_that_is_down_is_not_waited_for(void **state)
{
    struct raft_world *w = *state;
    raft_world_wait(w, proposer_waits, "waits");
    w->n[proposer].group->pieces.credit_ns = 3600 * NS_PER_S;
    raft_world_stop(w, slow);
    raft_world_wait_acked(w, PIECES);
    assert_int_equal(w->n[proposer].toy.count, PIECES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(pieces_wait_for_a_peer_and_other_commands_pass, start, end),
        cmocka_unit_test_setup_teardown(a_stuck_peer_is_left_out_until_it_has_caught_up, start,
                                        end),
        cmocka_unit_test_setup_teardown(a_peer_that_is_down_is_not_waited_for, start, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
