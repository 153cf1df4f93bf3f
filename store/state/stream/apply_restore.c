/* apply_restore.c - a stream comes back from a backup.
 *
 * It begins under its name, but without subjects, limits and retention, so that nothing is
 * published to it and nothing leaves while it fills; messages keep their sequences and times. The
 * end puts its real config in place. broker/js/api/restore.c aborts a restore that breaks off.
 * Records are a client's bytes: what is wrong with them (restore_rules.h) is answered, never fatal.
 *
 * A restore may name a stream that it replaces. It then fills a stream under another name, and its
 * end deletes the old stream and takes that one's name. So a failure leaves the old one as it was.
 * Staged streams stay unfinished until one command completes them all, so that no copy sees a
 * mixture of old and new streams.
 *
 * An interest stream may hold messages only for a mirror or source that is restored after it. So
 * the end of a restore does not sweep such a stream. */
#include "store/state/stream/apply_restore.h"

#include <inttypes.h>
#include <stdlib.h>

#include "store/base/bug.h"
#include "store/base/codec/header.h"
#include "store/base/err.h"
#include "store/base/limits.h"
#include "store/state/common/apply_result.h"
#include "store/state/common/policies.h"
#include "store/state/common/state_lookup.h"
#include "store/state/common/state_time.h"
#include "store/state/common/undo_mark.h"
#include "store/state/consumer/consumer_row.h"
#include "store/state/consumer/held.h"
#include "store/state/paged/pending.h"
#include "store/state/stream/apply_clock.h"
#include "store/state/stream/apply_consumer.h"
#include "store/state/stream/apply_publish.h"
#include "store/state/stream/apply_remove.h"
#include "store/state/stream/apply_schedule.h"
#include "store/state/stream/apply_stream.h"
#include "store/state/stream/backup.h"
#include "store/state/stream/dead_letters.h"
#include "store/state/stream/needs.h"
#include "store/state/stream/restore_rules.h"

#define POSITIONS_MAX ((size_t)10000) /* A stream's sources, and as many removed ones. */
#define POSITION_BYTES 16

static bool never_swept(const struct state *s, const struct stream_config *c)
{
    return restore_rules_as_stored(s) && c->retention == RETENTION_INTEREST &&
           !BUG(RESTORE_DROPS_HELD);
}

/* What keeps the stream as it is until all is there. */
static void hold(const struct state *s, struct stream_config *c)
{
    /* Without a sweep at the end, the limit per subject must apply as the messages arrive. */
    if (!never_swept(s, c)) c->max_msgs_per_subject = -1;
    if (restore_rules_as_stored(s)) {
        c->allow_direct = false;
        /* An update may have raised first_seq above the stored messages. */
        if (!BUG(RESTORE_CREATE_RULES)) c->first_seq = 0;
    }
    c->subject_count = c->mirror_count = c->source_count = 0;
    c->transform_count = c->republish_count = 0;
    c->retention = RETENTION_LIMITS;
    c->discard = DISCARD_OLD;
    c->max_msgs = c->max_bytes = c->max_msg_size = -1;
    c->max_consumers = -1;
    c->max_age_ns = c->subject_delete_marker_ttl_ns = 0;
    c->sealed = c->discard_new_per_subject = c->mirror_direct = false;
}

static bool decode(struct apply *a, struct text json, struct stream_config *out)
{
    struct config_error error;
    bool as_stored = restore_rules_as_stored(a->state) && !BUG(RESTORE_CREATE_RULES);
    int rc = as_stored ? restore_rules_decode_stream(json, out, &error)
                       : stream_config_decode(json, out, &error);
    if (rc != 0) (void)apply_config_error(a, &error);
    if (state_level(a->state) >= LEVEL_RESTORE_BESIDE && text_starts(json, TEXT(RESTORE_RULES_NO_SUBJECTS)))
        out->subject_count = 0;
    return rc == 0;
}

