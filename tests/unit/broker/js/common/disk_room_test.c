/* Small requests that cause large writes stay out of the disk's reserve. */
#include "broker/js/common/disk_room.h"

#include "broker/js/stream/publish.h"
#include "tests/unit/broker/js/js_world.h"

#define COPIES 20

static const char *large(void)
{
    static char body[KIB(600)];
    memset(body, 'x', sizeof body - 1);
    return body;
}

static uint64_t messages(const char *name)
{
    struct text account = text_of(world->account->name);
    return stream_counts(state_stream(world->state, account, text_of(name))).msgs;
}

static void commit_again(void)
{
    world->leaderless = false;
    env_defer(&world->env.base, &world->commit);
    world_turn();
}

static void copies_take_turns_when_little_space_is_left(void **test)
{
    (void)test;
    char name[16];
    stream("S", ",'subjects':['s']");
    publish("s", large());
    publish_disk_full(world->engine, true);
    for (int i = 0; i < COPIES; i++) {
        (void)snprintf(name, sizeof name, "M%d", i);
        stream(name, ",'mirror':{'name':'S'}");
    }
    assert_int_equal(messages(name), 0);
    publish_disk_full(world->engine, false);
    disk_room_measured(world->engine, MIB(8));
    world->leaderless = true;
    world_turn();
    assert_in_range(world->commands, 1, 4);
    commit_again();
    assert_int_equal(messages("M0") + messages(name), 2);
    assert_int_equal(world->engine->disk->reserved_bytes, 0);
}

static void schedule(const char *subject, const char *body)
{
    const char *header =
        "NATS/1.0\r\nNats-Schedule: @every 1s\r\nNats-Schedule-Target: s.to\r\n\r\n";
    assert_int_not_equal(publish_with(subject, NULL, header, body), 0);
    world_turn();
}

static void schedules_wait_while_the_disks_are_full(void **test)
{
    (void)test;
    stream("S", ",'subjects':['s.*'],'allow_msg_schedules':true");
    schedule("s.timer", "x");
    publish_disk_full(world->engine, true);
    world_wait(5 * NS_PER_S);
    assert_int_equal(messages("S"), 1);
    publish_disk_full(world->engine, false);
    world_wait(2 * NS_PER_S);
    assert_true(messages("S") > 1);
}

static void one_command_fires_only_a_few_large_schedules(void **test)
{
    (void)test;
    char subject[16];
    stream("S", ",'subjects':['s.*'],'allow_msg_schedules':true");
    for (int i = 0; i < 20; i++) {
        (void)snprintf(subject, sizeof subject, "s.%d", i);
        schedule(subject, large());
    }
    world->leaderless = true;
    world_wait(2 * NS_PER_S);
    publish_disk_full(world->engine, true);
    commit_again();
    assert_in_range(messages("S"), 21, 28);
}

/* Returns the answer to the commit of five large messages. */
static const char *commit_batch(const char *id)
{
    const char *answer = NULL;
    char header[200];
    for (int seq = 1; seq <= 5; seq++) {
        (void)snprintf(header, sizeof header,
                       "NATS/1.0\r\nNats-Batch-Id: %s\r\nNats-Batch-Sequence: %d\r\n%s\r\n", id,
                       seq, seq == 5 ? "Nats-Batch-Commit: 1\r\n" : "");
        answer = request_with("s", header, large());
    }
    return answer;
}

static void batches_count_against_the_space_until_they_are_written(void **test)
{
    (void)test;
    stream("S", ",'subjects':['s'],'allow_atomic':true");
    disk_room_measured(world->engine, MIB(8));
    assert_holds(commit_batch("a"), json("'count':5"));
    assert_holds(commit_batch("b"), "no disk space left");
    disk_room_measured(world->engine, MIB(8));
    assert_holds(commit_batch("too soon"), "no disk space left");
    world_wait(2 * NS_PER_S);
    disk_room_measured(world->engine, MIB(8));
    assert_holds(commit_batch("c"), json("'count':5"));
}

static void a_fast_batch_buffers_no_more_than_fits(void **test)
{
    (void)test;
    char reply[64];
    stream("S", ",'subjects':['s'],'allow_batched':true");
    disk_room_measured(world->engine, 0);
    for (int seq = 1; seq <= 20; seq++) {
        (void)snprintf(reply, sizeof reply, "_INBOX.fast.b.100.fail.%d.%d.$FI", seq, seq != 1);
        (void)publish_with("s", reply, NULL, large());
    }
    world_turn();
    assert_in_range(messages("S"), 1, 4);
}

static void full_disks_take_only_a_few_more_configs(void **test)
{
    (void)test;
    static char body[KIB(101)];
    char subject[64];
    unsigned refused = 0;
    stream("S", ",'subjects':['s']");
    publish_disk_full(world->engine, true);
    for (int i = 0; i < 30; i++) {
        bool of_stream = i % 2 == 0;
        (void)snprintf(subject, sizeof subject, "$JS.API.%s.N%d",
                       of_stream ? "STREAM.CREATE" : "CONSUMER.CREATE.S", i);
        (void)snprintf(
            body, sizeof body, "%s\"name\":\"N%d\",\"metadata\":{\"k\":\"%.100000s\"}}%s",
            of_stream ? "{" : "{\"stream_name\":\"S\",\"config\":{\"ack_policy\":\"all\",", i,
            large(), of_stream ? "" : "}");
        refused += strstr(request(subject, body), "\"err_code\":10047") != NULL;
    }
    assert_int_equal(refused, 10);
    assert_holds(request("$JS.API.STREAM.UPDATE.S", json("{'name':'S','max_msgs':1}")),
                 json("'max_msgs':1,"));
}

static int open_newest(void **test)
{
    int rc = world_open(test);
    world_level(LEVEL_NEWEST);
    return rc;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_newest, world_close)
int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(copies_take_turns_when_little_space_is_left),
        TEST(schedules_wait_while_the_disks_are_full),
        TEST(one_command_fires_only_a_few_large_schedules),
        TEST(batches_count_against_the_space_until_they_are_written),
        TEST(a_fast_batch_buffers_no_more_than_fits),
        TEST(full_disks_take_only_a_few_more_configs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
