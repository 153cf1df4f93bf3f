/* rocks_kept.c - see rocks_kept.h. */
#include "store/kv/rocks_kept.h"

#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store/base/cipher/cipher.h"
#include "store/base/units.h"

#define KEPT_BYTES MIB(32)
#define KEPT_FILES 128
#define FREE_BYTES_MIN GIB(1)

/* A table that was listed before an erase must not be linked after that erase has dropped all. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static void path_of(const char *dir, const char *name, const char *suffix, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%s/%.*s%s", dir, (int)strcspn(name, "."), name, suffix);
}

static void note_kept(void *ctx, const char *name)
{
    const char *suffix = strchr(name, '.');
    if (suffix != NULL && strcmp(suffix, ROCKS_KEPT_SUFFIX) == 0) names_add(ctx, name);
}

static int newest_first(const void *a, const void *b)
{
    uint64_t x = strtoull(*(char *const *)a, NULL, 10), y = strtoull(*(char *const *)b, NULL, 10);
    return (x < y) - (x > y);
}

static void trim(struct env *env, const char *dir, bool all)
{
    struct names kept = {0};
    uint64_t bytes = 0, files = 0;
    (void)env->ops->dir_list(env, dir, note_kept, &kept);
    if (kept.count > 1) qsort((void *)kept.at, kept.count, sizeof *kept.at, newest_first);
    for (size_t i = 0; i < kept.count; i++) {
        char path[PATH_MAX];
        struct stat info;
        path_of(dir, kept.at[i], ".sst", path);
        if (!all && stat(path, &info) == 0) continue;
        path_of(dir, kept.at[i], ROCKS_KEPT_SUFFIX, path);
        bytes += stat(path, &info) == 0 ? (uint64_t)info.st_size : 0;
        if (all || bytes > KEPT_BYTES || ++files > KEPT_FILES) (void)env->ops->unlink(env, path);
    }
    names_free(&kept);
}

void rocks_kept_update(struct env *env,
                       const char *dir,
                       void (*list)(void *ctx, struct names *out),
                       void *ctx)
{
    struct names tables = {0};
    uint64_t total = 0, left = 0;
    bool keeps = env->ops->disk_space(env, dir, &total, &left) == 0 && left >= FREE_BYTES_MIN &&
                 (env->keys == NULL || !env->keys->converting);
    pthread_mutex_lock(&lock);
    if (keeps) list(ctx, &tables);
    for (size_t i = 0; i < tables.count; i++) {
        char from[PATH_MAX], to[PATH_MAX];
        path_of(dir, tables.at[i], ".sst", from);
        path_of(dir, tables.at[i], ROCKS_KEPT_SUFFIX, to);
        if (link(from, to) != 0) continue; /* It has that name already, or cannot have two. */
    }
    trim(env, dir, !keeps);
    pthread_mutex_unlock(&lock);
    names_free(&tables);
}

void rocks_kept_drop(struct env *env, const char *dir)
{
    pthread_mutex_lock(&lock);
    trim(env, dir, true);
    pthread_mutex_unlock(&lock);
}
