/* slow_receiver.h - keeps ack_wait from running out for messages that another server has delivered
 * to a connection with a rate limit.
 *
 * The acks of a slowed connection wait behind its other input, and only this node knows that. So it
 * lists the connection's unacknowledged deliveries, and reports them to their consumers while it
 * slows the connection (core/slow_report.h). Each round of reports is complete, so a lost report or
 * a restart of the consumer's node needs no repair. Thread: loop. */
#pragma once

#include "broker/core/router.h"

/* Notes a message that the connection gets, if it is such a delivery. `sub` is NULL for a link. */
void slow_receiver_delivered(struct conn *c, const struct sub *sub, const struct message *m);
/* Forgets the delivery that a message of the connection acknowledges, if there is one. */
void slow_receiver_published(struct conn *c, const struct message *m);
/* Starts the reports, since a rate limit has paused the connection or one of its channels. */
void slow_receiver_paused(struct conn *c);
void slow_receiver_free(struct conn *c);
