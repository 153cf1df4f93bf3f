#include "store/state/stream/dead_letters.h"

#include "store/base/codec/header.h"
#include "store/base/limits.h"
#include "store/base/subject_match.h"
#include "store/state/common/apply_result.h"
#include "store/state/stream/apply_clock.h"
#include "store/state/stream/apply_publish.h"
#include "store/state/stream/apply_remove.h"
#include "store/state/stream/retention.h"
#include "store/state/stream/sources.h"

#define HEADER_PREFIX "Gannet-Dead-"
/* A dead letter that can reach more streams counts as a loop. This number decides outcomes. */
#define HOPS_MAX 64

bool dead_letters_wanted(const struct consumer *c)
{
    return c->config.dead_letter.bytes != 0 && state_level(c->stream->state) >= LEVEL_DEAD_LETTERS;
}

bool dead_letters_is(const struct state *s, struct text header)
{
    return state_level(s) >= LEVEL_DEAD_LETTERS &&
           header_line(header, HEADER_PREFIX "Reason").bytes != 0 &&
           header_line(header, DEAD_LETTERS_PUBLISHED).bytes == 0;
}

/* Returns the stream of the same account that takes publishes to the subject, or NULL. */
static struct stream *stream_taking(const struct stream *of, struct text subject)
{
    const struct account *account = of->apply->account;
    for (size_t i = 0; i < account->stream_count; i++) {
        const struct stream_config *config = &account->streams[i]->config;
        for (size_t k = 0; k < config->subject_count; k++) {
            if (subject_match(config->subjects[k], subject)) return account->streams[i];
        }
    }
    return NULL;
}

/* ---- loops ---- */

struct way {
    struct stream *stream; /* The consumer's. */
    const struct consumer_config *config;
    unsigned hops;
};

static bool config_matches(const struct consumer_config *config, struct text subject)
{
    struct filter_set filters = filter_set_of(config->filters, config->filter_count);
    return config->filter_count == 0 || filter_set_match(&filters, subject);
}

/* NOLINTBEGIN(misc-no-recursion): HOPS_MAX limits the depth. */

/* Follows a message that arrives in a stream: through its consumers' dead letters, its mirrors and
 * sources, and its republishing. The answer doesn't depend on the order of those. */
static bool returns(struct way *way, struct stream *s, struct text subject)
{
    char stored[LIMIT_SUBJECT_BYTES];
    char next[LIMIT_SUBJECT_BYTES];
    if (s == NULL) return false;
    if (++way->hops > HOPS_MAX) return true;
    subject = apply_publish_subject(s, subject, stored);
    if (s == way->stream && config_matches(way->config, subject)) return true;
    LIST_FOREACH (const struct consumer, c, &s->consumer_list, in_stream) {
        struct text to = c->config.dead_letter;
        if (to.bytes == 0 || !consumer_matches(c, subject)) continue;
        if (s == way->stream && text_equal(c->name, consumer_config_name(way->config))) continue;
        if (returns(way, stream_taking(s, to), to)) return true;
    }
    LIST_FOREACH (const struct source_apply, source, &s->apply->readers, reader) {
        struct text to = source_maps(source, subject, next);
        if (to.bytes != 0 && returns(way, source->stream, to)) return true;
    }
    if (s->apply->republish == NULL) return false;
    struct text to = transform_map(s->apply->republish, subject, next, sizeof next);
    return to.bytes != 0 && returns(way, stream_taking(s, to), to);
}

/* NOLINTEND(misc-no-recursion) */

bool dead_letters_loop(struct stream *s, const struct consumer_config *config)
{
    struct way way = {.stream = s, .config = config};
    return returns(&way, stream_taking(s, config->dead_letter), config->dead_letter);
}

struct stream *dead_letters_target(const struct consumer *c, const char **why)
{
    struct stream *to = stream_taking(c->stream, c->config.dead_letter);
    *why = to == NULL ? "no stream takes that subject" : "they would go round in a loop";
    return to == NULL || dead_letters_loop(c->stream, &c->config) ? NULL : to;
}

/* ---- storing ---- */

/* Begins the message's header block without the lines that start with one of `drops`, and leaves it
 * open. */
