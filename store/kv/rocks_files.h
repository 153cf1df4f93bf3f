/* rocks_files.h - the file system below RocksDB. Its writes wait while the disk is full
 * (rocks_room.h), its reads notice a truncated table, and it accepts network and FUSE file systems
 * that lack some calls. */
#pragma once

#include <rocksdb/c.h>

#ifdef __cplusplus
extern "C" {
#endif

void rocks_files_use(rocksdb_options_t *options);

#ifdef __cplusplus
}

#include <rocksdb/file_system.h>

/* Returns the file system, for another one to wrap. It lives as long as the process. */
std::shared_ptr<rocksdb::FileSystem> rocks_files();
#endif
