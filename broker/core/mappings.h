/* mappings.h - what clients of an account publish under one subject goes out under another: by
 * patterns, the first that matches; among several destinations by weight. Where the weights don't
 * add up to 100, the rest keeps its subject, or is dropped if that subject has a weight of its own.
 * Compiled once, read only afterwards. Thread: loop. Source: NATS subject mapping. */
#pragma once

#include <stdint.h>

#include "broker/account/exports.h"

struct mappings;

/* NULL rows: no mappings. Only destinations without a cluster, or those of `cluster` when it has
 * any of its own, count. E_INVAL: *why. The caller frees. */
NODISCARD int mappings_new(const struct account_mapping *rows,
                           size_t count,
                           const char *cluster,
                           struct mappings **out,
                           const char **why);
void mappings_free(struct mappings *m); /* NULL is harmless */
/* The subject to use: in room, or the same; empty: dropped. percent: a random number below 100. */
struct text mappings_apply(const struct mappings *m,
                           struct text subject,
                           uint32_t percent,
                           char *room,
                           size_t room_bytes);
