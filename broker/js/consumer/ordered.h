/* ordered.h - resets ordered consumers whose node is down. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

/* The reply subject of a message out of sequence: consumer sequences begin at 1. */
#define ORDERED_GAP TEXT("$JS.ACK.gone.gone.1.0.0.0.0")

/* What client libraries ask for when they check the sequence themselves. */
bool ordered_is(const struct consumer_config *c);
/* The consumer ends because its front has left this node. If its client turns up anywhere else than
 * at that front, which would tell it by itself, it gets the gap from here. */
void ordered_orphan(struct js_consumer *jc, uint64_t holder);
void ordered_init(struct engine *e);
/* Makes the next tick send this node's ordered consumers to the peers. */
void ordered_changed(struct engine *e);
void ordered_tick(struct engine *e);
void ordered_take(struct engine *e, node_id from, struct reader *r); /* all that a peer has */
void ordered_free(struct engine *e);
