#include "store/base/file.h"

#include <dirent.h>
#include <errno.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <strings.h>

#include "store/base/err.h"

int file_read(struct env *env,
              const char *path,
              uint64_t offset,
              void *to,
              size_t bytes,
              size_t *got)
{
    struct env_file *file = NULL;
    *got = 0;
    int rc = env->ops->file_open(env, path, ENV_READ, &file);
    if (rc == 0) rc = env->ops->file_read(file, offset, to, bytes, got);
    env->ops->file_close(file);
    return rc;
}

int file_read_all(struct env *env, const char *path, size_t bytes_max, struct slice *out)
{
    uint64_t bytes = 0;
    *out = (struct slice){0};
    int rc = file_size(env, path, &bytes);
    if (rc != 0) return rc;
    if (bytes > bytes_max) return E_TOOBIG;
    *out = slice_alloc(bytes + 1);
    rc = file_read(env, path, 0, out->at, bytes, &out->bytes);
    out->at[out->bytes] = 0;
    return rc;
}

int file_size(struct env *env, const char *path, uint64_t *bytes)
{
    struct env_file *file = NULL;
    int rc = env->ops->file_open(env, path, ENV_READ, &file);
    if (rc == 0) rc = env->ops->file_size(file, bytes);
    env->ops->file_close(file);
    return rc;
}

int file_write(struct env *env, const char *path, struct text content)
{
    struct env_file *file = NULL;
    int rc = env->ops->file_open(env, path, ENV_READ | ENV_WRITE | ENV_CREATE, &file);
    if (rc == 0) rc = env->ops->file_truncate(file, 0);
    if (rc == 0) rc = env->ops->file_write(file, 0, content.at, content.bytes);
    if (rc == 0) rc = env->ops->file_sync(file);
    env->ops->file_close(file);
    return rc;
}

int file_replace(struct env *env,
                 const char *dir,
                 const char *name,
                 const char *temporary,
                 struct text content)
{
    char from[PATH_MAX];
    char to[PATH_MAX];
    if (snprintf(from, sizeof from, "%s/%s", dir, temporary) >= PATH_MAX ||
        snprintf(to, sizeof to, "%s/%s", dir, name) >= PATH_MAX)
        return E_INVAL;
    int rc = file_write(env, from, content);
    if (rc == 0) rc = env->ops->rename(env, from, to);
    return rc == 0 ? env->ops->dir_sync(env, dir) : rc;
}

ptrdiff_t file_read_external(const char *path, void *to, size_t bytes_max)
{
    FILE *file = fopen(path, "re");
    if (file == NULL) return -1;
    size_t got = fread(to, 1, bytes_max, file);
    int failure = ferror(file) != 0 ? errno : 0;
    (void)fclose(file);
    errno = failure;
    return failure == 0 ? (ptrdiff_t)got : -1;
}

bool file_is_litter(const char *name)
{
    static const char *const names[] = {"@eaDir",
                                        "@tmp",
                                        "@Recycle",
                                        "@Recently-Snapshot",
                                        "@sharebin",
                                        "#recycle",
                                        "#snapshot",
                                        "~snapshot",
                                        "$RECYCLE.BIN",
                                        "Thumbs.db",
                                        "Icon\r",
                                        "desktop.ini",
                                        "CACHEDIR.TAG",
                                        "Network Trash Folder",
                                        "Temporary Items",
                                        "lost+found",
                                        "ehthumbs.db",
                                        "__MACOSX",
                                        "System Volume Information"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (strcasecmp(name, names[i]) == 0) return true;
    }
    return name[0] == '.';
}

static int remove_entry(const char *path, const struct stat *info, int type, struct FTW *place)
{
    (void)info, (void)type, (void)place;
    return remove(path);
}

bool file_remove_littered(const char *dir)
{
    DIR *d = opendir(dir);
    bool only_litter = d != NULL;
    errno = 0;
    for (const struct dirent *entry; only_litter && (entry = readdir(d)) != NULL;) {
        only_litter = file_is_litter(entry->d_name);
    }
    if (errno != 0) only_litter = false; /* The list is incomplete. */
    if (d != NULL) closedir(d);
    if (only_litter && nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) == 0)
        return true;
    errno = ENOTEMPTY;
    return false;
}
