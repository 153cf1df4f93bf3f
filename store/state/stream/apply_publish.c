/* apply_publish.c - one message into its stream.
 *
 * Order of checks (protocol reference 7.2): sealed, TTL, duplicate, expected subject sequence,
 * expected sequence, expected id, rollup, size, account, limits. A server that keeps one copy looks
 * for a duplicate only behind the expectations, one that replicates before them. Gannet always
 * replicates: a client that repeats `update, if the last revision is 7` because the answer was lost
 * must hear that it succeeded, not that the revision is 8 by now. No client suite publishes one id
 * with two expectations.
 *
 * The message is the entry's own bytes; nothing is allocated here but what a TTL or an id needs. */
#include "store/state/stream/apply_publish.h"

#include <inttypes.h>
#include <stdio.h>
#include <xxhash.h>

#include "store/base/bug.h"
#include "store/base/err.h"
#include "store/base/limits.h"
#include "store/base/subject_match.h"
#include "store/messages/store_time.h"
#include "store/state/common/apply_result.h"
#include "store/state/common/state_lookup.h"
#include "store/state/common/state_time.h"
#include "store/state/consumer/consumer_row.h"
#include "store/state/stream/apply_counter.h"
#include "store/state/stream/apply_remove.h"
#include "store/state/stream/apply_schedule.h"
#include "store/state/stream/retention.h"
#include "store/state/stream/storage_limits.h"
#include "store/store_query.h"

#define ERASED_ID_MARK "\r\n" /* No header's value holds a line end. */
#define ERASED_ID_BYTES 24
#define ENFORCE_MAX                                                                                \
    64 /* messages that one publish removes at most; the rest goes with later commands */
#define FORGET_MAX 64 /* ids beyond the window that one publish forgets; the rest the same way */

/* ---- what the client expects ---- */

stream_seq apply_publish_last(struct stream *s, struct text subject)
{
    struct store_subject row;
    stream_seq seq = 0;
    if (subject_is_literal(subject))
        return apply_read(store_subject_get(s->store, subject, &row)) ? row.last : 0;
    return apply_read(store_last_seq(s->store, subject, &seq)) ? seq : 0;
}

static struct text last_id(const struct stream *s)
{
    return writer_all(&s->apply->last_msg_id);
}

/* After an erase only a hash of the last id stays, so that a publisher can still expect that id. */
static struct text erased_id(struct text id, char room[ERASED_ID_BYTES])
{
    (void)snprintf(room, ERASED_ID_BYTES, ERASED_ID_MARK "%016" PRIx64,
                   (uint64_t)XXH3_64bits(id.at, id.bytes));
    return text_of(room);
}

static bool last_id_is_erased(const struct stream *s)
{
    return state_level(s->state) >= LEVEL_ERASE && text_starts(last_id(s), TEXT(ERASED_ID_MARK));
}

static int check_expectations(struct apply *a, struct stream *s, const struct command_publish *c)
{
    if (c->flags & PUBLISH_EXPECT_SUBJECT_SEQ) {
        bool other = c->expect_subject.bytes != 0;
        stream_seq last = apply_publish_last(s, other ? c->expect_subject : c->subject);
        if (last != c->expect_subject_seq && !BUG(COMPARE_IGNORED))
            return apply_fail(a, JS_STREAM_WRONG_LAST_SEQUENCE, "%" PRIu64, last);
    }
    if (c->flags & PUBLISH_EXPECT_SEQ) {
        stream_seq last = stream_counts(s).last;
        if (last != c->expect_seq + BUG(EXPECT_SEQ_OFF))
            return apply_fail(a, JS_STREAM_WRONG_LAST_SEQUENCE, "%" PRIu64, last);
    }
    if (c->flags & PUBLISH_EXPECT_MSG_ID) {
        char room[ERASED_ID_BYTES];
        struct text last = last_id(s);
        bool erased = last_id_is_erased(s);
        if (!text_equal(last, erased ? erased_id(c->expect_msg_id, room) : c->expect_msg_id))
            return apply_fail(a, JS_STREAM_WRONG_LAST_MSG_ID, "%.*s", (int)last.bytes,
                              last.bytes == 0 || erased ? "" : last.at);
    }
    return 0;
}

