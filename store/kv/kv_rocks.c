/* kv_rocks.c - RocksDB behind kv.h; the only file that names it. Options and their reasons:
 * store.md 8. Neither family ever flushes or rotates by itself (write_buffer_size 1 GiB): the store
 * decides, since the order of flushes is what makes a crash harmless. In `data` every file moves to
 * level 1 by name and stays there until it is deleted whole. */
#include <pthread.h>
#include <rocksdb/c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>

#include "store/base/cipher/cipher_file.h"
#include "store/base/err.h"
#include "store/base/limits.h"
#include "store/base/logger.h"
#include "store/base/priority.h"
#include "store/kv/kv.h"
#include "store/kv/rocks_cipher.h"
#include "store/kv/rocks_error.h"
#include "store/kv/rocks_files.h"
#include "store/kv/rocks_kept.h"
#include "store/kv/rocks_reads.h"

#define LOG_LEVEL_ERROR 3   /* rocksdb::InfoLogLevel */
#define OPEN_FILES_MAX 4096 /* a table that must be opened again makes a get 26 us instead of 8 */
#define COMPACT_FORCE 2     /* rocksdb::BottommostLevelCompaction */
#define PATH_BYTES 4096
#define WRITE_STEP_BYTES KIB(256)

struct rocks {
    struct kv kv;
    struct env *env;
    struct rocks_cipher *cipher; /* NULL: the store has no keys. */
    char *dir;
    bool fresh; /* The folder held no database, so one may be created. */
    bool keeps; /* It is open for writing, so rocks_kept.h applies. */
    rocksdb_t *db;
    rocksdb_column_family_handle_t *family[KV_FAMILIES];
    rocksdb_options_t *options[KV_FAMILIES];
    rocksdb_cache_t *cache;
    rocksdb_writeoptions_t *write_options;
    rocksdb_readoptions_t *get_options[KV_FAMILIES];
};

struct kv_batch {
    struct rocks *of;
    rocksdb_writebatch_t *batch;
};

struct kv_iter {
    struct rocks *of;
    char *left; /* The key before the last step, to repeat that step from. */
    size_t left_bytes_max;
    rocksdb_iterator_t *it;
    rocksdb_readoptions_t *options;
    enum kv_family family;
    bool hides_errors; /* It heeds range deletions (rocks_reads.h). */
    bool read_failed;
    uint64_t version; /* RocksDB's sequence number before the iterator was made. */
    int rc;
};

static struct rocks *self(struct kv *kv)
{
    return (struct rocks *)(void *)kv;
}

/* Logs a status of RocksDB, frees it, and returns its error code. */
static int take_error(const struct rocks *r, char *text, const char *what)
{
    if (text == NULL) return 0;
    int rc = rocks_error_code(r->dir, text);
    if (rc == E_CORRUPT) {
        LOG_CODE(ERR, LOG_STORE_CORRUPT, "The store is corrupt (RocksDB %s): %s", what, text);
    } else if (rc == E_KEY) {
        LOG_CODE(ERR, LOG_STORE_KEY,
                 "The files `keys` and `keys.copy` are another store's, or older than the data. "
                 "Put this store's own back. RocksDB reports: %s",
                 text);
    } else if (rc != E_BUSY) {
        LOG_CODE(ERR, LOG_DISK,
                 "RocksDB %s failed: %s. Check the volume and the limits of the process", what,
                 text);
    }
    rocksdb_free(text);
    return rc;
}

/* Returns true, and frees the status, if it reports corruption: that counts only when a second
 * read finds it, too. */
static bool must_read_again(const struct rocks *r, char **text)
{
    if (*text == NULL || rocks_error_code(r->dir, *text) != E_CORRUPT) return false;
    rocks_error_uncache(r->dir, *text);
    rocksdb_free(*text);
    *text = NULL;
    return true;
}

