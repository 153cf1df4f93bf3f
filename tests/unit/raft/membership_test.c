/* membership_test.c - what a leader does next about its members; then whole groups that grow, lose
 * a disk and shrink. */
#include <string.h>

#include "raft/core.h"
#include "store/base/err.h"
#include "tests/lib/raft_world.h"

/* ---- the decision ---- */

/* A member: name and role letter (V voter, s standby, p spare), then: * self, + live, g gone, l leaving, r ready,
 * R remote. A candidate has role c. Ids are 1, 2, ... in order. */
struct next_case {
    const char *what;
    const char *who[9];
    const char *unwanted; /* name; NULL: nobody; "-": nobody, and nothing changes any more */
    enum membership_step step;
    node_id id;
};
/* clang-format off */
static const struct next_case next_cases[] = {
    {"nothing to do", {"aV*", "bV+", "cV+"}, NULL, MEMBERSHIP_NONE, 0},
    {"a new node is added", {"aV*", "bV+", "cV+", "dc+"}, NULL, MEMBERSHIP_ADD, 4},
    {"a remote node replaces no voter", {"aV*", "bV+", "cV", "ds+rR"}, NULL, MEMBERSHIP_NONE, 0},
    {"nor makes five", {"aV*", "bV+", "cV+", "ds+r", "es+rR"}, NULL, MEMBERSHIP_NONE, 0},
    {"a remote node keeps its place", {"aV*", "bV+", "cV+", "dV+", "eV+", "fs+", "gs+", "hsgR", "ic+"}, NULL, MEMBERSHIP_NONE, 0},
    {"a standby votes before a remote voter stops", {"aV*R", "bs+r"}, NULL, MEMBERSHIP_PROMOTE, 2},
    {"a remote leader hands over", {"aV*R", "bV+"}, NULL, MEMBERSHIP_HAND_OVER, 1},
    {"a remote voter loses its vote", {"aV*", "bV+", "cV+", "dV+R"}, NULL, MEMBERSHIP_DEMOTE, 4},
    {"a spare gets the log", {"aV*", "bp+"}, NULL, MEMBERSHIP_STANDBY, 2},
    {"but only when it is there", {"aV*", "bp"}, NULL, MEMBERSHIP_NONE, 0},
    {"one standby doesn't make two voters of one", {"aV*", "bs+r"}, NULL, MEMBERSHIP_NONE, 0},
    {"two make three", {"aV*", "bs+r", "cs+r"}, NULL, MEMBERSHIP_PROMOTE, 2},
    {"the second follows", {"aV*", "bV+", "cs+r"}, NULL, MEMBERSHIP_PROMOTE, 3},
    {"not before both have caught up", {"aV*", "bs+r", "cs+"}, NULL, MEMBERSHIP_NONE, 0},
    {"nor while one is away", {"aV*", "bs+r", "csr"}, NULL, MEMBERSHIP_NONE, 0},
    {"three and one stay three", {"aV*", "bV+", "cV+", "ds+r"}, NULL, MEMBERSHIP_NONE, 0},
    {"a standby gets the vote of who is away", {"aV*", "bV+", "cV", "ds+r"}, NULL, MEMBERSHIP_PROMOTE, 4},
    {"who loses it then", {"aV*", "bV+", "cV", "dV+"}, NULL, MEMBERSHIP_DEMOTE, 3},
    {"also of two, who are fewer than they were", {"aV*", "bV+", "cs", "ds+r"}, NULL, MEMBERSHIP_PROMOTE, 4},
    {"not before it has caught up", {"aV*", "bV+", "cV", "ds+"}, NULL, MEMBERSHIP_NONE, 0},
    {"one of five is away", {"aV*", "bV+", "cV+", "dV", "eV+", "fs+r"}, NULL, MEMBERSHIP_DEMOTE, 4},
    {"one of four is away", {"aV*", "bV+", "cV+", "dV"}, NULL, MEMBERSHIP_DEMOTE, 4},
    {"two of five are away", {"aV*", "bV+", "cV+", "dV", "eVg"}, NULL, MEMBERSHIP_NONE, 0},
    {"two of five are gone", {"aV*", "bV+", "cV+", "dVg", "eVg"}, NULL, MEMBERSHIP_DEMOTE, 5},
    {"one of five leaves", {"aV*", "bV+", "cV+", "dV+", "eV+l"}, NULL, MEMBERSHIP_NONE, 0},
    {"two of five leave", {"aV*", "bV+", "cV+", "dV+l", "eV+l"}, NULL, MEMBERSHIP_DEMOTE, 5},
    {"the second follows, and the first stays a standby", {"aV*", "bV+", "cV+", "dV+l", "es+rl"}, NULL, MEMBERSHIP_DEMOTE, 4},
    {"of three that leave, one that is down is first", {"aV*", "bV+", "cVl", "dV+l", "eV+l"}, NULL, MEMBERSHIP_DEMOTE, 3},
    {"the leader is one of the two", {"aV*l", "bV+", "cV+", "dV+", "eVl"}, NULL, MEMBERSHIP_DEMOTE, 5},
    {"not a voter that the majority needs", {"aV*", "bV", "cV", "dV+l", "eV+l"}, NULL, MEMBERSHIP_NONE, 0},
    {"the whole cluster stops", {"aV*", "bV+l", "cV+l", "dV+l", "eV+l"}, NULL, MEMBERSHIP_NONE, 0},
    {"one of three leaves", {"aV*", "bV+", "cV+l"}, NULL, MEMBERSHIP_NONE, 0},
    {"two of three are gone", {"aV*", "bVg", "cVg"}, NULL, MEMBERSHIP_NONE, 0},
    {"three and two are five", {"aV*", "bV+", "cV+", "ds+r", "es+r"}, NULL, MEMBERSHIP_PROMOTE, 4},
    {"five is all", {"aV*", "bV+", "cV+", "dV+", "eV+", "fs+r", "gs+r"}, NULL, MEMBERSHIP_NONE, 0},
    {"a lost disk: what it was goes first", {"aV*", "bV+", "cV", "cc+"}, NULL, MEMBERSHIP_REMOVE, 3},
    {"then it is added", {"aV*", "bV+", "cc+"}, NULL, MEMBERSHIP_ADD, 3},
    {"and promoted", {"aV*", "bV+", "cs+r"}, NULL, MEMBERSHIP_PROMOTE, 3},
    {"not while two would be left with one at work", {"aV*", "bV", "cV", "cc+"}, NULL, MEMBERSHIP_NONE, 0},
    {"nor while the old one is heard", {"aV*", "bV+", "cV+", "cc+"}, NULL, MEMBERSHIP_NONE, 0},
    {"a standby that lost its disk, too", {"aV*", "bs", "bc+"}, NULL, MEMBERSHIP_REMOVE, 2},
    {"by command", {"aV*", "bV+", "cV"}, "c", MEMBERSHIP_REMOVE, 3},
    {"by command, one that works", {"aV*", "bV+", "cV+"}, "c", MEMBERSHIP_REMOVE, 3},
    {"not the one that is needed", {"aV*", "bV", "cV+"}, "c", MEMBERSHIP_NONE, 0},
    {"the leader hands over first", {"aV*", "bV+", "cV+"}, "a", MEMBERSHIP_HAND_OVER, 1},
    {"the only voter stays", {"aV*", "bs+r"}, "a", MEMBERSHIP_NONE, 0},
    {"four are as good as three", {"aV*", "bV+", "cV+", "dV+"}, "-", MEMBERSHIP_DEMOTE, 4},
    {"the dead one first", {"aV*", "bV", "cV+", "dV+"}, "-", MEMBERSHIP_DEMOTE, 2},
    {"not while a fifth may come", {"aV*", "bV+", "cV+", "dV+"}, NULL, MEMBERSHIP_NONE, 0},
    {"who comes is welcome", {"aV*", "bV+", "cV+", "dV+", "es+r"}, "-", MEMBERSHIP_PROMOTE, 5},
    {"nor while it catches up", {"aV*", "bV+", "cV+", "dV+", "es+"}, "-", MEMBERSHIP_NONE, 0},
    {"not where no majority would be left", {"aV*", "bV", "cV", "dV"}, "-", MEMBERSHIP_NONE, 0},
    {"two have two copies", {"aV*", "bV+"}, "-", MEMBERSHIP_NONE, 0},
    {"three stay", {"aV*", "bV+", "cV+"}, "-", MEMBERSHIP_NONE, 0},
    {"no room for a ninth", {"aV*", "bV+", "cV+", "ds+", "es+", "fs+", "gs+", "hs+", "ic+"}, NULL, MEMBERSHIP_NONE, 0},
    {"but for one that is gone", {"aV*", "bV+", "cV+", "ds+", "es+", "fs", "gsg", "hs+", "ic+"}, NULL, MEMBERSHIP_REMOVE, 7},
};
/* clang-format on */

