/* rewrite.c - see rewrite.h. Erased messages leave in rounds:
 *
 * 1 Apply marks the message's segment, and notes the keys of its leaf and of its subject's row.
 * 2 A flush begins the round, and stores the marks in the row `E`.
 * 3 The cleaner moves the live messages out of the marked segments. A flush deletes their files.
 * 4 A worker compacts the noted keys, so that no table keeps an older version of their rows.
 *
 * Messages that are erased meanwhile gather for the next round, which begins no sooner than
 * rewrite_gather allows. The noted keys contain subjects and are therefore not stored: after a
 * restart the round compacts all leaves and subjects.
 *
 * A segment that the cleaner has half emptied holds second copies of messages, which step 1 cannot
 * find. The row therefore lists such segments too, and the next start finishes them.
 *
 * A conversion asks RocksDB for the outdated files, compacts the state if it has any, and marks the
 * segments of the others for the cleaner. It repeats that until it finds none.
 *
 *   E   u8 format, u64 erased messages, u8 1 if a round is unfinished, u64 first block number of
 *       each marked or half emptied segment */
#include "store/upkeep/rewrite.h"

#include <stdlib.h>

#include "store/base/err.h"
#include "store/base/reader.h"
#include "store/messages/store_stream.h"
#include "store/upkeep/cleaner.h"

#define ROW_KEY TEXT("E")

/* Keys of the state from `first` to `last`. Both are empty if there are none. */
struct key_range {
    struct slice first, last;
};

struct round {
    struct key_range leaves, subjects;
};

struct rewrite {
    struct store *store;
    uint64_t erasures, erasures_flushing, erasures_durable;
    struct round next, running;
    uint64_t next_number; /* The mark of the segments of `next`. Older marks belong to `running`. */
    uint64_t gather_ns;
    struct mono next_due; /* The earliest start of the next round. */
    bool row_allowed, row_dirty;
    bool row_has_segments;
    bool converted;
    struct env_worker *worker;
    struct env_job job;
    bool busy;
    /* The results of a search for outdated files; the worker's while `busy`. */
    struct writer outdated; /* The first and last block number of each such file of `data`. */
    bool state_outdated;
};

static struct text text_in(struct slice s)
{
    return kv_text(s.at, s.bytes);
}

static void range_add(struct key_range *range, struct text key)
{
    if (range->first.bytes == 0 || text_compare(key, text_in(range->first)) < 0) {
        slice_release(&range->first);
        range->first = slice_copy(key.at, key.bytes);
    }
    if (text_compare(key, text_in(range->last)) > 0) {
        slice_release(&range->last);
        range->last = slice_copy(key.at, key.bytes);
    }
}

static bool round_has_work(const struct round *round)
{
    return round->leaves.first.bytes != 0;
}

static void round_clear(struct round *round)
{
    slice_release(&round->leaves.first);
    slice_release(&round->leaves.last);
    slice_release(&round->subjects.first);
    slice_release(&round->subjects.last);
    *round = (struct round){0};
}

static void submit(struct rewrite *r, void (*run)(struct env_job *), void (*done)(struct env_job *))
{
    struct env *env = r->store->env;
    if (r->worker == NULL) r->worker = env->ops->worker_new(env, "rewrite");
    r->busy = true;
    r->job = (struct env_job){.run = run, .done = done};
    env_submit(env, r->worker, &r->job);
}

/* ---- erasing ---- */

void rewrite_allow(struct store *s)
{
    s->rewrite->row_allowed = true;
}

void rewrite_gather(struct store *s, uint64_t ns)
{
    s->rewrite->gather_ns = ns;
}

static bool next_is_due(const struct rewrite *r)
{
    return round_has_work(&r->next) && !round_has_work(&r->running) &&
           env_mono(r->store->env).ns >= r->next_due.ns;
}

bool rewrite_erases(const struct store *s, const struct segment *g)
{
    return g->erase_round != 0 && g->erase_round < s->rewrite->next_number;
}

static void note_subject(struct rewrite *r, struct key_stream id, struct text subject)
{
    struct writer key;
    writer_init(&key, sizeof(struct key) + subject.bytes);
    range_add(&r->next.subjects, subject_rows_key(&key, id, subject));
    writer_free(&key);
}

