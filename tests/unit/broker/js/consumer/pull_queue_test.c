/* pull_queue_test.c - requests of another node's clients, where their deliveries are decided. That node is
 * what the test says of it: the calls of cluster/cluster.h that the engine makes are defined here. */
#include "broker/js/common/js.h"
#include "broker/js/consumer/pull_queue.h"
#include "broker/js/engine.h"
#include "broker/js/engine_frames.h"
#include "tests/unit/broker/js/js_world.h"

#define OTHER 9

struct cluster {
    struct cluster_peer peer;
    void (*frame)(void *ctx, struct cluster_peer *from, enum cluster_lane lane, struct slice body);
    void *ctx;
    unsigned statuses;
    int64_t batch; /* of the last pull request that it was told of, */
    uint64_t id;
};
static struct cluster other;

void cluster_on(struct cluster *c,
                enum frame_type type,
                void (*frame)(void *, struct cluster_peer *, enum cluster_lane, struct slice),
                void *ctx)
{
    (void)type;
    c->frame = frame;
    c->ctx = ctx;
}
void cluster_send(struct cluster *c,
                  node_id peer,
                  enum cluster_lane lane,
                  enum frame_type type,
                  struct slice *parts,
                  size_t count)
{
    (void)peer, (void)lane, (void)type;
    struct reader r = reader_of(parts[0].at, parts[0].bytes);
    if (reader_u8(&r) == 2) {
        (void)reader_u32(&r);
        c->id = reader_u64(&r);
        c->batch = reader_i64(&r);
    }
    c->statuses++;
    for (size_t i = 0; i < count; i++)
        slice_release(&parts[i]);
}
struct cluster_peer *cluster_peer(struct cluster *c, node_id id)
{
    return id == OTHER ? &c->peer : NULL;
}
struct cluster_peer *cluster_peer_next(struct cluster *c, struct cluster_peer *at)
{
    return at == NULL ? &c->peer : NULL;
}
struct cluster_peer *cluster_partner_next(struct cluster *c, struct cluster_peer *at)
{
    return at == NULL && c->peer.up ? &c->peer : NULL;
}
uint64_t cluster_silent_ns(struct cluster *c, node_id peer)
{
    (void)c, (void)peer;
    return 1;
}

/* ---- the other node ---- */

static void other_says(struct writer *w)
{
    struct slice body = writer_take(w);
    other.frame(other.ctx, &other.peer, CLUSTER_CONTROL, body);
    slice_release(&body);
    world_turn();
}
static void other_boots(uint64_t boots)
{
    struct writer w;
    writer_init(&w, 16);
    writer_u8(&w, 1); /* as engine_frames.c has it */
    writer_u64(&w, boots);
    other_says(&w);
}
static void other_watches(uint64_t boots, const char *inbox)
{
    struct writer w;
    writer_init(&w, 64);
    writer_u8(&w, 12);
    writer_u64(&w, boots);
    if (inbox != NULL) {
        writer_text16(&w, text_of(world->account->name));
        writer_text16(&w, text_of(inbox));
    }
    other_says(&w);
}
static struct js_consumer *served(void)
{
    struct stream *s = state_stream(world->state, text_of(world->account->name), TEXT("S"));
    return stream_consumer(s, TEXT("c"))->engine;
}
static void other_pulls(uint64_t boots, bool no_wait)
{
    struct pull_registration r = {
        .id = boots << PULL_ID_BITS | 1, .batch = 1000, .no_wait = no_wait, .has_expires = !no_wait};
    pull_queue_add(served(), OTHER, &r);
    world_turn();
}
static uint64_t left(void)
{
    return served()->consumer->num_pending;
}

static int other_open(void **test)
{
    int rc = world_open(test);
    other = (struct cluster){.peer = {.id = OTHER, .name = "n2", .judged = true}};
    world->engine->o.cluster = &other;
    cluster_on(&other, FRAME_ENGINE, NULL, NULL);
    engine_frames_start(world->engine);
    stream("S", ""); /* The answer would wait for a peer that is up. */
    other.peer.up = true;
    consumer("S", "c", "'durable_name':'c','ack_policy':'explicit'");
    return rc;
}

/* ---- tests ---- */

