/* restore_undo.h - `gannet restore --undo`. */
#pragma once

#include "cmd/tool/backup/restore_job.h"

/* Prints the reason if it fails. */
NODISCARD int restore_undo_run(struct restore_job *j);
