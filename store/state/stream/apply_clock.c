/* apply_clock.c - messages go by age, by their own time to live, or because a limit was lowered.
 * The leader proposes it when the earliest deadline is due; the entry's time decides, and each
 * message is checked again here. At most `max` a command, so that no entry takes long. */
#include "store/state/stream/apply_clock.h"

#include <string.h>

#include "store/base/codec/header.h"
#include "store/base/codec/old_ttl.h"
#include "store/base/duration.h"
#include "store/base/err.h"
#include "store/state/common/apply_result.h"
#include "store/state/common/state_lookup.h"
#include "store/state/common/state_time.h"
#include "store/state/consumer/consumer_row.h"
#include "store/state/stream/apply_publish.h"
#include "store/state/stream/apply_remove.h"
#include "store/store_query.h"

#define EXPIRE_MAX 10000 /* whatever the command says */
#define SCAN_MAX 4096
#define MARKERS_LATE 8 /* This number decides outcomes: changing it needs a new feature level. */

/* ---- deadlines ---- */

/* Finds the first message from a sequence on. Returns false if there is none. */
static bool message_from(struct stream *s, stream_seq from, struct store_msg *m)
{
    struct store_counts counts = stream_counts(s);
    int rc = E_AGAIN;
    if (counts.msgs == 0) return false;
    if (from < counts.first) from = counts.first;
    while (rc == E_AGAIN)
        rc = store_next(s->store, &from, NULL, 0, SCAN_MAX, &s->state->cursor, m);
    return apply_read(rc);
}

/* The oldest message that age may remove. False: none. */
static bool oldest(struct stream *s, struct store_msg *m)
{
    return message_from(s, s->apply->age_from, m);
}

/* The scan for old delete markers starts an eighth of their age late, so that one command covers
 * many messages. */
static int64_t old_markers_due(const struct stream *s)
{
    const struct marker_scan *scan = &s->apply->markers;
    int64_t age_ns = s->config.delete_marker_age_ns;
    if (age_ns == 0 || s->config.sealed || s->apply->restoring) return INT64_MAX;
    struct store_counts counts = stream_counts(s);
    if (counts.msgs == 0 || scan->from > counts.last || state_level(s->state) < LEVEL_POLICIES)
        return INT64_MAX;
    return apply_clock_after(scan->oldest_ns, age_ns + age_ns / MARKERS_LATE);
}

void apply_clock_refresh(struct stream *s)
{
    int64_t due = INT64_MAX;
    struct store_msg m;
    if (s->apply->restoring) { /* its end counts what came: nothing may go before */
        expiry_queue_set(&s->state->due, s, due);
        return;
    }
    due = ttl_next_due(s);
    if (old_markers_due(s) < due) due = old_markers_due(s);
    if (s->config.max_age_ns > 0) {
        struct store_counts counts = stream_counts(s);
        int64_t time_ns = INT64_MAX;
        if (s->apply->age_from <= counts.first)
            time_ns = counts.msgs > 0 ? store_first_ns_least(s->store) : INT64_MAX;
        else if (oldest(s, &m))
            time_ns = apply_clock_stored_at(s, &m);
        int64_t over =
            apply_clock_after(age_clock_of(&s->state->age, time_ns), s->config.max_age_ns);
        if (over < due) due = over;
    }
    /* Publishes with an id forget older ones; when none came for a whole window, the clock does. */
    int64_t newest = dedup_newest(&s->apply->dedup);
    if (newest != INT64_MAX) {
        int64_t over =
            apply_clock_after(age_clock_of(&s->state->age, newest), s->config.duplicate_window_ns);
        if (over < due) due = over;
    }
    if (stream_settling(s) || s->apply->counting || s->apply->ttls_unread.to != 0)
        due = apply_clock_age(s->state);
    expiry_queue_set(&s->state->due, s, due);
}

/* What is first in the queue may be there too early; once its deadline is exact and still the
 * first, it is the answer. */
int64_t state_expiry_due(struct state *s, uint32_t *stream)
{
    while (s->due.count > 0) {
        struct stream *first = s->due.heap[0];
        int64_t due = first->apply->due_ns;
        apply_clock_refresh(first);
        if (s->due.count == 0 || s->due.heap[0] != first || first->apply->due_ns != due) continue;
        *stream = first->id;
        return apply_clock_after(due, s->age.skipped_ns);
    }
    return INT64_MAX;
}

int64_t apply_clock_ttl(const struct stream *s, struct text header)
{
    bool current = state_level(s->state) >= LEVEL_TTL_GRAMMAR;
    return current ? header_read_ttl(header) : old_ttl_read(header);
}

/* ---- markers ---- */

