/* redeliver_test.c - when a message comes again. */
#include "broker/js/engine.h"
#include "tests/unit/broker/js/js_world.h"

/* Nobody had more time to ack because a clock was set, or a machine slept. */
static void a_jump_of_the_clock_redelivers_nothing(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    consumer("S", "g",
             "'durable_name':'g','ack_policy':'explicit','deliver_subject':'d.g','ack_wait':2000000000");
    inbox_open(&in, "d.g", NULL);
    world_wait(10 * NS_PER_S);
    publish("S", "1");
    world_wait(NS_PER_S);
    publish("S", "2");
    world->env.jumped_ns = world->skipped_ns = 3600 * (int64_t)NS_PER_S;
    publish("S", "3");
    world_wait(1200 * NS_PER_MS);
    assert_string_equal(in.all, "1\n2\n3\n1\n");
    inbox_close(&in);
}

/* Each new leader waits a moment for acks on their way, not for all of ack_wait again. */
static void leaders_that_change_often_hold_nothing_back(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    consumer("S", "g",
             "'durable_name':'g','ack_policy':'explicit','deliver_subject':'d.g','ack_wait':5000000000");
    inbox_open(&in, "d.g", NULL);
    publish("S", "1");
    for (int i = 0; i < 3; i++) {
        world_wait(3 * NS_PER_S);
        engine_leadership(world->engine, 0, false);
        engine_leadership(world->engine, WORLD_SELF, true);
    }
    assert_string_equal(in.all, "1\n1\n");
    inbox_close(&in);
}

/* What the last leader decided at the end goes to the new one, and counts. */
static void what_two_leaders_deliver_again_comes_once(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    consumer("S", "g", "'durable_name':'g','ack_policy':'explicit','deliver_subject':'d.g'");
    inbox_open(&in, "d.g", NULL);
    publish("S", "1");
    engine_leadership(world->engine, 0, false);
    publish(in.reply, "-NAK");
    world_wait(NS_PER_MS);
    engine_leadership(world->engine, WORLD_SELF, true);
    struct stream *s = state_stream(world->state, text_of(world->account->name), TEXT("S"));
    struct consumer *c = stream_consumer(s, TEXT("g"));
    struct command_deliver d = {.stream = s->id,
                                .consumer = c->id,
                                .target = WORLD_SELF,
                                .request = WORLD_BOOTS,
                                .expect_delivered = consumer_stand(c, 1),
                                .again_count = 1};
    entry_put_deliver(propose_open(NULL, 0), &d, NULL, (const stream_seq[]){1});
    propose_close(NULL, NULL);
    world_wait(NS_PER_S);
    assert_string_equal(in.all, "1\n1\n");
    inbox_close(&in);
}

/* Nothing else happens to the consumer, so nothing else reminds of it. */
static void what_was_out_when_a_node_stopped_comes_again(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    consumer("S", "g",
             "'durable_name':'g','ack_policy':'explicit','deliver_subject':'d.g','ack_wait':5000000000");
    inbox_open(&in, "d.g", NULL);
    publish("S", "1");
    world_restart();
    world_wait(4 * NS_PER_S);
    assert_string_equal(in.all, "1\n");
    world_wait(2 * NS_PER_S);
    assert_string_equal(in.all, "1\n1\n");
    inbox_close(&in);
}

/* They are due at once, in their streams' order, and nobody asks for them yet. */
static void what_is_refused_waits_in_order(void **test)
{
    (void)test;
    static const struct {
        const char *seq, *what;
    } acks[] = {
        {"3", "-NAK"}, {"1", "-NAK"}, {"4", "-NAK"}, {"2", "-NAK"}, {"4", "+WPI"}, {"5", "+WPI"},
    };
    char reply[100];
    stream("S", "");
    consumer("S", "c", "'durable_name':'c','ack_policy':'explicit','ack_wait':1000000000");
    for (unsigned i = 1; i <= 5; i++)
        publish("S", (char[]){(char)('0' + i), '\0'});
    for (unsigned round = 0; round < 10; round++) {
        request(NEXT, json("{'batch':5,'no_wait':true}"));
        assert_holds(world_answer.all, "1\n2\n3\n4\n5\n");
        for (size_t i = 0; i < ARRAY_COUNT(acks); i++) {
            snprintf(reply, sizeof reply, "$JS.ACK.S.c.1.%s.1.1.0", acks[i].seq);
            publish_with(reply, NULL, NULL, acks[i].what);
            if (round % 2 == 0) world_turn(); /* else all in one entry */
        }
        world_turn();
        request(NEXT, json("{'batch':5,'no_wait':true}"));
        assert_string_equal(world_answer.all, "1\n2\n3\n\n");
        world_wait(1100 * NS_PER_MS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(a_jump_of_the_clock_redelivers_nothing),
        WORLD_TEST(leaders_that_change_often_hold_nothing_back),
        WORLD_TEST(what_two_leaders_deliver_again_comes_once),
        WORLD_TEST(what_was_out_when_a_node_stopped_comes_again),
        WORLD_TEST(what_is_refused_waits_in_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
