/* early_acks.h - keeps the acks for a consumer that this node may not have applied yet.
 *
 * Another node may have delivered for a consumer that was created, or deleted and created again, a
 * moment ago. So this node keeps a copy of an ack that may be for such a one, until it has applied
 * all that was committed when the ack arrived. If a consumer of that name is known, it takes the
 * ack at once all the same, and the copy counts only if that consumer has been replaced. A sender's
 * acks for one name stay in their order. Thread: loop. */
#pragma once

#include "broker/account/ack_subject.h"
#include "broker/js/common/js.h"

/* As ack_deliver. */
typedef bool early_acks_deliver(struct js_account *ja, const struct message *m);

enum early_acks_verdict {
    EARLY_ACKS_NOW,     /* The caller gives the ack to the consumer, if there is one. */
    EARLY_ACKS_LATER,   /* The ack is kept, and `deliver` gets it later. */
    EARLY_ACKS_OUTDATED /* The consumer has got the kept ack, or was created after it arrived. */
};

void early_acks_init(struct engine *e);
/* Sees each ack before its consumer does. `c` is the consumer that the subject names, or NULL. */
enum early_acks_verdict early_acks_judge(struct js_account *ja,
                                         const struct message *m,
                                         const struct ack_subject *s,
                                         const struct consumer *c,
                                         early_acks_deliver *deliver);
