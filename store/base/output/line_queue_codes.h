/* line_queue_codes.h - the log code of this folder (store/base/logger_codes.h). */
#pragma once

#include "store/base/logger_codes.h"

/* clang-format off */
LOGGER_CODE(LINES_DROPPED, "LOG-LINES-DROPPED",
    "The program that reads the log stalled, and more than 4 MiB of lines waited. The server dropped the later ones, and went on serving.",
    "Check the journal, the container runtime or the log shipper.");
/* clang-format on */