static bool lives_forever(const struct stream *s, struct text header)
{
    if (!s->config.allow_msg_ttl || header.bytes == 0) return false;
    struct text ttl = header_find(header, "Nats-TTL");
    return apply_clock_ttl(s, header) < 0 || (ttl.bytes > 0 && ttl.at[0] == '-');
}

/* A marker, or a KV purge, says by itself that the subject is gone. */
static bool is_marker(struct text header)
{
    return header_find(header, "Nats-Marker-Reason").bytes > 0 ||
           text_equal(header_find(header, "KV-Operation"), TEXT("PURGE"));
}

static void store_marker(struct stream *s, struct text subject)
{
    char ttl[DURATION_BYTES];
    struct writer w = {0};
    int64_t ttl_ns = s->config.subject_delete_marker_ttl_ns;
    duration_format(ttl_ns, ttl);
    const char *parts[] = {"NATS/1.0\r\nNats-Marker-Reason: MaxAge\r\nNats-TTL: ", ttl,
                           "\r\nNats-Rollup: sub\r\n\r\n"};
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++)
        writer_put(&w, parts[i], strlen(parts[i]));
    struct slice owner = writer_take(&w);
    struct store_msg m = {.subject = subject,
                          .header = {.at = (const char *)owner.at, .bytes = owner.bytes}};
    apply_publish_store(s, &m, owner, ttl_ns);
    s->apply->last_msg_id.bytes = 0;
    apply_dirty_stream(s);
    slice_release(&owner);
}

/* m is borrowed from the store, so its subject is copied before it goes. */
static void expire_one(struct stream *s, const struct store_msg *m)
{
    struct store_subject row;
    bool marks = s->config.subject_delete_marker_ttl_ns > 0 && !is_marker(m->header);
    if (!marks) {
        apply_remove(s, m->seq, NULL);
        return;
    }
    struct slice copy = slice_copy(m->subject.at, m->subject.bytes);
    struct text subject = {.at = (const char *)copy.at, .bytes = copy.bytes};
    bool last = apply_read(store_subject_get(s->store, subject, &row)) && row.count == 1;
    apply_remove(s, m->seq, &subject);
    if (last) store_marker(s, subject);
    slice_release(&copy);
}

/* ---- gannet.delete_marker_age ---- */

static bool deletes_key(struct text header)
{
    if (header.bytes == 0) return false;
    struct text operation = header_find(header, "KV-Operation");
    return text_equal(operation, TEXT("DEL")) || text_equal(operation, TEXT("PURGE"));
}

/* Removes the key's older revisions before its marker, so that no old value comes back. A key that
 * was written again keeps its history. Returns false if the allowance ran out. */
static bool remove_deleted_key(struct stream *s, const struct store_msg *marker)
{
    struct slice copy = slice_copy(marker->subject.at, marker->subject.bytes);
    struct text subject = {.at = (const char *)copy.at, .bytes = copy.bytes};
    struct store_subject row;
    bool last = apply_read(store_subject_get(s->store, subject, &row)) && row.last == marker->seq;
    bool done = !last || bulk_remove_subject(s, subject, marker->seq + 1);
    slice_release(&copy);
    return done;
}

/* Does a piece of a scan that passes each message once, when it has the age. Returns false if none
 * was due. */
static bool remove_old_markers(struct stream *s)
{
    struct marker_scan *scan = &s->apply->markers;
    struct store_msg m;
    if (old_markers_due(s) > apply_clock_age(s->state)) return false;
    int64_t old_ns = apply_clock_ago(s->state, s->config.delete_marker_age_ns);
    if (scan->from == 0) scan->from = 1;
    apply_dirty_stream(s);
    while (bulk_allowed(s)) {
        if (!message_from(s, scan->from, &m)) {
            *scan = (struct marker_scan){stream_counts(s).last + 1, apply_clock_age(s->state)};
            break;
        }
        int64_t stored_ns = apply_clock_stored_at(s, &m);
        if (stored_ns > old_ns) {
            *scan = (struct marker_scan){m.seq, age_clock_of(&s->state->age, stored_ns)};
            break;
        }
        bulk_charge(s, 1, store_msg_bytes(&m));
        if (deletes_key(m.header) && !remove_deleted_key(s, &m)) break;
        scan->from = m.seq + 1;
    }
    return true;
}