/* Returns the name under which the stream with this config is filled if it replaces another. */
static struct text replacement_name(struct stream_config *c)
{
    size_t bytes = LIMIT_NAME_BYTES - strlen(RESTORE_RULES_REPLACEMENT);
    if (c->name.bytes < bytes) bytes = c->name.bytes;
    while (bytes < c->name.bytes && (c->name.at[bytes] & 0xc0) == 0x80 && bytes != 0) {
        bytes--; /* The name stays valid UTF-8. */
    }
    return text_of(
        arena_print(&c->decoded.arena, "%.*s" RESTORE_RULES_REPLACEMENT, (int)bytes, c->name.at));
}

static void restore_begin(struct apply *a, const struct command_restore *c)
{
    struct stream_config config;
    if (!decode(a, c->config, &config)) return;
    struct text name = config.name;
    struct stream *old = state_stream(a->state, c->account, name);
    if (old != NULL && old->id == c->stream && state_level(a->state) >= LEVEL_RESTORE_BESIDE) {
        name = replacement_name(&config);
        old = state_stream(a->state, c->account, name);
    }
    /* What a node left half filled when it died must not stand in the way. */
    if (old != NULL && old->apply->restoring) {
        apply_stream_drop(a->state, old);
        old = NULL;
    }
    /* Another replaced stream may have its subjects until the swap, which checks them. */
    if ((c->flags & RESTORE_STAGED) != 0) config.subject_count = 0;
    if (old != NULL) {
        apply_refuse(a, JS_STREAM_NAME_EXIST_RESTORE_FAILED);
    } else if (restore_rules_admit_stream(a, c->account, &config, c->flags) == 0) {
        struct stream_config laid = config;
        (void)policies_lay_stream(a->state, c->account, &laid);
        /* The limit may apply while the stream fills. */
        config.max_msgs_per_subject = policies_subject_limit(a->state, &laid);
        config.name = name;
        hold(a->state, &config);
        struct stream *s = apply_stream_make(a->state, c->account, &config);
        s->apply->restoring = true;
        s->apply->restore_flags = c->flags;
        s->apply->restore_active_ns = a->state->now_ns;
        a->stream = s->id;
        a->result.stream = s;
        WATCH(a->state, stream_created, s);
    }
    stream_config_free(&config);
}

/* Rebuilds the duplicate window and the positions of sources from a restored message's headers. */
static void restore_headers(struct stream *s, const struct store_msg *m)
{
    struct text id = header_find(m->header, "Nats-Msg-Id");
    if (m->time_ns <= apply_clock_ago(s->state, s->config.duplicate_window_ns)) id.bytes = 0;
    if (id.bytes != 0 && dead_letters_is(s->state, m->header)) id.bytes = 0;
    apply_publish_remember(s, id, m->seq, m->time_ns);
    sources_restore(s, header_find(m->header, SOURCE_HEADER));
}

/* A message that a schedule fired would hide the cancellation of a schedule on its own subject. */
static void restore_firing(struct stream *s, const struct store_msg *m)
{
    if (s->config.allow_msg_schedules && header_find(m->header, "Nats-Scheduler").bytes != 0)
        apply_schedule_protect(s, m->subject);
}

static int store_message(struct apply *a, struct stream *s, struct reader r, bool may_fire)
{
    struct store_msg m;
    struct store_counts counts = stream_counts(s);
    bool sound = backup_get_message(r, &m) && restore_rules_message(a->state, &m, counts.last);
    if (!sound || (m.time_ns < counts.last_ns && !restore_rules_as_stored(a->state)))
        return apply_fail(a, JS_STREAM_RESTORE, "message %" PRIu64 " is malformed", m.seq);
    if (restore_rules_admit_message(a, s, &m) != 0) return E_INVAL;
    if (m.time_ns < counts.last_ns) m.time_ns = counts.last_ns;
    int64_t ttl_ns = s->config.allow_msg_ttl && m.header.bytes != 0 ? apply_clock_ttl(s, m.header) : 0;
    /* What is published next is of now: times must not descend, whatever clock the backup is of. */
    if (m.time_ns > a->state->now_ns) m.time_ns = a->state->now_ns;
    if (state_level(a->state) >= LEVEL_RESTORE_CANCELLED) restore_firing(s, &m);
    store_skip_to(s->store, m.seq - 1);
    apply_publish_store(s, &m, a->payload, ttl_ns);
    if (state_level(a->state) >= LEVEL_RESTORE_ALL) restore_headers(s, &m);
    if (may_fire && s->config.allow_msg_schedules &&
        header_find(m.header, "Nats-Schedule").bytes != 0 &&
        !dead_letters_is(a->state, m.header))
        apply_schedule_add(s, m.seq, SCHEDULE_UNKNOWN);
    if (s->config.max_msgs_per_subject > 0) apply_publish_enforce_subject(s, m.subject);
    a->result.count++;
    return 0;
}

