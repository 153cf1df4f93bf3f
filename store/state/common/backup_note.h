/* backup_note.h - what the cluster knows about its backups and the archive of its log. It is part
 * of the state, so that no restart makes a node forget a backup tool that has died. Thread: loop.
 */
#pragma once

#include "store/base/reader.h"
#include "store/base/writer.h"
#include "store/state/state.h"

/* All zero before the first note. Times are wall times. */
struct backup_note {
    log_index archived;  /* An entry that the archive has durably. */
    int64_t archived_ns; /* The archive has every change up to this time. */
    int64_t backup_ns;   /* The time of the last backup. */
    int64_t interval_ns; /* The time between the last two backups. */
    int64_t period_ns;   /* The interval of the schedule that the backups follow; 0: unknown. */
};

const struct backup_note *backup_note_of(const struct state *s);
/* As bytes, the note is its members as u64, or nothing before the first note. */
void backup_note_save(const struct backup_note *n, struct writer *w);
void backup_note_load(struct backup_note *n, struct reader *r);
