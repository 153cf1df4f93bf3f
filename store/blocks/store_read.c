/* store_read.c - a sequence lies in the open block, in a sealed one that is still in memory, or in
 * KV_DATA; the block map knows which for all but the open one, and alone says what lives. */
#include "store/blocks/store_read.h"

#include "store/base/err.h"
#include "store/base/logger.h"
#include "store/blocks/summary.h"
#include "store/messages/store_prepare.h"
#include "store/store_query.h"

/* ---- cursors ---- */

static void cursor_drop(struct store_cursor *c)
{
    if (c->block == NULL) return;
    block_cache_release(c->cache, c->block);
    c->block = NULL;
}

void store_cursor_close(struct store_cursor *c)
{
    cursor_drop(c);
    slice_release(&c->summary);
    *c = (struct store_cursor){.patient = c->patient};
}

void store_cursor_rest(struct store_cursor *c)
{
    const struct block_cache *cache = c->cache;
    if (c->block == NULL || c->tries != 0) return;
    if (cache->bytes - cache->unused_bytes - cache->passed_bytes > cache->bytes_max)
        store_cursor_close(c);
}

int store_read_busy(struct store_cursor *c)
{
    c->tries++;
    c->waits = 0;
    return E_BUSY;
}

bool store_read_leaf_ready(struct store_stream *ss, stream_seq seq, bool forward)
{
    return (ss->open != NULL && seq >= ss->open->first) || block_map_ready(ss, seq, forward);
}

bool store_read_waits(struct store_stream *ss, struct store_cursor *c, stream_seq seq, bool forward)
{
    if (!store_read_may_wait(c)) return false;
    return !store_read_leaf_ready(ss, seq, forward) && store_read_busy(c) == E_BUSY;
}

bool store_read_fetch(struct store_stream *ss, const struct leaf_entry *e)
{
    struct store *s = ss->store;
    if (block_cache_has(&s->blocks, e->number)) return true;
    if (s->fetches.failed == e->number || damage_known(s, e->number)) return true;
    (void)block_fetch_start(s, e->number);
    return false;
}

int store_read_result(struct store_cursor *c, int rc)
{
    if (rc != E_BUSY) c->tries = 0;
    return rc;
}

bool store_read_holds(const struct store_cursor *c, const struct leaf_entry *e)
{
    return c->block != NULL && c->block->number == e->number;
}

#define READ_AHEAD 3 /* Blocks after the one that a sequential reader waits for. */

static void read_ahead(struct store_stream *ss, stream_seq next)
{
    struct map_at at;
    for (int i = 0; i < READ_AHEAD; i++) {
        if (!block_map_ready(ss, next, true) || !block_map_next(ss, next, &at)) break;
        const struct leaf_entry *e = block_map_entry(&at);
        next = leaf_entry_last(e) + 1;
        if (tail_find(&ss->store->tail, e->number) == NULL) (void)store_read_fetch(ss, e);
    }
}

/* Returns true if a reader thread fetches the block. `left` is the last sequence of the block that
 * the cursor has left, or 0. */
static bool cursor_waits(struct store_stream *ss,
                         struct store_cursor *c,
                         const struct leaf_entry *e,
                         stream_seq left)
{
    struct store *s = ss->store;
    if (!store_read_may_wait(c) || s->fetches.failed == e->number ||
        block_cache_has(&s->blocks, e->number))
        return false;
    c->tries++;
    c->waits = block_fetch_start(s, e->number) ? e->number : 0;
    bool sequential = left != 0 && left < e->first && e->first - left <= e->span;
    if (sequential && !s->fetches.for_apply) read_ahead(ss, leaf_entry_last(e) + 1);
    return true;
}

/* Brings the cursor to the block of the entry. */
static int cursor_load(struct store_stream *ss, struct store_cursor *c, const struct leaf_entry *e)
{
    c->of = ss;
    if (store_read_holds(c, e)) return 0;
    stream_seq left = c->block == NULL ? 0 : c->block->view.last;
    cursor_drop(c);
    struct damages *known = &ss->store->damages;
    if (damage_known(ss->store, e->number) && !damage_again(ss->store, e->number))
        return known->disk_failed ? E_IO : E_CORRUPT;
    if (cursor_waits(ss, c, e, left)) return E_BUSY;
    c->tries = 0;
    if (ss->store->fetches.failed == e->number) ss->store->fetches.failed = 0;
    c->cache = &ss->store->blocks;
    ss->store->work.loop_reads += !block_cache_has(c->cache, e->number);
    ss->store->work.blocks++;
    ss->store->work.bytes += e->bytes;
    int rc = block_cache_get(c->cache, e->number, &c->block);
    if (rc != 0) {
        known->disk_failed |= rc != E_CORRUPT;
        damage_note(ss, e); /* also when the disk failed to read it: others have these bytes */
        return rc;
    }
    const struct block_view *v = &c->block->view;
    bool ours = v->of.account == ss->id.account && v->of.stream == ss->id.stream;
    if (ours && v->first == e->first && v->last <= leaf_entry_last(e)) return 0;
    LOG_CODE(ERR, LOG_STORE_CORRUPT,
             "Block %llu should hold stream %u from sequence %llu but holds other messages; it is "
             "not served until it is repaired",
             (unsigned long long)e->number, ss->id.stream, (unsigned long long)e->first);
    damage_note(ss, e);
    cursor_drop(c);
    return E_CORRUPT;
}

