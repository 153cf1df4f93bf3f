/* fast_end_test.c - batches whose stream or engine goes while messages are on their way, and clients
 * that keep to no order. */
#include "broker/js/common/js.h"
#include "tests/unit/broker/js/js_world.h"

#define PUT(seq, step) (void)publish_with("s.1", "_INBOX.answer.b.10.ok." seq "." step ".$FI", NULL, "x")

static void the_stream_goes_first(void **state)
{
    (void)state;
    struct inbox heard;
    stream("S", ",'subjects':['s.*'],'allow_batched':true");
    struct stream *s = state_stream(world->state, text_of(world->account->name), TEXT("S"));
    inbox_open(&heard, "_INBOX.answer.>", NULL);
    PUT("1", "0");
    world_turn();
    struct command_stream_delete c = {s->id};
    entry_put_stream_delete(propose_open(NULL, 64), &c);
    propose_close(NULL, NULL);
    PUT("2", "1");
    PUT("3", "1");
    world_turn();
    world_wait(20 * NS_PER_S);
    assert_int_equal(heard.count, 1);
    inbox_close(&heard);
}

static void the_engine_goes_first(void **state)
{
    (void)state;
    struct inbox heard;
    stream("S", ",'subjects':['s.*'],'allow_batched':true,'allow_atomic':true");
    inbox_open(&heard, "_INBOX.answer.>", NULL);
    PUT("1", "0");
    PUT("2", "1");
    (void)publish_with("s.1", "_INBOX.answer",
                       "NATS/1.0\r\nNats-Batch-Id: a\r\nNats-Batch-Sequence: 1\r\n\r\n", "x");
    assert_int_not_equal(world->engine->fast_bytes, 0);
    assert_int_equal(((struct js_account *)world->account->engine)->atomics.count, 1);
    inbox_clear(&heard);

    /* Only the fast batch's first message was proposed. It is stored, and gets no answer. */
    world_restart();
    world_wait(20 * NS_PER_S);
    struct stream *s = state_stream(world->state, text_of(world->account->name), TEXT("S"));
    assert_int_equal(stream_counts(s).last, 1);
    assert_int_equal(heard.count, 0);

    /* The new engine knows neither batch. */
    assert_holds(request_with("s.1", "NATS/1.0\r\nNats-Batch-Id: a\r\nNats-Batch-Sequence: 2\r\n"
                                     "Nats-Batch-Commit: 1\r\n\r\n", "x"), "\"err_code\":10176");
    PUT("3", "1");
    world_turn();
    assert_holds(heard.body, "\"err_code\":10208");
    assert_int_equal(stream_counts(s).last, 1);
    inbox_close(&heard);
}

static unsigned any(unsigned below)
{
    return (unsigned)(env_random(&world->env.base) % below);
}

static void any_fast(void)
{
    char reply[64];
    static const char *const headers[] = {
        NULL, "NATS/1.0\r\nNats-Expected-Last-Sequence: 3\r\n\r\n",
        "NATS/1.0\r\nNats-Expected-Stream: X\r\n\r\n", "NATS/1.0\r\nNats-Msg-Id: a\r\n\r\n",
        "NATS/1.0\r\nNats-Required-Api-Level: 99\r\n\r\n"};
    static unsigned seqs[4];
    unsigned batch = any(4), step = any(3) != 0 ? 1 : any(5);
    unsigned seq = step == 0 || any(20) == 0 ? 1 : seqs[batch] + (any(10) == 0 ? any(4) : 1);
    seqs[batch] = seq;
    snprintf(reply, sizeof reply, "_INBOX.x.%u.%u.%s.%u.%u.$FI", batch, any(4),
             any(2) == 0 ? "ok" : "fail", seq, step);
    publish_with("s.1", reply, headers[any(3) != 0 ? 0 : any(5)], "x");
}

static void any_atomic(void)
{
    char header[200];
    static unsigned seqs[4];
    static const char *const commits[] = {"1", "eob", "x"};
    unsigned batch = any(4);
    seqs[batch] = any(10) == 0 ? any(3) : seqs[batch] + 1;
    int n = snprintf(header, sizeof header,
                     "NATS/1.0\r\nNats-Batch-Id: %u\r\nNats-Batch-Sequence: %u\r\n", batch,
                     seqs[batch]);
    bool commit = any(5) == 0;
    if (commit)
        n += snprintf(header + n, sizeof header - (size_t)n, "Nats-Batch-Commit: %s\r\n",
                      commits[any(3)]);
    snprintf(header + n, sizeof header - (size_t)n, "\r\n");
    if (commit) seqs[batch] = 0;
    publish_with("s.1", "_INBOX.answer", header, "x");
}

static void whatever_clients_send_nothing_is_left(void **state)
{
    (void)state;
    static const char *const configs[] = {"true", "true", "true", "false"};
    char config[200];
    stream("S", ",'subjects':['s.*'],'allow_batched':true,'allow_atomic':true");
    for (int i = 0; i < 20000; i++) {
        if (any(2) == 0)
            any_fast();
        else
            any_atomic();
        if (any(3) == 0) world_turn();
        if (any(500) == 0) world_wait(NS_PER_S * any(12));
        if (any(300) != 0) continue;
        const char *on = configs[any(4)];
        snprintf(config, sizeof config,
                 "{'name':'S','subjects':['s.*'],'allow_batched':%s,'allow_atomic':%s}", on, on);
        request("$JS.API.STREAM.UPDATE.S", json(config));
    }
    world_wait(20 * NS_PER_S);
    struct stream *s = state_stream(world->state, text_of(world->account->name), TEXT("S"));
    assert_in_range(stream_counts(s).last, 1000, 20000);
    assert_int_equal(world->engine->fast_bytes, 0);
    assert_int_equal(((struct js_account *)world->account->engine)->atomics.bytes, 0);
    assert_int_equal(((struct js_account *)world->account->engine)->atomics.count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(the_stream_goes_first),
        WORLD_TEST(the_engine_goes_first),
        WORLD_TEST(whatever_clients_send_nothing_is_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
