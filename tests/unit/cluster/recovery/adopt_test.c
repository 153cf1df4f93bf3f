/* adopt_test.c - the record decides: nothing before it, all of it behind it, from wherever the
 * process ended. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>

#include "cluster/recovery/adopt.h"
#include "cluster/recovery/manifest.h"
#include "store/base/err.h"

static struct {
    struct env *env;
    char dir[64];
} rig;

static void put(const char *folder, const char *name)
{
    char path[256];
    struct env_file *file;
    snprintf(path, sizeof path, "%s/%s", rig.dir, folder);
    assert_int_equal(rig.env->ops->mkdir(rig.env, path), 0);
    snprintf(path, sizeof path, "%s/%s/%s", rig.dir, folder, name);
    assert_int_equal(rig.env->ops->file_open(rig.env, path, ENV_WRITE | ENV_CREATE, &file), 0);
    rig.env->ops->file_close(file);
}

static bool there(const char *path_in)
{
    char path[256];
    struct env_file *file;
    snprintf(path, sizeof path, "%s/%s", rig.dir, path_in);
    int rc = rig.env->ops->file_open(rig.env, path, ENV_READ, &file);
    if (rc == 0) rig.env->ops->file_close(file);
    return rc == 0;
}

static void put_manifest(const char *folder, uint64_t id)
{
    char path[256];
    struct manifest m = {.at = {.id = id, .index = 50, .term = 2}};
    snprintf(path, sizeof path, "%s/%s", rig.dir, folder);
    assert_int_equal(manifest_store(rig.env, path, MANIFEST_NAME, &m), 0);
}

static const struct group_checkpoint checkpoint = {
    .id = 11,
    .index = 50,
    .term = 2,
    .config = {.incarnation = 6, .config_index = 1, .config_bytes = 3, .config = "abc"}};

static int setup(void **state)
{
    (void)state;
    rig.env = env_uv_new();
    snprintf(rig.dir, sizeof rig.dir, "/tmp/gannet-adopt-XXXXXX");
    assert_non_null(mkdtemp(rig.dir));
    put("data", "old.sst");
    put("catchup", "new.sst");
    put_manifest("catchup", 11);
    return 0;
}
static int teardown(void **state)
{
    (void)state;
    char path[128];
    static const char *const folders[] = {"/data", "/catchup", ""};
    for (size_t i = 0; i < ARRAY_COUNT(folders); i++) {
        snprintf(path, sizeof path, "%s%s", rig.dir, folders[i]);
        adopt_remove(rig.env, path);
    }
    env_uv_free(rig.env);
    return 0;
}

static void without_a_record_nothing_happens(void **state)
{
    (void)state;
    struct group_checkpoint got;
    assert_int_equal(adopt_finish(rig.env, rig.dir, &got), 0);
    assert_int_equal(got.id, 0);
    assert_true(there("data/old.sst"));
    assert_true(there("catchup/new.sst"));
}

static void check_adopted(void)
{
    struct group_checkpoint got;
    assert_int_equal(adopt_finish(rig.env, rig.dir, &got), 0);
    assert_int_equal(got.id, 11);
    assert_int_equal(got.index, 50);
    assert_int_equal(got.config.incarnation, 6);
    assert_memory_equal(got.config.config, "abc", 3);
    assert_true(there("data/new.sst"));
    assert_false(there("data/old.sst"));
    assert_false(there("catchup/new.sst"));
}

static bool waits(void)
{
    bool result = false;
    assert_int_equal(adopt_waits(rig.env, rig.dir, &result), 0);
    return result;
}

static void with_a_record_it_is_done_once_and_again(void **state)
{
    (void)state;
    assert_false(waits());
    assert_int_equal(adopt_record(rig.env, rig.dir, &checkpoint), 0);
    assert_true(waits());
    check_adopted();
    assert_false(waits());
    put("data", "newer.sst"); /* the store goes on, the record is still there */
    check_adopted();
    assert_true(there("data/newer.sst"));
    adopt_forget(rig.env, rig.dir);
    struct group_checkpoint got;
    assert_int_equal(adopt_finish(rig.env, rig.dir, &got), 0);
    assert_int_equal(got.id, 0);
    assert_true(there("data/new.sst"));
}

static void it_goes_on_when_the_store_is_gone_already(void **state)
{
    (void)state;
    char path[128];
    assert_int_equal(adopt_record(rig.env, rig.dir, &checkpoint), 0);
    snprintf(path, sizeof path, "%s/data", rig.dir);
    adopt_remove(rig.env, path);
    check_adopted();
}

static void a_record_of_what_is_not_here_changes_nothing(void **state)
{
    (void)state;
    struct group_checkpoint got;
    put_manifest("catchup", 12);
    assert_int_equal(adopt_record(rig.env, rig.dir, &checkpoint), 0);
    assert_int_equal(adopt_finish(rig.env, rig.dir, &got), E_CORRUPT);
    assert_true(there("data/old.sst"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(without_a_record_nothing_happens, setup, teardown),
        cmocka_unit_test_setup_teardown(with_a_record_it_is_done_once_and_again, setup, teardown),
        cmocka_unit_test_setup_teardown(it_goes_on_when_the_store_is_gone_already, setup, teardown),
        cmocka_unit_test_setup_teardown(a_record_of_what_is_not_here_changes_nothing, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