static int restore_message(struct apply *a, struct stream *s, struct reader r)
{
    return store_message(a, s, r, true);
}

static int restore_lapsed(struct apply *a, struct stream *s, struct reader r)
{
    return store_message(a, s, r, false);
}

static int restore_consumer(struct apply *a, struct stream *s, struct reader r)
{
    if (rows_get_consumer(s, &r, a->state->next_consumer) != 0)
        return apply_fail(a, JS_STREAM_RESTORE, "a consumer is malformed");
    struct consumer *c = CONTAINER_OF(s->consumer_list.head.prev, struct consumer, in_stream);
    if (reader_left(&r) != 0 && state_level(a->state) >= LEVEL_RESTORE_ALL &&
        given_up_load(&c->given_up, &r, c->delivered.sseq) != 0)
        r.bad = true;
    if (reader_left(&r) != 0 && state_level(a->state) >= LEVEL_KEY_ORDER) {
        bool all = c->config.ack_policy == ACK_POLICY_ALL && state_level(a->state) >= LEVEL_UNDO;
        if (c->config.ack_policy != ACK_POLICY_EXPLICIT && !all) r.bad = true;
        if (held_load(&c->held, &r, c->delivered.sseq) != 0) r.bad = true;
        held_outdate(c);
    }
    bool whole = !r.bad && reader_left(&r) == 0;
    if (whole) a->state->next_consumer++; /* else the next one gets this id, as it always did */
    /* The list of a consumer that begins with the last of each subject isn't in a backup: it goes
     * on behind what was delivered. */
    c->list_saved = false;
    c->last_at = 0;
    c->resume = 0;
    /* A client's bytes: what is pending may not match its filters, though they say that these never
     * changed. Then it would hear of what goes on some nodes only (audience.c). */
    if (c->refiltered == 0 && state_level(a->state) >= LEVEL_RESTORE) c->refiltered = 1;
    audience_remove(c);
    audience_add(c);
    if (!whole || !restore_rules_consumer(c)) {
        apply_consumer_drop(a->state, c);
        return apply_fail(a, JS_STREAM_RESTORE, "a consumer is malformed");
    }
    apply_dirty_consumer(c);
    WATCH(a->state, consumer_created, c);
    return restore_rules_admit_consumer(a, c);
}

static int restore_pending(struct apply *a, struct stream *s, struct reader r)
{
    struct text name = reader_text16(&r);
    struct consumer *c = r.bad ? NULL : stream_consumer(s, name);
    if (c == NULL) return apply_fail(a, JS_STREAM_RESTORE, "pending messages have no consumer");
    while (!r.bad && reader_left(&r) != 0) {
        struct consumer_pending p = {.sseq = reader_varint(&r)};
        struct consumer_pending later;
        p.cseq = reader_varint(&r);
        p.first_cseq = reader_varint(&r);
        p.deliveries = (uint32_t)reader_varint(&r);
        p.time_ns = reader_i64(&r);
        p.delay_ns = reader_i64(&r);
        if (p.sseq == 0 || !restore_rules_pending(c, &p) ||
            pending_after(&c->pending, p.sseq - 1, &later))
            r.bad = true;
        if (!r.bad) pending_add(&c->pending, p);
    }
    apply_dirty_consumer(c);
    WATCH(a->state, consumer_updated, c);
    return r.bad ? apply_fail(a, JS_STREAM_RESTORE, "a pending message is malformed") : 0;
}

