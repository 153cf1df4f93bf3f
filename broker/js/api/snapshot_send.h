/* snapshot_send.h - sends a stream to a client as a backup. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

/* Ends all transfers when the engine stops. */
void snapshot_send_free(struct engine *e);
