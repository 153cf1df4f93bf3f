/* log_deferred.h - syncs the log some time after its writes, for a node that runs alone.
 *
 * With log_options.deferred_sync_ns, a batch of commands is announced when the kernel has it, and a
 * worker syncs the file later. Other records, and the change to a new segment, are synced at once.
 * So only the newest segment can have unsynced batches, and a power cut may leave any of their
 * sectors. The log then ends before the first batch that is incomplete.
 *
 * The file `synced` tells the loader that this is no corruption. It exists from before the first
 * unsynced write until a clean stop or the next start, and names a batch that is known to be
 * durable. It is updated after each sync and not synced itself, so its number may be an older one.
 *
 *   u64 batch number   u64 XXH3 of those 8 bytes
 *
 * Thread: loop. */
#pragma once

#include "store/base/check.h"
#include "store/base/env.h"

struct log;
struct segment;

/* How far the log is written, or is being synced. */
struct log_deferred_mark {
    uint64_t batch;
    uint32_t keep_seq; /* The segments below it are free once the batch is durable. */
};

struct log_deferred {
    bool found;           /* The loader found the file `synced`. */
    uint64_t found_batch; /* Its number; 0 if it is unreadable. */
    bool running;         /* This process defers its syncs. */
    struct log_deferred_mark written, syncing;
    const struct segment *segment; /* The segment of the last written batch. */
    struct env_timer timer;
    bool waiting; /* The timer runs. */
    bool due;     /* Another sync follows the one in flight. */
    struct env_worker *worker;
    struct env_job job;
    char *path; /* The file of the sync in flight; NULL if there is none. */
    struct mono began;
    uint64_t took_ns; /* The worker owns it during a sync. */
};

/* Reads the file `synced` of the log in `dir`, before its segments are scanned. Blocks. */
NODISCARD int log_deferred_load(struct env *env, const char *dir, struct log_deferred *d);
/* Returns true if a power cut may have damaged this batch of the log that is being read. */
bool log_deferred_unproven(const struct log_deferred *d, uint64_t batch);
/* Writes or deletes the file `synced`, after the loader has made the log durable. Blocks. */
NODISCARD int log_deferred_start(struct log *l);
/* Notes that the writer has finished its batch. */
void log_deferred_written(struct log *l);
/* Syncs the log. The writer must have stopped. Blocks. */
void log_deferred_stop(struct log *l);
