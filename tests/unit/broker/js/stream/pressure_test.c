/* pressure_test.c - when publishers are held, and that no hold lasts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/core/sender.h"
#include "broker/js/common/engine_read.h"
#include "broker/js/stream/pressure.h"

static uint64_t queued;
static uint64_t window = MIB(2);
static unsigned releases;
static unsigned crowdings;
static bool all_held;

uint64_t propose_outstanding(const struct group *g)
{
    (void)g;
    return queued;
}

uint64_t propose_window(const struct group *g)
{
    (void)g;
    return window;
}

void engine_read_note_write(struct engine *e, const struct sender *from)
{
    (void)e;
    (void)from;
}

static void on_pressure(void *ctx, bool hold)
{
    (void)ctx;
    all_held = hold;
    releases += !hold;
}

static void on_logged(struct sender *from, size_t bytes, uint64_t limit, bool crowded)
{
    (void)from;
    (void)bytes;
    (void)limit;
    crowdings += crowded;
}

static void publish(struct engine *e, uint64_t bytes_queued)
{
    static const struct sender_ops ops = {.logged = on_logged};
    const struct message m = {.from = &(struct sender){.ops = &ops}};
    queued = bytes_queued;
    pressure_published(e, &m, 0);
}

static void a_queue_that_stays_long_stops_holding_busy_publishers(void **state)
{
    (void)state;
    static struct engine e = {.o = {.pressure = on_pressure}};
    pressure_init(&e);
    publish(&e, MIB(1));
    assert_int_equal(crowdings, 0);
    publish(&e, MIB(3));
    pressure_tick(&e);
    assert_int_equal(crowdings, 1);
    assert_int_equal(releases, 0);
    pressure_tick(&e);
    assert_int_equal(releases, 1);
    publish(&e, MIB(4));
    assert_int_equal(crowdings, 1);

    publish(&e, JS_PRESSURE_BYTES + 1);
    assert_true(all_held);
    publish(&e, MIB(1));
    assert_true(all_held); /* A release would parse another client inside this delivery. */
    pressure_update(&e);
    assert_false(all_held);
    publish(&e, MIB(3));
    assert_int_equal(crowdings, 2);

    queued = 0;
    pressure_update(&e);
    window = KIB(512);
    publish(&e, MIB(1));
    assert_int_equal(crowdings, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_queue_that_stays_long_stops_holding_busy_publishers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