static int restore_end(struct apply *a, struct stream *s, struct reader r)
{
    stream_seq last = reader_u64(&r);
    uint64_t messages = reader_u64(&r);
    struct store_counts counts = stream_counts(s);
    if (r.bad || reader_left(&r) != 0 || last < counts.last || last >= restore_rules_seq_end(a->state))
        return apply_fail(a, JS_STREAM_RESTORE, "the end is malformed");
    bool counted = messages != BACKUP_UNCOUNTED || state_level(a->state) < LEVEL_BACKUP;
    bool trimmed = s->config.max_msgs_per_subject > 0 && counts.msgs < messages;
    if (counted && !trimmed && messages != counts.msgs)
        return apply_fail(a, JS_STREAM_RESTORE, "%" PRIu64 " of %" PRIu64 " messages are there",
                          counts.msgs, messages);
    store_skip_to(s->store, last);
    if (backup_restore_staged(s)) s->apply->restore_flags |= RESTORE_FILLED;
    return 0;
}

static int restore_stream(struct apply *a, struct stream *s, struct reader r)
{
    int64_t created_ns = reader_i64(&r);
    struct text last_id = reader_text32(&r);
    bool only_positions = created_ns == 0 && state_level(a->state) >= LEVEL_SOURCE_HISTORY;
    if (r.bad || (created_ns <= 0 && !only_positions) || last_id.bytes > LIMIT_HEADER_BYTES ||
        reader_left(&r) > POSITIONS_MAX * POSITION_BYTES)
        return apply_fail(a, JS_STREAM_RESTORE, "the stream's record is malformed");
    if (!only_positions) {
        s->created_ns = created_ns;
        apply_publish_remember(s, last_id, 1, a->state->now_ns);
        dedup_expire(&s->apply->dedup, INT64_MAX, UINT64_MAX);
    }
    while (reader_left(&r) != 0) {
        uint64_t identity = reader_u64(&r);
        stream_seq seq = reader_u64(&r);
        if (r.bad || seq >= restore_rules_seq_end(a->state))
            return apply_fail(a, JS_STREAM_RESTORE, "a source's position is malformed");
        sources_restore_position(s, identity, seq);
    }
    return 0;
}

static int restore_histories(struct apply *a, struct stream *s, struct reader r)
{
    for (size_t n = 0; !r.bad && reader_left(&r) != 0; n++) {
        if (n == POSITIONS_MAX) r.bad = true;
        sources_restore_history(s, reader_u64(&r), &r);
    }
    return r.bad ? apply_fail(a, JS_STREAM_RESTORE, "a source's history is malformed") : 0;
}

static int restore_ids(struct apply *a, struct stream *s, struct reader r)
{
    struct text entries = {.at = (const char *)r.at, .bytes = reader_left(&r)};
    if (dedup_import(&s->apply->dedup, entries, a->state->now_ns) == 0) return 0;
    return apply_fail(a, JS_STREAM_RESTORE, "a message id is malformed");
}

static int restore_gone(struct apply *a, struct stream *s, struct reader r)
{
    stream_seq first = reader_u64(&r);
    struct store_counts counts = stream_counts(s);
    if (r.bad || reader_left(&r) % sizeof first != 0 ||
        reader_left(&r) > BACKUP_GONE_MAX * sizeof first)
        return apply_fail(a, JS_STREAM_RESTORE, "a list of deleted messages is malformed");
    if (first > counts.last) first = counts.last + 1;
    if (first > counts.first && list_empty(&s->apply->bulk.removals))
        bulk_remove(s, TEXT(""), first);
    while (reader_left(&r) != 0) {
        stream_seq seq = reader_u64(&r);
        if (store_has(s->store, seq)) (void)apply_remove(s, seq, NULL);
    }
    return 0;
}

static int restore_undone(struct apply *a, struct stream *s, struct reader r)
{
    if (undo_mark_add_all(s, reader_text(&r, reader_left(&r)))) return 0;
    return apply_fail(a, JS_STREAM_RESTORE, "the marks of undos are malformed");
}

