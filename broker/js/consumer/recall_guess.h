/* recall_guess.h - the recall (recall.h) of deliveries that name no holder: those below
 * LEVEL_HOLDERS, and those to a front of release 0.3.0. Thread: loop.
 *
 * Only the node that the front has left knows which of its subscribers got such a delivery. So the
 * front's new node takes back every unacknowledged one that went to that node after the last log
 * entry that the front has heard of, for the consumers that the front listens to. */
#pragma once

#include "broker/js/common/js.h"

/* The log entries after one index and up to another. */
struct recall_span {
    log_index after, until;
    bool peers_only; /* This node's deliveries in them went to the front's present link. */
};

/* Notes a delivery that is being applied, on every node. */
void recall_guess_note(struct js_consumer *jc, const struct state_delivery *d);
/* Takes back the deliveries that the front may have lost, of each consumer that `wanted` accepts.
 */
void recall_guess(struct engine *e,
                  const struct front_epoch *epoch,
                  struct recall_span span,
                  bool (*wanted)(const void *ctx, const struct js_consumer *jc),
                  const void *ctx);