static struct kv_file file_at(const rocksdb_livefiles_t *list, int i)
{
    bool data = strcmp(rocksdb_livefiles_column_family_name(list, i), "default") == 0;
    struct kv_file f = {.family = data ? KV_DATA : KV_STATE};
    f.first.at = rocksdb_livefiles_smallestkey(list, i, &f.first.bytes);
    f.last.at = rocksdb_livefiles_largestkey(list, i, &f.last.bytes);
    return f;
}

/* Reads a family from `first` to `last`, or all of it if those are NULL, including deleted keys.
 * Returns the status. */
static char *read_through(struct rocks *r, enum kv_family family, struct text first, struct text last)
{
    char *error = NULL;
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_ignore_range_deletions(options, 1);
    rocksdb_iterator_t *it = rocksdb_create_iterator_cf(r->db, options, r->family[family]);
    for (rocksdb_iter_seek(it, first.at, first.bytes); rocksdb_iter_valid(it);
         rocksdb_iter_next(it)) {
        size_t bytes = 0;
        const char *key = rocksdb_iter_key(it, &bytes);
        if (last.at != NULL && memcmp(key, last.at, bytes < last.bytes ? bytes : last.bytes) > 0)
            break;
    }
    rocksdb_iter_get_error(it, &error);
    rocksdb_iter_destroy(it);
    rocksdb_readoptions_destroy(options);
    return error;
}

/* Reads the table that a status names, or else the whole state, past all caches. */
static int read_suspect_again(const struct rocks *r, const char *status)
{
    struct kv *second = NULL;
    struct kv_file suspect = {.family = KV_STATE};
    rocks_error_uncache(r->dir, status);
    int rc = kv_rocks_open_read_only(r->env, r->dir, 0, &second);
    if (rc != 0) return rc;
    const rocksdb_livefiles_t *list = rocksdb_livefiles(r->db);
    for (int i = 0; i < rocksdb_livefiles_count(list); i++) {
        if (strstr(status, rocksdb_livefiles_name(list, i)) != NULL) suspect = file_at(list, i);
    }
    char *error = read_through(self(second), suspect.family, suspect.first, suspect.last);
    rc = take_error(r, error, "second read");
    rocksdb_livefiles_destroy(list);
    second->ops->close(second);
    return rc;
}

/* As take_error, for calls that change the database. They repeat the status of a failed flush or
 * compaction, which has read its input only once and cannot be retried. */
static int take_write_error(const struct rocks *r, char *text, const char *what)
{
    bool suspect = text != NULL && rocks_error_code(r->dir, text) == E_CORRUPT;
    if (!suspect || read_suspect_again(r, text) == E_CORRUPT) return take_error(r, text, what);
    LOG_CODE(ERR, LOG_DISK,
             "RocksDB %s failed, but a second read found no corruption, so the data stays as it "
             "is. Check the disk and the memory. The first read reported: %s",
             what, text);
    rocksdb_free(text);
    return E_IO;
}

static int rocks_get(struct kv *kv, enum kv_family family, struct text key, struct kv_pin *out)
{
    struct rocks *r = self(kv);
    char *error = NULL;
    const rocksdb_readoptions_t *options = r->get_options[family];
    rocksdb_pinnableslice_t *pin =
        rocksdb_get_pinned_cf(r->db, options, r->family[family], key.at, key.bytes, &error);
    if (must_read_again(r, &error))
        pin = rocksdb_get_pinned_cf(r->db, options, r->family[family], key.at, key.bytes, &error);
    if (error != NULL) return take_error(r, error, "get");
    if (pin == NULL) return E_NOTFOUND;
    out->impl = pin;
    out->value.at = rocksdb_pinnableslice_value(pin, &out->value.bytes);
    return 0;
}

static void rocks_unpin(struct kv *kv, struct kv_pin *pin)
{
    (void)kv;
    rocksdb_pinnableslice_destroy(pin->impl);
    *pin = (struct kv_pin){0};
}

