/* manifest_test.c - a checkpoint's list: what comes back, and what a peer may not say. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "cluster/recovery/manifest.h"
#include "store/base/err.h"

static struct manifest example(void)
{
    struct manifest m = {.at = {.id = 7, .index = 100, .term = 3}, .maker = 9};
    m.at.config = (struct log_facts){
        .incarnation = 5, .config_index = 90, .config_bytes = 4, .config = "conf"};
    manifest_add(&m, "000012.sst", 1 << 20);
    manifest_add(&m, "CURRENT", 16);
    manifest_add(&m, "empty", 0);
    return m;
}

static void a_manifest_comes_back_as_it_was(void **state)
{
    (void)state;
    struct manifest m = example(), got;
    struct slice bytes = manifest_encode(&m);
    assert_int_equal(manifest_decode(bytes.at, bytes.bytes, &got), 0);
    assert_int_equal(got.at.id, 7);
    assert_int_equal(got.at.index, 100);
    assert_int_equal(got.at.term, 3);
    assert_int_equal(got.maker, 9);
    assert_int_equal(got.at.config.incarnation, 5);
    assert_int_equal(got.at.config.config_index, 90);
    assert_memory_equal(got.at.config.config, "conf", 4);
    assert_int_equal(got.count, 3);
    assert_string_equal(got.files[0].name, "000012.sst");
    assert_int_equal(got.files[0].bytes, 1 << 20);
    manifest_free(&got);
    manifest_free(&m);
    slice_release(&bytes);
}

static void cut_or_flipped_it_is_refused(void **state)
{
    (void)state;
    struct manifest m = example(), got;
    struct slice bytes = manifest_encode(&m);
    for (size_t cut = 0; cut < bytes.bytes; cut++)
        assert_true(manifest_decode(bytes.at, cut, &got) != 0);
    for (size_t at = 0; at < bytes.bytes; at++) {
        bytes.at[at] ^= 4;
        assert_true(manifest_decode(bytes.at, bytes.bytes, &got) != 0);
        bytes.at[at] ^= 4;
    }
    manifest_free(&m);
    slice_release(&bytes);
}

/* A peer that can say so is authenticated, but need not be right. */
static void a_name_that_leaves_the_folder_is_refused(void **state)
{
    (void)state;
    static const char *const names[] = {"",    ".",       "..",          "../x",
                                        "a/b", ".hidden", MANIFEST_NAME, MANIFEST_NAME ".new"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        struct manifest m = {.at = {.id = 1, .index = 1, .term = 1}}, got;
        manifest_add(&m, names[i], 1);
        struct slice bytes = manifest_encode(&m);
        if (manifest_decode(bytes.at, bytes.bytes, &got) == 0) fail_msg("'%s' is taken", names[i]);
        slice_release(&bytes);
        manifest_free(&m);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_manifest_comes_back_as_it_was),
        cmocka_unit_test(cut_or_flipped_it_is_refused),
        cmocka_unit_test(a_name_that_leaves_the_folder_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
