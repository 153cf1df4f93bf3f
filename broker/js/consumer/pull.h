/* pull.h - pull requests of this node's clients. Thread: loop. */
#pragma once

#include "broker/js/consumer/pull_queue.h"

struct deliver_to;
struct pull_request;

#define PULL_NEXT TEXT("$JS.API.CONSUMER.MSG.NEXT.")
bool pull_deliver(struct js_account *ja, const struct message *m);
/* A request that came to a peer, for a consumer of this node alone. False: there is none. */
bool pull_of_peer(struct js_account *ja, struct text subject, struct text request);
/* +NXT: a request like any other. */
void pull_request(struct js_consumer *jc,
                  struct account *a,
                  struct text inbox,
                  struct text body,
                  struct front_request *request);
/* Returns whether a pull of that front waits for the consumer. */
bool pull_of_epoch(const struct js_consumer *jc, const struct front_epoch *epoch);
void pull_end_all(struct js_consumer *jc);
/* Moves the requests to the consumer that replaces theirs. */
void pull_hand_over(struct js_consumer *from, struct js_consumer *to);
void pull_stopping(struct js_consumer *jc); /* engine_stopping */
void pull_naked(struct js_consumer *jc);    /* a NAK was applied */
void pull_leader_changed(struct js_consumer *jc);
void pull_read_done(struct js_consumer *jc); /* engine_read_consumer */
void pull_tick(struct js_consumer *jc);
struct pull_request *pull_find(struct engine *e, uint64_t id);
/* Finds where a message for this request goes. False: nobody is there any more. */
bool pull_address(struct pull_request *p, struct deliver_to *to);
int64_t pull_room(const struct pull_request *p); /* bytes that it may still get; INT64_MAX: any */
/* Returns true if the request's client has no room. The request is then paused until it has. */
bool pull_waits_for_room(struct pull_request *p);
/* Counts a delivery for the request that unreadable.c holds (1) or has released (-1). */
void pull_count_held(struct engine *e, uint64_t id, int change);
bool pull_over(const struct pull_request *p); /* it expired, and its client knows */
/* Takes the request back from who decides, and ends it with this status. */
void pull_withdraw(struct pull_request *p, enum pull_end end);
void pull_sent(struct pull_request *p, int64_t bytes);
/* The leader ended the request, after `sent` messages in all. */
void pull_status(struct engine *e, uint64_t id, int code, uint64_t sent);
