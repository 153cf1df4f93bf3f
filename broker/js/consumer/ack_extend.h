/* ack_extend.h - restarts ack_wait for messages whose acks a server holds up.
 *
 * That is so while a delivery waits for room at its receiver, and while a rate limit slows the
 * receiver, whose acks then lie unread behind its other input. The node proposes for them what a
 * client would with +WPI. It knows its own receivers, and other servers report theirs. Thread:
 * loop. */
#pragma once

#include "broker/js/common/js.h"

/* Notes committed deliveries that are not sent yet for lack of room. */
void ack_extend_held(struct js_consumer *jc, const struct state_item *items, size_t count);
/* Notes a message that was sent. `limited` is its receiver if that has a rate limit, else NULL. */
void ack_extend_sent(struct js_consumer *jc, const struct state_item *item, struct sender *limited);
/* Notes the messages in the payload of another server's report (core/slow_report.h). */
void ack_extend_reported(struct js_consumer *jc, struct text payload);
/* Stops extending for a message that was acknowledged, or refused. */
void ack_extend_forget(struct js_consumer *jc, stream_seq seq);
void ack_extend_free(struct js_consumer *jc);
