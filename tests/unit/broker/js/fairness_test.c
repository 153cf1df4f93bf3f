/* fairness_test.c - one client's requests leave each loop iteration and the log's queue short. */
#include "broker/js/common/js.h"
#include "broker/js/stream/pressure.h"
#include "store/state/command/level.h"
#include "store/store_types.h"
#include "tests/unit/broker/js/js_world.h"

#define WATCHER "'ack_policy':'none','mem_storage':true,'deliver_policy':'new'"

static unsigned crowded, suspended, delivered;

static void on_logged(struct sender *from, size_t bytes, uint64_t window, bool is_crowded)
{
    (void)from, (void)bytes, (void)window;
    crowded += is_crowded;
}

static void on_pause(struct sender *from, bool paused)
{
    (void)from;
    suspended = paused;
}

static const struct sender_ops client_ops = {.pause = on_pause, .logged = on_logged};
static struct sender client = {.ops = &client_ops,
                               .refs = 1,
                               .login = &client,
                               .workers = {{&client.workers.head, &client.workers.head}}};

static bool count_delivery(struct sub *s, const struct message *m)
{
    (void)s, (void)m;
    delivered++;
    return true;
}

static void subscribe(struct sub *s)
{
    *s = (struct sub){.account = world->account,
                      .subject = TEXT("to.0"),
                      .kind = SUB_CLIENT,
                      .deliver = count_delivery};
    delivered = 0;
    router_subscribe(world->router, s);
}

static void add_watchers(unsigned count, const char *filter)
{
    for (unsigned i = 0; i < count; i++) {
        char name[16];
        char config[200];
        (void)snprintf(name, sizeof name, "w%u", i);
        (void)snprintf(config, sizeof config,
                       WATCHER ",'deliver_subject':'to.0','filter_subject':'%s'", filter);
        consumer("S", name, config);
    }
}

static void fill(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        char subject[32];
        (void)snprintf(subject, sizeof subject, "s.%u.a", i);
        (void)publish_with(subject, NULL, NULL, "");
        if (i % 1000 == 999) world_turn();
    }
    world_turn();
}

static void from_client(const char *subject, const char *header)
{
    struct message m = {.account = world->account,
                        .subject = text_of(subject),
                        .reply = TEXT("_INBOX.answer"),
                        .header = text_of(header),
                        .from = &client};
    assert_int_equal(router_publish(world->router, &m), 1);
}

static void an_idle_consumer_does_not_search_what_it_has_missed(void **test)
{
    (void)test;
    struct sub sub;
    stream("S", ",'subjects':['s.>']");
    subscribe(&sub);
    add_watchers(1, "s.*.rare");
    fill(5000);
    uint64_t work = state_work(world->state);
    publish("s.1.rare", "");
    assert_int_equal(delivered, 1);
    assert_in_range(state_work(world->state) - work, 1, 50);
    router_unsubscribe(world->router, &sub);
}

static void many_watchers_share_the_loop_with_other_work(void **test)
{
    (void)test;
    struct sub sub;
    stream("S", ",'subjects':['s.>']");
    subscribe(&sub);
    add_watchers(200, "s.>");
    fill(500);
    for (unsigned before = 0, i = 0; delivered < 200 * 500; i++) {
        assert_in_range(delivered - before, 0, 20000);
        assert_in_range(i, 0, 100);
        before = delivered;
        world_wait(NS_PER_MS);
    }
    router_unsubscribe(world->router, &sub);
}

static void on_pressure(void *ctx, bool hold)
{
    (void)ctx;
    if (!hold) crowded = 0;
}

static void a_message_for_many_consumers_weighs_more(void **test)
{
    (void)test;
    world->engine->o.pressure = on_pressure;
    stream("S", ",'subjects':['s.>']");
    add_watchers(200, "s.popular");
    for (unsigned i = 0; i < 1000; i++)
        from_client("s.other", NULL);
    assert_int_equal(crowded, 0);
    for (unsigned i = 0; i < 1000; i++)
        from_client("s.popular", NULL);
    assert_in_range(crowded, 100, 900);
    world_turn();
    assert_int_equal(crowded, 0);
}

