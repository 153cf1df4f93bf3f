/* follow_events.h - the deletes and purges of streams in a log archive.
 *
 * A command names its stream by an id, so the files also hold the names that the node has sent.
 * The payload of ARCHIVED_NAME is u32 id, text16 account and text16 name. That of ARCHIVED_DELETE
 * and ARCHIVED_PURGE is u32 id and text16 filter. Since 0.5.0, text16 object may follow: the purge
 * is then the deletion of that object, at the entry of its marker. ARCHIVED_REPLACE has the same
 * payload; if its id is 0, text16 account and text16 name follow. */
#pragma once

#include "cmd/tool/backup/log_archive.h"

/* Appends a record for each name in a node's reply, and returns the highest id, at least `named`.
 */
uint32_t follow_events_put_names(struct writer *w,
                                 struct record_sealer *s,
                                 struct text names,
                                 uint32_t named);
/* Appends a record for each delete and purge in an entry. */
void follow_events_put(struct writer *w, struct record_sealer *s, const struct archived *entry);

struct follow_event {
    size_t file; /* The position of its file in the archive. */
    log_index index;
    int64_t time_ns;
    const char *stream; /* As in "stream S of account A"; NULL if it is not known. */
    const char *text;   /* As in "purge   stream S of account A". */
    bool chunks;        /* It removes only data of objects, and leaves a description or a marker. */
};
typedef void follow_event_taker(void *ctx, const struct follow_event *event);
/* Passes each of them to `take`, oldest first. The archive must be unlocked. */
NODISCARD int follow_events_each(struct log_archive *a, follow_event_taker *take, void *ctx);
