/* restore.h - receives a stream from a backup. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

/* Ends all transfers when the engine stops. */
void restore_free(struct engine *e);