static void one_of(const char *text, node_id id, struct membership_one *out, char name[2])
{
    name[0] = text[0];
    *out = (struct membership_one){.id = id,
                                   .name = name,
                                   .self = strchr(text + 2, '*') != NULL,
                                   .live = strchr(text + 2, '+') != NULL,
                                   .gone = strchr(text + 2, 'g') != NULL,
                                   .leaving = strchr(text + 2, 'l') != NULL,
                                   .ready = strchr(text + 2, 'r') != NULL,
                                   .remote = strchr(text + 2, 'R') != NULL};
    out->role = text[1] == 'V' ? CORE_VOTER : text[1] == 's' ? CORE_STANDBY : CORE_SPARE;
}

static void the_next_step_leaves_a_majority_at_work(void **state)
{
    (void)state;
    for (const struct next_case *c = next_cases; c < ARRAY_END(next_cases); c++) {
        struct membership_view v = {.settled = c->unwanted != NULL && c->unwanted[0] == '-'};
        static char names[9][2];
        for (size_t k = 0; k < ARRAY_COUNT(c->who) && c->who[k] != NULL; k++) {
            bool candidate = c->who[k][1] == 'c';
            struct membership_one *to =
                candidate ? &v.candidates[v.candidates_count++] : &v.members[v.count++];
            one_of(c->who[k], k + 1, to, names[k]);
            if (c->unwanted != NULL && c->unwanted[0] == c->who[k][0]) v.unwanted = k + 1;
        }
        struct membership_move got = membership_next(&v);
        if (got.step != c->step || got.id != c->id)
            fail_msg("%s: step %d for %d", c->what, (int)got.step, (int)got.id);
    }
}

