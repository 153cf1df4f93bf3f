/* log_rescue.h - reads the entries of a log that may be corrupt, as far as they are intact.
 *
 * It trusts neither the meta file nor an index, only the checksums of each batch. So damage costs
 * nothing if it lies before the wanted entries. It changes no file. Thread: any; the call blocks.
 */
#pragma once

#include "raft/log/log.h"

struct log_rescued_entry {
    log_term term;
    enum log_type type;
    struct slice payload;
};

struct log_rescue {
    log_index after; /* The caller sets these two: the entry that the wanted ones follow. */
    log_term after_term;
    struct log_rescued_entry *entries;
    size_t count, room;
    log_index seen;     /* The highest index that was read, also behind a gap. */
    log_term seen_term; /* Its term; 0 if that is not known. */
    int unread; /* Why a file or a page, which may hold higher ones, could not be read; or 0. */
};

/* Collects the unbroken run of entries that follows r->after. Only env, dir, identity and group of
 * the options count. Errors: E_KEY, E_VERSION, and those of listing the directory. */
NODISCARD int log_rescue_read(const struct log_options *o, struct log_rescue *r);
void log_rescue_free(struct log_rescue *r);
