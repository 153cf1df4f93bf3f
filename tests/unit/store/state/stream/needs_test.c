/* needs_test.c - apply's waits for the store end, and cost no more than the command's own work. */
#include <stdio.h>

#include "tests/unit/store/state/paged/replica_pair.h"

#define SUBJECTS 5000
#define PAUSES_MAX 100

static struct stream *many_subjects(const char *config, const char *worker)
{
    struct stream *s = stream(config);
    if (worker != NULL) (void)consumer(s, worker);
    for (unsigned i = 0; i < SUBJECTS; i++) {
        char subject[32];
        (void)snprintf(subject, sizeof subject, "s.k%u.x", i);
        (void)state_world_put(&w, s, subject, "x");
    }
    return s;
}

/* Lets the small replica apply the newest entry. Returns the work that it took. */
static uint64_t apply_newest(void)
{
    struct store_at at = {w.last, 1};
    uint64_t before = state_work(small.state);
    small.entries[++small.last] = slice_ref(w.entries[w.last]);
    state_wait_for_disk(small.state, true);
    for (unsigned pauses = 0; !state_apply_some(small.state, at, w.entries[w.last], UINT64_MAX);) {
        assert_in_range(++pauses, 1, PAUSES_MAX);
        step_env_run_all(small.env);
    }
    store_applied(small.store, at, w.entries[w.last].bytes);
    assert_int_equal(state_digest(small.state), state_digest(w.state));
    return state_work(small.state) - before;
}

static void a_consumer_is_created_while_the_cache_keeps_no_page(void **state)
{
    (void)state;
    static const char *const policies[] = {"last", "last_per_subject", "all"};
    open_both(KIB(64), LEVEL_NEWEST);
    struct stream *s = many_subjects("{\"name\":\"S\",\"subjects\":[\"s.>\"]}", NULL);
    follow_and_flush();
    state_world_crash(&small);
    row_cache_pages(small.store)->bytes_max = 1;
    for (unsigned i = 0; i < 30; i++) {
        char config[160];
        (void)snprintf(
            config, sizeof config,
            "{\"name\":\"c%u\",\"deliver_policy\":\"%s\",\"filter_subject\":\"s.k%u.*\"}", i,
            policies[i % ARRAY_COUNT(policies)], i * 97);
        assert_int_equal(consumer(s, config)->num_pending, 1);
        (void)apply_newest();
    }
    close_both();
}

static void an_ack_that_removes_nothing_reads_nothing(void **state)
{
    (void)state;
    static const enum ack_kind kinds[] = {ACK_PROGRESS, ACK_NAK, ACK_EXHAUSTED};
    open_both(MIB(64), LEVEL_NEWEST);
    struct stream *s =
        many_subjects("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"retention\":\"interest\"}",
                      "{\"durable_name\":\"C\",\"ack_policy\":\"all\",\"max_ack_pending\":-1}");
    struct consumer *c = stream_consumer(s, TEXT("C"));
    for (stream_seq from = 1; from < SUBJECTS; from += 500)
        assert_int_equal(state_world_deliver(&w, c, from, from + 499), JS_OK);
    follow_and_flush();
    state_world_crash(&small);
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++) {
        (void)state_world_ack(&w, c, kinds[i], SUBJECTS);
        assert_in_range(apply_newest(), 1, 50);
    }
    (void)state_world_unsent(&w, c, SUBJECTS, SUBJECTS);
    assert_in_range(apply_newest(), 1, 50);
    (void)state_world_ack(&w, c, ACK_TERM, SUBJECTS + 1);
    assert_in_range(apply_newest(), 1, 50);
    assert_int_equal(stream_counts(s).msgs, SUBJECTS);
    close_both();
}

/* Returns the most work of one step of apply, for an entry in which each ack names 500 messages. */
static uint64_t longest_step_of_acks(unsigned count)
{
    stream_seq seqs[500];
    struct writer commands;
    open_both(MIB(64), LEVEL_NEWEST);
    struct stream *s =
        many_subjects("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"retention\":\"interest\"}",
                      "{\"durable_name\":\"C\",\"ack_policy\":\"explicit\"}");
    struct command_ack ack = {.stream = s->id,
                              .consumer = stream_consumer(s, TEXT("C"))->id,
                              .kind = ACK_ACK,
                              .seq_count = ARRAY_COUNT(seqs)};
    follow_and_flush();
    state_world_crash(&small);
    for (size_t i = 0; i < ARRAY_COUNT(seqs); i++) {
        seqs[i] = i + 1;
    }
    writer_init(&commands, 0);
    for (unsigned i = 0; i < count; i++) {
        entry_put_ack(&commands, &ack, seqs);
    }
    state_world_apply(&w, &commands);
    uint64_t longest = 0;
    state_wait_for_disk(small.state, true);
    for (bool whole = false; !whole; step_env_run_all(small.env)) {
        uint64_t before = state_work(small.state);
        whole = state_apply_some(small.state, (struct store_at){w.last, 1}, w.entries[w.last],
                                 before + 2);
        if (state_work(small.state) - before > longest) longest = state_work(small.state) - before;
    }
    close_both();
    return longest;
}

