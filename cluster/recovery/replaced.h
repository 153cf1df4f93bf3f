/* replaced.h - the intact stores that gave way to another history. Nothing deletes them.
 *
 * Each lies in `jetstream/replaced-<time>`, which is a store folder of its own: it holds a
 * `jetstream` with log, state and keys, so every tool reads it. The file `log/lacking` in it has
 * the number of its log entries that the cluster may lack, in decimal.
 * The calls block. Thread: any. */
#pragma once

#include "cluster/recovery/quarantine.h"

#define REPLACED_UNKNOWN UINT32_MAX /* A number of entries, or a sum that has reached it. */

struct replaced_figures {
    uint64_t stores, lacking;
};

/* Leaves marks that make the next start call replaced_move. */
NODISCARD int replaced_mark(struct quarantine *q, uint64_t lacking);
/* Moves the whole store, none of which may be open. It can be repeated after a crash. */
NODISCARD int replaced_move(struct quarantine *q);
struct replaced_figures replaced_figures(const struct quarantine *q);
/* Returns false unless the store itself is a replaced one. */
bool replaced_lacking(const struct quarantine *q, uint64_t *lacking);
