/* backup_note.c - see backup_note.h. */
#include "store/state/common/backup_note.h"

#include "store/state/common/state_types.h"

/* clang-format off */
static const struct wire_field *const note_fields = WIRE_LIST(
    WIRE(U64, backup_note, archived), WIRE(U64, backup_note, archived_ns), WIRE(U64, backup_note, backup_ns),
    WIRE(U64, backup_note, interval_ns), WIRE(U64, backup_note, period_ns));
/* clang-format on */

const struct backup_note *backup_note_of(const struct state *s)
{
    return &s->backups;
}

/* Two similar intervals in a row are a schedule. A backup by hand in between leaves the period as
 * it is, and a longer interval always counts. */
static void note_backup(struct backup_note *n, int64_t time_ns)
{
    int64_t interval_ns = n->backup_ns != 0 && time_ns > n->backup_ns ? time_ns - n->backup_ns : 0;
    int64_t longer_ns = interval_ns > n->interval_ns ? interval_ns : n->interval_ns;
    int64_t shorter_ns = interval_ns > n->interval_ns ? n->interval_ns : interval_ns;
    bool hours = interval_ns >= 3600 * (int64_t)NS_PER_S;
    if (shorter_ns != 0 && longer_ns - shorter_ns <= longer_ns / 4) {
        n->period_ns = longer_ns;
    } else if (interval_ns > n->period_ns && (n->period_ns != 0 || hours)) {
        n->period_ns = interval_ns;
    }
    n->interval_ns = interval_ns;
    n->backup_ns = time_ns;
}

void backup_note_apply(struct apply *a, struct command_backup_note *c)
{
    struct backup_note *n = &a->state->backups;
    if (c->time_ns <= 0) return;
    if (c->archived == 0) {
        note_backup(n, c->time_ns);
    } else {
        n->archived = c->archived;
        n->archived_ns = c->time_ns;
    }
}

void backup_note_save(const struct backup_note *n, struct writer *w)
{
    if (n->archived != 0 || n->backup_ns != 0) wire_put(w, note_fields, n);
}

void backup_note_load(struct backup_note *n, struct reader *r)
{
    if (reader_left(r) != 0) wire_get(r, note_fields, n);
}
