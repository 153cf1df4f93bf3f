/* follow_events.h - the deletes and purges of streams in a log archive.
 *
 * A command names its stream by an id, so the files also hold the names that the node has sent.
 * The payload of ARCHIVED_NAME is u32 id, text16 account and text16 name. That of ARCHIVED_DELETE
 * and ARCHIVED_PURGE is u32 id and text16 filter. */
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
/* Prints a line for each of them, oldest first. */
NODISCARD int follow_events_print(struct log_archive *a);
