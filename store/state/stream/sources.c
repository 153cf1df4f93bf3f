#include "store/state/stream/sources.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "store/base/cipher/name_hash.h"
#include "store/state/common/state_lookup.h"
#include "store/state/common/state_time.h"
#include "store/state/config/stream_rules.h"
#include "store/state/stream/retention.h"

#define FORMER_MAX 5000 /* as many as a stream may have sources; the oldest is forgotten first */

static bool full_rules(const struct stream *s)
{
    return state_level(s->state) >= LEVEL_SOURCES;
}

static bool keeps_history(const struct stream *s)
{
    return state_level(s->state) >= LEVEL_SOURCE_HISTORY;
}

size_t stream_source_count(const struct stream *s)
{
    return s->config.mirror_count != 0 ? s->config.mirror_count : s->config.source_count;
}

/* ---- building and freeing ---- */

static void source_init(struct source_apply *source, struct stream *s, size_t index)
{
    const struct stream_source *c =
        s->config.mirror_count != 0 ? s->config.mirror : &s->config.sources[index];
    source->stream = s;
    source->config = c;
    source->transform_count = c->transform_count;
    source->filter_count = c->filter_subject.bytes != 0 ? 1 : 0;
    if (c->transform_count != 0) source->filter_count = c->transform_count;
    source->filters = check_alloc((source->filter_count + 1) * sizeof *source->filters);
    source->transforms = check_alloc((c->transform_count + 1) * sizeof(struct transform *));
    source->filters[0] = c->filter_subject;
    for (size_t i = 0; i < c->transform_count; i++) {
        const struct stream_transform *t = &c->transforms[i];
        source->filters[i] = t->src.bytes != 0 ? t->src : TEXT(">");
        source->transforms[i] =
            transform_of(t->src, t->dest); /* It was validated with the config. */
    }
    char buffer[2 * LIMIT_SUBJECT_BYTES];
    struct text name;
    struct text deliver;
    if (stream_rules_consumer(c, buffer, sizeof buffer, &name, &deliver))
        source->consumer = arena_text(&s->config.decoded.arena, name);
}

static void free_array(struct source_apply *sources, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        list_remove(&sources[i].reader);
        for (size_t k = 0; k < sources[i].transform_count; k++) {
            transform_free(sources[i].transforms[k]);
        }
        free((void *)sources[i].transforms);
        free(sources[i].filters);
        source_history_free(&sources[i].history);
    }
    free(sources);
}

void sources_free(struct stream *s)
{
    free_array(s->apply->sources, s->apply->source_count);
    for (size_t i = 0; i < s->apply->former_count; i++) {
        source_history_free(&s->apply->former[i].history);
    }
    free(s->apply->former);
    while (list_pop_front(&s->apply->readers) != NULL) {
    }
}

/* ---- former positions ---- */

static void former_erase(struct stream_apply *apply, size_t index)
{
    source_history_free(&apply->former[index].history);
    apply->former_count--;
    memmove(apply->former + index, apply->former + index + 1,
            (apply->former_count - index) * sizeof *apply->former);
}

static struct source_former *former_find(const struct stream_apply *apply, uint64_t identity)
{
    for (size_t i = 0; i < apply->former_count; i++) {
        if (apply->former[i].identity == identity) return &apply->former[i];
    }
    return NULL;
}

static void former_put(struct stream_apply *apply, struct source_former position)
{
    struct source_former *former = former_find(apply, position.identity);
    if (former == NULL) {
        if (apply->former_count == FORMER_MAX) former_erase(apply, 0);
        apply->former = check_realloc(apply->former, (apply->former_count + 1) * sizeof position);
        former = &apply->former[apply->former_count++];
    } else {
        source_history_free(&former->history);
    }
    *former = position;
}

/* ---- readers of an origin ---- */

/* A sealed stream never copies again, so it is no reader. */
static void source_link(struct source_apply *source)
{
    struct stream *s = source->stream;
    struct stream *origin =
        source->origin == 0 ? NULL : state_stream_by_id(s->state, source->origin);
    list_remove(&source->reader);
    if (origin != NULL && !s->config.sealed)
        list_push_back(&origin->apply->readers, &source->reader);
}

void sources_link(struct stream *s)
{
    for (size_t i = 0; i < s->apply->source_count; i++) {
        source_link(&s->apply->sources[i]);
    }
}

