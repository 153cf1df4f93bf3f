/* parked_answers.h - keeps the answers for clients that are moving to another node, and sends each
 * when its inbox has a subscriber there. Used in lame duck mode. Thread: loop. */
#pragma once

#include "broker/core/router.h"

struct parked_answers {
    struct router *router; /* NULL: not started */
    struct list answers;
    size_t bytes;
};

/* Parks from now on each answer to an inbox (router_for_inbox) that no subscriber takes. */
void parked_answers_start(struct parked_answers *p, struct router *router);

/* Drops the answers that are still parked. Harmless if not started. */
void parked_answers_stop(struct parked_answers *p);
