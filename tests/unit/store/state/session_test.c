/* Sessions of fronts: epochs, kept results, limits and expiry. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "store/base/limits.h"
#include "store/state/parked_answers.h"
#include "store/state/session.h"
#include "tests/unit/store/state/world.h"

#define ID 77
#define IDLE_NS (LIMIT_SESSION_IDLE_S * (int64_t)NS_PER_S)

static int open_upgraded(void **state)
{
    struct writer commands;
    int rc = open_world(state);
    writer_init(&commands, 0);
    entry_put_level(&commands, &(struct command_level){LEVEL_SESSIONS});
    state_world_apply(&w, &commands);
    return rc;
}

static uint64_t open_as(struct command_session c)
{
    struct writer commands;
    writer_init(&commands, 0);
    entry_put_session(&commands, &c);
    state_world_apply(&w, &commands);
    return w.result.count;
}

static uint64_t open_epoch(uint64_t id, uint64_t epoch, uint64_t known)
{
    return open_as((struct command_session){
        .id = id, .epoch = epoch, .known = known, .node = epoch, .account = TEXT("A")});
}

static void put_tagged(struct writer *commands, uint32_t stream, struct command_tag tag)
{
    size_t at = commands->bytes;
    entry_put_publish(commands, &(struct command_publish){.stream = stream, .subject = TEXT("S")});
    entry_put_tag(commands, at, &tag);
}

static enum js_error
publish_tagged(uint32_t stream, uint64_t epoch, uint64_t number, uint64_t floor)
{
    struct writer commands;
    writer_init(&commands, 0);
    put_tagged(&commands, stream, (struct command_tag){ID, epoch, floor, number, 1});
    state_world_apply(&w, &commands);
    return w.result.error;
}

static const struct session *session_of(uint64_t id)
{
    return map_get_u64(&session_all(w.state)->by_id, id);
}

/* Checks that the kept results are those of these requests, whose numbers are their sequences. */
static void assert_kept(uint64_t first, uint64_t last)
{
    struct text bytes = session_results(session_of(ID));
    struct reader r = reader_of(bytes.at, bytes.bytes);
    struct session_result kept;
    for (uint64_t number = first; number <= last; number++) {
        assert_true(session_next_result(w.state, &r, &kept));
        assert_int_equal(kept.number, number);
        assert_int_equal(kept.result.seq, number);
        assert_true(text_equal(kept.stream_name, TEXT("S")));
    }
    assert_int_equal(reader_left(&r), 0);
}

static void a_command_of_another_epoch_is_refused(void **state)
{
    (void)state;
    struct stream *s = stream("{\"name\":\"S\"}");
    assert_int_equal(publish_tagged(s->id, 1, 1, 0), JS_CLUSTER_NOT_AVAILABLE);
    assert_int_equal(open_epoch(ID, 1, 0), SESSION_OPENED);
    assert_int_equal(publish_tagged(s->id, 1, 1, 0), JS_OK);
    assert_int_equal(open_epoch(ID, 3, 1), SESSION_OPENED);
    assert_int_equal(open_epoch(ID, 2, 1), SESSION_SUPERSEDED);
    assert_int_equal(publish_tagged(s->id, 1, 2, 0), JS_CLUSTER_NOT_AVAILABLE);
    assert_int_equal(publish_tagged(s->id, 2, 2, 0), JS_CLUSTER_NOT_AVAILABLE);
    assert_int_equal(publish_tagged(s->id, 3, 2, 0), JS_OK);
    assert_int_equal(stream_counts(s).msgs, 2);
    assert_kept(1, 2);
}

static void results_last_until_they_are_confirmed(void **state)
{
    (void)state;
    uint32_t id = stream("{\"name\":\"S\"}")->id;
    open_epoch(ID, 1, 0);
    for (uint64_t number = 1; number <= 9; number++)
        publish_tagged(id, 1, number, number < 5 ? 0 : 3);
    assert_kept(4, 9);
    state_world_flush(&w);
    publish_tagged(id, 1, 10, 6);
    state_world_crash(&w);
    assert_kept(7, 10);
    assert_int_equal(open_epoch(ID, 1, 1), SESSION_OPENED);
}

static void another_account_cannot_take_a_session(void **state)
{
    (void)state;
    open_epoch(ID, 1, 0);
    assert_int_equal(open_as((struct command_session){.id = ID, .epoch = 2, .account = TEXT("B")}),
                     SESSION_EXPIRED);
    assert_int_equal(session_of(ID)->epoch, 1);
}

