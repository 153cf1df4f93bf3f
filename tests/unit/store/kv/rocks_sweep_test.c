/* rocks_sweep_test.c - no fault of a read gives a wrong or a short answer.
 *
 * The store has tables side by side and on top of each other, and range deletions. The sweeps flip
 * a bit every few bytes of each table, and spoil each read once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "store/base/err.h"
#include "store/base/logger.h"
#include "store/base/names.h"
#include "store/kv/kv.h"

#define KEYS 120
#define TABLE_KEYS 40
#define VALUE_BYTES 300
#define KEY_BYTES 4
#define TAIL_BYTES 1400 /* A table's filter, index, range deletions, properties and footer. */

static char dir[] = "/tmp/gannet-sweep-XXXXXX";
static struct env *env;
static uint8_t versions[KV_FAMILIES][KEYS]; /* 0: the key is deleted. */
static atomic_long reads, spoiled_read = -1;
static atomic_bool flips;

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc's names are reserved
ssize_t pread(int fd, void *to, size_t bytes, off_t at)
{
    ssize_t got = syscall(SYS_pread64, fd, to, bytes, at);
    if (reads++ != spoiled_read || got <= 0) return got;
    ((uint8_t *)to)[got / 2] ^= 1;
    if (flips) return got;
    errno = EIO;
    return -1;
}

static struct text key_of(unsigned k, char out[16])
{
    (void)snprintf(out, 16, "%04u", k);
    return kv_text(out, KEY_BYTES);
}

static struct text value_of(unsigned k, uint8_t version, uint8_t out[VALUE_BYTES])
{
    uint32_t x = k * 256 + version;
    for (size_t i = 0; i < VALUE_BYTES; i++) {
        x = x * 1664525 + 1013904223;
        out[i] = (uint8_t)(x >> 24);
    }
    return kv_text(out, VALUE_BYTES);
}

struct table {
    enum kv_family family;
    unsigned from, to, step;
    unsigned deleted_from, deleted_to;
    bool compacted;
};

static void write_table(struct kv *kv, const struct table *t)
{
    char first[16], last[16];
    uint8_t value[VALUE_BYTES];
    struct kv_batch *b = kv->ops->batch_new(kv);
    for (unsigned k = t->from; k < t->to; k += t->step) {
        uint8_t version = ++versions[t->family][k];
        kv->ops->batch_put(b, t->family, key_of(k, first), value_of(k, version, value));
    }
    if (t->deleted_to != 0) {
        kv->ops->batch_del_range(b, t->family, key_of(t->deleted_from, first),
                                 key_of(t->deleted_to, last));
        memset(&versions[t->family][t->deleted_from], 0, t->deleted_to - t->deleted_from);
    }
    assert_int_equal(kv->ops->write(kv, b), 0);
    kv->ops->batch_free(b);
    assert_int_equal(kv->ops->flush(kv, t->family, true), 0);
    if (t->compacted) kv->ops->compact(kv, key_of(t->from, first), key_of(t->to - 1, last));
}

static void quiet(enum logger_level level, const char *line)
{
    (void)level, (void)line;
}

static int make_store(void **state)
{
    static const struct table tables[] = {
        {KV_DATA, 0, 40, 1, 0, 0, false},     {KV_DATA, 40, 80, 1, 0, 0, false},
        {KV_DATA, 80, 120, 1, 0, 0, false},   {KV_STATE, 0, 40, 1, 0, 0, true},
        {KV_STATE, 40, 80, 1, 0, 0, true},    {KV_STATE, 80, 120, 1, 0, 0, true},
        {KV_STATE, 0, 120, 2, 20, 60, false}, {KV_STATE, 1, 120, 9, 100, 110, false},
    };
    struct kv *kv = NULL;
    (void)state;
    env = env_uv_new();
    logger_redirect(quiet);
    assert_non_null(mkdtemp(dir));
    assert_int_equal(kv_rocks_open(env, dir, 0, &kv), 0);
    for (const struct table *t = tables; t < ARRAY_END(tables); t++) {
        write_table(kv, t);
    }
    kv->ops->close(kv);
    return 0;
}

static void remove_file(void *ctx, const char *name)
{
    char path[256];
    (void)ctx;
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    assert_int_equal(unlink(path), 0);
}

static int remove_store(void **state)
{
    (void)state;
    assert_int_equal(env->ops->dir_list(env, dir, remove_file, NULL), 0);
    env_uv_free(env);
    return rmdir(dir);
}

/* ---- the questions: each fails the test on a wrong answer, and returns a reported error ---- */

static void expect_row(enum kv_family family, unsigned k, struct kv_row row)
{
    char key[16];
    uint8_t value[VALUE_BYTES];
    if (!text_equal(row.key, key_of(k, key))) fail_msg("%.4s came for %s", row.key.at, key);
    assert_true(text_equal(row.value, value_of(k, versions[family][k], value)));
}

