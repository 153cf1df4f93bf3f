/* program.h - runs the server, from its settings to its exit status. */
#pragma once

struct flags;
struct ocis;

/* Serves until a signal stops it. ocis: the settings of `gannet server`, or NULL.
 * Returns the exit status: 0, EXIT_USAGE, or one by reason (store/base/check.h). */
int program_run(const struct flags *f, struct ocis *ocis);
