/* segments.h - runs of block numbers between two flushes of KV_DATA, each a file that is deleted
 * whole once nothing in it lives. Thread: loop. Source: store.md 1.3. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "store/kv/kv.h"
#include "store/kv/values.h"

struct segment {
    uint64_t id;          /* counted up; row = id / VALUES_SEGMENTS */
    uint64_t first, last; /* block numbers; last of the open one: UINT64_MAX */
    uint64_t bytes, live_bytes;
    bool dirty;     /* differs from its row */
    bool dying;     /* no durable state refers to it: its file may go */
    bool gone;      /* its file is deleted; it leaves the table with the next flush */
    bool kept;      /* holds damaged blocks: the cleaner passes it by */
    bool emptying;  /* The cleaner has begun to move its blocks. */
    bool outdated;  /* Its file must be replaced, as after a change of key (upkeep/rewrite.c). */
    uint64_t erase_round; /* The round that must delete its file; 0: it holds no erased message. */
    uint64_t moved_bytes; /* Its live bytes when the cleaner last began on it. */
    uint64_t tried; /* state flushes when it was last cleaned: what then still lives must wait */
};

struct segments {
    struct segment *at; /* in order of their numbers; the last one is open */
    size_t count, max;
    uint64_t bytes, live_bytes;
};

void segments_close(struct segments *s);
/* Reads all G rows, then opens a segment at `next`. E_CORRUPT, E_IO. */
NODISCARD int segments_load(struct segments *s, struct kv *kv, uint64_t id_next, uint64_t next);
/* The segment of a block; NULL: unknown. */
struct segment *segments_find(const struct segments *s, uint64_t number);
void segments_add(struct segments *s, uint64_t number, uint64_t bytes);
void segments_sub(struct segments *s, uint64_t number, uint64_t bytes);
/* Blocks from `next` on go into another file. */
void segments_cut(struct segments *s, uint64_t next);
/* Id of the open segment: what meta says a reopened store goes on with. */
uint64_t segments_id_next(const struct segments *s);
/* Rows that changed, into the batch of a state flush. */
void segments_write(struct segments *s, struct kv *kv, struct kv_batch *b);

#define SEGMENTS_RUNS_MAX 16 /* of files to delete at a time: an unlink of 32 MiB takes 7 ms */

/* Runs of segments without living ones between them, each with some dying ones. */
struct segments_runs {
    struct segments_run {
        uint64_t first, last;
        bool dying;
        bool left; /* Some file of the run is still there. */
    } at[SEGMENTS_RUNS_MAX];
    size_t count;
};
/* What has no live bytes in the state that a flush is about to write may go once that is durable.
 * Marks those segments, and returns the first runs of them. */
struct segments_runs segments_condemn(struct segments *s);
/* Deletes the files of the runs. Thread: store writer. */
NODISCARD int segments_delete(struct kv *kv, struct segments_runs *runs);
/* Notes which runs have no files left. */
void segments_gone(struct segments *s, const struct segments_runs *runs);
