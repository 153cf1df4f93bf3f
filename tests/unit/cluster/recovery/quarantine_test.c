/* quarantine_test.c - a store is moved aside when it is known to be damaged, whole, and only when
 * others have it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "cluster/recovery/boots.h"
#include "cluster/recovery/quarantine.h"
#include "cluster/recovery/quarantine_space.h"
#include "store/base/err.h"
#include "store/base/logger.h"

static struct {
    struct env *env;
    const struct env_ops *real;
    struct env_ops ops;
    char dir[64];
    struct quarantine q;
    int renames_until_fault;
    int64_t wall_ns;
    uint64_t left; /* of a million bytes */
} rig;

static void quiet(enum logger_level level, const char *line)
{
    (void)level, (void)line;
}

static int no_descriptor(struct env *e, const char *path, int flags, struct env_file **out)
{
    (void)e, (void)path, (void)flags;
    *out = NULL;
    return E_IO;
}

static int failing_rename(struct env *e, const char *from, const char *to)
{
    return rig.renames_until_fault-- == 0 ? E_IO : rig.real->rename(e, from, to);
}

static void put(const char *name)
{
    char path[256];
    struct env_file *file;
    snprintf(path, sizeof path, "%s/jetstream/%s", rig.dir, name);
    assert_int_equal(rig.env->ops->mkdir(rig.env, path), 0);
    snprintf(path, sizeof path, "%s/jetstream/%s/file", rig.dir, name);
    assert_int_equal(rig.env->ops->file_open(rig.env, path, ENV_WRITE | ENV_CREATE, &file), 0);
    rig.env->ops->file_close(file);
}

static int setup(void **state)
{
    (void)state;
    memset(&rig, 0, sizeof rig);
    snprintf(rig.dir, sizeof rig.dir, "/tmp/gannet-quarantine-XXXXXX");
    if (mkdtemp(rig.dir) == NULL) return -1;
    rig.env = env_uv_new();
    rig.real = rig.env->ops;
    rig.ops = *rig.real;
    rig.env->ops = &rig.ops;
    quarantine_init(&rig.q, rig.env, rig.dir);
    logger_redirect(quiet);
    put("log");
    put("data");
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    char command[128];
    rig.env->ops = rig.real;
    env_uv_free(rig.env);
    logger_redirect(NULL);
    snprintf(command, sizeof command, "rm -r %s", rig.dir);
    return system(command);
}

static void damage_while_it_is_filled_is_not_met_at_each_start(void **state)
{
    (void)state;
    rig.q.copies = true;
    assert_int_equal(quarantine_move(&rig.q), 0);
    assert_false(quarantine_marked(&rig.q));
    pid_t child = fork();
    if (child == 0) {
        quarantine_guard(&rig.q);
        FATAL(EXIT_CORRUPT, "the log can't be read");
    }
    assert_int_equal(waitpid(child, NULL, 0), child);
    assert_true(quarantine_marked(&rig.q));
}

static void count_parts(void *ctx, const char *name)
{
    if (!quarantine_knows(name)) ++*(int *)ctx;
}

static int parts(void)
{
    int count = 0;
    assert_int_equal(rig.env->ops->dir_list(rig.env, rig.q.dir, count_parts, &count), 0);
    return count;
}

static const struct quarantine *on_disk(void)
{
    assert_int_equal(quarantine_load(&rig.q), 0);
    return &rig.q;
}

static void marks_that_cannot_be_read_fail_the_start(void **state)
{
    (void)state;
    rig.ops.file_open = no_descriptor;
    assert_int_equal(quarantine_load(&rig.q), E_IO);
}

static void only_a_mark_with_evidence_counts_as_corruption(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        enum quarantine_damage damage;
    } rows[] = {
        {"subject page 3 of stream 1: data is damaged", DAMAGE_FOUND},
        {"differs from what most nodes have\n", DAMAGE_DIFFERS},
        {"it can't be opened\n", DAMAGE_UNPROVEN},
        {"log in /data: write failed: input/output error", DAMAGE_UNPROVEN},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        quarantine_mark(&rig.q, rows[i].text);
        assert_int_equal(on_disk()->damage, rows[i].damage);
    }
}

static void what_a_salvage_set_aside_is_never_deleted(void **state)
{
    (void)state;
    rig.q.salvages = true;
    assert_int_equal(quarantine_set_aside(&rig.q, "log"), 0);
    rig.q.salvages = false;
    assert_int_equal(quarantine_set_aside(&rig.q, "data"), 0);
    quarantine_space_free(&rig.q, UINT64_MAX);
    assert_int_equal(quarantine_count(&rig.q), 1);
    assert_int_equal(quarantine_space_spare(&rig.q), 0);
}

static void a_move_that_was_cut_short_is_gone_on_with(void **state)
{
    (void)state;
    rig.ops.rename = failing_rename;
    rig.renames_until_fault = 2; /* the mark, and one of the two */
    assert_int_equal(quarantine_move(&rig.q), E_IO);
    assert_int_equal(parts(), 1);
    assert_true(quarantine_marked(&rig.q));
    assert_true(on_disk()->emptied);
    rig.ops.rename = rig.real->rename;
    assert_int_equal(quarantine_move(&rig.q), 0);
    assert_int_equal(parts(), 0);
    assert_false(quarantine_marked(&rig.q));
    assert_true(on_disk()->emptied);
}

