#include "store/state/stream/purge.h"

#include "store/base/bug.h"
#include "store/base/err.h"
#include "store/base/subject_match.h"
#include "store/messages/store_prepare.h"
#include "store/state/common/apply_result.h"
#include "store/state/consumer/consumer_row.h"
#include "store/state/stream/apply_remove.h"
#include "store/state/stream/needs.h"
#include "store/store_query.h"

/* These numbers decide outcomes: changing one needs a new feature level. */
#define PURGE_MAX 4096         /* Messages that one command removes by a scan. */
#define PURGE_FRONT_SPAN 16384 /* Sequences that one command removes from the front. */
#define PURGE_BY_SUBJECTS 512  /* With more messages than this, a scan is as fast. */

/* Moves a consumer past purged messages, up to and including `to`. */
static void jump(struct consumer *c, stream_seq to)
{
    uint32_t level = state_level(c->stream->state);
    if (level < LEVEL_CONSUMERS && !c->local && c->delivered.sseq >= to) return;
    consumer_skip(c, to);
    if (level >= LEVEL_CONSUMERS || (level >= LEVEL_PURGE && c->pending.count == 0))
        consumer_move_floor(c);
    apply_dirty_consumer(c);
}

/* Returns true if every message that the consumer wants matches the filter. */
static bool consumer_within(const struct consumer *c, struct text filter)
{
    for (size_t i = 0; i < c->config.filter_count; i++) {
        if (!subject_subset(c->config.filters[i], filter)) return false;
    }
    return c->config.filter_count != 0;
}

/* Moves every consumer to the stream's first message. A consumer within the filter of a purge moves
 * to `kept`, since no matching message is left before it. */
static void consumers_jump(struct stream *s, struct text filter, stream_seq kept)
{
    stream_seq first = stream_counts(s).first;
    for (struct consumer *c = NULL; (c = consumer_any_after(s, c)) != NULL;) {
        bool within = kept > first && !consumer_counting(c) && consumer_within(c, filter);
        jump(c, (within ? kept : first) - 1);
    }
}

static void purge_all(struct apply *a, struct stream *s, stream_seq below)
{
    stream_seq first = stream_counts(s).first;
    bool whole = below > stream_counts(s).last; /* nothing is looked at */
    bool part = !whole && below > first + PURGE_FRONT_SPAN;
    stream_seq upto = part ? first + PURGE_FRONT_SPAN : below;
    a->result.count = bulk_remove_front(s, upto);
    consumers_jump(s, TEXT(""), 0);
    first = stream_counts(s).first;
    if (first < below) a->result.rest = (struct apply_rest){.from = first, .below = below};
}

/* Returns where the next part begins. Only the proposer uses it, so it may depend on how far a
 * search gets without waiting. A few messages in a long stream then take a few commands. */
static stream_seq purge_on_from(struct stream *s, struct text filter, stream_seq from)
{
    struct store_cursor cursor = {.patient = s->state->waits_for_disk};
    struct store_head m;
    struct filter_set filters = filter_set_of(&filter, 1);
    int rc = store_next_head(s->store, &from, &filters, PURGE_MAX, &cursor, &m);
    store_cursor_close(&cursor);
    return rc == 0 ? m.seq : from;
}

/* Moves the consumers past what is purged, given that no message matches before `from`. */
static void consumers_follow(struct stream *s, struct text filter, stream_seq from)
{
    struct store_head m;
    struct filter_set filters = filter_set_of(&filter, 1);
    struct store_span span = {from, stream_counts(s).last + 1};
    if (state_level(s->state) < LEVEL_CONSUMERS) return;
    if (list_empty(&s->consumer_list) && list_empty(&s->locals)) return;
    if (span.to > from + PURGE_MAX) span.to = from + PURGE_MAX;
    bool found = apply_read(store_next_in(s->store, &span, &filters, &s->state->cursor, &m));
    consumers_jump(s, filter, found ? m.seq : span.to);
}

/* Returns the start of the span that one command scans. */
static struct store_span scanned_span(const struct stream *s, struct store_span span)
{
    span = bulk_scan_span(s, span);
    span.to += PURGE_MAX; /* For consumers_follow. */
    return span;
}

static void
purge_filtered(struct apply *a, struct stream *s, struct text filter, struct apply_rest rest)
{
    struct store_span span = bulk_scan_span(s, (struct store_span){rest.from, rest.below});
    uint64_t max = rest.left < PURGE_MAX ? rest.left : PURGE_MAX;
    uint64_t count = apply_remove_matching(s, filter, &span.from, span.to, max);
    a->result.count += count;
    rest.from = span.from;
    rest.left -= count;
    consumers_follow(s, filter, rest.from);
    if (rest.from < rest.below && rest.left > 0) rest.from = purge_on_from(s, filter, rest.from);
    if (rest.from >= rest.below || rest.left == 0) return;
    a->result.rest = rest;
    /* The readers fetch the next piece's blocks while the piece is committed. */
    span = scanned_span(s, (struct store_span){rest.from, rest.below});
    if (s->state->waits_for_disk) store_prepare_ahead(s->store, span, filter_set_of(&filter, 1));
}

