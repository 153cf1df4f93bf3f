/* backup_view.h - the streams of a backup, opened as a read-only store. The store sees the backup's
 * files through symbolic links in a temporary directory, so the backup may be on read-only media.
 * Every call that fails has printed the reason. */
#pragma once

#include "cmd/common/store_key.h"
#include "cmd/tool/backup/backup_folder.h"
#include "cmd/tool/progress.h"
#include "store/state/state.h"

struct backup_view {
    struct env *env;
    char dir[BACKUP_PATH_BYTES];
    struct keyring keyring;               /* Its keys are those of `env` while the view is open. */
    const struct cipher_keys *outer_keys; /* Those of a view that was opened before. */
    struct store *store;
    struct state *state;
    struct state_watcher watcher; /* The owner may set members while it applies entries. */
    /* In the order of a restore, without unfinished restores. A stream comes before those that it
     * copies from, so that an interest or work-queue origin knows all its readers at once. */
    struct stream **streams;
    size_t count;
};

/* Where the records of a stream go. */
struct backup_sink {
    struct writer *out;
    int (*flush)(void *ctx); /* Is called after each record, and may empty `out`. */
    void *ctx;
    bool only_messages;
    uint64_t level; /* The receiver's feature level. */
    struct progress *progress;
    uint64_t messages; /* The number written so far. */
};

/* The view must be closed even if this fails. */
NODISCARD int
backup_view_open(struct backup_view *v, struct backup_folder *f, const struct backup_list *list);
/* The same with a copy of the files in the temporary directory, so that entries can be applied.
 * `log_bytes` is their size, if it is known. */
NODISCARD int backup_view_open_copy(struct backup_view *v,
                                    struct backup_folder *f,
                                    const struct backup_list *list,
                                    uint64_t log_bytes);
/* Returns false if the backup needs another key. `current` leaves the previous key out. */
bool backup_view_unlocks(struct backup_folder *f, const struct backup_list *list, bool current);
/* Applies the next entry to a copy. The payload is empty for an entry without commands. */
void backup_view_apply(struct backup_view *v, struct store_at at, struct slice payload);
/* Flushes a copy after its last entry, and lists its streams again. */
void backup_view_settle(struct backup_view *v);
/* Leaves the view zeroed. */
void backup_view_close(struct backup_view *v);
/* Returns the stream's config as JSON. The caller frees it. */
struct writer backup_view_config(const struct stream *s);
/* Writes all records of a stream (store/state/backup.h) except its end. Reading the messages
 * verifies the store's own checksums. Errors: E_CORRUPT, or that of the sink's flush. */
NODISCARD int backup_view_records(struct stream *s, struct backup_sink *sink);
/* Prints the streams, consumers and messages of each account. */
void backup_view_print(const struct backup_view *v);