static void header_begin(struct writer *w, const struct store_msg *m, const char *const *drops)
{
    writer_init(w, m->header.bytes + m->subject.bytes + m->body.bytes + KIB(1));
    header_put_without(w, m->header, drops);
    w->bytes = w->bytes <= 2 ? 0 : w->bytes - 2; /* The blank line. */
    if (w->bytes == 0) writer_put(w, "NATS/1.0\r\n", HEADER_EMPTY_BYTES - 2);
    if (w->base[w->bytes - 1] != '\n') writer_put(w, "\r\n", 2);
}

/* Stores the open header block in `w` with the body, and frees the writer. Headers that told a
 * stream what to do, such as a message id or a rollup, have no effect a second time. Returns false,
 * with the reason in a's result, if the stream would not keep the message. */
static bool store_in(struct apply *a,
                     struct stream *to,
                     struct text subject,
                     struct writer *w,
                     struct text body)
{
    writer_put(w, "\r\n", 2);
    size_t header_bytes = w->bytes;
    writer_put(w, body.at, body.bytes);
    struct slice owner = writer_take(w);
    const char *at = (const char *)owner.at;
    struct command_publish c = {
        .subject = subject,
        .header = {at, header_bytes > HEADER_EMPTY_BYTES ? header_bytes : 0},
        .body = {at + header_bytes, body.bytes}};
    /* A restore reads the TTL from the header too, so it must count from the start. */
    c.ttl_ns = to->config.allow_msg_ttl ? apply_clock_ttl(to, c.header) : 0;
    if (c.ttl_ns != 0) c.flags |= PUBLISH_TTL;
    int rc = retention_wanted(to, subject)
                 ? apply_publish_check(a, to, &c)
                 : apply_fail(a, JS_STREAM_STORE_FAILED, "no consumer of its stream wants it");
    if (rc == 0) a->result.seq = apply_publish_take(to, &c, owner);
    slice_release(&owner);
    if (to->apply->removed) WATCH(a->state, removed, to);
    to->apply->removed = false;
    return rc == 0;
}

static bool move_one(struct consumer *c, struct stream *to, const struct consumer_pending *p)
{
    struct stream *s = c->stream;
    struct apply attempt = {.state = s->state, .result = {.detail = ""}};
    char room[LIMIT_SUBJECT_BYTES];
    struct store_msg m;
    struct writer w;
    int rc = store_get(s->store, p->sseq, &s->state->cursor, &m);
    apply_read(rc);
    if (rc != 0) return false;
    bulk_charge(s, 1, store_msg_bytes(&m));
    header_begin(&w, &m, (const char *const[]){HEADER_PREFIX, NULL});
    const char *reason = (p->deliveries & GIVEN_UP_TERMINATED) != 0 ? "terminated" : "max_deliver";
    header_put_line(&w, HEADER_PREFIX "Reason", text_of(reason));
    header_put_line(&w, HEADER_PREFIX "Stream", s->config.name);
    header_put_number(&w, HEADER_PREFIX "Sequence", p->sseq);
    header_put_line(&w, HEADER_PREFIX "Subject", m.subject);
    header_put_line(&w, HEADER_PREFIX "Consumer", c->name);
    header_put_number(&w, HEADER_PREFIX "Deliveries", p->deliveries & ~GIVEN_UP_TERMINATED);
    struct text subject = apply_publish_subject(to, c->config.dead_letter, room);
    bool stored = store_in(&attempt, to, subject, &w, m.body);
    c->counted.dead_refusal = attempt.result.error;
    if (!stored) return false;
    c->counted.dead_letters++;
    /* The stream's limits may have removed the message, if the dead letter went to the same one. */
    if (consumer_settle(c, p->sseq)) retention_release(s, p->sseq);
    return true;
}

void dead_letters_needs(struct needs *n, const struct consumer *c, struct reader seqs)
{
    struct stream *to = needs_ahead(n) ? stream_taking(c->stream, c->config.dead_letter) : NULL;
    if (to == NULL) return;
    needs_ready(n, store_ready_publish(to->store, c->config.dead_letter));
    stream_seq seq = 0;
    struct store_counts counts = store_stream_totals(c->stream->store);
    uint64_t mean = counts.bytes / (counts.msgs + 1) + 1;
    for (uint64_t bytes = 0; bytes < BULK_SCAN_BYTES && entry_next_seq(&seqs, &seq) != 0;) {
        needs_ready(n, store_ready_get(c->stream->store, seq));
        bytes += mean;
    }
}

