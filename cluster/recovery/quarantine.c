#include "cluster/recovery/quarantine.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/base/err.h"
#include "store/base/logger.h"
#include "store/base/names.h"

#define MARK "damaged"
#define EMPTIED "emptied"
#define REMOVED "removed"
#define FAILING "failing"
#define ASIDE "damaged-"
#define REFILL "refill"
#define PATH_BYTES (QUARANTINE_DIR_BYTES + 600)
#define FREE_SHARE 4 /* set aside is kept while so much of the disk is free */
#define ROOM_SHARE 64 /* below that a write may have failed for want of room */
#define FAILS 3
#define FAILS_FOR_NS (60 * NS_PER_S)
#define FAILS_WITHIN_NS (3600 * NS_PER_S)

/* False: too long for any path of ours; out is empty then. */
static bool path_in(const char *dir, const char *name, char *out, size_t bytes)
{
    size_t dir_bytes = strlen(dir), name_bytes = strlen(name);
    out[0] = 0;
    if (dir_bytes + name_bytes + 2 > bytes) return false;
    memcpy(out, dir, dir_bytes);
    out[dir_bytes] = '/';
    memcpy(out + dir_bytes + 1, name, name_bytes + 1);
    return true;
}

static bool is_aside(const char *name)
{
    return strncmp(name, ASIDE, strlen(ASIDE)) == 0;
}

void quarantine_init(struct quarantine *q, struct env *env, const char *store_dir)
{
    *q = (struct quarantine){.env = env};
    CHECK(path_in(store_dir, "jetstream", q->dir, sizeof q->dir));
}

bool quarantine_knows(const char *name)
{
    static const char *const names[] = {MARK, EMPTIED, REMOVED, FAILING, REFILL, QUARANTINE_BACKUP};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (strcmp(name, names[i]) == 0) return true;
    }
    return is_aside(name);
}

/* ---- marks ---- */

static int write_mark(const struct quarantine *q, const char *name, const char *text)
{
    struct env *env = q->env;
    struct env_file *file = NULL;
    char path[PATH_BYTES];
    path_in(q->dir, name, path, sizeof path);
    int rc = env->ops->file_open(env, path, ENV_READ | ENV_WRITE | ENV_CREATE, &file);
    if (rc == 0) rc = env->ops->file_truncate(file, 0);
    if (rc == 0) rc = env->ops->file_write(file, 0, text, strlen(text));
    if (rc == 0) rc = env->ops->file_sync(file);
    env->ops->file_close(file);
    return rc == 0 ? env->ops->dir_sync(env, q->dir) : rc;
}

static int look(const struct quarantine *q, const char *name)
{
    struct env_file *file = NULL;
    char path[PATH_BYTES];
    path_in(q->dir, name, path, sizeof path);
    int rc = q->env->ops->file_open(q->env, path, ENV_READ, &file);
    q->env->ops->file_close(file);
    return rc;
}

static bool has_mark(const struct quarantine *q, const char *name)
{
    return look(q, name) != E_NOTFOUND;
}

static void drop_mark(struct quarantine *q, const char *name)
{
    char path[PATH_BYTES];
    path_in(q->dir, name, path, sizeof path);
    int rc = q->env->ops->unlink(q->env, path);
    if (rc == 0) rc = q->env->ops->dir_sync(q->env, q->dir);
    if (rc != 0 && rc != E_NOTFOUND) LOG(ERR, "%s can't be deleted: %s", path, err_text(rc));
}

void quarantine_mark(struct quarantine *q, const char *why)
{
    int rc = write_mark(q, MARK, why);
    if (rc != 0) LOG(ERR, "%s can't be marked as damaged: %s", q->dir, err_text(rc));
}

bool quarantine_marked(const struct quarantine *q)
{
    return look(q, MARK) == 0; /* what can't be looked at moves no store */
}

