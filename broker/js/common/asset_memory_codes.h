/* asset_memory_codes.h - log codes of asset_memory.c; see store/base/logger_codes.h. */
#pragma once

#include "store/base/logger_codes.h"

/* clang-format off */
LOGGER_CODE(ASSET_MEMORY, "ASSET-MEMORY",
    "The streams and consumers of an account have reached its share of this node's memory. New ones get error 10028; the existing ones keep working.",
    "Delete the streams and consumers that the account does not need, or raise `jetstream.memory_budget`.");
/* clang-format on */
