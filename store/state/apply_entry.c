/* apply_entry.c - walks through an entry's batches and commands, and pauses between commands.
 *
 * Apply takes a batch only if its number is its origin's next. Any other batch was applied before
 * or came too early, and its origin sends it again: apply skips it and reports nothing.
 *
 * Apply pauses when the caller's share of work is used up, and while the disk is read for the
 * next commands. Where it pauses changes no outcome:
 * every command sees the same state. While an entry is half applied the state can be read but not
 * flushed, because a flush describes exactly one log index. */
#include "store/base/bug.h"
#include "store/messages/store_time.h"
#include "store/state/apply.h"
#include "store/state/common/apply_result.h"
#include "store/state/common/state_lookup.h"
#include "store/state/common/state_time.h"

#define PAGE_WORK 8         /* A page or a read counts as so many rows. */
#define BYTES_PER_WORK 4096 /* Of the blocks that cursors enter. */

/* An origin's batches are numbered from 1 in each incarnation. A later incarnation retires the
 * earlier one, whose batches may still come out of the log behind it: they are refused. */
static bool take_batch(struct state *s, node_id node, uint64_t incarnation, uint64_t number)
{
    struct origin *o = map_get_u64(&s->origins, node);
    if (o == NULL) {
        if (number != 1) return false;
        o = check_alloc(sizeof *o);
        o->node = node;
        map_put_u64(&s->origins, node, o);
    } else if (incarnation == o->incarnation) {
        bool repeat = number <= o->number;
        if (number != o->number + 1 && !(BUG(ORIGIN_REPEAT) && repeat)) return false;
    } else if (incarnation < o->incarnation || number != 1) {
        return false;
    }
    o->incarnation = incarnation;
    o->number = number;
    if (!list_linked(&o->dirty)) list_push_back(&s->dirty_origins, &o->dirty);
    return true;
}

/* Returns true if the leader has set the time back, without setting back the age of anything. */
static bool rewinds(const struct state *s, struct entry_header h)
{
    return h.skipped_ns < s->age.skipped_ns && state_level(s) >= LEVEL_REWIND && h.time_ns > 0 &&
           entry_header_age(h) >= apply_clock_age(s);
}

static void rewind_to(struct state *s, struct entry_header h)
{
    struct stream *stream = NULL;
    s->now_ns = h.time_ns;
    age_clock_rewind(&s->age, h.time_ns, h.skipped_ns);
    for (size_t at = 0; (stream = map_next(&s->streams, &at)) != NULL;) {
        int64_t id_ns = dedup_newest(&stream->apply->dedup);
        bool ids = id_ns != INT64_MAX && id_ns > h.time_ns;
        if (!ids && stream_counts(stream).last_ns <= h.time_ns) continue;
        store_time_rewind(stream->store, h.time_ns);
        stream->apply->dedup.rewinds = store_time_rewinds(stream->store);
        stream->apply->dedup.head_ns = 0;
        apply_dirty_stream(stream);
    }
}

static void entry_begin(struct state *s, log_index index, struct slice payload)
{
    struct reader r = reader_of(payload.at, payload.bytes);
    struct entry_header h = entry_header_get(&r);
    if (r.bad) apply_undecodable(s, "the head");
    if (rewinds(s, h)) rewind_to(s, h);
    /* Otherwise leaders don't stamp backwards, but a stream's times must ascend whatever they do.
     */
    if (h.time_ns > s->now_ns) s->now_ns = h.time_ns;
    age_clock_skip(&s->age, s->now_ns, h.skipped_ns);
    s->entry = (struct apply_entry){.index = index, .batches = r};
    bulk_allow(s);
    session_expire(s);
    parked_answers_expire(s);
    WATCH(s, entry);
}

static void batch_begin(struct state *s)
{
    struct apply_entry *e = &s->entry;
    struct batch_header b = entry_header_get_batch(&e->batches);
    struct reader commands = reader_sub(&e->batches, b.bytes);
    if (e->batches.bad || commands.bad) apply_undecodable(s, "a batch");
    if (!take_batch(s, b.node, b.incarnation, b.number)) return;
    e->commands = commands;
    e->origin = b.node;
    e->incarnation = b.incarnation;
    e->number = b.number;
    s->last.type = 0;
    WATCH_ORIGIN(s, batch, b.node, b.incarnation, b.number);
    if (b.bytes == 0) WATCH_ORIGIN(s, batch_done);
}

static bool batch_left(const struct apply_entry *e)
{
    return e->next < e->decoded || reader_left(&e->commands) > 0;
}

static bool apply_some(struct state *s, struct store_at at, struct slice payload, uint64_t until)
{
    struct apply_entry *e = &s->entry;
    CHECK(at.index > s->at.index);
    if (e->index == 0) entry_begin(s, at.index, payload);
    CHECK_EQ(e->index, at.index);
    while (batch_left(e) || reader_left(&e->batches) > 0) {
        if (state_work(s) >= until) return false;
        if (!batch_left(e)) {
            batch_begin(s);
            continue;
        }
        struct command *c = apply_ready(s);
        if (c == NULL) return false;
        s->work++;
        apply_command(s, payload, c);
        if (!batch_left(e)) WATCH_ORIGIN(s, batch_done);
    }
    e->index = 0;
    s->at = at;
    WATCH(s, entry_done);
    return true;
}

bool state_apply_some(struct state *s, struct store_at at, struct slice payload, uint64_t until)
{
    struct work outer = crash_note_set((struct work){.kind = WORK_APPLY, .number = at.index});
    bool whole = apply_some(s, at, payload, until);
    (void)crash_note_set(outer);
    return whole;
}

void state_apply(struct state *s, log_index index, log_term term, struct slice payload)
{
    bool whole = state_apply_some(s, (struct store_at){index, term}, payload, UINT64_MAX);
    CHECK(whole);
}

bool state_paused(const struct state *s)
{
    return s->entry.index != 0;
}

void state_wait_for_disk(struct state *s, bool on)
{
    s->waits_for_disk = on;
}

uint64_t state_work(const struct state *s)
{
    struct store_work w = store_work(s->store);
    return s->work + w.rows + PAGE_WORK * (w.pages + w.loop_reads) + w.bytes / BYTES_PER_WORK;
}

void state_pass(struct state *s, log_index index, log_term term)
{
    CHECK(index > s->at.index);
    CHECK(!state_paused(s));
    s->at = (struct store_at){.index = index, .term = term};
}