/* Its node doesn't repeat it meanwhile. */
static void a_request_that_is_served_is_not_forgotten(void **test)
{
    (void)test;
    other_boots(5);
    other_pulls(5, false);
    for (unsigned i = 0; i < 24; i++) {
        publish("S", "x");
        assert_int_equal(left(), 0);
        world_wait(500 * NS_PER_MS);
    }
    world_wait(12 * NS_PER_S);
    assert_int_equal(served()->leader.waiting_count, 0);
}

/* Another node may have applied the publish already, and acknowledged it. */
static void no_wait_waits_until_the_leader_has_applied_what_is_committed(void **test)
{
    (void)test;
    other_boots(5);
    world->leaderless = true;
    world->unapplied = 1;
    publish("S", "x");
    other_pulls(5, true);
    assert_int_equal(served()->leader.waiting_count, 1);
    world->leaderless = false;
    world->unapplied = 0;
    publish("S", "y");
    world_wait(NS_PER_MS);
    assert_int_equal(left(), 0);
    assert_int_equal(served()->leader.waiting_count, 0);
}

static void a_request_waits_for_word_of_its_node(void **test)
{
    (void)test;
    publish("S", "x");
    other.statuses = 0;
    other_pulls(5, true);
    assert_int_equal(left(), 1);
    assert_int_equal(other.statuses, 0); /* not: no messages */
    other_boots(5);
    assert_int_equal(left(), 0);
}

static void a_request_ends_with_its_node(void **test)
{
    (void)test;
    other_boots(5);
    other_pulls(5, false);
    other.peer.up = false;
    publish("S", "x");
    assert_int_equal(left(), 1);
    world_wait(1100 * NS_PER_MS);
    assert_int_equal(served()->leader.waiting_count, 0);

    other.peer.up = true;
    other_boots(6);
    other_pulls(6, false);
    assert_int_equal(left(), 0);
    other_boots(7); /* so fast that nobody saw it go */
    publish("S", "x");
    assert_int_equal(left(), 1);
    other_pulls(7, false);
    assert_int_equal(left(), 0);
    world_wait(1100 * NS_PER_MS);
    assert_int_equal(served()->leader.waiting_count, 1);
}

static void a_request_outlives_a_short_break(void **test)
{
    (void)test;
    other_boots(5);
    other_pulls(5, false);
    other.peer.up = false;
    publish("S", "x");
    other.peer.up = true;
    assert_int_equal(left(), 1);
    other_pulls(5, false);
    assert_int_equal(left(), 0);
}

/* It forgets them when the link to their node breaks. */
static void a_leader_that_is_back_hears_at_once_who_waits(void **test)
{
    struct inbox in;
    (void)test;
    engine_leadership(world->engine, OTHER, false);
    inbox_open(&in, "_INBOX.p", NULL);
    publish_with(NEXT, "_INBOX.p", NULL, json("{'batch':3,'expires':30000000000}"));
    world_wait(1500 * NS_PER_MS);
    other.statuses = 0;
    engine_peer_up(world->engine);
    world_wait(NS_PER_MS);
    assert_int_equal(other.statuses, 3); /* this node is there, its request, its ordered consumers */
    inbox_close(&in);
}

static void other_delivers_first(void)
{
    const struct consumer *c = served()->consumer;
    struct command_deliver d = {.stream = c->stream->id,
                                .consumer = c->id,
                                .target = WORLD_SELF,
                                .request = other.id,
                                .expect_delivered = consumer_stand(c, 0),
                                .fresh_count = 1};
    entry_put_deliver(propose_open(NULL, 0), &d, (const stream_seq[]){1}, NULL);
    propose_close(NULL, NULL);
}