bool quarantine_differs(const struct quarantine *q)
{
    struct env_file *file = NULL;
    char path[PATH_BYTES], why[sizeof QUARANTINE_DIFFERS - 1];
    size_t got = 0;
    path_in(q->dir, MARK, path, sizeof path);
    int rc = q->env->ops->file_open(q->env, path, ENV_READ, &file);
    if (rc == 0) rc = q->env->ops->file_read(file, 0, why, sizeof why, &got);
    q->env->ops->file_close(file);
    return rc == 0 && got == sizeof why && memcmp(why, QUARANTINE_DIFFERS, got) == 0;
}

void quarantine_unmark(struct quarantine *q)
{
    drop_mark(q, MARK);
    drop_mark(q, REMOVED);
}

int quarantine_mark_removed(struct quarantine *q)
{
    return write_mark(q, REMOVED, "see quarantine.h\n");
}

bool quarantine_removed(const struct quarantine *q)
{
    return look(q, REMOVED) == 0;
}

bool quarantine_emptied(const struct quarantine *q)
{
    return has_mark(q, EMPTIED);
}

void quarantine_joined(struct quarantine *q)
{
    if (!quarantine_emptied(q)) return;
    drop_mark(q, EMPTIED);
    quarantine_trim(q);
}

/* ---- a disk that fails ---- */

struct failing {
    uint64_t first_ns, last_ns, count;
};

static int count_failure(struct quarantine *q, struct failing *f)
{
    struct env *env = q->env;
    struct env_file *file = NULL;
    char path[PATH_BYTES];
    size_t got = 0;
    uint64_t now_ns = (uint64_t)env_wall_ns(env);
    path_in(q->dir, FAILING, path, sizeof path);
    int rc = env->ops->file_open(env, path, ENV_READ | ENV_WRITE | ENV_CREATE, &file);
    if (rc == 0) rc = env->ops->file_read(file, 0, f, sizeof *f, &got);
    if (got != sizeof *f || now_ns - f->last_ns > FAILS_WITHIN_NS)
        *f = (struct failing){.first_ns = now_ns};
    f->last_ns = now_ns;
    f->count++;
    if (rc == 0) rc = env->ops->file_write(file, 0, f, sizeof *f);
    if (rc == 0) rc = env->ops->file_sync(file);
    env->ops->file_close(file);
    return rc;
}

bool quarantine_disk_failed(struct quarantine *q)
{
    struct failing f = {0};
    uint64_t total = 0, left = 0;
    int rc = q->env->ops->disk_space(q->env, q->dir, &total, &left);
    if (rc != 0 || left < total / ROOM_SHARE || count_failure(q, &f) != 0) return false;
    if (f.count < FAILS || f.last_ns - f.first_ns < FAILS_FOR_NS) return false;
    drop_mark(q, FAILING);
    LOG_CODE(ERR, LOG_DISK, "%s: the disk fails again and again: what it holds counts as damaged",
             q->dir);
    return true;
}

/* ---- damage while it runs ---- */

void quarantine_refuse(const struct quarantine *q)
{
    const char *end = strrchr(q->dir, '/');
    LOG_CODE(
        ERR, LOG_CORRUPT,
        "%s is damaged, the lines before say where, and no other node has a copy: nothing was "
        "changed. Restore a backup, or let `gannet salvage --store %.*s` save what is readable",
        q->dir, (int)(end - q->dir), q->dir);
}

static void on_fatal(void *ctx, enum exit_reason reason, const char *what)
{
    struct quarantine *q = ctx;
    bool fails = reason == EXIT_DISK && q->copies && quarantine_disk_failed(q);
    if (reason != EXIT_CORRUPT && !fails) return;
    if (!q->copies) {
        quarantine_refuse(q);
        return;
    }
    quarantine_mark(q, what); /* else the next start meets the same, for ever */
    if (quarantine_emptied(q)) { /* damaged twice in a row: a supervisor knows how long to wait */
        LOG_CODE(ERR, LOG_CORRUPT, "this node ends while it is filled by the others: see above");
        return;
    }
    LOG_CODE(ERR, LOG_CORRUPT, "this node starts again, and heals from the others");
    if (q->restart != NULL) q->restart(q->ctx);
}