/* Returns the sequence up to which the source passed messages without taking them: a mirror whose
 * origin was recreated, or a counter stream whose origin is none. They exist only in the origin. */
static stream_seq skipped_upto(const struct source_apply *source)
{
    if (!source->stream->config.allow_msg_counter) return source->missed_upto;
    const struct stream *origin = state_stream_by_id(source->stream->state, source->origin);
    return origin != NULL && !origin->config.allow_msg_counter ? source->seq : 0;
}

/* Returns the history as it would be if the source lost its origin now. It shares the spans. */
static struct source_history history_now(const struct source_apply *source)
{
    const struct state *state = source->stream->state;
    struct source_history history = source->history;
    if (!list_linked(&source->reader) || !keeps_history(source->stream)) return history;
    history.created_ns = state_stream_by_id(source->stream->state, source->origin)->created_ns;
    history.until_ns = state->now_ns;
    return history;
}

static void source_leave(struct source_apply *source)
{
    if (!list_linked(&source->reader)) return;
    source->history = history_now(source);
    list_remove(&source->reader);
    stream_seq copied = skipped_upto(source) != 0 ? 0 : source->seq;
    retention_reader_left(state_stream_by_id(source->stream->state, source->origin), copied);
}

void sources_leave(struct stream *s)
{
    for (size_t i = 0; i < s->apply->source_count; i++) {
        source_leave(&s->apply->sources[i]);
    }
    if (!keeps_history(s)) return;
    LIST_FOREACH (struct source_apply, source, &s->apply->readers, reader) {
        source->history = history_now(source);
        apply_dirty_stream(source->stream);
    }
}

/* Returns the sequence before the first message that a new source wants. */
static stream_seq start_before(const struct stream_source *c, struct stream *origin)
{
    if (c->opt_start_time_ns != INT64_MIN)
        return apply_clock_seq_at(origin, c->opt_start_time_ns) - 1;
    return c->opt_start_seq != 0 ? c->opt_start_seq - 1 : 0;
}

/* Gives a new mirror the origin's sequences even while there is nothing to copy. */
static void mirror_align(struct stream *s, const struct stream *origin, stream_seq start)
{
    struct store_counts counts = stream_counts(origin);
    if (start > counts.last) start = counts.last;
    if (start < counts.first - 1) start = counts.first - 1;
    if (start > stream_counts(s).last) store_skip_to(s->store, start);
}

bool source_waits_for(const struct stream *origin)
{
    return stream_restoring(origin) && full_rules(origin);
}

/* Moves the position back to the last message that the source has copied of a restored origin. */
static void resume_in_restored(struct source_apply *source, struct stream *origin)
{
    const struct source_history *h = &source->history;
    stream_seq copied = apply_clock_seq_at(origin, h->until_ns + 1) - 1;
    if (copied < source->seq) source->seq = copied;
    if (origin->config.retention == RETENTION_LIMITS || source->consumer.bytes != 0 ||
        source->stream->config.allow_msg_counter || source->seq < stream_counts(origin).first)
        return;
    /* The origin would keep the copied messages for ever, so the source passes them once more. */
    source_history_add(&source->history,
                       &(struct source_span){1, source->seq, h->until_ns, TEXT(">")});
    stream_seq start = start_before(source->config, origin);
    if (start < source->seq) source->seq = start;
}

/* An application may create a deleted origin again before the operator restores it. So a source
 * keeps its position in the lost origin as a former one, and forgets its history. Returns true if
 * the position that it had kept belongs to this origin; it then has that position and history. */
static bool exchange_origin(struct source_apply *source, const struct stream *origin)
{
    struct stream_apply *apply = source->stream->apply;
    uint64_t identity = stream_rules_identity(source->config);
    struct source_former lost = {XXH3_64bits(&identity, sizeof identity), 0, source->seq,
                                 source->history};
    struct source_former *kept = former_find(apply, lost.identity);
    bool returns = kept != NULL && kept->history.created_ns == origin->created_ns;
    source->history = (struct source_history){0};
    if (returns) {
        source->seq = kept->seq;
        source->history = kept->history;
        kept->history = (struct source_history){0};
    }
    if (lost.seq != 0 && lost.history.created_ns != 0 && source->stream->config.mirror_count == 0) {
        former_put(apply, lost);
    } else {
        source_history_free(&lost.history);
    }
    return returns;
}

