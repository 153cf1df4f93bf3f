/* election_test.c - elections that need the votes of nodes that have just started. */
#include "tests/lib/raft_world.h"

#define ROUNDS 6

static struct raft_world world;

static int three(void **state)
{
    world = (struct raft_world){.voter_wait_ns = 3600 * NS_PER_S};
    raft_world_open(&world, 3);
    *state = &world;
    return 0;
}

static int end(void **state)
{
    raft_world_close(*state);
    return 0;
}

/* Returns the leader, once all nodes have its entries and have had a tick to notice that. */
static unsigned settle(struct raft_world *w)
{
    raft_world_wait(w, raft_world_has_leader, "a leader");
    raft_world_wait(w, raft_world_all_equal, "the same on all nodes");
    raft_world_run(w, 200 * NS_PER_MS);
    raft_world_wait(w, raft_world_has_leader, "a leader");
    return raft_world_leader(w);
}

/* To the others, an entry of the leader alone looks like one that a restored node has forgotten. */
static void a_stale_running_node_does_not_outvote_the_newest_log(void **state)
{
    struct raft_world *w = *state;
    for (unsigned round = 0; round < ROUNDS; round++) {
        unsigned newest = settle(w);
        unsigned stale = (newest + round % 2) % 3 + 1, restored = 6 - newest - stale;
        raft_world_part(w, newest, stale, true);
        raft_world_stop(w, restored);
        raft_world_propose(w, newest, round);
        raft_world_run(w, NS_PER_S);
        raft_world_stop(w, newest);
        raft_world_start(w, restored);
        raft_world_start(w, newest);
        raft_world_part(w, newest, stale, false);
        raft_world_wait(w, raft_world_has_leader, "a leader");
        assert_int_equal(raft_world_leader(w), newest);
    }
}

static bool another_leads(struct raft_world *w)
{
    return raft_world_has_leader(w) && raft_world_leader(w) != w->watched;
}

static void a_connected_voter_that_is_silent_does_not_prevent_an_election(void **state)
{
    struct raft_world *w = *state;
    w->watched = settle(w);
    unsigned restarted = w->watched % 3 + 1;
    raft_world_stop(w, restarted);
    raft_world_start(w, restarted);
    for (unsigned k = 1; k <= w->nodes; k++)
        w->cut[w->watched][k] = w->cut[k][w->watched] = true;
    raft_world_wait(w, another_leads, "a new leader");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, three, end)
        T(a_stale_running_node_does_not_outvote_the_newest_log),
        T(a_connected_voter_that_is_silent_does_not_prevent_an_election),
#undef T
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
