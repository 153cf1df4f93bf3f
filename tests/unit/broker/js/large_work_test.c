/* large_work_test.c - large messages, reads from disk and slow requests leave room for others. */
#include "broker/js/common/js.h"
#include "store/store_types.h"
#include "tests/unit/broker/js/js_world.h"

#define LARGE_BYTES KIB(300)

static unsigned received, crowded;
static uint64_t receiving_ns; /* How far each received message moves the clock. */
static log_index last_entry;
static unsigned in_entry, most_in_entry;

static bool receive(struct sub *s, const struct message *m)
{
    (void)s, (void)m;
    if (world->index != last_entry) in_entry = 0;
    last_entry = world->index;
    if (++in_entry > most_in_entry) most_in_entry = in_entry;
    world->env.now_ns += receiving_ns;
    received++;
    return true;
}

static void subscribe(struct sub *s)
{
    *s = (struct sub){
        .account = world->account, .subject = TEXT("to"), .kind = SUB_CLIENT, .deliver = receive};
    received = in_entry = most_in_entry = 0;
    receiving_ns = 0;
    router_subscribe(world->router, s);
}

static void fill(unsigned count, size_t bytes)
{
    char *body = check_alloc(bytes + 1);
    memset(body, 'x', bytes);
    for (unsigned i = 0; i < count; i++) {
        (void)publish_with("S", NULL, NULL, body);
        if (i % 10 == 9) world_turn();
    }
    world_turn();
    free(body);
}

static void wait_for(unsigned messages)
{
    for (unsigned i = 0; received < messages; i++) {
        assert_in_range(i, 0, 1000);
        world_disk();
        world_wait(NS_PER_MS);
    }
}

static void large_messages_are_delivered_a_few_at_a_time(void **test)
{
    (void)test;
    struct sub sub;
    stream("S", "");
    fill(40, LARGE_BYTES);
    subscribe(&sub);
    consumer("S", "c", "'durable_name':'c','ack_policy':'explicit','deliver_subject':'to'");
    wait_for(40);
    assert_in_range(most_in_entry, 1, 10);
    world_wait(31 * NS_PER_S); /* They are all due again. */
    wait_for(80);
    assert_in_range(most_in_entry, 1,
                    20); /* The first ones wait for a read, and go with the next. */
    router_unsubscribe(world->router, &sub);
}

static void deliveries_of_many_consumers_are_spread_over_entries(void **test)
{
    (void)test;
    struct sub sub;
    stream("S", "");
    fill(100, 10);
    for (unsigned i = 0; i < 300; i++) {
        char name[16];
        char config[100];
        (void)snprintf(name, sizeof name, "c%u", i);
        (void)snprintf(config, sizeof config,
                       "'durable_name':'c%u','ack_policy':'explicit','deliver_subject':'to'", i);
        consumer("S", name, config);
    }
    subscribe(&sub);
    wait_for(300 * 100);
    assert_in_range(most_in_entry, 1, 20000);
    router_unsubscribe(world->router, &sub);
}

static void requests_that_waited_for_one_block_are_answered_in_parts(void **test)
{
    (void)test;
    struct sub sub;
    stream("S", "");
    fill(1, LARGE_BYTES);
    world_cool();
    subscribe(&sub);
    for (unsigned i = 0; i < 50; i++) {
        (void)publish_with("$JS.API.STREAM.MSG.GET.S", "to", NULL, json("{'seq':1}"));
    }
    world_turn();
    assert_int_equal(received, 0);
    fake_work(&world->env);
    assert_in_range(received, 1, 10);
    wait_for(50);
    router_unsubscribe(world->router, &sub);
}

static void slow_requests_are_answered_with_pauses(void **test)
{
    (void)test;
    struct sub sub;
    stream("S", "");
    subscribe(&sub);
    receiving_ns = 50 * NS_PER_MS;
    for (unsigned i = 0; i < 10; i++) {
        (void)publish_with("$JS.API.STREAM.INFO.S", "to", NULL, "");
    }
    world_turn();
    assert_int_equal(received, 1);
    receiving_ns = 0;
    wait_for(10);
    router_unsubscribe(world->router, &sub);
}

static void on_pressure(void *ctx, bool hold)
{
    (void)ctx, (void)hold;
}

static void on_logged(struct sender *from, size_t bytes, uint64_t window, bool is_crowded)
{
    (void)from, (void)bytes, (void)window;
    crowded += is_crowded;
}

static const struct sender_ops client_ops = {.logged = on_logged};
static struct sender client = {.ops = &client_ops,
                               .refs = 1,
                               .login = &client,
                               .workers = {{&client.workers.head, &client.workers.head}}};

static void ack_every(unsigned step)
{
    crowded = 0;
    for (unsigned i = 0; i < 1000; i++) {
        char subject[64];
        (void)snprintf(subject, sizeof subject, "$JS.ACK.S.c.1.%u.1.1.0", 1 + i * step % 2000);
        struct message m = {
            .account = world->account, .subject = text_of(subject), .from = &client};
        assert_int_equal(router_publish(world->router, &m), 1);
    }
}

static void scattered_acks_of_messages_on_disk_hold_their_client(void **test)
{
    (void)test;
    stream("S", ",'retention':'workqueue'");
    consumer("S", "c", "'durable_name':'c','ack_policy':'explicit'");
    fill(2000, 100);
    world->engine->o.pressure = on_pressure;
    ack_every(101);
    assert_int_equal(crowded, 0);
    world_turn();
    world_cool();
    ack_every(1);
    assert_int_equal(crowded, 0);
    ack_every(101);
    assert_int_not_equal(crowded, 0);
    world_turn();
}

static void a_mirror_catches_up_in_pieces_and_follows_without(void **test)
{
    (void)test;
    stream("S", "");
    fill(23000, 10);
    unsigned pieces = world->pieces;
    stream("M", ",'mirror':{'name':'S'}");
    world_wait(100 * NS_PER_MS);
    assert_int_equal(world->pieces - pieces, 3);
    fill(10, 10);
    assert_int_equal(world->pieces - pieces, 3);
    assert_holds(request("$JS.API.STREAM.INFO.M", ""), json("'messages':23010"));
}

/* The default budget admits fewer consumers than a flush needs. */
static int open_with_large_budget(void **test)
{
    return world_open_with_budget(test, MIB(256));
}

static void very_many_changed_consumers_call_for_a_flush(void **test)
{
    (void)test;
    stream("S", ",'max_consumers':40000");
    unsigned count = 0;
    for (; !state_flush_due(world->state); count++) {
        char name[16];
        char config[64];
        (void)snprintf(name, sizeof name, "c%u", count);
        (void)snprintf(config, sizeof config, "'durable_name':'c%u'", count);
        consumer("S", name, config);
    }
    assert_in_range(count, 10000, 35000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(large_messages_are_delivered_a_few_at_a_time),
        WORLD_TEST(deliveries_of_many_consumers_are_spread_over_entries),
        cmocka_unit_test_setup_teardown(very_many_changed_consumers_call_for_a_flush,
                                        open_with_large_budget, world_close),
        WORLD_TEST(requests_that_waited_for_one_block_are_answered_in_parts),
        WORLD_TEST(slow_requests_are_answered_with_pauses),
        WORLD_TEST(scattered_acks_of_messages_on_disk_hold_their_client),
        WORLD_TEST(a_mirror_catches_up_in_pieces_and_follows_without)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
