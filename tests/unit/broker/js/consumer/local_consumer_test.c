/* local_consumer_test.c - watchers and ordered consumers, which live on their client's node alone.
 */
#include "tests/unit/broker/js/js_world.h"

#define WATCH                                                                                      \
    "'deliver_policy':'last_per_subject','filter_subject':'$KV.b.>','ack_policy':'none','max_"     \
    "deliver':1,'flow_control':true,"                                                              \
    "'idle_heartbeat':5000000000,'mem_storage':true,'num_replicas':1,'deliver_subject':'_INBOX.w'"
#define WATCH_ALL                                                                                  \
    "'ack_policy':'none','mem_storage':true,'idle_heartbeat':5000000000,"                          \
    "'deliver_subject':'_INBOX.w'"

static void watcher_gets_the_last_of_each_then_what_comes(void **test)
{
    (void)test;
    struct inbox in;
    stream("KV_b", ",'subjects':['$KV.b.>'],'max_msgs_per_subject':1,'discard':'new'");
    publish("$KV.b.x", "1");
    publish("$KV.b.y", "2");
    publish("$KV.b.x", "3");
    log_index before = world->index;
    inbox_open(&in, "_INBOX.w", NULL);
    consumer("KV_b", "w", WATCH);
    assert_int_equal(world->index, before); /* no log entry */
    assert_holds(world_answer.body, json("'num_pending':2"));
    assert_holds(world_answer.body, json("'inactive_threshold':5000000000"));
    assert_string_equal(in.all, "2\n3\n");
    assert_holds(in.reply, "$JS.ACK.KV_b.w.1.3.2.");
    assert_string_equal(in.reply + strlen(in.reply) - 2, ".0");
    publish("$KV.b.y", "4");
    assert_string_equal(in.all, "2\n3\n4\n");
    world_wait(5100 * NS_PER_MS);
    assert_string_equal(in.header, "NATS/1.0 100 Idle Heartbeat\r\nNats-Last-Consumer: "
                                   "3\r\nNats-Last-Stream: 4\r\n\r\n");
    inbox_close(&in);
    world_wait(6 * NS_PER_S);
    assert_holds(request("$JS.API.CONSUMER.INFO.KV_b.w", ""), "10014");
}

static void headers_only_says_the_size(void **test)
{
    (void)test;
    struct inbox in;
    stream("KV_b", ",'subjects':['$KV.b.>'],'max_msgs_per_subject':1");
    publish("$KV.b.x", "12345");
    inbox_open(&in, "_INBOX.w", NULL);
    consumer("KV_b", "w", WATCH ",'headers_only':true");
    assert_string_equal(in.header, "NATS/1.0\r\nNats-Msg-Size: 5\r\n\r\n");
    assert_string_equal(in.body, "");
    inbox_close(&in);
}

static void flow_control_asks_and_goes_on_when_answered(void **test)
{
    (void)test;
    struct inbox in;
    static char large[8000];
    memset(large, 'x', sizeof large - 1);
    stream("S", "");
    inbox_open(&in, "_INBOX.w", NULL);
    consumer("S", "w",
             "'ack_policy':'none','flow_control':true,'idle_heartbeat':5000000000,"
             "'deliver_subject':'_INBOX.w'");
    for (unsigned i = 0; i < 600; i++)
        publish_with("S", NULL, NULL, large);
    world_turn();
    world_wait(20 * NS_PER_MS);
    unsigned stalled = in.count;
    assert_true(stalled < 400);
    world_wait(20 * NS_PER_MS);
    assert_int_equal(in.count, stalled);
    world_wait(5100 * NS_PER_MS);
    char *fc = strstr(in.header, "Nats-Consumer-Stalled: ");
    assert_non_null(fc);
    fc += 23;
    *strchr(fc, '\r') = '\0';
    char subject[256];
    snprintf(subject, sizeof subject, "%s", fc);
    publish_with(subject, NULL, NULL, "");
    world_turn();
    world_wait(20 * NS_PER_MS);
    assert_true(in.count > stalled);
    inbox_close(&in);
}

/* Such a stream keeps only what replicated consumers want, so its clients need one of those. */
static void a_stream_that_lives_by_interest_has_no_watchers(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    inbox_open(&in, "_INBOX.w", NULL);
    consumer("S", "w", WATCH_ALL);
    publish("S", "1");
    assert_string_equal(in.all, "1\n");
    assert_holds(request("$JS.API.STREAM.UPDATE.S", json("{'name':'S','retention':'interest'}")),
                 json("'retention':'interest'"));
    assert_holds(request("$JS.API.CONSUMER.INFO.S.w", ""), "10014");
    consumer("S", "w", WATCH_ALL ",'deliver_policy':'new'"); /* what a client does then */
    publish("S", "2");
    assert_string_equal(in.all, "1\n2\n");
    inbox_close(&in);
}

/* Its client won't make another one when this node starts again. */
static void who_wants_to_be_stored_is(void **test)
{
    (void)test;
    stream("S", "");
    const struct stream *s = state_stream(world->state, text_of(world->account->name), TEXT("S"));
    consumer("S", "m", "'ack_policy':'none','mem_storage':true");
    assert_null(stream_consumer(s, TEXT("m")));
    consumer("S", "f", "'ack_policy':'none'");
    assert_non_null(stream_consumer(s, TEXT("f")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(watcher_gets_the_last_of_each_then_what_comes),
        WORLD_TEST(headers_only_says_the_size),
        WORLD_TEST(flow_control_asks_and_goes_on_when_answered),
        WORLD_TEST(a_stream_that_lives_by_interest_has_no_watchers),
        WORLD_TEST(who_wants_to_be_stored_is),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
