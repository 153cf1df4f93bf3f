/* log_archive.c - see log_archive.h. */
#include "cmd/tool/backup/log_archive.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "cmd/common/store_key.h"
#include "store/base/err.h"
#include "store/base/file.h"

#define END_SUFFIX ".end"
#define NAME_FORMAT "%s-%016" PRIx64 "-%020" PRIu64

static bool parse_name(const char *name, struct archive_file *out)
{
    char again[80];
    char *end = NULL;
    if (strlen(name) <= BACKUP_NAME_CHARS + 1) return false;
    (void)snprintf(out->series, sizeof out->series, "%.*s", BACKUP_NAME_CHARS, name);
    out->cluster = strtoull(name + BACKUP_NAME_CHARS + 1, &end, 16);
    out->after = *end == '-' ? strtoull(end + 1, NULL, 10) : 0;
    (void)snprintf(again, sizeof again, NAME_FORMAT, out->series, out->cluster, out->after);
    return strcmp(again, name) == 0;
}

static bool is_missing(const char *path)
{
    return access(path, F_OK) != 0 && errno == ENOENT;
}

int log_archive_open(struct log_archive *a, struct backup_folder *f)
{
    struct backup_names names = {0};
    *a = (struct log_archive){.folder = f, .dir = arena_print(&f->arena, "%s/log", f->dir)};
    if (is_missing(a->dir)) return 0;
    int rc = backup_folder_list(f, a->dir, LOG_ARCHIVE_ENTRIES, &names);
    a->files = arena_alloc(&f->arena, (names.count + 1) * sizeof *a->files);
    for (size_t i = 0; i < names.count; i++) {
        a->count += parse_name(names.at[i], &a->files[a->count]);
    }
    return rc;
}

int log_archive_unlock(struct log_archive *a, bool write)
{
    struct env *env = a->folder->env;
    const struct cipher_keys *outer = env->keys;
    int rc = write ? store_key_create(&a->keyring, env, a->dir, a->folder->key_file)
                   : store_key_unlock(&a->keyring, env, a->dir, a->folder->key_file);
    env->keys = outer; /* Those are the keys of a backup's store. */
    if (rc == 0) return 0;
    return backup_fail(rc, "cannot open the keys in %s: %s. Give the key with --key-file", a->dir,
                       err_text(rc));
}

void log_archive_close(struct log_archive *a)
{
    keyring_close(&a->keyring);
}

void log_archive_path(const struct log_archive *a,
                      const struct archive_file *file,
                      const char *suffix,
                      char *out)
{
    (void)snprintf(out, BACKUP_PATH_BYTES, "%s/" NAME_FORMAT "%s", a->dir, file->series,
                   file->cluster, file->after, suffix);
}

size_t log_archive_series_end(const struct log_archive *a, size_t i)
{
    size_t end = i;
    while (end < a->count && strcmp(a->files[end].series, a->files[i].series) == 0) {
        end++;
    }
    return end;
}

size_t log_archive_continuing(const struct log_archive *a, const struct backup_list *list)
{
    size_t found = a->count;
    for (size_t i = 0; i < a->count && strcmp(a->files[i].series, list->name) <= 0; i++) {
        if (i != 0 && strcmp(a->files[i].series, a->files[i - 1].series) != 0) found = a->count;
        if (a->files[i].after <= list->index) found = i;
    }
    return list->time_ns == 0 ? a->count : found;
}

int log_archive_last(const struct log_archive *a, size_t i, struct archived *last)
{
    char path[BACKUP_PATH_BYTES];
    struct record_file file;
    struct archived record;
    *last = (struct archived){0};
    log_archive_path(a, &a->files[i], LOG_ARCHIVE_ENTRIES, path);
    int rc = log_record_file_open(&file, path);
    while (rc == 0 && (rc = log_record_file_next(&file, &record)) == 0) {
        int64_t time_ns = record.time_ns > last->time_ns ? record.time_ns : last->time_ns;
        *last = (struct archived){
            .kind = record.kind, .index = record.index, .term = record.term, .time_ns = time_ns};
    }
    log_record_file_close(&file);
    return rc == E_IO ? backup_fail(rc, "cannot read %s: %s", path, err_text(rc)) : 0;
}

