/* backup_view.h - the streams of a backup, opened as a read-only store. The store sees the backup's
 * files through symbolic links in a temporary directory, so the backup may be on read-only media.
 * Every call that fails has printed the reason. */
#pragma once

#include "cmd/tool/backup_folder.h"
#include "cmd/tool/progress.h"
#include "store/state/state.h"

struct backup_view {
    struct env *env;
    char dir[BACKUP_PATH_BYTES];
    struct store *store;
    struct state *state;
    /* Without unfinished restores. Streams that copy from others come first: restored before their
     * origins, they keep an interest-based origin from deleting messages that they still need. */
    struct stream **streams;
    size_t count;
};

/* The view must be closed even if this fails. */
NODISCARD int
backup_view_open(struct backup_view *v, struct backup_folder *f, const struct backup_list *list);
void backup_view_close(struct backup_view *v);
/* Calls `each`, which may be NULL, for the stream's messages in order, until it returns an error.
 */
NODISCARD int backup_view_messages(struct stream *s,
                                   struct progress *progress,
                                   int (*each)(void *ctx, const struct store_msg *m),
                                   void *ctx);
/* Reads every message, which verifies the store's own checksums. */
NODISCARD int backup_view_read_all(const struct backup_view *v);
/* Prints the streams, consumers and messages of each account. */
void backup_view_print(const struct backup_view *v);