static void a_message_whose_row_must_be_read_weighs_more(void **test)
{
    (void)test;
    const char *refused = "NATS/1.0\r\nNats-Expected-Last-Sequence: 1\r\n\r\n";
    world->engine->o.pressure = on_pressure;
    stream("S", ",'subjects':['s.>']");
    fill(100);
    world_cool();
    uint64_t bytes_max = world->store->pages.bytes_max;
    world->store->pages.bytes_max = 0;
    pages_trim(&world->store->pages);
    world->store->pages.bytes_max = bytes_max;
    for (unsigned i = 0; i < 1000; i++)
        from_client("s.7.a", refused);
    assert_in_range(crowded, 100, 900);
    world_turn();
    assert_int_equal(crowded, 0); /* The hold ends although nothing was stored. */
}

static void a_put_during_key_listings_weighs_more(void **test)
{
    (void)test;
    stream("S", ",'subjects':['s.>'],'max_msgs_per_subject':1");
    fill(100);
    size_t alone =
        pressure_weight(state_stream(world->state, TEXT("$G"), TEXT("S")), TEXT("s.1.a"));
    consumer("S", "w",
             "'ack_policy':'none','mem_storage':true,'deliver_policy':'last_per_subject',"
             "'deliver_subject':'to.0','filter_subject':'s.>'");
    struct stream *s = state_stream(world->state, TEXT("$G"), TEXT("S"));
    assert_true(pressure_weight(s, TEXT("s.1.a")) > alone + 1);
    assert_holds(request("$JS.API.CONSUMER.DELETE.S.w", ""), json("'success':true"));
    assert_int_equal(pressure_weight(s, TEXT("s.1.a")), alone);
}

static void expect_none(const char *filter)
{
    char header[200];
    (void)snprintf(header, sizeof header,
                   "NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: 0\r\n"
                   "Nats-Expected-Last-Subject-Sequence-Subject: %s\r\n\r\n",
                   filter);
    inbox_clear(&world_answer);
    from_client("s.new.b", header);
}

static void fill_for_a_survey(void)
{
    world_level(LEVEL_SURVEY);
    stream("S", ",'subjects':['s.>']");
    fill(80000);
    state_wait_for_disk(world->state, true);
}

static void a_wide_expectation_is_surveyed_before_its_publish(void **test)
{
    (void)test;
    fill_for_a_survey();
    expect_none("s.none.*");
    assert_int_equal(suspended, 0);
    world_turn();
    expect_none("s.*.z");
    assert_int_equal(suspended, 1);
    publish("s.other.a", "");
    for (unsigned i = 0; suspended != 0; i++) {
        uint64_t work = state_work(world->state);
        world_wait(NS_PER_MS);
        assert_in_range(state_work(world->state) - work, 0, 40000);
        assert_in_range(i, 0, 100);
    }
    assert_holds(world_answer.body, json("'seq':80003"));
    expect_none("s.*.y"); /* The engine stops while it is held. */
    world_turn();
    world_restart();
    world_wait(10 * NS_PER_MS);
    assert_int_equal(suspended, 0);
}

static void a_publisher_is_not_suspended_while_nobody_leads(void **test)
{
    (void)test;
    fill_for_a_survey();
    world->leaderless = true;
    expect_none("s.*.z");
    assert_int_equal(suspended, 1);
    engine_leadership(world->engine, 0, false);
    world_wait(2 * NS_PER_S);
    assert_int_equal(suspended, 0);
    expect_none("s.*.y");
    assert_int_equal(suspended, 0);
    state_wait_for_disk(world->state, false); /* This group cannot pause an entry. */
    world->leaderless = false;
    engine_leadership(world->engine, WORLD_SELF, true);
    env_defer(&world->env.base, &world->commit);
    world_wait(100 * NS_PER_MS);
    assert_int_equal(world_answer.count, 2);
    assert_holds(world_answer.body, json("'seq':80002"));
}

