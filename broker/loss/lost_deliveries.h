/* lost_deliveries.h - takes back what lost clients have not acknowledged, of consumers with
 * gannet.redeliver_on_loss. All losses that are reported during one pass share the next one.
 * Thread: loop. */
#pragma once

#include "broker/front/front.h"
#include "broker/js/consumer/recall.h"

struct lost_batch;

struct lost_deliveries {
    struct engine *engine;
    struct scheduler_task task;
    struct list_node in_task;
    struct lost_batch *running, *next; /* Each may be NULL. */
};

void lost_deliveries_start(struct lost_deliveries *l, struct engine *e);
void lost_deliveries_stop(struct lost_deliveries *l);
/* Takes back the deliveries of a client of this node. */
void lost_deliveries_of_direct(struct lost_deliveries *l, const struct sender *client);
/* The same for a client of a front. Its request is held until that is applied. */
void lost_deliveries_of_client(struct lost_deliveries *l, const struct front_departure *d);
/* Takes back all deliveries of a silent front. */
void lost_deliveries_of_front(struct lost_deliveries *l, uint64_t holder);
/* Takes back deliveries that no client of the front has got. They use up none of max_deliver. */
void lost_deliveries_unheard(struct lost_deliveries *l, uint64_t holder, struct reader runs);