/* ---- groups ---- */

static struct raft_world world;

static int open(void **state, unsigned nodes, unsigned late)
{
    memset(&world, 0, sizeof world);
    world.late = late;
    raft_world_open(&world, nodes);
    *state = &world;
    return 0;
}
static int three_of_five(void **state)
{
    return open(state, 5, 2);
}
static int one_of_three(void **state)
{
    return open(state, 3, 2);
}
static int three_of_four(void **state)
{
    return open(state, 4, 1);
}
static int three(void **state)
{
    return open(state, 3, 0);
}
static int five(void **state)
{
    memset(&world, 0, sizeof world);
    world.absent_ns = 10 * NS_PER_S;
    raft_world_open(&world, 5);
    *state = &world;
    return 0;
}
static int end(void **state)
{
    raft_world_close(*state);
    return 0;
}

static size_t voters(struct raft_world *w)
{
    struct group_member m[16];
    unsigned leader = raft_world_leader(w);
    size_t count = leader == 0 ? 0 : group_members(w->n[leader].group, m, 16), found = 0;
    for (size_t k = 0; k < count; k++)
        found += m[k].voter;
    return found;
}
static bool as_many_voters(struct raft_world *w)
{
    return voters(w) == w->watched;
}
static void wait_voters(struct raft_world *w, unsigned count)
{
    w->watched = count;
    raft_world_wait(w, as_many_voters, "so many voters");
}
static bool acked(struct raft_world *w)
{
    unsigned total = 0;
    for (unsigned k = 1; k <= w->nodes; k++)
        total += w->n[k].acked;
    return total >= w->watched;
}
static void work(struct raft_world *w, unsigned id, unsigned count)
{
    unsigned before = 0;
    for (unsigned k = 1; k <= w->nodes; k++)
        before += w->n[k].acked;
    for (unsigned k = 0; k < count; k++)
        raft_world_propose(w, id, k);
    w->watched = before + count;
    raft_world_wait(w, acked, "acknowledged");
}

