/* adopt.c - see adopt.h.
 *
 * record -> restart -> the store's files go, the fetched folder takes its name -> the log, when the
 * group starts, is reset behind the checkpoint -> a later start finds that in the log, and forgets
 * the record. Whether the folder has its name already is told by the manifest in it. */
#include "cluster/recovery/adopt.h"

#include <stdio.h>

#include "cluster/recovery/manifest.h"
#include "store/base/err.h"
#include "store/base/logger.h"
#include "store/base/names.h"

#define RECORD "adopt"
#define PATH_BYTES_MAX 4096

int adopt_record(struct env *env, const char *dir, const struct group_checkpoint *c)
{
    struct manifest m = {.at = *c};
    return manifest_store(env, dir, RECORD, &m);
}

void adopt_remove(struct env *env, const char *dir)
{
    struct names names = {0};
    (void)env->ops->dir_list(env, dir, names_add, &names);
    for (size_t i = 0; i < names.count; i++) {
        char path[PATH_BYTES_MAX];
        snprintf(path, sizeof path, "%s/%s", dir, names.at[i]);
        (void)env->ops->unlink(env, path); /* what stays is seen when its folder is to be used */
    }
    names_free(&names);
    (void)env->ops->unlink(env, dir);
}

static bool holds(struct env *env, const char *dir, uint64_t id)
{
    struct manifest m;
    bool there = manifest_load(env, dir, MANIFEST_NAME, &m) == 0 && m.at.id == id;
    manifest_free(&m);
    return there;
}

static int take_place(struct env *env, const char *dir, uint64_t id)
{
    char data[PATH_BYTES_MAX], fetched[PATH_BYTES_MAX];
    snprintf(data, sizeof data, "%s/data", dir);
    snprintf(fetched, sizeof fetched, "%s/catchup", dir);
    if (holds(env, data, id)) return 0;
    if (!holds(env, fetched, id)) {
        LOG_CODE(ERR, LOG_CORRUPT, "%s/adopt names a checkpoint that isn't here", dir);
        return E_CORRUPT;
    }
    adopt_remove(env, data);
    int rc = env->ops->rename(env, fetched, data);
    return rc == 0 ? env->ops->dir_sync(env, dir) : rc;
}

int adopt_finish(struct env *env, const char *dir, struct group_checkpoint *out)
{
    struct manifest m;
    *out = (struct group_checkpoint){0};
    int rc = manifest_load(env, dir, RECORD, &m);
    if (rc == E_NOTFOUND) return 0;
    if (rc != 0) {
        LOG_CODE(ERR, LOG_CORRUPT, "%s/adopt can't be used: %s", dir, err_text(rc));
        return rc;
    }
    *out = m.at;
    manifest_free(&m);
    return take_place(env, dir, out->id);
}

bool adopt_waits(struct env *env, const char *dir)
{
    char fetched[PATH_BYTES_MAX];
    struct manifest m;
    if (manifest_load(env, dir, RECORD, &m) != 0) return false;
    uint64_t id = m.at.id;
    manifest_free(&m);
    snprintf(fetched, sizeof fetched, "%s/catchup", dir);
    return holds(env, fetched, id); /* the store may have been the same one once, and is damaged */
}

void adopt_forget(struct env *env, const char *dir)
{
    char path[PATH_BYTES_MAX];
    snprintf(path, sizeof path, "%s/" RECORD, dir);
    if (env->ops->unlink(env, path) == 0) (void)env->ops->dir_sync(env, dir);
}