static void need_old_markers(struct needs *n, struct stream *s)
{
    if (old_markers_due(s) > apply_clock_age(s->state)) return;
    int64_t young_ns = apply_clock_ago(s->state, s->config.delete_marker_age_ns) + 1;
    struct store_span span = {.from = s->apply->markers.from};
    if (needs_begin(n)) needs_end(n, store_prepare_time(s->store, young_ns, n->position));
    if (n->waiting || store_seq_at(s->store, young_ns, &span.to) != 0) return;
    span.to++; /* The scan reads the first young message too. */
    struct store_visit visit = {span, .need = STORE_NEED_PAYLOADS, .bytes_max = bulk_bytes_left(s)};
    needs_visit(n, s, visit);
    needs_removal(n, s, span);
}

/* ---- expire ---- */

static uint64_t expire_max(const struct command_expire *c)
{
    return c->max == 0 || c->max > EXPIRE_MAX ? EXPIRE_MAX : c->max;
}

static struct expiry_entry horizon_of(const struct command_expire *c)
{
    return (struct expiry_entry){c->horizon_ns, c->horizon_seq};
}

struct command_expire state_expiry_command(struct state *s, uint32_t stream, uint64_t max)
{
    struct expiry_entry horizon = ttl_horizon(state_stream_by_id(s, stream));
    return (struct command_expire){stream, max, horizon.due_ns, horizon.seq};
}

static uint64_t expire_own(struct stream *s, uint64_t max, struct expiry_entry horizon)
{
    uint64_t count = 0;
    struct store_msg m;
    stream_seq seq;
    while (count < max && bulk_allowed(s) && (seq = ttl_take_due(s, horizon)) != 0) {
        /* A missing one is not counted: how many are left of those is no outcome. */
        if (!apply_read(store_get(s->store, seq, &s->state->cursor, &m))) continue;
        expire_one(s, &m);
        count++;
    }
    return count;
}

static uint64_t expire_age_simple(struct stream *s, int64_t upto_ns, uint64_t max)
{
    stream_seq first = stream_counts(s).first, below = apply_clock_seq_at(s, upto_ns + 1);
    if (below > first && below - first > max) below = first + max;
    return below > first ? bulk_remove_front(s, below) : 0;
}

static uint64_t expire_age(struct stream *s, uint64_t max)
{
    struct store_msg m;
    uint64_t count = 0;
    if (s->config.max_age_ns <= 0) return 0;
    int64_t upto_ns = apply_clock_ago(s->state, s->config.max_age_ns);
    if (!s->config.allow_msg_ttl) return expire_age_simple(s, upto_ns, max);
    while (count < max && bulk_allowed(s) && oldest(s, &m) &&
           apply_clock_stored_at(s, &m) <= upto_ns) {
        s->apply->age_from = m.seq + 1;
        apply_dirty_stream(s);
        count++;
        if (!lives_forever(s, m.header)) expire_one(s, &m);
    }
    return count;
}

static bool forget_ids(struct stream *s)
{
    struct dedup *d = &s->apply->dedup;
    uint64_t head = d->head;
    dedup_expire(d, apply_clock_ago(s->state, s->config.duplicate_window_ns), EXPIRE_MAX);
    if (d->head == head) return false;
    apply_dirty_stream(s);
    return true;
}

/* Reads the TTLs of the next messages that were stored, for example by a mirror, before
 * allow_msg_ttl was switched on. Returns false if there are none. */
static bool read_ttls(struct stream *s)
{
    struct store_span *unread = &s->apply->ttls_unread;
    struct store_msg m;
    if (unread->to == 0) return false;
    while (unread->from < unread->to && bulk_allowed(s)) {
        if (!message_from(s, unread->from, &m) || m.seq >= unread->to) {
            unread->from = unread->to;
            break;
        }
        unread->from = m.seq + 1;
        bulk_charge(s, 1, store_msg_bytes(&m));
        int64_t ttl_ns = m.header.bytes != 0 ? apply_clock_ttl(s, m.header) : 0;
        int64_t age = age_clock_of(&s->state->age, apply_clock_stored_at(s, &m));
        if (ttl_ns > 0) ttl_add(s, (struct expiry_entry){apply_clock_after(age, ttl_ns), m.seq});
    }
    if (unread->from >= unread->to) *unread = (struct store_span){0};
    apply_dirty_stream(s);
    return true;
}

/* Does the next piece of one consumer's count or revival. Returns false if there is none. */
static bool count_on(struct stream *s)
{
    for (struct consumer *c = NULL; (c = consumer_after(s, c)) != NULL;) {
        if (consumer_counting(c)) {
            apply_read(consumer_count_on(c));
        } else if (c->revive_from != 0) {
            consumer_revive(c, c->revive_from, s->state->now_ns);
        } else {
            continue;
        }
        apply_dirty_consumer(c);
        if (!consumer_counting(c)) WATCH(s->state, consumer_counted, c);
        return true;
    }
    s->apply->counting = false;
    return false;
}