/* Pruning deletes the events first, and a crash of the writer can leave only an empty file. */
int log_archive_check_files(const struct log_archive *a)
{
    struct arena *arena = &a->folder->arena;
    struct backup_names names = {0};
    if (is_missing(a->dir)) return 0;
    int rc = backup_folder_list(a->folder, a->dir, LOG_ARCHIVE_EVENTS, &names);
    for (size_t i = 0; i < names.count; i++) {
        const char *entries = arena_print(arena, "%s/%s" LOG_ARCHIVE_ENTRIES, a->dir, names.at[i]);
        const char *events = arena_print(arena, "%s/%s" LOG_ARCHIVE_EVENTS, a->dir, names.at[i]);
        uint64_t bytes = 0;
        if (file_size(a->folder->env, events, &bytes) == 0 && bytes != 0 && is_missing(entries))
            rc = backup_fail(E_CORRUPT, "%s is missing", entries);
    }
    return rc;
}

log_index log_archive_end_of(const struct log_archive *a, const struct backup_list *list)
{
    char digits[24];
    log_index end = 0;
    const char *path = arena_print(&a->folder->arena, "%s/%s" END_SUFFIX, a->dir, list->name);
    ptrdiff_t bytes = is_missing(path) ? 0 : file_read_external(path, digits, sizeof digits);
    return bytes > 0 && text_to_u64((struct text){digits, (size_t)bytes}, &end) ? end : UINT64_MAX;
}

int log_archive_end_at(const struct log_archive *a,
                       const struct backup_list *kept,
                       const struct backup_list *deleted)
{
    struct arena *arena = &a->folder->arena;
    size_t first = log_archive_continuing(a, kept);
    size_t later = log_archive_continuing(a, deleted);
    if (later < first || later >= log_archive_series_end(a, first) ||
        deleted->index < kept->index || log_archive_end_of(a, kept) <= deleted->index)
        return 0;
    const char *name = arena_print(arena, "%s" END_SUFFIX, kept->name);
    int rc = file_replace(a->folder->env, a->dir, name, "end.part",
                          text_of(arena_print(arena, "%" PRIu64, deleted->index)));
    return rc == 0 ? 0 : backup_fail(rc, "cannot write %s/%s: %s", a->dir, name, err_text(rc));
}

static void delete_unused_ends(const struct log_archive *a)
{
    struct backup_folder *f = a->folder;
    struct backup_names names = {0};
    if (backup_folder_list(f, a->dir, END_SUFFIX, &names) != 0) return;
    for (size_t i = 0; i < names.count; i++) {
        if (is_missing(arena_print(&f->arena, "%s/%s" BACKUP_SUFFIX, f->dir, names.at[i])))
            (void)unlink(arena_print(&f->arena, "%s/%s" END_SUFFIX, a->dir, names.at[i]));
    }
}

static int delete_file(const struct log_archive *a, size_t i)
{
    char path[BACKUP_PATH_BYTES];
    struct env *env = a->folder->env;
    log_archive_path(a, &a->files[i], LOG_ARCHIVE_EVENTS, path);
    int rc = env->ops->unlink(env, path);
    if (rc == 0 || rc == E_NOTFOUND) {
        log_archive_path(a, &a->files[i], LOG_ARCHIVE_ENTRIES, path);
        rc = env->ops->unlink(env, path);
    }
    return rc == 0 ? 0 : backup_fail(rc, "cannot delete %s: %s", path, err_text(rc));
}

int log_archive_prune(struct backup_folder *f)
{
    struct log_archive a;
    struct backup_names names = {0};
    int rc = log_archive_open(&a, f);
    if (rc != 0 || a.count == 0) return rc;
    bool *needed = arena_alloc(&f->arena, a.count);
    rc = backup_folder_names(f, &names);
    for (size_t i = 0; rc == 0 && i < names.count; i++) {
        struct backup_list list;
        rc = backup_folder_load(f, names.at[i], &list);
        size_t first = rc == 0 ? log_archive_continuing(&a, &list) : a.count;
        log_index last = rc == 0 ? log_archive_end_of(&a, &list) : 0;
        for (size_t k = first, end = log_archive_series_end(&a, first); k < end; k++) {
            needed[k] |= k == first || a.files[k].after < last;
        }
    }
    delete_unused_ends(&a);
    for (size_t i = 0; rc == 0 && i < a.count; i++) {
        /* The newest series may still wait for its first backup. */
        if (log_archive_series_end(&a, i) == a.count && !needed[a.count - 1]) break;
        if (!needed[i]) rc = delete_file(&a, i);
    }
    return rc;
}