void quarantine_guard(struct quarantine *q)
{
    check_on_fatal(on_fatal, q);
}

void quarantine_unguard(void)
{
    check_on_fatal(NULL, NULL);
}

/* ---- aside ---- */

/* YYYYMMDDThhmmss, in UTC, and a letter when there is one already: ordered as time is. */
static void aside_name(struct quarantine *q, char *out, size_t bytes)
{
    int64_t s = env_wall_ns(q->env) / INT64_C(1000000000);
    int64_t day = s / 86400, z = day + 719468, era = z / 146097, doe = z - era * 146097;
    int64_t yoe = (doe - doe / 1460 + doe / 36524 - doe / 146096) / 365;
    int64_t doy = doe - (365 * yoe + yoe / 4 - yoe / 100), mp = (5 * doy + 2) / 153;
    int64_t month = mp < 10 ? mp + 3 : mp - 9, year = yoe + era * 400 + (month <= 2);
    for (char letter = 'a'; letter <= 'z'; letter++) {
        snprintf(out, bytes, ASIDE "%04lld%02lld%02lldT%02lld%02lld%02lld%c", (long long)year,
                 (long long)month, (long long)(doy - (153 * mp + 2) / 5 + 1),
                 (long long)(s % 86400 / 3600), (long long)(s % 3600 / 60), (long long)(s % 60),
                 letter);
        if (!has_mark(q, out)) return;
    }
}

int quarantine_set_aside(struct quarantine *q, const char *name)
{
    struct env *env = q->env;
    char dir[64], to[PATH_BYTES], from[PATH_BYTES], into[PATH_BYTES];
    if (!has_mark(q, name)) return 0;
    aside_name(q, dir, sizeof dir);
    path_in(q->dir, dir, to, sizeof to);
    path_in(q->dir, name, from, sizeof from);
    path_in(to, name, into, sizeof into);
    int rc = env->ops->mkdir(env, to);
    if (rc == 0) rc = env->ops->rename(env, from, into);
    if (rc == 0) rc = env->ops->dir_sync(env, to);
    return rc == 0 ? env->ops->dir_sync(env, q->dir) : rc;
}

void quarantine_note_any(void *ctx, const char *name)
{
    (void)name;
    *(bool *)ctx = true;
}

/* Everything but the marks, what was set aside before, and what a file system puts at its root. */
static void part_name(void *ctx, const char *name)
{
    if (!quarantine_knows(name) && strcmp(name, "lost+found") != 0) names_add(ctx, name);
}

int quarantine_give_up(struct quarantine *q)
{
    /* First of all: half a move must never look like a node that was always empty. */
    int rc = write_mark(q, EMPTIED, "see quarantine.h\n");
    /* And a move that a crash ends is gone on with: data without its log can't even start. */
    if (rc == 0 && !quarantine_marked(q)) rc = write_mark(q, MARK, "to be moved aside\n");
    return rc;
}

int quarantine_move(struct quarantine *q)
{
    struct env *env = q->env;
    struct names parts = {0};
    char name[64], to[PATH_BYTES], from[PATH_BYTES], into[PATH_BYTES];
    aside_name(q, name, sizeof name);
    path_in(q->dir, name, to, sizeof to);
    int rc = quarantine_give_up(q);
    if (rc == 0) rc = env->ops->mkdir(env, to);
    if (rc == 0) rc = env->ops->dir_list(env, q->dir, part_name, &parts);
    for (size_t i = 0; i < parts.count && rc == 0; i++) {
        path_in(q->dir, parts.at[i], from, sizeof from);
        path_in(to, parts.at[i], into, sizeof into);
        rc = env->ops->rename(env, from, into);
    }
    names_free(&parts);
    if (rc == 0) rc = env->ops->dir_sync(env, to);
    if (rc == 0) rc = env->ops->dir_sync(env, q->dir);
    if (rc != 0) {
        LOG(ERR, "%s can't be moved aside: %s", q->dir, err_text(rc));
        return rc;
    }
    drop_mark(q, MARK);
    LOG_CODE(WRN, LOG_CORRUPT,
             "the damaged store was moved to %s: this node starts empty, under a new identity", to);
    return 0;
}

