/* store.h - the messages of all streams, and rows of state, on RocksDB as store.md describes.
 *
 * What is applied lives in memory (tail, dirty pages) until a state flush makes it durable as of one
 * Raft index; after a crash the log replays from there. A store_stream behaves like one JetStream
 * stream's file: append, remove, look up by sequence or subject, count. It knows nothing of limits,
 * consumers or time: store/state/ does. Outcomes never depend on what is resident or where it lies.
 *
 * Thread: loop. A call that needs data from disk blocks for it, unless its cursor is patient. Apply
 * asks store_ready_* first and waits (store.md 4, rule 8). */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "store/base/env.h"
#include "store/base/levels.h"
#include "store/base/list.h"
#include "store/base/slice.h"
#include "store/base/units.h"
#include "store/blocks/filter_set.h"
#include "store/kv/kv.h"

struct block_cache;
struct cached_block;
struct seq_set;
struct store;
struct store_stream;
struct store_walk;

struct store_options {
    struct env *env;
    struct kv *kv;               /* opened by the caller; closed by store_close, also when opening fails */
    uint64_t budget_bytes;       /* pages, tail, caches */
    uint64_t flush_bytes;        /* log bytes after which a state flush is due; default 128 MiB */
    void (*ready)(void *ctx);    /* store_reading is over; must not call the store. May be NULL */
    /* Makes the log durable up to the running flush, if the caller defers its syncs (store.md rule
     * 4). The store's worker calls it. May be NULL. */
    void (*sync_log)(void *ctx);
    void *ctx;
};

/* What the store is at, from its durable meta row; all zero when it is new. */
struct store_at {
    log_index index;
    log_term term;
};

/* E_CORRUPT, E_IO, E_VERSION: with a line in the log that names the place. */
NODISCARD int store_open(const struct store_options *o, struct store **out, struct store_at *at);
void store_close(struct store *s); /* no flush: a crash and a close are the same to the format */
/* Allows the formats of feature level 4, and converts older streams in the background. Call it when
 * the state's level reaches LEVEL_INDEXED, at start-up too: older versions can't open the store afterwards. */
void store_upgrade(struct store *s);

/* ---- flush ----
 * Starts a state flush at (index, term), which must be what was applied last. `collect` is called before
 * this returns; it calls store_put/store_del for every row that changed since the last flush. done runs
 * on the loop when all of it is durable. Only one flush at a time: E_BUSY. The caller guarantees that its
 * own log is durable to index (store.md rule 4). */
NODISCARD int store_flush(struct store *s, struct store_at at, void (*collect)(void *ctx),
                          void (*done)(void *ctx, struct store_at at), void *ctx);
/* Rows of store/state/: keys begin with a..z. */
void store_put(struct store *s, struct text key, struct text value);
void store_del(struct store *s, struct text key);
/* Deletes the rows in [from, until), but not those that the flush puts afterwards. */
void store_del_range(struct store *s, struct text from, struct text until);
/* True when a flush should start soon: bytes applied since the last one, or dirty pages. */
bool store_flush_due(const struct store *s);
/* Also with nothing applied since the last one: a block was repaired or cleaned, or there is more to delete than
 * it did. */
bool store_flush_useful(const struct store *s);
/* Returns true if a flush would delete more than it writes. */
bool store_flush_frees(const struct store *s);
/* About how many bytes the next flush writes. */
uint64_t store_unwritten(const struct store *s);
bool store_busy(const struct store *s); /* memory budget is full: hold publishers back */
/* Returns true while reads are under way that apply should wait for: those of store_ready_*, and of
 * blocks that removals will need. store_options.ready follows. */
bool store_reading(const struct store *s);
/* Counts memory of others against the budget, or with a negative number releases it. */
void store_charge(struct store *s, int64_t bytes);
/* Returns false if charging that many more bytes would take over half of the page cache. */
bool store_charge_fits(const struct store *s, uint64_t bytes);
/* Told after each applied entry, for store_flush_due. */
void store_applied(struct store *s, struct store_at at, uint64_t entry_bytes);

/* ---- one stream ---- */
struct store_msg {
    stream_seq seq;
    int64_t time_ns;
    struct text subject, header, body; /* borrowed; from a read: valid until the cursor moves or the next
                                          call that changes the stream */
};
/* A message without its payload. Large messages have this in the block map. */
struct store_head {
    stream_seq seq;
    struct text subject; /* Borrowed, as in store_msg. */
    uint32_t bytes;      /* As store_msg_bytes. */
};
struct store_counts {
    uint64_t msgs, bytes; /* bytes: JetStream's accounting, 22 + subject + (header ? 4 + header : 0) + body + 8 */
    stream_seq first, last; /* empty: first = last + 1; never used: first = 1 (or first_seq), last = first - 1 */
    int64_t first_ns, last_ns; /* 0: none */
    uint64_t subjects;
};
/* A subject's messages. */
struct store_subject {
    stream_seq first, last; /* first may be a lower bound when count > history */
    uint64_t count;
    uint32_t last_bytes;
};
/* The waits without progress after which a cursor, a walk or apply reads on the loop. The cache is
 * then too small to keep what was fetched, or the read fails. */
