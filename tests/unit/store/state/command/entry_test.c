/* Every command survives its encoding, and no shorter or changed form is taken for it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "store/base/err.h"
#include "store/state/command/command.h"

static const stream_seq fresh[] = {5, 6, 900, 70000}, again[] = {2};

/* Decodes a command's fields into its own struct. */
static int decode(enum command_type type, struct reader fields, void *out, size_t bytes)
{
    struct command c = {.type = (uint8_t)type, .fields = fields};
    int rc = command_decode(&c);
    memcpy(out, &c.publish, bytes);
    return rc;
}

static void put_publish(struct writer *w)
{
    struct command_publish c = {
        .stream = 300,
        .flags = PUBLISH_FLAGS & ~PUBLISH_WITHDRAWAL,
        .subject = TEXT("a.b"),
        .header = TEXT("NATS/1.0\r\n\r\n"),
        .body = TEXT("hello"),
        .msg_id = TEXT("id-1"),
        .expect_msg_id = TEXT("id-0"),
        .expect_subject = TEXT("a.*"),
        .incr = TEXT("+5"),
        .expect_seq = 1000000,
        .expect_subject_seq = 0,
        .ttl_ns = -1,
    };
    size_t bytes = w->bytes + entry_publish_bytes(&c);
    entry_put_publish(w, &c);
    assert_true(w->bytes <= bytes);
}
static int get_publish(struct reader r)
{
    struct command_publish c;
    int rc = entry_get_publish(r, &c);
    if (rc != 0) return rc;
    assert_int_equal(c.stream, 300);
    assert_int_equal(c.flags, PUBLISH_FLAGS & ~PUBLISH_WITHDRAWAL);
    assert_true(text_equal(c.subject, TEXT("a.b")));
    assert_true(text_equal(c.header, TEXT("NATS/1.0\r\n\r\n")));
    assert_true(text_equal(c.body, TEXT("hello")));
    assert_true(text_equal(c.msg_id, TEXT("id-1")));
    assert_true(text_equal(c.expect_msg_id, TEXT("id-0")));
    assert_true(text_equal(c.expect_subject, TEXT("a.*")));
    assert_true(text_equal(c.incr, TEXT("+5")));
    assert_int_equal(c.expect_seq, 1000000);
    assert_int_equal(c.ttl_ns, -1);
    return 0;
}

static void put_stream(struct writer *w)
{
    entry_put_stream(w, COMMAND_STREAM_UPDATE,
                     &(struct command_stream){
                         .account = TEXT("A"), .config = TEXT("{}"), .pedantic = true});
}
static int get_stream(struct reader r)
{
    struct command_stream c;
    int rc = decode(COMMAND_STREAM_UPDATE, r, &c, sizeof c);
    if (rc == 0) assert_true(text_equal(c.config, TEXT("{}")) && c.pedantic);
    return rc;
}

static void put_purge(struct writer *w)
{
    entry_put_purge(w, &(struct command_purge){1, TEXT("x.>"), 9, 3, 0, 0});
}
static int get_purge(struct reader r)
{
    struct command_purge c;
    int rc = decode(COMMAND_STREAM_PURGE, r, &c, sizeof c);
    if (rc == 0) assert_true(c.below == 9 && c.keep == 3);
    return rc;
}

static void put_purge_on(struct writer *w)
{
    entry_put_purge(w, &(struct command_purge){1, TEXT("x.>"), 9, 0, 4, UINT64_MAX});
}
static int get_purge_on(struct reader r)
{
    struct command_purge c;
    int rc = decode(COMMAND_PURGE_ON, r, &c, sizeof c);
    if (rc == 0) assert_true(c.below == 9 && c.from == 4 && c.left == UINT64_MAX);
    return rc;
}

static void put_deliver(struct writer *w)
{
    struct command_deliver c = {.stream = 1, .consumer = 2, .target = 3, .request = 4};
    c.expect_delivered = 4;
    c.skip_to = 70001;
    c.fresh_count = 4;
    c.again_count = 1;
    entry_put_deliver(w, &c, fresh, again);
}
static int get_deliver(struct reader r)
{
    struct command_deliver c;
    stream_seq last = 0;
    int rc = decode(COMMAND_DELIVER, r, &c, sizeof c);
    if (rc != 0) return rc;
    assert_int_equal(c.fresh_count, 4);
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(entry_next_seq(&c.fresh, &last), fresh[i]);
    assert_int_equal(entry_next_seq(&c.fresh, &last), 0);
    assert_int_equal(c.skip_to, 70001);
    return 0;
}

