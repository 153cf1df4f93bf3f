/* rocks_files_test.c - a table that is truncated while it is open is reported as corrupt. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "store/base/env.h"
#include "store/base/err.h"
#include "store/base/logger.h"
#include "store/kv/kv.h"

#define KEYS 200
#define VALUE_BYTES 200
#define KEPT_BYTES 20001 /* The table then ends inside its third block. */

static void write_table(struct env *env, struct kv *kv)
{
    struct kv_batch *batch = kv->ops->batch_new(kv);
    for (unsigned k = 0; k < KEYS; k++) {
        char key[16];
        char value[VALUE_BYTES];
        int key_bytes = snprintf(key, sizeof key, "%04u", k);
        for (size_t i = 0; i < sizeof value; i++) {
            value[i] = (char)env_random(env);
        }
        kv->ops->batch_put(batch, KV_STATE, kv_text(key, (size_t)key_bytes),
                           kv_text(value, sizeof value));
    }
    assert_int_equal(kv->ops->write(kv, batch), 0);
    kv->ops->batch_free(batch);
    assert_int_equal(kv->ops->flush(kv, KV_STATE, true), 0);
}

/* Reads all rows with read-ahead, and returns the iterator's error. */
static int scan(struct kv *kv, unsigned *rows)
{
    struct kv_row row;
    struct kv_iter *it = kv->ops->iter_new(kv, KV_STATE, true);
    *rows = 0;
    for (bool found = kv->ops->iter_seek(it, kv_text("0", 1), &row); found;
         found = kv->ops->iter_next(it, &row)) {
        (*rows)++;
    }
    int rc = kv->ops->iter_error(it);
    kv->ops->iter_free(it);
    return rc;
}

static void quiet(enum logger_level level, const char *line)
{
    (void)level, (void)line;
}

static void truncate_table(void *dir, const char *name)
{
    char path[256];
    (void)snprintf(path, sizeof path, "%s/%s", (const char *)dir, name);
    if (strstr(name, ".sst") != NULL) assert_int_equal(truncate(path, KEPT_BYTES), 0);
}

static void remove_file(void *dir, const char *name)
{
    char path[256];
    (void)snprintf(path, sizeof path, "%s/%s", (const char *)dir, name);
    assert_int_equal(unlink(path), 0);
}

static void a_scan_of_a_truncated_table_reports_corruption(void **state)
{
    (void)state;
    char dir[] = "/tmp/gannet-files-XXXXXX";
    struct env *env = env_uv_new();
    struct kv *kv = NULL;
    unsigned rows = 0;
    logger_redirect(quiet);
    assert_non_null(mkdtemp(dir));
    assert_int_equal(kv_rocks_open(env, dir, 0, &kv), 0);
    write_table(env, kv);
    assert_int_equal(scan(kv, &rows), 0);
    assert_int_equal(rows, KEYS);

    assert_int_equal(env->ops->dir_list(env, dir, truncate_table, dir), 0);
    assert_int_equal(scan(kv, &rows), E_CORRUPT);

    kv->ops->close(kv);
    assert_int_equal(env->ops->dir_list(env, dir, remove_file, dir), 0);
    assert_int_equal(rmdir(dir), 0);
    env_uv_free(env);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_scan_of_a_truncated_table_reports_corruption),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