static int (*const restore_record[])(struct apply *a, struct stream *s, struct reader r) = {
    [BACKUP_CONSUMER] = restore_consumer, [BACKUP_MESSAGE] = restore_message,
    [BACKUP_END] = restore_end,           [BACKUP_STREAM] = restore_stream,
    [BACKUP_IDS] = restore_ids,           [BACKUP_GONE] = restore_gone,
    [BACKUP_PENDING] = restore_pending,   [BACKUP_HISTORIES] = restore_histories,
    [BACKUP_LAPSED] = restore_lapsed,     [BACKUP_UNDONE] = restore_undone,
};

static void restore_records(struct apply *a, struct stream *s, struct text records)
{
    while (records.bytes != 0) {
        size_t bytes;
        uint8_t kind;
        if (backup_record(records, &bytes, &kind) != 0 || bytes == 0 ||
            kind > (state_level(a->state) < LEVEL_UNDO ? BACKUP_LAPSED : BACKUP_UNDONE) ||
            (kind > BACKUP_END && state_level(a->state) < LEVEL_BACKUP) ||
            (kind > BACKUP_PENDING && state_level(a->state) < LEVEL_SOURCE_HISTORY) ||
            (kind > BACKUP_GONE && !restore_rules_as_stored(a->state))) {
            (void)apply_fail(a, JS_STREAM_RESTORE, "a record is malformed");
            break;
        }
        struct reader r = reader_of(records.at + BACKUP_RECORD_BYTES, bytes - BACKUP_RECORD_BYTES);
        if (restore_record[kind](a, s, r) != 0) break;
        records.at += bytes;
        records.bytes -= bytes;
    }
    apply_dirty_stream(s);
}

/* Forgets the given-up messages that the stream doesn't have. The work is bounded by the messages
 * that it has, whatever the backup claims. */
static void keep_stored(struct consumer *c)
{
    struct stream *s = c->stream;
    struct pending kept = {.changed = true};
    if (c->given_up.count == 0) return;
    PENDING_FOREACH (run, &c->given_up) {
        struct store_msg m;
        stream_seq from = run->sseq;
        while (from <= run->sseq + run->more) {
            int rc = store_next(s->store, &from, NULL, 0, UINT32_MAX, &s->state->cursor, &m);
            if (!apply_read(rc) || m.seq > run->sseq + run->more) break;
            uint64_t cseq = run->cseq + (m.seq - run->sseq);
            given_up_add(&kept, (struct given_up_run){m.seq, cseq, 1, run->deliveries});
        }
    }
    pending_clear(&c->given_up);
    c->given_up = kept;
    consumer_move_floor(c);
}

/* A stream in use lost messages while it was backed up, and bytes of a client may say anything: what
 * isn't there is neither pending nor delivered. */
static void consumer_settle_missing(struct consumer *c)
{
    stream_seq last = stream_counts(c->stream).last;
    stream_seq end = last;
    if (state_level(c->stream->state) >= LEVEL_RESTORE_ALL && c->config.opt_start_seq > last)
        end = c->config.opt_start_seq - 1;
    if (c->delivered.sseq > end) c->delivered.sseq = end;
    if (c->ack_floor.sseq > end) c->ack_floor.sseq = end;
    keep_stored(c);
    /* The leader drops the held messages that are missing, but they must not lie in the future. */
    if (pending_after(&c->held, end, &(struct consumer_pending){0})) pending_clear(&c->held);
    c->revive_from = c->given_up.count != 0; /* The backup may have been taken during a revival. */
    PENDING_FOREACH (p, &c->pending) {
        if (!store_has(c->stream->store, p->sseq)) (void)consumer_settle(c, p->sseq);
    }
}

static void settle_consumers(struct stream *s)
{
    for (struct consumer *c = NULL; (c = consumer_after(s, c)) != NULL;) {
        consumer_settle_missing(c);
        apply_read(consumer_recount_unsurveyed(c, s->consumers.count));
        apply_dirty_consumer(c);
    }
}

