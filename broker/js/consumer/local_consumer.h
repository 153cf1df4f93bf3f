/* local_consumer.h - consumers that live only on their client's node. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

struct consumer_config;
/* Returns true if such a consumer lives on one node only. `named`: its client chose the name. */
bool local_consumer_wanted(const struct stream *s,
                           const struct consumer_config *config,
                           bool named);
void local_consumer_init(struct engine *e);
/* Makes the next tick send all of this node's local consumers to the peers. */
void local_consumer_peer_up(struct engine *e);
/* Forgets the names of peers that are down, and tells all names if a peer may lack some. Runs
 * once a second. */
void local_consumer_tick(struct engine *e);
/* Takes the rest of an ENGINE_LOCALS message. */
void local_consumer_take(struct engine *e, node_id from, struct reader *r);
/* Takes over config. NULL: where it begins can't be read now. */
struct js_consumer *local_consumer_new(struct js_stream *js, struct consumer_config *config);
/* Makes a consumer that a front has created end when the front leaves this node. */
void local_consumer_tie(struct js_consumer *jc, struct front_request *request);
void local_consumer_delete(struct js_consumer *jc);
struct text local_consumer_name(const void *consumer); /* of js_stream.locals */
void local_consumer_end_all(struct js_stream *js);
/* Returns whether the config is that of an ordered consumer, push or pull, which its client library
 * replaces. A front's client gets no other local consumer, since those end when the front leaves.
 */
bool local_consumer_is_replaced(const struct consumer_config *config);
