/* redeliver.h - finds messages that are due for redelivery. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

void redeliver_timer(struct wheel_entry *w);
/* Starts or continues a pass over the pending messages, if one is needed. */
void redeliver_scan(struct js_consumer *jc);
/* Call it after picking from the list, which may have to be filled again. */
void redeliver_picked(struct js_consumer *jc);
/* Starts again, because any deadline may have changed. */
void redeliver_reset(struct js_consumer *jc);
/* One message has another deadline than it had. */
void redeliver_changed(struct js_consumer *jc, stream_seq seq);
void redeliver_delivered(struct js_consumer *jc, const struct state_item *items, size_t count);
/* Returns the ack deadline of some pending message if it is later than since_ns, else 0. Both are
 * times on this node's monotonic clock. Of a large set, the message may have been acked since. */
uint64_t redeliver_awaited_since(const struct js_consumer *jc, uint64_t since_ns);
/* Returns when this process last came out of a stall; 0 if it has had none. */
struct mono redeliver_resumed(const struct engine *e);
/* Returns the time from a delivery until the message is due again. */
int64_t redeliver_wait(const struct consumer_config *c, const struct consumer_pending *p);
