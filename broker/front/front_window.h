/* front_window.h - the credit of one direction of a link, and of each client in it.
 *
 * Bytes that wait in the kernel or in the network delay every client of the link. So a side sends
 * SENT after some bytes, the other answers GOT, and *busy* clients send only while the unconfirmed
 * bytes are within a limit. That limit follows the round trip, so that the link is used and its
 * queues stay short. The busy clients take turns, in rounds. A client that has little in flight may
 * always send. Thread: loop. */
#pragma once

#include "broker/front/front_wire.h"

struct front_window {
    struct leaf_link *link; /* NULL: the other side confirms nothing, and there is no limit. */
    uint64_t sent, asked, confirmed; /* Offsets in the messages of the link. */
    uint64_t limit;
    uint64_t probe; /* The offset whose round trip is being measured; 0: none. */
    struct mono probed;
    bool limited;      /* The limit was reached since the last measurement. */
    uint64_t least_ns; /* The round trip without queues. */
    struct mono heard; /* The last GOT. Only a GOT gives a client credit again. */
    uint64_t round;
    bool starving, starved; /* A client with its turn to come was refused: since, and before it. */
};

/* One client's part. Zeroed at first, and for each new window. */
struct front_flow {
    uint64_t bytes, end; /* What it has in flight, at most, and the offset after that. */
    uint64_t older_bytes, older_end; /* The same for the older part of that. */
    struct mono busy_until;
    uint64_t round, round_bytes;
};

void front_window_init(struct front_window *w, struct leaf_link *link);
/* Counts a message that was written to the link. */
void front_window_count(struct front_window *w, size_t bytes);
/* Takes a GOT. Returns false if it is invalid. */
NODISCARD bool front_window_confirm(struct front_window *w, uint64_t offset);
static inline bool front_window_is_open(const struct front_window *w)
{
    return w->link == NULL || w->sent - w->confirmed < w->limit;
}

/* Returns true if the window is closed and the other side has long confirmed nothing. */
bool front_window_is_stuck(const struct front_window *w);

/* Gives a client the bytes that front_window_count has just counted. */
void front_window_charge(const struct front_window *w, struct front_flow *f, size_t bytes);
bool front_window_admits(struct front_window *w, struct front_flow *f);
