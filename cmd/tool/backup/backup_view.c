#include "cmd/tool/backup/backup_view.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/tool/backup/scratch_dir.h"
#include "store/base/bug.h"
#include "store/base/err.h"
#include "store/kv/kv.h"
#include "store/state/common/undo_mark.h"
#include "store/state/config/stream_rules.h"
#include "store/state/stream/backup.h"
#include "store/state/stream/restore_rules.h"

#define CACHE_BYTES MIB(16)
#define BUDGET_BYTES MIB(128)
#define SPARE_BYTES MIB(1) /* For RocksDB's own files. */

static int copy_file(const char *from, const char *to, struct progress *progress)
{
    int in = open(from, O_RDONLY | O_CLOEXEC);
    int out = in < 0 ? -1 : open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
    ssize_t bytes = out < 0 ? -1 : 1;
    while (bytes > 0) {
        bytes = sendfile(out, in, NULL, MIB(8));
        if (bytes > 0) progress_add(progress, (uint64_t)bytes);
    }
    int error = errno;
    if (in >= 0) (void)close(in);
    if (out >= 0) (void)close(out);
    errno = error;
    return bytes == 0 ? 0 : -1;
}

static int link_files(struct backup_view *v,
                      struct backup_folder *f,
                      const struct backup_list *list,
                      bool copy,
                      uint64_t log_bytes)
{
    struct progress progress = progress_start("Copying the backup");
    const struct backup_file *files = list->files.at;
    char target[BACKUP_PATH_BYTES];
    for (size_t i = 0; i < list->files.count; i++) {
        progress.total += files[i].bytes;
    }
    uint64_t needed_bytes = (copy ? progress.total : 0) + SPARE_BYTES;
    int rc = scratch_dir_create(v->dir);
    if (rc == 0) rc = scratch_dir_check(v->dir, needed_bytes, needed_bytes + log_bytes);
    if (rc != 0) return rc;
    for (size_t i = 0; i < list->files.count; i++) {
        const char *path = arena_print(&f->arena, "%s/%s", v->dir, files[i].name.at);
        backup_folder_path(f, files[i].digest, "", target);
        if ((copy ? copy_file(target, path, &progress) : symlink(target, path)) != 0)
            return backup_fail(E_IO, "cannot create %s: %s; set TMPDIR", path, strerror(errno));
    }
    return 0;
}

/* ---- the order of streams ---- */

static int newest_first(const void *a, const void *b)
{
    const struct stream *x = *(struct stream *const *)a;
    const struct stream *y = *(struct stream *const *)b;
    return (x->id < y->id) - (x->id > y->id);
}

/* Returns the place of a source's origin among the sorted streams, or `count` if it has none. */
static size_t
origin_place(struct stream **sorted, size_t count, const struct stream *s, size_t source)
{
    const struct stream *origin = backup_origin(s, source);
    struct stream **found =
        origin == NULL ? NULL
                       : (struct stream **)bsearch((const void *)&origin, (const void *)sorted,
                                                   count, sizeof(struct stream *), newest_first);
    return found == NULL ? count : (size_t)(found - sorted);
}

/* Returns the first stream that no remaining stream reads. If only cycles are left, it prefers one
 * that keeps its messages without readers. */
static size_t next_to_restore(struct stream **sorted, const size_t *readers, size_t from, size_t to)
{
    size_t best = from;
    for (size_t i = from; i < to; i++) {
        if (readers[i] == 0) return i;
        if (readers[i] != SIZE_MAX && sorted[i]->config.retention == RETENTION_LIMITS) best = i;
    }
    return best;
}

/* Sorts topologically (Kahn, 1962). */
static void put_readers_first(struct stream **sorted, size_t count, struct stream **out)
{
    size_t *readers = check_alloc((count + 1) * sizeof *readers); /* SIZE_MAX: it has its place. */
    size_t first = 0;
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < stream_source_count(sorted[i]); k++) {
            readers[origin_place(sorted, count, sorted[i], k)]++;
        }
    }
    for (size_t done = 0; done < count; done++) {
        while (readers[first] == SIZE_MAX) {
            first++;
        }
        size_t i = BUG(RESTORE_DROPS_HELD) ? first : next_to_restore(sorted, readers, first, count);
        readers[i] = SIZE_MAX;
        out[done] = sorted[i];
        for (size_t k = 0; k < stream_source_count(sorted[i]); k++) {
            size_t origin = origin_place(sorted, count, sorted[i], k);
            if (readers[origin] != SIZE_MAX) readers[origin]--;
        }
    }
    free(readers);
}

