/* ack_extend.h - keeps a consumer's list of workers (core/unacked/unacked.h) on the node that sends
 * its messages, and restarts ack_wait for the deliveries that wait.
 *
 * One timer looks at the list, and at the deliveries that wait for room at their receiver, eight
 * times in an ack_wait. It runs only while there are some. A delivery is listed if the consumer has
 * gannet.extend_ack_wait or gannet.redeliver_on_loss, or if its worker has a rate limit. Thread:
 * loop. */
#pragma once

#include "broker/account/ack_subject.h"
#include "broker/core/worker.h"
#include "broker/js/common/js.h"

/* Returns the value of worker_search.wanted for the consumer's deliveries. */
bool ack_extend_wants_worker(const struct consumer *c);
/* Notes a message that was sent to a worker. */
void ack_extend_sent(struct js_consumer *jc, const struct state_item *item, struct worker to);
/* Notes an ack of any kind. */
void ack_extend_acked(struct js_consumer *jc,
                      const struct ack_subject *ack,
                      struct sender *from,
                      bool in_progress);
/* Notes that a front which has this pending delivery has opened a link to this node. The front's
 * workers may be in the middle of a message, so that counts as their progress. */
void ack_extend_moved(struct js_consumer *jc, struct sender *link, uint64_t cseq);
/* Notes that a committed delivery waits for room at its receiver. */
void ack_extend_held(struct js_consumer *jc);
/* Takes the payload of another server's report (core/unacked/slow_report.h). */
void ack_extend_reported(struct js_consumer *jc, struct text payload);
/* Returns whether this node has sent the delivery to several possible workers. */
bool ack_extend_is_disputed(const struct js_consumer *jc, uint64_t cseq);
/* Follows an update or a reset of the consumer. */
void ack_extend_changed(struct js_consumer *jc);
void ack_extend_free(struct js_consumer *jc);
