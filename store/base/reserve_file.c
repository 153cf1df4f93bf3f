/* reserve_file.c - see reserve_file.h. */
#include "store/base/reserve_file.h"

#include <stdio.h>

#include "store/base/err.h"

#define PATH_BYTES 4096
#define SLACK_BYTES KIB(16) /* For partial blocks and the file system's own records. */

static int open_file(struct env *env,
                     const char *log_dir,
                     enum reserve_file which,
                     int flags,
                     struct env_file **out)
{
    char path[PATH_BYTES];
    if (env->ops->file_allocate == NULL) return E_NOTFOUND;
    (void)snprintf(path, sizeof path, "%s/%s", log_dir,
                   which == RESERVE_FILE_LOG ? "reserve" : "reserve-store");
    return env->ops->file_open(env, path, ENV_WRITE | flags, out);
}

int reserve_file_fill(struct env *env, const char *log_dir, enum reserve_file which, uint64_t bytes)
{
    struct env_file *file = NULL;
    uint64_t held = 0;
    /* On a file system without fallocate(2), glibc reads and writes each block instead. So the file
     * must be readable (or EBADF results), and a full one is left alone. */
    int rc = open_file(env, log_dir, which, ENV_CREATE | ENV_READ, &file);
    if (rc == 0) rc = env->ops->file_size(file, &held);
    if (rc == 0 && held < bytes) rc = env->ops->file_allocate(file, bytes);
    if (rc == 0 && held > bytes) rc = env->ops->file_truncate(file, bytes);
    env->ops->file_close(file);
    return rc;
}

/* Takes nothing unless the file holds `least` bytes. Two threads may shorten the file at once, and
 * the later one may grow it again by a hole. A hole frees nothing, so its taker takes again. */
static bool shorten(struct env *env,
                    const char *log_dir,
                    enum reserve_file which,
                    uint64_t bytes,
                    uint64_t least)
{
    struct env_file *file = NULL;
    uint64_t held = 0;
    uint64_t wanted = bytes + SLACK_BYTES;
    int rc = open_file(env, log_dir, which, 0, &file);
    if (rc == 0) rc = env->ops->file_size(file, &held);
    if (rc == 0 && held < least) rc = E_FULL;
    if (rc == 0) rc = env->ops->file_truncate(file, held > wanted ? held - wanted : 0);
    env->ops->file_close(file);
    return rc == 0;
}

bool reserve_file_take(struct env *env, const char *log_dir, uint64_t bytes)
{
    return shorten(env, log_dir, RESERVE_FILE_STORE, bytes, 1);
}

uint64_t reserve_file_left(struct env *env, const char *log_dir)
{
    struct env_file *file = NULL;
    uint64_t held = 0;
    int rc = open_file(env, log_dir, RESERVE_FILE_STORE, 0, &file);
    if (rc == 0) rc = env->ops->file_size(file, &held);
    env->ops->file_close(file);
    return rc == 0 ? held : 0;
}

int reserve_file_cover(struct env *env,
                       const char *log_dir,
                       struct env_file *segment,
                       uint64_t bytes)
{
    while (shorten(env, log_dir, RESERVE_FILE_LOG, bytes, bytes)) {
        int rc = env->ops->file_allocate(segment, bytes);
        if (rc != E_FULL) return rc == E_INVAL ? 0 : rc; /* Without support the caller writes. */
    }
    return E_FULL;
}
