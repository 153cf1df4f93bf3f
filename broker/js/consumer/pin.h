/* pin.h - priority groups that pin one client. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

bool pin_used(const struct js_consumer *jc); /* does this consumer pin? */
/* The id that the client behind this request gets when it is pinned; room of JS_PIN_BYTES + 1. */
struct text pin_of(node_id node, uint64_t request, char *room);
void pin_set(struct js_consumer *jc, struct text id);
void pin_drop(struct js_consumer *jc, const char *reason);
void pin_touch(struct js_consumer *jc);
void pin_tick(struct js_consumer *jc);
void pin_lead(struct js_consumer *jc);
/* The leader's word. */
void pin_told(struct js_consumer *jc, struct text id, int64_t since_ns);
void pin_timer(struct wheel_entry *w);