static struct kv_batch *rocks_batch_new(struct kv *kv)
{
    struct kv_batch *b = check_alloc(sizeof *b);
    b->of = self(kv);
    b->batch = rocksdb_writebatch_create();
    return b;
}

static void
rocks_batch_put(struct kv_batch *b, enum kv_family family, struct text key, struct text value)
{
    rocksdb_writebatch_put_cf(b->batch, b->of->family[family], key.at, key.bytes, value.at,
                              value.bytes);
}

static void rocks_batch_del(struct kv_batch *b, enum kv_family family, struct text key)
{
    rocksdb_writebatch_delete_cf(b->batch, b->of->family[family], key.at, key.bytes);
}

static void
rocks_batch_del_range(struct kv_batch *b, enum kv_family family, struct text from, struct text to)
{
    rocksdb_writebatch_delete_range_cf(b->batch, b->of->family[family], from.at, from.bytes, to.at,
                                       to.bytes);
}

static void rocks_batch_clear(struct kv_batch *b)
{
    rocksdb_writebatch_clear(b->batch);
}

static void rocks_batch_free(struct kv_batch *b)
{
    if (b == NULL) return;
    rocksdb_writebatch_destroy(b->batch);
    free(b);
}

static int rocks_write(struct kv *kv, struct kv_batch *b)
{
    struct rocks *r = self(kv);
    char *error = NULL;
    rocksdb_write(r->db, r->write_options, b->batch, &error);
    return take_write_error(r, error, "write");
}

static uint64_t figure(struct rocks *r, enum kv_family family, const char *name)
{
    uint64_t value = 0;
    return rocksdb_property_int_cf(r->db, r->family[family], name, &value) == 0 ? value : 0;
}

/* A flush that finds two memtables makes one file of both, which goes only when both are dead.
 * RocksDB has no call that waits for one flush without starting another. */
static void wait_for_earlier_flush(struct rocks *r, enum kv_family family)
{
    const struct timespec pause = {.tv_nsec = 300 * (long)NS_PER_US};
    while (figure(r, family, "rocksdb.num-immutable-mem-table") > 0 &&
           figure(r, family, "rocksdb.background-errors") == 0)
        nanosleep(&pause, NULL);
}

static const char *name_at(const rocksdb_livefiles_t *list, int i)
{
    return rocksdb_livefiles_name(list, i) + 1; /* It begins with a slash. */
}

static void list_state(void *ctx, struct names *out)
{
    const rocksdb_livefiles_t *list = rocksdb_livefiles(self(ctx)->db);
    for (int i = 0; i < rocksdb_livefiles_count(list); i++) {
        if (file_at(list, i).family == KV_STATE) names_add(out, name_at(list, i));
    }
    rocksdb_livefiles_destroy(list);
}

static int rocks_flush(struct kv *kv, enum kv_family family, bool wait)
{
    struct rocks *r = self(kv);
    char *error = NULL;
    wait_for_earlier_flush(r, family);
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    rocksdb_flushoptions_set_wait(options, wait);
    rocksdb_flush_cf(r->db, options, r->family[family], &error);
    rocksdb_flushoptions_destroy(options);
    if (family == KV_STATE && error == NULL) rocks_kept_update(r->env, r->dir, list_state, kv);
    return take_write_error(r, error, "flush");
}

static void iter_open(struct kv_iter *it)
{
    struct rocks *r = it->of;
    uint64_t failed = rocks_reads_failed();
    it->it = rocksdb_create_iterator_cf(r->db, it->options, r->family[it->family]);
    it->read_failed = it->hides_errors && rocks_reads_failed() != failed;
}