static int scan(struct kv *kv, enum kv_family family, unsigned k, bool bulk)
{
    char key[16];
    struct kv_row row;
    struct kv_iter *it = kv->ops->iter_new(kv, family, bulk);
    bool found = kv->ops->iter_seek(it, key_of(k, key), &row);
    for (; k < KEYS; k++) {
        if (versions[family][k] == 0) continue;
        if (!found) break;
        expect_row(family, k, row);
        found = kv->ops->iter_next(it, &row);
    }
    int rc = kv->ops->iter_error(it);
    kv->ops->iter_free(it);
    assert_false(found);
    if (rc == 0) assert_int_equal(k, KEYS);
    return rc;
}

static int look_back(struct kv *kv, enum kv_family family, unsigned k)
{
    char key[16];
    struct kv_row row;
    struct kv_iter *it = kv->ops->iter_new(kv, family, false);
    bool found = kv->ops->iter_seek_for_prev(it, key_of(k, key), &row);
    int rc = kv->ops->iter_error(it);
    while (versions[family][k] == 0) {
        k--;
    }
    assert_true(found == (rc == 0));
    if (found) expect_row(family, k, row);
    kv->ops->iter_free(it);
    return rc;
}

static int get(struct kv *kv, enum kv_family family, unsigned k)
{
    char key[16];
    struct kv_pin pin;
    int rc = kv->ops->get(kv, family, key_of(k, key), &pin);
    if (rc == E_NOTFOUND) assert_int_equal(versions[family][k], 0);
    if (rc != 0) return rc == E_NOTFOUND ? 0 : rc;
    expect_row(family, k, (struct kv_row){key_of(k, key), pin.value});
    kv->ops->unpin(kv, &pin);
    return 0;
}

static int ask(struct kv *kv, unsigned question, enum kv_family family, unsigned k)
{
    if (question == 0) return k == 0 ? scan(kv, family, 0, family == KV_DATA) : 0;
    if (question == 1) return look_back(kv, family, k);
    if (question == 2) return family == KV_STATE ? scan(kv, family, KEYS - 20 - k, false) : 0;
    return get(kv, family, k);
}

/* Returns the last error. `first` varies which question meets a block that is not cached yet. */
static int ask_all(unsigned first)
{
    struct kv *kv = NULL;
    int rc = kv_rocks_open_read_only(env, dir, 0, &kv);
    if (rc != 0) return rc;
    for (unsigned i = first; i < first + 4; i++) {
        for (unsigned k = 0; k < KEYS - 20; k += TABLE_KEYS / 2 + 5) {
            int of_data = ask(kv, i % 4, KV_DATA, k), of_state = ask(kv, i % 4, KV_STATE, k);
            if (of_data != 0) rc = of_data;
            if (of_state != 0) rc = of_state;
        }
    }
    kv->ops->close(kv);
    return rc;
}

/* ---- the sweeps ---- */

static void flip(int fd, off_t at)
{
    uint8_t byte = 0;
    assert_int_equal(pread(fd, &byte, 1, at), 1);
    byte ^= (uint8_t)(1 << (at % 8));
    assert_int_equal(pwrite(fd, &byte, 1, at), 1);
}

static void a_flipped_bit_in_any_part_of_a_table_gives_no_wrong_answer(void **state)
{
    struct names files = {0};
    unsigned runs = 0, reported = 0;
    (void)state;
    assert_int_equal(ask_all(0), 0);
    assert_int_equal(env->ops->dir_list(env, dir, names_add, &files), 0);
    for (size_t i = 0; i < files.count; i++) {
        char path[256];
        if (strstr(files.at[i], ".sst") == NULL) continue;
        (void)snprintf(path, sizeof path, "%s/%s", dir, files.at[i]);
        int fd = open(path, O_RDWR | O_CLOEXEC);
        off_t bytes = lseek(fd, 0, SEEK_END);
        for (off_t at = 0; at < bytes; at += at < bytes - TAIL_BYTES ? 701 : 19) {
            flip(fd, at);
            reported += ask_all(runs++) != 0;
            flip(fd, at);
        }
        close(fd);
    }
    names_free(&files);
    print_message("%u of %u flipped bits were reported\n", reported, runs);
    assert_true(runs > 500 && reported > runs / 2);
}

static void spoil_each_read(bool flip_a_bit)
{
    flips = flip_a_bit;
    for (unsigned first = 0; first < 3; first++) {
        reads = 0;
        assert_int_equal(ask_all(first), 0);
        long count = reads;
        assert_true(count > 30);
        for (spoiled_read = 0; spoiled_read < count; spoiled_read++) {
            reads = 0;
            assert_int_not_equal(ask_all(first), E_CORRUPT); /* That takes two reads. */
        }
        spoiled_read = -1;
    }
}

static void a_failed_read_gives_no_wrong_answer(void **state)
{
    (void)state;
    spoil_each_read(false);
}

static void one_wrong_read_gives_no_wrong_answer(void **state)
{
    (void)state;
    spoil_each_read(true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_flipped_bit_in_any_part_of_a_table_gives_no_wrong_answer),
        cmocka_unit_test(a_failed_read_gives_no_wrong_answer),
        cmocka_unit_test(one_wrong_read_gives_no_wrong_answer),
    };
    return cmocka_run_group_tests(tests, make_store, remove_store);
}
