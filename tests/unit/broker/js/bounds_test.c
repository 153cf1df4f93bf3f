/* bounds_test.c - requests and acks that are longer, earlier or more than anybody expects, or late. */
#include "broker/js/common/js.h"
#include "broker/js/engine.h"
#include "tests/unit/broker/js/js_world.h"

#define LONG_BYTES 100000

/* head, then so many letters, then tail; valid until the next call. */
static const char *lengthy(const char *head, const char *tail)
{
    static char room[LONG_BYTES + 1000];
    int n = snprintf(room, sizeof room, "%s", json(head));
    memset(room + n, 'x', LONG_BYTES);
    snprintf(room + n + LONG_BYTES, sizeof room - (size_t)n - LONG_BYTES, "%s", json(tail));
    return room;
}

static void a_long_reason_is_cut(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    publish("S", "1");
    consumer("S", "c", "'durable_name':'c','ack_policy':'explicit'");
    inbox_open(&in, "_INBOX.p", NULL);
    publish_with(NEXT, "_INBOX.p", NULL, "");
    world_turn();
    request(in.reply, lengthy("+TERM ", ""));
    assert_int_equal(world_answer.count, 1);
    assert_holds(request("$JS.API.CONSUMER.INFO.S.c", ""), json("'num_ack_pending':0"));
    inbox_close(&in);
}

static void long_subjects_are_refused(void **test)
{
    (void)test;
    stream("S", "");
    assert_holds(request("$JS.API.STREAM.PURGE.S", lengthy("{'filter':'", "'}")), "10003");
    assert_holds(request("$JS.API.CONSUMER.CREATE.S.c",
                         lengthy("{'stream_name':'S','config':{'durable_name':'c','ack_policy':"
                                 "'explicit','deliver_subject':'",
                                 "'}}")),
                 "10112");
}

/* Given up together, not so many a second: they hold the room of those that come. */
static void all_that_is_delivered_often_enough_is_given_up_at_once(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    consumer("S", "c",
             "'durable_name':'c','ack_policy':'explicit','max_deliver':1,'ack_wait':1000000000");
    inbox_open(&in, "_INBOX.p", NULL);
    for (int i = 0; i < 1500; i++)
        publish_with("S", NULL, NULL, "x");
    world_turn();
    publish_with(NEXT, "_INBOX.p", NULL, "1500");
    world_turn();
    assert_int_equal(in.count, 1000); /* max_ack_pending */
    world_wait(1300 * NS_PER_MS);
    assert_int_equal(in.count, 1500);
    assert_holds(request("$JS.API.CONSUMER.INFO.S.c", ""), json("'num_ack_pending':500"));
    inbox_close(&in);
}

static void the_last_before_all_is_nothing(void **test)
{
    (void)test;
    stream("S", ",'subjects':['s.*'],'allow_direct':true");
    publish("s.a", "1");
    publish("s.a", "2");
    request("$JS.API.DIRECT.GET.S",
            json("{'multi_last':['s.a','s.*'],'up_to_time':'2020-01-01T00:00:00Z'}"));
    assert_holds(world_answer.header, "404 No Results");
}

/* How much is left behind the batch is told right, though it takes reading half of the stream. */
static void a_batch_from_the_middle_is_counted_in_parts(void **test)
{
    (void)test;
    static char large[10000];
    const char *const subjects[] = {"a.1", "b.1", "a.2"};
    memset(large, 'x', sizeof large - 1);
    stream("S", ",'subjects':['a.*','b.*'],'allow_direct':true");
    for (int i = 0; i < 3000; i++)
        publish_with(subjects[i % 3], NULL, NULL, large);
    world_turn();
    static const char *const froms[] = {"1501", "1201", "1801"}; /* by what lies above, or below */
    static const char *const left[] = {"999", "1199", "799"};
    for (size_t i = 0; i < ARRAY_COUNT(froms); i++) {
        char want[100], told[100];
        snprintf(want, sizeof want, "{'seq':%s,'batch':1,'next_by_subj':'a.*'}", froms[i]);
        snprintf(told, sizeof told, "Nats-Num-Pending: %s\r\n", left[i]);
        request("$JS.API.DIRECT.GET.S", json(want));
        assert_int_equal(world_answer.count, 0);
        world_wait(20 * NS_PER_MS);
        assert_int_equal(world_answer.count, 2);
        assert_holds(world_answer.header, told);
    }
}

/* Without a leader they wait, and what they hold is bounded. */
static void too_many_who_wait_get_no_answer(void **test)
{
    (void)test;
    inbox_clear(&world_answer);
    for (int i = 0; i < 1000; i++)
        publish_with("$JS.API.INFO", "_INBOX.answer", NULL, lengthy("", ""));
    world_wait(100 * NS_PER_MS); /* not all in one turn */
    assert_in_range(world_answer.count, 600, 700);
    assert_holds(request("$JS.API.INFO", ""), "account_info_response");
}

