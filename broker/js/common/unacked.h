/* unacked.h - the deliveries that a direct client has not acknowledged, of consumers with
 * gannet.redeliver_on_loss. A front keeps the same list for its own clients. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

/* Notes a delivery at its receiver. The list is freed with the sender. */
void unacked_note(struct sender *receiver, const struct consumer *c, const struct state_item *item);
/* Proposes to deliver the sender's messages again. Call it after its last acks were proposed. */
void unacked_give_back(struct engine *e, const struct sender *lost);
/* Proposes to make one delivery due at once. It still counts towards max_deliver. Apply ignores the
 * command if the message was acknowledged, refused or delivered again meanwhile. */
void unacked_propose_lost(struct engine *e,
                          const struct consumer *c,
                          stream_seq sseq,
                          uint64_t cseq);
