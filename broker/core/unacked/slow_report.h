/* slow_report.h - tells a consumer's node which deliveries are at a worker that another server
 * slows by a rate limit. unacked_foreign.c sends reports, and unacked_waits.c uses them.
 *
 * A report is a progress ack for sequence 0. So it takes the path of the receiver's acks through
 * links and imports, and a nats-server or an earlier release ignores it. No client may send one,
 * and this node gives none to a client or a stream.
 *
 *   subject  an ack subject whose five numbers are 0
 *   payload  "+WPI ", and then varints: the milliseconds for which the report holds, and for each
 *            run first.cseq, last.cseq - first.cseq, first.sseq, last.sseq - first.sseq */
#pragma once

#include "broker/core/router.h"
#include "store/base/check.h"
#include "store/base/reader.h"
#include "store/base/writer.h"

#define SLOW_REPORT_NUMBERS TEXT(".0.0.0.0.0")
#define SLOW_REPORT_WORD TEXT("+WPI ")
#define SLOW_REPORT_BYTES_MAX 1000 /* It fits a max_payload of 1 KB. */
#define SLOW_REPORT_HOLDS_NS_MAX (15 * NS_PER_S)

/* Deliveries with consecutive consumer sequences, and a range that has their stream sequences. */
struct slow_report_run {
    struct {
        uint64_t cseq;
        stream_seq sseq;
    } first, last;
};

static inline bool slow_report_is(const struct message *m)
{
    return m->reply.bytes == 0 && text_starts(m->subject, TEXT("$JS.ACK.")) &&
           m->deliver.bytes == 0 && text_ends(m->subject, SLOW_REPORT_NUMBERS) &&
           m->header.bytes == 0 && m->body.bytes <= SLOW_REPORT_BYTES_MAX &&
           text_starts(m->body, SLOW_REPORT_WORD);
}

static inline void slow_report_begin(struct writer *w, uint64_t holds_ns)
{
    CHECK(holds_ns <= SLOW_REPORT_HOLDS_NS_MAX);
    writer_put(w, SLOW_REPORT_WORD.at, SLOW_REPORT_WORD.bytes);
    writer_varint(w, holds_ns / NS_PER_MS);
}

static inline void slow_report_put(struct writer *w, struct slow_report_run run)
{
    CHECK(run.first.cseq <= run.last.cseq && run.first.sseq <= run.last.sseq);
    writer_varint(w, run.first.cseq);
    writer_varint(w, run.last.cseq - run.first.cseq);
    writer_varint(w, run.first.sseq);
    writer_varint(w, run.last.sseq - run.first.sseq);
}

/* Returns a reader for the payload's runs. If the payload's start is malformed, it yields none. */
static inline struct reader slow_report_open(struct text payload, uint64_t *holds_ns)
{
    size_t word = SLOW_REPORT_WORD.bytes;
    *holds_ns = 0;
    if (!text_starts(payload, SLOW_REPORT_WORD)) return reader_of("", 0);
    struct reader r = reader_of(payload.at + word, payload.bytes - word);
    uint64_t holds_ms = reader_varint(&r);
    if (holds_ms > SLOW_REPORT_HOLDS_NS_MAX / NS_PER_MS) return reader_of("", 0);
    *holds_ns = holds_ms * NS_PER_MS;
    return r;
}

/* Returns false at the end, and at a malformed run. */
static inline bool slow_report_next(struct reader *r, struct slow_report_run *run)
{
    run->first.cseq = reader_varint(r);
    run->last.cseq = run->first.cseq + reader_varint(r);
    run->first.sseq = reader_varint(r);
    run->last.sseq = run->first.sseq + reader_varint(r);
    return !r->bad && run->first.sseq != 0 && run->first.cseq <= run->last.cseq &&
           run->first.sseq <= run->last.sseq;
}
