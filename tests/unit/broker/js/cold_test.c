/* cold_test.c - messages that lie on disk alone, on a node that sends what another one decides. */
#include "broker/js/engine.h"
#include "store/store_types.h"
#include "tests/unit/broker/js/js_world.h"

#define LEADER 9

/* As the leader proposes it. */
static void
deliver(const char *stream_name, const char *name, const stream_seq *seqs, uint32_t count)
{
    struct stream *s =
        state_stream(world->state, text_of(world->account->name), text_of(stream_name));
    struct consumer *c = stream_consumer(s, text_of(name));
    struct command_deliver d = {.stream = s->id,
                                .consumer = c->id,
                                .target = WORLD_SELF,
                                .request = WORLD_BOOTS,
                                .expect_delivered = consumer_stand(c, c->delivered.sseq),
                                .fresh_count = count};
    entry_put_deliver(propose_open(NULL, 0), &d, seqs, NULL);
    propose_close(NULL, NULL);
    world_turn();
}

/* Without acks a message of an interest stream goes when it is delivered: it must be read before. */
static void delivered_and_gone_at_once_is_sent_all_the_same(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", ",'retention':'interest'");
    consumer("S", "c", "'durable_name':'c','ack_policy':'none','deliver_subject':'d.c'");
    publish("S", "1");
    publish("S", "2");
    world_cool();
    engine_leadership(world->engine, LEADER, false);
    inbox_open(&in, "d.c", NULL);
    world_turn();
    deliver("S", "c", (const stream_seq[]){1, 2}, 2);
    world_disk();
    assert_string_equal(in.all, "1\n2\n");
    inbox_close(&in);
}

/* Acked while it waited for the disk, by whoever had it before: nobody gets it again. */
static void what_is_acked_meanwhile_is_not_sent(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    consumer("S", "c", "'durable_name':'c','ack_policy':'explicit','deliver_subject':'d.c'");
    publish("S", "1");
    publish("S", "2");
    world_cool();
    engine_leadership(world->engine, LEADER, false);
    inbox_open(&in, "d.c", NULL);
    world_turn();
    deliver("S", "c", (const stream_seq[]){1, 2}, 2);
    assert_int_equal(in.count, 0);
    request("$JS.ACK.S.c.1.1.1.1.0", "");
    assert_int_equal(world_answer.count, 1);
    world_disk();
    assert_string_equal(in.all, "2\n");
    inbox_close(&in);
}

/* A watcher of a large bucket: what its subjects' last messages are, their rows say. Here nothing
 * else could. */
static void a_watcher_begins_without_reading_messages(void **test)
{
    (void)test;
    stream("S", ",'subjects':['s.*']");
    publish("s.a", "1");
    publish("s.b", "2");
    publish("s.a", "3");
    world_cool();
    for (uint64_t block = 1; mem_kv_lose(world->disk, block); block++) {
    }
    consumer("S", "c",
             "'ack_policy':'none','deliver_policy':'last_per_subject','filter_subject':'s.*'");
    assert_holds(request("$JS.API.CONSUMER.INFO.S.c", ""), json("'num_pending':2"));
}

/* Whoever asks for much of what lies on disk holds nobody up: threads read it. */
static void an_answer_of_many_messages_waits_for_the_disk(void **test)
{
    (void)test;
    stream("S", ",'subjects':['s.*'],'allow_direct':true");
    publish("s.a", "1");
    publish("s.b", "2");
    world_cool();
    request("$JS.API.DIRECT.GET.S", json("{'multi_last':['s.*']}"));
    assert_int_equal(world_answer.count, 0);
    world_disk();
    assert_string_equal(world_answer.all, "1\n2\n\n");
    assert_holds(world_answer.header, "204 EOB");
}

static void a_backup_waits_for_the_disk(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    publish("S", "1");
    world_cool();
    inbox_open(&in, "d.s", NULL);
    assert_holds(request("$JS.API.STREAM.SNAPSHOT.S", json("{'deliver_subject':'d.s'}")), "state");
    assert_int_equal(in.count, 0);
    world_disk();
    assert_int_equal(in.count, 2);
    assert_holds(in.header, "204");
    inbox_close(&in);
}

/* Its block is read when it is due, and soon there: not for the next time that it is. */
static void what_is_due_again_waits_for_the_disk_only(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    consumer("S", "c", "'durable_name':'c','ack_policy':'explicit'");
    inbox_open(&in, "_INBOX.p", NULL);
    publish("S", "1");
    publish_with(NEXT, "_INBOX.p", NULL, json("{'batch':3,'max_bytes':10000}"));
    world_turn();
    assert_string_equal(in.all, "1\n");
    world_cool();
    world_wait(31 * NS_PER_S);
    assert_int_equal(in.count, 1);
    world_disk();
    assert_string_equal(in.all, "1\n1\n");
    inbox_close(&in);
}

/* Its client comes back tomorrow, and there are thousands like it. */
static void a_consumer_that_nobody_asks_keeps_no_block(void **test)
{
    (void)test;
    struct inbox in;
    const struct block_cache *blocks = &world->store->blocks;
    stream("S", "");
    consumer("S", "c", "'durable_name':'c','ack_policy':'explicit'");
    inbox_open(&in, "_INBOX.p", NULL);
    publish("S", "1");
    publish("S", "2");
    world_cool();
    publish_with(NEXT, "_INBOX.p", NULL, "");
    world_turn();
    world_disk();
    assert_string_equal(in.all, "1\n");
    world_wait(2 * NS_PER_S);
    assert_int_not_equal(blocks->bytes, 0);
    assert_int_equal(blocks->unused_bytes + blocks->passed_bytes, blocks->bytes);
    inbox_close(&in);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(delivered_and_gone_at_once_is_sent_all_the_same),
        WORLD_TEST(what_is_acked_meanwhile_is_not_sent),
        WORLD_TEST(a_watcher_begins_without_reading_messages),
        WORLD_TEST(an_answer_of_many_messages_waits_for_the_disk),
        WORLD_TEST(a_backup_waits_for_the_disk),
        WORLD_TEST(what_is_due_again_waits_for_the_disk_only),
        WORLD_TEST(a_consumer_that_nobody_asks_keeps_no_block),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
