/* push_test.c - who is sent to, and what holds that up. */
#include "broker/js/engine.h"
#include "tests/unit/broker/js/js_world.h"

#define PUSH                                                                                       \
    "'durable_name':'g','ack_policy':'explicit','deliver_subject':'d.g','deliver_group':'g'"

static void push_group_gets_what_waited_when_it_subscribes(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    consumer("S", "g", PUSH ",'ack_wait':1000000000");
    publish("S", "1");
    assert_null(strstr(request("$JS.API.CONSUMER.INFO.S.g", ""), "push_bound"));
    inbox_open(&in, "d.g", "g");
    world_turn();
    assert_string_equal(in.all, "1\n");
    assert_holds(request("$JS.API.CONSUMER.INFO.S.g", ""), json("'push_bound':true"));
    inbox_close(&in);
    world_turn();
    publish("S", "2");
    world_wait(2 * NS_PER_S);
    inbox_open(&in, "d.g", "g");
    world_turn();
    assert_string_equal(in.all, "1\n2\n");
    inbox_close(&in);
}

static void push_stops_at_max_ack_pending(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    consumer("S", "g", PUSH ",'max_ack_pending':2");
    inbox_open(&in, "d.g", "g");
    for (unsigned i = 0; i < 5; i++)
        publish_with("S", NULL, NULL, "m");
    world_turn();
    assert_int_equal(in.count, 2);
    publish_with(in.reply, NULL, NULL, "+ACK");
    world_turn();
    assert_int_equal(in.count, 3);
    request("$JS.API.STREAM.MSG.DELETE.S", json("{'seq':1}")); /* nobody can ack it any more */
    assert_int_equal(in.count, 4);
    inbox_close(&in);
}

static void original_replay_keeps_the_gaps(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    publish("S", "1");
    world_wait(300 * NS_PER_MS);
    publish("S", "2");
    consumer("S", "g", PUSH ",'replay_policy':'original'");
    inbox_open(&in, "d.g", "g");
    world_wait(200 * NS_PER_MS);
    assert_string_equal(in.all, "1\n");
    world_wait(200 * NS_PER_MS);
    assert_string_equal(in.all, "1\n2\n");
    inbox_close(&in);
}

static void bound_deliver_subject_is_not_taken_over(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    consumer("S", "g", PUSH);
    const char *create = "$JS.API.CONSUMER.CREATE.S.g";
    const char *body = json("{'stream_name':'S','config':{'durable_name':'g','ack_policy':"
                            "'explicit','deliver_subject':'d.h','deliver_group':'g'}}");
    inbox_open(&in, "d.g", "g");
    world_turn();
    assert_holds(request(create, body), "10013");
    inbox_close(&in);
    world_turn();
    assert_holds(request(create, body), json("'deliver_subject':'d.h'"));
}

static void paused_consumer_gets_nothing_until_it_is_over(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    consumer("S", "g", PUSH);
    inbox_open(&in, "d.g", "g");
    world_turn();
    assert_holds(
        request("$JS.API.CONSUMER.PAUSE.S.g", json("{'pause_until':'2023-11-14T22:13:25Z'}")),
        json("'paused':true"));
    publish("S", "1");
    assert_int_equal(in.count, 0);
    world_wait(5 * NS_PER_S);
    assert_int_equal(in.count, 1);
    inbox_close(&in);
}

/* What was outstanding when the leader went comes late rather than twice. */
static void new_leader_counts_pending_from_when_it_took_over(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    consumer("S", "g", PUSH ",'ack_wait':2000000000");
    inbox_open(&in, "d.g", "g");
    publish("S", "1");
    world_wait(1500 * NS_PER_MS);
    engine_leadership(world->engine, 0, false);
    engine_leadership(world->engine, WORLD_SELF, true);
    world_wait(1500 * NS_PER_MS);
    assert_int_equal(in.count, 1);
    world_wait(700 * NS_PER_MS);
    assert_int_equal(in.count, 2);
    inbox_close(&in);
}

/* Its client went over to another node and left a question unanswered: that must hold up nobody. */
static void flow_control_begins_anew_where_nobody_listens_any_more(void **test)
{
    (void)test;
    struct inbox in;
    static char large[8000];
    memset(large, 'x', sizeof large - 1);
    stream("S", "");
    router_peer_interest(world->router, 9, world->account, TEXT("d.f"), (struct text){0}, 1);
    inbox_open(&in, "d.f", NULL);
    consumer("S", "f",
             "'durable_name':'f','ack_policy':'explicit','flow_control':true,"
             "'idle_heartbeat':5000000000,'deliver_subject':'d.f'");
    for (unsigned i = 0; i < 300; i++)
        publish_with("S", NULL, NULL, large);
    world_turn();
    unsigned sent = in.count;
    publish("S", "last");
    assert_int_equal(in.count, sent);
    inbox_close(&in);
    world_turn();
    inbox_open(&in, "d.f", NULL);
    world_turn();
    assert_string_equal(in.body, "last");
    inbox_close(&in);
}

/* What is picked beyond that would only lie in the queue of a client that reads slowly. */
static void no_more_is_picked_than_flow_control_lets_through(void **test)
{
    (void)test;
    struct inbox in;
    static char large[8000];
    memset(large, 'x', sizeof large - 1);
    stream("S", "");
    for (unsigned i = 0; i < 600; i++)
        publish_with("S", NULL, NULL, large);
    consumer("S", "f",
             "'durable_name':'f','ack_policy':'explicit','flow_control':true,"
             "'idle_heartbeat':5000000000,'deliver_subject':'d.f'");
    inbox_open(&in, "d.f", NULL);
    world_turn();
    assert_in_range(in.count, MIB(2) / sizeof large - 10, MIB(2) / sizeof large + 2);
    inbox_close(&in);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(push_group_gets_what_waited_when_it_subscribes),
        WORLD_TEST(push_stops_at_max_ack_pending),
        WORLD_TEST(original_replay_keeps_the_gaps),
        WORLD_TEST(bound_deliver_subject_is_not_taken_over),
        WORLD_TEST(paused_consumer_gets_nothing_until_it_is_over),
        WORLD_TEST(new_leader_counts_pending_from_when_it_took_over),
        WORLD_TEST(flow_control_begins_anew_where_nobody_listens_any_more),
        WORLD_TEST(no_more_is_picked_than_flow_control_lets_through),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