#define STORE_READ_TRIES 16
/* Keeps the block it read last: sequential reads decode once. Zero-initialise; store_cursor_close at the end. */
struct store_cursor {
    struct store_stream *of; /* NULL until it has used a block or a summary. */
    /* The memory that the last result borrows from. */
    struct block_cache *cache;
    struct cached_block *block;
    struct slice summary;
    /* Set by its owner: where a block or page would have to be read from disk, the call says E_BUSY instead,
     * and threads read it and some that follow. To be tried again when `waits` is loaded
     * (store_on_loaded), or anything when that is 0. Never in apply, which can't wait. After some
     * tries in vain (the cache is small) it is read at once. */
    bool patient;
    uint8_t tries;
    uint64_t waits;
    stream_seq upto; /* store_last, E_BUSY: what it looks for isn't above; to go on from there */
};

uint64_t store_msg_bytes(const struct store_msg *m);

/* Creates a stream's empty store whose first message gets `first`; ids are never reused. history:
 * max_msgs_per_subject (rows list their sequences up to 64); 0: unlimited. */
struct store_stream *store_stream_new(struct store *s, uint32_t account, uint32_t stream, stream_seq first,
                                      uint32_t history);
/* At start-up, for a stream that was flushed before. E_NOTFOUND, E_CORRUPT. */
NODISCARD int store_stream_open(struct store *s, uint32_t account, uint32_t stream, struct store_stream **out);
void store_stream_history(struct store_stream *ss, uint32_t history);
/* Drops all its messages; space comes back in the background. ss is gone. */
void store_stream_delete(struct store_stream *ss);
uint64_t store_subject_count(const struct store_stream *ss);
/* May read the first message, for its time. */
struct store_counts store_stream_counts(const struct store_stream *ss);
/* These two read nothing; first_ns is 0. */
struct store_counts store_stream_totals(const struct store_stream *ss);
uint64_t store_stream_bytes(const struct store_stream *ss);

/* Brings what the next appends of these subjects will touch into the processor's cache, in passes over
 * all of them, so that their misses overlap. Changes nothing, reads nothing from disk. */
#define STORE_PREFETCH_MAX 16
void store_prefetch(struct store_stream *const *streams, const struct text *subjects, size_t count);
/* Appends as seq = last + 1. header and body must lie in owner, which is referenced, not copied. */
stream_seq store_append(struct store_stream *ss, const struct store_msg *m, struct slice owner);
/* Sets last (>= last): sequences that hold no message. An empty stream's first follows. */
void store_skip_to(struct store_stream *ss, stream_seq last);
/* E_NOTFOUND when seq holds no message. Nothing is read when the stream's last look-up or append was of its subject and
 * the row knows its size. A message that can't be read any more ends the node: replicas would differ. */
NODISCARD int store_remove(struct store_stream *ss, stream_seq seq);
/* Is called at the start of store_remove, and may read the stream. */
struct store_watch {
    struct list_node node;
    void (*removing)(struct store_watch *w, stream_seq seq);
};
void store_watch(struct store_stream *ss, struct store_watch *w);
/* Does nothing if the watch has ended, as it does with its stream. */
void store_unwatch(struct store_stream *ss, struct store_watch *w);
size_t store_watch_count(const struct store_stream *ss);
/* Removes all below seq; as fast as whole blocks allow. Unless removed() is NULL, calls it with the
 * sequence and subject of each message. */
uint64_t store_remove_below(struct store_stream *ss, stream_seq seq,
                            void (*removed)(void *ctx, const struct store_msg *m), void *ctx);

/* Where there is no other copy: messages in blocks that can't be read are gone from now on. Reads all of the
 * stream. E_IO: the disk failed, and they may be there; nothing was changed. */
NODISCARD int store_forgo_damaged(struct store_stream *ss, uint64_t *gone);

/* Blocks that were read for patient cursors, or couldn't be, are told one by one. */
void store_on_loaded(struct store *s, void (*loaded)(void *ctx, uint64_t block), void *ctx);
void store_cursor_close(struct store_cursor *c);
/* Closes a cursor that its owner leaves open for later, if cursors hold more blocks than the cache may. */
void store_cursor_rest(struct store_cursor *c);
/* Is there a message? Reads no block. */
bool store_has(struct store_stream *ss, stream_seq seq);
/* E_NOTFOUND: no message there. E_CORRUPT: damaged; the caller must not answer as if it were absent. */
NODISCARD int store_get(struct store_stream *ss, stream_seq seq, struct store_cursor *c, struct store_msg *out);
NODISCARD int store_peek(struct store_stream *ss, stream_seq seq, struct store_cursor *c, struct store_head *out);
/* The first message at or after `from` that matches one of the filters (count 0: any). Blocks whose
 * summary can't match are skipped. On 0, *from is the sequence behind it. Stops with E_AGAIN after examining
 * scan_max messages, *from then says where to go on; E_NOTFOUND at the end. */