static struct kv_iter *rocks_iter_new(struct kv *kv, enum kv_family family, bool bulk)
{
    struct kv_iter *it = check_alloc(sizeof *it);
    it->of = self(kv);
    it->family = family;
    it->hides_errors = family == KV_STATE && !bulk;
    it->version = rocksdb_get_latest_sequence_number(it->of->db);
    it->options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_ignore_range_deletions(it->options, !it->hides_errors);
    if (bulk) {
        rocksdb_readoptions_set_fill_cache(it->options, 0);
        rocksdb_readoptions_set_readahead_size(it->options, MIB(1));
    }
    iter_open(it);
    return it;
}

enum move { MOVE_SEEK, MOVE_SEEK_FOR_PREV, MOVE_NEXT };

/* Returns false if a read failed. *error is then its status, or NULL if RocksDB has dropped it. */
static bool move_once(struct kv_iter *it, enum move how, struct text key, char **error)
{
    uint64_t failed = rocks_reads_failed();
    if (how == MOVE_SEEK) rocksdb_iter_seek(it->it, key.at, key.bytes);
    if (how == MOVE_SEEK_FOR_PREV) rocksdb_iter_seek_for_prev(it->it, key.at, key.bytes);
    if (how == MOVE_NEXT) rocksdb_iter_next(it->it);
    it->read_failed |= it->hides_errors && rocks_reads_failed() != failed;
    if (!rocksdb_iter_valid(it->it)) rocksdb_iter_get_error(it->it, error);
    return *error == NULL && !it->read_failed;
}

/* Returns the code for a failed read whose status is unknown, or was seen only once. */
static int find_cause(struct rocks *r, enum kv_family family)
{
    char *error = read_through(r, family, (struct text){0}, (struct text){0});
    if (must_read_again(r, &error))
        error = read_through(r, family, (struct text){0}, (struct text){0});
    if (error != NULL) return take_error(r, error, "iterator");
    LOG_CODE(ERR, LOG_DISK,
             "A read in %s failed, but a second read found no fault. Check the disk and the memory",
             r->dir);
    return E_IO;
}

/* An iterator keeps a block that it failed to read, so only a new one reads again. A new iterator
 * has the same view of the state unless a batch has been written since. Blocks never change. */
static int move_again(struct kv_iter *it, enum move how, struct text key)
{
    struct rocks *r = it->of;
    char *error = NULL;
    rocksdb_iter_destroy(it->it);
    iter_open(it);
    bool same_view = !it->hides_errors || rocksdb_get_latest_sequence_number(r->db) == it->version;
    if (same_view && move_once(it, how == MOVE_NEXT ? MOVE_SEEK : how, key, &error)) return 0;
    return error != NULL ? take_error(r, error, "iterator") : find_cause(r, it->family);
}

/* For MOVE_NEXT, `key` is the smallest one after the current row's. */
static bool iter_move(struct kv_iter *it, enum move how, struct text key, struct kv_row *out)
{
    char *error = NULL;
    if (it->rc == 0 && !move_once(it, how, key, &error)) {
        bool again = error == NULL || must_read_again(it->of, &error);
        it->rc = again ? move_again(it, how, key) : take_error(it->of, error, "iterator");
    }
    if (it->rc != 0 || !rocksdb_iter_valid(it->it)) return false;
    out->key.at = rocksdb_iter_key(it->it, &out->key.bytes);
    out->value.at = rocksdb_iter_value(it->it, &out->value.bytes);
    return true;
}

static bool rocks_iter_seek(struct kv_iter *it, struct text key, struct kv_row *out)
{
    return iter_move(it, MOVE_SEEK, key, out);
}

static bool rocks_iter_seek_for_prev(struct kv_iter *it, struct text key, struct kv_row *out)
{
    return iter_move(it, MOVE_SEEK_FOR_PREV, key, out);
}

static bool rocks_iter_next(struct kv_iter *it, struct kv_row *out)
{
    size_t bytes = 0;
    const char *key = rocksdb_iter_key(it->it, &bytes);
    if (bytes >= it->left_bytes_max) {
        it->left_bytes_max = 2 * (bytes + 1);
        it->left = check_realloc(it->left, it->left_bytes_max);
    }
    memcpy(it->left, key, bytes);
    it->left[bytes] = 0; /* With this byte it is the smallest key after the current one. */
    return iter_move(it, MOVE_NEXT, kv_text(it->left, bytes + 1), out);
}

