/* A worker that is slow holds apply back only until it has written a little. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "store/store.h"
#include "tests/lib/mem_kv.h"
#include "tests/lib/step_env.h"

#define MESSAGE_BYTES KIB(16)
#define QUEUE_BYTES MIB(32) /* What a store with the budget below lets wait for its worker. */

static void count_ready(void *ctx)
{
    ++*(unsigned *)ctx;
}

/* Returns the bytes that the store took before it was busy. */
static uint64_t fill(struct store *store, struct store_stream *stream)
{
    struct slice bytes = slice_alloc(MESSAGE_BYTES);
    memset(bytes.at, 's', bytes.bytes);
    struct store_msg m = {.subject = kv_text(bytes.at, 1), .body = kv_text(bytes.at, bytes.bytes)};
    uint64_t taken = 0;
    for (; !store_busy(store); taken += MESSAGE_BYTES) {
        (void)store_append(stream, &m, bytes);
    }
    slice_release(&bytes);
    return taken;
}

static void apply_goes_on_in_small_steps_behind_a_slow_worker(void **state)
{
    (void)state;
    unsigned readies = 0;
    struct env *env = step_env_new(1);
    struct mem_kv *map = mem_kv_new();
    struct store_options o = {.env = env,
                              .kv = mem_kv_open(map),
                              .budget_bytes = MIB(256),
                              .ready = count_ready,
                              .ctx = &readies};
    struct store *store = NULL;
    struct store_at at;
    assert_int_equal(store_open(&o, &store, &at), 0);
    struct store_stream *stream = store_stream_new(store, 1, 1, 1, 0);
    assert_in_range(fill(store, stream), QUEUE_BYTES / 2, 2 * QUEUE_BYTES);
    assert_int_equal(store_flush(store, (struct store_at){1, 1}, NULL, NULL, NULL), 0);
    for (unsigned step = 0; step < 100; step++) {
        while (store_busy(store)) {
            assert_true(step_env_run(env));
        }
        assert_int_equal(readies, step + 1);
        assert_in_range(fill(store, stream), 1, MIB(2));
    }
    step_env_run_all(env);
    store_close(store);
    mem_kv_free(map);
    step_env_free(env);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(apply_goes_on_in_small_steps_behind_a_slow_worker),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
