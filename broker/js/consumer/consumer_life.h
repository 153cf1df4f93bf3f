/* consumer_life.h - the life of a js_consumer, replicated or local. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

/* Makes the engine's side of a consumer, replicated or local. */
struct js_consumer *engine_consumer_new(struct engine *e, struct consumer *c);
/* Its config is another one: subscriptions and picks begin anew. */
void engine_consumer_changed(struct js_consumer *jc);
/* Ends it: statuses to waiting requests, timers off, the reference of the consumer given back. */
void engine_consumer_end(struct js_consumer *jc);