static void list_streams(struct backup_view *v)
{
    struct stream *s;
    size_t all = 0;
    for (size_t at = 0; state_stream_each(v->state, &at) != NULL;) {
        all++;
    }
    struct stream **sorted = (struct stream **)check_alloc((all + 1) * sizeof(struct stream *));
    v->streams = check_alloc((all + 1) * sizeof(struct stream *));
    for (size_t at = 0; (s = state_stream_each(v->state, &at)) != NULL;) {
        if (!stream_restoring(s)) sorted[v->count++] = s;
    }
    qsort((void *)sorted, v->count, sizeof(struct stream *), newest_first);
    put_readers_first(sorted, v->count, v->streams);
    free((void *)sorted);
}

/* ---- the view ---- */

static int open_view(struct backup_view *v,
                     struct backup_folder *f,
                     const struct backup_list *list,
                     bool copy,
                     uint64_t log_bytes)
{
    struct store_options so = {.env = f->env, .budget_bytes = BUDGET_BYTES};
    struct state_options o = {.watcher = &v->watcher};
    *v = (struct backup_view){.env = f->env};
    int rc = link_files(v, f, list, copy, log_bytes);
    if (rc != 0) return rc;
    v->outer_keys = f->env->keys;
    rc = store_key_unlock(&v->keyring, f->env, v->dir, f->key_file);
    if (rc == E_KEY)
        return backup_fail(rc,
                           "cannot open the backup: give the key that its node had at the time, "
                           "with --key-file or GANNET_STORE_KEY");
    if (rc == 0)
        rc = (copy ? kv_rocks_open : kv_rocks_open_read_only)(f->env, v->dir, CACHE_BYTES, &so.kv);
    if (rc == 0) rc = store_open(&so, &v->store, &o.at);
    o.store = v->store;
    if (rc == 0 && list->index != 0 && (o.at.index != list->index || o.at.term != list->term))
        rc = E_CORRUPT;
    if (rc == 0) rc = state_open(&o, &v->state);
    if (rc != 0) return backup_fail(rc, "cannot open the store in the backup: %s", err_text(rc));
    list_streams(v);
    return 0;
}

int backup_view_open(struct backup_view *v, struct backup_folder *f, const struct backup_list *list)
{
    return open_view(v, f, list, false, 0);
}

int backup_view_open_copy(struct backup_view *v,
                          struct backup_folder *f,
                          const struct backup_list *list,
                          uint64_t log_bytes)
{
    return open_view(v, f, list, true, log_bytes);
}

bool backup_view_unlocks(struct backup_folder *f, const struct backup_list *list, bool current)
{
    const struct backup_file *files = list->files.at;
    const struct cipher_keys *outer_keys = f->env->keys;
    char dir[BACKUP_PATH_BYTES];
    char target[BACKUP_PATH_BYTES];
    struct keyring keyring = {0};
    int rc = 0;
    for (size_t i = 0; i < list->files.count; i++) {
        if (!text_equal(files[i].name, TEXT(KEYRING_NAME)) || scratch_dir_create(dir) != 0)
            continue;
        backup_folder_path(f, files[i].digest, "", target);
        if (symlink(target, arena_print(&f->arena, "%s/" KEYRING_NAME, dir)) == 0)
            rc = (current ? store_key_unlock_current : store_key_unlock)(&keyring, f->env, dir,
                                                                         f->key_file);
        keyring_close(&keyring);
        f->env->keys = outer_keys;
        scratch_dir_delete(dir);
    }
    return rc != E_KEY;
}

static void flushed(void *ctx, struct store_at at)
{
    (void)at;
    env_uv_stop(ctx);
}

static void flush_copy(struct backup_view *v)
{
    if (state_flush(v->state, flushed, v->env) == 0) env_uv_run(v->env);
}

void backup_view_apply(struct backup_view *v, struct store_at at, struct slice payload)
{
    CHECK_EQ(at.index, state_at(v->state).index + 1);
    if (payload.bytes == 0) {
        state_pass(v->state, at.index, at.term);
    } else {
        state_apply(v->state, at.index, at.term, payload);
    }
    store_applied(v->store, at, payload.bytes);
    if (store_busy(v->store) || state_flush_due(v->state)) flush_copy(v);
}