/* When the others are lost for good, and salvage says so. */
static void who_was_removed_may_be_taken_back(void **state)
{
    (void)state;
    assert_false(on_disk()->removal != REMOVAL_NONE);
    assert_int_equal(quarantine_mark_removed(&rig.q, REMOVAL_WHILE_UP), 0);
    assert_true(on_disk()->removal != REMOVAL_NONE);
    assert_int_equal(parts(), 2);
    quarantine_unmark(&rig.q);
    assert_false(on_disk()->removal != REMOVAL_NONE);
}

static int64_t wall_now(struct env *e)
{
    (void)e;
    return rig.wall_ns;
}
static int space(struct env *e, const char *path, uint64_t *total, uint64_t *left)
{
    (void)e, (void)path;
    *total = 1000000;
    *left = rig.left;
    return 0;
}
static void the_newest_two_are_kept_while_there_is_space(void **state)
{
    (void)state;
    struct names left = {0};
    rig.ops.wall_ns = wall_now;
    rig.ops.disk_space = space;
    rig.left = 500000;
    for (int i = 0; i < 4; i++) {
        rig.wall_ns = i * (int64_t)NS_PER_S;
        put("log");
        assert_int_equal(quarantine_move(&rig.q), 0);
    }
    quarantine_space_trim(&rig.q);
    assert_int_equal(quarantine_list(&rig.q, &left), 0);
    assert_int_equal(left.count, 2);
    assert_string_equal(left.at[0], "damaged-19700101T000002a");
    names_free(&left);
    rig.left = 99;
    quarantine_space_trim(&rig.q);
    assert_int_equal(quarantine_count(&rig.q), 0);
}

static void a_small_store_is_kept_on_a_disk_that_is_mostly_full(void **state)
{
    (void)state;
    char path[256];
    struct env_file *file;
    rig.ops.disk_space = space;
    put("log");
    snprintf(path, sizeof path, "%s/jetstream/log/file", rig.dir);
    assert_int_equal(rig.env->ops->file_open(rig.env, path, ENV_WRITE, &file), 0);
    assert_int_equal(rig.env->ops->file_truncate(file, 1000), 0);
    rig.env->ops->file_close(file);
    assert_int_equal(quarantine_move(&rig.q), 0);
    rig.left = 200000;
    quarantine_space_trim(&rig.q);
    assert_int_equal(quarantine_count(&rig.q), 1);
    rig.left = 100000;
    quarantine_space_trim(&rig.q);
    assert_int_equal(quarantine_count(&rig.q), 0);
}

static void only_what_an_earlier_version_quarantined_is_put_back(void **state)
{
    (void)state;
    char name[64];
    bool found = false;
    put("damaged-20200101T000000a/log/meta");
    put("damaged-20200101T000000a/data/old");
    put("damaged-20200102T000000a/data"); /* A state alone is no store. */
    assert_int_equal(quarantine_find_unconfirmed(&rig.q, name, &found), 0);
    assert_true(found);
    assert_string_equal(name, "damaged-20200101T000000a");
    assert_int_equal(quarantine_restore(&rig.q, name), 0);
    assert_int_equal(parts(), 2);
    assert_int_equal(quarantine_count(&rig.q), 1);
    assert_int_equal(quarantine_move(&rig.q), 0);
    assert_int_equal(quarantine_find_unconfirmed(&rig.q, name, &found), 0);
    assert_false(found);
}

static void only_other_voters_have_copies(void **state)
{
    (void)state;
    static const struct {
        struct group_member members[3];
        size_t count;
        uint32_t holders;
    } rows[] = {
        {{{.id = 1, .voter = true}}, 1, 1},
        {{{.id = 1, .voter = true}, {.id = 2}, {.id = 3}}, 3, 1}, /* they wait for the log */
        {{{.id = 1, .voter = true}, {.id = 2, .voter = true}, {.id = 3}}, 3, 2},
        {{{.id = 1}, {.id = 2, .voter = true}}, 2, 2}, /* it fetches the log itself */
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++)
        assert_int_equal(boots_holders(rows[i].members, rows[i].count, 1), rows[i].holders);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(marks_that_cannot_be_read_fail_the_start),
        TEST(only_a_mark_with_evidence_counts_as_corruption),
        TEST(a_move_that_was_cut_short_is_gone_on_with),
        TEST(what_a_salvage_set_aside_is_never_deleted),
        TEST(damage_while_it_is_filled_is_not_met_at_each_start),
        TEST(who_was_removed_may_be_taken_back),
        TEST(the_newest_two_are_kept_while_there_is_space),
        TEST(a_small_store_is_kept_on_a_disk_that_is_mostly_full),
        TEST(only_what_an_earlier_version_quarantined_is_put_back),
        TEST(only_other_voters_have_copies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
