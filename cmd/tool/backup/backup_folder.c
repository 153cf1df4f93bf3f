#include "cmd/tool/backup/backup_folder.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cmd/tool/progress.h"
#include "store/base/cipher/keyring.h"
#include "store/base/err.h"
#include "store/base/file.h"
#include "store/base/json_out.h"
#include "store/base/names.h"

#define FORMAT 1
#define FORMAT_ENCRYPTED 2 /* Version 0.2.0 would take such a backup for a corrupt one. */
#define LIST_BYTES_MAX MIB(64)
#define READER_TRIES 30 /* Enough for `gannet backup list` to finish. */
#define READER_PAUSE_US 100000

static const struct json_in_field file_fields[] = {
    JSON_IN(backup_file, name, TEXT),
    JSON_IN(backup_file, digest, TEXT),
    JSON_IN(backup_file, bytes, U64),
};
static const struct json_in_table file_table = JSON_IN_TABLE(backup_file, file_fields);
static const struct json_in_field list_fields[] = {
    JSON_IN(backup_list, format, U64),
    JSON_IN(backup_list, index, U64),
    JSON_IN(backup_list, term, U64),
    JSON_IN(backup_list, time_ns, I64),
    JSON_IN(backup_list, cluster, TEXT),
    JSON_IN_AS("cluster_id", backup_list, contents.cluster_id, JSON_IN_TEXT),
    JSON_IN_AS("streams", backup_list, contents.streams, JSON_IN_U64),
    JSON_IN_AS("consumers", backup_list, contents.consumers, JSON_IN_U64),
    JSON_IN_AS("messages", backup_list, contents.messages, JSON_IN_U64),
    JSON_IN_AS("first_stream", backup_list, contents.first_stream, JSON_IN_U64),
    JSON_IN_AS("last_stream", backup_list, contents.last_stream, JSON_IN_U64),
    JSON_IN(backup_list, files, OBJECTS, .table = &file_table),
};
static const struct json_in_table list_table = JSON_IN_TABLE(backup_list, list_fields);

static char last_error[2 * BACKUP_PATH_BYTES];

int backup_fail(int rc, const char *format, ...)
{
    char text[sizeof last_error];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    (void)fprintf(stderr, "gannet: %s\n", text);
    if (rc != 0) memcpy(last_error, text, sizeof text);
    return rc;
}

const char *backup_last_error(void)
{
    return last_error;
}

int backup_exit_status(int rc)
{
    if (rc == E_CORRUPT) return EXIT_CORRUPT;
    if (rc == E_KEY) return EXIT_KEY;
    return rc == 0 ? 0 : EXIT_USAGE;
}

/* Returns false if another command has the lock. Some network file systems cannot lock a directory.
 * That is no reason to go without a backup. */
static bool try_lock(int fd, int kind)
{
    return flock(fd, kind | LOCK_NB) == 0 || errno != EWOULDBLOCK;
}

static int open_directory(const char *path, int *fd)
{
    *fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return *fd >= 0 ? 0 : backup_fail(E_IO, "cannot open %s: %s", path, strerror(errno));
}

/* Unless `written` is NULL, it creates that subfolder, and locks it against another writer. */
static int
open_folder(struct backup_folder *f, const char *dir, const char *key_file, const char *written)
{
    *f = (struct backup_folder){
        .env = env_uv_new(), .key_file = key_file, .read_lock = -1, .write_lock = -1};
    (void)umask(S_IRWXG | S_IRWXO); /* A backup holds the messages of every account. */
    const char *path = written == NULL ? NULL : arena_print(&f->arena, "%s/%s", dir, written);
    int rc = path != NULL ? f->env->ops->mkdir(f->env, path) : 0;
    if (rc != 0) return backup_fail(rc, "cannot create %s: %s", path, err_text(rc));
    f->dir = realpath(dir, NULL);
    if (f->dir == NULL) return backup_fail(E_IO, "cannot open %s: %s", dir, strerror(errno));
    if (path == NULL) return 0;
    rc = open_directory(path, &f->write_lock);
    if (rc != 0 || try_lock(f->write_lock, LOCK_EX)) return rc;
    return backup_fail(E_BUSY, "another gannet backup is writing to %s; wait for it", dir);
}

int backup_folder_open(struct backup_folder *f, const char *dir, const char *key_file, bool write)
{
    int rc = open_folder(f, dir, key_file, write ? "files" : NULL);
    if (rc == 0) rc = open_directory(f->dir, &f->read_lock);
    if (rc != 0 || try_lock(f->read_lock, LOCK_SH)) return rc;
    /* Versions before 0.4.0 hold the exclusive lock for a whole backup. */
    (void)backup_fail(0, "waiting for another gannet backup that deletes files in %s", dir);
    if (flock(f->read_lock, LOCK_SH) == 0) return 0;
    return backup_fail(E_IO, "cannot lock %s: %s", dir, strerror(errno));
}

int backup_folder_open_log(struct backup_folder *f, const char *dir, const char *key_file)
{
    return open_folder(f, dir, key_file, "log");
}