static int rocks_iter_error(struct kv_iter *it)
{
    return it->rc;
}

static void rocks_iter_free(struct kv_iter *it)
{
    if (it == NULL) return;
    rocksdb_iter_destroy(it->it);
    rocksdb_readoptions_destroy(it->options);
    free(it->left);
    free(it);
}

static int rocks_delete_files(struct kv *kv, struct text first, struct text last)
{
    struct rocks *r = self(kv);
    char *error = NULL;
    rocksdb_delete_file_in_range_cf(r->db, r->family[KV_DATA], first.at, first.bytes, last.at,
                                    last.bytes, &error);
    return take_write_error(r, error, "delete files");
}

static void rocks_files(struct kv *kv, bool outdated, kv_file_cb each, void *ctx)
{
    struct rocks *r = self(kv);
    const rocksdb_livefiles_t *list = rocksdb_livefiles(r->db);
    for (int i = 0; i < rocksdb_livefiles_count(list); i++) {
        char path[PATH_BYTES];
        (void)snprintf(path, sizeof path, "%s/%s", r->dir, rocksdb_livefiles_name(list, i));
        if (outdated && cipher_file_current(r->env, path)) continue;
        struct kv_file f = file_at(list, i);
        each(ctx, &f);
    }
    rocksdb_livefiles_destroy(list);
}

static void rocks_compact(struct kv *kv, struct text first, struct text last)
{
    struct rocks *r = self(kv);
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_exclusive_manual_compaction(options, 0);
    rocksdb_compactoptions_set_bottommost_level_compaction(options, COMPACT_FORCE);
    rocksdb_compact_range_cf_opt(r->db, r->family[KV_STATE], options, first.at, first.bytes,
                                 last.at, last.bytes);
    rocksdb_compactoptions_destroy(options);
    rocks_kept_drop(r->env, r->dir);
}

static void rocks_compact_cancel(struct kv *kv)
{
    rocksdb_disable_manual_compaction(self(kv)->db);
}

static int rocks_checkpoint(struct kv *kv, const char *dir)
{
    struct rocks *r = self(kv);
    char *error = NULL;
    rocksdb_checkpoint_t *checkpoint = rocksdb_checkpoint_object_create(r->db, &error);
    if (error != NULL) return take_error(r, error, "checkpoint");
    /* UINT64_MAX: never waits for a flush of its own making; the caller has just flushed. */
    rocksdb_checkpoint_create(checkpoint, dir, UINT64_MAX, &error);
    rocksdb_checkpoint_object_destroy(checkpoint);
    return take_write_error(r, error, "checkpoint");
}

static void rocks_figures(struct kv *kv, struct kv_figures *out)
{
    struct rocks *r = self(kv);
    *out = (struct kv_figures){.memory_bytes = rocksdb_cache_get_usage(r->cache)};
    for (enum kv_family f = KV_DATA; f < KV_FAMILIES; f++) {
        out->memtable_bytes += figure(r, f, "rocksdb.cur-size-all-mem-tables");
        out->memory_bytes += figure(r, f, "rocksdb.estimate-table-readers-mem");
        out->disk_bytes += figure(r, f, "rocksdb.live-sst-files-size");
    }
    out->state_bytes = figure(r, KV_STATE, "rocksdb.live-sst-files-size");
    out->memory_bytes += out->memtable_bytes;
}

