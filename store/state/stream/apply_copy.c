/* apply_copy.c - copies the next messages of an origin into a mirror or a stream with sources.
 *
 * Every stream is on every node, so the leader proposes only which source should advance, and each
 * node copies from its own state. The position (sources.h) is replicated and moves only here, so
 * neither a repeated command nor a new leader copies a message twice.
 *
 * Messages of another domain are in the command itself, with the position that they follow.
 *
 * Each message becomes a publish and is stored by apply_publish.c. A mirror keeps the origin's
 * sequences and timestamps; a source adds a header that names the origin. A limit that refuses a
 * message ends the command, and the leader retries when there is space, or after a second. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "store/base/codec/header.h"
#include "store/base/limits.h"
#include "store/state/common/apply_result.h"
#include "store/state/common/state_lookup.h"
#include "store/state/common/state_time.h"
#include "store/state/config/fields.h"
#include "store/state/config/stream_rules.h"
#include "store/state/consumer/consumer_row.h"
#include "store/state/stream/apply_clock.h"
#include "store/state/stream/apply_counter.h"
#include "store/state/stream/apply_publish.h"
#include "store/state/stream/apply_schedule.h"
#include "store/state/stream/dead_letters.h"
#include "store/state/stream/needs.h"
#include "store/state/stream/retention.h"
#include "store/store_query.h"

#define COPY_MESSAGES_MAX 1000 /* of one command, whatever it says */
#define COPY_BYTES_MAX MIB(1)
#define REMOTE_AHEAD_NS (5 * (int64_t)NS_PER_S) /* A later timestamp would put off expiry. */

/* ---- one message ---- */

struct copy {
    struct apply *apply;
    struct stream *to, *from; /* from is NULL for an origin in another domain. */
    struct text origin_name; /* As headers show it. */
    struct source_apply *source;
    struct store_cursor cursor; /* of its own: apply's is used while the message is in hand */
    struct consumer *consumer;  /* the origin's consumer that holds the position, or NULL */
    bool mirror;
    bool full_rules; /* LEVEL_SOURCES */
    bool only_copy;  /* The origin may delete a message once it is copied. */
    char subject[LIMIT_SUBJECT_BYTES], subject_own[LIMIT_SUBJECT_BYTES];
    uint64_t bytes;
};

/* The source maps the subject. The stream's own mapping comes on top, as for what is published. */
static struct text copy_subject(struct copy *c, struct text subject)
{
    struct text mapped = c->source->transform_count == 0 ? subject : source_maps(c->source, subject, c->subject);
    return apply_publish_subject(c->to, mapped.bytes != 0 ? mapped : subject, c->subject_own);
}

/* Writes the header that names the origin: stream, sequence, filter, destination, subject. */
static void put_source_line(struct writer *w, const struct copy *c, const struct store_msg *m)
{
    struct stream_transform shown = source_shown(c->source->config);
    char seq[24];
    int n = snprintf(seq, sizeof seq, " %" PRIu64 " ", m->seq);
    const struct text parts[] = {
        TEXT(SOURCE_HEADER ": "), c->origin_name, {.at = seq, .bytes = (size_t)n},
        shown.src, TEXT(" "), shown.dest, TEXT(" "),
        m->subject, TEXT("\r\n\r\n")};
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++)
        writer_put(w, parts[i].at, parts[i].bytes);
}

/* What a client said to the origin isn't for this stream; nor, where the copy comes from a source,
 * is the line of an earlier one. */
static const char *const copy_drops[] = {SOURCE_HEADER ":", "Nats-Expected-", "Nats-Batch-", NULL};

static void lengthen_ttl(const struct stream *s, struct writer *header)
{
    int64_t ttl_ns = stream_config_longer_ttl(&s->config, apply_clock_ttl(s, writer_all(header)));
    if (ttl_ns == 0) return;
    struct writer longer;
    writer_init(&longer, header->bytes + 32);
    header_put_with_ttl(&longer, writer_all(header), ttl_ns);
    writer_free(header);
    *header = longer;
}

