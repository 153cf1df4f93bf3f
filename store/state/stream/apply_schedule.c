/* apply_schedule.c - messages that make others later (protocol reference 7.7).
 *
 * A schedule is a message like any other; beside it the stream keeps when it is due, as entries'
 * time. The leader proposes those that are (broker/js/stream/schedule.c) and says when each is due next,
 * for patterns and time zones are read by it alone. Here all of it happens at once: the message
 * for the target is stored, and the schedule moved on or removed. So a schedule fires at most once
 * for each time, whoever leads, and one that was due while nobody did fires late. */
#include "store/state/stream/apply_schedule.h"

#include <stdlib.h>
#include <string.h>

#include "store/base/codec/header.h"
#include "store/base/err.h"
#include "store/base/json_out.h"
#include "store/base/limits.h"
#include "store/base/subject_match.h"
#include "store/state/common/apply_result.h"
#include "store/state/common/state_lookup.h"
#include "store/state/config/fields.h"
#include "store/state/stream/apply_clock.h"
#include "store/state/stream/apply_publish.h"
#include "store/state/stream/apply_remove.h"
#include "store/state/stream/dead_letters.h"

void apply_schedule_add(struct stream *s, stream_seq seq, int64_t due_ns)
{
    struct expiry *e = &s->apply->schedules;
    expiry_add(e, (struct expiry_entry){.due_ns = due_ns < 0 ? 1 : due_ns, .seq = seq});
    s->state->rows_changed++;
    expiry_sweep(e, apply_publish_stored, s);
    apply_dirty_stream(s);
}

bool apply_schedule_on(struct stream *s, struct text subject)
{
    struct store_subject row;
    struct store_msg m;
    int rc = store_subject_get(s->store, subject, &row);
    if (rc == 0) rc = store_get(s->store, row.last, &s->state->cursor, &m);
    return !apply_read(rc) || header_find(m.header, "Nats-Schedule").bytes != 0;
}

static bool has_header(struct stream *s, stream_seq seq, const char *name)
{
    struct store_msg m;
    if (!apply_read(store_get(s->store, seq, &s->state->cursor, &m))) return false;
    return header_find(m.header, name).bytes != 0;
}

/* Returns true if a client has published on the subject of the schedule stored at seq. The last
 * message tells, because apply_schedule_protect handles every earlier one. */
static bool cancelled(struct stream *s, struct text subject, stream_seq seq)
{
    struct store_subject row;
    if (!apply_read(store_subject_get(s->store, subject, &row))) return true;
    if (row.last == seq) return false;
    return state_level(s->state) < LEVEL_FIRED || !has_header(s, row.last, "Nats-Scheduler");
}

/* The new message would hide a cancellation from `cancelled`, so that is carried out now. A
 * schedule rolls up its subject, which makes it the subject's first message. */
void apply_schedule_protect(struct stream *s, struct text subject)
{
    stream_seq first = 0;
    if (state_level(s->state) < LEVEL_FIRED || !s->config.allow_msg_schedules) return;
    if (!apply_read(store_subject_first(s->store, subject, &first))) return;
    if (!cancelled(s, subject, first) || !has_header(s, first, "Nats-Schedule")) return;
    expiry_remove(&s->apply->schedules, first);
    apply_dirty_stream(s);
}

/* ---- for the leader ---- */

/* A sealed stream takes nothing more, one that comes back from a backup only that, a mirror what
 * its origin has. */
static bool schedules_rest(const struct stream *s)
{
    return s->config.sealed || s->apply->restoring || !s->config.allow_msg_schedules;
}

int64_t state_schedule_due(const struct stream *s)
{
    const struct expiry_entry *first = expiry_first(&s->apply->schedules);
    return first == NULL || schedules_rest(s) ? INT64_MAX : first->due_ns;
}