stream_seq apply_publish_seen(struct stream *s, struct text id)
{
    struct dedup *d = &s->apply->dedup;
    uint64_t head = d->head;
    int64_t over_ns = apply_clock_ago(s->state, s->config.duplicate_window_ns);
    dedup_expire(d, over_ns, FORGET_MAX);
    if (d->head != head) apply_dirty_stream(s);
    return dedup_find(d, id, over_ns);
}

bool apply_publish_duplicate(struct apply *a, struct stream *s, const struct command_publish *c)
{
    stream_seq seq = apply_publish_seen(s, c->msg_id);
    if (seq == 0) return false;
    a->result.duplicate = true;
    s->duplicates++;
    a->result.seq = seq;
    /* The original may not have removed all that it replaces yet. */
    const uint32_t removes = PUBLISH_ROLLUP_SUBJECT | PUBLISH_ROLLUP_ALL | PUBLISH_UNSCHEDULE;
    if ((c->flags & removes) != 0 && bulk_removing(s) && !BUG(ROLLUP_ACKED_EARLY))
        s->state->removal = s->apply->bulk.recorded;
    return true;
}

/* ---- what the stream allows ---- */

static uint64_t bytes_of(const struct command_publish *c)
{
    struct store_msg m = {.subject = c->subject, .header = c->header, .body = c->body};
    return store_msg_bytes(&m);
}

/* The size of the message that this one pushes out by the limit per subject. */
static uint64_t bytes_replaced(struct stream *s, struct text subject)
{
    struct store_head m;
    stream_seq seq;
    int rc = store_subject_first(s->store, subject, &seq);
    if (rc == 0) rc = store_peek(s->store, seq, &s->state->cursor, &m);
    return apply_read(rc) ? m.bytes : 0;
}

/* Is a message too many on its subject? Not one that takes the place of all that are there. */
static bool one_too_many(const struct stream *s, const struct command_publish *c)
{
    bool rolls_up = (c->flags & (PUBLISH_ROLLUP_SUBJECT | PUBLISH_ROLLUP_ALL)) != 0;
    if (rolls_up && state_level(s->state) >= LEVEL_ROLLUP) return false;
    return s->config.discard_new_per_subject;
}

/* Discard new: the limit that refuses the message, or NULL. */
static const char *refusing_limit(struct stream *s,
                                  const struct command_publish *c,
                                  uint64_t bytes,
                                  struct publish_ahead *ahead)
{
    const struct stream_config *config = &s->config;
    struct store_counts counts = stream_counts(s);
    struct store_subject row;
    bool replaces = false;
    if (config->max_msgs_per_subject > 0) {
        bool found = apply_read(store_subject_get(s->store, c->subject, &row));
        uint64_t count = ahead->of_subject + (found ? row.count : 0);
        replaces = count >= (uint64_t)config->max_msgs_per_subject;
    }
    if (replaces && one_too_many(s, c)) return "maximum messages per subject exceeded";
    uint64_t msgs = counts.msgs + ahead->msgs, all = counts.bytes + ahead->bytes + bytes, less = 0;
    if (config->max_msgs > 0 && msgs >= (uint64_t)config->max_msgs && !replaces)
        return "maximum messages exceeded";
    if (config->max_bytes > 0 && all > (uint64_t)config->max_bytes) {
        if (replaces && ahead->of_subject == 0) less = bytes_replaced(s, c->subject);
        /* Withdrawals may take a bucket beyond its limit. The living must still renew their keys. */
        bool renews = bytes <= less && config->owned_keys && state_level(s->state) >= LEVEL_WITHDRAWALS;
        if (all - less > (uint64_t)config->max_bytes && !renews) return "maximum bytes exceeded";
    }
    ahead->msgs += replaces ? 0 : 1;
    ahead->bytes += bytes - less; /* modulo 2^64: also downwards */
    return NULL;
}

static int check_account(struct apply *a, struct stream *s, uint64_t bytes)
{
    const struct account *account = s->apply->account;
    bool memory = s->config.storage == STORAGE_MEMORY;
    int64_t max = memory ? account->limits.max_memory : account->limits.max_storage;
    uint64_t used = memory ? account->memory_bytes : account->storage_bytes;
    if (max < 0 || used + bytes <= (uint64_t)max) return 0;
    return apply_refuse(a, JS_ACCOUNT_RESOURCES_EXCEEDED);
}