bool backup_folder_exclude_readers(struct backup_folder *f)
{
    CHECK(f->read_lock >= 0 && f->write_lock >= 0);
    for (int tries = 0; tries < READER_TRIES; tries++) {
        if (try_lock(f->read_lock, LOCK_EX)) return true;
        (void)usleep(READER_PAUSE_US);
    }
    return false;
}

void backup_folder_close(struct backup_folder *f)
{
    if (f->read_lock >= 0) (void)close(f->read_lock);
    if (f->write_lock >= 0) (void)close(f->write_lock);
    free(f->dir);
    arena_free(&f->arena);
    env_uv_free(f->env);
}

void backup_folder_path(const struct backup_folder *f,
                        struct text digest,
                        const char *suffix,
                        char *out)
{
    (void)snprintf(out, BACKUP_PATH_BYTES, "%s/files/%.*s%s", f->dir, (int)digest.bytes, digest.at,
                   suffix);
}

bool backup_folder_matches(const struct backup_folder *f, const char *path, struct text digest)
{
    struct file_digest found;
    return file_digest(f->env, path, &found) == 0 && text_equal(text_of(found.text), digest);
}

/* ---- names ---- */

int backup_folder_list(struct backup_folder *f,
                       const char *dir,
                       const char *suffix,
                       struct backup_names *out)
{
    struct names all = {0};
    int rc = f->env->ops->dir_list(f->env, dir, names_add, &all);
    *out = (struct backup_names){.at = arena_alloc(&f->arena, (all.count + 1) * sizeof *all.at)};
    for (size_t i = 0; i < all.count; i++) {
        struct text name = text_of(all.at[i]);
        if (name.bytes == strlen(suffix) || !text_ends(name, text_of(suffix))) continue;
        name.bytes -= strlen(suffix);
        out->at[out->count++] = arena_string(&f->arena, name);
    }
    names_free(&all);
    qsort(out->at, out->count, sizeof *out->at, array_compare_strings);
    return rc == 0 ? 0 : backup_fail(rc, "cannot list %s: %s", dir, err_text(rc));
}

int backup_folder_names(struct backup_folder *f, struct backup_names *out)
{
    return backup_folder_list(f, f->dir, BACKUP_SUFFIX, out);
}

/* ---- reading ---- */

static bool files_valid(const struct backup_list *list)
{
    const struct backup_file *files = list->files.at;
    for (size_t i = 0; i < list->files.count; i++) {
        struct text name = files[i].name;
        if (!file_digest_valid(files[i].digest) || name.bytes == 0 || name.at[0] == '.' ||
            strchr(name.at, '/') != NULL)
            return false;
    }
    return true;
}

static int load_named(struct backup_folder *f, const char *name, struct backup_list *out)
{
    const char *path = arena_print(&f->arena, "%s/%s" BACKUP_SUFFIX, f->dir, name);
    struct slice bytes;
    *out = (struct backup_list){.name = name};
    int rc = file_read_all(f->env, path, LIST_BYTES_MAX, &bytes);
    struct text all = arena_text(&f->arena, (struct text){(const char *)bytes.at, bytes.bytes});
    slice_release(&bytes);
    if (rc != 0) return backup_fail(rc, "cannot read %s: %s", path, err_text(rc));
    struct text json = {all.at, strcspn(all.at, "\n")};
    struct text rest = text_trim((struct text){all.at + json.bytes, all.bytes - json.bytes}, "\n");
    struct file_digest digest = file_digest_of(json);
    if (!text_equal(rest, text_of(digest.text)) ||
        json_in_decode(&f->arena, json, &list_table, out, NULL) != 0 || !files_valid(out))
        return backup_fail(E_CORRUPT, "%s is corrupt", path);
    if (out->format == FORMAT || out->format == FORMAT_ENCRYPTED) return 0;
    return backup_fail(E_VERSION, "%s needs a later version of Gannet", path);
}

int backup_folder_load(struct backup_folder *f, const char *name, struct backup_list *out)
{
    struct backup_names names;
    struct text given = text_of(name); /* A user may give the name of the backup's file. */
    if (text_ends(given, TEXT(BACKUP_SUFFIX))) given.bytes -= strlen(BACKUP_SUFFIX);
    if (name != NULL) return load_named(f, arena_string(&f->arena, given), out);
    int rc = backup_folder_names(f, &names);
    if (rc != 0) return rc;
    if (names.count == 0) return backup_fail(E_NOTFOUND, "%s holds no complete backup", f->dir);
    return load_named(f, names.at[names.count - 1], out);
}

int backup_folder_check(const struct backup_folder *f, const struct backup_list *list)
{
    const struct backup_file *files = list->files.at;
    struct progress progress = progress_start("Checking files");
    char path[BACKUP_PATH_BYTES];
    int rc = 0;
    for (size_t i = 0; i < list->files.count; i++) {
        progress.total += files[i].bytes;
    }
    for (size_t i = 0; i < list->files.count; i++) {
        backup_folder_path(f, files[i].digest, "", path);
        if (!backup_folder_matches(f, path, files[i].digest)) {
            rc = backup_fail(E_CORRUPT, "backup %s is damaged: %s: %s", list->name, path,
                             access(path, R_OK) != 0 ? strerror(errno) : "wrong checksum");
        }
        progress_add(&progress, files[i].bytes);
    }
    return rc;
}

