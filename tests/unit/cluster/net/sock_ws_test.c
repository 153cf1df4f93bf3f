/* sock_ws_test.c - frames over a sock in memory that takes little at a time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cluster/net/sock_ws.h"
#include "tests/unit/cluster/net/tls_pair.h"

#define BIG_BYTES (200u << 10)
#define WIRE_BYTES (300u << 10)

enum { BINARY = 2, CLOSE = 8, PING = 9, PONG = 10 };

static struct fake_env env;
static struct pipe_sock below[2]; /* [0] is the server's */
static uint8_t shared[SOCK_WS_IN_BYTES];

/* What the client sees: bytes of frames. */
static struct {
    uint8_t bytes[WIRE_BYTES];
    size_t used;
    bool closed;
} wire;

/* What the server's owner writes and reads. */
static struct {
    struct sock *s;
    uint8_t out[BIG_BYTES], in[4096];
    size_t out_at, in_bytes, room;
    bool closed;
    int rc;
} owner;

static void *wire_room(struct sock *s, size_t *bytes)
{
    (void)s;
    *bytes = sizeof wire.bytes - wire.used;
    return wire.bytes + wire.used;
}
static void wire_data(struct sock *s, size_t bytes)
{
    (void)s;
    wire.used += bytes;
}
static void wire_drained(struct sock *s)
{
    (void)s;
}
static void wire_closed(struct sock *s, int rc, bool reset)
{
    (void)s, (void)rc, (void)reset;
    wire.closed = true;
}

static void owner_write(void)
{
    while (owner.out_at < BIG_BYTES) {
        size_t left = BIG_BYTES - owner.out_at, small = left < 10 ? left : 10;
        const uint8_t *at = owner.out + owner.out_at;
        const struct sock_part parts[] = {{at, small}, {at, 0}, {at + small, left - small}};
        ptrdiff_t n = owner.s->ops->write(owner.s, parts, 3);
        assert_true(n >= 0);
        owner.out_at += (size_t)n;
        if ((size_t)n < left) return;
    }
}
static void *owner_room(struct sock *s, size_t *bytes)
{
    (void)s;
    *bytes = owner.room;
    if (*bytes > sizeof owner.in - owner.in_bytes) *bytes = sizeof owner.in - owner.in_bytes;
    return owner.in + owner.in_bytes;
}
static void owner_data(struct sock *s, size_t bytes)
{
    (void)s;
    owner.in_bytes += bytes;
}
static void owner_drained(struct sock *s)
{
    (void)s;
    owner_write();
}
static void owner_closed(struct sock *s, int rc, bool reset)
{
    (void)s, (void)reset;
    owner.closed = true;
    owner.rc = rc;
}

static void begin(size_t window)
{
    static const struct sock_events wire_events = {
        .data = wire_data, .room = wire_room, .drained = wire_drained, .closed = wire_closed};
    static const struct sock_events events = {
        .data = owner_data, .room = owner_room, .drained = owner_drained, .closed = owner_closed};
    const struct sock_ws_options o = {.env = &env.base, .buffer = shared};
    fake_env_init(&env);
    pipe_init(&below[0], &below[1]);
    below[0].window = window;
    memset(&wire, 0, sizeof wire);
    memset(&owner, 0, sizeof owner);
    owner.room = sizeof owner.in;
    for (size_t i = 0; i < BIG_BYTES; i++)
        owner.out[i] = (uint8_t)(i * 7 + i / 251);
    below[1].sock.events = &wire_events;
    owner.s = sock_ws_new(&below[0].sock, &o);
    owner.s->events = &events;
}

static void run(void)
{
    pipe_run(&env, &below[0], &below[1], SIZE_MAX);
}

/* As a client sends it: masked, with zeros, which change nothing. */
static void send_frame(int opcode, const char *payload)
{
    uint8_t frame[256] = {(uint8_t)(0x80 | opcode), (uint8_t)(0x80 | strlen(payload))};
    memcpy(frame + 6, payload, strlen(payload));
    const struct sock_part part = {.at = frame, .bytes = 6 + strlen(payload)};
    assert_int_equal(pipe_write(&below[1].sock, &part, 1), (ptrdiff_t)part.bytes);
}

struct seen {
    size_t payload, pongs;
    int close; /* its status; 0: none */
};

/* Takes the wire apart; payload must be what the owner wrote. */
static struct seen look(void)
{
    struct seen seen = {0};
    for (size_t at = 0; at < wire.used;) {
        const uint8_t *f = wire.bytes + at;
        size_t bytes = f[1], head = 2;
        assert_int_equal(f[0] & 0xF0, 0x80);
        assert_true(f[1] < 127 || (f[1] == 127 && f[2] == 0));
        if (f[1] == 126) {
            bytes = (size_t)f[2] << 8 | f[3];
            head = 4;
        } else if (f[1] == 127) {
            bytes = (size_t)f[7] << 16 | (size_t)f[8] << 8 | f[9];
            head = 10;
        }
        assert_true(at + head + bytes <= wire.used);
        assert_int_equal(seen.close, 0);
        if ((f[0] & 0x0F) == BINARY) {
            assert_memory_equal(f + head, owner.out + seen.payload, bytes);
            seen.payload += bytes;
        } else if ((f[0] & 0x0F) == PONG) {
            seen.pongs++;
        } else {
            assert_int_equal(f[0] & 0x0F, CLOSE);
            seen.close = f[2] << 8 | f[3];
        }
        at += head + bytes;
    }
    return seen;
}