/* Returns whether the stream is no larger after this message, or stays within its reservation. */
static bool adds_nothing(struct stream *s, const struct command_publish *c, uint64_t bytes)
{
    const struct stream_config *config = &s->config;
    uint64_t stored = store_stream_bytes(s->store);
    struct store_subject row;
    if (c->flags & PUBLISH_ROLLUP_ALL) return bytes <= stored;
    if (config->max_bytes > 0 && stored + bytes > (uint64_t)config->max_bytes) return true;
    if (!apply_read(store_subject_get(s->store, c->subject, &row))) return false;
    if (c->flags & PUBLISH_ROLLUP_SUBJECT) return row.count > 1 || bytes <= row.last_bytes;
    return config->max_msgs_per_subject > 0 &&
           row.count >= (uint64_t)config->max_msgs_per_subject &&
           bytes <= bytes_replaced(s, c->subject);
}

/* Returns false if the message's sequence would pass the limit. `before` messages come first. A
 * mirror keeps the sequences of its origin, whatever they are. */
static bool has_sequence(const struct stream *s, uint64_t before)
{
    return stream_counts(s).last + before < LIMIT_SEQUENCE || s->config.mirror_count != 0 ||
           state_level(s->state) < LEVEL_BOUNDS;
}

int apply_publish_sizes(struct apply *a,
                        struct stream *s,
                        const struct command_publish *c,
                        struct publish_ahead *ahead)
{
    uint32_t checks = s->apply->checks;
    uint64_t bytes = bytes_of(c);
    if (c->flags & PUBLISH_WITHDRAWAL) checks &= ~(uint32_t)(CHECK_MSG_SIZE | CHECK_ACCOUNT | CHECK_DISCARD_NEW);
    if (c->header.bytes > LIMIT_HEADER_BYTES)
        return apply_refuse(a, JS_STREAM_HEADER_EXCEEDS_MAXIMUM);
    if (!has_sequence(s, ahead->before))
        return apply_fail(a, JS_STREAM_STORE_FAILED, "the stream has no sequences left");
    if ((checks & CHECK_MSG_SIZE) &&
        c->header.bytes + c->body.bytes > (uint64_t)s->config.max_msg_size)
        return apply_refuse(a, JS_STREAM_MESSAGE_EXCEEDS_MAXIMUM);
    bool dropped = (checks & CHECK_INTEREST) && state_level(s->state) >= LEVEL_RETENTION &&
                   !retention_needed(s, stream_counts(s).last + 1 + ahead->before, c->subject);
    ahead->before++;
    if (dropped) return 0; /* it takes no space */
    ahead->stored += bytes;
    if ((checks & CHECK_ACCOUNT) && check_account(a, s, ahead->stored) != 0) return E_INVAL;
    if ((checks & CHECK_ACCOUNT) && storage_limits_full(s, ahead->stored) &&
        !adds_nothing(s, c, ahead->stored))
        return apply_refuse(a, JS_INSUFFICIENT_RESOURCES);
    const char *limit = (checks & CHECK_DISCARD_NEW) ? refusing_limit(s, c, bytes, ahead) : NULL;
    /* A message that alone is too large would push out all others and then itself. */
    bool pushes = s->config.discard != DISCARD_NEW || (c->flags & PUBLISH_WITHDRAWAL) == 0;
    if ((checks & CHECK_LIMITS) && pushes && s->config.max_bytes > 0 &&
        bytes > (uint64_t)s->config.max_bytes)
        limit = "maximum bytes exceeded";
    return limit == NULL ? 0 : apply_fail(a, JS_STREAM_STORE_FAILED, "%s", limit);
}

int apply_publish_unschedule(struct apply *a, struct stream *s, struct text subject)
{
    if (apply_schedule_on(s, subject)) return 0;
    return apply_refuse(a, JS_MESSAGE_SCHEDULES_SCHEDULER_INVALID);
}

int apply_publish_count(struct apply *a, struct stream *s, struct command_publish *c)
{
    struct counter_step t = {
        .subject = c->subject, .incr = c->incr, .header = c->header, .body = c->body};
    if ((s->apply->checks & CHECK_COUNTER) == 0) return 0;
    if ((c->flags & PUBLISH_INCR) == 0) return apply_refuse(a, JS_MESSAGE_INCR_MISSING);
    if (apply_counter(a, s, &t) != 0) return E_INVAL;
    c->header = t.header;
    c->body = t.body;
    a->result.val = t.total;
    return 0;
}

