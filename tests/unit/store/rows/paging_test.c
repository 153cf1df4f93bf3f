/* paging_test.c - message ids, TTLs and pending acks beyond the memory budget.
 *
 * Two replicas apply the same entries. `w` has memory for everything. `small` has a tiny budget,
 * waits for its readers as a node does, and flushes and crashes in between. */
#include "tests/unit/store/state/world.h"

#include <stdio.h>

#include "store/pages.h"
#include "store/state/level.h"
#include "store/state/rows.h"
#include "tests/lib/step_env.h"

#define SECOND ((int64_t)NS_PER_S)
#define N ((uint64_t)2000)
#define ID_STREAM "{\"name\":\"S\",\"duplicate_window\":100000000000}"
#define TTL_STREAM                                                                                 \
    "{\"name\":\"S\",\"subjects\":[\"k.*\"],\"allow_msg_ttl\":true,\"max_msgs_per_subject\":1}"

static struct state_world small;
static uint64_t random_state, waits, memory_peak;

static uint64_t random_below(uint64_t limit)
{
    random_state = random_state * 6364136223846793005U + 1442695040888963407U;
    return (random_state >> 33) % limit;
}

static void set_level(uint32_t level)
{
    struct writer out;
    writer_init(&out, 0);
    entry_put_level(&out, &(struct command_level){level});
    state_world_apply(&w, &out);
}

static void open_both(uint64_t budget, uint32_t level)
{
    state_world_open(&w);
    state_world_open(&small);
    w.budget = GIB(1);
    small.budget = budget;
    state_world_crash(&w);
    state_world_crash(&small);
    set_level(level);
    waits = memory_peak = 0;
}

static void close_both(void)
{
    state_world_close(&w);
    state_world_close(&small);
}

static struct stream *small_stream(void)
{
    return state_stream(small.state, TEXT("A"), TEXT("S"));
}

static uint64_t small_memory(void)
{
    const struct pages *pages = row_cache_pages(small.store);
    return pages->bytes + pages->charged;
}

/* Lets the small replica apply the entries that it lacks, and compares the outcomes. */
static void follow(void)
{
    state_wait_for_disk(small.state, true);
    for (log_index i = small.last + 1; i <= w.last; i++) {
        small.entries[++small.last] = slice_ref(w.entries[i]);
        while (!state_apply_some(small.state, (struct store_at){i, 1}, w.entries[i], UINT64_MAX)) {
            for (log_index later = i + 1; later <= w.last; later++) {
                if (!state_read_ahead(small.state, w.entries[later])) break;
            }
            assert_true(store_reading(small.store));
            while (store_reading(small.store)) {
                assert_true(step_env_run(small.env));
            }
            waits++;
        }
        store_applied(small.store, state_at(small.state), w.entries[i].bytes);
    }
    assert_int_equal(state_digest(small.state), state_digest(w.state));
    if (small_memory() > memory_peak) memory_peak = small_memory();
}

static void follow_and_flush(void)
{
    follow();
    state_world_flush(&small);
}

/* Starts flushes, runs some of their steps, and crashes, at random. */
static void follow_with_faults(void)
{
    follow();
    if (random_below(4) == 0) {
        int rc = state_flush(small.state, NULL, NULL);
        (void)rc; /* One may be running. */
    }
    for (uint64_t steps = random_below(4); steps > 0; steps--) {
        step_env_run(small.env);
    }
    if (random_below(40) != 0) return;
    mem_kv_fuse(small.kv, random_below(4));
    step_env_run_all(small.env);
    state_world_crash(&small);
}

static bool count_row(void *ctx, struct text key, struct text value)
{
    (void)key;
    (void)value;
    ++*(uint64_t *)ctx;
    return true;
}

static uint64_t small_rows(char letter)
{
    struct row_key from = row_key_of(letter);
    struct row_key until = row_key_of((char)(letter + 1));
    struct row_query range = {row_key_text(&from), row_key_text(&until)};
    uint64_t count = 0;
    assert_int_equal(row_cache_scan(small.store, range, count_row, &count), 0);
    return count;
}

static void delete_stream(const struct stream *s)
{
    struct writer out;
    writer_init(&out, 0);
    entry_put_stream_delete(&out, &(struct command_stream_delete){s->id});
    state_world_apply(&w, &out);
}

/* Proposes expiries as the leader does. */
static void expire_due(struct stream *s)
{
    uint32_t id;
    while (state_expiry_due(w.state, &id) <= w.now_ns) {
        state_world_expire(&w, s, 4096);
    }
}

/* ---- message ids ---- */

/* One entry with the ids [first, first + count). */
static void publish_ids(const struct stream *s, uint64_t first, uint64_t count)
{
    struct writer out;
    writer_init(&out, 0);
    for (uint64_t id = first; id < first + count; id++) {
        entry_put_publish(&out, &(struct command_publish){.stream = s->id,
                                                          .subject = TEXT("S"),
                                                          .flags = PUBLISH_MSG_ID,
                                                          .msg_id = kv_text(&id, sizeof id)});
    }
    state_world_apply(&w, &out);
}

