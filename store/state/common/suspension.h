/* suspension.h - the work that no node does, because it has crashed one twice: the deliveries of a
 * consumer, or the copying or the schedules of a stream. Its data stays as it is. The list is
 * replicated state, and the engine obeys it (broker/js/common/suspend.h). Thread: loop. */
#pragma once

#include "store/base/crash_note.h"
#include "store/state/state.h"

#define SUSPENSION_TEXT_BYTES 1024

struct suspensions {
    struct work *all;
    size_t count, max;
    uint64_t resumes;
    bool changed; /* Since the last flush. */
};

/* Returns how often work was resumed. A crash from before the last time no longer counts. */
uint64_t suspension_resumes(const struct state *s);
/* Returns true if the work is suspended. Its number is ignored. */
bool suspension_has(const struct state *s, struct work w);
/* Visits the suspended work of one stream. *at starts at 0. */
bool suspension_next(const struct stream *s, size_t *at, struct work *out);
/* Writes a phrase that names the work, such as "the schedules of stream S (account A)". Returns
 * false if its stream or consumer does not exist. */
bool suspension_describe(struct state *s, struct work w, char out[SUSPENSION_TEXT_BYTES]);

/* Writes the value of the row, and returns true, if it has changed. */
bool suspension_save(struct state *s, struct writer *w);
NODISCARD int suspension_load(struct state *s, struct text key, struct reader *r);