/* Header and body in bytes of their own. */
static struct slice copy_bytes(const struct copy *c, const struct store_msg *m, size_t *header)
{
    struct writer w;
    writer_init(&w, m->header.bytes + m->body.bytes + 256);
    if (c->mirror) {
        header_put_without(&w, m->header, copy_drops + 1);
        if (w.bytes <= HEADER_EMPTY_BYTES && w.bytes < m->header.bytes) w.bytes = 0;
    } else {
        header_put_without(&w, m->header, copy_drops);
        if (w.bytes < HEADER_EMPTY_BYTES) {
            w.bytes = 0;
            writer_put(&w, "NATS/1.0\r\n\r\n", HEADER_EMPTY_BYTES);
        }
        if (memcmp(w.base + w.bytes - 4, "\r\n\r\n", 4) == 0) w.bytes -= 2;
        put_source_line(&w, c, m);
    }
    if (c->full_rules && c->to->config.subject_delete_marker_ttl_ns > 0) lengthen_ttl(c->to, &w);
    *header = w.bytes;
    writer_put(&w, m->body.at, m->body.bytes);
    return writer_take(&w);
}

static uint32_t rollup_flags(const struct copy *c, struct text header)
{
    const struct stream_config *config = &c->to->config;
    struct text what = header_find(header, "Nats-Rollup");
    if (what.bytes != 3 || !config->allow_rollup_hdrs || config->deny_purge) return 0;
    if (c->mirror && !c->full_rules) return 0;
    if (strncasecmp(what.at, "all", 3) == 0) return PUBLISH_ROLLUP_ALL;
    return strncasecmp(what.at, "sub", 3) == 0 ? PUBLISH_ROLLUP_SUBJECT : 0;
}

/* A mirror records its origin's schedules, and runs them if it is promoted. The last message that a
 * schedule fired removes the schedule here as it did in the origin. */
static void read_schedule(struct copy *c, struct command_publish *p, char *buffer)
{
    const struct stream_config *config = &c->to->config;
    bool records = c->mirror && (c->from == NULL || c->from->config.allow_msg_schedules);
    bool purges = records || (c->full_rules && config->allow_rollup_hdrs && !config->deny_purge);
    if (header_find(p->header, "Nats-Schedule").bytes != 0) {
        p->flags |= records ? PUBLISH_SCHEDULE : 0;
        p->due_ns = SCHEDULE_UNKNOWN;
        return;
    }
    if (!purges || !text_equal(header_find(p->header, "Nats-Schedule-Next"), TEXT("purge"))) return;
    struct text scheduler = header_find(p->header, "Nats-Scheduler");
    if (!fields_subject_valid(scheduler)) return;
    if (c->full_rules) {
        scheduler = copy_subject(c, scheduler);
        memcpy(buffer, scheduler.at, scheduler.bytes);
        scheduler.at = buffer;
    }
    if (!apply_schedule_on(c->to, scheduler)) return;
    p->flags |= PUBLISH_UNSCHEDULE;
    p->scheduler = scheduler;
}

/* Sets what a publisher's node would have read from the headers. The origin has checked the
 * expectations, and a header that this stream doesn't allow is stored without effect. */
static void read_headers(struct copy *c, struct command_publish *p, char *buffer)
{
    const struct stream_config *config = &c->to->config;
    if (p->header.bytes == 0) return;
    if (config->allow_msg_ttl) p->ttl_ns = apply_clock_ttl(c->to, p->header);
    if (p->ttl_ns != 0) p->flags |= PUBLISH_TTL;
    if (dead_letters_is(c->to->state, p->header)) return;
    if (c->full_rules && config->duplicate_window_ns > 0)
        p->msg_id = header_find(p->header, "Nats-Msg-Id");
    if (p->msg_id.bytes != 0) p->flags |= PUBLISH_MSG_ID;
    p->flags |= rollup_flags(c, p->header);
    read_schedule(c, p, buffer);
}

/* In a counter stream, turns the origin's total into an increment. Returns false for a message that
 * is not a counter's. */
static bool copy_count(struct copy *c, const struct store_msg *m, struct command_publish *p)
{
    struct counter_step t = {.subject = p->subject,
                             .header = p->header,
                             .body = p->body,
                             .source = c->origin_name,
                             .source_subject = m->subject};
    if ((c->to->apply->checks & CHECK_COUNTER) == 0) return true;
    if (header_find(m->header, "Nats-Incr").bytes == 0 || apply_counter(c->apply, c->to, &t) != 0) {
        c->apply->result.error = JS_OK;
        return false;
    }
    p->header = t.header;
    p->body = t.body;
    return true;
}