static void rocks_close(struct kv *kv)
{
    struct rocks *r = self(kv);
    for (enum kv_family f = KV_DATA; f < KV_FAMILIES; f++) {
        if (r->family[f] != NULL) rocksdb_column_family_handle_destroy(r->family[f]);
    }
    if (r->db != NULL) rocksdb_close(r->db);
    if (r->keeps) rocks_kept_drop(r->env, r->dir);
    for (enum kv_family f = KV_DATA; f < KV_FAMILIES; f++) {
        rocksdb_options_destroy(r->options[f]);
        rocksdb_readoptions_destroy(r->get_options[f]);
    }
    rocksdb_cache_destroy(r->cache);
    rocksdb_writeoptions_destroy(r->write_options);
    rocks_cipher_free(r->cipher);
    free(r->dir);
    free(r);
}

static const struct kv_ops rocks_ops = {
    .get = rocks_get,
    .unpin = rocks_unpin,
    .batch_new = rocks_batch_new,
    .batch_put = rocks_batch_put,
    .batch_del = rocks_batch_del,
    .batch_del_range = rocks_batch_del_range,
    .batch_clear = rocks_batch_clear,
    .batch_free = rocks_batch_free,
    .write = rocks_write,
    .flush = rocks_flush,
    .iter_new = rocks_iter_new,
    .iter_seek = rocks_iter_seek,
    .iter_seek_for_prev = rocks_iter_seek_for_prev,
    .iter_next = rocks_iter_next,
    .iter_error = rocks_iter_error,
    .iter_free = rocks_iter_free,
    .delete_files = rocks_delete_files,
    .files = rocks_files,
    .compact = rocks_compact,
    .compact_cancel = rocks_compact_cancel,
    .checkpoint = rocks_checkpoint,
    .figures = rocks_figures,
    .close = rocks_close,
};

/* A table that can't be opened is the end: they must leave descriptors for everybody else. */
static int open_files_max(void)
{
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) != 0) return OPEN_FILES_MAX;
    rlim_t share = files.rlim_cur / LIMIT_TABLES_SHARE;
    return share < OPEN_FILES_MAX ? (int)share : OPEN_FILES_MAX;
}

/* A sync of the Raft log waits for the writes that the disk has received before it. So a table goes
 * to the disk in small steps while it is written, each after the last one has ended. */
static void write_in_steps(rocksdb_options_t *o)
{
    rocksdb_options_set_writable_file_max_buffer_size(o, WRITE_STEP_BYTES);
    rocksdb_options_set_bytes_per_sync(o, WRITE_STEP_BYTES);
}

/* What both families have in common, and the database's own options (taken from KV_DATA's). */
static rocksdb_options_t *options_new(struct rocks *r, size_t block_bytes, bool bloom)
{
    rocksdb_options_t *o = rocksdb_options_create();
    write_in_steps(o);
    rocks_files_use(o);
    rocks_reads_count(o);
    if (r->cipher != NULL) rocks_cipher_use(r->cipher, o);
    rocksdb_options_set_create_if_missing(o, r->fresh);
    rocksdb_options_set_create_missing_column_families(o, 1);
    rocksdb_options_set_compression(o, rocksdb_lz4_compression); /* the same on all levels: files move */
    rocksdb_options_set_write_buffer_size(o, GIB(1));
    rocksdb_options_set_max_write_buffer_number(o, 4);
    rocksdb_options_set_min_write_buffer_number_to_merge(o, 1);
    rocksdb_options_set_max_background_jobs(o, 2);
    rocksdb_options_set_max_open_files(o, open_files_max());
    rocksdb_options_set_max_file_opening_threads(o, 1);
    rocksdb_options_set_skip_stats_update_on_db_open(o, 1);
    rocksdb_options_set_skip_checking_sst_file_sizes_on_db_open(o, 1);
    rocksdb_options_set_stats_dump_period_sec(o, 0);
    rocksdb_options_set_stats_persist_period_sec(o, 0);
    rocksdb_options_set_max_manifest_file_size(o, MIB(16)); /* it is read whole at start */
    rocksdb_options_set_keep_log_file_num(o, 2);
    rocksdb_options_set_max_log_file_size(o, MIB(4));
    /* Its other lines are written under the lock that our loop needs, and wait for the disk. */
    rocksdb_options_set_info_log_level(o, LOG_LEVEL_ERROR);
    rocksdb_options_set_advise_random_on_open(o, 0); /* The kernel reads ahead of scans. */
    rocksdb_block_based_table_options_t *t = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_block_cache(t, r->cache);
    rocksdb_block_based_options_set_block_size(t, block_bytes);
    rocksdb_block_based_options_set_format_version(t, 5);
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(t, 1);
    if (bloom) {
        rocksdb_block_based_options_set_filter_policy(t,
                                                      rocksdb_filterpolicy_create_bloom_full(10));
    }
    rocksdb_options_set_block_based_table_factory(o, t);
    rocksdb_block_based_options_destroy(t);
    return o;
}

