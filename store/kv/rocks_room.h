/* rocks_room.h - RocksDB's writes wait where a disk is full, instead of failing. Any thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct env;

/* Returns when a write of `bytes` that found no space should be tried again. *waits starts at 0
 * for each write. rocks_files.cc calls it. */
void rocks_room_wait(uint64_t bytes, bool may_take_reserve, unsigned *waits);
/* Lets writes take space from the store's reserve file before they wait (reserve_file.h). A NULL
 * env ends that. */
void rocks_room_use_reserve(struct env *env, const char *log_dir);
/* For a tool: a write that finds no space is FATAL with EXIT_DISK. */
void rocks_room_never_wait(void);
/* The process is about to end, and only the store is left to close: a write that finds no room ends
 * it at once. The log has what the store couldn't write, as after a crash. */
void rocks_room_end(void);
