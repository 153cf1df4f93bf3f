/* front_stale.h - the requests that a front must not carry out late. A put that has waited for the
 * hub would overwrite a newer value, and a create would bring back what an operator has deleted
 * since. Events and acks do no such harm. Thread: loop. */
#pragma once

#include "broker/core/sender.h"

#define FRONT_STALE_NS (30 * NS_PER_S)

/* Returns whether the message is a put of a key or an object, or a request to the API. */
bool front_stale_applies(const struct message *m);
/* Returns whether such a request may go on waiting for as long as its client stays. */
bool front_stale_may_wait(const struct message *m);
/* Tells the sender that its request was not carried out. */
void front_stale_refuse(struct sender *sender, const struct message *m);