static void one_grows_to_three(void **state)
{
    struct raft_world *w = *state;
    raft_world_wait(w, raft_world_has_leader, "leads");
    work(w, 1, 100);
    raft_world_join(w, 2);
    raft_world_run(w, 3 * NS_PER_S);
    assert_int_equal(voters(w), 1); /* two voters survive nothing */
    work(w, 2, 10);                 /* a standby's clients are served */
    raft_world_join(w, 3);
    wait_voters(w, 3);
    raft_world_stop(w, 1);
    work(w, 3, 10);
}

static void three_grow_to_five(void **state)
{
    struct raft_world *w = *state;
    work(w, 1, 100);
    raft_world_join(w, 4);
    raft_world_join(w, 5);
    wait_voters(w, 5);
    raft_world_stop(w, 1);
    raft_world_stop(w, 2);
    work(w, 5, 10);
}

static void an_emptied_node_becomes_a_voter_again(void **state)
{
    struct raft_world *w = *state;
    work(w, 1, 100);
    raft_world_stop(w, 3);
    work(w, 1, 100);
    raft_world_empty(w, 3);
    raft_world_join(w, 3);
    wait_voters(w, 2); /* what it was is removed */
    work(w, 3, 10);
    wait_voters(w, 3);
    raft_world_wait(w, raft_world_all_equal, "equal");
    raft_world_stop(w, 2);
    work(w, 3, 10);
}

static void five_without_one_become_three(void **state)
{
    struct raft_world *w = *state;
    work(w, 1, 10);
    unsigned leader = raft_world_leader(w), gone = leader == 5 ? 4 : 5;
    raft_world_stop(w, gone);
    assert_int_equal(group_member_remove(w->n[leader].group, gone), 0);
    wait_voters(w, 4);
    wait_voters(w, 3);
    raft_world_wait(w, raft_world_all_equal, "the standby gets the log");
    work(w, leader, 10);
    raft_world_empty(w, gone);
    raft_world_join(w, gone);
    wait_voters(w, 5);
}

static bool fourth_votes(struct raft_world *w)
{
    struct group_member m[16];
    unsigned leader = raft_world_leader(w);
    size_t count = leader == 0 ? 0 : group_members(w->n[leader].group, m, 16);
    for (size_t k = 0; k < count; k++) {
        if (m[k].id == w->n[4].id && m[k].voter) return voters(w) == 3;
    }
    return false;
}

static void four_survive_one_after_the_other(void **state)
{
    struct raft_world *w = *state;
    work(w, 1, 10);
    raft_world_join(w, 4);
    raft_world_run(w, 4 * NS_PER_S);
    assert_int_equal(voters(w), 3);
    unsigned leader = raft_world_leader(w), gone = leader % 3 + 1, next = gone % 3 + 1;
    raft_world_stop(w, gone);
    raft_world_wait(w, fourth_votes, "the standby votes");
    raft_world_stop(w, next);
    work(w, leader, 10);
}

static void three_who_stay_of_five_have_the_votes(void **state)
{
    struct raft_world *w = *state;
    work(w, 1, 10);
    unsigned leader = raft_world_leader(w), at = leader;
    unsigned gone[3];
    for (unsigned k = 0; k < 3; k++)
        gone[k] = at = at % 5 + 1;
    raft_world_stop(w, gone[0]);
    raft_world_stop(w, gone[1]);
    raft_world_run(w, w->absent_ns);
    wait_voters(w, 3);
    raft_world_stop(w, gone[2]);
    work(w, leader, 10);
    for (unsigned k = 0; k < 3; k++)
        raft_world_start(w, gone[k]);
    wait_voters(w, 5);
}

static bool removed(struct raft_world *w)
{
    return group_removed(w->n[w->watched].group) != 0;
}

