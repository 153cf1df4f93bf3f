/* ack_report.h - the one place that proposes to restart a delivery's wait, or to take the delivery
 * back. It checks the consumer's settings, and chooses the command for the feature level. Apply
 * ignores a command if the message was acknowledged or delivered again meanwhile. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

enum ack_verdict {
    VERDICT_NONE,
    VERDICT_WAITING, /* The worker cannot have acknowledged it yet, so its ack_wait restarts. */
    VERDICT_LOST,    /* The worker is gone. With gannet.redeliver_on_loss it comes again at once. */
    VERDICT_UNSENT,  /* No worker got it. It comes again, and does not count towards max_deliver. */
};

/* Gathers the verdicts on one consumer's deliveries. Set `consumer`, and zero the rest. */
struct ack_report {
    struct js_consumer *consumer;
    size_t count;
    stream_seq waiting[JS_DELIVER_WINDOW];
};

/* Adds a verdict on the present delivery of a pending message. */
void ack_report_add(struct ack_report *r, enum ack_verdict v, const struct consumer_pending *p);
/* Adds VERDICT_WAITING for those of the deliveries that are still pending. */
void ack_report_waiting(struct ack_report *r, const struct state_item *items, size_t count);
/* Proposes the verdicts that the report still holds. */
void ack_report_end(struct ack_report *r);

/* Takes back deliveries that this node could hand to no worker. They are due after a moment. */
void ack_report_unsent(struct js_consumer *jc, const struct state_item *items, size_t count);
/* Takes back a delivery that a front may or may not have got (recall_guess.h). */
void ack_report_guessed(struct js_consumer *jc, stream_seq sseq, uint64_t cseq);
