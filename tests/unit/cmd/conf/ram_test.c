/* What a control group leaves a process, told from files as Linux shows them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "cmd/conf/ram.h"

static void put(const char *dir, const char *group, const char *text)
{
    char path[256];
    snprintf(path, sizeof path, "%s%s", dir, group);
    mkdir(path, 0700);
    snprintf(path, sizeof path, "%s%s/memory.max", dir, group);
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
}

static void the_smallest_limit_above_a_process_counts(void **state)
{
    (void)state;
    char dir[] = "/tmp/ram_test.XXXXXX", rm[64];
    assert_non_null(mkdtemp(dir));
    assert_true(ram_limit(dir, "/a/b", "memory.max") == UINT64_MAX);
    put(dir, "/a", "536870912\n");
    put(dir, "/a/b", "max\n");
    assert_int_equal(ram_limit(dir, "/a/b", "memory.max"), 536870912);
    put(dir, "/a/b", "1048576\n");
    assert_int_equal(ram_limit(dir, "/a/b", "memory.max"), 1048576);
    assert_int_equal(ram_limit(dir, "/a", "memory.max"), 536870912);
    /* A container that sees its host's path, and its own files at the top. */
    put(dir, "", "2097152\n");
    assert_int_equal(ram_limit(dir, "/kubepods/pod1/c1", "memory.max"), 2097152);
    char max[64], high[64], line[] = "0::/a/b\n";
    (void)snprintf(max, sizeof max, "%s/a/b/memory.max", dir);
    (void)snprintf(high, sizeof high, "%s/a/b/memory.high", dir);
    assert_int_equal(rename(max, high), 0);
    assert_int_equal(ram_group_limit(dir, line), 1048576);
    snprintf(rm, sizeof rm, "rm -rf %s", dir);
    assert_int_equal(system(rm), 0);
}

static void there_is_some(void **state)
{
    (void)state;
    assert_true(ram_bytes() > 1 << 20);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_smallest_limit_above_a_process_counts),
        cmocka_unit_test(there_is_some),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