/* Its client listens no more behind the status, and may ack nothing. */
static void what_was_picked_comes_before_the_end(void **test)
{
    (void)test;
    struct inbox in;
    struct writer w;
    engine_leadership(world->engine, OTHER, false);
    publish("S", "1");
    inbox_open(&in, "_INBOX.p", NULL);
    publish_with(NEXT, "_INBOX.p", NULL, json("{'batch':3,'expires':500000000}"));
    world_wait(520 * NS_PER_MS);
    assert_int_equal(in.count, 0);
    other_delivers_first();
    writer_init(&w, 32);
    writer_u8(&w, 4);
    writer_u64(&w, other.id);
    writer_u8(&w, PULL_EXPIRED);
    writer_u64(&w, 1);
    other_says(&w);
    assert_string_equal(in.all, "1\n\n");
    assert_holds(in.header, "408 Request Timeout\r\nNats-Pending-Messages: 2");
    inbox_clear(&in);
    publish_with(NEXT, "_INBOX.p", NULL, json("{'batch':3,'expires':500000000}"));
    world_wait(700 * NS_PER_MS); /* and no word from there */
    assert_holds(in.header, "408 Request Timeout");
    inbox_close(&in);
}

/* What its predecessor had decided may still be on its way to this node. */
static void a_new_leader_hears_how_much_is_left(void **test)
{
    (void)test;
    struct inbox in;
    struct writer w;
    engine_leadership(world->engine, OTHER, false);
    publish("S", "1");
    inbox_open(&in, "_INBOX.p", NULL);
    publish_with(NEXT, "_INBOX.p", NULL, json("{'batch':3,'expires':30000000000}"));
    world_turn();
    assert_int_equal(other.batch, 3);
    other_delivers_first();
    writer_init(&w, 16);
    writer_u8(&w, 8);
    other_says(&w);
    assert_string_equal(in.all, "1\n");
    assert_int_equal(other.batch, 2);
    inbox_close(&in);
}

/* ---- its ordered consumers (ordered.c) ---- */

static void a_watcher_hears_that_its_node_is_gone(void **test)
{
    struct inbox in, second;
    (void)test;
    inbox_open(&in, "_INBOX.w", NULL);
    inbox_open(&second, "_INBOX.v", NULL);
    other_watches(5, "_INBOX.w");
    world_wait(2 * NS_PER_S);
    assert_int_equal(in.count, 0);
    other.peer.up = false;
    world_wait(5 * NS_PER_S);
    assert_int_equal(in.count, 1);
    assert_holds(in.reply, ".1.0.0.0.0");
    other.peer.up = true;
    other_watches(6, "_INBOX.v");
    other_watches(7, NULL); /* started again before anybody saw it down */
    world_wait(2 * NS_PER_S);
    assert_int_equal(in.count, 1);
    assert_int_equal(second.count, 1);
    inbox_close(&in);
    inbox_close(&second);
}

/* ---- flow control where another node sends ---- */

static void other_is_behind(uint32_t consumer_id, bool behind)
{
    struct writer w;
    writer_init(&w, 16);
    writer_u8(&w, 13);
    writer_u32(&w, consumer_id);
    writer_u8(&w, behind);
    other_says(&w);
}

static void a_client_that_is_behind_elsewhere_is_sent_no_more(void **test)
{
    (void)test;
    consumer("S", "f",
             "'durable_name':'f','ack_policy':'none','flow_control':true,"
             "'idle_heartbeat':5000000000,'deliver_subject':'d.f'");
    const struct consumer *c =
        stream_consumer(state_stream(world->state, text_of(world->account->name), TEXT("S")),
                        TEXT("f"));
    router_peer_interest(world->router, OTHER, world->account, TEXT("d.f"), (struct text){0}, 1);
    other_boots(5);
    publish("S", "x");
    assert_int_equal(c->num_pending, 0);
    other_is_behind(c->id, true);
    publish("S", "x");
    assert_int_equal(c->num_pending, 1);
    other_is_behind(c->id, false);
    assert_int_equal(c->num_pending, 0);
    other_is_behind(c->id, true); /* and never another word */
    publish("S", "x");
    world_wait(5 * NS_PER_S);
    assert_int_equal(c->num_pending, 0);
}

/* ---- consumers that live on one node ---- */

static void other_asks(const char *inbox)
{
    struct writer w, request;
    writer_init(&request, 64);
    writer_text16(&request, text_of(inbox));
    writer_put(&request, "1", 1);
    writer_init(&w, 64);
    writer_u8(&w, 6);
    writer_u64(&w, 1);
    writer_text16(&w, text_of(world->account->name));
    writer_text16(&w, TEXT("$JS.API.CONSUMER.MSG.NEXT.S.here"));
    writer_text32(&w, writer_all(&request));
    writer_free(&request);
    other_says(&w);
}