static void put_ack(struct writer *w)
{
    struct command_ack c = {.stream = 1,
                            .consumer = 2,
                            .kind = ACK_TERM,
                            .reason = TEXT("bad"),
                            .seq_count = 4};
    entry_put_ack(w, &c, fresh);
}
static int get_ack(struct reader r)
{
    struct command_ack c;
    int rc = decode(COMMAND_ACK, r, &c, sizeof c);
    if (rc == 0) assert_true(c.kind == ACK_TERM && text_equal(c.reason, TEXT("bad")));
    return rc;
}

static void put_consumer(struct writer *w)
{
    entry_put_consumer(w, &(struct command_consumer){1, CONSUMER_UPDATE, TEXT("{}"), true, 7, 1});
}
static int get_consumer(struct reader r)
{
    struct command_consumer c;
    int rc = decode(COMMAND_CONSUMER_CREATE, r, &c, sizeof c);
    if (rc == 0) assert_true(c.action == CONSUMER_UPDATE && c.deliver_interest && c.seen == 7);
    return rc;
}

static void put_reset(struct writer *w)
{
    entry_put_reset(w, &(struct command_reset){1, 2, 900});
}
static int get_reset(struct reader r)
{
    struct command_reset c;
    int rc = decode(COMMAND_CONSUMER_RESET, r, &c, sizeof c);
    if (rc == 0) assert_true(c.stream == 1 && c.consumer == 2 && c.seq == 900);
    return rc;
}

static void put_limits(struct writer *w)
{
    struct command_account_limits c = {TEXT("A"), {1, 2, 3, 4, 5, 6, 7, true}};
    entry_put_account_limits(w, &c);
}
static int get_limits(struct reader r)
{
    struct command_account_limits c;
    int rc = decode(COMMAND_ACCOUNT_LIMITS, r, &c, sizeof c);
    if (rc == 0) assert_true(c.limits.max_ack_pending == 7 && c.limits.max_bytes_required);
    return rc;
}

static void put_atomic(struct writer *w)
{
    struct writer members;
    writer_init(&members, 0);
    put_publish(&members);
    put_publish(&members);
    struct command_atomic c = {.stream = 300, .count = 2};
    c.members = reader_of(members.base, members.bytes);
    entry_put_atomic(w, &c);
    assert_true(w->bytes <= ENTRY_ATOMIC_HEAD_BYTES + members.bytes);
    writer_free(&members);
}
static int get_atomic(struct reader r)
{
    struct command_atomic c;
    struct command_publish m;
    int rc = entry_get_atomic(r, &c);
    if (rc != 0) return rc;
    assert_int_equal(c.count, 2);
    for (uint32_t i = 0; i < c.count; i++) {
        assert_int_equal(entry_next_member(&c, &m), 0);
        assert_true(text_equal(m.body, TEXT("hello")));
    }
    return 0;
}

static const struct codec {
    uint8_t type;
    void (*put)(struct writer *w);
    int (*get)(struct reader r);
} codecs[] = {
    {COMMAND_PUBLISH, put_publish, get_publish},
    {COMMAND_STREAM_UPDATE, put_stream, get_stream},
    {COMMAND_STREAM_PURGE, put_purge, get_purge},
    {COMMAND_PURGE_ON, put_purge_on, get_purge_on},
    {COMMAND_DELIVER, put_deliver, get_deliver},
    {COMMAND_ACK, put_ack, get_ack},
    {COMMAND_CONSUMER_CREATE, put_consumer, get_consumer},
    {COMMAND_ACCOUNT_LIMITS, put_limits, get_limits},
    {COMMAND_ATOMIC, put_atomic, get_atomic},
    {COMMAND_CONSUMER_RESET, put_reset, get_reset},
};

static void commands_come_back_as_they_were(void **state)
{
    (void)state;
    for (const struct codec *c = codecs; c < ARRAY_END(codecs); c++) {
        struct writer w;
        writer_init(&w, 0);
        c->put(&w);
        struct reader r = reader_of(w.base, w.bytes);
        assert_int_equal(reader_u32(&r), w.bytes - 4);
        assert_int_equal(reader_u8(&r), c->type);
        assert_int_equal(c->get(r), 0);
        writer_free(&w);
    }
}

static void a_command_cut_anywhere_is_malformed(void **state)
{
    (void)state;
    for (const struct codec *c = codecs; c < ARRAY_END(codecs); c++) {
        struct writer w;
        writer_init(&w, 0);
        c->put(&w);
        for (size_t bytes = 5; bytes < w.bytes; bytes++)
            assert_int_equal(c->get(reader_of(w.base + 5, bytes - 5)), E_MALFORMED);
        writer_u8(&w, 0);
        assert_int_equal(c->get(reader_of(w.base + 5, w.bytes - 5)), E_MALFORMED);
        writer_free(&w);
    }
}

