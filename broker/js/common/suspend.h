/* suspend.h - decides which background work the engine leaves out, and ends a crash loop.
 *
 * The engine names its current work with crash_note_set. A node that has crashed twice in the same
 * work does not take it up at its next start, and proposes to suspend it on all nodes
 * (store/state/common/suspension.h). Safe mode leaves out all such work. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"
#include "store/base/crash_note.h"

/* Each returns the work of that kind. The consumer or stream must not have been deleted. */
struct work suspend_delivery(const struct js_consumer *jc);
struct work suspend_copy(const struct js_stream *js);
struct work suspend_schedule(const struct js_stream *js);
/* Returns true if this node must not do the work. */
bool suspend_applies(const struct engine *e, struct work w);

void suspend_init(struct engine *e);
/* Proposes the suspensions that this node's crashes call for. Returns true if work has been resumed
 * since the last call. */
bool suspend_tick(struct engine *e);