/* ---- sparing the newest messages of a filter ---- */

/* Returns the sequences below `below` that one command searches for messages to spare. */
static struct store_span spared_span(const struct stream *s, stream_seq below)
{
    stream_seq first = stream_counts(s).first;
    uint64_t most = bulk_scan_span(s, (struct store_span){first, UINT64_MAX}).to - first;
    return (struct store_span){below > first + most ? below - most : first, below};
}

/* Returns where the next search begins. Like purge_on_from, it only guides the proposer. */
static stream_seq
spare_on_below(struct stream *s, const struct filter_set *filters, stream_seq below)
{
    struct store_cursor cursor = {.patient = s->state->waits_for_disk};
    struct store_span span = {stream_counts(s).first, below};
    int rc = store_previous_in(s->store, &span, filters, PURGE_MAX, &cursor);
    store_cursor_close(&cursor);
    if (rc == E_NOTFOUND) return span.from;
    return rc == 0 ? span.to + 1 : span.to;
}

/* Lowers rest->below past the newest matches, and counts rest->keep down. It removes nothing, so a
 * message that another command removes meanwhile can only make the purge spare an older one. */
static void spare(struct stream *s, struct text filter, struct apply_rest *rest)
{
    struct filter_set filters = filter_set_of(&filter, 1);
    struct store_span span = spared_span(s, rest->below);
    for (unsigned found = 0; rest->keep != 0 && found < PURGE_MAX && span.from < span.to; found++) {
        int rc = store_previous_in(s->store, &span, &filters, UINT32_MAX, &s->state->cursor);
        if (!apply_read(rc)) span.to = span.from;
        rest->keep -= rc == 0;
    }
    rest->below = span.to;
    if (rest->below <= stream_counts(s).first) rest->keep = 0;
    if (rest->keep != 0) rest->below = spare_on_below(s, &filters, rest->below);
}

/* Does one step of a filtered purge: it either spares messages or removes them. */
static void
purge_step(struct apply *a, struct stream *s, struct text filter, struct apply_rest rest)
{
    if (rest.keep == 0) {
        purge_filtered(a, s, filter, rest);
        return;
    }
    spare(s, filter, &rest);
    /* The removal reads other blocks, unless the stream is short. */
    if (rest.keep == 0 && spared_span(s, stream_counts(s).last + 1).from <= rest.from) {
        purge_filtered(a, s, filter, rest);
    } else {
        a->result.rest = rest;
    }
}

/* Sets what the first command knows about the messages to keep. */
static void keep_newest(struct stream *s, const struct command_purge *c, struct apply_rest *rest)
{
    uint64_t matching = store_tally(s->store, c->filter).messages;
    if (matching <= c->keep) {
        rest->left = 0;
    } else if (state_level(s->state) < LEVEL_PURGE_BOUND || BUG(PURGE_COUNTS_DOWN)) {
        rest->left = matching - c->keep;
    } else {
        rest->keep = c->keep;
    }
}

/* ---- the commands ---- */

/* Returns true if the first command finds its messages by their subjects' rows, without a scan. */
static bool by_subjects(struct stream *s, const struct command_purge *c)
{
    if (c->keep != 0 || state_level(s->state) < LEVEL_SURVEY) return false;
    struct store_tally t = store_tally(s->store, c->filter);
    return t.messages <= PURGE_BY_SUBJECTS && (t.messages == t.subjects || bulk_history_listed(s));
}

/* Removes the messages of one matching subject after another. Returns false if the allowance ran
 * out. */
static bool purge_subjects(struct apply *a, struct stream *s, struct text filter, stream_seq below)
{
    struct writer names = {0};
    uint64_t before = stream_counts(s).msgs;
    bool complete = true;
    apply_read(store_subject_names(s->store, filter, &names));
    for (struct reader r = reader_of(names.base, names.bytes); complete && reader_left(&r) > 0;) {
        struct text subject = reader_text16(&r);
        struct store_subject row;
        apply_read(store_subject_get(s->store, subject, &row)); /* Saves reading its blocks. */
        complete = bulk_allowed(s) && bulk_remove_subject(s, subject, below);
    }
    writer_free(&names);
    a->result.count = before - stream_counts(s).msgs;
    return complete;
}