static void a_request_finds_a_consumer_that_lives_on_one_node_alone(void **test)
{
    (void)test;
    struct inbox in;
    consumer("S", "here", "'name':'here','ack_policy':'none','mem_storage':true");
    publish("S", "1");
    inbox_open(&in, "_INBOX.p", NULL);
    other_asks("_INBOX.p");
    assert_string_equal(in.all, "1\n");
    inbox_close(&in);
}

/* ---- this node's own ---- */

/* A client that asks for a moment, or leaves, and asks again, as fast as it can. */
static void what_is_over_takes_no_more_room_than_what_waits(void **test)
{
    (void)test;
    struct inbox in;
    stream("S", "");
    consumer("S", "c", "'durable_name':'c','ack_policy':'explicit','max_waiting':10");
    const struct js_consumer *jc =
        stream_consumer(state_stream(world->state, text_of(world->account->name), TEXT("S")),
                        TEXT("c"))
            ->engine;
    for (unsigned i = 0; i < 100; i++) {
        char inbox[20];
        snprintf(inbox, sizeof inbox, "_INBOX.%u", i);
        inbox_open(&in, inbox, NULL);
        publish_with(NEXT, inbox, NULL,
                     json(i % 2 == 0 ? "{'batch':1,'expires':1000000}" : "{'batch':1}"));
        world_turn();
        assert_int_equal(jc->client.pull_count, 1);
        if (i % 2 == 0) world_wait(10 * NS_PER_MS);
        inbox_close(&in);
        world_turn();
        assert_int_equal(jc->client.pull_count, 0);
        assert_in_range(jc->client.over_count, i == 0 ? 0 : 1, 10);
    }
    world_wait(11 * NS_PER_S);
    assert_int_equal(jc->client.over_count, 0);
}

#define OTHER_TEST(f) cmocka_unit_test_setup_teardown(f, other_open, world_close)

static void a_watcher_beside_a_wildcard_hears_it_too(void **test)
{
    struct inbox all, in;
    (void)test;
    inbox_open(&all, "_INBOX.>", NULL);
    other_watches(5, "_INBOX.w");
    other.peer.up = false;
    world_wait(4 * NS_PER_S); /* its client looks for another node */
    assert_int_equal(all.count, 0);
    inbox_open(&in, "_INBOX.w", NULL);
    world_wait(2 * NS_PER_S);
    assert_int_equal(in.count, 1);
    inbox_close(&in);
    inbox_close(&all);
}

/* Its consumer lives there, and goes on: a watcher that got nothing yet would begin with all that was
 * before. */
static void a_watcher_hears_nothing_of_a_link_that_breaks(void **test)
{
    struct inbox in;
    (void)test;
    inbox_open(&in, "_INBOX.w", NULL);
    other_watches(5, "_INBOX.w");
    other.peer.up = false;
    world_wait(1100 * NS_PER_MS);
    other.peer.up = true;
    other_watches(5, "_INBOX.w");
    world_wait(5 * NS_PER_S);
    assert_int_equal(in.count, 0);
    inbox_close(&in);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        OTHER_TEST(a_request_that_is_served_is_not_forgotten),
        OTHER_TEST(no_wait_waits_until_the_leader_has_applied_what_is_committed),
        OTHER_TEST(a_request_waits_for_word_of_its_node),
        OTHER_TEST(a_request_ends_with_its_node),
        OTHER_TEST(a_request_outlives_a_short_break),
        OTHER_TEST(a_leader_that_is_back_hears_at_once_who_waits),
        OTHER_TEST(what_was_picked_comes_before_the_end),
        OTHER_TEST(a_new_leader_hears_how_much_is_left),
        OTHER_TEST(a_watcher_hears_that_its_node_is_gone),
        OTHER_TEST(a_watcher_hears_nothing_of_a_link_that_breaks),
        OTHER_TEST(a_watcher_beside_a_wildcard_hears_it_too),
        OTHER_TEST(a_client_that_is_behind_elsewhere_is_sent_no_more),
        OTHER_TEST(a_request_finds_a_consumer_that_lives_on_one_node_alone),
        WORLD_TEST(what_is_over_takes_no_more_room_than_what_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
