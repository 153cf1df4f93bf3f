/* apply_ready.h - starts the disk reads that the next commands need, so that apply can wait for
 * them while the loop serves clients. It changes no outcome. Thread: loop. */
#pragma once

#include "store/state/state.h"

/* Returns how many of the first commands can run without reading the disk. It returns 0 if reads
 * were started: store_reading is true until they finish. */
unsigned apply_ready(struct state *s, struct reader commands);
