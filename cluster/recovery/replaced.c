/* replaced.c - see replaced.h. */
#include "cluster/recovery/replaced.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "store/base/cipher/keyring.h"
#include "store/base/err.h"
#include "store/base/file.h"
#include "store/base/logger.h"

#define LACKING "log/lacking"

int replaced_mark(struct quarantine *q, uint64_t lacking)
{
    char path[QUARANTINE_PATH_BYTES];
    char text[QUARANTINE_NAME_BYTES];
    quarantine_path(q->dir, LACKING, path);
    (void)snprintf(text, sizeof text, "%" PRIu64 "\n", lacking);
    int rc = file_write(q->env, path, text_of(text));
    quarantine_new_name(q, QUARANTINE_REPLACED, text);
    return rc == 0 ? quarantine_give_up(q, text) : rc;
}

static int copy_keys(const struct quarantine *q, const char *to)
{
    char path[QUARANTINE_PATH_BYTES];
    struct slice keys = {0};
    quarantine_path(q->dir, KEYRING_NAME, path);
    int rc = file_read_all(q->env, path, KIB(64), &keys);
    quarantine_path(to, KEYRING_NAME, path);
    if (rc == 0) rc = file_write(q->env, path, (struct text){(const char *)keys.at, keys.bytes});
    slice_release(&keys);
    return rc == E_NOTFOUND ? 0 : rc;
}

int replaced_move(struct quarantine *q)
{
    char folder[QUARANTINE_PATH_BYTES];
    char to[QUARANTINE_PATH_BYTES];
    CHECK(q->damage == DAMAGE_REPLACED);
    quarantine_path(q->dir, q->replaced, folder);
    quarantine_path(folder, "jetstream", to);
    int rc = q->env->ops->mkdir(q->env, to);
    if (rc == 0) rc = q->env->ops->dir_sync(q->env, folder);
    if (rc == 0) rc = q->env->ops->dir_sync(q->env, q->dir);
    if (rc == 0) rc = copy_keys(q, to);
    if (rc == 0) rc = quarantine_move_to(q, to);
    if (rc != 0) {
        LOG_CODE(ERR, LOG_FILE_FAILED,
                 "Cannot move the store to %s: %s. Check the volume, then start the node again",
                 folder, err_text(rc));
        return rc;
    }
    LOG_CODE(WRN, LOG_MEMBER,
             "The replaced store is kept in %s, which `gannet backup --store` reads. This node "
             "starts empty and joins as a new member",
             folder);
    return 0;
}

static bool read_lacking(struct env *env, const char *dir, uint64_t *lacking)
{
    char path[QUARANTINE_PATH_BYTES];
    char digits[24] = "";
    size_t got = 0;
    quarantine_path(dir, LACKING, path);
    bool there = file_read(env, path, 0, digits, sizeof digits - 1, &got) == 0 && got != 0;
    *lacking = there ? strtoull(digits, NULL, 10) : REPLACED_UNKNOWN;
    return there;
}

bool replaced_lacking(const struct quarantine *q, uint64_t *lacking)
{
    return read_lacking(q->env, q->dir, lacking);
}

struct replaced_figures replaced_figures(const struct quarantine *q)
{
    struct replaced_figures figures = {0};
    struct names names = {0};
    int rc = q->env->ops->dir_list(q->env, q->dir, names_add, &names);
    for (size_t i = 0; rc == 0 && i < names.count; i++) {
        char dir[QUARANTINE_PATH_BYTES];
        uint64_t lacking = 0;
        if (!text_starts(text_of(names.at[i]), TEXT(QUARANTINE_REPLACED))) continue;
        (void)snprintf(dir, sizeof dir, "%s/%.255s/jetstream", q->dir, names.at[i]);
        (void)read_lacking(q->env, dir, &lacking);
        figures.stores++;
        figures.lacking += lacking;
    }
    names_free(&names);
    return figures;
}