/* ---- places ---- */

static void place_open(const struct store_stream *ss, struct place *out)
{
    struct tail_block *b = ss->open;
    *out =
        (struct place){.tail = b, .open = true, .first = b->first, .last = b->first + b->count - 1};
}

static void place_entry(struct store_stream *ss, const struct map_at *at, struct place *out)
{
    const struct leaf_entry *e = block_map_entry(at);
    *out = (struct place){.tail = tail_find(&ss->store->tail, e->number),
                          .at = *at,
                          .first = e->first,
                          .last = leaf_entry_last(e)};
}

bool store_read_place(struct store_stream *ss, stream_seq seq, struct place *out)
{
    struct map_at at;
    if (seq > ss->last) return false;
    bool in_open = ss->open != NULL && seq >= ss->open->first;
    if (!in_open && block_map_next(ss, seq, &at)) {
        place_entry(ss, &at, out);
        return true;
    }
    if (ss->open == NULL || seq >= ss->open->first + ss->open->count) return false;
    place_open(ss, out);
    return true;
}

bool store_read_place_before(struct store_stream *ss, stream_seq seq, struct place *out)
{
    struct map_at at;
    if (ss->open != NULL && seq >= ss->open->first) {
        place_open(ss, out);
        return true;
    }
    if (!block_map_prev(ss, seq, &at)) return false;
    place_entry(ss, &at, out);
    return true;
}

stream_seq store_read_live(const struct store_stream *ss, const struct place *p, stream_seq seq)
{
    if (seq < ss->first) seq = ss->first;
    if (!p->open) return leaf_entry_next(block_map_entry(&p->at), seq);
    for (stream_seq at = seq < p->first ? p->first : seq; at <= p->last; at++)
        if (!p->tail->msgs[at - p->first].dead) return at;
    return 0;
}

stream_seq
store_read_live_before(const struct store_stream *ss, const struct place *p, stream_seq seq)
{
    stream_seq found = 0;
    if (!p->open) {
        found = leaf_entry_prev(block_map_entry(&p->at), seq);
    } else {
        stream_seq at = seq > p->last ? p->last : seq;
        for (; at >= p->first && found == 0; at--)
            if (!p->tail->msgs[at - p->first].dead) found = at;
    }
    return found < ss->first ? 0 : found;
}

int store_read_msg(struct store_stream *ss,
                   const struct place *p,
                   stream_seq seq,
                   struct store_cursor *c,
                   struct store_msg *out)
{
    if (p->tail != NULL) {
        cursor_drop(c);
        tail_block_msg(p->tail, (uint32_t)(seq - p->tail->first), out);
        return 0;
    }
    int rc = cursor_load(ss, c, block_map_entry(&p->at));
    if (rc != 0) return rc;
    uint32_t index;
    if (!block_view_find(&c->block->view, seq, &index)) {
        LOG_CODE(
            ERR, LOG_STORE_CORRUPT,
            "Block %llu lacks sequence %llu of stream %u; it is not served until it is repaired",
            (unsigned long long)c->block->number, (unsigned long long)seq, ss->id.stream);
        damage_note(ss, block_map_entry(&p->at));
        cursor_drop(c);
        return E_CORRUPT;
    }
    out->seq = seq;
    block_view_msg(&c->block->view, index, out);
    return 0;
}

int store_read_head(struct store_stream *ss,
                    const struct place *p,
                    stream_seq seq,
                    struct store_cursor *c,
                    struct store_head *out)
{
    struct store_msg m;
    out->seq = seq;
    if (p->tail == NULL) {
        struct slice summary = block_map_entry(&p->at)->summary;
        if (summary_head(summary, (uint32_t)(seq - p->first), out)) {
            c->of = ss;
            slice_release(&c->summary);
            c->summary = slice_ref(summary);
            return 0;
        }
    }
    int rc = store_read_msg(ss, p, seq, c, &m);
    if (rc != 0) return rc;
    out->subject = m.subject;
    out->bytes = (uint32_t)store_msg_bytes(&m);
    return 0;
}

stream_seq store_read_next_live(struct store_stream *ss, stream_seq seq)
{
    struct place p;
    while (store_read_place(ss, seq, &p)) {
        stream_seq live = store_read_live(ss, &p, seq);
        if (live != 0) return live;
        seq = p.last + 1;
    }
    return ss->last + 1;
}