static void options_fill(struct rocks *r)
{
    rocksdb_options_t *data = options_new(r, KIB(16), false);
    rocksdb_options_set_num_levels(data, 2);
    rocksdb_options_set_max_bytes_for_level_base(data, UINT64_C(1) << 50);
    rocksdb_options_set_level0_file_num_compaction_trigger(data, 1);
    rocksdb_options_set_target_file_size_base(data, GIB(1));
    rocksdb_options_t *state = options_new(r, KIB(8), true);
    rocksdb_options_set_num_levels(state, 7);
    /* Each flush has the first and the last key, so four of them rewrite all of level 1. */
    rocksdb_options_set_max_bytes_for_level_base(state, MIB(16));
    rocksdb_options_set_level0_file_num_compaction_trigger(state, 4);
    rocksdb_options_set_target_file_size_base(state, MIB(4));
    r->options[KV_DATA] = data;
    r->options[KV_STATE] = state;
    r->write_options = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(r->write_options, 1);
    for (enum kv_family f = KV_DATA; f < KV_FAMILIES; f++)
        r->get_options[f] = rocksdb_readoptions_create();
    rocksdb_readoptions_set_fill_cache(r->get_options[KV_DATA], 0); /* block_cache.c keeps these. */
}

static char *open_once(struct rocks *r, const char *dir, bool read_only)
{
    static const char *const names[KV_FAMILIES] = {[KV_DATA] = "default", [KV_STATE] = "state"};
    char *error = NULL;
    const rocksdb_options_t *options[KV_FAMILIES] = {r->options[KV_DATA], r->options[KV_STATE]};
    if (read_only) {
        r->db = rocksdb_open_for_read_only_column_families(r->options[KV_DATA], dir, KV_FAMILIES,
                                                           names, options, r->family, 0, &error);
    } else {
        r->db = rocksdb_open_column_families(r->options[KV_DATA], dir, KV_FAMILIES, names, options,
                                             r->family, &error);
    }
    return error;
}

static void *start_pools(void *unused)
{
    priority_lower();
    rocksdb_env_t *env = rocksdb_create_default_env();
    rocksdb_env_set_background_threads(env, 1);
    rocksdb_env_set_high_priority_background_threads(env, 1);
    rocksdb_env_destroy(env);
    return unused;
}

/* RocksDB's threads for flushes and compactions inherit the priority of the thread that starts
 * them. If this fails, RocksDB starts them when it opens the database. */
static void start_background_threads(void)
{
    pthread_t starter;
    if (pthread_create(&starter, NULL, start_pools, NULL) == 0) pthread_join(starter, NULL);
}

enum { OPEN_READ_ONLY = 1, OPEN_TORN = 2 };