/* Returns true if the refused message would not fit even into the empty stream. */
static bool never_fits(const struct copy *c, const struct command_publish *p)
{
    const struct stream *s = c->to;
    const struct store_msg m = {.subject = p->subject, .header = p->header, .body = p->body};
    enum js_error error = c->apply->result.error;
    bool whole = s->config.max_bytes > 0 && store_msg_bytes(&m) > (uint64_t)s->config.max_bytes;
    return error == JS_STREAM_MESSAGE_EXCEEDS_MAXIMUM ||
           error == JS_STREAM_HEADER_EXCEEDS_MAXIMUM ||
           (whole && state_level(s->state) >= LEVEL_COPY);
}

enum copy_outcome {
    COPY_DONE,    /* the stream has the message, or has no interest in it */
    COPY_SKIPPED, /* the stream can never take it */
    COPY_BLOCKED, /* a limit refuses it for now, and no later message may overtake it */
};

static enum copy_outcome copy_check(struct copy *c, const struct store_msg *m, struct command_publish *p)
{
    if (!copy_count(c, m, p)) return COPY_SKIPPED;
    struct command_publish checked = *p;
    if (!c->full_rules) checked.flags = 0;
    struct publish_ahead ahead = {.before = c->mirror ? m->seq - 1 - stream_counts(c->to).last : 0};
    if (apply_publish_sizes(c->apply, c->to, &checked, &ahead) == 0) return COPY_DONE;
    /* Skipping would let the origin drop the only copy: it waits until the limit is raised. */
    if (c->only_copy || !never_fits(c, p)) return COPY_BLOCKED;
    c->source->skipped = (struct stream_skipped){
        .count = c->source->skipped.count + 1, .last = m->seq, .last_ns = c->apply->state->now_ns};
    c->apply->result.error = JS_OK;
    return COPY_SKIPPED;
}

static void copy_store(struct copy *c, const struct store_msg *m, struct command_publish *p, struct slice owner)
{
    struct stream *s = c->to;
    if (c->mirror) {
        /* An origin that was restored from a backup may be older than the mirror. */
        int64_t last_ns = stream_counts(s).last_ns;
        int64_t time_ns = c->from == NULL ? m->time_ns : apply_clock_stored_at(c->from, m);
        p->time_ns = time_ns < last_ns ? last_ns : time_ns;
        store_skip_to(s->store, m->seq - 1);
    }
    c->bytes += (s->apply->checks & CHECK_COUNTER) ? s->state->counter.bytes : owner.bytes;
    size_t last_id_bytes = s->apply->last_msg_id.bytes;
    c->apply->result.seq = apply_publish_take(s, p, owner);
    if (!c->full_rules) s->apply->last_msg_id.bytes = last_id_bytes;
    c->apply->result.count++;
}

/* The mirror has this sequence already. A restored origin repeats messages that the mirror has
 * copied; a newer message comes from an origin that was recreated. */
static enum copy_outcome copy_repeated(struct copy *c, const struct store_msg *m)
{
    if (!c->full_rules || m->time_ns <= stream_counts(c->to).last_ns) return COPY_DONE;
    if (c->from == NULL && c->only_copy) { /* A remote origin can't keep a skipped message. */
        apply_refuse(c->apply, JS_STREAM_SEQUENCE_NOT_MATCH);
        return COPY_BLOCKED;
    }
    c->source->missed++;
    c->source->missed_upto = m->seq;
    return COPY_SKIPPED;
}

