/* push.h - push consumers: interest, heartbeats, flow control and rate. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

void push_open(struct js_consumer *jc);
void push_close(struct js_consumer *jc);
/* Follows an update of the consumer. The same subscriber can still answer a flow control request.
 */
void push_reopen(struct js_consumer *jc);
bool push_bound(const struct js_consumer *jc);
struct deliver_slot;
/* Which node gets the next messages, and at most how many of `count`. 0: nobody. Sets the slot's
 * request and holder. */
node_id
push_target(struct js_consumer *jc, uint64_t count, uint64_t *share, struct deliver_slot *slot);
void push_sent(struct js_consumer *jc, int64_t bytes);
/* Returns true if the subscribers have no room. The consumer is then stalled until they have. */
bool push_waits_for_room(struct js_consumer *jc);
/* The same for a delivery that names a front, and so cannot go to another member. */
bool push_waits_for_holder(struct js_consumer *jc, uint64_t holder);
/* Ends that stall, if they have room and no delivery is held any more. */
void push_resume(struct js_consumer *jc);
bool push_stalled(const struct js_consumer *jc);
/* How many bytes may be picked now, of `most`: what is in flight counts as if it were sent. */
int64_t push_room(const struct js_consumer *jc, int64_t most);
/* This node sent all of a command. */
void push_sent_all(struct js_consumer *jc);
/* The node that sends says whether its client keeps up. */
void push_told(struct js_consumer *jc, bool behind);
void push_tick(struct js_consumer *jc);
bool push_fc_deliver(struct js_account *ja, const struct message *m);
/* How many bytes rate_limit_bps allows now; INT64_MAX: no limit. When it is 0, jc is woken later.
 */
int64_t push_rate(struct js_consumer *jc);
/* Takes ENGINE_FLOW_ANSWER. */
void push_fc_forwarded(struct engine *e, struct reader *r);
