#include "broker/js/stream/restore_unfinished.h"

#include "broker/js/common/engine_read.h"
#include "broker/js/common/runtime.h"
#include "store/state/stream/backup.h"
#include "store/state/stream/restore_rules.h"

#define ORPHAN_NS (8 * NS_PER_S) /* A node reports on each of its restores once a second. */

/* Proposes RESTORE_ABORT, or RESTORE_RECORDS without any records. */
static void propose_step(struct engine *e, enum restore_step step, uint32_t stream)
{
    struct command_restore c = {
        .step = (uint8_t)step, .stream = stream, .level = LEVEL_RESTORE_AS_STORED};
    entry_put_restore(propose_open(e->o.group, 64), &c);
    propose_close(e->o.group, NULL);
}

/* The sender gets its error before the deletion is applied, so its next request waits for that. */
void restore_unfinished_delete(struct engine *e, uint32_t stream, const struct sender *from)
{
    engine_read_note_write(e, from);
    if (restore_rules_as_stored(e->o.state)) {
        propose_step(e, RESTORE_ABORT, stream);
        return;
    }
    struct command_stream_delete d = {.stream = stream};
    entry_put_stream_delete(propose_open(e->o.group, 64), &d);
    propose_close(e->o.group, NULL);
}

void restore_unfinished_report(struct engine *e, uint32_t stream)
{
    propose_step(e, RESTORE_RECORDS, stream);
}

static bool orphaned(struct engine *e, int64_t since_ns, int64_t now_ns)
{
    if (since_ns == INT64_MAX) return false;
    if (!engine_clustered(e) && since_ns < e->led_since_ns) return true;
    /* No node could report while there was no leader. */
    return env_mono(e->o.env).ns - e->leads_since.ns > ORPHAN_NS &&
           now_ns - state_moved_on(e->o.state, since_ns) > (int64_t)ORPHAN_NS;
}

/* Staged streams wait for each other, so all of them stay while one is being filled. */
static int64_t staged_idle_since(struct engine *e,
                                 bool (*runs_here)(struct engine *e, uint32_t stream))
{
    int64_t latest_ns = 0;
    LIST_FOREACH (struct js_stream, stream, &e->streams, node) {
        const struct stream *s = stream->stream;
        if (!backup_restore_staged(s)) continue;
        int64_t since_ns = runs_here(e, s->id) ? INT64_MAX : backup_restore_idle_since(s);
        if (since_ns > latest_ns) latest_ns = since_ns;
    }
    return latest_ns;
}

void restore_unfinished_sweep(struct engine *e,
                              bool (*runs_here)(struct engine *e, uint32_t stream))
{
    if (!e->leads) return;
    int64_t staged_ns = staged_idle_since(e, runs_here);
    LIST_FOREACH (struct js_stream, stream, &e->streams, node) {
        const struct stream *s = stream->stream;
        if (!stream_restoring(s) || runs_here(e, s->id)) continue;
        int64_t since_ns = backup_restore_staged(s) ? staged_ns : backup_restore_idle_since(s);
        /* A report may be waiting for a slow disk, so only the time of the applied entries counts.
         * A step for no stream advances that time in an idle cluster. */
        if (orphaned(e, since_ns, state_now(e->o.state).ns)) {
            propose_step(e, RESTORE_ABORT, s->id);
        } else if (orphaned(e, since_ns, engine_now(e))) {
            propose_step(e, RESTORE_RECORDS, 0);
        }
    }
}
