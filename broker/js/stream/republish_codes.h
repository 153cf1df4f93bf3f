/* republish_codes.h - log codes of republishing; see store/base/logger_codes.h. */
#pragma once

#include "store/base/logger_codes.h"

/* clang-format off */
LOGGER_CODE(REPUBLISH_LOOP, "REPUBLISH-LOOP",
    "A message has been republished six times, and has returned to a stream that it passed before. That stream stores it, but does not republish it again.",
    "Change the `republish` settings that lead back to this stream. The message's `Nats-Stream` headers list the streams that it has passed.");
/* clang-format on */