/* Takes the heap's first entries in order: each is the least child of those taken before. */
size_t
state_schedules(const struct stream *s, int64_t upto_ns, struct schedule_item *out, size_t max)
{
    const struct expiry *e = &s->apply->schedules;
    if (schedules_rest(s) || e->count == 0) return 0;
    size_t *candidates = check_alloc((max + 1) * sizeof *candidates);
    size_t candidate_count = 1;
    size_t count = 0;
    while (count < max && candidate_count != 0) {
        size_t least = 0;
        for (size_t i = 1; i < candidate_count; i++) {
            if (expiry_before(e->heap[candidates[i]], e->heap[candidates[least]])) least = i;
        }
        size_t at = candidates[least];
        if (e->heap[at].due_ns > upto_ns) break;
        out[count++] = (struct schedule_item){.seq = e->heap[at].seq, .due_ns = e->heap[at].due_ns};
        candidates[least] = candidates[--candidate_count];
        for (size_t child = 2 * at + 1; child <= 2 * at + 2 && child < e->count; child++) {
            candidates[candidate_count++] = child;
        }
    }
    free(candidates);
    return count;
}

/* ---- the message that it makes ---- */

static void put_next(struct writer *w, int64_t next_ns)
{
    struct writer time = {0};
    if (next_ns == 0) {
        header_put_line(w, "Nats-Schedule-Next", TEXT("purge"));
        return;
    }
    json_out_time(&(struct json_out){.w = &time}, NULL, next_ns);
    struct text quoted = writer_all(&time);
    header_put_line(w, "Nats-Schedule-Next", text_trim(quoted, "\""));
    writer_free(&time);
}

struct firing {
    struct text subject, header; /* of the schedule, copied */
    struct writer made;          /* header, then body, of what it makes */
    size_t header_bytes;
};

/* m: the schedule itself, or the last message of its source. */
static void
firing_make(const struct stream *s, struct firing *f, const struct store_msg *m, int64_t next_ns)
{
    /* A mirror would ignore the rollup and the purge of a message that looks like a dead letter. */
    const char *letter = dead_letters_is(s->state, m->header) ? "Gannet-Dead-" : NULL;
    const char *const drops[] = {"Nats-Schedule", "Nats-Expected-", "Nats-Batch-", "Nats-Msg-Id:",
                                 "Nats-TTL:",     "Nats-Rollup:",   letter,        NULL};
    struct writer *w = &f->made;
    writer_init(w, m->header.bytes + m->body.bytes + 256);
    header_put_without(w, m->header, drops);
    if (w->bytes < HEADER_EMPTY_BYTES) {
        w->bytes = 0;
        writer_put(w, "NATS/1.0\r\n\r\n", HEADER_EMPTY_BYTES);
    }
    w->bytes -= 2; /* the blank line */
    header_put_line(w, "Nats-Scheduler", f->subject);
    put_next(w, next_ns);
    header_put_line(w, "Nats-TTL", header_find(f->header, "Nats-Schedule-TTL"));
    header_put_line(w, "Nats-Rollup", header_find(f->header, "Nats-Schedule-Rollup"));
    writer_put(w, "\r\n", 2);
    f->header_bytes = w->bytes;
    writer_put(w, m->body.at, m->body.bytes);
}

/* A subject that the schedule names. It was looked at when a client published it, not when it came
 * out of a backup, and the stream may have given it up. */
static struct text firing_subject(const struct stream *s, const struct firing *f, const char *name)
{
    struct text subject = header_find(f->header, name);
    bool good = fields_subject_valid(subject) && subject_is_literal(subject);
    return good && stream_captures(s, subject) ? subject : (struct text){0};
}

static void firing_read(struct stream *s, struct firing *f, stream_seq seq, int64_t next_ns)
{
    struct store_subject row;
    struct store_msg m;
    struct text source = firing_subject(s, f, "Nats-Schedule-Source");
    int rc = source.bytes == 0 ? E_NOTFOUND : store_subject_get(s->store, source, &row);
    if (rc == 0) rc = store_get(s->store, row.last, &s->state->cursor, &m);
    if (rc == E_NOTFOUND) rc = store_get(s->store, seq, &s->state->cursor, &m);
    apply_read(rc);
    CHECK(rc == 0);
    firing_make(s, f, &m, next_ns);
}

/* Stored, or refused by a limit: then the stream's clients learn of it as of any loss by limits,
 * and the schedule goes on. So it does without a target. */