/* A turn has time for 500 small answers, not for as many that look at each of 500 streams. */
static void answers_about_many_streams_take_more_turns(void **test)
{
    (void)test;
    char subject[100], body[100];
    for (int i = 0; i < 500; i++) {
        snprintf(subject, sizeof subject, "$JS.API.STREAM.CREATE.S%03d", i);
        snprintf(body, sizeof body, "{\"name\":\"S%03d\"}", i);
        publish_with(subject, NULL, NULL, body);
    }
    world_wait(100 * NS_PER_MS);
    assert_holds(request("$JS.API.STREAM.NAMES", json("{'offset':498}")),
                 json("'total':500,'offset':498,'limit':1024,'streams':['S498','S499']"));
    const char *const all[] = {"$JS.API.STREAM.NAMES", "$JS.API.INFO"};
    for (size_t k = 0; k < ARRAY_COUNT(all); k++) {
        inbox_clear(&world_answer);
        for (int i = 0; i < 200; i++)
            publish_with(all[k], "_INBOX.answer", NULL, "");
        world_turn();
        assert_in_range(world_answer.count, 5, 50);
        world_wait(100 * NS_PER_MS);
        assert_int_equal(world_answer.count, 200);
    }
}

/* Its message stays in the work queue, and the next consumer gets it: it isn't confirmed. */
static void an_ack_that_comes_too_late_is_not_answered(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", ",'retention':'workqueue'");
    inbox_open(&in, "_INBOX.p", NULL);
    for (int late = 0; late < 2; late++) {
        consumer("S", "c", "'durable_name':'c','ack_policy':'explicit'");
        publish("S", "1");
        publish_with(NEXT, "_INBOX.p", NULL, "");
        world_turn();
        struct stream *s = state_stream(world->state, text_of(world->account->name), TEXT("S"));
        struct command_consumer_delete d = {
            .stream = s->id, .consumer = stream_consumer(s, TEXT("c"))->id};
        inbox_clear(&world_answer);
        /* Gathered when the consumer goes, or already proposed behind that. */
        if (late) publish_with(in.reply, "_INBOX.answer", NULL, "+ACK");
        entry_put_consumer_delete(propose_open(NULL, 0), &d);
        propose_close(NULL, NULL);
        if (!late) publish_with(in.reply, "_INBOX.answer", NULL, "+ACK");
        world_turn();
        assert_int_equal(world_answer.count, 0);
        assert_int_equal(stream_counts(s).msgs, late + 1);
    }
    inbox_close(&in);
}

static void pulls_without_a_leader_have_an_end(void **test)
{
    (void)test;
    stream("S", "");
    consumer("S", "c", "'durable_name':'c','ack_policy':'explicit','max_waiting':5");
    engine_leadership(world->engine, 0, false);
    for (int i = 0; i < 20; i++)
        publish_with(NEXT, "_INBOX.answer", NULL, "1");
    assert_holds(request("$JS.API.CONSUMER.INFO.S.c", ""), json("'num_waiting':5,"));
    engine_leadership(world->engine, WORLD_SELF, true);
    publish("S", "1");
    assert_string_equal(world_answer.header, ""); /* nobody is refused */
    assert_int_equal(world_answer.count, 2);
}

static void only_reads(struct env_defer *d)
{
    uint32_t commands = world->commands;
    world->commands = 0;
    world_commit(d);
    world->commands += commands;
}

/* The world ends with the request's command on its way: its result comes when all else is gone. */
static void a_result_may_come_after_the_end(void **test)
{
    (void)test;
    world->commit.cb = only_reads;
    assert_string_equal(request("$JS.API.STREAM.CREATE.S", json("{'name':'S'}")), "");
    assert_int_equal(world->commands, 1);
}

/* Each of its characters takes six in JSON. */
static void an_answer_has_room_for_the_longest_names(void **test)
{
    (void)test;
    char name[LIMIT_NAME_BYTES + 1] = "", id[64 + 1] = "", text[700];
    memset(name, '<', sizeof name - 1);
    memset(id, '&', sizeof id - 1);
    world->engine->o.domain = "headquarters";
    snprintf(text, sizeof text, "{'name':'%s','subjects':['s'],'allow_atomic':true}", name);
    const char *body = json(text);
    snprintf(text, sizeof text, "$JS.API.STREAM.CREATE.%s", name);
    assert_holds(request(text, body), json("'did_create':true"));
    snprintf(text, sizeof text,
             "NATS/1.0\r\nNats-Batch-Id: %s\r\nNats-Batch-Sequence: 1\r\nNats-Batch-Commit: 1\r\n\r\n",
             id);
    assert_holds(request_with("s", text, "1"), json("'count':1}"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(a_long_reason_is_cut),
        WORLD_TEST(long_subjects_are_refused),
        WORLD_TEST(all_that_is_delivered_often_enough_is_given_up_at_once),
        WORLD_TEST(the_last_before_all_is_nothing),
        WORLD_TEST(a_batch_from_the_middle_is_counted_in_parts),
        WORLD_TEST(an_ack_that_comes_too_late_is_not_answered),
        WORLD_TEST(answers_about_many_streams_take_more_turns),
        WORLD_TEST(too_many_who_wait_get_no_answer),
        WORLD_TEST(pulls_without_a_leader_have_an_end),
        WORLD_TEST(a_result_may_come_after_the_end),
        WORLD_TEST(an_answer_has_room_for_the_longest_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
