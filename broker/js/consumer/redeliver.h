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
