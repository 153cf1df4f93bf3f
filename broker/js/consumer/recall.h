/* recall.h - a pass over the pending deliveries, in steps, which gives each of them a verdict
 * (ack_report.h). It finds the deliveries of a front, of a lost client, or of a slow worker.
 *
 * From LEVEL_HOLDERS on, the leader names in each delivery the front that gets it, and the pending
 * message keeps that *holder*. Only the node on which the holder has an open epoch sends such a
 * delivery. A front remembers the last delivery that it got of each consumer, so the node that it
 * comes to next takes back exactly the later ones. Thread: loop. */
#pragma once

#include "broker/js/consumer/ack_report.h"

struct recall {
    struct engine *engine;
    /* Returns false if the pass may skip the consumer. May be NULL. */
    bool (*wants)(struct recall *r, const struct consumer *c);
    /* The pass does not ask about refused messages, nor about those delivered after its start. */
    enum ack_verdict (*verdict)(struct recall *r,
                                const struct consumer *c,
                                const struct consumer_pending *p);
    struct recall_consumer *consumers; /* Those that remain; the pass is at the last one. */
    size_t count;
    stream_seq after, last; /* The messages of that consumer that remain. */
    bool took_back;         /* A verdict was VERDICT_LOST or VERDICT_UNSENT. */
    uint64_t proposed;      /* The batch with its last verdict, or 0 (propose_newest). */
    unsigned tries;         /* Waits for the page after `after`. */
    unsigned steps;
};

enum recall_result { RECALL_DONE, RECALL_MORE, RECALL_WAITS };

/* Starts a pass over all consumers. The caller has set `engine`, `wants` and `verdict`. */
void recall_begin(struct recall *r);
/* Starts a pass over a range of one consumer's messages. */
void recall_begin_range(struct recall *r,
                        const struct consumer *c,
                        stream_seq first,
                        stream_seq last);
/* Judges the next few messages. After RECALL_WAITS, wait a moment for the disk or the log. A pass
 * is done only when its verdicts are applied. */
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
