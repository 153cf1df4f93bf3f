/* node_life_test.c - a node whose store was moved aside, until it has all that the others have. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cluster/recovery/node_life.h"
#include "cluster/recovery/quarantine_space.h"
#include "tests/lib/raft_world.h"

static struct raft_world world;

static int three_of_four(void **state)
{
    memset(&world, 0, sizeof world);
    world.late = 1;
    raft_world_open(&world, 4);
    *state = &world;
    return 0;
}
static int end(void **state)
{
    raft_world_close(*state);
    return 0;
}

static bool is_emptied(const struct node_life *life)
{
    struct quarantine on_disk = life->quarantine;
    assert_int_equal(quarantine_load(&on_disk), 0);
    return on_disk.emptied;
}

static void make_room(struct raft_world *w, struct node_life *life, uint64_t bytes)
{
    node_life_make_room(life, NULL, bytes);
    assert_true(life->cleanup.busy); /* The loop does not wait for it. */
    while (life->cleanup.busy) {
        raft_world_run(w, 10 * NS_PER_MS);
    }
}

/* As long as it counts as emptied, damage that is met ends it, and nothing heals that: the next start
 * meets it again. And what was set aside is never deleted. */
static void emptied_node_without_a_vote_is_a_member_again(void **state)
{
    struct raft_world *w = *state;
    char dir[200], command[300];
    static struct node_life life; /* a worker may still have its job when the test fails */
    life = (struct node_life){
        .env = w->env, .clustered = true, .peers = true, .phase = PHASE_REJOINING};
    snprintf(dir, sizeof dir, "%s/store", w->dir);
    mkdir(dir, 0700);
    quarantine_init(&life.quarantine, w->env, dir);
    mkdir(life.quarantine.dir, 0700);
    assert_int_equal(quarantine_give_up(&life.quarantine, NULL), 0);
    quarantine_unmark(&life.quarantine);
    raft_world_join(w, 4);
    node_life_check(&life, w->n[4].group, 4, 1);
    assert_true(is_emptied(&life));
    raft_world_run(w, 3 * NS_PER_S);
    node_life_check(&life, w->n[4].group, 4, 1);
    assert_false(is_emptied(&life));
    node_life_close(&life);
    quarantine_unguard();
    snprintf(command, sizeof command, "rm -r %s", dir);
    assert_int_equal(system(command), 0);
}

static void no_restart(void *ctx)
{
    (void)ctx;
    fail();
}

static const struct env_ops *real_ops;
static struct quarantine at_rename;

/* Reads the marks that a start would find if the process were killed at this rename. */
static int rename_and_read_marks(struct env *env, const char *from, const char *to)
{
    int rc = quarantine_load(&at_rename);
    return rc == 0 ? real_ops->rename(env, from, to) : rc;
}

/* An empty one in its place (salvage leaves one) would not fit the log, and cost the node that. */
static void state_that_made_way_for_a_copy_is_never_tried_again(void **state)
{
    struct raft_world *w = *state;
    char dir[200], command[600];
    struct node_life life = {.env = w->env,
                             .phase = PHASE_AWAITING_CHECKPOINT,
                             .restart = no_restart,
                             .boots = {.flushed = 1}};
    snprintf(dir, sizeof dir, "%s/store", w->dir);
    snprintf(command, sizeof command, "mkdir -p %s/jetstream/data && echo old >%s/jetstream/data/a",
             dir, dir);
    assert_int_equal(system(command), 0);
    quarantine_init(&life.quarantine, w->env, dir);
    make_room(w, &life, GIB(1)); /* it wouldn't be enough */
    assert_int_not_equal(quarantine_space_of(&life.quarantine, "data"), 0);
    assert_false(life.quarantine.damage == DAMAGE_DIFFERS);
    at_rename = life.quarantine;
    real_ops = w->env->ops;
    static struct env_ops watched;
    watched = *real_ops;
    watched.rename = rename_and_read_marks;
    w->env->ops = &watched;
    make_room(w, &life, 1);
    w->env->ops = real_ops;
    assert_int_equal(at_rename.damage, DAMAGE_DIFFERS);
    assert_int_equal(life.quarantine.damage, DAMAGE_DIFFERS);
    assert_int_equal(quarantine_space_of(&life.quarantine, "data"), 0);
    assert_int_equal(quarantine_load(&life.quarantine), 0);
    assert_true(life.quarantine.damage == DAMAGE_DIFFERS);
    node_life_close(&life);
    snprintf(command, sizeof command, "rm -r %s", dir);
    assert_int_equal(system(command), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(emptied_node_without_a_vote_is_a_member_again,
                                        three_of_four, end),
        cmocka_unit_test_setup_teardown(state_that_made_way_for_a_copy_is_never_tried_again,
                                        three_of_four, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
