/* redeliver.h - finds messages that are due for redelivery. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

void redeliver_timer(struct wheel_entry *w);
/* Looks through pending for what is due; arms the timer for the next. */
void redeliver_scan(struct js_consumer *jc);
void redeliver_reset(struct js_consumer *jc);
/* One message has another deadline than it had. */
void redeliver_changed(struct js_consumer *jc, stream_seq seq);
void redeliver_delivered(struct js_consumer *jc, const struct state_item *items, size_t count);
/* Returns the ack deadline of some pending message if it is later than since_ns, else 0. Both are
 * times on this node's monotonic clock. */
uint64_t redeliver_awaited_since(const struct js_consumer *jc, uint64_t since_ns);
