/* json_repair.h - makes JSON readable whose texts Go accepts and jansson does not.
 *
 * Call it where a client's JSON arrives, so that the log gets only JSON that every release reads.
 * Thread: any. */
#pragma once

#include "store/base/arena.h"
#include "store/base/slice.h"

/* Replaces each byte that is not UTF-8, each escaped half of a surrogate pair and each escaped NUL
 * by U+FFFD. Returns `json` itself if it has none of these, and otherwise a copy in the arena. */
struct text json_repair(struct arena *a, struct text json);
