/* republish.h - publishes stored messages again under another subject. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

void republish_send(struct js_stream *js, const struct state_republish *r);