static bool purge_allowed(struct apply *a, const struct stream *s)
{
    if (s->config.sealed)
        apply_refuse(a, JS_STREAM_SEALED);
    else if (s->config.deny_purge)
        (void)apply_fail(a, JS_STREAM_PURGE_FAILED, "stream purge not permitted");
    return a->result.error == JS_OK;
}

bool purge_takes_all(const struct command_purge *c)
{
    return c->filter.bytes == 0 || text_equal(c->filter, TEXT(">"));
}

/* A purge up to behind the end: the next message gets that sequence. So a stream that is made anew
 * goes on behind what its readers know. */
static void purge_beyond(struct stream *s, stream_seq below)
{
    if (below > INT64_MAX || state_level(s->state) < LEVEL_PURGE) return;
    store_skip_to(s->store, below - 1);
    consumers_jump(s, TEXT(""), 0);
}

void purge_needs(struct needs *n, const struct command_purge *c)
{
    struct stream *s = state_stream_by_id(n->state, c->stream);
    struct filter_set filters = filter_set_of(&c->filter, 1);
    bool first = c->from == 0;
    if (s == NULL || needs_ahead(n)) return;
    struct store_span span = {c->from, c->below != 0 ? c->below : stream_counts(s).last + 1};
    if (purge_takes_all(c)) {
        struct store_counts counts = stream_counts(s);
        bool whole = span.to > counts.last && c->keep == 0;
        bool holes = counts.msgs != counts.last + 1 - counts.first;
        if (whole ? state_level(n->state) < LEVEL_BULK : c->keep != 0 && holes)
            needs_visit(n, s, (struct store_visit){span, .need = STORE_NEED_MAP, .bytes_max = 1});
        if (!whole) needs_removal(n, s, (struct store_span){0, span.to});
        return;
    }
    if (first && state_level(n->state) >= LEVEL_SURVEY && needs_begin(n))
        needs_end(n, store_prepare_lasts(s->store, filters, n->position));
    if (n->waiting) return;
    if (c->keep != 0 && state_level(n->state) >= LEVEL_PURGE_BOUND) {
        struct store_span spared = spared_span(s, span.to);
        needs_visit(n, s,
                    (struct store_visit){spared, filters, STORE_NEED_HEADS, UINT64_MAX, NULL});
        if (spared_span(s, stream_counts(s).last + 1).from > stream_counts(s).first) return;
    }
    if (!first || !by_subjects(s, c)) {
        span = scanned_span(s, span);
        needs_removal_of(n, s, (struct store_visit){span, filters, .bytes_max = BULK_SCAN_BYTES});
    } else if (needs_begin(n)) {
        needs_end(n, store_prepare_names(s->store, c->filter, n->position));
    }
}

void apply_stream_purge(struct apply *a, struct command_purge *c)
{
    struct stream *s = apply_stream(a, c->stream);
    if (s == NULL || !purge_allowed(a, s)) return;
    if (c->below != 0 && c->keep != 0) {
        apply_refuse(a, JS_BAD_REQUEST);
        return;
    }
    WATCH(a->state, removing, s, &(struct state_removal){.kind = REMOVAL_PURGE, .purge = c});
    struct store_counts counts = stream_counts(s);
    struct apply_rest rest = {.from = counts.first, .below = counts.last + 1, .left = UINT64_MAX};
    if (c->below != 0 && c->below < rest.below) rest.below = c->below;
    if (purge_takes_all(c)) {
        purge_all(a, s, c->keep != 0 ? store_seq_keeping(s->store, c->keep) : rest.below);
        if (c->below > rest.below) purge_beyond(s, c->below);
        return;
    }
    if (by_subjects(s, c) && purge_subjects(a, s, c->filter, rest.below)) {
        consumers_follow(s, c->filter, rest.below);
        return;
    }
    if (c->keep != 0) keep_newest(s, c, &rest);
    purge_step(a, s, c->filter, rest);
}

void apply_stream_purge_on(struct apply *a, struct command_purge *c)
{
    struct stream *s = apply_stream(a, c->stream);
    if (s == NULL || !purge_allowed(a, s)) return;
    /* Nothing that came since it was begun. */
    stream_seq end = stream_counts(s).last + 1;
    struct apply_rest rest = {c->from, c->below, c->left, c->keep};
    if (rest.below > end) rest.below = end;
    if (purge_takes_all(c))
        purge_all(a, s, rest.below);
    else
        purge_step(a, s, c->filter, rest);
}

void purge_continue(struct command_purge *c, struct apply_rest rest)
{
    c->from = rest.from;
    c->below = rest.below;
    c->left = rest.left;
    c->keep = rest.keep;
}
