/* cleaner.c - one segment, or a run of small ones, after the other, a few MiB at a time:
 *
 *   worker  reads and checks its blocks, and puts those of one stream together
 *   loop    for each one that the map still refers to: what lives of it now becomes a block in the
 * tail, neighbours of one leaf together; its entry replaces theirs at once, in this same turn, and
 * it is queued
 *
 * Since liveness is taken from the map when the entry is replaced, a delete can't fall in between
 * (rule 9). The old blocks are dead then; their segment's file goes with the next state flush. */
#include "store/upkeep/cleaner.h"

#include <stdlib.h>

#include "store/base/array.h"
#include "store/base/bug.h"
#include "store/base/logger.h"
#include "store/kv/data_scan.h"
#include "store/messages/store_stream.h"
#include "store/messages/store_writer.h"
#include "store/upkeep/rewrite.h"

#define READ_BYTES MIB(4)  /* at a time: a turn of the loop moves at most that */
#define STORE_SHARE 2      /* clean when less than 1/2 of the store's bytes live */
#define SEGMENT_PERCENT 60 /* and only segments of which less lives */
#define SHORT_PERCENT 95   /* instead of both, when disk space is short */
#define SEGMENTS_MIN 4     /* below that many segments' bytes there is nothing to gain */
#define SOURCES_MAX 64     /* blocks that become one */
/* Each state flush closes a segment, however little came: under a trickle that is a file of a few
 * KiB every ten seconds. Neighbours are put together when there are so many, and when what comes of
 * it is so many times the largest of them: a byte moves a few times in its life. */
#define MERGE_MIN 8
#define MERGE_GROWTH 4
#define MARKED_MAX 4 /* Marked segments that may be emptied before a flush deletes their files. */

struct read_block {
    uint64_t number;
    struct slice record;
    struct block_view view;
};

struct cleaner {
    struct env_job job;
    struct store *store;
    uint64_t first, last; /* block numbers of what is cleaned */
    uint64_t next;        /* still to read */
    struct read_block *blocks;
    size_t count, max;
    bool reading, damaged;
    /* The block being made. */
    struct tail_block *made;
    stream_seq sources[SOURCES_MAX]; /* first sequences of the entries it replaces */
    size_t source_count;
};

/* ---- on the worker ---- */

static uint64_t read_one(struct cleaner *c, uint64_t number, struct text record)
{
    struct slice copy = slice_copy(record.at, record.bytes);
    struct block_view view;
    if (block_decode(kv_text(copy.at, copy.bytes), &view) != 0) {
        c->damaged = true; /* stays where it is, with its segment, until it is repaired */
        slice_release(&copy);
        return record.bytes;
    }
    ARRAY_ROOM(c->blocks, c->max, c->count + 1, 64);
    c->blocks[c->count++] = (struct read_block){.number = number, .record = copy, .view = view};
    return record.bytes;
}

/* Small blocks of one stream become one only when they come one after the other. */
static int by_stream(const void *a, const void *b)
{
    const struct block_view *x = &((const struct read_block *)a)->view;
    const struct block_view *y = &((const struct read_block *)b)->view;
    if (x->of.account != y->of.account) return x->of.account < y->of.account ? -1 : 1;
    if (x->of.stream != y->of.stream) return x->of.stream < y->of.stream ? -1 : 1;
    return x->first < y->first ? -1 : x->first > y->first;
}

static void job_run(struct env_job *job)
{
    struct cleaner *c = CONTAINER_OF(job, struct cleaner, job);
    struct data_scan d;
    uint64_t bytes = 0;
    data_scan_open(&d, c->store->kv, c->next, c->last + 1);
    while (bytes < READ_BYTES && data_scan_next(&d)) {
        if (d.bad)
            c->damaged = true;
        else
            bytes += read_one(c, d.number, d.record);
    }
    c->next = bytes < READ_BYTES ? c->last + 1 : d.next;
    data_scan_close(&d);
    if (c->count > 1) qsort(c->blocks, c->count, sizeof *c->blocks, by_stream);
}

/* ---- on the loop ---- */

/* Queues the block that was made; its entry takes the place of its sources'. */
static void made_finish(struct cleaner *c)
{
    struct tail_block *b = c->made;
    if (b == NULL) return;
    struct store_stream *ss = b->of;
    c->made = NULL;
    struct map_at at;
    for (size_t i = 1; i < c->source_count; i++) {
        CHECK(block_map_find(ss, c->sources[i], &at));
        block_map_drop(ss, &at);
    }
    CHECK(block_map_find(ss, c->sources[0], &at));
    block_map_replace(ss, &at, store_stream_queue(b));
    c->source_count = 0;
    c->store->blocks_cleaned++;
}