static enum copy_outcome copy_one(struct copy *c, const struct store_msg *m)
{
    if (c->mirror && m->seq <= stream_counts(c->to).last) return copy_repeated(c, m);
    /* A source with an edited transform stores what the origin still has under the new subjects. */
    if ((c->only_copy || c->source->transform_count == 0) && source_history_has(&c->source->history, m)) {
        c->bytes += store_msg_bytes(m);
        return COPY_DONE;
    }
    char scheduler[LIMIT_SUBJECT_BYTES];
    size_t header_bytes = 0;
    struct slice owner = copy_bytes(c, m, &header_bytes);
    const char *at = (const char *)owner.at;
    struct command_publish p = {
        .header = {.at = at, .bytes = header_bytes},
        .body = {.at = at + header_bytes, .bytes = owner.bytes - header_bytes},
    };
    read_headers(c, &p, scheduler);
    p.subject = copy_subject(c, m->subject); /* after read_headers, which uses the same buffers */
    enum copy_outcome outcome = COPY_DONE;
    /* A mirror only remembers ids, for the time after its promotion. */
    if (c->mirror || p.msg_id.bytes == 0 || !apply_publish_duplicate(c->apply, c->to, &p)) {
        outcome = copy_check(c, m, &p);
        if (outcome == COPY_DONE) copy_store(c, m, &p, owner);
    } else {
        c->bytes += owner.bytes;
    }
    slice_release(&owner);
    return outcome;
}

/* ---- a command ---- */

/* Tells the origin that this source has finished with a message. It keeps a skipped one. */
static void copy_release(struct copy *c, stream_seq seq, enum copy_outcome outcome)
{
    int retention = c->from->config.retention;
    bool queue = retention == RETENTION_WORKQUEUE;
    if (c->consumer != NULL && c->full_rules) {
        if (seq > c->consumer->delivered.sseq)
            (void)consumer_deliver(c->consumer, seq, c->apply->state->now_ns);
        (void)consumer_settle(c->consumer, seq);
    }
    bool releases = c->full_rules ? outcome == COPY_DONE : queue;
    if (!releases || retention == RETENTION_LIMITS) return;
    store_cursor_close(&c->cursor);
    retention_release(c->from, seq);
}

/* Moves the source's consumer to the source's position: all before it is delivered and acked. */
static void consumer_follow(struct copy *c, bool recount)
{
    struct consumer *k = c->consumer;
    k->delivered.last_ns = k->ack_floor.last_ns = c->apply->state->now_ns;
    consumer_skip(k, c->source->seq);
    (void)consumer_settle_upto(k, c->source->seq);
    consumer_move_floor(k);
    if (recount) apply_read(consumer_recount_unsurveyed(k, 1));
    apply_dirty_consumer(k);
    if (recount && c->from->config.retention == RETENTION_INTEREST) bulk_sweep_begin(c->from, 1);
}

/* Finds the next message for the source up to `end`; returns false if there is none. */
static bool copy_next(struct copy *c, stream_seq end, struct store_msg *m)
{
    struct filter_set filters = filter_set_of(c->source->filters, c->source->filter_count);
    if (c->consumer != NULL && c->full_rules)
        filters = consumer_config_filters(&c->consumer->config);
    struct store_span span = {c->source->seq + 1, end + 1};
    struct store_head head;
    int rc = store_next_in(c->from->store, &span, &filters, &c->cursor, &head);
    if (rc == 0) rc = store_get(c->from->store, head.seq, &c->cursor, m);
    return apply_read(rc);
}

/* Returns the end of the gap that follows `end`, so that a gap of any width takes one command. */
static stream_seq copy_passed(struct copy *c, stream_seq end)
{
    if (state_level(c->to->state) < LEVEL_COPY) return end;
    return store_seq_from(c->from->store, end + 1) - 1;
}

static void copy_run(struct copy *c, uint64_t max)
{
    struct source_apply *source = c->source;
    struct store_counts counts = stream_counts(c->from);
    if (source->seq + 1 < counts.first) source->seq = counts.first - 1;
    struct store_span span = {source->seq + 1, counts.last + 1};
    stream_seq end = bulk_scan_span(c->from, span).to - 1;
    for (uint64_t n = 0; n < max && c->bytes < COPY_BYTES_MAX; n++) {
        struct store_msg m;
        if (!copy_next(c, end, &m)) {
            if (end > source->seq) source->seq = copy_passed(c, end);
            return;
        }
        stream_seq seq = m.seq;
        bool wanted =
            c->consumer == NULL || !c->full_rules || consumer_needs(c->consumer, seq, m.subject);
        enum copy_outcome outcome = wanted ? copy_one(c, &m) : COPY_SKIPPED;
        if (outcome == COPY_BLOCKED) return;
        source->seq = seq;
        if (wanted) copy_release(c, seq, outcome);
    }
}

