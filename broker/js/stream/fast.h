/* fast.h - fast batches: messages are stored as they come and acknowledged in groups. Thread: loop.
 */
#pragma once

#include "broker/js/common/js.h"
#include "broker/js/stream/publish_headers.h"

bool fast_reply(struct text reply); /* does it belong to such a batch? */
void fast_deliver(struct js_stream *js, const struct message *m, struct publish_headers *h);
void fast_end_all(struct js_stream *js);
