/* store_prepare.h - does the slow part of an operation beforehand, in parts and without blocking.
 *
 * Each function prepares one operation of store.h: it has the reader threads fetch what the
 * operation will read, and surveys the subjects that it would walk. It changes no outcome. It
 * returns 0 when the operation is cheap, E_AGAIN when it has done its share of a loop iteration,
 * and E_BUSY when it waits for a reader. The caller then calls it again with the same arguments.
 * After STORE_READ_TRIES calls without progress it returns 0 all the same. The operation then reads
 * on the loop, and reports a read that fails. Thread: loop. Source: store.md 7. */
#pragma once

#include "store/store.h"

/* The position of one preparation. Zero it before the first call. */
struct store_prepare {
    stream_seq at;  /* The next sequence to prepare; 0 at the start. */
    uint64_t bytes; /* Of the blocks that are prepared. */
    uint8_t tries;  /* Calls without progress, up to STORE_READ_TRIES. */
    uint8_t part;   /* For a caller whose preparation has several parts: those that are done. */
    bool advanced;  /* The current call has made progress. */
    bool for_apply; /* Set by the caller: store_reading is true until the reads finish. */
};

/* Counts a try unless rc is 0. Returns rc, or 0 if the caller has tried too often. */
NODISCARD int store_prepare_wait(struct store_prepare *p, int rc);

/* What an operation needs of the messages that it visits. */
enum store_need {
    STORE_NEED_MAP,     /* Which sequences are live. */
    STORE_NEED_HEADS,   /* Their subjects and sizes. */
    STORE_NEED_ROWS,    /* Their subjects' rows too, as a removal does. */
    STORE_NEED_PAYLOADS /* The whole messages. */
};
struct store_visit {
    struct store_span span;
    struct filter_set filters;
    enum store_need need;
    uint64_t bytes_max;           /* The operation stops after about this many bytes of messages. */
    struct store_stream *rows_of; /* The stream whose rows are needed; NULL for the visited one. */
};

/* Prepares a scan or a removal of the matching messages in a span. */
NODISCARD int
store_prepare_visit(struct store_stream *ss, const struct store_visit *v, struct store_prepare *p);
/* Starts reading blocks that a later removal in the span will need. Nothing waits for them. */
void store_prepare_ahead(struct store_stream *ss,
                         struct store_span span,
                         struct filter_set filters);
/* Moves the start of a span that is counted in parts to its first message, or to its end. */
void store_count_pass_gap(struct store_stream *ss, struct store_span *span);
/* Prepares store_count_some, with store_count_part as its limit. */
NODISCARD int store_prepare_count(struct store_stream *ss,
                                  stream_seq from,
                                  struct filter_set filters,
                                  struct store_prepare *p);
/* Prepares store_count_wide, and the rows of a count that is not wide. */
NODISCARD int
store_prepare_wide(struct store_stream *ss, struct filter_set filters, struct store_prepare *p);
/* Prepares store_lasts and store_tally. */
NODISCARD int
store_prepare_lasts(struct store_stream *ss, struct filter_set filters, struct store_prepare *p);
/* Prepares store_subject_names, and removing those subjects' last messages. The subjects must be
 * few, and store_prepare_lasts must have returned 0. For apply only. */
NODISCARD int
store_prepare_names(struct store_stream *ss, struct text filter, struct store_prepare *p);
/* Prepares store_last_seq. */
NODISCARD int
store_prepare_last(struct store_stream *ss, struct text filter, struct store_prepare *p);
/* Prepares store_seq_at, and reading the message that it finds. */
NODISCARD int store_prepare_time(struct store_stream *ss, int64_t ns, struct store_prepare *p);
/* Prepares store_stream_counts. */
NODISCARD int store_prepare_counts(struct store_stream *ss, struct store_prepare *p);

/* ---- a survey that all replicas do in step, one part for each command ---- */

/* Returns 0 if no replica has much left to do for store_prepare_lasts (`lists`) or
 * store_prepare_count with these filters, and E_AGAIN if they should do another part. */
NODISCARD int store_survey_shared(struct store_stream *ss,
                                  struct filter_set filters,
                                  bool lists,
                                  struct store_prepare *p);
/* Prepares store_survey_part. */
NODISCARD int
store_prepare_part(struct store_stream *ss, struct filter_set filters, struct store_prepare *p);
/* Notes that every replica has done another part. Returns true if no part is left. */
bool store_survey_part(struct store_stream *ss, struct filter_set filters);

/* ---- small operations, of which apply prepares many at a time ---- */

/* Each returns true if the operation will read nothing from disk. Otherwise it starts the reads:
 * store_reading is true until they finish, and the caller then asks again. Asking for many commands
 * before waiting lets their reads overlap. They change no outcome. The caller limits its waits
 * with store_prepare_wait, so that a tiny budget or a failing disk can't stop apply. */
/* store_append, and the removal that max_msgs_per_subject causes. */
bool store_ready_publish(struct store_stream *ss, struct text subject);
/* Returns true if a publish to the subject will not have to read its row. Starts no read. */
bool store_subject_resident(struct store_stream *ss, struct text subject);
/* Returns true if removing the message will not have to read its block. Starts no read. */
bool store_message_resident(struct store_stream *ss, stream_seq seq);
/* store_peek and store_remove of the first message at or after seq. */
bool store_ready_remove(struct store_stream *ss, stream_seq seq);
bool store_ready_get(struct store_stream *ss, stream_seq seq);
/* store_last_seq and store_subject_get of a literal filter. */
bool store_ready_last(struct store_stream *ss, struct text filter);