static void firing_store(struct apply *a, struct stream *s, struct firing *f)
{
    char room[LIMIT_SUBJECT_BYTES];
    struct slice owner = writer_take(&f->made);
    const char *at = (const char *)owner.at;
    struct text target = firing_subject(s, f, "Nats-Schedule-Target");
    struct command_publish c = {
        .subject = apply_publish_subject(s, target, room),
        .header = {.at = at, .bytes = f->header_bytes},
        .body = {.at = at + f->header_bytes, .bytes = owner.bytes - f->header_bytes}};
    c.ttl_ns = s->config.allow_msg_ttl ? apply_clock_ttl(s, c.header) : 0;
    if (c.ttl_ns != 0) c.flags |= PUBLISH_TTL;
    if (header_find(f->header, "Nats-Schedule-Rollup").bytes != 0)
        c.flags |= PUBLISH_ROLLUP_SUBJECT;
    if (target.bytes != 0 && apply_publish_sizes(a, s, &c, &(struct publish_ahead){0}) == 0) {
        apply_schedule_protect(s, c.subject);
        a->result.seq = apply_publish_take(s, &c, owner);
    }
    a->result.error = JS_OK;
    slice_release(&owner);
}

/* ---- the command ---- */

/* Entries of messages that are gone may be there or not, on each node as it comes: only what lives
 * counts, and that is the same everywhere. Those after the item stay: a purge can leave millions.
 */
static const struct expiry_entry *
first_living(struct apply *a, struct stream *s, const struct schedule_item *item)
{
    struct expiry_entry named = {.due_ns = item->due_ns, .seq = item->seq};
    const struct expiry_entry *first;
    while ((first = expiry_first(&s->apply->schedules)) != NULL) {
        if (expiry_before(named, *first) || store_has(s->store, first->seq)) break;
        expiry_pop(&s->apply->schedules);
        s->state->rows_changed++;
        s->state->work++;
        a->result.rest.from = 1;
        apply_dirty_stream(s);
    }
    return first;
}

static void fire_one(struct apply *a, struct stream *s, const struct schedule_item *item)
{
    struct store_msg m;
    const struct expiry_entry *first = first_living(a, s, item);
    if (first == NULL || first->seq != item->seq || first->due_ns != item->due_ns) return;
    expiry_pop(&s->apply->schedules);
    s->state->rows_changed++;
    apply_dirty_stream(s);
    a->result.count++;
    if (!apply_read(store_get(s->store, item->seq, &s->state->cursor, &m))) return;
    struct slice copy = slice_alloc(m.subject.bytes + m.header.bytes);
    char *to = (char *)copy.at;
    struct firing f = {.subject = text_copy_to(&to, m.subject)};
    f.header = text_copy_to(&to, m.header);
    bool over = cancelled(s, f.subject, item->seq);
    if (!over && !item->move) {
        firing_read(s, &f, item->seq, item->next_ns);
        firing_store(a, s, &f);
        if (item->next_ns == 0) (void)apply_remove(s, item->seq, &f.subject);
    }
    slice_release(&copy);
    if (!over && item->next_ns != 0 && store_has(s->store, item->seq))
        apply_schedule_add(s, item->seq, item->next_ns);
}

void apply_schedule_needs(struct needs *n, const struct command_fire *c)
{
    struct stream *s = state_stream_by_id(n->state, c->stream);
    struct command_fire rest = *c;
    struct schedule_item item;
    for (uint32_t i = 0; s != NULL && needs_ahead(n) && i < c->count; i++) {
        if (entry_next_schedule(&rest, &item) != 0) break;
        needs_ready(n, store_ready_get(s->store, item.seq) && store_ready_remove(s->store, item.seq));
    }
}

void apply_schedule_fire(struct apply *a, struct command_fire *c)
{
    struct schedule_item item;
    struct stream *s = apply_stream(a, c->stream);
    if (s == NULL || schedules_rest(s)) return;
    for (uint32_t i = 0; i < c->count; i++) {
        int rc = entry_next_schedule(c, &item);
        CHECK(rc == 0); /* command_decode has checked the items. */
        fire_one(a, s, &item);
    }
}