static void fill_ids(const struct stream *s, uint64_t first, uint64_t count)
{
    for (uint64_t id = first; id < first + count; id += 1000) {
        publish_ids(s, id, 1000);
        follow_and_flush();
    }
}

static void ten_times_the_ids_take_no_more_memory(void **state)
{
    (void)state;
    open_both(KIB(512), LEVEL_PAGED);
    struct stream *s = stream(ID_STREAM);
    fill_ids(s, 0, N);
    uint64_t peak = memory_peak;
    fill_ids(s, N, 9 * N);
    assert_in_range(memory_peak, 0, 2 * peak);
    assert_int_equal(store_work(small.store).loop_reads, 0);
    state_world_crash(&small);
    assert_in_range(small_memory(), 0, peak);
    uint64_t reads = store_work(small.store).loop_reads;
    for (uint64_t id = 0; id < 10 * N; id += 997) {
        publish_ids(s, id, 1);
        follow();
        assert_true(small.result.duplicate);
        assert_int_equal(small.result.seq, id + 1);
    }
    assert_int_equal(store_work(small.store).loop_reads, reads);
    close_both();
}

static void a_new_id_rarely_needs_a_read_also_after_a_restart(void **state)
{
    (void)state;
    open_both(KIB(512), LEVEL_PAGED);
    struct stream *s = stream(ID_STREAM);
    fill_ids(s, 0, 2 * N);
    assert_true(dedup_paged(&small_stream()->apply->dedup));
    for (uint64_t round = 0; round < 2; round++) {
        waits = 0;
        for (uint64_t i = 0; i < 1000; i++) {
            publish_ids(s, (3 + round) * N + i, 1);
            follow();
        }
        assert_in_range(waits, 0, 30);
        state_world_flush(&small);
        state_world_crash(&small);
    }
    close_both();
}

static void ids_leave_no_rows(void **state)
{
    (void)state;
    for (int deleted = 0; deleted < 2; deleted++) {
        open_both(KIB(64), LEVEL_PAGED);
        struct stream *s = stream(ID_STREAM);
        fill_ids(s, 0, N);
        assert_in_range(small_rows('i'), N / 2, N);
        w.now_ns += 100 * SECOND;
        if (deleted) delete_stream(s);
        if (!deleted) expire_due(s);
        follow_and_flush();
        assert_int_equal(small_rows('d') + small_rows('i') + small_rows('j'), 0);
        close_both();
    }
}

static void ids_are_paged_only_from_level_4_on(void **state)
{
    (void)state;
    open_both(KIB(64), LEVEL_PAGED - 1);
    struct stream *s = stream(ID_STREAM);
    fill_ids(s, 0, N);
    assert_int_equal(small_rows('i') + small_rows('j'), 0);
    set_level(LEVEL_PAGED);
    fill_ids(s, N, 1000);
    assert_in_range(small_stream()->apply->dedup.ids.count, 1, 500);
    publish_ids(s, 0, N);
    follow();
    assert_int_equal(stream_counts(small_stream()).last, N + 1000);
    close_both();
}

static void append_text(void *ctx, struct text entries)
{
    writer_put(ctx, entries.at, entries.bytes);
}

static void expect_same_ids(struct stream *s)
{
    struct writer all;
    struct writer paged;
    writer_init(&all, 1);
    writer_init(&paged, 1);
    dedup_export(&s->apply->dedup, append_text, &all);
    dedup_export(&small_stream()->apply->dedup, append_text, &paged);
    assert_true(text_equal(writer_all(&all), writer_all(&paged)));
    writer_free(&all);
    writer_free(&paged);
}

static void ids_are_found_alike_whatever_is_in_memory(void **state)
{
    (void)state;
    static const char *const windows[] = {ID_STREAM,
                                          "{\"name\":\"S\",\"duplicate_window\":20000000000}"};
    for (uint64_t seed = 1; seed <= 2; seed++) {
        random_state = seed;
        open_both(KIB(64) * seed, LEVEL_PAGED);
        struct stream *s = stream(ID_STREAM);
        uint64_t paged = 0;
        for (int step = 0; step < 500; step++) {
            w.now_ns += (int64_t)random_below(random_below(150) == 0 ? 2000 : 20) * SECOND / 10;
            if (random_below(50) == 0) state_world_update(&w, windows[random_below(2)]);
            if (random_below(20) == 0) state_world_expire(&w, s, 0);
            publish_ids(s, random_below(8000), 1 + random_below(150));
            follow_with_faults();
            paged += dedup_paged(&small_stream()->apply->dedup);
            if (step % 50 == 0) expect_same_ids(s);
        }
        assert_in_range(paged, 100, 500);
        close_both();
    }
}

/* ---- TTLs ---- */

