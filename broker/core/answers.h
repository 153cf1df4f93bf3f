/* answers.h - the answers that this node gives in place of a subscriber, and answers that wait
 * until their inbox has a subscriber again. Thread: loop. */
#pragma once

#include "broker/core/router.h"
#include "store/base/limits.h"

#define ANSWERS_HEADER_BYTES (LIMIT_SUBJECT_BYTES + 64)

/* Returns the 503 for a request that had no subscriber. Its header lies in `room`, which has
 * ANSWERS_HEADER_BYTES. */
struct message answers_no_responders(const struct message *request, char *room);

/* Answers for clients that are moving from one node to another. */
struct answers {
    struct router *router; /* NULL before answers_init. */
    node_id node;          /* Only subscribers on this node get the answers; 0: on any node. */
    struct list waiting;   /* The oldest is first. */
    size_t bytes;
    bool keeps_unheard;
    bool only_keeps; /* The owner sets it if it passes the answers on by itself. */
};

/* Returns whether the inbox has a subscriber on the node, or with 0 on any node. A subscription to
 * `>` or `_INBOX.>` does not count: an onlooker must not use up an answer. */
bool answers_has_client(struct router *r, struct account *a, struct text inbox, node_id node);
/* `node` is this node or 0. */
void answers_init(struct answers *a, struct router *router, node_id node);
/* Sends the answer now if its inbox has a subscriber, and otherwise keeps a copy until it has one.
 * `until` must not be earlier than that of the previous call. */
void answers_send(struct answers *a, const struct message *m, struct mono until);
/* Keeps from now on each answer to an inbox (router_for_inbox) that no subscriber takes. */
void answers_keep_unheard(struct answers *a);
/* Shows the answers that wait, the oldest first. `each` must not publish. */
void answers_each(const struct answers *a,
                  void (*each)(void *ctx, const struct message *m),
                  void *ctx);
/* Drops the answers whose time has come. */
void answers_expire(struct answers *a, struct mono now);
/* Drops all answers and keeps no more. Harmless before answers_init. */
void answers_close(struct answers *a);
