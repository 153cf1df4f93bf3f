/* asset_memory.h - one budget for the memory that streams and consumers take by existing.
 *
 * As with the connections' budget (broker/client/buffers.h), an account may take three quarters of
 * what the other accounts leave. The node that receives a request decides. Apply never refuses, so
 * whatever is stored opens, and counts. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

void asset_memory_init(struct engine *e);
/* These estimate the memory of a stream or consumer from its config. */
uint64_t asset_memory_of_stream(const struct stream_config *config);
uint64_t asset_memory_of_consumer(const struct consumer_config *config);
/* Returns the size of the budget. */
uint64_t asset_memory_budget(const struct engine *e);

/* Counts `bytes` for the account in place of *counted, and stores them there. */
void asset_memory_count(struct engine *e, struct js_account *ja, uint64_t *counted, uint64_t bytes);
/* The same for a request that changes an asset of `before` bytes (0: a new one) to `after` bytes:
 * it counts the growth. Returns false, and counts nothing, if that exceeds the account's share. */
NODISCARD bool
asset_memory_reserve(struct js_account *ja, uint64_t *reserved, uint64_t before, uint64_t after);
