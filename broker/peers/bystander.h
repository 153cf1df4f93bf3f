/* bystander.h - what clients of nodes without JetStream send to this node's engine.
 *
 * They are served like this node's clients, with one difference: those are paused while too much is
 * on its way into the log (broker/js/stream/pressure.h), and a peer cannot be paused. Above a
 * second budget its messages are refused. Thread: loop. */
#pragma once

#include "broker/core/router.h"

struct engine;

struct bystander {
    /* The time of the last such message, or at which this node has withdrawn its engine. */
    struct mono served;
    uint64_t refused; /* Messages since `logged`. */
    struct mono logged;
};

/* `alone`: no subscriber got the message, so its client gets a 503 unless the engine takes it. */
void bystander_deliver(struct bystander *b, struct engine *e, const struct message *m, bool alone);