NODISCARD int store_next(struct store_stream *ss, stream_seq *from, const struct text *filters, size_t count,
                         uint32_t scan_max, struct store_cursor *c, struct store_msg *out);
/* As store_next, for prepared filters. */
NODISCARD int store_next_of(struct store_stream *ss, stream_seq *from, const struct filter_set *filters,
                            uint32_t scan_max, struct store_cursor *c, struct store_msg *out);
NODISCARD int store_next_head(struct store_stream *ss, stream_seq *from, const struct filter_set *filters,
                              uint32_t scan_max, struct store_cursor *c, struct store_head *out);
/* Finds the newest message that matches the filter. Errors: E_NOTFOUND, E_CORRUPT. */
NODISCARD int store_last_seq(struct store_stream *ss, struct text filter, stream_seq *out);
/* The newest message at or before `upto` (0: no bound) whose subject matches the filter. With a
 * patient cursor a long search returns E_AGAIN, and the next call continues it. */
NODISCARD int store_last(struct store_stream *ss, struct text filter, stream_seq upto, struct store_cursor *c,
                         struct store_msg *out);
/* The first sequence whose time is >= ns; last + 1 when none. E_CORRUPT: a block is damaged. */
NODISCARD int store_seq_at(struct store_stream *ss, int64_t ns, stream_seq *out);
/* E_NOTFOUND: no message with that literal subject. */
NODISCARD int store_subject_get(struct store_stream *ss, struct text subject, struct store_subject *out);
/* The oldest message of a literal subject, exact. E_NOTFOUND. */
NODISCARD int store_subject_first(struct store_stream *ss, struct text subject, stream_seq *out);
/* A position among the subjects that match one of the filters (count 0: all). Copies the filters. */
struct store_walk *store_walk_new(const struct text *filters, size_t count);
/* Makes the walk return E_BUSY instead of reading on the loop; store_on_loaded reports block 0. */
void store_walk_patient(struct store_walk *walk);
void store_walk_free(struct store_walk *walk);
/* Visits the next `pages` pages, of up to 64 subjects each. The stream may change between calls.
 * Returns 0 at the end, otherwise E_AGAIN or E_BUSY. */
NODISCARD int store_subjects(struct store_stream *ss, struct store_walk *walk, uint32_t pages,
                             void (*each)(void *ctx, struct text subject, const struct store_subject *row),
                             void *ctx);
/* The same, adding each subject's newest message at or before `upto`. A subject is left out if
 * newer messages have arrived and its row doesn't list the older one. */
NODISCARD int store_subjects_upto(struct store_stream *ss,
                                  struct store_walk *walk,
                                  stream_seq upto,
                                  uint32_t pages,
                                  struct seq_set *out);
/* Returns true if a walk that starts now gives each subject once and, for a single filter, all subjects
 * of one call sort after those of the calls before. Differs between replicas. */
bool store_subjects_ordered(const struct store_stream *ss);
/* Messages at or after `from` that match one of the filters (count 0: any; they may overlap).
 * E_CORRUPT: a block that had to be read is damaged. When more than `most` sequences might have to
 * be read, they are left to be counted by store_count_span, bit by bit, and *rest says which (else
 * none): above `from` what matches in them is missing in *out, below it is too much. Every replica
 * is left the same. */
struct store_span {
    stream_seq from, to; /* which isn't part of it */
};
NODISCARD int store_count_some(struct store_stream *ss, stream_seq from, const struct text *filters, size_t count,
                               uint64_t most, uint64_t *out, struct store_span *rest);
NODISCARD int store_count_span(struct store_stream *ss, struct store_span span, const struct text *filters,
                               size_t count, uint64_t *out);
/* How many sequences may be counted so in one turn of the loop: fewer where messages are large. The same on every
 * replica. */
uint64_t store_count_part(const struct store_stream *ss);
/* Sequences missing between first and last: how many; each is called for all of them, or for none
 * when they are more than a million. */
uint64_t store_deleted(struct store_stream *ss, void (*each)(void *ctx, stream_seq seq), void *ctx);

/* The loop's work since the store was opened. Tests compare differences. */
struct store_work {
    uint64_t rows;       /* Subject rows and messages examined. */
    uint64_t pages;      /* Subject pages visited. */
    uint64_t blocks;     /* Blocks that cursors entered. */
    uint64_t bytes;      /* Their size. */
    uint64_t prepared;   /* Blocks and parts of large surveys that were prepared for apply. */
    uint64_t loop_reads; /* Reads of RocksDB that blocked the loop. */
};
struct store_work store_work(const struct store *s);

/* Figures for monitoring. */
struct store_stats {
    uint64_t budget_bytes, memory_bytes, disk_bytes, live_bytes, page_bytes;
    uint64_t flushes, blocks_written, blocks_cleaned;
};
struct store_stats store_stats(const struct store *s);
