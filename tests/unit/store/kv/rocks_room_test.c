/* rocks_room_test.c - what a write of RocksDB does on a full disk. reserve_test.py has real ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "store/base/limits.h"
#include "store/base/logger.h"
#include "store/base/reserve_file.h"
#include "store/kv/rocks_room.h"

static void only_a_permitted_write_takes_the_reserve(void **state)
{
    (void)state;
    char dir[] = "/tmp/rocks_room.XXXXXX", path[64];
    struct env *env = env_uv_new();
    unsigned waits = 0;
    assert_non_null(mkdtemp(dir));
    assert_int_equal(reserve_file_fill(env, dir, RESERVE_FILE_STORE, MIB(1)), 0);
    rocks_room_use_reserve(env, dir);
    rocks_room_wait(KIB(256), false, &waits);
    assert_int_equal(waits, 1);
    assert_int_equal(reserve_file_left(env, dir), MIB(1));
    rocks_room_wait(KIB(256), true, &waits);
    assert_int_equal(waits, 1);
    assert_in_range(reserve_file_left(env, dir), KIB(512), KIB(768));
    rocks_room_use_reserve(NULL, NULL);
    env_uv_free(env);
    (void)snprintf(path, sizeof path, "%s/reserve-store", dir);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(dir), 0);
}

static void the_calls_of_libc_fail_at_once(void **state)
{
    (void)state;
    int full = open("/dev/full", O_WRONLY | O_CLOEXEC);
    assert_int_equal(write(full, "a", 1), -1);
    assert_int_equal(errno, ENOSPC);
    close(full);
}

static void quiet(enum logger_level level, const char *line)
{
    (void)level, (void)line;
}

static void a_process_that_closes_its_store_does_not_wait(void **state)
{
    (void)state;
    int status = -1;
    pid_t child = fork();
    if (child == 0) {
        logger_redirect(quiet);
        rocks_room_end();
        rocks_room_wait(1, true, &(unsigned){0});
        _exit(1);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_permitted_write_takes_the_reserve),
        cmocka_unit_test(the_calls_of_libc_fail_at_once),
        cmocka_unit_test(a_process_that_closes_its_store_does_not_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