void source_attach(struct source_apply *source, struct stream *origin)
{
    struct stream *s = source->stream;
    if (source->origin == origin->id || source_waits_for(origin)) return;
    source_leave(source);
    /* A recreated origin is read from its beginning. A position from a backup names no origin, and
     * belongs to an earlier one if this one hasn't reached it. */
    bool beyond = source->seq > stream_counts(origin).last && !stream_restoring(origin);
    bool restored = source->origin == 0 && source->seq != 0 && !beyond;
    bool same = source->history.created_ns == origin->created_ns;
    if (!same && !restored) same = exchange_origin(source, origin);
    bool timed = source->history.until_ns != 0 && s->config.mirror_count == 0;
    if (timed && (same || restored)) {
        resume_in_restored(source, origin);
    } else if (source->origin != 0 || beyond) {
        source->seq = 0;
    } else if (source->seq == 0) {
        source->seq = start_before(source->config, origin);
    }
    source->origin = origin->id;
    source->missed_upto = 0;
    source_link(source);
    if (s->config.mirror_count != 0 && full_rules(s) && !restored)
        mirror_align(s, origin, source->seq);
    apply_dirty_stream(s);
}

void source_attach_remote(struct source_apply *source, uint32_t origin)
{
    if (source->origin == origin) return;
    source_leave(source);
    if (source->origin != 0) {
        source->seq = source->missed_upto = 0;
        source_history_free(&source->history);
    }
    source->origin = origin;
}

int64_t sources_copied_until(const struct stream *s, size_t nth)
{
    return s->apply->sources[nth].history.until_ns;
}

const struct source_former *sources_former(const struct stream *s, size_t nth)
{
    return nth < s->apply->former_count ? &s->apply->former[nth] : NULL;
}

struct stream_position stream_source_position(const struct stream *s, size_t i)
{
    const struct source_apply *source = &s->apply->sources[i];
    /* A stream's archive holds no position for a mirror. */
    bool restored = s->config.mirror_count != 0 && source->origin == 0 && source->seq == 0;
    return (struct stream_position){source->origin, restored ? stream_counts(s).last : source->seq};
}

void sources_attach_own(struct stream *s)
{
    for (size_t i = 0; full_rules(s) && i < s->apply->source_count; i++) {
        struct source_apply *source = &s->apply->sources[i];
        if (source->config->external_count != 0) continue;
        struct stream *origin = state_stream(s->state, s->account, source->config->name);
        if (origin != NULL && origin != s) source_attach(source, origin);
    }
}

void sources_attach_readers(struct stream *origin)
{
    const struct account *account = origin->apply->account;
    for (size_t i = 0; full_rules(origin) && i < account->stream_count; i++) {
        struct stream_apply *apply = account->streams[i]->apply;
        for (size_t k = 0; apply != origin->apply && k < apply->source_count; k++) {
            const struct stream_source *c = apply->sources[k].config;
            if (c->external_count == 0 && text_equal(c->name, origin->config.name))
                source_attach(&apply->sources[k], origin);
        }
    }
}

/* ---- updates ---- */

struct stream_transform source_shown(const struct stream_source *c)
{
    struct stream_transform shown = {.src = c->filter_subject};
    if (c->transform_count != 0) shown = c->transforms[0];
    if (shown.src.bytes == 0) shown.src = TEXT(">");
    if (shown.dest.bytes == 0) shown.dest = TEXT(">");
    return shown;
}

struct text source_long_name(const struct stream_source *c, char buffer[SOURCE_NAME_BYTES])
{
    char hash[NAME_HASH_BYTES + 1];
    if (c->external_count == 0) return c->name;
    name_hash(c->external->api, hash);
    (void)snprintf(buffer, SOURCE_NAME_BYTES, "%.*s:%s", (int)c->name.bytes, c->name.at, hash);
    return text_of(buffer);
}

static uint64_t shown_identity(struct text name, struct stream_transform shown)
{
    uint64_t hash = XXH3_64bits(name.at, name.bytes);
    hash = XXH3_64bits_withSeed(shown.src.at, shown.src.bytes, hash);
    return XXH3_64bits_withSeed(shown.dest.at, shown.dest.bytes, hash);
}

