/* undo_readers.c - see undo_readers.h. */
#include "store/state/undo/undo_readers.h"

#include "store/base/err.h"
#include "store/state/common/apply_result.h"
#include "store/state/common/state_lookup.h"
#include "store/state/consumer/consumer_row.h"
#include "store/state/consumer/held.h"
#include "store/store_query.h"

/* These numbers decide outcomes: changing one needs a new feature level. */
#define COST_MAX 131072 /* Of one command. Holding a message costs 1. */
#define COST_OF_READ 8  /* For a consumer with filters. */

enum history { HISTORY_UNKNOWN, HISTORY_LACKED, HISTORY_HAD };

/* The list usually has the order of the stream's readers, so each search continues the last one. */
struct known {
    struct text all;
    struct reader rest;
};

static enum history history_of(struct known *k, struct text prefix, struct text name)
{
    for (size_t seen = 0; seen < k->all.bytes;) {
        if (reader_left(&k->rest) == 0) k->rest = reader_of(k->all.at, k->all.bytes);
        bool had = reader_u8(&k->rest) != 0;
        struct text other = reader_text16(&k->rest);
        if (k->rest.bad) break;
        seen += 3 + other.bytes;
        if (other.bytes == prefix.bytes + name.bytes && text_starts(other, prefix) &&
            text_ends(other, name))
            return had ? HISTORY_HAD : HISTORY_LACKED;
    }
    return HISTORY_UNKNOWN;
}

/* A consumer that was created after the loss gets the message if its start includes it. */
static bool passes(const struct consumer *c, struct known *k, const struct store_msg *m)
{
    if (!consumer_matches(c, m->subject)) return false;
    enum history history = history_of(k, TEXT(""), c->name);
    if (history != HISTORY_UNKNOWN) return history == HISTORY_HAD;
    switch (c->config.deliver_policy) {
    case DELIVER_NEW:
    case DELIVER_LAST:
        return true;
    case DELIVER_BY_START_SEQUENCE:
        return c->config.opt_start_seq > m->seq;
    case DELIVER_BY_START_TIME:
        return c->config.opt_start_time_ns > m->time_ns;
    default:
        return false;
    }
}

/* Returns the consumer's next new message, or a sequence after the stream's last. */
static stream_seq next_new(struct consumer *c, struct undo_work *work)
{
    struct stream *s = c->stream;
    struct store_span span = {c->delivered.sseq + 1, stream_counts(s).last + 1};
    struct filter_set filters = consumer_config_filters(&c->config);
    struct store_head head;
    work->cost += c->config.filter_count == 0 ? 1 : COST_OF_READ;
    if (c->config.filter_count == 0) return store_seq_from(s->store, span.from);
    bool found = apply_read(store_next_in(s->store, &span, &filters, &s->state->cursor, &head));
    return found ? head.seq : span.to;
}

/* Returns false if the command may do no more. */
static bool hold_backlog(struct consumer *c, struct undo_work *work)
{
    int policy = c->config.ack_policy;
    if (consumer_counting(c)) return false;
    if ((policy != ACK_POLICY_EXPLICIT && policy != ACK_POLICY_ALL) || c->latest != NULL)
        return true;
    while (c->num_pending != 0 && work->cost < COST_MAX) {
        stream_seq seq = next_new(c, work);
        if (seq > stream_counts(c->stream).last) return true;
        held_add(c, seq);
        consumer_skip(c, seq);
        c->num_pending--;
        held_outdate(c);
        apply_dirty_consumer(c);
        work->moved = true;
    }
    return c->num_pending == 0;
}

static void pass_in_copies(struct stream *s, struct known *k, stream_seq seq)
{
    LIST_FOREACH (struct source_apply, source, &s->apply->readers, reader) {
        if (history_of(k, TEXT("."), source->stream->config.name) != HISTORY_HAD) continue;
        source_history_add_one(&source->history, seq);
        /* A source that transforms subjects ignores its history. */
        if (source->transform_count != 0 && source->seq + 1 == seq && source->consumer.bytes == 0)
            source->seq = seq;
        apply_dirty_stream(source->stream);
    }
}

bool undo_readers_pass(struct stream *s, const struct backup_lost *lost, struct undo_work *work)
{
    struct known k = {.all = lost->readers};
    stream_seq seq = stream_counts(s).last + 1;
    for (struct consumer *c = NULL; (c = consumer_after(s, c)) != NULL;) {
        if (passes(c, &k, &lost->message) && !hold_backlog(c, work)) return false;
    }
    for (struct consumer *c = NULL; (c = consumer_after(s, c)) != NULL;) {
        if (c->num_pending != 0 || !passes(c, &k, &lost->message)) continue;
        consumer_skip(c, seq);
        consumer_move_floor(c);
        held_outdate(c);
        apply_dirty_consumer(c);
        work->moved = true;
    }
    pass_in_copies(s, &k, seq);
    return true;
}

void undo_readers_report(struct stream *s, const struct undo_work *work)
{
    for (struct consumer *c = NULL; work->moved && (c = consumer_after(s, c)) != NULL;) {
        WATCH(s->state, consumer_updated, c);
    }
}
