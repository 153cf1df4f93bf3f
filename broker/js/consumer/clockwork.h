/* clockwork.h - the leader's expiry timers. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

void clockwork_init(struct engine *e);
void clockwork_arm(struct engine *e);
void clockwork_idle(struct wheel_entry *w);
/* Starts or moves the deadline after which a consumer that nobody uses is deleted. */
void clockwork_idle_arm(struct js_consumer *jc);
/* Returns the time after which an unused consumer is deleted; 0: never. */
int64_t clockwork_idle_threshold(const struct js_consumer *jc);
void clockwork_stop(struct engine *e);
/* Makes the log's time follow a clock that was set back. Runs once a second. */
void clockwork_tick(struct engine *e);