static void a_session_expires_by_the_time_that_counts(void **state)
{
    (void)state;
    open_epoch(ID, 1, 0);
    open_epoch(ID, 2, 1);
    w.now_ns += IDLE_NS / 2;
    open_epoch(ID - 1, 1, 0);
    w.now_ns += 9 * IDLE_NS; /* An outage. */
    w.skipped_ns += 9 * IDLE_NS;
    stream("{\"name\":\"S\"}");
    state_world_flush(&w);
    state_world_crash(&w);
    assert_non_null(session_of(ID));
    w.now_ns += IDLE_NS / 4 * 3;
    assert_int_equal(open_epoch(ID, 3, 2), SESSION_EXPIRED);
    state_world_flush(&w);
    state_world_crash(&w);
    assert_null(session_of(ID));
    assert_non_null(session_of(ID - 1));
    /* A frozen node may still propose the first command, which has none of the results. */
    open_epoch(ID, 1, 0);
    assert_int_equal(open_epoch(ID, 4, 2), SESSION_EXPIRED);
}

static void an_account_has_a_limit_of_sessions(void **state)
{
    (void)state;
    for (uint64_t id = 1; id <= LIMIT_SESSIONS; id++)
        assert_int_equal(open_epoch(id, 1, 0), SESSION_OPENED);
    assert_int_equal(open_epoch(LIMIT_SESSIONS + 1, 1, 0), SESSION_TOO_MANY);
    assert_int_equal(open_epoch(1, 2, 1), SESSION_OPENED);
    struct command_session other = {.id = LIMIT_SESSIONS + 1, .epoch = 1, .account = TEXT("B")};
    assert_int_equal(open_as(other), SESSION_OPENED);
}

static void too_many_results_end_the_epoch(void **state)
{
    (void)state;
    uint32_t id = stream("{\"name\":\"S\"}")->id;
    open_epoch(ID, 1, 0);
    session_of(ID)->account->result_bytes += LIMIT_SESSION_SHARED_BYTES; /* As if by others. */
    uint64_t number = 1;
    while (number < 2000 && publish_tagged(id, 1, number, 0) == JS_OK)
        number++;
    assert_in_range(session_results(session_of(ID)).bytes, LIMIT_SESSION_OWN_BYTES,
                    LIMIT_SESSION_OWN_BYTES + 64);
    /* A later request must not overtake the refused one. */
    assert_int_equal(publish_tagged(id, 1, number + 1, number - 1), JS_CLUSTER_NOT_AVAILABLE);
    assert_int_equal(open_epoch(ID, 2, 1), SESSION_OPENED);
    assert_int_equal(publish_tagged(id, 2, number, number - 1), JS_OK);
    assert_kept(number, number);
}

static void one_session_cannot_take_all_that_is_shared(void **state)
{
    (void)state;
    uint32_t id = stream("{\"name\":\"S\",\"max_msgs\":1}")->id;
    open_epoch(ID, 1, 0);
    for (uint64_t number = 1; session_of(ID)->node != 0;) {
        struct writer commands;
        writer_init(&commands, 0);
        for (int i = 0; i < 1000; i++)
            put_tagged(&commands, id, (struct command_tag){ID, 1, 0, number++, 1});
        state_world_apply(&w, &commands);
        assert_true(session_results(session_of(ID)).bytes < LIMIT_SESSION_BYTES + 64);
    }
    assert_true(session_results(session_of(ID)).bytes > LIMIT_SESSION_BYTES);
}

static void open_named(uint64_t id, const char *account, const char *front, uint64_t place)
{
    struct command_session c = {.id = id, .epoch = 1, .account = text_of(account), .place = place};
    c.front = text_of(front);
    c.host = TEXT("host");
    assert_int_equal(open_as(c), SESSION_OPENED);
}

static void a_session_names_its_front_until_a_goodbye_or_a_replacement(void **state)
{
    (void)state;
    struct writer commands;
    writer_init(&commands, 0);
    entry_put_level(&commands, &(struct command_level){LEVEL_FRONT_NAMES});
    state_world_apply(&w, &commands);
    open_named(1, "A", "stopped", 1);
    open_named(2, "A", "moved", 2);
    open_named(3, "A", "replaced", 3);
    open_named(4, "B", "moved", 3);
    state_world_flush(&w);
    state_world_crash(&w);
    open_named(1, "A", "", 0);
    open_named(5, "A", "moved", 5);
    open_named(6, "A", "new", 3);
    state_world_flush(&w);
    state_world_crash(&w);
    for (uint64_t id = 1; id <= 3; id++)
        assert_null(session_of(id)->front);
    assert_string_equal(session_of(4)->front, "moved");
    assert_string_equal(session_of(6)->front, "new");
    assert_string_equal(session_of(6)->host, "host");
    open_named(3, "A", "replaced", 3); /* It was alive. */
    assert_string_equal(session_of(3)->front, "replaced");
    assert_string_equal(session_of(6)->front, "new");
}

