/* deliver_send.h - sends a consumer's messages to this node's clients. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

/* A node that stood still, or was cut off, hears late of what it is to deliver: others may have got
 * it since, and acked it. So it must have read what the others know within half of ack_wait. */
bool deliver_current(const struct js_consumer *jc);
/* Sends what is committed to this node's clients. Returns how many items that settled: less than
 * all when the next message can't be read. */
size_t deliver_out(struct js_consumer *jc, const struct state_delivery *d);
/* A deliver command was applied: the target sends. */
void deliver_applied(struct js_consumer *jc, const struct state_delivery *d);

/* Reads a message through the consumer's cursor. */
int deliver_read(struct js_consumer *jc, stream_seq seq, struct store_msg *m);

/* Where a message goes. */
struct deliver_to {
    struct account *account;
    struct text subject;
    uint64_t holder; /* The front whose members of the consumer's group get it; 0: any member. */
    bool accepts_onlooker;      /* As in struct worker_search. */
    char pin[JS_PIN_BYTES + 1]; /* The request's pin id if its consumer pins clients, else empty. */
};

/* Publishes one message. Returns false if no subscriber got it, or only onlookers did. *bytes is
 * its size as pull requests and flow control count it. */
bool deliver_send(struct js_consumer *jc,
                  const struct store_msg *m,
                  const struct state_item *it,
                  const struct deliver_to *to,
                  int64_t *bytes);
/* Returns what a message takes of a request's byte budget. */
int64_t
deliver_bytes(const struct js_consumer *jc, const struct store_msg *m, const struct state_item *it);
