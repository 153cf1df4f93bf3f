/* front_queue.h - a front's requests, from the client's publish until the hub reports them
 * complete, and the hub's messages until their TURN (front_wire.h).
 *
 * A request first *waits* with its client. The clients take turns, and a request gets its number
 * when it is first sent. It is then *open*, and holds the floor, until the hub reports that it is
 * complete or has progress. Thread: loop. */
#pragma once

#include "broker/front/front_clients.h"

#define FRONT_QUEUE_BYTES MIB(32) /* Beyond it, clients that add to the queue are not read. */

struct front_queue {
    struct listener *listener;
    struct front_clients clients;
    struct leaf_link *link; /* NULL while no epoch is open. */
    bool served;            /* The link's beats are punctual. */
    struct front_window window;
    uint64_t channel_sent; /* The last FROM. */
    struct list turns;     /* Clients with waiting requests, the next one first. */
    struct list paused;    /* Clients that are not read. */
    struct list requests;  /* In the order of their numbers. */
    struct list open;      /* Those without progress; the first one holds the floor. */
    struct map by_number;
    struct list_node *unsent; /* The first request that `link` has not got, or the list's head. */
    uint64_t number_last, number_sent, floor_sent;
    uint64_t count; /* All requests. */
    uint64_t bytes,
        bytes_sent;      /* Of waiting and open requests, and of those that `link` has got. */
    struct list arrived; /* The hub's messages since its last TURN. */
    uint64_t arrived_bytes;
    struct front_marks marks;
    uint64_t next_member; /* From TO, for the next message that arrives. */
    uint64_t leaving; /* Clients that have left by themselves, and whose CLOSE is not complete. */
    uint64_t resent, stale;
};

void front_queue_init(struct front_queue *q, struct listener *listener, struct account *account);
void front_queue_free(struct front_queue *q);
/* Copies a client's message as its next request, and sends it if it can. `flags`: enum front_flag.
 */
void front_queue_add(struct front_queue *q, const struct leaf_message *lm, uint64_t flags);
/* Ends the channel of a connection that has closed, after its requests. */
void front_queue_left(struct front_queue *q, const struct conn *c);
/* Returns the number up to which no request needs its result any more. */
uint64_t front_queue_floor(const struct front_queue *q);
void front_queue_send_floor(struct front_queue *q);
/* Sends all requests on a link whose epoch has opened. */
void front_queue_attach(struct front_queue *q, struct leaf_link *link);
/* Stops sending, and drops the messages of an incomplete TURN. */
void front_queue_detach(struct front_queue *q);
/* Says whether the hub serves. While it does not, requests that may become stale (front_stale.h)
 * are not sent, and each call drops those that are. */
void front_queue_serve(struct front_queue *q, bool served);
/* Drops the requests that a hub may have carried out, and returns their count. */
uint64_t front_queue_drop_sent(struct front_queue *q);
/* Empties the queue into a link that has no session. */
void front_queue_flush(struct front_queue *q, struct leaf_link *link);
/* Take the hub's GOT and FULL. The first returns false if it is invalid. */
NODISCARD bool front_queue_confirm(struct front_queue *q, uint64_t offset);
void front_queue_stop(struct front_queue *q, uint64_t channel, bool stopped);
/* Keeps a message of the hub until its TURN. Returns false if the hub sends too much without one.
 */
NODISCARD bool front_queue_arrived(struct front_queue *q, const struct leaf_message *lm);
/* Takes a TURN's reports, and passes the messages before it on. */
void front_queue_turn(struct front_queue *q, struct leaf_link *link, struct reader *reports);