/* Deletes the stream with the config's name, and gives the name to its replacement. */
static void take_place(struct state *state, struct stream *s, const struct stream_config *config)
{
    struct stream *old = state_stream(state, s->account, config->name);
    CHECK(old != s && s->apply->restoring);
    /* Clients and mirrors know the sequences of the replaced stream, so none is used again. A
     * mirror has its origin's sequences, and copies those messages again. */
    if (old != NULL && config->mirror_count == 0 && stream_counts(old).last > stream_counts(s).last)
        store_skip_to(s->store, stream_counts(old).last);
    /* The watcher knows streams and consumers by their names, so it gets them as new ones. The old
     * stream is deleted last, so that its waiting clients can move to their new consumers. */
    WATCH(state, stream_deleted, s);
    state_unlink_stream(state, s);
    if (old != NULL) {
        state_unlink_stream(state, old);
        old->config.name = arena_text(&old->config.decoded.arena, s->config.name);
        state_link_stream(state, old);
    }
    s->config.name = arena_text(&s->config.decoded.arena, config->name);
    state_link_stream(state, s);
    WATCH(state, stream_created, s);
    for (struct consumer *c = NULL; (c = consumer_after(s, c)) != NULL;) {
        WATCH(state, consumer_created, c);
    }
    if (old != NULL) apply_stream_drop(state, old);
}

/* A mirror that has outlived its origin could not take new messages under sequences that it has. */
static void skip_mirrored(struct stream *s)
{
    const struct account *account = s->apply->account;
    for (size_t i = 0; i < account->stream_count; i++) {
        const struct stream *other = account->streams[i];
        const struct stream_source *mirror = other->config.mirror;
        if (other->config.mirror_count != 0 && mirror->external_count == 0 &&
            text_equal(mirror->name, s->config.name) && other->apply->sources[0].origin != 0 &&
            stream_counts(other).last > stream_counts(s).last)
            store_skip_to(s->store, stream_counts(other).last);
    }
}

static int admit(struct apply *a, const struct stream *s, const struct stream_config *config)
{
    int rc = restore_rules_admit_stream(a, s->account, config, s->apply->restore_flags);
    return rc == 0 ? restore_rules_admit_consumers(a, s, config) : rc;
}

/* Consumers came after their messages or before: what they still want is counted now. */
static void complete(struct apply *a, struct stream *s, struct stream_config *config)
{
    if (state_level(a->state) >= LEVEL_SOURCE_HISTORY && config->mirror_count == 0)
        skip_mirrored(s);
    s->apply->restoring = false;
    s->apply->restore_flags = 0;
    /* apply_stream_change sweeps only a stream whose retention changes. */
    if (never_swept(a->state, config)) s->config.retention = config->retention;
    settle_consumers(s);
    int held_retention = s->config.retention;
    s->config.retention = config->retention; /* The readers resume by the real one. */
    sources_attach_readers(s);
    s->config.retention = held_retention;
    apply_stream_change(s, config);
    a->result.stream = s;
    a->result.created = true;
    WATCH(a->state, stream_updated, s);
}

static void restore_finish(struct apply *a, struct stream *s, struct text json)
{
    struct stream_config config;
    if (!decode(a, json, &config)) return;
    bool replaces = !text_equal(config.name, s->config.name);
    if (replaces && (state_level(a->state) < LEVEL_RESTORE_BESIDE ||
                     !text_equal(replacement_name(&config), s->config.name))) {
        apply_refuse(a, JS_STREAM_MISMATCH);
    } else if (admit(a, s, &config) == 0) {
        if (replaces) take_place(a->state, s, &config);
        complete(a, s, &config);
    }
    stream_config_free(&config);
}

/* ---- several streams in one step ---- */

struct staged {
    struct stream *stream, *old; /* `old` is NULL if the stream replaces none. */
    struct stream_config config;
    size_t old_subject_count;
};

static bool is_filled(const struct stream *s)
{
    return s != NULL && backup_restore_staged(s) && (s->apply->restore_flags & RESTORE_FILLED) != 0;
}