/* ---- room ---- */

static uint64_t file_bytes(struct env *env, const char *path)
{
    struct env_file *file = NULL;
    uint64_t bytes = 0;
    int rc = env->ops->file_open(env, path, ENV_READ, &file);
    if (rc == 0) rc = env->ops->file_size(file, &bytes);
    env->ops->file_close(file);
    return rc == 0 ? bytes : 0;
}

/* Adds up what is in the folder, or deletes it: two folders deep are all there are. */
static uint64_t walk(struct env *env, const char *dir, bool delete)
{
    struct names subs = {0};
    uint64_t bytes = 0;
    char path[PATH_BYTES], file[PATH_BYTES];
    (void)env->ops->dir_list(env, dir, names_add, &subs);
    for (size_t i = 0; i < subs.count; i++) {
        struct names files = {0};
        if (!path_in(dir, subs.at[i], path, sizeof path)) continue;
        if (env->ops->dir_list(env, path, names_add, &files) != 0) bytes += file_bytes(env, path);
        for (size_t k = 0; k < files.count; k++) {
            if (!path_in(path, files.at[k], file, sizeof file)) continue;
            bytes += file_bytes(env, file);
            if (delete) (void)env->ops->unlink(env, file);
        }
        names_free(&files);
        if (delete) (void)env->ops->unlink(env, path);
    }
    names_free(&subs);
    if (delete) (void)env->ops->unlink(env, dir);
    return bytes;
}

static void aside_name_of(void *ctx, const char *name)
{
    if (is_aside(name)) names_add(ctx, name);
}

uint64_t quarantine_bytes_of(const struct quarantine *q, const char *name)
{
    char path[PATH_BYTES];
    return path_in(q->dir, name, path, sizeof path) ? walk(q->env, path, false) : 0;
}

uint64_t quarantine_bytes(const struct quarantine *q)
{
    struct names aside = {0};
    uint64_t bytes = 0;
    (void)q->env->ops->dir_list(q->env, q->dir, aside_name_of, &aside);
    for (size_t i = 0; i < aside.count; i++)
        bytes += quarantine_bytes_of(q, aside.at[i]);
    names_free(&aside);
    return bytes;
}

size_t quarantine_count(const struct quarantine *q)
{
    struct names aside = {0};
    (void)q->env->ops->dir_list(q->env, q->dir, aside_name_of, &aside);
    size_t count = aside.count;
    names_free(&aside);
    return count;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void delete_oldest(struct quarantine *q, uint64_t bytes, const char *why)
{
    struct names aside = {0};
    char path[PATH_BYTES];
    uint64_t gone = 0;
    (void)q->env->ops->dir_list(q->env, q->dir, aside_name_of, &aside);
    if (aside.count > 1) qsort(aside.at, aside.count, sizeof *aside.at, by_name);
    for (size_t i = 0; i < aside.count && gone < bytes; i++) {
        if (!path_in(q->dir, aside.at[i], path, sizeof path)) continue;
        LOG(WRN, "%s: deleting %s", why, path);
        gone += walk(q->env, path, true);
    }
    names_free(&aside);
}

void quarantine_make_room(struct quarantine *q, uint64_t bytes)
{
    delete_oldest(q, bytes, "a peer's copy needs the room");
}

void quarantine_trim(struct quarantine *q)
{
    uint64_t total = 0, left = 0;
    int rc = q->env->ops->disk_space(q->env, q->dir, &total, &left);
    if (rc != 0 || left >= total / FREE_SHARE || quarantine_emptied(q)) return;
    delete_oldest(q, 1, "less than a quarter of the disk is free");
}
