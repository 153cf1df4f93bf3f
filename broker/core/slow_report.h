/* slow_report.h - tells a consumer's node which deliveries are at a receiver that another server
 * slows by a rate limit. client/slow_receiver.h sends reports, and js/consumer/ack_extend.h uses
 * them.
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

void slow_report_begin(struct writer *w, uint64_t holds_ns);
void slow_report_put(struct writer *w, struct slow_report_run run);
/* Returns a reader for the payload's runs. If the payload's start is malformed, it yields none. */
struct reader slow_report_open(struct text payload, uint64_t *holds_ns);
/* Returns false at the end, and at a malformed run. */
bool slow_report_next(struct reader *r, struct slow_report_run *run);