/* An ascending list is what apply relies on. */
static void a_list_that_does_not_ascend_is_malformed(void **state)
{
    (void)state;
    struct writer w;
    struct command_ack c;
    writer_init(&w, 0);
    put_ack(&w);
    struct reader good = reader_of(w.base + 5, w.bytes - 5);
    assert_int_equal(decode(COMMAND_ACK, good, &c, sizeof c), 0);
    size_t at = (size_t)(c.seqs.at - w.base);
    w.base[at + 1] = 0; /* a distance of 0 */
    assert_int_equal(decode(COMMAND_ACK, good, &c, sizeof c), E_MALFORMED);
    writer_free(&w);
}

/* Each is checked against the batch's stream: one for another would pass its limits. */
static void a_member_for_another_stream_is_malformed(void **state)
{
    (void)state;
    struct writer members, w;
    struct command_atomic c = {.stream = 301, .count = 1};
    writer_init(&members, 0);
    writer_init(&w, 0);
    put_publish(&members);
    c.members = reader_of(members.base, members.bytes);
    entry_put_atomic(&w, &c);
    assert_int_equal(entry_get_atomic(reader_of(w.base + 5, w.bytes - 5), &c), E_MALFORMED);
    writer_free(&members);
    writer_free(&w);
}

/* What a node has kept too long: the rest of the batch is applied as it was. */
static void void_publishes_go_nowhere(void **state)
{
    (void)state;
    struct writer members, w;
    writer_init(&members, 0);
    writer_init(&w, 0);
    put_publish(&members);
    put_publish(&members);
    struct command_publish publish;
    assert_int_equal(entry_get_publish(reader_of(members.base + 5, members.bytes / 2 - 5), &publish), 0);
    struct command_atomic atomic = {.stream = publish.stream, .count = 2};
    atomic.members = reader_of(members.base, members.bytes);
    entry_put_atomic(&w, &atomic);
    size_t at_publish = w.bytes;
    put_publish(&w);
    size_t at_ack = w.bytes;
    put_ack(&w);
    struct slice before = slice_copy(w.base, w.bytes);
    entry_void_publishes(w.base, w.bytes);
    assert_int_equal(entry_get_atomic(reader_of(w.base + 5, at_publish - 5), &atomic), 0);
    assert_int_equal(atomic.stream, 0);
    assert_int_equal(entry_next_member(&atomic, &publish), 0);
    assert_int_equal(publish.stream, 0);
    struct reader r = reader_of(w.base + at_publish + 5, at_ack - at_publish - 5);
    assert_int_equal(entry_get_publish(r, &publish), 0);
    assert_int_equal(publish.stream, 0);
    assert_memory_equal(w.base + at_ack, before.at + at_ack, w.bytes - at_ack);
    slice_release(&before);
    writer_free(&members);
    writer_free(&w);
}

static void an_account_jwt_comes_back_only_whole(void **state)
{
    const struct command_account_jwt put = {.account = TEXT("A"),
                                            .token = TEXT("a.b.c"),
                                            .issued_s = 7,
                                            .only_newer = true,
                                            .limits.max_streams = 3};
    const size_t head = 7; /* The length, the level and the type. */
    struct command_account_jwt got;
    struct writer w;
    (void)state;
    writer_init(&w, 0);
    entry_put_account_jwt(&w, &put);
    assert_int_equal(decode(COMMAND_ACCOUNT_JWT, reader_of(w.base + head, w.bytes - head), &got, sizeof got), 0);
    assert_true(text_equal(got.account, put.account) && text_equal(got.token, put.token));
    assert_true(got.issued_s == 7 && got.only_newer && got.limits.max_streams == 3);
    for (size_t bytes = 0; bytes < w.bytes - head; bytes++)
        assert_int_equal(decode(COMMAND_ACCOUNT_JWT, reader_of(w.base + head, bytes), &got, sizeof got), E_MALFORMED);
    writer_free(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(commands_come_back_as_they_were),
        cmocka_unit_test(a_command_cut_anywhere_is_malformed),
        cmocka_unit_test(a_list_that_does_not_ascend_is_malformed),
        cmocka_unit_test(a_member_for_another_stream_is_malformed),
        cmocka_unit_test(an_account_jwt_comes_back_only_whole),
        cmocka_unit_test(void_publishes_go_nowhere),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
