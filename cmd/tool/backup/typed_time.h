/* typed_time.h - reads a time as a person types or pastes it:
 *
 *   2027-01-02T03:04:05.678Z      RFC 3339; a space may replace the T, and seconds are optional
 *   2027-01-02 03:04 +0100        also UTC, an abbreviation such as CET, or Europe/Berlin
 *   [7] 2027/01/02 03:04:05.678   Gannet's log, in this machine's zone unless one follows
 *   Jan 02 03:04:05               the journal, in the same zone and the last twelve months
 *   20270102T030405.678Z          the name of a backup
 *   10m ago
 *
 * The rest of a pasted line is ignored. */
#pragma once

#include <stdint.h>

#include "store/base/arena.h"

/* Returns NULL, or why the text names no single instant. */
const char *typed_time_read(const char *text, int64_t now_ns, int64_t *ns);
/* Returns the time in RFC 3339, with all its digits. */
const char *typed_time_text(struct arena *a, int64_t ns);
