#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "store/base/err.h"
#include "store/base/file.h"

static void a_replaced_file_has_nothing_of_a_stale_temporary(void **test)
{
    (void)test;
    char dir[] = "/tmp/gannet-file-XXXXXX";
    char path[64];
    char temporary[64];
    struct env *env = env_uv_new();
    struct slice all;
    uint64_t bytes = 0;
    assert_non_null(mkdtemp(dir));
    (void)snprintf(path, sizeof path, "%s/a", dir);
    (void)snprintf(temporary, sizeof temporary, "%s/a.new", dir);
    assert_int_equal(file_write(env, temporary, TEXT("left by a crash")), 0);

    assert_int_equal(file_replace(env, dir, "a", "a.new", TEXT("new")), 0);

    assert_int_equal(file_size(env, temporary, &bytes), E_NOTFOUND);
    assert_int_equal(file_read_all(env, path, 2, &all), E_TOOBIG);
    assert_int_equal(file_read_all(env, path, 3, &all), 0);
    assert_string_equal((const char *)all.at, "new");
    assert_int_equal(file_read_external(path, temporary, sizeof temporary), 3);
    assert_int_equal(file_read_external(dir, temporary, sizeof temporary), -1);
    slice_release(&all);
    assert_true(unlink(path) == 0 && rmdir(dir) == 0);
    env_uv_free(env);
}

static void count_name(void *ctx, const char *name)
{
    (void)name;
    ++*(unsigned *)ctx;
}

static void litter_is_not_listed_and_is_deleted_with_its_folder(void **test)
{
    (void)test;
    char dir[] = "/tmp/gannet-file-XXXXXX";
    char path[64];
    unsigned count = 0;
    struct env *env = env_uv_new();
    assert_non_null(mkdtemp(dir));
    (void)snprintf(path, sizeof path, "%s/@eaDir/index", dir);
    assert_int_equal(env->ops->mkdir(env, path), 0);
    assert_int_equal(file_replace(env, dir, ".DS_Store", "a", TEXT("litter")), 0);
    (void)snprintf(path, sizeof path, "%s/a", dir);
    assert_int_equal(file_write(env, path, TEXT("data")), 0);

    assert_int_equal(env->ops->dir_list(env, dir, count_name, &count), 0);
    assert_int_equal(count, 1);
    assert_int_equal(env->ops->unlink(env, dir), E_EXISTS);
    assert_int_equal(env->ops->unlink(env, path), 0);
    assert_int_equal(env->ops->unlink(env, dir), 0);
    assert_int_equal(access(dir, F_OK), -1);
    env_uv_free(env);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_replaced_file_has_nothing_of_a_stale_temporary),
        cmocka_unit_test(litter_is_not_listed_and_is_deleted_with_its_folder),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
