/* quarantine_space.c - see quarantine_space.h. */
#include "cluster/recovery/quarantine_space.h"

#include "cluster/cluster_codes.h"
#include "store/base/file.h"
#include "store/base/logger.h"

#define FREE_SHARE 4
#define NEGLIGIBLE_SHARE 100
#define STORE_DEPTH 3 /* The deepest files of a store are in log/backup. */

/* Returns the size of a file, or of a folder down to `depth` levels. */
/* NOLINTNEXTLINE(misc-no-recursion): `depth` bounds it. */
static uint64_t walk_entry(struct env *env, const char *path, unsigned depth, bool deletes)
{
    struct names entries = {0};
    char entry[QUARANTINE_PATH_BYTES];
    bool folder = depth > 0 && env->ops->dir_list(env, path, names_add, &entries) == 0;
    uint64_t bytes = 0;
    if (!folder && file_size(env, path, &bytes) != 0) bytes = 0;
    for (size_t i = 0; i < entries.count; i++) {
        if (!quarantine_path(path, entries.at[i], entry)) continue;
        bytes += walk_entry(env, entry, depth - 1, deletes);
    }
    names_free(&entries);
    if (deletes) (void)env->ops->unlink(env, path);
    return bytes;
}

static uint64_t walk(const struct quarantine *q, const char *name, bool deletes)
{
    char dir[QUARANTINE_PATH_BYTES];
    return quarantine_path(q->dir, name, dir) ? walk_entry(q->env, dir, STORE_DEPTH, deletes) : 0;
}

uint64_t quarantine_space_of(const struct quarantine *q, const char *name)
{
    return walk(q, name, false);
}

/* Lists the quarantined stores that may be deleted, oldest first. */
static int list_spare(const struct quarantine *q, struct names *out)
{
    struct names all = {0};
    int rc = quarantine_list(q, &all);
    for (size_t i = 0; rc == 0 && i < all.count; i++) {
        if (!quarantine_is_salvaged(q, all.at[i])) names_add(out, all.at[i]);
    }
    names_free(&all);
    return rc;
}

static uint64_t bytes_of(const struct quarantine *q,
                         int (*list)(const struct quarantine *, struct names *))
{
    struct names aside = {0};
    uint64_t bytes = 0;
    int rc = list(q, &aside);
    for (size_t i = 0; rc == 0 && i < aside.count; i++) {
        bytes += walk(q, aside.at[i], false);
    }
    names_free(&aside);
    return bytes;
}

uint64_t quarantine_space_spare(const struct quarantine *q)
{
    return bytes_of(q, list_spare);
}

uint64_t quarantine_bytes(const struct quarantine *q)
{
    return bytes_of(q, quarantine_list);
}

void quarantine_space_delete(const struct quarantine *q, const char *name)
{
    (void)walk(q, name, true);
}

static uint64_t delete_aside(const struct quarantine *q, const char *name, const char *why)
{
    LOG_CODE(WRN, LOG_QUARANTINE, "Deleting the quarantined store %s/%s: %s", q->dir, name, why);
    return walk(q, name, true);
}

void quarantine_space_free(const struct quarantine *q, uint64_t bytes)
{
    struct names aside = {0};
    uint64_t freed = 0;
    int rc = list_spare(q, &aside);
    for (size_t i = 0; rc == 0 && i < aside.count && freed < bytes; i++) {
        freed += delete_aside(q, aside.at[i], "a peer's checkpoint needs the space");
    }
    names_free(&aside);
}

/* A store that is negligible beside the free space is worth more as evidence than as space. */
static bool space_is_needed(const struct quarantine *q, const char *name)
{
    uint64_t total = 0;
    uint64_t left = 0;
    if (q->env->ops->disk_space(q->env, q->dir, &total, &left) != 0) return false;
    return left < total / FREE_SHARE && quarantine_space_of(q, name) >= left / NEGLIGIBLE_SHARE;
}

void quarantine_space_trim(const struct quarantine *q)
{
    struct names aside = {0};
    int rc = list_spare(q, &aside);
    for (size_t i = 0; rc == 0 && i < aside.count; i++) {
        if (aside.count - i > QUARANTINE_KEPT) {
            (void)delete_aside(q, aside.at[i], "only the newest two are kept");
        } else if (space_is_needed(q, aside.at[i])) {
            (void)delete_aside(q, aside.at[i], "less than a quarter of the disk is free");
        }
    }
    names_free(&aside);
}