void backup_view_settle(struct backup_view *v)
{
    flush_copy(v);
    free((void *)v->streams);
    v->count = 0;
    list_streams(v);
}

void backup_view_close(struct backup_view *v)
{
    free((void *)v->streams);
    if (v->state != NULL) state_close(v->state);
    if (v->store != NULL) store_close(v->store);
    keyring_close(&v->keyring);
    if (v->outer_keys != NULL) v->env->keys = v->outer_keys;
    scratch_dir_delete(v->dir);
    *v = (struct backup_view){0};
}

struct writer backup_view_config(const struct stream *s)
{
    struct writer w = {0};
    struct json_out j;
    json_out_init(&j, &w, false);
    stream_config_encode(&s->config, &j, NULL);
    if (!stream_rules_no_input(&s->config)) return w;
    struct writer marked = {0};
    writer_put(&marked, RESTORE_RULES_NO_SUBJECTS, strlen(RESTORE_RULES_NO_SUBJECTS));
    writer_put(&marked, w.base + 1, w.bytes - 1);
    writer_free(&w);
    return marked;
}

static int put_messages(struct stream *s, struct backup_sink *sink)
{
    struct store_cursor cursor = {0};
    struct store_counts counts = stream_counts(s);
    struct writer removals = {0};
    struct store_msg m;
    stream_seq next = counts.first;
    uint64_t found = 0;
    int read_rc = 0;
    int rc = 0;
    backup_removals(s, &removals);
    while (rc == 0 && (read_rc == 0 || read_rc == E_AGAIN)) {
        read_rc = store_next(s->store, &next, NULL, 0, UINT32_MAX, &cursor, &m);
        if (read_rc != 0) continue;
        found++;
        progress_add(sink->progress, store_msg_bytes(&m));
        if (backup_removed(writer_all(&removals), &m) || backup_unswept(s, &m)) continue;
        sink->messages++;
        backup_put_message(sink->out, &m);
        rc = sink->flush(sink->ctx);
    }
    writer_free(&removals);
    store_cursor_close(&cursor);
    if (rc != 0 || (read_rc == E_NOTFOUND && found == counts.msgs)) return rc;
    return backup_fail(E_CORRUPT, "stream %.*s of account %.*s is damaged near message %" PRIu64,
                       (int)s->config.name.bytes, s->config.name.at, (int)s->account.bytes,
                       s->account.at, next);
}

static int put_consumer(const struct consumer *c, struct backup_sink *sink)
{
    if (sink->level < LEVEL_RESTORE_AS_STORED) {
        backup_put_consumer(sink->out, c);
        return sink->flush(sink->ctx);
    }
    stream_seq after = 0;
    backup_put_consumer_start(sink->out, c);
    int rc = sink->flush(sink->ctx);
    while (rc == 0 && backup_put_pending(sink->out, c, &after)) {
        rc = sink->flush(sink->ctx);
    }
    return rc;
}

int backup_view_records(struct stream *s, struct backup_sink *sink)
{
    int rc = put_messages(s, sink);
    if (sink->only_messages) return rc;
    LIST_FOREACH (struct consumer, consumer, &s->consumer_list, in_stream) {
        if (rc == 0) rc = put_consumer(consumer, sink);
    }
    if (rc != 0) return rc;
    backup_put_stream(sink->out, s);
    if (sink->level >= LEVEL_SOURCE_HISTORY) backup_put_histories(sink->out, s);
    if (sink->level >= LEVEL_UNDO && undo_mark_all(s).bytes != 0)
        backup_put_record(sink->out, BACKUP_UNDONE, undo_mark_all(s));
    return sink->flush(sink->ctx);
}

void backup_view_print(const struct backup_view *v)
{
    const struct stream *s;
    const struct stream *other;
    for (size_t at = 0; (s = state_stream_each(v->state, &at)) != NULL;) {
        if (s != state_stream_nth(v->state, s->account, 0)) continue;
        size_t streams = 0;
        size_t consumers = 0;
        uint64_t messages = 0;
        for (size_t i = 0; (other = state_stream_nth(v->state, s->account, i)) != NULL; i++) {
            if (stream_restoring(other)) continue;
            streams++;
            consumers += other->consumers.count;
            messages += stream_counts(other).msgs;
        }
        printf("Account %.*s: %zu streams, %zu consumers, %" PRIu64 " messages\n",
               (int)s->account.bytes, s->account.at, streams, consumers, messages);
    }
}