void rewrite_erase(struct store_stream *ss, stream_seq seq)
{
    struct rewrite *r = ss->store->rewrite;
    struct store_head head;
    struct map_at at;
    if (ss->open != NULL && seq >= ss->open->first) store_stream_seal(ss);
    if (store_peek(ss, seq, &ss->own, &head) == 0) {
        note_subject(r, ss->id, head.subject);
    } else { /* Its block is corrupt, so it may have any subject. */
        note_subject(r, ss->id, TEXT(""));
        note_subject(r, ss->id, TEXT("\xff\xff"));
    }
    CHECK(block_map_find(ss, seq, &at));
    struct key leaf_key = keys_leaf(ss->id, at.leaf->page.at);
    range_add(&r->next.leaves, key_text(&leaf_key));
    struct segment *g = segments_find(&ss->store->segments, block_map_entry(&at)->number);
    if (g->erase_round == 0) g->erase_round = r->next_number;
    r->erasures++;
}

uint64_t rewrite_erasures(const struct store *s)
{
    return s->rewrite->erasures_durable;
}

/* A segment with corrupt blocks stays until they are repaired, and must not hold up the others. */
static bool round_has_files(const struct rewrite *r)
{
    const struct segments *all = &r->store->segments;
    for (const struct segment *g = all->at; g < all->at + all->count; g++) {
        if (rewrite_erases(r->store, g) && !g->gone && !g->kept) return true;
    }
    return false;
}

/* A compaction deletes its input only when it has written all of its output. */
static bool may_compact(const struct store *s)
{
    return upkeep_space_fits(s, s->state_bytes, UPKEEP_REPLACES);
}

static void compact_run(struct env_job *job)
{
    const struct rewrite *r = CONTAINER_OF(job, struct rewrite, job);
    const struct round *round = &r->running;
    struct kv *kv = r->store->kv;
    kv->ops->compact(kv, text_in(round->leaves.first), text_in(round->leaves.last));
    kv->ops->compact(kv, text_in(round->subjects.first), text_in(round->subjects.last));
    kv->ops->compact(kv, TEXT("s"), TEXT("t")); /* A stream's row holds its last message id. */
}

static void compact_done(struct env_job *job)
{
    struct rewrite *r = CONTAINER_OF(job, struct rewrite, job);
    r->busy = false;
    r->row_dirty = true;
    round_clear(&r->running);
}

static bool is_listed(const struct segment *g)
{
    return !g->gone && (g->erase_round != 0 || (g->emptying && g->live_bytes != 0));
}

void rewrite_flush_begins(struct store *s, struct kv_batch *batch)
{
    struct rewrite *r = s->rewrite;
    struct writer w;
    bool changed = r->row_dirty || r->erasures != r->erasures_durable;
    if (next_is_due(r)) {
        r->next_due.ns = env_mono(s->env).ns + r->gather_ns;
        r->running = r->next;
        r->next = (struct round){0};
        r->next_number++;
    }
    r->erasures_flushing = r->erasures;
    if (!r->row_allowed) return;
    writer_init(&w, KIB(1));
    writer_u8(&w, VALUES_FORMAT);
    writer_u64(&w, r->erasures);
    writer_u8(&w, round_has_work(&r->running) || round_has_work(&r->next));
    size_t head_bytes = w.bytes;
    for (const struct segment *g = s->segments.at; g < s->segments.at + s->segments.count; g++) {
        if (is_listed(g)) writer_u64(&w, g->first);
    }
    if (changed || r->row_has_segments || w.bytes > head_bytes)
        s->kv->ops->batch_put(batch, KV_STATE, ROW_KEY, writer_all(&w));
    r->row_dirty = false;
    r->row_has_segments = w.bytes > head_bytes;
    writer_free(&w);
}

void rewrite_flush_done(struct store *s)
{
    struct rewrite *r = s->rewrite;
    r->erasures_durable = r->erasures_flushing;
    if (round_has_work(&r->running) && !r->busy && !round_has_files(r) && may_compact(s))
        submit(r, compact_run, compact_done);
}

/* ---- converting ---- */

static void note_outdated(void *ctx, const struct kv_file *file)
{
    struct rewrite *r = ctx;
    uint64_t first = 0;
    uint64_t last = 0;
    r->state_outdated |= file->family == KV_STATE;
    if (file->family == KV_STATE || !keys_data_read(file->first, &first)) return;
    if (!keys_data_read(file->last, &last)) return;
    writer_u64(&r->outdated, first);
    writer_u64(&r->outdated, last);
}

