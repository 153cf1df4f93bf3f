/* ack.h - turns acks into commands. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

bool ack_deliver(struct js_account *ja, const struct message *m);
void ack_flush(struct js_consumer *jc);
void ack_free(struct js_consumer *jc);
/* Acks a pulled message for a client that sends no acks (consumer_tracks). */
void ack_sent(struct js_consumer *jc, stream_seq seq);
/* Acks a sequence at the end of this loop iteration, and answers `m` unless that is NULL. */
void ack_gather(struct js_consumer *jc, stream_seq seq, const struct message *m);