void sources_restore(struct stream *s, struct text header_value)
{
    if (header_value.bytes == 0) return;
    struct text name = text_cut(&header_value, ' ');
    struct text digits = text_cut(&header_value, ' ');
    struct stream_transform shown = {.src = text_cut(&header_value, ' ')};
    shown.dest = text_cut(&header_value, ' ');
    stream_seq seq = 0;
    for (size_t i = 0; i < digits.bytes; i++) {
        if (digits.at[i] < '0' || digits.at[i] > '9' || seq >= INT64_MAX / 10) return;
        seq = seq * 10 + (stream_seq)(digits.at[i] - '0');
    }
    former_put(s->apply,
               (struct source_former){.identity = shown_identity(name, shown), .seq = seq});
}

void sources_restore_position(struct stream *s, uint64_t identity, stream_seq seq)
{
    former_put(s->apply, (struct source_former){.identity = identity, .seq = seq});
}

void sources_restore_history(struct stream *s, uint64_t identity, struct reader *r)
{
    struct source_former *former = former_find(s->apply, identity);
    struct source_history history = {0};
    source_history_get(r, &history);
    if (former != NULL && !r->bad) {
        source_history_free(&former->history);
        former->history = history;
    } else {
        source_history_free(&history);
    }
}

void sources_put_histories(const struct stream *s, struct writer *w)
{
    const struct stream_apply *apply = s->apply;
    for (size_t i = 0; i < apply->former_count; i++) {
        if (source_history_is_empty(&apply->former[i].history)) continue;
        writer_u64(w, apply->former[i].identity);
        source_history_put(w, &apply->former[i].history);
    }
    for (size_t i = 0; i < apply->source_count; i++) {
        struct source_history history = history_now(&apply->sources[i]);
        writer_u64(w, stream_rules_identity(apply->sources[i].config));
        source_history_put(w, &history);
    }
}

/* Returns the position that a restore found for the source, unless its messages can't be told from
 * those of another source. */
static struct source_former *former_restored(const struct stream *s, const struct stream_source *c)
{
    char buffer[SOURCE_NAME_BYTES];
    struct text name = source_long_name(c, buffer);
    bool by_long_name = state_level(s->state) >= LEVEL_REMOTE_COPY && c->external_count != 0 &&
                        former_find(s->apply, shown_identity(name, source_shown(c))) != NULL;
    uint64_t identity = shown_identity(by_long_name ? name : c->name, source_shown(c));
    struct source_former *former = former_find(s->apply, identity);
    for (size_t i = 0; former != NULL && i < s->config.source_count; i++) {
        const struct stream_source *other = &s->config.sources[i];
        if (other == c || !text_equal(other->name, c->name)) continue;
        name = by_long_name ? source_long_name(other, buffer) : other->name;
        if (shown_identity(name, source_shown(other)) == identity) return NULL;
    }
    return s->config.mirror_count == 0 ? former : NULL;
}

static void former_resume(struct stream *s, struct source_apply *source)
{
    struct stream_apply *apply = s->apply;
    if (apply->former_count == 0) return;
    struct source_former *former = former_find(apply, stream_rules_identity(source->config));
    if (former == NULL) former = former_restored(s, source->config);
    if (former == NULL) return;
    source->origin = former->origin;
    source->seq = former->seq;
    source->history = former->history;
    former->history = (struct source_history){0};
    source->active_ns = s->state->now_ns;
    former_erase(apply, (size_t)(former - apply->former));
    former =
        former_find(apply, ~stream_rules_identity(source->config)); /* See backup_put_stream. */
    if (former == NULL) return;
    source->origin = (uint32_t)former->seq | SOURCE_REMOTE;
    former_erase(apply, (size_t)(former - apply->former));
}

/* Moves the position of the same source in the previous config, if there is one, to `source`. */
static bool source_continue(struct source_apply *source, struct source_apply *old, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        bool named = source->consumer.bytes != 0 && old[i].consumer.bytes != 0;
        if (named && full_rules(source->stream) && !text_equal(source->consumer, old[i].consumer))
            continue;
        if (!stream_rules_same(source->config, old[i].config)) continue;
        source->origin = old[i].origin;
        source->seq = old[i].seq;
        source->active_ns = old[i].active_ns;
        source->skipped = old[i].skipped;
        source->missed = old[i].missed;
        source->missed_upto = old[i].missed_upto;
        if (source->stream->config.sealed) source_leave(&old[i]);
        source->history = old[i].history;
        old[i].history = (struct source_history){0};
        list_remove(&old[i].reader);
        old[i].active_ns = 0; /* it was not removed, so there is nothing to remember */
        old[i].origin = 0;
        return true;
    }
    return false;
}