/* Returns true if the expiry needs no read for TTLs and message ids. Otherwise it starts them. */
static bool deadlines_ready(struct stream *s, const struct command_expire *c)
{
    int64_t over_ns = apply_clock_ago(s->state, s->config.duplicate_window_ns);
    bool ids = dedup_ready_expire(&s->apply->dedup, over_ns, EXPIRE_MAX);
    return ttl_ready(s, expire_max(c), horizon_of(c)) && ids;
}

static void need_deadlines(struct needs *n, struct stream *s, const struct command_expire *c)
{
    uint64_t work = n->state->work;
    int rc = deadlines_ready(s, c) ? 0 : E_BUSY;
    if (n->state->work != work) n->position->tries = 0; /* It has taken some rows. */
    needs_end(n, store_prepare_wait(n->position, rc));
}

static void need_age(struct needs *n, struct stream *s, int64_t max_age_ns)
{
    int64_t ns = apply_clock_ago(s->state, max_age_ns) + 1;
    stream_seq below = 0;
    if (needs_begin(n)) needs_end(n, store_prepare_time(s->store, ns, n->position));
    if (n->waiting || store_seq_at(s->store, ns, &below) != 0) return;
    enum store_need need = s->config.allow_msg_ttl ? STORE_NEED_PAYLOADS : STORE_NEED_ROWS;
    struct store_span span = {s->apply->age_from, below};
    if (need == STORE_NEED_PAYLOADS)
        needs_visit(n, s, (struct store_visit){span, .need = need, .bytes_max = bulk_bytes_left(s)});
    needs_removal(n, s, span);
}

static void need_count_part(struct needs *n, struct stream *s)
{
    for (struct consumer *c = NULL; (c = consumer_after(s, c)) != NULL;) {
        if (!consumer_counting(c) && c->revive_from != 0) {
            needs_revival(n, c, c->revive_from);
            return;
        }
        if (!consumer_counting(c)) continue;
        struct store_span part = consumer_count_part(c);
        struct filter_set filters = consumer_config_filters(&c->config);
        needs_visit(n, s, (struct store_visit){part, filters, STORE_NEED_HEADS, UINT64_MAX, NULL});
        return;
    }
}

void apply_clock_needs(struct needs *n, const struct command_expire *c)
{
    struct stream *s = state_stream_by_id(n->state, c->stream);
    struct store_span span;
    struct text filter;
    if (s == NULL) return;
    if (needs_ahead(n)) {
        needs_ready(n, deadlines_ready(s, c));
        return;
    }
    if (needs_begin(n)) need_deadlines(n, s, c);
    int64_t allowance = n->state->allowance;
    bulk_allow(n->state); /* As the command will. */
    if (bulk_removal_first(s, &filter, &span)) needs_rollup(n, s, filter, span);
    if (s->config.max_age_ns > 0) need_age(n, s, s->config.max_age_ns);
    if (apply_publish_over_limits(s)) needs_removal(n, s, (struct store_span){0, UINT64_MAX});
    if (s->apply->sweep_from != 0)
        needs_removal(n, s, (struct store_span){s->apply->sweep_from, UINT64_MAX});
    if (s->apply->counting) need_count_part(n, s);
    struct store_visit ttls = {s->apply->ttls_unread, .need = STORE_NEED_PAYLOADS,
                               .bytes_max = bulk_bytes_left(s)};
    if (s->apply->ttls_unread.to != 0) needs_visit(n, s, ttls);
    need_old_markers(n, s);
    n->state->allowance = allowance;
}

void apply_clock_expire(struct apply *a, struct command_expire *c)
{
    struct stream *s = apply_stream(a, c->stream);
    if (s == NULL) return;
    uint64_t max = expire_max(c);
    ttl_begin(s, max, horizon_of(c));
    bulk_allow(a->state);
    uint64_t count = bulk_removal_next(s); /* First, since a client waits for it. */
    count += expire_own(s, max - count, horizon_of(c));
    if (count < max) count += expire_age(s, max - count);
    if (count < max) count += apply_publish_enforce(s, max - count);
    /* Each of these counts as one: the leader only wants to know whether it goes on. */
    if (count < max && bulk_sweep_next(s)) count++;
    if (count < max && forget_ids(s)) count++;
    if (count < max && count_on(s)) count++;
    if (count < max && read_ttls(s)) count++;
    if (count < max && remove_old_markers(s)) count++;
    a->result.count = count;
    /* Replicas may differ in this, which only the proposer uses. */
    a->result.rest.from = ttl_next_due(s) <= apply_clock_age(a->state);
    apply_clock_refresh(s);
}