/* May the entry join the block that is being made? It must be the next one of the same leaf: a
 * block lies within one.
 */
static bool
made_takes(const struct cleaner *c, const struct store_stream *ss, const struct map_at *at)
{
    const struct tail_block *b = c->made;
    const struct leaf_entry *e = block_map_entry(at);
    if (b == NULL || b->of != ss || c->source_count == SOURCES_MAX || at->index == 0) return false;
    if (at->leaf->entries[at->index - 1].first != c->sources[c->source_count - 1]) return false;
    if (b->size + e->live_bytes > BLOCK_BYTES || b->live + e->live > BLOCK_MSGS) return false;
    return leaf_entry_last(e) - b->first < BLOCK_SPAN_MAX;
}

/* The entry still refers to the block as read, and what lives of it is in there. */
static bool
entry_fits(const struct store_stream *ss, const struct leaf_entry *e, const struct read_block *r)
{
    if (e->number != r->number) return false;
    uint32_t index, live = 0;
    stream_seq seq = leaf_entry_next(e, ss->first);
    for (; seq != 0; seq = leaf_entry_next(e, seq + 1), live++)
        if (!block_view_find(&r->view, seq, &index)) return false;
    return live == e->live;
}

static stream_seq next_moved(const struct leaf_entry *e, stream_seq seq)
{
    if (!BUG(STORE_CLEANER_UNCONDITIONAL)) return leaf_entry_next(e, seq);
    return seq <= e->first ? e->first : seq > leaf_entry_last(e) ? 0 : seq;
}

static void clean_block(struct cleaner *c, const struct read_block *r)
{
    struct store_stream *ss = store_stream_by_id(c->store, r->view.of);
    struct map_at at;
    if (ss == NULL || !block_map_find(ss, r->view.first, &at)) return;
    struct leaf_entry *e = block_map_entry(&at);
    if (e->first != r->view.first || !entry_fits(ss, e, r)) return;
    if (!made_takes(c, ss, &at)) {
        made_finish(c);
        if (!block_map_find(ss, r->view.first, &at)) return;
        e = block_map_entry(&at);
    }
    c->sources[c->source_count++] = e->first;
    uint32_t index;
    for (stream_seq seq = next_moved(e, ss->first); seq != 0; seq = next_moved(e, seq + 1)) {
        struct store_msg m = {.seq = seq};
        if (!block_view_find(&r->view, seq, &index)) continue;
        block_view_msg(&r->view, index, &m);
        if (c->made == NULL) c->made = tail_block_new(ss, seq);
        store_stream_copy(c->made, &m); /* copied: little may live of a large block */
    }
}

static void release(struct cleaner *c)
{
    for (size_t i = 0; i < c->count; i++) {
        block_view_free(&c->blocks[i].view);
        slice_release(&c->blocks[i].record);
    }
    c->count = 0;
}

/* What still lives in segments with damaged blocks is left to the scrub, which finds which they
 * are; once they are repaired nothing lives there. */
static void keep_damaged(struct cleaner *c)
{
    struct segments *s = &c->store->segments;
    for (size_t i = 0; i + 1 < s->count; i++) {
        struct segment *g = &s->at[i];
        if (g->first < c->first || g->last > c->last || g->live_bytes == 0) continue;
        g->kept = true;
        LOG_CODE(ERR, LOG_STORE_CORRUPT,
                 "The segment up to block %llu has corrupt blocks; its disk space is reclaimed "
                 "after they are repaired",
                 (unsigned long long)g->last);
    }
}

static void job_done(struct env_job *job)
{
    struct cleaner *c = CONTAINER_OF(job, struct cleaner, job);
    struct store *s = c->store;
    c->reading = false;
    for (size_t i = 0; i < c->count; i++)
        clean_block(c, &c->blocks[i]);
    made_finish(c);
    release(c);
    store_writer_kick(s);
    store_trim(s);
    cleaner_continue(s);
}

void cleaner_continue(struct store *s)
{
    struct cleaner *c = s->cleaner;
    if (c == NULL || c->reading) return;
    if (c->next > c->last) {
        if (c->damaged) keep_damaged(c);
        cleaner_abandon(s);
        cleaner_kick(s);
        return;
    }
    if (s->tail.queue_bytes + s->writing_bytes > s->queue_bytes_max / 2) return;
    c->reading = true;
    env_submit(s->env, s->worker, &c->job);
}

/* Segments with living bytes, next to each other. */
struct run {
    struct segment *first, *last; /* NULL: none */
};