static void search_run(struct env_job *job)
{
    struct rewrite *r = CONTAINER_OF(job, struct rewrite, job);
    struct kv *kv = r->store->kv;
    r->outdated.bytes = 0;
    r->state_outdated = false;
    kv->ops->files(kv, true, note_outdated, r);
    if (r->state_outdated) kv->ops->compact(kv, TEXT("\x01"), TEXT("\xff"));
}

static void search_done(struct env_job *job)
{
    struct rewrite *r = CONTAINER_OF(job, struct rewrite, job);
    struct segments *all = &r->store->segments;
    struct reader files = reader_of(r->outdated.base, r->outdated.bytes);
    r->busy = false;
    r->converted = !r->state_outdated && r->outdated.bytes == 0;
    while (reader_left(&files) != 0) {
        uint64_t first = reader_u64(&files);
        uint64_t last = reader_u64(&files);
        struct segment *g = segments_find(all, first);
        for (; g != NULL && g < all->at + all->count && g->first <= last; g++) {
            g->outdated = true;
        }
    }
    cleaner_kick(r->store);
}

bool rewrite_convert(struct store *s)
{
    struct rewrite *r = s->rewrite;
    if (r->converted || r->busy) return r->converted;
    for (const struct segment *g = s->segments.at; g < s->segments.at + s->segments.count; g++) {
        if (g->outdated && !g->gone) return false;
    }
    if (may_compact(s)) submit(r, search_run, search_done);
    return false;
}

bool rewrite_needs_flush(const struct store *s)
{
    const struct rewrite *r = s->rewrite;
    if (r->row_dirty || (!r->busy && (round_has_work(&r->running) || next_is_due(r)))) return true;
    for (const struct segment *g = s->segments.at; g < s->segments.at + s->segments.count; g++) {
        if (g->outdated && !g->gone && !g->kept) return true;
    }
    return false;
}

const char *rewrite_obstacle(const struct store *s, bool converting)
{
    const struct rewrite *r = s->rewrite;
    if (r->busy || (!round_has_work(&r->running) && (!converting || r->converted))) return NULL;
    if (!may_compact(s)) return "the disk lacks the free space for a compaction";
    return "the cleaner cannot empty a file, for lack of free space or because it is corrupt";
}

/* ---- opening and closing ---- */

static int decode_row(struct rewrite *r, struct text value)
{
    struct reader in = reader_of(value.at, value.bytes);
    if (reader_u8(&in) != VALUES_FORMAT) return in.bad ? E_CORRUPT : E_VERSION;
    r->erasures = r->erasures_durable = reader_u64(&in);
    bool unfinished = reader_u8(&in) != 0;
    while (!in.bad && reader_left(&in) != 0) {
        struct segment *g = segments_find(&r->store->segments, reader_u64(&in));
        r->row_has_segments = true;
        if (g == NULL) continue;
        g->emptying = g->outdated = true;
        if (unfinished) g->erase_round = r->next_number;
    }
    if (unfinished) {
        range_add(&r->next.leaves, TEXT("B"));
        range_add(&r->next.leaves, TEXT("C"));
        range_add(&r->next.subjects, TEXT("R"));
        range_add(&r->next.subjects, TEXT("T"));
    }
    return in.bad ? E_CORRUPT : 0;
}

int rewrite_open(struct store *s)
{
    struct kv_pin pin;
    struct rewrite *r = s->rewrite = check_alloc(sizeof *r);
    r->store = s;
    r->next_number = 1;
    writer_init(&r->outdated, KIB(1));
    int rc = s->kv->ops->get(s->kv, KV_STATE, ROW_KEY, &pin);
    if (rc != 0) return rc == E_NOTFOUND ? 0 : rc;
    rc = decode_row(r, pin.value);
    s->kv->ops->unpin(s->kv, &pin);
    return rc;
}

void rewrite_close(struct store *s)
{
    struct rewrite *r = s->rewrite;
    if (r == NULL) return;
    if (r->worker != NULL) {
        s->kv->ops->compact_cancel(s->kv);
        s->env->ops->worker_free(r->worker);
    }
    round_clear(&r->next);
    round_clear(&r->running);
    writer_free(&r->outdated);
    free(r);
}
