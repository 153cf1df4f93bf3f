/* pending.h - a consumer's messages that await an ack, ascending by stream sequence.
 *
 * They are an array that moves through its allocation: acks mostly come in order, and then only the
 * front moves. An ack in the middle leaves a hole, and the holes are closed when they outnumber the
 * messages, so that an ack costs the same however many are pending. The first slot is never a hole.
 * Thread: loop. */
#pragma once

#include "store/state/consumer.h"

/* Returns the first pending message at or after the slot `from`, or NULL. */
static inline struct consumer_pending *pending_from(const struct consumer *c, size_t from)
{
    for (size_t i = from; i < c->pending_count + c->pending_holes; i++) {
        if (!c->pending[i].hole) return &c->pending[i];
    }
    return NULL;
}
/* The body must not add or remove pending messages. */
#define PENDING_FOREACH(p, c)                                                                      \
    for (struct consumer_pending * (p) = pending_from((c), 0); (p) != NULL;                        \
         (p) = pending_from((c), (size_t)((p) - (c)->pending) + 1))

/* Appends a message whose sequence is above all others. */
void pending_push(struct consumer *c, struct consumer_pending p);
/* Removes a message. Pointers to the others are invalid afterwards. */
void pending_remove(struct consumer *c, struct consumer_pending *p);
/* Closes the holes, so that the slots below pending_count are the messages. */
void pending_compact(struct consumer *c);
/* Removes all messages and frees their memory. */
void pending_clear(struct consumer *c);