/* The segment of which the least lives, once too little does. */
static struct run deadest(const struct store *s)
{
    const struct segments *g = &s->segments;
    struct segment *best = NULL;
    uint64_t bytes = 0, percent = upkeep_space_short(s) ? SHORT_PERCENT : SEGMENT_PERCENT;
    for (size_t i = 0; i + 1 < g->count; i++) {
        struct segment *at = &g->at[i];
        if (at->gone || at->live_bytes == 0) continue;
        bytes += at->bytes;
        if (at->kept || at->tried == s->flushes) continue;
        if (at->live_bytes * 100 >= at->bytes * percent) continue;
        /* live/bytes < best's, without division. */
        if (best == NULL || (double)at->live_bytes * (double)best->bytes <
                                (double)best->live_bytes * (double)at->bytes)
            best = at;
    }
    bool full = g->live_bytes * STORE_SHARE >= bytes;
    bool enough = full || bytes < SEGMENTS_MIN * s->segment_bytes;
    if (enough && !upkeep_space_short(s)) return (struct run){0};
    return (struct run){best, best};
}

/* The longest run from the segment on that is worth being one. */
static struct run small_from(const struct store *s, size_t from)
{
    const struct segments *g = &s->segments;
    struct run run = {0};
    uint64_t bytes = 0, largest = 0;
    size_t count = 0;
    for (size_t i = from; i + 1 < g->count; i++) {
        struct segment *at = &g->at[i];
        if (at->live_bytes == 0) continue;
        bytes += at->live_bytes;
        if (at->kept || at->tried == s->flushes || bytes > s->segment_bytes) break;
        if (at->live_bytes > largest) largest = at->live_bytes;
        if (++count >= MERGE_MIN && bytes >= MERGE_GROWTH * largest)
            run = (struct run){&g->at[from], at};
    }
    return run;
}

static struct run small_ones(const struct store *s)
{
    struct run run = {0};
    for (size_t i = 0; run.first == NULL && i + MERGE_MIN < s->segments.count; i++)
        run = small_from(s, i);
    return run;
}

/* Returns a segment that rewrite.c has marked; one with an erased message comes first. */
static struct run marked(const struct store *s)
{
    const struct segments *g = &s->segments;
    struct segment *best = NULL;
    uint64_t emptied_bytes = 0;
    for (size_t i = 0; i + 1 < g->count; i++) {
        struct segment *at = &g->at[i];
        bool erased = rewrite_erases(s, at);
        if (!erased && !at->outdated) continue;
        if (at->live_bytes == 0 && !at->gone) emptied_bytes += at->moved_bytes;
        if (at->live_bytes == 0 || at->kept || at->tried == s->flushes) continue;
        if (best == NULL || (erased && !rewrite_erases(s, best))) best = at;
    }
    if (emptied_bytes >= MARKED_MAX * s->segment_bytes) return (struct run){0};
    return (struct run){best, best};
}

static bool fits(const struct store *s, struct run run, enum upkeep_gain gain)
{
    uint64_t bytes = 0;
    if (run.first == NULL) return false;
    for (const struct segment *g = run.first; g <= run.last; g++)
        bytes += g->live_bytes;
    return upkeep_space_fits(s, bytes, gain);
}

/* When space is short, the rewrites that free some come first. */
static struct run choose(const struct store *s)
{
    struct run dead = deadest(s), must = marked(s);
    bool frees = fits(s, dead, UPKEEP_FREES);
    if (frees && upkeep_space_short(s)) return dead;
    if (fits(s, must, UPKEEP_REPLACES)) return must;
    if (frees) return dead;
    struct run small = small_ones(s);
    return fits(s, small, UPKEEP_REPLACES) ? small : (struct run){0};
}

void cleaner_kick(struct store *s)
{
    if (s->cleaner != NULL) return;
    struct run run = choose(s);
    if (run.first == NULL) return;
    for (struct segment *g = run.first; g <= run.last; g++) {
        g->tried = s->flushes;
        g->emptying = true;
        g->moved_bytes = g->live_bytes;
    }
    struct cleaner *c = check_alloc(sizeof *c);
    c->job = (struct env_job){.run = job_run, .done = job_done};
    c->store = s;
    c->first = c->next = run.first->first;
    c->last = run.last->last;
    s->cleaner = c;
    cleaner_continue(s);
}

void cleaner_abandon(struct store *s)
{
    struct cleaner *c = s->cleaner;
    if (c == NULL) return;
    release(c);
    free(c->blocks);
    free(c);
    s->cleaner = NULL;
}