static bool same_origin(const struct stream_source *a, const struct stream_source *b)
{
    return text_equal(a->name, b->name) && a->external_count == b->external_count &&
           (a->external_count == 0 || text_equal(a->external->api, b->external->api));
}

/* Lets a new source take over from one of the same origin that the update removes. The origin then
 * keeps the backlog, and the new source knows which messages the stream has already. */
static void source_succeed(struct source_apply *source, const struct source_apply *old)
{
    struct stream *s = source->stream;
    const struct stream_source *c = old->config;
    bool remote = (old->origin & SOURCE_REMOTE) != 0;
    if (old->origin == 0 || !same_origin(source->config, c) || source->consumer.bytes != 0) return;
    if (remote) {
        source_attach_remote(source, old->origin);
        source->active_ns = s->state->now_ns;
    } else if (list_linked(&old->reader)) {
        source_attach(source, state_stream_by_id(s->state, old->origin));
    } else {
        return;
    }
    /* Such a source has passed messages without copying them. */
    bool skips = c->opt_start_time_ns != INT64_MIN || old->consumer.bytes != 0 ||
                 s->config.allow_msg_counter;
    struct source_span span = {c->opt_start_seq, skips ? 0 : old->seq, history_now(old).until_ns,
                               TEXT(">")};
    source_history_inherit(&source->history, &old->history);
    if (old->active_ns == 0) return; /* It has no right to more than its own predecessors had. */
    if (old->filter_count == 0) source_history_add(&source->history, &span);
    for (size_t i = 0; i < old->filter_count; i++) {
        span.filter = old->filters[i];
        source_history_add(&source->history, &span);
    }
}

void sources_configure(struct stream *s)
{
    struct stream_apply *apply = s->apply;
    struct source_apply *old = apply->sources;
    size_t old_count = apply->source_count;
    size_t count = stream_source_count(s);
    apply->sources = count == 0 ? NULL : check_alloc(count * sizeof *apply->sources);
    apply->source_count = count;
    bool *added = check_alloc(count + 1);
    for (size_t i = 0; i < count; i++) {
        struct source_apply *source = &apply->sources[i];
        source_init(source, s, i);
        added[i] = !source_continue(source, old, old_count);
        if (added[i]) former_resume(s, source);
        source_link(source);
    }
    for (size_t k = 0; k < old_count && keeps_history(s) && !s->config.sealed; k++) {
        for (size_t i = 0; i < count && old[k].origin != 0; i++) {
            if (added[i]) source_succeed(&apply->sources[i], &old[k]);
        }
    }
    free(added);
    for (size_t i = 0; i < old_count; i++) {
        source_leave(&old[i]);
        if (!full_rules(s) || old[i].active_ns == 0) continue;
        uint64_t identity = stream_rules_identity(old[i].config);
        former_put(apply,
                   (struct source_former){identity, old[i].origin, old[i].seq, old[i].history});
        old[i].history = (struct source_history){0};
    }
    free_array(old, old_count);
}

/* ---- what a source reads ---- */

struct consumer *source_consumer(const struct source_apply *source, const struct stream *origin)
{
    return source->consumer.bytes == 0 ? NULL : stream_consumer(origin, source->consumer);
}

int source_consumer_error(const struct source_apply *source, const struct stream *origin)
{
    if (source->consumer.bytes == 0 || !full_rules(origin)) return JS_OK;
    const struct consumer *c = source_consumer(source, origin);
    if (c == NULL) return JS_CONSUMER_NOT_FOUND;
    if (c->config.ack_policy == ACK_POLICY_FLOW) return JS_OK;
    return source->stream->config.mirror_count != 0 ? JS_MIRROR_CONSUMER_REQUIRES_ACK_FC
                                                    : JS_SOURCE_CONSUMER_REQUIRES_ACK_FC;
}

static bool source_matches(const struct source_apply *source, struct text subject)
{
    struct filter_set filters = filter_set_of(source->filters, source->filter_count);
    return filter_set_match(&filters, subject);
}

struct text source_maps(const struct source_apply *source, struct text subject, char *room)
{
    for (size_t i = 0; i < source->transform_count; i++) {
        const struct transform *t = source->transforms[i];
        if (t == NULL || !transform_matches(t, subject)) continue;
        struct text mapped = transform_map(t, subject, room, LIMIT_SUBJECT_BYTES);
        return mapped.bytes != 0 ? mapped : subject;
    }
    return source_matches(source, subject) ? subject : (struct text){0};
}

