/* front_interest.h - the consumers that a front's clients use, as its session stores them.
 *
 * The leader deletes no such consumer for its inactive_threshold. Only the node that serves the
 * front changes the list, and it removes a consumer only on news from the front
 * (broker/front/front_consumers.h). So the list stays while the front is away, until the front says
 * goodbye or its session expires. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

/* Adds a pull consumer to the session of the front that has sent this pull. */
void front_interest_pulled(struct js_consumer *jc, const struct front_request *request);
/* Adds a push consumer to the sessions of those fronts of this node that have its subscribers.
 * `changed`: a subscriber may just have come. */
void front_interest_look(const struct js_consumer *jc, bool changed);
/* Returns whether the front has a subscriber of the push consumer. */
bool front_interest_listens(const struct js_consumer *jc, const struct front_epoch *epoch);
/* Proposes that the session lists the consumer, or no longer does. */
void front_interest_set(struct engine *e,
                        const struct front_epoch *epoch,
                        uint32_t consumer,
                        bool uses);
