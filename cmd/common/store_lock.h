/* store_lock.h - keeps a second node or a tool away from a store that is in use. A program that
 * opens a node's store takes this lock first.
 *
 * RocksDB's own lock comes too late: a start may rewrite the key file before it, and RocksDB
 * renames and deletes its own log files even if it then fails to get the lock. */
#pragma once

#include <stdbool.h>

enum store_lock_mode { STORE_LOCK_READ, STORE_LOCK_WRITE };

/* Locks a node's `jetstream` folder until the process exits or restarts. Readers share the lock.
 * Returns false if another process is in the way. A folder that cannot be opened or locked counts
 * as free. */
bool store_lock_take(const char *dir, enum store_lock_mode mode);
