/* worker.h - finds the *worker* of a delivery: the subscription that must acknowledge it.
 *
 * The worker is the chosen member of the consumer's group, or else the only subscriber that is no
 * onlooker. An *onlooker* has a wildcard in the first two tokens of its subject, as `nats sub '>'`
 * does, or is not in the consumer's group. A link or a peer stands for the workers behind it.
 *
 * The publisher of a delivery puts a search into its message. Each receiver calls worker_offer
 * while the router delivers the message, also in other accounts. Thread: loop. */
#pragma once

#include "broker/core/router.h"

/* A receiver of a higher rank is the more likely worker. A front's hub names the highest. */
enum worker_rank { WORKER_NONE, WORKER_ONLOOKER, WORKER_SUBSCRIBER, WORKER_MEMBER, WORKER_NAMED };

struct worker {
    struct sender *sender; /* A client, a client of a front, or a link. NULL for a peer. */
    uint64_t key;          /* sub.key; 0 if the subscription is on another server. */
    enum worker_rank rank;
    bool limited;  /* This node applies a rate limit to the sender. */
    bool disputed; /* Another receiver has the same rank, so either may acknowledge. */
};

struct worker_search {
    /* The publisher lists the delivery also if no rate limit applies to the worker. */
    bool wanted;
    /* The client that has pulled the message looks like an onlooker. */
    bool accepts_onlooker;
    /* The results. */
    struct worker best;
    bool taken;   /* A receiver that is no onlooker got the message. */
    bool watched; /* An onlooker got the message. */
};

/* Returns the rank of a subscription in this queue group. Only the consumer's node knows the
 * consumer's group, so other servers take any group for it. */
static inline enum worker_rank
worker_rank_of(const struct message *m, bool looks_on, struct text queue)
{
    if (m->group.bytes != 0) return text_equal(queue, m->group) ? WORKER_MEMBER : WORKER_ONLOOKER;
    if (looks_on) return WORKER_ONLOOKER;
    return queue.bytes != 0 && m->from != NULL ? WORKER_MEMBER : WORKER_SUBSCRIBER;
}

/* Notes a receiver of the message. */
static inline void worker_offer(struct worker_search *search, struct worker w)
{
    struct worker *best = &search->best;
    bool counts = w.rank != WORKER_ONLOOKER || search->accepts_onlooker;
    search->taken |= counts;
    search->watched |= !counts;
    if (!counts || w.rank < best->rank) return;
    w.disputed = w.rank == best->rank;
    if (!w.disputed || w.limited) *best = w;
    best->disputed = w.disputed;
}

/* Returns whether all receivers of the message were onlookers. */
static inline bool worker_only_watched(const struct worker_search *search)
{
    return search->watched && !search->taken;
}