static int
rocks_open(struct env *env, const char *dir, uint64_t cache_bytes, int flags, struct kv **out)
{
    bool read_only = (flags & OPEN_READ_ONLY) != 0;
    bool fresh = false;
    int rc = rocks_error_check_folder(dir, &fresh);
    if (rc != 0) return rc;
    struct rocks *r = check_alloc(sizeof *r);
    r->kv.ops = &rocks_ops;
    r->env = env;
    if (env->keys != NULL) r->cipher = rocks_cipher_new(env->keys);
    r->dir = check_strdup(dir);
    r->fresh = fresh;
    rocksdb_lru_cache_options_t *cache = rocksdb_lru_cache_options_create();
    rocksdb_lru_cache_options_set_capacity(cache, cache_bytes < MIB(1) ? MIB(1) : cache_bytes);
    rocksdb_lru_cache_options_set_num_shard_bits(cache, 0);
    r->cache = rocksdb_cache_create_lru_opts(cache);
    rocksdb_lru_cache_options_destroy(cache);
    if (!read_only) start_background_threads();
    options_fill(r);
    if (flags & OPEN_TORN) rocksdb_options_set_paranoid_checks(r->options[KV_DATA], 0);
    char *error = open_once(r, dir, read_only);
    if (must_read_again(r, &error)) error = open_once(r, dir, read_only);
    if (error != NULL) {
        bool silent = flags == (OPEN_READ_ONLY | OPEN_TORN);
        rc = silent ? rocks_error_code(dir, error) : take_error(r, error, "open");
        if (silent) rocksdb_free(error);
        rocks_close(&r->kv);
        return rc;
    }
    r->keeps = !read_only;
    if (r->keeps) rocks_kept_drop(env, dir); /* A crash may have interrupted an erase. */
    if (r->keeps) rocks_kept_update(env, dir, list_state, &r->kv);
    *out = &r->kv;
    return 0;
}

int kv_rocks_open(struct env *env, const char *dir, uint64_t cache_bytes, struct kv **out)
{
    int rc = env->ops->mkdir(env, dir);
    return rc != 0 ? rc : rocks_open(env, dir, cache_bytes, 0, out);
}

int kv_rocks_open_read_only(struct env *env, const char *dir, uint64_t cache_bytes, struct kv **out)
{
    return rocks_open(env, dir, cache_bytes, OPEN_READ_ONLY, out);
}

int kv_rocks_tables(struct env *env, const char *dir, void (*each)(void *ctx, const struct kv_table *table), void *ctx)
{
    struct kv *kv = NULL;
    int rc = rocks_open(env, dir, 0, OPEN_READ_ONLY | OPEN_TORN, &kv);
    if (rc != 0) return rc;
    const rocksdb_livefiles_t *list = rocksdb_livefiles(self(kv)->db);
    for (int i = 0; i < rocksdb_livefiles_count(list); i++)
        each(ctx, &(struct kv_table){file_at(list, i).family, name_at(list, i), rocksdb_livefiles_size(list, i)});
    rocksdb_livefiles_destroy(list);
    rocks_close(kv);
    return 0;
}

int kv_rocks_drop_tables(struct env *env, const char *dir, bool (*chosen)(void *ctx, const char *name), void *ctx)
{
    const struct timespec pause = {.tv_nsec = (long)NS_PER_MS};
    struct kv *kv = NULL;
    int rc = rocks_open(env, dir, 0, OPEN_TORN, &kv);
    if (rc != 0) return rc;
    /* A new table can be deleted only after it has moved to the last level. */
    while (figure(self(kv), KV_DATA, "rocksdb.compaction-pending") + figure(self(kv), KV_DATA, "rocksdb.num-running-compactions") != 0 &&
           figure(self(kv), KV_DATA, "rocksdb.background-errors") == 0)
        nanosleep(&pause, NULL);
    const rocksdb_livefiles_t *list = rocksdb_livefiles(self(kv)->db);
    for (int i = 0; rc == 0 && i < rocksdb_livefiles_count(list); i++) {
        if (chosen(ctx, name_at(list, i))) rc = rocks_delete_files(kv, file_at(list, i).first, file_at(list, i).last);
    }
    rocksdb_livefiles_destroy(list);
    rocks_close(kv);
    return rc;
}
