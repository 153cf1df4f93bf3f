/* store_types.h - what the files of this folder share behind store.h: the store and one stream of
 * it. */
#pragma once

#include "store/base/rewinds.h"
#include "store/base/scheduler.h"
#include "store/blocks/block_cache.h"
#include "store/blocks/block_fetch.h"
#include "store/blocks/block_map.h"
#include "store/blocks/segments.h"
#include "store/blocks/tail.h"
#include "store/cache/page_fetch.h"
#include "store/cache/pages.h"
#include "store/cache/row_cache.h"
#include "store/store.h"
#include "store/subjects/subjects.h"
#include "store/upkeep/damage.h"
#include "store/upkeep/upkeep_space.h"

struct flush;
struct checkpoint;
struct scrub;
struct cleaner;
struct release_read;
struct rewrite;
struct store_writer;
struct upgrade_step;
struct row_survey;

struct store {
    struct env *env;
    struct kv *kv;
    struct env_worker *worker;
    uint64_t flush_bytes, segment_bytes, queue_bytes_max;
    struct store_at at;      /* applied last */
    struct store_at durable; /* of the last state flush */
    void (*sync_log)(void *ctx); /* See store_options. */
    void *ctx;
    uint64_t log_at;     /* bytes applied since open: ages what refers to entries */
    uint64_t flushed_at; /* log_at of the last state flush */
    uint64_t state_bytes; /* On disk, as of the last state flush. */
    uint64_t hash_seed;
    uint64_t block_next;
    uint64_t segment_fill; /* bytes sealed into the open segment */
    struct pages pages;
    struct tail tail;
    struct segments segments;
    struct block_cache blocks;
    struct block_fetches fetches;
    struct page_fetches page_fetches;
    struct row_cache rows;
    struct damages damages; /* blocks that can't be read */
    struct list streams;
    struct map by_id;          /* the same, by account << 32 | stream */
    struct list dirty_streams; /* counters differ from their row */
    bool more_files;           /* to delete than the last flush did */
    struct list zombies;       /* deleted; their blocks are given back bit by bit */
    struct list gone;          /* given back: their rows go with the next flush */
    struct list buried;        /* the flush in progress deletes their rows */
    struct list writing;       /* jobs of store_writer.c on their way */
    uint64_t writing_bytes;
    struct store_writer *writer;   /* the worker's */
    void (*written)(struct store *s); /* Called when the writer has finished a job. */
    struct flush *flush;           /* NULL: none in progress */
    struct cleaner *cleaner;       /* NULL: idle */
    struct rewrite *rewrite;
    struct upkeep_budget space;
    struct checkpoint *checkpoint; /* NULL: none in progress */
    struct scrub *scrub;           /* NULL: never started */
    uint64_t flushes, blocks_written, blocks_cleaned;
    uint64_t budget_bytes;
    struct store_work work;
    bool upgraded;                /* The formats of feature level 4 may be written. */
    struct list releasing;        /* Streams with dead block map entries. */
    struct release_read *release; /* The read of a leaf for them; NULL if there is none. */
    struct scheduler_task release_task, thaw_task;
    struct list_node release_item, thaw_item; /* The only item of each task. */
    struct list old_streams;      /* Streams that upgrade.c may still have to convert. */
    struct upgrade_step *upgrade; /* NULL: no step is running. */
};

struct store_stream {
    struct store *store;
    struct key_stream id;
    struct list_node node, dirty, old, releasing;
    stream_seq first, last;
    uint64_t msgs, bytes;
    int64_t last_ns;
    struct rewinds rewinds;
    uint32_t history;
    stream_seq unsummarized; /* Blocks from here on may lack a summary. 0: none does. */
    stream_seq unreleased;   /* Dead block map entries may begin here. 0: there are none. */
    bool deleted;
    stream_seq timed; /* The message whose time is timed_ns: a first one, found when asked for. */
    int64_t timed_ns;
    struct block_map map;
    struct subjects subjects;
    struct subject_hint hint;
    struct row_survey *surveys; /* See subjects/row_survey.h. */
    struct tail_block *open; /* NULL: no message since the last was sealed */
    struct store_cursor own; /* where removals read */
    struct block_window window;
    struct list watches; /* Of struct store_watch. */
    size_t watch_count;
};

/* Brings memory back to its limits. Only where nobody holds a pointer to a page or a block. */
void store_trim(struct store *s);

/* The stream's counters differ from their row. */
static inline void store_dirty(struct store_stream *ss)
{
    if (!ss->deleted && !list_linked(&ss->dirty))
        list_push_back(&ss->store->dirty_streams, &ss->dirty);
}

static inline uint64_t store_stream_number(struct key_stream id)
{
    return (uint64_t)id.account << 32 | id.stream;
}
/* Returns NULL if the stream was deleted. */
static inline struct store_stream *store_stream_by_id(const struct store *s, struct key_stream id)
{
    return map_get_u64(&s->by_id, store_stream_number(id));
}
