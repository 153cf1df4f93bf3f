/* presence.h - decides whether a front is alive, has exited, or is lost with its machine.
 *
 *   1. A front writes on each of its links twice a second. Each node notes what it hears.
 *   2. Each node sends the leader its view of all fronts: u64 holder and u8 enum presence_state
 * each.
 *   3. The leader's verdict needs one node with evidence, and no node that hears the front.
 *
 * All times count ticks, so that a stall of this node is never taken for the silence of a front.
 * Thread: loop. */
#pragma once

#include "broker/js/common/js.h"
#include "broker/leaf/leaf.h"

/* The values are sent to peers. A higher one overrules a lower one. */
enum presence_state {
    PRESENCE_UNKNOWN,
    PRESENCE_SILENT, /* Its machine is lost or cut off. */
    PRESENCE_CLOSED, /* Its links were closed. That proves nothing about its clients. */
    PRESENCE_ALIVE,
};

struct presence {
    struct engine *engine;
    struct leaf *leaf;
    /* On the leader: the verdict on a front has become PRESENCE_SILENT. */
    void (*judged)(struct presence *p, uint64_t holder);
    /* This node hears a front again that may have been judged silent. It comes several times. */
    void (*returned)(struct presence *p, struct account *account);
    struct env_timer timer;
    struct map fronts; /* Of struct presence_front, by holder. */
    uint64_t tick;
    uint64_t leading_ticks;
};

/* The caller has set the fields before `timer`, and has zeroed the others. */
void presence_start(struct presence *p);
void presence_stop(struct presence *p);
/* A front has opened an epoch on this node. */
void presence_opened(struct presence *p, uint64_t holder, struct account *account);
void presence_link_ended(struct presence *p, uint64_t holder, bool by_front);
/* Takes a peer's ENGINE_FRONTS. */
void presence_take_report(struct presence *p, node_id from, struct reader *r);
/* Returns whether this node has heard the front within the last second, and for some ticks. */
bool presence_hears(const struct presence *p, uint64_t holder);
/* Returns whether this node leads, and its verdict is PRESENCE_SILENT. */
bool presence_is_lost(const struct presence *p, uint64_t holder);