/* Returns true for an edited source of another account whose right to its new filters the leader
 * has not confirmed yet with a command. */
static bool unconfirmed(const struct source_apply *source)
{
    return source->config->external_count != 0 && source->active_ns == 0;
}

bool source_needs(const struct source_apply *source, stream_seq seq, struct text subject)
{
    if (unconfirmed(source)) return source_history_awaits(&source->history, seq, subject);
    if (seq <= skipped_upto(source)) return source_matches(source, subject);
    /* A source that names a consumer leaves it to that consumer to keep its messages. */
    return seq > source->seq && source->consumer.bytes == 0 && source_matches(source, subject);
}

bool source_copied(const struct source_apply *source, stream_seq seq, struct text subject)
{
    const struct stream_source *c = source->config;
    bool skips = c->opt_start_time_ns != INT64_MIN || source->consumer.bytes != 0 ||
                 source->missed != 0 || source->stream->config.allow_msg_counter;
    return !skips && seq >= c->opt_start_seq && seq <= source->seq &&
           source_matches(source, subject);
}

struct stream_source_info
stream_source_info(const struct stream *s, size_t i, const struct stream *origin)
{
    const struct source_apply *source = &s->apply->sources[i];
    struct stream_source_info info = {.config = source->config, .active_ns = source->active_ns};
    info.missed = source->missed;
    info.skipped = source->skipped;
    info.position = source->seq;
    if (origin == NULL) return info;
    bool attached = source->origin == origin->id && !unconfirmed(source);
    stream_seq last = stream_counts(origin).last;
    stream_seq position = attached ? source->seq : 0;
    const struct consumer *c = full_rules(s) ? source_consumer(source, origin) : NULL;
    info.found = true;
    info.attached = attached;
    info.error = source_consumer_error(source, origin);
    info.lag = last > position ? last - position : 0;
    info.due = info.lag != 0 || (!attached && full_rules(s)) ||
               (c != NULL && c->ack_floor.sseq < position);
    info.due &= info.error == JS_OK && !source_waits_for(origin);
    info.recreated = s->config.mirror_count != 0 &&
                     (source->missed != 0 || last < stream_counts(s).last) &&
                     !stream_restoring(origin);
    return info;
}

/* ---- rows ---- */

/* Counts through the sources, and then through the removed ones. */
static struct source_history *history_at(const struct stream *s, size_t i)
{
    const struct stream_apply *apply = s->apply;
    return i < apply->source_count ? &apply->sources[i].history
                                   : &apply->former[i - apply->source_count].history;
}

void sources_save(const struct stream *s, struct writer *w)
{
    const struct stream_apply *apply = s->apply;
    for (size_t i = 0; i < apply->source_count; i++) {
        writer_u64(w, apply->sources[i].missed);
        writer_u64(w, apply->sources[i].missed_upto);
    }
    writer_u32(w, (uint32_t)apply->former_count);
    for (size_t i = 0; i < apply->former_count; i++) {
        writer_u64(w, apply->former[i].identity);
        writer_u32(w, apply->former[i].origin);
        writer_u64(w, apply->former[i].seq);
    }
    for (size_t i = 0; keeps_history(s) && i < apply->source_count + apply->former_count; i++) {
        source_history_put(w, history_at(s, i));
    }
}

void sources_load(struct stream *s, struct reader *r)
{
    struct stream_apply *apply = s->apply;
    for (size_t i = 0; i < apply->source_count; i++) {
        apply->sources[i].missed = reader_u64(r);
        apply->sources[i].missed_upto = reader_u64(r);
    }
    uint32_t count = reader_u32(r);
    if (count > FORMER_MAX) r->bad = true;
    if (r->bad) return;
    if (count != 0) apply->former = check_alloc(count * sizeof *apply->former);
    apply->former_count = count;
    for (size_t i = 0; i < count; i++) {
        apply->former[i].identity = reader_u64(r);
        apply->former[i].origin = reader_u32(r);
        apply->former[i].seq = reader_u64(r);
    }
    if (reader_left(r) == 0) return;
    for (size_t i = 0; i < apply->source_count + apply->former_count; i++) {
        source_history_get(r, history_at(s, i));
    }
}