static void a_removed_member_is_told_and_stays_out(void **state)
{
    struct raft_world *w = *state;
    work(w, 1, 10);
    unsigned leader = raft_world_leader(w), victim = leader == 1 ? 2 : 1;
    assert_int_equal(group_member_remove(w->n[victim].group, leader), E_NOTLEADER);
    assert_int_equal(group_member_remove(w->n[leader].group, 77), E_NOTFOUND);
    assert_int_equal(group_member_remove(w->n[leader].group, victim), 0);
    w->watched = victim;
    raft_world_wait(w, removed, "told");
    raft_world_run(w, 2 * NS_PER_S);
    assert_int_equal(voters(w), 2);
    assert_int_equal(raft_world_leader(w), leader);
    raft_world_stop(w, victim);
    raft_world_start(w, victim);
    w->watched = victim;
    raft_world_wait(w, removed, "told again after a start");
}

static void a_removed_leader_hands_over_first(void **state)
{
    struct raft_world *w = *state;
    work(w, 1, 10);
    unsigned leader = raft_world_leader(w);
    assert_int_equal(group_member_remove(w->n[leader].group, w->n[leader].id), 0);
    raft_world_run(w, NS_PER_S);
    raft_world_wait(w, raft_world_has_leader, "leads");
    unsigned next = raft_world_leader(w);
    assert_int_not_equal(next, leader);
    assert_int_equal(group_member_remove(w->n[next].group, w->n[leader].id), 0);
    w->watched = leader;
    raft_world_wait(w, removed, "told");
    work(w, next, 10);
}

static int three_impatient(void **state)
{
    memset(&world, 0, sizeof world);
    world.absent_ns = 500 * NS_PER_MS;
    raft_world_open(&world, 3);
    *state = &world;
    return 0;
}

static void who_is_gone_and_not_named_is_removed(void **state)
{
    struct raft_world *w = *state;
    work(w, 1, 10);
    unsigned leader = raft_world_leader(w), gone = leader % 3 + 1, other = gone % 3 + 1;
    group_absent(w->n[leader].group, w->n[gone].id);
    group_absent(w->n[other].group, w->n[gone].id);
    raft_world_run(w, NS_PER_S);
    assert_int_equal(voters(w), 3); /* it is there */
    raft_world_stop(w, gone);
    group_absent(w->n[other].group, 0);
    group_absent(w->n[leader].group, 0);
    raft_world_run(w, 4 * NS_PER_S);
    group_absent(w->n[other].group, w->n[gone].id);
    raft_world_run(w, NS_PER_S);
    assert_int_equal(voters(w), 3); /* one config alone says nothing */
    group_absent(w->n[raft_world_leader(w)].group, w->n[gone].id);
    group_absent(w->n[leader].group, w->n[gone].id);
    wait_voters(w, 2);
    work(w, other, 10);
}

static void a_lost_disk_is_forgotten_in_time(void **state)
{
    struct raft_world *w = *state;
    work(w, 1, 10);
    raft_world_stop(w, 3);
    raft_world_empty(w, 3);
    raft_world_join(w, 3);
    wait_voters(w, 2);
    wait_voters(w, 3);
    raft_world_run(w, 2 * NS_PER_S);
    assert_null(group_peer(w->n[1].group, 3));
    assert_non_null(group_peer(w->n[1].group, w->n[3].id));
}

/* Node 1 leads, and hasn't committed anything of its term. */
static bool leads_bare(struct raft_world *w)
{
    const struct raft *r = w->n[1].group->raft;
    return core_peek_leads(r) && core_peek_term_at(r, core_peek_commit(r)) != core_peek_term(r);
}
/* Of its own: an earlier leader may have left one. */
static unsigned changes_uncommitted(struct raft_world *w)
{
    const struct raft *r = w->n[1].group->raft;
    unsigned count = 0;
    for (log_index i = core_peek_commit(r) + 1; i <= core_peek_last(r); i++)
        count +=
            core_peek_type_at(r, i) == LOG_CHANGE && core_peek_term_at(r, i) == core_peek_term(r);
    return count;
}

/* The configuration that it found may be one that never was committed, and won't be: with a change
 * of its own behind it two leaders could have majorities without a node in common. */