int apply_publish_check(struct apply *a, struct stream *s, struct command_publish *c)
{
    const struct stream_config *config = &s->config;
    if (s->apply->checks & CHECK_SEALED) return apply_refuse(a, JS_STREAM_SEALED);
    if ((c->flags & PUBLISH_TTL) && !config->allow_msg_ttl)
        return apply_refuse(a, JS_MESSAGE_TTL_DISABLED);
    if ((c->flags & PUBLISH_MSG_ID) && apply_publish_duplicate(a, s, c)) return E_EXISTS;
    int rc = check_expectations(a, s, c);
    if (rc != 0) return rc;
    if ((c->flags & (PUBLISH_ROLLUP_SUBJECT | PUBLISH_ROLLUP_ALL)) &&
        (!config->allow_rollup_hdrs || config->deny_purge))
        return apply_fail(a, JS_STREAM_ROLLUP_FAILED, "rollup not permitted");
    if ((c->flags & PUBLISH_UNSCHEDULE) && apply_publish_unschedule(a, s, c->scheduler) != 0)
        return E_INVAL;
    if (apply_publish_count(a, s, c) != 0) return E_INVAL;
    return apply_publish_sizes(a, s, c, &(struct publish_ahead){0});
}

/* ---- storing ---- */

void apply_publish_remember(struct stream *s, struct text id, stream_seq seq, int64_t time_ns)
{
    struct stream_apply *apply = s->apply;
    if (id.bytes == 0 && apply->last_msg_id.bytes == 0) return;
    apply->last_msg_id.bytes = 0;
    if (id.bytes > 0) {
        writer_put(&apply->last_msg_id, id.at, id.bytes);
        dedup_add(&apply->dedup, id, seq, time_ns);
        apply_clock_due(
            s, apply_clock_after(apply_clock_age(s->state), s->config.duplicate_window_ns));
    }
    apply_dirty_stream(s);
}

void apply_publish_erase_id(struct stream *s)
{
    char room[ERASED_ID_BYTES];
    struct stream_apply *apply = s->apply;
    if (apply->last_msg_id.bytes == 0 || last_id_is_erased(s)) return;
    struct text hash = erased_id(last_id(s), room);
    writer_free(&apply->last_msg_id);
    writer_put(&apply->last_msg_id, hash.at, hash.bytes);
    apply_dirty_stream(s);
}

static void tell(struct consumer *c, const struct store_msg *m)
{
    if (consumer_appended(c, m->seq, m->subject)) apply_dirty_consumer(c);
}

static void tell_consumers(struct stream *s, const struct store_msg *m)
{
    const struct audience *a = &s->apply->audience;
    if (audience_find(s, m->subject)) {
        for (size_t i = 0; i < a->found_count; i++)
            tell(a->found[i], m);
        return;
    }
    for (struct consumer *c = NULL; (c = consumer_any_after(s, c)) != NULL;) {
        tell(c, m);
    }
}

static void republish(struct stream *s, const struct store_msg *m, stream_seq before)
{
    char room[LIMIT_SUBJECT_BYTES];
    struct state_republish r = {.msg = m, .before = before};
    r.to = transform_map(s->apply->republish, m->subject, room, sizeof room);
    if (r.to.bytes != 0) WATCH(s->state, republish, s, &r);
}

