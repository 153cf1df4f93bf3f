/* rocks_reads.h - notices the failed reads that RocksDB's iterators do not report.
 *
 * Before version 8.7, an iterator that heeds range deletions drops the error of a read in three
 * places: when it enters the next table, when it passes a deleted key, and when it seeks behind a
 * deleted range. It then continues without that level, so rows are missing or outdated.
 *
 * RocksDB's statistics still show such a read. A block that is not in the cache counts as a miss,
 * and as an addition once it has been read and verified. A table that cannot be opened is counted
 * too. Thread: any; each thread has its own count. */
#pragma once

#include <rocksdb/c.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

void rocks_reads_count(rocksdb_options_t *options);
/* Returns a number that changes if a read of this thread fails. The read must fill the cache. */
uint64_t rocks_reads_failed(void);

#ifdef __cplusplus
}
#endif