static void a_new_leader_first_commits_an_entry_of_its_term(void **state)
{
    struct raft_world *w = *state;
    raft_world_wait(w, raft_world_has_leader, "leads");
    raft_world_stop(w, 2);
    work(w, 1, 10);
    raft_world_stop(w, 3);
    raft_world_run(w, 700 * NS_PER_MS); /* nobody leads any more */
    raft_world_join(w, 4);
    raft_world_run(w, 700 * NS_PER_MS); /* it asks */
    raft_world_start(w, 2);             /* behind: only node 1 can */
    raft_world_wait(w, leads_bare, "leads without an entry of its own");
    raft_world_part(w, 1, 2, true);
    raft_world_run(w, 250 * NS_PER_MS);
    assert_int_equal(changes_uncommitted(w), 0);
}

static bool waits(struct raft_world *w, unsigned id)
{
    struct group_member m[16];
    size_t count = group_members(w->n[id].group, m, 16);
    for (size_t k = 0; k < count; k++) {
        if (m[k].id == w->n[id].id) return m[k].waits;
    }
    return true;
}

/* Two of five lost their votes, and one of them never comes back: the other one waits for nothing. */
static void who_comes_back_alone_waits_for_no_vote(void **state)
{
    struct raft_world *w = *state;
    work(w, 1, 10);
    unsigned leader = raft_world_leader(w), back = leader % 5 + 1;
    raft_world_stop(w, back);
    raft_world_stop(w, back % 5 + 1);
    raft_world_run(w, w->absent_ns);
    wait_voters(w, 3);
    raft_world_start(w, back);
    raft_world_run(w, 8 * NS_PER_S);
    assert_true(raft_world_all_equal(w));
    assert_false(waits(w, back));
}

static size_t waiting_voters(struct raft_world *w)
{
    struct group_member m[16];
    size_t count = group_members(w->n[raft_world_leader(w)].group, m, 16);
    size_t found = 0;
    for (size_t k = 0; k < count; k++)
        found += m[k].voter && m[k].waits;
    return found;
}

static bool three_voters_and_none_waits(struct raft_world *w)
{
    return voters(w) == 3 && waiting_voters(w) == 0;
}

/* An operator who sees three current voters may stop the leader. */
static void a_new_voter_waits_until_its_vote_is_committed(void **state)
{
    struct raft_world *w = *state;
    work(w, 1, 10);
    w->delay_ns = 50 * NS_PER_MS;
    raft_world_join(w, 2);
    raft_world_join(w, 3);
    wait_voters(w, 3);
    assert_true(core_peek_change_pending(w->n[1].group->raft));
    assert_int_equal(waiting_voters(w), 1);
    raft_world_wait(w, three_voters_and_none_waits, "the commit of the promotion");
}

static bool changes(struct raft_world *w)
{
    return voters(w) != 3;
}

/* One starts again, another one is lost for good while the standby takes over: three of four are
 * there. */
static void a_second_loss_at_that_moment_stops_nothing_for_ever(void **state)
{
    struct raft_world *w = *state;
    work(w, 1, 10);
    raft_world_join(w, 4);
    raft_world_run(w, 4 * NS_PER_S);
    unsigned leader = raft_world_leader(w), gone = leader % 3 + 1, lost = gone % 3 + 1;
    raft_world_stop(w, gone);
    raft_world_wait(w, changes, "the standby takes over");
    raft_world_stop(w, lost);
    raft_world_start(w, gone);
    raft_world_wait(w, raft_world_has_leader, "leads");
    work(w, gone, 10);
}

/* Its machine lost its power: no kernel says so to the others. */
static void fall_silent(struct raft_world *w, unsigned id)
{
    for (unsigned k = 1; k <= w->nodes; k++)
        w->cut[id][k] = w->cut[k][id] = true;
}

/* Half a second later the standby's does, too, which still looks alive when the voter is missed. Two of
 * three voters are there. */
static void a_standby_that_died_unnoticed_gets_no_vote(void **state)
{
    struct raft_world *w = *state;
    work(w, 1, 10);
    raft_world_join(w, 4);
    raft_world_run(w, 4 * NS_PER_S);
    unsigned leader = raft_world_leader(w);
    fall_silent(w, leader % 3 + 1);
    raft_world_run(w, 500 * NS_PER_MS);
    fall_silent(w, 4);
    raft_world_run(w, 2 * NS_PER_S);
    work(w, leader, 10);
}