stream_seq
apply_publish_store(struct stream *s, struct store_msg *m, struct slice owner, int64_t ttl_ns)
{
    struct stream_apply *apply = s->apply;
    if (m->time_ns == 0) {
        /* A former mirror may have copied messages from before the clock was set back. */
        int64_t last_ns = stream_counts(s).last_ns;
        m->time_ns = s->state->now_ns > last_ns ? s->state->now_ns : last_ns;
    }
    if ((apply->checks & CHECK_INTEREST) && !retention_wanted(s, m->subject)) {
        stream_seq seq = stream_counts(s).last + 1;
        store_skip_to(s->store, seq);
        if (state_level(s->state) >= LEVEL_SKIP_TIME) store_time_set_last(s->store, m->time_ns);
        return seq;
    }
    stream_seq before = (apply->checks & CHECK_REPUBLISH) ? apply_publish_last(s, m->subject) : 0;
    int64_t age = age_clock_of(&s->state->age, m->time_ns);
    m->seq = store_append(s->store, m, owner);
    tell_consumers(s, m);
    if (apply->checks & CHECK_ACCOUNT) apply_counted(s, 0, store_msg_bytes(m));
    if (apply->checks & CHECK_AGE) apply_clock_due(s, apply_clock_after(age, s->config.max_age_ns));
    if (apply->checks & CHECK_MARKERS)
        apply_clock_due(s, apply_clock_after(age, s->config.delete_marker_age_ns));
    if (ttl_ns > 0) {
        struct expiry_entry entry = {.due_ns = apply_clock_after(age, ttl_ns), .seq = m->seq};
        ttl_add(s, entry);
        apply_clock_due(s, entry.due_ns);
    }
    WATCH(s->state, appended, s, m);
    if (apply->checks & CHECK_REPUBLISH) republish(s, m, before);
    return m->seq;
}

/* ---- what goes because this came ---- */

/* More than one message is too many only while a sweep follows a lowered limit, and the sweep
 * removes what the allowance leaves. Each search for the oldest may pass many blocks, so during a
 * sweep a publish removes only the one message that it displaces. */
void apply_publish_enforce_subject(struct stream *s, struct text subject)
{
    struct store_subject row;
    stream_seq seq = 0;
    bool sweeping = s->apply->sweep_from != 0 && state_level(s->state) >= LEVEL_BULK;
    if (!apply_read(store_subject_get(s->store, subject, &row))) return;
    for (uint64_t i = 0; row.count - i > (uint64_t)s->config.max_msgs_per_subject; i++) {
        if (i != 0 && sweeping) {
            bulk_sweep_request(s, seq);
            return;
        }
        if (!apply_read(store_subject_first(s->store, subject, &seq))) return;
        if (i >= BULK_ALWAYS && !bulk_allowed(s)) {
            bulk_sweep_request(s, seq);
            return;
        }
        if (!apply_remove(s, seq, &subject)) return;
    }
}

bool apply_publish_over_limits(struct stream *s)
{
    struct store_counts counts = stream_counts(s);
    const struct stream_config *config = &s->config;
    if (config->discard == DISCARD_NEW) return false; /* the limit was lowered: what is there stays */
    /* The counts include messages that a rollup has yet to remove, and those must not push out
     * others. At twice the limit, enough has come since the rollup to push out the oldest anyway. */
    if (bulk_removing(s) && state_level(s->state) >= LEVEL_LIMITS_WAIT) {
        counts.msgs /= 2;
        counts.bytes /= 2;
    }
    return (config->max_msgs > 0 && counts.msgs > (uint64_t)config->max_msgs) ||
           (config->max_bytes > 0 && counts.bytes > (uint64_t)config->max_bytes);
}

uint64_t apply_publish_enforce(struct stream *s, uint64_t max)
{
    uint64_t count = 0;
    while (count < max && (count < ENFORCE_MAX || bulk_allowed(s)) &&
           apply_publish_over_limits(s)) {
        if (!apply_remove(s, stream_counts(s).first, NULL)) break;
        count++;
    }
    return count;
}

/* Removes whatever the limits don't allow once a message of this subject came. */
static void trim(struct stream *s, struct text subject)
{
    if ((s->apply->checks & CHECK_LIMITS) == 0) return;
    if (s->config.max_msgs_per_subject > 0) apply_publish_enforce_subject(s, subject);
    apply_publish_enforce(s, ENFORCE_MAX);
    if (apply_publish_over_limits(s)) apply_clock_due(s, apply_clock_age(s->state));
}

struct text apply_publish_subject(const struct stream *s, struct text subject, char *room)
{
    if ((s->apply->checks & CHECK_TRANSFORM) == 0) return subject;
    struct text mapped = transform_map(s->apply->transform, subject, room, LIMIT_SUBJECT_BYTES);
    return mapped.bytes != 0 ? mapped : subject;
}

/* Does it take the place of all that is there? Also where there is no other subject. */
static bool replaces_all(struct stream *s, const struct command_publish *c)
{
    struct store_subject row;
    if (c->flags & PUBLISH_ROLLUP_ALL) return true;
    if ((c->flags & PUBLISH_ROLLUP_SUBJECT) == 0 || stream_counts(s).subjects != 1) return false;
    return apply_read(store_subject_get(s->store, c->subject, &row));
}

