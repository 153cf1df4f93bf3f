#include "broker/js/common/unacked.h"

#include "broker/core/sender.h"
#include "store/state/paged/pending.h"

#define ITEMS_MIN 64
#define ITEMS_MAX 262144 /* Beyond so many, a delivery comes again after ack_wait. */

struct unacked_item {
    uint32_t consumer;
    stream_seq sseq;
    uint64_t cseq;
};

/* It also holds acknowledged messages, until it is full. */
struct unacked {
    size_t count, max;
    struct unacked_item items[];
};

/* Returns the item's consumer if the delivery may still await its ack. Reads no page. */
static const struct consumer *awaiting(struct state *state, const struct unacked_item *item)
{
    const struct consumer *c = state_consumer_by_id(state, item->consumer);
    struct consumer_pending p;
    if (c == NULL || !pending_resident(&c->pending, item->sseq)) return c;
    return pending_find(&c->pending, item->sseq, &p) && p.cseq == item->cseq ? c : NULL;
}

static struct unacked *with_room(struct unacked *u, struct state *state)
{
    size_t kept = 0;
    if (u != NULL && u->count < u->max) return u;
    for (size_t i = 0; u != NULL && i < u->count; i++) {
        if (awaiting(state, &u->items[i]) != NULL) u->items[kept++] = u->items[i];
    }
    if (kept > ITEMS_MAX / 2) kept = ITEMS_MAX / 2;
    size_t max = 2 * kept < ITEMS_MIN ? ITEMS_MIN : 2 * kept;
    u = check_realloc(u, sizeof *u + max * sizeof u->items[0]);
    u->count = kept;
    u->max = max;
    return u;
}

void unacked_note(struct sender *receiver, const struct consumer *c, const struct state_item *item)
{
    struct unacked *u = receiver->unacked = with_room(receiver->unacked, c->stream->state);
    CHECK(u->count < u->max);
    u->items[u->count++] = (struct unacked_item){c->id, item->sseq, item->cseq};
}

void unacked_propose_lost(struct engine *e,
                          const struct consumer *c,
                          stream_seq sseq,
                          uint64_t cseq)
{
    const struct command_ack ack = {
        .stream = c->stream->id, .consumer = c->id, .kind = ACK_LOST, .cseq = cseq, .seq_count = 1};
    if (!consumer_redelivers_on_loss(c)) return;
    entry_put_ack(propose_open(e->o.group, 80), &ack, &sseq);
    propose_close(e->o.group, NULL);
}

void unacked_give_back(struct engine *e, const struct sender *lost)
{
    const struct unacked *u = lost->unacked;
    for (size_t i = 0; u != NULL && i < u->count; i++) {
        const struct consumer *c = awaiting(e->o.state, &u->items[i]);
        if (c != NULL) unacked_propose_lost(e, c, u->items[i].sseq, u->items[i].cseq);
    }
}
