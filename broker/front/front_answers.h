/* front_answers.h - a hub node's side of the answers that a stopping front leaves behind
 * (broker/front_stop.h).
 *
 * They are stored through the log (store/state/parked_answers.h). Every node looks for their
 * clients among its own subscribers and those of its fronts. Below feature level 7, and while the
 * disks are full, they wait in the memory of the node that got them. Thread: loop. */
#pragma once

#include "broker/client/listener.h"
#include "broker/core/answers.h"
#include "broker/js/common/js.h"

struct front_answers {
    struct engine *engine;
    const struct listener *listener;
    struct env_timer timer;
    struct map taking; /* The answers that this node has asked the log for, by id. */
    struct answers in_memory;
};

void front_answers_init(struct front_answers *all, struct engine *e, const struct listener *l);
void front_answers_free(struct front_answers *all);
/* Keeps an answer until its inbox has a subscriber. `request` is complete once it is kept. */
void front_answers_park(struct front_answers *all,
                        const struct message *answer,
                        struct front_request *request);
