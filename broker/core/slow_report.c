#include "broker/core/slow_report.h"

#include "store/base/check.h"

void slow_report_begin(struct writer *w, uint64_t holds_ns)
{
    CHECK(holds_ns <= SLOW_REPORT_HOLDS_NS_MAX);
    writer_put(w, SLOW_REPORT_WORD.at, SLOW_REPORT_WORD.bytes);
    writer_varint(w, holds_ns / NS_PER_MS);
}

void slow_report_put(struct writer *w, struct slow_report_run run)
{
    CHECK(run.first.cseq <= run.last.cseq && run.first.sseq <= run.last.sseq);
    writer_varint(w, run.first.cseq);
    writer_varint(w, run.last.cseq - run.first.cseq);
    writer_varint(w, run.first.sseq);
    writer_varint(w, run.last.sseq - run.first.sseq);
}

struct reader slow_report_open(struct text payload, uint64_t *holds_ns)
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

bool slow_report_next(struct reader *r, struct slow_report_run *run)
{
    run->first.cseq = reader_varint(r);
    run->last.cseq = run->first.cseq + reader_varint(r);
    run->first.sseq = reader_varint(r);
    run->last.sseq = run->first.sseq + reader_varint(r);
    return !r->bad && run->first.sseq != 0 && run->first.cseq <= run->last.cseq &&
           run->first.sseq <= run->last.sseq;
}
