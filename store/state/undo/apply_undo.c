/* apply_undo.c - appends the messages that a purge or a delete has removed (struct backup_lost).
 *
 * The tool sends every lost message, and apply decides which ones come back. So a client's write
 * always wins, also one that arrives during the undo. An undo removes no newer message: at a limit
 * of the stream it stops, and its mark (undo_mark.h) lets the next attempt continue. */
#include "store/base/codec/header.h"
#include "store/base/err.h"
#include "store/base/subject_match.h"
#include "store/state/common/apply_result.h"
#include "store/state/common/state_lookup.h"
#include "store/state/common/state_time.h"
#include "store/state/common/undo_mark.h"
#include "store/state/stream/apply_clock.h"
#include "store/state/stream/apply_publish.h"
#include "store/state/stream/apply_restore.h"
#include "store/state/stream/apply_schedule.h"
#include "store/state/stream/dead_letters.h"
#include "store/state/stream/restore_rules.h"
#include "store/state/undo/undo_readers.h"

static int64_t ttl_of(const struct stream *s, const struct store_msg *m)
{
    return s->config.allow_msg_ttl && m->header.bytes != 0 ? apply_clock_ttl(s, m->header) : 0;
}

/* Returns true if the message would have expired by now without the mistake. */
static bool expired(const struct stream *s, const struct store_msg *m)
{
    int64_t ttl_ns = ttl_of(s, m);
    int64_t age_ns = s->config.max_age_ns;
    if (ttl_ns < 0) return false;
    if (ttl_ns > 0 && (age_ns <= 0 || ttl_ns < age_ns)) age_ns = ttl_ns;
    return age_ns > 0 && m->time_ns <= apply_clock_ago(s->state, age_ns);
}

static struct store_subject subject_row(struct stream *s, struct text subject)
{
    struct store_subject row;
    return apply_read(store_subject_get(s->store, subject, &row)) ? row : (struct store_subject){0};
}

/* A stream that was restored from an older backup uses the lost sequences again. */
static bool has_from_before(struct stream *s, stream_seq seq, int64_t time_ns)
{
    struct store_msg m;
    return seq != 0 && store_has(s->store, seq) &&
           apply_read(store_get(s->store, seq, &s->state->cursor, &m)) && m.time_ns <= time_ns;
}

static bool comes_back(struct stream *s, const struct backup_lost *lost, stream_seq last_put)
{
    const struct store_msg *m = &lost->message;
    int64_t before_ns = lost->removed_ns > m->time_ns ? lost->removed_ns : m->time_ns;
    if (lost->outdated || (lost->continues && last_put == 0)) return false;
    if (!lost->continues && (expired(s, m) || has_from_before(s, lost->present, before_ns)))
        return false;
    if (lost->guard.bytes == 0) { /* Newer messages may have filled the subject. */
        int64_t most = s->config.max_msgs_per_subject;
        return most <= 0 || subject_row(s, m->subject).count < (uint64_t)most;
    }
    stream_seq last = subject_row(s, lost->guard).last;
    return last == 0 || last == last_put ||
           (last <= lost->newer && has_from_before(s, last, before_ns));
}

static int check_room(struct apply *a, struct stream *s, const struct store_msg *m)
{
    const struct stream_config *config = &s->config;
    const struct command_publish c = {.subject = m->subject, .header = m->header, .body = m->body};
    struct store_counts counts = stream_counts(s);
    if (config->max_msgs > 0 && counts.msgs >= (uint64_t)config->max_msgs)
        return apply_fail(a, JS_STREAM_RESTORE, "the stream is full; raise its max_msgs");
    if (config->max_bytes > 0 && counts.bytes + store_msg_bytes(m) > (uint64_t)config->max_bytes)
        return apply_fail(a, JS_STREAM_RESTORE, "the stream is full; raise its max_bytes");
    return apply_publish_sizes(a, s, &c, &(struct publish_ahead){0});
}

/* The message gets the present time. It was republished when it first came, so it is not again. */
static stream_seq append(struct apply *a, struct stream *s, const struct backup_lost *lost)
{
    struct store_msg m = {.subject = lost->message.subject,
                          .header = lost->message.header,
                          .body = lost->message.body};
    uint32_t republishes = s->apply->checks & CHECK_REPUBLISH;
    if (lost->clears.bytes != 0) bulk_remove(s, lost->clears, stream_counts(s).last + 1);
    s->apply->checks ^= republishes;
    stream_seq seq = apply_publish_store(s, &m, a->payload, ttl_of(s, &m));
    s->apply->checks ^= republishes;
    if (m.seq == 0) return seq; /* An interest stream has no reader for it. */
    if (s->config.allow_msg_schedules && header_find(m.header, "Nats-Schedule").bytes != 0 &&
        !dead_letters_is(a->state, m.header))
        apply_schedule_add(s, seq, SCHEDULE_UNKNOWN);
    if (lost->rolls_up) bulk_remove(s, m.subject, seq);
    if (s->config.max_msgs_per_subject > 0) apply_publish_enforce_subject(s, m.subject);
    return seq;
}

static bool sound(const struct state *state, const struct backup_lost *lost)
{
    return restore_rules_message(state, &lost->message, 0) &&
           (!lost->rolls_up || subject_is_literal(lost->message.subject)) &&
           (lost->clears.bytes == 0 || subject_is_literal(lost->clears));
}

static int put_back(struct apply *a, uint32_t id, struct reader r, struct undo_work *work)
{
    struct backup_lost lost;
    struct stream *s = apply_stream(a, id);
    if (s == NULL) return E_NOTFOUND;
    if (!backup_get_lost(r, &lost) || !sound(a->state, &lost))
        return apply_fail(a, JS_STREAM_RESTORE, "a lost message is malformed");
    if (s->apply->restoring || s->config.sealed || s->config.mirror_count != 0)
        return apply_fail(a, JS_STREAM_RESTORE, "the stream is sealed, a mirror or unfinished");
    struct undo_mark mark = undo_mark_get(s, lost.undo);
    if (lost.number <= mark.done) return 0;
    if (lost.number != mark.done + 1)
        return apply_fail(a, JS_STREAM_RESTORE, "an earlier message was refused");
    if (comes_back(s, &lost, mark.last_put)) {
        if (check_room(a, s, &lost.message) != 0) return E_FULL;
        if (!undo_readers_pass(s, &lost, work))
            return apply_fail(a, JS_STREAM_RESTORE, RESTORE_RULES_BUSY);
        mark.last_put = append(a, s, &lost);
        mark.added++;
        a->result.count++;
    } else {
        mark.last_put = 0;
    }
    mark.done++;
    undo_mark_set(s, &mark);
    apply_dirty_stream(s);
    return 0;
}

void apply_undo(struct apply *a, struct command_restore *c)
{
    struct undo_work work = {0};
    struct reader records = reader_of(c->records.at, c->records.bytes);
    while (a->result.error == JS_OK && reader_left(&records) != 0) {
        uint8_t kind = reader_u8(&records);
        struct reader body = reader_sub(&records, reader_u32(&records));
        if (!records.bad && kind == BACKUP_LOST) {
            (void)put_back(a, c->stream, body, &work);
        } else if (!records.bad && kind == BACKUP_SWAP) {
            apply_restore_swap(a, body);
        } else {
            (void)apply_fail(a, JS_STREAM_RESTORE, "a record is malformed");
        }
    }
    struct stream *s = state_stream_by_id(a->state, c->stream);
    if (s != NULL) undo_readers_report(s, &work);
}
