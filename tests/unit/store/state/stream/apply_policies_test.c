/* apply_policies_test.c - votes on policies, and what survives a crash. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "store/state/common/policies.h"
#include "tests/lib/state_world.h"

#define RULE(stream, key, value)                                                                   \
    "{\"rules\":[{\"origin\":\"r\",\"account\":\"*\",\"stream\":\"" stream "\",\"set\":[{\"key\":" \
    "\"" key "\",\"value\":\"" value "\"}]}]}"
#define TIGHT RULE("S", "max_msgs", "5")
#define LOOSE RULE("S", "max_msgs", "50")
#define STREAM "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"max_msgs\":20}"

static struct state_world w;

static struct stream *the_stream(void)
{
    return state_stream(w.state, TEXT("A"), TEXT("S"));
}

static int open_world(void **test)
{
    struct writer c = {0};
    (void)test;
    state_world_open(&w);
    entry_put_level(&c, &(struct command_level){LEVEL_NEWEST});
    state_world_apply(&w, &c);
    assert_non_null(state_world_stream(&w, STREAM));
    return 0;
}

static int close_world(void **test)
{
    (void)test;
    state_world_close(&w);
    return 0;
}

/* `roles` has a letter for the nodes 1, 2 ...: v for a voter, m for another member, - for none. */
static int64_t vote(node_id node, const char *roles, const char *rules)
{
    struct writer members = {0};
    struct writer c = {0};
    for (size_t i = 0; roles[i] != '\0'; i++) {
        if (roles[i] == '-') continue;
        writer_u64(&members, i + 1);
        writer_u8(&members, roles[i] == 'v');
    }
    struct command_policies command = {node, writer_all(&members), text_of(rules)};
    entry_put_fields(&c, COMMAND_POLICIES, LEVEL_POLICIES, &command);
    state_world_apply(&w, &c);
    writer_free(&members);
    return the_stream()->config.max_msgs;
}

static void only_a_majority_of_the_voters_changes_the_policies(void **test)
{
    static const struct {
        node_id node;
        const char *roles, *rules;
        int64_t limit;
    } votes[] = {
        {1, "vvvm", TIGHT, 20}, {4, "vvvm", TIGHT, 20}, {1, "vvvm", TIGHT, 20},
        {2, "vvvm", TIGHT, 5},  {1, "vvvm", LOOSE, 5},  {2, "vvvm", LOOSE, 50},
        {3, "vvvm", TIGHT, 50}, {3, "vvvm", "{", 50},   {1, "vvvm", "", 50},
        {3, "vvvm", "", 20},    {4, "---v", TIGHT, 5},
    };
    (void)test;
    for (size_t i = 0; i < ARRAY_COUNT(votes); i++) {
        assert_int_equal(vote(votes[i].node, votes[i].roles, votes[i].rules), votes[i].limit);
        if (i % 2 == 0) state_world_flush(&w);
        uint64_t digest = state_digest(w.state);
        state_world_crash(&w);
        assert_int_equal(state_digest(w.state), digest);
        assert_int_equal(the_stream()->config.max_msgs, votes[i].limit);
        assert_int_equal(stream_config_own(&the_stream()->config).max_msgs, 20);
    }
    assert_int_equal(policies_vote_of(w.state, 2), 0);
}

static void a_star_stands_for_any_characters(void **test)
{
    static const struct {
        const char *pattern, *name;
        bool matches;
    } rows[] = {
        {"*", "S", true},       {"S*", "S", true},         {"**S**", "S", true},
        {"a*b", "aXbXb", true}, {"a*b", "aXbX", false},    {"*ab*c", "aabxac", true},
        {"S", "s", false},      {"main", "main-q", false}, {"main-q", "main", false},
    };
    struct policy_setting setting = {.key = TEXT("max_msgs"), .value = TEXT("1")};
    struct policy_rule rule = {.account = TEXT("*"), .set = &setting, .set_count = 1};
    struct policy_set set = {.rules = &rule, .count = 1};
    struct setting_refusal refusal;
    struct policy_choice choice;
    (void)test;
    assert_true(policy_setting_read(&rule, &setting, &refusal));
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        rule.stream = text_of(rows[i].pattern);
        policy_choose(&set, TEXT("A"), &(struct stream_config){.name = text_of(rows[i].name)}, NULL,
                      &choice);
        assert_int_equal(choice.digest != 0, rows[i].matches);
    }
}

/* Each piece is followed by a crash. No piece may uncover a value that was deleted. */
static void a_marker_goes_after_the_history_of_its_key(void **test)
{
    struct command_publish marker = {.subject = TEXT("s.gone"),
                                     .header = TEXT("NATS/1.0\r\nKV-Operation: DEL\r\n\r\n")};
    size_t pieces = 0;
    (void)test;
    assert_int_equal(state_world_update(&w, "{\"name\":\"S\",\"subjects\":[\"s.>\"]}"), JS_OK);
    state_world_fill(&w, the_stream(), 200, "s.gone", "s.live");
    assert_int_equal(state_world_publish(&w, the_stream(), marker), JS_OK);
    (void)vote(1, "v", RULE("S", "gannet.delete_marker_age", "1h"));
    (void)state_world_expire(&w, the_stream(), 0);
    assert_int_equal(stream_counts(the_stream()).msgs, 201);
    w.now_ns += (int64_t)NS_PER_S * 7200;
    w.allowance = 16;
    for (; store_has(the_stream()->store, 201); pieces++) {
        state_world_flush(&w);
        state_world_crash(&w);
        assert_int_not_equal(state_world_expire(&w, the_stream(), 0), 0);
    }
    assert_true(pieces > 10);
    assert_int_equal(stream_counts(the_stream()).msgs, 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_a_majority_of_the_voters_changes_the_policies,
                                        open_world, close_world),
        cmocka_unit_test(a_star_stands_for_any_characters),
        cmocka_unit_test_setup_teardown(a_marker_goes_after_the_history_of_its_key, open_world,
                                        close_world),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