stream_seq apply_publish_take(struct stream *s, const struct command_publish *c, struct slice owner)
{
    struct store_msg m = {
        .subject = c->subject, .header = c->header, .body = c->body, .time_ns = c->time_ns};
    if (c->flags & PUBLISH_UNSCHEDULE) apply_schedule_protect(s, c->subject);
    if (c->flags & PUBLISH_ROLLUP_SUBJECT)
        WATCH(s->state, removing, s, &(struct state_removal){.kind = REMOVAL_ROLLUP, .rollup = c});
    bool all = replaces_all(s, c);
    /* All older ones go. Before it comes they needn't be looked at, however many they are. */
    if (all && (s->apply->checks & (CHECK_INTEREST | CHECK_REPUBLISH)) == 0)
        apply_remove_below(s, stream_counts(s).last + 1);
    if (s->apply->checks & CHECK_COUNTER) owner = s->state->counter;
    stream_seq seq = apply_publish_store(s, &m, owner, c->flags & PUBLISH_TTL ? c->ttl_ns : 0);
    apply_publish_remember(s, c->msg_id, seq, s->state->now_ns);
    if ((c->flags | s->apply->checks) == 0) return seq;
    /* A message that no consumer wants is not stored, but its rollup and purge take effect. */
    bool stored = m.seq != 0;
    if (!stored && state_level(s->state) < LEVEL_RETENTION) {
        if (s->config.mirror_count == 0) return seq;
        stored = true; /* Earlier levels treat a mirror's message as stored in any case. */
    }
    if (stored && (c->flags & PUBLISH_SCHEDULE)) apply_schedule_add(s, seq, c->due_ns);
    if ((c->flags & PUBLISH_UNSCHEDULE) && subject_is_literal(c->scheduler))
        bulk_remove(s, c->scheduler, seq + 1);
    if (all) {
        bulk_remove(s, (struct text){0}, seq);
    } else if (c->flags & PUBLISH_ROLLUP_SUBJECT) {
        /* A subject with wildcards stands for all that it matches, so a client can purge keys. */
        bulk_remove(s, c->subject, seq);
    }
    trim(s, c->subject);
    return seq;
}

/* False: refused, the result says why. */
static bool publish_one(struct apply *a, struct stream *s, struct command_publish *c)
{
    char room[LIMIT_SUBJECT_BYTES];
    c->subject = apply_publish_subject(s, c->subject, room);
    bool plain = (c->flags | s->apply->checks) == 0 && c->header.bytes <= LIMIT_HEADER_BYTES &&
                 has_sequence(s, 0);
    if (!plain && apply_publish_check(a, s, c) != 0) return a->result.duplicate;
    a->result.seq = apply_publish_take(s, c, a->payload);
    return true;
}

/* ---- the commands ---- */

/* A publish with one of these may search many subjects or blocks. */
#define SEARCHING_FLAGS (PUBLISH_EXPECT_SUBJECT_SEQ | PUBLISH_ROLLUP_SUBJECT)

static bool id_ready(struct stream *stream, struct text id)
{
    struct state *s = stream->state;
    struct dedup *d = &stream->apply->dedup;
    bool ready = dedup_ready_find(d, id);
    s->ready.warm_commands = 0;
    if (d->round == s->ready.round) return ready;
    d->round = s->ready.round;
    /* apply_publish_seen forgets old ids for each command of the window. */
    int64_t over_ns = apply_clock_ago(s, stream->config.duplicate_window_ns);
    if (!dedup_ready_expire(d, over_ns, (uint64_t)APPLY_WINDOW * FORGET_MAX)) ready = false;
    return dedup_ready_filters(d) && ready;
}

static bool over_limits_ahead(const struct stream_config *config, const struct stream_ahead *a)
{
    return (config->max_msgs > 0 && a->msgs > config->max_msgs) ||
           (config->max_bytes > 0 && a->bytes > config->max_bytes);
}

/* Checks the oldest messages, which the publish pushes out of a full stream. Their sizes are not
 * known yet, so each counts as half of the mean. */
