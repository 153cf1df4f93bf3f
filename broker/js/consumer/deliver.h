/* deliver.h - what a consumer may send next, and how it gets to the client. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

struct deliver_slot {
    node_id target;
    uint64_t request, count; /* at most so many */
    uint64_t holder;         /* As in command_deliver. */
    struct pull_waiting *waiting;
    int64_t bytes_max, bytes;
    uint64_t weighed; /* so many messages */
    bool too_big; /* the next message doesn't fit what the request allows */
};
struct deliver_picks {
    stream_seq fresh[JS_DELIVER_WINDOW], again[JS_DELIVER_WINDOW];
    uint32_t fresh_count, again_count;
    stream_seq passed[4 * JS_DELIVER_WINDOW]; /* As in command_deliver. */
    uint32_t passed_count;
    bool ahead, next; /* as of command_deliver */
    stream_seq skip_to;
    uint64_t payload; /* About the bytes of the messages. */
};

/* Who gets the next messages, and how many of what is available. False: nobody. */
bool deliver_target(struct js_consumer *jc, uint64_t available, struct deliver_slot *slot);
void deliver_propose(struct js_consumer *jc,
                     const struct deliver_slot *slot,
                     const struct deliver_picks *p);
/* Reads the message after the leader's position. If it fails, the consumer gets another turn when
 * there is more to read. */
NODISCARD int deliver_next(struct js_consumer *jc, struct store_msg *m);
/* How many more may be outstanding. */
uint64_t deliver_room(const struct js_consumer *jc);

/* Picks as much as requests or interest, limits and what is in flight allow. For replicated
 * consumers only the leader picks, and proposes; a local consumer sends at once. */
void deliver_turn(struct js_consumer *jc);
/* Leadership changed or the consumer ends: what was picked and isn't applied is forgotten. */
void deliver_reset(struct js_consumer *jc);
/* Messages that could be sent now for the first time; limits and what is in flight taken off. */
uint64_t deliver_available(const struct js_consumer *jc);
/* Something is due for redelivery and not in flight. */
bool deliver_again(const struct js_consumer *jc);
bool deliver_paused(const struct js_consumer *jc);
void deliver_timer(struct wheel_entry *w);      /* the pause is over */
void deliver_pace_timer(struct wheel_entry *w); /* the rate limit allows more */
/* Lets go of the block that was read last: thousands of consumers that nobody asks would keep as
 * many in memory. Whoever reads on has it from the store's cache. */
void deliver_tick(struct js_consumer *jc);
