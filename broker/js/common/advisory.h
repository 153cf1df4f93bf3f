/* advisory.h - JetStream advisories. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

void advisory_stream(struct engine *e,
                     const struct stream *s,
                     const char *subject,
                     const char *action);
void advisory_consumer(struct engine *e,
                       const struct consumer *c,
                       const char *subject,
                       const char *action);
/* An atomic batch won't come to its end. */
void advisory_abandoned(struct js_stream *js, struct text batch, const char *reason);
void advisory_max_deliver(struct js_consumer *jc, stream_seq seq, uint32_t deliveries);
void advisory_nak(struct js_consumer *jc, const struct consumer_pending *p);
void advisory_terminated(struct js_consumer *jc,
                         stream_seq seq,
                         uint64_t cseq,
                         uint32_t deliveries,
                         struct text reason);
/* reason NULL: somebody was pinned. */
void advisory_pin(struct js_consumer *jc, const char *reason);
void advisory_pause(struct js_consumer *jc);
/* A sampled ack's figures (9.5). */
void advisory_ack(struct js_consumer *jc, const struct consumer_pending *p);
void advisory_api(struct engine *e,
                  struct account *a,
                  struct text subject,
                  struct text request,
                  struct text response);