static void the_pass_ahead_does_not_grow_with_the_number_of_long_acks(void **state)
{
    (void)state;
    uint64_t one = longest_step_of_acks(1);
    assert_in_range(longest_step_of_acks(100), 1, 2 * one);
}

/* Applies the commands on both replicas, and expects that the cold one reads nothing on the loop.
 */
static void assert_prepared(struct writer *commands)
{
    follow_and_flush();
    state_world_crash(&small);
    state_world_apply(&w, commands);
    assert_int_equal(w.result.error, JS_OK);
    uint64_t reads = store_work(small.store).loop_reads;
    (void)apply_newest();
    assert_int_equal(store_work(small.store).loop_reads, reads);
}

static void a_source_that_starts_at_a_time_is_prepared(void **state)
{
    (void)state;
    struct writer commands;
    open_both(MIB(64), LEVEL_NEWEST);
    (void)many_subjects("{\"name\":\"S\",\"subjects\":[\"s.>\"]}", NULL);
    struct command_stream create = {.account = TEXT("A"),
                                    .config =
                                        TEXT("{\"name\":\"M\",\"sources\":[{\"name\":\"S\","
                                             "\"opt_start_time\":\"1970-01-01T00:00:01Z\"}]}")};
    writer_init(&commands, 0);
    entry_put_stream(&commands, COMMAND_STREAM_CREATE, &create);
    assert_prepared(&commands);
    close_both();
}

static void a_wildcard_that_a_batch_expects_is_prepared(void **state)
{
    (void)state;
    struct writer members;
    struct writer commands;
    open_both(MIB(64), LEVEL_NEWEST);
    struct stream *s =
        many_subjects("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"allow_atomic\":true}", NULL);
    struct command_publish member = {.stream = s->id,
                                     .flags = PUBLISH_EXPECT_SUBJECT_SEQ,
                                     .subject = TEXT("s.new"),
                                     .expect_subject = TEXT("s.k2000.*"),
                                     .expect_subject_seq = 2001};
    writer_init(&members, 0);
    entry_put_publish(&members, &member);
    struct command_atomic batch = {
        .stream = s->id, .count = 1, .members = reader_of(members.base, members.bytes)};
    writer_init(&commands, 0);
    entry_put_atomic(&commands, &batch);
    writer_free(&members);
    assert_prepared(&commands);
    close_both();
}

/* The node tells a long preparation from one that stands still by this figure. */
static void a_large_survey_counts_as_progress(void **state)
{
    (void)state;
    open_both(MIB(64), LEVEL_NEWEST);
    struct stream *s = many_subjects("{\"name\":\"S\",\"subjects\":[\"s.>\"]}", NULL);
    follow_and_flush();
    state_world_crash(&small);
    (void)consumer(s, "{\"name\":\"narrow\",\"filter_subject\":\"s.k1.*\"}");
    (void)apply_newest();
    assert_int_equal(store_work(small.store).prepared, 0);
    (void)consumer(s, "{\"name\":\"wide\",\"filter_subject\":\"s.*.x\"}");
    (void)apply_newest();
    assert_int_not_equal(store_work(small.store).prepared, 0);
    close_both();
}

static void the_schedules_that_fire_are_read_ahead(void **state)
{
    (void)state;
    struct writer commands;
    open_both(MIB(64), LEVEL_NEWEST);
    struct stream *s =
        stream("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"allow_msg_schedules\":true}");
    struct command_publish schedule = {
        .flags = PUBLISH_SCHEDULE, .subject = TEXT("s.when"), .due_ns = w.now_ns};
    assert_int_equal(state_world_publish(&w, s, schedule), JS_OK);
    struct schedule_item item = {1, schedule.due_ns, schedule.due_ns + SECOND, .move = true};
    writer_init(&commands, 0);
    entry_put_fire(&commands, s->id, &item, 1);
    assert_prepared(&commands);
    assert_int_equal(w.result.count, 1);
    close_both();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_consumer_is_created_while_the_cache_keeps_no_page),
        cmocka_unit_test(an_ack_that_removes_nothing_reads_nothing),
        cmocka_unit_test(the_pass_ahead_does_not_grow_with_the_number_of_long_acks),
        cmocka_unit_test(a_source_that_starts_at_a_time_is_prepared),
        cmocka_unit_test(a_wildcard_that_a_batch_expects_is_prepared),
        cmocka_unit_test(the_schedules_that_fire_are_read_ahead),
        cmocka_unit_test(a_large_survey_counts_as_progress),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