static void purges_among_many_consumers_take_turns(void **test)
{
    (void)test;
    stream("S", ",'subjects':['s.>']");
    add_watchers(1100, "s.>");
    inbox_clear(&world_answer);
    for (unsigned i = 0; i < 10; i++)
        (void)publish_with("$JS.API.STREAM.PURGE.S", "_INBOX.answer", NULL, "");
    world_turn();
    assert_int_equal(world_answer.count, 1);
    world_wait(50 * NS_PER_MS);
    assert_int_equal(world_answer.count, 10);
}

static void creates_of_streams_with_many_subjects_take_turns(void **test)
{
    (void)test;
    inbox_clear(&world_answer);
    for (unsigned i = 0; i < 10; i++) {
        char subject[64];
        char body[1000];
        int at = snprintf(body, sizeof body, "{'name':'S%u','subjects':['s.%u'", i, i);
        for (unsigned k = 0; k < 20; k++)
            at += snprintf(body + at, sizeof body - (size_t)at, ",'s.%u.%u.*'", i, k);
        (void)snprintf(body + at, sizeof body - (size_t)at, "]}");
        (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.CREATE.S%u", i);
        (void)publish_with(subject, "_INBOX.answer", NULL, json(body));
    }
    world_turn();
    assert_int_equal(world_answer.count, 1);
    world_wait(50 * NS_PER_MS);
    assert_int_equal(state_stream_count(world->state, TEXT("$G")), 10);
}

static void a_publish_wakes_only_the_mirrors_of_its_stream(void **test)
{
    (void)test;
    stream("A", "");
    stream("B", "");
    stream("MA", ",'mirror':{'name':'A'}");
    stream("MB", ",'mirror':{'name':'B'}");
    const struct js_stream *other = state_stream(world->state, TEXT("$G"), TEXT("MB"))->engine;
    size_t checks = other->copy_at;
    publish("A", "");
    assert_holds(request("$JS.API.STREAM.INFO.MA", ""), json("'messages':1"));
    assert_int_equal(other->copy_at, checks);
}

/* Each of these counts reads 10,000 messages. */
static void create_in_the_middle(const char *config)
{
    stream("S", ",'subjects':['s.>']");
    for (unsigned i = 0; i < 20000; i++)
        (void)publish_with(i % 2 == 0 ? "s.a" : "s.b", NULL, NULL, "");
    world_turn();
    inbox_clear(&world_answer);
    for (unsigned i = 0; i < 20; i++) {
        char body[300];
        (void)snprintf(body, sizeof body,
                       "{'stream_name':'S','config':{'filter_subject':'s.a','opt_start_seq':10000,"
                       "'deliver_policy':'by_start_sequence',%s}}",
                       config);
        (void)publish_with("$JS.API.CONSUMER.CREATE.S", "_INBOX.answer", NULL, json(body));
    }
    uint64_t work = state_work(world->state);
    world_turn();
    assert_in_range(state_work(world->state) - work, 1, 50000);
    world_wait(100 * NS_PER_MS);
    assert_int_equal(world_answer.count, 20);
    assert_holds(world_answer.body, json("'num_pending':5000"));
}

static void local_consumers_that_resume_share_the_loop(void **test)
{
    (void)test;
    create_in_the_middle("'ack_policy':'none','mem_storage':true");
}

static void replicated_consumers_that_resume_take_turns(void **test)
{
    (void)test;
    world_level(LEVEL_SURVEY);
    create_in_the_middle("'ack_policy':'explicit'");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(an_idle_consumer_does_not_search_what_it_has_missed),
        WORLD_TEST(many_watchers_share_the_loop_with_other_work),
        WORLD_TEST(a_message_for_many_consumers_weighs_more),
        WORLD_TEST(a_message_whose_row_must_be_read_weighs_more),
        WORLD_TEST(a_put_during_key_listings_weighs_more),
        WORLD_TEST(a_wide_expectation_is_surveyed_before_its_publish),
        WORLD_TEST(a_publisher_is_not_suspended_while_nobody_leads),
        WORLD_TEST(creates_of_streams_with_many_subjects_take_turns),
        WORLD_TEST(a_publish_wakes_only_the_mirrors_of_its_stream),
        WORLD_TEST(local_consumers_that_resume_share_the_loop),
        WORLD_TEST(replicated_consumers_that_resume_take_turns),
        WORLD_TEST(purges_among_many_consumers_take_turns)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