static void raise_level(uint8_t level)
{
    struct writer commands;
    writer_init(&commands, 0);
    entry_put_level(&commands, &(struct command_level){level});
    state_world_apply(&w, &commands);
}

static void set_use(uint64_t epoch, uint32_t consumer, bool uses)
{
    struct writer commands;
    writer_init(&commands, 0);
    entry_put_session_uses(&commands, &(struct command_session_uses){ID, epoch, consumer, uses});
    state_world_apply(&w, &commands);
}

static void a_session_lists_consumers_until_a_goodbye(void **state)
{
    (void)state;
    raise_level(LEVEL_FRONT_INTEREST);
    struct stream *s = stream("{\"name\":\"S\"}");
    uint32_t first = consumer(s, "{\"name\":\"first\"}")->id;
    uint32_t second = consumer(s, "{\"name\":\"second\"}")->id;
    uint32_t durable = consumer(s, "{\"name\":\"d\",\"durable_name\":\"d\"}")->id;
    open_named(ID, "A", "front", 1);
    set_use(1, second, true);
    set_use(1, first, true);
    set_use(1, durable, true);
    set_use(2, first, false); /* Another epoch has no say. */
    open_named(ID + 1, "A", "front", 1);
    state_world_flush(&w);
    state_world_crash(&w);
    assert_int_equal(session_of(ID)->consumer_count, 2);
    set_use(1, first, false);
    assert_false(session_any_lists(w.state, first));
    assert_true(session_any_lists(w.state, second));
    open_named(ID, "A", "", 0);
    assert_false(session_any_lists(w.state, second));
}

static uint64_t park(void)
{
    struct writer commands;
    writer_init(&commands, 0);
    entry_put_answer_park(&commands, &(struct command_answer_park){.account = TEXT("A"),
                                                                   .subject = TEXT("_INBOX.a"),
                                                                   .body = TEXT("answer")});
    state_world_apply(&w, &commands);
    return CONTAINER_OF(parked_answers_all(w.state)->all.head.prev, struct parked_answer, node)->id;
}

static bool take(uint64_t id)
{
    struct writer commands;
    writer_init(&commands, 0);
    entry_put_answer_take(&commands, &(struct command_answer_take){id});
    state_world_apply(&w, &commands);
    return w.result.count == 1;
}

static void a_parked_answer_is_taken_once_or_expires(void **state)
{
    (void)state;
    const int64_t parked_ns = LIMIT_PARKED_S * (int64_t)NS_PER_S;
    raise_level(LEVEL_PARKED_ANSWERS);
    uint64_t first = park(), second = park();
    state_world_flush(&w);
    w.now_ns += 9 * parked_ns; /* An outage. */
    w.skipped_ns += 9 * parked_ns;
    assert_true(take(first));
    state_world_flush(&w);
    state_world_crash(&w);
    assert_false(take(first));
    const struct parked_answer *p = map_get_u64(&parked_answers_all(w.state)->by_id, second);
    assert_true(text_equal(p->of.body, TEXT("answer")));
    w.now_ns += 2 * parked_ns;
    assert_true(session_any_is_due(w.state, w.now_ns));
    assert_false(take(second));
    assert_int_equal(parked_answers_all(w.state)->bytes, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_upgraded, close_world)
int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_command_of_another_epoch_is_refused),
        TEST(results_last_until_they_are_confirmed),
        TEST(another_account_cannot_take_a_session),
        TEST(a_session_expires_by_the_time_that_counts),
        TEST(an_account_has_a_limit_of_sessions),
        TEST(too_many_results_end_the_epoch),
        TEST(one_session_cannot_take_all_that_is_shared),
        TEST(a_session_lists_consumers_until_a_goodbye),
        TEST(a_parked_answer_is_taken_once_or_expires),
        TEST(a_session_names_its_front_until_a_goodbye_or_a_replacement),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
