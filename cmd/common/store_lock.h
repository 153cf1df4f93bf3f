/* store_lock.h - keeps a second node or a tool away from a store that is in use.
 *
 * RocksDB's own lock comes too late: a start may rewrite the key file before it, and RocksDB
 * renames and deletes its own log files even if it then fails to get the lock. */
#pragma once

#include <stdbool.h>

/* Locks a node's `jetstream` folder until the process exits or restarts. Returns false if another
 * process has the lock. A folder that cannot be opened or locked counts as free. */
bool store_lock_take(const char *dir);
/* Returns true if another process has opened the folder's database. Nodes before version 0.3.0
 * hold only this lock. */
bool store_lock_database_open(const char *dir);
