/* republish_right.h - a stream republishes for the user who has configured it, so that user's deny
 * list applies. An allow list does not: it says what the user sends itself. Thread: loop. */
#pragma once

#include "broker/account/permissions.h"
#include "broker/js/common/js.h"

#define REPUBLISH_RIGHT_DENIED "the user may not publish to the republish destination"

/* Returns true if the rights, which may be NULL, deny a subject to which the config could
 * republish. `existing` is the stream of that name, or NULL. A republish that it has already may
 * stay. */
bool republish_right_denied(const struct js_account *ja,
                            const struct permissions *rights,
                            const struct stream_config *config,
                            const struct stream *existing);