uint64_t dead_letters_move(struct consumer *c, struct reader seqs)
{
    const char *why = NULL;
    struct stream *to = dead_letters_target(c, &why);
    uint64_t moved = 0;
    stream_seq seq = 0;
    for (bool first = true; to != NULL && entry_next_seq(&seqs, &seq) != 0; first = false) {
        struct consumer_pending p;
        if (!first && !bulk_allowed(c->stream)) break;
        if (pending_find(&c->given_up, seq, &p)) moved += move_one(c, to, &p);
    }
    return moved;
}

/* Returns true if the letter would replace a later value of its subject, or bring back a deleted
 * key. Later messages are no obstacle in a stream that keeps them all. */
static bool outdated(struct stream *to, struct text subject, const struct store_msg *letter)
{
    const struct stream_config *config = &to->config;
    struct store_cursor cursor = {0};
    struct store_subject row;
    struct store_msg last;
    stream_seq seq = 0;
    if (!text_to_u64(header_find(letter->header, HEADER_PREFIX "Sequence"), &seq)) seq = 0;
    bool bucket = text_starts(config->name, TEXT("KV_")) && config->retention == RETENTION_LIMITS;
    bool rolled_up =
        config->allow_rollup_hdrs && header_find(letter->header, "Nats-Rollup").bytes != 0;
    if (!apply_read(store_subject_get(to->store, subject, &row))) return bucket;
    if (!apply_read(store_get(to->store, row.last, &cursor, &last))) {
        store_cursor_close(&cursor);
        return true;
    }
    /* The time tells in a stream that was created again. */
    bool later = row.last > seq || last.time_ns > letter->time_ns;
    rolled_up |= config->allow_rollup_hdrs && header_find(last.header, "Nats-Rollup").bytes != 0;
    store_cursor_close(&cursor);
    if (bucket) return later || row.last != seq;
    int64_t most = config->max_msgs_per_subject;
    bool evicts = most > 0 && row.count >= (uint64_t)most && !config->discard_new_per_subject;
    return later && (rolled_up || evicts || config->allow_msg_counter);
}

void dead_letters_redrive(struct apply *a, struct stream *s, const struct command_msg_delete *c)
{
    struct store_msg m;
    struct writer w;
    int rc = store_get(s->store, c->seq, &a->state->cursor, &m);
    apply_read(rc);
    if (rc != 0) {
        (void)apply_refuse(a, JS_NO_MESSAGE_FOUND);
        return;
    }
    /* The sender's right to publish was checked for the subject that it named. */
    if (!text_equal(header_find(m.header, HEADER_PREFIX "Subject"), c->redrive)) {
        (void)apply_fail(a, JS_STREAM_GENERAL, "the message is no dead letter of that subject");
        return;
    }
    bool checks = state_level(a->state) >= LEVEL_REDRIVE_CHECKS;
    if (checks && !dead_letters_is(a->state, m.header)) {
        (void)apply_fail(a, JS_STREAM_GENERAL, "a client published it, so it is no dead letter");
        return;
    }
    struct text name = header_find(m.header, HEADER_PREFIX "Stream");
    struct stream *to = name.bytes == 0 ? NULL : state_stream(a->state, s->account, name);
    if (to == NULL || to->apply->restoring || to->config.mirror_count != 0) {
        (void)apply_fail(a, JS_STREAM_GENERAL,
                         "its stream is missing, a mirror, or being restored");
        return;
    }
    /* A letter may come from a restore, and the API has checked only the right to its subject. */
    bool renames = to->config.source_count + to->config.transform_count != 0;
    if (!renames && stream_taking(s, c->redrive) != to) {
        (void)apply_fail(a, JS_STREAM_GENERAL, "its stream does not take its subject");
        return;
    }
    if (checks && outdated(to, c->redrive, &m)) {
        (void)apply_fail(a, JS_STREAM_GENERAL, "its subject has a newer value, or was deleted");
        return;
    }
    /* The message is no dead letter any more, so a restore or a mirror would act on these lines. */
    const char *const drops[] = {HEADER_PREFIX, (SOURCE_HEADER ":"), "Nats-Schedule",
                                 "Nats-Rollup:", NULL};
    header_begin(&w, &m, drops);
    if (store_in(a, to, c->redrive, &w, m.body)) a->result.count = apply_remove(s, c->seq, NULL);
}
