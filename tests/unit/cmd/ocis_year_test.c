/* ocis_year_test.c - a year of an ocis that restarts every day, with the profile and one retention
 * rule. The clock jumps in steps of six hours. */
#include "broker/js/common/policy_vote.h"
#include "cmd/conf/conf_policies.h"
#include "tests/unit/broker/js/js_world.h"

#define STEP_NS ((uint64_t)6 * 3600 * NS_PER_S)
#define STEPS_PER_DAY 4
#define UPLOADS_PER_STEP 10
#define CONFIG                                                                                     \
    "jetstream: true\nprofile: ocis\npolicies: [{ stream: main-queue, set { max_age: 720h } }]"

struct usage {
    uint64_t consumers, messages, disk_bytes;
};

static bool acknowledge(struct sub *s, const struct message *m)
{
    char subject[512];
    (void)snprintf(subject, sizeof subject, "%.*s", (int)m->reply.bytes, m->reply.at);
    ((struct inbox *)s->owner)->count++;
    return publish_with(subject, NULL, NULL, "+ACK") != 0;
}

static void subscribe(struct inbox *i, const char *subject, const char *name)
{
    char config[300];
    inbox_open(i, subject, name);
    i->sub.deliver = acknowledge;
    (void)snprintf(config, sizeof config,
                   "'durable_name':'%s','deliver_policy':'new','ack_policy':'explicit',"
                   "'deliver_subject':'%s','deliver_group':'%s'",
                   name, subject, name);
    consumer("main-queue", name, config);
}

/* An event, and a key in postprocessing that is written and deleted. */
static void upload(void)
{
    static uint64_t number;
    char key[64];
    char event[600] = "";
    (void)snprintf(key, sizeof key, "$KV.postprocessing.%llx", (unsigned long long)++number);
    for (size_t i = 0; i + 1 < sizeof event; i++) {
        event[i] = (char)('a' + env_random(&world->env.base) % 26);
    }
    publish("main-queue", event);
    publish(key, event);
    (void)publish_with(key, NULL, "NATS/1.0\r\nKV-Operation: DEL\r\n\r\n", "");
    world_turn();
}

static struct usage one_day(unsigned day)
{
    static struct inbox group;
    static struct inbox sse;
    char name[32];
    struct usage u = {0};
    (void)snprintf(name, sizeof name, "sse-%u", day);
    (void)request("$JS.API.STREAM.UPDATE.main-queue", json("{'name':'main-queue'}"));
    subscribe(&group, "deliver.group", "postprocessing");
    subscribe(&sse, name, name);
    for (unsigned step = 0; step < STEPS_PER_DAY; step++) {
        for (unsigned i = 0; i < UPLOADS_PER_STEP; i++) {
            upload();
        }
        world_wait(20 * NS_PER_MS);
        world->env.now_ns += STEP_NS;
        world_wait(20 * NS_PER_MS);
    }
    assert_int_equal(group.count, STEPS_PER_DAY * UPLOADS_PER_STEP);
    assert_int_equal(sse.count, group.count);
    inbox_close(&group);
    inbox_close(&sse);
    world_cool();
    world_disk();
    struct stream *s = NULL;
    for (size_t at = 0; (s = state_stream_each(world->state, &at)) != NULL;) {
        u.consumers += s->consumers.count;
        u.messages += stream_counts(s).msgs;
    }
    struct slice rows = mem_kv_dump(world->disk);
    u.disk_bytes = rows.bytes;
    slice_release(&rows);
    return u;
}

static void add(struct usage *sum, struct usage day)
{
    sum->consumers += day.consumers;
    sum->messages += day.messages;
    sum->disk_bytes += day.disk_bytes;
}

static void the_last_month_is_like_the_second(void **test)
{
    static struct conf conf;
    struct usage second = {0};
    struct usage last = {0};
    (void)test;
    conf_init(&conf);
    assert_int_equal(conf_read_text(&conf, "ocis", TEXT(CONFIG)), 0);
    conf_policies_finish(&conf);
    world_level(LEVEL_NEWEST);
    policy_vote_configure(world->engine, conf.node.broker.policies, true);
    world_turn();
    stream("main-queue", "");
    stream("KV_postprocessing", ",'subjects':['$KV.postprocessing.>'],'max_msgs_per_subject':1");
    for (unsigned day = 1; day <= 365; day++) {
        struct usage u = one_day(day);
        if (day > 30 && day <= 60) add(&second, u);
        if (day > 335) add(&last, u);
    }
    print_message("daily mean in the second and the last month: %llu and %llu bytes\n",
                  (unsigned long long)second.disk_bytes / 30,
                  (unsigned long long)last.disk_bytes / 30);
    assert_int_equal(second.consumers, 2 * 30);
    assert_int_equal(last.consumers, second.consumers);
    assert_in_range(last.messages, second.messages * 9 / 10, second.messages * 11 / 10);
    assert_in_range(last.disk_bytes, second.disk_bytes * 9 / 10, second.disk_bytes * 11 / 10);
    conf_free(&conf);
}

int main(void)
{
    const struct CMUnitTest tests[] = {WORLD_TEST(the_last_month_is_like_the_second)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
