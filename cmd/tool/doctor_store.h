/* doctor_store.h - examines the store of a stopped node without changing any of its files. */
#pragma once

#include "store/base/writer.h"

/* Appends the members "status", "findings" and "scope" as a JSON object to `answer`. Blocks.
 * Returns false after printing to stderr why the store cannot be examined. */
bool doctor_store_examine(const char *store_dir, const char *key_file, struct writer *answer);
