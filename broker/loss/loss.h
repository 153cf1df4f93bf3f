/* loss.h - acts on the loss of a client or of a front (README.md). Thread: loop. */
#pragma once

#include "broker/front/front.h"

struct loss;

/* Returns NULL on a node without an engine. The other functions accept that. */
struct loss *loss_new(struct engine *e, struct leaf *leaf);
/* Returns the observer for front_new. */
const struct front_observer *loss_observer(const struct loss *l);
/* Call it after front_free, and before engine_free. */
void loss_free(struct loss *l);
/* A direct client's connection has closed. */
void loss_client_closed(struct loss *l, const struct conn *c);
