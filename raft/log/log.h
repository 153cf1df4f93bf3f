/* log.h - the Raft log on disk, with term and vote; group commit on a thread of its own.
 * Formats: raft/FORMATS.md. Design 3.2; raft.md 3.1 (our log index), 2.1 (HOLD).
 *
 * Happy path: log_append queues; while a write is in flight the next batch gathers; one batch is
 * one write and one sync; then on_durable. Batch n is written only when n - 1 is durable. Votes,
 * truncations and the floor are records in the same order. A failed write or sync is
 * FATAL(EXIT_DISK): never retried. */
#pragma once

#include "store/base/env.h"
#include "store/base/slice.h"
#include "store/base/stats.h"
#include "store/base/units.h"

struct log;

enum log_type { LOG_COMMAND = 1, LOG_BARRIER = 2, LOG_CHANGE = 3 }; /* libraft's numbers */

struct log_vote {
    log_term term;
    node_id vote; /* 0: none in this term */
};
struct log_options {
    struct env *env;
    const char *dir;
    uint64_t identity; /* cluster and node: pages of another log are foreign, never read as ours */
    uint32_t group;    /* 0 */
    uint64_t cache_bytes;   /* payloads kept in memory; default 32 MiB */
    uint64_t segment_bytes; /* default 16 MiB, less on a volume below 4 GiB */
    /* Unless it is 0, entries count as durable when the kernel has them, and are synced so much
     * later (log_deferred.h). Only for a group of one. */
    uint64_t deferred_sync_ns;
    /* Everything up to index is durable. On the loop, in order. */
    void (*on_durable)(void *ctx, log_index index);
    /* All votes stored up to this number are durable. */
    void (*on_vote_durable)(void *ctx, uint64_t number);
    /* A batch is about to be written, or is durable and about to be announced. May be NULL. */
    void (*on_write)(void *ctx, bool finished);
    void *ctx;
};

/* Loads. A torn tail (never acknowledged) is cut; anything else that is bad is E_CORRUPT, with a
 * line that names file and offset, and nothing is changed. E_FOREIGN: another node's log. */
NODISCARD int log_open(const struct log_options *o, struct log **out);
/* Waits for the write in flight; no callbacks afterwards. */
void log_close(struct log *l);

log_index log_first(const struct log *l); /* first retained; last + 1 when empty */
log_index log_last(const struct log *l);  /* appended, maybe not durable yet */
log_index log_durable(const struct log *l);
log_term log_term_at(const struct log *l,
                     log_index i); /* 0: not in the log (the entry before first is known too) */
enum log_type log_type_at(const struct log *l, log_index i);
uint32_t log_bytes_at(const struct log *l, log_index i);
struct log_vote log_vote(const struct log *l);
uint64_t log_total_bytes(const struct log *l); /* of retained entries, before they are packed */
/* Returns the durations, in ns, of writing and syncing one batch. */
const struct stats_histogram *log_sync_times(const struct log *l);
/* Returns the age of the deferred sync in flight; 0 if there is none. */
uint64_t log_syncing_ns(const struct log *l);
/* Returns the file whose sync makes entry i and all before it safe from a power cut; NULL if they
 * are safe. The entry must have been announced. The path is valid until the log changes. */
const char *log_unsynced_file(const struct log *l, log_index i);
/* Syncs such a file, even after the log was closed. A failure ends the process. Thread: any. */
void log_sync_file(struct env *env, const char *path);
bool log_idle(const struct log *l);            /* nothing queued or in flight */

/* Appends at last + 1; takes over the reference of payload. */
void log_append(struct log *l, log_term term, enum log_type type, struct slice payload);
/* Drops [from, last]: a conflicting suffix. from >= log_first. The record goes before the entries
 * that follow; a crash in between leaves the log at from - 1, and log_durable is lowered at once.
 */
void log_truncate(struct log *l, log_index from);
/* Stores term and vote; the number returned is what on_vote_durable tells. */
uint64_t log_vote_store(struct log *l, struct log_vote v);
/* The disk has no room for another segment, and at most half of the last one is left. */
bool log_full(const struct log *l);
/* Full, and too little is left for the next batch. */
bool log_stuck(const struct log *l);
/* Everything below `first` (<= last + 1) may go: recorded durably, then space is reused. */
void log_trim(struct log *l, log_index first);
/* Marks all present files to be deleted instead of reused, and soon continues in a new one. The
 * caller then trims the log for as long as log_discarded says so. */
void log_discard(struct log *l);
/* Returns true if entry i must be trimmed before a discarded file can be deleted. */
bool log_discarded(const struct log *l, log_index i);
/* Returns true while a discarded file exists. The directory is not synced after the last one. */
bool log_discarding(const struct log *l);
/* Empties the log: the next entry is index + 1, whose predecessor has `term` (a checkpoint was
 * adopted). Term and vote stay. config: its config_* are the configuration as of index; NULL: the
 * one known stays. */
struct log_facts;
void log_reset(struct log *l, log_index index, log_term term, const struct log_facts *config);

/* The payload of (i, term) by reference, if it is cached or pending; barriers and configurations
 * always are. E_NOTFOUND: no such entry; E_AGAIN: on disk, use log_read. */
NODISCARD int log_get(struct log *l, log_index i, log_term term, struct slice *out);
/* Releases the cached payloads up to `last`, as far as they are durable. */
void log_uncache(struct log *l, log_index last);
/* Reads from disk on the pool; done on the loop once. rc 0: payload is the caller's. E_NOTFOUND:
 * gone meanwhile. Damaged and still current: FATAL(EXIT_CORRUPT) until repair from peers is there.
 */
struct log_read {
    struct env_job job;
    struct log *log;
    log_index index;
    log_term term;
    void (*done)(struct log_read *, int rc, struct slice payload);
    void *impl;
};
void log_read(struct log *l, struct log_read *r);
/* Verifies so many bytes of entries a second from now on. Call it only once. */
void log_scrub_start(struct log *l, uint64_t bytes_per_second);

/* Small durable facts beside term and vote (two slots, checksummed), read at open. */
struct log_facts {
    uint64_t boots;         /* process starts: this process's incarnation as an origin */
    uint64_t incarnation;   /* of the disk: part of the Raft id */
    log_index config_index; /* newest configuration entry below log_first; log_trim moves it */
    uint8_t config[512];    /* its bytes */
    uint32_t config_bytes;
};
const struct log_facts *log_facts(const struct log *l);
/* Lends the newest configuration at or below index, which is at most log_last, and sets *at to its
 * entry. It is empty if there is none. */
struct text log_config_at(const struct log *l, log_index index, log_index *at);
/* Blocking; only during start-up, and while the log is idle. boots is the caller's to raise. */
NODISCARD int log_facts_store(struct log *l, const struct log_facts *f);