static void frames_are_right_however_little_the_kernel_takes(void **state)
{
    static const size_t windows[] = {1, 2, 3, 11, 1000, 65535, PIPE_BYTES};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(windows); i++) {
        begin(windows[i]);
        owner_write();
        run();
        struct seen seen = look();
        if (seen.payload != BIG_BYTES) fail_msg("window %zu: %zu came", windows[i], seen.payload);
        sock_ws_status(owner.s, SOCK_WS_TOO_BIG);
        owner.s->ops->close(owner.s);
        run();
        assert_true(owner.closed);
        assert_int_equal(owner.rc, E_CANCELED);
        if (windows[i] >= 4) assert_int_equal(look().close, SOCK_WS_TOO_BIG);
    }
}

static void a_pong_waits_for_the_end_of_a_frame(void **state)
{
    (void)state;
    begin(5);
    owner_write();
    pipe_move(&below[0], 5);
    send_frame(PING, "are you there?");
    run();
    struct seen seen = look();
    assert_int_equal(seen.payload, BIG_BYTES);
    assert_int_equal(seen.pongs, 1);
    send_frame(CLOSE, "\003\350");
    run();
    assert_int_equal(owner.rc, 0);
}

static void an_owner_without_room_loses_nothing(void **state)
{
    (void)state;
    begin(PIPE_BYTES);
    owner.room = 0;
    send_frame(BINARY, "one");
    send_frame(BINARY, "two");
    run();
    send_frame(BINARY, "three");
    run();
    assert_int_equal(owner.in_bytes, 0);
    owner.room = 2;
    owner.s->ops->resume(owner.s);
    run();
    assert_int_equal(owner.in_bytes, 11);
    assert_memory_equal(owner.in, "onetwothree", 11);
    owner.s->ops->close(owner.s);
    run();
}

static void send_bytewise(const uint8_t *bytes, size_t count)
{
    for (size_t i = 0; i < count && !owner.closed; i++) {
        const struct sock_part part = {.at = bytes + i, .bytes = 1};
        assert_int_equal(pipe_write(&below[1].sock, &part, 1), 1);
        run();
    }
}

static void a_frame_cut_at_every_byte_is_unmasked(void **state)
{
    uint8_t frame[8 + 300] = {0x82, 0xfe, 300 >> 8, 300 & 0xff, 11, 22, 33, 44};
    (void)state;
    begin(PIPE_BYTES);
    for (size_t i = 0; i < 300; i++)
        frame[8 + i] = owner.out[i] ^ frame[4 + i % 4];
    send_bytewise(frame, sizeof frame);
    assert_int_equal(owner.in_bytes, 300);
    assert_memory_equal(owner.in, owner.out, 300);
    owner.s->ops->close(owner.s);
    run();
}

static void invalid_frame_heads_close_the_connection(void **state)
{
    static const uint8_t heads[][14] = {
        {0x82, 0x01},                               /* not masked */
        {0xc2, 0x81},                               /* reserved bit */
        {0x83, 0x81},                               /* unknown data opcode */
        {0x8b, 0x81},                               /* unknown control opcode */
        {0x80, 0x81},                               /* continuation without a start */
        {0x09, 0x81},                               /* fragmented ping */
        {0x89, 0xfe, 0, 126},                       /* ping over 125 bytes */
        {0x82, 0xfe, 0, 125},                       /* length that fits in 7 bits */
        {0x82, 0xff, 0, 0, 0, 0, 0, 0, 0xff, 0xff}, /* length that fits in 16 bits */
        {0x82, 0xff, 0x80},                         /* length with its top bit set */
    };
    (void)state;
    for (size_t i = 0; i < sizeof heads / sizeof heads[0]; i++) {
        begin(PIPE_BYTES);
        send_bytewise(heads[i], sizeof heads[i]);
        if (!owner.closed || owner.in_bytes != 0) fail_msg("head %zu was accepted", i);
        assert_int_equal(look().close, SOCK_WS_PROTOCOL);
    }
}

static void a_key_is_answered_as_the_rfc_has_it(void **state)
{
    char accept[SOCK_WS_ACCEPT_BYTES];
    (void)state;
    sock_ws_accept("dGhlIHNhbXBsZSBub25jZQ==", accept);
    assert_string_equal(accept, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_are_right_however_little_the_kernel_takes),
        cmocka_unit_test(a_pong_waits_for_the_end_of_a_frame),
        cmocka_unit_test(an_owner_without_room_loses_nothing),
        cmocka_unit_test(a_frame_cut_at_every_byte_is_unmasked),
        cmocka_unit_test(invalid_frame_heads_close_the_connection),
        cmocka_unit_test(a_key_is_answered_as_the_rfc_has_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
