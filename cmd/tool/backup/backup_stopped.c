/* backup_stopped.c - see backup_stopped.h. */
#include "cmd/tool/backup/backup_stopped.h"

#include <inttypes.h>
#include <stdlib.h>
#include <xxhash.h>

#include "cluster/recovery/adopt.h"
#include "cmd/common/store_lock.h"
#include "cmd/tool/backup/backup_view.h"
#include "raft/log/log_rescue.h"
#include "store/base/crash_note.h"
#include "store/base/err.h"
#include "store/base/file.h"
#include "store/base/names.h"
#include "store/upkeep/checkpoint.h"

#define COPY_BYTES MIB(1)

struct stopped {
    struct backup_folder *folder;
    const char *dir; /* The node's folder `jetstream`. */
    uint64_t before;
    uint64_t *copied_bytes;
    bool has_keys;
    struct backup_view view;
    int checkpoint_rc;
};

/* ---- files ---- */

static int copy_file(struct env *env, const char *from, const char *to, uint64_t bytes)
{
    struct env_file *file = NULL;
    uint8_t *piece = check_alloc(COPY_BYTES);
    (void)env->ops->unlink(env, to);
    int rc = env->ops->file_open(env, to, ENV_WRITE | ENV_CREATE, &file);
    for (uint64_t at = 0; rc == 0 && at < bytes; at += COPY_BYTES) {
        size_t got = 0;
        rc = file_read(env, from, at, piece, COPY_BYTES, &got);
        if (rc == 0) rc = env->ops->file_write(file, at, piece, got);
    }
    if (rc == 0) rc = env->ops->file_sync(file);
    env->ops->file_close(file);
    free(piece);
    return rc;
}

/* Copies a file into the folder, unless the folder has it already. */
static int
take_file(const struct stopped *s, const char *dir, const char *name, struct backup_file *out)
{
    struct backup_folder *f = s->folder;
    char path[BACKUP_PATH_BYTES];
    char part[BACKUP_PATH_BYTES];
    struct file_digest digest = {0};
    const char *from = arena_print(&f->arena, "%s/%s", dir, name);
    int rc = file_size(f->env, from, &out->bytes);
    if (rc == 0) rc = file_digest(f->env, from, &digest);
    if (rc != 0) return backup_fail(rc, "cannot read %s: %s", from, err_text(rc));
    out->name = text_of(arena_print(&f->arena, "%s", name));
    out->digest = arena_text(&f->arena, text_of(digest.text));
    backup_folder_path(f, out->digest, "", path);
    backup_folder_path(f, out->digest, ".part", part);
    if (backup_folder_matches(f, path, out->digest)) return 0;
    rc = copy_file(f->env, from, part, out->bytes);
    *s->copied_bytes += out->bytes;
    if (rc == 0 && !backup_folder_matches(f, part, out->digest)) rc = E_CORRUPT;
    if (rc == 0) rc = f->env->ops->rename(f->env, part, path);
    return rc == 0 ? 0 : backup_fail(rc, "cannot copy %s to %s: %s", from, path, err_text(rc));
}

/* Takes the files of a store, and the node's key file if it has one. */
static int take_store(const struct stopped *s, const char *dir, struct backup_list *out)
{
    struct backup_folder *f = s->folder;
    struct names names = {0};
    size_t count = 0;
    int rc = f->env->ops->dir_list(f->env, dir, names_add, &names);
    if (rc != 0) (void)backup_fail(rc, "cannot read %s: %s", dir, err_text(rc));
    struct backup_file *files = arena_alloc(&f->arena, (names.count + 1) * sizeof *files);
    for (size_t i = 0; rc == 0 && i < names.count; i++) {
        rc = take_file(s, dir, names.at[i], &files[count++]);
    }
    names_free(&names);
    if (rc == 0 && s->has_keys) rc = take_file(s, s->dir, KEYRING_NAME, &files[count++]);
    out->files = (struct json_in_list){.at = files, .count = count};
    return rc;
}

/* ---- the entries after the last flush ---- */

