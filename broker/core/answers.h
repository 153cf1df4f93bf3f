/* answers.h - the answers that this node gives in place of a subscriber. Thread: loop. */
#pragma once

#include "broker/core/router.h"
#include "store/base/limits.h"

#define ANSWERS_HEADER_BYTES (LIMIT_SUBJECT_BYTES + 64)

/* Returns the 503 for a request that had no subscriber. Its header lies in `room`, which has
 * ANSWERS_HEADER_BYTES. */
struct message answers_no_responders(const struct message *request, char *room);
