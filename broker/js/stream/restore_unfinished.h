/* restore_unfinished.h - deletes the stream of a restore that has failed, or whose node is down.
 * Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

/* Proposes the deletion. `from` is the restore's client, or NULL. */
void restore_unfinished_delete(struct engine *e, uint32_t stream, const struct sender *from);
/* Tells the leader through the log that this node is still restoring the stream. */
void restore_unfinished_report(struct engine *e, uint32_t stream);
/* On the leader, deletes the unfinished streams on which no node has reported for some time. */
void restore_unfinished_sweep(struct engine *e,
                              bool (*runs_here)(struct engine *e, uint32_t stream));
