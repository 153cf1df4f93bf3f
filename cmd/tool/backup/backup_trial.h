/* backup_trial.h - proves that a backup restores, without a server.
 *
 * The trial makes the records that `gannet restore` would send, in the same order, and applies them
 * to an empty state machine in a temporary directory. Messages are read and pass the checks of a
 * restore but are not stored, so the trial needs next to no disk space. */
#pragma once

#include "cmd/tool/backup/backup_view.h"

/* Tries every stream, and prints the reason for each that fails.
 * Errors: E_CORRUPT if a stream is damaged, else E_DENIED if one would be refused; E_IO. */
NODISCARD int backup_trial_run(const struct backup_view *v);