/* One entry with the keys [first, first + count), which live between one and two times `ttl_ns`. */
static void publish_keys(const struct stream *s, uint64_t first, uint64_t count, int64_t ttl_ns)
{
    struct writer out;
    writer_init(&out, 0);
    for (uint64_t key = first; key < first + count; key++) {
        char subject[32];
        (void)snprintf(subject, sizeof subject, "k.%08llu", (unsigned long long)key);
        int64_t more_ns = ttl_ns / 1000 * (int64_t)random_below(1000);
        entry_put_publish(&out, &(struct command_publish){.stream = s->id,
                                                          .subject = text_of(subject),
                                                          .flags = PUBLISH_TTL,
                                                          .ttl_ns = ttl_ns + more_ns});
    }
    state_world_apply(&w, &out);
}

static void ten_times_the_ttls_take_no_more_memory(void **state)
{
    (void)state;
    for (uint64_t count = N; count <= 10 * N; count *= 10) {
        open_both(KIB(256), LEVEL_PAGED);
        struct stream *s = stream(TTL_STREAM);
        for (uint64_t key = 0; key < count; key += 1000) {
            publish_keys(s, key, 1000, 100 * SECOND);
            follow_and_flush();
            assert_in_range(row_cache_pages(small.store)->charged, 0, KIB(128));
        }
        state_world_crash(&small);
        assert_int_equal(small_stream()->apply->ttl.resident.count, 0);
        assert_int_equal(ttl_next_due(small_stream()), ttl_next_due(s));
        w.now_ns += 101 * SECOND;
        waits = 0;
        expire_due(s);
        follow_and_flush();
        assert_in_range(waits, 1, 100);
        assert_in_range(stream_counts(small_stream()).msgs, count * 97 / 100, count - 1);
        assert_int_equal(small_rows('x'), stream_counts(s).msgs);
        delete_stream(s);
        follow_and_flush();
        assert_int_equal(small_rows('x'), 0);
        close_both();
    }
}

static void overwritten_keys_leave_no_more_ttl_rows_over_time(void **state)
{
    (void)state;
    open_both(KIB(64), LEVEL_PAGED);
    struct stream *s = stream(TTL_STREAM);
    for (uint64_t i = 0; i < 20; i++) {
        for (uint64_t key = 0; key < 3000; key += 250) {
            publish_keys(s, key, 250, 1000 * SECOND);
            follow();
            step_env_run_all(small.env);
            if (key % 1000 == 0) state_world_flush(&small);
        }
    }
    assert_true(small_stream()->apply->ttl.paged);
    assert_in_range(small_rows('x'), 2000, 4 * 3000);
    close_both();
}

static void messages_expire_alike_whatever_is_in_memory(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 2; seed++) {
        random_state = seed;
        open_both(KIB(64), LEVEL_PAGED - seed % 2);
        struct stream *s = stream(TTL_STREAM);
        for (int step = 0; step < 300; step++) {
            w.now_ns += (int64_t)random_below(random_below(100) == 0 ? 1000 : 10) * SECOND / 10;
            publish_keys(s, random_below(8000), 1 + random_below(150),
                         (int64_t)(1 + random_below(60)) * SECOND);
            if (random_below(3) == 0) state_world_expire(&w, s, 1 + random_below(400));
            follow_with_faults();
        }
        w.now_ns += 120 * SECOND;
        expire_due(s);
        state_world_expire(&w, s, 0);
        follow();
        step_env_run_all(small.env);
        state_world_flush(&small);
        assert_int_equal(stream_counts(small_stream()).msgs, 0);
        assert_int_equal(small_rows('x'), 0);
        close_both();
    }
}

/* ---- reading ahead ---- */

static void cold_keys_of_many_entries_are_read_together(void **state)
{
    (void)state;
    open_both(MIB(8), LEVEL_PAGED);
    struct stream *s = stream(TTL_STREAM);
    publish_keys(s, 0, 20000, SECOND);
    follow_and_flush();
    state_world_crash(&small);
    waits = 0;
    for (uint64_t key = 0; key < 20000; key += 100) {
        publish_keys(s, key, 1, SECOND);
    }
    follow();
    assert_in_range(waits, 1, 10);
    close_both();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ten_times_the_ids_take_no_more_memory),
        cmocka_unit_test(a_new_id_rarely_needs_a_read_also_after_a_restart),
        cmocka_unit_test(ids_leave_no_rows),
        cmocka_unit_test(ids_are_paged_only_from_level_4_on),
        cmocka_unit_test(ids_are_found_alike_whatever_is_in_memory),
        cmocka_unit_test(ten_times_the_ttls_take_no_more_memory),
        cmocka_unit_test(overwritten_keys_leave_no_more_ttl_rows_over_time),
        cmocka_unit_test(messages_expire_alike_whatever_is_in_memory),
        cmocka_unit_test(cold_keys_of_many_entries_are_read_together),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
