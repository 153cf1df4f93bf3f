/* member_queue.h - gannet.extend_ack_wait: the ack wait of a message does not run while its member
 * is still acknowledging the messages before it.
 *
 * The node that sends knows which member got each delivery, and receives that member's acks. It
 * restarts the wait of all deliveries behind an acknowledged one, with one command for each eighth
 * of ack_wait (ACK_QUEUED). A delivery thus times out an ack_wait after its member's last ack of an
 * earlier one. If the member acks a later one, it has skipped this one, whose wait runs on.
 *
 * Acks count by their consumer sequence, so a member that works through duplicates makes progress
 * too. Nothing here is replicated. A member that has come from another node acks deliveries that
 * this one doesn't know; such an ack restarts the waits of all later deliveries to the same front,
 * or to clients without one. Thread: loop. */
#pragma once

#include "broker/account/ack_subject.h"
#include "broker/js/consumer/deliver_send.h"

#define MEMBER_QUEUE_MAX 65536 /* Deliveries of a consumer that one node follows. */

/* Notes a delivery that the router has just published. */
void member_queue_sent(struct js_consumer *jc,
                       const struct state_item *item,
                       const struct deliver_to *to);
/* Notes an ack of any kind. `working` is true if the member keeps the message. */
void member_queue_acked(struct js_consumer *jc, const struct ack_subject *ack, bool working);
void member_queue_free(struct js_consumer *jc);