static bool pushed_out_ready(struct stream *stream, const struct command_publish *c)
{
    const struct stream_config *config = &stream->config;
    if (config->discard == DISCARD_NEW || (config->max_msgs <= 0 && config->max_bytes <= 0))
        return true;
    struct store_counts counts = stream_counts(stream);
    struct stream_ahead *a = &stream->apply->ahead;
    uint64_t round = stream->state->ready.round;
    if (a->round != round)
        *a = (struct stream_ahead){round, (int64_t)counts.msgs, (int64_t)counts.bytes, counts.first,
                                   0};
    bool ready = true;
    a->msgs++;
    a->bytes += (int64_t)bytes_of(c);
    while (counts.msgs != 0 && a->first <= counts.last && over_limits_ahead(config, a) &&
           a->removals++ < NEEDS_MEMBERS_MAX) {
        if (store_ready_remove(stream->store, a->first)) {
            a->first = store_seq_from(stream->store, a->first);
        } else {
            ready = false;
        }
        a->first++;
        a->msgs--;
        a->bytes -= (int64_t)(counts.bytes / counts.msgs / 2);
    }
    return ready;
}

static bool message_ready(struct stream *stream, const struct command_publish *c)
{
    bool ready = store_ready_publish(stream->store, c->subject);
    if (!pushed_out_ready(stream, c)) ready = false;
    if (c->expect_subject.bytes != 0 && !store_ready_last(stream->store, c->expect_subject))
        ready = false;
    if (c->msg_id.bytes != 0 && dedup_paged(&stream->apply->dedup) && !id_ready(stream, c->msg_id))
        ready = false;
    return ready;
}

void apply_publish_needs(struct needs *n, const struct command_publish *c)
{
    if (!needs_ahead(n) && (c->flags & SEARCHING_FLAGS) == 0) return;
    struct stream *s = state_stream_by_id(n->state, c->stream);
    if (s == NULL) return;
    if (needs_ahead(n)) {
        needs_ready(n, message_ready(s, c));
        return;
    }
    if (!subject_is_literal(c->expect_subject) && needs_begin(n))
        needs_end(n, store_prepare_last(s->store, c->expect_subject, n->position));
    if ((c->flags & PUBLISH_ROLLUP_SUBJECT) != 0 && stream_counts(s).subjects > 1)
        needs_rollup(n, s, c->subject, (struct store_span){0, stream_counts(s).last + 1});
}

void apply_publish(struct apply *a, struct command_publish *c)
{
    struct stream *s = apply_stream(a, c->stream);
    if (s == NULL) {
        if (c->stream == 0) return; /* entry_void_publishes */
        a->result.unstored = a->fields;
        return;
    }
    s->published++;
    (void)publish_one(a, s, c);
}

void apply_publish_members_needs(struct needs *n, const struct command_atomic *c)
{
    if (!needs_ahead(n) && (c->flags & SEARCHING_FLAGS) == 0) return;
    struct command_atomic rest = *c;
    struct command_publish member;
    uint32_t skipped = 0; /* The first rollup may use up the allowance that all of them share. */
    for (uint32_t i = 0; i < c->count && i < NEEDS_MEMBERS_MAX; i++) {
        if (entry_next_member(&rest, &member) != 0) break;
        member.flags &= ~skipped;
        apply_publish_needs(n, &member);
        skipped |= member.flags & PUBLISH_ROLLUP_SUBJECT;
    }
}

/* count: how many were stored, or were before. */
void apply_publish_run(struct apply *a, struct command_atomic *run)
{
    struct command_publish c;
    struct stream *s = apply_stream(a, run->stream);
    if (s == NULL) return;
    stream_seq last = stream_counts(s).last;
    s->published += run->count;
    for (uint32_t i = 0; i < run->count; i++) {
        int rc = entry_next_member(run, &c);
        CHECK(rc == 0); /* entry_get_atomic has looked */
        a->result.duplicate = false;
        if (!publish_one(a, s, &c)) break;
        a->result.count++;
    }
    a->result.duplicate = false;
    if (state_level(a->state) < LEVEL_RUN_RESULT) return;
    /* The result names the newest message that the run stored, unless all were duplicates. */
    a->result.duplicate = stream_counts(s).last == last;
    if (!a->result.duplicate) a->result.seq = stream_counts(s).last;
}