/* Copies for a source that names a consumer: the consumer's start and filters apply. */
static void copy_run_durable(struct copy *c, uint64_t max)
{
    struct consumer *k = c->consumer;
    if (!c->full_rules) {
        copy_run(c, max);
        store_cursor_close(&c->cursor);
        if (k->delivered.sseq >= c->source->seq) return;
        k->delivered.cseq += c->apply->result.count;
        consumer_follow(c, true);
        return;
    }
    if (consumer_counting(k)) return; /* it can't deliver yet; the leader asks again */
    /* A consumer that was reset or recreated must not bring messages a second time. */
    if (k->ack_floor.sseq < c->source->seq) {
        consumer_follow(c, true);
        return;
    }
    c->source->seq = k->ack_floor.sseq;
    copy_run(c, max);
    consumer_follow(c, false);
}

/* The leader has resolved an external origin, but an update may have changed the source since. */
static struct stream *
copy_origin(const struct source_apply *source, const struct command_copy *command)
{
    const struct stream_source *c = source->config;
    struct stream *s = source->stream;
    if ((c->external_count != 0) != (command->origin != 0)) return NULL;
    if (command->origin == 0) return state_stream(s->state, s->account, c->name);
    struct stream *origin = state_stream_by_id(s->state, command->origin);
    return origin != NULL && text_equal(origin->config.name, c->name) ? origin : NULL;
}

static void copy_source(struct copy *c, uint64_t max)
{
    if (source_waits_for(c->from)) return;
    c->only_copy = c->full_rules && c->from->config.retention != RETENTION_LIMITS;
    source_attach(c->source, c->from);
    c->consumer = source_consumer(c->source, c->from);
    if (c->consumer != NULL) {
        copy_run_durable(c, max);
    } else {
        copy_run(c, max);
    }
    source_history_advance(&c->source->history, c->source->seq);
    c->apply->result.duplicate = false;
    c->source->active_ns = c->apply->state->now_ns;
    store_cursor_close(&c->cursor);
    apply_dirty_stream(c->to);
    if (c->from->apply->removed) {
        c->from->apply->removed = false;
        WATCH(c->apply->state, removed, c->from);
    }
}

void apply_copy_needs(struct needs *n, const struct command_copy *c)
{
    struct stream *s = state_stream_by_id(n->state, c->stream);
    if (s == NULL || needs_ahead(n) || c->source >= s->apply->source_count) return;
    const struct source_apply *source = &s->apply->sources[c->source];
    struct stream *origin = state_stream_by_id(n->state, source->origin);
    if (origin == NULL) return;
    const struct consumer *named = source_consumer(source, origin);
    if (named != NULL && named->ack_floor.sseq < source->seq) needs_unsurveyed(n, named);
    struct store_visit visit = {
        .span = bulk_scan_span(origin, (struct store_span){source->seq + 1, UINT64_MAX}),
        .filters = filter_set_of(source->filters, source->filter_count),
        .need = STORE_NEED_PAYLOADS,
        .bytes_max = source->filter_count == 0 ? COPY_BYTES_MAX + COPY_BYTES_MAX / 8 : BULK_SCAN_BYTES};
    needs_visit(n, origin, visit);
    struct store_counts counts = stream_counts(origin);
    if (source->transform_count != 0 || counts.msgs == 0) return;
    uint64_t bytes = (counts.bytes / counts.msgs + 1) * (c->max + c->max / 8 + 1);
    if (bytes < visit.bytes_max) visit.bytes_max = bytes;
    visit.need = STORE_NEED_ROWS;
    visit.rows_of = s->store;
    needs_visit(n, origin, visit);
}