static bool fifth_is_member(struct raft_world *w)
{
    struct group_member m[16];
    unsigned leader = raft_world_leader(w);
    size_t count = leader == 0 ? 0 : group_members(w->n[leader].group, m, 16);
    for (size_t k = 0; k < count; k++) {
        if (m[k].id == w->n[5].id) return true;
    }
    return false;
}

static void a_standby_whose_disk_hangs_stops_nobody(void **state)
{
    struct raft_world *w = *state;
    work(w, 1, 10);
    raft_world_join(w, 4);
    raft_world_run(w, 4 * NS_PER_S);
    unsigned leader = raft_world_leader(w);
    w->n[4].hangs = true;
    raft_world_stop(w, leader % 3 + 1);
    raft_world_join(w, 5);
    raft_world_wait(w, fifth_is_member, "the fifth joins");
    work(w, leader, 10);
}

static void nobody_is_removed_whom_one_with_a_hanging_disk_needs(void **state)
{
    struct raft_world *w = *state;
    work(w, 1, 10);
    unsigned leader = raft_world_leader(w), unwanted = leader % 3 + 1;
    w->n[unwanted % 3 + 1].hangs = true;
    assert_int_equal(group_member_remove(w->n[leader].group, w->n[unwanted].id), 0);
    raft_world_run(w, 1 * NS_PER_S);
    work(w, leader, 10);
    w->n[unwanted % 3 + 1].hangs = false;
    wait_voters(w, 2);
}

static bool third_is_near(struct raft_world *w)
{
    const struct peer *p = group_peer(w->n[1].group, 3);
    return p != NULL && p->member.near_since.ns != 0;
}

/* One grows to three, and one of the new ones dies just before it would get its vote. */
static void one_that_grows_survives_the_loss_of_another(void **state)
{
    struct raft_world *w = *state;
    work(w, 1, 10);
    raft_world_join(w, 2);
    raft_world_run(w, 3 * NS_PER_S);
    raft_world_join(w, 3);
    raft_world_wait(w, third_is_near, "has the log");
    raft_world_run(w, 1500 * NS_PER_MS);
    fall_silent(w, 2);
    raft_world_run(w, 2 * NS_PER_S);
    work(w, 1, 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_next_step_leaves_a_majority_at_work),
        cmocka_unit_test_setup_teardown(a_new_leader_first_commits_an_entry_of_its_term,
                                        three_of_four, end),
        cmocka_unit_test_setup_teardown(who_is_gone_and_not_named_is_removed, three_impatient, end),
        cmocka_unit_test_setup_teardown(a_lost_disk_is_forgotten_in_time, three_impatient, end),
        cmocka_unit_test_setup_teardown(one_grows_to_three, one_of_three, end),
        cmocka_unit_test_setup_teardown(three_grow_to_five, three_of_five, end),
        cmocka_unit_test_setup_teardown(an_emptied_node_becomes_a_voter_again, three, end),
        cmocka_unit_test_setup_teardown(five_without_one_become_three, five, end),
        cmocka_unit_test_setup_teardown(four_survive_one_after_the_other, three_of_four, end),
        cmocka_unit_test_setup_teardown(three_who_stay_of_five_have_the_votes, five, end),
        cmocka_unit_test_setup_teardown(who_comes_back_alone_waits_for_no_vote, five, end),
        cmocka_unit_test_setup_teardown(a_new_voter_waits_until_its_vote_is_committed, one_of_three,
                                        end),
        cmocka_unit_test_setup_teardown(a_second_loss_at_that_moment_stops_nothing_for_ever,
                                        three_of_four, end),
        cmocka_unit_test_setup_teardown(a_standby_that_died_unnoticed_gets_no_vote, three_of_four,
                                        end),
        cmocka_unit_test_setup_teardown(nobody_is_removed_whom_one_with_a_hanging_disk_needs, three,
                                        end),
        cmocka_unit_test_setup_teardown(a_standby_whose_disk_hangs_stops_nobody, three_of_five,
                                        end),
        cmocka_unit_test_setup_teardown(one_that_grows_survives_the_loss_of_another, one_of_three,
                                        end),
        cmocka_unit_test_setup_teardown(a_removed_member_is_told_and_stays_out, three, end),
        cmocka_unit_test_setup_teardown(a_removed_leader_hands_over_first, three, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