/* Reads the next stream of a swap into all[count]. After true the caller frees its config. */
static bool read_staged(struct apply *a, struct reader *r, struct staged *all, size_t count)
{
    struct staged *x = &all[count];
    struct text account = reader_text16(r);
    if (!decode(a, reader_text32(r), &x->config)) return false;
    x->old = state_stream(a->state, account, x->config.name);
    x->stream = state_stream(a->state, account, replacement_name(&x->config));
    if (x->old != NULL && x->old->apply->restoring) {
        x->stream = x->old;
        x->old = NULL;
    }
    bool ready = is_filled(x->stream);
    for (size_t i = 0; ready && i < count; i++) {
        ready = all[i].stream != x->stream;
    }
    if (ready) return true;
    (void)apply_fail(a, JS_STREAM_RESTORE, "the replacement of %.*s is missing or incomplete",
                     (int)x->config.name.bytes, x->config.name.at);
    stream_config_free(&x->config);
    return false;
}

/* A stream may take a subject from another one that is replaced with it. */
static bool admit_all(struct apply *a, struct staged *all, size_t count)
{
    int rc = 0;
    for (struct staged *x = all; x < all + count; x++) {
        if (x->old == NULL) continue;
        x->old_subject_count = x->old->config.subject_count;
        x->old->config.subject_count = 0;
    }
    for (struct staged *x = all; rc == 0 && x < all + count; x++) {
        rc = admit(a, x->stream, &x->config);
    }
    for (struct staged *x = all; x < all + count; x++) {
        if (x->old != NULL) x->old->config.subject_count = x->old_subject_count;
    }
    return rc == 0;
}

static void swap_all(struct apply *a, struct staged *all, size_t count)
{
    for (struct staged *x = all; x < all + count; x++) {
        const struct state_removal removal = {.kind = REMOVAL_REPLACE, .replacement = x->stream};
        if (x->old != NULL) WATCH(a->state, removing, x->old, &removal);
    }
    for (struct staged *x = all; x < all + count; x++) {
        if (!text_equal(x->config.name, x->stream->config.name))
            take_place(a->state, x->stream, &x->config);
    }
    for (struct staged *x = all; x < all + count; x++) {
        complete(a, x->stream, &x->config);
    }
}

void apply_restore_swap(struct apply *a, struct reader r)
{
    struct staged *all = NULL;
    size_t count = 0;
    bool ready = true;
    while (ready && reader_left(&r) != 0) {
        all = check_realloc(all, (count + 1) * sizeof *all);
        ready = read_staged(a, &r, all, count);
        count += ready;
    }
    if (ready && count != 0 && admit_all(a, all, count)) swap_all(a, all, count);
    for (size_t i = 0; i < count; i++) {
        stream_config_free(&all[i].config);
    }
    free(all);
}

/* The end of a restore counts the messages of every consumer. */
void apply_restore_needs(struct needs *n, const struct command_restore *c)
{
    struct stream *s = state_stream_by_id(n->state, c->stream);
    if (s == NULL || c->step != RESTORE_FINISH) return;
    for (struct consumer *consumer = NULL; (consumer = consumer_after(s, consumer)) != NULL;) {
        needs_unsurveyed(n, consumer);
    }
}

void apply_restore(struct apply *a, struct command_restore *c)
{
    if (c->step == RESTORE_BEGIN) {
        restore_begin(a, c);
        return;
    }
    struct stream *s = apply_stream(a, c->stream);
    if (s == NULL) return;
    if (!s->apply->restoring) {
        (void)apply_fail(a, JS_STREAM_RESTORE, "the stream isn't being restored");
    } else if (c->step == RESTORE_ABORT) {
        apply_stream_drop(a->state, s);
    } else if (c->step == RESTORE_RECORDS) {
        s->apply->restore_active_ns = a->state->now_ns;
        restore_records(a, s, c->records);
    } else {
        restore_finish(a, s, c->config);
    }
}

/* ---- messages that can't be read ---- */

int state_forgo_damaged(struct state *s, uint64_t *gone)
{
    struct stream *stream;
    *gone = 0;
    for (size_t at = 0; (stream = map_next(&s->streams, &at)) != NULL;) {
        uint64_t count, before = stream_counts(stream).bytes;
        int rc = store_forgo_damaged(stream->store, &count);
        if (rc != 0) return rc;
        if (count == 0) continue;
        *gone += count;
        apply_counted(stream, before, stream_counts(stream).bytes);
        settle_consumers(stream);
        apply_dirty_stream(stream);
    }
    return 0;
}
