/* read_index_test.c - when the leader answers a follower's read, and whether it needs a round. */
#include "raft/core.h"
#include "store/base/logger.h"
#include "tests/lib/raft_world.h"

static struct raft_world world;

/* Returns the leader. */
static unsigned open_world(unsigned nodes, unsigned standbys)
{
    world = (struct raft_world){.standbys = standbys};
    raft_world_open(&world, nodes);
    raft_world_wait(&world, raft_world_has_leader, "a leader");
    raft_world_propose(&world, 1, 7);
    raft_world_wait_acked(&world, 1);
    raft_world_wait(&world, raft_world_all_equal, "equal");
    return raft_world_leader(&world);
}

static int close_world(void **state)
{
    (void)state;
    raft_world_close(&world);
    return 0;
}

static bool has_read(struct raft_world *w)
{
    return w->n[w->watched].reads != 0;
}

/* Returns the number of probes that a read on the node takes. */
static unsigned probes_of_read(unsigned node)
{
    world.watched = node;
    raft_world_read(&world, node);
    raft_world_wait(&world, has_read, "the read");
    assert_int_equal(world.n[node].reads_stale, 0);
    return world.read_probes;
}

static void a_follower_among_three_voters_needs_no_round(void **state)
{
    (void)state;
    assert_int_equal(probes_of_read(open_world(3, 0) % 3 + 1), 0);
}

static void a_follower_among_four_voters_needs_a_round(void **state)
{
    (void)state;
    assert_int_not_equal(probes_of_read(open_world(4, 0) % 4 + 1), 0);
}

static void a_standby_needs_a_round(void **state)
{
    (void)state;
    (void)open_world(4, 1);
    assert_int_not_equal(probes_of_read(4), 0);
}

static void a_follower_in_a_later_term_does_not_ask_the_old_leader(void **state)
{
    (void)state;
    unsigned follower = open_world(3, 0) % 3 + 1;
    unsigned candidate = follower % 3 + 1;
    struct group *g = world.n[follower].group;
    log_term term = core_peek_term(g->raft);
    struct slice vote = rpc_encode(&(struct rpc){.type = RPC_VOTE,
                                                 .term = term + 1,
                                                 .candidate = candidate,
                                                 .index = core_peek_last(g->raft),
                                                 .index_term = term,
                                                 .flags = RPC_DISRUPT});
    group_recv(g, candidate, LANE_CONTROL, vote);
    slice_release(&vote);
    assert_int_equal(core_peek_term(g->raft), term + 1);
    raft_world_read(&world, follower);
    read_index_turn(g);
    assert_int_equal(g->reads.leader, 0);
}

static bool leader_has_first_batch(struct raft_world *w)
{
    return group_peer(w->n[raft_world_leader(w)].group, w->watched)->ask.first_batch != 0;
}

/* A follower sends the first batch of its start, and connects again. Returns that follower. */
static unsigned reconnect_after_first_batch(unsigned leader)
{
    unsigned follower = world.watched = leader == 2 ? 3 : 2;
    raft_world_propose(&world, follower, 8);
    raft_world_wait(&world, leader_has_first_batch, "the batch");
    raft_world_part(&world, leader, follower, true);
    raft_world_part(&world, leader, follower, false);
    return follower;
}

static void a_read_after_a_reconnect_waits_for_an_uncommitted_first_batch(void **state)
{
    (void)state;
    unsigned leader = open_world(3, 0);
    for (unsigned i = 1; i <= 3; i++)
        world.n[i].hangs = i != leader;
    unsigned follower = reconnect_after_first_batch(leader);
    raft_world_read(&world, follower);
    raft_world_run(&world, 50 * NS_PER_MS);
    assert_int_equal(world.n[follower].reads, 0);
    for (unsigned i = 1; i <= 3; i++)
        world.n[i].hangs = false;
    raft_world_wait(&world, has_read, "the read");
    assert_int_equal(world.n[follower].toy.count, 2);
}

static void a_paused_leader_answers_after_a_reconnect_and_applies_the_batch_later(void **state)
{
    (void)state;
    unsigned leader = open_world(3, 0);
    propose_pause(world.n[leader].group, true);
    unsigned follower = reconnect_after_first_batch(leader);
    (void)probes_of_read(follower);
    propose_pause(world.n[leader].group, false);
    raft_world_wait_acked(&world, 2);
    raft_world_wait(&world, raft_world_all_equal, "equal");
    assert_int_equal(world.n[follower].toy.count, 2);
}

static void discard_line(enum logger_level level, const char *line)
{
    (void)level;
    (void)line;
}

int main(void)
{
    logger_redirect(discard_line);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_follower_among_three_voters_needs_no_round, close_world),
        cmocka_unit_test_teardown(a_follower_among_four_voters_needs_a_round, close_world),
        cmocka_unit_test_teardown(a_standby_needs_a_round, close_world),
        cmocka_unit_test_teardown(a_follower_in_a_later_term_does_not_ask_the_old_leader,
                                  close_world),
        cmocka_unit_test_teardown(a_read_after_a_reconnect_waits_for_an_uncommitted_first_batch,
                                  close_world),
        cmocka_unit_test_teardown(
            a_paused_leader_answers_after_a_reconnect_and_applies_the_batch_later, close_world),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
