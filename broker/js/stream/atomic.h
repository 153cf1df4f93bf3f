/* atomic.h - atomic batches. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"
#include "broker/js/stream/publish_headers.h"

void atomic_init(struct engine *e);
void atomic_deliver(struct js_stream *js, const struct message *m, struct publish_headers *h);
/* The stream goes, or takes no batches any more. */
void atomic_end_all(struct js_stream *js);