static int replay(struct stopped *s)
{
    struct store_at at = state_at(s->view.state);
    const struct log_options o = {.env = s->folder->env,
                                  .dir = arena_print(&s->folder->arena, "%s/log", s->dir),
                                  .identity = XXH3_64bits("gannet", 6)};
    if (s->before != 0 && s->before <= at.index) {
        return backup_fail(E_INVAL, "--before must be above %" PRIu64 ": the state has that entry",
                           at.index);
    }
    struct log_rescue log = {.after = at.index, .after_term = at.term};
    int rc = log_rescue_read(&o, &log);
    if (rc != 0) (void)backup_fail(rc, "cannot read %s: %s", o.dir, err_text(rc));
    log_index last = s->before != 0 && s->before <= log.seen ? s->before - 1 : log.seen;
    bool may_go_on = log.unread != 0 && (s->before == 0 || s->before > log.after + log.count + 1);
    if (rc == 0 && (last > log.after + log.count || may_go_on)) {
        rc = backup_fail(E_CORRUPT, "%s is damaged. To save what it has, give --before %" PRIu64,
                         o.dir, log.after + log.count + 1);
    }
    for (size_t i = 0; rc == 0 && log.after + i < last; i++) {
        const struct log_rescued_entry *e = &log.entries[i];
        backup_view_apply(&s->view, (struct store_at){log.after + i + 1, e->term},
                          e->type == LOG_COMMAND ? e->payload : (struct slice){0});
    }
    log_rescue_free(&log);
    return rc;
}

static void checkpoint_done(void *ctx, int rc)
{
    struct stopped *s = ctx;
    s->checkpoint_rc = rc;
    env_uv_stop(s->folder->env);
}

static int take_checkpoint(struct stopped *s, struct backup_list *out)
{
    struct env *env = s->folder->env;
    struct store_at at = {0};
    const char *dir = arena_print(&s->folder->arena, "%s/.checkpoint", s->view.dir);
    backup_view_settle(&s->view);
    int rc = checkpoint_make(s->view.store, dir, &at, checkpoint_done, s);
    if (rc == 0) env_uv_run(env);
    if (rc == 0) rc = s->checkpoint_rc;
    if (rc != 0) (void)backup_fail(rc, "cannot write %s: %s", dir, err_text(rc));
    *out = (struct backup_list){.index = at.index, .term = at.term};
    if (rc == 0) rc = take_store(s, dir, out);
    adopt_remove_checkpoint(env, dir);
    return rc;
}

static bool has_data(struct backup_folder *f, const char *dir)
{
    struct names names = {0};
    int rc =
        f->env->ops->dir_list(f->env, arena_print(&f->arena, "%s/data", dir), names_add, &names);
    names_free(&names);
    return rc == 0;
}

int backup_stopped_take(struct backup_folder *f,
                        const char *store_dir,
                        uint64_t before,
                        struct backup_list *out,
                        uint64_t *copied_bytes)
{
    struct stopped s = {
        .folder = f, .dir = arena_print(&f->arena, "%s/jetstream", store_dir), .before = before};
    s.copied_bytes = copied_bytes;
    struct backup_list flushed = {.name = store_dir};
    uint64_t bytes = 0;
    if (!has_data(f, s.dir) && has_data(f, store_dir))
        return backup_fail(E_INVAL, "%s is no store; give the folder that holds `jetstream`",
                           store_dir);
    s.has_keys =
        file_size(f->env, arena_print(&f->arena, "%s/" KEYRING_NAME, s.dir), &bytes) != E_NOTFOUND;
    if (!s.has_keys && (f->key_file != NULL || store_key_in_environment()))
        return backup_fail(E_KEY, "a key was given, but %s is not encrypted", store_dir);
    if (!store_lock_take(s.dir, STORE_LOCK_READ))
        return backup_fail(E_BUSY, "a running node uses %s; give its URL instead", store_dir);
    crash_note_start(NULL); /* A crash names the entry, which is the value for --before. */
    int rc = take_store(&s, arena_print(&f->arena, "%s/data", s.dir), &flushed);
    if (rc != 0) return rc;
    rc = backup_view_open_copy(&s.view, f, &flushed, 0);
    if (rc == 0) rc = replay(&s);
    if (rc == 0) rc = take_checkpoint(&s, out);
    backup_view_close(&s.view);
    return rc;
}