stream_seq store_seq_from(struct store_stream *ss, stream_seq from)
{
    pages_trim(&ss->store->pages);
    return store_read_next_live(ss, from < ss->first ? ss->first : from);
}

static bool find_live(struct store_stream *ss, stream_seq seq, struct place *out)
{
    if (seq < ss->first || seq > ss->last || seq == 0) return false;
    if (!store_read_place(ss, seq, out) || seq < out->first) return false;
    return store_read_live(ss, out, seq) == seq;
}

bool store_message_resident(struct store_stream *ss, stream_seq seq)
{
    struct map_at at;
    if (seq < ss->first || (ss->open != NULL && seq >= ss->open->first)) return true;
    if (!block_map_resident(ss, seq)) return false;
    if (!block_map_find(ss, seq, &at)) return true;
    const struct leaf_entry *e = block_map_entry(&at);
    return summary_lists_heads(e->summary) || block_cache_has(&ss->store->blocks, e->number) ||
           tail_find(&ss->store->tail, e->number) != NULL;
}

/* Finds the place of a live message. Errors: E_NOTFOUND, E_BUSY. */
static int find(struct store_stream *ss, stream_seq seq, struct store_cursor *c, struct place *out)
{
    if (seq >= ss->first && seq <= ss->last && store_read_waits(ss, c, seq, true)) return E_BUSY;
    return find_live(ss, seq, out) ? 0 : E_NOTFOUND;
}

int store_read_get(struct store_stream *ss,
                   stream_seq seq,
                   struct store_cursor *c,
                   struct store_msg *out)
{
    struct place p;
    int rc = find(ss, seq, c, &p);
    return rc != 0 ? rc : store_read_msg(ss, &p, seq, c, out);
}

/* ---- time ---- */

static int64_t place_time(const struct place *p)
{
    if (!p->open) return block_map_entry(&p->at)->time_ns;
    for (uint32_t i = 0; i < p->tail->count; i++)
        if (!p->tail->msgs[i].dead) return p->tail->msgs[i].time_ns;
    return INT64_MAX;
}

/* Finds the first message from `seq` on that is not older than `ns`. */
static int seq_at_scan(struct store_stream *ss,
                       stream_seq seq,
                       int64_t ns,
                       struct store_cursor *c,
                       stream_seq *out)
{
    struct store_msg m;
    for (;; seq++) {
        if (seq <= ss->last && store_read_waits(ss, c, seq, true)) return E_BUSY;
        *out = seq = store_read_next_live(ss, seq);
        if (seq > ss->last) return 0;
        int rc = store_read_get(ss, seq, c, &m);
        if (rc != 0 || rewinds_time(&ss->rewinds, seq, m.time_ns) >= ns) return rc;
    }
}

int store_read_time(struct store_stream *ss, int64_t ns, struct store_cursor *c, stream_seq *out)
{
    *out = ss->last + 1;
    if (ss->msgs == 0) return 0;
    /* The last block that begins before ns holds the answer, or what follows it does. */
    stream_seq low = ss->first, high = ss->last + 1, start = ss->first;
    while (low < high) {
        stream_seq middle = low + (high - low) / 2;
        struct place p;
        if (store_read_waits(ss, c, middle, true)) return E_BUSY;
        if (!store_read_place(ss, middle, &p) ||
            rewinds_time(&ss->rewinds, p.first, place_time(&p)) >= ns) {
            high = middle;
            continue;
        }
        start = p.first < ss->first ? ss->first : p.first;
        low = p.last + 1 > middle ? p.last + 1 : middle + 1;
        pages_trim(&ss->store->pages);
    }
    return seq_at_scan(ss, start, ns, c, out);
}

/* ---- the reads of store.h ---- */

bool store_has(struct store_stream *ss, stream_seq seq)
{
    struct place p;
    pages_trim(&ss->store->pages);
    return find_live(ss, seq, &p);
}

int store_get(struct store_stream *ss,
              stream_seq seq,
              struct store_cursor *c,
              struct store_msg *out)
{
    pages_trim(&ss->store->pages);
    return store_read_result(c, store_read_get(ss, seq, c, out));
}

int store_peek(struct store_stream *ss,
               stream_seq seq,
               struct store_cursor *c,
               struct store_head *out)
{
    struct place p;
    pages_trim(&ss->store->pages);
    int rc = find(ss, seq, c, &p);
    return store_read_result(c, rc != 0 ? rc : store_read_head(ss, &p, seq, c, out));
}

int store_seq_at(struct store_stream *ss, int64_t ns, stream_seq *out)
{
    struct store_cursor c = {0};
    pages_trim(&ss->store->pages);
    int rc = store_read_time(ss, ns, &c, out);
    store_cursor_close(&c);
    return rc;
}