void apply_copy(struct apply *a, struct command_copy *command)
{
    struct stream *s = apply_stream(a, command->stream);
    if (s == NULL) return;
    if (command->source >= s->apply->source_count) {
        apply_refuse(a, JS_BAD_REQUEST); /* an update has removed the source */
        return;
    }
    struct source_apply *source = &s->apply->sources[command->source];
    struct copy c = {.apply = a,
                     .to = s,
                     .from = copy_origin(source, command),
                     .origin_name = source->config->name,
                     .source = source,
                     .mirror = s->config.mirror_count != 0,
                     .full_rules = state_level(a->state) >= LEVEL_SOURCES};
    if (c.from == NULL || c.from == s) {
        apply_refuse(a, JS_STREAM_NOT_FOUND);
    } else if (s->config.sealed) {
        apply_refuse(a, JS_STREAM_SEALED);
    } else if (source_consumer_error(source, c.from) != JS_OK) {
        apply_refuse(a, (enum js_error)source_consumer_error(source, c.from));
    } else {
        copy_source(&c, command->max < COPY_MESSAGES_MAX ? command->max : COPY_MESSAGES_MAX);
    }
}

/* ---- messages of another domain ---- */

void apply_copy_remote_needs(struct needs *n, const struct command_copy_remote *c)
{
    struct reader messages = reader_of(c->messages.at, c->messages.bytes);
    struct store_msg m;
    while (needs_ahead(n) && entry_next_remote_message(&messages, &m)) {
        struct command_publish p = {.stream = c->stream, .subject = m.subject};
        p.msg_id = header_find(m.header, "Nats-Msg-Id");
        if (p.msg_id.bytes != 0) p.flags = PUBLISH_MSG_ID;
        apply_publish_needs(n, &p);
    }
}

/* Returns NULL if an update, or a command of an earlier leader, has made this one obsolete. */
static struct source_apply *remote_source(struct stream *s, const struct command_copy_remote *c)
{
    if (c->source >= s->apply->source_count || s->config.sealed || stream_restoring(s)) return NULL;
    struct source_apply *source = &s->apply->sources[c->source];
    struct stream_position at = stream_source_position(s, c->source);
    if (at.origin != c->after.origin || at.seq != c->after.seq) return NULL;
    return stream_rules_identity(source->config) == c->identity ? source : NULL;
}

static void copy_remote_run(struct copy *c, const struct command_copy_remote *command)
{
    struct reader messages = reader_of(command->messages.at, command->messages.bytes);
    struct store_msg m;
    struct source_history *history = &c->source->history;
    bool timed = state_level(c->to->state) >= LEVEL_SOURCE_HISTORY;
    int64_t latest_ns = c->apply->state->now_ns + REMOTE_AHEAD_NS;
    if (command->start > c->source->seq) c->source->seq = command->start;
    if (c->mirror && stream_counts(c->to).msgs == 0 && command->start > stream_counts(c->to).last)
        store_skip_to(c->to->store, command->start);
    while (entry_next_remote_message(&messages, &m)) {
        int64_t time_ns = m.time_ns;
        if (source_history_within(&m, c->source->seq, history->until_ns)) continue;
        /* An origin that was restored uses its sequences again. */
        if (m.seq <= c->source->seq) c->source->seq = m.seq - 1;
        if (m.time_ns > latest_ns) m.time_ns = latest_ns;
        if (copy_one(c, &m) == COPY_BLOCKED) return;
        c->source->seq = m.seq;
        if (timed && time_ns > history->until_ns && time_ns != INT64_MAX)
            history->until_ns = time_ns;
    }
    source_history_advance(history, c->source->seq);
}

void apply_copy_remote(struct apply *a, struct command_copy_remote *command)
{
    struct stream *s = apply_stream(a, command->stream);
    if (s == NULL) return;
    struct source_apply *source = remote_source(s, command);
    if (source == NULL) {
        apply_refuse(a, JS_BAD_REQUEST);
        return;
    }
    char name[SOURCE_NAME_BYTES];
    struct copy c = {.apply = a,
                     .to = s,
                     .origin_name = source_long_name(source->config, name),
                     .source = source,
                     .mirror = s->config.mirror_count != 0,
                     .full_rules = true,
                     .only_copy = command->only_copy};
    source->seq = command->after.seq;
    source_attach_remote(source, command->origin);
    copy_remote_run(&c, command);
    a->result.duplicate = false;
    source->active_ns = a->state->now_ns;
    apply_dirty_stream(s);
}
