/* recall.h - takes back the deliveries that a front has lost, so that they come again at once and
 * not after ack_wait. Thread: loop.
 *
 * From LEVEL_HOLDERS on, the leader names in each delivery the front that gets it, and the pending
 * message keeps that *holder*. Only the node on which the holder has an open epoch sends such a
 * delivery. A front remembers the last delivery that it got of each consumer, so the node that it
 * comes to next takes back exactly the later ones. */
#pragma once

#include "broker/js/common/js.h"

/* One pass over the messages that a front holds. */
enum recall_fate {
    RECALL_STAYS,
    RECALL_LOST,   /* Its receiver is gone. The delivery counts towards max_deliver. */
    RECALL_UNSENT, /* No client has got it. */
};

struct recall {
    struct engine *engine;
    uint64_t holder;
    /* Returns whether to take back the delivery with this consumer sequence. */
    bool (*lost)(struct recall *r, const struct consumer *c, uint64_t cseq);
    /* In place of `holder` and `lost`, for gannet.redeliver_on_loss. */
    enum recall_fate (*fate)(struct recall *r,
                             const struct consumer *c,
                             const struct consumer_pending *p);
    struct recall_consumer *consumers; /* Those that remain; the pass is at the last one. */
    size_t count;
    stream_seq after;
    bool proposed;  /* It has taken something back. */
    unsigned tries; /* Waits for the page after `after`. */
};

enum recall_result { RECALL_DONE, RECALL_MORE, RECALL_READING };

/* Returns the number by which a front knows a consumer. */
static inline uint64_t recall_consumer_key(struct text stream, struct text consumer)
{
    return map_hash(map_hash(0, stream), consumer);
}

/* Starts a pass. The caller has set `engine`, and either `holder` and `lost`, or `fate`. */
void recall_begin(struct recall *r);
/* Proposes to take back the next few messages. After RECALL_READING, wait a moment for the disk. */
enum recall_result recall_step(struct recall *r);
/* Harmless for a zeroed struct, and after RECALL_DONE. */
void recall_free(struct recall *r);

/* Makes this node send the deliveries that name the epoch's holder, or stop sending them. */
void recall_serve(struct engine *e, struct front_epoch *epoch);
void recall_leave(struct engine *e, const struct front_epoch *epoch);
/* Notes that this node has just proposed to take back a delivery that names the holder. */
void recall_returning(struct engine *e, uint64_t holder);
/* Returns whether all those proposals are applied. Until then they may be lost with this node. */
bool recall_returned(const struct engine *e, const struct front_epoch *epoch);
static inline bool recall_serves(const struct engine *e, uint64_t holder)
{
    return map_get_u64(&e->holders, holder) != NULL;
}
/* On the leader: returns true if the consumer must send nothing to this front for now. */
static inline bool recall_is_silent(const struct js_consumer *jc, uint64_t holder)
{
    const struct map *silent = &jc->engine->silent;
    return silent->count != 0 && map_get_u64(silent, holder) != NULL &&
           consumer_redelivers_on_loss(jc->consumer);
}
/* Returns the holder that a delivery of the consumer to this front names: the front, or 0. */
static inline uint64_t recall_holder(const struct js_consumer *jc, uint64_t front)
{
    bool named = front != 0 && consumer_tracks(jc->consumer) &&
                 state_level(jc->engine->o.state) >= LEVEL_HOLDERS;
    return named ? front : 0;
}
