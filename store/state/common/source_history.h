/* source_history.h - what a mirror or source knows about its origin, beside its position.
 *
 * A position alone is not enough. An origin that is restored from a backup repeats messages, and
 * then uses their successors' sequences again. A source whose filter is edited starts over. So a
 * message counts as copied only if both its sequence and its time are old enough. The history is
 * empty below LEVEL_SOURCE_HISTORY. Thread: the state's. */
#pragma once

#include "store/base/reader.h"
#include "store/base/writer.h"
#include "store/store.h"

/* Messages that the stream has already, although they lie after the source's position. */
struct source_span {
    stream_seq from, upto;
    int64_t until_ns;
    struct text filter;
};

struct source_history {
    /* The identity of an origin in this cluster: its time of creation. It is set when the source
     * loses that origin. 0: unknown. */
    int64_t created_ns;
    int64_t until_ns; /* No message up to the position is later. 0: unknown. */
    /* Each span is u64 from, u64 upto, i64 until, text16 filter. */
    struct writer spans;
};

/* Returns true if the message lies within a position that has this sequence and time. */
bool source_history_within(const struct store_msg *m, stream_seq seq, int64_t until_ns);
/* Ignores the span if the history is full; the stream may then get its messages twice. */
void source_history_add(struct source_history *h, const struct source_span *span);
/* Adds one message, which is later than all others. Neighbours share a span. */
void source_history_add_one(struct source_history *h, stream_seq seq);
/* Adds the other's spans. */
void source_history_inherit(struct source_history *h, const struct source_history *other);
/* Returns true if a span holds the message. */
bool source_history_has(const struct source_history *h, const struct store_msg *m);
/* Returns true if a span has a filter for the subject, but ends before the message. */
bool source_history_awaits(const struct source_history *h, stream_seq seq, struct text subject);
/* Forgets the spans once the position has passed all of them. */
void source_history_advance(struct source_history *h, stream_seq position);
bool source_history_is_empty(const struct source_history *h);
/* Leaves the history empty. */
void source_history_free(struct source_history *h);

/* As bytes, a history is i64 created, i64 until and text32 spans. */
void source_history_put(struct writer *w, const struct source_history *h);
/* Replaces *h. Malformed bytes make the reader bad. */
void source_history_get(struct reader *r, struct source_history *h);
