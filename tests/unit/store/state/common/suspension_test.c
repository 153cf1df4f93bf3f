/* suspension_test.c - COMMAND_SUSPEND: its bytes, its level, and what it does to the state. */
#include "store/state/common/suspension.h"

#include "store/base/err.h"
#include "store/state/command/command.h"
#include "tests/unit/store/state/world.h"

#define STREAM(name) "{\"name\":\"" name "\"}"
#define CONSUMER "{\"durable_name\":\"C\",\"ack_policy\":\"explicit\"}"

static void raise_level(uint8_t level)
{
    struct writer c = {0};
    entry_put_level(&c, &(struct command_level){level});
    state_world_apply(&w, &c);
}

/* Returns the number of entries that the command has added or removed. */
static uint64_t suspend(struct work work)
{
    struct writer c = {0};
    entry_put_suspend(
        &c, &(struct command_suspend){work.stream, work.consumer, (uint8_t)work.kind, work.number});
    state_world_apply(&w, &c);
    return w.result.count;
}

static uint64_t resume(uint32_t stream_id)
{
    return suspend((struct work){WORK_NONE, stream_id, 0, 0});
}

static size_t listed(uint32_t stream_id)
{
    struct work work;
    size_t count = 0;
    for (size_t at = 0; suspension_next(state_stream_by_id(w.state, stream_id), &at, &work);)
        count++;
    return count;
}

static void the_command_keeps_its_bytes(void **test)
{
    const struct command_suspend put = {300, 7, WORK_COPY, 129};
    const uint8_t fields[] = {0xac, 0x02, 7, 2, 0x81, 0x01};
    const uint8_t head[] = {3 + sizeof fields, 0, 0, 0, COMMAND_LEVELED, 6, COMMAND_SUSPEND};
    struct writer bytes = {0};
    (void)test;
    entry_put_suspend(&bytes, &put);
    assert_int_equal(bytes.bytes, sizeof head + sizeof fields);
    assert_memory_equal(bytes.base, head, sizeof head);
    assert_memory_equal(bytes.base + sizeof head, fields, sizeof fields);
    writer_u8(&bytes, 0);
    for (size_t n = 0; n <= sizeof fields + 1; n++) {
        struct command c = {.type = COMMAND_SUSPEND,
                            .fields = reader_of(bytes.base + sizeof head, n)};
        assert_int_equal(command_decode(&c), n == sizeof fields ? 0 : E_MALFORMED);
        if (n != sizeof fields) continue;
        assert_true(c.suspend.stream == put.stream && c.suspend.consumer == put.consumer);
        assert_true(c.suspend.kind == put.kind && c.suspend.resumes == put.resumes);
    }
    writer_free(&bytes);
}

static void a_lower_level_refuses_it(void **test)
{
    const struct work copy = {WORK_COPY, stream(STREAM("S"))->id, 0, 0};
    (void)test;
    raise_level(LEVEL_SUSPEND - 1);
    assert_int_equal(suspend(copy), 0);
    assert_int_equal(w.result.error, JS_REQUIRED_API_LEVEL);
    assert_false(suspension_has(w.state, copy));
    raise_level(LEVEL_SUSPEND);
    assert_int_equal(suspend(copy), 1);
    assert_true(suspension_has(w.state, copy));
}

static void only_the_named_work_is_suspended(void **test)
{
    struct stream *s = stream(STREAM("S"));
    const struct work all[] = {{WORK_DELIVERY, s->id, consumer(s, CONSUMER)->id, 0},
                               {WORK_DELIVERY, s->id, 0, 0},
                               {WORK_COPY, s->id, 0, 0},
                               {WORK_SCHEDULE, s->id, 0, 0},
                               {WORK_SCHEDULE, stream(STREAM("T"))->id, 0, 0}};
    (void)test;
    raise_level(LEVEL_SUSPEND);
    for (size_t i = 0; i < ARRAY_COUNT(all); i++) {
        assert_false(suspension_has(w.state, all[i]));
        assert_int_equal(suspend(all[i]), 1);
        assert_int_equal(suspend(all[i]), 0); /* Several nodes propose it. */
        assert_true(suspension_has(w.state, all[i]));
    }
    assert_int_equal(suspend((struct work){WORK_KINDS, s->id, 0, 0}), 0);
    assert_int_equal(suspend((struct work){WORK_COPY, 999, 0, 0}), 0);
    assert_int_equal(w.result.error, JS_STREAM_NOT_FOUND);
    assert_int_equal(resume(s->id), 4);
    for (size_t i = 0; i < ARRAY_COUNT(all); i++)
        assert_int_equal(suspension_has(w.state, all[i]), all[i].stream != s->id);
}

static void a_crash_from_before_a_resume_suspends_nothing(void **test)
{
    struct work copy = {WORK_COPY, stream(STREAM("S"))->id, 0, 0};
    (void)test;
    raise_level(LEVEL_SUSPEND);
    assert_int_equal(resume(copy.stream), 0);
    assert_int_equal(suspend(copy), 1);
    assert_int_equal(resume(copy.stream), 1);
    assert_int_equal(suspend(copy), 0);
    copy.number = suspension_resumes(w.state);
    assert_int_equal(suspend(copy), 1);
}

static void a_consumer_of_the_same_name_is_not_suspended(void **test)
{
    struct stream *s = stream(STREAM("S"));
    struct work delivery = {WORK_DELIVERY, s->id, consumer(s, CONSUMER)->id, 0};
    struct writer c = {0};
    (void)test;
    raise_level(LEVEL_SUSPEND);
    assert_int_equal(suspend(delivery), 1);
    entry_put_consumer_delete(
        &c, &(struct command_consumer_delete){.stream = s->id, .consumer = delivery.consumer});
    state_world_apply(&w, &c);
    delivery.consumer = consumer(s, CONSUMER)->id;
    assert_false(suspension_has(w.state, delivery));
    assert_int_equal(listed(s->id), 0);
    assert_int_equal(resume(s->id), 0);
}

static void the_list_survives_a_crash_before_and_after_a_flush(void **test)
{
    struct stream *s = stream(STREAM("S"));
    const struct work delivery = {WORK_DELIVERY, s->id, consumer(s, CONSUMER)->id, 1};
    const struct work copy = {WORK_COPY, s->id, 0, 0};
    (void)test;
    raise_level(LEVEL_SUSPEND);
    assert_int_equal(suspend(copy) + resume(copy.stream) + suspend(delivery), 3);
    for (int round = 0; round < 2; round++) {
        state_world_crash(&w);
        assert_true(suspension_has(w.state, delivery));
        assert_int_equal(listed(delivery.stream), 1);
        assert_int_equal(suspension_resumes(w.state), 1);
        state_world_flush(&w);
    }
    assert_int_equal(resume(delivery.stream), 1);
    state_world_flush(&w);
    state_world_crash(&w);
    assert_int_equal(listed(delivery.stream), 0);
    assert_int_equal(suspension_resumes(w.state), 2);
}

#define WORLD_TEST(name) cmocka_unit_test_setup_teardown(name, open_world, close_world)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_command_keeps_its_bytes),
        WORLD_TEST(a_lower_level_refuses_it),
        WORLD_TEST(only_the_named_work_is_suspended),
        WORLD_TEST(a_crash_from_before_a_resume_suspends_nothing),
        WORLD_TEST(a_consumer_of_the_same_name_is_not_suspended),
        WORLD_TEST(the_list_survives_a_crash_before_and_after_a_flush),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
