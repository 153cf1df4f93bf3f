/* schedule_test.c - who fires message schedules, and when. */
#include "broker/js/engine.h"
#include "tests/unit/broker/js/js_world.h"

#define SCHEDULES ",'subjects':['s.*'],'allow_msg_schedules':true"

static uint64_t last_seq(void)
{
    return stream_counts(state_stream(world->state, text_of(world->account->name), TEXT("S"))).last;
}

/* As another node took it. */
static void put(const char *subject, const char *header, int64_t due_ns)
{
    struct stream *s = state_stream(world->state, text_of(world->account->name), TEXT("S"));
    struct command_publish c = {.stream = s->id,
                                .flags = PUBLISH_SCHEDULE | PUBLISH_ROLLUP_SUBJECT,
                                .subject = text_of(subject),
                                .header = text_of(header),
                                .due_ns = due_ns};
    entry_put_publish(propose_open(NULL, entry_publish_bytes(&c)), &c);
    propose_close(NULL, NULL);
    world_turn();
}

static void a_zone_that_nobody_knows_holds_up_no_others(void **state)
{
    (void)state;
    stream("S", SCHEDULES);
    int64_t now = env_wall_ns(&world->env.base);
    put("s.1",
        "NATS/1.0\r\nNats-Schedule: 0 0 0 * * *\r\nNats-Schedule-Time-Zone: Nowhere/X\r\n"
        "Nats-Schedule-Target: s.odd\r\n\r\n",
        now + 1);
    put("s.2", "NATS/1.0\r\nNats-Schedule: @every 1s\r\nNats-Schedule-Target: s.t\r\n\r\n",
        now + (int64_t)NS_PER_S);
    for (int i = 0; i < 5; i++)
        world_wait(NS_PER_S);
    assert_in_range(last_seq(), 5, 8);
}

static void a_clock_that_is_set_is_noticed(void **state)
{
    (void)state;
    const int64_t hour = 3600 * (int64_t)NS_PER_S;
    stream("S", SCHEDULES);
    put("s.1", "NATS/1.0\r\nNats-Schedule: @every 2h\r\nNats-Schedule-Target: s.t\r\n\r\n",
        env_wall_ns(&world->env.base) + 2 * hour);
    world_wait(40 * NS_PER_S);
    assert_int_equal(last_seq(), 1);
    world->env.jumped_ns = 2 * hour;
    world_wait(40 * NS_PER_S);
    assert_int_equal(last_seq(), 2);
}

static void a_promoted_mirror_fires(void **state)
{
    (void)state;
    stream("S", SCHEDULES);
    stream("M", ",'mirror':{'name':'S'}");
    put("s.1", "NATS/1.0\r\nNats-Schedule: @every 1h\r\nNats-Schedule-Target: s.t\r\n\r\n",
        env_wall_ns(&world->env.base) + 3600 * (int64_t)NS_PER_S);
    world_wait(NS_PER_S);
    (void)request("$JS.API.STREAM.DELETE.S", "");
    const char *update = "{'name':'M','subjects':['s.*'],'allow_msg_schedules':true}";
    assert_holds(request("$JS.API.STREAM.UPDATE.M", json(update)), "allow_msg_schedules");
    struct stream *m = state_stream(world->state, text_of(world->account->name), TEXT("M"));
    world_wait(NS_PER_S); /* the leader reads when it is due */
    assert_int_equal(stream_counts(m).last, 1);
    world->env.jumped_ns = 3600 * (int64_t)NS_PER_S;
    world_wait(40 * NS_PER_S);
    assert_int_equal(stream_counts(m).last, 2);
}

/* Leaders come and go, and so does the time that it takes to commit. */
static void each_fires_once_whoever_leads(void **state)
{
    (void)state;
    enum { PLANS = 300 };
    char subject[32], header[128];
    stream("S", SCHEDULES);
    for (int i = 0; i < PLANS; i++) {
        snprintf(subject, sizeof subject, "s.p%d", i);
        snprintf(header, sizeof header,
                 "NATS/1.0\r\nNats-Schedule: @at 2023-11-14T22:13:%02dZ\r\n"
                 "Nats-Schedule-Target: s.t%d\r\n\r\n",
                 20 + i % 30, i);
        publish_with(subject, "_INBOX.answer", header, "x");
        if (env_random(&world->env.base) % 4 != 0) world_turn();
        if (env_random(&world->env.base) % 10 == 0) {
            engine_leadership(world->engine, 0, false);
            if (env_random(&world->env.base) % 2 == 0) world_wait(NS_PER_S);
            engine_leadership(world->engine, WORLD_SELF, true);
        }
        if (env_random(&world->env.base) % 5 == 0) world_wait(300 * NS_PER_MS);
    }
    world_wait(60 * NS_PER_S);
    struct stream *s = state_stream(world->state, text_of(world->account->name), TEXT("S"));
    assert_int_equal(stream_counts(s).msgs, PLANS);
    assert_int_equal(stream_counts(s).last, 2 * PLANS);
    assert_int_equal(store_subject_count(s->store), PLANS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(a_zone_that_nobody_knows_holds_up_no_others),
        WORLD_TEST(a_clock_that_is_set_is_noticed),
        WORLD_TEST(a_promoted_mirror_fires),
        WORLD_TEST(each_fires_once_whoever_leads),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