/* ---- writing ---- */

static bool is_encrypted(const struct backup_list *list)
{
    const struct backup_file *files = list->files.at;
    for (size_t i = 0; i < list->files.count; i++) {
        if (text_equal(files[i].name, TEXT(KEYRING_NAME))) return true;
    }
    return false;
}

static struct text encode(struct arena *a, const struct backup_list *list)
{
    const struct backup_file *files = list->files.at;
    struct json_out j;
    json_out_begin(&j);
    json_out_u64(&j, "format", is_encrypted(list) ? FORMAT_ENCRYPTED : FORMAT);
    json_out_u64(&j, "index", list->index);
    json_out_u64(&j, "term", list->term);
    json_out_i64(&j, "time_ns", list->time_ns);
    json_out_text(&j, "cluster", list->cluster);
    json_out_text(&j, "cluster_id", list->contents.cluster_id);
    json_out_u64(&j, "streams", list->contents.streams);
    json_out_u64(&j, "consumers", list->contents.consumers);
    json_out_u64(&j, "messages", list->contents.messages);
    json_out_u64(&j, "first_stream", list->contents.first_stream);
    json_out_u64(&j, "last_stream", list->contents.last_stream);
    json_out_array(&j, "files");
    for (size_t i = 0; i < list->files.count; i++) {
        json_out_object(&j, NULL);
        json_out_text(&j, "name", files[i].name);
        json_out_text(&j, "digest", files[i].digest);
        json_out_u64(&j, "bytes", files[i].bytes);
        json_out_object_end(&j);
    }
    json_out_array_end(&j);
    struct text json = arena_text(a, json_out_end(&j));
    json_out_free(&j);
    struct file_digest digest = file_digest_of(json);
    return text_of(arena_print(a, "%.*s\n%s\n", (int)json.bytes, json.at, digest.text));
}

const char *backup_folder_name_now(struct backup_folder *f)
{
    struct timespec now;
    struct tm utc;
    char seconds[32];
    (void)clock_gettime(CLOCK_REALTIME, &now);
    (void)strftime(seconds, sizeof seconds, "%Y%m%dT%H%M%S", gmtime_r(&now.tv_sec, &utc));
    return arena_print(&f->arena, "%s.%03ldZ", seconds, now.tv_nsec / (long)NS_PER_MS);
}

int backup_folder_save(struct backup_folder *f, struct backup_list *list)
{
    list->name = backup_folder_name_now(f);
    const char *name = arena_print(&f->arena, "%s" BACKUP_SUFFIX, list->name);
    int rc = f->env->ops->dir_sync(f->env, arena_print(&f->arena, "%s/files", f->dir));
    if (rc == 0) rc = file_replace(f->env, f->dir, name, "list.part", encode(&f->arena, list));
    return rc == 0 ? 0 : backup_fail(rc, "cannot write %s/%s: %s", f->dir, name, err_text(rc));
}

/* ---- deleting ---- */

static int remove_path(struct backup_folder *f, const char *path)
{
    int rc = f->env->ops->unlink(f->env, path);
    return rc == 0 ? 0 : backup_fail(rc, "cannot delete %s: %s", path, err_text(rc));
}

static int remove_unneeded(struct backup_folder *f, struct names *needed)
{
    const char *dir = arena_print(&f->arena, "%s/files", f->dir);
    struct backup_names files;
    if (needed->count == 0) return 0;
    qsort((void *)needed->at, needed->count, sizeof *needed->at, array_compare_strings);
    int rc = backup_folder_list(f, dir, "", &files);
    for (size_t i = 0; rc == 0 && i < files.count; i++) {
        bool ours = file_digest_valid((struct text){files.at[i], strcspn(files.at[i], ".")});
        if (ours && bsearch((void *)&files.at[i], (void *)needed->at, needed->count,
                            sizeof *needed->at, array_compare_strings) == NULL)
            rc = remove_path(f, arena_print(&f->arena, "%s/%s", dir, files.at[i]));
    }
    return rc;
}

int backup_folder_delete(struct backup_folder *f, const char *name)
{
    return remove_path(f, arena_print(&f->arena, "%s/%s" BACKUP_SUFFIX, f->dir, name));
}

int backup_folder_delete_unneeded(struct backup_folder *f)
{
    struct backup_names backups;
    struct names needed = {0}; /* The digests of all backups. */
    int rc = backup_folder_names(f, &backups);
    for (size_t i = 0; rc == 0 && i < backups.count; i++) {
        struct backup_list list;
        rc = load_named(f, backups.at[i], &list);
        const struct backup_file *files = list.files.at;
        for (size_t k = 0; rc == 0 && k < list.files.count; k++) {
            names_add(&needed, files[k].digest.at);
        }
    }
    /* A deleted list must not come back after a crash, when its files are gone. */
    if (rc == 0) rc = f->env->ops->dir_sync(f->env, f->dir);
    if (rc == 0) rc = remove_unneeded(f, &needed);
    names_free(&needed);
    return rc;
}
